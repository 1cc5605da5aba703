//! One config change in a release.

use serde_json::{Value, json};

use super::attributes::REQUIRE_SECRETS_FIELD;
use super::configs::{Condition, NewConfig};
use domain::api::promotion::PromotionChange;

/// One publish or delete operation in a release.
#[derive(Clone, Copy, Debug)]
pub struct ConfigChange<'a> {
    /// Group of the config.
    pub group: &'a str,
    /// Data ID of the config.
    pub data_id: &'a str,
    /// The config version to publish; `None` deletes the config. Its message is ignored in favour of the
    /// message of the release.
    pub new: Option<NewConfig<'a>>,
    /// Precondition on the config's current version.
    pub condition: Condition<'a>,
    /// The same change as a planner has described it, with all its preconditions. If present, it is sent instead.
    pub planned: Option<&'a PromotionChange>,
}

impl<'a> ConfigChange<'a> {
    /// Publishes a config, with the precondition of `new`.
    pub fn publish(group: &'a str, data_id: &'a str, new: NewConfig<'a>) -> ConfigChange<'a> {
        ConfigChange {
            group,
            data_id,
            new: Some(new),
            condition: new.condition,
            planned: None,
        }
    }

    /// Deletes a config if its content has this MD5. An empty MD5 matches any content.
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
            planned: None,
        }
    }

    /// The change as JSON, with the field names of a publish request.
    pub(super) fn to_json(self) -> Value {
        if let Some(planned) = self.planned {
            return json!(planned);
        }
        let mut fields = vec![("groupName", self.group), ("dataId", self.data_id)];
        if let Some(new) = &self.new {
            fields.push(("content", new.content));
            fields.extend(new.attribute_fields("configTags"));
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
        Value::from_iter(fields)
    }
}
