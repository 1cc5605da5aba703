//! Checks of configs and ephemeral instances over HTTP.

use loadtest::http::encode;
use loadtest::run::CONFIGS_PATH;

use super::condition::State;
use super::ledger::Item;
use super::session::{FORM_CONTENT_TYPE, Session};
use super::testbed::Testbed;
use super::trial::{Target, Trial};
use crate::api::{GROUP, Outcome, Reply, md5_hex};

/// A config that is changed from [`OLD_CONTENT`] to [`NEW_CONTENT`] under the condition.
pub(super) const CHANGED_CONFIG: &str = "changed";
/// A config that is created under the condition.
pub(super) const CREATED_CONFIG: &str = "created";
/// A config that never exists.
pub(super) const MISSING_CONFIG: &str = "missing";
pub(super) const OLD_CONTENT: &str = "old";
pub(super) const NEW_CONTENT: &str = "new";

/// Size of a large write. A node that is low on disk space still accepts smaller log entries.
const LARGE_BYTES: usize = 80_000;

pub(super) async fn prepare(trial: &Trial, bed: &Testbed, admin: &Session) -> anyhow::Result<()> {
    for node in bed.nodes() {
        trial
            .ledger
            .write(admin, &format!("delete-{node}"), Some(OLD_CONTENT))
            .await?;
    }
    trial.ledger.write(admin, CHANGED_CONFIG, Some(OLD_CONTENT)).await
}

/// Performs the writes that the affected node misses.
pub(super) async fn write_missed_changes(trial: &Trial, admin: &Session) {
    let mut dice = loadtest::content::SeededRng::new(1);
    let large: String = (0..LARGE_BYTES / 8)
        .map(|_| format!("{:016x}", dice.next_u64()))
        .collect();
    for (key, content) in [
        ("large", &*large),
        (CHANGED_CONFIG, NEW_CONTENT),
        (CREATED_CONFIG, NEW_CONTENT),
    ] {
        let publish = || trial.ledger.write(admin, key, Some(content));
        trial
            .attempt(
                "publish on the majority",
                trial.condition.accepts_writes_between_phases(),
                publish,
            )
            .await;
    }
}

pub(super) async fn check_http(trial: &Trial, target: &Target) {
    let (node, admin) = (target.node, &target.admin);
    for key in [CHANGED_CONFIG, CREATED_CONFIG, MISSING_CONFIG] {
        match target.state {
            State::Current => drop(trial.attempt("read", true, || read(trial, target, key)).await),
            _ => drop(trial.check("read", read(trial, target, key).await)),
        }
    }
    trial.check("long poll", listen(trial, target).await);
    let write = async |key: String, content| {
        let write = || trial.ledger.write(admin, &key, content);
        let is_written = trial.attempt("write", target.is_writable, write).await.is_some();
        trial.check("write", check_stale_node_rejects_write(target, is_written));
    };
    let register = async || {
        let (service, ip) = (format!("ephemeral-{node}"), "198.51.100.200");
        admin.register(&service, ip, true).await?;
        anyhow::ensure!(
            admin.instances(&service).await? == [ip],
            "node {} does not list the instance",
            node + 1
        );
        Ok(())
    };
    tokio::join!(
        write(format!("publish-{node}"), Some(NEW_CONTENT)),
        write(format!("delete-{node}"), None),
        trial.attempt("ephemeral instance", target.state != State::Starting, register),
    );
}

fn check_stale_node_rejects_write(target: &Target, is_written: bool) -> anyhow::Result<()> {
    anyhow::ensure!(
        !is_written || target.state == State::Current,
        "the write was acknowledged by a node in state {}",
        target.state.label()
    );
    Ok(())
}

/// Reads a config, and checks that the response is valid for the state of the node.
async fn read(trial: &Trial, target: &Target, key: &str) -> anyhow::Result<()> {
    let (answer, values) = (
        target.admin.read(key).await,
        trial.ledger.values(&Item::config(key)),
    );
    let is_allowed = match (target.state, &answer) {
        (State::Current, Ok(value)) => values.is_current(value),
        (State::Isolated, Ok(value)) | (State::Starting, Ok(value @ Some(_))) => {
            values.is_current_or_stale(value)
        }
        (State::Lagging | State::Starting, Err(_)) => true,
        (State::Lagging | State::Starting, Ok(_)) | (State::Current | State::Isolated, Err(_)) => false,
    };
    anyhow::ensure!(
        is_allowed,
        "node {} (state: {}) returned {answer:?} for {key}",
        target.node + 1,
        target.state.label()
    );
    Ok(())
}

/// Sends a long poll with the old content. "No change" also counts as a stale response.
async fn listen(trial: &Trial, target: &Target) -> anyhow::Result<()> {
    let listening = format!("{CHANGED_CONFIG}\u{2}{GROUP}\u{2}{}\u{1}", md5_hex(OLD_CONTENT));
    let headers =
        format!("{FORM_CONTENT_TYPE}Long-Pulling-Timeout: 1000\r\nLong-Pulling-Timeout-No-Hangup: true\r\n");
    let (path, form) = (
        format!("{CONFIGS_PATH}/listener"),
        encode(&[("Listening-Configs", &listening)]),
    );
    let answer = target.admin.send("POST", &path, &headers, &form).await;
    let is_old_current = trial
        .ledger
        .values(&Item::config(CHANGED_CONFIG))
        .is_current(&Some(OLD_CONTENT.to_owned()));
    let is_allowed = match (&answer, target.state) {
        (Outcome::Done(Reply { status: 200, body }), State::Current) => {
            body.contains(CHANGED_CONFIG) || is_old_current
        }
        (Outcome::Done(Reply { status: 200, .. }), state) => state != State::Lagging,
        (_, state) => matches!(state, State::Lagging | State::Starting),
    };
    anyhow::ensure!(
        is_allowed,
        "node {} (state: {}) returned {answer:?}",
        target.node + 1,
        target.state.label()
    );
    Ok(())
}
