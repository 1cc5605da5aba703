import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.pojo.Instance;
import com.alibaba.nacos.api.naming.pojo.Service;
import com.alibaba.nacos.api.naming.pojo.healthcheck.AbstractHealthChecker;
import com.alibaba.nacos.api.naming.pojo.maintainer.ClientPublisherInfo;
import com.alibaba.nacos.api.naming.pojo.maintainer.ClientServiceInfo;
import com.alibaba.nacos.api.naming.pojo.maintainer.ClientSubscriberInfo;
import com.alibaba.nacos.api.naming.pojo.maintainer.ClientSummaryInfo;
import com.alibaba.nacos.api.naming.pojo.maintainer.ClusterInfo;
import com.alibaba.nacos.api.naming.pojo.maintainer.MetricsInfo;
import com.alibaba.nacos.api.naming.pojo.maintainer.ServiceDetailInfo;
import com.alibaba.nacos.api.naming.pojo.maintainer.ServiceView;
import com.alibaba.nacos.api.naming.pojo.maintainer.SubscriberInfo;
import com.alibaba.nacos.api.model.Page;
import com.alibaba.nacos.api.selector.NoneSelector;
import com.alibaba.nacos.maintainer.client.core.CoreMaintainerService;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerService;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;

/** Every method of NamingMaintainerService, except those inherited from CoreMaintainerService. */
final class NamingMethods {
    private static final String DEFAULT = "DEFAULT_GROUP";
    private static final String GROUP = "MAINTAINED";
    private static final String PUBLIC = "public";
    private static final String IP = "127.0.0.1";
    private static final String UNREADABLE = "Deserialization";
    private static final String BARE = "the SDK expects a bare value, but Nacos wraps it in a result";

    private final Report report;
    private final NamingMaintainerService writer;
    private final NamingMaintainerService reader;
    private final NamingService application;
    /** Prefix that makes the names of this run unique. */
    private final String run = "n" + System.nanoTime();
    /** Target of health checks: the address of all persistent instances. */
    private final ServerSocket socket = new ServerSocket(0, 50, InetAddress.getByName(IP));
    private final int port = socket.getLocalPort();

    NamingMethods(Report report, NamingMaintainerService writer, NamingMaintainerService reader, NamingService application)
            throws Exception {
        this.report = report;
        this.writer = writer;
        this.reader = reader;
        this.application = application;
    }

    void run() throws Exception {
        services();
        instances();
        clients();
        ends();
        report.complete(NamingMaintainerService.class, CoreMaintainerService.class);
        application.shutDown();
        socket.close();
    }

    private void services() {
        report.method("createService", this::create);
        report.method("getServiceDetail", this::detail);
        report.method("updateService", this::update);
        report.broken("listSelectorTypes", UNREADABLE, BARE,
                () -> Report.check(reader.listSelectorTypes().contains("none"), "no none"));
    }

    private void instances() {
        report.method("registerInstance", this::register);
        report.method("getInstanceDetail", this::instance);
        report.method("listInstances", this::list);
        report.method("updateInstance", this::updateInstance);
        report.method("partialUpdateInstance", this::updatePart);
        report.method("batchUpdateInstanceMetadata", this::attach);
        report.method("batchDeleteInstanceMetadata", this::detach);
        report.method("updateCluster", this::cluster);
        report.method("updateInstanceHealthStatus", this::health);
        report.broken("getHealthCheckers", UNREADABLE, BARE,
                () -> Report.check(reader.getHealthCheckers().containsKey("TCP"), "no TCP"));
        report.method("listServices", this::listServices);
        report.method("listServicesWithDetail", this::listDetails);
    }

    private void clients() {
        report.method("getSubscribers", this::subscribers);
        report.broken("getClientList", UNREADABLE, BARE, () -> Report.check(!writer.getClientList().isEmpty(), "none"));
        report.method("getPublishedClientList", () -> report.soon(() -> Report.check(publisher() != null, "none")));
        report.method("getSubscribeClientList", () -> report.soon(this::subscriber));
        report.method("getClientDetail", this::client);
        report.method("getPublishedServiceList", this::published);
        report.method("getSubscribeServiceList", this::subscribed);
        report.method("getMetrics", this::metrics);
        report.method("setLogLevel", () -> Report.equal("answer", writer.setLogLevel("naming-main", "INFO"), "ok"));
    }

