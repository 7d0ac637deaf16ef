package jackdaw.glue;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslAuthenticateResponse;
import org.apache.kafka.common.requests.SaslHandshakeRequest;

/** A blocking connection to a node. */
final class Wire implements AutoCloseable {
  static final String PASSWORD = "glue-secret";

  final Socket socket;

  /** Authenticates with SASL/PLAIN unless the user is null. */
  Wire(int port, String user) throws IOException {
    socket = new Socket(InetAddress.getLoopbackAddress(), port);
    try {
      socket.setTcpNoDelay(true);
      socket.setSoTimeout(30_000);
      if (user == null) return;
      call(
          new SaslHandshakeRequest.Builder(new SaslHandshakeRequestData().setMechanism("PLAIN"))
              .build((short) 1));
      byte[] token = ("\0" + user + "\0" + PASSWORD).getBytes(StandardCharsets.UTF_8);
      SaslAuthenticateResponse response =
          call(
              new SaslAuthenticateRequest.Builder(
                      new SaslAuthenticateRequestData().setAuthBytes(token))
                  .build((short) 1));
      if (response.data().errorCode() != 0)
        throw new IOException(user + ": " + response.errorMessage());
    } catch (IOException e) {
      close();
      throw e;
    }
  }

  @SuppressWarnings("unchecked")
  <R extends AbstractResponse> R call(AbstractRequest request) throws IOException {
    RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "glue", 0);
    ByteBuffer body = request.serializeWithHeader(header);
    socket
        .getOutputStream()
        .write(
            ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body).array());
    DataInputStream in = new DataInputStream(socket.getInputStream());
    byte[] response = new byte[in.readInt()];
    in.readFully(response);
    return (R) AbstractResponse.parseResponse(ByteBuffer.wrap(response), header);
  }

  @Override
  public void close() {
    try {
      socket.close();
    } catch (IOException ignored) {
      // Nothing is left to do with it.
    }
  }
}
