//! Rotates secrets during a chaos run, and reads the configs that use them.
//!
//! Each secret is a register: `secret set` writes it, and a linearizable read of any of its configs returns its value.
//! One release changes all these configs, so a rotation that is not atomic also fails the linearizability check.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::try_join_all;
use harness::config_generator::SeededRng;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::history::{Action, FIRST_SECRET_REGISTER, History, Operation, OperationResult};
use super::listeners::Listeners;
use super::{ChaosPlan, ChaosTimeouts, FIRST_LISTENER_INDEX, version_order};
use crate::api::Outcome;
use crate::cluster::{CLUSTER_TOKEN_ENV, Cluster};
use crate::node::NodeSpec;
use crate::secrets::checker::ResponseChecker;
use crate::secrets::listeners::SecretListeners;
use crate::secrets::reading::ReadRoute;
use crate::secrets::{self, SecretConfig, leaks};
use crate::session::{ADMIN, PASSWORD, Session, retry};
use crate::verdict::Report;

/// The request timeout of each client, and the percentage of its operations that are rotations. A rotation waits
/// seconds for an unreachable member, so some clients only read.
const CLIENTS: [(Duration, u64); 5] = [
    (Duration::from_secs(1), 40),
    (Duration::from_secs(8), 40),
    (Duration::from_secs(8), 40),
    (Duration::from_secs(1), 0),
    (Duration::from_secs(1), 0),
];
/// Delay between two operations of a client, in milliseconds.
const OPERATION_DELAY_MS: (u64, u64) = (20, 120);

/// Time after which the clients move to the next secret. This limits the length of each register's history.
const SECONDS_PER_SECRET: u64 = 20;
/// Maximum number of secrets. Longer runs use them again in turn.
const SECRETS_MAX: u64 = 50;
const CONFIGS_PER_SECRET: usize = 2;

/// The clients and listeners of the secrets.
#[derive(Debug)]
pub(super) struct SecretWorkload {
    shared: Arc<SharedState>,
    clients: JoinSet<()>,
    listeners: SecretListeners,
}

#[derive(Debug)]
struct SharedState {
    /// The sessions of the administrator and of the application, by node.
    admins: Vec<Session>,
    applications: Vec<Session>,
    /// For each secret, the configs that refer to it.
    configs: Vec<[SecretConfig; CONFIGS_PER_SECRET]>,
    /// Client index of this workload's first client in the operation history.
    first_client: usize,
    checker: Arc<ResponseChecker>,
    history: Arc<History>,
    /// Maps each acknowledged secret value to its version number.
    versions: Mutex<HashMap<u32, u64>>,
    /// Number of valid reads on each of [`ReadRoute::ALL`].
    reads: [AtomicUsize; ReadRoute::ALL.len()],
    stop: AtomicBool,
}

