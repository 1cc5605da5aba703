//! Sends the requests of a command to one of several nodes.
//!
//! A request stays with its node until that node fails. What happens then depends on the request:
//!
//! - A read is repeated on the next node.
//! - A write is repeated only if it was never sent, or if the node has answered that it wrote nothing. Otherwise its
//!   outcome is unknown, and the caller gets an error that says so.
//!
//! A linearizable read precedes each write, so that a node that hangs or has no leader never receives one. The same read
//! precedes the first request of a writing command to another node, which therefore never returns older data.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use domain::model::Reason;
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::{Method, Request, Response, StatusCode};
use serde::Deserialize;
use tokio::time::{Instant, sleep, timeout};

use super::{HttpResponse, ReadConsistency, Transport, error_responses, parse_nacos_url};
use crate::http::{Body, HttpClient, HttpError, Result, Url};

/// Time for which a request is retried while nodes respond, but none can execute it. An election takes 2 s.
const RETRY_TIMEOUT: Duration = Duration::from_secs(15);
/// Delay after every node has been tried.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Interval at which a node must prove that it is alive while a read waits for its response.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);
/// Time after which a node that does not answer a liveness probe is skipped.
const LIVENESS_TIMEOUT: Duration = Duration::from_secs(3);

/// Any response proves that a node is alive, including the 404 of another product.
const LIVENESS_PATH: &str = "/v3/admin/core/state/liveness";
/// The cheapest linearizable read that every user may send.
const CATCH_UP_PATH: &str = "/v3/admin/core/namespace/check?namespaceId=public&consistency=linearizable";
/// Endings of the paths that accept a POST, but change nothing.
const READ_ONLY_PATH_ENDINGS: [&str; 5] = ["/login", "/plan", "/promotion", "/conflicts", "/rights"];

/// The nodes that a command does not use at the moment.
#[derive(Clone, Debug, Default)]
pub(super) struct Failover {
    /// The next node comes first. Empty if the command has one URL.
    standby: VecDeque<HttpClient>,
    /// Whether a write may have taken effect.
    has_written: bool,
    /// Whether the current node may have older data than the command has written, or has read from another node.
    may_be_behind: bool,
}

/// How the caller reads a successful response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    /// All at once, so an interrupted response can be requested again.
    Complete,
    /// As it arrives.
    Streamed,
}

/// The result of a request to one node.
enum Attempt {
    /// The node has executed or rejected the request.
    Answered(Response<Body>),
    /// The node cannot execute the request now, and has changed nothing.
    Unavailable(HttpResponse),
    /// The node has not responded, and has changed nothing.
    Unreachable(HttpError),
    /// The node may have executed a write.
    Unknown(HttpError),
}

/// Parses one or more URLs of Nacos-compatible servers, separated by commas. The result is never empty.
///
/// # Errors
/// An element is not an HTTP URL, or there is none.
pub fn parse_nacos_urls(text: &str) -> Result<Vec<Url>> {
    let mut elements: Vec<String> = Vec::new();
    for part in text.rsplit(',') {
        // A password may contain a comma. The part after it ends with `@HOST`, but has no scheme.
        let continues_password = |next: &&mut String| next.contains('@') && !next.contains("://");
        match elements.last_mut().filter(continues_password) {
            Some(next) if !part.contains('@') => *next = format!("{part},{next}"),
            _ => elements.push(part.to_owned()),
        }
    }

    let mut elements = Vec::from_iter(elements.iter().rev().map(|element| element.trim()));
    elements.retain(|element| !element.is_empty());
    if elements.is_empty() {
        return Err(HttpError::InvalidUrl(text.to_owned()));
    }
    elements.into_iter().map(parse_nacos_url).collect()
}

impl Failover {
    pub(super) fn new(standby: VecDeque<HttpClient>) -> Failover {
        Failover {
            standby,
            ..Failover::default()
        }
    }

    pub(super) fn set_response_timeout(&mut self, timeout: Duration) {
        for node in &mut self.standby {
            node.set_response_timeout(timeout);
        }
    }
}

impl Transport {
    /// The number of nodes that can receive a request.
    pub(super) fn node_count(&self) -> usize {
        1 + self.failover.as_ref().map_or(0, |it| it.standby.len())
    }

