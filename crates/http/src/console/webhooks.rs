//! Webhooks: external systems that are notified of changes.

use std::sync::Arc;

use crate::form::{self, Params};
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::api::webhooks::CreatedWebhookJson;
use engine::error::{Error, Result};
use rnacos_service::webhooks::{Format, Language, WebhookFilter, WebhookUpdate};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/console/rnacos/webhooks"        Console Operator      Log V3 list;
    Post   "/v3/console/rnacos/webhooks"        Console OperatorWrite Leader V3 add;
    Put    "/v3/console/rnacos/webhooks"        Console OperatorWrite Leader V3 update_webhook;
    Delete "/v3/console/rnacos/webhooks"        Console OperatorWrite Leader V3 remove;
    Get    "/v3/console/rnacos/webhooks/deliveries" Console Operator  Log V3 list_deliveries;
    Post   "/v3/console/rnacos/webhooks/resume" Console OperatorWrite Leader V3 resume;
    Post   "/v3/console/rnacos/webhooks/test"   Console OperatorWrite Log V3 send_test_message;
};

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply_blocking(|services| services.operation.webhooks.all())
}

fn list_deliveries(call: Call<'_>) -> Result<HandlerOutput> {
    let number = webhook_id_param(&call.params)?;
    let services = Arc::clone(call.services);
    call.reply_async(async move { services.operation.webhooks.deliveries(number).await })
}

fn webhook_id_param(params: &Params<'_>) -> Result<u32> {
    form::parse_numeric_param(params.required("number")?, "int")
}

/// Parses a webhook's settings from the parameters `name`, `url`, `secret`, `form` (`plain`, `dingtalk`,
/// `feishu`, `wecom` or `slack`), `language` (`en` or `zh`), `on`, and `filter`, a JSON object with `kinds`,
/// `namespaceId`, `groupName` and `dataId`.
fn parse_webhook_settings(params: &Params<'_>) -> Result<WebhookUpdate> {
    let text = |name| params.get(name).map(str::to_owned);
    let form = params.get("form").map(|name| {
        Format::from_name(name).ok_or_else(|| {
            Error::Invalid(format!(
                "invalid payload format '{name}' in `form`: expected plain, dingtalk, feishu, wecom or slack"
            ))
        })
    });
    let language = params.get("language").map(|name| {
        Language::from_name(name)
            .ok_or_else(|| Error::Invalid(format!("invalid language '{name}': expected en or zh")))
    });
    let filter = params.get("filter").map(|filter| {
        serde_json::from_str::<WebhookFilter>(filter)
            .map_err(|error| Error::Invalid(format!("filter must be a JSON object: {error}")))
    });
    Ok(WebhookUpdate {
        name: text("name"),
        url: text("url"),
        secret: text("secret"),
        format: form.transpose()?,
        language: language.transpose()?,
        filter: filter.transpose()?,
        is_enabled: params.flag("on")?,
    })
}

/// Adds a webhook. Only this response contains the secret.
fn add(call: Call<'_>) -> Result<HandlerOutput> {
    let change = parse_webhook_settings(&call.params)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move {
        let (number, secret) = services.operation.webhooks.add(change, &caller).await?;
        Ok(CreatedWebhookJson { number, secret })
    })
}

fn update_webhook(call: Call<'_>) -> Result<HandlerOutput> {
    let number = webhook_id_param(&call.params)?;
    let change = parse_webhook_settings(&call.params)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { services.operation.webhooks.update(number, change, &caller).await },
        true,
    )
}

fn remove(call: Call<'_>) -> Result<HandlerOutput> {
    let number = webhook_id_param(&call.params)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { services.operation.webhooks.remove(number, &caller).await },
        true,
    )
}

/// Retries a failing or stopped webhook immediately. With `skip=true`, pending changes are skipped.
fn resume(call: Call<'_>) -> Result<HandlerOutput> {
    let number = webhook_id_param(&call.params)?;
    let skips = call.params.flag("skip")?.unwrap_or(false);
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { services.operation.webhooks.resume(number, skips, &caller).await },
        true,
    )
}

/// Sends a test message and returns the receiver's response.
fn send_test_message(call: Call<'_>) -> Result<HandlerOutput> {
    let number = webhook_id_param(&call.params)?;
    let services = Arc::clone(call.services);
    call.reply_async(async move { services.operation.webhooks.send_test_message(number).await })
}
