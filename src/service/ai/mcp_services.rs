//! Services whose instances serve an MCP server.

use super::mcp::{McpRelease, McpServers, key_of};
use super::permissions::{Permissions, permit_service};
use crate::service::caller::Caller;
use crate::service::naming::NewInstance;
use domain::access::Action;
use domain::ai::mcp::{self, ServiceRef};
use domain::ai::{Object, text};
use domain::model::{NamespaceId, ServiceKey};
use domain::naming::{ClusterMetadata, ServiceMetadata};
use engine::error::{Error, NamingRefusal, Result};

/// Where a released version is served.
enum Backend<'a> {
    /// By the instances of a service.
    Service(ServiceRef),
    /// At the address in `data`, for which the registry makes the service.
    Direct {
        service: ServiceRef,
        data: Option<&'a Object>,
    },
}

impl<'a> Backend<'a> {
    /// `made` is the service of a version that names no other.
    fn of(release: &'a McpRelease, made: ServiceRef) -> Result<Backend<'a>> {
        let Some(endpoint) = &release.endpoint else {
            let given = release.server.get("remoteServerConfig");
            let given = given.and_then(|remote| ServiceRef::read(remote.get("serviceRef")?));
            return Ok(Backend::Service(given.unwrap_or(made)));
        };
        let data = endpoint.get("data");
        match text(endpoint, "type") {
            Some(kind) if kind.eq_ignore_ascii_case("REF") => {
                let service = data.and_then(ServiceRef::read).ok_or_else(|| {
                    Error::Invalid(
                        "endpointSpecification.data of the type REF needs namespaceId, groupName and serviceName"
                            .to_owned(),
                    )
                })?;
                key_of(&service).map(|_| Backend::Service(service))
            }
            Some(kind) if kind.eq_ignore_ascii_case("DIRECT") => {
                let data = data.and_then(|data| data.as_object());
                let protocol = data.and_then(|data| text(data, "transportProtocol"));
                let service = ServiceRef {
                    protocol: protocol.map(str::to_owned),
                    ..made
                };
                Ok(Backend::Direct { service, data })
            }
            _ => Err(Error::Invalid(
                "endpointSpecification.type must be DIRECT or REF".to_owned(),
            )),
        }
    }
}

impl McpServers {
    /// Writes into `server` the service that has its addresses. For a direct address that service is made here, after all
    /// permissions were checked.
    pub(super) async fn attach_service(
        &self,
        release: &McpRelease,
        server: &mut Object,
        client: &dyn Permissions,
        caller: &Caller,
    ) -> Result<()> {
        let mut direct = None;
        if !mcp::is_local(server) {
            let name = text(server, "name").unwrap_or_default();
            let version = mcp::version_of(server).unwrap_or_default();
            match Backend::of(release, made_service(&release.namespace, name, version))? {
                Backend::Service(service) => mcp::refer(server, &service),
                Backend::Direct { service, data } => {
                    mcp::refer(server, &service);
                    direct = Some((key_of(&service)?, data));
                }
            }
        }
        // A name that no service can have refers to nothing.
        for service in mcp::references(server).iter().flat_map(key_of) {
            permit_service(client, &service, Action::Read).or_else(|denied| {
                // A program that only registers itself may lack the permission to read.
                permit_service(client, &service, Action::Write).map_err(|_| denied)
            })?;
        }
        if let Some((service, data)) = direct {
            permit_service(client, &service, Action::Write)?;
            self.serve_directly(service, data.unwrap_or(&Object::new()), caller)
                .await?;
        }
        Ok(())
    }

    /// Makes a service with one persistent instance. Nothing connects to the address, so it is never checked.
    async fn serve_directly(&self, service: ServiceKey, data: &Object, caller: &Caller) -> Result<()> {
        let needed = || {
            Error::Invalid("endpointSpecification.data of the type DIRECT needs address and port".to_owned())
        };
        let port = data.get("port").ok_or_else(needed)?;
        let port = port
            .as_str()
            .map_or_else(|| port.to_string(), |text| text.trim().to_owned());
        let instance = NewInstance {
            ip: text(data, "address").ok_or_else(needed)?.into(),
            port: port.parse().map_err(|_| needed())?,
            ..NewInstance::default()
        };
        let (endpoint, instance) = instance.check(self.registry.metadata_max())?;
        let set = ServiceMetadata {
            ephemeral: false,
            metadata: [(mcp::SERVICE_MARK, "true")].into_iter().collect(),
            ..ServiceMetadata::default()
        };
        match self.registry.create_service(service.clone(), set, caller).await {
            Ok(()) => {}
            Err(Error::Naming {
                refusal: NamingRefusal::ServiceExists,
                ..
            }) => {}
            Err(error) => return Err(error),
        }
        let unchecked = ClusterMetadata {
            checker: r#"{"type":"NONE"}"#.into(),
            ..crate::service::naming::lists::unset_cluster()
        };
        self.registry
            .update_cluster(service.clone(), &endpoint.cluster, unchecked, caller)
            .await?;
        for other in self.addresses_in(&service) {
            if other != endpoint {
                self.registry
                    .deregister_persistent(service.clone(), other, caller)
                    .await?;
            }
        }
        self.registry
            .register_persistent(service, endpoint, instance, true, caller)
            .await
    }

    fn addresses_in(&self, service: &ServiceKey) -> Vec<domain::model::Endpoint> {
        let filter = domain::naming::Filter {
            with_disabled: true,
            ..Default::default()
        };
        let view = self.registry.view(service, &filter).unwrap_or_default();
        view.hosts.into_iter().map(|(endpoint, _)| endpoint).collect()
    }

    /// Deletes the service of a deleted version, if the registry has made it. Others may still use any other service.
    pub(super) async fn delete_made_service(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: &str,
        client: &dyn Permissions,
        caller: &Caller,
    ) {
        let Ok(service) = key_of(&made_service(namespace, name, version)) else {
            return;
        };
        // Blanks or `@@` in the name of a server, or colons in its version, can spell the service of another one.
        if permit_service(client, &service, Action::Write).is_err() {
            return;
        }
        // A later version may have taken over the address.
        if self
            .services(namespace, name)
            .is_ok_and(|others| others.contains(&service))
        {
            return;
        }
        let described = self.registry.describe(&service);
        let is_made =
            described.is_some_and(|found| found.set.metadata.get(mcp::SERVICE_MARK) == Some("true"));
        if !is_made {
            return;
        }
        let mut deleted = Ok(());
        for endpoint in self.addresses_in(&service) {
            deleted = deleted.and(
                self.registry
                    .deregister_persistent(service.clone(), endpoint, caller)
                    .await,
            );
        }
        deleted = deleted.and(self.registry.delete_service(service.clone(), caller).await);
        if let Err(error) = deleted {
            tracing::warn!(%service, %error, "the service of a deleted MCP server stays: delete it in the console");
        }
    }
}

/// The service of a version that names no other.
fn made_service(namespace: &NamespaceId, name: &str, version: &str) -> ServiceRef {
    ServiceRef {
        namespace: namespace.as_public_str().to_owned(),
        group: mcp::ENDPOINTS.to_owned(),
        service: format!("{name}::{version}"),
        protocol: None,
    }
}
