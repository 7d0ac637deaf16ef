package org.apache.kafka.common.test;

import jackdaw.glue.Ports;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.server.ServerSocketFactory;

/** Replaces Kafka's class, which keeps its ports bound. Jackdaw binds them itself. */
public class PreboundSocketFactoryManager implements AutoCloseable {
  private final Map<Integer, Ports> nodes = new HashMap<>();

  public synchronized ServerSocketFactory getOrCreateSocketFactory(int node) {
    return nodes.computeIfAbsent(node, id -> new Ports());
  }

  public int getOrCreatePortForListener(int node, String listener) {
    return ((Ports) getOrCreateSocketFactory(node)).of(listener);
  }

  @Override
  public void close() {}
}
