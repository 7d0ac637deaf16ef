import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/**
 * The groups that the scenario group-tools inspects. After the input line `start`, groups of each type consume all records. After `stop`
 * their members leave, and each partition gets more records. It prints `done` after each. The members of a group join and leave one at
 * a time and subscribe to different topics, so that epochs and assignments are the same in every run.
 *
 * Called as: GroupMembers BOOTSTRAP STATE_DIRECTORY
 */
public class GroupMembers {
    static final Map<String, Integer> PARTITIONS = Map.of("orders", 3, "payments", 2);
    static final int RECORDS = 10;
    static final Duration POLL = Duration.ofMillis(100);

    final String bootstrap;
    final Admin admin;
    final List<AutoCloseable> members = new ArrayList<>();

    GroupMembers(String bootstrap) {
        this.bootstrap = bootstrap;
        admin = Admin.create(settings());
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        GroupMembers groups = new GroupMembers(args[0]);
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); System.out.println("done")) {
            if (lines.nextLine().equals("start")) groups.start(args[1]);
            else groups.stop();
        }
        System.exit(0);
    }

    void start(String stateDirectory) throws Exception {
        for (var topic : PARTITIONS.entrySet()) {
            admin.createTopics(List.of(new NewTopic(topic.getKey(), Optional.of(topic.getValue()), Optional.empty()))).all().get();
        }
        produce(RECORDS);
        configure("share", "share.auto.offset.reset", "earliest");
        configure("streams", "streams.initial.rebalance.delay.ms", "0");
        consumer("classic", "orders", "group.protocol", "classic");
        consumer("consumer", "orders", "group.protocol", "consumer");
        consumer("consumer", "payments", "group.protocol", "consumer");
        consumer("static", "payments", "group.protocol", "consumer", "group.instance.id", "instance-1", "group.remote.assignor", "range");
        shareConsumer("share", "orders", RECORDS);
        shareConsumer("share", "payments", RECORDS);
        shareConsumer("share-latest", "payments", 0);
        streams(stateDirectory);
    }

    void stop() throws Exception {
        for (AutoCloseable member : members) {
            member.close();
            waitFor("a group's assignment is outdated", this::areAssignmentsCurrent);
        }
        produce(RECORDS / 2);
    }

    /** A coordinator computes an assignment at the next heartbeat, so a group without members keeps its last one. */
    boolean areAssignmentsCurrent() throws Exception {
        var consumers = admin.describeConsumerGroups(List.of("consumer")).all().get().get("consumer");
        var share = admin.describeShareGroups(List.of("share")).all().get().get("share");
        return (consumers.members().isEmpty() || consumers.groupEpoch().equals(consumers.targetAssignmentEpoch()))
            && (share.members().isEmpty() || share.groupEpoch() == share.targetAssignmentEpoch());
    }

    Properties settings(String... pairs) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        for (int i = 0; i < pairs.length; i += 2) settings.put(pairs[i], pairs[i + 1]);
        return settings;
    }

    void configure(String group, String key, String value) throws Exception {
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), List.of(change))).all().get();
    }

    void produce(int count) throws Exception {
        try (Producer<String, String> producer = new KafkaProducer<>(settings(), new StringSerializer(), new StringSerializer())) {
            for (var topic : PARTITIONS.entrySet()) {
                for (int i = 0; i < count * topic.getValue(); i++) {
                    producer.send(new ProducerRecord<>(topic.getKey(), i % topic.getValue(), "key", "value " + i)).get();
                }
            }
        }
    }

    void consumer(String group, String topic, String... more) throws Exception {
        Properties settings = settings(more);
        settings.putAll(Map.of("group.id", group, "client.id", topic + "-reader", "auto.offset.reset", "earliest", "enable.auto.commit", "false"));
        Consumer<String, String> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        join(consumer, RECORDS * PARTITIONS.get(topic), () -> {
            int count = consumer.poll(POLL).count();
            if (count > 0) consumer.commitSync();
            return count;
        });
    }

    void shareConsumer(String group, String topic, int recordsPerPartition) throws Exception {
        Properties settings = settings("group.id", group, "client.id", topic + "-worker");
        ShareConsumer<String, String> consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        join(consumer, recordsPerPartition * PARTITIONS.get(topic), () -> {
            int count = consumer.poll(POLL).count();
            if (count > 0) consumer.commitSync();
            return count;
        });
        waitFor("a member of " + group + " has no assignment", () -> {
            var found = admin.describeShareGroups(List.of(group)).all().get().get(group).members();
            return !found.isEmpty() && found.stream().noneMatch(member -> member.assignment().topicPartitions().isEmpty());
        });
    }

    /** Calls `poll` in a new thread until the members stop, and waits until it has counted the expected records. */
    void join(AutoCloseable consumer, int expected, Callable<Integer> poll) throws Exception {
        AtomicInteger received = new AtomicInteger();
        AtomicBoolean stopping = new AtomicBoolean();
        Thread thread = new Thread(() -> {
            try (consumer) {
                while (!stopping.get()) received.addAndGet(poll.call());
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        });
        thread.start();
        members.add(() -> {
            stopping.set(true);
            thread.join();
        });
        waitFor("a member has not received " + expected + " records", () -> received.get() == expected);
    }

    /** Counts the orders by value, which needs a repartition topic and a changelog topic. */
    void streams(String stateDirectory) throws Exception {
        AtomicInteger counted = new AtomicInteger();
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> value, Grouped.with("by-value", Serdes.String(), Serdes.String()))
            .count(Materialized.as("counts")).toStream().foreach((value, count) -> counted.incrementAndGet());
        KafkaStreams streams = new KafkaStreams(builder.build(), settings("application.id", "streams", "group.protocol", "streams",
            "client.id", "counter", "state.dir", stateDirectory, "commit.interval.ms", "100", "statestore.cache.max.bytes", "0"));
        streams.start();
        members.add(() -> streams.close(org.apache.kafka.streams.CloseOptions.groupMembershipOperation(
            org.apache.kafka.streams.CloseOptions.GroupMembershipOperation.LEAVE_GROUP)));
        int total = RECORDS * PARTITIONS.get("orders");
        waitFor("the Streams group has not committed all records", () -> {
            var offsets = admin.listStreamsGroupOffsets(Map.of("streams", new ListStreamsGroupOffsetsSpec())).partitionsToOffsetAndMetadata("streams");
            return counted.get() == total && offsets.get().values().stream().mapToLong(OffsetAndMetadata::offset).sum() == 2 * total;
        });
    }

    /** Retries failed requests too, because the group may not exist yet. */
    static void waitFor(String failure, Callable<Boolean> condition) throws Exception {
        ExecutionException cause = null;
        for (long deadline = System.nanoTime() + 60_000_000_000L; System.nanoTime() < deadline; Thread.sleep(100)) {
            try {
                if (condition.call()) return;
            } catch (ExecutionException error) {
                cause = error;
            }
        }
        throw new AssertionError(failure, cause);
    }
}
