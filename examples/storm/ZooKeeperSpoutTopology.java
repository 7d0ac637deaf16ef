import org.apache.storm.Config;
import org.apache.storm.LocalCluster;
import org.apache.storm.kafka.*;
import org.apache.storm.topology.TopologyBuilder;

/** Storm 1 with the spout of storm-kafka, which reads the partitions' leaders from ZooKeeper. Arguments: ZOOKEEPER TOPIC. */
@SuppressWarnings("deprecation") // storm-kafka-client replaces this spout
public class ZooKeeperSpoutTopology {
    public static void main(String[] args) throws Exception {
        String zookeeper = args[0], topic = args[1];
        SpoutConfig spout = new SpoutConfig(new ZkHosts(zookeeper), topic, "/storm-offsets", "documents");
        spout.scheme = new MessageMetadataSchemeAsMultiScheme(new StringMessageAndMetadataScheme());

        TopologyBuilder topology = new TopologyBuilder();
        topology.setSpout("kafka", new KafkaSpout(spout), 2);
        topology.setBolt("documents", new DocumentBolt("str"), 2).shuffleGrouping("kafka");

        LocalCluster cluster = new LocalCluster();
        cluster.submitTopology("documents", new Config(), topology.createTopology());
        boolean complete = DocumentBolt.report();
        cluster.shutdown();
        System.exit(complete ? 0 : 1);
    }
}
