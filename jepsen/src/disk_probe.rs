//! Measures the latency of the disk while the servers run.
//!
//! Votes and writes wait for an fsync. On a machine with a shared disk, an fsync can take a second for reasons
//! unrelated to the server. Server latencies can therefore only be evaluated together with disk latencies.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::verdict::DurationSamples;

/// The block that is written before each fsync.
const PROBE_BLOCK: [u8; 4096] = [7; 4096];

/// Pause between two fsyncs.
const PROBE_INTERVAL: Duration = Duration::from_millis(25);

/// Writes and fsyncs a small file repeatedly, until this is dropped.
#[derive(Debug)]
pub struct DiskProbe {
    shared: Arc<ProbeState>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct ProbeState {
    stop: AtomicBool,
    samples: Mutex<FsyncSamples>,
}

#[derive(Debug, Default)]
struct FsyncSamples {
    finished: Vec<(Instant, Duration)>,
    /// When the fsync in progress began.
    in_flight_since: Option<Instant>,
}

impl ProbeState {
    fn samples(&self) -> std::sync::MutexGuard<'_, FsyncSamples> {
        self.samples.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl DiskProbe {
    /// Starts probing the disk that contains this directory.
    pub fn start(directory: &Path) -> std::io::Result<Self> {
        let file = File::create(directory.join("disk-probe"))?;
        file.write_all_at(&PROBE_BLOCK, 0)?;
        file.sync_all()?;
        let shared = Arc::new(ProbeState::default());
        let of_thread = Arc::clone(&shared);
        let thread = std::thread::spawn(move || run_fsync_loop(&file, &of_thread));
        Ok(Self {
            shared,
            thread: Some(thread),
        })
    }

    /// Duration of the longest fsync that overlapped this period, including one in progress; zero if there was none.
    #[must_use]
    pub fn slowest_sync(&self, from: Instant, to: Instant) -> Duration {
        let samples = self.shared.samples();
        let finished = samples
            .finished
            .iter()
            .filter(|(started, taken)| *started <= to && *started + *taken >= from);
        let in_flight = samples.in_flight_since.map(|started| started.elapsed());
        finished
            .map(|(_, taken)| *taken)
            .chain(in_flight)
            .max()
            .unwrap_or_default()
    }

    /// Returns the durations of all completed fsyncs.
    #[must_use]
    pub fn fsync_durations(&self) -> DurationSamples {
        let mut durations = DurationSamples::default();
        self.shared
            .samples()
            .finished
            .iter()
            .for_each(|(_, taken)| durations.add(*taken));
        durations
    }
}

fn run_fsync_loop(file: &File, shared: &ProbeState) {
    while !shared.stop.load(Ordering::Relaxed) {
        let started = Instant::now();
        shared.samples().in_flight_since = Some(started);
        let done = file.write_all_at(&PROBE_BLOCK, 0).and_then(|()| file.sync_data());
        let mut samples = shared.samples();
        samples.in_flight_since = None;
        samples.finished.push((started, started.elapsed()));
        drop(samples);
        if done.is_err() {
            // Stop probing; the servers themselves report disk errors.
            return;
        }
        std::thread::sleep(PROBE_INTERVAL);
    }
}

impl Drop for DiskProbe {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // The probe thread cannot panic, so the result is ignored.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::child_process::ScratchDir;

    #[test]
    fn slowest_sync_in_interval_is_reported() {
        let scratch = ScratchDir::new(None, "jepsen-probe").expect("scratch");
        let from = Instant::now();
        let probe = DiskProbe::start(scratch.path()).expect("starts");
        while probe.fsync_durations().count() < 3 {
            std::thread::yield_now();
        }
        let all = probe.fsync_durations().max();
        assert!(probe.slowest_sync(from, Instant::now()) >= all);
        assert!(all > Duration::ZERO);
    }
}
