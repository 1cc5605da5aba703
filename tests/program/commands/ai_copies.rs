//! Copies of AI registry entries never hide a running entry, hand out an address of another namespace, or revert a
//! rollback.

use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::run::{run, run_expecting_failure, try_run};
use crate::released::unpack_data_of_level_8;
use support::http::{HttpResponse, request};
use support::process::{Node, combined_output, write_file};
use support::wait::wait_until_blocking;

/// A server ID that is lower than all derived ones.
const OTHER_ID: &str = "00000000-0000-4000-8000-000000000001";

/// A node with the namespaces `test` and `prod`.
struct Site {
    dir: TempDir,
    node: Node,
}

impl Site {
    fn start() -> Site {
        let site = Site::start_in(TempDir::new().expect("a directory"));
        for namespace in ["test", "prod"] {
            run(site.dir(), &["namespace", "add", namespace]);
        }
        site
    }

    fn start_in(dir: TempDir) -> Site {
        let open = "RNACOS_ENABLE_CONSOLE_AUTH=false\nRNACOS_ENABLE_ADMIN_AUTH=false\n";
        let node = Node::start_with_settings(dir.path(), open).ready();
        node.wait_for_feature_level();
        Site { dir, node }
    }

    fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Runs a command that must succeed. Returns its standard output and standard error.
    fn run(&self, line: &str) -> String {
        let output = try_run(self.dir(), &Vec::from_iter(line.split_whitespace()));
        let text = combined_output(&output);
        assert!(output.status.success(), "rnacos {line}: {text}");
        text
    }

    fn json(&self, line: &str) -> Value {
        let output = run(self.dir(), &Vec::from_iter(line.split_whitespace()));
        serde_json::from_str(&output).expect("JSON")
    }

    fn promote(&self, pattern: &str) -> String {
        self.run(&format!("config promote test prod {pattern} --yes"))
    }

    fn send(&self, verb: &str, path: &str, params: &[(&str, &str)]) -> HttpResponse {
        let request = request(self.node.http_address(), verb, &format!("/nacos/v3{path}"));
        request.query(params).send_blocking()
    }

    fn data(&self, verb: &str, path: &str, params: &[(&str, &str)]) -> Value {
        self.send(verb, path, params).data()
    }

    fn register(&self, namespace: &str, group: &str, service: &str) {
        let service = [
            ("namespaceId", namespace),
            ("groupName", group),
            ("serviceName", service),
        ];
        let address = [("ip", "127.0.0.1"), ("port", "9"), ("ephemeral", "false")];
        self.data("POST", "/client/ns/instance", &[service, address].concat());
    }

    /// Does what the application of the MCP server `weather` does when it starts.
    fn deploy_weather(&self, namespace: &str, version: &str) {
        let detail = json!({"version": version, "is_latest": true});
        let server = json!({"name": "weather", "protocol": "mcp-sse", "versionDetail": detail}).to_string();
        let params = [
            ("namespaceId", namespace),
            ("serverSpecification", &server),
            ("toolSpecification", "{}"),
        ];
        let status = self.send("POST", "/client/ai/mcp", &params).status;
        assert!([200, 409].contains(&status), "{status}");
        self.register(namespace, "mcp-endpoints", &format!("weather::{version}"));
    }

    /// Publishes the MCP server `maps` with a fixed address.
    fn put_maps(&self, namespace: &str, version: &str, host: &str) {
        let server = json!({"name": "maps", "protocol": "mcp-sse", "version": version});
        let endpoint = json!({"type": "DIRECT", "data": {"address": host, "port": 80}});
        let file = json!({"serverSpecification": server, "endpointSpecification": endpoint});
        write_file(self.dir(), "server", file.to_string());
        self.run(&format!("mcp put server -n {namespace}"));
    }

    /// Publishes the agent `travel`.
    fn put_travel(&self, namespace: &str, version: &str, host: &str) {
        let card = json!({"name": "travel", "version": version, "url": format!("http://{host}")});
        write_file(self.dir(), "card", card.to_string());
        self.run(&format!("agent put card -n {namespace}"));
    }

