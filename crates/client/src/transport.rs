//! HTTP requests to a server. Logs in before the first request that needs it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use http::{Method, Request, Response, StatusCode, request};
use percent_encoding::percent_decode;
use tokio::time::Instant;

use super::failover::{Failover, Reading, parse_nacos_urls};
use super::{ClientError, Result, error_responses};
use crate::http::{Body, HttpClient, HttpError, Route, Tls, TlsFiles, Url};

/// Age after which a rejected token is assumed to have expired. A new login costs the server 50 ms of CPU
/// time.
const ASSUMED_TOKEN_LIFETIME: Duration = Duration::from_mins(1);

/// Credentials for the server.
#[derive(Clone, Debug)]
pub enum Credentials {
    /// No credentials.
    None,
    /// Username and password.
    Password(String, String),
    /// An access token or API token.
    Token(String),
    /// No credentials at first. If a request is rejected, the function obtains a token through the data directory of a
    /// node on this machine.
    LocalCli(PathBuf, fn(&Path) -> Option<String>),
}

/// Read consistency level. Other products ignore the parameter that requests it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadConsistency {
    /// The server's configured default.
    #[default]
    Default,
    /// The response reflects every acknowledged write, or the request fails. For callers that compare before they
    /// write.
    Linearizable,
    /// Linearizable if possible. Otherwise a warning is reported, and subsequent reads may be stale.
    PreferLinearizable,
    /// The node's local state, even if the node is lagging.
    Local,
}

impl ReadConsistency {
    fn query_param_value(self) -> Option<(&'static str, &'static str)> {
        match self {
            ReadConsistency::Default => None,
            ReadConsistency::Linearizable | ReadConsistency::PreferLinearizable => {
                Some(("consistency", "linearizable"))
            }
            ReadConsistency::Local => Some(("consistency", "local")),
        }
    }
}

/// The known effect of write requests, from most to least certain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteStatus {
    /// None was sent, or the server rejected them.
    #[default]
    NotApplied,
    /// The server responded with status 500.
    ServerError,
    /// The server accepted one, or its response was lost.
    MaybeApplied,
}

/// A request to the Nacos HTTP API.
#[derive(Clone, Copy, Debug)]
pub(super) struct ApiRequest<'a> {
    pub(super) method: &'a Method,
    pub(super) path: &'a str,
    pub(super) params: &'a [(&'a str, &'a str)],
    pub(super) headers: &'a [(&'static str, &'a str)],
}

/// A complete HTTP response.
#[derive(Clone, Debug)]
pub struct HttpResponse {
    /// Response status.
    pub status: StatusCode,
    /// Response headers.
    pub headers: HeaderMap,
    /// Response body.
    pub body: Bytes,
}

impl HttpResponse {
    pub(super) async fn read(response: Response<Body>) -> crate::http::Result<HttpResponse> {
        let (head, body) = response.into_parts();
        Ok(HttpResponse {
            status: head.status,
            headers: head.headers,
            body: body.read_to_end().await?,
        })
    }

    /// The body as text.
    pub fn body_text(&self) -> String {
        String::from_utf8_lossy(&self.body).trim().to_owned()
    }

    /// Parses the body of a response from `path` as JSON.
    pub(super) fn json(&self, path: &str) -> Result<serde_json::Value> {
        serde_json::from_slice(&self.body).map_err(|error| {
            ClientError::Refused(format!("the response from {path} is not valid JSON: {error}").into())
        })
    }
}

/// A response whose body is still being received.
#[derive(Debug)]
pub struct StreamedResponse {
    /// Response headers.
    pub headers: HeaderMap,
    body: Body,
}

impl StreamedResponse {
    /// The next chunk of the body; `None` at the end.
    ///
    /// # Errors
    /// The connection was interrupted.
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>> {
        Ok(self.body.next_chunk().await?)
    }
}

/// Parses the URL of a Nacos-compatible server. The default port is 8848, or 443 with TLS.
///
/// # Errors
/// The string is not an HTTP URL.
pub fn parse_nacos_url(text: &str) -> crate::http::Result<Url> {
    Url::parse_with_port(text, 8848)
}

