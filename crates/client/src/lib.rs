//! A client for Nacos-compatible servers over HTTP. It supports this server, Nacos 1 to 3 and r-nacos.
//!
//! The client starts with API v3 and falls back to v1 permanently if the server does not support it. [`http`] sends the
//! requests, and is also used to call other kinds of servers.

mod ai_resources;
mod attributes;
mod config_change;
mod config_lists;
mod configs;
mod encrypted;
mod error_message;
mod error_responses;
mod failover;
mod gray_and_auth_lists;
mod gray_steps;
mod gray_versions;
#[cfg(feature = "grpc")]
mod grpc;
mod history;
pub mod http;
mod implicit_namespaces;
mod limits;
mod listeners;
mod namespaces;
#[cfg(not(feature = "grpc"))]
mod no_grpc;
mod product_detection;
mod promotion;
mod public_tenant;
mod pushes;
mod registry_sync;
mod releases;
mod sdk_reads;
mod secrets;
mod service_settings;
mod services;
mod single_instances;
mod transport;
mod watch_connection;

use ::http::{HeaderMap, Method};
use bytes::Bytes;
use domain::api::parameters::EncodeParameters;
use domain::model::REASON_HEADER;
use serde_json::Value;
use tokio::time::Instant;

pub use self::ai_resources::ResourceMarks;
pub use self::attributes::Attributes;
pub use self::config_change::ConfigChange;
pub use self::config_lists::{ListedConfig, substring_pattern};
pub use self::configs::{Condition, Config, NewConfig};
pub use self::encrypted::is_cipher_data_id;
pub use self::error_message::Message;
pub use self::failover::parse_nacos_urls;
pub use self::gray_and_auth_lists::{AuthListKind, RemoteGrayVersion};
pub use self::gray_versions::GrayReleaseTarget;
pub use self::history::Version;
use self::http::HttpError;
pub use self::http::TlsFiles;
pub use self::implicit_namespaces::ImplicitNamespaces;
pub use self::limits::{DATA_KEYS_UNSUPPORTED_REASON, Limits, ServerInfo};
pub use self::listeners::{Listener, Listeners};
pub use self::namespaces::Namespace;
#[cfg(not(feature = "grpc"))]
use self::no_grpc as grpc;
pub use self::product_detection::Product;
pub use self::public_tenant::TENANTS_DIFFER_REASON;
pub use self::registry_sync::{ConnectedApplication, FullInstance, NamespaceServices};
pub use self::releases::{ReleaseOptions, UndoTarget};
pub use self::sdk_reads::SdkConfigRead;
pub use self::service_settings::{ClusterSettings, ServiceSettings};
pub use self::services::{Address, Instance, Service, ServiceInstance};
use self::transport::ApiRequest;
pub use self::transport::{
    Credentials, HttpResponse, ReadConsistency, StreamedResponse, Transport, WriteStatus, parse_nacos_url,
};
pub use self::watch_connection::{
    ChangeNotification, ConfigName, ConnectionModule, RequestSender, SYNC_CLIENT_VERSION, WatchConnection,
};
pub use domain::api::releases::{GrayStepResult, ReleaseResult, UndoResult};
pub use domain::model::Reason;
pub use gray_steps::RunningGrayRelease;

/// Reason why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// The requested item does not exist.
    #[error("{0}")]
    NotFound(Message),
    /// The item was modified concurrently.
    #[error("{0}")]
    Conflict(Message),
    /// The server requires a login, or the user does not have the permission.
    #[error("{0}")]
    NotAllowed(Message),
    /// The server rejected the request or could not execute it.
    #[error("{0}")]
    Refused(Message),
    /// The server did not respond.
    #[error("{0}")]
    Unreachable(Message),
}

impl ClientError {
    /// The cause, if it is one that programs handle.
    pub fn reason(&self) -> Option<Reason> {
        let (ClientError::NotFound(message)
        | ClientError::Conflict(message)
        | ClientError::NotAllowed(message)
        | ClientError::Refused(message)
        | ClientError::Unreachable(message)) = self;
        message.reason
    }

