//! Gray releases that version 0.6 has started continue after an upgrade, and revert no hotfix.
//!
//! Each config of the fixture began with the content `old`. Gray versions have `gray`, and hotfixes `hotfix`. The file
//! `CONFIG-STEP.id` has the ID of an open proposal.
//!
//! | Config | Steps |
//! |---|---|
//! | `quiet` | started; an expansion and a promotion are scheduled |
//! | `hotfixed` | started, hotfix; an expansion is scheduled |
//! | `pending` | a start is proposed, hotfix |
//! | `late` | as `pending`, and the start was then published |
//! | `series` | started; a hotfix and then a promotion are scheduled |
//! | `rebased` | as `series`, and the hotfix was then published |
//!
//! Of the two instances of `db`, one is offline, and the other has a hidden key.

use domain::model::Md5;
use serde_json::json;
use support::process::{Node, client_command, run_with_input};
use tempfile::TempDir;

use super::unpack_for_upgrade;
use crate::upgrades::start;

struct Upgraded {
    node: Node,
    token: String,
    fixture: TempDir,
}

impl Upgraded {
    fn start() -> Upgraded {
        let fixture = unpack_for_upgrade("running/0c5b23ee");
        let node = start(&fixture.path().join("node"), &[]);
        let token = node.admin_token("Str0ng-and-long-1");
        Upgraded { node, token, fixture }
    }

    fn config(&self, line: &str, input: &str) -> Result<String, String> {
        let mut command = client_command(
            self.fixture.path(),
            self.node.http_address(),
            &self.token,
            &format!("config {line}"),
        );
        run_with_input(&mut command, input)
    }

    fn publish(&self, proposal: &str) -> Result<String, String> {
        let id =
            std::fs::read_to_string(self.fixture.path().join(format!("node/{proposal}.id"))).expect("an ID");
        self.config(&format!("publish {0} --revision {0}", id.trim()), "")
    }

    fn assert_step_would_revert_hotfix(&self, step: &str) {
        let refusal = self.config(&format!("gray {step}"), "").expect_err(step);
        assert!(refusal.contains("+hotfix"), "{refusal}");
        assert!(refusal.contains("would revert"), "{refusal}");
    }

    /// Version 0.6 did not store the stable content on which a gray version is based, so the upgrade derives it.
    fn assert_bases_are_derived(&self) {
        for step in ["promote hotfixed", "expand hotfixed --percent 90", "promote late"] {
            self.assert_step_would_revert_hotfix(step);
        }
        self.publish("quiet-expand").expect("an expansion");
        self.publish("quiet-promote").expect("a promotion");
        assert_eq!(self.config("get quiet", "").as_deref(), Ok("gray"));
    }
}

#[test]
fn gray_releases_of_version_0_6_continue() {
    let upgraded = Upgraded::start();
    upgraded.assert_bases_are_derived();
    upgraded.config("gray stop hotfixed", "").expect("a stop");
    upgraded
        .config("put hotfixed --percent 10", "both")
        .expect("a start");
    upgraded.config("gray promote hotfixed", "").expect("a promotion");
    upgraded.node.stop();
}

#[test]
fn gray_steps_of_version_0_6_revert_no_hotfix() {
    let upgraded = Upgraded::start();
    upgraded.assert_bases_are_derived();
    upgraded.publish("series-hotfix").expect("a hotfix");

    // Each of these steps was proposed for the content before the hotfix.
    for (config, step) in [
        ("hotfixed", "expand"),
        ("pending", "start"),
        ("series", "promote"),
        ("rebased", "promote"),
    ] {
        let refusal = upgraded.publish(&format!("{config}-{step}")).expect_err(config);
        assert!(
            refusal.contains("somebody has changed it meanwhile"),
            "{config}: {refusal}"
        );
        assert_eq!(
            upgraded.config(&format!("get {config}"), "").as_deref(),
            Ok("hotfix")
        );
    }

    // A merge moves the base of the gray version, and its undo restores the old base.
    let merge = format!("put late --gray percent --base {} -m merge", Md5::of(b"hotfix"));
    upgraded.config(&merge, "both").expect("a merge");
    upgraded
        .config("undo public -m merge --yes", "")
        .expect("an undo");
    upgraded.assert_step_would_revert_hotfix("promote late");
    upgraded.config(&merge, "both").expect("a merge");
    upgraded.config("gray promote late", "").expect("a promotion");

    let hosts = upgraded
        .node
        .send_request("GET", "/nacos/v1/ns/instance/list?serviceName=db")
        .json()["hosts"]
        .take();
    assert_eq!(hosts.as_array().map(Vec::len), Some(1));
    assert_eq!(hosts[0]["metadata"], json!({}));
    upgraded.node.stop();
}
