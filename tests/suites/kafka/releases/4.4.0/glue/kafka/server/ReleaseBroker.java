package kafka.server;

import jackdaw.glue.Node;
import jackdaw.glue.Stub;
import jackdaw.runner.NotApplicable;
import java.util.Optional;
import org.apache.kafka.server.quota.QuotaFactory;
import org.apache.kafka.storage.internals.log.LogManager;

/** The methods of BrokerServer whose types differ between Kafka's releases. */
public abstract class ReleaseBroker implements KafkaBroker {
  abstract Node node();

  public static LogManager logManagerOf(Node node) {
    return new Stub<>(node.lane, LogManager.class)
        .on("getLog", a -> Optional.ofNullable(node.replicas.getLog(a)))
        .on("liveLogDirs", a -> node.replicas.logDirs())
        .build();
  }

  public LogManager logManager() {
    return logManagerOf(node());
  }

  public QuotaFactory.QuotaManagers quotaManagers() {
    throw new NotApplicable(node().lane, "needs BrokerServer.quotaManagers");
  }
}
