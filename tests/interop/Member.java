// A Java consumer that survives being removed from its group. It prints what it reads, like the
// members in protocol_members.py.
//
//     java Member.java TOPIC KEY=VALUE ...
//
// With group.protocol=consumer and no rebalance listener, as in the console consumer, the client
// (4.3.1) drops lost partitions in its background thread. If `poll` is collecting their records at
// that moment, it throws IllegalStateException, on Apache Kafka too. With a listener, the partitions
// stay assigned until `poll` has called it.

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

class Member implements ConsumerRebalanceListener {
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

    public static void main(String[] arguments) {
        var configs = new Properties();
        for (var setting : List.of(arguments).subList(1, arguments.length)) {
            var parts = setting.split("=", 2);
            configs.put(parts[0], parts[1]);
        }
        var signalled = new CompletableFuture<Void>();
        var closed = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            signalled.complete(null);
            closed.join();
        }));
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(configs, text, text)) {
            consumer.subscribe(List.of(arguments[0]), new Member());
            while (!signalled.isDone()) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    System.out.println(record.partition() + " " + record.offset());
                }
            }
        } finally {
            closed.complete(null);
        }
    }
}
