//! Server-side import jobs: this node reads the source registry on behalf of an administrator who uses the web console.
//! Only one job runs at a time. The latest job can be queried until the next one starts, even after a restart, because
//! its report is stored in the data directory.

use std::fs;
use std::io::ErrorKind;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::mpsc::{self, Receiver};

use super::source::ImportSource;
use super::{ImportOptions, Importer};
use client::ClientError;
use domain::follow::resembling_registries;
use domain::model::Reason;
use engine::clock;
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use engine::shutdown::Shutdown;
use migration::batcher::{Batch, ImportBatcher, ImportFilter};
use migration::item::{SkippedItem, SourceEvent};
use migration::last_synced::source_md5s;
use migration::report::Report;
use migration::source::SourceError;
use rnacos_service::SharedDependencies;
use rnacos_service::base::node::ThisNode;
use rnacos_service::peer_queries::PeerQuerier;

/// Maximum number of items per import job. A job that finds more fails with an error.
const ITEMS_MAX: usize = 1_000_000;
/// Maximum number of items that the report lists for each outcome.
const ITEMS_PER_OUTCOME_MAX: usize = 1_000;

/// File in the data directory with the status of the last finished job.
const STATUS_FILE: &str = "import";

/// The import jobs of this node. Only the latest is kept.
#[derive(Debug)]
pub struct ImportJobs {
    pub(super) importer: Arc<Importer>,
    node: Arc<ThisNode>,
    peers: PeerQuerier,
    stopping: Shutdown,
    newest: Mutex<Option<Arc<ImportJob>>>,
    /// Status of the last import job that ran before this process started.
    persisted_status: Option<JobStatus>,
}

/// An import job and its progress.
#[derive(Debug)]
struct ImportJob {
    source: String,
    dry_run: bool,
    started_ms: i64,
    /// Signalled when the job is cancelled.
    cancelled: Shutdown,
    progress: Mutex<JobProgress>,
}

#[derive(Debug)]
struct JobProgress {
    state: JobState,
    batcher: ImportBatcher,
    /// Number of configs whose local content differs from the source after the import.
    differing: usize,
    /// End time, as Unix time in milliseconds; 0 while the job is running.
    ended_ms: i64,
    /// The code of the error that has ended the job.
    reason: Option<Reason>,
}

/// State of an import job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ImportJobState")]
#[serde(rename_all = "camelCase")]
enum JobState {
    Running,
    /// The job ran to completion.
    Done,
    /// An error has ended the job; see `report.brokenOff`.
    Failed,
    Cancelled,
}

/// Status of an import job, as shown to operators.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ImportJob")]
#[serde(rename_all = "camelCase")]
pub struct JobStatus {
    /// The node that runs the job.
    node: u64,
    state: JobState,
    /// Address of the source registry, or a label for a file.
    source: String,
    started_ms: i64,
    ended_ms: i64,
    /// Number of items that were received from the source.
    taken: usize,
    /// Number of configs among the items received from the source.
    configs: usize,
    /// Total number of configs that the source registry has reported; 0 if unknown.
    configs_expected: usize,
    /// Number of skipped items, plus item kinds that are skipped entirely. `report` may list fewer.
    left_out: usize,
    /// Number of configs whose local content differs from the source after the import. `report` may list fewer.
    differing: usize,
    /// The code of the error in `report.brokenOff`, if it has one.
    #[serde(
        default,
        deserialize_with = "deserialize_known_reason",
        skip_serializing_if = "Option::is_none"
    )]
    reason: Option<Reason>,
    /// The import report, in the same format as for `rnacos import`. While the job runs, it contains only counts.
    #[schemars(with = "migration::report::ReportJson<'static>")]
    report: Value,
}

impl ImportJobs {
    /// Loads the report of the latest job. An unreadable file is ignored.
    pub fn new(shared: &SharedDependencies, importer: Arc<Importer>) -> ImportJobs {
        ImportJobs {
            importer,
            node: Arc::clone(&shared.node),
            peers: shared.peers.clone(),
            stopping: shared.stopping.clone(),
            newest: Mutex::default(),
            persisted_status: load_job_status(shared.node.data_dir()),
        }
    }

    /// Records `job` as the latest job, unless another job is running.
    fn set_latest_job(&self, job: &Arc<ImportJob>) -> Result<()> {
        let mut newest = self.newest.lock();
        if newest.as_ref().is_some_and(|before| before.is_running()) {
            return Err(already_running_error());
        }
        *newest = Some(Arc::clone(job));
        Ok(())
    }

    /// Cancels the import job on this node. Returns whether one was running.
    pub(crate) fn cancel_local(&self) -> bool {
        let newest = self.newest.lock();
        let running = newest.as_ref().filter(|job| job.is_running());
        running.inspect(|job| job.cancelled.begin()).is_some()
    }
}

