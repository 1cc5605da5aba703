//! Import, `follow` and export share one last-synced state: the data that both registries had in common. A
//! second server stands in for Nacos; `tests/suites/migration` runs the same steps against its mock and
//! against real Nacos.

use super::auth_server::{PASSWORD, TestServer};
use support::wait::wait_until_blocking;

/// A local cluster that has imported the configs `a` to `f` and one instance of each of `db` and `cache`.
struct ImportedCluster {
    target: TestServer,
    source: TestServer,
    /// The address of the other registry, with its credentials.
    remote: String,
}

impl ImportedCluster {
    fn start() -> ImportedCluster {
        let (target, source) = (TestServer::start(), TestServer::start());
        ["a", "b", "c", "d", "e", "f"]
            .iter()
            .for_each(|name| put_config(&source, name, "old"));
        source.run_ok("service register db 10.0.0.1:80");
        source.run_ok("service register cache 10.0.0.1:80");
        let remote = format!(
            "{} --remote-user nacos --remote-password {PASSWORD}",
            source.url()
        );
        target.run_ok(&format!("import nacos {remote} --without-users"));
        ImportedCluster {
            target,
            source,
            remote,
        }
    }

    /// Changes configs and instances so that the local and remote registries diverge in every way.
    fn make_diverging_changes(&self) {
        let (here, there) = (&self.target, &self.source);
        put_config(here, "a", "here");
        put_config(there, "b", "there");
        here.run_ok("config rm c");
        there.run_ok("config rm d");
        put_config(here, "e", "here");
        put_config(there, "e", "there");
        here.run_ok("service deregister db 10.0.0.1:80");
        there.run_ok("service deregister cache 10.0.0.1:80");
    }
}

fn put_config(server: &TestServer, name: &str, content: &str) {
    server.send_admin_request(
        "POST",
        &format!("/v1/cs/configs?group=DEFAULT_GROUP&dataId={name}&content={content}"),
    );
}

/// Returns the contents of configs `a` to `f`, and the instance counts of services `db` and `cache`.
fn registry_state(server: &TestServer) -> String {
    let get = |target: String| server.node.send_request("GET", &format!("/nacos/v1{target}"));
    let configs = ["a", "b", "c", "d", "e", "f"]
        .map(|name| get(format!("/cs/configs?group=DEFAULT_GROUP&dataId={name}")));
    let configs = configs.map(|response| {
        if response.status == 200 {
            response.body
        } else {
            "-".to_owned()
        }
    });
    let instances = ["db", "cache"].map(|name| {
        get(format!("/ns/instance/list?serviceName={name}"))
            .body
            .matches("\"port\"")
            .count()
    });
    format!("{} {instances:?}", configs.join(" "))
}

#[test]
fn sync_reports_its_writes_and_keeps_local_and_remote_changes() {
    let sides = ImportedCluster::start();
    let ImportedCluster {
        target,
        source,
        remote,
    } = &sides;
    sides.make_diverging_changes();
    let (before, planned) = (
        registry_state(source),
        target.run_ok(&format!("follow nacos {remote} --dry-run")),
    );
    let to_there = "\n~ config public/DEFAULT_GROUP/a\n- config public/DEFAULT_GROUP/c\n- instance 10.0.0.1:80:DEFAULT of public/DEFAULT_GROUP/db\n";
    assert!(
        planned.starts_with("3 writes") && planned.contains(to_there),
        "{planned}"
    );
    assert!(
        planned.contains("~ config public/DEFAULT_GROUP/e (conflict)"),
        "{planned}"
    );
    target
        .run(&format!("follow nacos {remote}"))
        .assert_exit(1, "pass --yes");
    assert_eq!(registry_state(source), before);
    source
        .run("config get rnacos.follow")
        .assert_exit(1, "rnacos.follow not found");
    assert!(
        target
            .run_ok(&format!("follow nacos {remote} --yes"))
            .contains(to_there)
    );
    // Its provider may still be running, because the other registry lists it as healthy.
    wait_until_blocking("the deletion of the instance is held", || {
        target.run_ok("follow resolve").contains("DEFAULT_GROUP/db")
    });
    target.run_ok("follow resolve --all --keep ours --yes");
    for side in [target, source] {
        wait_until_blocking("both sides have all changes", || {
            registry_state(side) == "here there - - there old [0, 0]"
        });
    }
    let status = target.run_ok("follow status");
    let conflicts: Vec<_> = status
        .lines()
        .filter(|line| line.starts_with("conflict"))
        .collect();
    assert_eq!(
        conflicts,
        ["conflict (changed on both sides): public/DEFAULT_GROUP/e"]
    );

    // The last-synced state is kept after the registry sync stops.
    wait_until_blocking("following ends", || target.run("follow finish").code == 0);
    wait_until_blocking("the task is gone", || target.run("follow status").code == 1);
    put_config(source, "a", "newer");
    let export = format!("export nacos {remote} --policy overwrite --prune --without-users");
    let failed = target.run(&export);
    assert!(
        failed.code == 1 && failed.stdout.contains("undecided"),
        "{}",
        failed.stdout
    );
    assert_eq!(registry_state(source), "newer there - - there old [0, 0]");
    target.run_ok("follow resolve --all --keep ours");
    target.run_ok(&export);
    assert_eq!(registry_state(source), "here there - - there old [0, 0]");
}

