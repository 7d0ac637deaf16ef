package jackdaw.glue;

import jackdaw.runner.NotApplicable;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import kafka.raft.KafkaRaftManager;
import kafka.server.KafkaApis;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.DescribeQuorumResponseData;
import org.apache.kafka.common.message.DescribeTopicPartitionsRequestData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;
import org.apache.kafka.server.BrokerLifecycleManager;
import org.mockito.Mockito;

/** A node's view of the cluster and of the quorum. */
@SuppressWarnings("unchecked")
public final class Metadata extends View {
  Metadata(Node node) {
    super(node);
  }

  private MetadataResponse metadata(List<String> topics) {
    return call(new MetadataRequest.Builder(topics, false), 12);
  }

  private Map<String, Uuid> topicIds() {
    return metadata(null).data().topics().stream()
        .collect(Collectors.toMap(MetadataResponseTopic::name, MetadataResponseTopic::topicId));
  }

  private Optional<MetadataResponseTopic> topic(Object name) {
    return metadata(List.of((String) name)).data().topics().stream()
        .filter(topic -> topic.errorCode() == 0)
        .findFirst();
  }

  Optional<MetadataResponsePartition> partition(Object topic, Object index) {
    return topic(topic)
        .flatMap(
            t -> t.partitions().stream().filter(p -> index.equals(p.partitionIndex())).findFirst());
  }

  /**
   * Waits while the leader creates its log. Metadata has no leader meanwhile, but Kafka's metadata
   * cache has one from the start, and tests read it only once.
   */
  private Optional<MetadataResponsePartition> createdPartition(String topic, int index)
      throws InterruptedException {
    while (true) {
      var found = partition(topic, index);
      if (found.isEmpty() || found.get().leaderId() >= 0 || !describesLeader(topic, index)) {
        return found;
      }
      Thread.sleep(5);
    }
  }

  private boolean describesLeader(String topic, int index) {
    var request = new DescribeTopicPartitionsRequestData();
    request.topics().add(new DescribeTopicPartitionsRequestData.TopicRequest().setName(topic));
    DescribeTopicPartitionsResponse response =
        call(new DescribeTopicPartitionsRequest.Builder(request), 0);
    return response.data().topics().stream()
        .flatMap(described -> described.partitions().stream())
        .anyMatch(p -> p.partitionIndex() == index && p.leaderId() >= 0);
  }

  private Optional<org.apache.kafka.common.Node> aliveBroker(Object id, Object listener) {
    return Optional.ofNullable(metadata(List.of()).brokersById().get(id))
        .map(known -> {
          Node newest =
              node.cluster.nodes.stream()
                  .filter(n -> n.id == known.id() && n.hasBrokerRole)
                  .reduce((a, b) -> b)
                  .orElseThrow();
          return new org.apache.kafka.common.Node(
              known.id(),
              "localhost",
              newest.port(((ListenerName) listener).value()),
              known.rack());
        });
  }

  public KRaftMetadataCache metadataCache() {
    return stub(KRaftMetadataCache.class)
        .on("numPartitions", a -> topic(a[0]).map(topic -> topic.partitions().size()))
        .on(
            "contains",
            a ->
                (a[0] instanceof TopicPartition tp
                        ? partition(tp.topic(), tp.partition())
                        : topic(a[0]))
                    .isPresent())
        .on(
            "getTopicId",
            a -> topic(a[0]).map(MetadataResponseTopic::topicId).orElse(Uuid.ZERO_UUID))
        .on("getAllTopics", a -> topicIds().keySet())
        .on(
            "getLeaderAndIsr",
            a ->
                createdPartition((String) a[0], (int) a[1])
                    .map(p ->
                        new LeaderAndIsr(
                            p.leaderId(),
                            p.leaderEpoch(),
                            p.isrNodes(),
                            LeaderRecoveryState.RECOVERED,
                            0)))
        .on("hasAliveBroker", a -> metadata(List.of()).brokersById().containsKey(a[0]))
        .on("getAliveBrokerNode", a -> aliveBroker(a[0], a[1]))
        .on(
            "getAliveBrokerNodes",
            a ->
                metadata(List.of()).brokers().stream()
                    .flatMap(b -> aliveBroker(b.id(), a[0]).stream())
                    .toList())
        .on(
            "getPartitionLeaderEndpoint",
            a -> partition(a[0], a[1]).flatMap(p -> aliveBroker(p.leaderId(), a[2])))
        .on(
            "getPartitionReplicaEndpoints",
            a ->
                partition(((TopicPartition) a[0]).topic(), ((TopicPartition) a[0]).partition())
                    .stream()
                    .flatMap(p -> p.replicaNodes().stream())
                    .flatMap(id -> aliveBroker(id, a[1]).stream())
                    .collect(Collectors.toMap(broker -> broker.id(), broker -> broker)))
        .build();
  }