/// Ignores the codes of a newer version.
fn deserialize_known_reason<'de, D: serde::Deserializer<'de>>(
    deserializer: D,
) -> std::result::Result<Option<Reason>, D::Error> {
    let code = Option::<String>::deserialize(deserializer)?;
    Ok(code.as_deref().and_then(Reason::from_code))
}

/// Converts the failure of a source, and says whether its address or the credentials are the cause.
fn source_error(error: &SourceError) -> Error {
    let text = error.to_string();
    let SourceError::Client(error) = error else {
        return Error::Invalid(text);
    };
    match (error, error.reason()) {
        (ClientError::NotAllowed(_), _) | (_, Some(Reason::RemoteLoginFailed)) => {
            Error::rejected(Reason::RemoteLoginFailed, text)
        }
        (ClientError::Unreachable(_), _) | (_, Some(Reason::Unsupported | Reason::RemoteUnreachable)) => {
            Error::rejected(Reason::RemoteUnreachable, text)
        }
        _ => Error::Invalid(text),
    }
}

fn already_running_error() -> Error {
    Error::Invalid("an import is already running: wait for it to finish, or cancel it".to_owned())
}

impl ImportJobs {
    /// Starts importing the selected items.
    ///
    /// # Errors
    /// An import is running already, on this node or on another one.
    pub fn start_job(
        &self,
        source: ImportSource,
        wanted: ImportFilter,
        mut options: ImportOptions,
    ) -> BoxFuture<'_, Result<()>> {
        // The job outlives the request that starts it.
        options.caller.waiting_client = None;
        Box::pin(async move {
            if self
                .status()
                .await
                .is_some_and(|job| job.state == JobState::Running)
            {
                return Err(already_running_error());
            }
            // A shutdown cancels the job, but its report is still stored.
            drop(self.stopping.spawn(self.create_job(source, wanted, options)?.1));
            Ok(())
        })
    }

    pub(super) async fn run_to_completion(
        &self,
        source: ImportSource,
        options: ImportOptions,
    ) -> Result<Report> {
        let (job, running) = self.create_job(source, ImportFilter::default(), options)?;
        running.await;
        let progress = job.progress.lock();
        match progress.state {
            JobState::Done => Ok(progress.batcher.report.clone()),
            _ => Err(Error::Unavailable(SourceError::Stopped.to_string())),
        }
    }

    /// Runs a dry run without accounts. It is not shown as a job, and so neither blocks nor replaces those of operators.
    pub(super) async fn preview_unlisted(
        &self,
        source: ImportSource,
        mut options: ImportOptions,
    ) -> Result<Report> {
        options.caller.release_options.is_dry_run = true;
        let wanted = ImportFilter::new([], true);
        let job = self.new_job(&source, &wanted, &options);
        Box::pin(job.run_import(&self.importer, &self.node, source, &wanted, &options))
            .await
            .map_err(|error| Error::Unavailable(error.to_string()))?;
        Ok(job.progress.into_inner().batcher.report)
    }

    fn new_job(&self, source: &ImportSource, wanted: &ImportFilter, options: &ImportOptions) -> ImportJob {
        let mut report = Report::with_listing_limit(ITEMS_PER_OUTCOME_MAX);
        // A job has no exit code. Unless it overwrites, it lists every config that differs, whichever side has changed it.
        report.rule.distrusts_target = !options.overwrites;
        ImportJob {
            source: source.to_string(),
            dry_run: options.caller.release_options.is_dry_run,
            started_ms: clock::wall_ms(),
            cancelled: self.stopping.child(),
            progress: Mutex::new(JobProgress {
                state: JobState::Running,
                batcher: ImportBatcher::new(wanted.clone(), report),
                differing: 0,
                ended_ms: 0,
                reason: None,
            }),
        }
    }

    /// Registers a job. It runs when the future is polled.
    fn create_job(
        &self,
        source: ImportSource,
        wanted: ImportFilter,
        options: ImportOptions,
    ) -> Result<(Arc<ImportJob>, impl Future<Output = ()> + use<>)> {
        let job = Arc::new(self.new_job(&source, &wanted, &options));
        self.set_latest_job(&job)?;
        tracing::info!(
            source = job.source,
            dry_run = job.dry_run,
            user = options.caller.user(),
            "import started"
        );
        let importer = Arc::clone(&self.importer);
        let node = Arc::clone(&self.node);
        Ok((Arc::clone(&job), async move {
            let done = tokio::select! {
                () = job.cancelled.wait_for_signal() => None,
                done = Box::pin(job.run_import(&importer, &node, source, &wanted, &options)) => Some(done),
            };
            job.record_job_result(done);
            let status = job.status(node.id());
            let written =
                engine::blocking::spawn_blocking(move || store_job_status(node.data_dir(), &status));
            if let Err(error) = written.await.unwrap_or_else(|panic| Err(panic.into())) {
                tracing::warn!(%error, "failed to save the import report; it will be lost after a restart");
            }
        }))
    }

    /// Status of this node's import job, as reported to other nodes.
    pub(crate) fn local_status(&self) -> Option<JobStatus> {
        match self.newest.lock().clone() {
            Some(job) => Some(job.status(self.node.id())),
            None => self.persisted_status.clone(),
        }
    }

    /// The import job that is running on any node, or else the most recent job. All nodes are queried, because each
    /// browser request may reach a different node.
    pub async fn status(&self) -> Option<JobStatus> {
        let here = self.local_status();
        if here.as_ref().is_some_and(|job| job.state == JobState::Running) {
            return here;
        }
        let there = self.peers.query_import_jobs::<JobStatus>().await;
        let all = there.into_iter().flatten().chain(here);
        let mut job = all.max_by_key(|job| (job.state == JobState::Running, job.started_ms))?;
        // Peers and the status file report a failed job as `Done`, which version 0.9 can read.
        if job.state == JobState::Done && job.report["brokenOff"].is_string() {
            job.state = JobState::Failed;
        }
        Some(job)
    }

    /// Cancels the running job on any node. Items that were already written are kept.
    pub async fn cancel(&self) {
        if !self.cancel_local() {
            self.peers.cancel_import_jobs().await;
        }
    }
}

