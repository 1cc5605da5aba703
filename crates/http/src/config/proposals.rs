//! Proposals: config changes that are reviewed before they are published, and the approval rules that require them.

use std::sync::Arc;

use serde::Deserialize;

use super::releases::{NamespacedChangeJson, build_release};
use crate::form;
use crate::handler_output::HandlerOutput;
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use domain::api::proposals::SavedProposalJson;
use domain::model::NamespaceId;
use domain::proposal::{Edit, ProposedRules, ScheduledTime};
use engine::error::{Error, Result};
use rnacos_service::base::release_options::{ProposalOptions, ProposalRevision};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v3/console/rnacos/proposals"       Console Checked        Log V3 list;
    Post "/v3/console/rnacos/proposals"       Console Checked        Leader V3 save_proposal;
    Put  "/v3/console/rnacos/proposals"       Console Checked        Leader V3 apply_proposal_action;
    Get  "/v3/console/rnacos/proposals/texts" Console Checked        Log V3 proposal_contents;
    Get  "/v3/console/rnacos/approvals"       Console NamespaceRead  Log V3 get_approval_rules;
    Put  "/v3/console/rnacos/approvals"       Console NamespaceWrite Leader V3 set_approval_rules;
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ProposalRequest")]
#[serde(rename_all = "camelCase")]
pub(super) struct SaveProposalJson {
    /// ID of the proposal to update; `None` creates a new one.
    id: Option<u64>,
    #[serde(default)]
    revision: u64,
    #[serde(default)]
    reason: String,
    #[serde(default)]
    changes: Vec<NamespacedChangeJson>,
    rules: Option<ProposedRules>,
    /// Scheduled publish time, as Unix time in milliseconds; `None` if it is published manually.
    at_ms: Option<i64>,
    #[serde(default)]
    dry_run: bool,
}

/// Lists the change proposals that the client may read, or only the one with the ID `id`.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let id = call.params.get("id").filter(|text| !text.is_empty());
    let id = id
        .map(|text| form::parse_numeric_param(text, "long"))
        .transpose()?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move { services.proposals.list(&caller, id).await })
}

/// The contents of a proposal, together with the currently published contents.
fn proposal_contents(call: Call<'_>) -> Result<HandlerOutput> {
    let id = form::parse_numeric_param(call.params.required("id")?, "long")?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move { services.proposals.proposed_contents(&caller, id).await })
}

/// The scheduled publish time of a proposal. The service layer decides whether permissions are rechecked at publish
/// time.
fn scheduled_time(at_ms: i64) -> ScheduledTime {
    ScheduledTime {
        at_ms,
        ..ScheduledTime::default()
    }
}

/// Opens a proposal, or replaces the contents of an open one. The body is JSON ([`SaveProposalJson`]).
fn save_proposal(call: Call<'_>) -> Result<HandlerOutput> {
    let body: SaveProposalJson = serde_json::from_slice(&call.request.body).map_err(|error| {
        Error::Invalid(format!(
            "the request body must be a JSON object with a `changes` field: {error}"
        ))
    })?;
    let services = Arc::clone(call.services);
    let mut caller = call.caller();
    caller.release_options.is_dry_run = body.dry_run || call.params.flag("dryRun")?.unwrap_or(false);
    if body.changes.is_empty() == body.rules.is_none() {
        return Err(Error::Invalid(
            "a proposal must contain either config changes or approval rules".to_owned(),
        ));
    }
    if body.rules.is_some() {
        if body.id.is_some() {
            return Err(Error::Invalid(
                "the approval rules in a proposal cannot be edited: open a new proposal".to_owned(),
            ));
        }
        let reason = body.reason;
        let rules = body.rules;
        let time = body.at_ms.map(scheduled_time);
        let edit = Edit::Open {
            reason,
            rules,
            time,
            subject: None,
            warnings: Vec::new(),
        }
        .into();
        return call.reply_async(async move {
            if caller.release_options.is_dry_run {
                let warnings = services.proposals.dry_run_edit(&caller, edit).await?;
                return Ok(SavedProposalJson {
                    id: None,
                    is_existing: false,
                    warnings,
                });
            }
            let edited = services.proposals.edit(&caller, edit).await?;
            let mut warnings = Vec::from_iter(edited.repetition_warning());
            warnings.extend(services.proposals.warnings(edited.id).await);
            warnings.extend(edited.warnings.into_values());
            Ok(SavedProposalJson {
                id: Some(edited.id),
                is_existing: edited.is_existing,
                warnings,
            })
        });
    }
    let revision = body.revision;
    caller.release_options.reason = body.reason;
    caller.release_options.proposal = Some(ProposalOptions {
        at_ms: body.at_ms,
        replaces: body.id.map(|id| ProposalRevision { id, revision }),
    });
    let release = build_release(&call, &body.changes, &caller)?;
    call.reply_async(async move {
        let released = services.configs.releases.execute(&caller, release).await?;
        Ok(SavedProposalJson {
            id: released.proposal,
            is_existing: released.is_existing,
            warnings: released.warnings,
        })
    })
}

