package app;

import com.alibaba.cloud.nacos.registry.NacosRegistration;
import com.alibaba.cloud.nacos.registry.NacosServiceRegistry;
import java.util.ArrayList;
import java.util.List;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/** Providers and consumers of the service {@code stock} with Spring Cloud Alibaba, each in its own context. */
public final class SpringHost extends Host {
    public static void main(String[] arguments) {
        new SpringHost().serve();
    }

    @Override
    Running provider(String servers, int port) {
        ConfigurableApplicationContext context = start(Provider.class, WebApplicationType.SERVLET, servers,
                "spring.application.name=stock",
                "server.address=127.0.0.1",
                "server.port=" + port,
                "spring.cloud.nacos.discovery.cluster-name=BJ");
        NacosServiceRegistry registry = context.getBean(NacosServiceRegistry.class);
        return new Running(() -> registry.deregister(context.getBean(NacosRegistration.class)), context::close, null);
    }

    @Override
    Running consumer(String servers) {
        ConfigurableApplicationContext context = start(Consumer.class, WebApplicationType.NONE, servers,
                "spring.application.name=checkout",
                "spring.cloud.nacos.discovery.register-enabled=false",
                // By default the load balancer uses a cached list of providers for up to 35 s.
                "spring.cloud.loadbalancer.cache.enabled=false");
        RestTemplate http = context.getBean(RestTemplate.class);
        return new Running(null, context::close, () -> http.getForObject("http://stock/port", String.class));
    }

    private static ConfigurableApplicationContext start(
            Class<?> application, WebApplicationType web, String servers, String... own) {
        List<String> properties = new ArrayList<>(List.of(own));
        properties.addAll(List.of(
                "spring.main.banner-mode=off",
                "spring.cloud.nacos.discovery.server-addr=" + servers,
                "spring.cloud.nacos.discovery.namespace=" + NAMESPACE,
                "spring.cloud.nacos.discovery.username=" + USER,
                "spring.cloud.nacos.discovery.password=" + PASSWORD,
                "spring.cloud.nacos.discovery.namingPushEmptyProtection=" + IGNORES_EMPTY_LISTS,
                "spring.cloud.nacos.discovery.ip=127.0.0.1",
                // The test itself waits between the deregistration and the end.
                "spring.cloud.nacos.discovery.graceful-shutdown-wait-time=0"));
        return new SpringApplicationBuilder(application).web(web).properties(properties.toArray(String[]::new)).run();
    }

    @EnableAutoConfiguration
    @RestController
    static class Provider {
        @Value("${server.port}")
        private String port;

        @GetMapping("/port")
        String port() {
            return port;
        }
    }

    @EnableAutoConfiguration
    static class Consumer {
        @Bean
        @LoadBalanced
        RestTemplate http() {
            SimpleClientHttpRequestFactory requests = new SimpleClientHttpRequestFactory();
            requests.setConnectTimeout(10_000);
            requests.setReadTimeout(10_000);
            return new RestTemplate(requests);
        }
    }
}
