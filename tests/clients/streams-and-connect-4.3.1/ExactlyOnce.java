import java.io.File;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.function.Supplier;
import org.apache.kafka.clients.admin.*;

/**
 * Programs that promise exactly-once work until a line says `done`, whatever happens to the brokers meanwhile; then it is told whether
 * they lost or doubled anything.
 *
 * Called as: ExactlyOnce NAME BOOTSTRAP PREFIX DIRECTORY [GROUP_PROTOCOL]. With a protocol, it runs only Kafka Streams.
 */
public class ExactlyOnce extends Checks {
    static final int PATIENCE_MS = 60_000;

    interface Work {
        void feed() throws Exception;
        /** Whether not all that was fed has come out. */
        boolean isBehind() throws Exception;
        void end(ExactlyOnce test) throws Exception;
    }

    final String bootstrap, prefix, folder;
    final Admin admin;

    ExactlyOnce(String name, String bootstrap, String prefix, String folder) {
        super(name);
        this.bootstrap = bootstrap;
        this.prefix = prefix;
        this.folder = folder;
        admin = Admin.create(settings());
    }

    public static void main(String[] args) throws Exception {
        ExactlyOnce test = new ExactlyOnce(args[0], args[1], args[2], args[3]);
        test.runAndExit(() -> args.length > 4 ? List.of(new WordCount(test, args[4]))
            : List.of(new WordCount(test, "classic"), new WordCount(test, "streams"), new FileSource(test)));
    }

    void runAndExit(Callable<List<Work>> start) {
        try {
            run(start.call());
        } catch (Throwable error) {
            check("it works to the end", () -> { throw error; });
        }
        System.exit(failed ? 1 : 0);
    }

    void run(List<Work> all) throws Exception {
        for (Work work : all) work.feed();
        for (Work work : all) waitFor(() -> work.getClass().getName() + " did not begin", () -> !work.isBehind());
        System.out.println("workload started");
        Thread done = new Thread(() -> {
            for (Scanner lines = new Scanner(System.in); !lines.nextLine().equals("done"); ) {}
        });
        done.start();
        while (done.isAlive()) {
            for (Work work : all) work.feed();
            Thread.sleep(5);
        }
        for (Work work : all) work.end(this);
    }

    Properties settings() {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        return settings;
    }

    String topic(String name, int partitions) throws Exception {
        String topic = prefix + "-" + name;
        admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 3))).all().get();
        return topic;
    }

    String folder(String name) {
        File made = new File(folder, name);
        expect(made.mkdirs(), made + " cannot be made");
        return made.toString();
    }

    static void waitFor(Supplier<String> instead, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + PATIENCE_MS * 1_000_000L;
        while (!condition.call()) {
            if (System.nanoTime() > deadline) throw new AssertionError("after " + PATIENCE_MS / 1000 + " s: " + instead.get());
            Thread.sleep(20);
        }
    }
}
