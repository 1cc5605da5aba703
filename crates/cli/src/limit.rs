//! `rnacos limit …`

use http::Method;
use serde_json::Value;

use crate::arguments::limit::{ClientLimitArgs, LimitCommand};
use crate::{CommandResult, Context, Output};
use domain::model::format_date_time;
use engine::settings::Settings;

const LIMITS_API_PATH: &str = "/v3/console/rnacos/limits";

pub(super) async fn run(command: &LimitCommand, settings: &Settings) -> CommandResult {
    match command {
        LimitCommand::Ls { server } => list(Context::read_only(server, settings)?).await,
        LimitCommand::Add { limit, server } => add(Context::open(server, settings)?, limit).await,
        LimitCommand::Rm { number, server } => {
            let mut context = Context::open(server, settings)?;
            context.confirm_write(&format!("remove limit {number}"))?;
            let params = [("number", &*number.to_string())];
            context
                .client
                .request_extension(Method::DELETE, LIMITS_API_PATH, &params)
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
    let rows = found.as_array().into_iter().flatten().map(|one| {
        // Empty cells are printed as `-`, so that scripts can split rows on whitespace.
        let cell = |name: &str| match &one[name] {
            Value::String(text) if !text.is_empty() => text.clone(),
            Value::Number(number) => number.to_string(),
            _ => "-".to_owned(),
        };
        let effect = if one["observes"] == true {
            "observes"
        } else {
            "delays"
        };
        [
            cell("number"),
            cell("address"),
            cell("user"),
            cell("requests"),
            cell("writes"),
            cell("connections"),
            effect.to_owned(),
            one["untilMs"]
                .as_i64()
                .map_or_else(|| "-".to_owned(), format_date_time),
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
    let figure = |figure: Option<u32>| figure.map(|figure| figure.to_string());
    let fields = [
        ("address", limit.address.clone()),
        ("user", limit.of_user.clone()),
        ("requests", figure(limit.requests)),
        ("writes", figure(limit.writes)),
        ("connections", figure(limit.connections)),
        ("seconds", limit.time.map(|time| time.as_secs().to_string())),
        ("observe", Some(limit.observe.to_string())),
    ];
    let given = fields
        .iter()
        .filter_map(|(name, value)| Some((*name, value.as_deref()?)));
    let created = context
        .client
        .request_extension(Method::POST, LIMITS_API_PATH, &given.collect::<Vec<_>>())
        .await?;
    Ok(if context.json {
        Output::json(&created)
    } else {
        Output::text(format!("added limit {}\n", created["number"]))
    })
}
