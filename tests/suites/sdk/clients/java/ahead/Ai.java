import com.alibaba.nacos.api.ai.AiFactory;
import com.alibaba.nacos.api.ai.AiService;
import com.alibaba.nacos.api.ai.listener.AbstractNacosAgentCardListener;
import com.alibaba.nacos.api.ai.listener.AbstractNacosMcpServerListener;
import com.alibaba.nacos.api.ai.listener.AbstractNacosPromptListener;
import com.alibaba.nacos.api.ai.listener.NacosAgentCardEvent;
import com.alibaba.nacos.api.ai.listener.NacosMcpServerEvent;
import com.alibaba.nacos.api.ai.listener.NacosPromptEvent;
import com.alibaba.nacos.api.ai.model.a2a.AgentCard;
import com.alibaba.nacos.api.ai.model.mcp.McpServerBasicInfo;
import com.alibaba.nacos.api.ai.model.mcp.McpToolSpecification;
import com.google.gson.Gson;
import com.google.gson.JsonObject;
import java.util.Base64;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;

/** The AI registry: MCP servers, agents, prompts and skills, with the interface of nacos-client 3.3. */
public final class Ai {
    private static final Gson JSON = new Gson();
    private static final Map<String, AiService> CLIENTS = new ConcurrentHashMap<>();

    public static Object run(JsonObject command, Properties properties) throws Exception {
        String client = Client.text(command, "client");
        String operation = Client.text(command, "op");
        if (operation.equals("connect")) {
            if (command.has("transport")) {
                properties.put("nacosAiTransportMode", Client.text(command, "transport"));
            }
            CLIENTS.put(client, AiFactory.createAiService(properties));
            return true;
        }
        AiService registry = CLIENTS.get(client);
        String name = Client.text(command, "name");
        String version = command.has("version") ? Client.text(command, "version") : null;
        switch (operation) {
            case "release":
                return registry.releaseMcpServer(
                        JSON.fromJson(command.get("server"), McpServerBasicInfo.class),
                        JSON.fromJson(command.get("tools"), McpToolSpecification.class));
            case "server":
                return registry.getMcpServer(name, version);
            case "serve":
                registry.registerMcpServerEndpoint(
                        name, Client.text(command, "address"), command.get("port").getAsInt(), version);
                return true;
            case "release-card":
                AgentCard card = JSON.fromJson(command.get("card"), AgentCard.class);
                if (command.has("latest")) {
                    registry.releaseAgentCard(card, Client.text(command, "type"), command.get("latest").getAsBoolean());
                } else {
                    registry.releaseAgentCard(card, Client.text(command, "type"));
                }
                return true;
            case "card":
                return registry.getAgentCard(name, version);
            case "serve-agent":
                registry.registerAgentEndpoint(
                        name, version, Client.text(command, "address"), command.get("port").getAsInt());
                return true;
            case "prompt":
                String label = Client.text(command, "label");
                return label.isEmpty() ? registry.getPrompt(name) : registry.getPromptByLabel(name, label);
            case "skill":
                return Base64.getEncoder().encodeToString(registry.downloadSkillZip(name));
            case "subscribe":
                return subscribe(registry, Client.text(command, "kind"), name, Client.text(command, "listener"));
            case "close":
                CLIENTS.remove(client).shutdown();
                return true;
            default:
                throw new UnsupportedOperationException("unsupported: " + operation);
        }
    }

    private static Object subscribe(AiService registry, String kind, String name, String listener) throws Exception {
        switch (kind) {
            case "server":
                return registry.subscribeMcpServer(name, new AbstractNacosMcpServerListener() {
                    @Override
                    public void onEvent(NacosMcpServerEvent event) {
                        tell(listener, event.getMcpServerDetailInfo());
                    }
                });
            case "card":
                return registry.subscribeAgentCard(name, new AbstractNacosAgentCardListener() {
                    @Override
                    public void onEvent(NacosAgentCardEvent event) {
                        tell(listener, event.getAgentCard());
                    }
                });
            default:
                return registry.subscribePrompt(name, null, null, new AbstractNacosPromptListener() {
                    @Override
                    public void onEvent(NacosPromptEvent event) {
                        tell(listener, event.getPrompt());
                    }
                });
        }
    }

    private static void tell(String listener, Object value) {
        JsonObject event = Client.event("ai", "listener", listener);
        event.add("value", JSON.toJsonTree(value));
        Client.say(event);
    }
}
