import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Rebalance ADDRESS TOPIC PARTITIONS CONSUMERS ROUNDS: one consumer joins a stable KIP-848 group and leaves it, ROUNDS times.
 * Prints "join MS" and "leave MS": the time until the assignment is balanced and every partition's owner has read from it.
 * Each partition has one record and no offset is committed, so a new owner reads that record.
 */
public class Rebalance {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);
    /** Longer than Kafka's assignment interval, so that a round does not wait for the previous one. */
    private static final long PAUSE_MS = 1500;
    /** Members start throughout Kafka's heartbeat interval, because separate applications do not send heartbeats in step. */
    private static final long START_MS = 5000;

    private static final class Member extends Thread implements ConsumerRebalanceListener {
        final Set<Integer> consumed = ConcurrentHashMap.newKeySet();
        private final KafkaConsumer<byte[], byte[]> consumer;
        private final String topic;

        Member(String address, String topic) {
            this.topic = topic;
            Map<String, Object> settings = Map.of(
                "bootstrap.servers", address, "group.id", topic, "group.protocol", "consumer",
                "enable.auto.commit", false, "auto.offset.reset", "earliest");
            consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            setDaemon(true);
        }

        @Override
        public void run() {
            try (consumer) {
                consumer.subscribe(List.of(topic), this);
                while (true) consumer.poll(Duration.ofSeconds(1)).forEach(record -> consumed.add(record.partition()));
            } catch (WakeupException leaving) {
                consumed.clear();
            }
        }

        void leave() {
            consumer.wakeup();
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            partitions.forEach(partition -> consumed.remove(partition.partition()));
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}
    }

    public static void main(String[] args) throws Exception {
        String address = args[0], topic = args[1];
        int partitions = Integer.parseInt(args[2]), consumers = Integer.parseInt(args[3]), rounds = Integer.parseInt(args[4]);
        fill(address, topic, partitions);
        List<Member> members = new ArrayList<>();
        for (int i = 0; i < consumers; i++) members.add(new Member(address, topic));
        for (Member member : members) {
            member.start();
            Thread.sleep(START_MS / consumers);
        }
        awaitConsumed(members, partitions);
        for (int round = 0; round < rounds; round++) {
            Member extra = new Member(address, topic);
            Thread.sleep(PAUSE_MS);
            members.add(extra);
            extra.start();
            System.out.println("join " + awaitConsumed(members, partitions));
            Thread.sleep(PAUSE_MS);
            members.remove(extra);
            extra.leave();
            System.out.println("leave " + awaitConsumed(members, partitions));
        }
        members.forEach(Member::leave);
        for (Member member : members) member.join();
    }

    private static void fill(String address, String topic, int partitions) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", address);
        try (Admin admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1))).all().get();
        }
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            var sends = new ArrayList<Future<?>>();
            for (int partition = 0; partition < partitions; partition++) {
                sends.add(producer.send(new ProducerRecord<>(topic, partition, null, new byte[100])));
            }
            for (var send : sends) send.get();
        }
    }

    /** Returns the milliseconds that it waited. */
    private static long awaitConsumed(List<Member> members, int partitions) throws InterruptedException {
        long began = System.nanoTime();
        while (true) {
            var counts = members.stream().mapToInt(member -> member.consumed.size()).summaryStatistics();
            Duration waited = Duration.ofNanos(System.nanoTime() - began);
            if (counts.getSum() == partitions && counts.getMax() - counts.getMin() <= 1) return waited.toMillis();
            if (waited.compareTo(TIMEOUT) > 0) throw new IllegalStateException("partitions for each member: " + counts);
            Thread.sleep(5);
        }
    }
}
