import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.kafka.connect.json.JsonConverter;

/** Reads each line with Apache Kafka's JsonConverter, and writes it again. */
public class Convert {
    public static void main(String[] arguments) throws Exception {
        var converter = new JsonConverter();
        converter.configure(Map.of("replace.null.with.default", "false"), false);
        for (var line : new String(System.in.readAllBytes(), StandardCharsets.UTF_8).split("\n")) {
            var read = converter.toConnectData("t", line.getBytes(StandardCharsets.UTF_8));
            System.out.write(converter.fromConnectData("t", read.schema(), read.value()));
            System.out.println();
        }
    }
}
