//! Information that the console shows before a change: the user's permissions, differences between namespaces, clients
//! that a gray version would reach, and deleted configs. After a change, it shows which clients have the newest
//! version.

use std::sync::Arc;

use serde::Serialize;

use super::find::{namespaces, one_namespace, without_ai};
use super::keys::ConfigKeyJson;
use crate::http::form::Params;
use crate::http::handler_output::HandlerOutput;
use crate::http::pages::{PageJson, page_v3};
use crate::http::routes::{Call, Route, rows};
use crate::service::config::preview::Difference;
use domain::access::{Action, Kind, Resource};
use domain::ai::owner::is_storage;
use domain::config::{Entry, History};
use domain::model::{ConfigKey, NamespaceId};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get  "/v3/admin/cs/config/listener/clients" ConfigRead Log     V3 listeners;
    Post "/v3/admin/cs/config/rights"           Checked    Log     V3 denied_writes;
    Get  "/v3/console/rnacos/configs/compared"  ConfigList Log     V3 compared;
    Get  "/v3/console/rnacos/configs/deleted"   ConfigList Log     V3 deleted;
    Get  "/v3/console/rnacos/configs/listeners" ConfigRead Log     V3 listeners;
    Put  "/v3/console/rnacos/configs/listeners" ConfigWrite Log    V3 notify;
    Get  "/v3/console/rnacos/configs/reach"     ConfigRead Nothing V3 reach;
    Get  "/v3/console/rnacos/configs/rights"    ConfigRead Log     V3 rights;
};

fn required<'a>(params: &'a Params<'_>, name: &'static str) -> Result<&'a str> {
    let given = params.get(name).map(str::trim).filter(|text| !text.is_empty());
    given.ok_or(Error::missing(name))
}

fn compared(call: Call<'_>) -> Result<HandlerOutput> {
    let page = page_v3(&call.params)?;
    let from = NamespaceId::from(Some(required(&call.params, "from")?));
    let to = NamespaceId::from(Some(required(&call.params, "to")?));
    let (seen_from, seen_to) = (
        call.visible(Kind::Config, Some(&from))?,
        call.visible(Kind::Config, Some(&to))?,
    );
    call.reply_listing(move |services, list| {
        let (all, equal) = services.configs.compare(&from, &seen_from, &to, &seen_to);
        let differing = page.paginate(all);
        list.reply(ComparedJson {
            equal,
            differing: PageJson::lazy(&differing, difference),
        })
    })
}

#[derive(Debug, Serialize)]
#[cfg_attr(
    feature = "openapi",
    derive(schemars::JsonSchema),
    schemars(rename = "NamespaceComparison")
)]
pub(super) struct ComparedJson<Items> {
    equal: usize,
    differing: Items,
}

/// A config that differs between two namespaces. A side is null if the config does not exist there.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub(super) struct ConfigDifferenceJson<'a> {
    group_name: Option<&'a str>,
    data_id: Option<&'a str>,
    from: Option<ComparedVersionJson>,
    to: Option<ComparedVersionJson>,
}

/// One side of a comparison.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
struct ComparedVersionJson {
    id: String,
    modified_ms: i64,
}

fn difference(found: &Difference) -> ConfigDifferenceJson<'_> {
    let side = |entry: &Option<Arc<Entry>>| {
        entry.as_ref().map(|entry| ComparedVersionJson {
            id: entry.id.0.to_string(),
            modified_ms: entry.modified_ms,
        })
    };
    let key = found.from.as_ref().or(found.to.as_ref()).map(|entry| &entry.key);
    ConfigDifferenceJson {
        group_name: key.map(|key| key.group()),
        data_id: key.map(|key| key.data_id()),
        from: side(&found.from),
        to: side(&found.to),
    }
}

fn deleted(call: Call<'_>) -> Result<HandlerOutput> {
    let (page, one) = (page_v3(&call.params)?, one_namespace(&call.params));
    let (visible, without_ai) = (
        call.visible(Kind::Config, one.as_ref())?,
        without_ai(&call.params)?,
    );
    call.reply_listing(move |services, list| {
        let mut all = services
            .configs
            .deleted_configs(&namespaces(services, one), &visible)?;
        all.retain(|row| !(without_ai && is_storage(row.key.group(), &row.attributes)));
        let deleted = page.paginate(all);
        list.reply(PageJson::lazy(&deleted, end))
    })
}

/// A deleted config.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub(super) struct DeletedConfigJson<'a> {
    #[serde(flatten)]
    key: ConfigKeyJson,
    deleted_ms: i64,
    user: &'a str,
}

fn end(row: &History) -> DeletedConfigJson<'_> {
    DeletedConfigJson {
        key: (&row.key).into(),
        deleted_ms: row.at_ms,
        user: &row.user,
    }
}

/// Clients that listen to a config, and whether they have the newest version. Lists up to `first` of them, outdated
/// ones first.
fn listeners(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config()?;
    let first = call.params.number("first", "int")?.unwrap_or(usize::MAX);
    let services = Arc::clone(call.services);
    call.reply_later(async move {
        Ok(services
            .configs
            .listeners
            .delivery_status(&key, first, &services.clients)
            .await)
    })
}

/// The number of listeners that were notified.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub(super) struct NotifiedListenersJson {
    count: usize,
}

/// Notifies again the clients that do not have the newest version.
fn notify(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config()?;
    let services = Arc::clone(call.services);
    call.reply_later(async move {
        let count = services.configs.listeners.notify_outdated(&key).await;
        Ok(NotifiedListenersJson { count })
    })
}

/// A user's permissions on a config.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub(super) struct ConfigPermissionsJson {
    write: bool,
    /// Number of approvals that a change requires.
    approvals: u32,
    /// Whether the user may make emergency changes.
    emergency: bool,
}

/// The user's permissions on a config, other than read.
fn rights(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config()?;
    let write = call.permit(&Resource::config(&key), Action::Write).is_ok();
    let proposals = &call.services.proposals;
    let emergency = proposals.may_act_in_emergencies(&call.who);
    call.reply(ConfigPermissionsJson {
        write,
        approvals: proposals.required_approvals(&key),
        emergency,
    })
}

/// Returns those of the given configs that the user may not write, for tools that write in bulk. `configs` is a JSON
/// list of pairs of group and Data ID. The configs need not exist.
fn denied_writes(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = call.params.namespace().map(str::trim);
    domain::model::validate::namespace_id(namespace.unwrap_or_default())
        .map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    let namespace = NamespaceId::from(namespace);
    let named: Vec<(String, String)> =
        serde_json::from_str(required(&call.params, "configs")?).map_err(|error| {
            Error::Invalid(format!(
                "configs must be a JSON array of groups and Data IDs: {error}"
            ))
        })?;
    let mut refused = named;
    refused.retain(|(group, data_id)| {
        let key = ConfigKey::new(&namespace, group, data_id);
        call.permit(&Resource::config(&key), Action::Write).is_err()
    });
    call.reply(refused)
}

/// Clients that a gray version with this rule would reach.
fn reach(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config()?;
    let kind = required(&call.params, "grayType")?.to_owned();
    let of_nacos = required(&call.params, "grayMatchRuleExp");
    let expression = of_nacos
        .or_else(|_| required(&call.params, "grayRuleExp"))?
        .to_owned();
    let services = Arc::clone(call.services);
    call.reply_later(async move {
        services
            .configs
            .listeners
            .gray_rule_matches(&key, &kind, &expression)
            .await
    })
}
