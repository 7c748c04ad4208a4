// The workloads of ../streams_programs.py in Kafka Streams. Arguments: address, workload, input, folder.

import com.fasterxml.jackson.databind.*;
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

class Bench {
    static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] arguments) {
        Serde<JsonNode> json = Serdes.serdeFrom(
            (topic, node) -> { try { return JSON.writeValueAsBytes(node); } catch (Exception e) { throw new RuntimeException(e); } },
            (topic, data) -> { try { return JSON.readTree(data); } catch (Exception e) { throw new RuntimeException(e); } });
        var builder = new StreamsBuilder();
        KStream<String, JsonNode> orders = builder.stream(arguments[2], Consumed.with(Serdes.String(), json));
        KStream<String, JsonNode> results = arguments[1].equals("map")
            ? orders.filter((key, order) -> order.get("amount").asInt() < 50).mapValues(order -> JSON
                .createObjectNode().put("id", order.get("id").asInt()).put("cents", order.get("amount").asInt() * 100))
            : orders.groupByKey().windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofSeconds(10))).count()
                .toStream().map((key, count) -> KeyValue.pair(key.key(), JSON.createObjectNode()
                    .put("start", key.window().start()).put("end", key.window().end()).put("value", count)));
        results.to("out", Produced.with(Serdes.String(), json));
        new KafkaStreams(builder.build(), new StreamsConfig(Map.of(
            "bootstrap.servers", arguments[0],
            "application.id", new java.io.File(arguments[3]).getName(),
            "state.dir", arguments[3],
            "statestore.cache.max.bytes", 0))).start(); // every update is written, as in the others
    }
}
