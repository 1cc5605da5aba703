import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.PropertyKeyConst;
import com.alibaba.nacos.maintainer.client.ai.AiMaintainerFactory;
import com.alibaba.nacos.maintainer.client.config.ConfigMaintainerFactory;
import com.alibaba.nacos.maintainer.client.config.ConfigMaintainerService;
import com.alibaba.nacos.maintainer.client.core.CoreMaintainerService;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerFactory;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerService;
import com.google.gson.Gson;
import com.google.gson.JsonObject;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Properties;

/**
 * Controls nacos-maintainer-client by the line protocol of tests/suites/sdk (see README.md there). The only operation, {@code
 * methods}, calls every method of one part of its interface, and answers with a line for each.
 */
public final class Maintainer {
    private static final Gson JSON = new Gson();
    /** Standard output of the protocol. Output of the SDK goes to stderr instead. */
    private static final PrintStream OUT = System.out;

    public static void main(String[] arguments) throws Exception {
        System.setOut(System.err);
        say(Map.of("event", "ready", "sdk", "nacos-maintainer-client " + arguments[0]));
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            JsonObject command = JSON.fromJson(line, JsonObject.class);
            if (command.get("op").getAsString().equals("quit")) {
                break;
            }
            answer(command);
        }
        // Some threads of the SDK are not daemons, and would keep the process running.
        Runtime.getRuntime().halt(0);
    }

    private static void answer(JsonObject command) {
        long id = command.get("id").getAsLong();
        try {
            say(Map.of("id", id, "ok", methods(command)));
        } catch (Throwable error) {
            error.printStackTrace();
            say(Map.of("id", id, "error", String.valueOf(error)));
        }
    }

    /** Writes go to the first node, reads to the last one. The application is connected to the first. */
    private static List<Map<String, String>> methods(JsonObject command) throws Exception {
        List<String> servers = command.getAsJsonArray("servers").asList().stream().map(one -> one.getAsString()).toList();
        Properties first = at(servers.get(0), command);
        Properties last = at(servers.get(servers.size() - 1), command);
        Report report = new Report(command.get("patience").getAsDouble());
        switch (command.get("area").getAsString()) {
            case "config" -> new ConfigMethods(report, config(report, first), config(report, last),
                    NacosFactory.createConfigService(first)).run();
            case "naming" -> new NamingMethods(report, naming(report, first), naming(report, last),
                    NacosFactory.createNamingService(first)).run();
            case "core" -> new CoreMethods(report, core(report, first), core(report, last),
                    NacosFactory.createNamingService(first), servers).run();
            case "ai" -> AiMethods.run(report, AiMaintainerFactory.createAiMaintainerService(first));
            default -> throw new IllegalArgumentException("no such area");
        }
        return report.lines;
    }

    private static ConfigMaintainerService config(Report report, Properties where) throws Exception {
        return report.noted(ConfigMaintainerService.class, ConfigMaintainerFactory.createConfigMaintainerService(where));
    }

    private static NamingMaintainerService naming(Report report, Properties where) throws Exception {
        return report.noted(NamingMaintainerService.class, NamingMaintainerFactory.createNamingMaintainerService(where));
    }

    private static CoreMaintainerService core(Report report, Properties where) throws Exception {
        return report.noted(CoreMaintainerService.class, ConfigMaintainerFactory.createConfigMaintainerService(where));
    }

    private static Properties at(String server, JsonObject command) {
        Properties properties = new Properties();
        properties.put(PropertyKeyConst.SERVER_ADDR, server);
        if (command.has("username")) {
            properties.put(PropertyKeyConst.USERNAME, command.get("username").getAsString());
            properties.put(PropertyKeyConst.PASSWORD, command.get("password").getAsString());
        }
        return properties;
    }

    private static synchronized void say(Object message) {
        byte[] line = (JSON.toJson(message) + "\n").getBytes(StandardCharsets.UTF_8);
        OUT.write(line, 0, line.length);
        OUT.flush();
    }
}
