//! Publishes and stops gray versions of configs.

use http::Method;

use super::configs::{check_response_is_true, v1_config_params, v3_config_params};
use super::transport::ApiRequest;
use super::{Attributes, Client, ResourceKey, Result};

/// The clients that receive a gray version.
#[derive(Clone, Copy, Debug)]
pub enum GrayReleaseTarget<'a> {
    /// Clients with one of the listed IP addresses.
    Addresses(&'a str),
    /// Clients with this tag.
    Tag(&'a str),
}

impl Client {
    /// Publishes a gray version. Never call this on r-nacos, which would replace the config for all clients.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn publish_gray_version(
        &mut self,
        key: ResourceKey<'_>,
        audience: GrayReleaseTarget<'_>,
        content: &str,
        attributes: &Attributes,
    ) -> Result<()> {
        self.check_secret_support([attributes]).await?;
        let headers = match audience {
            GrayReleaseTarget::Addresses(addresses) => vec![("betaIps", addresses)],
            GrayReleaseTarget::Tag(_) => Vec::new(),
        };
        let with = |mut params: Vec<_>, tags_name: &'static str| {
            params.push(("content", content));
            params.extend(attributes.form_fields(tags_name));
            if let GrayReleaseTarget::Tag(tag) = audience {
                params.push(("tag", tag));
            }
            params
        };
        let params = with(v3_config_params(key), "configTags");
        let asked = ApiRequest {
            method: &Method::POST,
            path: "/v3/admin/cs/config",
            params: &params,
            headers: &headers,
        };
        if let Some(done) = self.send_v3_request(asked).await? {
            return check_response_is_true(&done, "failed to publish the gray version");
        }
        if self.needs_grpc(attributes).await? {
            let mut fields = attributes.form_fields("config_tags");
            fields.push(match audience {
                GrayReleaseTarget::Addresses(addresses) => ("betaIps", addresses),
                GrayReleaseTarget::Tag(tag) => ("tag", tag),
            });
            return self.publish_over_grpc(key, content, &fields).await;
        }
        let params = with(v1_config_params(key), "config_tags");
        let asked = ApiRequest {
            method: &Method::POST,
            path: "/v1/cs/configs",
            params: &params,
            headers: &headers,
        };
        self.send_v1_request(asked).await.map(drop)
    }

    /// Deletes the beta version. Never call this on r-nacos, which would delete the config.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn stop_beta(&mut self, key: ResourceKey<'_>) -> Result<()> {
        let path = "/v3/admin/cs/config/beta";
        let done = match self
            .request_v3(Method::DELETE, path, &v3_config_params(key))
            .await?
        {
            Some(done) => done,
            None => {
                let params = [v1_config_params(key), vec![("beta", "true")]].concat();
                self.request_v1_json(Method::DELETE, "/v1/cs/configs", &params)
                    .await?["data"]
                    .take()
            }
        };
        check_response_is_true(&done, "failed to delete the gray version")
    }
}
