//! MCP server endpoints that clients register over HTTP.
//!
//! Each endpoint is an instance that is kept alive by heartbeats. A client sends one heartbeat for all of its
//! endpoints, to any node, with only its own ID. Each instance therefore has the client ID in its metadata, by which
//! the receiving node finds it. The node scans its registry, which contains the instances of all nodes, at most every
//! two seconds.

use super::client_endpoints::{CLIENT_ID_METADATA_KEY, ClientEndpoint, SERVER_NAME_METADATA_KEY};
use super::mcp::McpServers;
use super::store::ai_rejection_error;
use crate::base::caller::Caller;
use crate::naming::{Deregistration, NewInstance};
use domain::access::{Action, Resource};
use domain::ai::mcp::INSTANCE_VERSION_KEY;
use domain::model::NamespaceId;
use domain::model::address;
use domain::naming::{Instance, InstanceKind, preserved};
use engine::error::{AiRejection, Error, Result};

/// Interval at which clients are asked to send heartbeats, in milliseconds.
pub const HEARTBEAT_INTERVAL_MS: u64 = 5_000;
/// Time without a heartbeat after which the endpoints are no longer returned, in milliseconds.
pub const UNHEALTHY_TIMEOUT_MS: u64 = 15_000;
/// Time without a heartbeat after which the endpoints are removed, in milliseconds.
pub const EXPIRY_TIMEOUT_MS: u64 = 30_000;

/// Maximum length of a client ID.
const CLIENT_ID_LENGTH_MAX: usize = 256;

/// An endpoint at which a client serves an MCP server.
#[derive(Clone, Debug)]
pub struct McpEndpointRegistration {
    /// Namespace of the server.
    pub namespace: NamespaceId,
    /// Name of the server.
    pub server: String,
    /// IP address or host name.
    pub address: String,
    /// Port of the endpoint.
    pub port: u16,
    /// The ID that the client has chosen for itself.
    pub client_id: String,
}

/// Validates a client-chosen ID.
///
/// # Errors
/// The ID is missing or invalid.
pub fn validate_client_id(id: Option<&str>) -> Result<&str> {
    let is_correct = |id: &&str| {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b':' | b'-');
        !id.is_empty() && id.len() <= CLIENT_ID_LENGTH_MAX && id.bytes().all(is_plain)
    };
    id.filter(is_correct).ok_or_else(|| {
        Error::Invalid(format!(
            "the X-Nacos-Client-Id header must be 1 to {CLIENT_ID_LENGTH_MAX} characters long and contain only letters, digits and \
             . _ : -"
        ))
    })
}

impl McpServers {
    /// Registers an MCP server endpoint for a client that sends heartbeats.
    ///
    /// # Errors
    /// There is no such server, the address is invalid, or the client may not write the service; for other
    /// errors, see [`ServiceRegistry::register`](crate::naming::ServiceRegistry::register).
    pub async fn register_endpoint(
        &self,
        registration: &McpEndpointRegistration,
        version: Option<&str>,
        caller: &Caller,
    ) -> Result<()> {
        let server = &*registration.server;
        let client = &*registration.client_id;
        let times = [
            (preserved::HEARTBEAT_TIMEOUT_KEY, UNHEALTHY_TIMEOUT_MS.to_string()),
            (preserved::DELETE_TIMEOUT_KEY, EXPIRY_TIMEOUT_MS.to_string()),
        ];
        let times = times.iter().map(|(name, ms)| (*name, ms.as_str()));
        let version_metadata = version.map(|version| (INSTANCE_VERSION_KEY, version));
        let new = NewInstance {
            ip: registration.address.as_str().into(),
            port: registration.port,
            metadata: times
                .chain([
                    (CLIENT_ID_METADATA_KEY, client),
                    (SERVER_NAME_METADATA_KEY, server),
                ])
                .chain(version_metadata)
                .collect(),
            ..NewInstance::default()
        };
        let (endpoint, instance) = new.validate(self.store.registry.metadata_length_max())?;
        let is_same_client = |listed: &Instance| listed.metadata.get(CLIENT_ID_METADATA_KEY) == Some(client);
        let namespace = &registration.namespace;
        let service =
            self.registration_service(namespace, server, version, &endpoint, is_same_client, caller)?;
        let place = ClientEndpoint {
            server: server.into(),
            service: service.clone(),
            endpoint: endpoint.clone(),
        };
        self.store
            .registry
            .register(service, endpoint, instance, true)
            .await?;
        self.client_endpoints.add(client, place);
        Ok(())
    }

    /// Deregisters an endpoint of a client, regardless of the version that it serves. Succeeds if it does not exist.
    ///
    /// # Errors
    /// The client may not write the service; for other errors, see
    /// [`ServiceRegistry::deregister`](crate::naming::ServiceRegistry::deregister).
    pub async fn deregister_endpoint(
        &self,
        registration: &McpEndpointRegistration,
        caller: &Caller,
    ) -> Result<()> {
        let server = Resource::for_ai_resource(&registration.namespace, Some(&registration.server));
        self.store
            .releases
            .check_permission(caller, server, Action::Write)?;
        let client = &registration.client_id;
        for place in self.client_endpoints.endpoints(&self.store.registry, client) {
            let is_it = *place.server == *registration.server
                && place.service.namespace_id() == registration.namespace
                && address::same_host(&place.endpoint.ip, &registration.address)
                && place.endpoint.port == registration.port;
            if is_it {
                self.store
                    .check_service_permission(caller, &place.service, Action::Write)?;
                let leaving = Deregistration {
                    endpoint: place.endpoint.clone(),
                    kind: Some(InstanceKind::Ephemeral),
                };
                self.store
                    .registry
                    .deregister(place.service.clone(), leaving, caller)
                    .await?;
                self.client_endpoints.remove(client, &place);
            }
        }
        Ok(())
    }

    /// Keeps the endpoints of a client alive, in the services that the caller may write. The client ID is not a secret:
    /// it is visible in the metadata.
    ///
    /// # Errors
    /// The client has no endpoints, or one has expired. The client then registers all of them again.
    pub async fn heartbeat(&self, client: &str, caller: &Caller) -> Result<()> {
        let mut places = self.client_endpoints.endpoints(&self.store.registry, client);
        places.retain(|place| {
            self.store
                .check_service_permission(caller, &place.service, Action::Write)
                .is_ok()
        });
        let has_places = !places.is_empty();
        let mut is_whole = has_places;
        for place in places {
            let beat = self.store.registry.heartbeat(place.service, place.endpoint, None);
            is_whole &= beat.await?.is_some();
        }
        if is_whole {
            return Ok(());
        }
        // A caller without permissions must not be able to evict another client's cached endpoints.
        if has_places {
            self.client_endpoints.evict(client);
        }
        Err(ai_rejection_error(
            AiRejection::NoClient,
            "no endpoints are registered for this client: register all of them again".to_owned(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_ids_have_limited_length_and_charset() {
        assert_eq!(
            validate_client_id(Some("10.0.0.1:a-b_C")).ok(),
            Some("10.0.0.1:a-b_C")
        );
        let long = "x".repeat(CLIENT_ID_LENGTH_MAX + 1);
        for wrong in [None, Some(""), Some("a b"), Some("ä"), Some(&*long)] {
            assert!(validate_client_id(wrong).is_err(), "{wrong:?}");
        }
    }
}
