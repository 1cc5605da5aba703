//! Import from the database of a Nacos server. Compiled only with the feature `mysql`, and needs MariaDB.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use super::run::{run, start_node_in_temp_dir, try_run};
use support::ports;
use support::process::{
    Node, combined_output, operator_command, run_and_capture_output, run_successfully, write_file,
    write_settings,
};
use support::wait::wait_until_blocking;

const NACOS_SQL_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/migration/nacos.sql");

/// A running MariaDB with the Nacos tables. Killed on drop.
pub(crate) struct Database {
    process: Child,
    port: u16,
    dir: TempDir,
}

impl Drop for Database {
    fn drop(&mut self) {
        // The process may have exited already, which is fine.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

fn find_program(name: &str) -> PathBuf {
    let dirs = ["/usr/sbin", "/usr/bin"];
    let mut found = dirs.iter().map(|dir| Path::new(dir).join(name));
    let path = found.find(|path| path.exists());
    path.unwrap_or_else(|| panic!("{name} is not in {dirs:?}; install MariaDB"))
}

impl Database {
    /// Starts the database with the sample data, and then executes `more_sql`.
    pub(crate) fn start(more_sql: &str) -> Database {
        let (server, install, client) = (
            find_program("mariadbd"),
            find_program("mariadb-install-db"),
            find_program("mariadb"),
        );
        let dir = TempDir::new().expect("a directory");
        let data = format!("--datadir={}", dir.path().join("data").display());
        let quiet = |command: &mut Command| {
            let command = command.stdout(Stdio::null()).stderr(Stdio::null());
            command.status().expect("it runs").success()
        };
        let mut install = Command::new(install);
        let install = install.args(["--no-defaults", &data, "--auth-root-authentication-method=normal"]);
        assert!(quiet(install), "there is no data folder for MariaDB");
        let (port, socket) = (
            ports::next_free_port(),
            format!("--socket={}", dir.path().join("s").display()),
        );
        let mut server = Command::new(server);
        let server = server
            .args([
                "--no-defaults",
                &data,
                &socket,
                "--bind-address=127.0.0.1",
                "--skip-name-resolve",
            ])
            .arg(format!("--port={port}"));
        // As root, MariaDB starts only with an explicit option.
        let server = if rustix::process::geteuid().is_root() {
            server.arg("--user=root")
        } else {
            server
        };
        let process = server
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("it starts");
        let database = Database { process, port, dir };
        let ask = || {
            let mut client = Command::new(&client);
            client.args([
                "--no-defaults",
                "-uroot",
                &socket,
                "--default-character-set=utf8mb4",
            ]);
            client
        };
        wait_until_blocking("the database answers", || quiet(ask().args(["-e", "SELECT 1"])));
        let tables = File::open(NACOS_SQL_PATH).expect("a file");
        assert!(quiet(ask().stdin(tables)), "the tables cannot be made");
        assert!(quiet(ask().args(["nacos", "-e", more_sql])), "{more_sql}");
        database
    }

    fn execute(&self, sql: &str) {
        let socket = format!("--socket={}", self.dir.path().join("s").display());
        let mut client = Command::new(find_program("mariadb"));
        run_successfully(client.args(["--no-defaults", "-uroot", &socket, "nacos", "-e", sql]));
    }

    pub(crate) fn url(&self) -> String {
        format!("mysql://nacos:se%20cret%401@127.0.0.1:{}/nacos", self.port)
    }
}

#[test]
fn nacos_database_is_imported_completely() {
    let database = Database::start("SELECT 1");
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let url = database.url();
    let output = try_run(dir, &["import", "mysql", &url, "--json"]);
    let reported = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{reported}");
    let report: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let items = report["items"].as_array().expect("items").iter();
    let created: Vec<_> = items.filter_map(|item| item["item"].as_str()).collect();
    let wanted = [
        "namespace dev",
        "config public/g/a.yaml",
        "config public/g/b.txt",
        "config dev/g/cipher-x",
        "variant beta of public/g/b.txt",
        "variant tag_canary of public/g/b.txt",
        "user ann",
        "role readers of ann",
        "permission readers :*:* r",
    ];
    assert_eq!(created, wanted);
    assert!(
        report["leftOut"].to_string().contains("the user is disabled"),
        "{report:#}"
    );
    assert_eq!(run(dir, &["config", "get", "a.yaml", "-g", "g"]), "a: 3 😀\r\n");
    let history = run(dir, &["config", "history", "b.txt", "-g", "g"]);
    assert!(history.contains("ann") && history.contains("bob"), "{history}");
    node.stop();
}

#[test]
fn single_node_does_not_start_beside_a_newer_database() {
    let database = Database::start("SELECT 1");
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    let settings = format!("RNACOS_INIT_DATA={}\n", database.url());
    let start = || Node::start_with_settings(dir, &settings).ready();
    let expect_refusal = |example: &str| {
        write_settings(dir, &settings);
        let output = run_and_capture_output(&mut operator_command(dir));
        let printed = combined_output(&output);
        assert_eq!(output.status.code(), Some(1), "{printed}");
        assert!(
            printed.contains(example) && printed.contains("RNACOS_INIT_DATA=none"),
            "{printed}"
        );
    };
    start().stop();
    start().stop();

    database.execute(
        "UPDATE config_info SET data_id = 'moved', content = 'new', md5 = MD5('new') WHERE data_id = 'b.txt'",
    );
    expect_refusal("config public/g/moved");
    database.execute("DELETE FROM config_info WHERE data_id = 'moved'");
    expect_refusal("config public/g/b.txt (deleted)");

    // A later publish shows that this node is the one in use.
    let node = Node::start_with_settings(dir, "RNACOS_INIT_DATA=none\n").ready();
    write_file(dir, "content", "own");
    run_successfully(operator_command(dir).args(["config", "put", "own", "content"]));
    node.stop();
    start().stop();

    database.execute(
        "UPDATE config_info SET content = 'later', md5 = MD5('later'), gmt_modified = NOW() + INTERVAL 1 MINUTE \
         WHERE data_id = 'a.yaml'",
    );
    expect_refusal("config public/g/a.yaml");
    drop(database);
    start().stop();
}
