//! Degraded conditions that involve secrets: a restore with the wrong encryption key, and checks that each condition
//! took effect.

use std::fs;

use futures_util::future::join_all;

use super::DegradedCondition;
use super::http::{CHANGED_CONFIG, NEW_CONTENT};
use super::runner::{AVAILABILITY_TIMEOUT, ConditionTest, NodeUnderTest};
use super::scheduled_jobs::wait_for_due_release;
use super::secrets::{SecretProbe, read_value};
use super::testbed::Testbed;
use crate::api::Outcome;
use crate::cluster::START_TIMEOUT;
use crate::data_dir_image::copy_directory;
use crate::secrets::reading::{ReadResult, ReadRoute};
use crate::secrets::{self, WRONG_KEY};
use crate::session::{ADMIN, Session, retry};

/// Replaces the cluster with one that is restored from a backup, and whose nodes all have the wrong encryption key.
///
/// The secret is rotated once more after the backup. Every listener thus has a value that the restored cluster does not
/// have, and needs a notification when the right key is installed.
pub(super) async fn restore_with_wrong_key(bed: &mut Testbed, probe: &SecretProbe) -> anyhow::Result<()> {
    let admin = retry(AVAILABILITY_TIMEOUT, || Session::login(bed.node_spec(0), ADMIN)).await?;
    // A restore clears the schedules of proposals.
    wait_for_due_release(&admin).await?;
    let saved = retry(AVAILABILITY_TIMEOUT, || probe.read_latest_value(&admin)).await?;
    let backup = admin.spec.directory.join("before-restore");
    admin
        .run_cli(&["backup", &backup.to_string_lossy()])
        .await?
        .require_success()?;
    let lost = retry(AVAILABILITY_TIMEOUT, || probe.rotate(&admin)).await?;
    retry(AVAILABILITY_TIMEOUT, async || {
        probe.listeners.check_value(&probe.rotated, lost)
    })
    .await?;
    for node in bed.nodes() {
        bed.stop(node).await?;
    }
    for node in bed.nodes() {
        // The old data directory stays in the working directory, where the leak check later searches it for secret
        // values.
        let old = bed.node_spec(node).directory.join("old-db");
        copy_directory(bed.data_dir(node), &old)?;
        fs::remove_dir_all(bed.data_dir(node))?;
        secrets::replace_key_file(bed.node_spec(node), Some(WRONG_KEY))?;
    }
    bed.restore_first_node(&backup).await?;
    probe.record_restore(saved)?;
    bed.start_stopped_nodes()?;
    retry(START_TIMEOUT, || bed.require_healthy_voters())
        .await
        .map(drop)
}

/// Checks that the condition has had its effect on secrets, and that the nodes report it.
pub(super) async fn check_secret_fault_effects(
    trial: &ConditionTest,
    bed: &Testbed,
    targets: &[NodeUnderTest],
    probe: &SecretProbe,
) {
    let affected = &targets[bed.affected];
    match trial.condition {
        DegradedCondition::KeyMissing => {
            trial.record_check(
                "missed rotation",
                check_listeners_have_initial_value(probe, affected),
            );
            let writer = &targets[(bed.affected + 1) % targets.len()].admin;
            trial
                .try_operation("rejection of `secret set`", true, || {
                    check_secret_write_is_rejected(probe, writer)
                })
                .await;
            trial
                .try_operation("redirect of listeners", true, async || {
                    check_redirect(probe, affected)
                })
                .await;
        }
        DegradedCondition::SecretLagging => {
            trial.record_check(
                "missed rotation",
                check_listeners_have_initial_value(probe, affected),
            );
            trial.record_check(
                "missed rotation",
                check_local_reads_are_stale(probe, affected).await,
            );
            return;
        }
        DegradedCondition::WrongKeyRestore => {}
        _ => return,
    }
    join_all(targets.iter().map(|target| async {
        let lacks_key = trial.condition.lacks_secret_key(target.node == bed.affected);
        let report = || check_missing_key_is_reported(bed, probe, target.node, lacks_key);
        trial.try_operation("report of a missing key", true, report).await;
        let read = || check_other_config_is_served(&probe.applications[target.node]);
        trial.try_operation("read without a secret", true, read).await;
    }))
    .await;
}