/// Adds the settings that secrets need. A server without the feature ignores the key file.
pub(super) fn configure_node(spec: &mut NodeSpec) -> std::io::Result<()> {
    let settings = [
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        CLUSTER_TOKEN_ENV,
        // With an admin password set, the Raft status would otherwise require a login, which the harness does not send.
        ("RNACOS_ENABLE_ADMIN_AUTH", "false"),
    ];
    spec.extra
        .extend(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
    secrets::configure_key_file(spec)
}

impl SecretWorkload {
    /// Creates the secrets and their configs, and starts the clients. Returns `None` if the server does not
    /// support secrets, like the mock in `jepsen/tests`.
    pub(super) async fn start(
        cluster: &mut Cluster,
        plan: &ChaosPlan,
        history: &Arc<History>,
        report: &mut Report,
    ) -> anyhow::Result<Option<SecretWorkload>> {
        let specs: Vec<NodeSpec> = cluster.nodes.iter().map(|node| node.spec.clone()).collect();
        if !secrets::server_supports_secrets(&specs[0]).await? {
            report.add_measurement("secrets", "the server does not support them");
            return Ok(None);
        }
        let login = |spec| retry(plan.limits.start, move || Session::login(spec, ADMIN));
        let admins = try_join_all(specs.iter().map(login)).await?;
        let count = plan
            .duration
            .as_secs()
            .div_ceil(SECONDS_PER_SECRET)
            .clamp(1, SECRETS_MAX);
        let configs_of = |secret| {
            std::array::from_fn(|config| {
                SecretConfig::new(&format!("secret.{secret}.{config}"), &format!("secret-{secret}"))
            })
        };
        let shared = Arc::new(SharedState {
            applications: secrets::create_application_sessions(&admins[0], &specs).await?,
            admins,
            configs: (0..count).map(configs_of).collect(),
            first_client: FIRST_LISTENER_INDEX + Listeners::count_for(plan.nodes),
            checker: Arc::default(),
            history: Arc::clone(history),
            versions: Mutex::default(),
            reads: Default::default(),
            stop: AtomicBool::new(false),
        });
        try_join_all((0..shared.configs.len()).map(|secret| shared.create_secret(secret, plan.limits)))
            .await?;
        cluster.wait_until_converged(plan.limits.heal).await?;
        let listeners = SecretListeners::start(
            &shared.applications,
            shared.configs.as_flattened(),
            &shared.checker,
        );
        let mut clients = JoinSet::new();
        for client in 0..CLIENTS.len() {
            let rng = SeededRng::new(plan.seed ^ ((client as u64 + 1) << 56));
            clients.spawn(Arc::clone(&shared).run_client(client, rng));
        }
        Ok(Some(SecretWorkload {
            shared,
            clients,
            listeners,
        }))
    }

    /// Whether secrets were rotated, listeners were notified, and each read route has returned a secret value.
    pub(super) fn has_sufficient_activity(&self) -> bool {
        let shared = &self.shared;
        shared.version_numbers().len() > shared.configs.len()
            && self.listeners.change_count() > 0
            && shared.reads.iter().all(|count| count.load(Ordering::Relaxed) > 0)
    }

    /// Waits until each client has finished its current operation, and reports their activity.
    pub(super) async fn stop_clients(&mut self, report: &mut Report) {
        self.shared.stop.store(true, Ordering::Relaxed);
        std::mem::take(&mut self.clients).join_all().await;
        let reads = self
            .shared
            .reads
            .iter()
            .map(|count| count.load(Ordering::Relaxed));
        let activity = format!(
            "{} rotations, {} resolved reads, {} changes received by listeners",
            self.shared.version_numbers().len() - self.shared.configs.len(),
            reads.sum::<usize>(),
            self.listeners.change_count()
        );
        report.mark_incomplete_unless(self.has_sufficient_activity(), || {
            format!("too little activity with secrets: {activity}")
        });
        report.add_measurement("secrets", activity);
    }

    /// Reads and rotates each secret once more after healing. Every listener must receive these last values.
    pub(super) async fn check_convergence(&self, limits: ChaosTimeouts, report: &mut Report) {
        let shared = &self.shared;
        let converge = async |secret: usize| {
            let node = secret % shared.admins.len();
            retry(limits.heal, || shared.read(0, node, secret, 0, 0, limits.heal)).await?;
            let last = retry(limits.heal, || shared.rotate(0, node, secret, limits.heal)).await?;
            retry(limits.listeners, async || {
                let mut configs = shared.configs[secret].iter();
                configs.try_for_each(|config| self.listeners.check_value(config, last))
            })
            .await
        };
        let result = async {
            try_join_all((0..shared.configs.len()).map(converge)).await?;
            retry(limits.heal, || self.listeners.check_md5s()).await
        };
        if let Err(error) = result.await {
            report.add_violation(format!("after healing: {error:#}"));
        }
    }

    /// Reports wrong responses, secret versions applied out of order, and plaintext secret values in the nodes' files.
    pub(super) fn evaluate(self, report: &mut Report) {
        let shared = &self.shared;
        let out_of_order = version_order::check(&shared.history.operations(), &shared.version_numbers());
        let leaks = shared
            .admins
            .iter()
            .filter_map(|admin| leaks::check_node(&admin.spec).err());
        let violations = shared.checker.violations().into_iter().chain(out_of_order);
        for violation in violations.chain(leaks.map(|error| format!("{error:#}"))) {
            report.add_violation(violation);
        }
    }
}

impl SharedState {
    async fn create_secret(&self, secret: usize, limits: ChaosTimeouts) -> anyhow::Result<()> {
        let (admin, configs) = (&self.admins[0], &self.configs[secret]);
        retry(limits.start, || self.rotate(0, 0, secret, limits.start)).await?;
        for config in configs {
            retry(limits.start, || config.publish(admin)).await?;
        }
        let withheld = self.checker.value_to_withhold();
        retry(limits.start, || {
            secrets::propose(admin, &configs[0].secret, withheld)
        })
        .await
    }

    async fn run_client(self: Arc<Self>, client: usize, mut rng: SeededRng) {
        let (limit, rotation_percent) = CLIENTS[client];
        while !self.stop.load(Ordering::Relaxed) {
            let turn = self.history.started_at().elapsed().as_secs() / SECONDS_PER_SECRET;
            let (secret, node) = (
                turn as usize % self.configs.len(),
                rng.next_below(self.admins.len()),
            );
            // The outcome is recorded in the history.
            drop(if rng.chance(rotation_percent) {
                self.rotate(client, node, secret, limit).await
            } else {
                let (config, route) = (
                    rng.next_below(CONFIGS_PER_SECRET),
                    rng.next_below(ReadRoute::ALL.len()),
                );
                self.read(client, node, secret, config, route, limit).await
            });
            let delay = rng.next_in_range(OPERATION_DELAY_MS.0, OPERATION_DELAY_MS.1);
            sleep(Duration::from_millis(delay)).await;
        }
    }

    /// Sets a secret to a new value, and records the operation. Returns the value if it was acknowledged.
    async fn rotate(
        &self,
        client: usize,
        node: usize,
        secret: usize,
        limit: Duration,
    ) -> anyhow::Result<u32> {
        let name = &self.configs[secret][0].secret;
        let (value, invoked) = (self.checker.value_to_release(name), self.history.next_timestamp());
        let outcome = timeout(limit, secrets::set(&self.admins[node], name, value)).await;
        let answer = match outcome {
            Ok(Outcome::Done(version)) => {
                let mut versions = self.versions.lock().unwrap_or_else(PoisonError::into_inner);
                versions.insert(value, version);
                OperationResult::Applied
            }
            Ok(Outcome::Refused(_)) => OperationResult::Refused,
            Ok(Outcome::Unknown(_)) | Err(_) => OperationResult::Unknown,
        };
        self.history.record_operation(Operation {
            client: self.first_client + client,
            node,
            key: FIRST_SECRET_REGISTER + secret as u32,
            action: Action::Write(value),
            invoked,
            returned: self.history.next_timestamp(),
            answer,
        });
        anyhow::ensure!(
            answer == OperationResult::Applied,
            "setting {name} on node {} failed: {outcome:?}",
            node + 1
        );
        Ok(value)
    }

    /// Linearizably reads a config that refers to a secret, and records the operation. `config` and `route` are
    /// indexes.
    async fn read(
        &self,
        client: usize,
        node: usize,
        secret: usize,
        config: usize,
        route: usize,
        limit: Duration,
    ) -> anyhow::Result<u32> {
        let (application, config) = (&self.applications[node], &self.configs[secret][config]);
        let (reads, route) = (&self.reads[route], ReadRoute::ALL[route]);
        let (reader, invoked) = (route.reader_name(application), self.history.next_timestamp());
        let result = timeout(
            limit,
            route.read(application, &config.data_id, Some("linearizable")),
        )
        .await;
        let value = result
            .as_ref()
            .ok()
            .and_then(|result| self.checker.check(&reader, config, result));
        reads.fetch_add(usize::from(value.is_some()), Ordering::Relaxed);
        self.history.record_operation(Operation {
            client: self.first_client + client,
            node,
            key: FIRST_SECRET_REGISTER + secret as u32,
            action: Action::Read,
            invoked,
            returned: self.history.next_timestamp(),
            answer: value.map_or(OperationResult::Unknown, OperationResult::Value),
        });
        value.ok_or_else(|| anyhow::anyhow!("{reader} failed for config {}: {result:?}", config.data_id))
    }

    fn version_numbers(&self) -> HashMap<u32, u64> {
        self.versions
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}
