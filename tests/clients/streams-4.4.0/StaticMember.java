import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;

/** Runs the word count, and a static member of another Streams group, which needs Kafka 4.4. The arguments are those of ExactlyOnce. */
public class StaticMember implements ExactlyOnce.Work {
    static final int BATCH = 10;

    final String group, input;
    final Properties settings;
    final AtomicLong count = new AtomicLong();
    KafkaStreams streams;
    int sent;

    public static void main(String[] args) {
        ExactlyOnce test = new ExactlyOnce(args[0], args[1], args[2], args[3]);
        test.runAndExit(() -> List.of(new WordCount(test, args[4]), new StaticMember(test)));
    }

    StaticMember(ExactlyOnce test) throws Exception {
        group = test.prefix + "-static";
        input = test.topic("static-input", 1);
        settings = test.settings();
        settings.put("application.id", group);
        settings.put("group.protocol", "streams");
        settings.put("group.instance.id", "instance");
        settings.put("statestore.cache.max.bytes", "0");
        settings.put("state.dir", test.folder("static"));
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        startWithInput(test);
    }

    void startWithInput(ExactlyOnce test) throws Exception {
        try (var producer = new KafkaProducer<>(test.settings(), new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < BATCH; i++, sent++) producer.send(new ProducerRecord<>(input, "key", "value")).get();
        }
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(input).groupByKey().count().toStream().foreach((key, total) -> count.set(total));
        streams = new KafkaStreams(builder.build(), settings);
        streams.start();
    }

    /** The member only sends heartbeats while its coordinator moves. */
    @Override
    public void feed() {}

    @Override
    public boolean isBehind() {
        return count.get() < sent;
    }

    StreamsGroupDescription describe(ExactlyOnce test) throws Exception {
        var options = new DescribeStreamsGroupsOptions().includeTopologyDescription(true);
        return test.admin.describeStreamsGroups(List.of(group), options).all().get().get(group);
    }

    @Override
    public void end(ExactlyOnce test) throws Exception {
        test.check("a static member of a Streams group restarts without a rebalance", () -> {
            var before = describe(test);
            streams.close();
            startWithInput(test);
            ExactlyOnce.waitFor(() -> "counted " + count + "; " + streams.state(), () -> !isBehind());
            var after = describe(test);
            Checks.expect(after.groupEpoch() == before.groupEpoch() && after.members().size() == 1, before + " became " + after);
        });
        test.check("the admin client gets the assignor, the instance id and the task offsets", () -> {
            var described = describe(test);
            var member = described.members().iterator().next();
            Checks.expect(described.assignorName().equals(Optional.of("sticky"))
                && described.topologyDescriptionStatus() == StreamsGroupTopologyDescriptionStatus.NOT_STORED
                && member.instanceId().isPresent() && member.taskOffsets().size() == 1, described.toString());
        });
        streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }
}
