package app;

import io.seata.server.ServerApplication;
import io.seata.tm.TMClient;
import io.seata.tm.api.GlobalTransaction;
import io.seata.tm.api.GlobalTransactionContext;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;

/** The Seata server, or a client for which a call is a global transaction. Both use Nacos as registry and for configs. */
public class Application {
    public static void main(String[] arguments) throws Exception {
        LineProtocol protocol = new LineProtocol();
        String service = arguments[1];
        String servers = arguments[2];
        if (arguments[0].equals("provider")) {
            startServer(service, servers);
        } else {
            startClient(service, servers);
        }
        protocol.serve("seata 2.0.0", command -> {
            GlobalTransaction transaction = GlobalTransactionContext.createNew();
            transaction.begin(5000);
            transaction.commit();
            return transaction.getLocalStatus().name();
        });
        Runtime.getRuntime().halt(0);
    }

    private static void startServer(String service, String servers) throws Exception {
        int port;
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            port = free.getLocalPort();
        }
        Files.writeString(Path.of("application.properties"), """
                server.address=127.0.0.1
                server.port=0
                logging.file.path=log
                console.user.username=seata
                console.user.password=seata
                seata.security.secretKey=SeataSecretKeyOfThisTestAloneSeataSecretKeyOfThisTestAlone00
                seata.security.tokenValidityInMilliseconds=60000
                seata.security.ignore.urls=/
                seata.server.service-port=%d
                seata.store.mode=file
                seata.registry.type=nacos
                seata.registry.nacos.application=%s
                seata.registry.nacos.server-addr=%s
                seata.registry.nacos.group=SEATA_GROUP
                seata.config.type=nacos
                seata.config.nacos.server-addr=%3$s
                seata.config.nacos.group=SEATA_GROUP
                seata.config.nacos.data-id=seata.properties
                """.formatted(port, service, servers));
        System.setProperty("spring.config.location", "file:application.properties");
        ServerApplication.main(new String[0]);
    }

    private static void startClient(String service, String servers) throws Exception {
        Path settings = Path.of("registry.conf").toAbsolutePath();
        Files.writeString(settings, """
                registry {
                  type = "nacos"
                  nacos { application = "%s", serverAddr = "%s", group = "SEATA_GROUP" }
                }
                config {
                  type = "nacos"
                  nacos { serverAddr = "%2$s", group = "SEATA_GROUP", dataId = "seata.properties" }
                }
                """.formatted(service, servers));
        System.setProperty("seata.config.name", "file:" + settings);
        TMClient.init("consumer", "shop");
    }
}
