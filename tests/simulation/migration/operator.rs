//! Runs the commands of a migration, and checks what they report (S4) and which bases they change (S5).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use domain::follow::RegistryId;
use engine::terminal::CAPTURED_OUTPUT;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::Value;
use tokio::time::sleep;

use super::checker::{LOCAL, REMOTE};
use super::items::{Key, WITH_BETA, all_keys, pick};
use super::world::{Address, world};
use crate::harness::exchange;

/// Starts the migration, without faults.
pub(super) async fn begin(random: &mut StdRng) {
    CAPTURED_OUTPUT.set(Some(String::new()));
    let (imports, follows) = pick(
        random,
        &[(true, false), (true, true), (true, true), (false, true)],
    );
    if imports {
        copy("import", Address::Nacos, "").await;
    }
    if follows {
        follow(Address::Nacos, "").await;
        sleep(Duration::from_secs(3)).await;
    }
}

pub(super) async fn import_with_overwrite() {
    CAPTURED_OUTPUT.set(Some(String::new()));
    copy("import", Address::Nacos, "--policy overwrite").await;
}

/// Starts a sync and finishes it. After `delay`, starts the next one without waiting for the end of the first.
pub(super) async fn finish_and_start_again(delay: Duration) {
    CAPTURED_OUTPUT.set(Some(String::new()));
    copy("import", Address::Nacos, "").await;
    follow(Address::Nacos, "").await;
    sleep(Duration::from_secs(5)).await;
    assert!(finish().await, "the first sync did not finish");
    sleep(delay).await;
    follow(Address::Nacos, "").await;
}

pub(super) async fn run_any(mut random: StdRng) {
    wait_for_earlier_requests().await;
    let address = world(|w| pick(&mut random, &[Address::Nacos, Address::Nacos, w.other]));
    let followed = followed();
    // The checker must know which registry a write to rnacos comes from.
    let source = followed.unwrap_or(address);
    let policy = pick(
        &mut random,
        &["--policy overwrite", "--policy overwrite", "--policy skip"],
    );
    match random.random_range(0..if followed.is_some() { 24 } else { 8 }) {
        0..2 => copy("import", source, policy).await,
        2 => copy("export", address, policy).await,
        3 => copy("export", address, &format!("{policy} --prune")).await,
        4 => copy("export", address, &format!("{policy} --prune --yes")).await,
        5..7 => follow(source, pick(&mut random, &["--configs ours", "--configs theirs"])).await,
        7 => resolve(&mut random).await,
        8 => drop(run("follow pause").await),
        9 => drop(finish().await),
        10..13 => confirm_deletions().await,
        13..16 => drop(run("follow resume").await),
        _ => {}
    }
}

/// Without faults and edits, an operator who follows the advice of the commands ends with equal registries.
pub(super) async fn converge(random: &mut StdRng) {
    wait_for_earlier_requests().await;
    for round in 1..=12 {
        if followed().is_none() {
            follow(Address::Nacos, "").await;
        }
        sleep(Duration::from_secs(3 * round)).await;
        if round == 1 && random.random_bool(0.1) {
            take_over_without_marker().await;
        }
        resolve(random).await;
        confirm_deletions().await;
        if finish().await || world(|w| w.verdict.violation.is_some()) {
            return;
        }
        // The sync copies no beta version, service settings or namespace name, and deletes no namespace.
        if let Some(address) = followed().filter(|_| round > 1) {
            copy("import", address, "--policy overwrite").await;
            world(|w| w.repeat_remote_deletions(address));
        }
    }
    let output = run("follow finish").await.1;
    let keys = Vec::from_iter(all_keys().filter(|key| output.contains(&key.label())));
    world(|w| w.fail(format!("the sync cannot be finished: {keys:?}: {output}")));
}

/// Nacos loses the marker, as in a restore, and the operator follows the advice of the status.
async fn take_over_without_marker() {
    let Some(address) = followed().filter(|_| !is_ending()) else {
        return;
    };
    world(|w| w.remove_marker(address));
    take_over(address).await;
}

