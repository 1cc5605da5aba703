//! Publishes and stops gray versions of configs.

use http::Method;

use super::configs::{modern, old, require_true};
use super::transport::ApiRequest;
use super::{Attributes, Client, Key, Result};

/// The clients that receive a gray version.
#[derive(Clone, Copy, Debug)]
pub enum Audience<'a> {
    /// Clients with these addresses.
    Addresses(&'a str),
    /// Clients with this tag.
    Tag(&'a str),
}

impl Client {
    /// Publishes a gray version. Never call this on r-nacos, which would replace the config for all clients.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn publish_variant(
        &mut self,
        key: Key<'_>,
        audience: Audience<'_>,
        content: &str,
        attributes: &Attributes,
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
        let asked = ApiRequest {
            verb: &Method::POST,
            path: "/v3/admin/cs/config",
            params: &params,
            headers: &headers,
        };
        if let Some(done) = self.request_v3_with(asked).await? {
            return require_true(&done, "failed to publish the gray version");
        }
        if self.needs_grpc(attributes).await? {
            let mut fields = attributes.fields("config_tags");
            fields.push(match audience {
                Audience::Addresses(addresses) => ("betaIps", addresses),
                Audience::Tag(tag) => ("tag", tag),
            });
            return self.publish_over_grpc(key, content, &fields).await;
        }
        let params = with(old(key), "config_tags");
        let asked = ApiRequest {
            verb: &Method::POST,
            path: "/v1/cs/configs",
            params: &params,
            headers: &headers,
        };
        self.request_v1_with(asked).await.map(drop)
    }

    /// Deletes the beta version. Never call this on r-nacos, which would delete the config.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn stop_beta(&mut self, key: Key<'_>) -> Result<()> {
        let path = "/v3/admin/cs/config/beta";
        let done = match self.modern(Method::DELETE, path, &modern(key)).await? {
            Some(done) => done,
            None => {
                let params = [old(key), vec![("beta", "true")]].concat();
                self.request_v1_json(Method::DELETE, "/v1/cs/configs", &params)
                    .await?["data"]
                    .take()
            }
        };
        require_true(&done, "failed to delete the gray version")
    }
}
