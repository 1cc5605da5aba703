//! The replicated log, as used by the parts of [`Services`](crate::Services). All their writes go through
//! `ReplicatedLog::propose`, which rejects changes to read-only namespaces that are synced from another site.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::caller::{Caller, Identity};
use super::readiness::Readiness;
use super::release_options::MultiPartRelease;
use domain::injected_bugs::{self, ServerBug};
use domain::model::NamespaceId;
use domain::proposal::EMERGENCY_ROLE;
use domain::state::{Author, AuthorType, Command, Outcome, Reader};
use engine::clock;
use engine::consensus::{Handle, ProposeError, WriteClient};
use engine::discovery::Discovery;
use engine::error::{Error, Result};
use engine::waiting_client::ResponseChannel;

const RESUMED_MESSAGE: &str =
    "this node has just resumed from a pause and did not process the request; retry on another node";
const CLOSED_MESSAGE: &str = "the client has closed the connection, so the request was not processed";
const NO_PONG_MESSAGE: &str = "the client did not respond in time, so the request was not processed";

/// Time by which a write of an import may exceed the timeout, so that a pause does not make its outcome unknown.
const IMPORT_PAUSE_MAX: Duration = Duration::from_secs(8);
/// Maximum time for which a write of an import waits after a pause. Pauses may repeat indefinitely.
const RESUMPTION_WAIT_MAX: Duration = Duration::from_secs(4);
const RESUMPTION_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Writes to the replicated state, and orders local reads after writes.
#[derive(Clone, Debug)]
pub struct ReplicatedLog {
    consensus: Handle,
    state: Arc<Reader>,
    readiness: Arc<Readiness>,
    /// The service registry, whose timer detects a pause of this process.
    discovery: Arc<Discovery>,
    /// Timeout for a write or a linearizable read.
    write_timeout: Duration,
}

impl ReplicatedLog {
    /// Creates a handle to this node's Raft log, whose commands are applied to `state`.
    pub fn new(
        consensus: Handle,
        state: Arc<Reader>,
        readiness: Arc<Readiness>,
        discovery: Arc<Discovery>,
        write_timeout: Duration,
    ) -> ReplicatedLog {
        ReplicatedLog {
            consensus,
            state,
            readiness,
            discovery,
            write_timeout,
        }
    }

    /// Proposes a command and waits until it is applied on this node, so that local reads see the result.
    pub async fn propose(&self, caller: &Caller, command: Command) -> Result<Outcome> {
        self.check_command_namespaces_writable(caller, &command)?;
        self.submit_command(caller, self.audit_author(caller, &command), command)
            .await
    }

    /// Like [`ReplicatedLog::propose`], but also assigns the release ID. Later
    /// parts of a multi-part release wait until the first part has its ID.
    pub(crate) async fn propose_release_part(
        &self,
        caller: &Caller,
        series: &MultiPartRelease,
        command: Command,
    ) -> Result<Outcome> {
        self.check_command_namespaces_writable(caller, &command)?;
        let mut id = series.id.lock().await;
        let author = Author {
            release: Some(id.unwrap_or_default()),
            reason: match command {
                Command::Resource(_) => caller.release_options.reason.clone(),
                _ => String::new(),
            },
            ..caller.author()
        };
        if id.is_some() {
            drop(id);
            return self.submit_command(caller, Some(author), command).await;
        }
        let outcome = self.submit_command(caller, Some(author), command).await?;
        if let Outcome::Released(first) = outcome {
            *id = Some(first);
        }
        Ok(outcome)
    }

    /// Checks once that the client of an import or a clone has not given up. Returns the caller for its writes, which
    /// fail for that reason only if the connection is closed.
    pub async fn begin_import(&self, caller: &Caller) -> Result<Caller> {
        if caller.waiting_client.is_some() && !caller.release_options.is_dry_run {
            self.check_client_still_waits(caller, clock::now() + self.write_timeout)
                .await?;
        }
        Ok(Caller {
            is_importing: true,
            ..caller.clone()
        })
    }

