//! `rnacos clients`

use http::Method;
use serde_json::Value;

use crate::arguments::ClientsCommand;
use crate::{CommandResult, Context, Output};
use domain::model::format_date_time;
use engine::settings::Settings;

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
    let mut shown = if command.refused {
        rejected_clients(&found)
    } else {
        busiest_clients(&found)
    };
    let silent = found.get("silent").and_then(Value::as_array);
    for node in silent.into_iter().flatten() {
        let line = format!("Node {node} did not respond; its clients are not listed.\n");
        shown.text.extend(line.into_bytes());
    }
    Ok(shown)
}

fn busiest_clients(found: &Value) -> Output {
    let rows: Vec<_> = array_field(found, "clients")
        .map(|row| {
            let per_second = row.get("perSecond").and_then(Value::as_f64).unwrap_or_default();
            let cost = row.get("costPerSecond").and_then(Value::as_f64);
            let delayed = match row.get("delayed").and_then(Value::as_u64) {
                Some(count @ 1..) => format!("{count} by {}", field_or_dash(row, "delayedBy")),
                _ => "-".to_owned(),
            };
            [
                format!("{per_second:.1}"),
                field_or_dash(row, "address"),
                field_or_dash(row, "client"),
                field_or_dash(row, "application"),
                field_or_dash(row, "mostly"),
                format!("{:.1}", cost.unwrap_or(per_second)),
                delayed,
            ]
        })
        .collect();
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

fn rejected_clients(found: &Value) -> Output {
    let rows: Vec<_> = array_field(found, "requests")
        .map(|row| {
            let number = |name| row.get(name).and_then(Value::as_i64).unwrap_or_default();
            let is_refused = row.get("refused").and_then(Value::as_bool).unwrap_or_default();
            [
                format_date_time(number("lastMs")),
                (if is_refused { "rejected" } else { "served" }).to_owned(),
                number("count").to_string(),
                field_or_dash(row, "address"),
                field_or_dash(row, "client"),
                field_or_dash(row, "application"),
                field_or_dash(row, "user"),
                field_or_dash(row, "request"),
                field_or_dash(row, "reason"),
            ]
        })
        .collect();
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

fn array_field<'a>(found: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> {
    found.get(name).and_then(Value::as_array).into_iter().flatten()
}

/// Returns a string field, or `-` if it is empty, so that scripts can split rows on whitespace.
fn field_or_dash(row: &Value, name: &str) -> String {
    let text = row.get(name).and_then(Value::as_str).unwrap_or_default();
    if text.is_empty() {
        "-".to_owned()
    } else {
        text.to_owned()
    }
}