pub(super) async fn take_over(address: Address) {
    world(|w| {
        // docs/reference/known-issues.md: "A takeover after a restore recreates namespaces that only one side has".
        let exists = |side| {
            w.values_since(side, Key::Namespace, u64::MAX - 1)
                .iter()
                .any(|it| it.is_some())
        };
        if exists(None) != exists(Some(address)) {
            w.verdict.count("known issue: a takeover recreates namespaces");
            w.user_chose(LOCAL, Key::Namespace);
            w.user_chose(REMOTE, Key::Namespace);
        }
    });
    follow(address, "--take-over").await;
}

async fn wait_for_earlier_requests() {
    while world(|w| Arc::strong_count(&w.requests) > 1 && w.now() >= w.network.no_quorum_until) {
        sleep(Duration::from_millis(20)).await;
    }
}

pub(super) fn followed() -> Option<Address> {
    world(|w| w.node.state.sync_task().map(|_| w.writer))
}

fn is_ending() -> bool {
    let task = world(|w| w.node.state.sync_task());
    task.is_some_and(|task| task.phase.as_str() == "ending")
}

/// Runs a command. Returns whether it succeeded, and its output.
pub(super) async fn run(line: &str) -> (bool, String) {
    world(|w| w.note(format!("$ rnacos {line}")));
    let words = format!("rnacos {line} --url http://rnacos.test");
    let (succeeded, output) = cli::run_in_process(
        &Vec::from_iter(words.split_whitespace()),
        world(|w| w.settings.clone()),
    )
    .await;
    world(|w| {
        w.note(format!(
            "succeeded: {succeeded} {:.150}",
            output.lines().last().unwrap_or_default()
        ))
    });
    (succeeded, output)
}

/// The arguments that name a registry. A new address may start with a copy of the base of Nacos.
pub(super) async fn arguments(address: Address) -> String {
    if address.registry() == 1 && base(address).await.is_empty() {
        world(|w| {
            let [nacos, other] = &mut w.checkers;
            other.inherit(nacos);
        });
    }
    let flag = if address == Address::DeclaredAlias {
        "--same-as nacos.test"
    } else {
        ""
    };
    format!("nacos http://{}:8848 {flag}", address.host())
}

async fn base(address: Address) -> Vec<Value> {
    let request = http::Request::get("/v3/console/rnacos/follow/base?consistency=local").body(Bytes::new());
    let response = exchange(world(|w| w.node.connect()), request.expect("a request")).await;
    let body: Value = serde_json::from_slice(response.body()).expect("JSON");
    let id = RegistryId::from_address(address.host()).to_string();
    body["data"]
        .as_array()
        .expect("rows")
        .iter()
        .filter(|row| row["registry"] == id)
        .cloned()
        .collect()
}

pub(super) async fn follow(address: Address, flags: &str) {
    world(|w| w.writer = address);
    run(&format!("follow {} {flags} --yes", arguments(address).await)).await;
}

async fn confirm_deletions() {
    world(|w| w.has_confirmed_deletions = true);
    run("follow resume --remove --yes").await;
}

async fn resolve(random: &mut StdRng) {
    let (side, name) = pick(random, &[(LOCAL, "ours"), (REMOTE, "theirs")]);
    let listed: Value = serde_json::from_str(&run("follow resolve --json").await.1).unwrap_or_default();
    for item in listed
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|row| row["item"].as_str())
    {
        let key = all_keys()
            .find(|key| item.contains(&key.label()))
            .expect("a known item");
        world(|w| {
            w.verdict.count("undecided items");
            w.has_confirmed_deletions = true;
            w.user_chose(side, key);
            w.note(format!("the operator keeps {name}: {key:?}"));
        });
        let words = [
            "rnacos",
            "follow",
            "resolve",
            "--keep",
            name,
            item,
            "--url",
            "http://rnacos.test",
        ];
        cli::run_in_process(&words, world(|w| w.settings.clone())).await;
        // The choice can take effect after a change that a user made while the command ran.
        world(|w| w.user_chose(side, key));
    }
}

