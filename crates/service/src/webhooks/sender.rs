//! Sends a webhook message to its receiver over HTTP.

use std::time::{Duration, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use http::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use http::{HeaderMap, Request, Uri};

use super::format::{Format, Payload, SECRET_PREFIX, decode_signing_key, hmac};
use super::localization::Language;
use super::message::Message;
use super::stored_webhook::Webhook;
use client::http::{AddressRule, HttpClient, HttpError, Limits, Route, Url};
pub use domain::api::webhooks::ReceiverResponse;
use engine::clock;
use engine::probe::AddressGuard;
use settings::Proxy;

/// Timeout for a request, including its response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of response bytes that are read.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Maximum length of the response excerpt that is shown, in characters.
const EXCERPT_CHARS_MAX: usize = 500;

/// Formats a random key as a webhook signing secret.
pub(super) fn new_secret(key: [u8; 32]) -> String {
    format!("{SECRET_PREFIX}{}", BASE64_STANDARD.encode(key))
}

/// Network settings for outgoing webhook requests.
#[derive(Clone, Debug)]
pub struct EgressSettings {
    /// Restricts the addresses that receivers may have.
    pub guard: AddressGuard,
    /// The HTTP proxy for outgoing requests, if configured.
    pub proxy: Option<Proxy>,
}

/// Sends the messages of one webhook. Its connection stays open for the next message.
pub(super) struct WebhookSender {
    format: Format,
    language: Language,
    secret: String,
    /// Path and query of the URL.
    target: String,
    /// Prefix of the message IDs.
    id: String,
    /// Random value that changes with each accepted message. See [`Message::dedup_key`].
    round: u64,
    client: Result<HttpClient, String>,
}

impl WebhookSender {
    pub(super) fn new(hook: &Webhook, egress: &EgressSettings) -> WebhookSender {
        let uri: Uri = hook.url.parse().unwrap_or_default();
        // Build the request target from `path`, which unlike `path_and_query` is never empty.
        let query = uri.query().map(|query| format!("?{query}"));
        WebhookSender {
            format: hook.form,
            language: hook.language,
            secret: hook.secret.clone(),
            target: format!("{}{}", uri.path(), query.unwrap_or_default()),
            id: hook.id.clone(),
            round: rand::random(),
            client: build_http_client(&hook.url, egress).map_err(|error| redact_url_path(&error)),
        }
    }

    /// Makes a retry keep the message ID that the earlier sender of this webhook has used.
    pub(super) fn keep_message_id(&mut self, earlier: &WebhookSender) {
        self.round = earlier.round;
    }

    pub(super) async fn send(&mut self, message: &Message) -> ReceiverResponse {
        let sent = tokio::time::timeout(REQUEST_TIMEOUT, self.send_request(message)).await;
        let late = || {
            Err(format!(
                "the webhook receiver sent no complete response within {} s",
                REQUEST_TIMEOUT.as_secs()
            ))
        };
        sent.unwrap_or_else(|_| late())
            .unwrap_or_else(|error| ReceiverResponse {
                error,
                ..ReceiverResponse::default()
            })
    }

    async fn send_request(&mut self, message: &Message) -> Result<ReceiverResponse, String> {
        let now_ms = clock::wall_ms();
        let Payload { query, body } = self.format.payload(message, self.language, &self.secret, now_ms);
        let separator = if self.target.contains('?') { "&" } else { "?" };
        let target = match &*query {
            "" => self.target.clone(),
            query => format!("{}{separator}{query}", self.target),
        };
        let mut request = Request::post(target)
            .header(CONTENT_TYPE, "application/json")
            .header(USER_AGENT, "rnacos");
        if self.format == Format::Plain {
            let id = format!("{}-{}", self.id, message.dedup_key(self.round));
            let seconds = now_ms.div_euclid(1_000);
            request = request
                .header("webhook-signature", signature(&self.secret, &id, seconds, &body))
                .header("webhook-id", id)
                .header("webhook-timestamp", seconds);
        }
        let client = self.client.as_mut().map_err(|error| error.clone())?;
        if let Some(login) = &client.route().url.credentials {
            request = request.header(AUTHORIZATION, login.basic_auth_header());
        }
        let request = request.body(body).map_err(|_| "invalid URL".to_owned())?;
        let (head, body) = client
            .stream(request)
            .await
            .map_err(|error| redact_url_path(&error))?
            .into_parts();
        let read = body.read_to_end().await;
        // For the plain format only the status matters, so its receivers may return any body.
        let body = match (read, self.format) {
            (Ok(body), _) => body,
            (Err(_), Format::Plain) => Default::default(),
            (Err(error), _) => return Err(redact_url_path(&error)),
        };
        let accepted = match head.status {
            status if !status.is_success() => Err(format!("the receiver returned {status}")),
            _ => self.format.check_response_body(&body),
        };
        if accepted.is_ok() {
            self.round = rand::random();
        }
        Ok(ReceiverResponse {
            retry_after: retry_after(&head.headers, clock::wall_ms()),
            is_accepted: accepted.is_ok(),
            status: Some(head.status.as_u16()),
            answer: String::from_utf8_lossy(&body)
                .chars()
                .take(EXCERPT_CHARS_MAX)
                .collect(),
            error: accepted.err().unwrap_or_default(),
        })
    }
}

/// Parses the `Retry-After` header, which contains seconds or a date (RFC 9110, section 10.2.3).
fn retry_after(headers: &HeaderMap, now_ms: i64) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = text.parse() {
        return Duration::try_from_secs_f64(seconds).ok();
    }
    let then = httpdate::parse_http_date(text)
        .ok()?
        .duration_since(UNIX_EPOCH)
        .ok()?;
    Some(then.saturating_sub(Duration::from_millis(now_ms.try_into().ok()?)))
}

