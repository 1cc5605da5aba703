//! Scrubs the tables of a running node, so that corruption is detected while peers and backups still have a good copy.
//!
//! Most of the config history is never read, and the next compaction may be months away. So a thread verifies the
//! checksum of every table and manifest of both databases: after startup, and then once a day. It uses 3% of the disk
//! time. After a failed read, it verifies immediately and at full speed.
//!
//! Results are not persisted. After a restart, the same corruption is detected again.

use std::ops::ControlFlow;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, SystemTime};

use crate::database::{CorruptionMessage, DatabaseScan};
use crate::error::StorageError;
use crate::journal::DatabaseKind;
use crate::layout::Paths;

/// Interval between the starts of two verification passes.
const VERIFY_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// Retry interval after a verification pass that failed or found corruption. An operator may have restored a
/// good file.
const VERIFY_RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Interval at which the verifier checks whether a pass is due. The first pass starts this long after
/// startup.
const CLOCK_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// After each chunk, the verifier pauses for this multiple of the time that the chunk took.
const VERIFY_PAUSE_FACTOR: u32 = 32;

/// Delay after which detected corruption is checked again. A compaction may have replaced the file while it was being
/// read.
const RECHECK_DELAY: Duration = Duration::from_millis(100);

/// Result of the latest verification pass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerificationReport {
    /// One message for each corrupt file of the log.
    pub log: Vec<String>,
    /// One message for each corrupt file of the state.
    pub state: Vec<String>,
    /// When the last complete pass ended.
    pub verified_at: Option<SystemTime>,
}

impl VerificationReport {
    /// The corruption messages of both databases.
    pub fn corruption_messages(&self) -> Vec<String> {
        [self.log.clone(), self.state.clone()].concat()
    }
}

/// Verifies the files of a data directory. Clones share the same state.
#[derive(Clone, Debug)]
pub struct Verifier(Arc<VerifierInner>);

#[derive(Debug)]
struct VerifierInner {
    paths: Paths,
    progress: Mutex<VerifierState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct VerifierState {
    report: VerificationReport,
    /// Set after a failed read, until a checksum verification pass has ended.
    is_urgent: bool,
    is_closing: bool,
}

impl Verifier {
    pub(crate) fn new(paths: Paths) -> Verifier {
        Verifier(Arc::new(VerifierInner {
            paths,
            progress: Mutex::default(),
            changed: Condvar::new(),
        }))
    }

    /// Result of the latest verification pass.
    pub fn latest_report(&self) -> VerificationReport {
        self.lock_state().report.clone()
    }

    /// Returns whether the state is known to have a corrupt file.
    pub fn has_corrupt_state_file(&self) -> bool {
        !self.lock_state().report.state.is_empty()
    }

    /// Determines whether corruption explains a failed read. Verifies all files at full speed, unless corruption is
    /// already known. Performs blocking I/O.
    pub fn verify_now(&self) -> VerificationReport {
        if !self.has_corrupt_state_file() {
            self.run_pass(&mut |_| ControlFlow::Continue(()));
        }
        self.latest_report()
    }

    /// Requests an immediate checksum verification after a failed read, unless corruption is already known.
    pub(crate) fn request_urgent_pass(&self) {
        let mut progress = self.lock_state();
        progress.is_urgent |= progress.report.state.is_empty();
        self.0.changed.notify_all();
    }

    /// Starts the verification thread. It stops when the returned handle is dropped.
    pub(crate) fn start(&self) -> Result<VerifierThread, StorageError> {
        let verifier = self.clone();
        let builder = std::thread::Builder::new().name("verifier".into());
        let thread = builder.spawn(move || verifier.run()).map_err(|source| {
            StorageError::file(
                "cannot start the checksum verification thread for the data directory",
                &self.0.paths.root,
                source,
            )
        })?;
        Ok(VerifierThread {
            verifier: self.clone(),
            thread: Some(thread),
        })
    }

