package org.apache.kafka.common.utils;

import jackdaw.runner.Lane;

/** Replaces Kafka's class: each lane has its own procedures, and no test can end the JVM. */
public class Exit {
  @FunctionalInterface
  public interface Procedure {
    void execute(int statusCode, String message);
  }

  @FunctionalInterface
  public interface ShutdownHookAdder {
    void addShutdownHook(String name, Runnable runnable);
  }

  private static void call(Procedure procedure, int code, String message) {
    if (procedure == null)
      throw new IllegalStateException("exit with code " + code + ": " + message);
    procedure.execute(code, message);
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

  public static void setExitProcedure(Procedure procedure) {
    Lane.current().exit = procedure;
  }

  public static void setHaltProcedure(Procedure procedure) {
    Lane.current().halt = procedure;
  }

  public static void resetExitProcedure() {
    setExitProcedure(null);
  }

  public static void resetHaltProcedure() {
    setHaltProcedure(null);
  }

  // The hooks delete temporary files, which jvm.py does itself.
  public static void addShutdownHook(String name, Runnable runnable) {}

  public static void setShutdownHookAdder(ShutdownHookAdder adder) {}

  public static void resetShutdownHookAdder() {}
}
