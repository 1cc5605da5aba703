//! Builds [`Services`] and starts their tasks.

use std::sync::Arc;

use tokio::net::UdpSocket;
use tokio::sync::watch;

use super::observers::Observers;
use super::ports::Ports;
use super::token_secrets::TokenSecretKeeper;
use super::{access, capacity, stored_state};
use crate::server::Tuning;
use crate::server::membership::cluster_mismatch;
use crate::server::membership::feature_level::ServiceTasks;
use crate::server::membership::peer_connections::PeerConnections;
use crate::server::membership::repair;
use crate::server::tasks::retention::RetentionTask;
use crate::server::tasks::{backups, clock_watch, local_commands, offline_expiry};
use crate::service::access::Access;
use crate::service::access::account_lookups;
use crate::service::access::external_accounts::{ExternalAuthenticator, restore_enabled_accounts};
use crate::service::ai::{self, AiRegistry};
use crate::service::backup::Backups;
use crate::service::base::node::ThisNode;
use crate::service::base::readiness::{OwnState, Readiness};
use crate::service::base::replicated_log::ReplicatedLog;
use crate::service::base::wall_clock::WallClock;
use crate::service::clients::Clients;
use crate::service::cluster::Cluster;
use crate::service::cluster::access_notices::AccessNotices;
use crate::service::cluster::capacity::CapacityGauges;
use crate::service::cluster::notices::Notices;
use crate::service::cluster::operation_notices::OperationNotices;
use crate::service::cluster::server_list::ServerList;
use crate::service::config::Configs;
use crate::service::dns::DnsResolver;
use crate::service::locks::Locks;
use crate::service::metrics::Metrics;
use crate::service::namespace::Namespaces;
use crate::service::naming::ServiceRegistry;
use crate::service::naming::early_closes::EarlyCloses;
use crate::service::naming::health::HealthReports;
use crate::service::naming::proxied_clients::ProxiedClients;
use crate::service::naming::subscribers::Subscribers;
use crate::service::peer_queries::PeerQuerier;
use crate::service::proposals::{self, Proposals};
use crate::service::release::Releases;
use crate::service::secret_resolver::SecretResolver;
use crate::service::webhooks::{self, Webhooks};
use crate::service::{NamingServices, OperationalServices, Services, SharedDependencies};
use domain::state::Reader;
use engine::consensus::Handle;
use engine::probe::AddressGuard;
use engine::shutdown::Shutdown;
use rnacos_sync::follow::{self, RegistrySync, SyncDependencies};
use rnacos_sync::imports::{ImportJobs, Importer};
use rnacos_sync::{MigrationServices, WithMigration as _};
use settings::Settings;
use storage::WriterMetrics;

/// The dependencies from which the services are built.
pub(crate) struct ServiceBuildContext<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) tuning: &'a Tuning,
    pub(crate) ports: &'a Ports,
    pub(crate) connections: &'a PeerConnections,
    pub(crate) observers: &'a Observers,
    pub(crate) reader: &'a Arc<Reader>,
    pub(crate) handle: &'a Handle,
    /// The state that the node had in its data directory when it started.
    pub(crate) own_state: Option<OwnState>,
    /// Metrics of the log writer.
    pub(crate) writer: Arc<WriterMetrics>,
    /// Signalled when clients must be disconnected.
    pub(crate) stopping: &'a Shutdown,
}

