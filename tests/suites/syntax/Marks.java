import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.toml.TomlMapper;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.env.PropertiesPropertySourceLoader;
import org.springframework.boot.env.YamlPropertySourceLoader;
import org.springframework.core.io.ByteArrayResource;

/**
 * Promotes pairs of configs with respelled, repeated, moved, renumbered and one-sided keys and items. Afterwards, the
 * binder of Spring Boot must give each marked property the value that the target had, or the config must be held back.
 */
public final class Marks {
  private static final List<String> MARKS = List.of("app.db", "app.routes[*].uri", "app.rules[*].count");
  private static final List<String> TYPES = List.of("yaml", "properties", "json", "toml");
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  /** What an application binds. */
  public record App(String release, Db db, List<Route> routes, List<Rule> rules) {
    /** The marked values by what they belong to. */
    Map<String, String> marked() {
      Map<String, String> values = new TreeMap<>();
      values.put("db.jdbc-url", db.jdbcUrl);
      values.put("db.user-name", db.userName);
      values.put("db.schema", db.schema);
      values.put("db.debug", db.debug);
      routes.forEach(route -> values.merge("route " + route.id, String.valueOf(route.uri), String::concat));
      rules.forEach(rule -> values.merge("rule " + rule.resource, String.valueOf(rule.count), String::concat));
      values.values().removeIf(value -> value == null || value.equals("null"));
      return values;
    }
  }

  public record Db(String jdbcUrl, String userName, String schema, String debug) {}

  public record Route(String id, String uri) {}

  public record Rule(int id, String resource, String count) {}

  /** The changes that may hold a config back. */
  private enum Hazard { RESPELLED, REPEATED_IN_SOURCE, REPEATED_IN_TARGET, RENUMBERED, SOURCE_KEY, SOURCE_ITEM, TARGET_ITEM }

  private record Pair(String name, String type, List<Hazard> hazards, String source, String target) {
    /** A repeated key has no single value that could be kept. */
    boolean canBeKept() {
      return !hazards.contains(Hazard.REPEATED_IN_SOURCE) && !hazards.contains(Hazard.REPEATED_IN_TARGET);
    }
  }

  /** The content of one namespace. Each marked value names its environment and its owner. */
  private static final class Environment {
    final String name;
    final Map<String, Object> db = new LinkedHashMap<>();
    final List<Map<String, Object>> routes = new ArrayList<>();
    final List<Map<String, Object>> rules = new ArrayList<>();

    Environment(String name) {
      this.name = name;
      List.of("jdbcUrl", "user-name", "schema").forEach(this::addKey);
      List.of("pay", "shop").forEach(this::addRoute);
      for (String resource : List.of("sms", "order")) {
        rules.add(new TreeMap<>(Map.of("id", rules.size() + 1, "resource", resource, "count", name + "-" + resource)));
      }
    }

    void addKey(String key) {
      db.put(key, name + "-" + key);
    }

    void addRoute(String id) {
      routes.add(new TreeMap<>(Map.of("id", id, "uri", name + "-" + id)));
    }

