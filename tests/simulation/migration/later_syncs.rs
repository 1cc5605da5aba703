//! Runs a migration beyond its finish: users change both sides, Nacos is restored from a backup, and a second registry
//! is migrated. Requests do not fail here, so the checks can compare values before and after each command.
//!
//! | Rule | Check |
//! |---|---|
//! | M1 | An unconfirmed start writes nothing remotely, and replaces only local items that are as they were imported |
//! | M2 | No command copies or discards what Nacos has changed after a finish, and no export succeeds while it keeps that |
//! | S7 | A restore during the sync changes nothing in rnacos |

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use engine::terminal::CAPTURED_OUTPUT;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::LocalSet;
use tokio::time::sleep;

use super::checker::field;
use super::items::{CHANGING, Key, Value, all_keys, pick};
use super::operator::{self, import_or_export};
use super::world::{Address, World, world};
use super::{network, start_world};
use crate::harness::{Verdict, exchange, run_listed_seeds, use_network};

/// Long enough for a delayed deletion, and for the sync to find a changed attribute.
const SETTLE: Duration = Duration::from_secs(45);
/// A seed simulates several minutes, and takes about five seconds in a debug build. Together, these reach each
/// required event.
const DEFAULT_SEEDS: [u64; 4] = [1, 2, 4, 5];

/// The values of the configs and persistent instances on one side.
type Values = BTreeMap<Key, Value>;

#[test]
fn later_syncs_overwrite_nothing_unasked() {
    use_network(network::send);
    let required = [
        "refused starts",
        "unconfirmed starts",
        "restores during a sync",
        "restores after a finish",
        "changes after a finish",
        "failed exports",
        "second registries",
    ];
    run_listed_seeds(&DEFAULT_SEEDS, &required, simulate);
}

#[cfg(debug_assertions)]
#[test]
fn later_syncs_find_the_injected_bugs() {
    use domain::injected_bugs::{SIMULATED_BUG, ServerBug};

    use_network(network::send);
    // Each search begins with the first seed that has the event which the bug needs.
    for (bug, rule, first_seed) in [
        (ServerBug::StartUnconfirmed, "M1", 0),
        (ServerBug::FinishForgotten, "M2", 2),
        (ServerBug::MarkerCounterIgnored, "S7", 2),
    ] {
        SIMULATED_BUG.set(Some(bug));
        let mut violations =
            (first_seed..24).filter_map(|seed| crate::harness::in_virtual_time(simulate(seed)).violation);
        let found = violations.find(|violation| violation.starts_with(rule));
        eprintln!("{bug:?}: {found:?}");
        assert!(found.is_some(), "no seed finds {bug:?}");
    }
}

async fn simulate(seed: u64) -> Verdict {
    let run = async {
        let mut random = StdRng::seed_from_u64(seed);
        let (_directory, _leader) = start_world(seed, &mut random).await;
        CAPTURED_OUTPUT.set(Some(String::new()));
        migrate_and_continue(&mut random).await;
        operator::converge(&mut random).await;
        World::finish()
    };
    LocalSet::new().run_until(Box::pin(run)).await
}

async fn migrate_and_continue(random: &mut StdRng) {
    let mut backup = world(World::back_up_nacos);
    import_and_start(Address::Nacos, random).await;
    if operator::followed().is_none() {
        operator::follow(Address::Nacos, "").await;
        sleep(SETTLE).await;
    }
    if random.random() {
        backup = world(World::back_up_nacos);
    }
    edit(None, random).await;
    edit(Some(Address::Nacos), random).await;
    sleep(SETTLE).await;

    if random.random_bool(0.3) {
        let before = values(None);
        world(|w| w.verdict.count("restores during a sync"));
        world(|w| w.restore_nacos(backup.clone()));
        sleep(SETTLE).await;
        expect_unchanged("S7: the restore", None, &before, before.keys());
        operator::take_over(Address::Nacos).await;
    }
    operator::converge(random).await;
    sleep(Duration::from_secs(3)).await;

    let other = world(|w| w.other);
    if matches!(other, Address::Copy | Address::Second) {
        world(|w| w.verdict.count("second registries"));
        edit(Some(other), random).await;
        import_and_start(other, random).await;
        return;
    }
    let at_finish = values(Some(Address::Nacos));
    edit(None, random).await;
    if random.random() {
        world(|w| w.verdict.count("restores after a finish"));
        world(|w| w.restore_nacos(backup));
    }
    edit(Some(Address::Nacos), random).await;
    migrate_back(&at_finish, random).await;
}

/// Imports a registry, lets users change both sides, and requests a sync without confirming it.
async fn import_and_start(address: Address, random: &mut StdRng) {
    import_or_export(
        "import",
        address,
        pick(random, &["--policy overwrite", "--policy skip"]),
    )
    .await;
    let mut imported = values(None);
    imported.retain(|key, value| *value == world(|w| w.value(Some(address), *key)));
    let is_identical = imported == values(None);
    let local_edit_count = edit(None, random).await;
    edit(Some(address), random).await;

    let local = values(None);
    let remote = values(Some(address));
    let is_started = start_unconfirmed(address).await;
    sleep(SETTLE).await;

    let is_replaceable = |key: &Key| match imported.get(key) {
        Some(value) => *value == local[key],
        None => local[key].is_none(),
    };
    let protected = local.keys().filter(|key| !is_started || !is_replaceable(key));
    expect_unchanged("M1: the unconfirmed start", None, &local, protected);
    expect_unchanged("M1: the unconfirmed start", Some(address), &remote, remote.keys());
    if !is_started && is_identical && local_edit_count == 0 && address == Address::Nacos {
        world(|w| w.fail("M1: remote changes of an unchanged import need a confirmation"));
    }
}

