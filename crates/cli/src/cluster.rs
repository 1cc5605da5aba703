//! `rnacos cluster …`: shows and changes the membership of a running cluster. The command connects to the
//! peer port of any member and authenticates with the cluster token. Without a token, it only works on the
//! same machine.

mod advice;
mod membership;
mod report;
mod rpc;
mod status_error;

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use serde::Serialize;

pub use self::report::{ClusterView, MemberView};
use self::rpc::ClusterAdminClient;
pub use crate::arguments::cluster::{ClusterAction, ClusterCommand};
use crate::server_selection::connect_address;
use crate::{CommandResult, Exit, Output};
use domain::model::address;
use settings::{Cluster, Settings};

/// Result of a successful command.
#[derive(Debug)]
pub enum ClusterOutcome {
    /// The cluster status, for `rnacos cluster status`.
    View(Box<ClusterView>),
    /// The change was applied. Contains a message for the user.
    Done(String),
}

/// Reason why a command failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// Nothing was changed.
    #[error("{0}")]
    Failed(String),
    /// It is unknown whether the change was applied. Retrying the command is safe.
    #[error("{0}")]
    Unknown(String),
}

/// Runs `rnacos cluster …`.
pub(crate) async fn run(command: &ClusterCommand, settings: &Settings) -> CommandResult {
    let mut cluster = settings.cluster.clone();
    if let (ClusterAction::Status, Some(address)) = (&command.action, listen_address(settings)) {
        cluster.node_address = address;
    }
    let response = execute(command, &cluster).await;
    let exit = outcome_exit_code(&response);
    let text = match response {
        response if command.json => to_json(&response) + "\n",
        Ok(ClusterOutcome::View(view)) => view.to_string(),
        Ok(ClusterOutcome::Done(sentence)) => sentence + "\n",
        Err(Failure::Failed(sentence)) => return Err(crate::Failure::Failed(sentence)),
        Err(Failure::Unknown(sentence)) => return Err(crate::Failure::Unknown(sentence)),
    };
    Ok(Output {
        exit,
        ..Output::text(text)
    })
}

/// The address on which the node listens, if the advertised one may not reach it. That is so without a cluster token,
/// which other machines require, and if the node does not listen on the advertised loopback address.
fn listen_address(settings: &Settings) -> Option<String> {
    let host = settings.network.host;
    let advertised = &settings.cluster.node_address;
    let is_usable = if address::is_loopback(advertised) {
        let (advertised_host, _) = address::split_host_port(advertised);
        host.is_unspecified() || address::parse_ip(advertised_host).is_none_or(|ip| ip == host)
    } else {
        settings.cluster.token.is_some()
    };
    if is_usable {
        return None;
    }
    let ip = match host {
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        _ => connect_address(host),
    };
    Some(SocketAddr::new(ip, settings.network.grpc_port).to_string())
}

/// Executes the command and returns its result.
///
/// # Errors
/// The command failed, or its outcome is unknown.
pub async fn execute(command: &ClusterCommand, settings: &Cluster) -> Result<ClusterOutcome, Failure> {
    let operator = create_admin_client(command, settings);
    match &command.action {
        ClusterAction::Status => Ok(ClusterOutcome::View(Box::new(
            report::fetch_cluster_view(&operator).await?,
        ))),
        ClusterAction::Add { id, address } => membership::add(&operator, *id, address)
            .await
            .map(ClusterOutcome::Done),
        ClusterAction::Remove { id } => membership::remove(&operator, *id).await.map(ClusterOutcome::Done),
        ClusterAction::Transfer { id } => membership::transfer(&operator, *id)
            .await
            .map(ClusterOutcome::Done),
    }
}

fn create_admin_client(command: &ClusterCommand, settings: &Cluster) -> ClusterAdminClient {
    let servers = match &command.at {
        Some(address) => vec![address.clone()],
        None => [Some(&settings.node_address), settings.join_address.as_ref()]
            .into_iter()
            .flatten()
            .cloned()
            .collect(),
    };
    ClusterAdminClient::new(settings.token_for_cli_command(), servers)
}

/// Returns the exit code for a result.
pub fn outcome_exit_code(response: &Result<ClusterOutcome, Failure>) -> Exit {
    match response {
        Ok(ClusterOutcome::View(view)) if !view.is_healthy() => Exit::NeedsAttention,
        Ok(_) => Exit::Success,
        Err(Failure::Failed(_)) => Exit::Failed,
        Err(Failure::Unknown(_)) => Exit::Unknown,
    }
}

/// The result as JSON: `{"outcome": "done" | "not-done" | "unknown", "message": …}`, or the whole [`ClusterView`].
fn to_json(response: &Result<ClusterOutcome, Failure>) -> String {
    #[derive(Serialize)]
    struct OutcomeJson<'a> {
        outcome: &'a str,
        message: &'a str,
    }
    let outcome = |outcome, message| serde_json::to_string(&OutcomeJson { outcome, message });
    match response {
        Ok(ClusterOutcome::View(view)) => serde_json::to_string(view),
        Ok(ClusterOutcome::Done(sentence)) => outcome("done", sentence),
        Err(Failure::Failed(sentence)) => outcome("not-done", sentence),
        Err(Failure::Unknown(sentence)) => outcome("unknown", sentence),
    }
    // Serialization cannot fail, because all map keys are strings.
    .unwrap_or_default()
}

#[cfg(test)]
mod tests;
