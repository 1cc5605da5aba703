//! An HTTP client that classifies the outcome of every request as succeeded, definitely failed, or unknown.
//!
//! The checker relies on this classification, which trusts the server's guarantees. A request has definitely failed if
//! it was never sent, or if the response is a 4xx or a 503: these guarantee that nothing was written. A rejected write
//! that is found later is therefore a violation. After a timeout, a broken connection or any other 5xx, the write may
//! have been applied.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use harness::http::{Connection, encode_form, write_form, write_request};
use harness::load::CONFIGS_PATH;
use md5::{Digest as _, Md5};
use tokio::time::timeout;

/// Group of all configs that the harness publishes.
pub const GROUP: &str = "jepsen";

/// Separates the fields of one config (Data ID, group, MD5) in a long poll.
const LONG_POLL_FIELD_SEPARATOR: &str = "\u{2}";

/// Terminates the fields of one config in a long poll.
const LONG_POLL_ENTRY_SEPARATOR: &str = "\u{1}";

/// Outcome of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome<T> {
    /// The request was executed, with this response.
    Done(T),
    /// The request was definitely not executed.
    Refused(String),
    /// The request may have been executed, or may be executed later.
    Unknown(String),
}

impl<T> Outcome<T> {
    /// Returns true if the request was executed.
    #[must_use]
    pub fn is_success(&self) -> bool {
        matches!(self, Self::Done(_))
    }

    /// Maps the response, if there is one.
    pub fn map<U>(self, with: impl FnOnce(T) -> U) -> Outcome<U> {
        match self {
            Self::Done(value) => Outcome::Done(with(value)),
            Self::Refused(reason) => Outcome::Refused(reason),
            Self::Unknown(reason) => Outcome::Unknown(reason),
        }
    }
}

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// HTTP status.
    pub status: u16,
    /// Body as text.
    pub body: String,
}

/// Values of `/nacos/v1/raft/metrics`, in the format of r-nacos.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftStatus {
    /// True if the node reports that it is the leader.
    pub is_leader: bool,
    /// Current term.
    pub term: u64,
    /// Index of the node's last log entry.
    pub last_log_index: u64,
    /// Last applied index.
    pub last_applied: u64,
    /// ID of the leader, if the node knows it.
    pub leader: Option<u64>,
}

/// A client for one node. It has one connection, which is opened on demand and closed after an error.
#[derive(Debug)]
pub struct Client {
    address: SocketAddr,
    timeout: Duration,
    connection: Option<Connection>,
    /// Number of connections opened so far.
    connections: u64,
    request: Vec<u8>,
    /// The header with the access token for long polls; empty without a login.
    long_poll_login: String,
}

impl Client {
    /// Creates a client with the given request timeout, which includes the time to connect.
    #[must_use]
    pub fn new(address: SocketAddr, timeout: Duration) -> Self {
        Self {
            address,
            timeout,
            connection: None,
            connections: 0,
            request: Vec::new(),
            long_poll_login: String::new(),
        }
    }

    /// Sends this access token with long polls.
    #[must_use]
    pub fn with_long_poll_token(mut self, token: &str) -> Self {
        self.long_poll_login = format!("accessToken: {token}\r\n");
        self
    }

    /// Opens the connection in advance, so that a later request does not have to.
    pub async fn connect(&mut self) -> anyhow::Result<()> {
        let opened = timeout(self.timeout, Connection::open(self.address))
            .await
            .context("connection timed out")?;
        self.connection = Some(opened?);
        self.connections += 1;
        Ok(())
    }

    /// Publishes a config.
    pub async fn publish(&mut self, key: &str, content: &str) -> Outcome<()> {
        let form = encode_form(&[("dataId", key), ("group", GROUP), ("content", content)]);
        classify_write_response(self.post(CONFIGS_PATH, &form).await)
    }

