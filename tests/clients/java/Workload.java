import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/**
 * Produces to a topic of its own until the second line of input. A classic group, a KIP-848 group and a share group, each of two
 * members, consume it. Then checks whether broker restarts were visible to the application. Record n of a partition has the value n.
 *
 * Called as: Workload NAME BOOTSTRAP PREFIX
 */
public class Workload extends Checks {
    static final int PARTITIONS = 6;
    static final long PATIENCE_MS = 30_000;
    /** The default of `group.share.record.lock.duration.ms`. */
    static final long LOCK_MS = 30_000;
    /** The default of `group.share.redelivery.backoff.ms`. */
    static final long BACKOFF_MS = 10_000;

    final String bootstrap, topic;
    /** The errors that the producer reported to the application. */
    final Queue<String> errors = new ConcurrentLinkedQueue<>();
    /** The offset of each acknowledged record, by partition. */
    final List<Map<Integer, Long>> acknowledged = new ArrayList<>();
    final int[] sent = new int[PARTITIONS];
    volatile long longestWaitMs;
    volatile boolean producing = true;

    Workload(String name, String bootstrap, String prefix) {
        super(name);
        this.bootstrap = bootstrap;
        topic = prefix + "-workload";
        for (int p = 0; p < PARTITIONS; p++) acknowledged.add(new ConcurrentHashMap<>());
    }

    public static void main(String[] args) throws Exception {
        Workload workload = new Workload(args[0], args[1], args[2]);
        workload.run();
        System.exit(workload.failed ? 1 : 0);
    }

    Properties settings() {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        return settings;
    }

