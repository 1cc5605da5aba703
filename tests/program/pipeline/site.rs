//! A server process, and the three namespaces in which one seed runs.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use support::http::{encode_form, request};
use support::process::{
    Node, binary_path, combined_output, run_and_capture_output, write_file, write_settings,
};
use tempfile::TempDir;

use super::Served;

const PASSWORD: &str = "correct-horse-9";

/// The contents of the files in a directory, by relative path.
pub(super) type Files = BTreeMap<String, String>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Environment {
    Dev,
    Test,
    Prod,
}

impl Environment {
    pub(super) const ALL: [Environment; 3] = [Environment::Dev, Environment::Test, Environment::Prod];

    pub(super) fn name(self) -> &'static str {
        match self {
            Environment::Dev => "dev",
            Environment::Test => "test",
            Environment::Prod => "prod",
        }
    }
}

pub(super) struct Server {
    node: Node,
    dir: TempDir,
    token: String,
}

impl Server {
    pub(super) fn start() -> Server {
        let dir = TempDir::new().expect("a directory");
        let (port, _) = write_settings(dir.path(), &format!("RNACOS_INIT_ADMIN_PASSWORD={PASSWORD}\n"));
        let mut command = selected_binary(dir.path());
        command.args(["-e", "env"]);
        let node = Node::start_with_command(command, port, &dir.path().join("log")).ready();
        node.wait_for_feature_level();
        let token = node.admin_token(PASSWORD);
        Server { node, dir, token }
    }
}

fn selected_binary(dir: &Path) -> Command {
    let binary = std::env::var_os("PIPELINE_BINARY").map_or_else(binary_path, PathBuf::from);
    let mut command = Command::new(binary);
    command.env_clear().current_dir(dir);
    command
}

pub(super) struct CommandResult {
    pub(super) code: i32,
    pub(super) release: Option<u64>,
}

pub(super) struct Site<'a> {
    server: &'a Server,
    seed: u64,
    /// The steps so far, for the report of a violation.
    trace: Vec<String>,
}

impl<'a> Site<'a> {
    /// Creates the namespaces, each with the environment-specific key `db.host`.
    pub(super) fn create(server: &'a Server, seed: u64) -> Site<'a> {
        let mut site = Site {
            server,
            seed,
            trace: Vec::new(),
        };
        for environment in Environment::ALL {
            let namespace = site.namespace(environment);
            assert_eq!(site.run(&format!("namespace add {namespace}")).code, 0);
            let settings = [("namespaceId", namespace.as_str()), ("allow", r#"["db.host"]"#)];
            site.send("PUT", "/v3/console/rnacos/namespaces", &settings);
        }
        site
    }

    pub(super) fn namespace(&self, environment: Environment) -> String {
        format!("{}-{}", environment.name(), self.seed)
    }

    pub(super) fn log(&mut self, step: String) {
        self.trace.push(step);
    }

    #[track_caller]
    pub(super) fn check<T: PartialEq + Debug>(&self, invariant: &str, found: &T, expected: &T) {
        assert!(
            found == expected,
            "{}\n\nSEEDS={}: violated: {invariant}\n   found: {found:?}\nexpected: {expected:?}",
            self.trace.join("\n"),
            self.seed
        );
    }

    pub(super) fn run(&mut self, line: &str) -> CommandResult {
        let mut command = selected_binary(self.server.dir.path());
        command.env(
            "RNACOS_URL",
            format!("http://{}", self.server.node.http_address()),
        );
        command.env("RNACOS_TOKEN", &self.server.token);
        let output = run_and_capture_output(command.args(line.split(' ')).arg("--json"));

        let document: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let code = output.status.code().expect("an exit code");
        assert!(matches!(code, 0 | 1), "{line}: {}", combined_output(&output));
        self.log(format!("rnacos {line} => {code}: {}", document["message"]));
        CommandResult {
            code,
            release: document["release"].as_u64(),
        }
    }

    /// Runs `config push` or `config pull` for `test` in a fresh checkout. Also returns the files afterwards.
    pub(super) fn run_in_checkout(
        &mut self,
        files: &Files,
        command: &str,
        flags: &str,
    ) -> (CommandResult, Files) {
        let checkout = self.server.dir.path().join("checkout");
        for (path, content) in files {
            write_file(&checkout, path, content);
        }
        let test = self.namespace(Environment::Test);
        let result = self.run(&format!("config {command} checkout -n {test} --yes{flags}"));

        let mut files = Files::new();
        read_files(&checkout, "", &mut files);
        fs::remove_dir_all(checkout).expect("it is there");
        (result, files)
    }

    pub(super) fn publish_in_console(&mut self, environment: Environment, name: &str, content: &str) {
        let fields = [("content", content), ("type", "properties")];
        self.change_config("POST", "/v3/console/cs/config", environment, name, &fields);
    }

    pub(super) fn delete_in_console(&mut self, environment: Environment, name: &str) {
        self.change_config("DELETE", "/v3/console/cs/config", environment, name, &[]);
    }

    pub(super) fn publish_as_application(&mut self, environment: Environment, name: &str, content: &str) {
        self.change_config(
            "POST",
            "/v2/cs/config",
            environment,
            name,
            &[("content", content)],
        );
    }

    fn change_config(
        &mut self,
        method: &str,
        path: &str,
        environment: Environment,
        name: &str,
        fields: &[(&str, &str)],
    ) {
        let namespace = self.namespace(environment);
        let (group, data_id) = name.split_once('/').expect("a full name");
        let key = [
            ("namespaceId", namespace.as_str()),
            ("group", group),
            ("groupName", group),
            ("dataId", data_id),
        ];
        self.send(method, path, &[&key, fields].concat());
        self.log(format!("{method} {path} {namespace}/{name} {fields:?}"));
    }

    fn send(&self, method: &str, path: &str, fields: &[(&str, &str)]) {
        let target = format!("/nacos{path}?{}", encode_form(fields));
        let request = request(self.server.node.http_address(), method, &target);
        request.bearer(&self.server.token).send_blocking().assert_ok();
    }

    /// Reads these configs as an application does.
    pub(super) fn read_all(&self, environment: Environment, names: &[&'static str]) -> Served {
        let namespace = self.namespace(environment);
        let mut served = Served::new();
        for name in names {
            let (group, data_id) = name.split_once('/').expect("a full name");
            let query = encode_form(&[("tenant", &namespace), ("group", group), ("dataId", data_id)]);
            let response = self
                .server
                .node
                .send_request("GET", &format!("/nacos/v1/cs/configs?{query}"));
            if response.status != 404 {
                served.insert(*name, response.assert_ok().body);
            }
        }
        served
    }
}

fn read_files(dir: &Path, prefix: &str, files: &mut Files) {
    for entry in fs::read_dir(dir).expect("a directory") {
        let entry = entry.expect("an entry");
        let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() {
            read_files(&entry.path(), &format!("{path}/"), files);
        } else {
            files.insert(path, fs::read_to_string(entry.path()).expect("text"));
        }
    }
}
