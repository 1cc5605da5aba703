import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.api.config.model.ConfigBasicInfo;
import com.alibaba.nacos.api.config.model.ConfigCloneInfo;
import com.alibaba.nacos.api.config.model.ConfigDetailInfo;
import com.alibaba.nacos.api.config.model.ConfigGrayInfo;
import com.alibaba.nacos.api.config.model.ConfigHistoryBasicInfo;
import com.alibaba.nacos.api.config.model.ConfigHistoryDetailInfo;
import com.alibaba.nacos.api.config.model.ConfigListenerInfo;
import com.alibaba.nacos.api.config.model.SameConfigPolicy;
import com.alibaba.nacos.api.model.Page;
import com.alibaba.nacos.common.utils.MD5Utils;
import com.alibaba.nacos.maintainer.client.config.ConfigMaintainerService;
import com.alibaba.nacos.maintainer.client.core.CoreMaintainerService;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.Callable;

/** Every method of ConfigMaintainerService, except those inherited from CoreMaintainerService. */
final class ConfigMethods {
    private static final String DEFAULT = "DEFAULT_GROUP";
    private static final String GROUP = "MAINTAINED";
    private static final String PUBLIC = "public";

    private final Report report;
    private final ConfigMaintainerService writer;
    private final ConfigMaintainerService reader;
    private final ConfigService application;
    /** Prefix that makes the names of this run unique. */
    private final String run = "c" + System.nanoTime();
    private final String space = run + "-space";
    private final String full = run + "-full";
    /** Id of the config that `history` changes and deletes. */
    private long changed;

    ConfigMethods(Report report, ConfigMaintainerService writer, ConfigMaintainerService reader, ConfigService application) {
        this.report = report;
        this.writer = writer;
        this.reader = reader;
        this.application = application;
    }

    void run() throws Exception {
        writer.createNamespace(space, space, "");
        report.method("publishConfig", this::publish);
        report.method("getConfig", this::get);
        report.method("updateConfigMetadata", this::describe);
        report.method("listConfigs", this::list);
        report.method("searchConfigs", this::search);
        report.method("searchConfigByDetails", this::searchByDetails);
        report.method("fillAllPattern", () -> Report.equal("pattern", reader.fillAllPattern("a"), "*a*"));
        report.method("getConfigListByNamespace", this::listOfNamespace);
        report.method("cloneConfig", this::copy);
        report.method("getListeners", this::listeners);
        report.method("getAllSubClientConfigByIp", this::listenedByAddress);
        report.method("publishBetaConfig", this::publishBeta);
        report.method("queryBeta", this::queryBeta);
        report.method("stopBeta", this::stopBeta);
        report.method("listConfigHistory", this::history);
        report.method("getConfigHistoryInfo", this::change);
        report.method("getPreviousConfigHistoryInfo", this::changeBefore);
        report.method("updateLocalCacheFromStore",
                () -> Report.check(writer.updateLocalCacheFromStore().contains("success"), "the response does not report success"));
        report.method("setLogLevel", () -> Report.check(writer.setLogLevel("config-server", "INFO").contains("INFO"),
                "the response does not contain the level"));
        report.method("deleteConfigs", this::deleteSeveral);
        report.method("deleteConfig", this::delete);
        report.complete(ConfigMaintainerService.class, CoreMaintainerService.class);
    }

    private void publish() throws Exception {
        Report.check(writer.publishConfig(run + "-1", "one"), "1 was not published");
        Report.check(writer.publishConfig(run + "-2", GROUP, "two"), "2 was not published");
        Report.check(writer.publishConfig(run + "-3", GROUP, space, "three"), "3 was not published");
        Report.check(writer.publishConfig(run + "-4", GROUP, space, "four", "the fourth"), "4 was not published");
        Report.check(writer.publishConfig(run + "-5", GROUP, space, "{}", "the fifth", "json"), "5 was not published");
        Report.check(writer.publishConfig(full, GROUP, space, "größe: 1\r\n", "shop", "me", "red,blue", "of all", "yaml"),
                "the full one was not published");
    }

