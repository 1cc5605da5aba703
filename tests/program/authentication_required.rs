//! While client authentication is required, no port serves stored data without a login.
//!
//! Each test gives a node one history, for each way to require authentication. It then sends every HTTP route to the API
//! port and the console port, and every gRPC request, all without credentials.

mod anonymous;
mod node_states;

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use self::anonymous::{STORED_CONTENT, open_grpc_requests, open_routes, route_responses};
use support::accounts::cheap_hash;
use support::grpc_client::Client;
use support::ports::next_free_port;
use support::process::{
    Node, RELEASED_FIXTURES_DIR, local_token, operator_command, run_and_capture_output, run_successfully,
    run_with_input, unpack_archive, write_file, write_settings,
};
use support::wait::{block_on, wait_until_blocking};

const PASSWORD: &str = "correct-horse-9";
const SAMPLES_ARCHIVE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/migration/samples.tar.gz"
);

/// The ways to require client authentication.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Requirement {
    Setting,
    Switch,
    NacosVariable,
}

/// The directory and the ports of a node.
struct Site {
    directory: TempDir,
    requirement: Requirement,
    http: u16,
    console: u16,
    grpc: u16,
}

impl Site {
    fn new(requirement: Requirement, more: &str) -> Site {
        let directory = TempDir::new().expect("a directory");
        let console = next_free_port();
        let requiring = match requirement {
            Requirement::Setting => "RNACOS_ENABLE_OPEN_API_AUTH=true",
            Requirement::Switch => "",
            Requirement::NacosVariable => "RNACOS_NACOS_COMPAT=true\nRNACOS_REQUIRE_VOLUME=false",
        };
        let settings = format!("RNACOS_HTTP_CONSOLE_PORT={console}\n{requiring}\n{more}\n");
        let (http, grpc) = write_settings(directory.path(), &settings);
        Site {
            directory,
            requirement,
            http,
            console,
            grpc,
        }
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }

    /// A command with the environment of the node.
    fn command(&self) -> Command {
        let mut command = operator_command(self.path());
        if self.requirement == Requirement::NacosVariable {
            command
                .env("BASE_DIR", self.path())
                .env("NACOS_AUTH_ENABLE", "true");
        }
        command
    }

    /// Starts the node, and requires authentication before anything else happens.
    fn start(&self) -> Node {
        let node = Node::start_with_command(self.command(), self.http, &self.path().join("log")).ready();
        node.wait_for_feature_level();
        if self.requirement == Requirement::Switch {
            let switch = "/nacos/v3/console/rnacos/access/required?required=true&force=true";
            node.send_request_with_token(&self.local_token(), "PUT", switch)
                .assert_ok();
        }
        node
    }

    /// The token that commands on the node's machine use.
    fn local_token(&self) -> String {
        local_token(&self.path().join("db"))
    }

    #[track_caller]
    fn run(&self, line: &str) -> String {
        run_successfully(self.command().args(line.split(' ')))
    }

    fn try_run(&self, line: &str) -> Result<String, String> {
        run_with_input(operator_command(self.path()).args(line.split(' ')), "")
    }

    fn add_administrator(&self) {
        let mut add = operator_command(self.path());
        run_with_input(add.args(["user", "add", "ops", "--password-stdin"]), PASSWORD).expect("a user");
        self.run("role add ROLE_ADMIN ops");
    }

    fn write_dump(&self, password: &str) {
        let hash = cheap_hash(password);
        let dump = format!(
            "INSERT INTO users (username, password, enabled) VALUES ('nacos', '{}', 1);\n\
             INSERT INTO roles (username, role) VALUES ('nacos', 'ROLE_ADMIN');\n\
             INSERT INTO config_info (id, data_id, group_id, content, tenant_id) VALUES (1, 'b', 'g', 'dumped', '');\n",
            hash.expose()
        );
        write_file(self.path(), "nacos.sql", dump);
    }

