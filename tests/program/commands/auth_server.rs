//! A test server with an administrator and the namespace `prod`, and helpers that run CLI commands against it.

use std::fs;
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use super::start_node_with_grpc;
use support::process::{Node, binary_path, wait_for_output};
use support::wait::wait_until_blocking;

pub(super) const PASSWORD: &str = "correct-horse-9";

pub(super) struct TestServer {
    pub(super) directory: TempDir,
    pub(super) node: Node,
    pub(super) token: String,
}

/// The result of a command.
#[derive(Debug)]
pub(super) struct CommandOutcome {
    pub(super) code: i32,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl CommandOutcome {
    /// Asserts the exit code, and that standard error contains a string.
    #[track_caller]
    pub(super) fn assert_exit(self, code: i32, in_stderr: &str) -> String {
        assert!(self.code == code && self.stderr.contains(in_stderr), "{self:#?}");
        self.stdout
    }
}

impl TestServer {
    pub(super) fn start() -> TestServer {
        let directory = TempDir::new().expect("a directory");
        let (node, _) = start_node_with_grpc(
            directory.path(),
            &format!("RNACOS_INIT_ADMIN_PASSWORD={PASSWORD}\n"),
        );
        let level = format!("rnacos_feature_level {}\n", domain::state::FEATURE_LEVEL_MAX);
        node.wait_until_ready();
        wait_until_blocking(&level, || {
            node.send_request("GET", "/metrics").body.contains(&level)
        });
        let token = wait_until_blocking("the administrator logs in", || log_in(&node, "nacos"));
        let server = TestServer {
            directory,
            node,
            token,
        };
        server.write("one", "value: 1");
        server.write("two", "value: 2");
        server.run_ok("namespace add prod --name Production");
        server
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.node.http_address())
    }

    pub(super) fn write(&self, name: &str, content: &str) {
        let path = self.directory.path().join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        fs::write(&path, content).expect("a file");
        fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("a file");
    }

    /// Runs a command without the settings of the server. Words such as `NAME=value` at its start are
    /// environment variables.
    pub(super) fn run_without_settings(&self, line: &str) -> CommandOutcome {
        let mut words = line.split(' ').peekable();
        let mut command = Command::new(binary_path());
        command
            .env_clear()
            .env("HOME", self.directory.path())
            .current_dir(self.directory.path());
        while let Some((name, value)) = words.peek().and_then(|word| word.split_once('=')) {
            command.env(name, value);
            words.next();
        }
        command
            .args(words)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let done = wait_for_output(command.spawn().expect("it starts"));
        CommandOutcome {
            code: done.status.code().expect("an exit code"),
            stdout: String::from_utf8_lossy(&done.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&done.stderr).into_owned(),
        }
    }

    /// Runs a command as the operator of the node.
    pub(super) fn run(&self, line: &str) -> CommandOutcome {
        self.run_without_settings(&format!("{line} -e env"))
    }

    #[track_caller]
    pub(super) fn run_ok(&self, line: &str) -> String {
        self.run(line).assert_exit(0, "")
    }

    #[track_caller]
    pub(super) fn run_json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run_ok(&format!("{line} --json"))).expect("JSON")
    }

    /// Sends a request as the administrator, and returns the response body.
    #[track_caller]
    pub(super) fn send_admin_request(&self, method: &str, target: &str) -> String {
        let response = self
            .node
            .send_request_with_token(&self.token, method, &format!("/nacos{target}"));
        assert_eq!(response.status, 200, "{target}: {}", response.body);
        response.body
    }

    /// Creates a user with one permission, and returns its token.
    pub(super) fn add_user(&self, name: &str, resource: &str, actions: &str) -> String {
        self.send_admin_request(
            "POST",
            &format!("/v1/auth/users?username={name}&password={PASSWORD}"),
        );
        self.run_ok(&format!("role add of-{name} {name}"));
        self.run_ok(&format!("permission grant of-{name} {resource} {actions}"));
        log_in(&self.node, name).expect("a token")
    }
}

fn log_in(node: &Node, user: &str) -> Option<String> {
    let response = node.send_request(
        "POST",
        &format!("/nacos/v3/auth/user/login?username={user}&password={PASSWORD}"),
    );
    let response: Value = serde_json::from_str(&response.body).ok()?;
    let token = response["accessToken"]
        .as_str()
        .filter(|token| *token != "AUTH_DISABLED");
    token.map(str::to_owned)
}
