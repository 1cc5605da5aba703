//! Services and their instances.

mod heartbeats;

use std::time::Duration;

use http::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::heartbeats::Heartbeats;
use super::releases::{invalid_response, parse_response};
use super::{Client, ClientError, ResourceKey, Result, first_field_as_string, parse_page};
use domain::api::parameters::Text;
use domain::api::services::{
    EnableInstancesParams, FoundInstanceJson, InstanceSearchParams, UpdatedInstancesJson,
};
use domain::model::{address, wildcard};

/// Maximum number of instances changed with one request.
const INSTANCES_PER_REQUEST: usize = 500;

/// Number of rows per page.
const SERVICE_LIST_PAGE_SIZE: &str = "500";

/// An entry in a server's service list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Service {
    /// Group of the service.
    pub group: String,
    /// Name of the service.
    pub name: String,
    /// Number of instances of the service.
    pub instances: String,
    /// Number of healthy instances.
    pub healthy: String,
}

/// The address of an instance, as entered by a user. The server validates it.
#[derive(Clone, Copy, Debug)]
pub struct Address<'a> {
    /// IP address or host name; IPv6 addresses without brackets.
    pub ip: &'a str,
    /// Port number.
    pub port: &'a str,
}

/// An instance of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Instance {
    /// IP address or host name.
    pub ip: String,
    /// Port of the instance.
    pub port: String,
    /// Cluster of the instance.
    pub cluster: String,
    /// Load-balancing weight, relative to other instances.
    pub weight: String,
    /// Whether the instance is healthy.
    pub healthy: String,
    /// Whether the instance is enabled, that is, returned to clients.
    pub enabled: String,
    /// Whether the instance is ephemeral, that is, removed when its client disconnects.
    pub ephemeral: String,
    /// Metadata of the instance.
    pub metadata: Value,
    /// Address of the remote registry from which the instance is mirrored, if any. Only rnacos reports this.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub site: String,
}

/// An instance with its service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceInstance {
    /// Namespace, group and name of the service.
    pub service: String,
    /// Address and port.
    pub address: String,
    /// Whether the instance is enabled, that is, returned to clients.
    pub is_enabled: bool,
    /// Whether the instance was disabled by an operator rather than by its application.
    pub is_taken_out: bool,
    /// Whether the instance is healthy.
    pub is_healthy: bool,
    /// Number of other instances of the service that receive traffic.
    pub others: u64,
    /// False for an instance that is gone, but will be offline if it registers again.
    pub is_registered: bool,
    /// The unchanged JSON from the server.
    #[serde(skip)]
    row: Value,
}

pub(super) fn service_params<'a>((namespace, group, name): ResourceKey<'a>) -> Vec<(&'static str, &'a str)> {
    vec![
        ("namespaceId", namespace),
        ("groupName", group),
        ("serviceName", name),
    ]
}

