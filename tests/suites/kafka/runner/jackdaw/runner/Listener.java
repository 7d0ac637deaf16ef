package jackdaw.runner;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.opentest4j.AssertionFailedError;

/** Decides the result of each test that a lane runs, and saves the details of failures. */
final class Listener implements TestExecutionListener {
  private static final String CLASS = "(class)";

  private final Class<?> type;
  private final Set<String> methods;
  private final Set<String> withoutRows;
  private final Lane lane;
  private final boolean sharesCluster;
  volatile String current = CLASS;
  volatile Throwable stuckAt;
  volatile boolean abandoned;

  Listener(Class<?> type, Set<String> methods, Lane lane, boolean sharesCluster) {
    this.methods = methods;
    withoutRows = new TreeSet<>(methods);
    this.type = type;
    this.lane = lane;
    this.sharesCluster = sharesCluster;
  }

  long seconds() {
    return TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - lane.testStarted);
  }

  private static String name(TestIdentifier id) {
    if (!(id.getSource().orElse(null) instanceof MethodSource source)) return CLASS;
    String method = source.getMethodName();
    String last = id.getUniqueIdObject().getLastSegment().getValue();
    if (!last.startsWith("#")) return method;
    String display = id.getDisplayName();
    String detail =
        display.contains("Type=Raft-Isolated")
            ? "isolated"
            : display.contains("Type=Raft-Combined")
                ? "combined"
                : display
                    .replaceFirst("^" + Pattern.quote(method) + "(\\(.*?\\))?\\.?", "")
                    .replaceAll("\\s+", " ");
    return method
        + "["
        + last.substring(1)
        + "] "
        + detail.substring(0, Math.min(detail.length(), 80));
  }

  @Override
  public void executionStarted(TestIdentifier id) {
    if (!id.isTest()) return;
    current = name(id);
    lane.testStarted = System.nanoTime();
    lane.tearingDown = false;
  }

  @Override
  public void executionFinished(TestIdentifier id, TestExecutionResult result) {
    if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
      if (!sharesCluster) lane.cleanUp();
      executionSkipped(id, "an assumption of the test does not hold");
    } else if (id.isTest() || result.getStatus() == TestExecutionResult.Status.FAILED) {
      finish(name(id), result.getThrowable().orElse(null));
    }
  }

  @Override
  public synchronized void executionSkipped(TestIdentifier id, String reason) {
    if (!abandoned) record(name(id), "SKIP", reason);
  }

  /** A result of the class belongs to the methods that it kept from running, or else to one. */
  private void record(String test, String status, String detail) {
    List<String> tests = List.of(test);
    if (test.equals(CLASS)) {
      tests = withoutRows.isEmpty() ? List.of(methods.iterator().next()) : List.copyOf(withoutRows);
    }
    for (String name : tests) {
      withoutRows.remove(name.split("\\[")[0]);
      Rows.result(type, name, status, detail, seconds());
    }
  }

  /** Stops the remaining nodes. A crash in a shared cluster shows only now. */
  synchronized void close() {
    lane.cleanUp();
    if (lane.crash != null) {
      saveDetails(CLASS, "FAIL", null);
      record(CLASS, "FAIL", "crash: " + lane.crash);
    }
  }

  synchronized void finish(String test, Throwable failure) {
    if (abandoned) return;
    if (!sharesCluster) lane.cleanUp();
    if (failure != null && stuckAt != null) {
      stuckAt.addSuppressed(failure);
      failure = stuckAt;
    }
    String excuse = failure == null ? null : excuse(failure);
    String error =
        failure != null
            ? summary(failure)
            : lane.minor != null ? "minor: " + summary(lane.minor) : "";
    if (failure != null && lane.unsupported != null) error += " (" + lane.unsupported + ")";
    if (failure == null) failure = lane.minor;
    String status = failure == null ? "PASS" : "FAIL";
    if (lane.crash != null) {
      status = "FAIL";
      error = "crash: " + lane.crash;
    } else if (excuse != null) {
      status = "NA";
      error = excuse;
    } else if (failure == null && !Runner.REFERENCE && lane.logs.isEmpty()) {
      status = "NA";
      error = "passes without a broker";
    }
    if (failure != null || lane.crash != null) saveDetails(test, status, failure);
    record(test, status, error);
    lane.touched = null;
    lane.crash = null;
    lane.minor = null;
    lane.printed.reset();
    lane.testStarted = System.nanoTime();
    stuckAt = null;
    Thread.interrupted();
    if (!sharesCluster) {
      lane.unsupported = null;
      lane.logs.clear();
    }
  }

  private String excuse(Throwable failure) {
    if (Runner.REFERENCE) return null;
    for (Throwable e = failure; e != null; e = e.getCause()) {
      if (e instanceof NotApplicable) return e.getMessage();
      if (Arrays.stream(e.getStackTrace())
          .anyMatch(frame -> frame.getMethodName().matches(".*(Yammer|getGauge).*"))) {
        return "reads the broker's metrics in its own JVM";
      }
      if (e instanceof NoSuchMethodError
          && e.getMessage().matches(".*kafka\\.server\\.(Broker|Controller)Server\\..*")) {
        return "needs "
            + e.getMessage().replaceAll(".*kafka\\.server\\.(\\w+Server\\.\\w+).*", "$1");
      }
    }
    return lane.touched;
  }

  private void saveDetails(String test, String status, Throwable failure) {
    StringWriter text = new StringWriter();
    if (failure != null) failure.printStackTrace(new PrintWriter(text, true));
    StringBuilder all =
        new StringBuilder(
            text.toString()
                .replaceAll(
                    "(?m)^\\s+at (org\\.junit|java\\.base|scala\\.|jackdaw\\.runner).*\\R", ""));
    all.append("\n== printed\n").append(lane.printed);
    try {
      for (Path log : lane.logs) {
        String content = Files.readString(log);
        all.append("\n== ")
            .append(log.getFileName())
            .append('\n')
            .append(content, Math.max(0, content.length() - 40_000), content.length());
      }
      String file =
          type.getSimpleName()
              + "."
              + test.replaceAll("] .*", "").replace('[', '.').replaceAll("[^\\w.]", "")
              + ".txt";
      Files.writeString(
          Files.createDirectories(Rows.OUT.resolve(status.toLowerCase())).resolve(file), all);
    } catch (IOException e) {
      Rows.CONSOLE.println("cannot save the details: " + e);
    }
  }

  /** The exception, its root cause, and the innermost line of the test's source. */
  private static String summary(Throwable failure) {
    Throwable root = failure;
    while (root.getCause() != null) root = root.getCause();
    String text =
        root == failure || failure.toString().contains(root.toString())
            ? failure.toString()
            : failure + " <- " + root;
    if (root instanceof AssertionFailedError e && e.isExpectedDefined() && text.length() > 400) {
      text =
          Wording.difference(
              e.getExpected().getStringRepresentation(), e.getActual().getStringRepresentation());
    }
    text =
        text.replaceAll("\\b([a-z0-9]+\\.){2,}(?=[A-Z])", "")
            .replaceAll("\\s+", " ")
            .replace(Rows.OUT.toString(), "OUT");
    String where =
        Arrays.stream(failure.getStackTrace())
            .filter(frame ->
                frame.getFileName() != null
                    && frame.getFileName().matches("\\w+Test\\.(java|scala)"))
            .map(frame -> frame.getFileName() + ":" + frame.getLineNumber() + " ")
            .findFirst()
            .orElse("");
    return where + text.substring(0, Math.min(text.length(), 700));
  }
}
