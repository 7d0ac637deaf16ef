package jackdaw.glue;

import jackdaw.runner.NotApplicable;
import java.io.File;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import kafka.cluster.Partition;
import kafka.server.ReleaseBroker;
import kafka.server.ReplicaManager;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeProducersRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.ProducerStateEntry;
import org.apache.kafka.storage.internals.log.ProducerStateManager;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** A broker's logs, partitions and settings. */
public final class Replicas extends View {
  Replicas(Node node) {
    super(node);
  }

  public List<File> logDirs() {
    return node.shared.brokerConfig().logDirs().stream()
        .map(dir -> new File(dir).getAbsoluteFile())
        .toList();
  }

  private Optional<File> directory(TopicPartition tp) {
    return logDirs().stream()
        .map(dir -> new File(dir, tp.toString()))
        .filter(File::isDirectory)
        .findFirst();
  }

  private long listOffset(Node replica, TopicPartition tp, long timestamp) {
    ListOffsetsRequestData.ListOffsetsTopic topic =
        new ListOffsetsRequestData.ListOffsetsTopic()
            .setName(tp.topic())
            .setPartitions(
                List.of(
                    new ListOffsetsRequestData.ListOffsetsPartition()
                        .setPartitionIndex(tp.partition())
                        .setTimestamp(timestamp)));
    ListOffsetsResponse response =
        replica.call(
            ListOffsetsRequest.Builder.forReplica(
                    (short) 5, ListOffsetsRequest.DEBUGGING_REPLICA_ID)
                .setTargetTimes(List.of(topic))
                .build((short) 5));
    var partition = response.topics().get(0).partitions().get(0);
    Errors.forCode(partition.errorCode()).maybeThrow();
    return partition.offset();
  }

  /**
   * A follower responds to a consumer's Fetch too, and reports its log start offset and its high
   * watermark.
   */
  private FetchResponseData.PartitionData fetch(TopicPartition tp) {
    int leaderId = node.metadata.partition(tp.topic(), tp.partition()).orElseThrow().leaderId();
    Node leader =
        node.cluster.nodes.stream()
            .filter(n -> n.id == leaderId && n.isBrokerReady())
            .findFirst()
            .orElse(node);
    long start = listOffset(leader, tp, ListOffsetsRequest.EARLIEST_TIMESTAMP);
    FetchResponse response =
        node.call(
            FetchRequest.Builder.forConsumer(
                    (short) 12,
                    0,
                    0,
                    Map.of(
                        tp,
                        new FetchRequest.PartitionData(
                            Uuid.ZERO_UUID, start, -1, 1, Optional.empty())))
                .build((short) 12));
    return response.data().responses().get(0).partitions().get(0);
  }

  private Map<String, String> configs(
      ConfigResource.Type type, String name, ConfigSource... sources) {
    var resource =
        new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType(type.id())
            .setResourceName(name)
            .setConfigurationKeys(null);
    DescribeConfigsResponse response =
        call(
            new DescribeConfigsRequest.Builder(
                new DescribeConfigsRequestData().setResources(List.of(resource))),
            4);
    return response.data().results().get(0).configs().stream()
        .filter(c ->
            c.value() != null && List.of(sources).contains(ConfigSource.forId(c.configSource())))
        .collect(Collectors.toMap(c -> c.name(), c -> c.value()));
  }

  public Map<String, String> dynamicConfigs() {
    if (!node.isBrokerReady()) return Map.of();
    return configs(
        ConfigResource.Type.BROKER,
        String.valueOf(node.id),
        ConfigSource.DYNAMIC_BROKER_CONFIG,
        ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG);
  }

  private LogConfig logConfig(String topic) {
    return new LogConfig(
        configs(ConfigResource.Type.TOPIC, topic, ConfigSource.values()),
        configs(ConfigResource.Type.TOPIC, topic, ConfigSource.TOPIC_CONFIG).keySet());
  }

