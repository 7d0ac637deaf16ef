package jackdaw.runner;

import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs CLASS or CLASS#METHOD arguments on the JUnit Platform, several classes at a time, and
 * appends a row for each test.
 */
public final class Runner {
  /** Methods that run together in one lane: one, or all that share a cluster. */
  private record Unit(
      Class<?> type, Map<String, List<DiscoverySelector>> methods, boolean sharesCluster) {}

  static final boolean REFERENCE = Boolean.getBoolean("runner.reference");
  private static final long LIMIT_SECONDS = Long.getLong("runner.limit");

  /** Classes that have not started, each with the methods to run; the empty name selects all. */
  private static final Map<Class<?>, Set<String>> WAITING = new LinkedHashMap<>();

  private static final Map<Pattern, String> NOT_APPLICABLE = new LinkedHashMap<>();

  /**
   * The methods that have not started, of the classes that have. A worker without a class of its
   * own takes from these.
   */
  private static final Map<Class<?>, Queue<Unit>> STARTED = new ConcurrentHashMap<>();

  private static boolean exclusiveRuns;

  public static void main(String[] args) throws Exception {
    for (String line : Files.readAllLines(Path.of(System.getProperty("runner.not.applicable")))) {
      String[] fields = line.split("\t");
      if (!REFERENCE && fields.length == 2 && !line.startsWith("#"))
        NOT_APPLICABLE.put(Pattern.compile(fields[0]), fields[1]);
    }
    for (String arg : args) {
      String[] name = arg.split("#");
      Set<String> methods =
          WAITING.computeIfAbsent(
              Class.forName(name[0], false, Runner.class.getClassLoader()), c -> new HashSet<>());
      methods.add(name.length > 1 ? name[1] : "");
    }
    Globals.install();
    Wording.install();
    KeyPairs.install();
    PluginScan.install();
    List<Thread> workers = new ArrayList<>();
    for (int i = 0; i < Integer.getInteger("runner.lanes", 1); i++)
      workers.add(new Thread(Runner::work, "worker-" + i));
    workers.forEach(Thread::start);
    for (Thread worker : workers) worker.join();
    // Tests leave threads and shutdown hooks behind. The verdict comes from the rows.
    Runtime.getRuntime().halt(0);
  }

  /**
   * These classes install a JAAS configuration for the whole JVM or share static fields, so only
   * one of them runs at a time.
   */
  private static boolean isExclusive(Class<?> type) {
    if (type.getName().matches(".*(\\.connect\\.|\\.Sasl).*")) return true;
    for (; type != null; type = type.getSuperclass()) {
      if (type.getSimpleName().equals("AbstractResetIntegrationTest")) return true;
      if (Arrays.stream(type.getInterfaces())
          .anyMatch(i -> i.getName().equals("kafka.api.SaslSetup"))) return true;
    }
    return false;
  }

  private static void work() {
    while (true) {
      Class<?> type;
      Set<String> methods;
      synchronized (WAITING) {
        type =
            WAITING.keySet().stream()
                .filter(c -> !(exclusiveRuns && isExclusive(c)))
                .findFirst()
                .orElse(null);
        if (type == null) break;
        methods = WAITING.remove(type);
        exclusiveRuns |= isExclusive(type);
      }
      try {
        runClass(type, methods);
      } catch (Throwable e) {
        e.printStackTrace(Rows.CONSOLE);
      }
      synchronized (WAITING) {
        if (isExclusive(type)) exclusiveRuns = false;
      }
    }
    while (true) {
      var longest =
          STARTED.entrySet().stream()
              .max(Comparator.comparing(entry -> entry.getValue().size()))
              .orElse(null);
      Unit unit = longest == null ? null : longest.getValue().poll();
      if (unit == null) return;
      try {
        runUnit(unit);
      } catch (Exception e) {
        e.printStackTrace(Rows.CONSOLE);
      }
    }
  }

  private static LauncherDiscoveryRequest request(List<? extends DiscoverySelector> selectors) {
    return LauncherDiscoveryRequestBuilder.request()
        .selectors(selectors)
        .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
        .configurationParameter(
            "junit.jupiter.params.displayname.default", "{displayName}.{argumentsWithNames}")
        .build();
  }

  private static boolean isClusterTest(Method method) {
    return Arrays.stream(method.getAnnotations())
        .anyMatch(a -> a.annotationType().getSimpleName().startsWith("ClusterT"));
  }

