//! Writes of operators: variants, services, instances, roles and permissions.

use http::Method;

use super::configs::{ConfigParts, is_done, modern, old};
use super::transport::Asked;
use super::{Attributes, Client, ClientError, Result};
use crate::item::{Instance, Permission, Role, Service};

/// Who sees a variant that is published.
#[derive(Clone, Copy, Debug)]
pub enum Audience<'a> {
    /// Clients with these addresses.
    Addresses(&'a str),
    /// Clients with this tag.
    Tag(&'a str),
}

impl Client {
    /// Publishes a variant. r-nacos must never be asked: it would replace the config for everybody.
    ///
    /// # Errors
    /// A refusal, or no answer.
    pub async fn publish_variant(
        &mut self,
        key: ConfigParts<'_>,
        audience: Audience<'_>,
        (content, attributes): (&str, &Attributes),
    ) -> Result<()> {
        let headers = match audience {
            Audience::Addresses(addresses) => vec![("betaIps", addresses)],
            Audience::Tag(_) => Vec::new(),
        };
        let with = |mut params: Vec<_>, tags_name: &'static str| {
            params.push(("content", content));
            params.extend(attributes.fields(tags_name));
            if let Audience::Tag(tag) = audience {
                params.push(("tag", tag));
            }
            params
        };
        let params = with(modern(key), "configTags");
        let asked = Asked {
            verb: &Method::POST,
            path: "/v3/admin/cs/config",
            params: &params,
            headers: &headers,
        };
        if let Some(done) = self.modern_with(asked).await? {
            return is_done(&done, "it was not published");
        }
        let params = with(old(key), "config_tags");
        let asked = Asked {
            verb: &Method::POST,
            path: "/v1/cs/configs",
            params: &params,
            headers: &headers,
        };
        self.old_with(asked).await.map(drop)
    }

    /// Creates a service, or changes its settings.
    ///
    /// # Errors
    /// A refusal, or no answer.
    pub async fn set_service(&mut self, service: &Service, is_new: bool) -> Result<()> {
        let threshold = service.protect_threshold.to_string();
        let metadata = serde_json::json!(service.metadata).to_string();
        let params = [
            ("namespaceId", service.name.public_namespace()),
            ("groupName", &service.name.group),
            ("serviceName", &service.name.name),
            ("ephemeral", if service.ephemeral { "true" } else { "false" }),
            ("protectThreshold", &threshold),
            ("metadata", &metadata),
        ];
        let verb = if is_new { Method::POST } else { Method::PUT };
        let done = self.modern(verb.clone(), "/v3/admin/ns/service", &params).await?;
        if done.is_some() {
            return Ok(());
        }
        // API v1 of Nacos 2 makes services for persistent instances only, at which no application could register.
        if is_new && service.ephemeral {
            match self.old(verb.clone(), "/v2/ns/service", &params).await {
                Err(ClientError::NotFound(_)) if self.server_version().await?.starts_with("2.") => {
                    let why = "Nacos before 2.2 cannot set this before an application has registered: repeat it then";
                    return Err(ClientError::Refused(why.to_owned()));
                }
                // Nacos 1 has one kind of services.
                Err(ClientError::NotFound(_)) => {}
                done => return done.map(drop),
            }
        }
        self.old(verb, "/v1/ns/service", &params).await.map(drop)
    }

    /// Registers a persistent instance with all that is known of it.
    ///
    /// # Errors
    /// A refusal, or no answer.
    pub async fn set_instance(&mut self, it: &Instance) -> Result<()> {
        let (port, weight) = (it.port.to_string(), it.weight.to_string());
        let metadata = serde_json::json!(it.metadata).to_string();
        let flag = |is: bool| if is { "true" } else { "false" };
        let params = [
            ("namespaceId", it.name.public_namespace()),
            ("groupName", &it.name.group),
            ("serviceName", &it.name.name),
            ("clusterName", &it.cluster),
            ("ip", &it.ip),
            ("port", &port),
            ("weight", &weight),
            ("enabled", flag(it.enabled)),
            ("healthy", flag(it.healthy)),
            ("metadata", &metadata),
            ("ephemeral", "false"),
        ];
        self.write(
            Method::POST,
            ("/v3/admin/ns/instance", "/v1/ns/instance"),
            &params,
        )
        .await
    }

    /// Gives a role to a user.
    ///
    /// # Errors
    /// There is no such user; a refusal, or no answer.
    pub async fn add_role(&mut self, it: &Role) -> Result<()> {
        let params = [("role", it.role.as_str()), ("username", &it.user)];
        self.write(Method::POST, ("/v3/auth/role", "/v1/auth/roles"), &params)
            .await
    }

    /// Gives a permission to a role.
    ///
    /// # Errors
    /// There is no such role; a refusal, or no answer.
    pub async fn add_permission(&mut self, it: &Permission) -> Result<()> {
        let params = [
            ("role", it.role.as_str()),
            ("resource", &it.resource),
            ("action", &it.action),
        ];
        self.write(
            Method::POST,
            ("/v3/auth/permission", "/v1/auth/permissions"),
            &params,
        )
        .await
    }

    async fn write(&mut self, verb: Method, paths: (&str, &str), params: &[(&str, &str)]) -> Result<()> {
        if self.modern(verb.clone(), paths.0, params).await?.is_none() {
            self.old(verb, paths.1, params).await?;
        }
        Ok(())
    }
}
