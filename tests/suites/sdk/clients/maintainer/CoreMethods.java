import com.alibaba.nacos.api.common.NodeState;
import com.alibaba.nacos.api.model.response.ConnectionInfo;
import com.alibaba.nacos.api.model.response.IdGeneratorInfo;
import com.alibaba.nacos.api.model.response.Namespace;
import com.alibaba.nacos.api.model.response.NacosMember;
import com.alibaba.nacos.api.model.response.ServerLoaderMetrics;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.maintainer.client.core.CoreMaintainerService;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** Every method of CoreMaintainerService. */
final class CoreMethods {
    private final Report report;
    private final CoreMaintainerService writer;
    private final CoreMaintainerService reader;
    private final NamingService application;
    private final List<String> servers;
    /** Prefix that makes the names of this run unique. */
    private final String run = "s" + System.nanoTime();

    CoreMethods(Report report, CoreMaintainerService writer, CoreMaintainerService reader, NamingService application,
            List<String> servers) {
        this.report = report;
        this.writer = writer;
        this.reader = reader;
        this.application = application;
        this.servers = servers;
    }

    void run() throws Exception {
        state();
        connections();
        namespaces();
        plugins();
        application.shutDown();
        report.method("shutdown", reader::shutdown);
        report.complete(CoreMaintainerService.class, Runnable.class);
    }

    private void state() {
        report.method("getServerState", this::serverState);
        report.method("liveness", () -> Report.check(reader.liveness(), "the server is not alive"));
        report.broken("readiness", "ErrCode:404", "the SDK asks at a path that Nacos does not have",
                () -> Report.check(reader.readiness(), "the server is not ready"));
        report.method("getIdGenerators", this::ids);
        report.method("updateLogLevel", () -> writer.updateLogLevel("core", "INFO"));
        report.method("listClusterNodes", this::nodes);
        // rnacos stores the cluster members in its Raft log, not in a file or on an address server.
        report.method("updateLookupMode", () -> Report.refused(400, "members", () -> writer.updateLookupMode("file")));
        report.method("raftOps", this::leader);
    }

    private void connections() {
        report.method("getCurrentClients", this::current);
        report.method("getClusterLoaderMetrics", this::loaders);
        report.method("reloadSingleClient", this::moveOne);
        report.method("reloadConnectionCount", () -> told(writer.reloadConnectionCount(1_000, null)));
        report.method("smartReloadCluster", () -> told(writer.smartReloadCluster("0.1")));
    }

    private void namespaces() {
        report.method("createNamespace", this::create);
        report.method("getNamespace", this::get);
        report.method("getNamespaceList", this::list);
        report.method("checkNamespaceIdExist", this::exists);
        report.method("updateNamespace", this::update);
        report.method("deleteNamespace", this::delete);
    }

    /** This server has no plugins: there are none to list, and each one asked for is not found. */
    private void plugins() {
        report.method("listPlugins", () -> Report.equal("plugins", reader.listPlugins(null), List.of()));
        report.method("getPluginDetail", () -> Report.refused(404, "plugin", () -> reader.getPluginDetail("auth", "none")));
        report.method("getPluginAvailability",
                () -> Report.refused(404, "plugin", () -> reader.getPluginAvailability("auth", "none")));
        report.method("updatePluginStatus", () -> {
            Report.refused(404, "plugin", () -> writer.updatePluginStatus("auth", "none", true));
            Report.refused(404, "plugin", () -> writer.updatePluginStatus("auth", "none", true, true));
        });
        report.method("updatePluginConfig", () -> {
            Report.refused(404, "plugin", () -> writer.updatePluginConfig("auth", "none", Map.of("a", "b")));
            Report.refused(404, "plugin", () -> writer.updatePluginConfig("auth", "none", Map.of("a", "b"), true));
        });
    }

    private void serverState() throws Exception {
        Map<String, String> found = reader.getServerState();
        Report.check(String.valueOf(found.get("version")).matches("\\d+\\..*"), "version is " + found.get("version"));
        Report.equal("startup_mode", found.get("startup_mode"), servers.size() == 1 ? "standalone" : "cluster");
    }

    private void ids() throws Exception {
        List<IdGeneratorInfo> found = reader.getIdGenerators();
        Report.check(!found.isEmpty(), "none");
        for (IdGeneratorInfo one : found) {
            Report.check(one.getResource() != null && one.getInfo().getCurrentId() != null, "a number is missing");
        }
    }