    private void ends() {
        report.method("deregisterInstance", this::deregister);
        report.method("removeService", this::remove);
    }

    private static Service service(String group, String name) {
        Service service = new Service();
        service.setNamespaceId(PUBLIC);
        service.setGroupName(group);
        service.setName(name);
        service.setEphemeral(false);
        return service;
    }

    private Instance persistent(String cluster) {
        Instance instance = new Instance();
        instance.setIp(IP);
        instance.setPort(port);
        instance.setClusterName(cluster);
        instance.setEphemeral(false);
        return instance;
    }

    private void create() throws Exception {
        Report.equal("1", writer.createService(run + "-1"), "ok");
        Report.equal("2", writer.createService(GROUP, run + "-2"), "ok");
        Report.equal("3", writer.createService(PUBLIC, GROUP, run + "-3"), "ok");
        Report.equal("4", writer.createService(PUBLIC, GROUP, run + "-4", false), "ok");
        Report.equal("5", writer.createService(PUBLIC, GROUP, run + "-5", true, 0.5F), "ok");
        Service full = service(GROUP, run + "-6");
        full.setProtectThreshold(0.25F);
        full.setMetadata(Map.of("owner", "größe"));
        full.setSelector(new NoneSelector());
        Report.equal("6", writer.createService(full), "ok");
        Report.refused(400, "exist", () -> writer.createService(full));
    }

    private void detail() throws Exception {
        report.soon(() -> Report.equal("1", reader.getServiceDetail(run + "-1").getGroupName(), DEFAULT));
        report.soon(() -> Report.equal("2", reader.getServiceDetail(GROUP, run + "-2").getServiceName(), run + "-2"));
        report.soon(() -> Report.equal("5", reader.getServiceDetail(PUBLIC, GROUP, run + "-5").isEphemeral(), true));
        report.soon(() -> {
            ServiceDetailInfo found = reader.getServiceDetail(service(GROUP, run + "-6"));
            Report.equal("namespaceId", found.getNamespaceId(), PUBLIC);
            Report.equal("ephemeral", found.isEphemeral(), false);
            Report.equal("protectThreshold", found.getProtectThreshold(), 0.25F);
            Report.equal("metadata", found.getMetadata(), Map.of("owner", "größe"));
            Report.equal("selector", found.getSelector().getType(), "none");
        });
        Report.refused(400, "not found", () -> reader.getServiceDetail(run + "-none"));
    }

    private void update() throws Exception {
        NoneSelector none = new NoneSelector();
        Report.equal("1", writer.updateService(run + "-1", Map.of("n", "1"), 0.1F, none), "ok");
        Report.equal("2", writer.updateService(GROUP, run + "-2", Map.of("n", "2"), 0.2F, none), "ok");
        Report.equal("3", writer.updateService(PUBLIC, GROUP, run + "-3", Map.of("n", "3"), 0.3F, none), "ok");
        Report.equal("5", writer.updateService(PUBLIC, GROUP, run + "-5", true, Map.of("n", "5"), 0.5F, none), "ok");
        Service full = service(GROUP, run + "-6");
        full.setMetadata(Map.of("n", "6"));
        full.setProtectThreshold(0.6F);
        full.setSelector(none);
        Report.equal("6", writer.updateService(full), "ok");
        report.soon(() -> updated(reader.getServiceDetail(run + "-1"), "1", 0.1F));
        for (String number : List.of("2", "3", "5", "6")) {
            float threshold = Float.parseFloat("0." + number);
            report.soon(() -> updated(reader.getServiceDetail(GROUP, run + "-" + number), number, threshold));
        }
        Report.refused(400, "not found", () -> writer.updateService(run + "-none", Map.of(), 0F, none));
    }

    private static void updated(ServiceDetailInfo found, String number, float threshold) {
        Report.equal("metadata", found.getMetadata(), Map.of("n", number));
        Report.equal("protectThreshold", found.getProtectThreshold(), threshold);
    }

