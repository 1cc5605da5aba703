//! `rnacos clients`

use http::Method;

use crate::arguments::ClientsCommand;
use crate::output::{parse_response, text_or_dash};
use crate::{CommandResult, Context, Output};
use domain::api::clients::{
    BusyClient, ClusterBusiestClients, ClusterUnauthorizedRequests, UnauthorizedRequestSummary,
};
use domain::model::format_date_time;
use settings::Settings;

/// Shows the clients that cause the most load across all nodes, or those that are rejected for missing credentials.
pub(super) async fn run(command: &ClientsCommand, settings: &Settings) -> CommandResult {
    let mut context = Context::read_only(&command.server, settings)?;
    let path = if command.refused {
        "/v3/console/rnacos/access/observed"
    } else {
        "/v3/console/rnacos/clients/busiest"
    };
    let found = context.client.request_extension(Method::GET, path, &[]).await?;
    if context.json {
        return Ok(Output::json(&found));
    }
    let (mut output, silent) = if command.refused {
        let rejected: ClusterUnauthorizedRequests = parse_response(&found)?;
        (rejected_clients(&rejected.requests), rejected.silent)
    } else {
        let busiest: ClusterBusiestClients = parse_response(&found)?;
        (busiest_clients(&busiest.clients), busiest.silent)
    };
    for node in silent {
        let line = format!("Node {node} did not respond; its clients are not listed.\n");
        output.text.extend(line.into_bytes());
    }
    Ok(output)
}

fn busiest_clients(clients: &[BusyClient]) -> Output {
    let rows = Vec::from_iter(clients.iter().map(|client| {
        let delayed = match client.delayed {
            0 => "-".to_owned(),
            count => format!("{count} by {}", text_or_dash(&client.delayed_by)),
        };
        [
            format!("{:.1}", client.per_second),
            text_or_dash(&client.address),
            text_or_dash(&client.client),
            text_or_dash(&client.application),
            text_or_dash(&client.mostly),
            format!("{:.1}", client.cost_per_second),
            delayed,
        ]
    }));
    let head = [
        "REQUESTS/S",
        "ADDRESS",
        "SDK",
        "APPLICATION",
        "MOSTLY",
        "COST/S",
        "DELAYED",
    ];
    Output::table(false, &(), head, &rows)
}

fn rejected_clients(requests: &[UnauthorizedRequestSummary]) -> Output {
    let rows = Vec::from_iter(requests.iter().map(|summary| {
        [
            format_date_time(summary.last_ms),
            (if summary.refused { "rejected" } else { "served" }).to_owned(),
            summary.count.to_string(),
            text_or_dash(&summary.address),
            text_or_dash(&summary.client),
            text_or_dash(&summary.application),
            text_or_dash(&summary.user),
            text_or_dash(&summary.request),
            text_or_dash(&summary.reason),
        ]
    }));
    let head = [
        "LAST (UTC)",
        "ANSWER",
        "TIMES",
        "ADDRESS",
        "SDK",
        "APPLICATION",
        "USER",
        "REQUEST",
        "REASON",
    ];
    Output::table(false, &(), head, &rows)
}