  /** The test methods of a class, by name. */
  private static Map<String, List<DiscoverySelector>> discover(Class<?> type) {
    TestPlan plan =
        LauncherFactory.create().discover(request(List.of(DiscoverySelectors.selectClass(type))));
    Map<DiscoverySelector, Method> methods = new LinkedHashMap<>();
    for (TestIdentifier root : plan.getRoots()) {
      for (TestIdentifier id : plan.getDescendants(root)) {
        if (id.getSource().orElse(null) instanceof MethodSource source) {
          methods.put(DiscoverySelectors.selectUniqueId(id.getUniqueId()), source.getJavaMethod());
        }
      }
    }
    // The other methods of such a class are unit tests.
    if (methods.values().stream().anyMatch(Runner::isClusterTest))
      methods.values().removeIf(m -> !isClusterTest(m));
    Map<String, List<DiscoverySelector>> byName = new LinkedHashMap<>();
    methods.forEach((selector, method) ->
        byName.computeIfAbsent(method.getName(), name -> new ArrayList<>()).add(selector));
    return byName;
  }

  /** Records the method as not applicable if not-applicable.txt lists it. */
  private static boolean exclude(Class<?> type, String method) {
    for (var entry : NOT_APPLICABLE.entrySet()) {
      if (!entry.getKey().matcher(type.getName() + "#" + method).find()) continue;
      Rows.start(type, method);
      Rows.result(type, method, "NA", entry.getValue(), 0);
      Rows.end(type, method);
      return true;
    }
    return false;
  }

  private static void runClass(Class<?> type, Set<String> wanted) throws Exception {
    Map<String, List<DiscoverySelector>> methods = discover(type);
    Rows.plan(type, methods.keySet());
    if (!wanted.contains("")) methods.keySet().retainAll(wanted);
    methods.keySet().removeIf(method -> exclude(type, method));
    boolean sharesCluster =
        !Stream.of(BeforeAll.class, AfterAll.class)
            .map(a ->
                AnnotationSupport.findAnnotatedMethods(type, a, HierarchyTraversalMode.TOP_DOWN))
            .flatMap(List::stream)
            .allMatch(Hooks::isThreadCheck);
    if (!sharesCluster) {
      Queue<Unit> queue = new ConcurrentLinkedQueue<>();
      methods.forEach(
          (name, selectors) -> queue.add(new Unit(type, Map.of(name, selectors), false)));
      if (!isExclusive(type)) STARTED.put(type, queue);
      for (Unit unit; (unit = queue.poll()) != null; ) runUnit(unit);
    } else if (!methods.isEmpty()) {
      runUnit(new Unit(type, methods, true));
    }
  }

  /**
   * Runs the tests in a thread of their own, which is interrupted at the time limit and abandoned
   * 30 seconds later.
   */
  private static void runUnit(Unit unit) throws Exception {
    Set<String> names = unit.methods.keySet();
    List<DiscoverySelector> selectors =
        unit.methods.values().stream().flatMap(List::stream).toList();
    Lane lane = new Lane(Files.createTempDirectory("lane-"));
    Listener listener = new Listener(unit.type, names, lane, unit.sharesCluster);
    names.forEach(name -> Rows.start(unit.type, name));
    AtomicBoolean completed = new AtomicBoolean();
    Thread thread =
        new Thread(
            () -> {
              lane.enter();
              LauncherFactory.create().execute(request(selectors), listener);
              completed.set(true);
            },
            "Test worker");
    thread.setDaemon(true);
    thread.start();
    for (thread.join(1000); thread.isAlive(); thread.join(3000)) {
      long seconds = listener.seconds();
      if (seconds > LIMIT_SECONDS + 30) {
        listener.finish(listener.current, new AssertionError("abandoned"));
        listener.abandoned = true;
        break;
      }
      if (seconds > LIMIT_SECONDS) {
        if (listener.stuckAt == null) {
          listener.stuckAt = new AssertionError("over the time limit of " + LIMIT_SECONDS + " s");
          listener.stuckAt.setStackTrace(thread.getStackTrace());
        }
        thread.interrupt();
      }
    }
    listener.close();
    if (completed.get() && !listener.abandoned) names.forEach(name -> Rows.end(unit.type, name));
  }

  private Runner() {}
}
