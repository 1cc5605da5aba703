//! Runs a fault case and records the node's behaviour. This module decides only how long to observe the node;
//! [`super::checker`] evaluates the result.

use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use harness::child_process::Program;
use tokio::time::{Instant, sleep};

use super::case::{self, Fault, FaultCase};
use super::checker::{
    self, InspectCommandResult, ObservedBehavior, ProcessOutcome, ServedData, StartAttempt,
};
use super::sample::{ExpectedResponse, SampleDataDirs};
use crate::api::{Client, Outcome, Reply};
use crate::data_dir_image::{self, DataDirImage, FileContent, ignore_not_found, is_sst_file};
use crate::node::{Node, POLL_INTERVAL};
use crate::strace;

/// Maximum number of starts per case. A node may exit to repair itself, because its supervisor restarts it.
const STARTS_PER_CASE_MAX: usize = 3;

/// Runs fault cases sequentially on one sample data directory.
#[derive(Debug)]
pub struct CaseRunner {
    sample: SampleDataDirs,
    timeout: Duration,
    node: Node,
    others: Vec<Node>,
    /// Expected responses for the initial configs, and for those published during the test case.
    configs: Vec<ExpectedResponse>,
    /// SST and WAL files that the node deletes at startup even if the directory is intact.
    obsolete: Vec<PathBuf>,
}

impl CaseRunner {
    /// Creates a runner, after checking that the node serves all data from the intact directory.
    pub async fn new(sample: SampleDataDirs, timeout: Duration) -> anyhow::Result<Self> {
        let mut bench = Self {
            node: Node::new(sample.spec.clone()),
            others: sample
                .others
                .iter()
                .map(|(spec, _)| Node::new(spec.clone()))
                .collect(),
            configs: Vec::new(),
            obsolete: Vec::new(),
            sample,
            timeout,
        };
        bench.set_up_case(&bench.sample.image().clone())?;
        let start = bench
            .start_and_observe(Vec::new(), |start| start.served == ServedData::Everything)
            .await?;
        anyhow::ensure!(start.served == ServedData::Everything, "without a fault: {start}");
        bench.node.terminate(timeout).await?;
        bench.kill_all_nodes()?;
        bench.obsolete = bench
            .sample
            .image()
            .lost_files(&DataDirImage::read(bench.data_dir())?);
        Ok(bench)
    }

    /// The sample data directory on which the cases run.
    #[must_use]
    pub fn sample_dirs(&self) -> &SampleDataDirs {
        &self.sample
    }

    /// Traces the node's startup until its first write, and returns the faults that can be injected into the traced
    /// system calls.
    pub async fn startup_syscall_faults(&mut self) -> anyhow::Result<Vec<Fault>> {
        self.set_up_case(&self.sample.image().clone())?;
        self.node.spec.wrapper =
            strace::detached_strace_command(&["-e", "trace=%file,%desc"], &self.strace_log_path());
        self.node.start()?;
        self.node.wait_until_writable(self.timeout * 4).await?;
        self.kill_all_nodes()?;
        let calls = strace::parse(&fs::read_to_string(self.strace_log_path())?);
        let faults = case::syscall_faults(&calls, self.data_dir());
        anyhow::ensure!(
            !faults.is_empty(),
            "{} shows no system call on the data directory",
            self.strace_log_path().display()
        );
        Ok(faults)
    }

    /// Restores the sample data directory, injects the fault, and observes the node.
    pub async fn run_case(&mut self, case: &FaultCase, seed: u64) -> anyhow::Result<ObservedBehavior> {
        let mut image = self.sample.image().clone();
        let mut seen = match &case.fault {
            Fault::Damage(damage, path) => {
                damage.apply(&mut image, path, seed);
                self.run_corruption(&image, path).await?
            }
            passing => {
                self.set_up_case(&image)?;
                self.run_transient_fault(passing).await?
            }
        };
        for other in &mut self.others {
            if !other.is_running() {
                seen.exited_peers.push(other.output());
            }
        }
        self.kill_all_nodes()?;
        seen.quarantined = data_dir_image::quarantined_names(self.data_dir())?;
        if matches!(case.fault, Fault::Damage(..)) && case.sample_kind.is_single_node() {
            seen.lost = self.lost_files(&image)?;
        }
        Ok(seen)
    }

    /// Moves the data directory and the log of the last case to `directory`.
    pub fn preserve_artifacts(&self, directory: &Path) -> std::io::Result<()> {
        fs::rename(&self.node.spec.directory, directory)?;
        fs::create_dir(&self.node.spec.directory)
    }

