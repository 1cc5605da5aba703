//! `rnacos changes`

use http::Method;

use serde_json::Value;

use crate::arguments::ChangesCommand;
use crate::output::field;
use crate::{CommandResult, Context, Output};
use domain::model::date_time;
use engine::clock;
use engine::settings::Settings;

/// Maximum number of rows shown.
const ROWS_MAX: usize = 5_000;

/// Shows who changed what.
pub(super) async fn run(command: &ChangesCommand, settings: &Settings) -> CommandResult {
    let mut context = Context::read_only(&command.server, settings)?;
    let since_ms = i64::try_from(command.since.as_millis()).unwrap_or(i64::MAX);
    let from_ms = clock::wall_ms().saturating_sub(since_ms).to_string();
    let mut items = Vec::new();
    let mut below = String::new();
    loop {
        let params = [
            ("fromMs", from_ms.as_str()),
            ("target", command.of.as_str()),
            ("user", command.by.as_str()),
            ("pageSize", "1000"),
            ("below", &below),
        ];
        let mut page = context
            .client
            .own(Method::GET, "/v3/console/rnacos/audit", &params)
            .await?;
        if let Some(Value::Array(rows)) = page.get_mut("items").map(Value::take) {
            items.extend(rows);
        }
        // A page may contain fewer rows than requested, so this continues up to the maximum.
        match page.get("next").and_then(Value::as_u64) {
            Some(next) if items.len() < ROWS_MAX => below = next.to_string(),
            _ => break,
        }
    }
    let rows: Vec<_> = items
        .iter()
        .map(|item| {
            let at_ms = item.get("atMs").and_then(Value::as_i64).unwrap_or_default();
            let who = match field(item, "user") {
                user if user.is_empty() => field(item, "address"),
                user => user,
            };
            [
                date_time(at_ms),
                who,
                field(item, "action"),
                field(item, "target"),
            ]
        })
        .collect();
    Ok(Output::table(
        context.json,
        &items,
        ["WHEN (UTC)", "WHO", "WHAT", "TO WHAT"],
        &rows,
    ))
}
