//! Every command that changes configs supports every publish mode: dry run, proposal, scheduled and emergency.

use std::path::Path;
use std::process::Output;

use serde_json::Value;
use support::accounts::{access_token_for, post_with_token, server_with_auth};
use support::process::{client_command, run_and_capture_output};
use support::test_server::TestServer;

/// Runs CLI commands in a working directory, as an administrator who may also bypass approvals.
struct AdminCli<'a> {
    server: &'a TestServer,
    token: &'a str,
    dir: &'a Path,
}

impl AdminCli<'_> {
    fn try_run(&self, arguments: &str) -> Output {
        let mut command = client_command(self.dir, self.server.address(), self.token, arguments);
        run_and_capture_output(&mut command)
    }

    #[track_caller]
    fn run(&self, arguments: &str) -> String {
        let output = self.try_run(arguments);
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    #[track_caller]
    fn run_json(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{arguments} --json"))).expect("JSON")
    }

    fn published_content(&self) -> String {
        String::from_utf8(self.try_run("config get a -n prod").stdout).expect("text")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_command_supports_every_publish_mode() {
    let (server, dir) = (
        server_with_auth().await,
        tempfile::tempdir().expect("a directory"),
    );
    let token = access_token_for(&server, "nacos").await;
    post_with_token(
        &server,
        "/nacos/v1/auth/roles",
        "role=ROLE_EMERGENCY&username=nacos",
        &token,
    )
    .await;
    let me = AdminCli {
        server: &server,
        token: &token,
        dir: dir.path(),
    };
    for text in ["old", "new"] {
        std::fs::write(dir.path().join(text), text).expect("a file");
    }
    for command in [
        "namespace add prod",
        "config put a old",
        "config put a old -n prod",
        "config pull copy -n prod",
        "backup all.backup",
        "namespace approvals prod 1 --approver-role *",
    ] {
        me.run(command);
    }
    let version = me.run_json("config history a -n prod")[0]["id"].take();
    let commands = [
        ("config put a old -n prod".to_owned(), "old"),
        (
            format!(
                "config rollback a {} -n prod",
                version.as_str().expect("a number")
            ),
            "old",
        ),
        ("config undo --yes --release ID".to_owned(), "old"),
        ("config undo prod --yes -m again".to_owned(), "old"),
        ("config promote public prod --yes".to_owned(), "old"),
        ("config push copy -n prod --yes --force".to_owned(), "old"),
        ("restore all.backup --configs-of prod --yes".to_owned(), "old"),
        ("config rm a -n prod".to_owned(), ""),
    ];
    for (command, after) in commands {
        let id = me.run_json("config put a new -n prod -m again --emergency test")["release"].to_string();
        let command = command.replace("ID", &id);
        for rejected in [command.clone(), format!("{command} --dry-run")] {
            let output = me.try_run(&rejected);
            let reason = String::from_utf8_lossy(&output.stderr);
            assert!(
                reason.contains("--propose") && !output.status.success(),
                "{rejected}: {output:?}"
            );
        }
        me.run(&format!("{command} --dry-run --emergency fire"));
        me.run(&format!("{command} --dry-run --propose"));
        for later in ["--propose", "--at 2096-01-01T02:00+08:00"] {
            let number = me.run_json(&format!("{command} {later}"))["proposal"].take();
            me.run(&format!("config withdraw {number}"));
        }
        assert_eq!(me.published_content(), "new", "{command}");
        me.run(&format!("{command} --emergency fire"));
        assert_eq!(me.published_content(), after, "{command}");
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn promotion_is_one_release_including_prompts() {
    let (server, dir) = (
        server_with_auth().await,
        tempfile::tempdir().expect("a directory"),
    );
    let token = access_token_for(&server, "nacos").await;
    let me = AdminCli {
        server: &server,
        token: &token,
        dir: dir.path(),
    };
    let mut release = Value::Null;
    for text in ["old", "new"] {
        std::fs::write(dir.path().join(text), text).expect("a file");
        for command in ["config put a", "prompt put greet", "prompt put part"] {
            me.run(&format!("{command} {text}"));
        }
        release = me.run_json("config promote public prod --yes")["release"].take();
    }
    assert_eq!(me.run("prompt get part -n prod").trim(), "new");
    me.run(&format!("config undo --yes --release {release}"));
    for prompt in ["greet", "part"] {
        assert_eq!(me.run(&format!("prompt get {prompt} -n prod")).trim(), "old");
    }
    assert_eq!(me.published_content(), "old");
    server.close().await;
}
