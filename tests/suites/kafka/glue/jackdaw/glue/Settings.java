package jackdaw.glue;

import jackdaw.runner.Lane;
import jackdaw.runner.NotApplicable;
import java.io.File;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.utils.Utils;

/** Turns a test's KafkaConfig into Jackdaw's properties file. README.md lists what changes. */
final class Settings {
  static final String LISTENER = "GLUE";
  static final String USER = "glue";
  private static final String OMITTED_PLUGINS =
      "principal\\.builder\\.class|client\\.quota\\.callback\\.class|.*\\.policy\\.class\\.name"
          + "|.*(?<!oauthbearer\\.)sasl\\.server\\.callback\\.handler\\.class";

  private record Address(String host, int port) {}

  final Map<String, String> given = new TreeMap<>();
  final List<String> controllerListeners;
  final Map<String, String> protocols = new LinkedHashMap<>();

  /** The listeners that a PrincipalProxy stands in front of, with their users. */
  final Map<String, String> proxied = new LinkedHashMap<>();

  final boolean hasAuthorizer;
  private final Map<String, Address> listeners;
  private final Lane lane;
  private final Ports ports;
  private boolean emulatesPrincipals;

  Settings(Lane lane, Map<String, Object> originals, Ports ports) {
    this.lane = lane;
    this.ports = ports;
    originals.forEach((key, value) -> {
      if (value != null) given.put(key, text(value));
    });
    controllerListeners =
        list(given.getOrDefault("controller.listener.names", "").toUpperCase(Locale.ROOT));
    hasAuthorizer = !given.getOrDefault("authorizer.class.name", "").isEmpty();
    listeners = addresses(given.getOrDefault("listeners", "PLAINTEXT://localhost:0"));
    listeners.forEach((name, address) -> {
      if (address.port != 0) ports.fix(name, address.port);
    });
    String standard = "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL";
    for (String pair :
        list(
            given
                .getOrDefault("listener.security.protocol.map", standard)
                .toUpperCase(Locale.ROOT))) {
      protocols.put(pair.split(":")[0], pair.split(":")[1]);
    }
    controllerListeners.forEach(name -> protocols.putIfAbsent(name, "PLAINTEXT"));
    planProxies();
  }

