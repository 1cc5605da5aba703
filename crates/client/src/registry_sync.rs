//! Requests for syncing with a remote registry: listing all instances of a namespace, and keeping instances alive with
//! heartbeats. Heartbeats work with every version, whereas a gRPC connection to Nacos 2 holds only one instance per
//! service.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use http::Method;
use serde_json::{Value, json};

use super::{
    Client, ClientError, Product, ResourceKey, Result, first_field_as_string, invalid_response,
    page_rows_and_total, parse_page,
};

/// Number of services per page. The response includes their instances.
const SERVICES_PER_PAGE: usize = 200;
/// Number of concurrent clients used when instances must be listed service by service.
const LIST_CONCURRENCY: usize = 8;
/// Number of instances or subscribers per page.
const ROWS_PER_PAGE: &str = "500";
/// Prefix of the client version that an rnacos cluster reports to the remote registry that it syncs with.
pub(super) const SYNC_CLIENT_VERSION_PREFIX: &str = "rnacos-follow:";
/// Response code for a heartbeat of an instance that the server does not know.
const UNKNOWN_INSTANCE_CODE: i64 = 20_404;

/// An instance with all its registration data.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FullInstance {
    /// Group of the instance's service.
    pub group: String,
    /// Name of the instance's service.
    pub service: String,
    /// Cluster of the instance.
    pub cluster: String,
    /// IP address.
    pub ip: String,
    /// Port of the instance.
    pub port: u16,
    /// Load-balancing weight, relative to other instances.
    pub weight: f64,
    /// Whether the instance is healthy.
    pub healthy: bool,
    /// Whether the instance is enabled, that is, returned to clients.
    pub enabled: bool,
    /// Whether the instance is removed when its client disconnects. `None` if the list omits this; see
    /// [`Client::fetch_ephemeral_flag`].
    pub ephemeral: Option<bool>,
    /// Whether the instance is mirrored from a remote registry. Only rnacos reports this.
    pub is_copy: bool,
    /// Metadata of the instance.
    pub metadata: BTreeMap<String, String>,
}

impl FullInstance {
    pub(super) fn from_api_row(group: &str, service: &str, cluster: &str, row: &Value) -> FullInstance {
        let flag = |name: &str| row.get(name).and_then(Value::as_bool);
        let metadata = row.get("metadata").and_then(Value::as_object);
        let metadata = metadata.into_iter().flatten().map(|(name, value)| {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            (name.clone(), value)
        });
        let port = row.get("port").and_then(Value::as_u64).unwrap_or_default();
        FullInstance {
            group: group.to_owned(),
            service: service.to_owned(),
            cluster: match first_field_as_string(row, &["clusterName"]) {
                own if own.is_empty() => cluster.to_owned(),
                own => own,
            },
            ip: first_field_as_string(row, &["ip"]),
            port: u16::try_from(port).unwrap_or_default(),
            weight: row.get("weight").and_then(Value::as_f64).unwrap_or(1.0),
            // In instance lists that span several services, the `healthy` field is named `valid`.
            healthy: flag("healthy").or(flag("valid")).unwrap_or(true),
            enabled: flag("enabled").unwrap_or(true),
            ephemeral: flag("ephemeral"),
            is_copy: row.get("site").is_some_and(Value::is_string),
            metadata: metadata.collect(),
        }
    }

    /// Returns the service name with its group: `group@@service`.
    pub(super) fn grouped_service_name(&self) -> String {
        format!("{}@@{}", self.group, self.service)
    }

    fn form_fields(&self) -> Vec<(&'static str, String)> {
        vec![
            ("ip", self.ip.clone()),
            ("port", self.port.to_string()),
            ("clusterName", self.cluster.clone()),
            ("weight", self.weight.to_string()),
            ("enabled", self.enabled.to_string()),
            ("healthy", self.healthy.to_string()),
            ("ephemeral", self.ephemeral.unwrap_or(true).to_string()),
            ("metadata", json!(self.metadata).to_string()),
        ]
    }
}

/// All services and instances registered in a namespace.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NamespaceServices {
    /// Group and name of each service, including those without instances.
    pub names: BTreeSet<(String, String)>,
    /// The instances of all services.
    pub instances: Vec<FullInstance>,
}

/// An application that is connected over gRPC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectedApplication {
    /// IP address.
    pub ip: String,
    /// Name of the application, if it reports one.
    pub application: String,
    /// Name and version of the SDK.
    pub sdk: String,
}

