package app;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Scanner;

/** The line protocol of an application: {@code call} and {@code quit}. Create it before a library prints anything. */
final class LineProtocol {
    interface Call {
        Object run(JsonNode command) throws Exception;
    }

    private final ObjectMapper json = new ObjectMapper();
    private final PrintStream out = System.out;

    LineProtocol() {
        System.setOut(System.err);
    }

    /** Reports that the application is ready, and answers calls until {@code quit}. */
    void serve(String name, Call call) throws IOException {
        send(Map.of("event", "ready", "sdk", name));
        Scanner in = new Scanner(System.in, StandardCharsets.UTF_8);
        while (in.hasNextLine()) {
            JsonNode command = json.readTree(in.nextLine());
            if (command.get("op").asText().equals("quit")) {
                return;
            }
            try {
                send(Map.of("id", command.get("id"), "ok", call.run(command)));
            } catch (Exception error) {
                send(Map.of("id", command.get("id"), "error", String.valueOf(error)));
            }
        }
    }

    private void send(Map<String, Object> line) throws IOException {
        out.println(json.writeValueAsString(line));
        out.flush();
    }
}
