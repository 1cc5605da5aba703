//! CPU time and peak memory of the servers and of a command.

use std::collections::BTreeMap;
use std::io;
use std::process::Child;
use std::time::{Duration, Instant};

use harness::procfs;
use tokio::time::sleep;

/// The servers are idle if they use less than `IDLE_CPU_MAX` within `IDLE_INTERVAL`.
const IDLE_INTERVAL: Duration = Duration::from_millis(100);
const IDLE_CPU_MAX: Duration = Duration::from_millis(4);
/// A flush or compaction serves all earlier writes, so it is not charged to the operation that happens to start it.
const COMPACTION_THREAD: &str = "fjall:worker";
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
const COMMAND_SAMPLE_INTERVAL: Duration = Duration::from_millis(2);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(600);

/// The cost of one operation.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cost {
    /// Of the servers and the command together.
    pub(super) cpu: Duration,
    /// The rise of the servers' peak resident memory, plus the peak of the command.
    pub(super) memory_bytes: u64,
    /// Size of the response, or of the command's output.
    pub(super) output_bytes: usize,
}

/// Merges the costs of another round into the lowest ones so far. Noise only adds to a cost.
pub(super) fn keep_lowest(lowest: &mut Vec<Cost>, round: Vec<Cost>) {
    if lowest.is_empty() {
        *lowest = round;
        return;
    }
    for (lowest, cost) in lowest.iter_mut().zip(round) {
        lowest.cpu = lowest.cpu.min(cost.cpu);
        lowest.memory_bytes = lowest.memory_bytes.min(cost.memory_bytes);
    }
}

/// The CPU time of some processes. It is summed over their threads, because `/proc` has it for a whole process only in
/// steps of 10 ms.
#[derive(Default)]
struct CpuClock {
    /// A thread that has exited keeps its last sample.
    threads: BTreeMap<u32, Duration>,
}

impl CpuClock {
    fn sample(&mut self, pids: &[u32]) -> io::Result<Duration> {
        for pid in pids {
            let mut threads = procfs::thread_usages(*pid)?;
            threads.retain(|thread| thread.name != COMPACTION_THREAD);
            self.threads
                .extend(threads.iter().map(|thread| (thread.id, thread.cpu)));
        }
        Ok(self.threads.values().sum())
    }
}

/// A running measurement of the servers.
pub(super) struct Meter {
    pids: Vec<u32>,
    clock: CpuClock,
    cpu_before: Duration,
    rss_before: u64,
}

impl Meter {
    pub(super) fn start(pids: Vec<u32>) -> io::Result<Self> {
        for pid in &pids {
            // This resets the peak resident memory to the current one; see proc_pid_clear_refs(5).
            std::fs::write(format!("/proc/{pid}/clear_refs"), "5")?;
        }
        let mut clock = CpuClock::default();
        Ok(Self {
            rss_before: procfs::usage(&pids)?.rss_bytes,
            cpu_before: clock.sample(&pids)?,
            clock,
            pids,
        })
    }

    /// The CPU time since the start.
    pub(super) fn cpu(&mut self) -> io::Result<Duration> {
        Ok(self.clock.sample(&self.pids)?.saturating_sub(self.cpu_before))
    }

    /// Waits until the servers have finished their background work. Returns the CPU time until then.
    pub(super) async fn cpu_until_idle(&mut self) -> io::Result<Duration> {
        let deadline = Instant::now() + IDLE_TIMEOUT;
        loop {
            let before = self.cpu()?;
            sleep(IDLE_INTERVAL).await;
            if self.cpu()? < before + IDLE_CPU_MAX || Instant::now() > deadline {
                return Ok(before);
            }
        }
    }

    pub(super) fn peak_rise_bytes(&self) -> io::Result<u64> {
        let peak = procfs::usage(&self.pids)?.rss_peak_bytes;
        Ok(peak.saturating_sub(self.rss_before))
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct CommandUsage {
    pub(super) cpu: Duration,
    pub(super) peak_bytes: u64,
}

/// Samples a command until it ends.
pub(super) async fn watch_command(command: &mut Child) -> anyhow::Result<CommandUsage> {
    let deadline = Instant::now() + COMMAND_TIMEOUT;
    let pids = [command.id()];
    let mut clock = CpuClock::default();
    let mut usage = CommandUsage::default();
    loop {
        // An exited process stays in `/proc` until `try_wait` has returned its status, but its memory does not.
        usage.cpu = clock.sample(&pids)?;
        if let Ok(sample) = procfs::usage(&pids) {
            usage.peak_bytes = usage.peak_bytes.max(sample.rss_peak_bytes);
        }
        if command.try_wait()?.is_some() {
            return Ok(usage);
        }
        if Instant::now() > deadline {
            command.kill()?;
            anyhow::bail!("the command did not end within {COMMAND_TIMEOUT:?}");
        }
        sleep(COMMAND_SAMPLE_INTERVAL).await;
    }
}
