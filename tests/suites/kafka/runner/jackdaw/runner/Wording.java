package jackdaw.runner;

import java.util.regex.Pattern;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.agent.ByteBuddyAgent;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;
import net.bytebuddy.matcher.ElementMatchers;

/**
 * Lets a test continue after an assertEquals that fails only on the wording of an error message or
 * on a heartbeat interval, so that these do not hide what the test checks next. The test still
 * fails.
 */
public final class Wording {
  private static final Pattern MESSAGE =
      Pattern.compile(
          "([eE]rrorMessage|statusDetail)=(null|'.*?')(?=, \\w+=|\\))|heartbeatIntervalMs=\\d+");

  static void install() throws ClassNotFoundException {
    Class<?> type = Class.forName("org.junit.jupiter.api.AssertEquals");
    new ByteBuddy()
        .redefine(type)
        .visit(Advice.to(Wording.class).on(ElementMatchers.named("failNotEqual")))
        .make()
        .load(
            type.getClassLoader(), ClassReloadingStrategy.of(ByteBuddyAgent.getInstrumentation()));
  }

  @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
  static boolean enter(@Advice.Argument(0) Object expected, @Advice.Argument(1) Object actual) {
    return Wording.tolerates(expected, actual);
  }

  public static boolean tolerates(Object expected, Object actual) {
    String wanted = String.valueOf(expected);
    String got = String.valueOf(actual);
    boolean sentences =
        isSentence(expected) && isSentence(actual) && (expected != null || actual != null);
    if (!sentences
        && (wanted.equals(got)
            || !MESSAGE.matcher(wanted).replaceAll("").equals(MESSAGE.matcher(got).replaceAll(""))))
      return false;
    Lane lane = Lane.current();
    if (lane.minor == null)
      lane.minor =
          new AssertionError(
              sentences ? "<" + wanted + "> but was <" + got + ">" : difference(wanted, got));
    return true;
  }

  private static boolean isSentence(Object value) {
    return value == null
        || value instanceof String text
            && !text.contains("\n")
            && !text.contains("\t")
            && text.split(" ").length >= 3;
  }

  /** Both texts, from shortly before their first difference. */
  static String difference(String wanted, String got) {
    int same = 0;
    while (same < Math.min(wanted.length(), got.length())
        && wanted.charAt(same) == got.charAt(same)) same++;
    int start = Math.max(0, same - 60);
    return "expected <"
        + (start > 0 ? "..." : "")
        + wanted.substring(start, Math.min(wanted.length(), same + 130))
        + "> but was <"
        + (start > 0 ? "..." : "")
        + got.substring(start, Math.min(got.length(), same + 130))
        + ">";
  }
}