  public MetadataLoader loader() {
    return stub(MetadataLoader.class)
        .on(
            "lastAppliedOffset",
            a -> node.isBrokerReady() ? node.metadataVersion() : Long.MAX_VALUE)
        .build();
  }

  public KafkaRaftManager<?> raftManager() {
    RaftLog log =
        stub(RaftLog.class)
            .on("endOffset", a -> new LogOffsetMetadata(node.newestMetadataVersion() + 1))
            .build();
    return stub(KafkaRaftManager.class)
        .on("raftLog", a -> log)
        .on("client", a -> raftClient())
        .build();
  }

  /** The class is final, so a Stub cannot extend it. */
  private KafkaRaftClient<?> raftClient() {
    return Mockito.mock(
        KafkaRaftClient.class,
        call -> {
          String method = call.getMethod().getName();
          if (!method.equals("leaderAndEpoch")) {
            throw new NotApplicable(node.lane, "needs KafkaRaftClient." + method);
          }
          var quorum = quorum();
          boolean hasLeader = quorum.errorCode() == 0 && quorum.leaderId() >= 0;
          return new LeaderAndEpoch(
              hasLeader ? OptionalInt.of(quorum.leaderId()) : OptionalInt.empty(),
              quorum.leaderEpoch());
        });
  }

  private DescribeQuorumResponseData.PartitionData quorum() {
    var request =
        DescribeQuorumRequest.singletonRequest(new TopicPartition("__cluster_metadata", 0));
    DescribeQuorumResponse response = call(new DescribeQuorumRequest.Builder(request), 0);
    return response.data().topics().get(0).partitions().get(0);
  }

  public Controller controller() {
    return stub(Controller.class)
        .on("isActive", a -> quorum().leaderId() == node.id)
        // Node.startBroker has waited already.
        .on("waitForReadyBrokers", a -> CompletableFuture.completedFuture(null))
        .on("findAllTopicIds", a -> CompletableFuture.completedFuture(newestTopicIds()))
        .on(
            "findTopicIds",
            a -> {
              Map<String, Uuid> ids = newestTopicIds();
              return CompletableFuture.completedFuture(
                  ((Collection<String>) a[1])
                      .stream()
                          .distinct()
                          .collect(
                              Collectors.toMap(
                                  name -> name,
                                  name ->
                                      ids.containsKey(name)
                                          ? ResultOrError.of(ids.get(name))
                                          : ResultOrError.<Uuid>of(
                                              new ApiError(Errors.UNKNOWN_TOPIC_OR_PARTITION)))));
            })
        .build();
  }

  private Map<String, Uuid> newestTopicIds() throws InterruptedException {
    catchUp();
    return topicIds();
  }

  /** A controller's view is never behind, but the broker that responds for it may be. */
  void catchUp() throws InterruptedException {
    long newest = node.newestMetadataVersion();
    while (node.reachableBroker().metadataVersion() < newest) Thread.sleep(5);
  }

  public KafkaApis apis() {
    return stub(KafkaApis.class)
        .on("brokerId", a -> node.id)
        .on("clusterId", a -> node.shared.clusterId())
        .on("metadataCache", a -> metadataCache())
        .on("authorizerPlugin", a -> node.security.authorizer())
        .on(
            "isConsumerGroupProtocolEnabled",
            a ->
                node.cluster.bootstrap.featureLevel("group.version") > 0
                    && node.settings
                        .given
                        .getOrDefault("group.coordinator.rebalance.protocols", "consumer")
                        .contains("consumer"))
        .build();
  }

  public BrokerLifecycleManager lifecycleManager() {
    return stub(BrokerLifecycleManager.class)
        .on("initialUnfenceFuture", a -> CompletableFuture.completedFuture(null))
        .build();
  }

  public GroupCoordinator groupCoordinator() {
    return stub(GroupCoordinator.class)
        .on(
            "groupMetadataTopicConfigs",
            a -> {
              Properties configs = new Properties();
              configs.putAll(
                  Map.of(
                      "cleanup.policy",
                      "compact",
                      "compression.type",
                      "producer",
                      "segment.bytes",
                      node.settings.given.getOrDefault(
                          "offsets.topic.segment.bytes", "104857600")));
              return configs;
            })
        .build();
  }
}