    private void get() throws Exception {
        report.soon(() -> Report.equal("1", reader.getConfig(run + "-1").getContent(), "one"));
        report.soon(() -> Report.equal("2", reader.getConfig(run + "-2", GROUP).getContent(), "two"));
        report.soon(() -> Report.equal("3", reader.getConfig(run + "-3", GROUP, space).getContent(), "three"));
        report.soon(() -> Report.equal("4", reader.getConfig(run + "-4", GROUP, space).getDesc(), "the fourth"));
        report.soon(() -> Report.equal("5", reader.getConfig(run + "-5", GROUP, space).getType(), "json"));
        report.soon(this::getFull);
        Report.refused(404, "not exist", () -> reader.getConfig(run + "-none", GROUP, space));
    }

    private void getFull() throws Exception {
        ConfigDetailInfo found = reader.getConfig(full, GROUP, space);
        Report.equal("content", found.getContent(), "größe: 1\r\n");
        Report.equal("md5", found.getMd5(), MD5Utils.md5Hex("größe: 1\r\n", "UTF-8"));
        Report.equal("dataId", found.getDataId(), full);
        Report.equal("groupName", found.getGroupName(), GROUP);
        Report.equal("namespaceId", found.getNamespaceId(), space);
        Report.equal("type", found.getType(), "yaml");
        Report.equal("appName", found.getAppName(), "shop");
        Report.equal("desc", found.getDesc(), "of all");
        Report.equal("configTags", tags(found), new TreeSet<>(List.of("red", "blue")));
        Report.equal("createUser", found.getCreateUser(), "me");
        Report.equal("createIp", found.getCreateIp(), "127.0.0.1");
        Report.check(found.getId() != null && found.getId() > 0, "id is " + found.getId());
        long now = System.currentTimeMillis();
        Report.check(Math.abs(now - found.getCreateTime()) < 300_000, "createTime is " + found.getCreateTime());
        Report.check(Math.abs(now - found.getModifyTime()) < 300_000, "modifyTime is " + found.getModifyTime());
    }

    /** The order of the entries is not defined. */
    private static TreeSet<String> tags(ConfigBasicInfo config) {
        return new TreeSet<>(List.of(String.valueOf(config.getConfigTags()).split(",")));
    }

    private void describe() throws Exception {
        Report.check(writer.updateConfigMetadata(full, GROUP, space, "described anew", "green"), "the call returned false");
        report.soon(() -> {
            ConfigDetailInfo found = reader.getConfig(full, GROUP, space);
            Report.equal("desc", found.getDesc(), "described anew");
            Report.equal("configTags", found.getConfigTags(), "green");
            Report.equal("content", found.getContent(), "größe: 1\r\n");
            Report.equal("type", found.getType(), "yaml");
        });
    }

    private void names(String what, Callable<Page<ConfigBasicInfo>> read, String... endings) throws Exception {
        TreeSet<String> wanted = new TreeSet<>();
        for (String ending : endings) {
            wanted.add(run + ending);
        }
        report.soon(() -> {
            Page<ConfigBasicInfo> page = read.call();
            TreeSet<String> found = new TreeSet<>(page.getPageItems().stream().map(ConfigBasicInfo::getDataId).toList());
            Report.equal(what, found, wanted);
            Report.equal("totalCount of " + what, page.getTotalCount(), wanted.size());
        });
    }

    private void list() throws Exception {
        names("all", () -> reader.listConfigs(space), "-3", "-4", "-5", "-full");
        names("by name", () -> reader.listConfigs(run + "-3", GROUP, space), "-3");
        names("by type", () -> reader.listConfigs("", GROUP, space, "json"), "-5");
        names("by application", () -> reader.listConfigs("", "", space, null, null, "shop"), "-full");
        report.soon(() -> {
            Page<ConfigBasicInfo> page = reader.listConfigs("", GROUP, space, null, null, null, 2, 3);
            Report.equal("items of page 2", page.getPageItems().size(), 1);
            Report.equal("pageNumber", page.getPageNumber(), 2);
            Report.equal("pagesAvailable", page.getPagesAvailable(), 2);
            Report.equal("totalCount", page.getTotalCount(), 4);
        });
    }

