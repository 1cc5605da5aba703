//! `rnacos whoami`

use http::Method;

use crate::arguments::server::ConnectionArgs;
use crate::output::{format_table, parse_response, sanitize_line, text_or_dash};
use crate::{CommandResult, Context, Output};
use domain::api::access::{CallerJson, CallerKind};
use domain::model::format_date_time;
use settings::Settings;

/// Shows who the server takes the command for, and what that client may do.
pub(super) async fn run(server: &ConnectionArgs, settings: &Settings) -> CommandResult {
    let mut context = Context::read_only(server, settings)?;
    let path = "/v3/console/rnacos/access/whoami";
    let response = context.client.request_extension(Method::GET, path, &[]).await?;
    if context.json {
        return Ok(Output::json(&response));
    }

    let caller: CallerJson = parse_response(&response)?;
    let name = &caller.name;
    let mut lines = vec![match caller.kind {
        CallerKind::Anonymous => "not logged in".to_owned(),
        CallerKind::User => format!("user: {name}"),
        CallerKind::Token => format!("API token: {name}"),
        CallerKind::OidcClient => format!("OIDC client: {name}"),
        CallerKind::Operator => format!("operator: {name}"),
    }];
    lines.extend(
        caller
            .expires_ms
            .map(|at_ms| format!("expires: {} UTC", format_date_time(at_ms))),
    );
    lines.push(format!("roles: {}", text_or_dash(&caller.roles.join(", "))));

    let mut text: String = lines.iter().map(|line| sanitize_line(line) + "\n").collect();
    if !caller.permissions.is_empty() {
        text.push('\n');
        text.push_str(&format_table(
            ["ROLE", "RESOURCE", "ACTIONS"],
            &caller.permissions,
            |rule| [&rule.role, &rule.resource, &rule.action],
        ));
    }
    Ok(Output::text(text))
}
