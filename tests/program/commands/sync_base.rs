//! Import, `follow` and export share one sync base: the last state that both registries had in common. A second server
//! stands in for Nacos; `tests/suites/migration` runs the same steps against its mock and against real Nacos.

use super::with_users::{PASSWORD, TestServer};
use support::wait::wait_until_blocking;

/// A local cluster that has imported the configs `a` to `f` and one instance of each of `db` and `cache`.
struct ImportedCluster {
    here: TestServer,
    there: TestServer,
    /// The address of the other registry, with its credentials.
    remote: String,
}

impl ImportedCluster {
    fn start() -> ImportedCluster {
        let (here, there) = (TestServer::start(), TestServer::start());
        ["a", "b", "c", "d", "e", "f"]
            .iter()
            .for_each(|name| put_config(&there, name, "old"));
        there.run_ok("service register db 10.0.0.1:80");
        there.run_ok("service register cache 10.0.0.1:80");
        let remote = format!("{} --remote-user nacos --remote-password {PASSWORD}", there.url());
        here.run_ok(&format!("import nacos {remote} --without-users"));
        ImportedCluster { here, there, remote }
    }

    /// Applies one change of each kind.
    fn diverge(&self) {
        let (here, there) = (&self.here, &self.there);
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

/// The contents of `a` to `f`, and the numbers of instances of `db` and `cache`.
fn state(server: &TestServer) -> String {
    let get = |target: String| server.node.send_request("GET", &format!("/nacos/v1{target}"));
    let configs = ["a", "b", "c", "d", "e", "f"]
        .map(|name| get(format!("/cs/configs?group=DEFAULT_GROUP&dataId={name}")));
    let configs = configs.map(|answer| {
        if answer.status == 200 {
            answer.body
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
fn follow_lists_writes_and_keeps_changes_of_both_sides() {
    let sides = ImportedCluster::start();
    let ImportedCluster { here, there, remote } = &sides;
    sides.diverge();
    let (before, planned) = (
        state(there),
        here.run_ok(&format!("follow nacos {remote} --dry-run")),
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
    assert_eq!(state(there), before);
    there
        .run("config get rnacos.follow")
        .assert_exit(1, "rnacos.follow not found");
    assert!(here.run_ok(&format!("follow nacos {remote}")).contains(to_there));
    for side in [here, there] {
        wait_until_blocking("both sides have all changes", || {
            state(side) == "here there - - there old [0, 0]"
        });
    }
    let status = here.run_ok("follow status");
    let conflicts: Vec<_> = status
        .lines()
        .filter(|line| line.starts_with("conflict"))
        .collect();
    assert_eq!(
        conflicts,
        ["conflict (changed on both sides): public/DEFAULT_GROUP/e"]
    );

    // The sync base (the last common state) outlives the sync task.
    wait_until_blocking("following ends", || here.run("follow finish").code == 0);
    wait_until_blocking("the task is gone", || here.run("follow status").code == 1);
    put_config(there, "a", "newer");
    here.run_ok(&format!(
        "export nacos {remote} --policy overwrite --prune --without-users"
    ));
    assert_eq!(state(there), "newer there - - there old [0, 0]");
}

#[test]
fn export_and_import_keep_target_only_changes() {
    let sides = ImportedCluster::start();
    let ImportedCluster { here, there, remote } = &sides;
    sides.diverge();
    let exported = here.run_ok(&format!(
        "export nacos {remote} --policy overwrite --prune --without-users"
    ));
    assert_eq!(state(there), "here there - - here old [0, 0]");
    assert_eq!(exported.matches("conflict").count(), 1, "{exported}");
    put_config(here, "a", "newer");
    here.run_ok("config rm f");
    here.run_ok(&format!(
        "import nacos {remote} --policy overwrite --without-users"
    ));
    assert_eq!(state(here), "newer there - old here - [0, 1]");
    here.run_ok(&format!(
        "import nacos {remote} --policy overwrite --without-users --ignore-base"
    ));
    assert_eq!(state(here), "here there - old here old [0, 1]");
}

#[test]
fn export_reports_item_created_on_both_sides_as_conflict() {
    let ImportedCluster { here, there, remote } = &ImportedCluster::start();
    put_config(here, "new", "here");
    put_config(there, "new", "there");
    let exported = here.run_ok(&format!(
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
fn sync_base_does_not_apply_to_another_registry() {
    let (sides, empty) = (ImportedCluster::start(), TestServer::start());
    let remote = format!("{} --remote-user nacos --remote-password {PASSWORD}", empty.url());
    let planned = sides.here.run_ok(&format!("follow nacos {remote} --dry-run"));
    assert!(
        planned.starts_with("There is no sync base") && planned.contains("0 writes to this cluster"),
        "{planned}"
    );
    sides
        .here
        .run_ok(&format!("export nacos {remote} --without-users"));
    assert_eq!(state(&empty), "old old old old old old [1, 1]");
    // The sync base (the last common state) still applies to the same registry under another name.
    sides.there.run_ok("config rm a");
    let planned = sides.here.run_ok(&format!(
        "follow nacos {} --dry-run",
        sides.remote.replace("127.0.0.1", "localhost")
    ));
    assert!(
        planned.contains("1 write to this cluster:\n- config public/DEFAULT_GROUP/a"),
        "{planned}"
    );
}

#[test]
fn read_only_copy_syncs_type_change() {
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
