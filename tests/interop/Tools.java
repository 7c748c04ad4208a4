// Apache Kafka's command-line tools, one after the other in one process: starting Java and loading
// Kafka takes longer than what a tool does. See test_tools.py.
//
//     asked      count, then as many strings: a tool's class, what it reads, its arguments
//     answered   exit status, length, what it printed on standard output and standard error

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.utils.internals.Exit;

class Tools {
    public static void main(String[] ignored) throws Exception {
        var asked = new DataInputStream(System.in);
        var answers = new DataOutputStream(System.out);
        // One stream for all tools, because Scala and the loggers keep the one that they find first.
        var printed = new ByteArrayOutputStream();
        System.setOut(new PrintStream(printed, true));
        System.setErr(System.out);
        while (true) {
            var call = new String[asked.readInt()];
            for (int index = 0; index < call.length; index++) call[index] = asked.readUTF();
            System.setIn(new ByteArrayInputStream(call[1].getBytes(StandardCharsets.UTF_8)));
            printed.reset();
            answers.writeInt(run(call[0], Arrays.copyOfRange(call, 2, call.length)));
            answers.writeInt(printed.size());
            printed.writeTo(answers);
            answers.flush();
        }
    }

    /** In a thread of its own, which stands still where the tool would end the process. */
    static int run(String tool, String[] arguments) throws Exception {
        var status = new CompletableFuture<Integer>();
        var hooks = new ArrayList<Runnable>();
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        Exit.setExitProcedure((code, message) -> {
            status.complete(code);
            while (true) LockSupport.park();
        });
        var thread = new Thread(() -> {
            try {
                Class.forName(tool).getMethod("main", String[].class).invoke(null, (Object) arguments);
                status.complete(0);
            } catch (ReflectiveOperationException error) {
                error.printStackTrace();
                status.complete(1);
            }
        });
        thread.setDaemon(true);
        thread.start();
        if (status.get() == 0) hooks.forEach(Runnable::run); // the console producer sends the rest
        return status.get();
    }
}
