import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** A registry must agree with Apache Avro on which schemas parse, on their text, and on which ones are compatible. */
public class Verdicts {
    static final ObjectMapper JSON = new ObjectMapper();
    static final int READERS_PER_WRITER = 5;

    enum Verdict { COMPATIBLE, INCOMPATIBLE, INVALID }

    public static void main(String[] args) throws IOException {
        String url = args[0];
        int wanted = Integer.parseInt(args[2]), pairs = 0;
        Map<Verdict, Integer> counts = new EnumMap<>(Verdict.class);
        for (long seed = Long.parseLong(args[1]); pairs < wanted; seed++) {
            String written = generate(seed, 0), versions = "/subjects/verdicts-" + seed + "/versions";
            Schema writer = parse(written, false);
            if (writer == null) continue;
            JsonNode validated = request(url + "/subjects/defaults-" + seed + "/versions", written);
            require(validated.has("id") == (parse(writer.toString(), true) != null), "seed " + seed + ": " + validated + " for " + written);
            send("PUT", url + "/config/verdicts-" + seed, Map.of("validateNewSchemas", false));
            JsonNode registered = request(url + versions, written);
            require(registered.has("id"), "seed " + seed + ": " + registered + " for " + written);
            String stored = request(url + versions + "/1", null).path("schema").asText();
            require(stored.equals(writer.toString()), "seed " + seed + ": stored " + stored + ", but Java prints " + writer);
            for (int variant = 1; variant <= READERS_PER_WRITER; variant++) {
                String reader = generate(seed, variant);
                if (reader.equals(written)) continue;
                Verdict expected = verdict(parse(reader, false), writer);
                JsonNode response = request(url + "/compatibility" + versions + "/1?verbose=true", reader);
                require(verdict(response) == expected,
                    "seed " + seed + ": " + response + ", not " + expected + ", for reader " + reader + " and writer " + written);
                counts.merge(expected, 1, Integer::sum);
                pairs++;
            }
        }
        for (Verdict it : Verdict.values()) {
            require(counts.getOrDefault(it, 0) > pairs / (it == Verdict.INVALID ? 50 : 5), "too few are " + it + ": " + counts);
        }
        System.out.println("ok avro-verdicts the stored texts and " + pairs + " verdicts equal Java's: " + counts);
    }

    static void require(boolean condition, String failure) {
        if (condition) return;
        System.out.println("FAIL avro-verdicts " + failure);
        System.exit(1);
    }

    /** Null for an invalid schema. */
    static Schema parse(String text, boolean validatesDefaults) {
        try {
            return new Schema.Parser().setValidateDefaults(validatesDefaults).parse(text);
        } catch (RuntimeException invalid) {
            return null;
        }
    }

    static Verdict verdict(Schema reader, Schema writer) {
        if (reader == null) return Verdict.INVALID;
        // Consumers parse the stored text, which drops a repeated definition even if that has other aliases.
        Schema stored = parse(reader.toString(), false);
        try {
            return Verdict.valueOf(SchemaCompatibility.checkReaderWriterCompatibility(stored, writer).getType().name());
        } catch (AvroRuntimeException ambiguousAlias) {
            return Verdict.INCOMPATIBLE;
        }
    }

    static Verdict verdict(JsonNode response) {
        if (!response.has("is_compatible")) return null;
        if (response.path("messages").path(0).asText().startsWith("Invalid schema")) return Verdict.INVALID;
        return response.get("is_compatible").asBoolean() ? Verdict.COMPATIBLE : Verdict.INCOMPATIBLE;
    }

    /** A POST of the schema, or a GET without one. */
    static JsonNode request(String url, String schema) throws IOException {
        return schema == null ? send("GET", url, null) : send("POST", url, Map.of("schema", schema));
    }