pub(crate) fn build_services(
    from: &ServiceBuildContext<'_>,
    company: ExternalAuthenticator,
) -> Arc<Services> {
    let ServiceBuildContext {
        settings, observers, ..
    } = from;
    let shared = build_shared_dependencies(from);
    let key_file = Arc::clone(&from.ports.secret_keys);
    let access = Arc::new(Access::new(&shared, settings.access.clone(), company, key_file));
    let clients = Arc::new(Clients::new(&shared));
    let registry = build_registry(from, &shared);
    let (configs, proposals) = build_configs(from, &shared, &access);
    let ai = build_ai_registry(from, &shared, &configs, &registry);
    let follower = SyncDependencies {
        follow: Arc::new(RegistrySync::new(&shared, Arc::clone(&observers.sync_changes))),
        configs: Arc::clone(&configs),
        namespaces: Namespaces::new(&shared),
        registry: Arc::clone(&registry),
        resources: Arc::clone(&ai.resources),
        probes: observers.checks.probe_runner(),
    };
    let migration = build_migration_services(&shared, &access, follower);
    let operation = build_operational_services(from, &shared, &configs.releases.resolver);
    Arc::new(Services {
        ai,
        cluster: Arc::new(Cluster::new(
            &shared,
            Arc::clone(&clients),
            build_operator_notices(from, &shared, &access, &configs.releases.resolver, &operation),
            ServerList::new(settings.cluster.client_address.clone()),
        )),
        locks: Locks::new(&shared, Arc::clone(&observers.locks)),
        migration_hooks: Box::new(migration),
        namespaces: Namespaces::new(&shared),
        naming: NamingServices {
            dns: build_dns(from, &shared, &registry),
            health: HealthReports::new(&shared, Arc::clone(&registry), observers.checks.probe_runner()),
            proxied: Arc::new(ProxiedClients::new(&shared, &registry)),
            early_closes: Arc::new(EarlyCloses::new(&shared, &registry)),
            subscribers: build_subscriber_service(from, &shared, &registry),
            registry,
        },
        operation,
        proposals,
        configs,
        clients,
        access,
        node: shared.node,
    })
}

fn build_configs(
    from: &ServiceBuildContext<'_>,
    shared: &SharedDependencies,
    access: &Arc<Access>,
) -> (Arc<Configs>, Arc<Proposals>) {
    let keys = Arc::clone(&from.ports.secret_keys);
    let push = &from.observers.config_push;
    let resolver = Arc::new(SecretResolver::new(
        shared,
        keys,
        Arc::clone(access),
        Arc::clone(push),
    ));
    let schedules = Arc::clone(&from.observers.schedules);
    let proposals = Arc::new(Proposals::new(
        shared,
        Arc::clone(access),
        Arc::clone(&resolver),
        schedules,
    ));
    let releases = Arc::new(Releases::new(
        shared,
        Arc::clone(access),
        Arc::clone(&proposals),
        resolver,
    ));
    (
        Arc::new(Configs::new(
            shared,
            Arc::clone(push),
            releases,
            from.settings.config,
        )),
        proposals,
    )
}

fn build_operational_services(
    from: &ServiceBuildContext<'_>,
    shared: &SharedDependencies,
    resolver: &Arc<SecretResolver>,
) -> OperationalServices {
    let settings = &from.settings.operation;
    let egress = webhooks::EgressSettings {
        guard: AddressGuard::new(settings.webhook_networks.clone(), vec![1..=u16::MAX]),
        proxy: settings.proxy(),
    };
    OperationalServices {
        backups: Arc::new(Backups::new(shared, &from.settings.storage, Arc::clone(resolver))),
        metrics: Arc::clone(&shared.metrics),
        webhooks: Arc::new(Webhooks::new(shared, Arc::clone(&from.observers.hooks), egress)),
    }
}

fn build_shared_dependencies(from: &ServiceBuildContext<'_>) -> SharedDependencies {
    let ServiceBuildContext {
        settings,
        connections,
        handle,
        reader,
        ..
    } = *from;
    let readiness = Arc::new(Readiness::new(from.own_state));
    let log = ReplicatedLog::new(
        handle.clone(),
        Arc::clone(reader),
        Arc::clone(&readiness),
        Arc::clone(&from.observers.discovery),
        settings.operation.write_timeout,
    );
    let node = ThisNode::new(
        &connections.credentials.identity,
        from.tuning.feature_level,
        from.ports.http_address.port(),
        Arc::clone(&from.writer),
        settings,
    );
    SharedDependencies {
        log,
        state: Arc::clone(reader),
        node: Arc::new(node),
        peers: PeerQuerier::new(
            handle.clone(),
            Arc::clone(&from.observers.discovery),
            connections.credentials.clone(),
            from.stopping.clone(),
        ),
        metrics: Arc::new(Metrics {
            http: crate::http::new_metrics(),
            grpc: Arc::new(crate::grpc::new_metrics()),
            is_enabled: settings.operation.metrics,
            log_lines_dropped: engine::telemetry::dropped_lines,
        }),
        readiness,
        clock: Arc::new(WallClock::new(handle.clone())),
        memory_bytes: from.ports.capacity.memory_bytes(),
        stopping: from.stopping.clone(),
    }
}