/// Checks that a node's metrics and `cluster status` report a missing encryption key.
pub(super) async fn check_missing_key_is_reported(
    bed: &Testbed,
    probe: &SecretProbe,
    node: usize,
    lacks_key: bool,
) -> anyhow::Result<()> {
    let expected = if lacks_key { probe.configs().count() } else { 0 };
    let mut client = bed.cluster.nodes[node].client(AVAILABILITY_TIMEOUT);
    let count = client.fetch_metric(secrets::UNRESOLVABLE_CONFIGS_METRIC).await;
    anyhow::ensure!(
        count == Some(expected as f64),
        "node {} reports {count:?} unresolvable configs, expected {expected}",
        node + 1
    );
    if lacks_key {
        let other = (node + 1) % bed.nodes().len();
        let status = bed.run_admin_command(other, &["cluster", "status"]).await?.text;
        let name = format!("node {}", node + 1);
        anyhow::ensure!(
            status
                .lines()
                .any(|line| line.contains(&name) && line.contains("RNACOS_SECRETS_KEY_FILE")),
            "`cluster status` does not report the missing key of {name}: {status}"
        );
    }
    Ok(())
}

async fn check_other_config_is_served(application: &Session) -> anyhow::Result<()> {
    for route in ReadRoute::ALL {
        let result = route.read(application, CHANGED_CONFIG, None).await;
        anyhow::ensure!(
            matches!(&result, ReadResult::Content { content, .. } if content == NEW_CONTENT),
            "{} returned {result:?}",
            route.reader_name(application)
        );
    }
    Ok(())
}

fn check_listeners_have_initial_value(probe: &SecretProbe, target: &NodeUnderTest) -> anyhow::Result<()> {
    let mut listeners = probe.listeners.on_node(target.admin.spec.id);
    listeners.try_for_each(|listener| listener.check_value(&probe.rotated, probe.initial_value))
}

/// A lagging node must still return the secret version that its stale config pins, and must not claim that the new
/// config does not exist. Over gRPC, it answers through a current peer if it reaches one.
async fn check_local_reads_are_stale(probe: &SecretProbe, target: &NodeUnderTest) -> anyhow::Result<()> {
    let application = &probe.applications[target.node];
    for route in ReadRoute::ALL {
        let (reader, may_relay) = (route.reader_name(application), route == ReadRoute::Grpc);
        let value = read_value(&probe.checker, application, route, &probe.rotated, Some("local")).await?;
        anyhow::ensure!(
            may_relay || value == probe.initial_value,
            "{reader} got value {value}, so the node did not lag"
        );
        let result = route
            .read(application, &probe.created.data_id, Some("local"))
            .await;
        let is_relayed = may_relay && probe.checker.check(&reader, &probe.created, &result).is_some();
        anyhow::ensure!(
            is_relayed || matches!(result, ReadResult::Unavailable(_)),
            "{reader} returned {result:?} for the new config, expected 503"
        );
    }
    Ok(())
}

async fn check_secret_write_is_rejected(probe: &SecretProbe, admin: &Session) -> anyhow::Result<()> {
    let outcome = secrets::set(admin, &probe.rotated.secret, probe.checker.value_to_withhold()).await;
    anyhow::ensure!(
        matches!(&outcome, Outcome::Unknown(response) if response.contains("no key in common")),
        "node {} returned {outcome:?}",
        admin.spec.id
    );
    Ok(())
}

fn check_redirect(probe: &SecretProbe, target: &NodeUnderTest) -> anyhow::Result<()> {
    let mut listeners = probe.listeners.on_node(target.admin.spec.id);
    anyhow::ensure!(
        listeners.any(|listener| listener.was_asked_to_reconnect()),
        "node {} did not ask its gRPC listener to reconnect",
        target.node + 1
    );
    Ok(())
}
