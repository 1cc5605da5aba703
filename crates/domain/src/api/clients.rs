//! Busy and unauthorized clients, and client limits.

use serde::{Deserialize, Serialize};

use super::parameters::{Text, client_parameters};
use crate::overload::Limit;

/// Requests of applications that were rejected, or would be if logins were required, as recorded on all nodes in the
/// last 24 hours.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterUnauthorizedRequests {
    /// Whether unauthorized requests are being recorded. False if there is no administrator yet or the settings do not
    /// require recording.
    pub observing: bool,
    /// IDs of members that did not respond.
    pub silent: Vec<u64>,
    /// Unauthorized requests, newest first, limited to the number that a page can show.
    pub requests: Vec<UnauthorizedRequestSummary>,
}

/// Summary of the unauthorized requests of one kind from one client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnauthorizedRequestSummary {
    /// Address of the client.
    pub address: String,
    /// SDK and version.
    pub client: String,
    /// Name of the application; may be empty.
    pub application: String,
    /// The user; may be empty.
    pub user: String,
    /// Authentication source of the user: `ldap`, or the URL of an identity provider. Empty for local users and
    /// anonymous requests.
    #[serde(default)]
    pub source: String,
    /// Kind of request.
    pub request: String,
    /// Reason for the rejection.
    pub reason: String,
    /// True if the requests were rejected; false if they were served because no login was required.
    #[serde(default)]
    pub refused: bool,
    /// True if an approval rule rejected the requests. Such an entry says nothing about the client's credentials.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_approval: bool,
    /// Number of requests.
    pub count: u64,
    /// Time of the first request, as Unix time in milliseconds.
    pub first_ms: i64,
    /// Time of the last request, as Unix time in milliseconds.
    pub last_ms: i64,
}

/// The busiest clients of all nodes.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterBusiestClients {
    /// IDs of members that did not respond.
    pub silent: Vec<u64>,
    /// Clients, highest cost first.
    pub clients: Vec<BusyClient>,
}

/// Request statistics of a client over the last few minutes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BusyClient {
    /// Address of the client.
    pub address: String,
    /// SDK and version.
    pub client: String,
    /// Name of the application; may be empty.
    pub application: String,
    /// Number of requests.
    pub requests: u64,
    /// Requests per second.
    pub per_second: f64,
    /// The most frequent kind of request.
    pub mostly: String,
    /// Lower bound on the number of requests of the most frequent kind.
    pub of_these: u64,
    /// Cost per second, in read units. Writes, large responses and expensive reads cost more than one unit.
    pub cost_per_second: f64,
    /// Number of requests that were delayed or rejected, or would have been by an observe-only limit.
    pub delayed: u64,
    /// Reason for the last delay or rejection: `pressure`, `limit 2` or `limit 2 (observed)`. Empty if there was none.
    pub delayed_by: String,
}

/// A client limit with its ID.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct NumberedLimit {
    /// ID of the limit.
    pub number: u32,
    /// The limit.
    #[serde(flatten)]
    pub limit: Limit,
}

/// The response after a client limit was created.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct CreatedLimitJson {
    /// ID of the limit.
    pub number: u32,
}

client_parameters! {
    /// A new client limit.
    pub struct CreateLimitParams {
        /// The address or network to which the limit applies.
        Optional address "address": String,
        /// The user to whom the limit applies.
        Optional user "user": String,
        /// Maximum number of requests per second.
        Optional requests "requests": Option<Text<u32>>,
        /// Maximum number of writes per second.
        Optional writes "writes": Option<Text<u32>>,
        /// Maximum number of connections.
        Optional connections "connections": Option<Text<u32>>,
        /// Only counts violations, without enforcing the limit.
        Optional observe "observe": bool,
        /// Number of seconds until the client limit expires.
        Optional seconds "seconds": Option<Text<u32>>,
    }

    /// Selects a client limit.
    pub struct LimitParams {
        /// The ID of the client limit.
        Required number "number": u32,
    }
}
