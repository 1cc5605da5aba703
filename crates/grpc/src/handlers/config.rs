//! Config requests over gRPC: reading, publishing, removing (nacos-protocol.md, "Configs over gRPC").

mod listen;
mod relay;

pub(crate) use listen::{
    listens_to_forbidden_config, notify_all_until_first_listen, notify_to_trigger_reconnect,
    recheck_listener_permissions,
};

use std::borrow::Cow;

use proto::nacos::config::{
    ConfigPublishRequest, ConfigPublishResponse, ConfigQueryRequest, ConfigQueryResponse,
    ConfigRemoveRequest, ConfigRemoveResponse,
};
use proto::nacos::{Message, Response, Text, code};

use crate::dispatch::{Call, EncodedResponse, Failure, HandlerEntry, handler_table, malformed_body_response};
use crate::guard;
use domain::config::{Client, Entry, GrayVersion, RuleKind, VersionSelector};
use domain::model::{ConfigKey, Md5Hex, validate};
use engine::cluster::BoxFuture;
use engine::error::Error;
use rnacos_service::access::Identity;
use rnacos_service::config::{
    ChosenVersion, ConfigRead, PublishRequest, RawConfigName, ServedVersion, UnresolvedVersion,
};

/// The handler table entries for config requests.
pub(super) fn handler_entries() -> impl Iterator<Item = &'static HandlerEntry> {
    HANDLERS.iter().chain(ZERO_COPY_HANDLERS).chain(listen::HANDLERS)
}

const HANDLERS: &[HandlerEntry] = handler_table! {
    ConfigPublishRequest => ConfigPublishResponse: publish;
    ConfigRemoveRequest => ConfigRemoveResponse: remove;
};

/// Handlers whose responses borrow from data that lives only as long as the handler, so that small content is copied
/// only once, into the frame.
const ZERO_COPY_HANDLERS: &[HandlerEntry] = &[HandlerEntry {
    name: ConfigQueryRequest::TYPE,
    run: query_config,
}];

fn query_config(call: Call) -> BoxFuture<'static, EncodedResponse> {
    Box::pin(async move {
        let request: ConfigQueryRequest<'_> = match call.payload.read() {
            Ok(request) => request,
            Err(error) => return malformed_body_response(&call, &error),
        };
        let id = request.request_id.clone();
        let local = read_config(&call, &request).await;
        if call.services().cluster.relays_reads()
            && let Some(relayed) = Box::pin(relay::read_through_peer(&call, &request)).await
        {
            return EncodedResponse::from_result(relayed, id);
        }
        let without_config = match local {
            Ok(Some(reading)) => return response_with_content(&call, &reading, &request).await,
            Ok(None) => Ok(not_found_response()),
            Err(failure) => Err(failure),
        };
        EncodedResponse::from_result(without_config, id)
    })
}

fn not_found_response() -> ConfigQueryResponse<'static> {
    ConfigQueryResponse::failure(code::CONFIG_NOT_FOUND, "config data not exist")
}

/// The response with a config's content. Large content is encoded once for all clients.
async fn response_with_content(
    call: &Call,
    reading: &ServedVersion,
    request: &ConfigQueryRequest<'_>,
) -> EncodedResponse {
    let response = response_without_content(reading);
    let id = request.request_id.clone();
    if non_blank_value(request.local_md5.as_ref()).is_some_and(|known| response.md5.as_deref() == Some(known))
    {
        return EncodedResponse::from_result(Ok(not_modified_response(response)), id);
    }
    if let Some(content) = reading.cacheable_content()
        && let Some(json) = call
            .services()
            .clients
            .large_contents
            .get_or_encode(content)
            .await
    {
        call.compress(&json).await;
        return call.response_with_field(&response.with_request_id(id), "content", &json);
    }
    let with_text = |content| ConfigQueryResponse {
        content: Some(content),
        ..response
    };
    EncodedResponse::from_result(
        content_as_utf8(reading.key(), reading.content()).map(with_text),
        id,
    )
}

