//! A test server with an administrator and the namespace `prod`, and helpers that run CLI commands against it.

use std::fs;

use serde_json::Value;
use tempfile::TempDir;

use support::process::{Node, rnacos_command, run_and_capture_output, write_file};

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
        TestServer::start_with("")
    }

    /// `settings` are additional lines of the settings file.
    pub(super) fn start_with(settings: &str) -> TestServer {
        let directory = TempDir::new().expect("a directory");
        let node = Node::start_with_settings(
            directory.path(),
            &format!("RNACOS_INIT_ADMIN_PASSWORD={PASSWORD}\n{settings}"),
        );
        node.wait_until_ready();
        node.wait_for_feature_level();
        let token = node.admin_token(PASSWORD);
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
        write_file(self.directory.path(), name, content);
        fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("a file");
    }

    /// Runs a command without the settings of the server. Words such as `NAME=value` at its start are
    /// environment variables.
    pub(super) fn run_without_settings(&self, line: &str) -> CommandOutcome {
        let mut words = line.split(' ').peekable();
        let mut command = rnacos_command(self.directory.path());
        command.env("HOME", self.directory.path());
        while let Some((name, value)) = words.peek().and_then(|word| word.split_once('=')) {
            command.env(name, value);
            words.next();
        }
        let done = run_and_capture_output(command.args(words));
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
        let credentials = format!("username={name}&password={PASSWORD}");
        self.node.try_log_in(&credentials).expect("a token")
    }
}
