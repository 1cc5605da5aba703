//! No node serves other machines until an operator has chosen whether applications must log in.
//!
//! All nodes here listen on loopback. A request with a forwarding header stands for another machine.

mod joining;
mod local_node;
mod site;
mod switch;

use self::Addresses::{Image, Loopback, NacosMode, PeerAddress};
use self::Outcome::{Local, LoginsRequired, Open, Refused};
use self::site::{Outcome, SETTINGS, Site};

/// Where a node would be reached.
#[derive(Clone, Copy, Debug)]
enum Addresses {
    Loopback,
    PeerAddress,
    Image,
    NacosMode,
}

impl Addresses {
    fn settings(self) -> &'static str {
        match self {
            Loopback => "",
            PeerAddress => "RNACOS_RAFT_NODE_ADDR=node-1.invalid:9848",
            Image => "RNACOS_CONTAINER_IMAGE=true",
            NacosMode => "RNACOS_NACOS_COMPAT=true\nMODE=standalone",
        }
    }
}

/// Runs `start` with each setting and each kind of address. `without_setting` has the outcomes for loopback and for
/// other addresses. The kinds of address run in parallel, because a starting node mostly waits.
fn check(is_switched_on: bool, without_setting: [Outcome; 2], start: impl Fn(&str) -> Outcome + Sync) {
    let check_settings = &|addresses: Addresses| {
        for setting in SETTINGS {
            let expected = match (setting, addresses) {
                ("", Loopback) => without_setting[0],
                ("", _) => without_setting[1],
                _ if is_switched_on || setting == "true" => LoginsRequired,
                _ => Open,
            };
            let settings = format!("RNACOS_ENABLE_OPEN_API_AUTH={setting}\n{}", addresses.settings());
            assert_eq!(start(&settings), expected, "{setting:?} with {addresses:?}");
        }
    };
    std::thread::scope(|scope| {
        for addresses in [Loopback, PeerAddress, Image, NacosMode] {
            scope.spawn(move || check_settings(addresses));
        }
    });
}

/// Checks a copy of the data directory of `original` for each case.
fn check_copies(original: &Site, is_switched_on: bool, without_setting: [Outcome; 2]) {
    check(is_switched_on, without_setting, |settings| {
        original.copy(settings).outcome()
    });
}

fn check_restores(is_switched_on: bool, without_setting: [Outcome; 2]) {
    let original = Site::new("");
    let node = original.start();
    original.set_switch(&node, is_switched_on).assert_ok();
    let backup = original.path().join("cluster.backup");
    original
        .run(&format!("backup {}", backup.display()))
        .expect("a backup");
    check(is_switched_on, without_setting, |settings| {
        let site = Site::new(settings);
        match site.run(&format!("restore {}", backup.display())) {
            Ok(report) => {
                let outcome = site.outcome();
                assert_eq!(report.contains("need no login"), outcome == Open, "{report}");
                outcome
            }
            Err(message) => {
                assert!(!site.path().join("db").exists(), "{message}");
                Outcome::from_refusal(&message)
            }
        }
    });
}

#[test]
fn new_data() {
    check(false, [Local, Refused], |settings| Site::new(settings).outcome());
}

#[test]
fn data_of_a_local_node() {
    check_copies(&Site::after_run("", false), false, [Local, Refused]);
}

#[test]
fn data_of_a_local_node_with_the_switch_on() {
    check_copies(&Site::after_run("", true), true, [Local, Refused]);
}

#[test]
fn data_of_a_node_that_has_lost_its_setting() {
    let site = Site::after_run("", false).copy("RNACOS_ENABLE_OPEN_API_AUTH=true");
    site.start().stop();
    check_copies(&site, false, [Refused, Refused]);
}

#[test]
fn data_of_a_node_that_has_lost_its_setting_with_the_switch_on() {
    let site = Site::after_run("RNACOS_ENABLE_OPEN_API_AUTH=observe", true);
    check_copies(&site, true, [LoginsRequired, LoginsRequired]);
}

#[test]
fn restored_data() {
    check_restores(false, [Local, Refused]);
}

#[test]
fn restored_data_with_the_switch_on() {
    check_restores(true, [LoginsRequired, LoginsRequired]);
}

#[test]
fn data_of_0_8_stays_usable_after_a_refusal() {
    let original = Site::from_0_8("open");
    check(false, [Refused, Refused], |settings| {
        let site = original.copy(settings);
        let outcome = site.outcome();
        if outcome == Refused {
            site.assert_is_at_level_8();
        }
        outcome
    });
}

/// That node was killed right after the switch was turned on, so only its log has the change.
#[test]
fn data_of_0_8_with_the_switch_on() {
    check_copies(&Site::from_0_8("switch"), true, [LoginsRequired, LoginsRequired]);
}