  private Map<Long, ProducerStateEntry> activeProducers(TopicPartition tp) {
    var request = new DescribeProducersRequest.Builder(new DescribeProducersRequestData());
    request.addTopic(tp.topic()).partitionIndexes().add(tp.partition());
    DescribeProducersResponse response = node.call(request.build((short) 0));
    var partition = response.data().topics().get(0).partitions().get(0);
    Errors.forCode(partition.errorCode()).maybeThrow();
    Map<Long, ProducerStateEntry> producers = new HashMap<>();
    for (var p : partition.activeProducers()) {
      long open = p.currentTxnStartOffset();
      producers.put(
          p.producerId(),
          new ProducerStateEntry(
              p.producerId(),
              (short) p.producerEpoch(),
              p.coordinatorEpoch(),
              p.lastTimestamp(),
              open < 0 ? OptionalLong.empty() : OptionalLong.of(open)));
    }
    return producers;
  }

  private Option<UnifiedLog> log(TopicPartition tp) {
    return Option.apply(directory(tp).map(dir -> log(tp, dir)).orElse(null));
  }

  private UnifiedLog log(TopicPartition tp, File dir) {
    return stub(UnifiedLog.class)
        .on(
            "producerStateManager",
            a ->
                stub(ProducerStateManager.class)
                    .on("activeProducers", b -> activeProducers(tp))
                    .build())
        .on("dir", a -> dir)
        .on("parentDir", a -> dir.getParent())
        .on("config", a -> logConfig(tp.topic()))
        .on("logStartOffset", a -> fetch(tp).logStartOffset())
        .on("logEndOffset", a -> listOffset(node, tp, ListOffsetsRequest.LATEST_TIMESTAMP))
        .on("highWatermark", a -> fetch(tp).highWatermark())
        .on("numberOfSegments", a -> dir.list((parent, name) -> name.endsWith(".log")).length)
        .build();
  }

  /** The log that LogManager.getLog returns for these arguments, or null. */
  public UnifiedLog getLog(Object[] arguments) {
    if (arguments.length > 1 && (Boolean) arguments[1])
      throw new NotApplicable(node.lane, "needs a future log");
    return log((TopicPartition) arguments[0]).getOrElse(() -> null);
  }

  private Option<Partition> onlinePartition(TopicPartition tp) {
    if (!node.isBrokerReady() || directory(tp).isEmpty()) return Option.empty();
    return Option.apply(
        node.metadata.partition(tp.topic(), tp.partition()).map(p -> replica(tp, p)).orElse(null));
  }

  private Partition replica(TopicPartition tp, MetadataResponsePartition p) {
    return stub(Partition.class)
        .on("isLeader", a -> p.leaderId() == node.id)
        .on("leaderLogIfLocal", a -> p.leaderId() == node.id ? log(tp) : Option.empty())
        .on(
            "leaderReplicaIdOpt",
            a -> p.leaderId() < 0 ? Option.empty() : Option.apply(p.leaderId()))
        .on("getLeaderEpoch", a -> p.leaderEpoch())
        .on(
            "leaderIdIfLocal",
            a -> p.leaderId() == node.id ? Option.apply(node.id) : Option.empty())
        .on("inSyncReplicaIds", a -> CollectionConverters.asScala(p.isrNodes()).toSet())
        .build();
  }

  public ReplicaManager replicaManager() {
    return stub(ReplicaManager.class)
        .on("onlinePartition", a -> onlinePartition((TopicPartition) a[0]))
        .on("localLog", a -> log((TopicPartition) a[0]))
        .on("localLogOrException", a -> log((TopicPartition) a[0]).get())
        .on("getLog", a -> log((TopicPartition) a[0]))
        .on("logManager", a -> ReleaseBroker.logManagerOf(node))
        .on("metadataCache", a -> node.metadata.metadataCache())
        .build();
  }
}
