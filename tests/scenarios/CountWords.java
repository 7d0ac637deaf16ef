import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * Counts the words of the topic `sentences` exactly once, and writes every count to `counts`, until it is killed.
 *
 * <p>Arguments: BOOTSTRAP STATE_DIRECTORY. It configures nothing for backups.
 */
public class CountWords {
    public static void main(String[] args) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("sentences")
            .flatMapValues(sentence -> List.of(sentence.split(" ")))
            .groupBy((key, word) -> word)
            .count(Materialized.as("store"))
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts");
        Properties settings = new Properties();
        settings.put("application.id", "words");
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        // A cache would emit only the last count of a commit.
        settings.put("statestore.cache.max.bytes", "0");
        // The repartition topic is purged, and the changelog compacted, within a short test.
        settings.put("repartition.purge.interval.ms", "200");
        settings.put("topic.segment.ms", "100");
        new KafkaStreams(builder.build(), settings).start();
    }
}
