//! Writes services, instances, roles and permissions to another registry.

use std::time::Duration;

use client::{Client, ClientError, ClusterSettings, Result};
use http::Method;

use crate::item::{Instance, Permission, Role, Service};

/// Number of attempts to update the cluster settings of a service. In Nacos 1, a new service becomes visible
/// only shortly after the response.
const CLUSTER_UPDATE_ATTEMPTS: u32 = 20;
/// Delay between attempts to update the cluster settings of a service.
const CLUSTER_RETRY_DELAY: Duration = Duration::from_millis(250);

/// Creates a service, or changes its settings. See [`write_cluster_settings`] for those of its clusters.
///
/// # Errors
/// The server rejects the request or does not respond.
pub async fn set_service(client: &mut Client, service: &Service, is_new: bool) -> Result<()> {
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
                return Err(ClientError::Refused(reason.to_owned()));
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
    let (port, metadata) = (
        it.check_port.to_string(),
        serde_json::json!(it.metadata).to_string(),
    );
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

/// Registers a persistent instance with all its attributes.
///
/// # Errors
/// The server rejects the request or does not respond.
pub async fn register_persistent_instance(client: &mut Client, it: &Instance) -> Result<()> {
    send_instance_request(client, Method::POST, it).await
}

/// Sets the weight, enabled state and metadata of an instance as operator overrides. In Nacos 2 and 3, these take
/// precedence over every registration.
///
/// # Errors
/// The server rejects the request or does not respond.
pub async fn override_instance(client: &mut Client, it: &Instance) -> Result<()> {
    send_instance_request(client, Method::PUT, it).await
}

fn bool_param(is: bool) -> &'static str {
    if is { "true" } else { "false" }
}

async fn send_instance_request(client: &mut Client, verb: Method, it: &Instance) -> Result<()> {
    let (port, weight) = (it.port.to_string(), it.weight.to_string());
    let metadata = serde_json::json!(it.metadata).to_string();
    let params = [
        ("namespaceId", it.name.public_namespace()),
        ("groupName", &it.name.group),
        ("serviceName", &it.name.name),
        ("clusterName", &it.cluster),
        ("ip", &it.ip),
        ("port", &port),
        ("weight", &weight),
        ("enabled", bool_param(it.enabled)),
        ("healthy", bool_param(it.healthy)),
        ("metadata", &metadata),
        ("ephemeral", "false"),
    ];
    send_write_request(
        client,
        verb,
        ApiPaths {
            v3: "/v3/admin/ns/instance",
            v1: "/v1/ns/instance",
        },
        &params,
    )
    .await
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