fn build_operator_notices(
    from: &ServiceBuildContext<'_>,
    shared: &SharedDependencies,
    access: &Arc<Access>,
    resolver: &Arc<SecretResolver>,
    operation: &OperationalServices,
) -> Notices {
    Notices::new(
        AccessNotices::new(Arc::clone(access), from.settings),
        Arc::clone(resolver),
        from.connections.transport.clone(),
        from.connections.credentials.token.clone(),
        from.ports.certificates.tls_configs(),
        OperationNotices {
            backups: Arc::clone(&operation.backups),
            webhooks: Arc::clone(&operation.webhooks),
            consensus: from.handle.clone(),
            listed_members: from.settings.cluster.members.clone(),
            legacy_settings: from.settings.persistent_warnings.clone(),
            newer_database: Default::default(),
            ai_registry: Default::default(),
        },
        CapacityGauges {
            capacity: Arc::clone(&from.ports.capacity),
            discovery: Arc::clone(&from.observers.discovery),
            grpc: Arc::clone(&shared.metrics.grpc),
        },
    )
}

fn build_registry(from: &ServiceBuildContext<'_>, shared: &SharedDependencies) -> Arc<ServiceRegistry> {
    Arc::new(ServiceRegistry::new(
        shared,
        Arc::clone(&from.observers.discovery),
        Arc::clone(&from.observers.switches),
        from.settings.naming.clone(),
    ))
}

fn build_dns(
    from: &ServiceBuildContext<'_>,
    shared: &SharedDependencies,
    registry: &Arc<ServiceRegistry>,
) -> Option<DnsResolver> {
    let settings = from.settings.dns.clone()?;
    let counters = from.ports.dns.as_ref()?.counters();
    Some(DnsResolver::new(shared, settings, counters, Arc::clone(registry)))
}

fn build_subscriber_service(
    from: &ServiceBuildContext<'_>,
    shared: &SharedDependencies,
    registry: &Arc<ServiceRegistry>,
) -> Arc<Subscribers> {
    Arc::new(Subscribers::new(
        shared,
        Arc::clone(registry),
        Arc::clone(&from.observers.naming_push),
        Arc::clone(&from.observers.udp_push),
        Arc::clone(&from.observers.lost_services),
    ))
}

fn build_migration_services(
    shared: &SharedDependencies,
    access: &Arc<Access>,
    follower: SyncDependencies,
) -> MigrationServices {
    let follower = Arc::new(follower);
    let importer = Arc::new(Importer {
        access: Arc::clone(access),
        sync: Arc::clone(&follower),
    });
    MigrationServices {
        follow: Arc::clone(&follower.follow),
        sync_dependencies: follower,
        imports: ImportJobs::new(shared, Arc::clone(&importer)),
        importer,
    }
}

fn build_ai_registry(
    from: &ServiceBuildContext<'_>,
    shared: &SharedDependencies,
    configs: &Arc<Configs>,
    registry: &Arc<ServiceRegistry>,
) -> AiRegistry {
    let store = ai::AiStore {
        configs: Arc::clone(configs),
        registry: Arc::clone(registry),
        catalogs: Arc::clone(&from.observers.version_catalogs),
        releases: Arc::clone(&configs.releases),
        log: shared.log.clone(),
        is_public: from.settings.access.ai_is_public,
    };
    let observers = from.observers;
    AiRegistry::new(
        shared,
        store,
        Arc::clone(&observers.mcp_servers),
        Arc::clone(&observers.resources),
    )
}

