//! Releases: sets of config changes that rnacos applies immediately, as a dry run, as a proposal, at a
//! scheduled time or as an emergency release.

use http::StatusCode;
use http::header::ALLOW;
use serde_json::{Value, json};

use super::{Client, ClientError, ConfigChange, HttpResponse, Result};
use domain::api::releases::{ReleaseResult, UndoResult};

/// How a release is applied. By default, it takes effect immediately.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReleaseOptions {
    /// Whether the release is submitted for review.
    pub is_proposed: bool,
    /// Scheduled time, as Unix time in milliseconds. Until then the release is a proposal.
    pub at_ms: Option<i64>,
    /// Reason for bypassing approvals; empty if this is not an emergency.
    pub emergency: String,
    /// Whether the server only reports the result without applying the release.
    pub is_dry_run: bool,
    /// ID of an earlier release to which these changes are added.
    pub part_of: Option<u64>,
    /// Whether a reference to a secret is added even if current listeners may not read the secret, and whether a
    /// push ignores its conflicts.
    pub is_forced: bool,
}

impl ReleaseOptions {
    /// Whether the release becomes a proposal.
    pub fn becomes_proposal(&self) -> bool {
        self.is_proposed || self.at_ms.is_some()
    }

    /// Whether a successful release has taken effect.
    pub fn is_immediate(&self) -> bool {
        !self.is_dry_run && !self.becomes_proposal()
    }

    /// Whether the release involves approvals. If so, it requires an authenticated user, and only rnacos supports it.
    pub fn needs_login(&self) -> bool {
        self.becomes_proposal() || !self.emergency.is_empty()
    }

    /// Returns a copy of the options with dry run enabled.
    #[must_use]
    pub fn dry_run(&self) -> ReleaseOptions {
        ReleaseOptions {
            is_dry_run: true,
            ..self.clone()
        }
    }

    /// Returns the release options as request parameters, for requests whose body has a Nacos-defined format.
    pub fn params(&self, reason: &str) -> Vec<(&'static str, String)> {
        let fields = self.non_default_fields(reason).into_iter();
        let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        fields.map(|(name, value)| (name, text(value))).collect()
    }

    /// The JSON body of a release request with these options and additional fields.
    pub(super) fn request_body(
        &self,
        fields: impl IntoIterator<Item = (&'static str, Value)>,
        reason: &str,
    ) -> bytes::Bytes {
        let fields = self.non_default_fields(reason).into_iter().chain(fields);
        Value::from_iter(fields).to_string().into()
    }

    /// The release options that differ from the server's defaults.
    fn non_default_fields(&self, reason: &str) -> Vec<(&'static str, Value)> {
        let all = [
            ("reason", json!(reason)),
            ("propose", json!(self.is_proposed)),
            ("atMs", json!(self.at_ms)),
            ("emergencyReason", json!(self.emergency)),
            ("dryRun", json!(self.is_dry_run)),
            ("partOf", json!(self.part_of)),
            ("force", json!(self.is_forced)),
        ];
        let is_given = |value: &Value| !value.is_null() && *value != false && *value != "";
        all.into_iter().filter(|(_, value)| is_given(value)).collect()
    }
}

/// The releases to revert.
#[derive(Clone, Copy, Debug)]
pub enum UndoTarget<'a> {
    /// The releases with these IDs.
    Ids(&'a [u64]),
    /// The latest release whose `reason` (change message) equals this string.
    Reason(&'a str),
}

impl Client {
    /// Applies config changes atomically as one release. `None` if the server does not support releases, in
    /// which case nothing was changed.
    ///
    /// # Errors
    /// The server rejects the request, in which case nothing was changed, or does not respond.
    pub async fn publish_release(
        &mut self,
        namespace: &str,
        changes: &[ConfigChange<'_>],
        reason: &str,
        route: &ReleaseOptions,
    ) -> Result<Option<ReleaseResult>> {
        self.check_secret_support(changes.iter().filter_map(|change| Some(change.new?.attributes)))
            .await?;
        let changes = changes.iter().map(|change| {
            let mut change = change.to_json();
            change["namespaceId"] = namespace.into();
            change
        });
        let body = release_request_body("changes", changes.collect(), reason, route);
        let response = self.post_release(release_route_path(route), &body).await?;
        response.map(parse_response).transpose()
    }

    /// Reverts releases, in one namespace or in all. `None` if the server does not support releases.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn revert_releases(
        &mut self,
        namespace: Option<&str>,
        undo: UndoTarget<'_>,
        reason: &str,
        route: &ReleaseOptions,
    ) -> Result<Option<UndoResult>> {
        let undo = match undo {
            UndoTarget::Ids(ids) => json!({"namespaceId": namespace, "releases": ids}),
            UndoTarget::Reason(reason) => json!({"namespaceId": namespace, "reason": reason}),
        };
        let response = self
            .post_release(
                release_route_path(route),
                &release_request_body("undo", undo, reason, route),
            )
            .await?;
        response
            .filter(|response| !response.is_null())
            .map(parse_response)
            .transpose()
    }

    pub(super) async fn post_release(&mut self, path: &str, body: &bytes::Bytes) -> Result<Option<Value>> {
        if self.is_v1_only {
            return Ok(None);
        }
        let response = self
            .transport
            .request_with_body(path, &[], "application/json", body)
            .await?;
        if is_route_unsupported(&response) {
            return Ok(None);
        }
        self.parse_v3_data(&response)
    }
}

/// Selects the console or admin route for releases. The console route requires a login even if the admin API
/// is open.
pub(super) fn release_route_path(route: &ReleaseOptions) -> &'static str {
    if route.needs_login() {
        "/v3/console/rnacos/releases"
    } else {
        "/v3/admin/rnacos/releases"
    }
}

pub(super) fn release_request_body(
    name: &'static str,
    what: Value,
    reason: &str,
    route: &ReleaseOptions,
) -> bytes::Bytes {
    route.request_body([(name, what)], reason)
}

pub(super) fn parse_response<T: serde::de::DeserializeOwned>(response: Value) -> Result<T> {
    serde_json::from_value(response).map_err(|error| invalid_response(&error))
}

pub(super) fn invalid_response(error: &serde_json::Error) -> ClientError {
    ClientError::Refused(format!("failed to parse the server's response: {error}").into())
}

/// Whether the server has no such route, or allows only other methods on it.
fn is_route_unsupported(response: &HttpResponse) -> bool {
    let rejected = [
        StatusCode::NOT_FOUND,
        StatusCode::METHOD_NOT_ALLOWED,
        StatusCode::NOT_IMPLEMENTED,
    ];
    rejected.contains(&response.status) || response.headers.contains_key(ALLOW)
}

#[cfg(test)]
mod tests {
    use domain::model::{REASON_HEADER, Reason};
    use http::{HeaderMap, HeaderValue};

    use super::*;

    #[test]
    fn feature_level_error_is_not_a_missing_route() {
        let mut headers = HeaderMap::new();
        headers.insert(
            REASON_HEADER,
            HeaderValue::from_static(Reason::FeatureLevel.code()),
        );
        let response = HttpResponse {
            status: StatusCode::SERVICE_UNAVAILABLE,
            headers,
            body: "the change needs feature level 9".into(),
        };
        assert!(!is_route_unsupported(&response));
    }
}