/// An authenticating HTTP connection to a server.
#[derive(Clone, Debug)]
pub struct Transport {
    /// The node that receives the next request.
    pub(super) http: HttpClient,
    /// `None` for callers that choose the node and handle unknown outcomes themselves, such as the registry sync.
    pub(super) failover: Option<Failover>,
    /// The gRPC port, if it is not the HTTP port + 1000.
    #[cfg(feature = "grpc")]
    pub(super) grpc_port: Option<u16>,
    pub(super) credentials: Credentials,
    /// The access token from the login.
    pub(super) token: Option<String>,
    /// Time of the last login.
    logged_in: Instant,
    /// Callback for warnings in the server's responses.
    pub(super) on_warning: fn(&str),
    pub(super) read_consistency: ReadConsistency,
    pub(super) write_status: WriteStatus,
}

impl Transport {
    /// Creates a transport that fails over between `urls`, which are separated by commas. Each is `http://host:port`,
    /// optionally followed by the server's path prefix. The default prefix is `/nacos`. Credentials in the first URL are
    /// used unless `login` provides some.
    ///
    /// # Errors
    /// An element is not an HTTP URL, or a TLS file is unreadable or invalid.
    pub fn new(urls: &str, login: Credentials, files: &TlsFiles) -> Result<Transport> {
        let urls = parse_nacos_urls(urls)?;
        let has_tls = urls.iter().any(|url| url.is_tls);
        let tls = has_tls.then(|| Tls::new(files)).transpose()?;
        let mut routes = urls.into_iter().map(|url| Route {
            tls: tls.clone(),
            ..Route::direct(url)
        });

        let first = routes.next().expect("a list of URLs is never empty");
        let standby = routes.map(http_client).collect::<Result<_>>()?;
        Ok(Transport {
            failover: Some(Failover::new(standby)),
            ..Transport::with_route(first, login)?
        })
    }

    /// Creates a transport for one server, with a proxy, an address filter or custom limits.
    ///
    /// # Errors
    /// A TLS file is unreadable or invalid.
    pub fn with_route(route: Route, credentials: Credentials) -> Result<Transport> {
        let credentials = match (credentials, &route.url.credentials) {
            (Credentials::None | Credentials::LocalCli(..), Some(in_url)) => {
                let (name, password) = in_url.name_and_password();
                Credentials::Password(name, password)
            }
            (credentials, _) => credentials,
        };
        let http = http_client(route)?;
        Ok(Transport {
            #[cfg(feature = "grpc")]
            grpc_port: None,
            http,
            failover: None,
            credentials,
            token: None,
            logged_in: Instant::now(),
            on_warning: |_| {},
            write_status: WriteStatus::default(),
            read_consistency: ReadConsistency::Default,
        })
    }

    /// Calls `on_warning` with each warning that the server returns for an applied change.
    pub fn with_warning_handler(mut self, on_warning: fn(&str)) -> Transport {
        self.on_warning = on_warning;
        self
    }

    /// Sets the read consistency level.
    pub fn with_read_consistency(mut self, reads: ReadConsistency) -> Transport {
        self.read_consistency = reads;
        self
    }

    /// Reuses the token of another transport, because servers rate-limit logins.
    pub(super) fn reuse_token_of(&mut self, other: &Transport) {
        self.token.clone_from(&other.token);
        self.logged_in = other.logged_in;
    }

    /// Sends a request and reads the complete response.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`]. An error status is returned as a normal response.
    pub(super) async fn send_api_request(&mut self, asked: ApiRequest<'_>) -> Result<HttpResponse> {
        self.log_in().await?;
        let response = self.request_without_login(asked).await?;
        if self.prepare_retry(response.status) {
            self.log_in().await?;
            return self.request_without_login(asked).await;
        }
        Ok(response)
    }

    /// Sends a request with a body of this content type and reads the complete response.
    ///
    /// # Errors
    /// The same as `Transport::send_api_request`.
    pub(super) async fn request_with_body(
        &mut self,
        path: &str,
        params: &[(&str, &str)],
        content_type: &str,
        body: &Bytes,
    ) -> Result<HttpResponse> {
        self.log_in().await?;
        let response = self.post_body(path, params, content_type, body).await?;
        if self.prepare_retry(response.status) {
            self.log_in().await?;
            return self.post_body(path, params, content_type, body).await;
        }
        Ok(response)
    }