async fn read_config(
    call: &Call,
    request: &ConfigQueryRequest<'_>,
) -> Result<Option<ServedVersion>, Failure> {
    guard::authorize_request(call, request).await?;
    let key = config_name(&request.tenant, &request.group, &request.data_id).key()?;
    let tag = non_blank_value(request.tag.as_ref());
    tag.map_or(Ok(()), validate::tag)
        .map_err(|invalid| Error::Invalid(invalid.to_string()))?;
    let services = call.services();
    let is_linearizable = match call.payload.header("consistency") {
        Some(consistency) => consistency == "linearizable",
        None => services.configs.reads_are_linearizable(),
    };
    if is_linearizable {
        services.configs.catch_up().await?;
    }
    // Record the read before fetching the config, so that a change in between triggers a notification instead of
    // counting as already read.
    let reports_late = listen::record_read(call, &key);
    let read = services.configs.read(&key, tag, &gray_match_properties(call));
    // A client that gets "not found" deletes its cached config, and one that gets the parent's replaces it.
    if read.relies_on_absence() && !call.is_node_caught_up() {
        return Err(Failure::starting());
    }
    let reading = match read {
        ConfigRead::Missing => None,
        ConfigRead::Ready(version) => Some(version),
        ConfigRead::Unresolved(stored) => Some(Box::pin(resolve_secrets(call, &key, stored)).await?),
    };
    if reports_late && let Some(reading) = &reading {
        listen::record_received_version(call, &key, reading);
    }
    Ok(reading)
}

/// Replaces the secret references in a config with their values. If only another node can decrypt them, asks the client
/// to reconnect.
async fn resolve_secrets(
    call: &Call,
    key: &ConfigKey,
    stored: UnresolvedVersion,
) -> Result<ServedVersion, Error> {
    let configs = &call.services().configs;
    let who = call.identity.get().unwrap_or(&Identity::Anonymous);
    let resolved = configs.resolve_secrets(who, stored).await;
    if matches!(resolved, Err(Error::Unavailable(_)))
        && !call.client.is_asked_to_move()
        && configs.releases.resolver.is_resolvable_only_elsewhere(key).await
    {
        call.client.request_reconnect(None);
    }
    resolved
}

/// The client properties that gray rules match against.
fn gray_match_properties(call: &Call) -> Client<'_> {
    Client {
        ip: &call.client.setup.client_ip,
        tag: client_tag(call),
        labels: Some(&*call.client.setup.labels),
    }
}

/// The gray release tag of the request, or else of the connection.
fn client_tag(call: &Call) -> Option<&str> {
    let tag = call.payload.header(TAG_HEADER);
    tag.or_else(|| call.client.setup.label(TAG_HEADER))
        .filter(|tag| !tag.is_empty())
}

const TAG_HEADER: &str = "Vipserver-Tag";

/// Builds a config query response without the config's content.
fn response_without_content(reading: &ServedVersion) -> ConfigQueryResponse<'_> {
    match reading.chosen() {
        ChosenVersion::Stable(entry) => stable_version_response(entry),
        ChosenVersion::Matched(gray) => {
            let tag = match gray.rule.kind {
                RuleKind::Tag => Some(&*gray.rule.expression),
                RuleKind::Beta
                | RuleKind::Label
                | RuleKind::LabelTerms
                | RuleKind::Percent
                | RuleKind::Other(_) => None,
            };
            gray_version_response(gray, tag)
        }
        ChosenVersion::Tag(gray, tag) => gray_version_response(gray, Some(tag)),
    }
}

/// Clients since 3.3 send the MD5 of their cached content. If it is current, the content is omitted from the response,
/// and the client combines the remaining fields with its cached content.
fn not_modified_response(response: ConfigQueryResponse<'_>) -> ConfigQueryResponse<'_> {
    ConfigQueryResponse {
        content: None,
        md5: response.md5,
        content_type: response.content_type,
        last_modified: response.last_modified,
        beta: response.beta,
        ..ConfigQueryResponse::failure(code::NOT_MODIFIED, "not modified")
    }
}

fn stable_version_response(entry: &Entry) -> ConfigQueryResponse<'_> {
    ConfigQueryResponse {
        md5: Some(md5_text(&entry.md5_hex)),
        content_type: Some(entry.attributes.kind.as_str().into()),
        encrypted_data_key: Some((&*entry.attributes.encrypted_data_key).into()),
        last_modified: entry.modified_ms,
        ..ConfigQueryResponse::ok()
    }
}

