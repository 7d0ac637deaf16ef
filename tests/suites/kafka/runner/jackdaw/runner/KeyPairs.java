package jackdaw.runner;

import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.agent.ByteBuddyAgent;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;
import net.bytebuddy.matcher.ElementMatchers;
import org.apache.kafka.test.TestSslUtils;

/**
 * Generating RSA keys takes most of a TLS test's time, so the tests take theirs in turn from a
 * small pool.
 */
public final class KeyPairs {
  private static final KeyPair[] POOL = new KeyPair[11];
  private static int next;

  static void install() {
    new ByteBuddy()
        .redefine(TestSslUtils.class)
        .visit(Advice.to(KeyPairs.class).on(ElementMatchers.named("generateKeyPair")))
        .make()
        .load(
            TestSslUtils.class.getClassLoader(),
            ClassReloadingStrategy.of(ByteBuddyAgent.getInstrumentation()));
  }

  @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
  static boolean enter(@Advice.Argument(0) String algorithm) {
    return algorithm.equals("RSA");
  }

  @Advice.OnMethodExit
  static void exit(@Advice.Enter boolean isRsa, @Advice.Return(readOnly = false) KeyPair pair)
      throws GeneralSecurityException {
    if (isRsa) pair = KeyPairs.take();
  }

  public static synchronized KeyPair take() throws GeneralSecurityException {
    int index = next++ % POOL.length;
    if (POOL[index] == null) {
      KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA");
      generator.initialize(2048);
      POOL[index] = generator.generateKeyPair();
    }
    return POOL[index];
  }
}