    /// Whether a write of this command may have taken effect.
    pub(super) fn has_written(&self) -> bool {
        self.failover.as_ref().is_some_and(|it| it.has_written)
    }

    /// Sends the following requests to the next node, if there are several.
    pub(super) fn use_next_node(&mut self) {
        let Some(failover) = &mut self.failover else {
            return;
        };
        let Some(next) = failover.standby.pop_front() else {
            return;
        };
        // The clone has no connection, which would be outdated at the next turn of this node.
        failover.standby.push_back(self.http.clone());
        failover.may_be_behind =
            failover.has_written || self.read_consistency == ReadConsistency::Linearizable;
        self.http = next;
    }

    /// Sends a request to the first node that can execute it.
    ///
    /// # Errors
    /// No node responds, or the outcome of a write is unknown.
    pub(super) async fn exchange(
        &mut self,
        request: Request<Bytes>,
        reading: Reading,
    ) -> Result<Response<Body>> {
        let is_write = self.failover.is_some() && is_write(&request);
        if self.node_count() > 1 {
            return Box::pin(self.exchange_with_any_node(&request, is_write, reading)).await;
        }
        if !is_write {
            return self.http.stream(request).await;
        }
        match Box::pin(self.send_write(request)).await {
            Attempt::Answered(response) => Ok(response),
            Attempt::Unavailable(response) => Ok(self.unread_response(response)),
            Attempt::Unreachable(error) | Attempt::Unknown(error) => Err(error),
        }
    }