/// Starts the background tasks of the services, which stop when clients are disconnected at shutdown.
/// The returned receiver becomes true when this node must repair its corrupt tables.
pub(crate) async fn start_service_tasks(
    services: &Arc<Services>,
    from: &ServiceBuildContext<'_>,
) -> anyhow::Result<watch::Receiver<bool>> {
    super::initial_data::import_if_pending(services, from).await?;
    let udp = UdpSocket::bind((from.ports.http_address.ip(), 0)).await?;
    let settings = from.settings;
    let stopping = from.stopping;
    let tasks = &from.observers.service_tasks(stopping);
    capacity::log_limits(&from.ports.capacity);
    stopping.spawn_until_shutdown(cluster_mismatch::start_watching(
        from.handle.clone(),
        from.connections,
        settings,
        Arc::clone(&services.cluster.readiness),
    )?);
    let cluster = Arc::clone(&services.cluster);
    stopping.spawn_until_shutdown(async move { cluster.notices.log_periodically().await });
    let cluster = Arc::clone(&services.cluster);
    tasks.spawn(async move { cluster.check_keys_at_startup().await });
    let checked = Arc::clone(&services.access);
    tasks.spawn(async move { checked.public_passwords.watch().await });
    tasks.spawn(log_dns_summary(Arc::clone(services)));
    tasks.spawn(report_ai_notices(Arc::clone(services)));
    start_client_tasks(services, tasks);
    tasks.spawn(Arc::clone(&services.naming.subscribers).serve_udp(udp));
    let subscribers = Arc::clone(&services.naming.subscribers);
    let clients = Arc::clone(&services.clients);
    tasks.spawn(async move { subscribers.collect_outage_details(&clients).await });
    start_autonomous_tasks(services, from, &tasks.once_ready(&services.cluster.readiness));
    start_clock_and_backups(services, from, tasks);
    start_secret_tasks(services, from, tasks);
    tasks.spawn(access::prepare_access_control(
        from.handle.clone(),
        Arc::clone(&services.access),
        Arc::clone(&services.cluster.readiness),
        Arc::clone(&services.node),
    ));
    let token_secrets = TokenSecretKeeper {
        handle: from.handle.clone(),
        reader: Arc::clone(from.reader),
        node: Arc::clone(&services.node),
        settings: settings.access.clone(),
        key_file: Arc::clone(&from.ports.secret_keys),
        wall_clock: Arc::clone(services.cluster.clock()),
    };
    tasks.spawn(token_secrets.run());
    stopping.spawn_until_shutdown(local_commands::serve(
        Arc::clone(&services.access),
        settings.storage.dir.clone(),
    ));
    // Until this task runs, the node has no loaded state, and serves nothing.
    tasks.spawn(stored_state::catch_up(
        Arc::clone(&services.cluster),
        settings.storage.dir.clone(),
    ));
    let cluster = Arc::clone(&services.cluster);
    tasks.spawn(async move { cluster.compare_states().await });
    let cluster = Arc::clone(&services.cluster);
    tasks.spawn(async move { cluster.sample_load_periodically().await });
    let cluster = Arc::clone(&services.cluster);
    tasks.spawn(async move { cluster.track_outages().await });
    let cluster = Arc::clone(&services.cluster);
    tasks.spawn(async move { cluster.poll_client_addresses().await });
    let cluster = &services.cluster;
    let handle = from.handle;
    let reader = from.reader;
    let (due, is_repair_due) = watch::channel(false);
    stopping.spawn_until_shutdown(repair::watch_for_corruption(
        Arc::clone(cluster),
        handle.clone(),
        Arc::clone(reader),
        due,
    ));
    Ok(is_repair_due)
}

/// The served namespaces depend on the state.
async fn report_ai_notices(services: Arc<Services>) {
    loop {
        tokio::time::sleep(AiRegistry::NOTICE_INTERVAL).await;
        let checked = Arc::clone(&services);
        match engine::blocking::spawn_blocking(move || checked.ai.notices()).await {
            Ok(notices) => services.cluster.notices.set_ai_registry(notices),
            Err(error) => tracing::warn!(%error, "failed to check the versions of MCP servers and agents"),
        }
    }
}

async fn log_dns_summary(services: Arc<Services>) {
    if let Some(dns) = &services.naming.dns {
        while services.cluster.readiness.wait_until_loaded().await.is_err() {}
        tracing::info!("serving DNS: {}", dns.summary());
    }
}

