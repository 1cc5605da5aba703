//! Detects mistyped namespaces and groups. Hints only use data that the user may list. If the server rejects
//! a list request, the command is sent unchanged.

use std::collections::BTreeSet;

use crate::Failure;
use crate::inheritance::{config_of_ancestor, inherited_services};
use crate::output::warn;
use client::{Client, ClientError, ReadConsistency, ResourceKey};
use domain::api::links::InheritedConfig;
use domain::model::{UnknownNamespace, nearest_name};

/// Maximum number of groups listed in a hint.
const HINT_GROUPS_MAX: usize = 5;

/// Warns if a namespace does not exist.
///
/// # Errors
/// The ID is the display name of a namespace, unless something is stored under it and the command only reads. For a write,
/// the ID is empty, or it is unused and a misspelling of another. Also if the server does not respond.
pub(crate) async fn check_namespace(client: &mut Client, id: &str) -> Result<(), Failure> {
    check_namespace_id(client, id, false).await
}

/// Like [`check_namespace`], for a command that creates the namespace.
pub(crate) async fn check_new_namespace(client: &mut Client, id: &str) -> Result<(), Failure> {
    check_namespace_id(client, id, true).await
}

async fn check_namespace_id(client: &mut Client, id: &str, is_created: bool) -> Result<(), Failure> {
    let is_write = client.read_consistency() == ReadConsistency::Linearizable;
    // In Nacos, an empty ID means the default namespace, but in a script it usually comes from an unset variable.
    if id.trim().is_empty() {
        if is_write {
            return Err(Failure::Failed(
                "the namespace ID is empty; the default namespace is `public`".to_owned(),
            ));
        }
        warn("the namespace ID is empty; using the namespace public");
    }
    if matches!(id.trim(), "" | "public") {
        return Ok(());
    }
    let all = match client.namespaces().await {
        Ok(all) => all,
        Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
        // Ignore errors such as a failed login or a missing leader here: the command's own request reports them.
        Err(_) => return Ok(()),
    };
    let all: Vec<_> = all.iter().map(|it| (it.id.as_str(), it.name.as_str())).collect();
    let Some(unknown) = UnknownNamespace::detect(id, &all) else {
        return Ok(());
    };
    if unknown.is_display_name && !namespace_has_data(client, id).await {
        return Err(Failure::Failed(format!(
            "{unknown}, or add --force-namespace to use {id} as an ID"
        )));
    }
    // One application with the name in its settings must not redirect the writes of a pipeline.
    if let Some(named) = unknown.suggestion.as_ref().filter(|_| unknown.is_display_name)
        && is_write
    {
        return Err(Failure::Failed(format!(
            "{id} is the name of namespace {named}, but clients also use it as an ID; use {named}, or add \
             --force-namespace to use {id} as an ID"
        )));
    }
    if is_write && unknown.is_misspelling && !namespace_has_data(client, id).await {
        return Err(Failure::Failed(format!(
            "{unknown} If not, create it with `rnacos namespace add {id}`, or add --force-namespace"
        )));
    }
    if !is_created || unknown.suggestion.is_some() {
        warn(unknown);
    }
    Ok(())
}

/// Whether the user can see any config, service, prompt or skill under this namespace ID.
pub(crate) async fn namespace_has_data(client: &mut Client, id: &str) -> bool {
    // Prompts and skills are not included in the config and service counts, so check them separately.
    for kind in domain::ai::prompts_and_skills::Kind::ALL {
        if client
            .resource_names(kind, id)
            .await
            .is_ok_and(|names| names.is_some_and(|names| !names.is_empty()))
        {
            return true;
        }
    }
    client.config_count(id).await.is_ok_and(|count| count > 0)
        || client.service_count(id).await.is_ok_and(|count| count > 0)
}

/// The message for a config that does not exist.
pub(crate) async fn missing_config_message(
    client: &mut Client,
    (namespace, group, data_id): ResourceKey<'_>,
) -> String {
    if let Ok(Some(InheritedConfig { source, .. })) =
        config_of_ancestor(client, (namespace, group, data_id)).await
    {
        return format!(
            "config {namespace}/{group}/{data_id} is inherited from namespace {source}; select that namespace with -n, \
             or override the config with `rnacos config edit`"
        );
    }
    let groups = groups_of_config(client, namespace, data_id).await;
    format!(
        "config {namespace}/{group}/{data_id} not found{}",
        other_groups_hint(groups, group)
    )
}

