import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * The applications that the scenario `migration` moves between clusters: two idempotent producers, a transactional one that aborts every
 * third transaction, and two consumer groups. It remembers the offset of each acknowledged record, and all that each group has consumed.
 *
 * Called as: MigratingClients GROUP_PROTOCOL
 *
 * Each input line is a command of `execute`. The output is a line `done` for each; a failed check ends the process.
 */
public class MigratingClients {
    static final String ORDERS = "orders", PAYMENTS = "payments", COMPACTED = "customers";
    static final List<String> TOPICS = List.of(ORDERS, PAYMENTS, COMPACTED);
    static final String FAST_GROUP = "billing", SLOW_GROUP = "shipping";
    static final int KEYS = 50, RECORDS_PER_STEP = 20, TRANSACTIONS_PER_ROUND = 15;
    static final Duration POLL = Duration.ofMillis(50), TIMEOUT = Duration.ofSeconds(90);

    record Position(String topic, int partition, long offset) {}

    record Content(String key, String value, long timestamp) {}

    record Entry(Position position, Content content) {}

    interface Task {
        void run() throws Exception;
    }

    /** The protocol of the slow group. The fast group always uses the classic protocol. */
    final String groupProtocol;
    final Map<Position, Content> committed = new ConcurrentHashMap<>();
    final Map<String, Queue<Entry>> consumed = new ConcurrentHashMap<>();
    final AtomicLong sequence = new AtomicLong(), transactions = new AtomicLong();
    final List<Thread> threads = new ArrayList<>();
    volatile boolean isRunning;

