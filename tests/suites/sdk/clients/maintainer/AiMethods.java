import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.maintainer.client.ai.AiMaintainerService;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;

/** Every method for agent specs and pipelines. This server must answer that it does not have them. */
final class AiMethods {
    static void run(Report report, AiMaintainerService ai) {
        refused(report, "agentSpec", ai.agentSpec());
        refused(report, "pipeline", ai.pipeline());
    }

    private static void refused(Report report, String area, Object service) {
        Method[] methods = service.getClass().getInterfaces()[0].getMethods();
        Arrays.sort(methods, Comparator.comparing(Method::getName).thenComparing(Method::getParameterCount));
        for (String name : Arrays.stream(methods).map(Method::getName).distinct().toList()) {
            List<Method> overloads = Arrays.stream(methods).filter(method -> method.getName().equals(name)).toList();
            report.method(area + "." + name, () -> {
                for (Method method : overloads) {
                    Report.refused(501, "this AI registry API is not supported", () -> call(method, service));
                }
            });
        }
    }

    private static void call(Method method, Object service) throws Exception {
        Object[] arguments = Arrays.stream(method.getParameterTypes()).map(AiMethods::some).toArray();
        try {
            method.invoke(service, arguments);
        } catch (InvocationTargetException error) {
            if (error.getCause() instanceof NacosException refusal) {
                throw refusal;
            }
            throw error;
        }
    }

    /** Returns any valid value of a type. */
    private static Object some(Class<?> type) {
        if (type == String.class) {
            return "some";
        }
        if (type == int.class) {
            return 1;
        }
        if (type == boolean.class || type == Boolean.class) {
            return true;
        }
        if (type == byte[].class) {
            return new byte[] {1};
        }
        if (type == Map.class) {
            return Map.of();
        }
        try {
            return type.getConstructor().newInstance();
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }
}