    private void search() throws Exception {
        names("by a part", () -> reader.searchConfigs("-fu", "MAINT", space), "-full");
        names("by type", () -> reader.searchConfigs(run, GROUP, space, "json"), "-5");
        names("by content", () -> reader.searchConfigs(run, GROUP, space, "hre", null), "-3");
        names("by application", () -> reader.searchConfigs(run, GROUP, space, null, null, null, "shop"), "-full");
        names("by page", () -> reader.searchConfigs(run, GROUP, space, "öß", "yaml", null, null, 1, 10), "-full");
    }

    private void searchByDetails() throws Exception {
        names("accurate", () -> reader.searchConfigByDetails(run + "-4", GROUP, space, "accurate", null, null, null, null, 1, 10),
                "-4");
        names("blur", () -> reader.searchConfigByDetails("*-4", "*", space, "blur", "*our*", null, null, null, 1, 10), "-4");
    }

    private void listOfNamespace() throws Exception {
        report.soon(() -> {
            List<ConfigBasicInfo> found = reader.getConfigListByNamespace(space);
            Report.equal("configs", found.size(), 4);
            Report.check(found.stream().allMatch(config -> config.getGroupName().equals(GROUP)), "the group is missing");
        });
    }

    private void copy() throws Exception {
        ConfigCloneInfo wanted = new ConfigCloneInfo();
        wanted.setConfigId(reader.getConfig(run + "-5", GROUP, space).getId());
        wanted.setTargetDataId(run + "-copy");
        wanted.setTargetGroupName("COPIES");
        Map<String, Object> first = writer.cloneConfig(PUBLIC, List.of(wanted), "me", SameConfigPolicy.ABORT);
        Report.equal("succCount", ((Number) first.get("succCount")).intValue(), 1);
        report.soon(() -> Report.equal("content", reader.getConfig(run + "-copy", "COPIES").getContent(), "{}"));
        Map<String, Object> second = writer.cloneConfig(PUBLIC, List.of(wanted), "me", SameConfigPolicy.SKIP);
        Report.equal("skipCount", ((Number) second.get("skipCount")).intValue(), 1);
        Map<String, Object> third = writer.cloneConfig(PUBLIC, List.of(wanted), "me", SameConfigPolicy.OVERWRITE);
        Report.equal("succCount of an overwrite", ((Number) third.get("succCount")).intValue(), 1);
    }

    private void listeners() throws Exception {
        application.getConfigAndSignListener(run + "-2", GROUP, 5_000, new AbstractListener() {
            @Override
            public void receiveConfigInfo(String content) {
            }
        });
        report.soon(() -> listener(reader.getListeners(run + "-2", GROUP), "config", MD5Utils.md5Hex("two", "UTF-8")));
        report.soon(() -> listener(reader.getListeners(run + "-2", GROUP, PUBLIC, true), "config",
                MD5Utils.md5Hex("two", "UTF-8")));
        // Without aggregation only the requested node answers. The application is connected to the first node.
        report.soon(() -> listener(writer.getListeners(run + "-2", GROUP, PUBLIC, false), "config",
                MD5Utils.md5Hex("two", "UTF-8")));
    }

    private static void listener(ConfigListenerInfo found, String by, String md5) {
        Report.equal("queryType", found.getQueryType(), by);
        Report.equal("listeners", List.copyOf(found.getListenersStatus().values()), List.of(md5));
    }

    private void listenedByAddress() throws Exception {
        String address = reader.getListeners(run + "-2", GROUP).getListenersStatus().keySet().iterator().next();
        report.soon(() -> {
            ConfigListenerInfo found = reader.getAllSubClientConfigByIp(address, true, PUBLIC, true);
            Report.equal("queryType", found.getQueryType(), "ip");
            Report.check(found.getListenersStatus().toString().contains(run + "-2"), "told is " + found.getListenersStatus());
        });
    }