fn gray_version_response<'a>(gray: &'a GrayVersion, tag: Option<&'a str>) -> ConfigQueryResponse<'a> {
    ConfigQueryResponse {
        md5: Some(md5_text(&gray.md5_hex)),
        content_type: Some(gray.attributes.kind.as_str().into()),
        encrypted_data_key: Some((&*gray.attributes.encrypted_data_key).into()),
        last_modified: gray.modified_ms,
        beta: gray.rule.kind == RuleKind::Beta,
        tag: tag.map(Text::from),
        ..ConfigQueryResponse::ok()
    }
}

fn md5_text(md5: &Md5Hex) -> Text<'_> {
    md5.as_str().into()
}

/// The content as a string. Content that is not UTF-8 (imported, or caused by a bug) results in an error instead of a
/// corrupted string.
fn content_as_utf8<'a>(key: &ConfigKey, content: &'a [u8]) -> Result<Text<'a>, Failure> {
    let text = std::str::from_utf8(content);
    let text = text.map_err(|_| Error::Internal(format!("the content of {key} is not valid UTF-8")))?;
    Ok(text.into())
}

async fn publish<'a>(
    call: &'a Call,
    request: ConfigPublishRequest<'a>,
) -> Result<ConfigPublishResponse<'a>, Failure> {
    let ConfigPublishRequest {
        data_id,
        group,
        tenant,
        content,
        cas_md5,
        addition_map,
        ..
    } = request;
    let more = |key: &str| addition_map.get(key).map(Cow::as_ref);
    let new = PublishRequest {
        name: config_name(&tenant, &group, &data_id),
        content: (!content.is_empty()).then_some(content),
        tag: more("tag"),
        beta_ips: more("betaIps"),
        cas_md5: cas_md5.as_deref(),
        app_name: more("appName"),
        config_tags: more("config_tags").map(Cow::Borrowed),
        description: more("desc"),
        purpose: more("use"),
        effect: more("effect"),
        kind: more("type"),
        schema: more("schema"),
        encrypted_data_key: more("encryptedDataKey"),
        source_user: more("src_user"),
        ..PublishRequest::default()
    };
    let services = call.services();
    let publication = services.configs.prepare_publish(new, &call.caller())?;
    let warning = services.configs.publish(publication, &call.caller()).await?;
    Ok(ConfigPublishResponse {
        message: warning.map(Text::from),
        ..ConfigPublishResponse::ok()
    })
}

async fn remove<'a>(
    call: &'a Call,
    request: ConfigRemoveRequest<'a>,
) -> Result<ConfigRemoveResponse<'a>, Failure> {
    let key = config_name(&request.tenant, &request.group, &request.data_id).key()?;
    let tag = non_blank_value(request.tag.as_ref());
    tag.map_or(Ok(()), validate::tag)
        .map_err(|invalid| Error::Invalid(invalid.to_string()))?;
    let selector = tag.map_or(VersionSelector::Stable, VersionSelector::tag);
    let warnings = call
        .services()
        .configs
        .remove(key, selector, &call.caller())
        .await?;
    Ok(ConfigRemoveResponse {
        message: (!warnings.is_empty()).then(|| Text::from(warnings.join("; "))),
        ..ConfigRemoveResponse::ok()
    })
}

/// The config's namespace, group and Data ID as sent by the client. Over gRPC, missing and empty parts are
/// equivalent.
fn config_name<'a>(tenant: &'a str, group: &'a str, data_id: &'a str) -> RawConfigName<'a> {
    let part = |text: &'a str| (!text.is_empty()).then_some(text);
    RawConfigName {
        namespace: part(tenant),
        group: part(group),
        data_id: part(data_id),
    }
}

/// An optional field. SDKs omit it, or send it as null or blank, when it has no value.
fn non_blank_value<'a>(text: Option<&'a Text<'_>>) -> Option<&'a str> {
    text.map(AsRef::as_ref)
        .filter(|text: &&str| !text.trim().is_empty())
}