    /** Each overload uses a separate service. */
    private void register() throws Exception {
        Report.equal("0", writer.registerInstance(name(0), IP, port), "ok");
        Report.equal("1", writer.registerInstance(GROUP, name(1), IP, port), "ok");
        Report.equal("2", writer.registerInstance(PUBLIC, GROUP, name(2), IP, port), "ok");
        Report.equal("3", writer.registerInstance(name(3), IP, port, "blue"), "ok");
        Report.equal("4", writer.registerInstance(GROUP, name(4), IP, port, "blue"), "ok");
        Report.equal("5", writer.registerInstance(PUBLIC, GROUP, name(5), IP, port, "blue"), "ok");
        Report.equal("6", writer.registerInstance(name(6), persistent("red")), "ok");
        Report.equal("7", writer.registerInstance(GROUP, name(7), persistent("red")), "ok");
        Instance full = persistent("red");
        full.setWeight(2.5);
        full.setMetadata(Map.of("zone", "a", "owner", "größe"));
        Report.equal("8", writer.registerInstance(PUBLIC, GROUP, name(8), full), "ok");
        Report.equal("9", writer.registerInstance(service(GROUP, name(9)), persistent("DEFAULT")), "ok");
        Report.equal("10", writer.registerInstance(GROUP, name(10), ephemeral()), "ok");
    }

    private Instance ephemeral() {
        Instance instance = persistent("DEFAULT");
        instance.setEphemeral(true);
        return instance;
    }

    /** No name is part of another one, since lists are searched for parts of names. */
    private String name(int number) {
        return run + "r" + (char) ('a' + number);
    }

    private void found(String what, Callable<Instance> read, String cluster) throws Exception {
        report.soon(() -> {
            Instance found = read.call();
            Report.equal("address of " + what, found.getIp() + ":" + found.getPort(), IP + ":" + port);
            Report.equal("cluster of " + what, found.getClusterName(), cluster);
            Report.check(found.isHealthy() && found.isEnabled(), what + " is " + found);
        });
    }

    private void instance() throws Exception {
        found("0", () -> reader.getInstanceDetail(name(0), IP, port), "DEFAULT");
        found("1", () -> reader.getInstanceDetail(GROUP, name(1), IP, port), "DEFAULT");
        found("2", () -> reader.getInstanceDetail(PUBLIC, GROUP, name(2), IP, port), "DEFAULT");
        found("3", () -> reader.getInstanceDetail(name(3), IP, port, "blue"), "blue");
        found("4", () -> reader.getInstanceDetail(GROUP, name(4), IP, port, "blue"), "blue");
        found("5", () -> reader.getInstanceDetail(PUBLIC, GROUP, name(5), IP, port, "blue"), "blue");
        found("9", () -> reader.getInstanceDetail(service(GROUP, name(9)), persistent("DEFAULT")), "DEFAULT");
        found("10", () -> reader.getInstanceDetail(GROUP, name(10), IP, port), "DEFAULT");
        Instance full = reader.getInstanceDetail(PUBLIC, GROUP, name(8), IP, port, "red");
        Report.equal("weight", full.getWeight(), 2.5);
        Report.equal("metadata", full.getMetadata(), Map.of("zone", "a", "owner", "größe"));
        Report.refused(404, "green", () -> reader.getInstanceDetail(name(0), IP, port, "green"));
    }

    private void list() throws Exception {
        report.soon(() -> only(reader.listInstances(name(6), "red", false), "red"));
        report.soon(() -> only(reader.listInstances(GROUP, name(4), "blue", true), "blue"));
        report.soon(() -> only(reader.listInstances(PUBLIC, GROUP, name(2), "", false), "DEFAULT"));
        report.soon(() -> only(reader.listInstances(service(GROUP, name(9)), "DEFAULT", false), "DEFAULT"));
    }

    private void only(List<Instance> found, String cluster) {
        Report.equal("instances", found.size(), 1);
        Report.equal("cluster", found.get(0).getClusterName(), cluster);
        Report.equal("port", found.get(0).getPort(), port);
    }