    /// Starts the node once with the fault, and once without.
    async fn run_transient_fault(&mut self, fault: &Fault) -> anyhow::Result<ObservedBehavior> {
        let serves =
            |start: &StartAttempt| matches!(start.served, ServedData::Configs(_) | ServedData::Everything);
        let mut forbidden = None;
        let wrapper = match fault {
            Fault::Unreadable(path) => {
                let file = File::open(self.data_dir().join(path))?;
                let permissions = file.metadata()?.permissions();
                file.set_permissions(Permissions::from_mode(0o000))?;
                forbidden = Some((file, permissions));
                unprivileged_wrapper().unwrap_or_default()
            }
            Fault::Stray(path) => {
                fs::write(self.data_dir().join(path), "stray file created by the test\n")?;
                Vec::new()
            }
            Fault::Failing(place, (error, _)) => {
                let path = place.path.as_ref().map(|path| self.data_dir().join(path));
                strace::fault_injection_wrapper(
                    &place.call,
                    path.as_deref(),
                    place.number,
                    error,
                    &self.strace_log_path(),
                )
            }
            Fault::Damage(..) => anyhow::bail!("corruption is not a transient fault"),
        };
        let first = self.start_and_observe(wrapper, serves).await?;
        let first = self.stop(first).await?;
        if let Some((file, permissions)) = forbidden {
            file.set_permissions(permissions)?;
        }
        let mut lost = Vec::new();
        if let Fault::Stray(path) = fault
            && ignore_not_found(fs::remove_file(self.data_dir().join(path)))?.is_none()
        {
            lost.push(path.clone());
        }
        let fault_happened = !matches!(fault, Fault::Failing(..))
            || strace::was_error_injected(&fs::read_to_string(self.strace_log_path())?);
        let second = self
            .start_and_observe(Vec::new(), |start| start.served == ServedData::Everything)
            .await?;
        Ok(ObservedBehavior {
            starts: vec![first, second],
            lost,
            fault_happened,
            ..ObservedBehavior::default()
        })
    }

    /// Restarts the node until it keeps running. A single node is then restarted once more, since it must continue to
    /// serve.
    async fn run_corruption(
        &mut self,
        image: &DataDirImage,
        path: &Path,
    ) -> anyhow::Result<ObservedBehavior> {
        let is_lone = self.others.is_empty();
        let table = image
            .files
            .get(path)
            .filter(|_| is_sst_file(path) && !self.obsolete.iter().any(|old| old == path));
        let mut seen = ObservedBehavior {
            fault_happened: true,
            ..ObservedBehavior::default()
        };
        if is_lone {
            seen.inspection = Some(self.run_recover_inspect(image, path).await?);
        }
        self.set_up_case(image)?;
        let file = self.data_dir().join(path);
        let is_in_use =
            || table.is_some_and(|table| fs::read(&file).is_ok_and(|bytes| matches_content(bytes, table)));
        while seen.starts.len() < STARTS_PER_CASE_MAX
            && seen
                .starts
                .last()
                .is_none_or(|start| start.end != ProcessOutcome::Running)
        {
            let is_named = seen
                .starts
                .iter()
                .any(|start| checker::reports_corruption(&start.output));
            let is_settled = |start: &StartAttempt| {
                let is_told = is_lone && (is_named || checker::reports_corruption(&start.output));
                match start.served {
                    ServedData::Everything => is_told || !is_in_use(),
                    ServedData::Configs(_) => is_told,
                    ServedData::Nothing(_) | ServedData::Wrong(_) => false,
                }
            };
            seen.starts
                .push(self.start_and_observe(Vec::new(), is_settled).await?);
        }
        seen.damaged_table_stays = is_in_use();
        let serves =
            |start: &StartAttempt| matches!(start.served, ServedData::Configs(_) | ServedData::Everything);
        if let Some(last) = seen
            .starts
            .pop_if(|last| is_lone && last.end == ProcessOutcome::Running && serves(last))
        {
            let served = last.served.clone();
            seen.starts.push(self.stop(last).await?);
            let as_before = |start: &StartAttempt| {
                serves(start) && (served != ServedData::Everything || start.served == served)
            };
            for _ in 1..STARTS_PER_CASE_MAX {
                seen.starts
                    .push(self.start_and_observe(Vec::new(), as_before).await?);
                if self.node.is_running() {
                    break;
                }
            }
        }
        Ok(seen)
    }

    /// Runs `rnacos recover inspect` on the corrupt directory.
    async fn run_recover_inspect(
        &self,
        image: &DataDirImage,
        path: &Path,
    ) -> anyhow::Result<InspectCommandResult> {
        image.write(self.data_dir())?;
        let spec = &self.node.spec;
        let arguments = ["recover", "inspect"];
        let mut program = Program::new(&spec.server, &arguments, &spec.directory, "inspect.log");
        program.environment = spec.environment();
        ignore_not_found(fs::remove_file(&program.output))?;
        let mut child = program.start()?;
        let has_exited = child.wait_for_exit(self.timeout).await?.is_some();
        child.kill()?;
        Ok(InspectCommandResult {
            has_exited,
            output: child.output(),
            must_find: is_sst_file(path) && !self.obsolete.iter().any(|old| old == path),
            lost: self.lost_files(image)?,
        })
    }

