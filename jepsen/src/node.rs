//! A server process: started with environment variables, killed and paused with signals.

use std::process::ExitStatus;
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::Child;
pub use harness::node::NodeSpec;
use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome, RaftStatus};

/// Time limit for a paused process to finish its fsyncs.
const PAUSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Polling interval when waiting for a condition.
pub const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A node: its spec and, while it runs, its process.
#[derive(Debug)]
pub struct Node {
    /// Parameters of the node.
    pub spec: NodeSpec,
    child: Option<Child>,
    paused: bool,
    starts: u32,
}

impl Node {
    /// Creates a node without starting it.
    #[must_use]
    pub fn new(spec: NodeSpec) -> Self {
        Self {
            spec,
            child: None,
            paused: false,
            starts: 0,
        }
    }

    /// Starts the process. Does not wait until the node is ready.
    pub fn start(&mut self) -> anyhow::Result<()> {
        anyhow::ensure!(!self.is_running(), "node {} is already running", self.spec.id);
        let child = self
            .spec
            .program()
            .start()
            .with_context(|| format!("failed to start node {}", self.spec.id))?;
        self.child = Some(child);
        self.paused = false;
        self.starts += 1;
        Ok(())
    }

    /// True if the process exists, paused or not.
    pub fn is_running(&mut self) -> bool {
        self.child
            .as_mut()
            .is_some_and(|child| matches!(child.exit_status(), Ok(None)))
    }

    /// True if the process exists and is not paused.
    pub fn is_serving(&mut self) -> bool {
        !self.paused && self.is_running()
    }

    /// Process ID; `None` if the node is not started.
    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::pid)
    }

    /// Sends SIGKILL and returns immediately. The process may exist until the disk has finished a pending fsync, but
    /// none of its threads runs any more.
    pub fn send_sigkill(&mut self) -> anyhow::Result<()> {
        if let Some(child) = &mut self.child {
            child.signal(Signal::KILL)?;
        }
        self.paused = false;
        Ok(())
    }

    /// Sends SIGKILL and waits until the process has exited. Does nothing if the node is not running.
    pub fn kill(&mut self) -> anyhow::Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
        }
        self.paused = false;
        Ok(())
    }

    /// Sends SIGTERM without waiting for the process to exit. Does nothing if the node is not running.
    pub fn send_sigterm(&mut self) -> anyhow::Result<()> {
        self.resume()?;
        if let Some(child) = &mut self.child {
            child.signal(Signal::TERM)?;
        }
        Ok(())
    }

    /// Waits for the process to exit after SIGTERM, and kills it after `timeout`. Returns the exit status if it exited
    /// on its own.
    pub async fn wait_for_exit(&mut self, timeout: Duration) -> anyhow::Result<Option<ExitStatus>> {
        let Some(child) = &mut self.child else {
            return Ok(None);
        };
        let status = child.wait_for_exit(timeout).await?;
        self.kill()?;
        Ok(status)
    }

    /// Sends SIGTERM and waits for the process to exit; see [`Self::wait_for_exit`].
    pub async fn terminate(&mut self, timeout: Duration) -> anyhow::Result<Option<ExitStatus>> {
        self.send_sigterm()?;
        self.wait_for_exit(timeout).await
    }

    /// Pauses the process with SIGSTOP.
    pub fn pause(&mut self) -> anyhow::Result<()> {
        if let Some(child) = &mut self.child {
            child.signal(Signal::STOP)?;
            self.paused = true;
        }
        Ok(())
    }

    /// Pauses the process, and calls `work` once none of its threads is in a system call.
    pub async fn while_paused(&mut self, work: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<()> {
        let was_paused = self.paused;
        self.pause()?;
        let deadline = Instant::now() + PAUSE_TIMEOUT;
        while self.pid().is_some_and(has_running_thread) {
            anyhow::ensure!(
                Instant::now() < deadline,
                "timed out waiting for all server threads to pause"
            );
            sleep(Duration::from_millis(1)).await;
        }
        work()?;
        if was_paused { Ok(()) } else { self.resume() }
    }

    /// Resumes the process with SIGCONT.
    pub fn resume(&mut self) -> anyhow::Result<()> {
        if let Some(child) = &mut self.child
            && self.paused
        {
            child.signal(Signal::CONT)?;
        }
        self.paused = false;
        Ok(())
    }

    /// Creates a client of this node.
    #[must_use]
    pub fn client(&self, timeout: Duration) -> Client {
        Client::new(self.spec.address(), timeout)
    }

    /// Output of the process since its last start.
    #[must_use]
    pub fn output(&self) -> String {
        self.child.as_ref().map(Child::output).unwrap_or_default()
    }

    /// Returns the exit status if the process has exited on its own.
    pub fn exit_status(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        self.child
            .as_mut()
            .map_or(Ok(None), |child| Ok(child.exit_status()?))
    }

    /// Returns the Raft status, or `None` if the node does not respond within a second.
    pub async fn raft_status(&self) -> Option<RaftStatus> {
        self.client(Duration::from_secs(1)).raft_status().await.ok()
    }

    /// Waits until the node acknowledges a publish. Returns an error with the node's output if it exits, or after
    /// `timeout`.
    pub async fn wait_until_writable(&mut self, timeout: Duration) -> anyhow::Result<Duration> {
        let (started, id, address) = (Instant::now(), self.spec.id, self.spec.address());
        let content = format!("node {id} start {}", self.starts);
        let probe = || async {
            let mut client = Client::new(address, Duration::from_secs(3));
            match client.publish("probe", &content).await {
                Outcome::Done(()) => Ok(Ok(())),
                Outcome::Refused(reason) | Outcome::Unknown(reason) => Ok(Err(reason)),
            }
        };
        let child = self
            .child
            .as_mut()
            .with_context(|| format!("node {id} is not started"))?;
        let ready = child.wait_until_ready(timeout, probe).await;
        ready.map_err(|error| anyhow::anyhow!("node {id} accepted no write: {error}"))?;
        Ok(started.elapsed())
    }
}

/// Returns true if any thread of the process is neither stopped nor exited.
fn has_running_thread(pid: u32) -> bool {
    let tasks = std::fs::read_dir(format!("/proc/{pid}/task"))
        .into_iter()
        .flatten()
        .flatten();
    let mut stats = tasks.filter_map(|task| std::fs::read_to_string(task.path().join("stat")).ok());
    stats.any(|stat| {
        stat.rsplit_once(") ")
            .is_some_and(|(_, rest)| !rest.starts_with(['T', 't', 'Z', 'X']))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extra_variables_override_defaults() {
        let scratch = harness::child_process::ScratchDir::new(None, "jepsen-node").expect("scratch");
        let mut spec =
            NodeSpec::standalone("/bin/true".into(), 1, 20000, scratch.path().join("n1")).expect("spec");
        let value = |spec: &NodeSpec, name: &str| {
            spec.environment()
                .into_iter()
                .filter(|(found, _)| found == name)
                .map(|(_, value)| value)
                .collect::<Vec<_>>()
        };
        assert_eq!(value(&spec, "RNACOS_RAFT_AUTO_INIT"), ["true"]);
        spec.set("RNACOS_RAFT_AUTO_INIT", "false");
        assert_eq!(value(&spec, "RNACOS_RAFT_AUTO_INIT"), ["false"]);
        spec.join = Some("127.0.0.1:1".into());
        assert_eq!(value(&spec, "RNACOS_RAFT_JOIN_ADDR"), ["127.0.0.1:1"]);
    }
}
