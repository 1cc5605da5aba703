import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.PropertyKeyConst;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.Listener;
import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;

/**
 * Controls any version of nacos-client by the line protocol of tests/suites/sdk (see README.md there). Methods that only some
 * versions have are called by reflection. Fuzzy watches and locks are in {@code three/}, which needs 3.x to compile, and
 * the locks of 3.3 and the AI registry are in {@code ahead/}.
 * This class handles configs, {@link Naming} handles services.
 */
public final class Client {
    private static final Gson JSON = new GsonBuilder().serializeNulls().create();
    private static final Map<String, ConfigService> CLIENTS = new ConcurrentHashMap<>();
    private static final Map<String, Properties> PROPERTIES = new ConcurrentHashMap<>();
    /** Standard output of the protocol. Output of the SDK goes to stderr instead. */
    private static final PrintStream OUT = System.out;

    public static void main(String[] arguments) throws Exception {
        System.setOut(System.err);
        say(event("ready", "sdk", "nacos-client " + arguments[0]));
        ExecutorService workers = Executors.newCachedThreadPool();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            JsonObject command = JSON.fromJson(line, JsonObject.class);
            if (text(command, "op").equals("quit")) {
                break;
            }
            workers.execute(() -> answer(command));
        }
        // Some threads of the SDK are not daemons, and would keep the process running.
        Runtime.getRuntime().halt(0);
    }

    private static void answer(JsonObject command) {
        JsonObject answer = new JsonObject();
        answer.add("id", command.get("id"));
        try {
            Object value = run(command);
            answer.add("ok", JSON.toJsonTree(value));
        } catch (InvocationTargetException error) {
            answer.addProperty("error", String.valueOf(error.getCause()));
        } catch (Throwable error) {
            answer.addProperty("error", String.valueOf(error));
        }
        say(answer);
    }

    private static Object run(JsonObject command) throws Exception {
        String operation = text(command, "op");
        String name = text(command, "client");
        if (text(command, "domain").equals("ai")) {
            Properties server = operation.equals("connect") ? properties(command) : null;
            return Class.forName("Ai")
                    .getMethod("run", JsonObject.class, Properties.class)
                    .invoke(null, command, server);
        }
        if (operation.equals("connect")) {
            if (text(command, "domain").equals("naming")) {
                Naming.CLIENTS.put(name, NacosFactory.createNamingService(properties(command)));
            } else {
                PROPERTIES.put(name, properties(command));
                CLIENTS.put(name, NacosFactory.createConfigService(properties(command)));
            }
            return true;
        }
        if (Naming.CLIENTS.containsKey(name)) {
            return Naming.run(Naming.CLIENTS.get(name), command);
        }
        ConfigService client = CLIENTS.get(name);
        String dataId = text(command, "dataId");
        String group = text(command, "group");
        String content = text(command, "content");
        String type = text(command, "type");
        switch (operation) {
            case "get":
                return client.getConfig(dataId, group, command.get("timeoutMs").getAsLong());
            case "publish":
                return client.publishConfig(dataId, group, content, type);
            case "cas":
                return ConfigService.class
                        .getMethod("publishConfigCas", String.class, String.class, String.class, String.class)
                        .invoke(client, dataId, group, content, text(command, "md5"));
            case "remove":
                return client.removeConfig(dataId, group);
            case "listen":
                client.addListener(dataId, group, listener(text(command, "listener")));
                return true;
            case "fuzzy":
                Class.forName("Fuzzy")
                        .getMethod("watch", ConfigService.class, String.class, String.class, Consumer.class)
                        .invoke(null, client, dataId, group, told(text(command, "listener")));
                return true;
            case "lock":
            case "unlock":
                return Class.forName("Locks")
                        .getMethod("run", String.class, Properties.class, String.class, boolean.class)
                        .invoke(null, name, PROPERTIES.get(name), dataId, operation.equals("lock"));
            case "leave":
                Class.forName("Locks").getMethod("leave", String.class).invoke(null, name);
                return true;
            case "take":
                return Class.forName("ReentrantLocks")
                        .getMethod("take", String.class, Properties.class, String.class, long.class)
                        .invoke(null, name, PROPERTIES.get(name), dataId, command.get("waitMs").getAsLong());
            case "release":
                Class.forName("ReentrantLocks")
                        .getMethod("release", String.class, String.class)
                        .invoke(null, name, dataId);
                return true;
            case "close":
                client.shutDown();
                CLIENTS.remove(name);
                return true;
            default:
                throw new UnsupportedOperationException("unsupported: " + operation);
        }
    }

    private static Properties properties(JsonObject command) {
        // The certificates for TLS are given by system properties, see sdks.py.
        String scheme = command.has("ca") ? "https://" : "";
        StringBuilder servers = new StringBuilder();
        JsonArray listed = command.getAsJsonArray("servers");
        for (JsonElement server : listed) {
            servers.append(servers.length() == 0 ? "" : ",").append(scheme).append(server.getAsString());
        }
        Properties properties = new Properties();
        if (command.has("endpoint")) {
            String[] hostAndPort = text(command, "endpoint").split(":");
            properties.put(PropertyKeyConst.ENDPOINT, hostAndPort[0]);
            properties.put(PropertyKeyConst.ENDPOINT_PORT, hostAndPort[1]);
        } else {
            properties.put(PropertyKeyConst.SERVER_ADDR, servers.toString());
        }
        properties.put(PropertyKeyConst.NAMESPACE, text(command, "namespace"));
        if (command.has("username")) {
            properties.put(PropertyKeyConst.USERNAME, text(command, "username"));
            properties.put(PropertyKeyConst.PASSWORD, text(command, "password"));
        }
        // All 3,000 keys must be requested at once. By default the SDK sends only 5 requests per second.
        properties.put("clientWorkerThreadCount", "4");
        return properties;
    }

    private static Listener listener(String name) {
        return new Listener() {
            @Override
            public Executor getExecutor() {
                return null;
            }

            @Override
            public void receiveConfigInfo(String content) {
                say(event("change", "listener", name, "content", content));
            }
        };
    }

    private static Consumer<String[]> told(String name) {
        return event -> say(event("fuzzy", "listener", name, "dataId", event[0], "group", event[1],
                "namespace", event[2], "change", event[3], "sync", event[4]));
    }

    static JsonObject event(String kind, String... pairs) {
        JsonObject event = new JsonObject();
        event.addProperty("event", kind);
        for (int index = 0; index < pairs.length; index += 2) {
            event.addProperty(pairs[index], pairs[index + 1]);
        }
        return event;
    }

    static String text(JsonObject command, String field) {
        JsonElement value = command.get(field);
        return value == null || value.isJsonNull() ? "" : value.getAsString();
    }

    static void say(JsonObject line) {
        synchronized (OUT) {
            try {
                OUT.write(JSON.toJson(line).getBytes(StandardCharsets.UTF_8));
                OUT.write('\n');
                OUT.flush();
            } catch (java.io.IOException gone) {
                // This fails if the driver has already ended, which does not matter.
            }
        }
    }
}
