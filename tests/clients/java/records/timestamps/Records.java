import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

/** In 0.10, a record has a timestamp but no headers. */
class Records {
    static ProducerRecord<String, String> make(String topic, long timestamp, String key, String value, String header) {
        return new ProducerRecord<>(topic, null, timestamp, key, value);
    }

    static Long timestamp(ConsumerRecord<String, String> record) {
        return record.timestamp();
    }

    static String header(ConsumerRecord<String, String> record) {
        return null;
    }
}