    /// Whether the server does not support the route, for example because it is another product.
    pub fn is_unsupported(&self) -> bool {
        self.reason() == Some(Reason::Unsupported)
    }

    /// Whether a retry may succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self, ClientError::Unreachable(_) | ClientError::Refused(_))
    }
}

impl From<HttpError> for ClientError {
    fn from(error: HttpError) -> ClientError {
        ClientError::Unreachable(Message::new(error.to_string(), error.reason()))
    }
}

/// The error for a failure on a gRPC connection.
fn grpc_connection_error(reason: &dyn std::fmt::Display) -> ClientError {
    let text = format!("gRPC connection failed: {reason}");
    ClientError::Unreachable(Message::new(&*text, self::http::tls_failure(&text)))
}

/// Result of a request.
pub type Result<T> = std::result::Result<T, ClientError>;

/// Identifies a config or a service: namespace, group, and Data ID or name.
pub type ResourceKey<'a> = (&'a str, &'a str, &'a str);

/// A client for one server. A clone shares the credentials but has its own connection, so clones can send requests
/// concurrently.
#[derive(Clone, Debug)]
pub struct Client {
    transport: Transport,
    /// Whether the server only supports API v1.
    is_v1_only: bool,
    /// Whether the server has responded to an API v3 request.
    supports_v3: bool,
    /// Time and cause of the last failed gRPC connection for an encrypted config.
    grpc_failure: Option<(Instant, ClientError)>,
    public_tenant: public_tenant::LastCheck,
}

impl Client {
    /// Creates a client, which connects on the first request.
    pub fn new(transport: Transport) -> Client {
        Client {
            transport,
            is_v1_only: false,
            supports_v3: false,
            grpc_failure: None,
            public_tenant: Default::default(),
        }
    }

    /// Returns what is known about the write requests since the last call.
    pub fn take_write_status(&mut self) -> WriteStatus {
        std::mem::take(&mut self.transport.write_status)
    }

    /// Sets the consistency level of reads.
    pub fn set_read_consistency(&mut self, reads: ReadConsistency) {
        self.transport.read_consistency = reads;
    }

    /// The consistency level of reads, which falls to [`ReadConsistency::Local`] after a preferred one has failed.
    pub fn read_consistency(&self) -> ReadConsistency {
        self.transport.read_consistency
    }

    /// Sets how long the server may take to respond.
    pub fn set_response_timeout(&mut self, timeout: std::time::Duration) {
        self.transport.http.set_response_timeout(timeout);
        if let Some(failover) = &mut self.transport.failover {
            failover.set_response_timeout(timeout);
        }
    }

    /// Reuses the access token of another client that has just sent a request.
    pub fn reuse_token_of(&mut self, other: &Client) {
        self.transport.reuse_token_of(&other.transport);
    }

    /// Creates a client for a server that only supports API v1.
    pub fn new_v1_only(transport: Transport) -> Client {
        Client {
            is_v1_only: true,
            ..Client::new(transport)
        }
    }

