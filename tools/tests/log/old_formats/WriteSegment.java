import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.apache.kafka.common.record.CompressionType;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.MemoryRecordsBuilder;
import org.apache.kafka.common.record.TimestampType;

/**
 * Writes segment.bin with the builder that Kafka's broker uses for its logs: each magic with each codec, and gaps in the offsets.
 * Run it in this directory: java -cp "$(benches/peers/kafka install 2.8.2)/*" WriteSegment.java
 */
public class WriteSegment {
    public static void main(String[] arguments) throws Exception {
        ByteBuffer segment = ByteBuffer.allocate(1 << 16);
        long base = 0;
        for (byte magic = 0; magic <= 2; magic++) {
            for (int codec = 0; codec <= 3; codec++, base += 4) {
                MemoryRecordsBuilder builder = MemoryRecords.builder(
                    ByteBuffer.allocate(1024), magic, CompressionType.forId(codec), TimestampType.CREATE_TIME, base);
                for (long offset : new long[] {base, base + 3}) {
                    builder.appendWithOffset(offset, 1000 + offset, "key".getBytes(), Long.toString(offset).getBytes());
                }
                MemoryRecords records = builder.build();
                if (magic == 2) {
                    records.batches().forEach(batch -> batch.setPartitionLeaderEpoch(3));
                }
                segment.put(records.buffer());
            }
        }
        Files.write(Path.of("segment.bin"), Arrays.copyOf(segment.array(), segment.position()));
    }
}
