//! Proposals: config changes that other users review before they are published.

mod review;

use std::io::{self, IsTerminal as _};

use http::Method;
use serde::Deserialize as _;
use serde_json::{Value, json};

use self::review::Review;
pub(super) use self::review::escape_lines;
use crate::arguments::config::ConfigName;
use crate::confirm::{ConfirmationSource, confirm};
use crate::output::field_or_empty;
use crate::{CommandResult, Context, Failure, Output};
use domain::model::{ConfigKey, NamespaceId, format_date_time};
use domain::proposal::ProposedChange;

const PROPOSALS_API_PATH: &str = "/v3/console/rnacos/proposals";

/// Shows all changes of a proposal and its comments.
pub(super) async fn show(mut context: Context, id: u64) -> CommandResult {
    let review = fetch_review(&mut context, id).await?;
    if context.json {
        return Ok(Output::json(
            &json!({"proposal": review.proposal, "texts": review.texts}),
        ));
    }
    Ok(Output::text(review.render()))
}

/// Reads a proposal together with its config contents, both at the same revision.
async fn fetch_review(context: &mut Context, id: u64) -> Result<Review, Failure> {
    let proposal = fetch_proposal(context, id).await?;
    let path = format!("{PROPOSALS_API_PATH}/texts");
    let number = id.to_string();
    let texts = context
        .client
        .request_extension(Method::GET, &path, &[("id", &number)])
        .await?;
    if fetch_proposal(context, id).await?["revision"] != proposal["revision"] {
        return Err(concurrent_change_error(id));
    }
    Ok(Review { proposal, texts })
}

/// The content that the last release scheduled until `at_ms` gives the stable version, with the ID of its proposal.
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
    let is_target = |change: &Value| {
        ProposedChange::deserialize(change)
            .is_ok_and(|change| change.key() == key && change.gray_name.is_empty())
    };
    let all = context
        .client
        .request_extension(Method::GET, PROPOSALS_API_PATH, &[])
        .await?;
    let pending = all
        .as_array()
        .into_iter()
        .flatten()
        .filter(|it| it["phase"] == "open" && it["isOutdated"] != true && it["rotation"].is_null());
    let earlier = pending.filter_map(|proposal| {
        let due_ms = proposal["schedule"]["atMs"]
            .as_i64()
            .filter(|due_ms| *due_ms <= at_ms)?;
        let position = proposal["configs"].as_array()?.iter().position(is_target)?;
        Some((due_ms, proposal["id"].as_u64()?, position))
    });
    let Some((_, id, position)) = earlier.max() else {
        return Ok(None);
    };
    let review = fetch_review(context, id).await?;
    Ok(Some((id, field_or_empty(&review.texts[position], "content"))))
}

fn concurrent_change_error(id: u64) -> Failure {
    Failure::Failed(format!(
        "proposal {id} was modified concurrently; review it again with `rnacos config proposals {id}`"
    ))
}

async fn fetch_proposal(context: &mut Context, id: u64) -> Result<Value, Failure> {
    let number = id.to_string();
    let found = context
        .client
        .request_extension(Method::GET, PROPOSALS_API_PATH, &[("id", &number)])
        .await?;
    // rnacos 0.3 ignores the `id` parameter and returns all proposals.
    let one = found.as_array().into_iter().flatten().find(|one| one["id"] == id);
    one.cloned()
        .ok_or_else(|| Failure::Failed(format!("proposal {id} not found")))
}

pub(super) async fn list(mut context: Context) -> CommandResult {
    let found = context
        .client
        .request_extension(Method::GET, PROPOSALS_API_PATH, &[])
        .await?;
    let open = found
        .as_array()
        .into_iter()
        .flatten()
        .filter(|one| one["phase"] == "open");
    let rows = open.map(|one| {
        let configs = one["configs"].as_array().into_iter().flatten();
        let configs: Vec<_> = configs.map(|config| field_or_empty(config, "dataId")).collect();
        let state = match one["isOutdated"].as_bool() {
            Some(true) => "outdated".to_owned(),
            _ => format!("approvals: {} of {}", one["given"], one["needed"]),
        };
        let state = match one["schedule"]["atMs"].as_i64() {
            Some(at_ms) => format!("{state}, scheduled for {} UTC", format_date_time(at_ms)),
            None => state,
        };
        [
            one["id"].to_string(),
            field_or_empty(one, "author"),
            configs.join(", "),
            state,
            field_or_empty(one, "reason"),
        ]
    });
    let rows: Vec<_> = rows.collect();
    let head = ["NUMBER", "WHO", "CONFIGS", "STATE", "WHY"];
    Ok(Output::table(context.json, &found, head, &rows))
}

/// Approves a proposal if it is still at the revision that the user reviewed.
pub(super) async fn approve(mut context: Context, id: u64, revision: u64) -> CommandResult {
    confirm_if_protected(&mut context, "approve", id, revision).await?;
    send_proposal_action(
        &mut context,
        "approve",
        id,
        &[("revision", &revision.to_string())],
    )
    .await?;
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
        None => revision_for_unattended_use(&fetch_proposal(&mut context, id).await?)?,
    };
    send_proposal_action(
        &mut context,
        "publish",
        id,
        &[("revision", &revision.to_string())],
    )
    .await?;
    Ok(Output::success(context.json, format!("published proposal {id}")))
}

/// Returns the proposal's current revision for non-interactive use. Fails if another user may have replaced the content
/// since the current user saw it.
fn revision_for_unattended_use(proposal: &Value) -> Result<u64, Failure> {
    let id = &proposal["id"];
    let revision = &proposal["revision"];
    let is_unchanged = revision == id || proposal["isChangedByOthers"] == false;
    // Without an approval rule, a proposal counts as approved even though no user has reviewed it.
    let is_approved = proposal["isApproved"] == true && proposal["given"].as_u64() > Some(0);
    // The server explains why a closed proposal cannot be published.
    if is_unchanged || is_approved || proposal["phase"] != "open" {
        return Ok(revision.as_u64().unwrap_or_default());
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
    send_proposal_action(&mut context, "reject", id, &[("text", reason)]).await?;
    Ok(Output::success(context.json, format!("rejected proposal {id}")))
}

pub(super) async fn withdraw(mut context: Context, id: u64) -> CommandResult {
    context.confirm_write(&format!("withdraw proposal {id}"))?;
    send_proposal_action(&mut context, "withdraw", id, &[]).await?;
    Ok(Output::success(context.json, format!("withdrew proposal {id}")))
}

async fn send_proposal_action(
    context: &mut Context,
    action: &str,
    id: u64,
    more: &[(&str, &str)],
) -> Result<(), Failure> {
    let id = id.to_string();
    let params = [&[("id", &*id), ("action", action)], more].concat();
    context
        .client
        .request_extension(Method::PUT, PROPOSALS_API_PATH, &params)
        .await?;
    Ok(())
}
