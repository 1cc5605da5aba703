//! Connects the service registry with the rest of the server. It is opened together with the data directory
//! and gets the members from the raft configuration.

use std::path::PathBuf;
use std::sync::Arc;

use raft::{Configuration, NodeId};

use crate::server::run_blocking;
use crate::service::naming::lost_services::UnavailableServices;
use domain::state::{Event, Reader};
use engine::capacity::Capacity;
use engine::consensus::Handle;
use engine::discovery::{Discovery, DiscoveryParams, RegistryEventCallback};
use engine::error::Error;
use engine::push::{NamingPush, UdpPush};
use rnacos_sync::follow::loops::pending_changes::LocalChanges;

/// Opens the service registry of this node.
pub(crate) async fn open_registry(
    node: NodeId,
    data_dir: PathBuf,
    state: Arc<Reader>,
    on_events: RegistryEventCallback,
    capacity: Arc<Capacity>,
) -> anyhow::Result<Arc<Discovery>> {
    let links = state.namespace_links();
    let rows = move || {
        let mut rows = Vec::new();
        match state.for_each_naming_item(|row| rows.push(row)) {
            Ok(_up_to) => Ok(rows),
            Err(error) => Err(Error::Internal(error.to_string())),
        }
    };
    let parts = DiscoveryParams {
        node: node.0,
        data_dir,
        on_events,
        rows: Box::new(rows),
        capacity,
    };
    let discovery = run_blocking(move || Discovery::open(parts)).await??;
    discovery.set_namespace_links(links);
    Ok(discovery)
}

/// Reports registry changes to UDP and gRPC subscribers, to the tracker of services that lost all instances,
/// and to the sync with a remote registry.
pub(crate) fn notify_observers(
    udp: Arc<UdpPush>,
    grpc: Arc<NamingPush>,
    lost: Arc<UnavailableServices>,
    followed: Arc<LocalChanges>,
) -> RegistryEventCallback {
    Box::new(move |events| {
        udp.on_events(&events);
        lost.on_events(&events);
        followed.on_registry_events(&events);
        grpc.on_events(events);
    })
}

/// Passes replicated naming changes and the links between namespaces to the service registry. Called on the Raft apply
/// thread, in log order.
pub(crate) fn on_change(discovery: &Discovery, state: &Reader, events: &[Event]) {
    let mut changes = Vec::new();
    for event in events {
        match event {
            Event::NamingChanged { change, .. } => changes.push(change.clone()),
            Event::LinkChanged { links, .. } => discovery.set_namespace_links(Arc::clone(links)),
            Event::Reloaded { .. } => {
                discovery.set_namespace_links(state.namespace_links());
                // The reloaded data includes all earlier changes.
                changes.clear();
                if let Err(error) = discovery.reload() {
                    tracing::error!(%error, "failed to read persistent instances; keeping the previous list and retrying");
                }
            }
            _ => {}
        }
    }
    if !changes.is_empty() {
        discovery.apply_replicated_changes(&changes);
    }
}

/// Passes the cluster members to the service registry, at startup and after each change. Runs until its task
/// is stopped.
pub(crate) async fn watch_members(handle: Handle, discovery: Arc<Discovery>) {
    let mut statuses = handle.status_changes();
    let mut known = Configuration::default();
    loop {
        let current = statuses.borrow_and_update().raft.configuration.clone();
        if current != known && !current.members.is_empty() {
            discovery.set_members((&current).into());
            known = current;
        }
        if statuses.changed().await.is_err() {
            return;
        }
    }
}

/// Notifies subscribers of changed services.
pub(crate) async fn push_to_subscribers(push: Arc<NamingPush>, discovery: Arc<Discovery>) {
    push.run(|service| discovery.begin_push(service)).await;
}
