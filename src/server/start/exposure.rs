//! Refuses to run a node that would be open by accident: one that serves other machines without the operator's choice,
//! or one that requires logins while any local user could add a member.

use std::sync::Weak;
use std::time::Duration;

use anyhow::{bail, ensure};
use storage::{Marker, OpenedStorage};

use crate::server::run_blocking;
use crate::service::base::readiness::{OwnState, Readiness};
use domain::state::Reader;
use engine::cluster::NodeDescription;
use settings::{Exposure, Settings, choice_required_message};

const SWITCH_CHECK_INTERVAL: Duration = Duration::from_millis(200);

const TOKEN_REQUIRED_MESSAGE: &str = "a cluster of several nodes that requires logins also needs a cluster token, because \
     any user of this machine could otherwise add a node and read all data: stop all nodes, set the same \
     RNACOS_CLUSTER_TOKEN on each, and start them again";

const ROLLOUT_HINT: &str = "If running applications do not log in yet, `true` cuts them off. Set \
     RNACOS_ENABLE_OPEN_API_AUTH=observe instead, and then follow docs/guides/authentication-rollout.md";

/// The exposure of a node whose data directory is initialized.
pub(crate) async fn of_initialized_node(settings: &Settings) -> anyhow::Result<Exposure> {
    let dir = settings.storage.dir.clone();
    let is_data_local = run_blocking(move || Marker::Local.exists(&dir)).await??;
    if is_data_local && let Some(refusal) = settings.missing_choice_refusal() {
        bail!(refusal);
    }
    Ok(Exposure::of(settings, is_data_local))
}

/// Checks a node with an empty data directory, before it contacts the other nodes of its cluster.
pub(super) fn check_new_member(settings: &Settings) -> anyhow::Result<()> {
    let cluster = &settings.cluster;
    let has_peers = cluster.join_address.is_some() || cluster.members.len() > 1;
    check_cluster_token(settings, has_peers, false)
}

fn check_cluster_token(settings: &Settings, has_peers: bool, is_switched_on: bool) -> anyhow::Result<()> {
    let requires_logins = settings.access.requires_logins() || is_switched_on;
    ensure!(
        !has_peers || !requires_logins || settings.cluster.token.is_some(),
        TOKEN_REQUIRED_MESSAGE
    );
    Ok(())
}

/// Why a node may not join through a member.
pub(crate) enum JoinObstacle {
    /// The member does not know the position of the authentication switch yet.
    MemberIsLoading,
    /// Neither the node nor the cluster has a choice. Contains the message for the operator.
    ChoiceMissing(String),
}

/// Decides whether a node may join through this member, and whom it then serves.
///
/// # Errors
/// The node may not join, or not yet.
pub(crate) fn after_joining(settings: &Settings, member: &NodeDescription) -> Result<Exposure, JoinObstacle> {
    match Exposure::of(settings, member.is_local) {
        Exposure::BySwitch if member.is_switched_on.is_none() && !member.has_been_ready => {
            Err(JoinObstacle::MemberIsLoading)
        }
        Exposure::BySwitch if member.is_switched_on != Some(true) => {
            let problem = "this node cannot join the cluster, because it would serve other machines, and the \
                 member does not report that the authentication switch is on";
            Err(JoinObstacle::ChoiceMissing(choice_required_message(problem)))
        }
        exposure => Ok(exposure),
    }
}

/// Checks the stored state before the node contacts a peer or applies an entry, so that the previous version can still
/// use the data directory after a refusal. Also records that a node with the setting is not local any more.
pub(crate) async fn check_stored_state(
    settings: &Settings,
    opened: &OpenedStorage,
    own_state: Option<OwnState>,
) -> anyhow::Result<()> {
    let exposure = settings.access.exposure;
    // A node without a state of its own learns the position of the switch from the leader.
    let is_switched_on = own_state.map(|own| own.is_switched_on);
    if exposure == Exposure::BySwitch && is_switched_on == Some(false) {
        let problem = format!(
            "the data in {} is from an earlier version, or from a node that had RNACOS_ENABLE_OPEN_API_AUTH, so applications on \
             other machines may depend on it",
            settings.storage.dir.display()
        );
        bail!("{}\n{ROLLOUT_HINT}", choice_required_message(&problem));
    }

    let membership = opened.recovered.configurations.last();
    let has_peers = membership.is_some_and(|(_, configuration)| configuration.members.len() > 1);
    check_cluster_token(settings, has_peers, is_switched_on == Some(true))?;

    let dir = settings.storage.dir.clone();
    Ok(run_blocking(move || Marker::Local.set(&dir, exposure == Exposure::Local)).await??)
}

/// Completes if a node that depends on the switch finds it off, for example because it was turned off by force while
/// the node was down. Such a node has never stopped requiring logins. Returns the message for the operator.
pub(crate) async fn wait_until_switch_is_lost(
    settings: &Settings,
    readiness: &Readiness,
    reader: &Weak<Reader>,
) -> String {
    if settings.access.exposure != Exposure::BySwitch {
        return std::future::pending().await;
    }
    let is_off = || {
        let reader = reader.upgrade();
        reader.is_some_and(|reader| !reader.access_directory().requires_authentication())
    };
    while !(readiness.has_caught_up() && is_off()) {
        tokio::time::sleep(SWITCH_CHECK_INTERVAL).await;
    }
    choice_required_message(
        "the authentication switch of the cluster is off, and this node serves other machines",
    )
}
