//! Background CPU load that raises the load average above a threshold.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::{Child, Program};
use harness::procfs;
use tokio::time::{Instant, sleep};

/// Maximum time for the load average to reach the threshold. The average follows the real load with a time constant of
/// one minute, so a load of twice the threshold needs about 45 s.
const RAMP_UP_TIMEOUT: Duration = Duration::from_secs(240);

/// Background CPU load, which stops on drop.
#[derive(Debug)]
pub struct BackgroundLoad {
    spinners: Vec<JoinHandle<()>>,
    stop: Arc<AtomicBool>,
    /// The shell command that generates load in a loop. It is killed with its process group.
    _command: Option<Child>,
}

impl BackgroundLoad {
    /// Starts a load: `none`, `spin:N` (N busy threads), or a shell command that is restarted whenever it exits, such
    /// as `cargo build --release` after deleting the target directory.
    pub fn start(what: &str, directory: &Path) -> anyhow::Result<Self> {
        let stop = Arc::new(AtomicBool::new(false));
        let mut load = Self {
            spinners: Vec::new(),
            stop,
            _command: None,
        };
        if let Some(count) = what.strip_prefix("spin:") {
            let count: usize = count
                .parse()
                .with_context(|| format!("load {what}: spin:N needs a number"))?;
            load.spinners = (0..count)
                .map(|_| spawn_busy_thread(Arc::clone(&load.stop)))
                .collect();
        } else if what != "none" {
            let program = Program {
                path: "/bin/sh".into(),
                arguments: vec!["-c".into(), format!("while :; do {what} || sleep 1; done").into()],
                environment: Vec::new(),
                directory: std::env::current_dir()?,
                output: directory.join("load.log"),
            };
            load._command = Some(program.start()?);
        }
        Ok(load)
    }

    /// Waits until the load average is above `bound`. Returns false if this takes more than four minutes.
    pub async fn wait_for_load_average(bound: f64) -> anyhow::Result<bool> {
        let deadline = Instant::now() + RAMP_UP_TIMEOUT;
        while procfs::load_average()? <= bound {
            if Instant::now() > deadline {
                return Ok(false);
            }
            sleep(Duration::from_millis(500)).await;
        }
        Ok(true)
    }
}

fn spawn_busy_thread(stop: Arc<AtomicBool>) -> JoinHandle<()> {
    std::thread::spawn(move || {
        let mut sum = 0_u64;
        while !stop.load(Ordering::Relaxed) {
            for value in 0..1_000_000_u64 {
                sum = std::hint::black_box(sum.wrapping_mul(31).wrapping_add(value));
            }
        }
    })
}

impl Drop for BackgroundLoad {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for spinner in self.spinners.drain(..) {
            // The busy-loop threads cannot panic, so the result is ignored.
            let _ = spinner.join();
        }
    }
}
