//! Online backups. A backup contains the complete replicated state at one log index; writes continue while it is taken.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::Serialize;

use super::base::dependencies::SharedDependencies;
use super::base::node::ThisNode;
use super::base::readiness::Readiness;
use super::base::replicated_log::ReplicatedLog;
use super::secret_resolver::SecretResolver;
use domain::access::constant_time_eq;
use domain::state::{Feature, Reader};
pub use engine::backup::BackupScope;
use engine::backup::Manifest;
use engine::clock;
use engine::discovery::Discovery;
use engine::metrics::{MetricsWriter, names};

/// Timeout for confirming with a quorum that this node is up to date.
const READ_BARRIER_TIMEOUT: Duration = Duration::from_secs(2);

/// Backups of this node.
#[derive(Debug)]
pub struct Backups {
    log: ReplicatedLog,
    readiness: Arc<Readiness>,
    state: Arc<Reader>,
    node: Arc<ThisNode>,
    discovery: Arc<Discovery>,
    /// Directory, interval and number of backups to keep; `None` disables automatic backups.
    schedule: Option<settings::Backups>,
    /// Token with which a backup can be downloaded.
    token: Option<settings::Secret>,
    resolver: Arc<SecretResolver>,
    results: Mutex<BackupResults>,
}

/// Results of automatic backups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupResults {
    /// Start time of the newest backup that was verified by reading it back, as Unix time in milliseconds; 0 if there
    /// is none.
    pub good_ms: i64,
    /// The backup's size in bytes.
    pub bytes: u64,
    /// Number of failed backups since the start of the server.
    pub failures: u64,
    /// Error of the last backup; empty if it succeeded.
    pub failure: String,
}

impl Backups {
    /// Creates the backup service.
    pub fn new(
        shared: &SharedDependencies,
        settings: &settings::Storage,
        resolver: Arc<SecretResolver>,
    ) -> Backups {
        Backups {
            log: shared.log.clone(),
            readiness: Arc::clone(&shared.readiness),
            state: Arc::clone(&shared.state),
            node: Arc::clone(&shared.node),
            discovery: Arc::clone(&shared.peers.discovery),
            schedule: settings.backups.clone(),
            token: settings.backup_token.clone(),
            resolver,
            results: Mutex::default(),
        }
    }

    /// ID of the node that creates the backups.
    pub fn node_id(&self) -> u64 {
        self.node.id()
    }

    /// ID of the cluster that the backups belong to.
    pub fn cluster_id(&self) -> &str {
        self.node.cluster_id()
    }

    /// Results of automatic backups.
    pub fn results(&self) -> BackupResults {
        self.results.lock().clone()
    }

    /// Records a successful backup, or the error of a failed one.
    pub fn record_result(&self, created: Result<(i64, u64), String>) {
        let mut results = self.results.lock();
        match created {
            Ok((good_ms, bytes)) => {
                results.good_ms = good_ms;
                results.bytes = bytes;
                results.failure.clear();
            }
            Err(failure) => {
                results.failures += 1;
                results.failure = failure;
            }
        }
    }

    pub(super) fn render_metrics(&self, page: &mut MetricsWriter) {
        let results = self.results();
        // Without automatic backups the metric is omitted, so that no stale-backup alert fires.
        let good_s = match &self.schedule {
            Some(_) => results.good_ms as f64 / 1_000.0,
            None => f64::NAN,
        };
        page.add_float(&names::BACKUP_TIME, &[], good_s);
        page.add_integer(&names::BACKUP_FAILURES, &[], results.failures);
    }

    /// Directory, interval and number of automatic backups.
    pub fn schedule(&self) -> Option<&settings::Backups> {
        self.schedule.as_ref()
    }

    /// Returns whether `given` is the backup token from the settings, and that token is long enough to be safe from
    /// guessing.
    pub fn is_valid_token(&self, given: &str) -> bool {
        let token = self.token.as_ref().map(settings::Secret::expose);
        token.is_some_and(|token| {
            token.len() >= settings::BACKUP_TOKEN_BYTES_MIN && constant_time_eq(token, given)
        })
    }

