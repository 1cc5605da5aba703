//! `rnacos health`

use std::time::Duration;

use crate::arguments::HealthCommand;
use crate::{CommandResult, Context, Failure, Output};
use engine::clock;
use engine::settings::Settings;

/// Interval of the queries.
const POLL_EVERY: Duration = Duration::from_millis(200);

/// Asks whether the server is healthy, until it is or the time limit has passed.
pub(super) async fn run(command: &HealthCommand, settings: &Settings) -> CommandResult {
    let until = clock::now() + Duration::from_secs(command.wait);
    loop {
        // A new connection for each attempt, because the server may still be starting.
        let mut context = Context::read_only(&command.server, settings)?;
        match context.client.health(command.ready).await {
            Ok(()) => {
                return Ok(Output::done(
                    context.json,
                    if command.ready { "ready" } else { "well" },
                ));
            }
            Err(error) if clock::now() >= until => return Err(Failure::from(error)),
            Err(_) => tokio::time::sleep(POLL_EVERY).await,
        }
    }
}