impl Client {
    /// The services of a namespace whose name contains this string, or matches it if it contains `*`. rnacos matches
    /// case-insensitively.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn services(&mut self, namespace: &str, pattern: &str) -> Result<Vec<Service>> {
        // Nacos treats the pattern as a regular expression, in which `$` or `(` are not literals.
        let is_word = |character: char| character.is_alphanumeric() || "_-:.".contains(character);
        if pattern.chars().all(is_word) || self.is_rnacos().await? {
            return self.fetch_service_list(namespace, pattern).await;
        }
        let mut found = self.fetch_service_list(namespace, "").await?;
        let unanchored = format!("*{pattern}*");
        found.retain(|service| wildcard::matches(&unanchored, &service.name));
        Ok(found)
    }

    async fn fetch_service_list(&mut self, namespace: &str, pattern: &str) -> Result<Vec<Service>> {
        let mut found = Vec::new();
        for number in 1_u64.. {
            let number = number.to_string();
            let page = [
                ("namespaceId", namespace),
                ("pageNo", &number),
                ("pageSize", SERVICE_LIST_PAGE_SIZE),
            ];
            let wanted = vec![("serviceNameParam", pattern), ("ignoreCase", "true")];
            let modern = [page.to_vec(), wanted].concat();
            let response = match self
                .request_v3(Method::GET, "/v3/admin/ns/service/list", &modern)
                .await?
            {
                Some(response) => response,
                None => {
                    self.request_v1_json(Method::GET, "/v1/ns/catalog/services", &modern)
                        .await?
                }
            };
            let (items, total) = parse_page(&response)?;
            found.extend(items.iter().map(|row| Service {
                group: first_field_as_string(row, &["groupName"]),
                name: first_field_as_string(row, &["name"]),
                instances: first_field_as_string(row, &["ipCount"]),
                healthy: first_field_as_string(row, &["healthyInstanceCount"]),
            }));
            if items.is_empty() || found.len() as u64 >= total {
                break;
            }
        }
        found.sort_unstable();
        Ok(found)
    }

    /// The instances of a service, including disabled ones.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn instances(&mut self, key: ResourceKey<'_>) -> Result<Vec<Instance>> {
        let Some(clusters) = self.cluster_names(key).await? else {
            // On r-nacos, fall back to the client API's instance list, which omits disabled instances.
            let response = self
                .request_v1_json(Method::GET, "/v1/ns/instance/list", &service_params(key))
                .await?;
            return Ok(parse_instances(
                response.get("hosts").cloned().unwrap_or_default(),
            ));
        };
        let mut found: Vec<Instance> = Vec::new();
        for cluster in clusters {
            let instances = match self.instances_in_cluster(key, &cluster).await {
                // The last instance of the cluster was deregistered in the meantime.
                Err(ClientError::NotFound(_)) => continue,
                instances => instances?,
            };
            for instance in instances {
                if !found.contains(&instance) {
                    found.push(instance);
                }
            }
        }
        Ok(found)
    }

    /// Names of the clusters of a service. Nacos lists the instances of one cluster at a time. `None` if the server
    /// does not report them.
    async fn cluster_names(&mut self, key: ResourceKey<'_>) -> Result<Option<Vec<String>>> {
        match self.service_settings(key).await {
            Ok(Some(settings)) => Ok(Some(settings.cluster_names)),
            Ok(None) if self.is_v1_only => Ok(None),
            Ok(None) => Ok(Some(Vec::new())),
            // During startup, a server knows the persistent instances before it knows all clusters. Given an empty
            // cluster name, rnacos lists all instances or returns an error, whereas Nacos 3 would list only the cluster
            // DEFAULT.
            Err(error @ ClientError::Refused(_)) => match self.server_info().await?.major_minor_version() {
                (0, _) if self.is_v1_only => Ok(None),
                (0, _) => Ok(Some(vec![String::new()])),
                _ => Err(error),
            },
            Err(error) => Err(error),
        }
    }

    async fn instances_in_cluster(&mut self, key: ResourceKey<'_>, cluster: &str) -> Result<Vec<Instance>> {
        let mut found = Vec::new();
        for number in 1_u64.. {
            let number = number.to_string();
            let page = [
                ("clusterName", cluster),
                ("pageNo", number.as_str()),
                ("pageSize", SERVICE_LIST_PAGE_SIZE),
            ];
            let params = [service_params(key), page.to_vec()].concat();
            let modern = self
                .request_v3(Method::GET, "/v3/admin/ns/instance/list", &params)
                .await?;
            let response = match modern {
                // API v3 does not paginate this list.
                Some(Value::Array(rows)) => return Ok(parse_instances(Value::Array(rows))),
                Some(page) => page,
                None => {
                    self.request_v1_json(Method::GET, "/v1/ns/catalog/instances", &params)
                        .await?
                }
            };
            let (items, total) = parse_page(&response)?;
            let is_last = items.is_empty();
            found.extend(items.iter().map(parse_instance));
            if is_last || found.len() as u64 >= total {
                break;
            }
        }
        Ok(found)
    }

    /// Registers a persistent instance.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn register_persistent(
        &mut self,
        key: ResourceKey<'_>,
        Address { ip, port }: Address<'_>,
        weight: &str,
        metadata: &str,
    ) -> Result<()> {
        let instance = [
            ("ip", ip),
            ("port", port),
            ("weight", weight),
            ("metadata", metadata),
            ("ephemeral", "false"),
        ];
        self.change_instance(Method::POST, &[service_params(key), instance.to_vec()].concat())
            .await
    }

    /// Deregisters a persistent instance.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn deregister_persistent(
        &mut self,
        key: ResourceKey<'_>,
        Address { ip, port }: Address<'_>,
    ) -> Result<()> {
        let there = self.instances(key).await.unwrap_or_default();
        let there = there
            .iter()
            .filter(|it| address::same_host(&it.ip, ip) && it.port == port);
        // Nacos recognizes an address only in the notation in which it was registered.
        let mut places: Vec<_> = there.map(|it| (it.ip.as_str(), it.cluster.as_str())).collect();
        if places.is_empty() {
            places.push((ip, "DEFAULT"));
        }
        for (ip, cluster) in places {
            let instance = [
                ("ip", ip),
                ("port", port),
                ("clusterName", cluster),
                ("ephemeral", "false"),
            ];
            self.change_instance(Method::DELETE, &[service_params(key), instance.to_vec()].concat())
                .await?;
        }
        Ok(())
    }

    /// Deregisters an ephemeral instance. That has no effect while a gRPC connection keeps it alive.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn deregister_ephemeral(&mut self, key: ResourceKey<'_>, instance: &Instance) -> Result<()> {
        let mut params = service_params(key);
        params.extend([
            ("ip", &*instance.ip),
            ("port", &*instance.port),
            ("clusterName", &*instance.cluster),
            ("ephemeral", "true"),
        ]);
        self.change_instance(Method::DELETE, &params).await
    }

    /// Whether an application may be keeping an instance healthy with heartbeats.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn may_have_heartbeats(&mut self, key: ResourceKey<'_>, instance: &Instance) -> Result<bool> {
        if instance.healthy == "false" {
            return Ok(false);
        }
        let Some(first) = self.heartbeats(key, instance).await? else {
            return Ok(true);
        };
        if first.are_recent() {
            return Ok(true);
        }
        // The clock of this machine may be wrong, or the node that got the heartbeats may just have stopped.
        tokio::time::sleep(first.time_until_next()).await;
        let second = self.heartbeats(key, instance).await?;
        Ok(second.is_none_or(|second| second.are_newer_than(&first)))
    }

    /// What the console's list says about the heartbeats of an instance; `None` if it does not have the instance.
    async fn heartbeats(&mut self, key: ResourceKey<'_>, instance: &Instance) -> Result<Option<Heartbeats>> {
        const PAGE_SIZE: &str = "500";
        for page_number in 1..=u64::from(u16::MAX) {
            let page_text = page_number.to_string();
            let mut params = service_params(key);
            params.extend([
                ("clusterName", &*instance.cluster),
                ("pageNo", &*page_text),
                ("pageSize", PAGE_SIZE),
            ]);
            let Some(page) = self
                .request_extension_if_supported(Method::GET, "/v3/console/ns/instance/list", &params)
                .await?
            else {
                break;
            };
            let mut rows = page["pageItems"].as_array().into_iter().flatten();
            let is_wanted = |row: &&Value| {
                row["ip"] == instance.ip && first_field_as_string(row, &["port"]) == instance.port
            };
            if let Some(row) = rows.find(is_wanted) {
                return Ok(Some(Heartbeats::parse(row)));
            }
            if page["pagesAvailable"]
                .as_u64()
                .is_none_or(|count| page_number >= count)
            {
                break;
            }
        }
        Ok(None)
    }

    async fn change_instance(&mut self, verb: Method, params: &[(&str, &str)]) -> Result<()> {
        let done = self
            .request_v3(verb.clone(), "/v3/admin/ns/instance", params)
            .await?;
        if done.is_none() {
            self.request_v1(verb, "/v1/ns/instance", params).await?;
        }
        Ok(())
    }

    /// The instances of all services at an address. Only rnacos supports this request.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn instances_at_address(&mut self, address: &str) -> Result<Vec<ServiceInstance>> {
        let params = InstanceSearchParams {
            address: address.to_owned(),
            exact: true,
            warn: true,
            ..InstanceSearchParams::default()
        };
        let found = self
            .request_typed(Method::GET, "/v3/console/rnacos/machines", &params)
            .await?;
        let rows: Vec<Value> = parse_response(found)?;
        rows.iter().map(parse_service_instance).collect()
    }

    /// Enables or disables instances; with a duration, they are re-enabled when it expires.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn set_instances_enabled(
        &mut self,
        chosen: &[&ServiceInstance],
        is_enabled: bool,
        time: Option<Duration>,
    ) -> Result<UpdatedInstancesJson> {
        let mut updated = UpdatedInstancesJson::default();
        for part in chosen.chunks(INSTANCES_PER_REQUEST) {
            let rows: Vec<_> = part.iter().map(|one| &one.row).collect();
            let params = EnableInstancesParams::<Value> {
                enabled: is_enabled,
                instances: Text::new(serde_json::json!(rows)),
                seconds: time.map(|time| Text::new(time.as_secs())).unwrap_or_default(),
            };
            let done = self
                .request_typed(Method::PUT, "/v3/console/rnacos/instances", &params)
                .await?;
            let done: UpdatedInstancesJson = parse_response(done)?;
            updated.count += done.count;
            updated.until_ms = done.until_ms;
            updated.open_ended.extend(done.open_ended);
        }
        Ok(updated)
    }
}

