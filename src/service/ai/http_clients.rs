//! Addresses of MCP servers that programs register over HTTP.
//!
//! Each is an instance that beats keep alive. A program sends one heartbeat for all of its addresses, to any node, and
//! names only itself. So each instance has the program's id in its metadata, and a node that gets a heartbeat finds the
//! instances by it. It reads them from its registry, which has those of all nodes, at most every two seconds.

use super::mcp::McpServers;
use super::programs::{CLIENT, Place, SERVER};
use super::store::refused;
use crate::service::caller::Caller;
use crate::service::naming::{Leaving, NewInstance};
use domain::access::{Action, Resource};
use domain::ai::mcp::INSTANCE_VERSION;
use domain::model::NamespaceId;
use domain::model::address;
use domain::naming::{Kind, preserved};
use engine::error::{AiRefusal, Error, Result};

/// Interval at which programs are asked to send heartbeats, ms.
pub const HEARTBEAT_MS: u64 = 5_000;
/// Time without a heartbeat after which readers do not get the addresses any more, ms.
pub const UNHEALTHY_MS: u64 = 15_000;
/// Time without a heartbeat after which the addresses are removed, ms.
pub const EXPIRE_MS: u64 = 30_000;

/// Maximum length of the id of a program.
const ID_MAX: usize = 256;

/// An address at which a program serves an MCP server.
#[derive(Clone, Debug)]
pub struct Registration {
    /// Namespace of the server.
    pub namespace: NamespaceId,
    /// Name of the server.
    pub server: String,
    /// IP address or host name.
    pub address: String,
    /// Port.
    pub port: u16,
    /// The id that the program has given itself.
    pub program: String,
}

/// Checks the id that a program has chosen for itself.
///
/// # Errors
/// It is missing or cannot be used.
pub fn check_client(id: Option<&str>) -> Result<&str> {
    let is_right = |id: &&str| {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b':' | b'-');
        !id.is_empty() && id.len() <= ID_MAX && id.bytes().all(is_plain)
    };
    id.filter(is_right).ok_or_else(|| {
        Error::Invalid(format!(
            "the X-Nacos-Client-Id header must be 1 to {ID_MAX} characters long and contain only letters, digits and \
             . _ : -"
        ))
    })
}

impl McpServers {
    /// Registers an address of an MCP server for a program that sends heartbeats.
    ///
    /// # Errors
    /// There is no such server, the address is invalid, or the client may not write the service; otherwise as
    /// [`ServiceRegistry::register`](crate::service::naming::ServiceRegistry::register).
    pub async fn serve(
        &self,
        registration: &Registration,
        version: Option<&str>,
        caller: &Caller,
    ) -> Result<()> {
        let (server, client) = (&*registration.server, &*registration.program);
        let service = self.service_to_join(&registration.namespace, server, version, caller)?;
        let times = [
            (preserved::BEAT_TIMEOUT, UNHEALTHY_MS.to_string()),
            (preserved::DELETE_TIMEOUT, EXPIRE_MS.to_string()),
        ];
        let times = times.iter().map(|(name, ms)| (*name, ms.as_str()));
        let version = version.map(|version| (INSTANCE_VERSION, version));
        let new = NewInstance {
            ip: registration.address.as_str().into(),
            port: registration.port,
            metadata: times
                .chain([(CLIENT, client), (SERVER, server)])
                .chain(version)
                .collect(),
            ..NewInstance::default()
        };
        let (endpoint, instance) = new.check(self.store.registry.metadata_max())?;
        let place = Place {
            server: server.into(),
            service: service.clone(),
            endpoint: endpoint.clone(),
        };
        self.store
            .registry
            .register(service, endpoint, instance, true)
            .await?;
        self.programs.add(client, place);
        Ok(())
    }

    /// Deregisters an address of a program, whatever version it serves. It is not an error if there is none.
    ///
    /// # Errors
    /// The client may not write the service; otherwise as
    /// [`ServiceRegistry::deregister`](crate::service::naming::ServiceRegistry::deregister).
    pub async fn stop_serving(&self, registration: &Registration, caller: &Caller) -> Result<()> {
        let server = Resource::ai(&registration.namespace, Some(&registration.server));
        self.store.releases.allow(caller, server, Action::Write)?;
        let client = &registration.program;
        for place in self.programs.places(&self.store.registry, client) {
            let is_it = *place.server == *registration.server
                && place.service.namespace_id() == registration.namespace
                && address::same_host(&place.endpoint.ip, &registration.address)
                && place.endpoint.port == registration.port;
            if is_it {
                self.store.allow_service(caller, &place.service, Action::Write)?;
                let leaving = Leaving {
                    endpoint: place.endpoint.clone(),
                    kind: Some(Kind::Ephemeral),
                };
                self.store
                    .registry
                    .deregister(place.service.clone(), leaving, caller)
                    .await?;
                self.programs.remove(client, &place);
            }
        }
        Ok(())
    }

    /// Keeps the addresses of a program alive, in the services that the client may write. The id of a program is no
    /// secret: readers see it in the metadata.
    ///
    /// # Errors
    /// The program has none, or one has expired: then it registers all of them again.
    pub async fn heartbeat(&self, client: &str, caller: &Caller) -> Result<()> {
        let mut places = self.programs.places(&self.store.registry, client);
        places.retain(|place| {
            self.store
                .allow_service(caller, &place.service, Action::Write)
                .is_ok()
        });
        let has_places = !places.is_empty();
        let mut is_whole = has_places;
        for place in places {
            let beat = self.store.registry.beat(place.service, place.endpoint, None);
            is_whole &= beat.await?.is_some();
        }
        if is_whole {
            return Ok(());
        }
        // A client without permissions must not make this node forget the addresses of another.
        if has_places {
            self.programs.forget(client);
        }
        Err(refused(
            AiRefusal::NoClient,
            "no endpoints are registered for this client: register all of them again".to_owned(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_programs_are_short_and_plain() {
        assert_eq!(check_client(Some("10.0.0.1:a-b_C")).ok(), Some("10.0.0.1:a-b_C"));
        let long = "x".repeat(ID_MAX + 1);
        for wrong in [None, Some(""), Some("a b"), Some("ä"), Some(&*long)] {
            assert!(check_client(wrong).is_err(), "{wrong:?}");
        }
    }
}
