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

use crate::verdict::Durations;

/// The block that is written before each sync.
const BLOCK: [u8; 4096] = [7; 4096];

/// Pause between two syncs.
const PROBE_INTERVAL: Duration = Duration::from_millis(25);

/// Writes and syncs a small file repeatedly, until this is dropped.
#[derive(Debug)]
pub struct DiskProbe {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct Shared {
    stop: AtomicBool,
    samples: Mutex<Samples>,
}

#[derive(Debug, Default)]
struct Samples {
    finished: Vec<(Instant, Duration)>,
    /// When the sync in progress began.
    begun: Option<Instant>,
}

impl Shared {
    fn samples(&self) -> std::sync::MutexGuard<'_, Samples> {
        self.samples.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl DiskProbe {
    /// Starts probing the disk that contains this directory.
    pub fn start(directory: &Path) -> std::io::Result<Self> {
        let file = File::create(directory.join("disk-probe"))?;
        file.write_all_at(&BLOCK, 0)?;
        file.sync_all()?;
        let shared = Arc::new(Shared::default());
        let of_thread = Arc::clone(&shared);
        let thread = std::thread::spawn(move || probe(&file, &of_thread));
        Ok(Self {
            shared,
            thread: Some(thread),
        })
    }

    /// Duration of the longest sync that overlapped this period, including one in progress; zero if there was none.
    #[must_use]
    pub fn slowest_sync(&self, from: Instant, to: Instant) -> Duration {
        let samples = self.shared.samples();
        let finished = samples
            .finished
            .iter()
            .filter(|(started, taken)| *started <= to && *started + *taken >= from);
        let under_way = samples.begun.map(|started| started.elapsed());
        finished
            .map(|(_, taken)| *taken)
            .chain(under_way)
            .max()
            .unwrap_or_default()
    }

    /// Returns the durations of all completed syncs.
    #[must_use]
    pub fn durations(&self) -> Durations {
        let mut durations = Durations::default();
        self.shared
            .samples()
            .finished
            .iter()
            .for_each(|(_, taken)| durations.add(*taken));
        durations
    }
}

fn probe(file: &File, shared: &Shared) {
    while !shared.stop.load(Ordering::Relaxed) {
        let started = Instant::now();
        shared.samples().begun = Some(started);
        let done = file.write_all_at(&BLOCK, 0).and_then(|()| file.sync_data());
        let mut samples = shared.samples();
        samples.begun = None;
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
            // The thread cannot panic.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use loadtest::process::ScratchDir;

    #[test]
    fn slowest_sync_in_interval_is_reported() {
        let scratch = ScratchDir::new(None, "jepsen-probe").expect("scratch");
        let from = Instant::now();
        let probe = DiskProbe::start(scratch.path()).expect("starts");
        while probe.durations().count() < 3 {
            std::thread::yield_now();
        }
        let all = probe.durations().max();
        assert!(probe.slowest_sync(from, Instant::now()) >= all);
        assert!(all > Duration::ZERO);
    }
}