    /// After a pause, waits until this process has noticed the connections that were closed meanwhile.
    async fn wait_for_resumption(&self) {
        let deadline = clock::now() + RESUMPTION_WAIT_MAX;
        while !self.is_single_node()
            && self.discovery.may_have_waited_through_pause(clock::now())
            && clock::now() < deadline
        {
            tokio::time::sleep(RESUMPTION_POLL_INTERVAL).await;
        }
    }

    fn is_single_node(&self) -> bool {
        self.consensus.status().raft.configuration.members.len() <= 1
    }

    async fn submit_command(
        &self,
        caller: &Caller,
        author: Option<Author>,
        command: Command,
    ) -> Result<Outcome> {
        let mut timeout = self.write_timeout;
        if caller.is_importing {
            self.wait_for_resumption().await;
            timeout += IMPORT_PAUSE_MAX;
        }

        // Subtract the queueing time from the timeout. Otherwise an SDK would retry a delayed write that is still in
        // progress.
        let left = timeout.saturating_sub(caller.queue_time);
        let deadline = clock::now() + left.max(self.write_timeout / 5);
        let guard = caller.sync_guard.as_ref().and_then(|guard| guard.lock().take());
        let guarded = guard.map(|guard| Box::new(Command::SyncWrite(Box::new((guard, command.clone())))));
        loop {
            self.readiness.check_not_lagging()?;
            let client = self.check_client_still_waits(caller, deadline).await?;
            let revision = self.recheck_authorization(caller, &command)?;
            match self
                .consensus
                .propose_for_client(
                    author.as_ref(),
                    revision,
                    guarded.as_deref().unwrap_or(&command),
                    deadline,
                    client,
                )
                .await?
            {
                // The write was authorized against outdated permissions. This node now has the new ones, so
                // retry.
                Outcome::AccessOutdated if clock::now() < deadline => {}
                Outcome::AccessOutdated => return Err(ProposeError::Overloaded.into()),
                Outcome::CasMismatch if guarded.is_some() => return Err(Error::CasMismatch),
                Outcome::ApprovalMissing if caller.declares_emergency() => {
                    return Err(Error::NeedsEmergencyRole);
                }
                outcome => return Ok(outcome),
            }
        }
    }

    /// Rejects a write whose client may have given up, and written a newer value through another node. Returns the
    /// client, which is checked again before each retry. A single node has no other node, so it executes every write.
    async fn check_client_still_waits(
        &self,
        caller: &Caller,
        deadline: Instant,
    ) -> Result<Option<Box<dyn WriteClient>>> {
        if self.is_single_node() {
            return Ok(None);
        }
        let waiting = caller.waiting_client.as_ref();
        let client = ClusterClient {
            discovery: Arc::clone(&self.discovery),
            arrived: (!caller.is_importing)
                .then(|| waiting.map_or_else(clock::now, |waiting| waiting.arrived)),
            channel: waiting.map(|waiting| Arc::clone(&waiting.channel)),
        };

        if let Some(channel) = &client.channel {
            let waited = tokio::time::timeout_at(deadline, channel.wait_for_delayed_close()).await;
            waited.map_err(|_| Error::Unavailable(NO_PONG_MESSAGE.to_owned()))?;
        }
        match client.reason_to_give_up() {
            Some(reason) => Err(Error::Unavailable(reason.to_owned())),
            None => Ok(Some(Box::new(client))),
        }
    }

    /// Checks that the caller may still write the command. Returns the revision of the access control data
    /// that was checked.
    fn recheck_authorization(&self, caller: &Caller, command: &Command) -> Result<Option<u64>> {
        let Some(authorization) = &caller.authorization else {
            return Ok(None);
        };
        if injected_bugs::is_enabled(ServerBug::WriteSkipsRevocationCheck) {
            return Ok(None);
        }
        let directory = self.state.access_directory();
        authorization.recheck_write(&caller.identity, command, &directory)?;
        Ok(Some(directory.revision()))
    }

