//! Maintenance operations of Nacos: log levels, leadership and members.

use std::sync::Arc;

use http::StatusCode;
use serde::Deserialize;

use crate::dialect::Dialect;
use crate::handler_output::HandlerOutput;
use crate::reply::{self, TEXT_PLAIN_UTF8, with_result_code};
use crate::routes::{Call, Route, route_table};
use engine::error::{Error, Result};
use engine::telemetry;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Put    "/v1/core/ops/log"                 Classic OperatorWrite Nothing V1       set_log_level_v1;
    Put    "/v1/cs/ops/log"                   Classic OperatorWrite Nothing V1Config set_log_level_v1;
    Put    "/v2/core/ops/log"                 Classic OperatorWrite Nothing V2Core   set_core_log_level;
    Put    "/v3/admin/core/ops/log"           Admin   OperatorWrite Nothing V3       set_core_log_level;
    Put    "/v3/admin/cs/ops/log"             Admin   OperatorWrite Nothing V3       set_config_log_level;
    Put    "/v3/admin/ns/ops/log"             Admin   OperatorWrite Nothing V3       set_naming_log_level;
    Post   "/v1/cs/ops/localCache"            Classic OperatorWrite Nothing V1Config reload_cache_v1;
    Post   "/v3/admin/cs/ops/localCache"      Admin   OperatorWrite Nothing V3       reload_cache;
    Post   "/v1/core/ops/raft"                Classic OperatorWrite Nothing V1Core   run_raft_command;
    Post   "/v2/core/ops/raft"                Classic OperatorWrite Nothing V2Core   run_raft_command;
    Post   "/v3/admin/core/ops/raft"          Admin   OperatorWrite Nothing V3       run_raft_command;
    Post   "/v1/core/cluster/switch/lookup"   Classic OperatorWrite Nothing V1       switch_member_lookup;
    Put    "/v2/core/cluster/lookup"          Classic OperatorWrite Nothing V2       switch_member_lookup;
    Put    "/v3/admin/core/cluster/lookup"    Admin   OperatorWrite Nothing V3       switch_member_lookup;
    Put    "/v2/core/cluster/node/list"       Classic OperatorWrite Nothing V2       update_nodes;
    Put    "/v3/admin/core/cluster/node/list" Admin   OperatorWrite Nothing V3       update_nodes;
    Post   "/v1/core/cluster/server/leave"    Classic OperatorWrite Nothing V1       reject_leave_request;
    Delete "/v2/core/cluster/nodes"           Classic OperatorWrite Nothing V2       reject_leave_request;
    Post   "/v1/core/cluster/report"          Classic OperatorWrite Nothing V1       receive_node_report;
};

/// Sets a log level from `logName` and `logLevel`, given as parameters or in a JSON body.
fn apply_log_level(call: &Call<'_>) -> Result<(String, String)> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct LogLevelJson {
        log_name: Option<String>,
        log_level: Option<String>,
    }
    let json: Option<LogLevelJson> = serde_json::from_slice(&call.request.body).ok();
    let (name, level) = json.map_or((None, None), |json| (json.log_name, json.log_level));
    let given = |name| call.params.get(name).map(str::to_owned);
    let name = given("logName")
        .or(name)
        .ok_or(Error::missing_parameter("logName"))?;
    let level = given("logLevel")
        .or(level)
        .ok_or(Error::missing_parameter("logLevel"))?;
    telemetry::set_level(&name, &level).map_err(Error::Invalid)?;
    Ok((name, level))
}

fn set_log_level_v1(call: Call<'_>) -> Result<HandlerOutput> {
    apply_log_level(&call)?;
    // Nacos responds with the text `200`.
    Ok(HandlerOutput::Ready(reply::text("200")))
}

/// The error for a missing parameter. On the maintenance routes, API v3 reports a description such as "Log name"
/// instead of the parameter name.
fn missing_parameter_error(what: &'static str) -> Error {
    Error::Missing { name: what, kind: "" }
}

fn set_core_log_level(call: Call<'_>) -> Result<HandlerOutput> {
    let is_v3 = call.route.dialect == Dialect::V3;
    apply_log_level(&call).map_err(|error| match error {
        Error::Missing { name: "logName", .. } if is_v3 => missing_parameter_error("Log name"),
        Error::Missing { name: "logLevel", .. } if is_v3 => missing_parameter_error("Log level"),
        error => error,
    })?;
    call.reply_success(())
}

fn set_config_log_level(call: Call<'_>) -> Result<HandlerOutput> {
    let (name, level) = apply_log_level(&call)?;
    call.reply_success(format!(
        "Log level updated successfully! Module: {name}, Log Level: {level}"
    ))
}

fn set_naming_log_level(call: Call<'_>) -> Result<HandlerOutput> {
    apply_log_level(&call)?;
    call.reply_success("ok")
}

