//! `rnacos cluster …`: shows and changes the membership of a running cluster. The command connects to the
//! peer port of any member and authenticates with the cluster token. Without a token, it only works on the
//! same machine.

mod advice;
mod report;
mod rpc;
mod status_error;
mod steps;

use serde::Serialize;

pub use self::report::{ClusterView, MemberView};
use self::rpc::ClusterAdminClient;
pub use crate::arguments::cluster::{ClusterAction, ClusterCommand};
use crate::{CommandResult, Exit, Output};
use engine::cluster::ClusterToken;
use engine::settings::Cluster;

/// Result of a successful command.
#[derive(Debug)]
pub enum ClusterOutcome {
    /// Result of `status`.
    View(Box<ClusterView>),
    /// The change was applied. Contains a message for the user.
    Done(String),
}

/// Reason why a command failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// Nothing was changed.
    #[error("{0}")]
    NotDone(String),
    /// It is unknown whether the change was applied. Retrying the command is safe.
    #[error("{0}")]
    Unknown(String),
}

/// Runs `rnacos cluster …`.
pub(crate) async fn run(command: &ClusterCommand, settings: &Cluster) -> CommandResult {
    let answer = execute(command, settings).await;
    let exit = outcome_exit_code(&answer);
    let text = match answer {
        answer if command.json => to_json(&answer) + "\n",
        Ok(ClusterOutcome::View(view)) => view.to_string(),
        Ok(ClusterOutcome::Done(sentence)) => sentence + "\n",
        Err(Failure::NotDone(sentence)) => return Err(crate::Failure::NotDone(sentence)),
        Err(Failure::Unknown(sentence)) => return Err(crate::Failure::Unknown(sentence)),
    };
    Ok(Output {
        exit,
        ..Output::text(text)
    })
}

/// Executes the command and returns its result.
///
/// # Errors
/// See [`Failure`].
pub async fn execute(command: &ClusterCommand, settings: &Cluster) -> Result<ClusterOutcome, Failure> {
    let operator = create_admin_client(command, settings);
    match &command.action {
        ClusterAction::Status => Ok(ClusterOutcome::View(Box::new(
            report::collect_view(&operator).await?,
        ))),
        ClusterAction::Add { id, address } => steps::add(&operator, *id, address)
            .await
            .map(ClusterOutcome::Done),
        ClusterAction::Remove { id } => steps::remove(&operator, *id).await.map(ClusterOutcome::Done),
        ClusterAction::Transfer { id } => steps::transfer(&operator, *id).await.map(ClusterOutcome::Done),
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
    ClusterAdminClient::new(ClusterToken::for_command(settings), servers)
}

/// Returns the exit code for a result.
pub fn outcome_exit_code(answer: &Result<ClusterOutcome, Failure>) -> Exit {
    match answer {
        Ok(ClusterOutcome::View(view)) if !view.is_healthy() => Exit::NeedsAttention,
        Ok(_) => Exit::Done,
        Err(Failure::NotDone(_)) => Exit::NotDone,
        Err(Failure::Unknown(_)) => Exit::Unknown,
    }
}

/// The result as JSON: `{"outcome": "done" | "not-done" | "unknown", "message": …}`, or the whole [`ClusterView`].
fn to_json(answer: &Result<ClusterOutcome, Failure>) -> String {
    #[derive(Serialize)]
    struct OutcomeJson<'a> {
        outcome: &'a str,
        message: &'a str,
    }
    let outcome = |outcome, message| serde_json::to_string(&OutcomeJson { outcome, message });
    match answer {
        Ok(ClusterOutcome::View(view)) => serde_json::to_string(view),
        Ok(ClusterOutcome::Done(sentence)) => outcome("done", sentence),
        Err(Failure::NotDone(sentence)) => outcome("not-done", sentence),
        Err(Failure::Unknown(sentence)) => outcome("unknown", sentence),
    }
    // Cannot fail, since all keys are strings.
    .unwrap_or_default()
}

#[cfg(test)]
mod tests;
