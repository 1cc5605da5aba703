//! Helpers shared by AI registry requests: parsing names and building responses.

use std::sync::Arc;

use serde::Serialize;

use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::reply;
use crate::routes::Call;
use domain::access::VisibilityFilter;
use domain::api::ai::ResultWithReleaseJson;
use domain::config::Pattern;
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::base::caller::Caller;
use rnacos_service::release::ReleaseResult;
use rnacos_service::{Services, ai};

/// Defines operator routes under `/v3/admin/ai`, and the same routes for web consoles under `/v3/console/ai`.
macro_rules! admin_and_console_routes {
    (@$verb:ident $api:ident $path:expr, $handler:path) => {
        $crate::routes::Route {
            method: $crate::routes::Verb::$verb,
            path: $path,
            access: $crate::routes::RouteAccess::Checked,
            required_data: match $crate::routes::Verb::$verb {
                $crate::routes::Verb::Get => $crate::routes::RequiredData::Log,
                _ => $crate::routes::RequiredData::Leader,
            },
            dialect: $crate::dialect::Dialect::V3,
            handler: $handler,
            api: $crate::routes::Api::$api,
            policies: 0,
        }
    };
    ($($verb:ident $path:literal $handler:path;)*) => {
        &[$(
            admin_and_console_routes!(@$verb Admin concat!("/v3/admin/ai", $path), $handler),
            admin_and_console_routes!(@$verb Console concat!("/v3/console/ai", $path), $handler),
        )*]
    };
}
pub(super) use admin_and_console_routes;

/// The response to a successful change.
pub(super) const OK: &str = "ok";

/// Returns the value of a parameter, unless it is missing or blank.
pub(super) fn non_blank_param<'p>(params: &'p Params<'_>, name: &str) -> Option<&'p str> {
    params.get(name).filter(|text| !text.trim().is_empty())
}

/// Like [`non_blank_param`], for a required parameter.
pub(super) fn required_param<'p>(params: &'p Params<'_>, name: &'static str) -> Result<&'p str> {
    non_blank_param(params, name).ok_or(Error::missing_parameter(name))
}

/// The namespace in a request.
pub(super) fn requested_namespace(call: &Call<'_>) -> Result<NamespaceId> {
    ai::parse_namespace(call.params.get("namespaceId"))
}

/// The filter that restricts a list to the resources that the client may see.
pub(super) fn visibility_filter(call: &Call<'_>, namespace: &NamespaceId) -> Result<VisibilityFilter> {
    call.visibility_filter(domain::access::Kind::Ai, Some(namespace))
}

/// The name pattern of a list request. Without `search`, the name must match exactly, unless it contains a `*`, as sent
/// by `nacos-cli`.
pub(super) fn name_pattern(params: &Params<'_>, name: &str) -> Result<Pattern> {
    let text = params.get(name).unwrap_or_default();
    match non_blank_param(params, "search") {
        None => Ok(Pattern::blur(text)),
        Some("accurate") => Ok(Pattern::accurate(text)),
        Some("blur") => Ok(Pattern::contains(text)),
        Some(other) => Err(Error::Invalid(format!("invalid search : {other}"))),
    }
}

/// Applies an AI registry change with the release options (such as dry run) of the request, and responds with
/// its result.
pub(super) fn apply_change<T, F>(
    call: &Call<'_>,
    change: impl FnOnce(Arc<Services>, Caller) -> F,
) -> Result<HandlerOutput>
where
    T: Serialize,
    F: Future<Output = Result<(T, ReleaseResult)>> + Send + 'static,
{
    let caller = call.caller_with_release_options()?;
    let dialect = call.route.dialect;
    let is_plain = caller.release_options.is_immediate() && !call.includes_release_id()?;
    let changed = Box::pin(change(Arc::clone(call.services), caller));
    Ok(HandlerOutput::deferred(async move {
        let (result, released) = changed.await?;
        if !is_plain {
            return Ok(dialect.reply(ResultWithReleaseJson { released, result }));
        }
        let mut response = dialect.reply(result);
        if !released.warnings.is_empty() {
            reply::add_warning_header(response.headers_mut(), &released.warnings.join("; "));
        }
        Ok(response)
    }))
}
