//! Routes that delete a config, a gray version, or a batch of configs by ID.

use std::sync::Arc;

use serde::Serialize;

use super::reading::check_tag;
use super::selection::{parse_config_ids, selected_ids};
use crate::handler_output::HandlerOutput;
use crate::reply::RestResult;
use crate::routes::{Call, Route, route_table};
use domain::access::Action;
use domain::config::VersionSelector;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Delete "/v1/cs/configs"                    Classic Checked     Nothing V1Config remove_v1 [BulkByFlag];
    Delete "/v2/cs/config"                     Classic ConfigWrite Nothing V2       remove;
    Delete "/v3/admin/cs/config"               Admin   ConfigWrite Nothing V3       remove;
    Delete "/v3/console/cs/config"             Console ConfigWrite Nothing V3       remove;
    Delete "/v3/admin/cs/config/beta"          Admin   ConfigWrite Leader  V3       stop_beta;
    Delete "/v3/console/cs/config/beta"        Console ConfigWrite Leader  V3       stop_beta;
    Delete "/v3/admin/cs/config/batch"         Admin   Checked     Leader  V3       remove_batch;
    Delete "/v3/console/cs/config/batchDelete" Console Checked     Leader  V3       remove_batch;
};

/// DELETE: removes a config, one of its gray versions, or several configs by ID.
fn remove_v1(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    if params.get("delType") == Some("ids") {
        return remove_by_ids(&call, RestResult::ok(true));
    }
    let key = call.config_key()?;
    let tag = params.get("tag").filter(|tag| !tag.trim().is_empty());
    check_tag(tag)?;
    if params.get("beta") != Some("true") {
        return remove(call);
    }
    let caller = call.caller_for_immediate_publish()?;
    let services = Arc::clone(call.services);
    let stopped = RestResult {
        code: 200,
        message: Some("stop beta ok"),
        data: true,
    };
    let removed = async move {
        services
            .configs
            .remove(key, VersionSelector::beta(""), &caller)
            .await
    };
    call.await_and_reply_with_warnings(removed, stopped)
}

/// DELETE: removes a config, or with `tag` only that gray version.
fn remove(call: Call<'_>) -> Result<HandlerOutput> {
    let tag = call.params.get("tag").filter(|tag| !tag.trim().is_empty());
    let selector = tag.map_or(VersionSelector::Stable, VersionSelector::tag);
    remove_gray_version(&call, selector)
}

/// DELETE `/beta`: removes the beta version, so that all clients see the stable version again.
fn stop_beta(call: Call<'_>) -> Result<HandlerOutput> {
    remove_gray_version(&call, VersionSelector::beta(""))
}

pub(super) fn remove_gray_version(call: &Call<'_>, selector: VersionSelector) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let caller = call.caller_for_immediate_publish()?;
    let services = Arc::clone(call.services);
    call.await_and_reply_with_warnings(
        async move { services.configs.remove(key, selector, &caller).await },
        true,
    )
}

/// DELETE `/batch`: removes several configs by ID.
fn remove_batch(call: Call<'_>) -> Result<HandlerOutput> {
    remove_by_ids(&call, true)
}

/// Removes the configs listed in `ids` and responds with `done`.
fn remove_by_ids(call: &Call<'_>, done: impl Serialize + Send + 'static) -> Result<HandlerOutput> {
    let ids = parse_config_ids(&call.params.joined_values(&["ids"]).ok_or(Error::Missing {
        name: "ids",
        kind: "List",
    })?)?;
    let ids = selected_ids(call, &ids, Action::Write)?;
    let caller = call.caller_for_immediate_publish()?;
    let services = Arc::clone(call.services);
    call.await_and_reply_with_warnings(
        async move { services.configs.remove_by_ids(&ids, &caller).await },
        done,
    )
}