    /// Sends a request with API v3. `None` if the server does not support it.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn request_v3(
        &mut self,
        verb: Method,
        path: &str,
        params: &[(&str, &str)],
    ) -> Result<Option<Value>> {
        self.send_v3_request(ApiRequest {
            method: &verb,
            path,
            params,
            headers: &[],
        })
        .await
    }

    async fn send_v3_request(&mut self, asked: ApiRequest<'_>) -> Result<Option<Value>> {
        Ok(self
            .send_v3_request_for_headers(asked)
            .await?
            .map(|(_, data)| data))
    }

    async fn send_v3_request_for_headers(
        &mut self,
        asked: ApiRequest<'_>,
    ) -> Result<Option<(HeaderMap, Value)>> {
        if self.is_v1_only {
            return Ok(None);
        }
        let response = self.fetch_v3_response(asked).await?;
        if response.is_none() && self.supports_v3 {
            let reason = format!(
                "the server does not support this operation: it has no endpoint {}",
                asked.path
            );
            return Err(ClientError::Refused(Message::new(reason, Reason::Unsupported)));
        }
        self.is_v1_only = response.is_none();
        Ok(response)
    }

    /// The data of an API v3 response. `None` if the server does not have the route.
    async fn fetch_v3_data(&mut self, asked: ApiRequest<'_>) -> Result<Option<Value>> {
        Ok(self.fetch_v3_response(asked).await?.map(|(_, data)| data))
    }

    async fn fetch_v3_response(&mut self, asked: ApiRequest<'_>) -> Result<Option<(HeaderMap, Value)>> {
        let response = self.transport.send_api_request(asked).await?;
        let data = self
            .parse_v3_data(&response)
            .map_err(|error| error_responses::explain_oversized_form(error, asked.params))?;
        Ok(data.map(|data| (response.headers, data)))
    }

    /// Posts JSON to an rnacos-specific route.
    ///
    /// # Errors
    /// The server does not have the route or rejects the request.
    pub async fn post_extension_json(
        &mut self,
        path: &str,
        params: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> Result<Value> {
        let response = self
            .transport
            .request_with_body(path, params, "application/json", &body.into())
            .await?;
        self.parse_v3_data(&response)?.ok_or_else(unsupported_error)
    }

    /// Like [`Client::post_extension_json`], but also returns the results of an import that was interrupted.
    ///
    /// # Errors
    /// The server does not have the route or rejects the request.
    pub async fn post_import_items(
        &mut self,
        path: &str,
        params: &[(&str, &str)],
        items: impl Into<Bytes>,
    ) -> Result<Value> {
        let response = self
            .transport
            .request_with_body(path, params, "application/json", &items.into())
            .await?;
        if error_responses::reason_of(&response) == Some(Reason::ImportInterrupted)
            && let Ok(mut body) = serde_json::from_slice::<Value>(&response.body)
            && let Some(results) = body.get_mut("data")
        {
            return Ok(results.take());
        }
        self.parse_v3_data(&response)?.ok_or_else(unsupported_error)
    }

    /// Uploads a file as the field `file` of a form.
    ///
    /// # Errors
    /// The server does not have the route or rejects the request.
    pub async fn upload_extension_file(
        &mut self,
        path: &str,
        params: &[(&str, &str)],
        file: &[u8],
    ) -> Result<Value> {
        // If the zip file happens to contain this boundary, the server rejects the form.
        const MULTIPART_BOUNDARY: &str = "rnacos-7d1f6a52c08b4e93";
        let head = format!(
            "--{MULTIPART_BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"file.zip\"\r\nContent-Type: \
             application/zip\r\n\r\n"
        );
        let tail = format!("\r\n--{MULTIPART_BOUNDARY}--\r\n");
        let body = Bytes::from([head.as_bytes(), file, tail.as_bytes()].concat());
        let kind = format!("multipart/form-data; boundary={MULTIPART_BOUNDARY}");
        let response = self
            .transport
            .request_with_body(path, params, &kind, &body)
            .await?;
        self.parse_v3_data(&response)?.ok_or_else(unsupported_error)
    }

    fn parse_v3_data(&mut self, response: &HttpResponse) -> Result<Option<Value>> {
        let mut body = serde_json::from_slice::<Value>(&response.body).ok();
        let code = body
            .as_ref()
            .and_then(|body| body.get("code"))
            .and_then(Value::as_i64);
        let Some((body, code)) = body.as_mut().zip(code) else {
            if response.status.as_u16() == 404 {
                return Ok(None);
            }
            return Err(error_responses::error_from_response(response));
        };
        self.supports_v3 = true;
        if response.status.is_success() && code == 0 {
            return Ok(Some(body.get_mut("data").map(Value::take).unwrap_or_default()));
        }
        Err(error_responses::error_from_v3_code(response, code, body))
    }

    /// Sends a request with API v1.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn request_v1(
        &mut self,
        verb: Method,
        path: &str,
        params: &[(&str, &str)],
    ) -> Result<HttpResponse> {
        self.send_v1_request(ApiRequest {
            method: &verb,
            path,
            params,
            headers: &[],
        })
        .await
    }

    async fn send_v1_request(&mut self, asked: ApiRequest<'_>) -> Result<HttpResponse> {
        let mut response = self.transport.send_api_request(asked).await?;
        // Nacos 1.4.8 ignores the form of a POST to a naming route. A form still comes first, because a URL is limited to
        // a few kilobytes.
        let is_form_ignored = asked.method == Method::POST
            && response.status.as_u16() == 400
            && response.body_text().contains("Param 'serviceName' is required");
        if is_form_ignored {
            let path = transport::path_with_query(asked.path, asked.params);
            let with_query = ApiRequest {
                path: &path,
                params: &[],
                ..asked
            };
            response = self.transport.send_api_request(with_query).await?;
        }
        // A proxy can respond with status 200 and a page of its own.
        let is_page = asked.method != Method::GET && response.body.trim_ascii_start().starts_with(b"<");
        if response.status.is_success() && !is_page {
            return Ok(response);
        }
        Err(error_responses::explain_oversized_form(
            error_responses::error_from_response(&response),
            asked.params,
        ))
    }

    async fn request_v1_json(&mut self, verb: Method, path: &str, params: &[(&str, &str)]) -> Result<Value> {
        let response = self.request_v1(verb, path, params).await?;
        response.json(path)
    }

    /// Checks the health of the server or, with `only_ready`, its readiness for new clients.
    ///
    /// # Errors
    /// The server is unhealthy or not ready, with the reason, or does not respond.
    pub async fn check_health(&mut self, only_ready: bool) -> Result<()> {
        let probe = [("probe", if only_ready { "pod" } else { "health" })];
        let well = self
            .request_v3(Method::GET, "/v3/admin/core/state/readiness", &probe)
            .await?;
        if well.is_none() {
            self.request_v1(Method::GET, "/v1/console/health/readiness", &probe)
                .await?;
        }
        Ok(())
    }

    /// Sends a request and returns the body as a stream, for large responses.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn request_streamed(
        &mut self,
        path: &str,
        params: &[(&str, &str)],
    ) -> Result<StreamedResponse> {
        let streamed = self.transport.stream(path, params).await?;
        match streamed {
            Ok(streamed) => Ok(streamed),
            Err(response) => Err(error_responses::error_from_download(&response)),
        }
    }

    /// Sends an rnacos-specific request, which Nacos and r-nacos do not support.
    ///
    /// # Errors
    /// The server does not support the request or rejects it.
    pub async fn request_extension(
        &mut self,
        verb: Method,
        path: &str,
        params: &[(&str, &str)],
    ) -> Result<Value> {
        let response = self.request_extension_if_supported(verb, path, params).await?;
        response.ok_or_else(unsupported_error)
    }

    /// Like [`Client::request_extension`], with the parameter struct that the route declares.
    ///
    /// # Errors
    /// As [`Client::request_extension`].
    pub async fn request_typed(
        &mut self,
        verb: Method,
        path: &str,
        params: &dyn EncodeParameters,
    ) -> Result<Value> {
        let response = self.request_typed_if_supported(verb, path, params).await?;
        response.ok_or_else(unsupported_error)
    }

    /// Like [`Client::request_typed`]; `None` if the server does not support the request.
    async fn request_typed_if_supported(
        &mut self,
        verb: Method,
        path: &str,
        params: &dyn EncodeParameters,
    ) -> Result<Option<Value>> {
        let pairs = params.to_pairs();
        let pairs = Vec::from_iter(pairs.iter().map(|(name, value)| (*name, value.as_str())));
        self.request_extension_if_supported(verb, path, &pairs).await
    }

    /// Sends a change, and returns the reason that the server gives for a success without an effect.
    ///
    /// # Errors
    /// As [`Client::request_extension`].
    pub async fn request_change(
        &mut self,
        verb: Method,
        path: &str,
        params: &[(&str, &str)],
    ) -> Result<Option<Reason>> {
        if self.is_v1_only {
            return Err(unsupported_error());
        }
        let request = ApiRequest {
            method: &verb,
            path,
            params,
            headers: &[],
        };
        let response = self.transport.send_api_request(request).await?;
        self.parse_v3_data(&response)?.ok_or_else(unsupported_error)?;
        let code = response
            .headers
            .get(REASON_HEADER)
            .and_then(|code| code.to_str().ok());
        Ok(code.and_then(Reason::from_code))
    }

    /// Sends an rnacos-specific request; `None` if the server does not support it. The server may still support the
    /// rest of API v3.
    async fn request_extension_if_supported(
        &mut self,
        method: Method,
        path: &str,
        params: &[(&str, &str)],
    ) -> Result<Option<Value>> {
        if self.is_v1_only {
            return Ok(None);
        }
        let method = &method;
        let headers = &[];
        self.fetch_v3_data(ApiRequest {
            method,
            path,
            params,
            headers,
        })
        .await
    }

    /// Fetches all pages of an rnacos-specific list.
    ///
    /// # Errors
    /// As [`Client::request_extension`].
    pub async fn fetch_all_extension_pages(
        &mut self,
        path: &str,
        params: &[(&str, &str)],
    ) -> Result<Vec<Value>> {
        let mut found = Vec::new();
        for number in 1_u64.. {
            let number = number.to_string();
            let page = [("pageNo", number.as_str()), ("pageSize", "500")];
            let response = self
                .request_extension(Method::GET, path, &[params, &page].concat())
                .await?;
            let (mut items, total) = page_rows_and_total(&response);
            let is_last = items.is_empty();
            found.append(&mut items);
            if is_last || found.len() as u64 >= total {
                break;
            }
        }
        Ok(found)
    }
}

