//! A model checker: a breadth-first search of every execution of the real `Raft` struct within the bounds of a profile.
//!
//! ```text
//! cargo test -p raft --test model -- --nocapture              the small bounds, as in CI
//! MODEL_BOUNDS=large cargo test -p raft --test model reads    the large bounds of one profile, as in the nightly steps
//! cargo test -p raft --test model --features seeded-bugs injected -- --nocapture
//!                                                             the traces of injected bugs
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `profiles` | the searches for each subject |
//! | `bounds` | the limits of one search |
//! | `milestones` | what shows that a search has reached its subject |
//! | `event` | what can happen to a node |
//! | `node` | the driver of one node, and what the invariants observe |
//! | `catalog` | numbers node states and messages, and runs the real code once for each node state and event |
//! | `network` | the messages in flight, and their loss |
//! | `cluster` | the state of a cluster, and its successors |
//! | `invariants` | the safety properties |
//! | `search` | the search, and the shortest trace of a violation |
//!
//! `docs/internals/raft.md` says what this proves, and what it leaves to the simulator.

#[expect(dead_code, reason = "only the rule tests describe effects")]
mod common;

mod model {
    pub(crate) mod bounds;
    mod catalog;
    mod cluster;
    mod event;
    mod invariants;
    mod milestones;
    mod network;
    mod node;
    pub(crate) mod profiles;
    pub(crate) mod search;
}

use std::time::Instant;

use model::bounds::Bounds;
use model::profiles::{self, Profile};
use model::search::{Failure, search};

/// Searches the profile, and fails unless the search is complete, finds no violation and reaches its subject.
fn assert_safe(profile: &Profile) {
    let all_bounds = match std::env::var("MODEL_BOUNDS").as_deref() {
        Err(_) | Ok("small") => profile.small,
        Ok("large") => profile.large,
        Ok(other) => panic!("MODEL_BOUNDS={other} is neither small nor large"),
    };
    let mut unreached = profile.milestones.to_vec();
    for bounds in all_bounds {
        let start = Instant::now();
        let coverage = search(bounds, config()).unwrap_or_else(|failure| panic!("{bounds}:\n{failure}"));
        eprintln!("{bounds}: {coverage}, {:.1} s", start.elapsed().as_secs_f64());
        unreached.retain(|milestone| !coverage.milestones.contains(milestone));
    }
    assert!(unreached.is_empty(), "no execution reaches {unreached:?}");
}

/// Raft settings with which a compaction removes all applied entries, and a snapshot has several chunks.
fn config() -> raft::Config {
    raft::Config {
        retained_bytes_max: 0,
        chunk_bytes_max: 8,
        ..raft::Config::default()
    }
}

#[test]
fn elections() {
    assert_safe(&profiles::ELECTIONS);
}

#[test]
fn restarts() {
    assert_safe(&profiles::RESTARTS);
}

#[test]
fn membership() {
    assert_safe(&profiles::MEMBERSHIP);
}

#[test]
fn rollbacks() {
    assert_safe(&profiles::ROLLBACKS);
}

#[test]
fn reads() {
    assert_safe(&profiles::READS);
}

#[test]
fn snapshots() {
    assert_safe(&profiles::SNAPSHOTS);
}

#[test]
fn unfinished_search_fails() {
    let bounds = Bounds {
        states_max: 1_000,
        ..profiles::ELECTIONS.small[0]
    };
    let result = search(&bounds, config());
    assert!(matches!(result, Err(Failure::Unfinished { .. })), "{result:?}");
}

/// The small bounds of a profile find each bug, and no shorter execution shows it.
#[cfg(feature = "seeded-bugs")]
#[test]
fn injected_core_bugs_are_found() {
    use raft::RaftBug;

    let cases = [
        (RaftBug::AckBeforeSync, &profiles::RESTARTS, 3),
        (RaftBug::ReadWithoutQuorum, &profiles::READS, 8),
        (RaftBug::SuspectClearedOnCatchUp, &profiles::ROLLBACKS, 13),
        (RaftBug::SuspectClearedAfterHeartbeats, &profiles::ROLLBACKS, 13),
    ];
    for (bug, profile, event_count) in cases {
        let faulty = raft::Config {
            bug: Some(bug),
            ..config()
        };
        let failure = profile
            .small
            .iter()
            .find_map(|bounds| search(bounds, faulty).err());
        let failure = failure.unwrap_or_else(|| panic!("{bug:?} is not found"));
        eprintln!("{bug:?}: {failure}");
        let Failure::Violated { trace, .. } = failure else {
            panic!("{bug:?}: {failure}");
        };
        assert_eq!(trace.len(), event_count, "{bug:?}");
    }
}
