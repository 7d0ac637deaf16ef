import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Until 0.9, a record has only a key and a value. */
class Records {
    static ProducerRecord<String, String> make(String topic, long timestamp, String key, String value, String header) {
        return new ProducerRecord<>(topic, key, value);
    }

    static Long timestamp(ConsumerRecord<String, String> record) {
        return null;
    }

    static String header(ConsumerRecord<String, String> record) {
        return null;
    }
}