  private void planProxies() {
    String builderClass = given.get("principal.builder.class");
    if (builderClass == null
        || !hasAuthorizer
        || !listeners.keySet().stream().allMatch(name -> "PLAINTEXT".equals(protocols.get(name))))
      return;
    try {
      KafkaPrincipalBuilder builder = Utils.newInstance(builderClass, KafkaPrincipalBuilder.class);
      for (String name : listeners.keySet()) {
        if (controllerListeners.contains(name)) continue;
        proxied.put(
            name,
            builder
                .build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), name))
                .getName());
      }
      emulatesPrincipals = true;
    } catch (ClassNotFoundException | RuntimeException e) {
      proxied.clear();
    }
  }

  int metricsPort() {
    return ports.of("GLUE-METRICS");
  }

  boolean has(String listener) {
    return listeners.containsKey(listener.toUpperCase(Locale.ROOT));
  }

  List<File> directories() {
    List<String> all =
        new ArrayList<>(list(given.getOrDefault("log.dirs", given.getOrDefault("log.dir", ""))));
    all.addAll(list(given.getOrDefault("metadata.log.dir", "")));
    return all.stream().distinct().map(File::new).toList();
  }

  Properties properties(
      boolean isBroker, boolean isController, Map<Integer, InetSocketAddress> voters) {
    noteUnsupported();
    Map<String, String> all = new TreeMap<>(given);
    if (isBroker) all.put("metrics.listener", "127.0.0.1:" + metricsPort());
    // The tests expect Kafka's defaults where Jackdaw's are safer.
    all.putIfAbsent("log.retention.arrival.time.enable", "false");
    all.putIfAbsent("offsets.retention.unread.enable", "false");
    all.putIfAbsent("group.share.redelivery.backoff.ms", "0");
    // A broker's own value would override the controller's for the topics that it creates.
    if (isController) all.putIfAbsent("default.replication.factor", "1");
    // The test has turned off Kafka's storage of share state, and so has not sized its topic.
    if ("".equals(given.get("group.share.persister.class.name"))) {
      for (String setting : List.of("replication.factor", "min.isr", "num.partitions"))
        all.putIfAbsent("share.coordinator.state.topic." + setting, "1");
    }
    // These plugins would fail startup. Without them, the tests that do not depend on them still
    // run.
    all.entrySet().removeIf(e -> e.getKey().matches(OMITTED_PLUGINS) && isTestClass(e.getValue()));
    // The size rule would fail startup. Without the setting, the rest of the test still runs.
    if (Long.parseLong(all.getOrDefault("replica.fetch.max.bytes", "2147483647"))
        < Long.parseLong(all.getOrDefault("message.max.bytes", "1048576"))) {
      lane.minor =
          new AssertionError(
              "the size rule rejects replica.fetch.max.bytes="
                  + all.remove("replica.fetch.max.bytes"));
    }
    Map<String, String> protocols = new LinkedHashMap<>(this.protocols);
    Map<String, Address> announced =
        given.containsKey("advertised.listeners")
            ? addresses(given.get("advertised.listeners"))
            : listeners;
    List<String> bound = new ArrayList<>();
    List<String> advertised = new ArrayList<>();
    for (String name : listeners.keySet()) {
      boolean ofController = controllerListeners.contains(name);
      if (ofController ? !isController : !isBroker) continue;
      bound.add(
          name + "://127.0.0.1:" + ports.of(proxied.containsKey(name) ? name + "-BEHIND" : name));
      Address address = ofController ? listeners.get(name) : announced.get(name);
      if (address != null) {
        advertised.add(
            name
                + "://"
                + (address.host.isEmpty() ? "localhost" : address.host)
                + ":"
                + (address.port == 0 ? ports.of(name) : address.port));
      }
    }
    if (isBroker) {
      bound.add(LISTENER + "://127.0.0.1:" + ports.of(LISTENER));
      advertised.add(LISTENER + "://127.0.0.1:" + ports.of(LISTENER));
      protocols.put(LISTENER, "PLAINTEXT");
      if (hasAuthorizer) requirePlain(all, protocols, LISTENER, USER);
      proxied.forEach((name, user) -> requirePlain(all, protocols, name, user));
      if (!proxied.isEmpty()) {
        all.remove("security.inter.broker.protocol");
        all.put("inter.broker.listener.name", LISTENER);
        all.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
      }
    } else {
      all.remove("inter.broker.listener.name");
    }
    if (hasAuthorizer)
      all.merge(
          "super.users", "User:" + USER, (old, glue) -> old.isEmpty() ? glue : old + ";" + glue);
    if (emulatesPrincipals) {
      all.remove("principal.builder.class");
      // Only the controller listener is left without authentication.
      all.put("super.users", all.get("super.users") + ";User:ANONYMOUS");
    }
    all.put(
        "process.roles",
        isBroker && isController ? "broker,controller" : isBroker ? "broker" : "controller");
    all.put("listeners", String.join(",", bound));
    all.put("advertised.listeners", String.join(",", advertised));
    all.put(
        "listener.security.protocol.map",
        protocols.entrySet().stream()
            .map(e -> e.getKey() + ":" + e.getValue())
            .collect(Collectors.joining(",")));
    if (!voters.isEmpty()) {
      all.put(
          "controller.quorum.voters",
          voters.entrySet().stream()
              .map(e -> e.getKey() + "@localhost:" + e.getValue().getPort())
              .collect(Collectors.joining(",")));
    }
    if (!all.containsKey("log.dirs") && !all.containsKey("log.dir"))
      all.put("log.dirs", all.get("metadata.log.dir"));
    all.computeIfPresent(
        "log.dirs",
        (key, dirs) ->
            list(dirs).stream()
                .map(dir -> new File(dir).getAbsolutePath())
                .collect(Collectors.joining(",")));
    Properties properties = new Properties();
    properties.putAll(all);
    return properties;
  }

  private static void requirePlain(
      Map<String, String> all, Map<String, String> protocols, String listener, String user) {
    String prefix = "listener.name." + listener.toLowerCase(Locale.ROOT);
    protocols.put(listener, "SASL_PLAINTEXT");
    all.put(prefix + ".sasl.enabled.mechanisms", "PLAIN");
    // Wire does not re-authenticate.
    all.put(prefix + ".plain.connections.max.reauth.ms", "0");
    all.put(
        prefix + ".plain.sasl.jaas.config",
        ("org.apache.kafka.common.security.plain.PlainLoginModule required"
                + " username=\"%1$s\" password=\"%2$s\" user_%1$s=\"%2$s\";")
            .formatted(user, Wire.PASSWORD));
  }

  private void noteUnsupported() {
    if ("true".equals(given.get("remote.log.storage.system.enable")))
      throw new NotApplicable(lane, "needs a Java plugin for tiered storage");
    given.forEach((key, value) -> {
      if (emulatesPrincipals && key.equals("principal.builder.class")) return;
      if (list(value).stream().anyMatch(Settings::isTestClass))
        lane.unsupported = "needs a Java plugin: " + key;
    });
  }

  private static boolean isTestClass(String name) {
    if (!name.matches("(kafka|org)\\.[\\w.$]+")) return false;
    Object source = Settings.class.getClassLoader().getResource(name.replace('.', '/') + ".class");
    return source != null && source.toString().matches(".*-test(-fixtures)?\\.jar.*");
  }

  private static Map<String, Address> addresses(String value) {
    Map<String, Address> addresses = new LinkedHashMap<>();
    for (String item : list(value)) {
      int start = item.indexOf("://");
      int colon = item.lastIndexOf(':');
      addresses.put(
          item.substring(0, start).toUpperCase(Locale.ROOT),
          new Address(
              item.substring(start + 3, colon), Integer.parseInt(item.substring(colon + 1))));
    }
    return addresses;
  }

  private static List<String> list(String value) {
    return Arrays.stream(value.split(","))
        .map(String::trim)
        .filter(item -> !item.isEmpty())
        .toList();
  }

  private static String text(Object value) {
    if (value instanceof Password password) return password.value();
    if (value instanceof Class<?> type) return type.getName();
    if (value instanceof Collection<?> items)
      return items.stream().map(Settings::text).collect(Collectors.joining(","));
    return value.toString();
  }
}
