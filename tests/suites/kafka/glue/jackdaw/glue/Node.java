package jackdaw.glue;

import jackdaw.runner.Lane;
import jackdaw.runner.NotApplicable;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import kafka.server.SharedServer;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.UpdateFeaturesRequestData;
import org.apache.kafka.common.metadata.UserScramCredentialRecord;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.requests.UpdateFeaturesRequest;
import org.apache.kafka.common.requests.UpdateFeaturesResponse;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.MetadataVersion;

/**
 * One `jackdaw serve` process, in place of the BrokerServer and ControllerServer that share a
 * SharedServer.
 */
public final class Node {
  private static final Map<SharedServer, Node> NODES = new ConcurrentHashMap<>();
  private static final Map<String, Cluster> CLUSTERS = new ConcurrentHashMap<>();
  private static final Set<String> FORMATTER_FILES =
      Set.of("meta.properties", "bootstrap.checkpoint", "__cluster_metadata-0");

  static {
    Gauges.install();
  }

  static final class Cluster {
    final List<Node> nodes = new CopyOnWriteArrayList<>();
    volatile BootstrapMetadata bootstrap;
    boolean featuresSet;
  }

  public final Lane lane = Lane.current();
  public final Connections connections = new Connections(this);
  public final Metadata metadata = new Metadata(this);
  public final Replicas replicas = new Replicas(this);
  public final Security security = new Security(this);
  final SharedServer shared;
  final int id;
  final Cluster cluster;
  final Settings settings;
  final boolean hasBrokerRole;
  private final Ports ports;
  private final List<PrincipalProxy> proxies = new ArrayList<>();
  private final Object wireLock = new Object();
  private Wire wire;
  private Path log;
  private volatile Process process;
  private volatile boolean runsBroker;
  private volatile boolean brokerReady;
  private volatile boolean controllerReady;
  private volatile boolean controllerWanted;

  public static Node of(SharedServer shared) {
    return NODES.computeIfAbsent(shared, Node::new);
  }

  static List<Node> brokersOf(Lane lane) {
    return NODES.values().stream().filter(node -> node.lane == lane && node.brokerReady).toList();
  }

  private Node(SharedServer shared) {
    this.shared = shared;
    id = shared.nodeId();
    ports = shared.socketFactory() instanceof Ports given ? given : new Ports();
    settings = new Settings(lane, shared.brokerConfig().originals(), ports);
    hasBrokerRole = settings.given.get("process.roles").contains("broker");
    cluster = CLUSTERS.computeIfAbsent(shared.clusterId(), clusterId -> new Cluster());
    cluster.nodes.add(this);
    lane.cleanups.add(
        0,
        () -> {
          stopProcess(false);
          NODES.remove(shared);
          CLUSTERS.remove(shared.clusterId());
          for (File dir : settings.directories()) Utils.swallow(() -> Utils.delete(dir));
        });
  }

  public int port(String listener) {
    if (!settings.has(listener))
      throw new KafkaException("node " + id + " has no listener " + listener);
    return ports.of(listener);
  }

  public int controllerPort() {
    return port(settings.controllerListeners.get(0));
  }

  public boolean isBrokerReady() {
    return brokerReady;
  }

  public void setBootstrap(BootstrapMetadata bootstrap) {
    cluster.bootstrap = bootstrap;
    controllerWanted = true;
  }

  public void startController() {
    synchronized (this) {
      controllerWanted = true;
      if (process == null) launch(hasBrokerRole);
    }
    await(
        "open its controller listener",
        () -> {
          new Wire(controllerPort(), null).close();
          return true;
        });
    // The broker of a combined node may still fail to start, which some tests expect.
    controllerReady = !runsBroker;
  }

  public void startBroker() {
    synchronized (this) {
      if (process != null && !runsBroker) stopProcess(true);
      if (process == null) launch(true);
    }
    await("become an unfenced broker", () -> isReady() && listsBroker(id));
    setFeatures();
    brokerReady = true;
  }

  /** Metadata cannot show this, because a broker that knows no unfenced broker lists itself. */
  private boolean isReady() throws IOException {
    URI uri = URI.create("http://127.0.0.1:" + settings.metricsPort() + "/readyz");
    HttpURLConnection connection = (HttpURLConnection) uri.toURL().openConnection();
    try {
      return connection.getResponseCode() == HttpURLConnection.HTTP_OK;
    } finally {
      connection.disconnect();
    }
  }

  private boolean listsBroker(int broker) {
    MetadataResponse metadata =
        call(new MetadataRequest.Builder(List.of(), false).build((short) 12));
    return metadata.brokersById().containsKey(broker);
  }