/// Uses the API, because the command would ask on a terminal.
async fn start_unconfirmed(address: Address) -> bool {
    // This prepares the checker of a new address.
    operator::arguments(address).await;
    world(|w| w.writer = address);
    let target = format!("/v3/console/rnacos/follow?url=http://{}:8848", address.host());
    let request = http::Request::post(target).body(Bytes::new()).expect("a request");
    let response = exchange(world(|w| w.node.connect()), request).await;

    let body = String::from_utf8_lossy(response.body());
    let is_started = response.status().is_success();
    assert!(is_started || body.contains("confirmed=true"), "{body}");
    world(|w| {
        w.note(format!("unconfirmed start with {address:?}: {body}"));
        w.verdict.count(if is_started {
            "unconfirmed starts"
        } else {
            "refused starts"
        });
    });
    is_started
}

async fn migrate_back(at_finish: &Values, random: &mut StdRng) {
    // An import or export takes an item that only one side has ever had for new.
    let known_changes = || {
        let mut keys = remote_changes(at_finish);
        keys.retain(|key| at_finish[key].is_some());
        keys
    };
    if random.random_bool(0.3) {
        let (before, changed) = (values(None), known_changes());
        import_or_export("import", Address::Nacos, "--policy overwrite").await;
        expect_unchanged("M2: the import", None, &before, &changed);
    }
    if random.random() {
        let has_succeeded = import_or_export("export", Address::Nacos, "--policy overwrite --prune").await;
        if !has_succeeded {
            world(|w| w.verdict.count("failed exports"));
        } else if let Some(key) = known_changes().first() {
            world(|w| w.fail(format!("M2: the export succeeded, but Nacos keeps its {key:?}")));
        }
    }

    let changed = remote_changes(at_finish);
    let local = values(None);
    let remote = values(Some(Address::Nacos));
    operator::follow(
        Address::Nacos,
        pick(random, &["--configs ours", "--configs theirs"]),
    )
    .await;
    let edited = Key::Config("", "k2");
    world(|w| w.edit_remotely(Address::Nacos, edited, random));
    sleep(SETTLE).await;

    expect_unchanged("M2: the sync", None, &local, &changed);
    expect_unchanged("M2: the sync", Some(Address::Nacos), &remote, &changed);
    let (_, undecided) = operator::run("follow resolve").await;
    for key in changed {
        world(|w| w.verdict.count("changes after a finish"));
        if !undecided.contains(&key.label()) {
            world(|w| w.fail(format!("M2: {key:?} is not listed as undecided")));
        }
    }
    if undecided.contains(&edited.label()) || values(None)[&edited] != values(Some(Address::Nacos))[&edited] {
        world(|w| w.fail(format!("M2: the later edit of {edited:?} was not synced")));
    }
}

/// The items of which Nacos has changed a field since the finish, to a value that rnacos does not have.
fn remote_changes(at_finish: &Values) -> Vec<Key> {
    let local = values(None);
    let remote = values(Some(Address::Nacos));
    let is_changed = |key: &Key| {
        key.fields().iter().any(|(name, _)| {
            let value = field(&remote[key], name);
            let is_left_empty = at_finish[key].is_none() && value.as_deref() == Some("");
            !is_left_empty && value != field(&at_finish[key], name) && value != field(&local[key], name)
        })
    };
    remote.keys().copied().filter(is_changed).collect()
}

/// Makes up to three edits in rnacos, or else at an address. Returns their number.
async fn edit(address: Option<Address>, random: &mut StdRng) -> usize {
    let keys = Vec::from_iter(CHANGING.into_iter().filter(|key| is_synced(*key)));
    let count = random.random_range(0..4);
    for _ in 0..count {
        let key = pick(random, &keys);
        match address {
            Some(address) => world(|w| w.edit_remotely(address, key, random)),
            None => world(|w| w.edit_locally(key, random)),
        }
    }
    // Instance lists lag.
    sleep(Duration::from_secs(1)).await;
    count
}

fn is_synced(key: Key) -> bool {
    matches!(key, Key::Config(..) | Key::Instance(_))
}

fn values(address: Option<Address>) -> Values {
    let keys = all_keys().filter(|key| is_synced(*key));
    keys.map(|key| (key, world(|w| w.value(address, key)))).collect()
}

fn expect_unchanged<'a>(
    cause: &str,
    address: Option<Address>,
    before: &Values,
    keys: impl IntoIterator<Item = &'a Key>,
) {
    let now = values(address);
    if let Some(key) = keys.into_iter().find(|key| now[*key] != before[*key]) {
        let side = address.map_or("rnacos", Address::host);
        world(|w| w.fail(format!("{cause} changed {key:?} in {side} to {:?}", now[key])));
    }
}
