import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The last two stories of experiments.ipynb, a rolling deploy and a stuck member, with Kafka's own clients and their defaults. */
public class Experiments {
    static final Map<String, Map<String, Object>> PROTOCOLS = Map.of(
        "eager", Map.of(),
        "cooperative", Map.of("partition.assignment.strategy", CooperativeStickyAssignor.class.getName()),
        "KIP-848", Map.of("group.protocol", "consumer"));

    static final ExecutorService THREADS = Executors.newCachedThreadPool();

    /** For all clients. */
    static final Map<String, Object> CONFIGS = new HashMap<>();

    static KafkaProducer<String, String> producer() {
        return new KafkaProducer<>(CONFIGS, new StringSerializer(), new StringSerializer());
    }

    /** Notes the longest wait of an order for its reader. It ends with the process. */
    static void read(AtomicLong longestMs, AtomicLong offset) {
        var consumer = new KafkaConsumer<>(CONFIGS, new StringDeserializer(), new StringDeserializer());
        var orders = new TopicPartition("orders", 0);
        consumer.assign(List.of(orders));
        consumer.seek(orders, offset.get() + 1);
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                longestMs.accumulateAndGet(System.currentTimeMillis() - record.timestamp(), Math::max);
                offset.set(record.offset());
            }
        }
    }

    /** Sends until a line arrives on standard input. Prints the longest waits for a write and a read. */
    static void failover() throws Exception {
        var longestMs = new AtomicLong();
        var longestReadMs = new AtomicLong();
        try (var shop = producer()) {
            var warmUp = shop.send(new ProducerRecord<>("orders", "warm-up")).get();
            var readOffset = new AtomicLong(warmUp.offset());
            new Thread(() -> read(longestReadMs, readOffset)).start();
            shop.send(new ProducerRecord<>("orders", "warm-up")).get();
            while (readOffset.get() == warmUp.offset()) Thread.sleep(10);
            System.out.println("ready");
            var sent = new ArrayList<Future<?>>();
            while (System.in.available() == 0) {
                long sentMs = System.currentTimeMillis();
                sent.add(shop.send(new ProducerRecord<>("orders", "tea"), (where, error) ->
                    longestMs.accumulateAndGet(System.currentTimeMillis() - sentMs, Math::max)));
                Thread.sleep(50);
            }
            for (var each : sent) each.get();
            long last = shop.send(new ProducerRecord<>("orders", "last")).get().offset();
            while (readOffset.get() < last) Thread.sleep(10);
        }
        System.out.println("waited " + longestMs + " " + longestReadMs);
    }

    static KafkaConsumer<String, String> subscribed(String group, String protocol, String name) {
        var configs = new HashMap<>(PROTOCOLS.get(protocol));
        configs.putAll(CONFIGS);
        configs.putAll(Map.of("group.id", group, "client.id", name + "-" + group));
        var consumer = new KafkaConsumer<>(configs, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(group));
        return consumer;
    }

    /**
     * Notes the longest wait of a first read under the member's name, and that of a repeated read
     * under "again". It ends with the process.
     */
    static void member(String group, String protocol, String name, int workMs, Map<String, Long> waits, Set<String> seen) {
        var consumer = subscribed(group, protocol, name);
        try {
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    var isFirst = seen.add(record.partition() + "/" + record.offset());
                    waits.merge(isFirst ? name : "again", System.currentTimeMillis() - record.timestamp(), Math::max);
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
        var waits = new ConcurrentHashMap<>(Map.of("again", 0L));
        Set<String> seen = ConcurrentHashMap.newKeySet();
        try (var shop = producer()) {
            for (var name : List.of("quick", "slow", "new")) {
                Thread.sleep(name.equals("quick") ? 0 : random.nextInt(30_000, 41_000));
                new Thread(() -> member(group, protocol, name, name.equals("slow") ? slowMs : 0, waits, seen)).start();
            }
            for (int round = 0; round < 400; round++) {
                for (int partition = 0; partition < 3; partition++) {
                    shop.send(new ProducerRecord<>(group, partition, null, "tea"));
                }
                Thread.sleep(200);
            }
        }
        System.out.println("waited " + group + " " + waits.get("quick") + " " + waits.get("new") + " " + waits.get("again"));
        return null;
    }

    /** Starts a member that works for 2 s on each batch. Returns a call that stops it after a batch. */
    static Callable<Void> busyMember(String group, String protocol, String name, Set<String> seen, AtomicLong longestMs, AtomicLong repeats) {
        var isStopping = new AtomicBoolean();
        var member = THREADS.submit(() -> {
            try (var consumer = subscribed(group, protocol, name)) {
                while (!isStopping.get()) {
                    var records = consumer.poll(Duration.ofSeconds(1));
                    for (var record : records) {
                        if (seen.add(record.partition() + "/" + record.offset())) {
                            longestMs.accumulateAndGet(System.currentTimeMillis() - record.timestamp(), Math::max);
                        } else {
                            repeats.incrementAndGet();
                        }
                    }
                    if (!records.isEmpty()) Thread.sleep(2_000);
                }
            }
            return (Void) null;
        });
        return () -> {
            isStopping.set(true);
            return member.get();
        };
    }

    /** Replaces three busy members, one at a time. The test has the same story for the simulator. */
    static Void deploy(String group, String protocol) throws Exception {
        var random = new Random();
        var longestMs = new AtomicLong();
        var repeats = new AtomicLong();
        Set<String> seen = ConcurrentHashMap.newKeySet();
        var stops = new ArrayList<Callable<Void>>();
        for (int number = 0; number < 3; number++) {
            stops.add(busyMember(group, protocol, "old-" + number, seen, longestMs, repeats));
            Thread.sleep(random.nextInt(2_000, 7_000));
        }
        Thread.sleep(20_000);
        var orders = THREADS.submit(() -> {
            try (var shop = producer()) {
                for (int number = 0; number < 1_500; number++) {
                    shop.send(new ProducerRecord<>(group, number % 6, null, "tea"));
                    Thread.sleep(100);
                }
            }
            return null;
        });
        for (int number = 0; number < 3; number++) {
            Thread.sleep(random.nextInt(25_000, 35_000));
            stops.get(number).call();
            Thread.sleep(5_000);
            busyMember(group, protocol, "new-" + number, seen, longestMs, repeats);
        }
        orders.get();
        Thread.sleep(10_000);
        System.out.println("deployed " + group + " " + longestMs + " " + repeats + " " + seen.size());
        return null;
    }

    /** One of two members stops polling. Prints how long the other one waits for its partition. */
    static Void stuck(String group, String protocol) throws Exception {
        var random = new Random();
        var isStuck = new AtomicBoolean();
        Thread.sleep(random.nextInt(20_000));  // so that the groups do not all start at once
        THREADS.submit(() -> {
            var consumer = subscribed(group, protocol, "stuck");
            while (!isStuck.get()) consumer.poll(Duration.ofMillis(200));
        });
        Thread.sleep(random.nextInt(5_000));
        var other = subscribed(group, protocol, "other");
        long stuckMs = System.currentTimeMillis() + random.nextInt(15_000, 20_000);
        while (System.currentTimeMillis() < stuckMs) other.poll(Duration.ofMillis(200));
        isStuck.set(true);
        while (other.assignment().size() < 2) other.poll(Duration.ofMillis(200));
        System.out.println("took over " + group + " " + (System.currentTimeMillis() - stuckMs));
        return null;
    }

    /**
     * Takes an address, and then either request.timeout.ms, or the slow member's ms and groups such
     * as eager_0, or "deploy" or "stuck" and such groups.
     */
    public static void main(String[] arguments) throws Exception {
        CONFIGS.put("bootstrap.servers", arguments[0]);
        try {
            if (arguments.length == 2) {
                CONFIGS.put("request.timeout.ms", arguments[1]);
                failover();
            } else {
                if (arguments[1].equals("stuck")) CONFIGS.put("max.poll.interval.ms", "6000");
                var runs = new ArrayList<Callable<Void>>();
                for (var group : List.of(arguments).subList(2, arguments.length)) {
                    var protocol = group.split("_")[0];
                    runs.add(() -> switch (arguments[1]) {
                        case "deploy" -> deploy(group, protocol);
                        case "stuck" -> stuck(group, protocol);
                        default -> rebalance(group, protocol, Integer.parseInt(arguments[1]));
                    });
                }
                for (var run : THREADS.invokeAll(runs)) run.get();
            }
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
