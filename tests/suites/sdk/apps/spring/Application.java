package app;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/**
 * A typical Spring Cloud Alibaba application: a provider that greets with a word from a config, or a consumer that
 * calls it by the name of its service. All other settings are on the command line (driver/apps.py). The consumer
 * supports {@code call} of the line protocol. In the role {@code database}, a call queries the data source instead.
 */
@SpringBootApplication
public class Application {
    public static void main(String[] arguments) throws Exception {
        LineProtocol protocol = new LineProtocol();
        boolean provides = arguments[0].equals("provider");
        ConfigurableApplicationContext context = new SpringApplicationBuilder(Application.class)
                .web(provides ? WebApplicationType.SERVLET : WebApplicationType.NONE)
                .run(arguments);
        protocol.serve("spring-cloud-alibaba 2025.0.0.0", command -> {
            if (arguments[0].equals("database")) {
                return currentUser(context.getBean(DataSource.class));
            }
            String url = "http://" + command.get("service").asText() + "/greet";
            return context.getBean(RestTemplate.class).getForObject(url, String.class);
        });
        context.close(); // Deregisters, like an application that ends regularly.
        Runtime.getRuntime().halt(0);
    }

    private static String currentUser(DataSource database) throws SQLException {
        try (Connection connection = database.getConnection();
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery("SELECT current_user")) {
            rows.next();
            return rows.getString(1);
        }
    }

    @Bean
    @LoadBalanced
    RestTemplate http() {
        SimpleClientHttpRequestFactory requests = new SimpleClientHttpRequestFactory();
        requests.setConnectTimeout(1000);
        requests.setReadTimeout(3000);
        return new RestTemplate(requests);
    }

    @RestController
    @RefreshScope
    static class Greeter {
        @Value("${greeting:nothing}")
        private String greeting;

        @Value("${provider.name:nobody}")
        private String name;

        @GetMapping("/greet")
        String greet() {
            return greeting + " from " + name;
        }
    }
}