/// Nacos reloads its cache from the database on this route. This server has a single store, so there is nothing to do.
fn reload_cache(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply_success("Local cache updated from store successfully!")
}

fn reload_cache_v1(_call: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(reply::text("200")))
}

/// Builds an error response with HTTP status 200, as the maintenance routes of API v1 and v2 do.
fn error_with_status_200(code: i32, message: &str) -> HandlerOutput {
    HandlerOutput::Ready(with_result_code(StatusCode::OK, code, message, ()))
}

#[derive(Deserialize)]
struct RaftCommandJson {
    command: String,
    #[serde(default)]
    value: String,
}

/// Checks that the parameters `command` and `value` are present. In API v3, the error says which one is missing.
fn check_raft_params(call: &Call<'_>) -> Result<()> {
    let body: serde_json::Value = serde_json::from_slice(&call.request.body).unwrap_or_default();
    let is_given = |name: &str| {
        let in_body = body.get(name).and_then(serde_json::Value::as_str);
        let text = call.params.get(name).or(in_body);
        text.is_some_and(|text| !text.trim().is_empty())
    };
    for (name, shown) in [("command", "Raft command"), ("value", "Raft command value")] {
        if !is_given(name) {
            return Err(missing_parameter_error(shown));
        }
    }
    Ok(())
}

/// Parses the Raft command in a request: `transferLeader` with the address of a member.
fn parse_raft_command(call: &Call<'_>) -> Result<std::result::Result<String, String>> {
    // The maintainer client of Nacos sends a form instead of JSON.
    let (command, value) = match (call.params.get("command"), call.params.get("value")) {
        (Some(command), Some(value)) => (command.to_owned(), value.to_owned()),
        _ => {
            let body: std::result::Result<RaftCommandJson, _> = serde_json::from_slice(&call.request.body);
            let body = body.map_err(|error| {
                Error::Invalid(format!("the request body is not a valid command: {error}"))
            })?;
            (body.command, body.value)
        }
    };
    Ok(match command.as_str() {
        "transferLeader" => Ok(value),
        other => Err(format!(
            "Not support command : {}",
            rnacos_service::api_code::truncate_input(other)
        )),
    })
}

fn run_raft_command(call: Call<'_>) -> Result<HandlerOutput> {
    let is_v3 = call.route.dialect == Dialect::V3;
    if is_v3 {
        check_raft_params(&call)?;
    }
    let address = match parse_raft_command(&call)? {
        Ok(address) => address,
        Err(reason) if is_v3 => return Err(Error::Invalid(reason)),
        Err(reason) => return Ok(error_with_status_200(500, &reason)),
    };
    let services = Arc::clone(call.services);
    call.await_and_reply_success(
        async move { services.cluster.transfer_leadership_to_address(&address).await },
        (),
    )
}

/// The error for a membership change. Membership is stored in the Raft log, so a file or an address server
/// cannot change it.
fn unsupported_membership_error() -> Error {
    Error::Invalid(
        "cluster membership is stored in the Raft log: to change it, run `rnacos cluster` on the host of a node"
            .to_owned(),
    )
}

fn switch_member_lookup(call: Call<'_>) -> Result<HandlerOutput> {
    let kind = call.params.get("type").filter(|kind| !kind.trim().is_empty());
    kind.ok_or(Error::Missing {
        name: "type",
        kind: "",
    })?;
    Err(unsupported_membership_error())
}

fn update_nodes(call: Call<'_>) -> Result<HandlerOutput> {
    let nodes: std::result::Result<Vec<serde_json::Value>, _> = serde_json::from_slice(&call.request.body);
    if nodes.is_ok_and(|nodes| nodes.is_empty()) {
        return Err(Error::Missing {
            name: "nodes",
            kind: "",
        });
    }
    Err(unsupported_membership_error())
}

/// Rejects a request to remove members, as Nacos does.
fn reject_leave_request(call: Call<'_>) -> Result<HandlerOutput> {
    let verb = match call.route.method.as_str() {
        "POST" => String::new(),
        verb => format!("{verb} "),
    };
    let text = format!("{verb}{} API not allow to use temporarily.", call.route.path);
    Ok(error_with_status_200(405, &text))
}

/// Nacos nodes report their state to each other on this route. This server uses the peer port instead.
fn receive_node_report(call: Call<'_>) -> Result<HandlerOutput> {
    let body: std::result::Result<serde_json::Value, _> = serde_json::from_slice(&call.request.body);
    match body {
        Ok(_) => Ok(error_with_status_200(400, "Node information is illegal")),
        Err(_) => {
            let text = "caused: a JSON object is expected;";
            let status = StatusCode::INTERNAL_SERVER_ERROR;
            Ok(HandlerOutput::Ready(reply::reply(
                status,
                Some(TEXT_PLAIN_UTF8),
                text,
            )))
        }
    }
}
