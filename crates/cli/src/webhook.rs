//! `rnacos webhook …`

use http::Method;
use serde_json::{Value, json};

use crate::arguments::server::ConnectionArgs;
use crate::arguments::webhook::{WebhookCommand, WebhookOptions};
use crate::output::parse_response;
use crate::{CommandResult, Context, Failure, Output};
use domain::api::parameters::{EncodeParameters, Text};
use domain::api::webhooks::{
    CreateWebhookParams, CreatedWebhookJson, HookStatus, ReceiverResponse, ResumeWebhookParams,
    UpdateWebhookParams, WebhookParams, WebhookSettingParams,
};
use settings::Settings;

const WEBHOOKS_API_PATH: &str = "/v3/console/rnacos/webhooks";

/// The format, language and filter are only printed.
type Webhook = HookStatus<String, String, Value>;

pub(super) async fn run(command: &WebhookCommand, settings: &Settings) -> CommandResult {
    let open = |server: &ConnectionArgs| Context::open(server, settings);
    match command {
        WebhookCommand::Ls { server } => list(Context::read_only(server, settings)?).await,
        WebhookCommand::Add {
            address,
            change,
            server,
        } => {
            add(
                check_filter_namespace(open(server)?, change).await?,
                address,
                change,
            )
            .await
        }
        WebhookCommand::Set {
            number,
            address,
            on,
            change,
            server,
        } => {
            let mut context = check_filter_namespace(open(server)?, change).await?;
            let stored = find_webhook(&mut context, *number).await?;
            let stored_filter = stored.map(|hook| hook.filter).unwrap_or_default();
            let params = UpdateWebhookParams {
                webhook: WebhookParams { number: *number },
                settings: WebhookSettingParams {
                    on: *on,
                    ..settings_params(change, &stored_filter)
                },
                url: address.clone(),
                name: change.name.clone(),
            };
            send_webhook_change(context, Method::PUT, *number, &params, "changed").await
        }
        WebhookCommand::Test { number, server } => send_test_message(open(server)?, *number).await,
        WebhookCommand::Resume { number, skip, server } => {
            let mut context = open(server)?;
            context.confirm_write(&format!("resume deliveries to webhook {number}"))?;
            let params = ResumeWebhookParams {
                webhook: WebhookParams { number: *number },
                skip: *skip,
            };
            let path = format!("{WEBHOOKS_API_PATH}/resume");
            context.client.request_typed(Method::POST, &path, &params).await?;
            let hook = find_webhook(&mut context, *number).await?;
            if hook.is_some_and(|hook| !hook.is_on) {
                return Err(Failure::Failed(format!(
                    "webhook {number} is disabled; enable it with `rnacos webhook set {number} --on true`"
                )));
            }
            Ok(Output::success(
                context.json,
                format!("resumed deliveries to webhook {number}"),
            ))
        }
        WebhookCommand::Rm { number, server } => {
            let params = WebhookParams { number: *number };
            send_webhook_change(open(server)?, Method::DELETE, *number, &params, "deleted").await
        }
    }
}

/// Checks that the namespace in a webhook's event filter exists, unless it is a pattern.
async fn check_filter_namespace(context: Context, change: &WebhookOptions) -> Result<Context, Failure> {
    let id = change.of_namespace.as_deref().filter(|id| !id.contains('*'));
    context.check_namespaces(id.as_slice()).await
}

async fn find_webhook(context: &mut Context, number: u32) -> Result<Option<Webhook>, Failure> {
    let all = context
        .client
        .request_extension(Method::GET, WEBHOOKS_API_PATH, &[])
        .await?;
    let all: Vec<Webhook> = parse_response(&all)?;
    Ok(all.into_iter().find(|hook| hook.number == number))
}

/// Returns the request parameters for the arguments that were given. The other parts of the filter keep their values.
fn settings_params(
    change: &WebhookOptions,
    stored_filter: &Value,
) -> WebhookSettingParams<String, String, Value> {
    let WebhookOptions {
        name: _,
        form,
        language,
        secret,
        kinds,
        of_namespace,
        of_group,
        of_name,
    } = change;
    let parts = [
        ("kinds", (!kinds.is_empty()).then(|| json!(kinds))),
        ("namespaceId", of_namespace.as_deref().map(Value::from)),
        ("groupName", of_group.as_deref().map(Value::from)),
        ("dataId", of_name.as_deref().map(Value::from)),
    ];
    let changes_filter = parts.iter().any(|(_, given)| given.is_some());
    let filter = parts
        .into_iter()
        .filter_map(|(part, given)| Some((part, given.or_else(|| stored_filter.get(part).cloned())?)));
    WebhookSettingParams {
        secret: secret.clone(),
        form: form.as_deref().map(Text::new),
        language: language.as_deref().map(Text::new),
        filter: changes_filter.then(|| Text::new(Value::from_iter(filter))),
        on: None,
    }
}

async fn list(mut context: Context) -> CommandResult {
    let found = context
        .client
        .request_extension(Method::GET, WEBHOOKS_API_PATH, &[])
        .await?;
    let hooks: Vec<Webhook> = parse_response(&found)?;
    let rows = hooks.into_iter().map(|hook| {
        let state = match (hook.is_on, hook.is_stopped, hook.error.as_str()) {
            (false, ..) => "off".to_owned(),
            (true, true, error) => format!("stopped: {error}"),
            (true, false, "") => "on".to_owned(),
            (true, false, error) => format!("failing: {error}"),
        };
        [hook.number.to_string(), hook.name, hook.host, hook.form, state]
    });
    let rows: Vec<_> = rows.collect();
    let head = ["NUMBER", "NAME", "HOST", "FORM", "STATE"];
    Ok(Output::table(context.json, &found, head, &rows))
}

async fn add(mut context: Context, url: &str, change: &WebhookOptions) -> CommandResult {
    context.confirm_write("add a webhook")?;
    let params = CreateWebhookParams {
        settings: settings_params(change, &Value::Null),
        url: Some(url.to_owned()),
        name: change.name.clone(),
    };
    let created = context
        .client
        .request_typed(Method::POST, WEBHOOKS_API_PATH, &params)
        .await?;
    if context.json {
        return Ok(Output::json(&created));
    }
    let CreatedWebhookJson { number, secret } = parse_response(&created)?;
    let mut done = format!("added webhook {number}\n");
    if !secret.is_empty() {
        done.push_str(&format!("signing secret (shown only once): {secret}\n"));
    }
    Ok(Output::text(done))
}

async fn send_webhook_change(
    mut context: Context,
    verb: Method,
    number: u32,
    params: &dyn EncodeParameters,
    done: &str,
) -> CommandResult {
    let action = if verb == Method::DELETE {
        "delete"
    } else {
        "change"
    };
    context.confirm_write(&format!("{action} webhook {number}"))?;
    context
        .client
        .request_typed(verb, WEBHOOKS_API_PATH, params)
        .await?;
    Ok(Output::success(context.json, format!("{done} webhook {number}")))
}

async fn send_test_message(mut context: Context, number: u32) -> CommandResult {
    let path = format!("{WEBHOOKS_API_PATH}/test");
    let response = context
        .client
        .request_typed(Method::POST, &path, &WebhookParams { number })
        .await?;
    let ReceiverResponse {
        is_accepted, error, ..
    } = parse_response(&response)?;
    if !is_accepted {
        return Err(Failure::Failed(format!(
            "failed to deliver the test message: {error}"
        )));
    }
    Ok(Output::success(context.json, "delivered the test message"))
}