/// The error for a successful response that does not have the expected form. It must not be read as "nothing found".
fn invalid_response(what: &str) -> ClientError {
    ClientError::Refused(format!("the server sent an invalid response instead of {what}").into())
}

/// Like [`page_rows_and_total`], but rejects a response that is not a page.
fn parse_page(page: &Value) -> Result<(Vec<Value>, u64)> {
    let is_page = ["pageItems", "serviceList", "list", "totalCount", "count"]
        .iter()
        .any(|name| page.get(name).is_some());
    is_page
        .then(|| page_rows_and_total(page))
        .ok_or_else(|| invalid_response("a list"))
}

fn unsupported_error() -> ClientError {
    let text = "the server does not support this operation: it requires an rnacos server";
    ClientError::Refused(Message::new(text, Reason::Unsupported))
}

/// The value of the first of the given JSON fields that exists, as a string; empty if none exists.
fn first_field_as_string(value: &Value, names: &[&str]) -> String {
    let found = names
        .iter()
        .find_map(|name| value.get(name).filter(|value| !value.is_null()));
    match found {
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
        None => String::new(),
    }
}

/// The rows of a page, and the total number of rows.
fn page_rows_and_total(page: &Value) -> (Vec<Value>, u64) {
    let items = ["pageItems", "serviceList", "list"]
        .iter()
        .find_map(|name| page.get(name));
    let items = items.and_then(Value::as_array).cloned().unwrap_or_default();
    let total = ["totalCount", "count"].iter().find_map(|name| page.get(name));
    let total = total.and_then(Value::as_u64).unwrap_or(items.len() as u64);
    (items, total)
}

#[cfg(test)]
use watchdog as _;
