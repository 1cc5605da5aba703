//! No import, export or finish succeeds while its target keeps what the source has changed, deleted or revoked. A second
//! server stands in for Nacos.

use super::auth_server::{PASSWORD, TestServer};
use support::accounts::cheap_hash;
use support::wait::wait_until_blocking;

/// A cluster that has imported from another one the configs `a` to `c`, and the role and permission of `ann`.
struct Migration {
    new: TestServer,
    old: TestServer,
}

impl Migration {
    fn start() -> Migration {
        let migration = Migration {
            new: TestServer::start(),
            old: TestServer::start(),
        };
        for name in ["a", "b", "c"] {
            migration.old.run_ok(&format!("config put {name} one -n prod"));
        }
        migration.old.add_user("ann", "prod:*:*", "rw");
        // Unlike Nacos, rnacos does not give an import its password hashes.
        let user = format!("/v1/auth/users?username=ann&password={PASSWORD}");
        migration.new.send_admin_request("POST", &user);
        migration.run(0, "import nacos", "");
        migration
    }

    /// Runs a command against the old registry, and returns its report.
    #[track_caller]
    fn run(&self, code: i32, command: &str, flags: &str) -> String {
        let remote = format!(
            "{} --remote-user nacos --remote-password {PASSWORD}",
            self.old.url()
        );
        let line = format!("{command} {remote} {flags}");
        self.new.run(line.trim_end()).assert_exit(code, "")
    }
}

/// Runs the commands that a report names for the items that only `server` has.
fn run_suggested_removals(server: &TestServer, report: &str) {
    for line in report.lines().filter(|line| line.contains("remove it with")) {
        let command = line.split('`').nth(1).expect("a command").replace('\'', "");
        server.run_ok(command.trim_start_matches("rnacos "));
    }
}

#[test]
fn import_fails_until_what_the_source_has_deleted_is_removed() {
    let migration = Migration::start();
    let Migration { new, old } = &migration;
    old.run_ok("service register db 10.0.0.1:80");
    migration.run(0, "import nacos", "");
    old.run_ok("service deregister db 10.0.0.1:80");
    for name in ["a", "b", "c"] {
        old.run_ok(&format!("config rm {name} -n prod"));
    }
    old.run_ok("permission revoke of-ann prod:*:* rw");

    for flags in ["", "--policy overwrite --dry-run", "--policy abort"] {
        migration.run(1, "import nacos", flags);
    }
    migration.run(0, "import nacos", "--policy skip");
    migration.run(1, "import nacos", "--namespace prod --without-users");
    let report = migration.run(1, "import nacos", "--policy overwrite");
    assert!(report.contains("outdated in 5 items"), "{report}");

    run_suggested_removals(new, &report);
    migration.run(0, "import nacos", "--policy overwrite");
}

#[test]
fn change_in_the_source_fails_an_import_without_a_policy() {
    let migration = Migration::start();
    migration.old.run_ok("service register db 10.0.0.1:80");
    migration.run(0, "import nacos", "");
    migration.old.run_ok("service register db 10.0.0.1:80 --weight 5");
    migration.run(1, "import nacos", "");

    migration.old.run_ok("config put a two -n prod");
    migration.run(0, "import nacos", "--policy skip");
    migration.run(0, "import nacos", "--policy overwrite");
    assert_eq!(migration.new.run_ok("config get a -n prod").trim(), "value: 2");
}

#[test]
fn what_only_the_target_has_created_or_changed_is_listed_but_no_failure() {
    let migration = Migration::start();
    let Migration { new, old } = &migration;
    for name in ["a", "b", "own"] {
        new.run_ok(&format!("config put {name} two -n prod"));
    }
    new.add_user("bob", "prod:*:*", "r");
    old.run_ok("config rm b -n prod");

    for flags in ["", "--policy overwrite"] {
        let report = migration.run(0, "import nacos", flags);
        for part in [
            "! config prod/DEFAULT_GROUP/a",
            "? config prod/DEFAULT_GROUP/b: was deleted in the source, but changed",
            "? config prod/DEFAULT_GROUP/own",
            "`rnacos user delete bob`",
        ] {
            assert!(report.contains(part), "{part}: {report}");
        }
    }
}

#[test]
fn accounts_of_one_source_do_not_fail_the_import_of_another() {
    let server = TestServer::start();
    let hash = cheap_hash(PASSWORD);
    let write_dump = |file: &str, user: &str, is_enabled: u8| {
        let dump = format!(
            "INSERT INTO config_info (data_id, group_id, content) VALUES ('{file}', 'g', 'x');\n\
             INSERT INTO users (username, password, enabled) VALUES ('{user}', '{}', {is_enabled});\n",
            hash.expose()
        );
        server.write(file, &dump);
    };
    write_dump("first.sql", "ann", 1);
    write_dump("second.sql", "bob", 1);
    server.run_ok("import sql first.sql");
    assert!(server.run_ok("import sql second.sql").contains("? user ann"));

    write_dump("first.sql", "ann", 0);
    let report = server.run("import sql first.sql").assert_exit(1, "");
    assert!(
        report.contains("? user ann: is missing in the source, which may be another registry"),
        "{report}"
    );
}