    /// Publishes a config if its current MD5 matches that of `expected`. Returns whether it matched.
    pub async fn compare_and_set(&mut self, key: &str, expected: &str, content: &str) -> Outcome<bool> {
        let md5 = md5_hex(expected);
        let form = encode_form(&[
            ("dataId", key),
            ("group", GROUP),
            ("content", content),
            ("casMd5", &md5),
        ]);
        let outcome = self.post(CONFIGS_PATH, &form).await;
        // A mismatch means that nothing was written. The server returns 500 with the body `false` or with the Nacos 2.5
        // error message.
        if let Outcome::Done(Reply { status: 500, body }) = &outcome
            && (body.trim() == "false" || body.contains("md5 may have changed"))
        {
            return Outcome::Done(false);
        }
        classify_write_response(outcome).map(|()| true)
    }

    /// Removes a config. This also succeeds if the config does not exist.
    pub async fn remove(&mut self, key: &str) -> Outcome<()> {
        let query = encode_form(&[("dataId", key), ("group", GROUP)]);
        classify_write_response(self.call("DELETE", &format!("{CONFIGS_PATH}?{query}")).await)
    }

    /// Reads a config; `None` if it does not exist.
    pub async fn get(&mut self, key: &str, linearizable: bool) -> Outcome<Option<String>> {
        let mut query = encode_form(&[("dataId", key), ("group", GROUP)]);
        if linearizable {
            query.push_str("&consistency=linearizable");
        }
        match self.call("GET", &format!("{CONFIGS_PATH}?{query}")).await {
            Outcome::Done(Reply { status: 200, body }) => Outcome::Done(Some(body)),
            Outcome::Done(Reply { status: 404, body: _ }) => Outcome::Done(None),
            Outcome::Done(reply) => Outcome::Refused(format!("{} {}", reply.status, reply.body)),
            Outcome::Refused(reason) => Outcome::Refused(reason),
            Outcome::Unknown(reason) => Outcome::Unknown(reason),
        }
    }

    /// Number of writes to a config, according to its history.
    pub async fn history_count(&mut self, key: &str) -> Outcome<u64> {
        let pairs = [
            ("search", "accurate"),
            ("dataId", key),
            ("group", GROUP),
            ("pageNo", "1"),
            ("pageSize", "1"),
        ];
        let target = format!("/nacos/v1/cs/history?{}", encode_form(&pairs));
        match self.call("GET", &target).await {
            Outcome::Done(Reply { status: 200, body }) => {
                let page: serde_json::Value = serde_json::from_str(&body).unwrap_or_default();
                match page.get("totalCount").and_then(serde_json::Value::as_u64) {
                    Some(count) => Outcome::Done(count),
                    None => Outcome::Unknown(format!("history response has no totalCount: {body}")),
                }
            }
            Outcome::Done(reply) => Outcome::Unknown(format!("{} {}", reply.status, reply.body)),
            Outcome::Refused(reason) => Outcome::Refused(reason),
            Outcome::Unknown(reason) => Outcome::Unknown(reason),
        }
    }

    /// Sends a long poll (`/configs/listener`) for these configs and their cached contents. Returns the keys of the
    /// changed configs. The server holds the poll for at most `hold`; the client's timeout must be longer.
    pub async fn long_poll(
        &mut self,
        has: impl Iterator<Item = (&str, Option<&str>)>,
        hold: Duration,
    ) -> Outcome<Vec<String>> {
        let mut listening = String::new();
        for (key, content) in has {
            let md5 = content.map(md5_hex).unwrap_or_default();
            listening.extend([
                key,
                LONG_POLL_FIELD_SEPARATOR,
                GROUP,
                LONG_POLL_FIELD_SEPARATOR,
                &md5,
                LONG_POLL_ENTRY_SEPARATOR,
            ]);
        }
        let form = encode_form(&[("Listening-Configs", &listening)]);
        let mut request = std::mem::take(&mut self.request);
        request.clear();
        // The server responds half a second before the timeout in this header.
        let head = format!(
            "POST {CONFIGS_PATH}/listener HTTP/1.1\r\nHost: {}\r\n{}Long-Pulling-Timeout: {}\r\n\
             Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n\r\n",
            self.address,
            self.long_poll_login,
            hold.as_millis() + 500,
            form.len()
        );
        request.extend_from_slice(head.as_bytes());
        request.extend_from_slice(form.as_bytes());
        match self.exchange(request).await {
            Outcome::Done(Reply { status: 200, body }) => Outcome::Done(parse_changed_keys(&body)),
            Outcome::Done(reply) => Outcome::Refused(format!("{} {}", reply.status, reply.body)),
            Outcome::Refused(reason) => Outcome::Refused(reason),
            Outcome::Unknown(reason) => Outcome::Unknown(reason),
        }
    }

