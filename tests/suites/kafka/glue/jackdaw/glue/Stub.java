package jackdaw.glue;

import static net.bytebuddy.matcher.ElementMatchers.isDeclaredBy;
import static net.bytebuddy.matcher.ElementMatchers.isPublic;
import static net.bytebuddy.matcher.ElementMatchers.not;

import jackdaw.runner.Lane;
import jackdaw.runner.NotApplicable;
import java.lang.reflect.InvocationHandler;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.description.modifier.Visibility;
import net.bytebuddy.dynamic.scaffold.subclass.ConstructorStrategy;
import net.bytebuddy.implementation.InvocationHandlerAdapter;
import org.objenesis.ObjenesisHelper;

/**
 * An object of one of Kafka's broker classes that has only the given methods. Any other makes the
 * test not applicable.
 */
public final class Stub<T> {
  public interface Answer {
    Object to(Object[] arguments) throws Exception;
  }

  private static final Map<Class<?>, Class<?>> SUBCLASSES = new ConcurrentHashMap<>();

  private final Lane lane;
  private final Class<T> type;
  private final Map<String, Answer> answers = new HashMap<>();

  public Stub(Lane lane, Class<T> type) {
    this.lane = lane;
    this.type = type;
  }

  public Stub<T> on(String method, Answer answer) {
    answers.put(method, answer);
    return this;
  }

  public T build() {
    Class<?> subclass =
        SUBCLASSES.computeIfAbsent(
            type,
            t ->
                new ByteBuddy()
                    .subclass(t, ConstructorStrategy.Default.NO_CONSTRUCTORS)
                    .defineField("handler", InvocationHandler.class, Visibility.PUBLIC)
                    .method(isPublic().and(not(isDeclaredBy(Object.class))))
                    .intercept(InvocationHandlerAdapter.toField("handler"))
                    .make()
                    .load(Stub.class.getClassLoader())
                    .getLoaded());
    InvocationHandler handler =
        (self, method, arguments) -> {
          Answer answer = answers.get(method.getName());
          if (answer != null) return answer.to(arguments);
          if (method.getName().equals("toString")) return type.getSimpleName();
          throw new NotApplicable(lane, "needs " + type.getSimpleName() + "." + method.getName());
        };
    try {
      Object stub = ObjenesisHelper.newInstance(subclass);
      subclass.getField("handler").set(stub, handler);
      return type.cast(stub);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }
}