    async fn post_body(
        &mut self,
        path: &str,
        params: &[(&str, &str)],
        content_type: &str,
        body: &Bytes,
    ) -> Result<HttpResponse> {
        let request = self
            .add_token_headers(Request::post(path_with_query(path, params)))
            .header(CONTENT_TYPE, content_type)
            .body(body.clone());
        let request = request.map_err(|error| ClientError::Unreachable(error.to_string().into()))?;
        read_response(self.exchange(request, Reading::Complete).await?).await
    }

    async fn request_without_login(&mut self, asked: ApiRequest<'_>) -> Result<HttpResponse> {
        let response = read_response(self.send(asked, Reading::Complete).await?).await?;
        if let Some(warning) = response.headers.get("x-rnacos-warning") {
            (self.on_warning)(&percent_decode(warning.as_bytes()).decode_utf8_lossy());
        }
        Ok(response)
    }

    /// Sends a request and returns the body as a stream. An error response is read completely.
    ///
    /// # Errors
    /// The same as `Transport::send_api_request`.
    pub fn stream<'a>(
        &'a mut self,
        path: &'a str,
        params: &'a [(&'a str, &'a str)],
    ) -> BoxFuture<'a, Result<std::result::Result<StreamedResponse, HttpResponse>>> {
        Box::pin(async move {
            self.log_in().await?;
            let asked = ApiRequest {
                method: &Method::GET,
                path,
                params,
                headers: &[],
            };
            let mut response = self.send(asked, Reading::Streamed).await?;
            if self.prepare_retry(response.status()) {
                read_response(response).await?;
                self.log_in().await?;
                response = self.send(asked, Reading::Streamed).await?;
            }
            if response.status().is_success() {
                let (head, body) = response.into_parts();
                let headers = head.headers;
                return Ok(Ok(StreamedResponse { headers, body }));
            }
            read_response(response).await.map(Err)
        })
    }

    /// After a rejection, discards a token that may have expired, or tries to obtain one through the data directory.
    /// Returns whether the request can be retried.
    fn prepare_retry(&mut self, status: StatusCode) -> bool {
        let is_unknown = [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&status);
        match &self.credentials {
            Credentials::None | Credentials::Token(_) => false,
            Credentials::Password(..) => {
                let is_old = is_unknown && self.logged_in.elapsed() > ASSUMED_TOKEN_LIFETIME;
                is_old && self.token.take().is_some()
            }
            // A node that has just started has not loaded its users yet, and reports that it is unavailable.
            Credentials::LocalCli(dir, token_of)
                if is_unknown || status == StatusCode::SERVICE_UNAVAILABLE =>
            {
                // Replace an existing token too: a node restart invalidates it.
                let before = self.token.take();
                self.token = token_of(dir);
                self.token.is_some() && self.token != before
            }
            Credentials::LocalCli(..) => false,
        }
    }

    /// Obtains a token with username and password, if there is none yet.
    pub(super) fn log_in(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if self.token.is_some() {
                return Ok(());
            }
            let (name, password) = match &self.credentials {
                Credentials::None | Credentials::LocalCli(..) => return Ok(()),
                Credentials::Token(token) => {
                    self.token = Some(token.clone());
                    return Ok(());
                }
                Credentials::Password(name, password) => (name.clone(), password.clone()),
            };
            self.logged_in = Instant::now();
            self.log_in_with_password(&name, &password).await
        })
    }

    async fn log_in_with_password(&mut self, name: &str, password: &str) -> Result<()> {
        let params = [("username", name), ("password", password)];
        let mut asked = ApiRequest {
            method: &Method::POST,
            path: "/v3/auth/user/login",
            params: &params,
            headers: &[],
        };
        let mut response = self.request_without_login(asked).await?;
        if response.status == StatusCode::NOT_FOUND {
            asked.path = "/v1/auth/login";
            response = self.request_without_login(asked).await?;
        }
        let body: serde_json::Value = serde_json::from_slice(&response.body).unwrap_or_default();
        let token = [body.get("accessToken"), body.pointer("/data/accessToken")];
        match token.into_iter().flatten().find_map(serde_json::Value::as_str) {
            Some(token) => self.token = Some(token.to_owned()),
            None => {
                return Err(error_responses::login_error(name, &response));
            }
        }
        Ok(())
    }

    fn send<'a>(
        &'a mut self,
        asked: ApiRequest<'a>,
        reading: Reading,
    ) -> BoxFuture<'a, Result<Response<Body>>> {
        Box::pin(async move {
            let response = self.send_once(asked, reading).await?;
            let may_be_stale = self.read_consistency == ReadConsistency::PreferLinearizable
                && asked.method == Method::GET
                && !self.has_written();
            if !may_be_stale || response.status() != StatusCode::SERVICE_UNAVAILABLE {
                return Ok(response);
            }
            let rejection = read_response(response).await?;
            self.read_consistency = ReadConsistency::Local;
            let response = self.send_once(asked, reading).await;
            if response
                .as_ref()
                .is_ok_and(|response| response.status() != StatusCode::SERVICE_UNAVAILABLE)
            {
                let reason = error_responses::error_from_response(&rejection);
                (self.on_warning)(&format!(
                    "warning: the data may be stale, because the node could not confirm it with a leader ({reason})"
                ));
            } else {
                self.read_consistency = ReadConsistency::PreferLinearizable;
            }
            response
        })
    }

    async fn send_once(&mut self, asked: ApiRequest<'_>, reading: Reading) -> Result<Response<Body>> {
        let request = self.build_request(asked);
        let request = request.map_err(|error| ClientError::Unreachable(error.to_string().into()))?;
        let response = self.exchange(request, reading).await;
        if asked.method != Method::GET && !asked.path.ends_with("/login") {
            let status = match response.as_ref().map(|it| it.status().as_u16()) {
                Ok(300..500 | 501 | 503)
                | Err(HttpError::Unreachable { .. } | HttpError::Forbidden { .. }) => WriteStatus::NotApplied,
                Ok(500) => WriteStatus::ServerError,
                _ => WriteStatus::MaybeApplied,
            };
            self.write_status = self.write_status.max(status);
        }
        Ok(response?)
    }

    pub(super) fn add_token_headers(&self, request: request::Builder) -> request::Builder {
        let Some(token) = &self.token else {
            return request;
        };
        // Nacos and rnacos read the `Authorization` header; r-nacos reads `accessToken`.
        request
            .header(AUTHORIZATION, format!("Bearer {token}"))
            .header("accessToken", token)
    }

    fn build_request(&self, asked: ApiRequest<'_>) -> http::Result<Request<Bytes>> {
        let ApiRequest {
            method,
            path,
            params,
            headers,
        } = asked;
        let is_form = *method == Method::POST || *method == Method::PUT;
        let target = if is_form {
            path.to_owned()
        } else {
            let consistency = self
                .read_consistency
                .query_param_value()
                .filter(|_| *method == Method::GET);
            path_with_query(path, &[params, consistency.as_slice()].concat())
        };
        let mut request = self.add_token_headers(Request::builder().method(method).uri(target));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        if is_form {
            let form = HeaderValue::from_static("application/x-www-form-urlencoded;charset=UTF-8");
            return request.header(CONTENT_TYPE, form).body(form_body(params).into());
        }
        request.body(Bytes::new())
    }
}

