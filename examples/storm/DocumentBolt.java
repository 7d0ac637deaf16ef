import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.storm.topology.BasicOutputCollector;
import org.apache.storm.topology.OutputFieldsDeclarer;
import org.apache.storm.topology.base.BaseBasicBolt;
import org.apache.storm.tuple.Tuple;

/** Parses each document and records its word count. Static fields can hold the result, because local mode runs in one JVM. */
public class DocumentBolt extends BaseBasicBolt {
    private static final CountDownLatch missing = new CountDownLatch(10_000);
    private static final Map<Integer, Integer> wordsById = new ConcurrentHashMap<>();
    private static final Set<Integer> partitions = ConcurrentHashMap.newKeySet();

    private final String documentField;

    /** The two spouts use different names for the field that holds the record's value. */
    DocumentBolt(String documentField) {
        this.documentField = documentField;
    }

    @Override
    public void execute(Tuple tuple, BasicOutputCollector collector) {
        JsonObject document = JsonParser.parseString(tuple.getStringByField(documentField)).getAsJsonObject();
        partitions.add(tuple.getIntegerByField("partition"));
        // Storm delivers at least once, so a document may arrive again.
        if (wordsById.put(document.get("id").getAsInt(), document.get("words").getAsInt()) == null) missing.countDown();
    }

    @Override
    public void declareOutputFields(OutputFieldsDeclarer declarer) {}

    /** Waits for all documents and prints the result. Returns false if some are missing after five minutes. */
    static boolean report() throws InterruptedException {
        boolean complete = missing.await(5, TimeUnit.MINUTES);
        int words = wordsById.values().stream().mapToInt(Integer::intValue).sum();
        System.out.println("read " + wordsById.size() + " documents with " + words + " words from " + partitions.size() + " partitions");
        return complete;
    }
}
