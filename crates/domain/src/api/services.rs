//! Dependencies and outages of services, and instance searches.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::configs::ConfigKeyJson;
use super::parameters::{JsonText, Text, client_parameters};
use crate::model::ServiceKey;

/// The name of a service.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServiceKeyJson {
    /// ID of the namespace.
    pub namespace_id: String,
    /// Name of the group.
    pub group_name: String,
    /// Name of the service.
    pub name: String,
}

impl From<&ServiceKey> for ServiceKeyJson {
    fn from(key: &ServiceKey) -> ServiceKeyJson {
        ServiceKeyJson {
            namespace_id: key.namespace_id().as_public_str().to_owned(),
            group_name: key.group().to_owned(),
            name: key.name().to_owned(),
        }
    }
}

/// The callers and dependencies of a service.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DependenciesJson {
    /// Number of callers.
    pub caller_count: usize,
    /// The callers, in groups.
    pub callers: Vec<CallersJson>,
    /// The services that the instances call.
    pub called: Vec<CalledServiceJson>,
    /// The configs that the instances listen to.
    pub configs: Vec<ConfigKeyJson>,
    /// False if the result may include another process at the same address.
    pub is_certain: bool,
    /// IDs of the nodes that did not respond.
    pub silent: Vec<u64>,
}

/// A group of a service's callers, with their application and SDK.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CallersJson {
    /// ID of the callers' namespace, if they inherit the service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace_id: Option<String>,
    /// The services that the callers provide.
    pub services: Vec<ServiceKeyJson>,
    /// Name of the application.
    pub application: String,
    /// SDK and version.
    pub sdk: String,
    /// Number of callers in the group.
    pub count: usize,
    /// Addresses of the callers.
    pub addresses: BTreeSet<String>,
    /// The configs that the callers listen to.
    pub configs: Vec<ConfigKeyJson>,
}

/// A downstream service that this service calls.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct CalledServiceJson {
    /// Its name.
    #[serde(flatten)]
    pub key: ServiceKeyJson,
    /// ID of the namespace that has the instances, if the service is inherited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Number of instances.
    pub instances: usize,
    /// Number of healthy instances.
    pub healthy: usize,
}

/// A service whose instances applications get from an ancestor of their namespace.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct InheritedServiceJson {
    /// Its name in the child.
    #[serde(flatten)]
    pub key: ServiceKeyJson,
    /// ID of the namespace that has the instances.
    pub source: String,
    /// Number of instances.
    pub instances: usize,
    /// Number of healthy instances, without those that were taken offline.
    pub healthy: usize,
}

/// A past or ongoing outage in which a service had no instances.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServiceOutageJson {
    /// The service and the start of the outage.
    #[serde(flatten)]
    pub lost: UnavailableServiceJson,
    /// End of the outage, as Unix time in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end_ms: Option<i64>,
    /// Whether a user dismissed the alert. Present only if `endMs` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_dismissed: Option<bool>,
}

/// A service that has lost its last instance.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnavailableServiceJson {
    /// Its name.
    #[serde(flatten)]
    pub key: ServiceKeyJson,
    /// Start of the outage, as Unix time in milliseconds.
    pub at_ms: i64,
    /// Number of subscribers at that time.
    pub subscribers: usize,
    /// Address of the last instance.
    pub last_address: String,
    /// Configs that the client of the service's last instance listened to.
    pub configs: Vec<ConfigKeyJson>,
}

/// An instance in search results.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FoundInstanceJson<'a> {
    /// ID of the namespace.
    pub namespace_id: String,
    /// Name of the group.
    pub group_name: &'a str,
    /// Name of the service.
    pub service_name: &'a str,
    /// Address of the instance.
    pub ip: &'a str,
    /// Port of the instance.
    pub port: u16,
    /// Cluster of the instance.
    pub cluster_name: &'a str,
    /// Whether the instance is healthy.
    pub healthy: bool,
    /// Whether clients get the instance.
    pub enabled: bool,
    /// Weight of the instance.
    pub weight: f64,
    /// Whether the instance is ephemeral.
    pub ephemeral: bool,
    /// Address of the remote registry from which the instance was mirrored, if any.
    pub site: Option<&'a str>,
    /// Metadata of the instance.
    #[serde(borrow)]
    pub metadata: BTreeMap<&'a str, &'a str>,
    /// Number of other instances of the service that receive traffic.
    pub others: usize,
    /// When the instance comes online again, as Unix time in milliseconds.
    pub until_ms: Option<i64>,
    /// Whether an operator has taken the instance offline.
    pub taken_out: bool,
    /// False for an instance that is gone, but will be offline if it registers again.
    pub registered: bool,
}

/// The result of taking instances offline or bringing them online.
#[derive(Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UpdatedInstancesJson {
    /// Number of instances.
    pub count: usize,
    /// When the instances come online again, as Unix time in milliseconds.
    pub until_ms: Option<i64>,
    /// The instances that stay offline after `untilMs`, because they were already offline without a time limit. `count`
    /// includes them.
    #[serde(default)]
    pub open_ended: Vec<OpenEndedInstanceJson>,
}

/// An instance that stays offline until it is brought online.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OpenEndedInstanceJson {
    /// The service of the instance.
    #[serde(flatten)]
    pub service: ServiceKeyJson,
    /// Host and port.
    pub address: String,
}

client_parameters! {
    /// A search for instances by address.
    #[derive(Default)]
    pub struct InstanceSearchParams {
        /// A full or partial instance address. Required unless `out` is true.
        Optional address "address": String,
        /// Whether the address must match exactly.
        Optional exact "exact": bool,
        /// Returns only instances that were taken offline.
        Optional out "out": bool,
        /// Adds the header `x-rnacos-warning` if the user may not read all services.
        Optional warn "warn": bool,
    }

    /// Instances that are taken offline or brought online. `Instance` is the type with which the server parses one.
    pub struct EnableInstancesParams<Instance> {
        /// Set to `false` to take the instances offline.
        Required enabled "enabled": bool,
        /// A JSON array of the instances to update.
        Required instances "instances": JsonText<Vec<Instance>>,
        /// Brings the instances online again after this many seconds.
        Optional seconds "seconds": Text<u32>,
    }
}
