// Counts the words in the topic "words" exactly once. See ../test_streams.py.

import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;

class Count {
    public static void main(String[] arguments) {
        var builder = new StreamsBuilder();
        builder.<String, String>stream("words")
                .groupBy((key, word) -> word) // through a repartition topic
                .count()
                .toStream()
                .mapValues(count -> count.toString())
                .to("counts");
        var configs = Map.of(
                "bootstrap.servers", arguments[0],
                "state.dir", arguments[1],
                "application.id", "count",
                "processing.guarantee", "exactly_once_v2",
                "default.key.serde", Serdes.StringSerde.class,
                "default.value.serde", Serdes.StringSerde.class,
                "statestore.cache.max.bytes", 0, // every update is written
                "commit.interval.ms", 1_000, // so that a kill usually hits an open transaction
                "session.timeout.ms", 3_000,
                "heartbeat.interval.ms", 500);
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(configs));
        streams.setStateListener((state, previous) -> System.out.println(state));
        streams.start();
    }
}
