import java.util.*;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.Producer;

/**
 * The `write` and `read` modes of the Java client (see ../README.md).
 *
 * Called as: Exchange NAME BOOTSTRAP PREFIX CODECS (write TOPIC | read TOPIC COUNT)
 */
public class Exchange {
    static final int COUNT = 1000;

    public static void main(String[] args) throws Exception {
        Lifecycle client = new Lifecycle(args[0], args[1], args[2]);
        String topic = args[5];
        if (args[4].equals("read")) {
            for (ConsumerRecord<String, String> r : client.consume(topic, Integer.parseInt(args[6]))) {
                System.out.println(client.name + "\t" + r.partition() + "\t" + r.offset() + "\t" + r.key() + "\t" + r.value());
            }
            return;
        }
        for (String codec : args[3].split(",")) {
            try (Producer<String, String> producer = client.producer("compression.type", codec, "acks", "all")) {
                write(client, producer, topic, codec);
            }
        }
        if (Arrays.stream(Producer.class.getMethods()).anyMatch(method -> method.getName().equals("initTransactions"))) {
            writeTransactions(client, topic);
        }
    }

    static void write(Lifecycle client, Producer<String, String> producer, String topic, String what) throws Exception {
        client.send(producer, topic, client.name + "-" + what, COUNT);
        System.out.println(client.name + "-" + what + " " + COUNT);
    }

    /** Leaves one control batch between records and one at the end of each partition. Reflection lets this file compile with 0.9. */
    static void writeTransactions(Lifecycle client, String topic) throws Exception {
        try (Producer<String, String> producer = client.producer("transactional.id", client.prefix + "-id", "compression.type", "gzip")) {
            Producer.class.getMethod("initTransactions").invoke(producer);
            for (String end : new String[] {"abortTransaction", "commitTransaction"}) {
                Producer.class.getMethod("beginTransaction").invoke(producer);
                write(client, producer, topic, end);
                Producer.class.getMethod(end).invoke(producer);
            }
        }
    }
}
