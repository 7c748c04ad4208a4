import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Properties;
import java.util.TreeMap;
import kafka.network.ConnectionQuotas;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Asks Apache Kafka whether a broker starts with a config. Run by test_configs_against_apache_kafka.py.
 *
 * In: lines of `name TAB value`, with more such pairs behind other tabs. Out, in the same order: `yes`, or `no: ` and why. Then, for each
 * broker config that Kafka shows: name, type, default, whether it can change while the broker runs,
 * and bounds, with tabs between them.
 */
class Verdicts {
    public static void main(String[] arguments) throws Exception {
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
        for (String line; (line = lines.readLine()) != null; ) {
            out.println(verdict(line.split("\t", -1)));
        }
        var modes = DynamicBrokerConfig.dynamicConfigUpdateModes();
        for (ConfigDef.ConfigKey key : new TreeMap<>(KafkaConfig.configDef().configKeys()).values()) {
            if (key.internalConfig) continue;
            String byDefault = key.hasDefault()
                ? ConfigDef.convertToString(key.defaultValue, key.type) : null;
            out.println(String.join("\t", key.name, key.type.toString(), String.valueOf(byDefault),
                modes.getOrDefault(key.name, "read-only"), String.valueOf(key.validator)));
        }
        out.flush();
    }

    /** What a broker does with its configs before it serves anybody. */
    static String verdict(String[] configs) {
        var given = new Properties();
        given.put("process.roles", "broker,controller");
        given.put("node.id", "1");
        given.put("controller.listener.names", "CONTROLLER");
        given.put("controller.quorum.bootstrap.servers", "127.0.0.1:9093");
        given.put("listeners", "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093");
        for (int i = 0; i < configs.length; i += 2) given.put(configs[i], configs[i + 1]);
        try {
            var config = KafkaConfig.fromProps(given, false);
            var ofLogs = config.extractLogConfigMap();
            LogConfig.validateBrokerLogConfigValues(ofLogs, false);
            new LogConfig(ofLogs);
            new ConnectionQuotas(config, Time.SYSTEM, new Metrics());
            return "yes";
        } catch (Exception error) {
            return "no: " + String.valueOf(error.getMessage()).replace("\n", " ");
        }
    }
}
