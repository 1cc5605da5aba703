//! Gray releases on an rnacos server.

use http::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::configs::v3_config_params;
use super::releases::{parse_response, release_request_body, release_route_path};
use super::{Client, ReleaseOptions, ResourceKey, Result};
use domain::api::releases::{self, GrayBase, GrayReleaseListParams, GrayStepResult};
use domain::model::gray_step::GrayStep;

/// An item in the list of gray releases, as `--json` prints it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RunningGrayRelease {
    /// Namespace of the config.
    pub namespace_id: String,
    /// Group of the config.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// Name of the gray version.
    pub gray_name: String,
    /// Type of its rule.
    pub gray_type: String,
    /// The clients that it selects, such as `10%`, addresses or labels.
    pub clients: String,
    /// Start of the release, as Unix time in milliseconds.
    pub started_ms: i64,
    /// Number of its present listeners; `None` if a node did not report them.
    pub listeners: Option<usize>,
}

impl From<releases::RunningGrayRelease> for RunningGrayRelease {
    fn from(found: releases::RunningGrayRelease) -> RunningGrayRelease {
        RunningGrayRelease {
            namespace_id: found.namespace_id,
            group_name: found.group_name,
            data_id: found.data_id,
            gray_name: found.gray_name,
            gray_type: found.gray_type,
            clients: found.clients,
            started_ms: found.started_ms,
            listeners: found.listeners,
        }
    }
}

impl Client {
    /// Executes a step of a gray release. `None` if the server is not rnacos; nothing was changed then.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn execute_gray_step(
        &mut self,
        step: &GrayStep,
        reason: &str,
        options: &ReleaseOptions,
    ) -> Result<Option<GrayStepResult>> {
        let body = release_request_body("gray", json!(step), reason, options);
        let response = self.post_release(release_route_path(options), &body).await?;
        response.map(parse_response).transpose()
    }

    /// The base of a running gray version.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn gray_base(&mut self, key: ResourceKey<'_>, gray_name: &str) -> Result<GrayBase> {
        #[derive(Deserialize)]
        struct Response {
            base: GrayBase,
        }
        let mut params = v3_config_params(key);
        params.extend([("grayName", gray_name), ("withBase", "true")]);
        let response = self
            .request_extension(Method::GET, "/v3/admin/cs/config/gray", &params)
            .await?;
        Ok(parse_response::<Response>(response)?.base)
    }

    /// The gray releases of a namespace, or of all if it is empty.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn running_gray_releases(&mut self, namespace: &str) -> Result<Vec<RunningGrayRelease>> {
        let params = GrayReleaseListParams {
            with_listeners: true,
            namespace_id: namespace.to_owned(),
        };
        let response = self
            .request_typed(Method::GET, "/v3/admin/rnacos/gray", &params)
            .await?;
        let found: Vec<releases::RunningGrayRelease> = parse_response(response)?;
        Ok(found.into_iter().map(RunningGrayRelease::from).collect())
    }
}
