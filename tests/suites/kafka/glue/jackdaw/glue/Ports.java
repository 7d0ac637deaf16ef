package jackdaw.glue;

import jackdaw.runner.Lane;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.channels.ServerSocketChannel;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.server.ServerSocketFactory;

/**
 * The ports of one node, by listener. It is a socket factory only so that Kafka's test kit hands it
 * to the node.
 */
public final class Ports implements ServerSocketFactory {
  private static final int FIRST = Integer.getInteger("runner.first.port");
  private static final int COUNT = 1000;
  private static final Set<Integer> TAKEN = ConcurrentHashMap.newKeySet();
  private static int next;

  private final Lane lane = Lane.current();
  private final Map<String, Integer> byListener = new ConcurrentHashMap<>();

  public int of(String listener) {
    return byListener.computeIfAbsent(listener.toUpperCase(Locale.ROOT), name -> take(lane));
  }

  void fix(String listener, int port) {
    byListener.put(listener.toUpperCase(Locale.ROOT), port);
  }

  private static synchronized int take(Lane lane) {
    for (int i = 0; i < COUNT; i++) {
      int port = FIRST + next++ % COUNT;
      if (TAKEN.contains(port)) continue;
      try (ServerSocket probe = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
        TAKEN.add(probe.getLocalPort());
        lane.cleanups.add(() -> TAKEN.remove(port));
        return port;
      } catch (IOException inUse) {
        // Try the next one.
      }
    }
    throw new IllegalStateException("no free port");
  }

  @Override
  public ServerSocketChannel openServerSocket(
      String listener, InetSocketAddress address, int backlog, int buffer) {
    throw new UnsupportedOperationException();
  }
}
