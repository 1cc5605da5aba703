//! A server with an administrator and the namespace `prod`, for commands that are written as one line.

use std::fs;
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use super::with_grpc;
use support::process::{Node, output_of, program};
use support::wait::until_blocking;

pub(super) const PASSWORD: &str = "correct-horse-9";

pub(super) struct TestServer {
    pub(super) directory: TempDir,
    pub(super) node: Node,
    token: String,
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
        let (node, _) = with_grpc(
            directory.path(),
            &format!("RNACOS_INIT_ADMIN_PASSWORD={PASSWORD}\n"),
        );
        let level = format!("rnacos_feature_level {}\n", domain::state::FEATURE_LEVEL_MAX);
        node.wait_until_ready();
        until_blocking(&level, || node.ask("GET", "/metrics").body.contains(&level));
        let token = until_blocking("the administrator logs in", || log_in(&node, "nacos"));
        let server = TestServer {
            directory,
            node,
            token,
        };
        server.write("one", "value: 1");
        server.write("two", "value: 2");
        server.ok("namespace add prod --name Production");
        server
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.node.http())
    }

    pub(super) fn write(&self, name: &str, content: &str) {
        let path = self.directory.path().join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        fs::write(&path, content).expect("a file");
        fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("a file");
    }

    /// Runs a command without the settings of the server. Words such as `NAME=value` at its start are variables.
    pub(super) fn run_bare(&self, line: &str) -> CommandOutcome {
        let mut words = line.split(' ').peekable();
        let mut command = Command::new(program());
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
        let done = output_of(command.spawn().expect("it starts"));
        CommandOutcome {
            code: done.status.code().expect("an exit code"),
            stdout: String::from_utf8_lossy(&done.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&done.stderr).into_owned(),
        }
    }

    /// Runs a command as the operator of the node.
    pub(super) fn run(&self, line: &str) -> CommandOutcome {
        self.run_bare(&format!("{line} -e env"))
    }

    #[track_caller]
    pub(super) fn ok(&self, line: &str) -> String {
        self.run(line).assert_exit(0, "")
    }

    #[track_caller]
    pub(super) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{line} --json"))).expect("JSON")
    }

    /// Sends a request as the administrator, and returns the response body.
    #[track_caller]
    pub(super) fn ask(&self, method: &str, target: &str) -> String {
        let answer = self.node.ask_as(&self.token, method, &format!("/nacos{target}"));
        assert_eq!(answer.status, 200, "{target}: {}", answer.body);
        answer.body
    }

    /// Creates a user with one permission, and returns its token.
    pub(super) fn add_user(&self, name: &str, resource: &str, actions: &str) -> String {
        self.ask(
            "POST",
            &format!("/v1/auth/users?username={name}&password={PASSWORD}"),
        );
        self.ok(&format!("role add of-{name} {name}"));
        self.ok(&format!("permission grant of-{name} {resource} {actions}"));
        log_in(&self.node, name).expect("a token")
    }
}

fn log_in(node: &Node, user: &str) -> Option<String> {
    let answer = node.ask(
        "POST",
        &format!("/nacos/v3/auth/user/login?username={user}&password={PASSWORD}"),
    );
    let answer: Value = serde_json::from_str(&answer.body).ok()?;
    let token = answer["accessToken"]
        .as_str()
        .filter(|token| *token != "AUTH_DISABLED");
    token.map(str::to_owned)
}