/// The message for a service without instances.
pub(crate) async fn missing_service_message(
    client: &mut Client,
    (namespace, group, name): ResourceKey<'_>,
) -> String {
    let inherited = inherited_services(client, namespace, name)
        .await
        .unwrap_or_default();
    if let Some(service) = inherited
        .iter()
        .find(|service| service.key.name == name && service.key.group_name == group)
    {
        return format!(
            "service {namespace}/{group}/{name} is inherited from namespace {}; select that namespace with -n",
            service.source
        );
    }
    let groups = groups_of_service(client, namespace, name).await;
    if groups.contains(group) {
        format!("service {namespace}/{group}/{name} has no instances")
    } else {
        format!(
            "service {namespace}/{group}/{name} not found{}",
            other_groups_hint(groups, group)
        )
    }
}

/// Warns if a new config is the first of its group, and the group name is probably a mistake.
pub(crate) async fn warn_if_config_group_mistyped(
    client: &mut Client,
    (namespace, group, data_id): ResourceKey<'_>,
) {
    let Ok(similar) = client.configs(namespace, group, "").await else {
        return;
    };
    if similar.iter().any(|it| it.group == group) {
        return;
    }
    let is_small = client
        .config_count(namespace)
        .await
        .is_ok_and(|count| count <= LISTED_CONFIGS_MAX);
    let listed = client
        .configs(namespace, "", if is_small { "" } else { data_id })
        .await;
    let listed = listed.unwrap_or_default();
    warn_about_new_group(
        group,
        data_id,
        listed.iter().map(|it| (it.group.as_str(), it.data_id.as_str())),
    );
}

/// Maximum namespace size, in configs, up to which all configs are listed to find a similar group name.
const LISTED_CONFIGS_MAX: u64 = 2_000;

/// Warns if an instance is about to be registered in a new group, and the group name is probably a mistake.
pub(crate) async fn check_group_of_service(client: &mut Client, (namespace, group, name): ResourceKey<'_>) {
    let listed = client.services(namespace, "").await.unwrap_or_default();
    warn_about_new_group(
        group,
        name,
        listed.iter().map(|it| (it.group.as_str(), it.name.as_str())),
    );
}

/// Warns if an approval rule for this group and Data ID matches no config. Either may be empty, or a pattern.
pub(crate) async fn warn_if_rule_matches_nothing(
    client: &mut Client,
    (namespace, group, data_id): ResourceKey<'_>,
) {
    if client
        .find_configs(namespace, group, data_id)
        .await
        .is_ok_and(|found| found.is_empty())
    {
        warn(format_args!(
            "the rule matches no existing config in namespace {namespace}"
        ));
    }
}

/// Warns about a probably mistyped group. `existing` are the pairs of group and Data ID (or service name) in the
/// namespace.
pub(crate) fn warn_about_new_group<'a>(
    group: &str,
    name: &str,
    existing: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) {
    let groups: BTreeSet<_> = existing.clone().map(|(group, _)| group).collect();
    if groups.contains(group) {
        return;
    }
    let with_name = existing
        .filter(|(_, other)| *other == name)
        .map(|(group, _)| group);
    let similar = nearest_name(group, groups, (group.chars().count() / 4).min(2));
    if let Some(meant) = similar.or_else(|| nearest_name(group, with_name, usize::MAX)) {
        warn(format_args!(
            "group {group} does not exist yet; did you mean {meant}?"
        ));
    }
}

async fn groups_of_config(client: &mut Client, namespace: &str, data_id: &str) -> BTreeSet<String> {
    let listed = client.configs(namespace, "", data_id).await.unwrap_or_default();
    listed
        .iter()
        .filter(|it| it.data_id == data_id)
        .map(|it| it.group.to_string())
        .collect()
}

async fn groups_of_service(client: &mut Client, namespace: &str, name: &str) -> BTreeSet<String> {
    let listed = client.services(namespace, name).await.unwrap_or_default();
    listed
        .into_iter()
        .filter(|it| it.name == name)
        .map(|it| it.group)
        .collect()
}

fn other_groups_hint(mut groups: BTreeSet<String>, group: &str) -> String {
    groups.remove(group);
    match &*Vec::from_iter(groups.into_iter().take(HINT_GROUPS_MAX)) {
        [] => String::new(),
        [only] => format!("; it exists in group {only}: use -g {only}"),
        several => format!("; it exists in groups {}: select one with -g", several.join(", ")),
    }
}