    private void updateInstance() throws Exception {
        Instance changed = persistent("DEFAULT");
        changed.setWeight(3);
        changed.setMetadata(Map.of("state", "new", "old", "yes"));
        Report.equal("0", writer.updateInstance(name(0), changed), "ok");
        Report.equal("1", writer.updateInstance(GROUP, name(1), changed), "ok");
        Report.equal("2", writer.updateInstance(PUBLIC, GROUP, name(2), changed), "ok");
        Report.equal("9", writer.updateInstance(service(GROUP, name(9)), changed), "ok");
        report.soon(() -> changed(reader.getInstanceDetail(name(0), IP, port)));
        for (int number : List.of(1, 2, 9)) {
            report.soon(() -> changed(reader.getInstanceDetail(GROUP, name(number), IP, port)));
        }
    }

    private static void changed(Instance found) {
        Report.equal("weight", found.getWeight(), 3.0);
        Report.equal("metadata", found.getMetadata(), Map.of("state", "new", "old", "yes"));
    }

    private void updatePart() throws Exception {
        String name = name(9);
        Instance changed = persistent("DEFAULT");
        changed.setWeight(4);
        changed.setMetadata(Map.of("state", "newer"));
        Report.equal("answer", writer.partialUpdateInstance(service(GROUP, name), changed), "ok");
        report.soon(() -> {
            Instance found = reader.getInstanceDetail(GROUP, name, IP, port);
            Report.equal("weight", found.getWeight(), 4.0);
            Report.equal("metadata", found.getMetadata().get("state"), "newer");
        });
    }

    private void attach() throws Exception {
        String name = name(9);
        List<String> updated = writer.batchUpdateInstanceMetadata(service(GROUP, name), List.of(persistent("DEFAULT")),
                Map.of("batch", "yes")).getUpdated();
        Report.equal("updated", updated.size(), 1);
        Report.check(updated.get(0).contains(IP + ":" + port), "updated is " + updated);
        report.soon(() -> {
            Map<String, String> found = reader.getInstanceDetail(GROUP, name, IP, port).getMetadata();
            Report.equal("metadata", found.get("batch") + found.get("state"), "yesnewer");
        });
    }

    private void detach() throws Exception {
        String name = name(9);
        List<String> updated = writer.batchDeleteInstanceMetadata(service(GROUP, name), List.of(persistent("DEFAULT")),
                Map.of("batch", "yes")).getUpdated();
        Report.equal("updated", updated.size(), 1);
        report.soon(() -> {
            Map<String, String> found = reader.getInstanceDetail(GROUP, name, IP, port).getMetadata();
            Report.equal("metadata", found.get("batch") + found.get("state"), "nullnewer");
        });
    }

    private void cluster() throws Exception {
        String name = name(9);
        ClusterInfo cluster = new ClusterInfo();
        cluster.setClusterName("DEFAULT");
        cluster.setHealthChecker(new AbstractHealthChecker.None());
        cluster.setHealthyCheckPort(port);
        cluster.setUseInstancePortForCheck(false);
        cluster.setMetadata(Map.of("rack", "7"));
        Report.equal("answer", writer.updateCluster(service(GROUP, name), cluster), "ok");
        report.soon(() -> {
            ClusterInfo found = reader.getServiceDetail(GROUP, name).getClusterMap().get("DEFAULT");
            Report.equal("healthChecker", found.getHealthChecker().getType(), "NONE");
            Report.equal("metadata", found.getMetadata(), Map.of("rack", "7"));
            Report.equal("healthyCheckPort", found.getHealthyCheckPort(), port);
            Report.equal("useInstancePortForCheck", found.isUseInstancePortForCheck(), false);
        });
    }

    private void health() throws Exception {
        String name = name(9);
        Instance ill = persistent("DEFAULT");
        ill.setHealthy(false);
        Report.equal("answer", writer.updateInstanceHealthStatus(service(GROUP, name), ill), "ok");
        report.soon(() -> Report.equal("healthy", reader.getInstanceDetail(GROUP, name, IP, port).isHealthy(), false));
        report.soon(() -> Report.equal("healthy ones", reader.listInstances(GROUP, name, "DEFAULT", true).size(), 0));
    }

