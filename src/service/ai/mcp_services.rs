//! Services whose instances serve an MCP server.

use super::mcp::{McpRelease, McpServers, key_of};
use crate::service::naming::NewInstance;
use domain::ai::mcp::{self, ServiceRef};
use domain::ai::{Object, text};
use domain::model::{NamespaceId, ServiceKey};
use domain::naming::{ClusterMetadata, ServiceMetadata};
use engine::error::{Error, NamingRefusal, Result};

impl McpServers {
    /// The service to which a released version refers. For an address it is made here.
    pub(super) async fn service_of_release(
        &self,
        release: &McpRelease,
        server: &Object,
        (name, version): (&str, &str),
    ) -> Result<ServiceRef> {
        let Some(endpoint) = &release.endpoint else {
            let given = server.get("remoteServerConfig");
            let given = given.and_then(|remote| ServiceRef::read(remote.get("serviceRef")?));
            return Ok(given.unwrap_or_else(|| made_service(&release.namespace, name, version)));
        };
        let none = Object::new();
        let data = endpoint
            .get("data")
            .and_then(|data| data.as_object())
            .unwrap_or(&none);
        match text(endpoint, "type") {
            Some(kind) if kind.eq_ignore_ascii_case("REF") => {
                let service = ServiceRef::read(&data.clone().into()).ok_or_else(|| {
                    Error::Invalid(
                        "endpointSpecification.data of the type REF needs namespaceId, groupName and serviceName"
                            .to_owned(),
                    )
                })?;
                key_of(&service).map(|_| service)
            }
            Some(kind) if kind.eq_ignore_ascii_case("DIRECT") => {
                let service = ServiceRef {
                    protocol: text(data, "transportProtocol").map(str::to_owned),
                    ..made_service(&release.namespace, name, version)
                };
                self.serve_directly(key_of(&service)?, data).await?;
                Ok(service)
            }
            _ => Err(Error::Invalid(
                "endpointSpecification.type must be DIRECT or REF".to_owned(),
            )),
        }
    }

    /// Makes a service with one persistent instance. Nothing connects to the address, so it is never checked.
    async fn serve_directly(&self, service: ServiceKey, data: &Object) -> Result<()> {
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
        match self.registry.create_service(service.clone(), set).await {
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
            .update_cluster(service.clone(), &endpoint.cluster, unchecked)
            .await?;
        for other in self.addresses_in(&service) {
            if other != endpoint {
                self.registry
                    .deregister_persistent(service.clone(), other)
                    .await?;
            }
        }
        self.registry
            .register_persistent(service, endpoint, instance, true)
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
    pub(super) async fn delete_made_service(&self, namespace: &NamespaceId, name: &str, version: &str) {
        let Ok(service) = key_of(&made_service(namespace, name, version)) else {
            return;
        };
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
                    .deregister_persistent(service.clone(), endpoint)
                    .await,
            );
        }
        deleted = deleted.and(self.registry.delete_service(service.clone()).await);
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