    #[track_caller]
    fn assert_closed(&self, node: &Node, has_administrator: bool) {
        let token = self.local_token();
        let config = "/nacos/v1/cs/configs?dataId=a&group=g";
        let publish = format!("{config}&content={STORED_CONTENT}");
        node.send_request_with_token(&token, "POST", &publish).assert_ok();

        let mut open = open_routes(&route_responses(self.http), &[403]);
        // The console port serves only some of the routes.
        open.extend(open_routes(&route_responses(self.console), &[403, 404, 501]));
        open.extend(block_on(async {
            let client = Client::connect((Ipv4Addr::LOCALHOST, self.grpc).into()).await;
            open_grpc_requests(client, &[403]).await
        }));
        assert!(open.is_empty(), "{:?}: {open:#?}", self.requirement);
        assert_eq!(
            node.send_request_with_token(&token, "GET", config).body,
            STORED_CONTENT
        );

        let session = node
            .send_request("GET", "/nacos/v3/console/rnacos/session")
            .data();
        assert_eq!(
            session["needsSetup"], !has_administrator,
            "{:?}",
            self.requirement
        );
        let setup = node.send_request("POST", "/nacos/v1/auth/users/admin?setupCode=wrong");
        assert_eq!(
            setup.body.contains("have admin user"),
            has_administrator,
            "{setup:?}"
        );
    }
}

/// Checks a node with these settings for each way to require authentication. `history` starts it.
fn assert_closed_after(settings: &str, has_administrator: bool, history: impl Fn(&Site) -> Node) {
    for requirement in [
        Requirement::Setting,
        Requirement::Switch,
        Requirement::NacosVariable,
    ] {
        let site = Site::new(requirement, settings);
        let node = history(&site);
        site.assert_closed(&node, has_administrator);
        node.stop();
    }
}

#[test]
fn closed_without_administrator() {
    assert_closed_after("", false, Site::start);
}

#[test]
fn closed_after_setup_link() {
    assert_closed_after("", true, |site| {
        let node = site.start();
        let lines = node.wait_for_log(0, " setup code: ");
        let code = lines.last().and_then(|line| line.split_whitespace().last());
        let code = code.expect("a setup code");
        let setup = format!("/nacos/v1/auth/users/admin?setupCode={code}&password={PASSWORD}");
        node.send_request("POST", &setup).assert_ok();
        node
    });
}

#[test]
fn closed_with_initial_password() {
    assert_closed_after(&format!("RNACOS_INIT_ADMIN_PASSWORD={PASSWORD}"), true, |site| {
        let node = site.start();
        node.admin_token(PASSWORD);
        node
    });
}

#[test]
fn closed_after_local_commands() {
    assert_closed_after("", true, |site| {
        let node = site.start();
        site.add_administrator();
        node
    });
}

#[test]
fn closed_after_sql_import() {
    assert_closed_after("", true, |site| {
        let node = site.start();
        site.write_dump(PASSWORD);
        site.run("import sql nacos.sql");
        node.admin_token(PASSWORD);
        node
    });
}

#[test]
fn closed_after_import_from_running_registry() {
    let source = Site::new(Requirement::Setting, "");
    let source_node = source.start();
    source.add_administrator();
    assert_closed_after("", true, |site| {
        let node = site.start();
        // The source provides no password hashes, so the import assigns the role to an existing user.
        site.run("user add ops");
        site.run(&format!(
            "import nacos http://127.0.0.1:{} --remote-user ops --remote-password {PASSWORD}",
            source.http
        ));
        node
    });
    source_node.stop();
}

#[cfg(feature = "mysql")]
#[test]
fn closed_after_database_import() {
    let database =
        crate::commands::database::Database::start("INSERT INTO roles VALUES ('ann', 'ROLE_ADMIN')");
    assert_closed_after("", true, |site| {
        let node = site.start();
        site.run(&format!("import mysql {}", database.url()));
        node
    });
}

