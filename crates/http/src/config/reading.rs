//! Reads a config for a client, in all versions of the API.

use std::sync::Arc;

use bytes::Bytes;
use http::HeaderMap;
use http::header::{CONTENT_TYPE, HeaderName, HeaderValue, LAST_MODIFIED};

use crate::form::Params;
use crate::guard;
use crate::handler_output::HandlerOutput;
use crate::read_consistency::requested_consistency;
use crate::reply::{Reply, TEXT_PLAIN_UTF8, disable_caching};
use crate::request::Request;
use crate::routes::Call;
use domain::api::links::SOURCE_HEADER;
use domain::config::{Client, ClientLabels, EntryWithAuthor, GrayVersion, RuleKind};
use domain::model::{Attributes, ConfigKey, HttpDate, Md5Hex};
use engine::error::{Error, Result};
use engine::shared_json::{SHARED_JSON_BYTES_MIN, SharedJson};
use rnacos_service::Services;
use rnacos_service::access::Identity;
use rnacos_service::config::{ChosenVersion, ConfigRead, ServedVersion};
use rnacos_service::relayed_reads::RelayedConfigRead;
use settings::Consistency;

const CONFIG_TYPE: HeaderName = HeaderName::from_static("config-type");
const CONTENT_MD5: HeaderName = HeaderName::from_static("content-md5");
const ENCRYPTED_DATA_KEY: HeaderName = HeaderName::from_static("encrypted-data-key");
const IS_BETA: HeaderName = HeaderName::from_static("isbeta");
const SOURCE: HeaderName = HeaderName::from_static(SOURCE_HEADER);
const TAG: HeaderName = HeaderName::from_static("tag");

/// How an API version renders a config or its absence.
#[derive(Clone, Copy)]
pub(super) enum ConfigRenderer {
    /// The config content is the response body.
    Plain(fn(Option<ServedVersion>) -> Result<Reply>),
    /// The content is a JSON string. Large content is passed pre-encoded, so it is encoded once for all clients.
    InJson(fn(Option<ServedVersion>, Option<SharedJson>) -> Result<Reply>),
}

impl ConfigRenderer {
    fn render(self, services: &Arc<Services>, who: &Identity, read: ConfigRead) -> Result<HandlerOutput> {
        match (self, read) {
            (_, ConfigRead::Missing) => self.reply(None, None).map(HandlerOutput::Ready),
            (_, ConfigRead::Unresolved(stored)) => {
                let configs = Arc::clone(&services.configs);
                let who = who.clone();
                Ok(HandlerOutput::deferred(async move {
                    self.reply(Some(configs.resolve_secrets(&who, stored).await?), None)
                }))
            }
            (ConfigRenderer::InJson(_), ConfigRead::Ready(version))
                if version.content().len() >= SHARED_JSON_BYTES_MIN =>
            {
                let clients = Arc::clone(&services.clients);
                Ok(HandlerOutput::deferred(async move {
                    let json = clients.large_contents.get_or_encode(version.content()).await;
                    self.reply(Some(version), json)
                }))
            }
            (_, ConfigRead::Ready(version)) => self.reply(Some(version), None).map(HandlerOutput::Ready),
        }
    }

    /// `json` is the encoded content, if it is shared between clients.
    fn reply(self, version: Option<ServedVersion>, json: Option<SharedJson>) -> Result<Reply> {
        let source = version.as_ref().and_then(ServedVersion::source);
        let source = source.and_then(|namespace| HeaderValue::from_str(namespace).ok());
        let mut reply = match self {
            ConfigRenderer::Plain(show) => show(version)?,
            ConfigRenderer::InJson(show) => show(version, json)?,
        };
        if let Some(source) = source {
            reply.headers_mut().insert(SOURCE, source);
        }
        Ok(reply)
    }
}

/// Reads the version of a config that the client sees, and renders it.
pub(super) fn read(call: &Call<'_>, key: ConfigKey, show: ConfigRenderer) -> Result<HandlerOutput> {
    let tag = call.params.get("tag");
    check_tag(tag)?;
    let client = gray_match_properties(call.request);
    let is_linearizable = is_linearizable_by_default(call.services, &call.params)?;
    let relayed_read = read_for_peer(call, &key, &client);
    if !is_linearizable && relayed_read.is_none() {
        return show.render(
            call.services,
            &call.identity,
            read_served_version(call.services, client, &key, tag)?,
        );
    }
    let services = Arc::clone(call.services);
    let tag = tag.map(str::to_owned);
    let who = call.identity.clone();
    Ok(HandlerOutput::deferred(async move {
        if let Some(read) = relayed_read
            && let Some(relayed) = services.relay_config_read(read).await
        {
            return show.reply(relayed.into_version(key, tag)?, None);
        }
        if is_linearizable {
            services.configs.catch_up().await?;
        }
        match show.render(
            &services,
            &who,
            read_served_version(&services, client, &key, tag.as_deref())?,
        )? {
            HandlerOutput::Ready(reply) => Ok(reply),
            HandlerOutput::Pending(reply) => reply.await,
        }
    }))
}

/// The read that a lagging or starting node sends to a current peer. `None` if this node answers the request itself.
fn read_for_peer(
    call: &Call<'_>,
    key: &ConfigKey,
    client: &GrayMatchProperties,
) -> Option<RelayedConfigRead> {
    let services = call.services;
    if !services.cluster.relays_reads() || requested_consistency(call).is_some() {
        return None;
    }
    // A peer cannot verify these identities, and would deny the read.
    if matches!(call.identity, Identity::LocalCli | Identity::Server) {
        return None;
    }
    let token = guard::find_token(services, call.request, &call.params, false);
    let address = guard::trusted_client_ip(call.request);
    Some(RelayedConfigRead {
        namespace: key.namespace().to_owned(),
        group: key.group().to_owned(),
        data_id: key.data_id().to_owned(),
        tag: call.params.get("tag").map(str::to_owned),
        caller: services.relayed_caller(Some(&call.identity), token, address),
        client_ip: client.ip.clone(),
        client_tag: client.tag.clone(),
        labels: ClientLabels::default(),
    })
}

