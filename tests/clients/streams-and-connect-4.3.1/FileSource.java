import java.io.FileWriter;
import java.util.*;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.runtime.Connect;
import org.apache.kafka.connect.runtime.Herder;
import org.apache.kafka.connect.runtime.TaskStatus;
import org.apache.kafka.connect.runtime.distributed.DistributedHerder;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorInfo;
import org.apache.kafka.connect.util.FutureCallback;

/** A worker of Kafka Connect copies a file that grows to a topic: line n is its record n. */
class FileSource implements ExactlyOnce.Work {
    static final String NAME = "file-source";

    final FileWriter file;
    final Connect<DistributedHerder> connect;
    final Committed copied;
    int lines;

    FileSource(ExactlyOnce test) throws Exception {
        String topic = test.topic("lines", 1), path = test.folder("connect") + "/lines";
        copied = new Committed(test.bootstrap, topic, 1);
        file = new FileWriter(path);
        Map<String, String> worker = new HashMap<>();
        worker.put("bootstrap.servers", test.bootstrap);
        worker.put("group.id", test.prefix + "-connect");
        worker.put("exactly.once.source.support", "enabled");
        for (String kept : new String[] {"config", "offset", "status"}) worker.put(kept + ".storage.topic", test.prefix + "-connect-" + kept);
        for (String side : new String[] {"key", "value"}) {
            worker.put(side + ".converter", "org.apache.kafka.connect.storage.StringConverter");
        }
        worker.put("listeners", "http://127.0.0.1:0");
        worker.put("plugin.discovery", "service_load");
        connect = new ConnectDistributed().startConnect(worker);
        Map<String, String> connector = Map.of("name", NAME, "connector.class", "org.apache.kafka.connect.file.FileStreamSourceConnector",
            "tasks.max", "1", "file", path, "topic", topic, "exactly.once.support", "required",
            "transforms", "fail", "transforms.fail.type", Planned.InConnect.class.getName());
        FutureCallback<Herder.Created<ConnectorInfo>> created = new FutureCallback<>();
        connect.herder().putConnectorConfig(NAME, connector, false, created);
        created.get();
    }

    @Override
    public void feed() throws Exception {
        file.write(lines++ + "\n");
        file.flush();
        repair();
    }

    /** Starts its task again where that failed as planned, as somebody does who looks after it. */
    void repair() throws Exception {
        for (TaskStatus task : tasks()) {
            if (task.state() != TaskStatus.State.FAILED || !task.trace().contains(Planned.class.getName())) continue;
            FutureCallback<Void> restarted = new FutureCallback<>();
            connect.herder().restartTask(task.id(), restarted);
            restarted.get();
        }
    }

    /** With the reason where one failed. */
    Collection<TaskStatus> tasks() {
        return connect.herder().statusBackingStore().getAll(NAME);
    }

    @Override
    public boolean isBehind() throws Exception {
        repair();
        return copied.records.size() < lines;
    }

    @Override
    public void end(ExactlyOnce test) throws Exception {
        boolean ended = test.check("Kafka Connect: " + lines + " lines are copied", () ->
            ExactlyOnce.waitFor(() -> "copied " + copied.records.size() + "; " + tasks(), () -> !isBehind()));
        connect.stop();
        connect.awaitStop();
        if (ended) test.check("Kafka Connect: every acknowledged record is copied once [INTEGRITY]", () -> {
            List<ConsumerRecord<String, String>> all = copied.all();
            for (int n = 0; n < all.size(); n++) Checks.expect(all.get(n).value().equals("" + n), "line " + n + " is " + all.get(n));
            Checks.expect(all.size() == lines, all.size() + " lines are there");
        });
    }
}
