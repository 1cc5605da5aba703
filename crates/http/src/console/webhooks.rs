//! Webhooks: external systems that are notified of changes.

use crate::extension_routes::{Context, extension_routes};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::api::webhooks::{
    CreateWebhookParams, CreatedWebhookJson, ResumeWebhookParams, UpdateWebhookParams, WebhookParams,
    WebhookSettingParams,
};
use engine::error::{Error, Result};
use rnacos_service::webhooks::{
    DeliveryAttempt, Format, HookStatus, Language, ReceiverResponse, WebhookFilter, WebhookUpdate,
};

extension_routes! {
    /// Lists webhooks.
    Get "/v3/console/rnacos/webhooks" Console Operator Log V3
        listWebhooks: list() -> Vec<HookStatus>;

    /// Adds a webhook. A repeated request with the same settings and secret returns the existing one.
    Post "/v3/console/rnacos/webhooks" Console OperatorWrite Leader V3
        createWebhook: async add(CreateWebhookParams<Format, Language, WebhookFilter>) -> CreatedWebhookJson;

    /// Changes a webhook.
    Put "/v3/console/rnacos/webhooks" Console OperatorWrite Leader V3
        updateWebhook: async update_webhook(UpdateWebhookParams<Format, Language, WebhookFilter>) -> bool;

    /// Removes a webhook.
    Delete "/v3/console/rnacos/webhooks" Console OperatorWrite Leader V3
        deleteWebhook: async remove(WebhookParams) -> bool;

    /// Lists the recent delivery attempts of a webhook.
    Get "/v3/console/rnacos/webhooks/deliveries" Console Operator Log V3
        listWebhookDeliveries: async list_deliveries(WebhookParams) -> Vec<DeliveryAttempt>;

    /// Retries a failing or stopped webhook immediately.
    Post "/v3/console/rnacos/webhooks/resume" Console OperatorWrite Leader V3
        resumeWebhook: async resume(ResumeWebhookParams) -> bool;

    /// Sends a test message to a webhook, and returns the response of the receiver.
    Post "/v3/console/rnacos/webhooks/test" Console OperatorWrite Log V3
        testWebhook: async send_test_message(WebhookParams) -> ReceiverResponse;
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply_blocking(|services| services.operation.webhooks.all())
}

async fn list_deliveries(
    Context { services, .. }: Context,
    params: WebhookParams,
) -> Result<Vec<DeliveryAttempt>> {
    services.operation.webhooks.deliveries(params.number).await
}

fn parse_webhook_settings(
    name: Option<String>,
    url: Option<String>,
    params: WebhookSettingParams<Format, Language, WebhookFilter>,
) -> Result<WebhookUpdate> {
    let form = params.form.as_deref().map(|name| {
        Format::from_name(name).ok_or_else(|| {
            Error::Invalid(format!(
                "invalid payload format '{name}' in `form`: expected plain, dingtalk, feishu, wecom or slack"
            ))
        })
    });
    let language = params.language.as_deref().map(|name| {
        Language::from_name(name)
            .ok_or_else(|| Error::Invalid(format!("invalid language '{name}': expected en or zh")))
    });
    let filter = params.filter.as_deref().map(|filter| {
        serde_json::from_str::<WebhookFilter>(filter)
            .map_err(|error| Error::Invalid(format!("filter must be a JSON object: {error}")))
    });
    Ok(WebhookUpdate {
        name,
        url,
        secret: params.secret,
        format: form.transpose()?,
        language: language.transpose()?,
        filter: filter.transpose()?,
        is_enabled: params.on,
    })
}

/// Only this response contains the secret.
async fn add(
    Context { services, caller }: Context,
    params: CreateWebhookParams<Format, Language, WebhookFilter>,
) -> Result<CreatedWebhookJson> {
    let change = parse_webhook_settings(params.name, params.url, params.settings)?;
    let (number, secret) = services.operation.webhooks.add(change, &caller).await?;
    Ok(CreatedWebhookJson { number, secret })
}

async fn update_webhook(
    Context { services, caller }: Context,
    params: UpdateWebhookParams<Format, Language, WebhookFilter>,
) -> Result<bool> {
    let change = parse_webhook_settings(params.name, params.url, params.settings)?;
    services
        .operation
        .webhooks
        .update(params.webhook.number, change, &caller)
        .await?;
    Ok(true)
}

async fn remove(Context { services, caller }: Context, params: WebhookParams) -> Result<bool> {
    services.operation.webhooks.remove(params.number, &caller).await?;
    Ok(true)
}

async fn resume(Context { services, caller }: Context, params: ResumeWebhookParams) -> Result<bool> {
    services
        .operation
        .webhooks
        .resume(params.webhook.number, params.skip, &caller)
        .await?;
    Ok(true)
}

async fn send_test_message(
    Context { services, .. }: Context,
    params: WebhookParams,
) -> Result<ReceiverResponse> {
    services.operation.webhooks.send_test_message(params.number).await
}
