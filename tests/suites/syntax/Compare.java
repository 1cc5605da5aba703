import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.toml.TomlMapper;
import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.DataOutputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.TreeMap;
import javax.xml.parsers.DocumentBuilder;
import javax.xml.parsers.DocumentBuilderFactory;
import org.xml.sax.InputSource;
import org.xml.sax.SAXParseException;
import org.xml.sax.helpers.DefaultHandler;
import org.yaml.snakeyaml.LoaderOptions;
import org.yaml.snakeyaml.Yaml;
import org.yaml.snakeyaml.constructor.SafeConstructor;

/**
 * Mutates inputs at random, and compares the server's syntax check with application parsers. Rejecting an input that a
 * parser accepts is a failure. Inputs that only the server accepts are counted by the parser's error.
 */
public final class Compare {
  private static final int BATCH = 500;
  /** In the order of the server's Format::ALL. */
  private static final String[] FORMATS = {"json", "yaml", "toml", "xml", "properties"};

  /** Timeout for checking a 1 MB input. */
  private static final long LARGE_MS_MAX = 50;

  interface Parser {
    void parse(String text) throws Exception;
  }

  public static void main(String[] args) throws Exception {
    Path seeds = Path.of(args[1]);
    int count = Integer.parseInt(args[2]);
    long seed = Long.parseLong(args[3]);
    Process server = new ProcessBuilder(args[0]).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    DataOutputStream texts = new DataOutputStream(new BufferedOutputStream(server.getOutputStream(), 1 << 20));
    BufferedReader answers = new BufferedReader(new InputStreamReader(server.getInputStream(), StandardCharsets.UTF_8));
    PrintStream errors = System.err;
    int wrong = 0;
    for (int format = 0; format < FORMATS.length; format++) {
      List<String> known = new ArrayList<>();
      try (var files = Files.newDirectoryStream(seeds, "*." + FORMATS[format])) {
        for (Path file : files) known.add(Files.readString(file));
      }
      known.sort(null);
      Parser parser = parser(format);
      // The XML parser of the JDK prints some of the errors that it also throws.
      System.setErr(FORMATS[format].equals("xml") ? new PrintStream(OutputStream.nullOutputStream()) : errors);
      Random random = new Random(seed + format);
      int both = 0;
      int neither = 0;
      int refused = 0;
      Map<String, Integer> taken = new TreeMap<>();
      Map<String, String> examples = new TreeMap<>();
      for (int done = 0; done < count / FORMATS.length; done += BATCH) {
        List<String> batch = new ArrayList<>();
        for (int at = 0; at < BATCH; at++) {
          String text = edited(known, format, random);
          batch.add(text);
          send(texts, format, text);
        }
        send(texts, format, "");
        texts.flush();
        for (String text : batch) {
          String error = answers.readLine();
          String theirs = refusal(parser, text);
          if (theirs == null && error.isEmpty()) both++;
          else if (theirs != null && !error.isEmpty()) neither++;
          else if (theirs != null) {
            taken.merge(theirs, 1, Integer::sum);
            examples.merge(theirs, text, (one, other) -> one.length() <= other.length() ? one : other);
          } else {
            refused++;
            if (refused <= 5) System.out.printf("REFUSED (%s): %s%n<<<%s>>>%n", FORMATS[format], error, text);
          }
        }
        answers.readLine();
      }
      System.out.printf("%s: %d read by both, %d refused by both, %d refused by the server only%n",
          FORMATS[format], both, neither, refused);
      taken.forEach((why, times) -> {
        String example = examples.get(why);
        if (example.length() > 60) example = example.substring(0, 60) + "...";
        System.out.printf("  %7d accepted by the server only: %s, such as %s%n", times, why, escaped(example));
      });
      wrong += refused;
      long ms = slowest(texts, answers, format, known);
      System.out.printf("  a megabyte takes at most %d ms%n", ms);
      if (ms > LARGE_MS_MAX) wrong++;
    }
    texts.close();
    int code = server.waitFor();
    System.exit(wrong == 0 && code == 0 ? 0 : 1);
  }

  /** The longest time that the server takes to check 1 MB of a repeated fragment. */
  private static long slowest(DataOutputStream texts, BufferedReader answers, int format, List<String> known) throws Exception {
    List<String> pieces = new ArrayList<>(List.of(PIECES));
    pieces.addAll(known);
    pieces.addAll(List.of("a: ", "- ", "{a: ", "[a, ", "<a>", "<a/>", "a = 1\n", "[a]\n", "a.", "&a a: *a\n", "{\"a\":", "[1,", "\\\n", "! ", "? a\n: b\n"));
    long most = 0;
    for (String piece : pieces) {
      String text = piece.repeat((1 << 20) / piece.length());
      long best = Long.MAX_VALUE;
      // Filters out noise from other processes.
      for (int times = 0; times < 10 && best > 20; times++) {
        long begin = System.nanoTime();
        send(texts, format, text);
        send(texts, format, "");
        texts.flush();
        answers.readLine();
        answers.readLine();
        best = Math.min(best, (System.nanoTime() - begin) / 1_000_000);
      }
      if (best > LARGE_MS_MAX) System.out.printf("SLOW: %d ms for %s%n", best, escaped(piece.length() > 60 ? piece.substring(0, 60) : piece));
      most = Math.max(most, best);
    }
    return most;
  }

