import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.storm.Config;
import org.apache.storm.LocalCluster;
import org.apache.storm.kafka.spout.KafkaSpout;
import org.apache.storm.kafka.spout.KafkaSpoutConfig;
import org.apache.storm.topology.TopologyBuilder;

/** Storm 2 with the spout of storm-kafka-client. Arguments: BOOTSTRAP TOPIC. */
public class KafkaSpoutTopology {
    public static void main(String[] args) throws Exception {
        String bootstrap = args[0], topic = args[1];
        KafkaSpoutConfig<String, String> spout = KafkaSpoutConfig.builder(bootstrap, topic)
            .setProp(ConsumerConfig.GROUP_ID_CONFIG, topic)
            .setOffsetCommitPeriodMs(1000)
            .build();

        TopologyBuilder topology = new TopologyBuilder();
        topology.setSpout("kafka", new KafkaSpout<>(spout), 2);
        topology.setBolt("documents", new DocumentBolt("value"), 2).shuffleGrouping("kafka");

        boolean complete;
        try (LocalCluster cluster = new LocalCluster()) {
            cluster.submitTopology("documents", new Config(), topology.createTopology());
            complete = DocumentBolt.report();
        }
        System.exit(complete ? 0 : 1);
    }
}
