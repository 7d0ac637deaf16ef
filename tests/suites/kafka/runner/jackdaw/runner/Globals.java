package jackdaw.runner;

import java.io.OutputStream;
import java.io.PrintStream;
import java.util.Properties;
import java.util.function.Consumer;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.agent.ByteBuddyAgent;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;
import net.bytebuddy.dynamic.scaffold.InstrumentedType;
import net.bytebuddy.dynamic.scaffold.TypeValidation;
import net.bytebuddy.implementation.Implementation;
import net.bytebuddy.matcher.ElementMatchers;

/**
 * Gives each lane its own System.out, System.err and JAAS file property. Kafka's tests replace all
 * three.
 */
final class Globals {
  private static final String JAAS = "java.security.auth.login.config";

  static void install() {
    Properties properties =
        new Properties() {
          @Override
          public String getProperty(String key) {
            return JAAS.equals(key) ? Lane.current().jaasFile : super.getProperty(key);
          }

          @Override
          public Object setProperty(String key, String value) {
            if (!JAAS.equals(key)) return super.setProperty(key, value);
            Lane.current().jaasFile = value;
            return null;
          }

          @Override
          public Object remove(Object key) {
            return JAAS.equals(key) ? setProperty(JAAS, null) : super.remove(key);
          }
        };
    properties.putAll(System.getProperties());
    System.setProperties(properties);

    System.setOut(new Switch(true));
    System.setErr(new Switch(false));
    new ByteBuddy()
        .with(TypeValidation.DISABLED)
        .with(Implementation.Context.Disabled.Factory.INSTANCE)
        .with(InstrumentedType.Factory.Default.FROZEN)
        .redefine(System.class)
        .visit(Advice.to(Redirect.class).on(ElementMatchers.namedOneOf("setOut", "setErr")))
        .make()
        .load(null, ClassReloadingStrategy.of(ByteBuddyAgent.getInstrumentation()));
  }

  /** Inlined into System.setOut and System.setErr, so it may use only classes of the JDK. */
  static final class Redirect {
    @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
    @SuppressWarnings("unchecked")
    static boolean enter(
        @Advice.Origin("#m") String method, @Advice.Argument(0) PrintStream target) {
      ((Consumer<PrintStream>) (method.equals("setOut") ? System.out : System.err)).accept(target);
      return true;
    }
  }

  private static final class Switch extends PrintStream implements Consumer<PrintStream> {
    private final boolean isOut;

    Switch(boolean isOut) {
      super(
          new OutputStream() {
            @Override
            public void write(int b) {
              write(new byte[] {(byte) b}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) {
              Lane lane = Lane.current();
              PrintStream target = isOut ? lane.out : lane.err;
              target.write(bytes, offset, length);
              target.flush();
            }
          },
          true);
      this.isOut = isOut;
    }

    @Override
    public void accept(PrintStream target) {
      Lane lane = Lane.current();
      if (target instanceof Switch) target = lane.console;
      if (isOut) lane.out = target;
      else lane.err = target;
    }

    @Override
    public void close() {}
  }
}
