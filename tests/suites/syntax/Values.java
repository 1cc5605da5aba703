import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.toml.TomlMapper;
import java.io.StringReader;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import javax.xml.parsers.DocumentBuilderFactory;
import org.xml.sax.InputSource;
import org.xml.sax.helpers.DefaultHandler;
import org.yaml.snakeyaml.Yaml;

/** Judges the cases of console/tests/syntaxCases.ts by what the parsers of applications read. */
public final class Values {
  private static final ObjectMapper JSON =
      new ObjectMapper().enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS);
  private static final String WRONG = "WRONG";

  public static void main(String[] args) throws Exception {
    Map<String, Integer> counts = new TreeMap<>();
    for (var cases = JSON.readerFor(JsonNode.class).<JsonNode>readValues(System.in); cases.hasNext(); ) {
      JsonNode one = cases.next();
      String verdict = one.has("value") ? judgeSecret(one) : judgeRewrite(one);
      if (verdict.equals(WRONG)) System.out.println(one);
      counts.merge(one.get("kind").asText() + ": " + verdict, 1, Integer::sum);
    }
    counts.forEach((what, count) -> System.out.printf("%6d %s%n", count, what));
    var required = List.of("format: exact", "promotion: exact", "escaped: exact", "raw: exact");
    boolean isWrong = counts.keySet().stream().anyMatch(what -> what.endsWith(WRONG));
    System.exit(isWrong || !counts.keySet().containsAll(required) ? 1 : 0);
  }

  private static String judgeSecret(JsonNode one) {
    var read = read(one, "result");
    boolean isExact = read != null && String.valueOf(read.get("0.k")).equals(one.get("value").asText());
    if (!one.get("isWarned").asBoolean()) return isExact ? "exact" : WRONG;
    if (one.get("kind").asText().equals("escaped")) return WRONG;
    return isExact ? "exact, with a warning" : "changed, with a warning";
  }

  private static String judgeRewrite(JsonNode one) {
    Map<String, Object> source = read(one, "source");
    Map<String, Object> target = read(one, "target");
    if (source == null || target == null) return "invalid input";
    if (one.get("result").isNull()) return "declined";
    Predicate<String> isMarked = key -> false;
    for (JsonNode mark : one.get("marks")) {
      String pattern = Pattern.quote(mark.asText()).replace("[*]", "\\E\\[\\d+\\]\\Q").replace("*", "\\E.*\\Q");
      isMarked = isMarked.or(Pattern.compile("^\\d+\\.?" + pattern + "($|[.\\[])").asPredicate());
    }
    Map<String, Object> result = read(one, "result");
    if (result == null || !select(result, isMarked).equals(select(target, isMarked))) return WRONG;
    var others = new ArrayList<>(select(result, isMarked.negate()).entrySet());
    return others.equals(new ArrayList<>(select(source, isMarked.negate()).entrySet())) ? "exact" : WRONG;
  }

  private static Map<String, Object> select(Map<String, Object> all, Predicate<String> isSelected) {
    Map<String, Object> selected = new LinkedHashMap<>(all);
    selected.keySet().removeIf(isSelected.negate());
    return selected;
  }

  /** The values by document number and key; null if the parser rejects the text. */
  private static Map<String, Object> read(JsonNode one, String field) {
    Map<String, Object> values = new LinkedHashMap<>();
    try {
      int number = 0;
      for (Object document : parse(one.get("type").asText(), one.get(field).asText())) {
        if (document != null) flatten(String.valueOf(number), document, values);
        number++;
      }
      return values;
    } catch (Exception rejected) {
      return null;
    }
  }

  private static Iterable<Object> parse(String type, String text) throws Exception {
    switch (type) {
      case "yaml":
        return new Yaml().loadAll(text);
      case "properties":
        Properties properties = new Properties();
        properties.load(new StringReader(text));
        return List.of(new TreeMap<>(properties));
      case "xml":
        var parser = DocumentBuilderFactory.newInstance().newDocumentBuilder();
        parser.setErrorHandler(new DefaultHandler());
        var root = parser.parse(new InputSource(new StringReader(text))).getDocumentElement();
        return List.of(Map.of("k", root.hasAttribute("k") ? root.getAttribute("k") : root.getTextContent()));
      default:
        return List.of((type.equals("toml") ? new TomlMapper() : JSON).readValue(text, Object.class));
    }
  }

  private static void flatten(String key, Object value, Map<String, Object> into) {
    if (value instanceof Map<?, ?> map && (!map.isEmpty() || key.matches("\\d+"))) {
      map.forEach((name, inner) -> flatten(key + "." + name, inner, into));
    } else if (value instanceof List<?> list && !list.isEmpty()) {
      for (int at = 0; at < list.size(); at++) flatten(key + "[" + at + "]", list.get(at), into);
    } else {
      into.put(key, value instanceof byte[] bytes ? java.nio.ByteBuffer.wrap(bytes) : value);
    }
  }
}
