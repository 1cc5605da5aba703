//! The persistent instances of remote services. Nacos can only list a whole service, so concurrent readers share lists.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use client::{Client, ClientError, FullInstance, Product, Result};
use domain::model::{Endpoint, ServiceKey};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::snapshot::Snapshot;
use crate::item::{Instance, Item, ItemName};

pub(super) type InstanceList = Arc<BTreeMap<Endpoint, Snapshot>>;
/// The latest list of a service, with the time at which it was requested.
type LatestList = Arc<tokio::sync::Mutex<Option<(Instant, InstanceList)>>>;

/// The latest lists of the services that one command or sync pass has read.
#[derive(Debug, Default)]
pub(super) struct InstanceLists(Mutex<HashMap<ServiceKey, LatestList>>);

impl InstanceLists {
    /// Returns the instances of a service. The cached list is used if it was requested at or after `since`.
    pub(super) async fn get(
        &self,
        client: &mut Client,
        product: Product,
        service: &ServiceKey,
        since: Instant,
    ) -> Result<InstanceList> {
        let latest = Arc::clone(self.0.lock().entry(service.clone()).or_default());
        let mut latest = latest.lock().await;
        if let Some((_, list)) = latest.as_ref().filter(|(requested_at, _)| *requested_at >= since) {
            return Ok(Arc::clone(list));
        }
        let read_at = Instant::now();
        let name = ItemName::new(service.namespace_id().as_str(), service.group(), service.name());
        let listed = client.all_service_instances(name.key(), product).await?;
        let was_persistent = latest.as_ref().is_some_and(|(_, list)| !list.is_empty());
        let is_ephemeral = match listed
            .iter()
            .find(|instance| instance.ephemeral.is_none() && !was_persistent)
        {
            None => false,
            Some(first) => {
                let flag = client
                    .fetch_ephemeral_flag(name.public_namespace(), first)
                    .await?;
                flag.ok_or_else(|| ClientError::Conflict("the service was modified concurrently".into()))?
            }
        };
        let list = Arc::new(
            listed
                .into_iter()
                .filter(|instance| !instance.ephemeral.unwrap_or(is_ephemeral))
                .map(|instance| to_snapshot(instance, name.clone(), read_at))
                .collect(),
        );
        Ok(Arc::clone(&latest.insert((read_at, list)).1))
    }
}

/// Reads a persistent instance that the lists of r-nacos omit because it is disabled.
pub(super) async fn read_disabled(
    client: &mut Client,
    name: ItemName,
    service: &ServiceKey,
    endpoint: &Endpoint,
) -> Result<Option<Snapshot>> {
    let read_at = Instant::now();
    let found = client.disabled_instance(service, endpoint).await?;
    let Some(instance) = found.filter(|instance| instance.ephemeral == Some(false)) else {
        return Ok(None);
    };
    let (found_at, snapshot) = to_snapshot(instance, name, read_at);
    Ok((found_at == *endpoint).then_some(snapshot))
}

fn to_snapshot(listed: FullInstance, name: ItemName, read_at: Instant) -> (Endpoint, Snapshot) {
    let endpoint = Endpoint::new(&listed.ip, listed.port, &listed.cluster);
    let instance = Instance {
        name,
        cluster: listed.cluster,
        ip: listed.ip,
        port: listed.port,
        weight: listed.weight.max(0.0),
        enabled: listed.enabled,
        healthy: listed.healthy,
        metadata: listed.metadata,
    };
    (
        endpoint,
        Snapshot {
            read_at,
            ..Item::Instance(instance).into()
        },
    )
}