    private void nodes() throws Exception {
        report.soon(() -> {
            Collection<NacosMember> found = reader.listClusterNodes("", "");
            Set<String> addresses = new TreeSet<>(found.stream().map(NacosMember::getAddress).toList());
            Report.equal("addresses", addresses, new TreeSet<>(servers));
            Report.check(found.stream().allMatch(node -> node.getState() == NodeState.UP), "not all nodes are UP");
        });
        Report.equal("nodes of an address", reader.listClusterNodes(servers.get(0), null).size(), 1);
        Report.equal("nodes that are UP", reader.listClusterNodes(null, "UP").size(), servers.size());
        Report.equal("nodes that are DOWN", reader.listClusterNodes("", "DOWN").size(), 0);
    }

    /** Transfers leadership to the first node. */
    private void leader() throws Exception {
        String leader = servers.get(0);
        writer.raftOps("transferLeader", leader, "naming_persistent_service_v2");
        Report.refused(400, "nonsense", () -> writer.raftOps("nonsense", leader, ""));
    }

    private void current() throws Exception {
        report.soon(() -> {
            Map<String, ConnectionInfo> found = writer.getCurrentClients();
            Report.check(!found.isEmpty(), "none");
            for (Map.Entry<String, ConnectionInfo> one : found.entrySet()) {
                Report.equal("connectionId", one.getValue().getMetaInfo().getConnectionId(), one.getKey());
                Report.check(one.getValue().getMetaInfo().getVersion() != null, "the version is missing");
                Report.check(one.getValue().getMetaInfo().getCreateTime() != null, "createTime is missing");
            }
        });
    }

    private void loaders() throws Exception {
        report.soon(() -> {
            ServerLoaderMetrics found = reader.getClusterLoaderMetrics();
            Report.equal("memberCount", found.getMemberCount(), servers.size());
            Report.equal("metricsCount", found.getMetricsCount(), servers.size());
            Report.equal("completed", found.isCompleted(), true);
            Report.equal("addresses", new TreeSet<>(found.getDetail().stream().map(one -> one.getAddress()).toList()),
                    new TreeSet<>(servers));
            Report.check(found.getTotal() >= 1, "total is " + found.getTotal());
        });
    }

    /** Redirects the application to the last node. With a single node, it reconnects to that node. */
    private void moveOne() throws Exception {
        String id = writer.getCurrentClients().keySet().iterator().next();
        told(writer.reloadSingleClient(id, servers.get(servers.size() - 1)));
        report.soon(() -> Report.check(!writer.getCurrentClients().containsKey(id), "its connection is still there"));
    }

    private static void told(String answer) {
        Report.check(answer == null || !answer.toLowerCase().contains("fail"), "answer is " + answer);
    }

    private Namespace named(String name) throws Exception {
        return reader.getNamespaceList().stream().filter(one -> name.equals(one.getNamespaceShowName())).findFirst()
                .orElseThrow(() -> new AssertionError("there is no " + name));
    }

    private void create() throws Exception {
        Report.check(writer.createNamespace(run, run + " name", "größe"), "the call returned false");
        // The SDK sends no id here, which Nacos refuses too.
        Report.refused(400, "namespaceId", () -> writer.createNamespace(run + " unnumbered", "has no id"));
        Report.refused(400, "", () -> writer.createNamespace(run, "again", ""));
    }

    private void get() throws Exception {
        report.soon(() -> {
            Namespace found = reader.getNamespace(run);
            Report.equal("namespace", found.getNamespace(), run);
            Report.equal("namespaceShowName", found.getNamespaceShowName(), run + " name");
            Report.equal("namespaceDesc", found.getNamespaceDesc(), "größe");
            Report.equal("type", found.getType(), 1);
            Report.equal("configCount", found.getConfigCount(), 0);
            Report.check(found.getQuota() > 0, "quota is " + found.getQuota());
        });
        Report.refused(404, "", () -> reader.getNamespace(run + "-none"));
    }

    private void list() throws Exception {
        report.soon(() -> {
            Report.equal("namespace", named(run + " name").getNamespace(), run);
            Report.equal("type of public", named("public").getType(), 0);
        });
    }

    private void exists() throws Exception {
        report.soon(() -> Report.equal("there", reader.checkNamespaceIdExist(run), true));
        Report.equal("not there", reader.checkNamespaceIdExist(run + "-none"), false);
    }

    private void update() throws Exception {
        Report.check(writer.updateNamespace(run, run + " renamed", "other"), "the call returned false");
        report.soon(() -> Report.equal("namespaceDesc", named(run + " renamed").getNamespaceDesc(), "other"));
    }

    private void delete() throws Exception {
        Report.check(writer.deleteNamespace(run), "the call returned false");
        report.soon(() -> Report.equal("there", reader.checkNamespaceIdExist(run), false));
    }
}
