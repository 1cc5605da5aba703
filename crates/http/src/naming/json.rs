//! Parts of responses that are shared by several routes and API versions.

use serde::{Serialize, Serializer};
use serde_json::Value;

use domain::model::ServiceKey;
use domain::naming::{ClusterMetadata, HEARTBEAT_INTERVAL_MS, Metadata, preserved};
use rnacos_service::naming::health::HealthReport;
use rnacos_service::naming::instance_id;
use rnacos_service::naming::lists::ListedInstance;

/// Metadata as a JSON object.
#[derive(Debug, schemars::JsonSchema)]
#[schemars(with = "std::collections::BTreeMap<String, String>", inline)]
pub(super) struct MetadataJson<'a>(pub &'a Metadata);

impl Serialize for MetadataJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter())
    }
}

/// An instance with all its fields.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct InstanceJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    instance_id: Option<String>,
    ip: &'a str,
    port: u16,
    weight: f64,
    healthy: bool,
    enabled: bool,
    ephemeral: bool,
    cluster_name: &'a str,
    service_name: &'a str,
    metadata: MetadataJson<'a>,
    instance_heart_beat_interval: u64,
    instance_heart_beat_time_out: u64,
    ip_delete_timeout: u64,
    /// The ID generator. As in the Java server, it is omitted if the instance has metadata that does not set one.
    #[serde(skip_serializing_if = "Option::is_none")]
    instance_id_generator: Option<&'a str>,
    /// Address of the remote registry in which the instance is registered. Only shown to operators, and only
    /// for instances mirrored from that registry.
    #[serde(skip_serializing_if = "Option::is_none")]
    site: Option<&'a str>,
}

impl<'a> InstanceJson<'a> {
    pub(super) fn new(service: &'a ServiceKey, (place, seen): &'a ListedInstance) -> InstanceJson<'a> {
        let instance = &seen.instance;
        let metadata = &instance.metadata;
        let generator = metadata.get(preserved::ID_GENERATOR_KEY);
        InstanceJson {
            instance_id: Some(instance_id(service, place, instance)),
            ip: &place.ip,
            port: place.port,
            weight: instance.weight,
            healthy: seen.healthy,
            enabled: instance.enabled,
            ephemeral: seen.ephemeral,
            cluster_name: &place.cluster,
            service_name: service.grouped_name(),
            metadata: MetadataJson(metadata),
            instance_heart_beat_interval: instance.heartbeat_interval_ms().unwrap_or(HEARTBEAT_INTERVAL_MS),
            instance_heart_beat_time_out: instance.heartbeat_timeout_ms(),
            ip_delete_timeout: instance.delete_timeout_ms(),
            instance_id_generator: generator.or(metadata.is_empty().then_some("simple")),
            site: None,
        }
    }

    /// An instance as shown to operators. `site` is the address of the remote registry that this cluster syncs with.
    pub(super) fn with_remote_registry(
        service: &'a ServiceKey,
        found: &'a ListedInstance,
        site: Option<&'a str>,
    ) -> InstanceJson<'a> {
        InstanceJson {
            site: site.filter(|_| found.1.is_copy),
            ..InstanceJson::new(service, found)
        }
    }
}

impl InstanceJson<'_> {
    /// Removes the instance ID, which the API v3 format omits.
    pub(super) fn without_id(self) -> Self {
        InstanceJson {
            instance_id: None,
            ..self
        }
    }
}

/// An instance's health as shown in the console. Times are Unix time in milliseconds. Values that no node knows are
/// omitted.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HealthJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    last_beat_ms: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    check: Option<HealthCheckJson<'a>>,
    /// The instance is not checked, because the server settings do not allow its address, port or check type.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_check_forbidden: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    since_ms: Option<i64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_kept: bool,
}

#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "HealthCheck")]
#[serde(rename_all = "camelCase")]
struct HealthCheckJson<'a> {
    at_ms: i64,
    /// The error of the health check; null if the check has passed.
    error: Option<&'a str>,
    failures: u32,
}

impl<'a> HealthJson<'a> {
    pub(crate) fn new(report: &'a HealthReport, now_ms: i64) -> HealthJson<'a> {
        let at = |age_ms: u64| now_ms.saturating_sub_unsigned(age_ms);
        HealthJson {
            last_beat_ms: report.beat_age_ms.map(at),
            check: report.check.as_ref().map(|check| HealthCheckJson {
                at_ms: at(check.age_ms),
                error: check.error.as_deref(),
                failures: check.failures,
            }),
            is_check_forbidden: report.is_check_forbidden,
            since_ms: report.health_age_ms.map(at),
            is_kept: report.is_kept,
        }
    }
}

/// An instance with its health details.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "{Instance}WithHealth")]
pub(crate) struct InstanceWithHealthJson<'a, Instance> {
    #[serde(flatten)]
    pub(crate) instance: Instance,
    #[serde(flatten)]
    pub(crate) health: HealthJson<'a>,
}

/// The schema of [`selector_json`]. Selectors are returned as they were set, so they can have more fields.
pub(super) fn selector_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({
        "type": "object",
        "properties": {"type": {"type": "string"}, "expression": {"type": "string"}, "contextType": {"type": "string"}},
        "required": ["type", "contextType"],
        "additionalProperties": true,
    })
}

/// The schema of [`health_checker_json`], which can also have more fields.
pub(super) fn health_checker_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({
        "type": "object",
        "properties": {"type": {"type": "string"}, "path": {"type": "string"}, "headers": {"type": "string"}},
        "required": ["type"],
        "additionalProperties": true,
    })
}

/// A service's selector as JSON. If it is blank, returns the selector that accepts all clients.
pub(super) fn selector_json(text: &str) -> Value {
    let set: Option<Value> = serde_json::from_str(text).ok();
    match set {
        Some(Value::Object(mut fields)) if fields.contains_key("type") => {
            let is_label = fields.get("type").and_then(Value::as_str) == Some("label");
            let context = if is_label { "CMDB" } else { "NONE" };
            fields.insert("contextType".to_owned(), context.into());
            fields.into()
        }
        _ => serde_json::json!({"type": "none", "contextType": "NONE"}),
    }
}

/// The health checker of a service's cluster as JSON, as it was configured.
pub(super) fn health_checker_json(cluster: &ClusterMetadata) -> Value {
    let set = serde_json::from_str(&cluster.checker).ok();
    set.unwrap_or_else(|| serde_json::json!({"type": "TCP"}))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn selectors_include_context_type() {
        let none = json!({"type": "none", "contextType": "NONE"});
        assert_eq!(selector_json(""), none);
        assert_eq!(selector_json("nonsense"), none);
        assert_eq!(selector_json(r#"{"type":"none"}"#), none);
        let label = json!({"type": "label", "expression": "x", "contextType": "CMDB"});
        assert_eq!(selector_json(r#"{"type":"label","expression":"x"}"#), label);
    }
}
