//! `rnacos health`

use std::time::Duration;

use crate::arguments::HealthCommand;
use crate::server_selection::ServerSelection;
use crate::{CommandResult, Context, Failure, Output};
use engine::clock;
use settings::Settings;

/// Interval between two health checks.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Polls the server until it is healthy or the timeout expires.
pub(super) async fn run(
    command: &HealthCommand,
    settings: &Settings,
    selection: &ServerSelection,
) -> CommandResult {
    let until = clock::now() + Duration::from_secs(command.wait);
    loop {
        // A new connection for each attempt, because the server may still be starting.
        let mut settings = settings.clone();
        let health = match selection.select_server(&mut settings) {
            Ok(()) => {
                let mut context = Context::read_only(&command.server, &settings)?;
                context
                    .client
                    .check_health(command.ready)
                    .await
                    .map_err(Failure::from)
            }
            stopped => stopped,
        };
        match health {
            Ok(()) => {
                let state = match (command.ready, command.server.json) {
                    (true, _) => "ready",
                    (false, true) => "well",
                    (false, false) => "healthy",
                };
                return Ok(Output::success(command.server.json, state));
            }
            Err(error) if clock::now() >= until => return Err(error),
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}
