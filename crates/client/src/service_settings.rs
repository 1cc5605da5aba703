//! Settings of a service and its clusters, such as the protection threshold and health checks.

use std::collections::BTreeMap;

use http::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Client, ClientError, ResourceKey, Result, first_field_as_string};

/// Settings of a service.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ServiceSettings {
    /// Whether the service's instances are ephemeral, if the server reports it.
    pub ephemeral: Option<bool>,
    /// Protection threshold.
    pub protect_threshold: f64,
    /// Key-value metadata of the service.
    pub metadata: BTreeMap<String, String>,
    /// The selector as JSON; empty for none.
    pub selector: String,
    /// The clusters with non-default settings.
    pub clusters: BTreeMap<String, ClusterSettings>,
    /// Names of all clusters that the server reports. Nacos 2 and 3 report only those with instances.
    pub cluster_names: Vec<String>,
}

/// Settings of a cluster of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ClusterSettings {
    /// The health checker as JSON.
    pub checker: String,
    /// Port for health checks; ignored if `use_instance_port` is set.
    pub check_port: u16,
    /// Whether health checks use the port of the instance.
    pub use_instance_port: bool,
    /// Key-value metadata of the cluster.
    pub metadata: BTreeMap<String, String>,
}

impl Default for ClusterSettings {
    fn default() -> ClusterSettings {
        ClusterSettings {
            checker: r#"{"type":"TCP"}"#.to_owned(),
            check_port: 80,
            use_instance_port: true,
            metadata: BTreeMap::new(),
        }
    }
}

impl ServiceSettings {
    /// Whether all settings have their default values.
    pub fn is_default(&self) -> bool {
        self.protect_threshold <= 0.0
            && self.metadata.is_empty()
            && self.selector.is_empty()
            && self.clusters.is_empty()
    }

    /// Normalizes a selector to the form of [`ServiceSettings::selector`]. Servers add their own fields to the
    /// submitted value.
    pub fn normalize_selector(selector: &Value) -> String {
        match first_field_as_string(selector, &["type"]).as_str() {
            "" | "none" => String::new(),
            kind => json!({"expression": first_field_as_string(selector, &["expression"]), "type": kind})
                .to_string(),
        }
    }

    /// Parses a response of API v3, or of the API v1 catalog.
    fn from_api_json(found: &Value) -> ServiceSettings {
        let service = found.get("service").unwrap_or(found);
        let named = found.get("clusterMap").and_then(Value::as_object);
        let named = named.into_iter().flatten().map(|(name, row)| (name.clone(), row));
        let listed = found.get("clusters").and_then(Value::as_array);
        let listed = listed
            .into_iter()
            .flatten()
            .map(|row| (first_field_as_string(row, &["name"]), row));
        let all = named
            .chain(listed)
            .map(|(name, row)| (name, ClusterSettings::from_api_json(row)));
        let mut clusters: BTreeMap<_, _> = all.collect();
        let cluster_names = clusters.keys().cloned().collect();
        clusters.retain(|_, cluster| *cluster != ClusterSettings::default());
        let threshold = service.get("protectThreshold").and_then(Value::as_f64);
        ServiceSettings {
            ephemeral: service.get("ephemeral").and_then(Value::as_bool),
            // Nacos stores a 32-bit float, and some responses contain 0.30000001192092896 for 0.3.
            protect_threshold: threshold.map_or(0.0, shortest_f32_decimal),
            metadata: parse_metadata(service),
            selector: ServiceSettings::normalize_selector(&service["selector"]),
            clusters,
            cluster_names,
        }
    }
}

impl ClusterSettings {
    /// Normalizes a health checker to the form of [`ClusterSettings::checker`]: with all fields of its type,
    /// sorted by name.
    pub fn normalize_checker(checker: &Value) -> String {
        let mut fields = BTreeMap::new();
        let kind = first_field_as_string(checker, &["type"]).to_ascii_uppercase();
        if kind == "HTTP" {
            fields.extend([
                ("expectedResponseCode", json!(200)),
                ("headers", json!("")),
                ("path", json!("")),
            ]);
        }
        let given = checker.as_object().into_iter().flatten();
        let given = given.filter(|(_, value)| !value.is_null());
        fields.extend(given.map(|(name, value)| (name.as_str(), value.clone())));
        fields.insert("type", json!(if kind.is_empty() { "TCP" } else { &kind }));
        json!(fields).to_string()
    }

