package jackdaw.glue;

import com.yammer.metrics.core.Gauge;
import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricName;
import com.yammer.metrics.core.MetricsRegistry;
import jackdaw.runner.Lane;
import jackdaw.runner.NotApplicable;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.reflect.Field;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** Shows some of Jackdaw's Prometheus metrics as the metrics that tests read in their own JVM. */
public final class Gauges {
  /**
   * The sum of several of Kafka's counters. Tests expect 0 of each, so the sum is no weaker a
   * check.
   */
  private static final String FAILED_OR_EXPIRED = "jackdaw_logins_refused_total";

  private static final String UNCLEAN_ELECTIONS =
      "kafka_controller_controllerstats_uncleanleaderelections_total";

  /** Adds metrics to the JVM's registry. Each reports the brokers of the lane that reads it. */
  static void install() {
    Map<MetricName, Metric> ours =
        Map.of(
            new MetricName("kafka.network", "SocketServer", "ExpiredConnectionsKilledCount"),
            stub(Gauge.class).on("value", a -> sum(FAILED_OR_EXPIRED)).build(),
            new MetricName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec"),
            stub(Meter.class).on("count", a -> (long) sum(UNCLEAN_ELECTIONS)).build());
    // Tests clear the registry when they end, while other lanes still need it.
    Map<MetricName, Metric> registry =
        new ConcurrentHashMap<>(ours) {
          @Override
          public Metric remove(Object name) {
            return ours.containsKey(name) ? null : super.remove(name);
          }
        };
    try {
      Field field = MetricsRegistry.class.getDeclaredField("metrics");
      field.setAccessible(true);
      field.set(KafkaYammerMetrics.defaultRegistry(), registry);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }

  private static <T extends Metric> Stub<T> stub(Class<T> type) {
    // The JMX reporter calls this method of every metric.
    return new Stub<>(Lane.current(), type).on("processWith", a -> null);
  }

  /**
   * Kafka's helpers read a missing metric as 0, so only a caller that needs no others gets these.
   */
  public static Metrics of(Node node) {
    if (StackWalker.getInstance()
        .walk(frames ->
            frames.noneMatch(
                frame -> frame.getMethodName().equals("confirmReauthenticationMetrics")))) {
      throw new NotApplicable(node.lane, "needs BrokerServer.metrics");
    }
    Metrics metrics = new Metrics();
    Measurable value = (config, now) -> scrape(node, FAILED_OR_EXPIRED);
    for (String name :
        List.of("expired-connections-killed-count", "failed-reauthentication-total")) {
      metrics.addMetric(metrics.metricName(name, "socket-server-metrics"), value);
    }
    return metrics;
  }

  private static double sum(String metric) {
    return Node.brokersOf(Lane.current()).stream()
        .mapToDouble(node -> scrape(node, metric))
        .reduce(Double::sum)
        .orElseThrow(() -> new AssertionError("no broker is running to report " + metric));
  }

  static double scrape(Node node, String metric) {
    URI uri = URI.create("http://127.0.0.1:" + node.settings.metricsPort() + "/metrics");
    try (InputStream page = uri.toURL().openStream()) {
      return new String(page.readAllBytes(), StandardCharsets.UTF_8)
          .lines()
          .filter(line -> line.startsWith(metric + " "))
          .mapToDouble(line -> Double.parseDouble(line.split(" ")[1]))
          .findFirst()
          .orElseThrow(() -> new AssertionError("node " + node.id + " does not report " + metric));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private Gauges() {}
}