    /// True once this node has caught up, and no other cluster takes precedence.
    pub fn has_node_been_ready(&self) -> bool {
        self.readiness.has_been_ready()
    }

    /// True if this node has applied every write that was acknowledged before the call.
    pub async fn is_node_up_to_date(&self) -> bool {
        let deadline = clock::now() + READ_BARRIER_TIMEOUT;
        let is_confirmed = self.log.consensus().read_index(deadline).await.is_ok();
        is_confirmed && !self.readiness.split.blocks_applications()
    }

    /// Whether the cluster has no data yet. A state that cannot be read may have some. Blocks on disk I/O.
    pub fn is_state_empty(&self) -> bool {
        self.state.is_empty().unwrap_or(false)
    }

    /// Returns whether a requested backup will have all changes. `allows_stale` is `None` if the request does not say.
    ///
    /// # Errors
    /// The backup may be stale, and the request has not allowed that.
    pub async fn check_current(&self, allows_stale: Option<bool>) -> engine::error::Result<bool> {
        let is_current = self.is_node_up_to_date().await;
        let allows_stale = allows_stale.unwrap_or(!self.state.has_feature(Feature::ExplicitChoices));
        if is_current || allows_stale {
            return Ok(is_current);
        }
        Err(engine::error::Error::Unavailable(
            "this node has no quorum or is not ready, so other nodes may have newer data: use another node, or back \
             this one up with `rnacos backup --allow-stale` (allowStale=true)"
                .to_owned(),
        ))
    }

    /// Maximum size of a backup, in bytes.
    pub fn max_backup_bytes(&self) -> u64 {
        self.state.stored_bytes()
    }

    /// Checks for corruption that would otherwise abort a backup partway.
    ///
    /// # Errors
    /// A table of this node is corrupt.
    pub fn check_for_corruption(&self) -> engine::error::Result<()> {
        match self.state.table_verifier().latest_report().state.first() {
            Some(damage) => Err(engine::error::Error::Unavailable(format!(
                "this node cannot create a backup because a file is corrupt ({damage}): see `rnacos cluster status`"
            ))),
            None => Ok(()),
        }
    }

    /// Writes a backup. Blocks on disk I/O and on `out`.
    ///
    /// # Errors
    /// Writing to `out` fails, or reading from storage fails.
    pub fn write(&self, is_current: bool, scope: BackupScope, out: impl io::Write) -> io::Result<()> {
        // With a token signing key, anyone who can read a backup could impersonate an application and request the
        // values of secrets. A restored cluster does not need the stored signing keys if its settings provide one.
        let omits_token_keys =
            self.resolver.is_enabled() && !self.state.access_directory().secrets().configured.is_empty();
        let lists = self
            .discovery
            .with_registry(|registry, now_ms| registry.logical_times(now_ms).lists);
        let list_clock_lead_ms = Some(lists.0.saturating_add_signed(-clock::wall_ms()));
        self.state
            .write_backup(out, scope, omits_token_keys, |point, feature_level| {
                let manifest = Manifest {
                    made_ms: clock::wall_ms(),
                    node: self.node.id(),
                    cluster: self.node.cluster_id().to_owned(),
                    version: env!("CARGO_PKG_VERSION").to_owned(),
                    feature_level,
                    index: point.id.index.0,
                    term: point.id.term.0,
                    is_current,
                    list_clock_lead_ms,
                    // This is read after the rows of the backup, so it covers them.
                    is_empty: self.is_state_empty(),
                    with_users: scope.users,
                    with_secrets: match scope.has_secrets() {
                        true if omits_token_keys => None,
                        with_secrets => Some(with_secrets),
                    },
                };
                // Serialization cannot fail: the manifest contains only strings and numbers.
                serde_json::to_vec(&manifest).unwrap_or_default()
            })
    }
}
