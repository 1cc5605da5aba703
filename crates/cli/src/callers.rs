//! `rnacos service callers` and `rnacos service lost`: the callers of a service, and services that have lost all
//! instances.

use http::Method;

use crate::output::{parse_response, text_or_dash, warn};
use crate::{CommandResult, Context, Failure, Output};
use domain::api::services::{CallersJson, DependenciesJson, ServiceOutageJson};
use domain::model::{NamespaceId, ServiceKey, format_date_time};

/// Shows the callers of a service, the services that its instances call, and the configs that they read.
pub(super) async fn show_callers(
    mut context: Context,
    (namespace, group, service): client::ResourceKey<'_>,
    must_exist: bool,
) -> CommandResult {
    let key = ServiceKey::new(&NamespaceId::new(namespace), group, service);
    let path = "/v3/console/rnacos/services/neighbours";
    let found = context.client.request_typed(Method::GET, path, &key).await?;
    let dependencies: DependenciesJson = parse_response(&found)?;
    let mut rows = Vec::from_iter(dependencies.callers.into_iter().map(caller_row));
    let mut namespaces = vec![None; rows.len()];
    for called in dependencies.called {
        namespaces.push(Some(called.key.namespace_id.clone()));
        let source = called.source.map(|source| format!(" (inherited from {source})"));
        rows.push([
            "calls".to_owned(),
            called.key.name,
            format!("{}/{}", called.healthy, called.instances),
            format!(
                "{}/{}{}",
                called.key.namespace_id,
                called.key.group_name,
                source.unwrap_or_default()
            ),
        ]);
    }
    for config in dependencies.configs {
        namespaces.push(Some(config.namespace_id.clone()));
        rows.push([
            "reads".to_owned(),
            config.data_id,
            "-".to_owned(),
            format!("{}/{}", config.namespace_id, config.group_name),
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
    let output = Output::table(context.json, &found, ["WHAT", "NAME", "COUNT", "WHERE"], &rows);
    context.with_namespace_names(output, namespaces).await
}

/// Returns the table row for one group of callers.
fn caller_row(callers: CallersJson) -> [String; 4] {
    let name = callers
        .services
        .first()
        .map_or(&callers.application, |service| &service.name);
    let child = callers
        .namespace_id
        .as_ref()
        .map(|id| format!(" (in namespace {id})"));
    [
        "caller".to_owned(),
        text_or_dash(name),
        callers.count.to_string(),
        Vec::from_iter(callers.addresses).join(" ") + &child.unwrap_or_default(),
    ]
}

/// Shows services that have lost their last instance during the last day.
pub(super) async fn show_unavailable_services(
    mut context: Context,
    namespace: Option<&str>,
) -> CommandResult {
    let all = context
        .client
        .request_extension(Method::GET, "/v3/console/rnacos/services/lost", &[])
        .await?;
    let mut outages: Vec<ServiceOutageJson> = parse_response(&all)?;
    if let Some(wanted) = namespace.map(NamespaceId::new) {
        outages.retain(|outage| NamespaceId::new(&outage.lost.key.namespace_id) == wanted);
    }

    let rows = Vec::from_iter(outages.iter().map(outage_row));
    let head = ["LOST (UTC)", "SERVICE", "CALLERS", "WHERE", "NOW"];
    let output = Output::table(context.json, &outages, head, &rows);
    let namespaces = outages.iter().map(|outage| [&outage.lost.key.namespace_id]);
    context.with_namespace_names(output, namespaces).await
}

fn outage_row(outage: &ServiceOutageJson) -> [String; 5] {
    let ending = if outage.is_dismissed == Some(true) {
        "dismissed"
    } else {
        "recovered"
    };
    let state = outage.end_ms.map_or_else(
        || "still lost".to_owned(),
        |end_ms| format!("{ending} {}", format_date_time(end_ms)),
    );
    let lost = &outage.lost;
    [
        format_date_time(lost.at_ms),
        lost.key.name.clone(),
        lost.subscribers.to_string(),
        format!("{}/{}", lost.key.namespace_id, lost.key.group_name),
        state,
    ]
}