    static JsonNode send(String method, String url, Map<String, Object> members) throws IOException {
        HttpURLConnection http = (HttpURLConnection) URI.create(url).toURL().openConnection();
        http.setReadTimeout(60_000);
        http.setRequestMethod(method);
        if (members != null) {
            http.setDoOutput(true);
            http.setRequestProperty("Content-Type", "application/vnd.schemaregistry.v1+json");
            JSON.writeValue(http.getOutputStream(), members);
        }
        try (InputStream body = http.getResponseCode() < 400 ? http.getInputStream() : http.getErrorStream()) {
            return JSON.readTree(body.readAllBytes());
        }
    }

    /** Variant 0 is the seed's own schema. In the others, a few decisions differ. */
    static String generate(long seed, int variant) throws IOException {
        Random noise = variant == 0 ? null : new Random(new Random(seed).nextLong() + 7919L * variant);
        return JSON.writeValueAsString(new Generator(new Random(seed), noise, new ArrayList<>(), 0).child().type(true));
    }

    /** Each type and field has its own random numbers, so that a changed decision does not shift those of its siblings. */
    record Generator(Random random, Random noise, List<String> names, int depth) {
        Generator child() {
            return new Generator(new Random(random.nextLong()), noise, names, depth + 1);
        }

        int below(int limit) {
            int own = random.nextInt(limit);
            return noise != null && noise.nextInt(20) == 0 ? noise.nextInt(limit) : own;
        }

        Object pick(Object... options) {
            return options[below(options.length)];
        }

        void sometimes(Map<String, Object> object, int oneIn, String key, Object value) {
            if (below(oneIn) == 0) object.put(key, value);
        }

        List<Object> several(Supplier<Object> item) {
            return Stream.generate(item).limit(1 + below(3)).distinct().toList();
        }

        Object type(boolean mayBeUnion) {
            return switch (depth == 1 ? 8 + below(6) : below(depth > 5 ? 7 : 14)) {
                case 0, 1 -> pick("int", "long", "float", "double");
                case 2 -> pick("null", "boolean", "string", "bytes");
                case 3 -> object("type", pick("int", "long"), "logicalType", pick("date", "time-micros"));
                case 4 -> names.isEmpty() ? "null" : pick(names.toArray());
                case 5 -> named("fixed");
                case 6 -> named("enum");
                case 7 -> object("type", "map", "values", child().type(true));
                case 8 -> object("type", "array", "items", child().type(true));
                case 9, 10 -> mayBeUnion ? several(() -> child().type(false)) : "null";
                default -> named("record");
            };
        }

        Object named(String keyword) {
            String stem = "N" + random.nextInt(12), name = pick("a.", "a.", "b.c.", "") + stem + pick("", "", "x");
            names.add(name);
            Map<String, Object> type = object("type", keyword, "name", name);
            sometimes(type, 4, "namespace", pick("a", "b.c"));
            sometimes(type, 2, "aliases", List.of(stem, pick("a.", "b.c.") + stem + "x"));
            sometimes(type, 5, "doc", "\u00e9 \"quoted\"\n\u001f");
            sometimes(type, 5, "custom", pick(1.5e10, 0.25, true, List.of(1, "x")));
            switch (keyword) {
                case "fixed" -> type.put("size", below(3));
                case "enum" -> {
                    sometimes(type, 2, "default", "A");
                    type.put("symbols", pick(List.of("A"), List.of("B", "A"), List.of("A", "B", "C"), List.of("C")));
                }
                default -> {
                    List<Object> fields = new ArrayList<>();
                    for (int count = below(5); fields.size() < count; ) fields.add(child().field(fields.size()));
                    type.put("fields", fields);
                }
            }
            return type;
        }

        Object field(int index) {
            boolean renamed = below(3) == 0;
            Map<String, Object> field = object("name", (renamed ? "g" : "f") + index, "type", child().type(true));
            sometimes(field, 3, "aliases", List.of((renamed ? "f" : "g") + index));
            sometimes(field, 2, "default", pick(null, null, 1, 1e-5, "2", List.of()));
            sometimes(field, 6, "order", pick("ascending", "descending", "IGNORE"));
            return field;
        }

        static Map<String, Object> object(String key, Object value, String otherKey, Object otherValue) {
            return new TreeMap<>(Map.of(key, value, otherKey, otherValue));
        }
    }
}
