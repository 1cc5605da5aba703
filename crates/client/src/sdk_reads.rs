//! Reads services and configs as an application does, through the SDK routes.

use std::collections::BTreeSet;

use http::Method;
use serde_json::Value;

use super::configs::{v1_config_params, v3_config_params};
use super::transport::ApiRequest;
use super::{
    Client, ClientError, FullInstance, Product, ResourceKey, Result, SYNC_CLIENT_VERSION,
    first_field_as_string,
};
use domain::api::links::SOURCE_HEADER;
use domain::model::Md5;

/// A config as an application receives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SdkConfigRead {
    /// The namespace does not have the config. It may inherit one.
    Missing,
    /// This machine receives a gray version of the config, so the stable version is unknown.
    Gray,
    /// The MD5 of the content and the MD5 that the server reports. They differ if the server decrypted the content.
    Content([Md5; 2]),
}

impl Client {
    /// The instances that a consumer of a service receives, healthy or not, without those of a parent namespace.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn get_instances_as_sdk(
        &mut self,
        key: ResourceKey<'_>,
        product: Product,
    ) -> Result<Vec<FullInstance>> {
        let (namespace, group, name) = key;
        let grouped = format!("{group}@@{name}");
        let params = [("namespaceId", namespace), ("serviceName", &grouped)];
        let request = sync_request("/v1/ns/instance/list", &params);
        let response = self.send_v1_request(request).await;
        let hosts = match response.and_then(|response| response.json(request.path)) {
            Ok(mut response) => response.get_mut("hosts").map(Value::take),
            Err(ClientError::NotFound(_) | ClientError::Refused(_)) if self.supports_v3 => {
                // API v3 returns only the clusters that the request names.
                let all = self.all_service_instances(key, product).await?;
                let clusters: BTreeSet<&str> = all.iter().map(|one| one.cluster.as_str()).collect();
                let clusters = Vec::from_iter(clusters).join(",");
                let params = [
                    ("namespaceId", namespace),
                    ("groupName", group),
                    ("serviceName", name),
                    ("clusterName", &clusters),
                ];
                self.send_v3_request(sync_request("/v3/client/ns/instance/list", &params))
                    .await?
            }
            Err(error) => return Err(error),
        };
        let hosts = hosts.as_ref().and_then(Value::as_array).into_iter().flatten();
        Ok(hosts
            .map(|row| FullInstance::from_api_row(group, name, "", row))
            .collect())
    }

    /// The config that an application on this machine receives.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn get_config_as_sdk(&mut self, key: ResourceKey<'_>) -> Result<SdkConfigRead> {
        match self.get_existing_config_as_sdk(key).await {
            Err(ClientError::NotFound(_)) => Ok(SdkConfigRead::Missing),
            found => found,
        }
    }

    async fn get_existing_config_as_sdk(&mut self, key: ResourceKey<'_>) -> Result<SdkConfigRead> {
        let of = |is_gray: bool, content: &[u8], named: &str| {
            let md5 = Md5::of(content);
            if is_gray {
                SdkConfigRead::Gray
            } else {
                SdkConfigRead::Content([md5, Md5::from_hex(named).unwrap_or(md5)])
            }
        };
        let request = ApiRequest {
            method: &Method::GET,
            path: "/v3/client/cs/config",
            params: &v3_config_params(key),
            headers: &[],
        };
        if let Some((headers, found)) = self.send_v3_request_for_headers(request).await? {
            if headers.contains_key(SOURCE_HEADER) {
                return Ok(SdkConfigRead::Missing);
            }
            let content = first_field_as_string(&found, &["content"]);
            let md5 = first_field_as_string(&found, &["md5"]);
            return Ok(of(
                first_field_as_string(&found, &["beta"]) == "true",
                content.as_bytes(),
                &md5,
            ));
        }
        let response = self
            .request_v1(Method::GET, "/v1/cs/configs", &v1_config_params(key))
            .await?;
        let header = |name: &str| response.headers.get(name).and_then(|value| value.to_str().ok());
        let md5 = header("content-md5").unwrap_or_default();
        Ok(of(header("isbeta") == Some("true"), &response.body, md5))
    }
}

/// A read that names the sync as its client, so that rnacos returns no inherited instances.
fn sync_request<'a>(path: &'a str, params: &'a [(&'a str, &'a str)]) -> ApiRequest<'a> {
    ApiRequest {
        method: &Method::GET,
        path,
        params,
        headers: &[("user-agent", SYNC_CLIENT_VERSION)],
    }
}
