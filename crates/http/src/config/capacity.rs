//! `/v1/cs/capacity`, `/v3/admin/cs/capacity`: quotas of groups and namespaces.

use std::sync::Arc;

use http::StatusCode;
use serde_json::{Value, json};

use crate::handler_output::HandlerOutput;
use crate::reply::{self, JSON_UTF8, Reply, ResultEnvelope, with_result_code};
use crate::routes::{Call, Route, route_table};
use domain::model::NamespaceId;
use engine::error::Result;
use rnacos_service::namespace::quota::{Quota, QuotaChange, QuotaScope};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v1/cs/capacity"       Classic Open          Log     V1Config get_v1;
    Post "/v1/cs/capacity"       Classic OperatorWrite Leader  V1Config set_v1;
    Get  "/v3/admin/cs/capacity" Admin   Operator      Log     V3       get_v3;
    Post "/v3/admin/cs/capacity" Admin   OperatorWrite Leader  V3       set_v3;
};

/// Builds an API v1 response with a result code, which is also the HTTP status.
fn reply_with_code_v1(code: u16, message: Option<&str>, data: Value) -> Reply {
    let status = StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let code = code.into();
    reply::json_with_status(status, JSON_UTF8, &ResultEnvelope { code, message, data })
}

/// The group or namespace in a request. If both are given, the group is used.
fn quota_scope(call: &Call<'_>) -> Option<QuotaScope> {
    let given = |text: Option<&'_ str>| text.filter(|text| !text.trim().is_empty()).map(str::to_owned);
    let namespace = || given(call.params.namespace()).map(|id| QuotaScope::Namespace(NamespaceId::new(&id)));
    given(call.params.group())
        .map(QuotaScope::Group)
        .or_else(namespace)
}

/// Renders a quota as JSON. `names` contains the API version's field names for group and namespace.
fn quota_json(scope: &QuotaScope, quota: Quota, usage: usize, names: [&str; 2]) -> Value {
    let mut shown = serde_json::to_value(quota).unwrap_or_default();
    let [group, namespace] = names;
    let of = match scope {
        QuotaScope::Group(name) => (group, json!(name)),
        QuotaScope::Namespace(id) => (namespace, json!(id.as_public_str())),
    };
    let more = [
        ("id", json!("0")),
        ("usage", json!(usage)),
        ("gmtCreate", Value::Null),
        ("gmtModified", Value::Null),
        of,
    ];
    if let Some(shown) = shown.as_object_mut() {
        shown.extend(more.map(|(name, value)| (name.to_owned(), value)));
    }
    shown
}

fn get_v1(call: Call<'_>) -> Result<HandlerOutput> {
    let Some(scope) = quota_scope(&call) else {
        let message = match call.params.get("tenant") {
            Some(_) => "tenant cannot be an empty string",
            None => "The parameter group and tenant cannot be empty at the same time",
        };
        return Ok(HandlerOutput::Ready(reply_with_code_v1(
            400,
            Some(message),
            Value::Null,
        )));
    };
    Ok(HandlerOutput::blocking(call.services, move |services| {
        let (quota, usage) = services.configs.quotas.get(&scope)?;
        Ok(reply_with_code_v1(
            200,
            None,
            quota_json(&scope, quota, usage, ["group", "tenant"]),
        ))
    }))
}

fn get_v3(call: Call<'_>) -> Result<HandlerOutput> {
    let Some(scope) = quota_scope(&call) else {
        return Ok(HandlerOutput::Ready(missing_parameter_reply_v3(
            MISSING_SCOPE_MESSAGE,
        )));
    };
    call.reply_blocking(move |services| {
        let (quota, usage) = services.configs.quotas.get(&scope)?;
        Ok(quota_json(&scope, quota, usage, ["groupName", "namespaceId"]))
    })
}

const MISSING_SCOPE_MESSAGE: &str =
    "At least one of the parameters (groupName or namespaceId) must be provided";
const MISSING_VALUE_MESSAGE: &str =
    "The parameters quota, maxSize, maxAggrCount, maxAggrSize cannot be empty at the same time";

fn missing_parameter_reply_v3(text: &str) -> Reply {
    with_result_code(StatusCode::BAD_REQUEST, 10_000, "parameter missing", text)
}

fn quota_change(call: &Call<'_>) -> Result<QuotaChange> {
    let number = |name| call.params.number(name, "java.lang.Integer");
    Ok(QuotaChange {
        quota: number("quota")?,
        max_size: number("maxSize")?,
        max_aggr_count: number("maxAggrCount")?,
        max_aggr_size: number("maxAggrSize")?,
    })
}

fn set_v1(call: Call<'_>) -> Result<HandlerOutput> {
    let refused = |message| {
        Ok(HandlerOutput::Ready(reply_with_code_v1(
            400,
            Some(message),
            json!(false),
        )))
    };
    let wanted = quota_change(&call)?;
    if call
        .params
        .get("tenant")
        .is_some_and(|tenant| tenant.trim().is_empty())
    {
        return refused("parameter tenant is empty.");
    }
    let Some(scope) = quota_scope(&call) else {
        return refused("The parameter group and tenant cannot be empty at the same time");
    };
    if wanted == QuotaChange::default() {
        return refused(MISSING_VALUE_MESSAGE);
    }
    let services = Arc::clone(call.services);
    let caller = call.caller();
    Ok(HandlerOutput::deferred(async move {
        services.configs.quotas.set(&caller, &scope, wanted).await?;
        let (kind, name) = match &scope {
            QuotaScope::Group(name) => ("group", name.as_str()),
            QuotaScope::Namespace(id) => ("tenant", id.as_public_str()),
        };
        let text = format!("successfully updated the capacity information configuration of {kind} to {name}");
        Ok(reply_with_code_v1(200, Some(&text), json!(true)))
    }))
}

fn set_v3(call: Call<'_>) -> Result<HandlerOutput> {
    let wanted = quota_change(&call)?;
    let Some(scope) = quota_scope(&call) else {
        return Ok(HandlerOutput::Ready(missing_parameter_reply_v3(
            MISSING_SCOPE_MESSAGE,
        )));
    };
    if wanted == QuotaChange::default() {
        return Ok(HandlerOutput::Ready(missing_parameter_reply_v3(
            MISSING_VALUE_MESSAGE,
        )));
    }
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let set = async move { services.configs.quotas.set(&caller, &scope, wanted).await };
    call.await_and_reply_success(set, true)
}