  private static void send(DataOutputStream texts, int format, String text) throws Exception {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    texts.writeByte(format);
    texts.writeInt(bytes.length);
    texts.write(bytes);
  }

  private static String escaped(String text) {
    return text.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r").replace("\t", "\\t");
  }

  /** The error of the application's parser, or null if it accepts the input. */
  private static String refusal(Parser parser, String text) {
    try {
      parser.parse(text);
      return null;
    } catch (Exception | StackOverflowError error) {
      String message = error instanceof org.yaml.snakeyaml.error.MarkedYAMLException marked ? marked.getProblem() : error.getMessage();
      String first = String.valueOf(message).split("\n", 2)[0].replaceAll("(?<=not allowed: ).*", "_");
      // Strips input-specific details.
      String kind = first.replaceAll("'[^']*'|\"[^\"]*\"|\\([^)]*\\)|[0-9]+|(?<=tag ).*", "_").replaceAll("[^ -~]", "_");
      return error.getClass().getSimpleName() + ": " + (kind.length() > 60 ? kind.substring(0, 60) : kind);
    }
  }

  private static Parser parser(int format) throws Exception {
    switch (FORMATS[format]) {
      case "json":
        // With comments, as NacosJsonPropertySourceLoader of Spring Cloud Alibaba. It needs a value, too.
        ObjectMapper json = new ObjectMapper().enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);
        json.enable(com.fasterxml.jackson.core.JsonParser.Feature.ALLOW_COMMENTS);
        return text -> json.readValue(text, com.fasterxml.jackson.databind.JsonNode.class);
      case "toml":
        TomlMapper toml = new TomlMapper();
        return toml::readTree;
      case "yaml":
        // As org.springframework.boot.env.OriginTrackedYamlLoader sets them.
        LoaderOptions options = new LoaderOptions();
        options.setAllowDuplicateKeys(false);
        options.setMaxAliasesForCollections(Integer.MAX_VALUE);
        options.setAllowRecursiveKeys(true);
        return text -> new Yaml(new SafeConstructor(options)).loadAll(text).forEach(document -> {});
      case "properties":
        return text -> new Properties().load(new StringReader(text));
      default:
        DocumentBuilder xml = DocumentBuilderFactory.newInstance().newDocumentBuilder();
        // Nothing is fetched: a file that the text names counts as an empty one.
        xml.setEntityResolver((publicId, systemId) -> new InputSource(new StringReader("")));
        xml.setErrorHandler(new DefaultHandler() {
          @Override
          public void fatalError(SAXParseException error) throws SAXParseException {
            throw error;
          }
        });
        return text -> xml.parse(new InputSource(new StringReader(text)));
    }
  }

  private static final String[] PIECES = {
    "\n", "\n", " ", "  ", "\t", ":", ": ", "- ", "-", "#", " #", "\"", "'", "[", "]", "{", "}", ",", "&a ", "*a", "!", "!!str ", "|", ">", "|-\n",
    "? ", "%", "@", "`", "\\", "\\u00", "\\u0041", "\\x", "=", "<", ">", "/>", "</", "<a>", "</a>", "&amp;", "&#65;", "&x;", "<!--", "-->", "<![CDATA[",
    "]]>", "<?", "?>", "!", "0", "1", "01", "1.", ".5", "1e5", "-", "+", "true", "null", "\r\n", "\r", "---\n", "...\n", "<<: ", "a", "b", "é", "中", "\u0085",
    "\u2028", "\u00a0", "_", "$", "~", "\"\"\"", "'''", "[[", "]]", "[a]\n", "a = 1\n", "a: 1\n", "1979-05-27", "07:32:00", "inf", "0x1f", "\f", "\u0001",
  };

  private static String edited(List<String> known, int format, Random random) {
    StringBuilder text = new StringBuilder(known.get(random.nextInt(known.size())));
    // Most inputs are short, so that mutations interact. In the other formats, a few lines would not be a valid document.
    boolean isOfLines = FORMATS[format].equals("yaml") || FORMATS[format].equals("properties") || FORMATS[format].equals("toml");
    if (isOfLines && random.nextInt(4) > 0 && text.length() > 40) {
      int begin = text.lastIndexOf("\n", random.nextInt(text.length())) + 1;
      int end = Math.min(text.length(), begin + 10 + random.nextInt(150));
      text = new StringBuilder(text.substring(begin, end));
    }
    for (int edits = 1 + random.nextInt(3); edits > 0; edits--) {
      int at = random.nextInt(text.length() + 1);
      int end = Math.min(text.length(), at + 1 + random.nextInt(1 + random.nextInt(12)));
      switch (random.nextInt(6)) {
        case 0 -> text.delete(at, end);
        case 1 -> text.insert(random.nextInt(text.length() + 1), text.substring(at, end));
        case 2 -> text.replace(at, end, PIECES[random.nextInt(PIECES.length)]);
        default -> text.insert(at, PIECES[random.nextInt(PIECES.length)]);
      }
    }
    // An unpaired surrogate is not a valid character.
    String whole = new String(text.toString().getBytes(StandardCharsets.UTF_8), StandardCharsets.UTF_8);
    return whole.isBlank() ? "x" : whole;
  }
}
