import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * Java's producers, group members and Streams applications for `rolling-migration`. rolling_clients.py has the commands and events.
 *
 * <p>Argument: the parent of the state directories.
 */
public record RollingClients(String id, String bootstrap, List<String> topics, String variant, String group) {
    private static final Set<String> running = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) {
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split(" ");
            if (words[0].equals("stop")) {
                running.remove(words[1]);
                continue;
            }
            if (words[0].equals("kill")) {
                String prefix = words[1] + "-StreamThread";
                Thread.getAllStackTraces().keySet().stream().filter(it -> it.getName().startsWith(prefix)).forEach(Thread::interrupt);
                continue;
            }
            running.add(words[1]);
            var instance = new RollingClients(words[1], words[2], List.of(words[3].split(",")), words[4], words[5]);
            new Thread(() -> instance.run(words[0], args[0]), words[1]).start();
        }
        System.exit(0);
    }

    private void run(String role, String stateParent) {
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "client.id", id));
        try {
            switch (role) {
                case "produce" -> produce(settings);
                case "consume" -> consume(settings);
                default -> count(settings, stateParent);
            }
        } catch (Exception error) {
            reportError(error);
        }
        report("stopped", "");
    }

    private void report(String event, String format, Object... fields) {
        System.out.println(event + " " + id + " " + format.formatted(fields));
    }

    private void reportError(Throwable error) {
        report("error", "%s", (error + (error.getCause() == null ? "" : ": " + error.getCause())).replace('\n', ' '));
    }

    private void produce(Properties settings) throws InterruptedException {
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; running.contains(id); n++) {
                String value = id + ":" + n + ":" + System.currentTimeMillis();
                producer.send(new ProducerRecord<>(topics.get(n % topics.size()), n % 3, null, value), (sent, error) -> {
                    if (error != null) reportError(error);
                    else report("ack", "%s %d %d %s", sent.topic(), sent.partition(), sent.offset(), value);
                });
                Thread.sleep(100);
            }
        }
    }

    private void consume(Properties settings) {
        settings.putAll(Map.of("group.id", group, "group.protocol", variant, "auto.offset.reset", "earliest", "fetch.min.bytes", 100_000));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            while (running.contains(id)) {
                try {
                    consumer.poll(Duration.ofMillis(200)).forEach(it -> report("read", "%s %d %d", it.topic(), it.partition(), it.offset()));
                } catch (KafkaException error) {
                    reportError(error);
                }
            }
        }
    }

    /** Counts the records by the second in which they were sent. The state directory is new, so the counts are restored from the changelog. */
    private void count(Properties settings, String stateParent) throws InterruptedException {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(topics)
            .groupBy((key, value) -> Long.toString(Long.parseLong(value.split(":")[2]) / 1000))
            .count(Materialized.as("store"))
            .toStream()
            .foreach((second, count) -> report("count", "%s %d", second, count));
        settings.putAll(Map.of("application.id", group, "group.protocol", variant, "state.dir", stateParent + "/" + id));
        settings.putAll(Map.of("default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        settings.putAll(Map.of("commit.interval.ms", 2000, "producer.linger.ms", 500, "main.consumer.fetch.min.bytes", 100_000));
        // A classic member of Streams does not leave its group, so each move waits for this long.
        if (variant.equals("classic")) settings.put("main.consumer.session.timeout.ms", 20_000);
        try (var streams = new KafkaStreams(builder.build(), settings)) {
            streams.setUncaughtExceptionHandler(error -> {
                reportError(error);
                return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
            });
            streams.start();
            while (running.contains(id)) Thread.sleep(100);
        }
    }
}
