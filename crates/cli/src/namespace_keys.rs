//! `rnacos namespace keys`: the environment-specific keys of a namespace.

use http::Method;
use serde_json::json;

use crate::config::plan::namespace_exists;
use crate::output::{parse_response, sanitize_line, warn};
use crate::{CommandResult, Context, Failure, Output};
use domain::api::configs::{NamespaceSettingsParams, NamespaceSettingsView};
use domain::api::parameters::Text;
use domain::model::NamespaceId;

const SETTINGS_API_PATH: &str = "/v3/console/rnacos/namespaces";

pub(crate) async fn list(mut context: Context, id: &str) -> CommandResult {
    let keys = fetch_keys(&mut context, id).await?;
    let rows = Vec::from_iter(keys.iter().map(|key| [key]));
    Ok(Output::table(context.json, &keys, ["KEY"], &rows))
}

pub(crate) async fn change(
    mut context: Context,
    id: &str,
    added: &[String],
    removed: &[String],
    force: bool,
) -> CommandResult {
    if let Some(key) = added.iter().find(|key| removed.contains(key)) {
        return Err(Failure::Failed(format!(
            "nothing was changed: {key} is both added and removed"
        )));
    }
    let before = fetch_keys(&mut context, id).await?;
    for key in removed.iter().filter(|key| !before.contains(key)) {
        warn(format_args!("{key} is not marked in namespace {id}"));
    }

    context.confirm_write(&format!("change the environment-specific keys of namespace {id}"))?;
    let params = NamespaceSettingsParams {
        namespace: NamespaceId::new(id),
        colour: None,
        allow: Some(Text::new(json!(added))),
        forbid: Some(Text::new(json!(removed))),
        force,
    };
    context
        .client
        .request_typed(Method::PUT, SETTINGS_API_PATH, &params)
        .await?;

    let keys = fetch_keys(&mut context, id).await?;
    let sentence = if keys.is_empty() {
        format!("{id} has no environment-specific keys")
    } else {
        format!("environment-specific keys of {id}: {}", keys.join(", "))
    };
    let mut output = Output::success(context.json, sanitize_line(&sentence));
    for result in &mut output.results {
        result["keys"] = json!(keys);
    }
    Ok(output)
}

/// The settings of the namespaces in which the user may read anything.
pub(crate) async fn fetch_settings(context: &mut Context) -> Result<Vec<NamespaceSettingsView>, Failure> {
    let response = context
        .client
        .request_extension(Method::GET, SETTINGS_API_PATH, &[])
        .await?;
    parse_response(&response)
}

/// Rejects contents from another namespace if the target has environment-specific keys, for writes that no planner sees.
/// `source` is `None` if it is unknown. `advice` ends the message.
pub(crate) async fn check_copy(
    context: &mut Context,
    source: Option<&NamespaceId>,
    target: &str,
    advice: &str,
) -> Result<(), Failure> {
    let target = NamespaceId::new(target);
    if source == Some(&target) || !context.client.is_rnacos().await? {
        return Ok(());
    }

    let target = target.as_public_str();
    let views = fetch_settings(context).await?;
    if !views
        .iter()
        .any(|view| view.namespace_id == target && view.has_environment_keys)
    {
        return Ok(());
    }
    let source = source.map_or("an unknown namespace".to_owned(), |id| {
        format!("namespace {}", id.as_public_str())
    });
    Err(Failure::Failed(format!(
        "nothing was changed: the configs are from {source}, and may replace the environment-specific keys of \
         {target}; copy them into another namespace, and promote them from there{advice}"
    )))
}

async fn fetch_keys(context: &mut Context, id: &str) -> Result<Vec<String>, Failure> {
    let views = fetch_settings(context).await?;
    let namespace = NamespaceId::new(id);
    let Some(view) = views
        .into_iter()
        .find(|view| view.namespace_id == namespace.as_public_str())
    else {
        return Err(Failure::Failed(if namespace_exists(context, id).await? {
            format!("no read permission in namespace {id}")
        } else {
            format!("namespace {id} not found; list namespaces with `rnacos namespace ls`")
        }));
    };
    view.errors.iter().for_each(warn);
    Ok(Vec::from_iter(view.settings.may_differ))
}
