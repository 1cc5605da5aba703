//! `rnacos limit …`

use http::Method;

use crate::arguments::limit::{ClientLimitArgs, LimitCommand};
use crate::output::{parse_response, text_or_dash};
use crate::{CommandResult, Context, Output};
use domain::api::clients::{CreateLimitParams, CreatedLimitJson, LimitParams, NumberedLimit};
use domain::api::parameters::Text;
use domain::model::format_date_time;
use settings::Settings;

const LIMITS_API_PATH: &str = "/v3/console/rnacos/limits";

pub(super) async fn run(command: &LimitCommand, settings: &Settings) -> CommandResult {
    match command {
        LimitCommand::Ls { server } => list(Context::read_only(server, settings)?).await,
        LimitCommand::Add { limit, server } => add(Context::open(server, settings)?, limit).await,
        LimitCommand::Rm { number, server } => {
            let mut context = Context::open(server, settings)?;
            context.confirm_write(&format!("remove limit {number}"))?;
            let params = LimitParams { number: *number };
            context
                .client
                .request_typed(Method::DELETE, LIMITS_API_PATH, &params)
                .await?;
            Ok(Output::success(context.json, format!("removed limit {number}")))
        }
    }
}

async fn list(mut context: Context) -> CommandResult {
    let found = context
        .client
        .request_extension(Method::GET, LIMITS_API_PATH, &[])
        .await?;
    let limits: Vec<NumberedLimit> = parse_response(&found)?;
    let rows = limits.into_iter().map(|NumberedLimit { number, limit }| {
        let maximum =
            |maximum: Option<u32>| maximum.map_or_else(|| "-".to_owned(), |count| count.to_string());
        let effect = if limit.observes { "observes" } else { "delays" };
        [
            number.to_string(),
            text_or_dash(&limit.address),
            text_or_dash(&limit.user),
            maximum(limit.requests),
            maximum(limit.writes),
            maximum(limit.connections),
            effect.to_owned(),
            limit.until_ms.map_or_else(|| "-".to_owned(), format_date_time),
        ]
    });
    let rows: Vec<_> = rows.collect();
    let head = [
        "NUMBER",
        "ADDRESS",
        "USER",
        "REQUESTS/S",
        "WRITES/S",
        "CONNECTIONS",
        "EFFECT",
        "UNTIL (UTC)",
    ];
    Ok(Output::table(context.json, &found, head, &rows))
}

async fn add(mut context: Context, limit: &ClientLimitArgs) -> CommandResult {
    context.confirm_write("add a limit")?;
    let params = CreateLimitParams {
        address: limit.address.clone().unwrap_or_default(),
        user: limit.of_user.clone().unwrap_or_default(),
        requests: limit.requests.map(Text::new),
        writes: limit.writes.map(Text::new),
        connections: limit.connections.map(Text::new),
        observe: limit.observe,
        seconds: limit.time.map(|time| Text::new(time.as_secs())),
    };
    let created = context
        .client
        .request_typed(Method::POST, LIMITS_API_PATH, &params)
        .await?;
    Ok(if context.json {
        Output::json(&created)
    } else {
        let CreatedLimitJson { number } = parse_response(&created)?;
        Output::text(format!("added limit {number}\n"))
    })
}
