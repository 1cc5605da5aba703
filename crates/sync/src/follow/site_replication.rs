//! Multi-site replication: this cluster keeps read-only copies of the namespaces of another rnacos cluster (the remote
//! site).
//!
//! Local applications read the configs of the remote site, and discover its instances alongside local ones. Nothing is
//! written to the remote site. Its data can only be changed there; `ReplicatedLog` rejects local changes.

use http::Method;
use serde::{Deserialize, Serialize};

use super::error::{Result, SyncError};
use super::{RegistrySync, SyncTask};
use client::{Client, ClientError};
use domain::model::NamespaceId;

/// The route that returns [`SiteInfo`].
const SITE_INFO_ROUTE: &str = "/v3/console/rnacos/follow/site";

/// The ID and read-only namespaces of a cluster, as reported to a cluster that replicates from it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SiteInfo {
    /// ID of the cluster.
    pub cluster_id: String,
    /// The cluster's namespaces that are read-only copies.
    pub copies: Vec<CopiedNamespace>,
}

/// A read-only namespace that is replicated from another rnacos cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CopiedNamespace {
    /// ID of the namespace.
    pub namespace_id: String,
    /// Address of the cluster that owns the namespace.
    pub from: String,
}

impl RegistrySync {
    /// Returns this cluster's ID and its read-only replicated namespaces.
    pub fn site_info(&self) -> SiteInfo {
        let task = self.state.sync_task().filter(|task| task.is_read_only);
        let copies = task.iter().flat_map(|task| {
            task.namespaces.iter().map(|id| CopiedNamespace {
                namespace_id: id.to_string(),
                from: task.address(),
            })
        });
        SiteInfo {
            cluster_id: self.node.cluster_id().to_owned(),
            copies: copies.collect(),
        }
    }

    /// Address of the remote registry, which is shown to operators next to the instances synced from it.
    pub fn remote_address(&self) -> Option<String> {
        self.state.sync_task().map(|task| task.address())
    }
}

/// Returns whether the remote registry is in fact the rnacos cluster `id`. Other products do not serve the site info
/// route.
pub(crate) async fn is_same_cluster(client: &mut Client, id: &str) -> bool {
    query_site_info(client)
        .await
        .is_ok_and(|site| site.cluster_id == id)
}

async fn query_site_info(client: &mut Client) -> client::Result<SiteInfo> {
    let response = client
        .request_extension(Method::GET, SITE_INFO_ROUTE, &[])
        .await?;
    serde_json::from_value(response).map_err(|error| ClientError::Refused(error.to_string().into()))
}

/// Checks that the local cluster (`id`) can replicate the task's namespaces. Returns the ID of the primary cluster.
///
/// # Errors
/// The remote cluster does not respond, has an incompatible version, or is not the primary of every namespace.
pub(super) async fn check_primary_cluster(client: &mut Client, task: &SyncTask, id: &str) -> Result<String> {
    let reject = |reason: String| Err(SyncError::NeedsOperator(reason));
    if task.namespaces.is_empty() {
        return reject("specify the namespaces to replicate to this cluster as read-only copies".to_owned());
    }
    let source_address = task.address();
    let site = query_site_info(client).await.map_err(|error| {
        let reason = format!("cannot replicate from {source_address} as a remote site: {error}");
        match error {
            ClientError::Unreachable(_) => SyncError::Unreachable(reason),
            ClientError::NotAllowed(_) => SyncError::Denied(reason),
            _ => SyncError::Transient(reason),
        }
    })?;
    if site.cluster_id == id {
        return reject(format!("{source_address} is an address of this cluster"));
    }
    let copied = site.copies.iter();
    let mut copied = copied.filter(|copied| task.includes_namespace(&NamespaceId::new(&copied.namespace_id)));
    match copied.next() {
        None => Ok(site.cluster_id.clone()),
        Some(CopiedNamespace {
            namespace_id,
            from: owner,
        }) => reject(format!(
            "namespace {namespace_id} of {source_address} is a read-only copy: sync from {owner} instead"
        )),
    }
}
