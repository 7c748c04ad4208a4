// Runs the topologies of judge.py in Kafka Streams' own test driver. All lines are JSON.
// A line with "topology" begins a case. Each other line is a record for the topic a or b.

import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.*;
import java.util.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;

public class Judge {
    static final ObjectMapper MAPPER = new ObjectMapper();
    static JsonNode options;
    static int after;

    public static void main(String[] arguments) throws Exception {
        TopologyTestDriver driver = null;
        var text = new StringSerializer();
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            JsonNode line = MAPPER.readTree(lines.nextLine());
            if (line.has("topology")) {
                finish(driver);
                options = line;
                after = -1;
                driver = start(arguments[0]);
                continue;
            }
            after++;
            driver.createInputTopic(line.get("topic").asText(), text, text).pipeInput(
                line.get("key").textValue(), line.get("value").textValue(), line.get("ts").asLong());
        }
        finish(driver);
    }

    static TopologyTestDriver start(String directory) {
        var builder = new StreamsBuilder();
        Processor<Object, Object, Void, Void> print = record -> {
            ObjectNode line = MAPPER.createObjectNode().put("after", after);
            Object key = record.key();
            if (key instanceof Windowed<?> windowed) {
                line.putArray("window").add(windowed.window().start()).add(windowed.window().end());
                key = windowed.key();
            }
            line.putPOJO("key", key).putPOJO("value", record.value()).put("ts", record.timestamp());
            System.out.println(line);
        };
        // Kafka Streams wants a new processor from each call.
        topology(builder).process((ProcessorSupplier<Object, Object, Void, Void>) () -> print::process);
        var config = new Properties();
        config.putAll(Map.of(
            "application.id", "judge",
            "bootstrap.servers", "127.0.0.1:1",
            "state.dir", directory,
            "default.key.serde", Serdes.StringSerde.class,
            "default.value.serde", Serdes.StringSerde.class,
            // Memory is faster, but its results differ from the default store's in these two cases.
            "dsl.store.suppliers.class",
            is("topology", "session") && is("emit", "close") || is("topology", "stream-stream") && is("join", "inner")
                ? BuiltInDslStoreSuppliers.RocksDBDslStoreSuppliers.class
                : BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class,
            // Emit every update, and do not wait for the wall clock.
            "statestore.cache.max.bytes", 0,
            StreamsConfig.InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_WINDOWED_AGGREGATION, 0L,
            StreamsConfig.InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_OUTER_JOIN_SPURIOUS_RESULTS_FIX, 0L));
        return new TopologyTestDriver(builder.build(), config, Instant.EPOCH);
    }

    static void finish(TopologyTestDriver driver) {
        if (driver == null) return;
        double dropped = driver.metrics().values().stream()
            .filter(metric -> metric.metricName().name().equals("dropped-records-total"))
            .mapToDouble(metric -> (Double) metric.metricValue()).sum();
        driver.close();
        System.out.println(MAPPER.createObjectNode().put("end", true).put("dropped", (long) dropped));
    }

    static boolean is(String option, String value) {
        return options.path(option).asText().equals(value);
    }

    static Duration ms(String option) {
        return Duration.ofMillis(options.path(option).asLong());
    }

    static <V, S extends StateStore> Materialized<String, V, S> store() {
        return Materialized.<String, V, S>with(Serdes.String(), null).withRetention(ms("retention"));
    }

    static KStream<?, ?> topology(StreamsBuilder builder) {
        String name = options.get("topology").asText();
        ValueJoiner<String, String, String> pair = (left, right) -> left + "|" + right;
        boolean inner = is("join", "inner"), left = is("join", "left");
        if (name.startsWith("table")) {
            KTable<String, String> a = is("materialized", "true")
                ? builder.table("a", Materialized.as("rows")) : builder.table("a");
            if (name.equals("table-filter")) return a.filter((k, v) -> !v.equals("x")).toStream();
            if (name.equals("table")) return a.toStream();
            if (name.equals("table-table")) {
                KTable<String, String> b = builder.table("b");
                return (inner ? a.join(b, pair) : left ? a.leftJoin(b, pair) : a.outerJoin(b, pair)).toStream();
            }
            KGroupedTable<String, String> groups = a.groupBy((k, v) -> KeyValue.pair(v, k));
            if (name.equals("table-group-count")) return groups.count().toStream();
            return groups.aggregate(() -> "", (g, k, s) -> s + "+" + k, (g, k, s) -> s + "-" + k).toStream();
        }
        KStream<String, String> a = builder.stream("a");
        if (name.equals("stream-table")) {
            KTable<String, String> b = builder.table("b");
            return inner ? a.join(b, pair) : a.leftJoin(b, pair);
        }
        if (name.equals("stream-stream")) {
            KStream<String, String> b = builder.stream("b");
            var w = JoinWindows.ofTimeDifferenceAndGrace(ms("before"), ms("grace")).after(ms("after"));
            return inner ? a.join(b, pair, w) : left ? a.leftJoin(b, pair, w) : a.outerJoin(b, pair, w);
        }
        KGroupedStream<String, String> groups = a.groupByKey();
        Reducer<String> concat = (old, value) -> old + value;
        var buffer = Suppressed.BufferConfig.unbounded();
        if (name.equals("count")) return groups.count().toStream();
        if (name.equals("reduce")) return groups.reduce(concat).toStream();
        if (name.equals("suppress-time-limit"))
            return groups.reduce(concat).suppress(Suppressed.untilTimeLimit(ms("size"), buffer)).toStream();
        var emit = is("emit", "close") ? EmitStrategy.onWindowClose() : EmitStrategy.onWindowUpdate();
        KTable<Windowed<String>, ?> table;
        if (name.equals("session")) {
            var sessions = groups.windowedBy(SessionWindows.ofInactivityGapAndGrace(ms("size"), ms("grace")))
                .emitStrategy(emit);
            table = is("aggregate", "count") ? sessions.count(store()) : sessions.reduce(concat, store());
        } else {
            var windows = groups.windowedBy(TimeWindows.ofSizeAndGrace(ms("size"), ms("grace"))
                .advanceBy(ms(name.equals("hopping") ? "advance" : "size"))).emitStrategy(emit);
            table = is("aggregate", "count") ? windows.count(store()) : windows.reduce(concat, store());
        }
        return (is("emit", "suppress") ? table.suppress(Suppressed.untilWindowCloses(buffer)) : table).toStream();
    }
}