    fn put_prompt(&self, namespace: &str, text: &str) {
        write_file(self.dir(), "prompt", text);
        self.run(&format!("prompt put summary prompt -n {namespace}"));
    }

    fn change_prompt(&self, verb: &str, path: &str, namespace: &str, more: &[(&str, &str)]) {
        let prompt = [("namespaceId", namespace), ("promptKey", "summary")];
        self.data(
            verb,
            &format!("/admin/ai/prompt/{path}"),
            &[&prompt[..], more].concat(),
        );
    }

    fn set_stable(&self, namespace: &str, version: &str) {
        let labels = json!({"stable": version}).to_string();
        self.change_prompt("PUT", "labels", namespace, &[("labels", &labels)]);
    }

    /// What clients in production get for a label.
    fn prompt(&self, label: &str) -> Value {
        let params = [
            ("namespaceId", "prod"),
            ("promptKey", "summary"),
            ("label", label),
        ];
        self.send("GET", "/client/ai/prompt", &params).json()["data"]["template"].take()
    }

    /// An MCP server in production; null if it does not exist.
    fn server(&self, name: &str) -> Value {
        let response = self.send(
            "GET",
            "/admin/ai/mcp",
            &[("namespaceId", "prod"), ("mcpName", name)],
        );
        if response.status == 404 {
            Value::Null
        } else {
            response.data()
        }
    }

    /// The stored card of a version of the agent in production.
    fn card(&self, version: &str) -> Value {
        self.json(&format!("config get travel-{version} -g agent-version -n prod"))
    }

    fn configs(&self, namespace: &str) -> Vec<Value> {
        serde_json::from_value(self.json(&format!("config ls -n {namespace} --json"))).expect("a list")
    }

    /// Clones all configs of `test` to `prod`, as the console of Nacos does.
    fn clone_all(&self, policy: &str) -> Value {
        let list = [("namespaceId", "test"), ("pageNo", "1"), ("pageSize", "100")];
        let page = self.data("GET", "/admin/cs/config/list", &list);
        let rows = page["pageItems"].as_array().expect("configs").iter();
        let body = Value::from_iter(rows.map(|row| json!({"cfgId": row["id"]})));
        let target = format!("/nacos/v3/console/cs/config/clone?targetNamespaceId=prod&policy={policy}");
        let request = request(self.node.http_address(), "POST", &target);
        request.json(body).send_blocking().data()
    }
}

fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing in:\n{text}");
}

#[test]
fn bulk_copies_leave_entries_of_another_namespace_out() {
    let site = Site::start();
    site.deploy_weather("test", "1.1.0");
    site.put_maps("test", "1.0.0", "test.example");
    site.put_travel("test", "1.0.0", "test.example");
    site.deploy_weather("prod", "1.0.0");
    site.run("export zip test.zip -n test");
    site.run("backup all.backup");
    let before = site.configs("prod");

    let plan = site.promote("");
    assert_contains(&plan, "not copied: MCP server weather: applications register it");
    assert_contains(
        &plan,
        "MCP server maps: clients in prod would get the address test.example:80",
    );
    assert_contains(&site.promote("travel"), "use the pattern agent/travel");
    assert_contains(
        &site.run("import zip test.zip -n prod --policy overwrite"),
        "name agent/travel",
    );
    assert_contains(
        &site.run("restore all.backup --configs-of test --as prod --yes"),
        "--data-id mcp/maps",
    );
    for policy in ["ABORT", "OVERWRITE"] {
        let cloned = site.clone_all(policy);
        assert_eq!(cloned["skipCount"], site.configs("test").len(), "{cloned}");
        assert_contains(&cloned.to_string(), "name mcp/maps");
    }
    assert_eq!(site.configs("prod"), before);

    assert_contains(
        &site.promote("mcp/maps"),
        "+ MCP server maps: latest version 1.0.0; copies the address test.example:80",
    );
    let report = site.run("import zip test.zip -n prod --entry agent/travel --entry mcp/weather");
    assert_contains(&report, "agent travel with the address http://test.example");
    assert_contains(&report, "MCP server weather already exists with the ID");
    assert_eq!(site.card("1.0.0")["url"], "http://test.example");
    assert_eq!(site.server("weather")["version"], "1.0.0");
    run_expecting_failure(
        site.dir(),
        &["import", "zip", "test.zip", "-n", "prod", "--entry", "mcp/typo"],
    );

    // Only a new address needs another confirmation.
    site.put_maps("test", "1.1.0", "test.example");
    site.promote("");
    site.put_maps("test", "1.2.0", "other.example");
    site.promote("");
    assert_eq!(site.server("maps")["version"], "1.1.0");
    site.node.stop();
}

