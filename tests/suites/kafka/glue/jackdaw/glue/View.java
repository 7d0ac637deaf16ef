package jackdaw.glue;

import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;

/**
 * The broker internals that the helpers of Kafka's tests read. Each value comes from a request to
 * the node, or from its disk.
 */
abstract class View {
  final Node node;

  View(Node node) {
    this.node = node;
  }

  <T> Stub<T> stub(Class<T> type) {
    return new Stub<>(node.lane, type);
  }

  <R extends AbstractResponse> R call(AbstractRequest.Builder<?> request, int version) {
    return node.reachableBroker().call(request.build((short) version));
  }
}
