//! A node's directory, and what happens when the node starts.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use support::http::{HttpResponse, request};
use support::process::{
    Node, RELEASED_FIXTURES_DIR, local_token, operator_command, run_successfully, run_with_input,
    unpack_archive, write_settings,
};
use support::wait::{block_on, wait_until_blocking};

/// The values of `RNACOS_ENABLE_OPEN_API_AUTH`. An empty one counts as unset.
pub(super) const SETTINGS: [&str; 4] = ["", "true", "false", "observe"];

pub(super) const CONFIG: &str = "/nacos/v1/cs/configs?dataId=a&group=g";
pub(super) const SWITCH: &str = "/nacos/v3/console/rnacos/access/required";

/// The response to another machine.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Outcome {
    /// The node does not start, and asks for the choice.
    Refused,
    Local,
    LoginsRequired,
    Open,
}

impl Outcome {
    #[track_caller]
    pub(super) fn from_refusal(message: &str) -> Outcome {
        for value in ["true", "false"] {
            let line = format!("\n  RNACOS_ENABLE_OPEN_API_AUTH={value} ");
            assert!(message.contains(&line), "{message}");
        }
        Outcome::Refused
    }

    pub(super) fn of_running_node(node: &Node) -> Outcome {
        let read = request(node.http, "GET", CONFIG).header("x-forwarded-for", "192.0.2.1");
        let response = read.send_blocking();
        match response.status {
            403 if response.body.contains("only its own machine") => Outcome::Local,
            403 => Outcome::LoginsRequired,
            200 | 404 => Outcome::Open,
            _ => panic!("{response:?}"),
        }
    }
}

pub(super) struct Site {
    dir: TempDir,
    http: u16,
    pub(super) grpc: u16,
}

impl Site {
    pub(super) fn new(settings: &str) -> Site {
        let dir = TempDir::new().expect("a directory");
        let (http, grpc) = write_settings(dir.path(), settings);
        Site { dir, http, grpc }
    }

    /// A node that has run with these settings and this position of the switch.
    pub(super) fn after_run(settings: &str, is_switched_on: bool) -> Site {
        let site = Site::new(settings);
        let node = site.start();
        site.set_switch(&node, is_switched_on).assert_ok();
        node.stop();
        site
    }

    /// A single node of version 0.8 without settings: `open` or `switch`.
    pub(super) fn from_0_8(name: &str) -> Site {
        let site = Site::new("");
        unpack_archive(
            &Path::new(RELEASED_FIXTURES_DIR).join("access/e60017cee.tar.gz"),
            site.path(),
        );
        std::fs::rename(site.path().join(name), site.path().join("db")).expect("a data directory");
        site
    }

    /// A copy of the data directory, with other settings.
    pub(super) fn copy(&self, settings: &str) -> Site {
        let copy = Site::new(settings);
        run_successfully(
            Command::new("cp")
                .arg("-R")
                .arg(self.path().join("db"))
                .arg(copy.path()),
        );
        copy
    }

    pub(super) fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Replaces a part of the settings.
    pub(super) fn edit_settings(&self, old: &str, new: &str) {
        let file = self.path().join("env");
        let settings = std::fs::read_to_string(&file).expect("settings");
        assert!(settings.contains(old), "{settings}");
        std::fs::write(file, settings.replace(old, new)).expect("settings");
    }

    pub(super) fn run(&self, line: &str) -> Result<String, String> {
        run_with_input(operator_command(self.path()).args(line.split(' ')), "")
    }

    pub(super) fn start(&self) -> Node {
        let node = self.try_start().expect("a running node");
        node.wait_for_feature_level();
        node
    }

    /// Returns the ready node, or its log if it has exited.
    pub(super) fn try_start(&self) -> Result<Node, String> {
        let node = Node::start(self.path(), "env", self.http);
        // The probe of Kubernetes does not wait for the 15 s in which a restored node expects registrations.
        let readiness = request(node.http, "GET", "/nacos/v2/console/health/readiness");
        let readiness = readiness.header("user-agent", "kube-probe/1.30");
        let exited = wait_until_blocking("the node is ready or has exited", || {
            let is_ready =
                block_on(readiness.clone().try_send()).is_ok_and(|response| response.status == 200);
            node.log_after_failure().map(Some).or(is_ready.then_some(None))
        });
        exited.map_or(Ok(node), Err)
    }

    pub(super) fn outcome(&self) -> Outcome {
        match self.try_start() {
            Ok(node) => Outcome::of_running_node(&node),
            Err(log) => Outcome::from_refusal(&log),
        }
    }

    /// Sends a request as a command on the node's machine does.
    pub(super) fn send_as_operator(&self, node: &Node, method: &str, target: &str) -> HttpResponse {
        node.send_request_with_token(&local_token(&self.path().join("db")), method, target)
    }

    pub(super) fn set_switch(&self, node: &Node, is_on: bool) -> HttpResponse {
        self.send_as_operator(node, "PUT", &format!("{SWITCH}?force=true&required={is_on}"))
    }

    /// Version 0.8 can use the data as long as no start has raised its feature level. So the next start must do that.
    pub(super) fn assert_is_at_level_8(&self) {
        let settings = "RNACOS_ENABLE_OPEN_API_AUTH=false\nRNACOS_FEATURE_LEVEL_MAX=9";
        let node = Node::start_with_settings(self.path(), settings).ready();
        node.wait_for_log(0, "raised the feature level");
        assert_eq!(node.send_request("GET", CONFIG).body, "stored-content");
    }
}
