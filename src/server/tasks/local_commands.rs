//! Executes the requests that `rnacos user`, `role` and `permission` write into the data directory.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::server::run_blocking;
use crate::server::start::ports::Ports;
use crate::service::access::Access;
use engine::error::Error;
use engine::local_command::{DirectoryWatcher, LocalCommand, LocalResponse, NodeAddress};
use settings::Settings;

/// Retry delay after a request from a local CLI command could not be executed.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Executes the requests of local CLI commands until the server stops.
pub(crate) async fn serve(access: Arc<Access>, dir: PathBuf) {
    let arrivals = match DirectoryWatcher::new(&dir) {
        Ok(arrivals) => arrivals,
        Err(error) => {
            return tracing::error!(%error, "`rnacos user`, `role` and `permission` are unavailable until the next restart");
        }
    };
    let mut logged = String::new();
    loop {
        match run_next_command(&access, &dir).await {
            Ok(()) => {
                logged.clear();
                arrivals.wait_for_new_file().await;
            }
            // The request file is kept and retried.
            Err(error) => {
                if error != logged {
                    tracing::warn!(%error, "failed to execute a request from `rnacos user`, `role` or `permission`; retrying");
                    logged = error;
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

async fn run_next_command(access: &Access, dir: &Path) -> Result<(), String> {
    let from = dir.to_path_buf();
    let found = run_blocking(move || LocalCommand::read_pending(&from)).await;
    let found = found.map_err(|error| error.to_string())?;
    let Some(command) = found.map_err(|error| error.to_string())? else {
        return Ok(());
    };
    let response = match access.run_local_command(command.clone()).await {
        Ok(lines) => LocalResponse::Done(lines),
        Err(Error::Invalid(rejection)) => LocalResponse::Refused(rejection),
        Err(error) => return Err(error.to_string()),
    };
    let to = dir.to_path_buf();
    let answered = run_blocking(move || response.write_response(&command, &to)).await;
    let answered = answered.map_err(|error| error.to_string())?;
    answered.map_err(|error| error.to_string())
}

/// Records the ports of this node for commands that select it by its data directory. A full disk must not prevent
/// startup.
pub(crate) async fn store_listen_addresses(settings: &Settings, ports: &Ports) {
    let directory = settings.storage.dir.clone();
    let http = ports.http_address;
    let grpc = ports.grpc_address;
    let stored = run_blocking(move || NodeAddress::store(&directory, http, grpc.port())).await;
    if let Err(error) = stored.and_then(|stored| Ok(stored?)) {
        tracing::warn!(%error, "failed to store the address of this node; CLI commands need --http-port to connect to \
            this node");
    }
}
