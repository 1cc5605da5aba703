//! Checks of configs and ephemeral instances over HTTP.

use harness::http::encode_form;
use harness::load::CONFIGS_PATH;

use super::condition::ReplicaState;
use super::runner::{ConditionTest, NodeUnderTest};
use super::testbed::Testbed;
use super::write_tracker::TrackedItem;
use crate::api::{GROUP, Outcome, Reply, md5_hex};
use crate::session::{FORM_CONTENT_TYPE, Session};

/// A config that is changed from [`OLD_CONTENT`] to [`NEW_CONTENT`] during the fault.
pub(super) const CHANGED_CONFIG: &str = "changed";
/// A config that is created during the fault.
pub(super) const CREATED_CONFIG: &str = "created";
/// A config that never exists.
pub(super) const MISSING_CONFIG: &str = "missing";
pub(super) const OLD_CONTENT: &str = "old";
pub(super) const NEW_CONTENT: &str = "new";

/// Size of a large write. A node that is low on disk space still accepts smaller log entries.
const LARGE_WRITE_BYTES: usize = 80_000;

pub(super) async fn publish_initial_configs(
    trial: &ConditionTest,
    bed: &Testbed,
    admin: &Session,
) -> anyhow::Result<()> {
    for node in bed.nodes() {
        trial
            .ledger
            .write(admin, &format!("delete-{node}"), Some(OLD_CONTENT))
            .await?;
    }
    trial.ledger.write(admin, CHANGED_CONFIG, Some(OLD_CONTENT)).await
}

/// Writes configs during the fault, so that the degraded node misses them.
pub(super) async fn write_during_fault(trial: &ConditionTest, admin: &Session) {
    let mut rng = harness::config_generator::SeededRng::new(1);
    let large: String = (0..LARGE_WRITE_BYTES / 8)
        .map(|_| format!("{:016x}", rng.next_u64()))
        .collect();
    for (key, content) in [
        ("large", &*large),
        (CHANGED_CONFIG, NEW_CONTENT),
        (CREATED_CONFIG, NEW_CONTENT),
    ] {
        let publish = || trial.ledger.write(admin, key, Some(content));
        trial
            .try_operation(
                "publish through the healthy majority of nodes",
                trial.condition.accepts_writes_between_phases(),
                publish,
            )
            .await;
    }
}

pub(super) async fn check_http(trial: &ConditionTest, target: &NodeUnderTest) {
    let (node, admin) = (target.node, &target.admin);
    for key in [CHANGED_CONFIG, CREATED_CONFIG, MISSING_CONFIG] {
        match target.state {
            ReplicaState::Current => drop(
                trial
                    .try_operation("read", true, || check_read(trial, target, key))
                    .await,
            ),
            _ => drop(trial.record_check("read", check_read(trial, target, key).await)),
        }
    }
    trial.record_check("long poll", check_long_poll(trial, target).await);
    let write = async |key: String, content| {
        let write = || trial.ledger.write(admin, &key, content);
        let is_written = trial
            .try_operation("write", target.is_writable, write)
            .await
            .is_some();
        trial.record_check("write", check_stale_node_rejects_write(target, is_written));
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
        trial.try_operation(
            "ephemeral instance",
            target.state != ReplicaState::Starting,
            register
        ),
    );
}

fn check_stale_node_rejects_write(target: &NodeUnderTest, is_written: bool) -> anyhow::Result<()> {
    anyhow::ensure!(
        !is_written || target.state == ReplicaState::Current,
        "the write was acknowledged by a node in state {}",
        target.state.label()
    );
    Ok(())
}

/// Reads a config, and checks that the response is valid for the state of the node.
async fn check_read(trial: &ConditionTest, target: &NodeUnderTest, key: &str) -> anyhow::Result<()> {
    let (response, values) = (
        target.admin.read(key).await,
        trial.ledger.possible_values(&TrackedItem::config(key)),
    );
    let is_allowed = match (target.state, &response) {
        (ReplicaState::Current, Ok(value)) => values.is_current(value),
        (ReplicaState::Isolated, Ok(value))
        | (ReplicaState::Lagging | ReplicaState::Starting, Ok(value @ Some(_))) => {
            values.is_current_or_stale(value)
        }
        // Only a current peer may have said "not found".
        (ReplicaState::Lagging | ReplicaState::Starting, Ok(None)) => values.is_current(&None),
        // A lagging node has its own copy of this config.
        (ReplicaState::Lagging, Err(_)) => key != CHANGED_CONFIG,
        (ReplicaState::Starting, Err(_)) => true,
        (ReplicaState::Current | ReplicaState::Isolated, Err(_)) => false,
    };
    anyhow::ensure!(
        is_allowed,
        "node {} (state: {}) returned {response:?} for {key}",
        target.node + 1,
        target.state.label()
    );
    Ok(())
}

/// Sends a long poll with the old content. "No change" also counts as a stale response.
async fn check_long_poll(trial: &ConditionTest, target: &NodeUnderTest) -> anyhow::Result<()> {
    let listening = format!("{CHANGED_CONFIG}\u{2}{GROUP}\u{2}{}\u{1}", md5_hex(OLD_CONTENT));
    let headers =
        format!("{FORM_CONTENT_TYPE}Long-Pulling-Timeout: 1000\r\nLong-Pulling-Timeout-No-Hangup: true\r\n");
    let (path, form) = (
        format!("{CONFIGS_PATH}/listener"),
        encode_form(&[("Listening-Configs", &listening)]),
    );
    let response = target.admin.send("POST", &path, &headers, &form).await;
    let is_old_current = trial
        .ledger
        .possible_values(&TrackedItem::config(CHANGED_CONFIG))
        .is_current(&Some(OLD_CONTENT.to_owned()));
    let is_allowed = match (&response, target.state) {
        (Outcome::Done(Reply { status: 200, body }), ReplicaState::Current) => {
            body.contains(CHANGED_CONFIG) || is_old_current
        }
        (Outcome::Done(Reply { status: 200, .. }), state) => state != ReplicaState::Lagging,
        (_, state) => matches!(state, ReplicaState::Lagging | ReplicaState::Starting),
    };
    anyhow::ensure!(
        is_allowed,
        "node {} (state: {}) returned {response:?}",
        target.node + 1,
        target.state.label()
    );
    Ok(())
}
