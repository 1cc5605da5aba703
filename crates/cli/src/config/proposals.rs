//! Proposals: config changes that other users review before they are published.

mod review;

use std::collections::{BTreeSet, HashMap};
use std::io::{self, IsTerminal as _};

use http::Method;
use serde_json::{Value, json};

use self::review::Review;
use super::release_wait::{AwaitedChange, ReleaseWait};
use crate::arguments::config::ConfigName;
use crate::confirm::{ConfirmationSource, confirm};
use crate::output::{parse_response, warn};
use crate::release_report::release_output;
use crate::{CommandResult, Context, Failure, Output};
use client::ReleaseResult;
use domain::api::parameters::Text;
use domain::api::proposals::{ListedProposal, ProposalActionParams, ProposalListParams, ProposalParams};
use domain::model::{ConfigKey, NamespaceId, format_date_time};
use domain::proposal::{Proposal, ProposalStatus};

const PROPOSALS_API_PATH: &str = "/v3/console/rnacos/proposals";

/// Shows all changes of a proposal and its comments.
pub(super) async fn show(mut context: Context, id: u64) -> CommandResult {
    let response = fetch_review_json(&mut context, id).await?;
    if context.json {
        return Ok(Output::json(&response));
    }
    Ok(Output::text(parse_response::<Review>(&response)?.render()))
}

async fn fetch_review(context: &mut Context, id: u64) -> Result<Review, Failure> {
    parse_response(&fetch_review_json(context, id).await?)
}

/// Reads a proposal together with its config contents, both at the same revision.
async fn fetch_review_json(context: &mut Context, id: u64) -> Result<Value, Failure> {
    let (proposal, proposal_json) = fetch_proposal(context, id).await?;
    let path = format!("{PROPOSALS_API_PATH}/texts");
    let contents = context
        .client
        .request_typed(Method::GET, &path, &ProposalParams { id })
        .await?;
    let (current, _) = fetch_proposal(context, id).await?;
    if current.shown.proposal.revision != proposal.shown.proposal.revision {
        return Err(concurrent_change_error(id));
    }
    Ok(json!({"proposal": proposal_json, "texts": contents}))
}

/// For each config whose stable version is scheduled to change at or before `at_ms`, returns the ID of the last such
/// proposal, and the position of the config in it.
pub(super) async fn scheduled_changes(
    context: &mut Context,
    at_ms: i64,
) -> Result<HashMap<ConfigKey, (u64, usize)>, Failure> {
    let response = context
        .client
        .request_extension(Method::GET, PROPOSALS_API_PATH, &[])
        .await?;
    let listed: Vec<ListedProposal> = parse_response(&response)?;
    let current = listed
        .into_iter()
        .map(|listed| listed.shown)
        .filter(|view| !view.is_outdated);
    let mut proposals = Vec::from_iter(current.map(|view| view.proposal));
    let due_ms = |proposal: &Proposal| Some(proposal.schedule.as_ref()?.time.at_ms);
    proposals.retain(|proposal| proposal.phase == ProposalStatus::Open && proposal.rotation.is_none());
    proposals.retain(|proposal| due_ms(proposal).is_some_and(|due_ms| due_ms <= at_ms));
    proposals.sort_by_key(|proposal| (due_ms(proposal), proposal.id));
    let mut changes = HashMap::new();
    for proposal in &proposals {
        for (position, config) in proposal.configs.iter().enumerate() {
            if config.gray_name.is_empty() {
                let namespace = NamespaceId::new(&config.namespace_id);
                let key = ConfigKey::new(&namespace, &config.group_name, &config.data_id);
                changes.insert(key, (proposal.id, position));
            }
        }
    }
    Ok(changes)
}

/// Finds the last proposal that is scheduled to change the stable version at or before `at_ms`. Returns its ID and its
/// content.
pub(super) async fn scheduled_content(
    context: &mut Context,
    name: &ConfigName,
    at_ms: i64,
) -> Result<Option<(u64, String)>, Failure> {
    let key = ConfigKey::new(
        &NamespaceId::new(&name.place.namespace),
        &name.place.group,
        &name.data_id,
    );
    let Some((id, position)) = scheduled_changes(context, at_ms).await?.remove(&key) else {
        return Ok(None);
    };
    let review = fetch_review(context, id).await?;
    let content = review
        .texts
        .into_iter()
        .nth(position)
        .and_then(|proposed| proposed.content);
    Ok(Some((id, content.unwrap_or_default())))
}