    fn run(&self) {
        // Use the wall clock, because it keeps running while a machine is suspended. If the clock is set back, a
        // verification pass starts immediately.
        let (mut started, mut interval) = (SystemTime::UNIX_EPOCH, Duration::ZERO);
        while self
            .wait(CLOCK_POLL_INTERVAL, |progress| progress.is_closing)
            .is_continue()
        {
            let is_early = started.elapsed().is_ok_and(|elapsed| elapsed < interval);
            if is_early && !self.lock_state().is_urgent {
                continue;
            }
            started = SystemTime::now();
            let is_hurried = |progress: &VerifierState| progress.is_closing || progress.is_urgent;
            let is_clean = self.run_pass(&mut |took| self.wait(took * VERIFY_PAUSE_FACTOR, is_hurried));
            self.lock_state().is_urgent = false;
            interval = if is_clean {
                VERIFY_INTERVAL
            } else {
                VERIFY_RETRY_INTERVAL
            };
        }
    }

    /// Waits for `time` or until `ends` returns true. Returns `Break` if the thread must stop.
    fn wait(&self, time: Duration, ends: impl Fn(&VerifierState) -> bool) -> ControlFlow<()> {
        let waited = self
            .0
            .changed
            .wait_timeout_while(self.lock_state(), time, |progress| !ends(progress));
        match waited.unwrap_or_else(PoisonError::into_inner).0.is_closing {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    }

    /// Verifies both databases. Returns whether all files were read and are intact.
    fn run_pass(&self, pause: &mut dyn FnMut(Duration) -> ControlFlow<()>) -> bool {
        let found = [DatabaseKind::State, DatabaseKind::Wal].map(|database| {
            let found = self.find_corruption(database, pause).inspect_err(|error| {
                tracing::warn!(%error, "failed to verify the checksums of the table files; retrying in a minute");
            });
            found.ok().map(|found| self.record_corruption(database, found))
        });
        if found.iter().all(Option::is_some) {
            self.lock_state().report.verified_at = Some(SystemTime::now());
        }
        found == [Some(0); 2]
    }

    fn find_corruption(
        &self,
        database: DatabaseKind,
        pause: &mut dyn FnMut(Duration) -> ControlFlow<()>,
    ) -> Result<Vec<CorruptionMessage>, StorageError> {
        let survey = || DatabaseScan::scan_directory(&self.0.paths.database_dir(database), database);
        let first = survey()?;
        let (mut suspected, mut unreadable) = (Vec::new(), None);
        for table in &first.tables {
            if pause(Duration::ZERO).is_break() {
                return Ok(Vec::new());
            }
            // A table that cannot be read must not hide corruption in the others.
            match table.verify_throttled(pause) {
                Ok(damage) => suspected.extend(damage.map(|_| table)),
                Err(error) => unreadable = Some(error),
            }
        }
        if first.damage.is_empty() && suspected.is_empty() {
            return unreadable.map_or(Ok(Vec::new()), Err);
        }
        std::thread::sleep(RECHECK_DELAY);
        let mut found = Vec::new();
        for table in suspected {
            found.extend(table.verify()?.map(|damage| (table, damage)));
        }
        // A table that is still in the manifest after its verification was not replaced while it was read.
        let second = survey()?;
        let listed = found
            .into_iter()
            .filter(|(table, _)| second.tables.contains(table));
        let lasting = first
            .damage
            .iter()
            .filter(|damage| second.damage.contains(damage));
        Ok(lasting.cloned().chain(listed.map(|(_, damage)| damage)).collect())
    }

    /// Logs newly found corruption. Returns the number of corrupt files.
    fn record_corruption(&self, database: DatabaseKind, found: Vec<CorruptionMessage>) -> usize {
        let verdict = &mut self.lock_state().report;
        let known = match database {
            DatabaseKind::Wal => &mut verdict.log,
            DatabaseKind::State => &mut verdict.state,
        };
        for damage in found.iter().filter(|damage| !known.contains(damage)) {
            tracing::error!(
                "detected a corrupt data file: {damage}; run `rnacos cluster status` for recovery steps"
            );
        }
        *known = found;
        known.len()
    }

    fn lock_state(&self) -> MutexGuard<'_, VerifierState> {
        self.0.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The thread of a [`Verifier`].
pub(crate) struct VerifierThread {
    verifier: Verifier,
    thread: Option<JoinHandle<()>>,
}

impl Drop for VerifierThread {
    fn drop(&mut self) {
        self.verifier.lock_state().is_closing = true;
        self.verifier.0.changed.notify_all();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the table verification thread panicked: please report this bug");
        }
    }
}
