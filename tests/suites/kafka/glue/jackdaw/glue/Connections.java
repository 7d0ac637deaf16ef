package jackdaw.glue;

import java.net.InetAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import kafka.network.ConnectionQuotas;
import kafka.network.SocketServer;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.quota.ClientQuotaFilterComponent;
import org.apache.kafka.common.requests.DescribeClientQuotasRequest;
import org.apache.kafka.common.requests.DescribeClientQuotasResponse;
import scala.Option;

/** A node's listeners, connections and connection quotas. */
public final class Connections extends View {
  Connections(Node node) {
    super(node);
  }

  public SocketServer socketServer() {
    return stub(SocketServer.class)
        .on("boundPort", a -> node.port(((ListenerName) a[0]).value()))
        .on("config", a -> node.shared.brokerConfig())
        // All connections come from the loopback address.
        .on("connectionCount", a -> (int) Gauges.scrape(node, "jackdaw_connections"))
        .on(
            "connectionQuotas",
            a ->
                stub(ConnectionQuotas.class)
                    .on("connectionRateForIp", b -> connectionRate((InetAddress) b[0]))
                    .on("maxConnectionsPerIpForIp", b -> maxConnections((InetAddress) b[0]))
                    .on("maxConnectionsPerIpOverrideForIp", b -> override((InetAddress) b[0]))
                    .build())
        .build();
  }

  /** The node's settings, with its dynamic ones. */
  private KafkaConfig currentConfig() {
    Map<String, Object> settings = new HashMap<>(node.shared.brokerConfig().originals());
    settings.putAll(node.replicas.dynamicConfigs());
    return new KafkaConfig(settings, false);
  }

  private Object maxConnections(InetAddress address) {
    return override(address).getOrElse(() -> currentConfig().maxConnectionsPerIp());
  }

  private Option<Object> override(InetAddress address) {
    return Option.apply(currentConfig().maxConnectionsPerIpOverrides().get(address.getHostName()));
  }

  private int connectionRate(InetAddress address) {
    var filter = ClientQuotaFilter.contains(List.of(ClientQuotaFilterComponent.ofEntityType("ip")));
    DescribeClientQuotasResponse response =
        call(new DescribeClientQuotasRequest.Builder(filter), 1);
    Map<String, Integer> rates = new HashMap<>();
    for (var entry : response.data().entries())
      rates.put(entry.entity().get(0).entityName(), (int) entry.values().get(0).value());
    return rates.getOrDefault(
        address.getHostAddress(), rates.getOrDefault(null, Integer.MAX_VALUE));
  }
}