    /// Number of connections opened so far. If it is the same after two requests, both used the same connection.
    #[must_use]
    pub fn connection_count(&self) -> u64 {
        self.connections
    }

    /// Returns the Raft status of the node.
    pub async fn raft_status(&mut self) -> anyhow::Result<RaftStatus> {
        match self.call("GET", "/nacos/v1/raft/metrics").await {
            Outcome::Done(Reply { status: 200, body }) => parse_raft_status(&body),
            other => anyhow::bail!("raft metrics: {other:?}"),
        }
    }

    /// Value of a metric without labels; `None` if the node does not report it.
    pub async fn fetch_metric(&mut self, name: &str) -> Option<f64> {
        let Outcome::Done(Reply { status: 200, body }) = self.call("GET", "/metrics").await else {
            return None;
        };
        body.lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
    }

    /// Sends a request without a body. Any response yields `Done`.
    pub async fn call(&mut self, method: &str, target: &str) -> Outcome<Reply> {
        let mut request = std::mem::take(&mut self.request);
        write_request(&mut request, method, &self.address.to_string(), target);
        self.exchange(request).await
    }

    /// Sends a POST request with a form. Any response yields `Done`.
    pub async fn post(&mut self, target: &str, form: &str) -> Outcome<Reply> {
        let mut request = std::mem::take(&mut self.request);
        write_form(
            &mut request,
            "POST",
            &self.address.to_string(),
            target,
            form.as_bytes(),
        );
        self.exchange(request).await
    }

    /// Sends a raw request. Any response yields `Done`.
    pub async fn send(&mut self, request: &[u8]) -> Outcome<Reply> {
        let mut own = std::mem::take(&mut self.request);
        own.clear();
        own.extend_from_slice(request);
        self.exchange(own).await
    }

    async fn exchange(&mut self, request: Vec<u8>) -> Outcome<Reply> {
        self.request = request;
        let deadline = tokio::time::Instant::now() + self.timeout;
        if self
            .connection
            .as_ref()
            .is_none_or(|connection| !connection.is_usable())
        {
            self.connection = match tokio::time::timeout_at(deadline, Connection::open(self.address)).await {
                Ok(Ok(connection)) => {
                    self.connections += 1;
                    Some(connection)
                }
                Ok(Err(error)) => return Outcome::Refused(format!("not connected: {error}")),
                Err(_) => return Outcome::Refused("connection timed out".to_owned()),
            };
        }
        let Some(connection) = self.connection.as_mut() else {
            return Outcome::Refused("not connected".to_owned());
        };
        match tokio::time::timeout_at(deadline, connection.exchange(&self.request)).await {
            Ok(Ok(response)) => Outcome::Done(Reply {
                status: response.status,
                body: response.text(),
            }),
            Ok(Err(error)) => {
                self.connection = None;
                if error.may_have_been_executed() {
                    Outcome::Unknown(error.to_string())
                } else {
                    Outcome::Refused(error.to_string())
                }
            }
            Err(_) => {
                self.connection = None;
                Outcome::Unknown(format!("no response within {} ms", self.timeout.as_millis()))
            }
        }
    }
}

/// Parses the keys in a long poll response: `dataId%02group%01` for each, then a newline.
fn parse_changed_keys(body: &str) -> Vec<String> {
    let entries = body.trim().split("%01").filter(|entry| !entry.is_empty());
    entries
        .map(|entry| entry.split("%02").next().unwrap_or(entry).to_owned())
        .collect()
}