#[test]
fn entries_without_tags_or_a_uuid_are_not_promoted_as_text() {
    let site = Site::start();
    let versions = json!([{"version": "1"}]);
    let address = json!({"address": "test.example", "port": 80});
    for (name, content) in [
        (
            "agent/travel",
            json!({"name": "travel", "versionDetails": versions}),
        ),
        (
            "agent-version/travel-1",
            json!({"name": "travel", "version": "1", "url": "http://test.example"}),
        ),
        (
            "mcp-server-versions/m-mcp-versions.json",
            json!({"name": "maps", "versionDetails": versions}),
        ),
        (
            "mcp-server/m-1-mcp-server.json",
            json!({"name": "maps", "version": "1", "directEndpoint": address}),
        ),
        ("agent/own.json", json!({"name": "own"})),
    ] {
        write_file(site.dir(), "content", content.to_string());
        site.run(&format!("config put {name} content -n test"));
    }
    site.promote("");
    let promoted = site.configs("prod");
    assert_eq!(promoted.len(), 1, "{promoted:?}");
    assert_eq!(promoted[0]["dataId"], "own.json");
    site.node.stop();
}

#[test]
fn named_promotion_and_undo_keep_what_runs_in_the_target() {
    let site = Site::start();
    site.put_travel("prod", "1.0.0", "prod.example");
    site.register("prod", "agent-endpoints", "travel::1.0.0");
    site.put_travel("test", "1.0.0", "test.example");
    site.put_travel("test", "1.1.0", "test.example");
    assert_contains(
        &site.promote("agent/travel"),
        "where an application has released it",
    );
    assert_eq!(site.card("1.0.0")["url"], "http://prod.example");
    assert_eq!(site.card("1.1.0")["url"], "http://test.example");

    site.run("agent rm travel --release 1.1.0 -n prod");
    assert_contains(&site.promote("agent/travel"), "version 1.1.0 was deleted in prod");

    site.deploy_weather("test", "1.0.0");
    site.run("config promote test prod mcp/weather --yes -m first");
    site.deploy_weather("prod", "1.0.0");
    let undone = try_run(site.dir(), &["config", "undo", "prod", "-m", "first", "--yes"]);
    assert_eq!(undone.status.code(), Some(1));
    assert_contains(&combined_output(&undone), "applications run a version");
    assert_eq!(site.server("weather")["version"], "1.0.0");
    site.node.stop();
}

#[test]
fn put_reports_that_a_deleted_version_counts_as_rolled_back() {
    let site = Site::start();
    for version in ["1.0.0", "1.1.0"] {
        site.put_maps("prod", version, "maps.example");
        site.put_travel("prod", version, "travel.example");
    }
    for (command, name, file) in [("mcp", "maps", "server"), ("agent", "travel", "card")] {
        site.run(&format!("{command} rm {name} --release 1.1.0 -n prod"));
        let output = site.run(&format!("{command} put {file} -n prod"));
        assert_contains(&output, "as a rolled-back version");
        assert_contains(&output, &format!("rnacos {command} set-latest"));
        assert_eq!(
            site.json(&format!("{command} get {name} -n prod"))["version"],
            "1.0.0"
        );
    }
}

#[test]
fn named_promotion_does_not_copy_a_mark_that_applications_left_behind() {
    let site = Site::start();
    for namespace in ["test", "prod"] {
        site.deploy_weather(namespace, "1.0.0");
    }
    site.deploy_weather("prod", "1.1.0");
    for version in ["1.1.0", "1.2.0"] {
        let server = json!({"name": "weather", "protocol": "mcp-sse", "version": version}).to_string();
        site.data(
            "POST",
            "/client/ai/mcp",
            &[("namespaceId", "test"), ("serverSpecification", &server)],
        );
    }

    assert_contains(
        &site.promote("mcp/weather"),
        "~ MCP server weather: latest version 1.1.0",
    );
    assert_eq!(site.json("mcp get weather -n prod")["version"], "1.1.0");
}

