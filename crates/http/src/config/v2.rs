//! `/v2/cs/config`: reads and publishes configs in API v2.

use super::publishing;
use super::reading::{ConfigRenderer, headers_and_content, read};
use crate::dialect::Dialect;
use crate::handler_output::HandlerOutput;
use crate::reply::Reply;
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use engine::error::{Error, Result};
use engine::shared_json::SharedJson;
use rnacos_service::config::ServedVersion;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v2/cs/config" Classic ConfigRead  Log     V2 get [ServesConfigs];
    Post "/v2/cs/config" Classic ConfigWrite Nothing V2 publish;
};

/// GET: the content of the version that the client sees.
fn get(call: Call<'_>) -> Result<HandlerOutput> {
    read(&call, call.config_key()?, ConfigRenderer::InJson(render_config))
}

fn render_config(reading: Option<ServedVersion>, json: Option<SharedJson>) -> Result<Reply> {
    let Some(reading) = reading else {
        return Err(Error::NotFound("config data not exist".to_owned()));
    };
    let (mut headers, content) = headers_and_content(&reading);
    let mut reply = match json {
        Some(json) => Dialect::V2.reply_json(json.into_bytes()),
        None => Dialect::V2.reply(String::from_utf8_lossy(&content)),
    };
    headers.remove(http::header::CONTENT_TYPE);
    reply.headers_mut().extend(headers);
    Ok(reply)
}

/// POST: publishes a config. Missing and blank parameters cause the same error.
fn publish(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let given = [
        ("dataId", params.get("dataId")),
        ("group", params.group()),
        ("content", params.get("content")),
    ];
    for (name, text) in given {
        if text.is_none_or(|text| text.trim().is_empty()) {
            request_names::raw_config_name(params).check_characters()?;
            return Err(Error::Missing { name, kind: "" });
        }
    }
    publishing::publish(call)
}