    private void listServices() throws Exception {
        report.soon(() -> Report.check(reader.listServices(PUBLIC).getPageItems().size() >= 5, "too few"));
        report.soon(() -> {
            Page<ServiceView> page = reader.listServices(PUBLIC, GROUP, name(2));
            Report.equal("services", page.getPageItems().size(), 1);
            ServiceView found = page.getPageItems().get(0);
            Report.equal("name", found.getGroupName() + "/" + found.getName(), GROUP + "/" + name(2));
            Report.equal("clusters, instances, healthy ones",
                    List.of(found.getClusterCount(), found.getIpCount(), found.getHealthyInstanceCount()), List.of(1, 1, 1));
        });
        report.soon(() -> {
            Page<ServiceView> page = reader.listServices(PUBLIC, GROUP, run + "-", false, 2, 3);
            Report.equal("totalCount", page.getTotalCount(), 5);
            Report.equal("items of page 2", page.getPageItems().size(), 2);
        });
        report.soon(() -> Report.equal("services without instances",
                reader.listServices(PUBLIC, GROUP, run + "-", true, 1, 10).getPageItems().size(), 0));
    }

    private void listDetails() throws Exception {
        report.soon(() -> Report.check(reader.listServicesWithDetail(PUBLIC).getPageItems().size() >= 11, "too few"));
        report.soon(() -> {
            List<ServiceDetailInfo> found = reader.listServicesWithDetail(PUBLIC, GROUP, name(9)).getPageItems();
            Report.equal("services", found.size(), 1);
            Report.equal("name", found.get(0).getServiceName(), name(9));
            Report.equal("hosts", found.get(0).getClusterMap().get("DEFAULT").getHosts().size(), 1);
        });
        report.soon(() -> Report.equal("items of page 3",
                reader.listServicesWithDetail(PUBLIC, GROUP, run + "-", 3, 2).getPageItems().size(), 1));
    }

    /** The application registers an instance, and subscribes to the service of another. */
    private void subscribers() throws Exception {
        application.registerInstance(run + "-app", GROUP, IP, port);
        application.subscribe(name(0), event -> { });
        application.subscribe(name(1), GROUP, event -> { });
        report.soon(() -> one(writer.getSubscribers(name(0)), name(0)));
        report.soon(() -> one(writer.getSubscribers(GROUP, name(1)), name(1)));
        report.soon(() -> one(writer.getSubscribers(PUBLIC, GROUP, name(1)), name(1)));
        report.soon(() -> one(writer.getSubscribers(PUBLIC, GROUP, name(1), 1, 10), name(1)));
        report.soon(() -> one(reader.getSubscribers(PUBLIC, GROUP, name(1), 1, 10, true), name(1)));
        report.soon(() -> one(reader.getSubscribers(service(GROUP, name(1)), 1, 10, true), name(1)));
    }

    private static void one(Page<SubscriberInfo> page, String name) {
        Report.equal("subscribers", page.getTotalCount(), 1);
        SubscriberInfo found = page.getPageItems().get(0);
        Report.equal("serviceName", found.getServiceName(), name);
        Report.equal("namespaceId", found.getNamespaceId(), PUBLIC);
        Report.check(found.getAgent().startsWith("Nacos-Java-Client"), "agent is " + found.getAgent());
        Report.check(found.getAddress() != null && found.getIp() != null, "no address");
    }

    private ClientPublisherInfo publisher() throws Exception {
        List<ClientPublisherInfo> found = reader.getPublishedClientList(PUBLIC, GROUP, run + "-app", IP, port);
        Report.equal("clients", found.size(), 1);
        Report.equal("address", found.get(0).getIp() + ":" + found.get(0).getPort(), IP + ":" + port);
        Report.equal("cluster", found.get(0).getClusterName(), "DEFAULT");
        return found.get(0);
    }

    /** Subscribers have no port. Nacos reports it as 0. */
    private void subscriber() throws Exception {
        List<ClientSubscriberInfo> found = writer.getSubscribeClientList(PUBLIC, GROUP, name(1), null, 0);
        Report.equal("clients", found.size(), 1);
        Report.equal("clientId", found.get(0).getClientId(), publisher().getClientId());
        Report.check(found.get(0).getAgent().startsWith("Nacos-Java-Client"), "agent is " + found.get(0).getAgent());
    }