#[test]
fn restore_and_import_keep_later_releases_and_rollbacks() {
    let site = Site::start();
    site.deploy_weather("prod", "1.0.0");
    site.put_travel("prod", "1.0.0", "prod.example");
    site.put_maps("prod", "1.0.0", "prod.example");
    site.put_maps("prod", "1.1.0", "prod.example");
    site.run("backup all.backup");
    site.run("export zip prod.zip -n prod");

    site.deploy_weather("prod", "1.1.0");
    let rollback = [
        ("namespaceId", "prod"),
        ("mcpName", "maps"),
        ("version", "1.0.0"),
        ("latest", "true"),
    ];
    site.data("POST", "/admin/ai/mcp/online", &rollback);
    site.run("agent rm travel -n prod");
    let before = site.configs("prod");
    assert_contains(
        &site.run("restore all.backup --configs-of prod --yes"),
        "not restored: mcp/weather",
    );
    assert_eq!(site.configs("prod"), before);

    // The archive is from this namespace, so its agent needs no confirmation.
    let report = site.run("import zip prod.zip -n prod --policy overwrite");
    assert_contains(&report, "version 1.1.0 was rolled back");
    assert_contains(&report, "an application has released version 1.1.0");
    assert_eq!(site.card("1.0.0")["url"], "http://prod.example");

    site.run("mcp rm weather --release 1.0.0 -n prod");
    for name in ["mcp/weather", "mcp/maps"] {
        site.run(&format!(
            "restore all.backup --configs-of prod --data-id {name} --yes"
        ));
    }
    let weather = site.server("weather");
    assert_eq!(
        weather["allVersions"].as_array().map(Vec::len),
        Some(2),
        "{weather}"
    );
    assert_eq!(weather["version"], "1.1.0");
    assert_eq!(site.server("maps")["version"], "1.0.0");

    assert_contains(
        &site.run("--data-dir restored restore all.backup"),
        "Restart the applications",
    );
    site.node.stop();
}

#[test]
fn migration_skips_a_name_that_has_another_id() {
    let [old, new] = [Site::start(), Site::start()];
    let server =
        json!({"id": OTHER_ID, "name": "weather", "protocol": "stdio", "version": "2.0.0"}).to_string();
    let params = [("namespaceId", "prod"), ("serverSpecification", &server)];
    old.data("POST", "/admin/ai/mcp", &params);
    old.put_maps("prod", "1.0.0", "prod.example");
    new.deploy_weather("prod", "1.0.0");
    let url = format!("http://{}", old.node.http_address());
    let conflict = "MCP server weather already exists";

    assert_contains(&new.run(&format!("import nacos {url} --without-users")), conflict);
    old.put_maps("prod", "1.1.0", "prod.example");
    new.run(&format!("import nacos {url} --without-users --policy overwrite"));
    assert_eq!(new.server("maps")["version"], "1.1.0");
    assert_contains(&new.run(&format!("export nacos {url} --without-users")), conflict);

    new.run(&format!("follow nacos {url} --yes"));
    wait_until_blocking("the sync lists the server", || {
        new.run("follow status").contains(conflict)
    });
    assert_contains(&new.run("follow finish"), conflict);
    assert_eq!(new.server("weather")["version"], "1.0.0");
    assert_eq!(old.server("weather")["version"], "2.0.0");

    let summary = json!({"name": "weather", "versionDetails": []}).to_string();
    let config = [
        ("namespaceId", "prod"),
        ("groupName", "mcp-server-versions"),
        ("dataId", "x-mcp-versions.json"),
        ("content", &summary),
    ];
    let rejected = new.send("POST", "/admin/cs/config", &config);
    assert_eq!(rejected.status, 400, "{rejected:?}");
    assert_contains(&rejected.body, "has the same name");
    new.node.stop();
    old.node.stop();
}

