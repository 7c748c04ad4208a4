import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The last two stories of experiments.ipynb, with Kafka's own clients and their defaults. */
public class Experiments {
    static final Map<String, Map<String, Object>> PROTOCOLS = Map.of(
        "eager", Map.of(),
        "cooperative", Map.of("partition.assignment.strategy", CooperativeStickyAssignor.class.getName()),
        "KIP-848", Map.of("group.protocol", "consumer"));

    static String address;

    static KafkaProducer<String, String> producer() {
        Map<String, Object> configs = Map.of("bootstrap.servers", address);
        return new KafkaProducer<>(configs, new StringSerializer(), new StringSerializer());
    }

    /** Sends until a line arrives on standard input, and prints the longest wait of an order. */
    static void failover() throws Exception {
        var longestMs = new AtomicLong();
        try (var shop = producer()) {
            shop.send(new ProducerRecord<>("orders", "warm-up")).get();
            System.out.println("ready");
            var sent = new ArrayList<Future<?>>();
            while (System.in.available() == 0) {
                long sentMs = System.currentTimeMillis();
                sent.add(shop.send(new ProducerRecord<>("orders", "tea"), (where, error) ->
                    longestMs.accumulateAndGet(System.currentTimeMillis() - sentMs, Math::max)));
                Thread.sleep(50);
            }
            for (var each : sent) each.get();
        }
        System.out.println("waited " + longestMs);
    }

    /** Notes the longest wait of an order under the member's name. It ends with the process. */
    static void member(String group, String protocol, String name, int workMs, Map<String, Long> waits) {
        var configs = new HashMap<>(PROTOCOLS.get(protocol));
        configs.putAll(Map.of("bootstrap.servers", address, "group.id", group, "client.id", name + "-" + group));
        var consumer = new KafkaConsumer<>(configs, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(group));
        try {
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    waits.merge(name, System.currentTimeMillis() - record.timestamp(), Math::max);
                }
                Thread.sleep(workMs);
            }
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    /** One run, whose group and topic have the same name. */
    static Void rebalance(String group, String protocol, int slowMs) throws Exception {
        var random = new Random();
        var waits = new ConcurrentHashMap<String, Long>();
        try (var shop = producer()) {
            for (var name : List.of("quick", "slow", "new")) {
                Thread.sleep(name.equals("quick") ? 0 : random.nextInt(30_000, 41_000));
                new Thread(() -> member(group, protocol, name, name.equals("slow") ? slowMs : 0, waits)).start();
            }
            for (int round = 0; round < 400; round++) {
                for (int partition = 0; partition < 3; partition++) {
                    shop.send(new ProducerRecord<>(group, partition, null, "tea"));
                }
                Thread.sleep(200);
            }
        }
        System.out.println("waited " + group + " " + waits.get("quick") + " " + waits.get("new"));
        return null;
    }

    /** Takes an address. Rebalances also take the slow member's ms, and groups such as eager_0. */
    public static void main(String[] arguments) throws Exception {
        address = arguments[0];
        try {
            if (arguments.length == 1) {
                failover();
            } else {
                var runs = new ArrayList<Callable<Void>>();
                for (var group : List.of(arguments).subList(2, arguments.length)) {
                    runs.add(() -> rebalance(group, group.split("_")[0], Integer.parseInt(arguments[1])));
                }
                for (var run : Executors.newCachedThreadPool().invokeAll(runs)) run.get();
            }
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