/// Fetches the instances of many services with several concurrent clients.
async fn fetch_instances_concurrently(
    helpers: &mut [Client],
    namespace: &str,
    services: &[(String, String)],
) -> Result<Vec<FullInstance>> {
    let share = services.len().div_ceil(helpers.len().max(1)).max(1);
    let mut asked = Vec::new();
    for (part, client) in services.chunks(share).zip(helpers) {
        asked.push(client.fetch_instances_sequentially(namespace, part));
    }
    Ok(try_join_all(asked).await?.into_iter().flatten().collect())
}

/// Group and name of a service in a list.
fn parse_group_and_name(service: &Value) -> (String, String) {
    let name = first_field_as_string(service, &["serviceName", "name"]);
    let name = name.rsplit_once("@@").map_or(&*name, |(_, name)| name);
    (first_field_as_string(service, &["groupName"]), name.to_owned())
}

/// Builds a regular expression that matches the string literally.
fn literal_regex(text: &str) -> String {
    let escaped = text.chars().flat_map(|one| {
        let escape = r"\.^$|?*+()[]{}".contains(one).then_some('\\');
        escape.into_iter().chain([one])
    });
    escaped.collect()
}

/// Whether this client version belongs to an rnacos cluster that syncs with the server, not to an
/// application.
pub(super) fn is_sync_client_version(version: &str) -> bool {
    version.starts_with(SYNC_CLIENT_VERSION_PREFIX)
}

impl Client {
    /// All services and instances of a namespace, including duplicates. Only r-nacos omits disabled instances.
    ///
    /// # Errors
    /// The server rejects a request or does not respond. Partial results are never returned.
    pub async fn all_services(&mut self, namespace: &str, product: Product) -> Result<NamespaceServices> {
        self.services_matching_regex((namespace, "", ""), product).await
    }

