//! The status that this node reports to load balancers and consoles.

use serde_json::{Map, Value, json};

use super::access::ApiArea;
use super::service_layer::Services;
use engine::discovery;

/// The kind of a readiness probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// Checks whether this node should receive new clients.
    LoadBalancer,
    /// The Kubernetes readiness probe. Like `LoadBalancer`, but does not wait for clients to register,
    /// because Kubernetes routes clients only to ready pods.
    Pod,
    /// Checks that this node is ready and needs no operator attention.
    Health,
}

impl Services {
    /// `host:port` of the HTTP port of the member that is responsible for an HTTP client, given as `ip:port`. All nodes
    /// that are connected to the same members give the same result.
    pub async fn responsible_server(&self, client: &str) -> String {
        let id = self.naming.registry.discovery.responsible_node_for_client(client);
        self.cluster.member_http_address(id).await
    }

    /// Evaluates a probe. After a restart of all nodes, reads of the service registry are rejected for up to 15 s
    /// longer than other reads, until clients have registered again.
    ///
    /// # Errors
    /// The probe fails; the message explains why.
    pub fn check_probe(&self, probe: Probe) -> Result<(), String> {
        match probe {
            Probe::Health => self.cluster.check_health()?,
            Probe::LoadBalancer | Probe::Pod => self.cluster.check_readiness()?,
        }
        if probe == Probe::Pod
            && self.naming.registry.discovery.readiness() == discovery::Readiness::AwaitingClients
        {
            return Ok(());
        }
        self.naming
            .registry
            .check_readable()
            .map_err(|error| format!("the service registry is not ready yet: {error}"))
    }

    /// The response of `/v1/console/server/state`: a flat map of strings or null, as observed in Nacos 2.5.1.
    pub fn server_state(&self) -> Map<String, Value> {
        let members = self
            .cluster
            .log
            .consensus()
            .status()
            .raft
            .configuration
            .members
            .len();
        let state = json!({
            "version": env!("CARGO_PKG_VERSION"),
            "startup_mode": if members > 1 { "cluster" } else { "standalone" },
            "function_mode": null,
            "server_port": self.node.http_port().to_string(),
            "auth_enabled": self.access.requires_auth(ApiArea::Applications).to_string(),
            "auth_system_type": "nacos",
            "auth_admin_request": self.access.needs_first_administrator().to_string(),
            "console_ui_enabled": "true",
            "login_page_enabled": self.access.requires_auth(ApiArea::Access).to_string(),
            "datasource_platform": "",
            "plugin_datasource_log_enabled": "false",
            "config_retention_days": "30",
            "maxContent": self.configs.settings.content_bytes_max.to_string(),
            "defaultMaxSize": "102400",
            "defaultMaxAggrSize": "1024",
            "defaultMaxAggrCount": "10000",
            "defaultGroupQuota": "200",
            "defaultClusterQuota": "100000",
            "isManageCapacity": "true",
            "isCapacityLimitCheck": "false",
            "isHealthCheck": "true",
            "maxHealthCheckFailCount": "12",
            "notifyConnectTimeout": "100",
            "notifySocketTimeout": "200",
        });
        match state {
            Value::Object(map) => map,
            _ => Map::new(),
        }
    }
}
