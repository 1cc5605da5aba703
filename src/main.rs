//! The server process: settings, logs, signals and exit code.

use std::process::ExitCode;

use cli::{DevServer, StartupAction, report_failure};
use engine::error::with_causes;
use engine::platform::{self, StopSignals};
use engine::telemetry;
use rnacos::server::{Server, Tuning};
use settings::{LoadedSettings, Settings};

/// The global allocator. With the C library's allocator, a write needs 20% more CPU time and 100,000 configs need 40
/// MiB more memory, because its arenas retain free gaps between long-lived configs. mimalloc is as fast but retains 10
/// to 32 MiB more. Debug builds do not use jemalloc: compiling it would take a tenth of a clean build, and it is slow
/// without optimization.
#[cfg(all(feature = "jemalloc", target_os = "linux", not(debug_assertions)))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// jemalloc options, read before `main`. Few arenas are used, because memory freed in one arena cannot be reused by
/// another, and each thread has its own cache anyway. A background thread returns free pages to the OS after ten
/// seconds, which is long enough for the memory of unflushed rows to be reused first.
#[cfg(all(feature = "jemalloc", target_os = "linux", not(debug_assertions)))]
#[expect(
    unsafe_code,
    reason = "jemalloc reads its options from this symbol, and no other symbol has the same name"
)]
#[unsafe(export_name = "_rjem_malloc_conf")]
#[used]
static ALLOCATOR_SETTINGS: &[u8; 71] =
    b"narenas:4,background_thread:true,dirty_decay_ms:10000,muzzy_decay_ms:0\0";

fn main() -> ExitCode {
    platform::raise_open_file_limit();
    match cli::start() {
        StartupAction::Server(loaded) => serve(*loaded, run),
        StartupAction::Dev(loaded, dev) => {
            let code = serve(*loaded, async |_| {
                Box::pin(run_dev(&dev)).await.map(|()| ExitCode::SUCCESS)
            });
            dev.delete_data_dir().map_or_else(report_failure, |()| code)
        }
        StartupAction::Exit(code) => code,
    }
}

fn serve(loaded: LoadedSettings, run: impl AsyncFnOnce(Settings) -> Result<ExitCode, String>) -> ExitCode {
    let LoadedSettings {
        settings, warnings, ..
    } = loaded;
    // Dropping this guard flushes the queued log lines.
    let logs = match telemetry::start(&settings.operation.log_filter, settings.operation.log_format) {
        Ok(guard) => guard,
        Err(error) => return report_failure(error),
    };
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(settings.network.workers)
        .thread_name("worker")
        .enable_all()
        .build();
    let outcome = match &runtime {
        Ok(runtime) => runtime.block_on(run(settings)),
        Err(error) => Err(error.to_string()),
    };
    match outcome {
        Ok(code) => code,
        Err(reason) => {
            // The error must come last, because it can refer to the log lines above it.
            drop(logs);
            report_failure(reason)
        }
    }
}

async fn run(settings: Settings) -> Result<ExitCode, String> {
    let Ok(mut signals) = StopSignals::listen() else {
        return Err("failed to install signal handlers".to_owned());
    };
    loop {
        let started = tokio::select! {
            started = Server::start_tuned(settings.clone(), Tuning::default()) => started,
            () = signals.next() => return Ok(ExitCode::SUCCESS),
        };
        let server = started.map_err(|error| with_causes(error.as_ref()))?;
        let mut failure = None;
        let mut old_copy = None;
        let must_repair = tokio::select! {
            () = signals.next() => false,
            reason = server.failed() => {
                failure = Some(reason);
                server.can_be_repaired().await
            }
            () = server.is_due_for_repair() => true,
            seen = server.is_old_copy() => {
                old_copy = Some(seen);
                true
            }
        };
        if must_repair {
            let repaired = match old_copy {
                Some(seen) => server.become_suspect(seen).await,
                None => server.repair().await,
            };
            match repaired {
                Ok(()) => continue,
                Err(error) => return Err(with_causes(error.as_ref())),
            }
        }
        tracing::info!("stopping");
        let in_order = server.stop().await;
        return match failure {
            Some(reason) => Err(reason),
            None if in_order => Ok(ExitCode::SUCCESS),
            None => Ok(ExitCode::FAILURE),
        };
    }
}

/// Runs the server of `rnacos dev`. Corrupt tables are never repaired, because the data is discarded on exit.
async fn run_dev(dev: &DevServer) -> Result<(), String> {
    let endings = dev.shutdown_triggers();
    let mut endings = endings.map_err(|error| format!("failed to install signal handlers: {error}"))?;
    // Startup is not cancelled on a signal: a startup thread could recreate the data directory after it was
    // deleted.
    let start = async |settings| Server::start_tuned(settings, Tuning::default()).await;
    let (server, settings) = dev.start(start).await?;
    let ready = async {
        let prepared = server.prepared().await;
        prepared.map_err(|error| error.to_string())?;
        dev.load_and_print_address(settings, server.http_address()).await
    };
    let used = async {
        tokio::select! {
            ready = ready => ready?,
            ended = endings.next(true) => return ended,
        }
        endings.next(false).await
    };
    let ended = tokio::select! {
        ended = used => ended,
        reason = server.failed() => Err(reason),
    };
    // A shutdown timeout is harmless, because the data is deleted anyway.
    server.stop().await;
    ended
}
