import java.nio.ByteBuffer;
import java.util.*;
import kafka.api.FetchRequestBuilder;
import kafka.api.PartitionOffsetRequestInfo;
import kafka.cluster.Broker;
import kafka.common.TopicAndPartition;
import kafka.consumer.Consumer;
import kafka.consumer.ConsumerConfig;
import kafka.consumer.ConsumerIterator;
import kafka.javaapi.*;
import kafka.javaapi.consumer.ConsumerConnector;
import kafka.javaapi.consumer.SimpleConsumer;
import kafka.javaapi.producer.Producer;
import kafka.message.MessageAndMetadata;
import kafka.message.MessageAndOffset;
import kafka.producer.KeyedMessage;
import kafka.producer.ProducerConfig;

/** Kafka 0.8's producer and its two consumers, for one topic. */
class ScalaClients {
    record Message(int partition, long offset, String key, String value) {}

    final String bootstrap, topic;
    /** A connection to the first bootstrap server. */
    final SimpleConsumer first;

    ScalaClients(String bootstrap, String topic) {
        this.bootstrap = bootstrap;
        this.topic = topic;
        String[] address = bootstrap.split(",")[0].split(":");
        first = connect(address[0], Integer.parseInt(address[1]));
    }

    static SimpleConsumer connect(String host, int port) {
        return new SimpleConsumer(host, port, 30_000, 1 << 20, "simple");
    }

    void produce(String label, int count, String codec, String acks) {
        Properties settings = new Properties();
        settings.put("metadata.broker.list", bootstrap);
        settings.put("serializer.class", "kafka.serializer.StringEncoder");
        settings.put("compression.codec", codec);
        settings.put("request.required.acks", acks);
        Producer<String, String> producer = new Producer<>(new ProducerConfig(settings));
        List<KeyedMessage<String, String>> batch = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            batch.add(new KeyedMessage<>(topic, label + "/" + i % 50, Checks.value(label, i)));
            if (batch.size() == 200 || i == count - 1) {
                producer.send(batch);
                batch.clear();
            }
        }
        producer.close();
    }

    /** Reads `count` messages from the start of the partitions, with a SimpleConsumer for each leader. */
    List<Message> consumeSimply(int count) {
        Map<Integer, SimpleConsumer> leaders = new TreeMap<>();
        for (PartitionMetadata partition : metadata(topic).partitionsMetadata()) {
            Broker leader = partition.leader();
            leaders.put(partition.partitionId(), connect(leader.host(), leader.port()));
        }
        List<Message> messages = new ArrayList<>();
        long[] next = new long[leaders.size()];
        for (long deadline = System.currentTimeMillis() + 30_000; messages.size() < count; ) {
            Checks.expect(System.currentTimeMillis() < deadline, "read " + messages.size() + " of " + count + " records");
            leaders.forEach((partition, leader) -> {
                FetchResponse fetched = leader.fetch(new FetchRequestBuilder().addFetch(topic, partition, next[partition], 100_000).build());
                Checks.expect(!fetched.hasError(), "error " + fetched.errorCode(topic, partition));
                for (MessageAndOffset it : fetched.messageSet(topic, partition)) {
                    if (it.offset() < next[partition]) continue; // a compressed set may begin before the requested offset
                    messages.add(new Message(partition, it.offset(), text(it.message().key()), text(it.message().payload())));
                    next[partition] = it.nextOffset();
                }
            });
        }
        leaders.values().forEach(SimpleConsumer::close);
        return messages;
    }

    /** Reads `count` messages with the high-level consumer, and commits to `storage`, which is "zookeeper" or "kafka". */
    List<Message> consumeInGroup(String group, String storage, int count) {
        Properties settings = new Properties();
        settings.put("zookeeper.connect", System.getenv("ZOOKEEPER"));
        settings.put("zookeeper.session.timeout.ms", "30000");
        settings.put("group.id", group);
        settings.put("auto.offset.reset", "smallest");
        settings.put("auto.commit.enable", "false");
        settings.put("offsets.storage", storage);
        settings.put("dual.commit.enabled", "false");
        settings.put("consumer.timeout.ms", "30000");
        ConsumerConnector connector = Consumer.createJavaConsumerConnector(new ConsumerConfig(settings));
        try {
            ConsumerIterator<byte[], byte[]> stream = connector.createMessageStreams(Map.of(topic, 1)).get(topic).get(0).iterator();
            List<Message> messages = new ArrayList<>();
            while (messages.size() < count) {
                MessageAndMetadata<byte[], byte[]> it = stream.next();
                messages.add(new Message(it.partition(), it.offset(), new String(it.key()), new String(it.message())));
            }
            connector.commitOffsets(true);
            return messages;
        } finally {
            connector.shutdown();
        }
    }

    long offset(int partition, long time) {
        var wanted = new HashMap<>(Map.of(new TopicAndPartition(topic, partition), new PartitionOffsetRequestInfo(time, 1)));
        return first.getOffsetsBefore(new OffsetRequest(wanted, kafka.api.OffsetRequest.CurrentVersion(), "simple")).offsets(topic, partition)[0];
    }

    TopicMetadata metadata(String topic) {
        return first.send(new TopicMetadataRequest(List.of(topic))).topicsMetadata().get(0);
    }

    static String text(ByteBuffer buffer) {
        byte[] bytes = new byte[buffer.remaining()];
        buffer.get(bytes);
        return new String(bytes);
    }
}
