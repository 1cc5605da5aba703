//! Rate and connection limits that an operator sets for some clients.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::access::{Directory, token_name_of};
use crate::model::Subnet;

/// Maximum number of client limits. They are numbered from 1 to this value.
pub const LIMITS_MAX: u32 = 200;
/// Maximum length of the name of a user, in bytes.
const USER_BYTES_MAX: usize = 256;

/// A client limit. Its values apply per address and per node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Limit {
    /// An IP address or CIDR range; empty to match all addresses.
    pub address: String,
    /// Name of a user or of an API token; empty to match all users.
    pub user: String,
    /// Maximum number of requests per second.
    pub requests: Option<u32>,
    /// Maximum number of writes per second.
    pub writes: Option<u32>,
    /// Maximum number of open connections.
    pub connections: Option<u32>,
    /// Whether violations are only counted, not rejected.
    pub observes: bool,
    /// Expiry time, as Unix time in milliseconds.
    pub until_ms: Option<i64>,
}

impl Limit {
    /// Validates a new client limit.
    ///
    /// # Errors
    /// A message for the operator that describes the problem.
    pub fn check(&self) -> Result<(), &'static str> {
        self.parse_subnet()?;
        if self.address.is_empty() && self.user.is_empty() {
            return Err("a client limit requires an address or a user");
        }
        if self.user.len() > USER_BYTES_MAX || self.user.chars().any(char::is_control) {
            return Err("the client limit has an invalid username");
        }
        if self.requests.or(self.writes).or(self.connections).is_none() {
            return Err("a client limit requires a maximum number of requests, writes or connections");
        }
        if self.connections.is_some() && !self.user.is_empty() {
            return Err("per-user connection limits are not supported: use a per-address limit");
        }
        Ok(())
    }

    /// A warning if the user of this client limit does not exist or is an administrator. The limit then has
    /// no effect.
    pub fn no_effect_warning(&self, directory: &Directory) -> Option<&'static str> {
        let user = self.user.as_str();
        let is_token = directory
            .token(user)
            .or(directory.token_by_user_name(user))
            .is_some();
        if user.is_empty() || is_token {
            return None;
        }
        if directory.user(user).is_none() {
            return Some("the client limit has no effect yet: no user or API token has this name");
        }
        let is_exempt = directory.is_administrator(user);
        is_exempt.then_some("the client limit has no effect: administrators are exempt from limits")
    }

    /// Whether this client limit applies to the user or API token with this name.
    pub(super) fn matches_user(&self, user: &str) -> bool {
        self.user.is_empty() || self.user == user || self.user == token_name_of(user)
    }

    /// Returns whether the client limit has expired.
    pub fn has_expired(&self, wall_ms: i64) -> bool {
        self.until_ms.is_some_and(|until_ms| until_ms <= wall_ms)
    }

    pub(super) fn parse_subnet(&self) -> Result<Option<Subnet>, &'static str> {
        let address = Some(&self.address).filter(|address| !address.is_empty());
        let network = address.map(|address| address.parse()).transpose();
        network.map_err(
            |_wrong| "the address of a client limit must be an IP address or a CIDR range such as 10.0.7.0/24",
        )
    }
}

impl fmt::Display for Limit {
    /// Formats the client limit as in the audit log, for example `address=10.0.7.0/24 requests=200 observe`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let figure = |figure: Option<u32>| figure.map(|figure| figure.to_string()).unwrap_or_default();
        let parts = [
            ("address", self.address.clone()),
            ("user", self.user.clone()),
            ("requests", figure(self.requests)),
            ("writes", figure(self.writes)),
            ("connections", figure(self.connections)),
        ];
        let given = parts.iter().filter(|(_, value)| !value.is_empty());
        let mut words: Vec<_> = given.map(|(name, value)| format!("{name}={value}")).collect();
        words.extend(self.observes.then(|| "observe".to_owned()));
        f.write_str(&words.join(" "))
    }
}