    async fn exchange_with_any_node(
        &mut self,
        request: &Request<Bytes>,
        is_write: bool,
        reading: Reading,
    ) -> Result<Response<Body>> {
        let deadline = Instant::now() + RETRY_TIMEOUT;
        loop {
            let mut refusal = None;
            let mut failures = BTreeMap::new();
            for _ in 0..self.node_count() {
                match self.try_current_node(request, is_write, reading).await {
                    Attempt::Answered(response) => {
                        self.warn_about_skipped_nodes(&failures);
                        return Ok(response);
                    }
                    Attempt::Unknown(error) => {
                        self.use_next_node();
                        return Err(error);
                    }
                    Attempt::Unavailable(response) => refusal = Some(response),
                    Attempt::Unreachable(error) => {
                        failures.insert(self.http.route().url.authority(), cause_of(error));
                    }
                }
                self.use_next_node();
            }

            let Some(refusal) = refusal else {
                return Err(no_node_error(failures));
            };
            // `rnacos health` has its own timeout.
            if Instant::now() >= deadline || is_health_check(request) {
                return Ok(self.unread_response(refusal));
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn try_current_node(
        &mut self,
        request: &Request<Bytes>,
        is_write: bool,
        reading: Reading,
    ) -> Attempt {
        if is_write || self.failover.as_ref().is_some_and(|it| it.may_be_behind) {
            let mut catch_up = get_request(CATCH_UP_PATH);
            // The request itself has the same token, so its headers are valid.
            let with_token = self.add_token_headers(Request::builder());
            *catch_up.headers_mut() = with_token.headers_ref().cloned().unwrap_or_default();
            match self.send_read(catch_up, Reading::Complete).await {
                Attempt::Answered(_) => {}
                failure => return failure,
            }
            if let Some(failover) = &mut self.failover {
                failover.may_be_behind = false;
            }
        }

        if is_write {
            self.send_write(request.clone()).await
        } else {
            self.send_read(request.clone(), reading).await
        }
    }

    async fn send_read(&mut self, request: Request<Bytes>, reading: Reading) -> Attempt {
        let is_health_check = is_health_check(&request);
        let watchdog = wait_until_hung(self.http.clone());
        let attempt = async {
            let response = self.http.stream(request).await?;
            if reading == Reading::Streamed && response.status().is_success() {
                return Ok(Attempt::Answered(response));
            }
            let response = HttpResponse::read(response).await?;
            let is_unhealthy = is_health_check && response.status.is_server_error();
            Ok(if is_unhealthy || is_temporary_failure(&response) {
                Attempt::Unavailable(response)
            } else {
                Attempt::Answered(self.unread_response(response))
            })
        };
        let result = tokio::select! {
            biased;
            result = attempt => result,
            hung = watchdog => Err(hung),
        };
        result.unwrap_or_else(Attempt::Unreachable)
    }

    /// A write gets the full timeout, because only the response of its node can tell its outcome.
    async fn send_write(&mut self, request: Request<Bytes>) -> Attempt {
        let response = match self.http.stream(request).await {
            Ok(response) => HttpResponse::read(response).await,
            Err(error) => Err(error),
        };
        let attempt = match response {
            // A server that rejects the client's certificate has not read the request.
            Err(error) if error.reason().is_some() => return Attempt::Unreachable(error),
            Err(error @ HttpError::InvalidUrl(_)) => return Attempt::Unreachable(error),
            Err(error) => self.unknown_outcome(&cause_of(error)),
            Ok(response) if !is_temporary_failure(&response) => {
                Attempt::Answered(self.unread_response(response))
            }
            Ok(response) if has_written_nothing(&response) => return Attempt::Unavailable(response),
            Ok(response) => self.unknown_outcome(&error_responses::describe_failure(&response)),
        };
        if let Some(failover) = &mut self.failover {
            failover.has_written = true;
        }
        attempt
    }

    fn unknown_outcome(&self, cause: &str) -> Attempt {
        Attempt::Unknown(HttpError::NoResponse {
            server: self.http.route().url.authority(),
            why: format!("the outcome is unknown, and the change was not sent again ({cause})"),
        })
    }

    fn warn_about_skipped_nodes(&self, failures: &BTreeMap<String, String>) {
        for (node, cause) in failures {
            (self.on_warning)(&format!("skipped node {node}: {cause}"));
        }
    }

    /// Turns a complete response into one that the caller can read.
    fn unread_response(&self, complete: HttpResponse) -> Response<Body> {
        let mut response = Response::new(Body::from_bytes(complete.body, self.http.route().limits));
        *response.status_mut() = complete.status;
        *response.headers_mut() = complete.headers;
        response
    }
}

/// Completes when a node stops answering. A timeout for the request itself would also end slow ones, such as a backup.
async fn wait_until_hung(mut node: HttpClient) -> HttpError {
    loop {
        sleep(LIVENESS_INTERVAL).await;
        // A stopping node refuses connections, but completes its requests. So only silence counts.
        let probe = node.send_and_read(get_request(LIVENESS_PATH));
        if timeout(LIVENESS_TIMEOUT, probe).await.is_err() {
            return HttpError::NoResponse {
                server: node.route().url.authority(),
                why: format!("no response within {} s", LIVENESS_TIMEOUT.as_secs()),
            };
        }
    }
}

fn get_request(path: &'static str) -> Request<Bytes> {
    let mut request = Request::new(Bytes::new());
    *request.uri_mut() = http::Uri::from_static(path);
    request
}

fn is_write(request: &Request<Bytes>) -> bool {
    let path = request.uri().path();
    let is_read_only_path = READ_ONLY_PATH_ENDINGS.iter().any(|ending| path.ends_with(ending));
    request.method() != Method::GET && !is_read_only_path && !is_dry_run(request)
}

fn is_dry_run(request: &Request<Bytes>) -> bool {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Options {
        dry_run: bool,
    }

    let has_parameter =
        |form: &[u8]| form_urlencoded::parse(form).any(|(name, value)| name == "dryRun" && value == "true");
    let content_type = request.headers().get(CONTENT_TYPE);
    let has_type = |name: &[u8]| content_type.is_some_and(|value| value.as_bytes().starts_with(name));
    let body = request.body();

    let is_in_query = has_parameter(request.uri().query().unwrap_or_default().as_bytes());
    let is_in_form = has_type(b"application/x-www-form-urlencoded") && has_parameter(body);
    let is_in_json = has_type(b"application/json")
        && serde_json::from_slice::<Options>(body).is_ok_and(|options| options.dry_run);
    is_in_query || is_in_form || is_in_json
}

fn is_health_check(request: &Request<Bytes>) -> bool {
    request.uri().path().ends_with("/readiness")
}

/// Whether another node, or a later attempt, may succeed. The feature level is the same on all nodes.
fn is_temporary_failure(response: &HttpResponse) -> bool {
    let statuses = [
        StatusCode::BAD_GATEWAY,
        StatusCode::SERVICE_UNAVAILABLE,
        StatusCode::GATEWAY_TIMEOUT,
    ];
    let reason = error_responses::reason_of(response);
    statuses.contains(&response.status)
        && !matches!(reason, Some(Reason::FeatureLevel | Reason::ImportInterrupted))
}

/// Whether a node has refused a write. The status alone does not tell: Envoy also answers 503 if the node has closed the
/// connection after it has received the request.
fn has_written_nothing(response: &HttpResponse) -> bool {
    let is_from_rnacos =
        response.headers.contains_key(RETRY_AFTER) || response.body.starts_with(b"{\"code\":");
    let is_from_starting_nacos = response.body.starts_with(b"server is ");
    response.status == StatusCode::SERVICE_UNAVAILABLE && (is_from_rnacos || is_from_starting_nacos)
}

/// The message of an error, without the address of the node.
fn cause_of(error: HttpError) -> String {
    match error {
        HttpError::Unreachable { why, .. } | HttpError::NoResponse { why, .. } => why,
        error => error.to_string(),
    }
}

fn no_node_error(causes_by_node: BTreeMap<String, String>) -> HttpError {
    let (nodes, mut causes): (Vec<_>, Vec<_>) = causes_by_node.into_iter().unzip();
    causes.dedup();
    HttpError::Unreachable {
        server: nodes.join(", "),
        why: causes.join("; "),
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::seq::IndexedRandom as _;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    fn nodes_of(text: &str) -> Vec<String> {
        let urls = parse_nacos_urls(text).expect(text);
        urls.iter().map(Url::authority).collect()
    }

    #[test]
    fn urls_are_separated_by_commas_outside_passwords() {
        assert_eq!(nodes_of("a"), ["a:8848"]);
        assert_eq!(nodes_of("http://a:1, https://b,c:3,"), ["a:1", "b:443", "c:3"]);
        assert_eq!(nodes_of("http://ann:x,y,z@a"), ["a:8848"]);
        assert_eq!(
            nodes_of("http://ann:x,y@a,http://ann:x,y@b"),
            ["a:8848", "b:8848"]
        );
        assert_eq!(nodes_of("ann:x@a,ann:x@b"), ["a:8848", "b:8848"]);
        for invalid in ["", " , ", "a,ftp://b", "a b"] {
            assert!(parse_nacos_urls(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn random_lists_keep_their_nodes_in_order() {
        let mut rng = StdRng::seed_from_u64(1);
        for _ in 0..1_000 {
            let mut text = String::new();
            let mut nodes = Vec::new();
            for number in 0..rng.random_range(1..5) {
                let prefixes = ["", "http://", "https://", "http://ann:x@", "https://ann:x,y,z@"];
                let prefix = prefixes.choose(&mut rng).expect("a prefix");
                let separator = [",", ", ", ",,"].choose(&mut rng).expect("a separator");
                let node = format!("node{number}:{}", rng.random_range(1..65_536));
                text.push_str(&format!("{prefix}{node}{separator}"));
                nodes.push(node);
            }
            assert_eq!(nodes_of(&text), nodes, "{text}");
        }
    }

    #[test]
    fn logins_and_dry_runs_are_not_writes() {
        let form = "application/x-www-form-urlencoded;charset=UTF-8";
        for (path, content_type, body, expected) in [
            ("/v3/auth/user/login", form, "username=a", false),
            ("/import?dryRun=true", "application/json", "[]", false),
            ("/config", form, "dryRun=true", false),
            ("/releases", "application/json", r#"{"dryRun":true}"#, false),
            ("/releases", "application/json", r#"{"dryRun":false}"#, true),
            ("/releases", "application/json", r#"{"a":{"dryRun":true}}"#, true),
            ("/releases", "application/json", r#"{"a":"&dryRun=true&"}"#, true),
            ("/config", form, "content=%26dryRun%3Dtrue", true),
        ] {
            let request = Request::post(path).header(CONTENT_TYPE, content_type);
            let request = request.body(Bytes::from(body)).expect("a request");
            assert_eq!(is_write(&request), expected, "{path} {body}");
        }
    }
}
