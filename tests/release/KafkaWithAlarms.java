import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Timer;
import java.util.TimerTask;
import javax.management.JMException;
import javax.management.ObjectName;

/** Runs Apache Kafka, and writes its alarms' JMX values to a file. This needs no JMX port. */
public class KafkaWithAlarms {
    static final String[] BEANS = {
        "kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions",
        "kafka.server:type=ReplicaManager,name=UnderMinIsrPartitionCount",
        "kafka.server:type=ReplicaManager,name=IsrShrinksPerSec",
        "kafka.server:type=ReplicaManager,name=IsrExpandsPerSec",
        "kafka.controller:type=KafkaController,name=OfflinePartitionsCount",
        "kafka.controller:type=KafkaController,name=ActiveControllerCount",
        "kafka.controller:type=ControllerStats,name=UncleanLeaderElectionsPerSec",
    };

    /** A line in Prometheus's format, named as the usual exporter rules name it. */
    static String line(ObjectName bean) throws JMException {
        var server = ManagementFactory.getPlatformMBeanServer();
        if (!server.isRegistered(bean)) return ""; // a broker has no controller's beans
        String name = bean.getKeyProperty("name");
        String attribute = name.endsWith("PerSec") ? "Count" : "Value";
        Object value = server.getAttribute(bean, attribute);
        String metric = String.join("_", bean.getDomain(), bean.getKeyProperty("type"), name);
        return metric.replace('.', '_').replace("PerSec", "_total").toLowerCase() + " " + value + "\n";
    }

    public static void main(String[] arguments) {
        Path file = Path.of(arguments[1]), next = Path.of(arguments[1] + ".next");
        new Timer(true).schedule(new TimerTask() {
            public void run() {
                try {
                    StringBuilder text = new StringBuilder();
                    for (String bean : BEANS) text.append(line(new ObjectName(bean)));
                    Files.move(Files.writeString(next, text), file, StandardCopyOption.ATOMIC_MOVE);
                } catch (Exception error) {
                    error.printStackTrace();
                }
            }
        }, 0, 200);
        kafka.Kafka.main(new String[] {arguments[0]});
    }
}