    /** Prints the keys and items in a random order. */
    String print(String type, Random random) throws Exception {
      Map<String, Map<String, Object>> tables = new LinkedHashMap<>();
      tables.put("db", shuffled(db, random));
      Map<String, List<Map<String, Object>>> lists = new LinkedHashMap<>();
      for (var list : List.of(Map.entry("routes", routes), Map.entry("rules", rules))) {
        Collections.shuffle(list.getValue(), random);
        lists.put(list.getKey(), list.getValue().stream().map(item -> shuffled(item, random)).toList());
      }

      var text = new StringBuilder();
      switch (type) {
        case "json" -> {
          Map<String, Object> app = new LinkedHashMap<>(Map.of("release", name));
          app.putAll(tables);
          app.putAll(lists);
          text.append(JSON.writerWithDefaultPrettyPrinter().writeValueAsString(Map.of("app", app)));
        }
        case "yaml" -> {
          String indent = random.nextBoolean() ? "  " : "    ";
          text.append("app:\n  release: " + name + "\n");
          tables.forEach((key, table) -> text.append("  " + key + ":\n" + lines(table, "    %s: %s")));
          lists.forEach((key, list) -> {
            text.append("  " + key + ":\n");
            list.forEach(item -> text.append(indent + "- " + lines(item, indent + "  %s: %s").stripLeading()));
          });
        }
        case "toml" -> {
          text.append("[app]\nrelease = '" + name + "'\n");
          tables.forEach((key, table) -> text.append("[app." + key + "]\n" + lines(table, "%s = '%s'")));
          lists.forEach((key, list) -> list.forEach(item -> text.append("[[app." + key + "]]\n" + lines(item, "%s = '%s'"))));
        }
        default -> {
          text.append("app.release=" + name + "\n");
          tables.forEach((key, table) -> text.append(lines(table, "app." + key + ".%s=%s")));
          lists.forEach((key, list) -> {
            for (int at = 0; at < list.size(); at++) text.append(lines(list.get(at), "app." + key + "[" + at + "].%s=%s"));
          });
        }
      }
      return text.toString();
    }
  }

  private final String binary;
  private final String url;
  private final Map<String, Integer> counts = new TreeMap<>();
  private boolean isWrong;

  private Marks(String binary, String url) {
    this.binary = binary;
    this.url = url;
  }

  public static void main(String[] args) throws Exception {
    Map<String, String> options = new HashMap<>(Map.of("--seed", "1", "--pairs", "800"));
    for (int at = 0; at + 1 < args.length; at += 2) options.put(args[at], args[at + 1]);
    if (args.length % 2 != 0 || options.size() != 3 || !options.containsKey("--server")) {
      throw new IllegalArgumentException("usage: marks --server BINARY [--seed NUMBER] [--pairs COUNT]");
    }
    System.out.println("seed " + options.get("--seed"));
    var random = new Random(Long.parseLong(options.get("--seed")));
    List<Pair> pairs = new ArrayList<>();
    for (int number = 0; number < Integer.parseInt(options.get("--pairs")); number++) pairs.add(generate(number, random));

    String binary = options.get("--server");
    Process server = new ProcessBuilder(binary, "dev", "--free-ports", "--json").redirectError(ProcessBuilder.Redirect.INHERIT).start();
    Marks suite;
    try {
      String address = JSON.readTree(server.inputReader().readLine()).get("serverAddr").asText();
      suite = new Marks(binary, "http://" + address);
      suite.run(pairs);
    } finally {
      server.destroy();
    }
    suite.counts.forEach((what, count) -> System.out.printf("%6d %s%n", count, what));
    System.exit(suite.isWrong || pairs.isEmpty() ? 1 : 0);
  }

  private static Pair generate(int number, Random random) throws Exception {
    var source = new Environment("test");
    var target = new Environment("prod");
    if (random.nextBoolean()) source.db.remove("schema");
    if (random.nextBoolean()) source.routes.get(0).put("order", 1);
    if (random.nextBoolean()) source.routes.add(new TreeMap<>(Map.of("id", "static")));

    List<Hazard> hazards = Stream.of(Hazard.values()).filter(hazard -> random.nextInt(7) == 0).toList();
    for (Hazard hazard : hazards) {
      switch (hazard) {
        case RESPELLED -> {
          source.db.remove("jdbcUrl");
          source.addKey(List.of("jdbc-url", "jdbc_url", "JdbcURL").get(random.nextInt(3)));
        }
        case REPEATED_IN_SOURCE -> source.addKey("userName");
        case REPEATED_IN_TARGET -> target.addKey("user_name");
        case RENUMBERED -> source.rules.forEach(rule -> rule.put("id", 3 - (int) rule.get("id")));
        case SOURCE_KEY -> source.addKey("debug");
        case SOURCE_ITEM -> source.addRoute("mock");
        case TARGET_ITEM -> target.addRoute("admin");
      }
    }
    String type = TYPES.get(number % TYPES.size());
    return new Pair(number + "." + type, type, hazards, source.print(type, random), target.print(type, random));
  }