#[test]
fn closed_after_r_nacos_import() {
    assert_closed_after("", true, |site| {
        let node = site.start();
        unpack_archive(Path::new(SAMPLES_ARCHIVE), site.path());
        // Otherwise the default password of this administrator would stop the import.
        site.run("user add admin");
        // The import fails for one config of the sample, whose Data ID is invalid.
        run_and_capture_output(operator_command(site.path()).args([
            "import",
            "r-nacos",
            "rnacos-transfer.data",
        ]));
        node
    });
}

#[test]
fn closed_with_initial_data() {
    assert_closed_after("RNACOS_INIT_DATA=nacos.sql", true, |site| {
        site.write_dump(PASSWORD);
        let node = site.start();
        node.admin_token(PASSWORD);
        node
    });
}

#[test]
fn closed_after_restore() {
    for (flag, has_administrator) in [("", true), (" --without-users", false)] {
        assert_closed_after("", has_administrator, |site| {
            let node = site.start();
            site.add_administrator();
            site.run(&format!("backup cluster.backup{flag}"));
            node.stop();
            std::fs::remove_dir_all(site.path().join("db")).expect("the data directory");
            site.run("restore cluster.backup");
            site.start()
        });
    }
}

/// The data directory is from version 0.7, which has imported an SQL dump with an administrator.
#[test]
fn imported_administrator_of_0_7_counts() {
    let site = Site::new(Requirement::Setting, "");
    unpack_archive(
        &Path::new(RELEASED_FIXTURES_DIR).join("running/930e5df9.tar.gz"),
        site.path(),
    );
    let node = Node::start(site.path(), "env", site.http).ready();
    site.assert_closed(&node, true);
    node.admin_token(PASSWORD);
    node.stop();
}

#[test]
fn restore_warns_if_it_leaves_authentication_off() {
    let site = Site::new(Requirement::Switch, "RNACOS_ENABLE_OPEN_API_AUTH=observe");
    let node = site.start();
    site.run("backup complete.backup");
    site.run("backup partial.backup --without-users");
    node.stop();
    std::fs::remove_dir_all(site.path().join("db")).expect("the data directory");

    for (file, is_off) in [("complete.backup", false), ("partial.backup", true)] {
        let restore =
            run_and_capture_output(operator_command(site.path()).args(["restore", file, "--dry-run"]));
        let output = String::from_utf8_lossy(&restore.stderr);
        assert!(restore.status.success(), "{output}");
        assert_eq!(output.contains("will need no login"), is_off, "{output}");
    }
}

#[test]
fn public_password_of_administrator_is_reported_until_it_changes() {
    let site = Site::new(Requirement::Setting, "RNACOS_PASSWORD_POLICY=none");
    let node = site.start();
    site.write_dump("nacos");
    site.run("import sql nacos.sql");
    let notice = "administrator nacos has a publicly known password";
    wait_until_blocking("the notice", || {
        site.try_run("cluster status")
            .is_ok_and(|status| status.contains(notice))
    });
    let members =
        node.send_request_with_token(&site.local_token(), "GET", "/nacos/v3/console/rnacos/members");
    assert!(members.body.contains(notice), "{members:?}");
    node.wait_for_log(0, notice);

    site.run("user reset-password nacos");
    assert!(!site.run("cluster status").contains(notice));
    node.stop();
}

#[test]
fn setting_that_opens_an_api_keeps_its_effect_and_is_reported() {
    let site = Site::new(Requirement::Setting, "RNACOS_ENABLE_ADMIN_AUTH=false");
    let node = site.start();
    node.send_request("GET", "/nacos/v3/admin/core/namespace/list")
        .assert_ok();
    let status = site.run("cluster status");
    assert!(
        status.contains("RNACOS_ENABLE_ADMIN_AUTH=false allows anyone"),
        "{status}"
    );
    node.stop();
}
