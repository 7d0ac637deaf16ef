import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

/**
 * The clients of `benches/sustained`: a producer and a consumer with Kafka's default settings.
 *
 * <p>Each line of input is a command, and gets one line of JSON: `connect BOOTSTRAP TOPIC KEYS
 * CONSUMER`, `send RATE SECONDS LIMIT_MS MOST_LATE`, or `close`. Sending ends early when more than
 * MOST_LATE records took LIMIT_MS or longer. Without a consumer, a record counts as received when
 * it is acknowledged.
 */
public class Sustained {
  private static final int RECORD_BYTES = 1024;
  private static final long DRAIN_NANOS = Duration.ofSeconds(120).toNanos();

  private final String topic;
  private final boolean hasKeys;
  private final boolean hasConsumer;
  private final KafkaProducer<byte[], byte[]> producer;
  private final Thread consumer;
  private final Random random = new Random(1);
  private volatile boolean isClosing;
  private volatile Exception failure;
  private volatile Latencies received;

  /** The latency of every record. One thread adds, and the main thread reads. */
  private static final class Latencies {
    private final int[] micros;
    private final int limitMs;
    private volatile int count;
    private volatile int late;

    Latencies(int capacity, int limitMs) {
      micros = new int[capacity];
      this.limitMs = limitMs;
    }

    void add(long nanos) {
      micros[count] = (int) (nanos / 1000);
      if (nanos >= limitMs * 1_000_000L) {
        late++;
      }
      count++;
    }

    String percentiles(String prefix) {
      Arrays.sort(micros, 0, count);
      return String.join(
          ", ",
          field(prefix + "p50_ms", micros[count / 2] / 1e3),
          field(prefix + "p99_ms", micros[(int) (count * 99L / 100)] / 1e3),
          field(prefix + "p999_ms", micros[(int) (count * 999L / 1000)] / 1e3),
          field(prefix + "max_ms", micros[count - 1] / 1e3));
    }
  }

  private static String field(String name, double value) {
    return String.format(Locale.ROOT, "\"%s\": %f", name, value);
  }

  private Sustained(String bootstrap, String topic, boolean hasKeys, boolean hasConsumer) {
    this.topic = topic;
    this.hasKeys = hasKeys;
    this.hasConsumer = hasConsumer;
    var bytes = new ByteArraySerializer();
    producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), bytes, bytes);
    consumer = new Thread(() -> consume(bootstrap));
    if (hasConsumer) {
      consumer.start();
    }
  }

  private void consume(String bootstrap) {
    Map<String, Object> settings =
        Map.of("bootstrap.servers", bootstrap, "group.id", topic, "auto.offset.reset", "earliest");
    var buffers = new ByteBufferDeserializer();
    try (var client = new KafkaConsumer<>(settings, buffers, buffers)) {
      client.subscribe(List.of(topic));
      while (!isClosing) {
        var records = client.poll(Duration.ofMillis(200));
        long now = System.nanoTime();
        for (ConsumerRecord<ByteBuffer, ByteBuffer> record : records) {
          long due = record.value().getLong(record.value().position());
          received.add(now - due);
        }
      }
    } catch (RuntimeException error) {
      failure = error;
    }
  }

  /** Sends on a fixed schedule. Latency counts from the time at which a record was due. */
  private String send(int rate, double seconds, int limitMs, int mostLate) throws Exception {
    int count = (int) (rate * seconds);
    var acknowledged = new Latencies(count, limitMs);
    received = hasConsumer ? new Latencies(count, limitMs) : acknowledged;
    // The producer copies a record before `send` returns.
    byte[] value = new byte[RECORD_BYTES];
    random.nextBytes(value);
    long start = System.nanoTime();
    long deadline = start + (long) (1.1e9 * seconds) + 1_000_000_000L;
    int sent = 0;
    for (; sent < count && received.late <= mostLate && System.nanoTime() < deadline; sent++) {
      long due = start + sent * 1_000_000_000L / rate;
      while (System.nanoTime() < due) {
        // A wakeup for each record would take the cores from the brokers.
        LockSupport.parkNanos(Math.max(due - System.nanoTime(), 500_000));
      }
      ByteBuffer.wrap(value).putLong(due);
      byte[] key = hasKeys ? ByteBuffer.allocate(8).putLong(random.nextLong()).array() : null;
      producer.send(
          new ProducerRecord<>(topic, key, value),
          (metadata, error) -> {
            if (error != null) {
              failure = error;
            } else {
              acknowledged.add(System.nanoTime() - due);
            }
          });
    }
    awaitRecords(acknowledged, sent);
    awaitRecords(received, sent);
    return String.format(
        "{%s, %s, %s, %s, %s}",
        field("seconds", (System.nanoTime() - start) / 1e9),
        field("records", sent),
        field("late", received.late),
        received.percentiles(""),
        acknowledged.percentiles("produce_"));
  }

  private void awaitRecords(Latencies latencies, int count) throws Exception {
    long deadline = System.nanoTime() + DRAIN_NANOS;
    while (latencies.count < count) {
      if (failure != null) {
        throw failure;
      }
      if (System.nanoTime() > deadline) {
        throw new IllegalStateException((count - latencies.count) + " records did not arrive");
      }
      Thread.sleep(2);
    }
  }

  private void close() throws InterruptedException {
    isClosing = true;
    consumer.join();
    producer.close();
  }

  public static void main(String[] arguments) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    Sustained clients = null;
    try {
      for (String line = input.readLine(); line != null; line = input.readLine()) {
        String[] words = line.split(" ");
        String response = "{}";
        switch (words[0]) {
          case "connect" ->
              clients =
                  new Sustained(
                      words[1], words[2], words[3].equals("True"), words[4].equals("True"));
          case "send" ->
              response =
                  clients.send(
                      Integer.parseInt(words[1]),
                      Double.parseDouble(words[2]),
                      Integer.parseInt(words[3]),
                      Integer.parseInt(words[4]));
          default -> clients.close();
        }
        System.out.println(response);
      }
    } catch (Exception error) {
      error.printStackTrace();
    }
    // The consumer's thread would keep the process alive.
    Runtime.getRuntime().halt(0);
  }
}