    /// All instances of one service, including duplicates. Only r-nacos omits disabled instances.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn all_service_instances(
        &mut self,
        key: ResourceKey<'_>,
        product: Product,
    ) -> Result<Vec<FullInstance>> {
        let (namespace, group, service) = key;
        if matches!(product, Product::Own | Product::RNacos) {
            let rows = match self.instances_of_service(key).await {
                Err(ClientError::NotFound(_)) => Vec::new(),
                rows => rows?,
            };
            return Ok(rows
                .iter()
                .map(|row| FullInstance::from_api_row(group, service, "", row))
                .collect());
        }
        // Nacos lists the instances of only one cluster per request.
        let like = (namespace, &*literal_regex(group), &*literal_regex(service));
        let mut found = self.services_matching_regex(like, product).await?.instances;
        found.retain(|one| one.group == group && one.service == service);
        Ok(found)
    }

    /// Number of services of a namespace.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn service_count(&mut self, namespace: &str) -> Result<u64> {
        let params = [("namespaceId", namespace), ("pageNo", "1"), ("pageSize", "1")];
        let page = match self
            .request_v3(Method::GET, "/v3/admin/ns/service/list", &params)
            .await?
        {
            Some(page) => page,
            None => {
                self.request_v1_json(Method::GET, "/v1/ns/catalog/services", &params)
                    .await?
            }
        };
        Ok(page_rows_and_total(&page).1)
    }

    /// The services whose group and name match these regular expressions.
    async fn services_matching_regex(
        &mut self,
        (namespace, group, service): ResourceKey<'_>,
        product: Product,
    ) -> Result<NamespaceServices> {
        let size = SERVICES_PER_PAGE.to_string();
        let mut names = BTreeSet::new();
        let mut found = Vec::new();
        let mut helpers = Vec::new();
        // Nacos 1 counts the pages of this list from 0.
        for number in u64::from(product != Product::Nacos1).. {
            let number = number.to_string();
            let params = [
                ("namespaceId", namespace),
                ("pageNo", &number),
                ("pageSize", &size),
                ("withInstances", "true"),
                ("groupNameParam", group),
                ("serviceNameParam", service),
            ];
            let page = match self
                .request_v3(Method::GET, "/v3/admin/ns/service/list", &params)
                .await?
            {
                Some(page) => page,
                None => {
                    self.request_v1_json(Method::GET, "/v1/ns/catalog/services", &params)
                        .await?
                }
            };
            let (services, total) = match page {
                // Nacos 1 and 2 do not report the total.
                Value::Array(services) if services.len() < SERVICES_PER_PAGE => (services, 0),
                Value::Array(services) => (services, u64::MAX),
                page => parse_page(&page)?,
            };
            let mut without = Vec::new();
            let known = names.len();
            for service in &services {
                let (group, name) = parse_group_and_name(service);
                // A page beyond the last one can repeat the first.
                if !names.insert((group.clone(), name.clone())) {
                    continue;
                }
                if let Some(clusters) = service.get("clusterMap").and_then(Value::as_object) {
                    for (cluster, shown) in clusters {
                        let hosts = shown.get("hosts").and_then(Value::as_array);
                        let hosts = hosts.into_iter().flatten();
                        found.extend(
                            hosts.map(|host| FullInstance::from_api_row(&group, &name, cluster, host)),
                        );
                    }
                } else if first_field_as_string(service, &["ipCount"]) != "0" {
                    without.push((group, name));
                }
            }
            if !without.is_empty() {
                helpers.resize_with(LIST_CONCURRENCY, || self.clone());
                found.extend(fetch_instances_concurrently(&mut helpers, namespace, &without).await?);
            }
            if names.len() == known || names.len() as u64 >= total {
                break;
            }
        }
        Ok(NamespaceServices {
            names,
            instances: found,
        })
    }

    async fn fetch_instances_sequentially(
        &mut self,
        namespace: &str,
        services: &[(String, String)],
    ) -> Result<Vec<FullInstance>> {
        let mut found = Vec::new();
        for (group, name) in services {
            let listed = self.instances_of_service((namespace, group, name)).await?;
            found.extend(
                listed
                    .iter()
                    .map(|row| FullInstance::from_api_row(group, name, "", row)),
            );
        }
        Ok(found)
    }

    /// Fetches the instances of one service, for servers whose service lists do not include instances.
    async fn instances_of_service(
        &mut self,
        (namespace, group, name): ResourceKey<'_>,
    ) -> Result<Vec<Value>> {
        let params = [
            ("namespaceId", namespace),
            ("groupName", group),
            ("serviceName", name),
        ];
        if let Some(list) = self
            .request_v3(Method::GET, "/v3/admin/ns/instance/list", &params)
            .await?
        {
            return list.as_array().cloned().ok_or_else(|| invalid_response("a list"));
        }
        let grouped = format!("{group}@@{name}");
        let mut found = Vec::new();
        for number in 1_u64.. {
            let number = number.to_string();
            let params = [
                ("namespaceId", namespace),
                ("serviceName", &grouped),
                ("clusterName", ""),
                ("pageNo", &number),
                ("pageSize", ROWS_PER_PAGE),
            ];
            let page = self
                .request_v1_json(Method::GET, "/v1/ns/catalog/instances", &params)
                .await?;
            let (items, total) = parse_page(&page)?;
            let is_last = items.is_empty();
            found.extend(items);
            if is_last || found.len() as u64 >= total {
                break;
            }
        }
        Ok(found)
    }

    /// Whether a service is ephemeral, judged by one of its instances. `None` if it has no instances left.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn fetch_ephemeral_flag(
        &mut self,
        namespace: &str,
        one: &FullInstance,
    ) -> Result<Option<bool>> {
        let params = [
            ("namespaceId", namespace),
            ("serviceName", &one.grouped_service_name()),
            ("clusterName", &one.cluster),
            ("pageNo", "1"),
            ("pageSize", "1"),
        ];
        let page = match self
            .request_v1_json(Method::GET, "/v1/ns/catalog/instances", &params)
            .await
        {
            Err(ClientError::NotFound(_)) => return Ok(None),
            page => page?,
        };
        let (items, _) = page_rows_and_total(&page);
        let first = items.first().and_then(|row| row.get("ephemeral"));
        Ok(first.and_then(Value::as_bool))
    }

    /// Registers an instance or replaces its registration. An ephemeral instance then requires heartbeats.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn register_instance(&mut self, namespace: &str, one: &FullInstance) -> Result<()> {
        self.send_instance_request(Method::POST, "/v3/client/ns/instance", namespace, one)
            .await
    }

    /// Deregisters an instance. Succeeds if the instance does not exist.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn deregister_instance(&mut self, namespace: &str, one: &FullInstance) -> Result<()> {
        self.send_instance_request(Method::DELETE, "/v3/client/ns/instance", namespace, one)
            .await
    }

    /// Updates an instance as an operator does in the console.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn update_registered_instance(&mut self, namespace: &str, one: &FullInstance) -> Result<()> {
        self.send_instance_request(Method::PUT, "/v3/admin/ns/instance", namespace, one)
            .await
    }

    /// Removes metadata from the operator overrides of an ephemeral instance in Nacos 2 or later.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn remove_metadata_overrides(
        &mut self,
        namespace: &str,
        one: &FullInstance,
        names: &[&str],
    ) -> Result<()> {
        let metadata = json!(names.iter().map(|name| (*name, "")).collect::<BTreeMap<_, _>>());
        self.send_metadata_request(Method::DELETE, namespace, one, &metadata)
            .await
    }

    /// Adds the metadata of an ephemeral instance to its operator overrides in Nacos 2 or later.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn add_metadata_overrides(&mut self, namespace: &str, one: &FullInstance) -> Result<()> {
        self.send_metadata_request(Method::PUT, namespace, one, &json!(one.metadata))
            .await
    }

    async fn send_metadata_request(
        &mut self,
        verb: Method,
        namespace: &str,
        one: &FullInstance,
        metadata: &Value,
    ) -> Result<()> {
        let chosen = json!([{"ip": one.ip, "port": one.port, "clusterName": one.cluster}]).to_string();
        let metadata = metadata.to_string();
        let mut params = vec![
            ("namespaceId", namespace),
            ("consistencyType", "ephemeral"),
            ("instances", &chosen),
            ("metadata", &metadata),
        ];
        let apart = [
            &params[..],
            &[("groupName", &*one.group), ("serviceName", &*one.service)],
        ]
        .concat();
        let path = "/v3/admin/ns/instance/metadata/batch";
        if self.request_v3(verb.clone(), path, &apart).await?.is_none() {
            let grouped = one.grouped_service_name();
            params.push(("serviceName", &grouped));
            self.request_v1(verb, "/v1/ns/instance/metadata/batch", &params)
                .await?;
        }
        Ok(())
    }

    async fn send_instance_request(
        &mut self,
        verb: Method,
        path: &str,
        namespace: &str,
        one: &FullInstance,
    ) -> Result<()> {
        let fields = one.form_fields();
        let fields = fields.iter().map(|(name, value)| (*name, value.as_str()));
        let mut params = vec![
            ("namespaceId", namespace),
            ("groupName", &*one.group),
            ("serviceName", &*one.service),
        ];
        params.extend(fields);
        if self.request_v3(verb.clone(), path, &params).await?.is_some() {
            return Ok(());
        }
        let grouped = one.grouped_service_name();
        params.retain(|(name, _)| !["groupName", "serviceName"].contains(name));
        params.push(("serviceName", &grouped));
        self.request_v1(verb, "/v1/ns/instance", &params).await?;
        Ok(())
    }

    /// Sends a heartbeat. Returns `false` if the server does not know the instance.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn send_heartbeat(
        &mut self,
        namespace: &str,
        one: &FullInstance,
        product: Product,
    ) -> Result<bool> {
        let port = one.port.to_string();
        let params = [
            ("namespaceId", namespace),
            ("groupName", &*one.group),
            ("serviceName", &*one.service),
            ("ip", &one.ip),
            ("port", &port),
            ("clusterName", &one.cluster),
            ("ephemeral", "true"),
            ("heartBeat", "true"),
        ];
        match self
            .request_v3(Method::POST, "/v3/client/ns/instance", &params)
            .await
        {
            Ok(Some(_)) => return Ok(true),
            Ok(None) => {}
            Err(ClientError::Refused(_) | ClientError::NotFound(_)) => return Ok(false),
            Err(error) => return Err(error),
        }
        let grouped = one.grouped_service_name();
        let beat = json!({
            "ip": one.ip,
            "port": one.port,
            "serviceName": grouped,
            "cluster": one.cluster,
            "weight": one.weight,
            "metadata": one.metadata,
            "ephemeral": true,
            "scheduled": true,
        });
        let beat = beat.to_string();
        let params = [
            ("namespaceId", namespace),
            ("serviceName", &grouped),
            ("ip", &one.ip),
            ("port", &port),
            ("clusterName", &one.cluster),
            ("ephemeral", "true"),
        ];
        // If a heartbeat includes the instance data (`beat`), the server registers an unknown instance as enabled.
        // Without that data, r-nacos registers the instance without metadata.
        let data = (one.enabled || product == Product::RNacos).then_some(("beat", beat.as_str()));
        let params = [&params[..], data.as_slice()].concat();
        let response = self
            .request_v1_json(Method::PUT, "/v1/ns/instance/beat", &params)
            .await?;
        Ok(response.get("code").and_then(Value::as_i64) != Some(UNKNOWN_INSTANCE_CODE))
    }

    /// Address, name and SDK of the applications that are connected over gRPC to the responding node. Empty if the
    /// server does not report them (Nacos 1 and r-nacos).
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn connected_applications(&mut self) -> Result<Vec<ConnectedApplication>> {
        let found = match self
            .request_v3(Method::GET, "/v3/admin/core/loader/current", &[])
            .await?
        {
            Some(found) => found,
            None => match self
                .request_v1_json(Method::GET, "/v2/core/loader/current", &[])
                .await
            {
                Ok(found) => found,
                Err(error @ (ClientError::Unreachable(_) | ClientError::NotAllowed(_))) => return Err(error),
                Err(_) => return Ok(Vec::new()),
            },
        };
        let rows = found.as_object().into_iter().flat_map(|all| all.values());
        let rows = rows.map(|row| row.get("metaInfo").unwrap_or(row));
        let applications = rows.filter(|row| {
            let source = row.pointer("/labels/source").and_then(Value::as_str);
            source == Some("sdk") && !is_sync_client_version(&first_field_as_string(row, &["version"]))
        });
        let connected = applications.map(|row| ConnectedApplication {
            ip: first_field_as_string(row, &["clientIp"]),
            application: first_field_as_string(row, &["appName"]),
            sdk: first_field_as_string(row, &["version"]),
        });
        Ok(connected.collect())
    }

    /// Returns the subscribers of a service: address, application and SDK, where known. If the server reports the SDK,
    /// rnacos clusters that sync with the server are excluded.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn service_subscribers(
        &mut self,
        (namespace, group, name): ResourceKey<'_>,
    ) -> Result<Vec<String>> {
        let page = [
            ("namespaceId", namespace),
            ("pageNo", "1"),
            ("pageSize", ROWS_PER_PAGE),
        ];
        let apart = [&page[..], &[("groupName", group), ("serviceName", name)]].concat();
        let path = "/v3/admin/ns/service/subscribers";
        if let Some(found) = self.request_v3(Method::GET, path, &apart).await? {
            return Ok(parse_subscribers(&found));
        }
        let grouped = format!("{group}@@{name}");
        let together = [&page[..], &[("serviceName", &*grouped)]].concat();
        let path = "/v1/ns/service/subscribers";
        let found = parse_subscribers(&self.request_v1_json(Method::GET, path, &together).await?);
        if !found.is_empty() {
            return Ok(found);
        }
        // r-nacos requires the group and service name as separate parameters. Nacos rejects that form or finds no
        // subscribers.
        match self.request_v1_json(Method::GET, path, &apart).await {
            Ok(found) => Ok(parse_subscribers(&found)),
            Err(error @ (ClientError::Unreachable(_) | ClientError::NotAllowed(_))) => Err(error),
            Err(_) => Ok(found),
        }
    }
}

fn parse_subscribers(found: &Value) -> Vec<String> {
    let rows = ["pageItems", "subscribers"]
        .iter()
        .find_map(|name| found.get(name));
    let rows = rows.and_then(Value::as_array).into_iter().flatten();
    let shown = rows
        .filter(|row| !is_sync_client_version(&first_field_as_string(row, &["agent"])))
        .map(|row| {
            let address = match (
                first_field_as_string(row, &["ip", "addrStr"]),
                first_field_as_string(row, &["port"]),
            ) {
                (ip, port) if port.is_empty() || port == "0" || ip.contains(':') => ip,
                (ip, port) => format!("{ip}:{port}"),
            };
            let parts = [
                address,
                first_field_as_string(row, &["appName", "app"]),
                first_field_as_string(row, &["agent"]),
            ];
            let parts = parts.iter().filter(|part| !part.is_empty() && *part != "unknown");
            parts.map(String::as_str).collect::<Vec<_>>().join(" ")
        });
    shown.collect()
}
