//! Publishes a config, in all versions of the API.

use std::sync::Arc;

use crate::form::{self, Params};
use crate::handler_output::HandlerOutput;
use crate::reply;
use crate::request_names;
use crate::routes::Call;
use domain::config::{LABEL_PRIORITY, label_expression};
use engine::error::Result;
use rnacos_service::config::{NewGrayVersion, PublishRequest};
use rnacos_service::release::References;

/// Publishes a config. Some parameters have different names in v1 and later versions; all are accepted everywhere.
pub(super) fn publish(mut call: Call<'_>) -> Result<HandlerOutput> {
    let content = call.params.take("content");
    let caller = call.caller_for_immediate_publish()?;
    let request = call.request;
    let params = &call.params;
    // Nacos reads these values only from headers. They are also accepted as parameters, which are easier to send and
    // which r-nacos clients use.
    let header_or = |name: &str| {
        request
            .header(name)
            .map(str::to_owned)
            .or_else(|| params.get(name).map(str::to_owned))
    };
    let cas_md5 = header_or("casMd5");
    let beta_ips = header_or("betaIps");
    let new = PublishRequest {
        name: request_names::raw_config_name(params),
        content,
        tag: params.get("tag"),
        gray: requested_gray_version(params)?,
        beta_ips: beta_ips.as_deref(),
        cas_md5: cas_md5.as_deref(),
        app_name: params.get("appName"),
        config_tags: params.joined_values(&["config_tags", "configTags"]),
        description: params.get("desc"),
        purpose: params.get("use"),
        effect: params.get("effect"),
        kind: params.get("type"),
        schema: params.get("schema"),
        encrypted_data_key: params.get("encryptedDataKey"),
        source_user: params.first_present(&["src_user", "srcUser"]),
        message: params.first_present(&["message", "publishMessage", "changeMessage"]),
        has_copied_attributes: params.get("copy") == Some("true"),
        references: References::required_if(params.get("requireSecrets") == Some("true")),
        names_all_attributes: false,
    };
    let publication = call.services.configs.prepare_publish(new, &caller)?;
    let services = Arc::clone(call.services);
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        let warning = services.configs.publish(publication, &caller).await?;
        let mut reply = dialect.success_reply(true);
        if let Some(warning) = warning {
            reply::add_warning_header(reply.headers_mut(), &warning);
        }
        Ok(reply)
    }))
}

/// The gray version in a publish request, if there is one.
pub(super) fn requested_gray_version<'a>(params: &'a Params<'_>) -> Result<Option<NewGrayVersion<'a>>> {
    let given = |name| params.get(name).map(str::trim).filter(|text| !text.is_empty());
    // Nacos 3.2 tools send the rule under either of two parameter names.
    let of_nacos = given("grayMatchRuleExp");
    let (Some(name), Some(expression)) = (given("grayName"), of_nacos.or(given("grayRuleExp"))) else {
        return Ok(None);
    };
    let version =
        given("grayVersion").unwrap_or_else(|| label_expression::required_format_version(expression));
    // If `grayType` is missing, a rule that is not in the Nacos 3.2 format has the older type `label`, whose pairs are
    // separated by commas.
    let is_of_nacos = of_nacos.is_some() || label_expression::check(version, expression).is_ok();
    let priority = given("grayPriority").map(|text| form::parse_numeric_param(text, "int"));
    Ok(Some(NewGrayVersion {
        name,
        kind: given("grayType").unwrap_or(if is_of_nacos { "tagv2" } else { "label" }),
        version,
        expression,
        priority: priority.transpose()?.unwrap_or(LABEL_PRIORITY),
    }))
}