#[test]
fn changed_attribute_needs_a_confirmation_only_if_rnacos_has_changed_it() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = &ImportedCluster::start();
    put_config(source, "a&desc=there", "old");
    put_config(source, "b", "there");
    put_config(target, "c&desc=here", "old");
    let follow = format!("follow nacos {remote}");
    target.run(&follow).assert_exit(1, "changes or deletes 1 item");

    put_config(source, "c&desc=here", "old");
    target.run_ok(&follow);
}

#[test]
fn finish_applies_only_to_its_namespaces() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = &ImportedCluster::start();
    target.run_ok(&format!("follow nacos {remote} --namespaces test"));
    wait_until_blocking("following ends", || target.run("follow finish").code == 0);
    put_config(source, "a", "there");

    target.run_ok(&format!("follow nacos {remote}"));
    wait_until_blocking("the change is copied", || {
        registry_state(target).starts_with("there")
    });
}

#[test]
fn export_prunes_a_healthy_instance_only_with_yes() {
    let sides = ImportedCluster::start();
    sides.target.run_ok("service deregister db 10.0.0.1:80");
    let export = format!("export nacos {} --policy overwrite --without-users", sides.remote);
    for flags in ["", " --prune --dry-run", " --prune"] {
        assert!(registry_state(&sides.source).ends_with("[1, 1]"));
        let output = sides.target.run(&format!("{export}{flags}"));
        let text = output.stdout + &output.stderr;
        assert!(text.contains("healthy in the target"), "{flags}: {text}");
    }
    assert!(registry_state(&sides.source).ends_with("[1, 1]"));
    sides.target.run_ok(&format!("{export} --prune --yes"));
    assert!(registry_state(&sides.source).ends_with("[0, 1]"));
}

#[test]
fn export_and_import_keep_target_only_changes() {
    let sides = ImportedCluster::start();
    let ImportedCluster {
        target,
        source,
        remote,
    } = &sides;
    sides.make_diverging_changes();
    let exported = target.run_ok(&format!(
        "export nacos {remote} --policy overwrite --prune --yes --without-users"
    ));
    assert_eq!(registry_state(source), "here there - - here old [0, 0]");
    assert_eq!(exported.matches("conflict").count(), 1, "{exported}");
    put_config(target, "a", "newer");
    target.run_ok("config rm f");
    // The source has deleted `d` and the instance of `cache`, which no import removes.
    let import = format!("import nacos {remote} --policy overwrite --without-users");
    let report = target.run(&import).assert_exit(1, "");
    assert!(report.contains("outdated in 2 items"), "{report}");
    assert_eq!(registry_state(target), "newer there - old here - [0, 1]");
    target.run(&format!("{import} --ignore-base")).assert_exit(1, "");
    assert_eq!(registry_state(target), "here there - old here old [0, 1]");
}

