//! Components that observe the replicated state. They are opened before the Raft core, which then reports every change
//! to them.

use std::sync::Arc;

use raft::NodeId;
use tokio::sync::watch;

use super::discovery;
use crate::grpc::Connections;
use crate::server::membership::feature_level::ServiceTasks;
use crate::server::run_blocking;
use crate::server::tasks::health_checks::HealthCheckRunner;
use crate::server::tasks::{lock_expiry, naming_cleanup};
use crate::service::ai::VersionCatalogs;
use crate::service::ai::index::McpIndex;
use crate::service::ai::prompts_and_skills::AiResourceIndex;
use crate::service::locks::AppliedLocks;
use crate::service::naming::lost_services::UnavailableServices;
use crate::service::naming::switches::SwitchStore;
use crate::service::proposals::ScheduleWaker;
use crate::service::webhooks::WebhookWaker;
use domain::state::{Event, Reader};
use engine::capacity::Capacity;
use engine::consensus::Handle;
use engine::discovery::Discovery;
use engine::push::{ConfigPush, NamingPush, UdpPush};
use engine::shutdown::Shutdown;
use rnacos_sync::follow::loops::pending_changes::LocalChanges;
use settings::{Naming, Settings};

/// The components that observe the replicated state or the registry.
#[derive(Clone, Debug)]
pub(crate) struct Observers {
    /// The service registry.
    pub(crate) discovery: Arc<Discovery>,
    /// Clients that subscribe to services.
    pub(crate) naming_push: Arc<NamingPush>,
    /// Clients that are notified of changes of services over UDP.
    pub(crate) udp_push: Arc<UdpPush>,
    /// Services that have lost their last instance.
    pub(crate) lost_services: Arc<UnavailableServices>,
    /// Wakes the task that syncs with a remote registry.
    pub(crate) sync_changes: Arc<LocalChanges>,
    /// The Nacos runtime switches of the naming module.
    pub(crate) switches: Arc<SwitchStore>,
    /// Wakes the webhook delivery tasks.
    pub(crate) hooks: Arc<WebhookWaker>,
    pub(crate) locks: Arc<AppliedLocks>,
    /// Wakes the task that publishes scheduled proposals.
    pub(crate) schedules: Arc<ScheduleWaker>,
    /// MCP servers by name.
    pub(crate) mcp_servers: Arc<McpIndex>,
    /// The parsed summaries of MCP servers and agents.
    pub(crate) version_catalogs: Arc<VersionCatalogs>,
    /// Index of AI prompts and skills.
    pub(crate) resources: Arc<AiResourceIndex>,
    /// Health checks of persistent instances.
    pub(crate) checks: HealthCheckRunner,
    /// Clients that listen to configs.
    pub(crate) config_push: Arc<ConfigPush>,
    /// The memory limits, which are updated with the memory usage of the configs in `reader`.
    capacity: Arc<Capacity>,
    reader: Arc<Reader>,
    feature_level: watch::Sender<u32>,
}

impl Observers {
    /// Loads the data that each observer needs from the replicated state.
    pub(crate) async fn open(
        node: NodeId,
        settings: &Settings,
        reader: &Arc<Reader>,
        capacity: &Arc<Capacity>,
    ) -> anyhow::Result<Observers> {
        capacity.set_config_bytes(reader.config_bytes());
        let naming_push = NamingPush::new(Arc::clone(capacity));
        let udp_push = Arc::new(UdpPush::default());
        let lost_services = Arc::new(UnavailableServices::default());
        let sync_changes = Arc::new(LocalChanges::default());
        let on_events = discovery::notify_observers(
            Arc::clone(&udp_push),
            Arc::clone(&naming_push),
            Arc::clone(&lost_services),
            Arc::clone(&sync_changes),
        );
        let dir = settings.storage.dir.clone();
        let state = Arc::clone(reader);
        let discovery = discovery::open_registry(node, dir, state, on_events, Arc::clone(capacity)).await?;
        let state = Arc::clone(reader);
        let switched = Arc::clone(&discovery);
        let switches = run_blocking(move || SwitchStore::open(state, switched)).await??;
        let state = Arc::clone(reader);
        let locks = run_blocking(move || AppliedLocks::open(state)).await??;
        let state = Arc::clone(reader);
        let providers = Arc::clone(&discovery);
        let mcp_servers = run_blocking(move || McpIndex::open(state, providers)).await?;
        let state = Arc::clone(reader);
        let resources = run_blocking(move || AiResourceIndex::open(state)).await??;
        let state = Arc::clone(reader);
        let version_catalogs = run_blocking(move || VersionCatalogs::open(state)).await??;
        let checks =
            HealthCheckRunner::open(&settings.naming, Arc::clone(&discovery), Arc::clone(reader)).await?;
        Ok(Observers {
            discovery,
            naming_push,
            udp_push,
            lost_services,
            sync_changes,
            switches,
            hooks: Arc::default(),
            locks,
            schedules: Arc::default(),
            mcp_servers: Arc::new(mcp_servers),
            version_catalogs: Arc::new(version_catalogs),
            resources: Arc::new(resources),
            checks,
            config_push: ConfigPush::with_state(Arc::clone(capacity), Arc::clone(reader)),
            capacity: Arc::clone(capacity),
            reader: Arc::clone(reader),
            feature_level: watch::Sender::new(reader.feature_level()),
        })
    }

