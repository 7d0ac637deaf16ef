import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java counterpart of `run_librdkafka` in gray-failures, which describes the output. Arguments: BOOTSTRAP TOPIC GROUP. */
public class TimedClient {
    public static void main(String[] args) throws InterruptedException {
        new Thread(() -> consume(args[0], args[1], args[2])).start();
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer());
        for (; ; Thread.sleep(20)) {
            for (int partition = 0; partition < 3; partition++) {
                String value = partition + " " + System.nanoTime();
                System.out.println("sent " + value);
                producer.send(new ProducerRecord<>(args[1], partition, null, value), (result, error) ->
                    System.out.println(error == null ? "acknowledged " + value + " " + result.offset() : "failed " + value + " " + error));
            }
        }
    }

    static void consume(String bootstrap, String topic, String group) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", group, "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println("consumed " + record.value() + " " + record.offset() + " " + System.nanoTime());
            }
        }
    }
}
