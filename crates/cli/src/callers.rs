//! `rnacos service callers` and `rnacos service lost`: the callers of a service, and services that have lost all
//! instances.

use http::Method;
use serde_json::Value;

use crate::output::{field_or_empty, warn};
use crate::{CommandResult, Context, Failure, Output};
use domain::model::format_date_time;

/// Shows the callers of a service, the services that its instances call, and the configs that they read.
pub(super) async fn show_callers(
    mut context: Context,
    (namespace, group, service): client::ResourceKey<'_>,
    must_exist: bool,
) -> CommandResult {
    let params = [
        ("namespaceId", namespace),
        ("groupName", group),
        ("serviceName", service),
    ];
    let path = "/v3/console/rnacos/services/neighbours";
    let found = context
        .client
        .request_extension(Method::GET, path, &params)
        .await?;
    let mut rows = Vec::new();
    for caller in array_field(&found, "callers") {
        rows.push(caller_row(caller));
    }
    for one in array_field(&found, "called") {
        let healthy = format!(
            "{}/{}",
            number_field(one, "healthy"),
            number_field(one, "instances")
        );
        rows.push([
            "calls".to_owned(),
            field_or_empty(one, "name"),
            healthy,
            namespace_and_group(one),
        ]);
    }
    for one in array_field(&found, "configs") {
        rows.push([
            "reads".to_owned(),
            field_or_empty(one, "dataId"),
            "-".to_owned(),
            namespace_and_group(one),
        ]);
    }
    if rows.is_empty() {
        let like = context.client.services(namespace, service).await?;
        if !like.iter().any(|it| it.name == service && it.group == group) {
            let reason =
                crate::typo_hints::missing_service_message(&mut context.client, (namespace, group, service))
                    .await;
            if must_exist {
                return Err(Failure::Failed(reason));
            }
            warn(reason);
        }
    }
    Ok(Output::table(
        context.json,
        &found,
        ["WHAT", "NAME", "COUNT", "WHERE"],
        &rows,
    ))
}

/// Returns the table row for one group of callers.
fn caller_row(caller: &Value) -> [String; 4] {
    let offered = array_field(caller, "services").map(|one| field_or_empty(one, "name"));
    let names: Vec<_> = offered
        .chain([field_or_empty(caller, "application")])
        .filter(|name| !name.is_empty())
        .collect();
    let addresses: Vec<_> = array_field(caller, "addresses")
        .filter_map(Value::as_str)
        .collect();
    let name = names.first().cloned().unwrap_or_else(|| "-".to_owned());
    [
        "caller".to_owned(),
        name,
        number_field(caller, "count"),
        addresses.join(" "),
    ]
}

/// Shows services that have lost their last instance during the last day.
pub(super) async fn show_unavailable_services(mut context: Context) -> CommandResult {
    let found = context
        .client
        .request_extension(Method::GET, "/v3/console/rnacos/services/lost", &[])
        .await?;
    let time = |one: &Value, name| one.get(name).and_then(Value::as_i64).map(format_date_time);
    let rows: Vec<_> = found
        .as_array()
        .into_iter()
        .flatten()
        .map(|one| {
            let is_dismissed = one
                .get("isDismissed")
                .and_then(Value::as_bool)
                .unwrap_or_default();
            let end = time(one, "endMs").map_or_else(
                || "still lost".to_owned(),
                |at| format!("{} {at}", if is_dismissed { "dismissed" } else { "recovered" }),
            );
            let lost = time(one, "atMs").unwrap_or_default();
            [
                lost,
                field_or_empty(one, "name"),
                number_field(one, "subscribers"),
                namespace_and_group(one),
                end,
            ]
        })
        .collect();
    let head = ["LOST (UTC)", "SERVICE", "CALLERS", "WHERE", "NOW"];
    Ok(Output::table(context.json, &found, head, &rows))
}

fn array_field<'a>(value: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> {
    value.get(name).and_then(Value::as_array).into_iter().flatten()
}

fn number_field(value: &Value, name: &str) -> String {
    value
        .get(name)
        .and_then(Value::as_u64)
        .unwrap_or_default()
        .to_string()
}

fn namespace_and_group(value: &Value) -> String {
    format!(
        "{}/{}",
        field_or_empty(value, "namespaceId"),
        field_or_empty(value, "groupName")
    )
}
