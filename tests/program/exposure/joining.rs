//! Which nodes may join which clusters.

use super::site::Outcome::{Local, LoginsRequired, Open, Refused};
use super::site::{Outcome, Site};
use support::process::Node;
use support::wait::wait_until_blocking;

pub(super) const TOKEN: &str = "RNACOS_CLUSTER_TOKEN=correct-horse-battery";
const IMAGE: &str = "RNACOS_CONTAINER_IMAGE=true";
const TRUE: &str = "RNACOS_ENABLE_OPEN_API_AUTH=true";
const FALSE: &str = "RNACOS_ENABLE_OPEN_API_AUTH=false";

pub(super) fn joiner(first: &Site, id: usize, settings: &str) -> Site {
    let join = format!(
        "RNACOS_RAFT_NODE_ID={id}\nRNACOS_RAFT_JOIN_ADDR=127.0.0.1:{}",
        first.grpc
    );
    Site::new(&format!("{join}\n{settings}"))
}

pub(super) fn wait_for_voters(first: &Node, count: u32) {
    wait_until_blocking("the voters", || {
        let page = first.send_request("GET", "/metrics");
        page.metric::<u32>("rnacos_raft_members{kind=\"voter\"}") == count
    });
}

/// `expected` has the outcomes for a joining node without settings, in an image, with `false` and with `true`.
fn check(settings: &str, is_switched_on: bool, expected: [Outcome; 4]) {
    let first = Site::new(&format!("{TOKEN}\n{settings}"));
    let leader = first.start();
    if is_switched_on {
        first.set_switch(&leader, true).assert_ok();
    }
    let mut members = Vec::new();
    for (settings, expected) in ["", IMAGE, FALSE, TRUE].into_iter().zip(expected) {
        let site = joiner(&first, members.len() + 2, &format!("{TOKEN}\n{settings}"));
        let outcome = match site.try_start() {
            Ok(node) => {
                let outcome = Outcome::of_running_node(&node);
                node.stop();
                let node = site.try_start().expect("a restart");
                assert_eq!(Outcome::of_running_node(&node), outcome, "after a restart");
                members.push((node, site));
                outcome
            }
            Err(log) => Outcome::from_refusal(&log),
        };
        assert_eq!(outcome, expected, "{settings:?}");
        wait_for_voters(&leader, members.len() as u32 + 1);
        let page = leader.send_request("GET", "/metrics");
        assert_eq!(page.metric::<u32>("rnacos_raft_members{kind=\"other\"}"), 0);
    }
}

#[test]
fn local_cluster() {
    check("", false, [Local, Refused, Open, LoginsRequired]);
}

#[test]
fn local_cluster_with_the_switch_on() {
    check("", true, [Local, LoginsRequired, LoginsRequired, LoginsRequired]);
}

#[test]
fn open_cluster() {
    check(FALSE, false, [Refused, Refused, Open, LoginsRequired]);
}

#[test]
fn cluster_that_requires_logins_by_its_setting() {
    check(TRUE, false, [Refused, Refused, Open, LoginsRequired]);
}

#[test]
fn cluster_with_the_switch_on() {
    check(FALSE, true, [LoginsRequired; 4]);
}

#[test]
fn first_of_the_listed_members_creates_no_cluster_without_a_choice() {
    let site = Site::new(&format!("{IMAGE}\n{TOKEN}"));
    site.edit_settings(
        IMAGE,
        &format!("{IMAGE}\nRNACOS_RAFT_MEMBERS=127.0.0.1:{}", site.grpc),
    );
    assert_eq!(site.outcome(), Refused);
}

#[test]
fn several_members_that_require_logins_need_a_token() {
    let first = Site::new("");
    let leader = first.start();
    let second = joiner(&first, 2, "");
    let follower = second.start();
    wait_for_voters(&leader, 2);

    let switch = first.set_switch(&leader, true);
    assert!(
        switch.status == 400 && switch.body.contains("RNACOS_CLUSTER_TOKEN"),
        "{switch:?}"
    );
    let refusal = joiner(&first, 3, TRUE).try_start().err().expect("a refusal");
    assert!(refusal.contains("RNACOS_CLUSTER_TOKEN"), "{refusal}");
    follower.stop();
    second.edit_settings("RNACOS_DATA_DIR=db", &format!("RNACOS_DATA_DIR=db\n{TRUE}"));
    let refusal = second.try_start().err().expect("a refusal");
    assert!(refusal.contains("RNACOS_CLUSTER_TOKEN"), "{refusal}");
}

#[test]
fn refused_node_with_an_empty_disk_keeps_its_member_entry() {
    let settings = format!("{TOKEN}\n{FALSE}");
    let first = Site::new(&settings);
    let leader = first.start();
    let second = joiner(&first, 2, &settings);
    let _follower = second.start();
    let third = joiner(&first, 3, &settings);
    let lost = third.start();
    wait_for_voters(&leader, 3);

    lost.stop();
    std::fs::remove_dir_all(third.path().join("db")).expect("its disk is lost");
    let members = [&first, &second, &third].map(|site| format!("127.0.0.1:{}", site.grpc));
    third.edit_settings(
        &format!("RNACOS_RAFT_JOIN_ADDR={}", members[0]),
        &format!("RNACOS_RAFT_MEMBERS={}", members.join(",")),
    );
    third.edit_settings(FALSE, IMAGE);
    assert_eq!(third.outcome(), Refused);
    wait_for_voters(&leader, 3);

    third.edit_settings(IMAGE, FALSE);
    let rejoined = third.start();
    assert_eq!(Outcome::of_running_node(&rejoined), Open);
    let log = rejoined.wait_for_log(0, "logins: ").concat();
    assert!(log.contains("not required for applications"), "{log}");
}
