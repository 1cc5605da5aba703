//! `rnacos config trim-history`

use http::Method;

use crate::arguments::config::TrimHistoryCommand;
use crate::output::{parse_response, result_json};
use crate::{CommandResult, Context, Failure, Output};
use domain::api::configs::{HistoryTrimJson, TrimHistoryParams};
use domain::config::HistorySize;
use domain::model::format_date_time;
use engine::clock;

const HISTORY_API_PATH: &str = "/v3/console/rnacos/configs/history";

pub(super) async fn run(mut context: Context, command: &TrimHistoryCommand) -> CommandResult {
    // The time is fixed first, so that a slow confirmation deletes no more than it has shown.
    let age_ms = i64::try_from(command.older_than.as_millis()).unwrap_or(i64::MAX);
    let before_ms = clock::wall_ms().saturating_sub(age_ms).max(0);

    let plan = request_trim(&mut context, before_ms, true).await?;
    if command.dry_run {
        return Ok(output(&context, "would delete", &plan, before_ms));
    }
    if plan.deleted.entries == 0 {
        return Err(Failure::Failed(format!(
            "nothing was changed: no history entry is from before {} UTC; the whole history has {}, so choose a \
             shorter --older-than, such as 1h, or 0s to delete all of it",
            format_date_time(before_ms),
            describe_size(plan.total)
        )));
    }

    let shown = format!(
        "delete {}\nThese versions cannot be restored, and neither can the configs that were deleted before then.",
        describe_trim(&plan, before_ms)
    );
    context.confirm_changes(&shown, command.yes)?;
    let done = request_trim(&mut context, before_ms, false).await?;
    Ok(output(&context, "deleted", &done, before_ms))
}

async fn request_trim(
    context: &mut Context,
    before_ms: i64,
    is_dry_run: bool,
) -> Result<HistoryTrimJson, Failure> {
    let params = TrimHistoryParams {
        before_ms,
        dry_run: is_dry_run,
    };
    let response = context
        .client
        .request_typed(Method::DELETE, HISTORY_API_PATH, &params)
        .await?;
    parse_response(&response)
}

fn output(context: &Context, verb: &str, trim: &HistoryTrimJson, before_ms: i64) -> Output {
    let message = format!("{verb} {}", describe_trim(trim, before_ms));
    if !context.json {
        return Output::success(false, message);
    }
    let mut result = result_json(&message);
    result["deleted"] = serde_json::json!(trim.deleted);
    result["total"] = serde_json::json!(trim.total);
    Output::result(result)
}

fn describe_trim(trim: &HistoryTrimJson, before_ms: i64) -> String {
    format!(
        "the config history from before {} UTC: {} of {}",
        format_date_time(before_ms),
        describe_size(trim.deleted),
        describe_size(trim.total)
    )
}

fn describe_size(size: HistorySize) -> String {
    let mib = size.bytes as f64 / f64::from(1 << 20);
    let noun = if size.entries == 1 { "entry" } else { "entries" };
    format!("{} {noun} ({mib:.1} MiB)", size.entries)
}