fn concurrent_change_error(id: u64) -> Failure {
    Failure::Failed(format!(
        "proposal {id} was modified concurrently; review it again with `rnacos config proposals {id}`"
    ))
}

/// Fetches a proposal. Returns it both parsed and as JSON, which `--json` prints unchanged.
async fn fetch_proposal(context: &mut Context, id: u64) -> Result<(ListedProposal, Value), Failure> {
    let params = ProposalListParams { id: Text::new(id) };
    let response = context
        .client
        .request_typed(Method::GET, PROPOSALS_API_PATH, &params)
        .await?;
    let json = parse_response::<Vec<Value>>(&response)?.pop();
    let json = json.ok_or_else(|| Failure::Failed(format!("proposal {id} not found")))?;
    Ok((parse_response(&json)?, json))
}

/// The IDs of the namespaces that a proposal changes.
fn namespaces_of(proposal: &Proposal) -> BTreeSet<String> {
    let of_configs = proposal.configs.iter().map(|config| &config.namespace_id);
    let of_rules = proposal.rules.iter().map(|rules| &rules.namespace_id);
    let of_rotation = proposal.rotation.iter().map(|rotation| &rotation.namespace_id);
    let ids = of_configs.chain(of_rules).chain(of_rotation);
    ids.map(|id| NamespaceId::new(id).as_public_str().to_owned())
        .collect()
}

pub(super) async fn list(mut context: Context, namespace: Option<&str>) -> CommandResult {
    let all = context
        .client
        .request_extension(Method::GET, PROPOSALS_API_PATH, &[])
        .await?;
    let wanted = namespace.map(NamespaceId::new);
    let mut response = Vec::new();
    let mut proposals = Vec::new();
    for json in parse_response::<Vec<Value>>(&all)? {
        let listed: ListedProposal = parse_response(&json)?;
        let namespaces = namespaces_of(&listed.shown.proposal);
        if wanted
            .as_ref()
            .is_none_or(|id| namespaces.contains(id.as_public_str()))
        {
            response.push(json);
            proposals.push(listed);
        }
    }
    proposals.retain(|listed| listed.shown.proposal.phase == ProposalStatus::Open);

    let namespaces = Vec::from_iter(
        proposals
            .iter()
            .map(|listed| namespaces_of(&listed.shown.proposal)),
    );
    let rows = proposals
        .into_iter()
        .zip(&namespaces)
        .map(|(listed, namespaces)| {
            let view = listed.shown;
            let proposal = view.proposal;
            let configs = Vec::from_iter(proposal.configs.into_iter().map(|config| config.data_id));
            let mut state = if view.is_outdated {
                "outdated".to_owned()
            } else {
                format!("approvals: {} of {}", view.given, view.needed)
            };
            if let Some(schedule) = proposal.schedule {
                state = format!(
                    "{state}, scheduled for {} UTC",
                    format_date_time(schedule.time.at_ms)
                );
            }
            if let Some(reason) = listed.schedule_warning {
                warn(format!("proposal {}: {reason}", proposal.id));
            }
            if !proposal.error.is_empty() {
                warn(format!(
                    "proposal {} was not published on schedule: {}",
                    proposal.id, proposal.error
                ));
            }
            [
                proposal.id.to_string(),
                proposal.author,
                configs.join(", "),
                state,
                proposal.reason,
                Vec::from_iter(namespaces.iter().map(String::as_str)).join(","),
            ]
        });
    let rows: Vec<_> = rows.collect();
    let header = ["NUMBER", "WHO", "CONFIGS", "STATE", "WHY", "NAMESPACE"];
    let output = Output::table(context.json, &response, header, &rows);
    context.with_namespace_names(output, namespaces).await
}

/// Approves a proposal if it is still at the revision that the user reviewed.
pub(super) async fn approve(mut context: Context, id: u64, revision: u64) -> CommandResult {
    confirm_if_protected(&mut context, "approve", id, revision).await?;
    send_proposal_action(&mut context, "approve", id, Some(revision), "").await?;
    Ok(Output::success(context.json, format!("approved proposal {id}")))
}

