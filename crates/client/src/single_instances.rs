//! Requests for one instance, where the lists and complete updates of a registry are not exact enough.

use http::Method;

use super::{Client, ClientError, FullInstance, Product, Result};
use domain::model::{Endpoint, ServiceKey};

impl Client {
    /// Reads an instance from r-nacos if it is disabled. The lists of r-nacos omit such instances.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn disabled_instance(
        &mut self,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<Option<FullInstance>> {
        let namespace = service.namespace_id();
        let port = endpoint.port.to_string();
        let params = [
            ("namespaceId", namespace.as_public_str()),
            ("serviceName", service.grouped_name()),
            ("ip", &endpoint.ip),
            ("port", &port),
        ];
        let row = match self
            .request_v1_json(Method::GET, "/v1/ns/instance", &params)
            .await
        {
            // The response for a missing instance has status 500.
            Err(ClientError::Refused(reason)) if &*reason == "error" => return Ok(None),
            Err(ClientError::NotFound(_)) => return Ok(None),
            row => row?,
        };
        let instance = FullInstance::from_api_row(service.group(), service.name(), "", &row);
        Ok((!instance.enabled).then_some(instance))
    }

    /// Registers the copy of an ephemeral instance.
    ///
    /// # Errors
    /// The server rejects a request or does not respond.
    pub async fn register_copy(
        &mut self,
        namespace: &str,
        copy: &FullInstance,
        product: Product,
    ) -> Result<()> {
        self.register_instance(namespace, copy).await?;
        if product == Product::RNacos {
            // A new instance gets the metadata that its address had before. Only a second registration replaces it.
            self.register_instance(namespace, copy).await?;
        }
        Ok(())
    }

    /// Overrides only the weight and `enabled` in Nacos 2 or later. A complete update would also override the metadata of
    /// later registrations, so it is only the fallback for servers and proxies that reject this request.
    ///
    /// # Errors
    /// The server rejects both requests or does not respond.
    pub async fn update_instance_traffic(&mut self, namespace: &str, instance: &FullInstance) -> Result<()> {
        let port = instance.port.to_string();
        let weight = instance.weight.to_string();
        let enabled = instance.enabled.to_string();
        let grouped = instance.grouped_service_name();
        let mut params = vec![
            ("namespaceId", namespace),
            ("groupName", &instance.group),
            ("clusterName", &instance.cluster),
            ("ip", &instance.ip),
            ("port", &port),
            ("weight", &weight),
            ("enabled", &enabled),
        ];
        let result = if self.is_v1_only {
            params.push(("serviceName", &grouped));
            self.request_v1(Method::PATCH, "/v1/ns/instance", &params)
                .await
                .map(drop)
        } else {
            params.push(("serviceName", &instance.service));
            self.request_extension(Method::PUT, "/v3/admin/ns/instance/partial", &params)
                .await
                .map(drop)
        };
        match result {
            Ok(()) | Err(ClientError::Unreachable(_)) => result,
            Err(_) => self.update_registered_instance(namespace, instance).await,
        }
    }
}