/// Applies an `action` to a proposal: `approve`, `reject`, `withdraw`, `comment`, `schedule` or `publish`. The other
/// parameters are `id`, `revision` and, for some actions, `text` or `atMs`.
fn apply_proposal_action(call: Call<'_>) -> Result<HandlerOutput> {
    apply_proposal_edit(&call, parse_proposal_action(&call)?)
}

fn apply_proposal_edit(call: &Call<'_>, edit: Edit) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_with_warnings(
        async move {
            Ok(services
                .proposals
                .edit(&caller, edit.into())
                .await?
                .warnings
                .into_values()
                .collect())
        },
        true,
    )
}

fn parse_proposal_action(call: &Call<'_>) -> Result<Edit> {
    let params = &call.params;
    let id = form::parse_numeric_param(params.required("id")?, "long")?;
    let action = params.required("action")?;
    let revision = || form::parse_numeric_param(params.required("revision")?, "long");
    let text = || params.get("text").unwrap_or_default().to_owned();
    Ok(match action {
        "approve" => Edit::Approve {
            id,
            revision: revision()?,
        },
        "reject" => Edit::Reject { id, text: text() },
        "withdraw" => Edit::Withdraw { id },
        "comment" => Edit::Comment { id, text: text() },
        "schedule" => Edit::Schedule {
            id,
            revision: revision()?,
            time: match params.get("atMs").filter(|text| !text.is_empty()) {
                Some(text) => Some(scheduled_time(form::parse_numeric_param(text, "long")?)),
                None => None,
            },
        },
        "publish" => Edit::Publish {
            id,
            revision: revision()?,
            is_due: false,
            only_removes: false,
        },
        other => {
            return Err(Error::Invalid(format!(
                "invalid action '{other}': expected approve, reject, withdraw, comment, schedule or publish"
            )));
        }
    })
}

fn requested_namespace(call: &Call<'_>) -> Result<NamespaceId> {
    let name = request_names::raw_config_name(&call.params);
    name.check_characters()?;
    Ok(NamespaceId::from(name.namespace))
}

/// The approval rules of a namespace. Administrators also get a preview: who could approve, which groups no rule
/// covers, and which applications would fail. With `rules`, the preview is for the given rules instead.
fn get_approval_rules(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let wanted = call
        .params
        .get("rules")
        .map(|_| parse_approval_rules(&call))
        .transpose()?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move { services.proposals.rules(&caller, namespace, wanted).await })
}

/// Sets the approval rules of a namespace from `rules`, a JSON list such as
/// `[{"groupName":"","dataId":"*.yaml","approvals":1}]`. Relaxing them requires an approved proposal.
fn set_approval_rules(call: Call<'_>) -> Result<HandlerOutput> {
    apply_proposal_edit(&call, Edit::SetRules(parse_approval_rules(&call)?))
}

fn parse_approval_rules(call: &Call<'_>) -> Result<ProposedRules> {
    Ok(ProposedRules {
        namespace_id: requested_namespace(call)?.as_public_str().to_owned(),
        rules: serde_json::from_str(call.params.required("rules")?)
            .map_err(|error| Error::Invalid(format!("rules must be a JSON array: {error}")))?,
    })
}