#[test]
fn old_namesakes_are_reported_and_the_one_with_providers_is_served() {
    // The data has `weather` 1.0.0 with a provider in `prod`, and a copy of 1.1.0 with another ID and no provider.
    let dir = TempDir::new().expect("a directory");
    unpack_data_of_level_8("namesakes", dir.path());
    let site = Site::start_in(dir);
    let id = OTHER_ID;

    assert_eq!(site.server("weather")["version"], "1.0.0");
    assert_eq!(site.run("mcp ls -n prod").matches("weather").count(), 1);
    let command = format!("rnacos config rm {id}-mcp-versions.json");
    wait_until_blocking("a notice names the copy", || {
        site.run("cluster status").contains(&command)
    });

    site.run("service deregister weather::1.0.0 127.0.0.1:9 -g mcp-endpoints -n prod");
    site.register("prod", "mcp-endpoints", "weather::1.1.0");
    wait_until_blocking("the other server is served", || {
        site.server("weather")["id"] == id
    });
    site.node.stop();
}

#[test]
fn promotion_carries_labels_and_keeps_their_rollbacks() {
    let site = Site::start();
    site.put_prompt("test", "reviewed");
    site.set_stable("test", "0.0.1");
    site.put_prompt("test", "experiment");
    assert_contains(&site.promote(""), "+ prompt summary 0.0.1, labelled stable");
    assert_eq!(
        [site.prompt("stable"), site.prompt("latest")],
        ["reviewed", "experiment"]
    );

    site.set_stable("test", "0.0.2");
    site.promote("");
    assert_eq!(site.prompt("stable"), "experiment");
    site.set_stable("prod", "0.0.1");
    assert_contains(&site.promote(""), "it was moved back from version 0.0.2");
    assert_eq!(site.prompt("stable"), "reviewed");

    site.put_prompt("test", "fixed");
    site.set_stable("test", "0.0.3");
    site.promote("");
    assert_eq!(site.prompt("stable"), "fixed");

    // A label that cannot be created holds back the next version, which its clients would get.
    site.change_prompt("PUT", "labels", "prod", &[("labels", "{}")]);
    site.change_prompt("POST", "offline", "prod", &[("version", "0.0.3")]);
    site.put_prompt("test", "second experiment");
    assert_contains(&site.promote(""), "label stable cannot be created");
    assert_eq!(site.prompt("latest"), "experiment");
    site.node.stop();
}

#[test]
fn higher_number_promotes_replaced_content_but_not_withdrawn_content() {
    let site = Site::start();
    for text in ["good", "bad", "fixed"] {
        site.put_prompt("test", text);
        site.promote("");
    }
    site.change_prompt("POST", "offline", "prod", &[("version", "0.0.2")]);

    site.put_prompt("test", "bad");
    assert_contains(&site.promote(""), "its content is offline in namespace prod");
    assert_eq!(site.prompt("latest"), "fixed");

    site.put_prompt("test", "good");
    site.promote("");
    assert_eq!(site.prompt("latest"), "good");

    write_file(site.dir(), "prompt", "bad");
    site.run("prompt put summary prompt -n prod --release 1.0.0");
    assert_eq!(site.prompt("latest"), "bad");
    site.node.stop();
}

#[test]
fn return_in_the_source_moves_a_label_away_from_an_offline_version() {
    let site = Site::start();
    for (text, version) in [("good", "0.0.1"), ("bad", "0.0.2")] {
        site.put_prompt("test", text);
        site.set_stable("test", version);
        site.promote("");
    }
    site.change_prompt("POST", "offline", "prod", &[("version", "0.0.2")]);

    site.put_prompt("test", "good");
    site.set_stable("test", "0.0.3");
    site.promote("");
    assert_eq!(site.prompt("stable"), "good");
    site.node.stop();
}

#[test]
fn promotion_adds_a_labelled_version_below_the_latest() {
    let site = Site::start();
    site.put_prompt("test", "reviewed");
    site.put_prompt("test", "experiment");
    site.promote("");
    site.set_stable("test", "0.0.1");
    site.promote("");
    assert_eq!(
        [site.prompt("stable"), site.prompt("latest")],
        ["reviewed", "experiment"]
    );
    site.node.stop();
}
