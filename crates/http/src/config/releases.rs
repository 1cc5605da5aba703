//! The single route that releases config changes: immediately, as a dry run, as a proposal, at a scheduled time or as
//! an emergency change. A second route plans the rollback of a config.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::change_json::ChangeJson;
use crate::extension_routes::extension_routes;
use crate::form::parse_optional_number;
use crate::handler_output::HandlerOutput;
use crate::release_options::{ReleaseParams, with_release_options};
use crate::routes::Call;
use domain::api::promotion::BaseMarks;
use domain::api::releases::RollbackParams;
use domain::config::push::SeenVersion;
use domain::config::rollback::RollbackPlan;
use domain::model::gray_step::GrayStep;
use domain::model::{ConfigKey, NamespaceId};
use engine::error::{Error, Result};
use rnacos_service::Caller;
use rnacos_service::base::release_options::{MultiPartRelease, ProposalOptions, ProposalRevision};
use rnacos_service::config::gray_steps::GrayStepResult;
use rnacos_service::config::marks::check_base_marks;
use rnacos_service::release::{Release, ReleaseResult};
use rnacos_service::undo::{UndoResult, UndoTarget};

extension_routes! {
    /// Like `createRelease`, in the admin API.
    Post "/v3/admin/rnacos/releases" Admin Checked Leader V3
        createAdminRelease: release(ReleaseParams) body(ReleaseJson) -> ReleaseOutcomeJson;

    /// Publishes, proposes, schedules or reverts config changes.
    Post "/v3/console/rnacos/releases" Console Checked Leader V3
        createRelease: release(ReleaseParams) body(ReleaseJson) -> ReleaseOutcomeJson;

    /// Like `planRollback`, in the admin API.
    Get "/v3/admin/rnacos/releases/rollback" Admin ConfigRead Log V3
        planAdminRollback: plan_rollback(RollbackParams) -> RollbackPlan;

    /// Returns the version that a rollback of a config restores, or the reason why there is none.
    Get "/v3/console/rnacos/releases/rollback" Console ConfigRead Log V3
        planRollback: plan_rollback(RollbackParams) -> RollbackPlan;
}

/// A release request, with one of `changes`, `gray` and `undo`. Unknown fields are rejected, because a request with a misspelled
/// `dryRun` would publish.
#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ReleaseRequest")]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct ReleaseJson {
    changes: Vec<NamespacedChangeJson>,
    undo: Option<UndoJson>,
    gray: Option<GrayStep>,
    reason: String,
    dry_run: bool,
    propose: bool,
    /// Scheduled publish time, as Unix time in milliseconds. Until then the release is a proposal.
    at_ms: Option<i64>,
    /// The open proposal to update with these changes, and the revision that they are based on.
    proposal: Option<u64>,
    revision: u64,
    emergency_reason: String,
    /// Adds references to secrets even if current listeners may not read them, and lets a push ignore its conflicts.
    force: bool,
    /// Marks `changes` as a push from a directory. It is rejected if it would revert a change that was made in another
    /// way, and that the directory has not seen.
    push: bool,
    /// ID of an earlier release to which these changes are added.
    part_of: Option<u64>,
}

/// A config change with its namespace.
#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ConfigChange")]
pub(super) struct NamespacedChangeJson {
    #[serde(rename = "namespaceId", default)]
    namespace: String,
    /// In a push: the version that the directory has pulled.
    #[serde(default)]
    seen: Option<SeenVersion>,
    /// In a planned copy: the environment-specific keys that must still apply.
    #[serde(default, rename = "baseMarks")]
    base_marks: Option<BaseMarks>,
    #[serde(flatten)]
    change: ChangeJson,
}

/// Selects the releases to revert: by ID, or the latest release with a given change message.
#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct UndoJson {
    /// Reverts only the changes in this namespace.
    namespace_id: Option<String>,
    releases: Option<Vec<u64>>,
    reason: Option<String>,
}

/// The result of a release request.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(untagged)]
enum ReleaseOutcomeJson {
    /// The result of a request that reverts releases, or null if there is nothing to revert.
    Undone(Option<UndoResult>),
    /// The result of a request that publishes config changes.
    Released(ReleaseResult),
    /// The result of a step of a gray release.
    Gray(GrayStepResult),
}