/// The signature of a message, according to Standard Webhooks.
fn signature(secret: &str, id: &str, seconds: i64, body: &[u8]) -> String {
    let signed = [format!("{id}.{seconds}.").as_bytes(), body].concat();
    format!(
        "v1,{}",
        hmac(&decode_signing_key(secret).unwrap_or_default(), &signed)
    )
}

fn build_http_client(url: &str, egress: &EgressSettings) -> Result<HttpClient, HttpError> {
    let guard = egress.guard.clone();
    let mut url = Url::parse(url)?;
    // Clear the URL's path prefix, because each request specifies its full path.
    url.prefix.clear();
    let proxy = egress
        .proxy
        .as_ref()
        .and_then(|proxy| proxy.url_for_host(&url.host, url.port));
    HttpClient::new(Route {
        proxy: proxy.map(Url::parse).transpose()?,
        rule: AddressRule::new(move |address, port| guard.allows_address(address, port)),
        limits: Limits {
            connect: REQUEST_TIMEOUT,
            response: REQUEST_TIMEOUT,
            body_bytes: RESPONSE_BYTES_MAX,
        },
        ..Route::direct(url)
    })
}

/// Formats an error without the URL's path and query, which may contain a token.
fn redact_url_path(error: &HttpError) -> String {
    match error {
        HttpError::InvalidUrl(_) => "invalid URL".to_owned(),
        error => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `client::http` applies the address allowlist to each address of a host name, as its tests show.
    /// Nothing is contacted here.
    #[test]
    fn address_guard_applies_to_deliveries() {
        let egress = EgressSettings {
            guard: AddressGuard::default(),
            proxy: None,
        };
        let url = "http://receiver.example/hook";
        let client = build_http_client(url, &egress).expect("a client");
        let allows = |address: &str| {
            let rule = &client.route().rule;
            rule.allows_address(address.parse().expect("an address"), 80)
        };
        for rejected in [
            "127.0.0.1",
            "::1",
            "169.254.169.254",
            "fe80::1",
            "100.100.100.200",
        ] {
            assert!(!allows(rejected), "{rejected}");
        }
        assert!(allows("10.0.0.1"));
    }

    #[test]
    fn no_proxy_receivers_bypass_proxy() {
        let settings = [
            ("RNACOS_HTTP_PROXY", "http://proxy:3128"),
            ("RNACOS_NO_PROXY", "corp.example"),
        ];
        let egress = EgressSettings {
            guard: AddressGuard::default(),
            proxy: settings::Settings::with(&settings)
                .expect("settings")
                .operation
                .proxy(),
        };
        let has_proxy = |url| {
            build_http_client(url, &egress)
                .expect("a client")
                .route()
                .proxy
                .is_some()
        };
        assert!(has_proxy("http://chat.example/hook"));
        assert!(!has_proxy("http://build.corp.example/hook"));
    }

    #[test]
    fn retry_after_accepts_seconds_and_dates() {
        for (text, seconds) in [
            ("45", Some(45)),
            ("Thu, 01 Jan 1970 00:02:00 GMT", Some(60)),
            ("Thu, 01 Jan 1970 00:00:01 GMT", Some(0)),
            ("-1", None),
            ("soon", None),
        ] {
            let headers = HeaderMap::from_iter([(RETRY_AFTER, http::HeaderValue::from_static(text))]);
            assert_eq!(
                retry_after(&headers, 60_000),
                seconds.map(Duration::from_secs),
                "{text}"
            );
        }
    }

    #[test]
    fn signatures_match_reference_library() {
        let secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
        let id = "msg_p5jXN8AQM9LWM0D4loKWxJek";
        let body = br#"{"test": 2432232314}"#;
        let expected = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";
        assert_eq!(signature(secret, id, 1_614_265_330, body), expected);
    }
}
