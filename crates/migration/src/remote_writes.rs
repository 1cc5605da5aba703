//! Writes services, roles and permissions to another registry.

use std::time::Duration;

use client::{Client, ClientError, ClusterSettings, Result, ServiceSettings};
use http::Method;

use crate::item::{Permission, Role, Service};

/// Number of attempts to update the cluster settings of a service. In Nacos 1, a new service becomes visible
/// only shortly after the response.
const CLUSTER_UPDATE_ATTEMPTS: u32 = 20;
/// Delay between attempts to update the cluster settings of a service.
const CLUSTER_RETRY_DELAY: Duration = Duration::from_millis(250);

/// Number of attempts to set the clusters of a service in Nacos 1.
const SET_CLUSTERS_ATTEMPTS_MAX: u32 = 5;
/// Time that Nacos 1 usually needs to apply a change to a service.
const SERVICE_APPLY_DELAY: Duration = Duration::from_millis(500);

/// Writes the settings of a service and its clusters, if it still has the `expected` ones or else the defaults.
pub(crate) async fn replace_service(
    client: &mut Client,
    it: &Service,
    expected: Option<&Service>,
    is_nacos_1: bool,
) -> Result<()> {
    let there = client.service_settings(it.name.key()).await?;
    if !has_settings(
        &there.clone().unwrap_or_default(),
        expected.unwrap_or(&Service::default()),
    ) {
        return Err(ClientError::Conflict(
            "the service was modified concurrently".into(),
        ));
    }
    set_service(client, it, there.is_none()).await?;
    let mut all = it.clone();
    for name in there.iter().flat_map(|there| there.clusters.keys()) {
        all.clusters.entry(name.clone()).or_default();
    }
    // Nacos 1 applies a service update asynchronously, which can overwrite a subsequent cluster update.
    for _ in 0..SET_CLUSTERS_ATTEMPTS_MAX {
        write_cluster_settings(client, &all).await?;
        if !is_nacos_1 || all.clusters.is_empty() {
            return Ok(());
        }
        tokio::time::sleep(SERVICE_APPLY_DELAY).await;
        if client
            .service_settings(it.name.key())
            .await?
            .is_some_and(|there| has_settings(&there, it))
        {
            return Ok(());
        }
    }
    Err(ClientError::Refused(
        "Nacos accepted the service settings but did not store them".into(),
    ))
}

/// Whether the remote service has these settings, as far as the registry returns them.
fn has_settings(there: &ServiceSettings, it: &Service) -> bool {
    there.protect_threshold.total_cmp(&it.protect_threshold).is_eq()
        && there.metadata == it.metadata
        && there.selector == it.selector
        && there
            .cluster_names
            .iter()
            .all(|name| there.clusters.get(name) == it.clusters.get(name))
}

/// Creates a service, or changes its settings without those of its clusters.
async fn set_service(client: &mut Client, service: &Service, is_new: bool) -> Result<()> {
    let threshold = service.protect_threshold.to_string();
    let metadata = serde_json::json!(service.metadata).to_string();
    let params = [
        ("namespaceId", service.name.public_namespace()),
        ("groupName", &service.name.group),
        ("serviceName", &service.name.name),
        ("ephemeral", bool_param(service.ephemeral)),
        ("protectThreshold", &threshold),
        ("metadata", &metadata),
        ("selector", &service.selector),
    ];
    let verb = if is_new { Method::POST } else { Method::PUT };
    let done = client
        .request_v3(verb.clone(), "/v3/admin/ns/service", &params)
        .await?;
    if done.is_some() {
        return Ok(());
    }
    // Use API v2 for a new ephemeral service: API v1 of Nacos 2 creates only persistent services, which reject
    // ephemeral instances.
    if is_new && service.ephemeral {
        match client.request_v1(verb.clone(), "/v2/ns/service", &params).await {
            Err(ClientError::NotFound(_)) if client.server_version().await?.starts_with("2.") => {
                let reason = "Nacos before 2.2 cannot store these service settings until an application has registered; retry \
                     after one has registered";
                return Err(ClientError::Refused(reason.into()));
            }
            // Nacos 1 does not distinguish ephemeral and persistent services.
            Err(ClientError::NotFound(_)) => {}
            done => return done.map(drop),
        }
    }
    client.request_v1(verb, "/v1/ns/service", &params).await.map(drop)
}

/// Writes the cluster settings of an existing service.
///
/// # Errors
/// The server rejects the request or does not respond.
pub async fn write_cluster_settings(client: &mut Client, service: &Service) -> Result<()> {
    for (name, cluster) in &service.clusters {
        let mut attempt = 1;
        loop {
            match set_cluster(client, service, name, cluster).await {
                Err(ClientError::NotFound(_)) if attempt < CLUSTER_UPDATE_ATTEMPTS => {
                    tokio::time::sleep(CLUSTER_RETRY_DELAY).await
                }
                done => break done?,
            }
            attempt += 1;
        }
    }
    Ok(())
}

async fn set_cluster(client: &mut Client, service: &Service, name: &str, it: &ClusterSettings) -> Result<()> {
    let port = it.check_port.to_string();
    let metadata = serde_json::json!(it.metadata).to_string();
    let params = [
        ("namespaceId", service.name.public_namespace()),
        ("groupName", &service.name.group),
        ("serviceName", &service.name.name),
        ("clusterName", name),
        ("healthChecker", &it.checker),
        ("checkPort", &port),
        ("useInstancePort4Check", bool_param(it.use_instance_port)),
        ("metadata", &metadata),
    ];
    let paths = ApiPaths {
        v3: "/v3/admin/ns/cluster",
        v1: "/v1/ns/cluster",
    };
    send_write_request(client, Method::PUT, paths, &params).await
}

fn bool_param(is: bool) -> &'static str {
    if is { "true" } else { "false" }
}

/// Assigns a role to a user.
///
/// # Errors
/// The user does not exist, or the server rejects the request or does not respond.
pub async fn add_role(client: &mut Client, it: &Role) -> Result<()> {
    let params = [("role", it.role.as_str()), ("username", &it.user)];
    send_write_request(
        client,
        Method::POST,
        ApiPaths {
            v3: "/v3/auth/role",
            v1: "/v1/auth/roles",
        },
        &params,
    )
    .await
}

/// Grants a permission to a role.
///
/// # Errors
/// The role does not exist, or the server rejects the request or does not respond.
pub async fn add_permission(client: &mut Client, it: &Permission) -> Result<()> {
    let params = [
        ("role", it.role.as_str()),
        ("resource", &it.resource),
        ("action", &it.action),
    ];
    send_write_request(
        client,
        Method::POST,
        ApiPaths {
            v3: "/v3/auth/permission",
            v1: "/v1/auth/permissions",
        },
        &params,
    )
    .await
}

/// The API v3 and v1 paths of a request.
struct ApiPaths {
    v3: &'static str,
    v1: &'static str,
}

async fn send_write_request(
    client: &mut Client,
    verb: Method,
    paths: ApiPaths,
    params: &[(&str, &str)],
) -> Result<()> {
    if client.request_v3(verb.clone(), paths.v3, params).await?.is_none() {
        client.request_v1(verb, paths.v1, params).await?;
    }
    Ok(())
}