impl ImportJob {
    fn is_running(&self) -> bool {
        self.progress.lock().state == JobState::Running
    }

    /// Reads the source and writes its items, then compares the configs.
    async fn run_import(
        &self,
        importer: &Arc<Importer>,
        node: &ThisNode,
        source: ImportSource,
        wanted: &ImportFilter,
        options: &ImportOptions,
    ) -> Result<()> {
        let source = source.preload(node).await.map_err(|error| source_error(&error))?;
        if wanted.includes_users() && importer.refuses_public_administrators() {
            // Sources yield their accounts last, when the configs would already be written.
            let administrators = source.administrators(node).await;
            let administrators = administrators.map_err(|error| source_error(&error))?;
            let checked = Box::pin(importer.check_imported_administrators(&administrators, options));
            checked.await?;
        }

        let (sender, receiver) = mpsc::channel(source.read_ahead_items());
        let is_running = source.is_running_server();
        let options = &Box::pin(self.open_base(importer, node, &source, wanted, options.clone())).await?;
        // Read first: an item that a running sync copies in the meantime would look as if the source had deleted it.
        let inventory = match options.registry.clone().filter(|_| is_running) {
            Some(registry) => Some(Arc::clone(&importer.sync).inventory(registry).await?),
            None => None,
        };
        let reading = Box::pin(source.read(wanted, node, sender));
        let taking = Box::pin(self.receive_items(importer, receiver, options));
        let (read, taken) = tokio::join!(reading, taking);
        self.progress
            .lock()
            .batcher
            .report
            .notices
            .remove(&importer.suppressed_warning_topics());
        if let Some(inventory) = inventory.filter(|_| read.is_ok() && taken.is_ok()) {
            self.progress
                .lock()
                .batcher
                .report_missing_items(&inventory, is_running);
        }
        if !self.dry_run {
            self.compare_config_contents(importer)
                .await
                .map_err(Error::Internal)?;
        }
        taken.map_err(Error::Internal)?;
        match read {
            Ok(()) | Err(SourceError::Stopped) => Ok(()),
            Err(error) => Err(source_error(&error)),
        }
    }

    /// Selects the sync base of the source. If other registries have one, the source is read once more to compare it.
    async fn open_base(
        &self,
        importer: &Importer,
        node: &ThisNode,
        source: &ImportSource,
        wanted: &ImportFilter,
        mut options: ImportOptions,
    ) -> Result<ImportOptions> {
        let (follow, Some(named)) = (&importer.sync.follow, &mut options.registry) else {
            return Ok(options);
        };
        let mut base = follow.load_last_synced_state().await?;
        let mut resembles = Vec::new();
        base.retain(|it| {
            it.registry != named.id() && wanted.includes_namespace(it.key.namespace_id().as_str())
        });
        if !base.is_empty() {
            let (sender, receiver) = mpsc::channel(source.read_ahead_items());
            let (read, md5s) = tokio::join!(
                Box::pin(source.clone().read(wanted, node, sender)),
                source_md5s(receiver)
            );
            read.map_err(|error| source_error(&error))?;
            resembles = resembling_registries(&base, |key| *md5s.get(key)?);
        }
        named.resembles = Some(resembles);
        let selected = Arc::clone(follow)
            .describe_base(named.clone(), !self.dry_run, false)
            .await?;
        options.since = Some(selected.revision);
        if let Some(notice) = selected.notice {
            self.progress.lock().batcher.report.add_skipped(SkippedItem {
                what: "sync base".to_owned(),
                why: notice,
                is_failure: false,
            });
        }
        Ok(options)
    }

