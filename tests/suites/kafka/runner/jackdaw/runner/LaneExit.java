package jackdaw.runner;

import java.util.function.BiConsumer;

/**
 * The base of the classes that replace Kafka's Exit: each lane has its own procedures, and no test
 * can end the JVM.
 */
public abstract class LaneExit {
  private static void call(BiConsumer<Integer, String> procedure, int code, String message) {
    if (procedure == null)
      throw new IllegalStateException("exit with code " + code + ": " + message);
    procedure.accept(code, message);
  }

  public static void exit(int code) {
    exit(code, null);
  }

  public static void exit(int code, String message) {
    call(Lane.current().exit, code, message);
  }

  public static void halt(int code) {
    halt(code, null);
  }

  public static void halt(int code, String message) {
    call(Lane.current().halt, code, message);
  }

  public static void resetExitProcedure() {
    Lane.current().exit = null;
  }

  public static void resetHaltProcedure() {
    Lane.current().halt = null;
  }

  // The hooks delete temporary files, which jvm.py does itself.
  public static void addShutdownHook(String name, Runnable runnable) {}

  public static void resetShutdownHookAdder() {}

  protected LaneExit() {}
}
