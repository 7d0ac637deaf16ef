import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.errors.InvalidTopicException;

/** Before 0.11 there is no admin client: `run` creates the main topic, and this class checks automatic creation. */
class Topics {
    final Properties settings = new Properties();

    Topics(String bootstrap) {
        settings.put("bootstrap.servers", bootstrap);
        settings.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        settings.put("value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
    }

    void create(String topic, int partitions) throws Exception {
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings)) {
            Lifecycle.expect(consumer.partitionsFor(topic).size() == partitions, "found " + consumer.partitionsFor(topic));
            Lifecycle.waitFor("the topic was not created automatically", () -> consumer.partitionsFor(topic + "-auto") != null);
        }
    }

    /** Uses an invalid name, because the broker would create a topic with a valid one. */
    void expectUnknown(String topic) {
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings)) {
            consumer.partitionsFor(topic + "/not a name");
            Lifecycle.expect(false, "no error");
        } catch (InvalidTopicException expected) {
        }
    }

    boolean canDelete() {
        return false;
    }

    void delete(String topic) {
        throw new UnsupportedOperationException();
    }
}
