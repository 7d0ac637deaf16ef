package jackdaw.runner;

import java.lang.reflect.Method;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;

/** Registered for every test through META-INF/services. */
public final class Hooks implements InvocationInterceptor {
  /** QuorumTestHarness checks that the JVM has no client threads, which other lanes do have. */
  static boolean isThreadCheck(Method method) {
    return method.getDeclaringClass().getName().startsWith("kafka.")
        && method.getName().matches("setUpClass|tearDownClass");
  }

  @Override
  public void interceptBeforeAllMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> method, ExtensionContext context)
      throws Throwable {
    if (isThreadCheck(method.getExecutable())) call.skip();
    else call.proceed();
  }

  @Override
  public void interceptAfterAllMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> method, ExtensionContext context)
      throws Throwable {
    interceptBeforeAllMethod(call, method, context);
  }

  @Override
  public void interceptTestMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> method, ExtensionContext context)
      throws Throwable {
    try {
      call.proceed();
    } finally {
      Lane.current().tearingDown = true;
    }
  }

  @Override
  public void interceptTestTemplateMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> method, ExtensionContext context)
      throws Throwable {
    interceptTestMethod(call, method, context);
  }
}
