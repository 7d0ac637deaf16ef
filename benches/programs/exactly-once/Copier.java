import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Reads records, writes them to another topic, and commits both as one transaction, with Apache Kafka's own clients: one copier for
 * each partition.
 *
 * Called as: Copier BOOTSTRAP FROM TO COPIERS RECORDS WARM-UP
 *
 * After the warm-up it says `ready`. For each line `TRANSACTIONS RATE` of its input it copies so many transactions with each copier, and says
 * how many seconds that took, and then, in microseconds, how long each commit did. Each copier begins RATE transactions a second by
 * schedule; with 0, one as soon as the one before has ended.
 */
public class Copier {
    private final TopicPartition from;
    private final KafkaConsumer<byte[], byte[]> consumer;
    private final KafkaProducer<byte[], byte[]> producer;
    private final String to;

    Copier(String bootstrap, String from, String to, int partition, int records) {
        this.from = new TopicPartition(from, partition);
        this.to = to;
        this.consumer = new KafkaConsumer<>(
            Map.of("bootstrap.servers", bootstrap, "group.id", "copier-" + partition, "isolation.level", "read_committed",
                "enable.auto.commit", "false", "max.poll.records", String.valueOf(records)),
            new ByteArrayDeserializer(), new ByteArrayDeserializer());
        this.producer = new KafkaProducer<>(
            Map.of("bootstrap.servers", bootstrap, "transactional.id", "copier-" + partition), new ByteArraySerializer(), new ByteArraySerializer());
        consumer.assign(List.of(this.from));
        consumer.seekToBeginning(List.of(this.from));
        producer.initTransactions();
    }

    /** How long its commits took, in nanoseconds. */
    long[] copy(int transactions, double rate) {
        long[] commits = new long[transactions];
        long every = rate > 0 ? (long) (1e9 / rate) : 0, due = System.nanoTime();
        for (int done = 0; done < transactions; ) {
            for (long left; (left = due - System.nanoTime()) > 0; ) LockSupport.parkNanos(left);
            ConsumerRecords<byte[], byte[]> records = consumer.poll(Duration.ofMillis(500));
            if (records.isEmpty()) {
                consumer.seekToBeginning(List.of(from));
                continue;
            }
            producer.beginTransaction();
            for (ConsumerRecord<byte[], byte[]> record : records) {
                producer.send(new ProducerRecord<>(to, from.partition(), record.key(), record.value()));
            }
            producer.flush();
            producer.sendOffsetsToTransaction(Map.of(from, new OffsetAndMetadata(consumer.position(from))), consumer.groupMetadata());
            long start = System.nanoTime();
            producer.commitTransaction();
            commits[done++] = System.nanoTime() - start;
            // Who is late begins at once, and does not hurry after that.
            due = Math.max(due + every, System.nanoTime());
        }
        return commits;
    }

    /** All of them at the same time; how long the commits of each took. */
    static List<Future<long[]>> copyAll(ExecutorService threads, List<Copier> copiers, int transactions, double rate) throws Exception {
        List<Callable<long[]>> work = new ArrayList<>();
        for (Copier copier : copiers) work.add(() -> copier.copy(transactions, rate));
        return threads.invokeAll(work);
    }

    public static void main(String[] args) throws Exception {
        int count = Integer.parseInt(args[3]), records = Integer.parseInt(args[4]);
        ExecutorService threads = Executors.newFixedThreadPool(count, work -> {
            Thread thread = new Thread(work);
            thread.setDaemon(true); // where one fails, all end
            return thread;
        });
        List<Copier> copiers = new ArrayList<>();
        for (int partition = 0; partition < count; partition++) copiers.add(new Copier(args[0], args[1], args[2], partition, records));
        for (Future<long[]> warm : copyAll(threads, copiers, Integer.parseInt(args[5]), 0)) warm.get();
        System.out.println("ready");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] asked = line.split(" ");
            long start = System.nanoTime();
            List<Future<long[]>> commits = copyAll(threads, copiers, Integer.parseInt(asked[0]), Double.parseDouble(asked[1]));
            System.out.println((System.nanoTime() - start) / 1e9);
            for (Future<long[]> some : commits) Arrays.stream(some.get()).forEach(nanoseconds -> System.out.println(nanoseconds / 1000));
        }
        System.exit(0);
    }
}
