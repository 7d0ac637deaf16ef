import java.util.Collections;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.common.TopicPartition;

/** The 0.9 consumer finds offsets only by seeking. */
class Offsets {
    final Consumer<String, String> consumer;

    Offsets(Consumer<String, String> consumer) {
        this.consumer = consumer;
    }

    long earliest(TopicPartition partition) {
        consumer.assign(Collections.singletonList(partition));
        consumer.seekToBeginning(partition);
        return consumer.position(partition);
    }

    long latest(TopicPartition partition) {
        consumer.assign(Collections.singletonList(partition));
        consumer.seekToEnd(partition);
        return consumer.position(partition);
    }

    boolean canFindTime() {
        return false;
    }

    long at(TopicPartition partition, long time) {
        throw new UnsupportedOperationException();
    }
}