/// Classifies the response to a write: 200 with `true` is a success; 4xx and 503 mean not written; anything else is
/// unknown.
pub(crate) fn classify_write_response(outcome: Outcome<Reply>) -> Outcome<()> {
    match outcome {
        Outcome::Done(Reply { status: 200, body }) if body.trim() == "true" => Outcome::Done(()),
        Outcome::Done(Reply {
            status: 400..=499 | 503,
            body,
        }) => Outcome::Refused(body),
        Outcome::Done(Reply { status, body }) => Outcome::Unknown(format!("{status} {body}")),
        Outcome::Refused(reason) => Outcome::Refused(reason),
        Outcome::Unknown(reason) => Outcome::Unknown(reason),
    }
}

fn parse_raft_status(body: &str) -> anyhow::Result<RaftStatus> {
    let json: serde_json::Value =
        serde_json::from_str(body).with_context(|| format!("raft metrics: {body}"))?;
    let number = |name: &str| json.get(name).and_then(serde_json::Value::as_u64);
    Ok(RaftStatus {
        is_leader: json.get("state").and_then(serde_json::Value::as_str) == Some("Leader"),
        term: number("current_term").context("raft metrics are missing current_term")?,
        last_log_index: number("last_log_index").context("raft metrics are missing last_log_index")?,
        last_applied: number("last_applied").context("raft metrics are missing last_applied")?,
        leader: number("current_leader").filter(|leader| *leader > 0),
    })
}

/// Returns the MD5 of the content in lowercase hex, as in Nacos.
#[must_use]
pub fn md5_hex(content: &str) -> String {
    Md5::digest(content.as_bytes())
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn http_reply(status: u16, body: &str) -> Outcome<Reply> {
        Outcome::Done(Reply {
            status,
            body: body.to_owned(),
        })
    }

    #[test]
    fn write_responses_are_classified_as_success_failure_or_unknown() {
        assert_eq!(
            classify_write_response(http_reply(200, "true")),
            Outcome::Done(())
        );
        assert!(matches!(
            classify_write_response(http_reply(200, "<html>")),
            Outcome::Unknown(_)
        ));
        assert!(matches!(
            classify_write_response(http_reply(400, "content is blank")),
            Outcome::Refused(_)
        ));
        assert!(matches!(
            classify_write_response(http_reply(503, "no leader")),
            Outcome::Refused(_)
        ));
        assert!(matches!(
            classify_write_response(http_reply(500, "false")),
            Outcome::Unknown(_)
        ));
        assert!(matches!(
            classify_write_response(http_reply(504, "it may have happened")),
            Outcome::Unknown(_)
        ));
    }

    #[test]
    fn raft_status_parses_leader_state_and_null_leader() {
        let text = r#"{"id":1,"state":"Leader","current_term":3,"last_log_index":9,"last_applied":8,"current_leader":1}"#;
        let status = parse_raft_status(text).expect("complete");
        assert_eq!(
            status,
            RaftStatus {
                is_leader: true,
                term: 3,
                last_log_index: 9,
                last_applied: 8,
                leader: Some(1)
            }
        );
        let text = r#"{"id":1,"state":"Follower","current_term":3,"last_log_index":9,"last_applied":8,"current_leader":null}"#;
        assert_eq!(parse_raft_status(text).expect("complete").leader, None);
        assert!(parse_raft_status("{}").is_err());
    }

    #[test]
    fn long_poll_response_yields_changed_keys() {
        assert!(parse_changed_keys("").is_empty());
        assert_eq!(parse_changed_keys("a.1%02jepsen%01b%02jepsen%01\n"), ["a.1", "b"]);
    }

    #[test]
    fn md5_format_matches_nacos() {
        assert_eq!(md5_hex(""), "d41d8cd98f00b204e9800998ecf8427e");
    }
}
