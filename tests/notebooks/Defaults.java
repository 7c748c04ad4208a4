import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;

/** Prints the default of each setting of Kafka's Java clients. */
public class Defaults {
    public static void main(String[] arguments) {
        for (var configs : java.util.List.of(ProducerConfig.configDef(), ConsumerConfig.configDef())) {
            configs.defaultValues().forEach((name, value) -> System.out.println(name + "=" + value));
        }
    }
}