    private void client() throws Exception {
        String id = publisher().getClientId();
        ClientSummaryInfo found = writer.getClientDetail(id);
        Report.equal("clientId", found.getClientId(), id);
        Report.equal("ephemeral", found.isEphemeral(), true);
        Report.equal("clientType", found.getClientType(), "connection");
        Report.equal("connectType", found.getConnectType(), "GRPC");
        Report.check(found.getVersion().startsWith("Nacos-Java-Client"), "version is " + found.getVersion());
        Report.check(found.getClientPort() > 0, "clientPort is " + found.getClientPort());
        Report.refused(404, "not exist", () -> writer.getClientDetail("nobody"));
    }

    private void published() throws Exception {
        List<ClientServiceInfo> found = writer.getPublishedServiceList(publisher().getClientId());
        Report.equal("services", found.stream().map(ClientServiceInfo::getServiceName).toList(), List.of(run + "-app"));
        Report.equal("port", found.get(0).getPublisherInfo().getPort(), port);
        Report.equal("groupName", found.get(0).getGroupName(), GROUP);
    }

    private void subscribed() throws Exception {
        List<ClientServiceInfo> found = writer.getSubscribeServiceList(publisher().getClientId());
        Report.equal("services", found.stream().map(ClientServiceInfo::getServiceName).sorted().toList(),
                List.of(name(0), name(1)));
        Report.check(found.get(0).getSubscriberInfo().getAgent().startsWith("Nacos-Java-Client"), "the agent is missing");
    }

    private void metrics() throws Exception {
        Report.equal("status", reader.getMetrics(true).getStatus(), "UP");
        MetricsInfo found = writer.getMetrics(false);
        Report.equal("status", found.getStatus(), "UP");
        Report.check(found.getServiceCount() >= 12, "serviceCount is " + found.getServiceCount());
        Report.check(found.getInstanceCount() >= 12, "instanceCount is " + found.getInstanceCount());
        Report.check(found.getSubscribeCount() >= 2, "subscribeCount is " + found.getSubscribeCount());
        Report.check(found.getConnectionBasedClientCount() >= 1, "no client with a connection");
    }

    private void deregister() throws Exception {
        Report.equal("0", writer.deregisterInstance(name(0), IP, port), "ok");
        Report.equal("1", writer.deregisterInstance(GROUP, name(1), IP, port), "ok");
        Report.equal("2", writer.deregisterInstance(PUBLIC, GROUP, name(2), IP, port), "ok");
        Report.equal("3", writer.deregisterInstance(name(3), IP, port, "blue"), "ok");
        Report.equal("4", writer.deregisterInstance(GROUP, name(4), IP, port, "blue"), "ok");
        Report.equal("5", writer.deregisterInstance(PUBLIC, GROUP, name(5), IP, port, "blue"), "ok");
        Report.equal("6", writer.deregisterInstance(name(6), persistent("red")), "ok");
        Report.equal("7", writer.deregisterInstance(GROUP, name(7), persistent("red")), "ok");
        Report.equal("8", writer.deregisterInstance(PUBLIC, GROUP, name(8), persistent("red")), "ok");
        Report.equal("9", writer.deregisterInstance(service(GROUP, name(9)), persistent("DEFAULT")), "ok");
        Report.equal("10", writer.deregisterInstance(GROUP, name(10), ephemeral()), "ok");
        report.soon(() -> Report.equal("services with instances",
                reader.listServices(PUBLIC, "", run + "r", true, 1, 20).getPageItems().size(), 0));
    }

    private void remove() throws Exception {
        Report.equal("1", writer.removeService(run + "-1"), "ok");
        Report.equal("2", writer.removeService(GROUP, run + "-2"), "ok");
        Report.equal("3", writer.removeService(PUBLIC, GROUP, run + "-3"), "ok");
        Report.equal("6", writer.removeService(service(GROUP, run + "-6")), "ok");
        report.soon(() -> {
            List<ServiceView> left = reader.listServices(PUBLIC, "", run + "-", false, 1, 10).getPageItems();
            Report.equal("services that are left", left.stream().map(ServiceView::getName).sorted().toList(),
                    List.of(run + "-4", run + "-5", run + "-app"));
        });
        Report.refused(400, "not found", () -> writer.removeService(run + "-1"));
    }
}