fn parse_service_instance(row: &Value) -> Result<ServiceInstance> {
    let found = FoundInstanceJson::deserialize(row).map_err(|error| invalid_response(&error))?;
    Ok(ServiceInstance {
        service: format!(
            "{}/{}/{}",
            found.namespace_id, found.group_name, found.service_name
        ),
        address: address::join_host_port(found.ip, found.port),
        is_enabled: found.enabled,
        is_taken_out: found.taken_out,
        is_healthy: found.healthy,
        others: found.others as u64,
        is_registered: found.registered,
        row: row.clone(),
    })
}

fn parse_instances(rows: Value) -> Vec<Instance> {
    let rows = rows.as_array().cloned().unwrap_or_default();
    rows.iter().map(parse_instance).collect()
}

fn parse_instance(row: &Value) -> Instance {
    Instance {
        ip: first_field_as_string(row, &["ip"]),
        port: first_field_as_string(row, &["port"]),
        cluster: first_field_as_string(row, &["clusterName"]),
        weight: first_field_as_string(row, &["weight"]),
        healthy: first_field_as_string(row, &["healthy"]),
        enabled: first_field_as_string(row, &["enabled"]),
        ephemeral: first_field_as_string(row, &["ephemeral"]),
        metadata: row.get("metadata").cloned().unwrap_or_default(),
        site: first_field_as_string(row, &["site"]),
    }
}