    /// Reports state changes to all observers, in this order. Called on the Raft apply thread, in log order.
    pub(crate) fn on_change(&self) -> Box<dyn FnMut(Vec<Event>) + Send> {
        let parts = self.clone();
        Box::new(move |events| {
            parts.capacity.set_config_bytes(parts.reader.config_bytes());
            discovery::on_change(&parts.discovery, &parts.reader, &events);
            parts.checks.on_change(&events);
            parts.switches.on_change(&events);
            parts.hooks.on_change(&events);
            parts.locks.on_change(&events);
            parts.schedules.on_change(&events);
            parts.sync_changes.on_state_events(&events);
            parts.mcp_servers.on_change(&events);
            parts.version_catalogs.on_change(&events);
            parts.resources.on_change(&events);
            parts.config_push.on_change(events);
            let current = parts.reader.feature_level();
            parts
                .feature_level
                .send_if_modified(|level| std::mem::replace(level, current) != current);
        })
    }

    /// Disconnects all clients when the registry must be rebuilt, so that they register again.
    pub(crate) fn disconnect_clients_on_registry_reset(&self, connections: Arc<Connections>) {
        let subscribed = Arc::clone(&self.naming_push);
        self.discovery.set_disconnect_callback(Box::new(move || {
            subscribed.on_reload();
            connections.close_all();
        }));
    }

    /// Spawns tasks that wait until the observers have seen the lowest supported feature level.
    pub(crate) fn service_tasks(&self, shutdown: &Shutdown) -> ServiceTasks {
        ServiceTasks::new(self.feature_level.subscribe(), shutdown)
    }

    /// Starts the tasks of the observers that change the replicated state.
    pub(crate) fn start_writers(
        &self,
        handle: &Handle,
        reader: &Arc<Reader>,
        settings: &Naming,
        tasks: &ServiceTasks,
    ) {
        self.checks.clone().start(handle.clone(), tasks);
        tasks.spawn(lock_expiry::expire_leases(
            handle.clone(),
            Arc::clone(&self.locks),
        ));
        tasks.spawn(naming_cleanup::remove_unused_settings(
            handle.clone(),
            Arc::clone(reader),
            Arc::clone(&self.discovery),
            settings.keep_empty_services,
        ));
    }

    /// Starts the other background tasks. They stop when the shutdown signal `node` is triggered.
    pub(crate) fn start(&self, handle: &Handle, node: &Shutdown) {
        node.spawn_until_shutdown(Arc::clone(&self.config_push).run());
        node.spawn_until_shutdown(Arc::clone(&self.discovery).run());
        node.spawn_until_shutdown(Arc::clone(&self.discovery).run_save_loop());
        node.spawn_until_shutdown(discovery::watch_members(
            handle.clone(),
            Arc::clone(&self.discovery),
        ));
        node.spawn_until_shutdown(discovery::push_to_subscribers(
            Arc::clone(&self.naming_push),
            Arc::clone(&self.discovery),
        ));
    }
}
