package app;

import com.alibaba.csp.sentinel.SphO;
import com.alibaba.csp.sentinel.datasource.nacos.NacosDataSource;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleManager;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.UncheckedIOException;
import java.util.List;

/** Sentinel with flow rules in a config. A call returns how many of 20 simultaneous requests pass. */
public class Application {
    public static void main(String[] arguments) throws Exception {
        LineProtocol protocol = new LineProtocol();
        var rules = new NacosDataSource<>(arguments[2], "DEFAULT_GROUP", arguments[1], Application::parse);
        FlowRuleManager.register2Property(rules.getProperty());
        protocol.serve("sentinel 1.8.9", command -> {
            Thread.sleep(1100); // The rule counts the last second.
            int passed = 0;
            for (int request = 0; request < 20; request++) {
                if (SphO.entry("greet")) {
                    passed++;
                    SphO.exit();
                }
            }
            return passed;
        });
        Runtime.getRuntime().halt(0);
    }

    private static List<FlowRule> parse(String content) {
        try {
            return List.of(new ObjectMapper().readValue(content, FlowRule[].class));
        } catch (JsonProcessingException error) {
            throw new UncheckedIOException(error);
        }
    }
}