/// Publishes the given revision of a proposal. Without a revision, publishes the current one only if a user
/// has reviewed it.
pub(super) async fn publish(mut context: Context, id: u64, revision: Option<u64>) -> CommandResult {
    let revision = match revision {
        Some(revision) => {
            confirm_if_protected(&mut context, "publish", id, revision).await?;
            revision
        }
        None if context.is_protected || io::stdin().is_terminal() => {
            let review = fetch_review(&mut context, id).await?;
            confirm(
                &format!("{}\npublish proposal {id}", review.render()),
                ConfirmationSource::Terminal,
            )?;
            review.revision()
        }
        None => revision_for_unattended_use(&fetch_proposal(&mut context, id).await?.0)?,
    };
    let mut wait = None;
    if let Some(seconds) = context.wait_seconds {
        let (listed, _) = fetch_proposal(&mut context, id).await?;
        let changes = AwaitedChange::of_proposal(&listed.shown.proposal.configs);
        wait = Some(ReleaseWait::prepare(&mut context, &changes, seconds).await?);
    }

    send_proposal_action(&mut context, "publish", id, Some(revision), "").await?;
    let output = published_output(&mut context, id).await;
    Ok(match wait {
        Some(wait) => wait.finish(&mut context, output).await,
        None => output,
    })
}

/// Reports that a proposal was published, with the ID of its release.
async fn published_output(context: &mut Context, id: u64) -> Output {
    let mut released = ReleaseResult::default();
    match fetch_proposal(context, id).await {
        Ok((listed, _)) => released.release = listed.shown.proposal.release,
        Err(error) => warn(format_args!(
            "failed to read the release ID of proposal {id}: {error}"
        )),
    }

    let release = released.release.map(|release| format!(" as release {release}"));
    let sentence = format!("published proposal {id}{}", release.unwrap_or_default());
    release_output(context, sentence, &released)
}

/// Returns the proposal's current revision for non-interactive use. Fails if another user may have replaced the content
/// since the current user saw it.
fn revision_for_unattended_use(listed: &ListedProposal) -> Result<u64, Failure> {
    let proposal = &listed.shown.proposal;
    let id = proposal.id;
    let revision = proposal.revision;
    let is_unchanged = revision == id || listed.is_changed_by_others == Some(false);
    // Without an approval rule, a proposal counts as approved even though no user has reviewed it.
    let is_approved = listed.shown.is_approved && listed.shown.given > 0;
    // The server explains why a closed proposal cannot be published.
    if is_unchanged || is_approved || proposal.phase != ProposalStatus::Open {
        return Ok(revision);
    }
    Err(Failure::Failed(format!(
        "nothing was published: another user has modified proposal {id} since it was opened. Review it with `rnacos \
         config proposals {id}`, and pass the revision shown there with --revision"
    )))
}

/// Shows the proposal and asks for confirmation if the profile sets `RNACOS_PROTECTED`.
async fn confirm_if_protected(
    context: &mut Context,
    action: &str,
    id: u64,
    revision: u64,
) -> Result<(), Failure> {
    if !context.is_protected {
        return Ok(());
    }
    let review = fetch_review(context, id).await?;
    if review.revision() != revision {
        return Err(concurrent_change_error(id));
    }
    context.confirm_write(&format!("{}\n{action} proposal {id}", review.render()))
}

pub(super) async fn reject(mut context: Context, id: u64, reason: &str) -> CommandResult {
    context.confirm_write(&format!("reject proposal {id}"))?;
    send_proposal_action(&mut context, "reject", id, None, reason).await?;
    Ok(Output::success(context.json, format!("rejected proposal {id}")))
}

pub(super) async fn withdraw(mut context: Context, id: u64) -> CommandResult {
    context.confirm_write(&format!("withdraw proposal {id}"))?;
    send_proposal_action(&mut context, "withdraw", id, None, "").await?;
    Ok(Output::success(context.json, format!("withdrew proposal {id}")))
}

async fn send_proposal_action(
    context: &mut Context,
    action: &str,
    id: u64,
    revision: Option<u64>,
    text: &str,
) -> Result<(), Failure> {
    let params = ProposalActionParams {
        id,
        action: action.to_owned(),
        revision: revision.map(Text::new),
        text: text.to_owned(),
        ..ProposalActionParams::default()
    };
    context
        .client
        .request_typed(Method::PUT, PROPOSALS_API_PATH, &params)
        .await?;
    Ok(())
}
