// Answers the cases of partition_changes.txt with Apache Kafka's own PartitionChangeBuilder.
// java -cp "kafka/libs/*" PartitionChanges.java < partition_changes.txt
import java.util.*;
import java.util.stream.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.PartitionChangeRecord;
import org.apache.kafka.controller.PartitionChangeBuilder;
import org.apache.kafka.metadata.*;
import org.apache.kafka.server.common.MetadataVersion;

public class PartitionChanges {
    static List<Integer> ids(String text) {
        return text.equals("-") ? List.of() : text.chars().mapToObj(c -> c - '0').toList();
    }

    static int[] array(String text) {
        return ids(text).stream().mapToInt(i -> i).toArray();
    }

    static String text(List<Integer> ids) {
        return ids.isEmpty() ? "-" : ids.stream().map(String::valueOf).collect(Collectors.joining());
    }

    static String answer(String[] f) {
        Uuid[] directories = new Uuid[f[1].length()];
        Arrays.fill(directories, new Uuid(5, 5));
        PartitionRegistration old = new PartitionRegistration.Builder()
            .setLeader(f[0].equals("-") ? -1 : Integer.parseInt(f[0]))
            .setReplicas(array(f[1])).setDirectories(directories).setIsr(array(f[2]))
            .setRemovingReplicas(array(f[3])).setAddingReplicas(array(f[4]))
            .setElr(array(f[5])).setLastKnownElr(array(f[6]))
            .setLeaderRecoveryState(LeaderRecoveryState.of(Byte.parseByte(f[7])))
            .setLeaderEpoch(0).setPartitionEpoch(0).build();
        List<Integer> alive = ids(f[8]);
        PartitionChangeBuilder builder = new PartitionChangeBuilder(old, new Uuid(1, 1), 0,
            alive::contains, MetadataVersion.LATEST_PRODUCTION, Integer.parseInt(f[9]), f[10].equals("elr"))
            .setElection(PartitionChangeBuilder.Election.valueOf(f[11].toUpperCase()))
            .setDefaultDirProvider(id -> new Uuid(5, 5))
            .setTargetReplicas(ids(f[13])).setTargetIsr(ids(f[14]))
            .setTargetRemoving(ids(f[15])).setTargetAdding(ids(f[16]));
        if (!f[12].equals("-")) builder.setUncleanShutdownReplicas(ids(f[12]));
        var built = builder.build();
        if (built.isEmpty()) return "nothing";
        PartitionChangeRecord r = (PartitionChangeRecord) built.get().message();
        StringBuilder s = new StringBuilder();
        if (r.isr() != null) s.append(" isr=" + text(r.isr()));
        if (r.leader() != -2) s.append(" leader=" + (r.leader() < 0 ? "-" : r.leader()));
        if (r.replicas() != null) s.append(" replicas=" + text(r.replicas()));
        if (r.removingReplicas() != null) s.append(" removing=" + text(r.removingReplicas()));
        if (r.addingReplicas() != null) s.append(" adding=" + text(r.addingReplicas()));
        if (r.leaderRecoveryState() != -1) s.append(" recovery=" + r.leaderRecoveryState());
        if (r.eligibleLeaderReplicas() != null) s.append(" elr=" + text(r.eligibleLeaderReplicas()));
        if (r.lastKnownElr() != null) s.append(" last=" + text(r.lastKnownElr()));
        return s.substring(1);
    }

    public static void main(String[] args) {
        new Scanner(System.in).useDelimiter("\n").tokens().forEach(line -> System.out.println(
            line.startsWith("#") ? line : line.split(" +: ")[0] + " : " + answer(line.split(" +: ")[0].trim().split(" +"))));
    }
}
