import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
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
 * <p>Each line of input is a command, and gets one line of JSON: `connect BOOTSTRAP TOPIC KEYS`,
 * `send RATE SECONDS`, or `close`. One process serves all clusters, so that it warms up once.
 */
public class Sustained {
  private static final int RECORD_BYTES = 1024;
  private static final long DRAIN_NANOS = Duration.ofSeconds(60).toNanos();

  private final String topic;
  private final boolean hasKeys;
  private final KafkaProducer<byte[], byte[]> producer;
  private final Thread consumer;
  private final Random random = new Random(1);
  private final AtomicLong received = new AtomicLong();
  private volatile boolean isClosing;
  private volatile Exception failure;

  /** In microseconds, by the order of arrival. The consumer writes it before it counts a record. */
  private volatile int[] latencies = new int[0];

  private Sustained(String bootstrap, String topic, boolean hasKeys) {
    this.topic = topic;
    this.hasKeys = hasKeys;
    var bytes = new ByteArraySerializer();
    producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), bytes, bytes);
    consumer = new Thread(() -> consume(bootstrap));
    consumer.start();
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
          latencies[(int) received.get()] = (int) ((now - due) / 1000);
          received.incrementAndGet();
        }
      }
    } catch (RuntimeException error) {
      failure = error;
    }
  }

  /** Sends on a fixed schedule. Latency counts from the time at which a record was due. */
  private String send(int rate, double seconds) throws Exception {
    int count = (int) (rate * seconds);
    latencies = new int[count];
    received.set(0);
    // The producer copies a record before `send` returns.
    byte[] value = new byte[RECORD_BYTES];
    random.nextBytes(value);
    long start = System.nanoTime();
    long deadline = start + (long) (2e9 * seconds) + 1_000_000_000L;
    int sent = 0;
    for (; sent < count && System.nanoTime() < deadline; sent++) {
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
            }
          });
    }
    awaitRecords(sent);
    double elapsed = (System.nanoTime() - start) / 1e9;
    int[] sorted = Arrays.copyOf(latencies, sent);
    Arrays.sort(sorted);
    return String.format(
        Locale.ROOT,
        "{\"records\": %d, \"seconds\": %f, \"p50_ms\": %f, \"p99_ms\": %f, \"p999_ms\": %f}",
        sent,
        elapsed,
        sorted[sent / 2] / 1e3,
        sorted[(int) (sent * 99L / 100)] / 1e3,
        sorted[(int) (sent * 999L / 1000)] / 1e3);
  }

  private void awaitRecords(int count) throws Exception {
    long deadline = System.nanoTime() + DRAIN_NANOS;
    while (received.get() < count) {
      if (failure != null) {
        throw failure;
      }
      if (System.nanoTime() > deadline) {
        throw new IllegalStateException((count - received.get()) + " records did not arrive");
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
          case "connect" -> clients = new Sustained(words[1], words[2], words[3].equals("True"));
          case "send" ->
              response = clients.send(Integer.parseInt(words[1]), Double.parseDouble(words[2]));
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
