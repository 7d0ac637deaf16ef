package jackdaw.glue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;

/**
 * Kafka's ACL tests give each plaintext listener a principal with a Java plugin, which Jackdaw
 * cannot load. This proxy takes the listener's place, authenticates each connection as that
 * principal, and then copies bytes.
 */
final class PrincipalProxy {
  private final ServerSocket server;

  PrincipalProxy(int port, int nodePort, String user) throws IOException {
    server = new ServerSocket(port, 200, InetAddress.getLoopbackAddress());
    spawn(() -> {
      try {
        while (true) {
          Socket client = server.accept();
          spawn(() -> serve(client, nodePort, user));
        }
      } catch (IOException closed) {
        // The node has stopped.
      }
    });
  }

  @SuppressWarnings("try") // closing the connection early ends the copy in the other direction
  private static void serve(Socket client, int nodePort, String user) {
    try (client;
        Wire node = new Wire(nodePort, user)) {
      client.setTcpNoDelay(true);
      node.socket.setSoTimeout(0);
      spawn(() -> {
        try {
          client.getInputStream().transferTo(node.socket.getOutputStream());
          node.socket.shutdownOutput();
        } catch (IOException closed) {
          node.close();
        }
      });
      node.socket.getInputStream().transferTo(client.getOutputStream());
    } catch (IOException closed) {
      // Either side may close.
    }
  }

  private static void spawn(Runnable task) {
    Thread thread = new Thread(task, "principal-proxy");
    thread.setDaemon(true);
    thread.start();
  }

  void close() {
    try {
      server.close();
    } catch (IOException ignored) {
      // Nothing is left to do with it.
    }
  }
}
