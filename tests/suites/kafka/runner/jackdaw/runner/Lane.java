package jackdaw.runner;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;

/**
 * What belongs to one running test and the threads that it starts, so that several tests can share
 * a JVM.
 */
public final class Lane {
  private static final InheritableThreadLocal<Lane> CURRENT = new InheritableThreadLocal<>();
  private static final Lane OUTSIDE = new Lane(Path.of("."));

  /** For the nodes' configuration files and logs. */
  public final Path dir;

  public final List<Path> logs = new CopyOnWriteArrayList<>();
  public final List<Runnable> cleanups = new CopyOnWriteArrayList<>();

  /** The test method has returned, so nodes may be killed instead of shut down. */
  public volatile boolean tearingDown;

  /** The first broker internal that the test called. */
  public volatile String touched;

  /** A setting of the test that Jackdaw documents as unsupported. It is added to the error. */
  public volatile String unsupported;

  /** A node panicked or exited by itself. It fails the test. */
  public volatile String crash;

  public volatile BiConsumer<Integer, String> exit;
  public volatile BiConsumer<Integer, String> halt;
  public volatile String jaasFile;

  final ByteArrayOutputStream printed =
      new ByteArrayOutputStream() {
        @Override
        public synchronized void write(byte[] bytes, int offset, int length) {
          if (size() < 100_000) super.write(bytes, offset, length);
        }
      };
  final PrintStream console = new PrintStream(printed, true);
  volatile PrintStream out = console;
  volatile PrintStream err = console;
  volatile long testStarted = System.nanoTime();

  /** The first minor difference, after which the test has continued. */
  public volatile Throwable minor;

  Lane(Path dir) {
    this.dir = dir;
  }

  public static Lane current() {
    Lane lane = CURRENT.get();
    return lane == null ? OUTSIDE : lane;
  }

  void enter() {
    CURRENT.set(this);
  }

  void cleanUp() {
    for (Runnable cleanup : cleanups) {
      if (cleanups.remove(cleanup)) cleanup.run();
    }
  }
}