/// Starts the tasks that change the state or contact other systems without a request.
fn start_autonomous_tasks(services: &Services, from: &ServiceBuildContext<'_>, tasks: &ServiceTasks) {
    let ServiceBuildContext {
        settings,
        handle,
        reader,
        ..
    } = *from;
    let clock = || Arc::clone(services.cluster.clock());
    let proposals = || Arc::clone(&services.proposals);
    from.observers
        .start_writers(handle, reader, &settings.naming, tasks);
    tasks.spawn(account_lookups::run(Arc::clone(&services.access)));
    tasks.spawn(restore_enabled_accounts(Arc::clone(&services.access)));
    tasks.spawn(follow::loops::leader::run(Arc::clone(
        &services.migration().sync_dependencies,
    )));
    tasks.spawn(Arc::clone(&services.ai.mcp).reconcile_services());
    tasks.spawn(RetentionTask::new(handle.clone(), Arc::clone(reader), clock(), settings).run());
    tasks.spawn(offline_expiry::reenable_due_instances(
        handle.clone(),
        Arc::clone(reader),
        clock(),
    ));
    tasks.spawn(proposals::run_scheduled_publisher(proposals(), clock()));
    tasks.spawn(proposals::run_proposal_cleanup(
        proposals(),
        clock(),
        settings.storage.retention_interval,
    ));
    start_webhooks(services, from, tasks);
}

/// These also run on a node that is not ready, which must report that its backups fail.
fn start_clock_and_backups(services: &Services, from: &ServiceBuildContext<'_>, tasks: &ServiceTasks) {
    let clock = || Arc::clone(services.cluster.clock());
    tasks.spawn(clock_watch::monitor_clock_skew(clock()));
    if let Some(plan) = from.settings.storage.backups.clone() {
        tasks.spawn(backups::run_backup_schedule(
            Arc::clone(&services.operation.backups),
            plan,
            clock(),
        ));
    }
}

fn start_client_tasks(services: &Services, tasks: &ServiceTasks) {
    let clients = Arc::clone(&services.clients);
    tasks.spawn(async move { clients.log_busiest_clients().await });
    let clients = Arc::clone(&services.clients);
    let subscribers = Arc::clone(&services.naming.subscribers);
    tasks.spawn(async move { clients.monitor_load(|| subscribers.backlog()).await });
    let clients = Arc::clone(&services.clients);
    tasks.spawn(async move { clients.large_contents.run_eviction_loop().await });
    let proxied = Arc::clone(&services.naming.proxied);
    tasks.spawn(async move { proxied.run().await });
    let early_closes = Arc::clone(&services.naming.early_closes);
    tasks.spawn(async move { early_closes.run().await });
}

fn start_secret_tasks(services: &Services, from: &ServiceBuildContext<'_>, tasks: &ServiceTasks) {
    let keys = Arc::clone(&from.ports.secret_keys);
    let resolver = Arc::clone(&services.configs.releases.resolver);
    if !keys.files().is_empty() {
        tasks.spawn(keys.watch_files("the key file for secrets", || ()));
    }
    tasks.spawn(async move { resolver.notify_after_access_changes().await });
}

fn start_webhooks(services: &Services, from: &ServiceBuildContext<'_>, tasks: &ServiceTasks) {
    let hooks = &services.operation.webhooks;
    let discovery = &from.observers.discovery;
    let lost = Arc::clone(&from.observers.lost_services);
    let monitor = webhooks::AlertMonitor {
        webhooks: Arc::clone(hooks),
        access: Arc::clone(&services.access),
        backups: Arc::clone(&services.operation.backups),
        proxied: Arc::clone(&services.naming.proxied),
        lost_services: Box::new(move || lost.unrecovered_service_keys()),
        discovery: Arc::clone(discovery),
        peers: services.cluster.peers.clone(),
    };
    tasks.spawn(monitor.run());
    for number in 1..=webhooks::HOOKS_MAX {
        let deliver = webhooks::run_delivery_loop(Arc::clone(hooks), Arc::clone(discovery), number);
        tasks.spawn(deliver);
    }
}
