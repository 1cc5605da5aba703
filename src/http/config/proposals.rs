//! Proposals: changes of configs that others look at before they are published, and the rules that ask for them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::together::ChangeJson;
use crate::http::answer::Answer;
use crate::http::form;
use crate::http::guard::Rights;
use crate::http::names;
use crate::http::routes::{Call, Route, rows};
use crate::service::Services;
use crate::service::access::{Area, Identity};
use crate::service::config::Together;
use crate::service::proposals::ShownProposal;
use domain::access::{Action, Resource};
use domain::model::{ConfigKey, NamespaceId};
use domain::proposal::{Edit, Proposal, ProposalRefusal, ProposedRules, Time};
use engine::clock;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get  "/v3/console/rnacos/proposals"       Checked        Log V3 list;
    Post "/v3/console/rnacos/proposals"       Checked        Log V3 save;
    Put  "/v3/console/rnacos/proposals"       Checked        Log V3 decide;
    Get  "/v3/console/rnacos/proposals/texts" Checked        Log V3 texts;
    Get  "/v3/console/rnacos/approvals"       NamespaceRead  Log V3 rules;
    Put  "/v3/console/rnacos/approvals"       NamespaceWrite Log V3 set_rules;
};

/// A config in a proposal. Its `md5` is that of the text that it was made from; empty if there was none.
#[derive(Debug, Deserialize)]
struct ProposedJson {
    #[serde(rename = "namespaceId", default)]
    namespace: String,
    #[serde(flatten)]
    change: ChangeJson,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SaveJson {
    /// The proposal that gets these texts; `None`: a new one.
    id: Option<u64>,
    #[serde(default)]
    revision: u64,
    #[serde(default)]
    reason: String,
    #[serde(default)]
    changes: Vec<ProposedJson>,
    rules: Option<ProposedRules>,
    /// When it is published by itself, ms since 1970; `None`: when somebody does it.
    at_ms: Option<i64>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ListedJson {
    #[serde(flatten)]
    shown: ShownProposal,
    /// Whether the client may write all that the proposal changes.
    can_publish: bool,
    /// Whether anyone but the client has changed it since it was opened. Only in the answer for one proposal.
    #[serde(skip_serializing_if = "Option::is_none")]
    is_changed_by_others: Option<bool>,
}

/// The proposals of configs that the client may read, or only the one with the number `id`. Those for other rules are shown
/// to administrators.
fn list(call: Call<'_>) -> Result<Answer> {
    let (rights, user) = (call.rights(), call.who.name().to_owned());
    let id = call.params.get("id").filter(|text| !text.is_empty());
    let id: Option<u64> = id.map(|text| form::number(text, "long")).transpose()?;
    call.reply_blocking(move |services| {
        let mut all = services.proposals.all()?;
        all.retain(|one| id.is_none_or(|id| id == one.proposal.id));
        all.retain(|one| may(&rights, &one.proposal, Action::Read).is_ok());
        let listed = all.into_iter().map(|shown| {
            let is_changed = id.map(|_| services.proposals.is_changed_by_others(&shown.proposal, &user));
            Ok(ListedJson {
                can_publish: may(&rights, &shown.proposal, Action::Write).is_ok(),
                is_changed_by_others: is_changed.transpose()?,
                shown,
            })
        });
        listed.collect::<Result<Vec<_>>>()
    })
}

/// Checks the rights for everything that a proposal changes.
fn may(rights: &Rights, proposal: &Proposal, action: Action) -> Result<()> {
    match &proposal.rules {
        Some(_) => rights.administer(),
        None => may_all(rights, proposal.keys(), action),
    }
}

fn may_all(rights: &Rights, keys: impl Iterator<Item = ConfigKey>, action: Action) -> Result<()> {
    for key in keys {
        rights.permit(&Resource::config(&key), action)?;
    }
    Ok(())
}

/// The texts of a proposal, with those that are published now.
fn texts(call: Call<'_>) -> Result<Answer> {
    let id = form::number(call.params.required("id")?, "long")?;
    let rights = call.rights();
    call.reply_blocking(move |services| {
        may(&rights, &services.proposals.known(id)?, Action::Read)?;
        services.proposals.texts(id)
    })
}

/// A proposal, to check permissions. They hold for its texts at this revision only.
async fn known(services: &Arc<Services>, id: u64, revision: Option<u64>) -> Result<Proposal> {
    let reader = Arc::clone(services);
    let known = tokio::task::spawn_blocking(move || reader.proposals.known(id)).await;
    let known = known.map_err(|error| Error::Internal(error.to_string()))??;
    match known.check(revision) {
        Err(refusal @ ProposalRefusal::Superseded) => Err(Error::Conflict(refusal.to_string())),
        _ => Ok(known),
    }
}

/// A time at which a proposal is published by itself.
fn time(call: &Call<'_>, at_ms: i64) -> Result<Time> {
    if at_ms <= clock::wall_ms() {
        return Err(Error::Invalid("this time is over".to_owned()));
    }
    if matches!(call.who, Identity::Program(_)) {
        return Err(Error::Invalid(
            "the rights of this program cannot be checked later: let a user or an API token set the time"
                .to_owned(),
        ));
    }
    let has_rights = matches!(call.who, Identity::User(_) | Identity::Token(_));
    Ok(Time {
        at_ms,
        is_guarded: has_rights && call.services.access.guards(Area::Access),
    })
}

/// Opens a proposal, or gives an open one other texts. The body is JSON ([`SaveJson`]). Who may read a config may propose to
/// change it. With a time, the permission to write is needed.
fn save(call: Call<'_>) -> Result<Answer> {
    let body: SaveJson = serde_json::from_slice(&call.request.body)
        .map_err(|error| Error::Invalid(format!("the body is not a JSON object with changes: {error}")))?;
    if body.changes.is_empty() == body.rules.is_none() {
        return Err(Error::Invalid(
            "a proposal has changes of configs, or rules for approvals".to_owned(),
        ));
    }
    let (rights, caller) = (call.rights(), call.caller());
    if body.rules.is_some() {
        rights.administer()?;
    }
    let needed = match body.at_ms {
        Some(_) => Action::Write,
        None => Action::Read,
    };
    let mut changes = Together::default();
    for ProposedJson { namespace, change } in &body.changes {
        let place = Some(namespace.as_str());
        rights.permit(&Resource::config(&change.key(place)?), needed)?;
        change.add_to(&mut changes, &call.services.configs, place, None, &caller)?;
    }
    let time = body.at_ms.map(|at_ms| time(&call, at_ms)).transpose()?;
    let services = Arc::clone(call.services);
    call.reply_later(async move {
        let edit = match body.id {
            None => Edit::Open {
                reason: body.reason,
                rules: body.rules,
                time,
            },
            Some(id) => {
                let known = known(&services, id, Some(body.revision)).await?;
                if known.rules.is_some() || body.rules.is_some() {
                    return Err(Error::Invalid("open another proposal for other rules".to_owned()));
                }
                let is_own = known.author == caller.user();
                may(&rights, &known, if is_own { Action::Read } else { Action::Write })?;
                Edit::Revise {
                    id,
                    revision: body.revision,
                    reason: body.reason,
                    time,
                }
            }
        };
        let steps = services.configs.checked_steps(changes).await?;
        let id = services.proposals.edit(&caller, edit, steps).await?;
        Ok(json!({"id": id}))
    })
}

/// `action`: `approve`, `reject`, `withdraw`, `comment`, `schedule` or `publish`, with `id`, `revision`, and for some `text` or
/// `atMs`. All but `comment` and `withdraw` need the permission to write each of the configs.
fn decide(call: Call<'_>) -> Result<Answer> {
    let edit = decision(&call)?;
    let (rights, caller) = (call.rights(), call.caller());
    let services = Arc::clone(call.services);
    call.done_after(
        async move {
            let (id, revision) = edit.of();
            let known = known(&services, id.unwrap_or_default(), revision).await?;
            let needed = match &edit {
                Edit::Comment { .. } => Action::Read,
                Edit::Withdraw { .. } if known.author == caller.user() => Action::Read,
                _ => Action::Write,
            };
            may(&rights, &known, needed)?;
            services.proposals.edit(&caller, edit, Vec::new()).await.map(drop)
        },
        true,
    )
}

fn decision(call: &Call<'_>) -> Result<Edit> {
    let params = &call.params;
    let (id, action) = (
        form::number(params.required("id")?, "long")?,
        params.required("action")?,
    );
    let revision = || form::number(params.required("revision")?, "long");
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
                Some(text) => Some(time(call, form::number(text, "long")?)?),
                None => None,
            },
        },
        "publish" => Edit::Publish {
            id,
            revision: revision()?,
            is_due: false,
        },
        other => {
            return Err(Error::Invalid(format!(
                "action '{other}' is none of approve, reject, withdraw, comment, schedule and publish"
            )));
        }
    })
}