    /// The author to store with a command, if the audit log or an approval rule needs one. The server's own
    /// actions are not audited.
    fn audit_author(&self, caller: &Caller, command: &Command) -> Option<Author> {
        let is_copy = caller.identity == Identity::RegistrySync && matches!(command, Command::Resource(_));
        let is_audited = (caller.address.is_some() || is_copy) && command.is_administrative_change();
        let is_proposal = matches!(command, Command::Proposal(_));
        let is_guarded = self.state.has_approval_rules() && command.may_require_approval();
        (is_audited || is_proposal || is_guarded || command.changes_configs()).then(|| caller.author())
    }

    /// Rejects commands that change read-only namespaces synced from another site.
    fn check_command_namespaces_writable(&self, caller: &Caller, command: &Command) -> Result<()> {
        match self.state.sync_task() {
            Some(task) if task.is_read_only => {
                let changed = command.changed_namespaces();
                changed
                    .iter()
                    .try_for_each(|id| self.check_namespace_writable(caller, id))
            }
            _ => Ok(()),
        }
    }

    /// Rejects changes to a read-only namespace that is synced from another site. A node that has not yet applied the
    /// start of the sync may accept a change; the sync then reverts and reports it.
    pub(crate) fn check_namespace_writable(&self, caller: &Caller, namespace: &NamespaceId) -> Result<()> {
        let owner = self
            .state
            .sync_task()
            .filter(|task| task.is_namespace_read_only(namespace));
        match owner {
            Some(task) if caller.identity != Identity::RegistrySync => Err(Error::Invalid(format!(
                "namespace {namespace} is a read-only copy: change it at {}",
                task.address()
            ))),
            _ => Ok(()),
        }
    }

    /// For dry runs: the rejection that a release would currently get; `None` if it would succeed.
    pub(crate) async fn predict_rejection(
        &self,
        caller: &Caller,
        command: &Command,
    ) -> Result<Option<Outcome>> {
        self.catch_up().await?;
        self.check_command_namespaces_writable(caller, command)?;
        let author = caller.author();
        self.consensus.check(Some(&author), command)?;
        let is_emergency = author.author_type == AuthorType::Person
            && !author.emergency.is_empty()
            && self
                .state
                .access_directory()
                .has_role(&author.user, EMERGENCY_ROLE);
        let rules = self.state.approval_rules();
        let read_links = || self.state.namespace_links();
        if rules.command_requires_approval(command, |key| self.state.all_versions(key), read_links)
            && !is_emergency
        {
            if caller.declares_emergency() {
                return Err(Error::NeedsEmergencyRole);
            }
            return Ok(Some(Outcome::ApprovalMissing));
        }
        Ok(self.state.predict_rejection(command))
    }

    /// Waits until local reads see every write that was acknowledged before this call.
    ///
    /// # Errors
    /// No leader with a quorum responded in time. The read can safely be retried.
    pub async fn catch_up(&self) -> Result<()> {
        self.readiness.check_not_lagging()?;
        let deadline = clock::now() + self.write_timeout;
        Ok(self.consensus.read_index(deadline).await?)
    }

    /// Timeout for a write or a linearizable read.
    pub(crate) fn write_timeout(&self) -> Duration {
        self.write_timeout
    }

    /// The Raft core.
    pub fn consensus(&self) -> &Handle {
        &self.consensus
    }
}

/// The client of a write in a cluster of several members.
#[derive(Debug)]
struct ClusterClient {
    discovery: Arc<Discovery>,
    /// `None` for an import that has begun. Its client expects a long wait, and has given up only if it has closed the
    /// connection.
    arrived: Option<Instant>,
    /// `None` for the server's own writes.
    channel: Option<Arc<dyn ResponseChannel>>,
}

impl ClusterClient {
    fn reason_to_give_up(&self) -> Option<&'static str> {
        if let Some(arrived) = self.arrived
            && self.discovery.may_have_waited_through_pause(arrived)
        {
            return Some(RESUMED_MESSAGE);
        }
        let is_closed = self.channel.as_ref().is_some_and(|channel| channel.is_closed());
        is_closed.then_some(CLOSED_MESSAGE)
    }
}

impl WriteClient for ClusterClient {
    fn waits_since(&self) -> Instant {
        self.arrived.unwrap_or_else(clock::now)
    }

    fn may_have_given_up(&self) -> bool {
        self.reason_to_give_up().is_some()
    }
}