/// Builds a release from the config changes in a request.
pub(super) fn build_release(
    call: &Call<'_>,
    changes: &[NamespacedChangeJson],
    caller: &Caller,
) -> Result<Release> {
    Release::check_change_count(changes.len())?;
    for marks in BTreeSet::from_iter(changes.iter().filter_map(|change| change.base_marks.as_ref())) {
        check_base_marks(&call.services.configs, marks)?;
    }

    let mut release = Release::default();
    for NamespacedChangeJson {
        namespace, change, ..
    } in changes
    {
        change.add_to_release(&mut release, &call.services.configs, Some(namespace), caller)?;
    }
    Ok(release)
}

fn seen_versions(changes: &[NamespacedChangeJson]) -> Result<HashMap<ConfigKey, SeenVersion>> {
    let mut versions = HashMap::new();
    for change in changes {
        if let Some(seen) = &change.seen {
            versions.insert(change.change.key(Some(&change.namespace))?, seen.clone());
        }
    }
    Ok(versions)
}

/// The caller with its release options, which may be in the body or in parameters.
fn caller_for_release(call: &Call<'_>, params: ReleaseParams, body: &ReleaseJson) -> Caller {
    let mut caller = with_release_options(call.caller(), params);
    let routing = &mut caller.release_options;
    for (given, text) in [
        (&body.reason, &mut routing.reason),
        (&body.emergency_reason, &mut routing.emergency),
    ] {
        if !given.is_empty() {
            text.clone_from(given);
        }
    }
    if body.propose || body.at_ms.is_some() || body.proposal.is_some() {
        let revision = body.revision;
        routing.proposal = Some(ProposalOptions {
            at_ms: body.at_ms.or(routing.proposal.and_then(|given| given.at_ms)),
            replaces: body.proposal.map(|id| ProposalRevision { id, revision }),
        });
    }
    routing.is_dry_run |= body.dry_run;
    routing.is_forced |= body.force;
    if body.part_of.is_some() {
        routing.multi_part = Some(MultiPartRelease::from_id(body.part_of));
    }
    caller
}

fn release(call: Call<'_>, params: ReleaseParams) -> Result<HandlerOutput> {
    let body: ReleaseJson = serde_json::from_slice(&call.request.body).map_err(|error| {
        Error::Invalid(format!(
            "the request body must be a JSON object with a `changes` field: {error}"
        ))
    })?;
    // Reject a misspelled `content` field, because a change without content would delete its config.
    if let Some(name) = body
        .changes
        .iter()
        .find_map(|one| one.change.unknown.keys().next())
    {
        return Err(Error::Invalid(format!(
            "unknown field {name:.64} in a config change"
        )));
    }
    let caller = caller_for_release(&call, params, &body);
    let services = Arc::clone(call.services);
    match (body.undo, body.gray, body.changes.is_empty()) {
        (None, Some(step), true) => call.reply_async(async move {
            let result = services.configs.execute_gray_step(&caller, &step).await?;
            Ok(ReleaseOutcomeJson::Gray(result))
        }),
        (None, None, false) if body.push => {
            let release = build_release(&call, &body.changes, &caller)?;
            let seen = seen_versions(&body.changes)?;
            call.reply_async(async move {
                let released = services.configs.releases.push(&caller, release, &seen).await?;
                Ok(ReleaseOutcomeJson::Released(released))
            })
        }
        (None, None, false) => {
            let release = build_release(&call, &body.changes, &caller)?;
            call.reply_async(async move {
                let released = services.configs.releases.execute(&caller, release).await?;
                Ok(ReleaseOutcomeJson::Released(released))
            })
        }
        (Some(undo), None, true) => {
            let target = match (undo.releases, undo.reason) {
                (Some(ids), None) => UndoTarget::Ids(ids.into_iter().collect()),
                (None, Some(reason)) => UndoTarget::Reason(reason),
                _ => {
                    return Err(Error::Invalid(
                        "undo requires exactly one of the fields `releases` and `reason`".to_owned(),
                    ));
                }
            };
            let namespace = undo.namespace_id.as_deref().map(NamespaceId::new);
            call.reply_async(async move {
                let undone = services.undo(&caller, namespace, target).await?;
                Ok(ReleaseOutcomeJson::Undone(undone))
            })
        }
        _ => Err(Error::Invalid(
            "a release requires exactly one of the fields `changes`, `gray` and `undo`".to_owned(),
        )),
    }
}

fn plan_rollback(call: Call<'_>, params: RollbackParams) -> Result<HandlerOutput> {
    let at_ms = parse_optional_number(&params.changed_at_ms, "long")
        .map_err(|_| Error::Invalid("changedAtMs must be a time in milliseconds".to_owned()))?;
    call.reply_blocking(move |services| services.configs.history.plan_rollback(&params.key, at_ms))
}
