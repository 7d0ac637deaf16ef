package org.apache.kafka.common.utils.internals;

import jackdaw.runner.Lane;
import jackdaw.runner.LaneExit;

/** Replaces Kafka's class. It adds the methods whose signatures depend on the package. */
public final class Exit extends LaneExit {
  @FunctionalInterface
  public interface Procedure {
    void execute(int statusCode, String message);
  }

  @FunctionalInterface
  public interface ShutdownHookAdder {
    void addShutdownHook(String name, Runnable runnable);
  }

  public static void setExitProcedure(Procedure procedure) {
    Lane.current().exit = procedure::execute;
  }

  public static void setHaltProcedure(Procedure procedure) {
    Lane.current().halt = procedure::execute;
  }

  public static void setShutdownHookAdder(ShutdownHookAdder adder) {}

  private Exit() {}
}
