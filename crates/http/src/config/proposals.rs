//! Proposals: config changes that are reviewed before they are published, and the approval rules that require them.

use std::sync::Arc;

use serde::Deserialize;

use super::releases::{NamespacedChangeJson, build_release};
use crate::extension_routes::{Context, extension_routes, parameters};
use crate::form;
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::api::proposals::{
    ApprovalRulesParams, ProposalActionParams, ProposalListParams, ProposalParams, SavedProposalJson,
    SetApprovalRulesParams,
};
use domain::model::NamespaceId;
use domain::proposal::review::ProposedContent;
use domain::proposal::{Edit, ProposedRules, ScheduledTime};
use engine::error::{Error, Result};
use rnacos_service::base::release_options::{ProposalOptions, ProposalRevision};
use rnacos_service::proposals::{ApprovalRulesView, ListedProposal};

extension_routes! {
    /// Lists the change proposals that the user may read.
    Get "/v3/console/rnacos/proposals" Console Checked Log V3
        listProposals: async list(ProposalListParams) -> Vec<ListedProposal>;

    /// Opens a proposal, or replaces the contents of an open one.
    Post "/v3/console/rnacos/proposals" Console Checked Leader V3
        saveProposal: save_proposal(SaveProposalParams) body(SaveProposalJson) -> SavedProposalJson;

    /// Reviews, schedules, publishes or withdraws a proposal.
    Put "/v3/console/rnacos/proposals" Console Checked Leader V3
        updateProposal: apply_proposal_action(ProposalActionParams) -> bool;

    /// Returns the contents of a proposal, together with the published contents.
    Get "/v3/console/rnacos/proposals/texts" Console Checked Log V3
        getProposalContents: async proposal_contents(ProposalParams) -> Vec<ProposedContent>;

    /// Returns the approval rules of a namespace. Administrators also get a preview of their effects.
    Get "/v3/console/rnacos/approvals" Console NamespaceRead Log V3
        getApprovalRules: async get_approval_rules(ApprovalRulesParams) -> ApprovalRulesView;

    /// Sets the approval rules of a namespace. Relaxing them requires an approved proposal.
    Put "/v3/console/rnacos/approvals" Console NamespaceWrite Leader V3
        setApprovalRules: set_approval_rules(SetApprovalRulesParams) -> bool;
}

parameters! {
    struct SaveProposalParams {
        /// Alternative to `dryRun` in the request body.
        Optional dry_run "dryRun": bool,
    }
}

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ProposalRequest")]
#[serde(rename_all = "camelCase")]
struct SaveProposalJson {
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

async fn list(
    Context { services, caller }: Context,
    params: ProposalListParams,
) -> Result<Vec<ListedProposal>> {
    let id = (!params.id.is_empty()).then(|| form::parse_numeric_param(&params.id, "long"));
    services.proposals.list(&caller, id.transpose()?).await
}

async fn proposal_contents(
    Context { services, caller }: Context,
    params: ProposalParams,
) -> Result<Vec<ProposedContent>> {
    services.proposals.proposed_contents(&caller, params.id).await
}

/// The scheduled publish time of a proposal. The service layer decides whether permissions are rechecked at publish
/// time.
fn scheduled_time(at_ms: i64) -> ScheduledTime {
    ScheduledTime {
        at_ms,
        ..ScheduledTime::default()
    }
}

fn save_proposal(call: Call<'_>, params: SaveProposalParams) -> Result<HandlerOutput> {
    let body: SaveProposalJson = serde_json::from_slice(&call.request.body).map_err(|error| {
        Error::Invalid(format!(
            "the request body must be a JSON object with a `changes` field: {error}"
        ))
    })?;
    let services = Arc::clone(call.services);
    let mut caller = call.caller();
    caller.release_options.is_dry_run = body.dry_run || params.dry_run;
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

fn apply_proposal_action(call: Call<'_>, params: ProposalActionParams) -> Result<HandlerOutput> {
    apply_proposal_edit(&call, parse_proposal_action(&params)?)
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

fn parse_proposal_action(params: &ProposalActionParams) -> Result<Edit> {
    let id = params.id;
    let revision = || {
        let text = params
            .revision
            .as_deref()
            .ok_or(Error::missing_parameter("revision"))?;
        form::parse_numeric_param(text, "long")
    };
    let text = || params.text.clone();
    Ok(match params.action.as_str() {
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
            time: match &*params.at_ms {
                "" => None,
                text => Some(scheduled_time(form::parse_numeric_param(text, "long")?)),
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

async fn get_approval_rules(
    Context { services, caller }: Context,
    params: ApprovalRulesParams,
) -> Result<ApprovalRulesView> {
    let wanted = params
        .rules
        .map(|rules| parse_approval_rules(&params.namespace, &rules));
    services
        .proposals
        .rules(&caller, params.namespace, wanted.transpose()?)
        .await
}

fn set_approval_rules(call: Call<'_>, params: SetApprovalRulesParams) -> Result<HandlerOutput> {
    let rules = parse_approval_rules(&params.namespace, &params.rules)?;
    apply_proposal_edit(&call, Edit::SetRules(rules))
}

fn parse_approval_rules(namespace: &NamespaceId, rules: &str) -> Result<ProposedRules> {
    Ok(ProposedRules {
        namespace_id: namespace.as_public_str().to_owned(),
        rules: serde_json::from_str(rules)
            .map_err(|error| Error::Invalid(format!("rules must be a JSON array: {error}")))?,
    })
}