    private void publishBeta() throws Exception {
        Report.check(writer.publishBetaConfig(run + "-3", GROUP, space, "beta", "shop", "me", null, null, "text", "127.0.0.9"),
                "the call returned false");
        Report.equal("the formal content", writer.getConfig(run + "-3", GROUP, space).getContent(), "three");
        Report.check(writer.publishBetaConfig(run + "-1", DEFAULT, PUBLIC, "beta", null, null, null, null, null, "127.0.0.9"),
                "the call returned false");
    }

    private void queryBeta() throws Exception {
        report.soon(() -> Report.equal("content", reader.queryBeta(run + "-1", DEFAULT).getContent(), "beta"));
        report.soon(() -> {
            ConfigGrayInfo found = reader.queryBeta(run + "-3", GROUP, space);
            Report.equal("content", found.getContent(), "beta");
            Report.equal("grayName", found.getGrayName(), "beta");
            Report.check(found.getGrayRule().contains("127.0.0.9"), "grayRule is " + found.getGrayRule());
            Report.equal("dataId", found.getDataId(), run + "-3");
            Report.equal("md5", found.getMd5(), MD5Utils.md5Hex("beta", "UTF-8"));
        });
    }

    private void stopBeta() throws Exception {
        Report.check(writer.stopBeta(run + "-1", DEFAULT), "the call returned false");
        Report.check(writer.stopBeta(run + "-3", GROUP, space), "the call returned false");
        report.soon(() -> Report.refused(404, "not in beta", () -> reader.queryBeta(run + "-3", GROUP, space)));
    }

    private List<ConfigHistoryBasicInfo> changes() throws Exception {
        return reader.listConfigHistory(run + "-4", GROUP, space, 1, 10).getPageItems();
    }

    private void history() throws Exception {
        writer.publishConfig(run + "-4", GROUP, space, "four again");
        changed = writer.getConfig(run + "-4", GROUP, space).getId();
        writer.deleteConfig(run + "-4", GROUP, space);
        report.soon(() -> {
            List<ConfigHistoryBasicInfo> found = changes();
            Report.equal("operations", found.stream().map(one -> one.getOpType().trim()).toList(), List.of("D", "U", "I"));
            Report.equal("dataId", found.get(0).getDataId(), run + "-4");
            Report.equal("publishType", found.get(0).getPublishType(), "formal");
            Report.check(found.stream().allMatch(one -> one.getModifyTime() > 0), "modifyTime is missing");
        });
    }

    private void change() throws Exception {
        ConfigHistoryBasicInfo update = changes().get(1);
        ConfigHistoryDetailInfo found = reader.getConfigHistoryInfo(run + "-4", GROUP, space, update.getId());
        Report.equal("opType", found.getOpType().trim(), "U");
        // As in Nacos, the history entry contains the previous content.
        Report.equal("content", found.getContent(), "four");
        Report.equal("id", found.getId(), update.getId());
    }

    /** The given id is that of the config. The answer has its newest change. */
    private void changeBefore() throws Exception {
        ConfigHistoryDetailInfo found = reader.getPreviousConfigHistoryInfo(run + "-4", GROUP, space, changed);
        Report.equal("opType", found.getOpType().trim(), "D");
        Report.equal("content", found.getContent(), "four again");
        Report.equal("dataId", found.getDataId(), run + "-4");
    }

    private void deleteSeveral() throws Exception {
        List<Long> ids = List.of(reader.getConfig(run + "-3", GROUP, space).getId(),
                reader.getConfig(full, GROUP, space).getId());
        Report.check(writer.deleteConfigs(ids), "the call returned false");
        names("remaining configs", () -> reader.listConfigs(space), "-5");
    }

    private void delete() throws Exception {
        Report.check(writer.deleteConfig(run + "-1"), "1 was not deleted");
        Report.check(writer.deleteConfig(run + "-2", GROUP), "2 was not deleted");
        Report.check(writer.deleteConfig(run + "-5", GROUP, space), "5 was not deleted");
        names("remaining configs", () -> reader.listConfigs(space));
        report.soon(() -> Report.refused(404, "not exist", () -> reader.getConfig(run + "-1")));
        writer.deleteConfig(run + "-copy", "COPIES");
        writer.deleteNamespace(space);
    }
}