async fn finish() -> bool {
    let (since, Some(address)) = (world(|w| w.now()), followed()) else {
        return false;
    };
    check_conflicts_were_reported();
    let is_ending = is_ending();
    // An unconfirmed finish can take effect during this one, which then has nothing left to compare.
    let since = world(|w| w.unconfirmed_finish.take()).unwrap_or(since);
    let (succeeded, output) = run("follow finish").await;
    if output.contains("the outcome is unknown") {
        world(|w| w.unconfirmed_finish = Some(since));
    }
    if succeeded && !is_ending {
        world(|w| {
            w.verdict.count("finished syncs");
            let mut synced = all_keys().filter(|key| matches!(key, Key::Config(..) | Key::Instance(_)));
            if let Some(key) = synced.find(|key| w.differs_since(address, *key, since)) {
                w.fail(format!("S4: finish succeeded although {key:?} differs"));
            }
        });
    }
    succeeded && !is_ending
}

fn check_conflicts_were_reported() {
    world(|w| {
        w.read_reported_conflicts();
        let unreported = w
            .unreported
            .pop_first()
            .map(|key| format!("S2: the conflict of {key:?} was not reported"));
        unreported
            .or(w.unsaved.pop())
            .into_iter()
            .for_each(|violation| w.fail(violation));
    });
}

async fn copy(verb: &str, address: Address, flags: &str) {
    import_or_export(verb, address, flags).await;
}

/// Runs `import` or `export`. Returns whether it succeeded.
pub(super) async fn import_or_export(verb: &str, address: Address, flags: &str) -> bool {
    check_conflicts_were_reported();
    let line = format!("{verb} {} {flags} --without-users", arguments(address).await);
    let other = world(|w| {
        if address.registry() == 0 {
            w.other
        } else {
            Address::Nacos
        }
    });
    let (since, other_base, was_following) = (world(|w| w.now()), base(other).await, followed().is_some());
    world(|w| match verb {
        "import" => w.writer = address,
        _ => w.without_export = Some((address, w.checkers[address.registry()].clone())),
    });
    let command = tokio::task::spawn_local(async move { run(&line).await });
    let cancel = command.abort_handle();
    world(|w| w.cancel = Some(cancel));
    let result = command.await;
    assert!(
        !result.as_ref().is_err_and(|error| error.is_panic()),
        "the command panicked"
    );
    let (succeeded, output) = result.unwrap_or_default();
    let warnings = CAPTURED_OUTPUT.replace(Some(String::new())).unwrap_or_default();
    let has_report = output.contains("skipped");
    if !has_report {
        // The requests of a cancelled or failed command may still arrive.
        sleep(Duration::from_secs(2)).await;
        wait_for_earlier_requests().await;
    }
    let is_base_changed = !was_following
        && followed().is_none()
        && other.registry() != address.registry()
        && base(other).await != other_base;
    world(|w| {
        // The documented exception.
        let is_unrecorded = warnings.contains("no sync base");
        if let Some((_, checker)) = w.without_export.take().filter(|_| is_unrecorded) {
            w.checkers[address.registry()] = checker;
            w.unsaved.clear();
            // An export without a sync base cannot detect conflicts with a concurrent sync.
            for key in all_keys().filter(|_| was_following) {
                if w.values_since(Some(address), key, since).len() > 1 {
                    w.unreported.remove(&key);
                }
            }
            w.last_written.clear();
        }
        w.unreported.retain(|key| {
            has_report
                && !output
                    .lines()
                    .any(|line| line.contains(&key.label()) && line.contains("conflict"))
        });
        let source = (verb == "import").then_some(address);
        let exists = |key| w.values_since(source, key, since).iter().all(|it| it.is_some());
        // No API lists a beta version without a stable version, and the report says so.
        let listable = all_keys()
            .filter(|key| exists(*key) && (*key != Key::Beta || exists(Key::Config("", WITH_BETA))));
        let mut unlisted = listable.filter(|key| succeeded && !output.contains(&key.label()));
        if let Some(key) = unlisted.find(|key| w.differs_since(address, *key, since)) {
            w.note(&output);
            w.fail(format!(
                "S4: {verb} succeeded without listing {key:?}, which differs"
            ));
        }
        if is_base_changed {
            w.fail(format!(
                "S5: {verb} for {address:?} changed the base of {other:?}"
            ));
        }
    });
    check_conflicts_were_reported();
    succeeded
}
