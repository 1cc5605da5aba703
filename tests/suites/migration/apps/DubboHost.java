package app;

import java.util.HashMap;
import java.util.Map;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.model.FrameworkModel;

/**
 * Providers and consumers with Dubbo, each in its own framework model. A provider registers twice, as Dubbo does
 * by default: as the application {@code prices}, and by the name of its interface.
 */
public final class DubboHost extends Host {
    /** In the name of its service, Dubbo writes {@code ___} for the {@code $} of an inner interface. */
    public interface Prices {
        String port();
    }

    public static void main(String[] arguments) {
        new DubboHost().serve();
    }

    @Override
    Running provider(String servers, int port) {
        FrameworkModel framework = new FrameworkModel();
        ServiceConfig<Prices> service = new ServiceConfig<>();
        service.setInterface(Prices.class);
        service.setRef(() -> String.valueOf(port));
        DubboBootstrap dubbo = application(framework, "prices", servers);
        dubbo.protocol(new ProtocolConfig("dubbo", port)).service(service).start();
        return new Running(dubbo.getApplicationModel().getDeployer()::preDestroy, framework::destroy, null);
    }

    @Override
    Running consumer(String servers) {
        FrameworkModel framework = new FrameworkModel();
        ReferenceConfig<Prices> reference = new ReferenceConfig<>();
        reference.setInterface(Prices.class);
        reference.setTimeout(10_000);
        // A second try would hide a call that has failed.
        reference.setRetries(0);
        application(framework, "basket", servers).reference(reference).start();
        return new Running(null, framework::destroy, reference.get()::port);
    }

    private static DubboBootstrap application(FrameworkModel framework, String name, String servers) {
        ApplicationConfig application = new ApplicationConfig(name);
        application.setQosEnable(false);
        application.setEnableFileCache(false);
        RegistryConfig registry = new RegistryConfig("nacos://" + servers.replaceFirst(",", "?backup="));
        registry.setUsername(USER);
        registry.setPassword(PASSWORD);
        registry.setParameters(new HashMap<>(Map.of(
                "namespace", NAMESPACE,
                "namingPushEmptyProtection", IGNORES_EMPTY_LISTS,
                // By default Dubbo holds back changes of a service for up to 5 s.
                "delay-notification", "0")));
        return DubboBootstrap.newInstance(framework).application(application).registry(registry);
    }
}