    /// Starts the node and polls it until it exits, returns a wrong response, `is_enough` returns true, or the timeout
    /// expires.
    async fn start_and_observe(
        &mut self,
        wrapper: Vec<OsString>,
        is_enough: impl Fn(&StartAttempt) -> bool,
    ) -> anyhow::Result<StartAttempt> {
        self.node.spec.wrapper = wrapper;
        self.node.start()?;
        let deadline = Instant::now() + self.timeout;
        let mut client = self.node.client(self.timeout);
        let mut pause = POLL_INTERVAL;
        loop {
            let served = self.probe_served_data(&mut client).await;
            let start = StartAttempt {
                end: self
                    .node
                    .exit_status()?
                    .map_or(ProcessOutcome::Running, |status| {
                        ProcessOutcome::Exited(status.code())
                    }),
                output: self.node.output(),
                served,
            };
            let is_over =
                start.end != ProcessOutcome::Running || matches!(start.served, ServedData::Wrong(_));
            if is_over || is_enough(&start) || Instant::now() > deadline {
                return Ok(start);
            }
            if !matches!(start.served, ServedData::Nothing(_)) {
                pause = (pause * 2).min(Duration::from_secs(1));
            }
            sleep(pause).await;
        }
    }

    /// Sends every recorded read request once, and publishes a config, to see what the node serves.
    async fn probe_served_data(&mut self, client: &mut Client) -> ServedData {
        // A cluster member may serve stale data until it reports that it is healthy.
        if !self.others.is_empty() {
            match client.call("GET", "/health").await {
                Outcome::Done(Reply { status: 200, .. }) => {}
                other => return ServedData::Nothing(format!("/health: {other:?}")),
            }
        }
        for question in &self.configs {
            if let Some(served) = checker::compare_response(
                question,
                client.call("GET", &question.target).await,
                ServedData::Nothing,
            ) {
                return served;
            }
        }
        let mut served = ServedData::Everything;
        for question in &self.sample.records {
            match checker::compare_response(
                question,
                client.call("GET", &question.target).await,
                ServedData::Configs,
            ) {
                Some(wrong @ ServedData::Wrong(_)) => return wrong,
                Some(failed) => served = failed,
                None => {}
            }
        }
        let key = format!("written.{}", self.configs.len());
        match client.publish(&key, &key).await {
            Outcome::Done(()) => self.configs.push(ExpectedResponse::for_config(&key, &key)),
            failed => served = ServedData::Configs(format!("publish failed: {failed:?}")),
        }
        served
    }

    /// Stops the node with SIGTERM if it still runs.
    async fn stop(&mut self, mut start: StartAttempt) -> anyhow::Result<StartAttempt> {
        self.node.send_sigterm()?;
        let deadline = Instant::now() + self.timeout;
        while self.node.is_running() && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        if self.node.is_running() {
            start.end = ProcessOutcome::IgnoredSigterm;
        }
        start.output = self.node.output();
        self.node.kill()?;
        Ok(start)
    }

    /// Restores the data directories of all nodes, and starts the other nodes. If only one directory were restored, the
    /// cluster would detect it as an outdated copy.
    fn set_up_case(&mut self, image: &DataDirImage) -> anyhow::Result<()> {
        self.configs.clone_from(&self.sample.configs);
        for (other, (spec, image)) in self.others.iter_mut().zip(&self.sample.others) {
            ignore_not_found(fs::remove_file(spec.directory.join("output.log")))?;
            image.write(&spec.data)?;
            other.start()?;
        }
        ignore_not_found(fs::remove_file(self.node.spec.directory.join("output.log")))?;
        ignore_not_found(fs::remove_file(self.strace_log_path()))?;
        Ok(image.write(self.data_dir())?)
    }

    fn kill_all_nodes(&mut self) -> anyhow::Result<()> {
        self.node.kill()?;
        self.others.iter_mut().try_for_each(Node::kill)
    }

    fn lost_files(&self, image: &DataDirImage) -> anyhow::Result<Vec<PathBuf>> {
        let mut lost = image.lost_files(&DataDirImage::read(self.data_dir())?);
        lost.retain(|path| !self.obsolete.contains(path));
        Ok(lost)
    }

    fn data_dir(&self) -> &Path {
        &self.node.spec.data
    }

    fn strace_log_path(&self) -> PathBuf {
        self.node.spec.directory.join("strace.log")
    }
}

fn matches_content(bytes: Vec<u8>, content: &FileContent) -> bool {
    bytes.len() as u64 == content.length && bytes.starts_with(&content.used)
}

/// Returns a wrapper command that makes file permissions apply to the server, or `None` if none is available.
#[must_use]
pub fn unprivileged_wrapper() -> Option<Vec<OsString>> {
    const DROPPED_CAPABILITIES: &str = "-dac_override,-dac_read_search";
    if !rustix::process::geteuid().is_root() {
        return Some(Vec::new());
    }
    let words = [
        "setpriv",
        "--bounding-set",
        DROPPED_CAPABILITIES,
        "--inh-caps",
        DROPPED_CAPABILITIES,
        "--",
    ];
    let status = Command::new(words[0]).args(&words[1..]).arg("true").status();
    status
        .is_ok_and(|status| status.success())
        .then(|| words.map(Into::into).into())
}