#[test]
fn export_reports_item_created_on_both_sides_as_conflict() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = &ImportedCluster::start();
    put_config(target, "new", "here");
    put_config(source, "new", "there");
    let exported = target.run_ok(&format!(
        "export nacos {remote} --policy overwrite --without-users"
    ));
    let conflicts: Vec<_> = exported
        .lines()
        .filter(|line| line.contains("conflict"))
        .collect();
    assert!(
        matches!(conflicts[..], [line] if line.contains("/new")),
        "{exported}"
    );
}

#[test]
fn last_synced_state_does_not_apply_to_another_registry() {
    let (sides, empty) = (ImportedCluster::start(), TestServer::start());
    let remote = format!("{} --remote-user nacos --remote-password {PASSWORD}", empty.url());
    let planned = sides.target.run_ok(&format!("follow nacos {remote} --dry-run"));
    assert!(
        planned.starts_with("There is no last-synced state") && planned.contains("0 writes to this cluster"),
        "{planned}"
    );
    sides
        .target
        .run_ok(&format!("export nacos {remote} --without-users"));
    assert_eq!(registry_state(&empty), "old old old old old old [1, 1]");
    // The last-synced state still applies to the same registry under another host name.
    sides.source.run_ok("config rm a");
    let planned = sides.target.run_ok(&format!(
        "follow nacos {} --dry-run",
        sides.remote.replace("127.0.0.1", "localhost")
    ));
    assert!(
        planned.contains("1 write to this cluster:\n- config public/DEFAULT_GROUP/a"),
        "{planned}"
    );
}

#[test]
fn read_only_replica_syncs_config_type_change() {
    let (here, there) = (TestServer::start(), TestServer::start());
    there.run_ok("config put a one -n prod --type text");
    here.run_ok(&format!(
        "follow rnacos {} --remote-user nacos --remote-password {PASSWORD} --namespaces prod",
        there.url()
    ));
    wait_until_blocking("it is copied", || here.run("config get a -n prod").code == 0);
    there.run_ok("config put a one -n prod --type yaml");
    wait_until_blocking("its type is copied", || {
        here.run_ok("config ls -n prod").contains("yaml")
    });
}

#[test]
fn number_of_bases_is_bounded_and_the_first_is_kept() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = &ImportedCluster::start();
    for number in 0..20 {
        target.send_admin_request(
            "PUT",
            &format!("/v3/console/rnacos/follow/registry?source=copy{number}:8848"),
        );
    }
    let import = |alias: &str| {
        target.run(&format!(
            "import nacos {remote} --without-users --dry-run --same-as {alias}"
        ))
    };
    import("copy4:8848").assert_exit(1, "has no sync base");
    assert_eq!((import("copy5:8848").code, import(&source.url()).code), (0, 0));
}

#[test]
fn local_gray_version_makes_remote_deletion_a_conflict() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = &ImportedCluster::start();
    put_config(target, "a&tag=t", "gray");
    source.run_ok("config rm a");
    target.run_ok(&format!("follow nacos {remote} --yes"));
    wait_until_blocking("the config is back", || registry_state(source).starts_with("old"));
    assert!(
        target
            .run_ok("follow status")
            .contains("conflict (changed on both sides): public/DEFAULT_GROUP/a")
    );
    assert_eq!(
        target.send_admin_request("GET", "/v1/cs/configs?group=DEFAULT_GROUP&dataId=a&tag=t"),
        "gray"
    );
}

fn instance_request(server: &TestServer, method: &str, parameters: &str) {
    let target = format!("/v1/ns/instance?serviceName=pay&ip=127.0.0.1&ephemeral=false&{parameters}");
    server.send_admin_request(method, &target);
}

/// The enabled instances of `pay`, as PORT=WEIGHT.
fn weights(server: &TestServer) -> Vec<String> {
    let body = server
        .node
        .send_request("GET", "/nacos/v1/ns/instance/list?serviceName=pay")
        .body;
    let list: serde_json::Value = serde_json::from_str(&body).expect("JSON");
    let hosts = list["hosts"].as_array().expect("hosts").iter();
    let mut weights = Vec::from_iter(hosts.map(|host| format!("{}={}", host["port"], host["weight"])));
    weights.sort();
    weights
}