fn namespace(call: &Call<'_>) -> Result<NamespaceId> {
    let name = names::config(&call.params);
    name.check_characters()?;
    Ok(NamespaceId::from(name.namespace))
}

/// Which configs of a namespace only change through approved proposals. Administrators also see which programs have changed
/// configs within 30 days: they fail under a rule.
fn rules(call: Call<'_>) -> Result<Answer> {
    let (namespace, rights) = (namespace(&call)?, call.rights());
    call.reply_blocking(move |services| {
        let programs = match rights.administer() {
            Ok(()) => services.proposals.programs(&namespace)?,
            Err(_) => Default::default(),
        };
        Ok(json!({"rules": services.proposals.rules(&namespace), "programs": programs}))
    })
}

/// Sets `rules`, a JSON list such as `[{"groupName":"","dataId":"*.yaml","approvals":1}]`. Lowering them needs an approved
/// proposal.
fn set_rules(call: Call<'_>) -> Result<Answer> {
    let namespace = namespace(&call)?;
    let rules = serde_json::from_str(call.params.required("rules")?)
        .map_err(|error| Error::Invalid(format!("rules is not a JSON list: {error}")))?;
    let wanted = ProposedRules {
        namespace_id: namespace.as_public_str().to_owned(),
        rules,
    };
    let (services, caller) = (Arc::clone(call.services), call.caller());
    call.done_after(
        async move {
            let set = services
                .proposals
                .edit(&caller, Edit::SetRules(wanted), Vec::new());
            set.await.map(drop)
        },
        true,
    )
}
