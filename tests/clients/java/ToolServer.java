import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Kafka's command line tools one after the other in this one process, since each start of a JVM takes seconds.
 *
 * Called as: ToolServer NAME=CLASS... A line on standard input is FILE, NAME and the tool's arguments, with tabs between them; all
 * that the tool prints goes to FILE, and the answer is a line with its exit status. Ends with standard input.
 * If FILE is a directory, the tool's three standard streams are its files `in`, `out` and `err`.
 */
public class ToolServer {
    /** Unwinds a tool that ends its process. */
    static class Ended extends Error {
        Ended() {
            super("", null, false, false);
        }

        /** Many tools print what they catch. */
        @Override
        public void printStackTrace(PrintStream to) {}

        @Override
        public void printStackTrace(PrintWriter to) {}
    }

    static class Redirect extends OutputStream {
        volatile OutputStream target;

        @Override
        public void write(int b) throws IOException {
            target.write(b);
        }

        @Override
        public void write(byte[] bytes, int from, int count) throws IOException {
            target.write(bytes, from, count);
        }

        @Override
        public void flush() throws IOException {
            target.flush();
        }
    }

    static Integer status;

    public static void main(String[] args) throws Exception {
        Map<String, String> classes = new HashMap<>();
        for (String arg : args) classes.put(arg.split("=")[0], arg.split("=")[1]);
        PrintStream answers = System.out;
        // Scala's println keeps the first stream that it sees: so the streams stay, and their targets change.
        Redirect out = new Redirect(), err = new Redirect();
        System.setOut(new PrintStream(out, true));
        System.setErr(new PrintStream(err, true));
        Exit.Procedure end = (code, message) -> {
            // A tool may catch what unwinds it, and end again: the first time is meant.
            if (status == null) status = code;
            throw new Ended();
        };
        Exit.setExitProcedure(end);
        Exit.setHaltProcedure(end);
        // The console producer sends its last records in a shutdown hook.
        List<Runnable> hooks = new ArrayList<>();
        Exit.setShutdownHookAdder((name, hook) -> {
            if (name.startsWith("producer-")) hooks.add(hook);
        });
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = lines.readLine()) != null; ) {
            String[] words = line.split("\t");
            int ended;
            boolean isDirectory = new File(words[0]).isDirectory();
            try (OutputStream file = new BufferedOutputStream(new FileOutputStream(isDirectory ? words[0] + "/out" : words[0]));
                    OutputStream errors = isDirectory ? new FileOutputStream(words[0] + "/err") : file;
                    InputStream input = isDirectory ? new FileInputStream(words[0] + "/in") : InputStream.nullInputStream()) {
                out.target = file;
                err.target = errors;
                System.setIn(input);
                ended = run(classes.get(words[1]), Arrays.copyOfRange(words, 2, words.length));
                hooks.forEach(Runnable::run);
                hooks.clear();
                System.out.flush();
                System.err.flush();
            }
            answers.println(ended);
            answers.flush();
        }
    }

    static int run(String tool, String[] args) {
        status = null;
        try {
            Class.forName(tool).getMethod("main", String[].class).invoke(null, (Object) args);
        } catch (Throwable error) {
            Throwable cause = error.getCause() == null ? error : error.getCause();
            if (!(cause instanceof Ended)) {
                cause.printStackTrace();
                if (status == null) status = 1;
            }
        }
        return status == null ? 0 : status;
    }
}