fn http_client(mut route: Route) -> Result<HttpClient> {
    if route.url.prefix.is_empty() {
        "/nacos".clone_into(&mut route.url.prefix);
    }
    Ok(HttpClient::new(route)?)
}

fn url_encode_params(params: &[(&str, &str)]) -> String {
    let mut form = form_urlencoded::Serializer::new(String::new());
    form.extend_pairs(params).finish()
}

/// Encodes a form body. Percent-encoding triples the size of Chinese text, so a large form escapes only its field
/// separators.
fn form_body(params: &[(&str, &str)]) -> String {
    let form = url_encode_params(params);
    if form.len() <= error_responses::NACOS_FORM_BYTES_MAX {
        return form;
    }
    let escaped = |value: &str| value.replace('%', "%25").replace('&', "%26").replace('+', "%2B");
    let fields = params
        .iter()
        .map(|(name, value)| format!("{name}={}", escaped(value)));
    fields.collect::<Vec<_>>().join("&")
}

pub(super) fn path_with_query(path: &str, params: &[(&str, &str)]) -> String {
    if params.is_empty() {
        return path.to_owned();
    }
    format!("{path}?{}", url_encode_params(params))
}

fn read_response(response: Response<Body>) -> BoxFuture<'static, Result<HttpResponse>> {
    Box::pin(async move { Ok(HttpResponse::read(response).await?) })
}