    void run() throws Exception {
        try (Admin admin = Admin.create(settings())) {
            admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) 3))).all().get();
            List<Group> groups = List.of(new Group("classic"), new Group("consumer"));
            ShareGroup shareGroup = new ShareGroup(admin);
            for (Group group : groups) group.waitUntilBalanced();
            Thread producer = new Thread(this::produce);
            producer.start();
            for (Group group : groups) waitFor(group.id + " reads nothing", () -> group.read.stream().allMatch(records -> records.size() > 10));
            waitFor("the share group reads nothing", () -> shareGroup.delivered.stream().noneMatch(Map::isEmpty));
            shareGroup.removeMember();
            System.out.println("workload started");
            BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
            lines.readLine();
            shareGroup.members.get(2).start(); // The group rebalances while a broker is killed.
            lines.readLine();
            shareGroup.checkNewMember();
            producing = false;
            producer.join();
            checkSends();
            for (Group group : groups) group.finish(admin);
            shareGroup.finish(admin);
        }
    }

    void checkSends() {
        int total = acknowledged.stream().mapToInt(Map::size).sum();
        check("no send failed of " + Arrays.stream(sent).sum() + ", the longest took " + longestWaitMs + " ms", () -> {
            expect(total == Arrays.stream(sent).sum(), total + " were acknowledged; " + errors);
            expect(longestWaitMs < PATIENCE_MS, "too long");
        });
    }

    static void waitFor(String what, Callable<Boolean> condition) throws Exception {
        waitFor(what, PATIENCE_MS, condition);
    }

    static void waitFor(String what, long limitMs, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + limitMs * 1_000_000;
        while (!condition.call()) {
            expect(System.nanoTime() < deadline, what + " (waited " + limitMs / 1000 + " s)");
            Thread.sleep(20);
        }
    }

    void produce() {
        Properties settings = settings();
        settings.put("linger.ms", "2");
        try (Producer<byte[], String> producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new StringSerializer())) {
            for (int i = 0; producing; i++) {
                int p = i % PARTITIONS, n = sent[p]++;
                long start = System.nanoTime();
                producer.send(new ProducerRecord<>(topic, p, null, "" + n), (at, error) -> {
                    longestWaitMs = Math.max(longestWaitMs, (System.nanoTime() - start) / 1_000_000);
                    if (error != null) errors.add("send: " + error);
                    else acknowledged.get(p).put(n, at.offset());
                });
                if (p == PARTITIONS - 1) Thread.sleep(20);
            }
        } catch (Exception error) {
            errors.add("producer: " + error);
        }
    }

    /** A group of two consumers with the given `group.protocol`. */
    class Group {
        final String protocol, id;
        /** The records in the order in which they were read, by partition. */
        final List<List<ConsumerRecord<byte[], String>>> read = new ArrayList<>();
        final Queue<String> errors = new ConcurrentLinkedQueue<>();
        final List<Member> members;
        int initialChanges;

        Group(String protocol) {
            this.protocol = protocol;
            id = topic + "-" + protocol;
            for (int p = 0; p < PARTITIONS; p++) read.add(Collections.synchronizedList(new ArrayList<>()));
            members = List.of(new Member(this), new Member(this));
            members.forEach(Thread::start);
        }

        int changes() {
            return members.stream().mapToInt(member -> member.changes).sum();
        }

        void waitUntilBalanced() throws Exception {
            waitFor("the members of " + id + " do not share the partitions", () ->
                members.stream().allMatch(member -> member.assigned.size() == PARTITIONS / 2));
            initialChanges = changes();
        }

        void finish(Admin admin) throws Exception {
            String label = protocol + " group: ";
            int total = acknowledged.stream().mapToInt(Map::size).sum();
            check(label + "every acknowledged record is read once, in order, at its offset [INTEGRITY]", () -> {
                waitFor("not all of " + total + " are read", () -> read.stream().mapToInt(List::size).sum() >= total);
                for (int p = 0; p < PARTITIONS; p++) {
                    for (int n = 0; n < read.get(p).size(); n++) {
                        ConsumerRecord<byte[], String> record = read.get(p).get(n);
                        expect(record.value().equals("" + n), "record " + n + " of partition " + p + " is " + record.value());
                        expect(acknowledged.get(p).get(n) == record.offset(), "acknowledged at " + acknowledged.get(p).get(n) + ": " + record);
                    }
                    expect(read.get(p).size() == sent[p], "partition " + p + " has " + read.get(p).size() + " of " + sent[p]);
                }
            });
            int changes = changes() - initialChanges;
            if (protocol.equals("consumer")) check(label + "a member leaves, and the other takes over", () -> {
                members.get(0).consuming = false;
                waitFor("partitions have no owner", () -> members.get(1).assigned.size() == PARTITIONS);
            });
            for (Member member : members) member.consuming = false;
            for (Member member : members) member.join();
            check(label + "no poll and no commit failed", () -> expect(errors.isEmpty(), errors.toString()));
            check(label + "no rebalance, as no member came or went", () -> expect(changes == 0, changes + " changes"));
            check(label + "committed offsets are those of the ends", () -> {
                Map<TopicPartition, OffsetAndMetadata> committed = admin.listConsumerGroupOffsets(id).partitionsToOffsetAndMetadata().get();
                for (int p = 0; p < PARTITIONS; p++) {
                    OffsetAndMetadata found = committed.get(new TopicPartition(topic, p));
                    expect(found != null && found.offset() == sent[p], "partition " + p + ": " + found + ", not " + sent[p]);
                }
            });
        }
    }

    /** A share group that accepts every record. A record is delivered again if its leader changes before it is accepted. */
    class ShareGroup {
        final String id = topic + "-share";
        /** The offset of each delivered record, by partition. */
        final List<Map<Integer, Long>> delivered = new ArrayList<>();
        final Queue<String> errors = new ConcurrentLinkedQueue<>();
        final List<ShareMember> members = List.of(new ShareMember(this), new ShareMember(this), new ShareMember(this));

        ShareGroup(Admin admin) throws Exception {
            for (int p = 0; p < PARTITIONS; p++) delivered.add(new ConcurrentHashMap<>());
            AlterConfigOp earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, id), List.of(earliest))).all().get();
            members.get(0).start();
            members.get(1).start();
        }

        /** Called while all brokers run: a member that cannot reach its coordinator to leave keeps its partitions for 45 s. */
        void removeMember() throws Exception {
            waitFor("a share member reads nothing", () -> members.get(0).served && members.get(1).served);
            members.get(0).consuming = false;
            members.get(0).join();
        }

        void checkNewMember() {
            check("share group: a member leaves, and a new one receives records", () -> waitFor("it has none", () -> members.get(2).served));
        }

        boolean startsAtEnds(Admin admin) throws Exception {
            Map<TopicPartition, SharePartitionOffsetInfo> offsets =
                admin.listShareGroupOffsets(Map.of(id, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(id).get();
            for (int p = 0; p < PARTITIONS; p++) {
                SharePartitionOffsetInfo found = offsets.get(new TopicPartition(topic, p));
                if (found == null || found.startOffset() != sent[p]) return false;
            }
            return true;
        }

        void finish(Admin admin) throws Exception {
            check("share group: start offsets are those of the ends", () ->
                waitFor("records remain", LOCK_MS + BACKOFF_MS + PATIENCE_MS, () -> startsAtEnds(admin)));
            check("share group: every acknowledged record is delivered, at its offset [INTEGRITY]", () -> {
                for (int p = 0; p < PARTITIONS; p++) {
                    Set<Long> missing = new TreeSet<>(acknowledged.get(p).values());
                    missing.removeAll(delivered.get(p).values());
                    expect(delivered.get(p).equals(acknowledged.get(p)), "partition " + p + " differs; missing offsets: " + missing);
                }
            });
            for (ShareMember member : members) member.consuming = false;
            for (ShareMember member : members) member.join();
            check("share group: no poll failed", () -> expect(errors.isEmpty(), errors.toString()));
        }
    }

    class ShareMember extends Thread {
        final ShareGroup group;
        volatile boolean consuming = true, served;

        ShareMember(ShareGroup group) {
            this.group = group;
        }

        @Override
        public void run() {
            Properties settings = settings();
            settings.put("group.id", group.id);
            try (ShareConsumer<byte[], String> consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(topic));
                while (consuming) {
                    for (ConsumerRecord<byte[], String> record : consumer.poll(Duration.ofMillis(100))) {
                        group.delivered.get(record.partition()).put(Integer.valueOf(record.value()), record.offset());
                        served = true;
                    }
                }
                // 4.3.1 waits for the whole timeout if its metadata lacks a broker with which it had a share session.
                consumer.close(Duration.ofSeconds(2));
            } catch (Exception error) {
                group.errors.add("share consumer: " + error);
            }
        }
    }

    /** Commits what it has read, as it goes; a commit that goes back would show as an offset that is not the end's. */
    class Member extends Thread implements ConsumerRebalanceListener {
        final Group group;
        final Set<TopicPartition> assigned = ConcurrentHashMap.newKeySet();
        volatile int changes;
        volatile boolean consuming = true;

        Member(Group group) {
            this.group = group;
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            if (!partitions.isEmpty()) changes++; // A KIP-848 member is also notified after it has only revoked partitions.
            assigned.addAll(partitions);
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            changes++;
            assigned.removeAll(partitions);
        }

        @Override
        public void run() {
            Properties settings = settings();
            settings.put("group.id", group.id);
            settings.put("group.protocol", group.protocol);
            settings.put("enable.auto.commit", "false");
            settings.put("auto.offset.reset", "earliest");
            try (Consumer<byte[], String> consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(topic), this);
                while (consuming) {
                    ConsumerRecords<byte[], String> records = consumer.poll(Duration.ofMillis(100));
                    for (ConsumerRecord<byte[], String> record : records) group.read.get(record.partition()).add(record);
                    if (!records.isEmpty()) consumer.commitSync();
                }
            } catch (Exception error) {
                group.errors.add("consumer: " + error);
            }
        }
    }
}
