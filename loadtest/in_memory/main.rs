//! Measures memory and CPU time with more gRPC connections than the open file limit allows.
//!
//! `cargo run --release --example in_memory -- 10000 200000` starts an in-process node for each number, and connects
//! that many clients through in-memory pipes. Each client sends a health check every five seconds, as an SDK does. The
//! results include the clients and their pipes, which are small, but not kernel sockets.

mod client;

use std::io::Write as _;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use anyhow::Context as _;
use engine::listener::{self, ConnectionStreamKind, Limits};
use engine::metrics::GrpcMetrics;
use engine::shutdown::Shutdown;
use harness::procfs;
use rnacos::server::{Server, Tuning};
use settings::Settings;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use self::client::Client;

/// The same allocator as in the `rnacos` binary.
#[cfg(all(feature = "jemalloc", not(debug_assertions)))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Duration of the measurement. The node scans for unresponsive clients several times during it.
const MEASUREMENT_DURATION: Duration = Duration::from_secs(30);
/// Maximum number of bytes in flight in each direction of a pipe.
const PIPE_CAPACITY_BYTES: usize = 64 << 10;

fn main() -> anyhow::Result<()> {
    let counts: Vec<String> = std::env::args().skip(1).collect();
    if let [count] = &*counts {
        let count = count.parse().context("invalid connection count")?;
        return tokio::runtime::Runtime::new()?.block_on(Box::pin(measure(count)));
    }
    anyhow::ensure!(!counts.is_empty(), "specify at least one connection count");
    // A process reuses freed memory, so each client count runs in a new process.
    for count in counts {
        let status = Command::new(std::env::current_exe()?).arg(&count).status()?;
        anyhow::ensure!(status.success(), "the run with {count} connections failed");
    }
    Ok(())
}

async fn measure(count: u32) -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let settings = Settings::with(&[
        ("RNACOS_DATA_DIR", &dir.path().to_string_lossy()),
        ("RNACOS_SDK_HOST", "127.0.0.1"),
        ("RNACOS_HTTP_PORT", "0"),
        ("RNACOS_HTTP_CONSOLE_PORT", "0"),
    ])?;
    let server = Server::start_tuned(settings, Tuning::default()).await?;
    server.prepared().await?;
    let (local, running) = (server.grpc_address(), Shutdown::new());
    let limits = Limits {
        connections_max: count as usize,
        ..Limits::default()
    };
    let (gateway, metrics) = (
        server.gateway().context("no gateway")?,
        GrpcMetrics::new(std::iter::empty()),
    );
    let port = listener::ListenerState::new(
        None,
        gateway,
        limits,
        local,
        Arc::new(metrics),
        &running,
        &running,
    );
    let (port, process) = (Arc::new(port), [std::process::id()]);

    let (empty_bytes, checks, mut clients) = (
        procfs::anonymous_rss_bytes(&process)?,
        Arc::default(),
        JoinSet::new(),
    );
    let started = Instant::now();
    for number in 0..count {
        let (ours, theirs) = tokio::io::duplex(PIPE_CAPACITY_BYTES);
        let remote = (std::net::Ipv4Addr::from((10 << 24) + number), 40_000);
        port.spawn_connection(remote.into(), local, ConnectionStreamKind::Memory(theirs));
        let client = Client::connect_and_register(ours).await;
        let client = client.with_context(|| format!("connection {number}"))?;
        let first_check = Instant::now() + HEALTH_CHECK_INTERVAL * number / count;
        clients.spawn(check_health(client, first_check, Arc::clone(&checks)));
    }
    let connecting = started.elapsed();

    sleep(2 * HEALTH_CHECK_INTERVAL).await;
    let (before, checks_before) = (procfs::usage(&process)?, checks.load(Relaxed));
    tokio::select! {
        () = sleep(MEASUREMENT_DURATION) => {}
        Some(ended) = clients.join_next() => anyhow::bail!("a connection closed unexpectedly: {:?}", ended?),
    }
    let (cpu, checked) = (
        procfs::usage(&process)?.since(before).cpu,
        checks.load(Relaxed) - checks_before,
    );
    let grown_bytes = procfs::anonymous_rss_bytes(&process)?.saturating_sub(empty_bytes);
    writeln!(
        std::io::stdout(),
        "{count} connections in {:.1} s: {:.1} KiB each, {:.0} health checks per second, {:.1} µs of CPU each",
        connecting.as_secs_f64(),
        grown_bytes as f64 / 1_024.0 / f64::from(count),
        checked as f64 / MEASUREMENT_DURATION.as_secs_f64(),
        cpu.as_secs_f64() * 1e6 / checked as f64,
    )?;
    clients.shutdown().await;
    anyhow::ensure!(server.stop().await, "timed out waiting for the node to shut down");
    Ok(())
}

/// Sends health checks periodically. Returns only if a check fails.
async fn check_health(mut client: Client, mut due: Instant, checks: Arc<AtomicU64>) -> anyhow::Error {
    loop {
        sleep_until(due).await;
        match client.is_registered().await {
            Ok(true) => checks.fetch_add(1, Relaxed),
            Ok(false) => return anyhow::anyhow!("the client is no longer registered on the node"),
            Err(error) => return error,
        };
        due += HEALTH_CHECK_INTERVAL;
    }
}
