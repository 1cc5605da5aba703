//! Connects the health checks of persistent instances with the server. The Raft apply thread reports changes
//! of the instances, the registry decides which services this node checks, and the results are written to the
//! Raft log.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::server::membership::feature_level::ServiceTasks;
use crate::server::run_blocking;
use domain::state::{Command, Event, NAMING_BATCH_MAX, NamingCommand, Reader};
use engine::clock;
use engine::consensus::Handle;
use engine::discovery::Discovery;
use engine::probe::{AddressGuard, AllowedChecks, InstanceKey, ProbeRunner, ProbeRunnerParams, Prober};
use settings::{HealthChecks, Naming};

/// Timeout for applying a health check result through Raft. When it expires, the next check reports the
/// result again.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// The health checks of persistent instances. They can write results once the Raft core has started.
#[derive(Clone, Debug)]
pub(crate) struct HealthCheckRunner {
    probes: Arc<ProbeRunner>,
    reader: Arc<Reader>,
    log: Arc<OnceLock<Handle>>,
}

impl HealthCheckRunner {
    /// Loads the persistent instances from the state. No checks run yet.
    pub(crate) async fn open(
        settings: &Naming,
        discovery: Arc<Discovery>,
        reader: Arc<Reader>,
    ) -> anyhow::Result<HealthCheckRunner> {
        let log: Arc<OnceLock<Handle>> = Arc::default();
        let way = Arc::clone(&log);
        let guard = AddressGuard::new(settings.check_networks.clone(), settings.check_ports.clone());
        let setting = settings.health_checks;
        let state_for_default = Arc::clone(&reader);
        let state_for_sync = Arc::clone(&reader);
        let discovery_for_sync = Arc::clone(&discovery);
        let probes = ProbeRunner::new(ProbeRunnerParams {
            allowed: Box::new(move || allowed_checks(setting, &state_for_default)),
            is_exempt: Box::new(move |instance| {
                let reader = Arc::clone(&state_for_sync);
                let is_checked_by_default = setting.is_none() && discovery_for_sync.is_expiry_enabled();
                Box::pin(async move { is_checked_by_default && has_remote_health(reader, instance).await })
            }),
            prober: Arc::new(Prober::new(guard)),
            is_responsible: Box::new(move |service| {
                discovery.is_expiry_enabled() && discovery.is_health_checker(service)
            }),
            report: Box::new(move |changes| {
                let handle = way.get().cloned();
                Box::pin(async move {
                    let Some(handle) = handle else { return };
                    let command = Command::Naming(NamingCommand::Health(changes));
                    if let Err(error) = handle.propose(command, clock::now() + APPLY_TIMEOUT).await {
                        tracing::warn!(%error, "failed to write health status changes to the Raft log; the next health checks will \
                             detect them again");
                    }
                })
            }),
            report_max: NAMING_BATCH_MAX,
        });
        let checks = HealthCheckRunner { probes, reader, log };
        let this = checks.clone();
        run_blocking(move || this.reload()).await?;
        Ok(checks)
    }

    pub(crate) fn probe_runner(&self) -> Arc<ProbeRunner> {
        Arc::clone(&self.probes)
    }

    /// Updates the instances after replicated changes. Called on the Raft apply thread, in log order.
    pub(crate) fn on_change(&self, events: &[Event]) {
        for event in events {
            match event {
                Event::NamingChanged { change, .. } => self.probes.apply_change(change),
                Event::Reloaded { .. } => self.reload(),
                _ => {}
            }
        }
    }

    fn reload(&self) {
        if self.probes.is_disabled() {
            return;
        }
        let mut rows = Vec::new();
        match self.reader.for_each_naming_item(|row| rows.push(row)) {
            Ok(_up_to) => self.probes.replace_all(rows),
            Err(error) => tracing::error!(%error, "failed to read persistent instances: restart this node"),
        }
    }

    pub(crate) fn start(self, handle: Handle, tasks: &ServiceTasks) {
        let _first = self.log.set(handle.clone());
        tasks.spawn(check_while_leader_is_known(self.probes, handle));
    }
}

/// Runs the checks only while this node has a leader. Without one, this node may be cut off from the network, so that all
/// its checks fail. Those results must not be written once it is connected again.
async fn check_while_leader_is_known(probes: Arc<ProbeRunner>, handle: Handle) {
    let mut changes = handle.status_changes();
    loop {
        let leader = changes.borrow_and_update().leader();
        let change = async { changes.wait_for(|status| status.leader() != leader).await.is_ok() };
        let is_running = tokio::select! {
            biased;
            is_running = change => is_running,
            () = Arc::clone(&probes).run(), if leader.is_some() => false,
        };
        if !is_running {
            return;
        }
    }
}

fn allowed_checks(setting: Option<HealthChecks>, reader: &Reader) -> AllowedChecks {
    match HealthChecks::effective(setting, reader.documents().has_health_checks_by_default()) {
        HealthChecks::Off => AllowedChecks::Off,
        HealthChecks::Tcp => AllowedChecks::Tcp,
        HealthChecks::All => AllowedChecks::All,
    }
}

/// Whether a sync copies the health of this instance from the remote registry. This cluster may be unable to reach it.
async fn has_remote_health(reader: Arc<Reader>, (service, endpoint): InstanceKey) -> bool {
    if reader.sync_task().is_none() {
        return false;
    }
    let is_synced = run_blocking(move || reader.is_instance_synced(service, endpoint)).await;
    is_synced.and_then(|is_synced| Ok(is_synced?)).unwrap_or_else(|error| {
        tracing::debug!(%error, "postponed a health check: failed to read whether the instance is synced");
        true
    })
}
