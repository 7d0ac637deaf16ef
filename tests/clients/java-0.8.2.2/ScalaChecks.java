import java.util.*;
import kafka.api.FetchRequestBuilder;
import kafka.common.ErrorMapping;
import kafka.common.OffsetAndMetadata;
import kafka.common.TopicAndPartition;
import kafka.javaapi.*;

/**
 * The checks of Kafka 0.8's clients, and their `write` and `read` modes (see ../README.md).
 *
 * Called as: ScalaChecks NAME BOOTSTRAP PREFIX [write TOPIC | read TOPIC COUNT]
 */
public class ScalaChecks extends Checks {
    static final int COUNT = 1000;
    static final int PARTITIONS = 3;
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4");

    final String prefix;
    final ScalaClients clients;
    /** The number of records sent with each label. */
    final Map<String, Integer> sent = new HashMap<>();

    ScalaChecks(String name, String bootstrap, String prefix, String topic) {
        super(name);
        this.prefix = prefix;
        clients = new ScalaClients(bootstrap, topic);
    }

    public static void main(String[] args) {
        ScalaChecks checks = new ScalaChecks(args[0], args[1], args[2], args.length > 3 ? args[4] : args[2] + "-life");
        if (args.length == 3) checks.run();
        else if (args[3].equals("write")) checks.write();
        else checks.read(Integer.parseInt(args[5]));
        System.exit(checks.failed ? 1 : 0);
    }

    void write() {
        for (String codec : CODECS) {
            clients.produce(name + "-" + codec, COUNT, codec, "-1");
            System.out.println(name + "-" + codec + " " + COUNT);
        }
    }

    void read(int count) {
        print("simple", clients.consumeSimply(count));
        print("high-level", clients.consumeInGroup(prefix + "-group", "kafka", count));
    }

    void print(String consumer, List<ScalaClients.Message> messages) {
        for (var it : messages) {
            System.out.println(name + "-" + consumer + "\t" + it.partition() + "\t" + it.offset() + "\t" + it.key() + "\t" + it.value());
        }
    }

    void run() {
        for (String codec : CODECS) checkProduce(codec, "-1");
        checkProduce("none", "1");
        checkProduce("none", "0");
        List<ScalaClients.Message> consumed = new ArrayList<>();
        check("SimpleConsumer consumes " + total() + " records [TRANSFER]", () -> consumed.addAll(clients.consumeSimply(total())));
        check("SimpleConsumer returns the records unchanged and in order [READBACK]", () -> verify(sent, consumed));
        check("offsets: earliest, latest", () -> {
            long latest = 0;
            for (int partition = 0; partition < PARTITIONS; partition++) {
                expect(clients.offset(partition, kafka.api.OffsetRequest.EarliestTime()) == 0, "the earliest offset is not 0");
                latest += clients.offset(partition, kafka.api.OffsetRequest.LatestTime());
            }
            expect(latest == total(), "the latest offsets add up to " + latest);
        });
        for (String storage : List.of("zookeeper", "kafka")) checkHighLevelConsumer(storage);
        check("SimpleConsumer commits with version 0 and fetches the offset with version 1", () -> commit(0, 1, 42));
        check("SimpleConsumer commits with version 1 and fetches the offset with version 0", () -> commit(1, 0, 43));
        check("a metadata request creates a topic", () -> {
            for (int tries = 0; clients.metadata(prefix + "-auto").partitionsMetadata().isEmpty(); Thread.sleep(100)) {
                expect(tries++ < 300, "the topic was not created in 30 s");
            }
        });
        check("unknown topic is a clear error", () -> {
            String unknown = prefix + "-unknown";
            short error = clients.first.fetch(new FetchRequestBuilder().addFetch(unknown, 0, 0, 1000).build()).errorCode(unknown, 0);
            expect(error == ErrorMapping.UnknownTopicOrPartitionCode(), "got error " + error);
        });
    }

    void checkProduce(String codec, String acks) {
        check("produce " + COUNT + " records, " + codec + ", acks=" + acks + " [TRANSFER]", () -> produce(codec + acks, COUNT, codec, acks));
    }

    void checkHighLevelConsumer(String storage) {
        String consumer = "high-level consumer with offsets.storage=" + storage, group = prefix + "-" + storage;
        List<ScalaClients.Message> consumed = new ArrayList<>();
        check(consumer + " consumes and commits [TRANSFER]", () -> consumed.addAll(clients.consumeInGroup(group, storage, total())));
        check(consumer + " returns the records unchanged and in order [READBACK]", () -> verify(sent, consumed));
        check(consumer + " resumes from the committed offsets", () -> {
            produce(storage, 100, "none", "-1");
            verify(Map.of(storage, 100), clients.consumeInGroup(group, storage, 100));
        });
    }

    void produce(String label, int count, String codec, String acks) {
        clients.produce(label, count, codec, acks);
        sent.put(label, count);
    }

    int total() {
        return sent.values().stream().mapToInt(Integer::intValue).sum();
    }

    void commit(int commitVersion, int fetchVersion, long offset) {
        String group = prefix + "-simple";
        TopicAndPartition partition = new TopicAndPartition(clients.topic, 0);
        var offsets = new HashMap<>(Map.of(partition, new OffsetAndMetadata(offset, "", System.currentTimeMillis())));
        OffsetCommitResponse done = clients.first.commitOffsets(new OffsetCommitRequest(group, offsets, 1, name, (short) commitVersion));
        expect(!done.hasError(), "commit: " + done.errors());
        OffsetFetchResponse found = clients.first.fetchOffsets(new OffsetFetchRequest(group, List.of(partition), (short) fetchVersion, 2, name));
        expect(found.offsets().get(partition).offset() == offset, "found " + found.offsets());
    }

    /** Each key's values came back once, unchanged, in order and from one partition. */
    static void verify(Map<String, Integer> sent, List<ScalaClients.Message> consumed) {
        Map<String, List<String>> wanted = new TreeMap<>(), found = new TreeMap<>();
        sent.forEach((label, count) -> {
            for (int i = 0; i < count; i++) wanted.computeIfAbsent(label + "/" + i % 50, key -> new ArrayList<>()).add(value(label, i));
        });
        Map<String, Integer> partitions = new HashMap<>();
        for (var it : consumed) {
            found.computeIfAbsent(it.key(), key -> new ArrayList<>()).add(it.value());
            expect(partitions.computeIfAbsent(it.key(), key -> it.partition()) == it.partition(), "a key is in two partitions: " + it);
        }
        expect(found.keySet().equals(wanted.keySet()), "sent " + wanted.size() + " keys, and " + found.size() + " or other keys came back");
        wanted.forEach((key, values) -> expect(values.equals(found.get(key)), "the values of " + key + " differ"));
    }
}
