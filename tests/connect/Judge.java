import com.fasterxml.jackson.databind.ObjectMapper;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.*;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.connector.Connector;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.file.*;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.*;
import org.apache.kafka.connect.storage.*;
import org.apache.kafka.connect.transforms.Transformation;

/** Runs the cases of judge.py through the original classes. Bytes are Latin-1 text in the JSON. */
@SuppressWarnings({"unchecked", "rawtypes"})
public class Judge {
    static final String BYTES = "ISO-8859-1";
    static final Map<Object, Converter> CONVERTERS = new HashMap<>();
    static Path scratch;

    public static void main(String[] arguments) throws Exception {
        TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
        Locale.setDefault(Locale.US);
        var json = new ObjectMapper();
        scratch = Path.of(arguments[1] + ".lines");
        var results = new ArrayList<Object>();
        for (Map given : json.readValue(Path.of(arguments[0]).toFile(), Map[].class)) {
            try {
                results.add(given.containsKey("settings_of") ? settings(given)
                    : given.containsKey("file") ? lines(given) : run(given));
            } catch (Exception error) {
                results.add(Map.of("error", error.toString()));
            }
        }
        json.writeValue(Path.of(arguments[1]).toFile(), results);
    }

    static Object run(Map given) throws Exception {
        var reader = converter((Map) given.get("read"));
        SchemaAndValue key = reader.toConnectData("t", bytes(given.get("key")));
        SchemaAndValue value = reader.toConnectData("t", bytes(given.get("value")));
        var topic = (String) given.get("topic");
        ConnectRecord record = (Boolean) given.get("is_sink")
            ? new SinkRecord(topic, 2, key.schema(), key.value(), value.schema(), value.value(),
                7, 1700000000123L, TimestampType.CREATE_TIME)
            : new SourceRecord(null, null, topic, null, key.schema(), key.value(),
                value.schema(), value.value());
        for (Map settings : (List<Map>) given.get("transforms")) {
            Transformation transform = create(settings.get("type"));
            transform.configure(settings);
            if ((record = transform.apply(record)) == null) return List.of();
        }
        if (given.get("write") == null) return List.of(record.topic(), "", sunk(record));
        var writer = converter((Map) given.get("write"));
        return Arrays.asList(record.topic(), text(writer, record.keySchema(), record.key()),
            text(writer, record.valueSchema(), record.value()));
    }

    static Object lines(Map given) throws Exception {
        Files.write(scratch, bytes(given.get("file")));
        var loader = Judge.class.getClassLoader();
        var offsets = Proxy.newProxyInstance(
            loader, new Class[] {OffsetStorageReader.class}, (self, method, more) -> null);
        var task = new FileStreamSourceTask();
        task.initialize((SourceTaskContext) Proxy.newProxyInstance(
            loader, new Class[] {SourceTaskContext.class}, (self, method, more) -> offsets));
        task.start(Map.of("file", scratch.toString(), "topic", "t"));
        var records = task.poll();
        task.stop();
        return records == null ? List.of() : records.stream().map(SourceRecord::value).toList();
    }

    static String sunk(ConnectRecord record) throws Exception {
        Files.deleteIfExists(scratch);
        var task = new FileStreamSinkTask();
        task.start(Map.of("file", scratch.toString()));
        task.put(List.of((SinkRecord) record));
        task.stop();
        return new String(Files.readAllBytes(scratch), BYTES);
    }

    static Object settings(Map given) throws Exception {
        Object plugin = create(given.get("settings_of"));
        return (plugin instanceof Connector c ? c.config() : ((Transformation) plugin).config()).names();
    }

    static Converter converter(Map settings) throws Exception {
        if (!CONVERTERS.containsKey(settings)) {
            Converter converter = create(settings.get("type"));
            converter.configure(settings, false);
            CONVERTERS.put(settings, converter);
        }
        return CONVERTERS.get(settings);
    }

    static <T> T create(Object name) throws Exception {
        return (T) Class.forName((String) name).getConstructor().newInstance();
    }

    static byte[] bytes(Object text) throws Exception {
        return text == null ? null : ((String) text).getBytes(BYTES);
    }

    /** A null counts as a tombstone, whatever its schema. */
    static String text(Converter writer, Schema schema, Object value) throws Exception {
        return value == null ? null : new String(writer.fromConnectData("t", schema, value), BYTES);
    }
}
