//! Pushes: releases from a directory, which revert no change that the directory has not seen.

use http::Method;
use serde::Serialize;
use serde_json::{Value, json};

use super::releases::{invalid_response, parse_response, release_route_path};
use super::{Client, ConfigChange, ReleaseOptions, Result};
use domain::api::configs::RevisionListParams;
use domain::api::releases::ReleaseResult;
use domain::config::push::{AdoptionRequest, ConflictRequest, PushConflict, RevisionList, SeenVersion};

impl Client {
    /// The revisions of the configs in a namespace. `None` if the server does not have the route.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn config_revisions(&mut self, namespace: &str) -> Result<Option<RevisionList>> {
        let path = "/v3/admin/rnacos/pushes/revisions";
        let params = RevisionListParams {
            namespace_id: Some(namespace.to_owned()),
            ..RevisionListParams::default()
        };
        let list = self
            .request_typed_if_supported(Method::GET, path, &params)
            .await?;
        list.map(parse_response).transpose()
    }

    /// The conflict of each change, if it has one.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn push_conflicts(&mut self, request: &ConflictRequest) -> Result<Vec<Option<PushConflict>>> {
        parse_response(
            self.post_push_request("/v3/admin/rnacos/pushes/conflicts", request)
                .await?,
        )
    }

    /// Lets later pushes replace these revisions.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn adopt_revisions(&mut self, request: &AdoptionRequest) -> Result<()> {
        self.post_push_request("/v3/admin/rnacos/pushes/adoptions", request)
            .await
            .map(drop)
    }

    /// Like [`Client::publish_release`], as a push. The server must record revisions.
    ///
    /// # Errors
    /// A change has a conflict; otherwise as [`Client::publish_release`].
    pub async fn push_release(
        &mut self,
        namespace: &str,
        changes: &[(ConfigChange<'_>, Option<SeenVersion>)],
        reason: &str,
        options: &ReleaseOptions,
    ) -> Result<Option<ReleaseResult>> {
        let changes = changes.iter().map(|(change, seen)| {
            let mut change = change.to_json();
            change["namespaceId"] = namespace.into();
            change["seen"] = json!(seen);
            change
        });
        let fields = [("changes", changes.collect()), ("push", Value::Bool(true))];
        let body = options.request_body(fields, reason);
        let response = self.post_release(release_route_path(options), &body).await?;
        response.map(parse_response).transpose()
    }

    async fn post_push_request(&mut self, path: &str, request: &impl Serialize) -> Result<Value> {
        let body = serde_json::to_vec(request).map_err(|error| invalid_response(&error))?;
        self.post_extension_json(path, &[], body).await
    }
}
