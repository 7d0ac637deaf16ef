import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.TopicPartition;

/**
 * One transaction after the other, the second of three aborted, while brokers come and go; until a line of input says `done`. Each
 * commits an offset too.
 *
 * Called as: Transact NAME BOOTSTRAP PREFIX
 */
public class Transact extends Lifecycle {
    static final int RECORDS = 10;

    final String topic = prefix + "-transact";
    final Set<String> committed = new LinkedHashSet<>();
    int number, commits;
    long longestMs;

    Transact(String name, String bootstrap, String prefix) {
        super(name, bootstrap, prefix);
    }

    public static void main(String[] args) {
        Transact it = new Transact(args[0], args[1], args[2]);
        Thread done = new Thread(() -> {
            for (Scanner lines = new Scanner(System.in); !lines.nextLine().equals("done"); ) {}
        });
        done.start();
        if (it.check("transactions: none failed", () -> it.write(done))) { // or nobody knows what became of the last one
            String what = it.commits + " of " + it.number + " transactions were committed, the longest took " + it.longestMs + " ms";
            it.check(what + ": every acknowledged record is there, and no other [INTEGRITY]", it::compare);
            it.check("the offset of the last transaction is committed", it::offset);
        }
        System.exit(it.failed ? 1 : 0);
    }

    void write(Thread done) throws Exception {
        try (Producer<String, String> producer = producer("transactional.id", topic, "enable.idempotence", "true", "acks", "all")) {
            producer.initTransactions();
            for (; done.isAlive() || number % 3 != 0; number++) { // the last one is committed
                long start = System.nanoTime();
                String label = "transaction-" + number;
                producer.beginTransaction();
                send(producer, topic, label, RECORDS);
                Map<TopicPartition, OffsetAndMetadata> offset = Collections.singletonMap(new TopicPartition(topic, 0), new OffsetAndMetadata(number));
                producer.sendOffsetsToTransaction(offset, new ConsumerGroupMetadata(topic));
                if (number % 3 == 1) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    commits++;
                    for (int i = 0; i < RECORDS; i++) committed.add(value(label, i));
                }
                if (number == 0) System.out.println("workload started");
                longestMs = Math.max(longestMs, (System.nanoTime() - start) / 1_000_000);
            }
        }
    }

    void compare() {
        Set<String> missing = new HashSet<>(committed);
        Map<Integer, Integer> last = new HashMap<>();
        for (ConsumerRecord<String, String> record : consume(topic, committed.size(), "isolation.level", "read_committed")) {
            expect(missing.remove(record.value()), "it is there twice, or was aborted: " + record);
            int transaction = Integer.parseInt(record.value().split("[- ]")[1]);
            expect(last.getOrDefault(record.partition(), 0) <= transaction, "after transaction " + last.get(record.partition()) + ": " + record);
            last.put(record.partition(), transaction);
        }
        expect(missing.isEmpty(), missing.size() + " of " + committed.size() + " are missing");
    }

    void offset() {
        try (Consumer<String, String> consumer = consumer("group.id", topic)) {
            TopicPartition partition = new TopicPartition(topic, 0);
            OffsetAndMetadata found = consumer.committed(Collections.singleton(partition)).get(partition);
            expect(found != null && found.offset() == number - 1, found + ", not " + (number - 1));
        }
    }
}
