//! The listeners of a config.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The delivery status across all nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterDeliveryStatus {
    /// MD5 of the stable version; empty if there is none.
    pub md5: String,
    /// IDs of members that did not respond.
    pub silent: Vec<u64>,
    /// The clients of all nodes that responded.
    #[serde(flatten)]
    pub found: DeliveryStatus,
}

/// The listeners of a config and their delivery status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct DeliveryStatus {
    /// Number of listeners.
    pub listening: usize,
    /// Number of listeners that have the latest version.
    pub current: usize,
    /// Number of listeners that receive a gray version instead of the stable one.
    #[serde(rename = "onVariant")]
    pub on_gray: usize,
    /// The clients. The list is truncated if there are too many.
    pub clients: Vec<ListeningClient>,
    /// Number of listeners of each gray version that has any.
    #[serde(rename = "byVariant")]
    pub by_gray_name: BTreeMap<String, usize>,
    /// Number of listeners that never get a gray version, such as replicas.
    pub stable_only: usize,
}

/// A client that listens to a config.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(default, rename_all = "camelCase")]
pub struct ListeningClient {
    /// Whether the client has the latest content of the version that applies to it.
    pub is_current: bool,
    /// Address of the client.
    pub ip: String,
    /// ID of the gRPC connection; empty for a long poll.
    pub id: String,
    /// The namespace of the client, if it inherits the config. Omitted otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace_id: Option<String>,
    /// MD5 of the version that the client has; empty if it has none.
    pub md5: String,
    /// Name of the gray version that the client sees; empty for the stable version.
    #[serde(rename = "variant")]
    pub gray_name: String,
    /// Whether the client never gets a gray version.
    pub is_stable_only: bool,
    /// Whether the client gets no changes, because its login has ended or may not read the config.
    pub is_suspended: bool,
    /// Name and version of the SDK; empty for a long poll.
    pub agent: String,
    /// Name of the application; may be empty.
    pub app: String,
    /// Time of the last message, as Unix time in milliseconds; `None` for a long poll.
    pub heard_ms: Option<i64>,
    /// The user or API token of the client. Omitted if it has none, or if the caller may not write the config.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub user: String,
    /// With `withServices`, the services that the client's process provides and the caller may read, as
    /// `NAMESPACE/GROUP/NAME`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
}
