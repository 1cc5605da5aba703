//! `rnacos token …`

use http::Method;

use crate::arguments::access::TokenCommand;
use crate::output::{parse_response, result_json};
use crate::{CommandResult, Context, Failure, Output};
use client::ClientError;
use domain::api::access::{CreateTokenParams, CreatedApiTokenJson, ListedApiToken, TokenParams};
use settings::Settings;

pub(crate) const TOKENS_API_PATH: &str = "/v3/console/rnacos/access/tokens";

pub(super) async fn run(command: &TokenCommand, settings: &Settings) -> CommandResult {
    match command {
        TokenCommand::Add {
            name,
            role,
            days,
            server,
        } => add(Context::open(server, settings)?, name, role, *days).await,
        TokenCommand::Ls { server } => list(Context::read_only(server, settings)?).await,
        TokenCommand::Rm { name, server } => revoke(Context::open(server, settings)?, name).await,
    }
}

/// Prints nothing but the token to standard output, so that a script can capture it.
async fn add(mut context: Context, name: &str, role: &str, days: Option<u32>) -> CommandResult {
    context.confirm_write(&format!("create API token {name} with role {role}"))?;
    let params = CreateTokenParams {
        name: name.to_owned(),
        role: role.to_owned(),
        days,
    };

    let response = match context
        .client
        .request_typed(Method::POST, TOKENS_API_PATH, &params)
        .await
    {
        // No reason means that the request was sent.
        Err(ClientError::Unreachable(cause)) if cause.reason.is_none() => {
            return Err(Failure::Failed(format!(
                "{cause}; if `rnacos token ls` lists {name}, revoke it and create it again"
            )));
        }
        response => response?,
    };
    let created: CreatedApiTokenJson = parse_response(&response)?;

    let message = format!("created API token {name} with role {role}; it cannot be shown again");
    if !context.json {
        return Ok(Output::text(created.token + "\n").with_stderr_message(Some(message)));
    }
    let mut result = result_json(&message);
    result["name"] = created.name.into();
    result["role"] = created.role.into();
    result["token"] = created.token.into();
    Ok(Output::result(result))
}

async fn list(mut context: Context) -> CommandResult {
    let response = context
        .client
        .request_extension(Method::GET, TOKENS_API_PATH, &[])
        .await?;
    let tokens: Vec<ListedApiToken> = parse_response(&response)?;
    let rows = Vec::from_iter(tokens.iter().map(|token| {
        let state = if token.is_expired { "expired" } else { "valid" };
        [
            token.name.as_str(),
            &token.role,
            state,
            &token.expires,
            &token.creator,
        ]
    }));
    let head = ["NAME", "ROLE", "STATE", "EXPIRES (UTC)", "CREATOR"];
    Ok(Output::table(context.json, &response, head, &rows))
}

async fn revoke(mut context: Context, name: &str) -> CommandResult {
    context.confirm_write(&format!("revoke API token {name}"))?;
    let params = TokenParams {
        name: name.to_owned(),
    };
    context
        .client
        .request_typed(Method::DELETE, TOKENS_API_PATH, &params)
        .await?;
    Ok(Output::success(context.json, format!("revoked API token {name}")))
}
