//! What the commands for configs and services report about parent namespaces. They make additional requests only in a
//! namespace that has a parent or a child.

use http::Method;

use crate::Failure;
use crate::output::{parse_response, warn};
use client::{Client, ClientError, Namespace, ResourceKey};
use domain::api::links::{ConfigInheritance, InheritedConfig, LinkJson};
use domain::api::services::InheritedServiceJson;
use domain::model::{ConfigKey, NamespaceId};

/// The link of a namespace to its parent.
pub(crate) async fn link_of(client: &mut Client, id: &str) -> Result<Option<LinkJson>, Failure> {
    let id = NamespaceId::new(id);
    if id.is_default() {
        return Ok(None);
    }
    let mut all = list_namespaces(client).await?.into_iter();
    let namespace = all.find(|namespace| namespace.id == id.as_public_str());
    Ok(namespace.and_then(|namespace| namespace.link))
}

/// Whether a namespace has a parent or a child.
pub(crate) async fn is_linked(client: &mut Client, id: &str) -> Result<bool, Failure> {
    let id = NamespaceId::new(id);
    let id = id.as_public_str();
    let all = list_namespaces(client).await?;
    Ok(all.iter().any(|namespace| {
        let link = namespace.link.as_ref();
        link.is_some_and(|link| namespace.id == id || link.parent == id)
    }))
}

async fn list_namespaces(client: &mut Client) -> Result<Vec<Namespace>, Failure> {
    match client.namespaces().await {
        Err(error @ ClientError::Unreachable(_)) => Err(error.into()),
        // rnacos gives the list to every user, so the command's own request reports its errors. Other servers have no
        // links.
        listed => Ok(listed.unwrap_or_default()),
    }
}

/// The config that applications get if the namespace does not store this name itself.
pub(crate) async fn config_of_ancestor(
    client: &mut Client,
    (namespace, group, data_id): ResourceKey<'_>,
) -> Result<Option<InheritedConfig>, Failure> {
    if link_of(client, namespace).await?.is_none() {
        return Ok(None);
    }
    let key = ConfigKey::new(&NamespaceId::new(namespace), group, data_id);
    let path = "/v3/console/rnacos/configs/inheritance";
    let response = client.request_typed(Method::GET, path, &key).await?;
    Ok(parse_response::<ConfigInheritance>(&response)?.inherited)
}

/// Warns that a command which copies the configs of a namespace leaves out the inherited ones.
pub(crate) async fn warn_if_child(client: &mut Client, namespace: &str) -> Result<(), Failure> {
    if let Some(link) = link_of(client, namespace).await? {
        warn(link.own_configs_warning(namespace));
    }
    Ok(())
}

/// The services that a namespace gets from its ancestors, and whose names contain or match `pattern`.
pub(crate) async fn inherited_services(
    client: &mut Client,
    namespace: &str,
    pattern: &str,
) -> Result<Vec<InheritedServiceJson>, Failure> {
    if !link_of(client, namespace)
        .await?
        .is_some_and(|link| link.services)
    {
        return Ok(Vec::new());
    }
    let params = [("namespaceId", namespace), ("name", pattern)];
    let path = "/v3/console/rnacos/services/inherited";
    let items = client.fetch_all_extension_pages(path, &params).await?;
    items.iter().map(parse_response).collect()
}
