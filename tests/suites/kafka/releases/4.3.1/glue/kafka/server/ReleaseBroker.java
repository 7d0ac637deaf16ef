package kafka.server;

import jackdaw.glue.Node;
import jackdaw.glue.Stub;
import jackdaw.runner.NotApplicable;
import kafka.log.LogManager;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** The methods of BrokerServer whose types differ between Kafka's releases. */
public abstract class ReleaseBroker implements KafkaBroker {
  abstract Node node();

  public static LogManager logManagerOf(Node node) {
    return new Stub<>(node.lane, LogManager.class)
        .on("getLog", a -> Option.apply(node.replicas.getLog(a)))
        .on("getLog$default$2", a -> false)
        .on("liveLogDirs", a -> CollectionConverters.asScala(node.replicas.logDirs()).toList())
        .build();
  }

  public LogManager logManager() {
    return logManagerOf(node());
  }

  public QuotaFactory.QuotaManagers quotaManagers() {
    throw new NotApplicable(node().lane, "needs BrokerServer.quotaManagers");
  }
}
