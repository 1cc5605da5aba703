package app;

import java.time.Duration;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.reactive.function.client.WebClient;

/** A provider that greets, or Spring Cloud Gateway with the discovery locator. A call goes through the gateway's port. */
@SpringBootApplication
@RestController
public class Application {
    @Value("${provider.name}")
    private String name;

    public static void main(String[] arguments) throws Exception {
        LineProtocol protocol = new LineProtocol();
        ConfigurableApplicationContext context = SpringApplication.run(Application.class, arguments);
        WebClient gateway = WebClient.create("http://127.0.0.1:" + context.getEnvironment().getProperty("local.server.port"));
        protocol.serve("spring-cloud-gateway 4.3.0", command -> gateway.get()
                .uri("/{service}/greet", command.get("service").asText())
                .retrieve()
                .bodyToMono(String.class)
                .block(Duration.ofSeconds(5)));
        context.close();
        Runtime.getRuntime().halt(0);
    }

    @GetMapping("/greet")
    String greet() {
        return "hello from " + name;
    }
}
