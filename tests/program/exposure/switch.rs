//! The switch and the settings of the nodes.

use super::joining::{TOKEN, joiner, wait_for_voters};
use super::site::{Outcome, SWITCH, Site};
use support::wait::{wait_until_blocking, watch_until_blocking};

#[test]
fn switch_needs_force_while_a_node_does_not_record_its_clients() {
    for (setting, has_administrator, status) in [
        ("observe", true, 200),
        ("", true, 200),
        ("observe", false, 400),
        ("false", true, 400),
    ] {
        let site = Site::new(&format!("RNACOS_ENABLE_OPEN_API_AUTH={setting}"));
        let node = site.start();
        if has_administrator {
            site.run("user add ops").expect("a user");
            site.run("role add ROLE_ADMIN ops").expect("a role");
        }
        let response = site.send_as_operator(&node, "PUT", &format!("{SWITCH}?required=true"));
        assert_eq!(response.status, status, "{setting}: {response:?}");
    }
}

#[test]
fn node_that_depends_on_the_switch_never_serves_without_it() {
    let first = Site::new(&format!("{TOKEN}\nRNACOS_ENABLE_OPEN_API_AUTH=false"));
    let leader = first.start();
    first.set_switch(&leader, true).assert_ok();
    let second = joiner(&first, 2, &format!("{TOKEN}\nRNACOS_ENABLE_OPEN_API_AUTH=false"));
    let _follower = second.start();
    let third = joiner(&first, 3, TOKEN);
    let dependent = third.start();
    wait_for_voters(&leader, 3);

    let refused = third.set_switch(&dependent, false);
    assert!(
        refused.body.contains("node 3 serves other machines only while"),
        "{refused:?}"
    );
    let unforced = format!("{SWITCH}?required=false");
    watch_until_blocking("the refusal of another node", || {
        let refused = first.send_as_operator(&leader, "PUT", &unforced);
        assert_eq!(refused.status, 400, "{refused:?}");
        refused.body.contains("node 3 serves other machines only while")
    });

    dependent.stop();
    let refused = first.send_as_operator(&leader, "PUT", &unforced);
    assert!(refused.body.contains("node 3 did not respond"), "{refused:?}");
    wait_until_blocking("the forced switch", || {
        first.set_switch(&leader, false).into_result()
    });
    assert_eq!(Outcome::of_running_node(&leader), Outcome::Open);

    let log = match third.try_start() {
        Ok(node) => wait_until_blocking("the node exits", || node.log_after_failure()),
        Err(log) => log,
    };
    assert_eq!(Outcome::from_refusal(&log), Outcome::Refused);
    assert_eq!(third.outcome(), Outcome::Refused);
}