    /// Compares the content of all source configs with the current local content.
    async fn compare_config_contents(&self, importer: &Arc<Importer>) -> std::result::Result<(), String> {
        let importer = Arc::clone(importer);
        let mut report = self.progress.lock().batcher.report.clone_for_comparison();
        let compared = engine::blocking::spawn_blocking(move || {
            report.compare_with_target(|name| importer.sync.content_md5_hex(name));
            report.differing.unwrap_or_default()
        });
        let mut differing = compared.await.map_err(|error| error.to_string())?;
        let mut progress = self.progress.lock();
        progress.differing = differing.len();
        differing.truncate(ITEMS_PER_OUTCOME_MAX);
        progress.batcher.report.differing = Some(differing);
        Ok(())
    }

    async fn receive_items(
        &self,
        importer: &Importer,
        mut found: Receiver<SourceEvent>,
        options: &ImportOptions,
    ) -> std::result::Result<(), String> {
        while let Some(found) = found.recv().await {
            let (batch, taken) = {
                let intake = &mut self.progress.lock().batcher;
                (intake.push_event(found), intake.received)
            };
            if taken > ITEMS_MAX {
                return Err(format!(
                    "the source has more than {ITEMS_MAX} items: use `rnacos import`"
                ));
            }
            if let Some(batch) = batch {
                self.import_batch(importer, batch, options).await?;
            }
        }
        let rest = self.progress.lock().batcher.flush_remaining(self.dry_run);
        for batch in rest {
            self.import_batch(importer, batch, options).await?;
        }
        Ok(())
    }

    async fn import_batch(
        &self,
        importer: &Importer,
        batch: Batch,
        options: &ImportOptions,
    ) -> std::result::Result<(), String> {
        let (items, shown) = batch.into_parts();
        let done = importer.import(items, options).await;
        let done = done.map_err(|error| error.to_string())?;
        self.progress.lock().batcher.record_results(shown, done.results);
        done.interruption.map_or(Ok(()), Err)
    }

    /// Records the result of the import job; `None` means that the job was cancelled.
    fn record_job_result(&self, done: Option<Result<()>>) {
        let mut progress = self.progress.lock();
        progress.ended_ms = clock::wall_ms();
        progress.state = if done.is_some() {
            JobState::Done
        } else {
            JobState::Cancelled
        };
        let error = done.and_then(Result::err);
        progress.reason = error.as_ref().and_then(Error::reason);
        let why = error.map(|error| error.to_string());
        tracing::info!(source = self.source, state = ?progress.state, why, "import finished");
        progress.batcher.report.abort_reason = why;
    }

    fn status(&self, node: u64) -> JobStatus {
        let progress = self.progress.lock();
        let intake = &progress.batcher;
        let report = if progress.state == JobState::Running {
            intake.report.counts_json(self.dry_run)
        } else {
            intake.report.to_json(self.dry_run)
        };
        JobStatus {
            node,
            state: progress.state,
            source: self.source.clone(),
            started_ms: self.started_ms,
            ended_ms: progress.ended_ms,
            taken: intake.received,
            configs: intake.report.md5s.len(),
            configs_expected: intake.expected,
            left_out: intake.report.skipped_count(),
            differing: progress.differing,
            reason: progress.reason,
            report,
        }
    }
}

/// The status that [`store_job_status`] has written; `None` if there is none, or if it cannot be read.
fn load_job_status(dir: &Path) -> Option<JobStatus> {
    let path = dir.join(STATUS_FILE);
    let read = match fs::read(&path) {
        Ok(file) => serde_json::from_slice(&file).map_err(std::io::Error::from),
        Err(error) if error.kind() == ErrorKind::NotFound => return None,
        Err(error) => Err(error),
    };
    read.inspect_err(|error| {
        tracing::error!(path = %path.display(), %error, "failed to read the report of the last import");
    })
    .ok()
}

/// Writes the job status file atomically, so that a crash leaves the previous one intact.
fn store_job_status(dir: &Path, status: &JobStatus) -> std::io::Result<()> {
    engine::atomic_file::replace(&dir.join(STATUS_FILE), fs::File::options(), |file| {
        file.write_all(&serde_json::to_vec(status)?)
    })
}
