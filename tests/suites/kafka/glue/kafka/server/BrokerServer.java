package kafka.server;

import jackdaw.glue.Gauges;
import jackdaw.glue.Node;
import jackdaw.runner.NotApplicable;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.BrokerLifecycleManager;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.NodeToControllerChannelManager;
import org.apache.kafka.server.log.remote.storage.RemoteLogManager;
import org.apache.kafka.server.metrics.KafkaMetricsGroup;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.server.metrics.LinuxIoMetricsCollector;
import org.apache.kafka.server.util.Scheduler;
import org.apache.kafka.storage.internals.log.LogDirFailureChannel;
import org.apache.kafka.storage.log.metrics.BrokerTopicStats;
import scala.Option;

/**
 * Replaces Kafka's broker with a Jackdaw process. A test that calls a method that is missing here
 * is not applicable.
 */
public class BrokerServer extends ReleaseBroker implements KafkaBroker {
  private final SharedServer shared;
  private final Node node;
  private final KafkaConfig config;
  private volatile boolean wasStopped;

  @SuppressWarnings({"unchecked", "rawtypes"})
  public BrokerServer(SharedServer shared) {
    this.shared = shared;
    node = Node.of(shared);
    // Jackdaw does not serve unreleased API versions. The tests choose their versions by this
    // setting.
    Map<String, Object> settings = new HashMap<>(shared.brokerConfig().originals());
    settings.put("unstable.api.versions.enable", "false");
    config =
        new KafkaConfig(settings, false) {
          @Override
          public Map<String, Object> originals() {
            Map<String, Object> all = new HashMap<>(super.originals());
            all.putAll(node.replicas.dynamicConfigs());
            return all;
          }
        };
    shared.loader_$eq(node.metadata.loader());
    shared.raftManager_$eq((KafkaRaftManager) node.metadata.raftManager());
  }

  @Override
  Node node() {
    return node;
  }

  public void startup() {
    node.startBroker();
  }

  public void shutdown(Duration timeout) {
    wasStopped |= node.isBrokerReady();
    node.stopBroker();
  }

  public void awaitShutdown() {}

  public boolean isShutdown() {
    return !node.isBrokerReady();
  }

  public BrokerState brokerState() {
    if (node.isBrokerReady()) return BrokerState.RUNNING;
    // Kafka's broker stays in this state after it has stopped.
    return wasStopped ? BrokerState.SHUTTING_DOWN : BrokerState.NOT_RUNNING;
  }

  public SharedServer sharedServer() {
    return shared;
  }

  public KafkaConfig config() {
    return config;
  }

  public String clusterId() {
    return shared.clusterId();
  }

  public int boundPort(ListenerName listener) {
    return node.port(listener.value());
  }

  public SocketServer socketServer() {
    return node.connections.socketServer();
  }

  public KRaftMetadataCache metadataCache() {
    return node.metadata.metadataCache();
  }

  public KafkaApis dataPlaneRequestProcessor() {
    return node.metadata.apis();
  }

  public ReplicaManager replicaManager() {
    return node.replicas.replicaManager();
  }

  public GroupCoordinator groupCoordinator() {
    return node.metadata.groupCoordinator();
  }

  public BrokerLifecycleManager lifecycleManager() {
    return node.metadata.lifecycleManager();
  }

  public Option<Plugin<Authorizer>> authorizerPlugin() {
    return node.security.authorizer();
  }

  public CredentialProvider credentialProvider() {
    return node.security.credentialProvider();
  }

  public DelegationTokenCache tokenCache() {
    return node.security.tokenCache();
  }

  private NotApplicable lacks(String method) {
    return new NotApplicable(node.lane, "needs BrokerServer." + method);
  }

  public Metrics metrics() {
    return Gauges.of(node);
  }

  public KafkaYammerMetrics kafkaYammerMetrics() {
    throw lacks("kafkaYammerMetrics");
  }

  public BrokerTopicStats brokerTopicStats() {
    throw lacks("brokerTopicStats");
  }

  public KafkaRequestHandlerPool dataPlaneRequestHandlerPool() {
    throw lacks("dataPlaneRequestHandlerPool");
  }

  public Scheduler kafkaScheduler() {
    throw lacks("kafkaScheduler");
  }

  public LogDirFailureChannel logDirFailureChannel() {
    throw lacks("logDirFailureChannel");
  }

  public Option<RemoteLogManager> remoteLogManagerOpt() {
    throw lacks("remoteLogManagerOpt");
  }

  public NodeToControllerChannelManager clientToControllerChannelManager() {
    throw lacks("clientToControllerChannelManager");
  }

  // What the Scala traits need for their fields.
  public String logIdent() {
    return "";
  }

  public void logIdent_$eq(String value) {}

  public int NumFetchSessionCacheShards() {
    throw lacks("NumFetchSessionCacheShards");
  }

  public KafkaMetricsGroup kafka$server$KafkaBroker$$metricsGroup() {
    return null;
  }

  public LinuxIoMetricsCollector kafka$server$KafkaBroker$$linuxIoMetricsCollector() {
    return null;
  }

  public void kafka$server$KafkaBroker$_setter_$NumFetchSessionCacheShards_$eq(int value) {}

  public void kafka$server$KafkaBroker$_setter_$kafka$server$KafkaBroker$$metricsGroup_$eq(
      KafkaMetricsGroup value) {}

  public void
      kafka$server$KafkaBroker$_setter_$kafka$server$KafkaBroker$$linuxIoMetricsCollector_$eq(
          LinuxIoMetricsCollector value) {}
}