    /// The health check type: `TCP`, `HTTP`, `MYSQL` or `NONE`.
    pub fn checker_type(&self) -> String {
        first_field_as_string(
            &serde_json::from_str(&self.checker).unwrap_or_default(),
            &["type"],
        )
    }

    fn from_api_json(row: &Value) -> ClusterSettings {
        // Nacos 1 returns two fields for the health check port; `defCkport` contains the actual value.
        let port = first_field_as_string(row, &["defCkport", "healthyCheckPort", "defaultCheckPort"]);
        ClusterSettings {
            checker: ClusterSettings::normalize_checker(&row["healthChecker"]),
            check_port: port.parse().unwrap_or(80),
            use_instance_port: first_field_as_string(row, &["useInstancePortForCheck", "useIPPort4Check"])
                != "false",
            metadata: parse_metadata(row),
        }
    }
}

fn parse_metadata(row: &Value) -> BTreeMap<String, String> {
    let metadata = &row["metadata"];
    let names = metadata.as_object().into_iter().flat_map(|all| all.keys());
    names
        .map(|name| (name.clone(), first_field_as_string(metadata, &[name])))
        .collect()
}

/// The shortest decimal number that maps to the same 32-bit float.
fn shortest_f32_decimal(number: f64) -> f64 {
    let narrow = number.to_string().parse::<f32>().ok();
    narrow
        .and_then(|narrow| narrow.to_string().parse().ok())
        .unwrap_or(number)
}

impl Client {
    /// The settings of a service; `None` if the service does not exist, or if the server has no service settings
    /// (r-nacos).
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn service_settings(&mut self, key: ResourceKey<'_>) -> Result<Option<ServiceSettings>> {
        let params = super::services::service_params(key);
        let found = match self
            .request_v3(Method::GET, "/v3/admin/ns/service", &params)
            .await
        {
            Ok(Some(found)) => Ok(found),
            // `/v1/ns/service` does not return health check ports.
            Ok(None) => {
                self.request_v1_json(Method::GET, "/v1/ns/catalog/service", &params)
                    .await
            }
            Err(error) => Err(error),
        };
        match found {
            Ok(found) => Ok(Some(ServiceSettings::from_api_json(&found))),
            Err(ClientError::NotFound(_)) => Ok(None),
            // Nacos 1 reports an unknown service with status 500.
            Err(ClientError::Refused(reason)) if reason.ends_with("is not found!") => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether a Nacos 2 service is ephemeral, which only API v2 reports. `None` if it is not reported.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn is_ephemeral_service(&mut self, key: ResourceKey<'_>) -> Result<Option<bool>> {
        match self
            .request_v1_json(
                Method::GET,
                "/v2/ns/service",
                &super::services::service_params(key),
            )
            .await
        {
            Ok(found) => Ok(found["data"]["ephemeral"].as_bool()),
            Err(error @ ClientError::Unreachable(_)) => Err(error),
            Err(_) => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_versions_yield_same_settings() {
        let checker = json!({"type": "HTTP", "path": "/health", "headers": "", "expectedResponseCode": 200});
        let selector = json!({"type": "label", "expression": "e", "labels": ["site"], "contextType": "CMDB"});
        let old = json!({
            "service": {"protectThreshold": f64::from(0.3_f32), "selector": selector, "metadata": {"team": "a"}},
            "clusters": [
                {"name": "BJ", "healthChecker": checker, "defaultCheckPort": 81, "useIPPort4Check": false},
                {"name": "DEFAULT", "healthChecker": {"type": "TCP"}, "defaultCheckPort": 80, "metadata": {}},
            ],
        });
        let modern = json!({
            "protectThreshold": 0.3, "selector": {"type": "label", "expression": "e"}, "metadata": {"team": "a"},
            "clusterMap": {
                "BJ": {"healthChecker": {"type": "http", "path": "/health"}, "healthyCheckPort": 81, "useInstancePortForCheck": false},
                "DEFAULT": {"healthChecker": null, "metadata": null},
            },
        });
        let settings = ServiceSettings::from_api_json(&old);
        assert_eq!(settings, ServiceSettings::from_api_json(&modern));
        assert_eq!(settings.protect_threshold.to_string(), "0.3");
        assert_eq!(settings.cluster_names, ["BJ", "DEFAULT"]);
        assert_eq!(settings.clusters.keys().collect::<Vec<_>>(), ["BJ"]);
        assert_eq!(settings.clusters["BJ"].check_port, 81);
        assert!(ServiceSettings::from_api_json(&json!({"selector": {"type": "none"}})).is_default());
    }
}