    MigratingClients(String groupProtocol) {
        this.groupProtocol = groupProtocol;
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        MigratingClients clients = new MigratingClients(args[0]);
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); System.out.println("done")) {
            clients.execute(lines.nextLine().split(" "));
        }
        System.exit(0);
    }

    void execute(String[] words) throws Exception {
        switch (words[0]) {
            case "start" -> start(words[1]);
            case "progress" -> awaitProgress();
            case "stop" -> stop();
            case "compare-offsets" -> compareOffsets(words[1], words[2]);
            case "check-group" -> checkGroup(words[1], words[2]);
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        }
    }

    void start(String bootstrap) {
        isRunning = true;
        spawn(() -> produce(bootstrap, ORDERS, "lz4"));
        spawn(() -> produce(bootstrap, COMPACTED, "none"));
        spawn(() -> transact(bootstrap));
        spawn(() -> consume(bootstrap, FAST_GROUP, 500));
        // This group lags, so it stops inside batches and before aborted transactions.
        spawn(() -> consume(bootstrap, SLOW_GROUP, 7));
    }

    void spawn(Task task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        });
        threads.add(thread);
        thread.start();
    }

    /** Waits until some transactions have ended and both groups have consumed more records. */
    void awaitProgress() throws Exception {
        long goal = transactions.get() + TRANSACTIONS_PER_ROUND, deadline = System.nanoTime() + TIMEOUT.toNanos();
        int fast = history(FAST_GROUP).size(), slow = history(SLOW_GROUP).size();
        while (transactions.get() < goal || history(FAST_GROUP).size() == fast || history(SLOW_GROUP).size() == slow) {
            require(System.nanoTime() < deadline, "a client made no progress within " + TIMEOUT);
            Thread.sleep(POLL.toMillis());
        }
    }

    void stop() throws Exception {
        isRunning = false;
        for (Thread thread : threads) thread.join();
        threads.clear();
    }

    void produce(String bootstrap, String topic, String codec) throws Exception {
        try (var producer = producer(bootstrap, "compression.type", codec)) {
            while (isRunning) committed.putAll(send(producer, topic));
        }
    }

    /** Its batches are interleaved with those of the idempotent producer in `orders`. */
    void transact(String bootstrap) throws Exception {
        try (var producer = producer(bootstrap, "compression.type", "gzip", "transactional.id", "checkout")) {
            producer.initTransactions();
            while (isRunning) {
                producer.beginTransaction();
                Map<Position, Content> sent = send(producer, PAYMENTS);
                sent.putAll(send(producer, ORDERS));
                if (transactions.get() % 3 == 2) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    committed.putAll(sent);
                }
                transactions.incrementAndGet();
            }
        }
    }

    /** Sends some records, and returns them once they are acknowledged. */
    Map<Position, Content> send(Producer<String, String> producer, String topic) throws Exception {
        Map<Future<RecordMetadata>, ProducerRecord<String, String>> pending = new HashMap<>();
        for (int count = 0; count < RECORDS_PER_STEP; count++) {
            long number = sequence.incrementAndGet();
            boolean isTombstone = topic.equals(COMPACTED) && number % 7 == 0;
            // Compaction keeps the records whose keys are unique, and leaves gaps between them.
            String key = number % 11 == 0 ? "unique-" + number : "key-" + number % KEYS;
            var record = new ProducerRecord<>(topic, key, isTombstone ? null : "value-" + number);
            pending.put(producer.send(record), record);
        }
        Map<Position, Content> sent = new HashMap<>();
        for (var entry : pending.entrySet()) {
            RecordMetadata stored = entry.getKey().get();
            Content content = new Content(entry.getValue().key(), entry.getValue().value(), stored.timestamp());
            sent.put(new Position(topic, stored.partition(), stored.offset()), content);
        }
        Thread.sleep(POLL.toMillis());
        return sent;
    }

    void consume(String bootstrap, String group, int recordsPerPoll) throws Exception {
        try (var consumer = consumer(bootstrap, group, recordsPerPoll)) {
            while (isRunning) {
                poll(consumer, group);
                consumer.commitSync();
                Thread.sleep(POLL.toMillis());
            }
        }
    }

    void poll(Consumer<String, String> consumer, String group) {
        for (var record : consumer.poll(POLL)) {
            Position position = new Position(record.topic(), record.partition(), record.offset());
            history(group).add(new Entry(position, new Content(record.key(), record.value(), record.timestamp())));
        }
    }

    Queue<Entry> history(String group) {
        return consumed.computeIfAbsent(group, name -> new ConcurrentLinkedQueue<>());
    }

    void compareOffsets(String source, String target) throws Exception {
        require(history(SLOW_GROUP).size() < requiredRecords().size(), "the slow group does not lag, which weakens the test");
        for (String group : List.of(FAST_GROUP, SLOW_GROUP)) {
            Map<TopicPartition, Long> expected = offsets(source, group), copied = offsets(target, group);
            require(!expected.isEmpty() && expected.equals(copied), group + " committed " + expected + ", but has " + copied);
        }
    }

    Map<TopicPartition, Long> offsets(String bootstrap, String group) throws Exception {
        try (Admin admin = Admin.create(settings(bootstrap))) {
            var offsets = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
            return offsets.entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, entry -> entry.getValue().offset()));
        }
    }

    /** Lets a group consume to the end, and checks all that it has consumed in both clusters. The producers must be stopped. */
    void checkGroup(String bootstrap, String group) {
        try (var consumer = consumer(bootstrap, group, 5000)) {
            Set<TopicPartition> partitions = new HashSet<>();
            for (String topic : TOPICS) consumer.partitionsFor(topic).forEach(it -> partitions.add(new TopicPartition(topic, it.partition())));
            Map<TopicPartition, Long> ends = new HashMap<>();
            Set<Position> required = requiredRecords();
            required.forEach(it -> ends.merge(new TopicPartition(it.topic(), it.partition()), it.offset() + 1, Math::max));
            long deadline = System.nanoTime() + TIMEOUT.toNanos();
            while (!consumer.assignment().equals(partitions) || ends.keySet().stream().anyMatch(it -> consumer.position(it) < ends.get(it))) {
                require(System.nanoTime() < deadline, group + " did not reach " + ends + " within " + TIMEOUT);
                poll(consumer, group);
            }
            checkHistory(group, required);
        }
    }

    void checkHistory(String group, Set<Position> required) {
        Set<Position> seen = new HashSet<>();
        for (Entry entry : history(group)) {
            Content expected = committed.get(entry.position());
            require(entry.content().equals(expected), "" + group + " consumed " + entry + "; committed there: " + expected);
            require(seen.add(entry.position()), "" + group + " consumed " + entry + " twice");
        }
        for (Position position : required) require(seen.contains(position), "" + group + " missed " + position);
        System.err.println(group + " consumed " + seen.size() + " of " + committed.size() + " records; the others were compacted");
    }

    /** The committed records, except those that compaction may remove. */
    Set<Position> requiredRecords() {
        Set<Position> required = new HashSet<>();
        Map<String, Position> latest = new HashMap<>();
        committed.forEach((position, content) -> {
            if (position.topic().equals(COMPACTED)) latest.merge(content.key(), position, (one, other) -> one.offset() > other.offset() ? one : other);
            else required.add(position);
        });
        required.addAll(latest.values());
        return required;
    }

    Producer<String, String> producer(String bootstrap, String... pairs) {
        Properties settings = settings(bootstrap, pairs);
        settings.put("enable.idempotence", "true");
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    Consumer<String, String> consumer(String bootstrap, String group, int recordsPerPoll) {
        Properties settings = settings(bootstrap, "group.id", group, "group.protocol", group.equals(SLOW_GROUP) ? groupProtocol : "classic",
            "isolation.level", "read_committed", "enable.auto.commit", "false", "auto.offset.reset", "earliest",
            "max.poll.records", String.valueOf(recordsPerPoll), "fetch.max.wait.ms", "100");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(TOPICS);
        return consumer;
    }

    static Properties settings(String bootstrap, String... pairs) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        settings.put("metadata.max.age.ms", "1000"); // to find an added partition
        for (int at = 0; at < pairs.length; at += 2) settings.put(pairs[at], pairs[at + 1]);
        return settings;
    }

    static void require(boolean condition, String problem) {
        if (!condition) throw new AssertionError(problem);
    }
}
