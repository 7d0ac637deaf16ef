package jackdaw.runner;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Set;

/** Appends to results.tsv, in the format that results.py describes. */
final class Rows {
  static final Path OUT = Path.of(System.getProperty("runner.out"));

  /** The real standard output; System.out belongs to the lanes. */
  static final PrintStream CONSOLE =
      new PrintStream(new FileOutputStream(FileDescriptor.out), true);

  static void plan(Class<?> type, Set<String> methods) {
    append(type, "", "PLAN", String.join(" ", methods), 0);
  }

  static void start(Class<?> type, String method) {
    append(type, method, "START", "", 0);
  }

  static void end(Class<?> type, String method) {
    append(type, method, "END", "", 0);
  }

  static void result(Class<?> type, String test, String status, String detail, long seconds) {
    append(type, test, status, detail.replaceAll("\\s+", " "), seconds);
    CONSOLE.printf(
        "%s\t%s#%s\t%d%n", status, type.getName().replaceAll(".*\\.", ""), test, seconds);
  }

  private static synchronized void append(
      Class<?> type, String test, String status, String detail, long seconds) {
    String row = String.join("\t", type.getName(), test, status, detail, seconds + "\n");
    try {
      Files.writeString(OUT.resolve("results.tsv"), row, StandardOpenOption.APPEND);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private Rows() {}
}