#[test]
fn import_does_not_claim_that_a_similar_source_has_deleted_what_it_never_had() {
    let server = TestServer::start();
    let hash = cheap_hash(PASSWORD);
    let insert =
        "INSERT INTO config_info (data_id, group_id, content) VALUES ('a', 'g', 'x'), ('b', 'g', 'x')";
    for (file, more_configs, user) in [("prod.sql", ", ('c', 'g', 'x')", "ann"), ("test.sql", "", "bob")] {
        let dump = format!(
            "{insert}{more_configs};\nINSERT INTO users (username, password, enabled) VALUES ('{user}', '{}', 1);\n",
            hash.expose()
        );
        server.write(file, &dump);
    }
    server.run_ok("import sql prod.sql");

    let report = server.run("import sql test.sql").assert_exit(1, "");
    for item in ["config public/g/c", "user ann"] {
        let line = format!("? {item}: is missing in the source, which may be another registry");
        assert!(report.contains(&line), "{report}");
    }
}

#[test]
fn import_does_not_claim_that_a_retired_source_has_deleted_a_config() {
    let migration = Migration::start();
    let Migration { new, old } = &migration;
    migration.run(0, "follow nacos", "");
    wait_until_blocking("the sync finishes", || new.run("follow finish").code == 0);
    wait_until_blocking("the sync has ended", || new.run("follow status").code == 1);

    old.run_ok("config rm a -n prod");
    let report = migration.run(1, "import nacos", "--policy overwrite");
    assert!(
        report.contains("/a: is missing in the source, which may be"),
        "{report}"
    );
}

#[test]
fn finish_fails_while_revoked_access_remains() {
    let migration = Migration::start();
    let Migration { new, old } = &migration;
    migration.run(0, "follow nacos", "");
    old.run_ok("user delete ann");
    new.add_user("bob", "prod:*:*", "r");

    let refusal = new.run("follow finish").assert_exit(1, "");
    assert!(refusal.contains("`rnacos role remove of-ann ann`"), "{refusal}");

    new.run_ok("role remove of-ann --all");
    wait_until_blocking("the sync finishes", || new.run("follow finish").code == 0);
}

#[test]
fn export_fails_while_the_target_keeps_what_was_deleted_or_revoked() {
    let migration = Migration::start();
    let Migration { new, old } = &migration;
    old.add_user("bob", "prod:*:*", "r");
    let report = migration.run(0, "export nacos", "--policy overwrite");
    assert!(report.contains("? user bob"), "{report}");
    assert!(report.contains("cannot compare or copy passwords"), "{report}");

    new.run_ok("config rm a -n prod");
    migration.run(1, "export nacos", "--policy overwrite");
    migration.run(0, "export nacos", "--policy skip");
    migration.run(0, "export nacos", "--policy overwrite --prune");

    new.run_ok("permission revoke of-ann prod:*:* rw");
    let report = migration.run(1, "export nacos", "--policy overwrite --prune");
    assert!(
        report.contains("? permission of-ann prod:*:* rw: was imported"),
        "{report}"
    );
    old.run_ok("permission revoke of-ann prod:*:* rw");
    migration.run(0, "export nacos", "--policy overwrite --prune");
}

#[test]
fn accounts_that_only_this_cluster_has_do_not_fail_an_export() {
    let migration = Migration::start();
    migration.new.add_user("bob", "prod:*:*", "r");
    for flags in ["--policy overwrite --dry-run", "--policy overwrite"] {
        let report = migration.run(0, "export nacos", flags);
        for line in ["- user bob", "- role of-bob", "- permission of-bob"] {
            assert!(report.contains(line), "{report}");
        }
    }
}

#[test]
fn export_after_a_finish_fails_if_a_deleted_config_has_returned() {
    let migration = Migration::start();
    let Migration { new, old } = &migration;
    migration.run(0, "follow nacos", "");
    new.run_ok("config rm a -n prod");
    wait_until_blocking("the deletion is synced", || {
        old.run("config get a -n prod").code == 1
    });
    wait_until_blocking("the sync finishes", || new.run("follow finish").code == 0);
    wait_until_blocking("the sync has ended", || new.run("follow status").code == 1);

    old.run_ok("config put new one -n prod");
    migration.run(0, "export nacos", "--policy overwrite --prune");
    old.run_ok("config put a one -n prod");
    let report = migration.run(1, "export nacos", "--policy overwrite --prune");
    assert!(
        report.contains("? config prod/DEFAULT_GROUP/a: deleted in the source"),
        "{report}"
    );
}

#[test]
fn offline_ephemeral_instances_are_a_warning_in_both_directions() {
    let migration = Migration::start();
    for (server, command) in [(&migration.old, "import nacos"), (&migration.new, "export nacos")] {
        for values in ["port=1", "port=2&enabled=false", "port=3&weight=0"] {
            let target = format!("/v1/ns/instance?serviceName=pay&ip=10.0.0.1&{values}");
            server.send_admin_request("POST", &target);
        }
        let report = migration.run(0, command, "");
        let is_named = [1, 2, 3].map(|port| report.contains(&format!("instance 10.0.0.1:{port} of")));
        assert_eq!(is_named, [false, true, true], "{report}");
    }
}
