package jackdaw.runner;

import io.github.classgraph.ClassGraph;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.agent.ByteBuddyAgent;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;
import net.bytebuddy.matcher.ElementMatchers;

/**
 * Each Connect worker scans the class path for plugins, which takes most of a test's time. This
 * limits the scan to the packages that have plugins.
 */
public final class PluginScan {
  static void install() {
    new ByteBuddy()
        .redefine(ClassGraph.class)
        .visit(Advice.to(PluginScan.class).on(ElementMatchers.named("enableExternalClasses")))
        .make()
        .load(
            ClassGraph.class.getClassLoader(),
            ClassReloadingStrategy.of(ByteBuddyAgent.getInstrumentation()));
  }

  @Advice.OnMethodEnter
  static void enter(@Advice.This ClassGraph scan) {
    scan.acceptPackages("org.apache.kafka.connect", "test.plugins");
  }

  private PluginScan() {}
}