#[test]
fn moved_provider_keeps_only_the_edits_of_operators() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = ImportedCluster::start();
    for port in 1..=8 {
        instance_request(&source, "POST", &format!("port={port}"));
    }
    instance_request(&source, "PUT", "port=1&weight=5");
    instance_request(&source, "POST", "port=2&enabled=false");
    instance_request(&source, "PUT", "port=3&enabled=false");
    target.run_ok(&format!("follow nacos {remote}"));
    wait_until_blocking("the instances are copied", || weights(&target).len() == 6);

    for port in 1..=3 {
        instance_request(&source, "DELETE", &format!("port={port}"));
        instance_request(&target, "POST", &format!("port={port}"));
    }
    let expected = ["1=5.0", "2=1.0", "4=1.0", "5=1.0", "6=1.0", "7=1.0", "8=1.0"];
    wait_until_blocking("the state is read back", || {
        weights(&target) == expected && weights(&source) == expected
    });

    target.run_ok("follow finish --force");
    instance_request(&target, "POST", "port=1");
    assert_eq!(weights(&target), expected);
}

#[test]
fn end_of_maintenance_is_not_reverted_by_its_own_copy() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = ImportedCluster::start();
    target.run_ok(&format!("follow nacos {remote}"));
    for port in 1..=8 {
        instance_request(&target, "POST", &format!("port={port}"));
    }
    wait_until_blocking("the instances are copied", || weights(&source).len() == 8);
    target.run_ok("machine offline 127.0.0.1:1 --yes");
    wait_until_blocking("the maintenance is copied", || weights(&source).len() == 7);
    instance_request(&target, "DELETE", "port=1");
    wait_until_blocking("the deregistration is copied", || {
        !source.run_ok("machine get 127.0.0.1").contains("127.0.0.1:1 ")
    });

    target.run_ok("machine online 127.0.0.1:1");
    instance_request(&target, "POST", "port=1");
    wait_until_blocking("the instance is online on both sides", || {
        weights(&source).len() == 8 && weights(&target).len() == 8
    });
}

#[test]
fn prune_deletes_a_healthy_instance_only_with_yes() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = ImportedCluster::start();
    target.run_ok("service deregister db 10.0.0.1:80");
    let export = format!("export nacos {remote} --policy overwrite --prune --without-users");
    assert!(target.run(&export).assert_exit(1, "").contains("--prune --yes"));
    assert!(source.run_ok("service get db").contains("10.0.0.1:80"));
    assert!(target.run_ok(&format!("{export} --yes")).contains("1 deleted"));
}

#[test]
fn import_names_retired_instances_and_skips_the_marker() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = ImportedCluster::start();
    source.run_ok("service deregister db 10.0.0.1:80");
    put_config(&source, "rnacos.follow", "marker");
    let import = format!("import nacos {remote} --without-users --policy overwrite");
    let report = target.run(&import).assert_exit(1, "");
    let named = Vec::from_iter(report.lines().filter(|line| line.starts_with('?')));
    assert_eq!(named.len(), 1, "{report}");
    assert!(
        named[0].contains("10.0.0.1:80 of public/DEFAULT_GROUP/db"),
        "{report}"
    );
    assert!(!target.run_ok("config ls").contains("rnacos.follow"));
}

#[test]
fn imported_gray_version_is_promoted_only_after_a_merge() {
    let ImportedCluster {
        target,
        source,
        remote,
    } = ImportedCluster::start();
    source.write("gray", "gray");
    source.run_ok("config put a gray --ips 10.0.0.1");
    put_config(&source, "a", "hotfix");
    target.run_ok(&format!(
        "import nacos {remote} --without-users --policy overwrite"
    ));
    target
        .run("config gray promote a")
        .assert_exit(1, "it is unknown which stable version");
    assert_eq!(target.run_ok("config get a"), "hotfix");
}