pub(super) fn check_tag(tag: Option<&str>) -> Result<()> {
    let checked = tag.map_or(Ok(()), domain::model::validate::tag);
    checked.map_err(|invalid| Error::Invalid(invalid.to_string()))
}

/// True if the request has no `consistency` parameter and reads are linearizable by default. With an explicit
/// `consistency=linearizable`, this node has already caught up before the handler is called.
fn is_linearizable_by_default(services: &Services, params: &Params<'_>) -> Result<bool> {
    match params.get("consistency") {
        None | Some("") => Ok(services.configs.reads_are_linearizable()),
        Some(text) if Consistency::parse(text).is_some() => Ok(false),
        Some(text) => Err(Error::Invalid(format!("invalid consistency : {text}"))),
    }
}

/// The client properties that gray rules match against.
struct GrayMatchProperties {
    ip: String,
    tag: Option<String>,
}

fn gray_match_properties(request: &Request) -> GrayMatchProperties {
    GrayMatchProperties {
        ip: request.client_ip(),
        tag: request.header("vipserver-tag").map(str::to_owned),
    }
}

fn read_served_version(
    services: &Services,
    client: GrayMatchProperties,
    key: &ConfigKey,
    tag: Option<&str>,
) -> Result<ConfigRead> {
    let client = Client {
        ip: &client.ip,
        tag: client.tag.as_deref(),
        labels: None,
    };
    let read = services.configs.read(key, tag, &client);
    if read.relies_on_absence() {
        check_caught_up(services)?;
    }
    Ok(read)
}

/// Reads a config with all its attributes. Must be called on a blocking thread.
pub(super) fn read_config_details(services: &Services, key: &ConfigKey) -> Result<Option<EntryWithAuthor>> {
    let details = services.configs.detail(key)?;
    if details.is_none() {
        check_caught_up(services)?;
    }
    Ok(details)
}

/// Only a node that has caught up with the leader may conclude that a config does not exist, because a client that
/// receives "not found" deletes its cached config, and one that receives the parent's config replaces it.
fn check_caught_up(services: &Services) -> Result<()> {
    if services.cluster.readiness.is_up_to_date() {
        return Ok(());
    }
    Err(Error::Unavailable(
        "server is STARTING now: it has not caught up with the leader and may not have this config yet, please \
         try again later!"
            .to_owned(),
    ))
}

/// Headers and content of a config for HTTP clients.
pub(super) fn headers_and_content(reading: &ServedVersion) -> (HeaderMap, Bytes) {
    match reading.chosen() {
        ChosenVersion::Stable(entry) => {
            let headers = config_headers(&entry.attributes, entry.md5_hex, entry.last_modified);
            (headers, entry.content.clone())
        }
        ChosenVersion::Matched(gray) => {
            let mut headers = gray_headers(gray);
            if gray.rule.kind == RuleKind::Beta {
                headers.insert(IS_BETA, HeaderValue::from_static("true"));
            }
            (headers, gray.content.clone())
        }
        ChosenVersion::Tag(gray, tag) => {
            let mut headers = gray_headers(gray);
            if let Ok(tag) = HeaderValue::try_from(tag) {
                headers.insert(TAG, tag);
            }
            (headers, gray.content.clone())
        }
    }
}

fn gray_headers(gray: &GrayVersion) -> HeaderMap {
    config_headers(&gray.attributes, gray.md5_hex, gray.last_modified)
}

/// Response headers for a config. As in Nacos, `Encrypted-Data-Key` is always present and usually empty.
fn config_headers(attributes: &Attributes, md5: Md5Hex, modified: HttpDate) -> HeaderMap {
    let encrypted_data_key = &attributes.encrypted_data_key;
    let mut headers = HeaderMap::with_capacity(12);
    headers.insert(CONTENT_TYPE, TEXT_PLAIN_UTF8);
    headers.insert(CONFIG_TYPE, HeaderValue::from_static(attributes.kind.as_str()));
    insert_header(&mut headers, CONTENT_MD5, md5.as_bytes());
    insert_header(&mut headers, LAST_MODIFIED, modified.as_bytes());
    disable_caching(&mut headers);
    if encrypted_data_key.is_empty() {
        headers.insert(ENCRYPTED_DATA_KEY, HeaderValue::from_static(""));
    } else {
        insert_header(&mut headers, ENCRYPTED_DATA_KEY, encrypted_data_key.as_bytes());
    }
    headers
}

fn insert_header(headers: &mut HeaderMap, name: HeaderName, value: &[u8]) {
    // An encrypted data key with control characters cannot be sent as a header and is omitted.
    if let Ok(value) = HeaderValue::from_bytes(value) {
        headers.insert(name, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_key_invalid_as_header_is_omitted() {
        let md5 = domain::model::Md5::of(b"").hex();
        let shown = |key: &str| {
            let attributes = Attributes {
                encrypted_data_key: key.into(),
                ..Attributes::default()
            };
            let headers = config_headers(&attributes, md5, HttpDate::from_ms(0));
            let value = headers.get(ENCRYPTED_DATA_KEY);
            value.map(|value| value.to_str().expect("a text").to_owned())
        };
        assert_eq!(shown("k").as_deref(), Some("k"));
        assert_eq!(shown("").as_deref(), Some(""));
        assert_eq!(shown("a\nb"), None);
    }
}