  /**
   * Kafka's tests stop the broker of a combined node and keep its controller, so the process
   * restarts as a controller.
   */
  public void stopBroker() {
    synchronized (this) {
      if (process == null || !runsBroker) return;
      stopProcess(!lane.tearingDown);
      if (!controllerWanted || lane.tearingDown) return;
      launch(false);
      lane.unsupported = "stops only the broker of a combined node";
    }
    startController();
    if ("false".equals(settings.given.get("controlled.shutdown.enable"))) return;
    // Tests expect a fenced broker now, but the others may still be reconnecting to the controller.
    await(
        "fence its broker",
        () ->
            cluster.nodes.stream().noneMatch(other -> other.brokerReady && other.listsBroker(id)));
  }

  public synchronized void stopController() {
    if (runsBroker && brokerReady && !lane.tearingDown)
      throw new NotApplicable(lane, "stops only the controller of a combined node");
    controllerWanted = false;
    stopProcess(!lane.tearingDown);
  }

  private void launch(boolean asBroker) {
    if (cluster.bootstrap.metadataVersion().isLessThan(MetadataVersion.latestProduction())) {
      lane.unsupported = "needs metadata.version " + cluster.bootstrap.metadataVersion();
    }
    try {
      String name = "node-" + id + "-" + System.nanoTime();
      Path file = lane.dir.resolve(name + ".properties");
      try (Writer writer = Files.newBufferedWriter(file)) {
        settings
            .properties(
                asBroker, settings.given.get("process.roles").contains("controller"), voters())
            .store(writer, null);
      }
      // Kafka's formatter has prepared the directories for Kafka.
      for (File dir : settings.directories()) {
        String[] names = dir.list();
        if (names == null || !FORMATTER_FILES.containsAll(Arrays.asList(names))) continue;
        for (String formatted : names) Utils.delete(new File(dir, formatted));
      }
      List<String> command =
          new ArrayList<>(
              List.of(System.getenv("JACKDAW_BIN"), "serve", "--config", file.toString()));
      for (ApiMessageAndVersion entry : cluster.bootstrap.records()) {
        // The record has only hashes. Kafka's tests derive every password from the name in this
        // way.
        if (entry.message() instanceof UserScramCredentialRecord user) {
          command.add("--add-scram");
          command.add(
              "%s=[name=%2$s,password=%2$s-secret]"
                  .formatted(
                      ScramMechanism.fromType(user.mechanism()).mechanismName(), user.name()));
        }
      }
      log = lane.dir.resolve(name + ".log");
      ProcessBuilder builder =
          new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile());
      builder.environment().keySet().removeIf(variable -> !variable.equals("JACKDAW_LOG"));
      builder.environment().put("CLUSTER_ID", shared.clusterId());
      builder.environment().put("KRB5RCACHEDIR", lane.dir.toString());
      if (lane.jaasFile != null) builder.environment().put("KAFKA_OPTS", securityOptions());
      process = builder.start();
      runsBroker = asBroker;
      lane.logs.add(log);
      if (asBroker) {
        for (Map.Entry<String, String> listener : settings.proxied.entrySet()) {
          proxies.add(
              new PrincipalProxy(
                  ports.of(listener.getKey()),
                  ports.of(listener.getKey() + "-BEHIND"),
                  listener.getValue()));
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** The system properties that Kafka's broker would have read in the test's JVM. */
  private String securityOptions() {
    String options = "-Djava.security.auth.login.config=" + lane.jaasFile;
    for (String name :
        List.of("java.security.krb5.conf", "org.apache.kafka.sasl.oauthbearer.allowed.urls")) {
      if (System.getProperty(name) != null)
        options += " -D" + name + "=" + System.getProperty(name);
    }
    return options;
  }

  private Map<Integer, InetSocketAddress> voters() {
    Map<Integer, InetSocketAddress> voters = shared.controllerQuorumVotersFuture().join();
    if (!voters.isEmpty() || !controllerWanted) return voters;
    // A dynamic quorum. The test kit formats the first controller as the only voter.
    boolean isFirst =
        cluster.nodes.stream().noneMatch(other -> other.controllerWanted && other.id < id);
    return isFirst
        ? Map.of(id, InetSocketAddress.createUnresolved("localhost", controllerPort()))
        : voters;
  }

  private synchronized void stopProcess(boolean cleanly) {
    Process running = process;
    if (running == null) return;
    boolean wasReady = brokerReady || controllerReady;
    brokerReady = false;
    controllerReady = false;
    boolean interrupted = Thread.interrupted();
    try {
      if (wasReady && !running.isAlive())
        lane.crash = "node " + id + " exited with " + running.exitValue() + ": " + lastLine();
      else if (cleanly) {
        running.destroy();
        boolean succeeded = running.waitFor(60, TimeUnit.SECONDS) && running.exitValue() == 0;
        if (wasReady && !succeeded)
          lane.crash = "node " + id + " did not shut down cleanly: " + lastLine();
      }
      running.destroyForcibly().waitFor();
      Files.readAllLines(log).stream()
          .filter(line -> line.contains("panicked"))
          .findFirst()
          .ifPresent(line -> lane.crash = line);
    } catch (InterruptedException e) {
      running.destroyForcibly();
      interrupted = true;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } finally {
      process = null;
      runsBroker = false;
      proxies.forEach(PrincipalProxy::close);
      proxies.clear();
      disconnect();
      if (interrupted) Thread.currentThread().interrupt();
    }
  }

  private String lastLine() throws IOException {
    List<String> lines = Files.readAllLines(log);
    return lines.isEmpty() ? "" : lines.get(lines.size() - 1);
  }

  private void await(String what, Callable<Boolean> condition) {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
    try {
      while (true) {
        Process running = process;
        if (running == null || !running.isAlive())
          throw new KafkaException("node " + id + " did not start: " + lastLine());
        try {
          if (condition.call()) return;
        } catch (IOException | UncheckedIOException notYet) {
          // It does not listen yet.
        }
        if (System.nanoTime() > deadline)
          throw new KafkaException("node " + id + " did not " + what + ": " + lastLine());
        Thread.sleep(25);
      }
    } catch (RuntimeException e) {
      throw e;
    } catch (Exception e) {
      throw new KafkaException(e);
    }
  }

  /**
   * Jackdaw starts with its highest feature levels, so those that the test formats lower are
   * downgraded.
   */
  private void setFeatures() {
    synchronized (cluster) {
      if (!cluster.featuresSet) {
        for (ApiVersionsResponseData.FinalizedFeatureKey feature :
            apiVersions().finalizedFeatures()) {
          short wanted = cluster.bootstrap.featureLevel(feature.name());
          if (!feature
                  .name()
                  .matches("(group|share|streams|transaction|eligible.leader.replicas)\\.version")
              || wanted >= feature.maxVersionLevel()) continue;
          UpdateFeaturesRequestData data = new UpdateFeaturesRequestData().setTimeoutMs(30_000);
          data.featureUpdates()
              .add(
                  new UpdateFeaturesRequestData.FeatureUpdateKey()
                      .setFeature(feature.name())
                      .setMaxVersionLevel(wanted)
                      .setUpgradeType((byte) 2));
          UpdateFeaturesResponse response =
              call(new UpdateFeaturesRequest.Builder(data).build((short) 2));
          if (response.data().errorCode() != 0)
            throw new KafkaException("cannot set " + feature.name() + ": " + response);
        }
        cluster.featuresSet = true;
      }
    }
    long newest = newestMetadataVersion();
    await("catch up with the metadata", () -> metadataVersion() >= newest);
  }

  ApiVersionsResponseData apiVersions() {
    return this.<ApiVersionsResponse>call(new ApiVersionsRequest.Builder().build((short) 3)).data();
  }

  /**
   * How far this node has applied the metadata log. Jackdaw reports that as the epoch of the
   * finalized features.
   */
  long metadataVersion() {
    return apiVersions().finalizedFeaturesEpoch();
  }

  long newestMetadataVersion() {
    long newest = 0;
    for (Node node : cluster.nodes) {
      boolean speaksPlainText =
          node.runsBroker
              || node.settings
                  .protocols
                  .get(node.settings.controllerListeners.get(0))
                  .endsWith("PLAINTEXT");
      try {
        if (node.process != null && speaksPlainText)
          newest = Math.max(newest, node.metadataVersion());
      } catch (UncheckedIOException startingOrStopping) {
        // The others know as much.
      }
    }
    return newest;
  }

  /** This node if it is a running broker, and otherwise another one. */
  Node reachableBroker() {
    if (brokerReady) return this;
    return cluster.nodes.stream()
        .filter(node -> node.brokerReady)
        .findFirst()
        .orElseThrow(
            () -> new NotApplicable(lane, "reads or changes a node's state while no broker runs"));
  }

  <R extends AbstractResponse> R call(AbstractRequest request) {
    synchronized (wireLock) {
      for (boolean isRetry = wire == null; ; isRetry = true) {
        try {
          if (wire == null) {
            wire =
                runsBroker || !controllerWanted
                    ? new Wire(
                        ports.of(Settings.LISTENER), settings.hasAuthorizer ? Settings.USER : null)
                    : new Wire(controllerPort(), null);
          }
          return wire.call(request);
        } catch (IOException e) {
          disconnect();
          if (isRetry) throw new UncheckedIOException(e);
        }
      }
    }
  }

  private void disconnect() {
    synchronized (wireLock) {
      if (wire != null) wire.close();
      wire = null;
    }
  }
}
