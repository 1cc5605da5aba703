//! Publishing and deleting several configs as one change.

use http::header::ALLOW;
use http::{Method, StatusCode};
use serde_json::{Map, Value};

use super::configs::{Condition, NewConfig};
use super::transport::Asked;
use super::{Client, HttpAnswer, Result};

/// A change of one config.
#[derive(Clone, Copy, Debug)]
pub struct ConfigChange<'a> {
    /// Group of the config.
    pub group: &'a str,
    /// Data id of the config.
    pub data_id: &'a str,
    /// The new version; `None` deletes the config. The message of the whole change counts, not its own.
    pub new: Option<NewConfig<'a>>,
    /// What must be there.
    pub condition: Condition<'a>,
}

impl<'a> ConfigChange<'a> {
    /// Publishes a config, on the condition of `new`.
    pub fn publish(group: &'a str, data_id: &'a str, new: NewConfig<'a>) -> ConfigChange<'a> {
        ConfigChange {
            group,
            data_id,
            new: Some(new),
            condition: new.condition,
        }
    }

    /// Deletes a config if its text has this MD5; an empty one stands for any text.
    pub fn delete(group: &'a str, data_id: &'a str, md5: &'a str) -> ConfigChange<'a> {
        ConfigChange {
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

    /// The change by the names that a publish uses.
    pub(super) fn json(&self) -> Value {
        let mut fields = vec![("groupName", self.group), ("dataId", self.data_id)];
        if let Some(new) = &self.new {
            fields.push(("content", new.content));
            fields.extend(new.attributes.fields("configTags"));
        }
        match self.condition {
            Condition::Any => {}
            Condition::Md5(md5) => fields.push(("md5", md5)),
            Condition::Absent => fields.push(("md5", "")),
        }
        let fields = fields.into_iter();
        Value::Object(
            fields
                .map(|(name, value)| (name.to_owned(), value.into()))
                .collect::<Map<_, _>>(),
        )
    }
}

impl Client {
    /// Makes all changes or none of them. Returns `false` if the server cannot do that; then nothing was changed.
    ///
    /// # Errors
    /// A refusal, after which nothing was changed; or no answer.
    pub async fn change_together(
        &mut self,
        namespace: &str,
        changes: &[ConfigChange<'_>],
        message: &str,
    ) -> Result<bool> {
        if self.is_old {
            return Ok(false);
        }
        let changes = Value::from_iter(changes.iter().map(ConfigChange::json)).to_string();
        let mut params = vec![("namespaceId", namespace), ("changes", changes.as_str())];
        if !message.is_empty() {
            params.push(("changeMessage", message));
        }
        let asked = Asked {
            verb: &Method::POST,
            path: "/v3/admin/cs/config/batch",
            params: &params,
            headers: &[],
        };
        let answer = self.transport.ask(asked).await?;
        if lacks_route(&answer) {
            return Ok(false);
        }
        Ok(self.data(&answer)?.is_some())
    }
}

/// Whether the server cannot change several configs together: the route has only other methods there, or the cluster still
/// has nodes of an older version.
pub(super) fn lacks_route(answer: &HttpAnswer) -> bool {
    let refused = [
        StatusCode::NOT_FOUND,
        StatusCode::METHOD_NOT_ALLOWED,
        StatusCode::NOT_IMPLEMENTED,
    ];
    let is_too_early =
        answer.status == StatusCode::SERVICE_UNAVAILABLE && answer.text().contains("feature level");
    refused.contains(&answer.status) || answer.headers.contains_key(ALLOW) || is_too_early
}