  private void run(List<Pair> pairs) throws Exception {
    for (String namespace : List.of("test", "prod")) command(0, "namespace", "add", namespace);
    for (String mark : MARKS) command(0, "namespace", "keys", "prod", "--add", mark);
    for (Pair pair : pairs) {
      publish("test", pair, pair.source);
      publish("prod", pair, pair.target);
    }

    command(1, "config", "promote", "test", "prod", "--yes");
    for (Pair pair : pairs) judge("unconfirmed", pair, pair.hazards.isEmpty());
    if (isWrong) return;

    command(1, "config", "promote", "test", "prod", "--yes", "--keep-key", "*");
    for (Pair pair : pairs) judge("kept", pair, pair.canBeKept());
  }

  private void judge(String round, Pair pair, boolean mustBePromoted) throws Exception {
    String result = send(HttpRequest.newBuilder(URI.create(url + "/nacos/v1/cs/configs?" + query("prod", pair))));
    String verdict;
    if (result.equals(pair.target)) {
      verdict = mustBePromoted ? "WRONG: held back without need" : "held back";
    } else {
      App app = bind(pair.type, result);
      boolean isKept = app.marked().equals(bind(pair.type, pair.target).marked());
      verdict = !isKept ? "WRONG: a marked value differs" : app.release.equals("test") ? "promoted" : "WRONG: not promoted";
    }

    boolean isFirst = counts.merge(round + ", " + pair.type + ": " + verdict, 1, Integer::sum) == 1;
    isWrong |= verdict.startsWith("WRONG");
    if (verdict.startsWith("WRONG") && isFirst) {
      System.out.printf("%s %s: %s%n-- source%n%s%n-- target%n%s%n-- result%n%s%n", pair.name, pair.hazards, verdict, pair.source, pair.target, result);
    }
  }

  /** Spring Boot has no loaders for JSON and TOML, so Jackson converts them to the JSON that its YAML loader reads. */
  private static App bind(String type, String text) throws Exception {
    if (type.equals("json") || type.equals("toml")) text = (type.equals("json") ? JSON : new TomlMapper()).readTree(text).toString();
    var loader = type.equals("properties") ? new PropertiesPropertySourceLoader() : new YamlPropertySourceLoader();
    var documents = loader.load(type, new ByteArrayResource(text.getBytes(StandardCharsets.UTF_8)));
    return new Binder(ConfigurationPropertySources.from(documents)).bind("app", App.class).get();
  }

  private void command(int exitCodeMax, String... arguments) throws Exception {
    List<String> line = new ArrayList<>(List.of(binary));
    line.addAll(List.of(arguments));
    line.addAll(List.of("--url", url));
    Process process = new ProcessBuilder(line).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    if (process.waitFor() > exitCodeMax) throw new IllegalStateException(line + ": " + output);
  }

  private void publish(String namespace, Pair pair, String content) throws Exception {
    String form = query(namespace, pair) + "&type=" + pair.type + "&content=" + URLEncoder.encode(content, StandardCharsets.UTF_8);
    send(HttpRequest.newBuilder(URI.create(url + "/nacos/v1/cs/configs"))
        .header("content-type", "application/x-www-form-urlencoded")
        .POST(HttpRequest.BodyPublishers.ofString(form)));
  }

  private static String query(String namespace, Pair pair) {
    return "tenant=" + namespace + "&group=g&dataId=" + pair.name;
  }

  private static String send(HttpRequest.Builder request) throws Exception {
    var response = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
    if (response.statusCode() != 200) throw new IllegalStateException(response.uri() + ": " + response.body());
    return response.body();
  }

  private static Map<String, Object> shuffled(Map<String, Object> fields, Random random) {
    List<String> keys = new ArrayList<>(fields.keySet());
    Collections.shuffle(keys, random);
    Map<String, Object> result = new LinkedHashMap<>();
    keys.forEach(key -> result.put(key, fields.get(key)));
    return result;
  }

  private static String lines(Map<String, Object> fields, String format) {
    return fields.entrySet().stream().map(field -> format.formatted(field.getKey(), field.getValue()) + "\n").collect(Collectors.joining());
  }
}
