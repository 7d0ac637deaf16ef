package kafka.server;

import jackdaw.glue.Node;
import java.util.concurrent.CompletableFuture;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.KafkaConfigSchema;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.server.authorizer.Authorizer;
import scala.Option;

/**
 * Replaces Kafka's controller with a Jackdaw process. A test that calls a method that is missing
 * here is not applicable.
 */
public class ControllerServer {
  private final SharedServer shared;
  private final Node node;
  private final CompletableFuture<Integer> firstPort = new CompletableFuture<>();

  @SuppressWarnings({"unchecked", "rawtypes"})
  public ControllerServer(
      SharedServer shared, KafkaConfigSchema schema, BootstrapMetadata bootstrap) {
    this.shared = shared;
    node = Node.of(shared);
    node.setBootstrap(bootstrap);
    shared.raftManager_$eq((KafkaRaftManager) node.metadata.raftManager());
  }

  public void startup() {
    firstPort.complete(node.controllerPort());
    node.startController();
  }

  public void shutdown() {
    node.stopController();
  }

  public void awaitShutdown() {}

  public SharedServer sharedServer() {
    return shared;
  }

  public KafkaConfig config() {
    return shared.controllerConfig();
  }

  public String clusterId() {
    return shared.clusterId();
  }

  public CompletableFuture<Integer> socketServerFirstBoundPortFuture() {
    return firstPort;
  }

  public SocketServer socketServer() {
    return node.connections.socketServer();
  }

  public Controller controller() {
    return node.metadata.controller();
  }

  public KRaftMetadataCache metadataCache() {
    return node.metadata.metadataCache();
  }

  public KafkaRaftManager<?> raftManager() {
    return node.metadata.raftManager();
  }

  public Option<Plugin<Authorizer>> authorizerPlugin() {
    return node.security.authorizer();
  }
}
