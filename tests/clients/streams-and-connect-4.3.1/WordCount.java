import java.util.*;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/** Kafka Streams counts words. Each count of each word goes out: 1, 2, 3 and so on, none of them missing or twice. */
class WordCount implements ExactlyOnce.Work {
    static final int PARTITIONS = 4;
    static final String[] WORDS = "all streams lead to the sea yet the sea is not full".split(" ");

    final String protocol, group, input, output;
    final Producer<String, String> producer;
    final KafkaStreams streams;
    /** In a Streams group, an instance that joins later. Each of the two has the standbys of the other. */
    final KafkaStreams second;
    final Committed counts;
    final Map<String, Integer> sent = new HashMap<>();
    final Queue<String> errors = new ConcurrentLinkedQueue<>();
    int sentences, words;

    WordCount(ExactlyOnce test, String protocol) throws Exception {
        this.protocol = protocol;
        group = test.prefix + "-" + protocol + "-word-count";
        input = test.topic(protocol + "-sentences", PARTITIONS);
        output = test.topic(protocol + "-counts", PARTITIONS);
        counts = new Committed(test.bootstrap, output, PARTITIONS);
        producer = new KafkaProducer<>(test.settings(), new StringSerializer(), new StringSerializer());
        streams = instance(test, "first", 2);
        second = protocol.equals("streams") ? instance(test, "second", 1) : null;
        if (second != null) {
            var standbys = new AlterConfigOp(new ConfigEntry("streams.num.standby.replicas", "1"), AlterConfigOp.OpType.SET);
            test.admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), List.of(standbys))).all().get();
        }
        streams.start();
    }

    KafkaStreams instance(ExactlyOnce test, String name, int threads) {
        Planned failure = new Planned();
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(input).flatMapValues((number, sentence) -> {
            // A Streams group waits at least 45 s for a thread that dies, so it gets a second instance in feed() instead.
            if (protocol.equals("classic")) failure.failAt(Integer.parseInt(number));
            return Arrays.asList(sentence.split(" "));
        }).groupBy((number, word) -> word).count(Materialized.as("counts")).toStream()
            .mapValues(count -> count.toString()).to(output);
        Properties settings = test.settings();
        settings.put("application.id", group);
        settings.put("application.server", name + ".invalid:80");
        settings.put("group.protocol", protocol);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("num.stream.threads", threads);
        // A thread that dies does not leave its group, which waits for its session to expire.
        if (protocol.equals("classic")) settings.put("session.timeout.ms", "6000");
        settings.put("statestore.cache.max.bytes", "0"); // or only the last count of a commit would go out
        settings.put("state.dir", test.folder(protocol + "-" + name));
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        KafkaStreams instance = new KafkaStreams(builder.build(), settings);
        instance.setUncaughtExceptionHandler(error -> {
            if (!caused(error, failure)) errors.add(error.toString());
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        return instance;
    }

    static boolean caused(Throwable error, Throwable cause) {
        return error == cause || error != null && caused(error.getCause(), cause);
    }

    @Override
    public void feed() {
        if (second != null && sentences == 500) second.start();
        StringJoiner sentence = new StringJoiner(" ");
        for (int i = 0; i < 5; i++) {
            // Some words are rare, and some are everywhere.
            String word = WORDS[sentences * (i + 1) % (1 + (sentences + i) % WORDS.length)];
            sentence.add(word);
            sent.merge(word, 1, Integer::sum);
            words++;
        }
        producer.send(new ProducerRecord<>(input, "" + sentences++, sentence.toString()), (at, error) -> {
            if (error != null) errors.add("send: " + error);
        });
    }

    @Override
    public boolean isBehind() {
        return counts.records.size() < words;
    }

    /** Whether the instance runs every stateful task in one role, and finds an active and another standby host for each word. */
    static boolean hasAllStores(KafkaStreams instance) {
        if (instance.state() != KafkaStreams.State.RUNNING) return false;
        boolean knowsHosts = Arrays.stream(WORDS).allMatch(word -> {
            KeyQueryMetadata hosts = instance.queryMetadataForKey("counts", word, new StringSerializer());
            return hosts != null && hosts.activeHost().port() == 80 && hosts.standbyHosts().size() == 1
                && !hosts.standbyHosts().contains(hosts.activeHost());
        });
        return knowsHosts && instance.allLocalStorePartitionLags().getOrDefault("counts", Map.of()).size() == PARTITIONS;
    }

    @Override
    public void end(ExactlyOnce test) throws Exception {
        producer.flush();
        String name = "Kafka Streams with group.protocol=" + protocol + ": ";
        boolean ended = test.check(name + words + " words in " + sentences + " sentences are counted", () ->
            ExactlyOnce.waitFor(() -> "counted " + counts.records.size() + "; " + streams.state() + " " + errors, () -> !isBehind()));
        if (second != null) test.check(name + "its three threads share the tasks", () -> {
            ExactlyOnce.waitFor(() -> "the tasks are not balanced", () -> {
                var members = test.admin.describeStreamsGroups(List.of(group)).all().get().get(group).members();
                var loads = members.stream().map(member ->
                    member.assignment().activeTasks().stream().mapToInt(tasks -> tasks.partitions().size()).sum());
                return loads.sorted().toList().equals(List.of(2, 3, 3));
            });
        });
        if (second != null) {
            test.check(name + "each store has a standby in the other instance, and both know its hosts", () ->
                ExactlyOnce.waitFor(() -> streams.metadataForAllStreamsClients() + " and " + second.metadataForAllStreamsClients(),
                    () -> hasAllStores(streams) && hasAllStores(second)));
            streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
            for (int i = 0; i < 100; i++) feed();
            ended &= test.check(name + "the standbys continue the counts of an instance that has left", () ->
                ExactlyOnce.waitFor(() -> "counted " + counts.records.size() + "; " + second.state() + " " + errors, () -> !isBehind()));
            second.close();
        }
        producer.close();
        streams.close();
        if (ended) test.check(name + "every acknowledged record is counted once [INTEGRITY]", () -> {
            Map<String, Integer> counted = new HashMap<>();
            for (ConsumerRecord<String, String> record : counts.all()) {
                int count = counted.merge(record.key(), 1, Integer::sum);
                Checks.expect(record.value().equals("" + count), "count " + count + " is " + record);
            }
            Checks.expect(counted.equals(sent), "counted " + counted + " of " + sent);
        });
        test.check(name + "no thread failed unexpectedly", () -> Checks.expect(errors.isEmpty(), errors.toString()));
    }
}
