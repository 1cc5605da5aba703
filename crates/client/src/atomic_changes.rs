//! Publishes and deletes several configs atomically.

use http::header::ALLOW;
use http::{Method, StatusCode};
use serde_json::{Value, json};

use super::attributes::REQUIRE_SECRETS_FIELD;
use super::configs::{Condition, NewConfig};
use super::transport::ApiRequest;
use super::{Client, HttpResponse, RemoteGrayVersion, Result};

/// One publish or delete operation in an atomic batch.
#[derive(Clone, Copy, Debug)]
pub struct ConfigChange<'a> {
    /// Group of the config.
    pub group: &'a str,
    /// Data ID of the config.
    pub data_id: &'a str,
    /// The config version to publish; `None` deletes the config. Its message is ignored in favour of the
    /// message of the batch.
    pub new: Option<NewConfig<'a>>,
    /// Precondition on the config's current version.
    pub condition: Condition<'a>,
    /// The name and rule of the gray version to change; `None` for the stable version.
    pub gray: Option<&'a RemoteGrayVersion>,
}

impl<'a> ConfigChange<'a> {
    /// Publishes a config, with the precondition of `new`.
    pub fn publish(group: &'a str, data_id: &'a str, new: NewConfig<'a>) -> ConfigChange<'a> {
        ConfigChange {
            gray: None,
            group,
            data_id,
            new: Some(new),
            condition: new.condition,
        }
    }

    /// Deletes a config if its content has this MD5. An empty MD5 matches any content.
    pub fn delete(group: &'a str, data_id: &'a str, md5: &'a str) -> ConfigChange<'a> {
        ConfigChange {
            gray: None,
            group,
            data_id,
            new: None,
            condition: if md5.is_empty() {
                Condition::Any
            } else {
                Condition::Md5(md5)
            },
        }
    }

    /// The change as JSON, with the field names of a publish request.
    pub(super) fn to_json(self) -> Value {
        let mut fields = vec![("groupName", self.group), ("dataId", self.data_id)];
        if let Some(new) = &self.new {
            fields.push(("content", new.content));
            fields.extend(new.attributes.form_fields("configTags"));
        }
        match self.condition {
            Condition::Any => {}
            Condition::Md5(md5) => fields.push(("md5", md5)),
            Condition::Replaces(Some(old)) => fields.push(("md5", &old.md5)),
            Condition::Absent | Condition::Replaces(None) => fields.push(("md5", "")),
        }
        let fields = fields.into_iter().map(|(name, value)| match (name, self.new) {
            (REQUIRE_SECRETS_FIELD, Some(new)) => ("secretVersions", json!(new.attributes.secret_versions)),
            _ => (name, value.into()),
        });
        let gray = self.gray.map(|RemoteGrayVersion { name, rule, .. }| {
            [
                ("grayName", json!(name)),
                ("grayType", rule["type"].clone()),
                ("grayRuleExp", rule["expr"].clone()),
                ("grayPriority", rule["priority"].clone()),
            ]
        });
        Value::from_iter(fields.chain(gray.into_iter().flatten()))
    }
}

impl Client {
    /// Applies a batch of config changes atomically. Returns `false` if the server does not support atomic
    /// batches, in which case nothing was changed.
    ///
    /// # Errors
    /// The server rejects the request, in which case nothing was changed, or does not respond.
    pub async fn change_atomically(
        &mut self,
        namespace: &str,
        changes: &[ConfigChange<'_>],
        message: &str,
    ) -> Result<bool> {
        if self.is_v1_only {
            return Ok(false);
        }
        self.check_secret_support(changes.iter().filter_map(|change| Some(change.new?.attributes)))
            .await?;
        let changes = Value::from_iter(changes.iter().copied().map(ConfigChange::to_json)).to_string();
        let mut params = vec![("namespaceId", namespace), ("changes", changes.as_str())];
        if !message.is_empty() {
            params.push(("changeMessage", message));
        }
        let asked = ApiRequest {
            method: &Method::POST,
            path: "/v3/admin/cs/config/batch",
            params: &params,
            headers: &[],
        };
        let response = self.transport.send_api_request(asked).await?;
        if is_route_unsupported(&response) {
            return Ok(false);
        }
        Ok(self.parse_v3_data(&response)?.is_some())
    }
}

/// Whether the response shows that atomic changes are unsupported: the route allows only other methods, or
/// the cluster still has nodes of an older version.
pub(super) fn is_route_unsupported(response: &HttpResponse) -> bool {
    let rejected = [
        StatusCode::NOT_FOUND,
        StatusCode::METHOD_NOT_ALLOWED,
        StatusCode::NOT_IMPLEMENTED,
    ];
    let is_too_early = crate::error_responses::reason_of(response) == Some(crate::Reason::FeatureLevel);
    rejected.contains(&response.status) || response.headers.contains_key(ALLOW) || is_too_early
}
