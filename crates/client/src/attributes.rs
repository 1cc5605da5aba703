//! Attributes of a config as the command line handles them: type, application, tags and others.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::first_field_as_string;
use domain::model;
use domain::model::{ConfigType, OptionalAttribute, SecretPins};

/// The form field that makes the server reject content whose references to secrets do not resolve.
pub(super) const REQUIRE_SECRETS_FIELD: &str = "requireSecrets";

/// The attributes of a config. An empty string means that the attribute is not set.
///
/// Each function that copies the attributes destructures the entire struct, so that a new attribute cannot be
/// forgotten.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ConfigAttributes")]
#[serde(default, rename_all = "camelCase")]
pub struct Attributes {
    /// Name of the config type.
    pub kind: String,
    /// Free-text description of the config.
    pub description: String,
    /// Name of the application that owns the config.
    pub app: String,
    /// Tags, separated by commas.
    pub tags: String,
    /// Purpose of the config, as its author describes it.
    #[serde(rename = "use")]
    pub purpose: String,
    /// The Nacos attribute `effect`: free text that describes the effect of the config.
    pub effect: String,
    /// The Nacos attribute `schema`: free text that describes the format of the content.
    pub schema: String,
    /// The encrypted data key that a client used to encrypt the content. No client can decrypt the content without it.
    /// `None` if it is unknown whether the config has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encrypted_data_key: Option<String>,
    /// The versions of the secrets that the content refers to. The server selects them, so a publish only states
    /// whether the references must resolve.
    #[serde(skip_serializing_if = "SecretPins::is_empty")]
    pub secret_versions: SecretPins,
}

impl From<&model::Attributes> for Attributes {
    fn from(attributes: &model::Attributes) -> Attributes {
        let model::Attributes {
            kind,
            app_name,
            tags: _,
            description,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions,
        } = attributes;
        let given = |text: &Option<Box<str>>| text.as_deref().unwrap_or_default().to_owned();
        Attributes {
            kind: kind.as_str().to_owned(),
            description: given(description),
            app: app_name.to_string(),
            tags: attributes.tag_list(),
            purpose: given(purpose),
            effect: given(effect),
            schema: given(schema),
            encrypted_data_key: Some(encrypted_data_key.to_string()),
            secret_versions: secret_versions.clone(),
        }
    }
}

impl Attributes {
    /// Converts the attributes to the form that rnacos stores. A missing type is inferred from the Data ID.
    pub fn to_stored_attributes(&self, data_id: &str) -> model::Attributes {
        let Attributes {
            kind,
            description,
            app,
            tags,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions,
        } = self;
        let given = |text: &String| (!text.is_empty()).then(|| text.as_str().into());
        model::Attributes {
            kind: match kind.as_str() {
                "" => ConfigType::from_file_name(data_id),
                kind => ConfigType::from_name(kind),
            },
            app_name: app.as_str().into(),
            tags: model::Attributes::parse_tags(tags),
            description: given(description),
            purpose: given(purpose),
            effect: given(effect),
            schema: given(schema),
            encrypted_data_key: encrypted_data_key.as_deref().unwrap_or_default().into(),
            secret_versions: secret_versions.clone(),
        }
    }

    /// Parses the attributes from an API v3 or v1 response.
    pub(super) fn from_api_row(row: &Value) -> Attributes {
        Attributes {
            kind: first_field_as_string(row, &["type"]),
            description: first_field_as_string(row, &["desc"]),
            app: first_field_as_string(row, &["appName"]),
            tags: first_field_as_string(row, &["configTags"]),
            purpose: first_field_as_string(row, &["use"]),
            effect: first_field_as_string(row, &["effect"]),
            schema: first_field_as_string(row, &["schema"]),
            encrypted_data_key: Some(first_field_as_string(row, &["encryptedDataKey"])),
            secret_versions: parse_secret_versions(row),
        }
    }

    /// Reads the attributes of a config history entry. Nacos and old entries of rnacos have some of
    /// them only in `extInfo`, or not at all.
    pub(super) fn from_history_row(row: &Value) -> Attributes {
        let more =
            serde_json::from_str::<Value>(&first_field_as_string(row, &["extInfo"])).unwrap_or_default();
        let either = |name: &str, name_in_more: &str| match first_field_as_string(row, &[name]) {
            value if value.is_empty() => first_field_as_string(&more, &[name_in_more]),
            value => value,
        };
        Attributes {
            kind: either("type", "type"),
            description: either("desc", "c_desc"),
            app: first_field_as_string(row, &["appName"]),
            tags: either("configTags", "config_tags"),
            purpose: either("use", "c_use"),
            effect: either("effect", "effect"),
            schema: either("schema", "c_schema"),
            encrypted_data_key: row
                .get("encryptedDataKey")
                .is_some()
                .then(|| first_field_as_string(row, &["encryptedDataKey"])),
            secret_versions: parse_secret_versions(&row["attributes"]),
        }
    }

    /// The non-empty form fields of a publish request. Only the name of the tags field depends on the API version.
    pub(super) fn form_fields(&self, tags_name: &'static str) -> Vec<(&'static str, &str)> {
        let Attributes {
            kind,
            description,
            app,
            tags,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions,
        } = self;
        let key = encrypted_data_key.as_deref().unwrap_or_default();
        let all = [
            ("type", kind.as_str()),
            ("desc", description),
            ("appName", app),
            (tags_name, tags),
            ("use", purpose),
            ("effect", effect),
            ("schema", schema),
            ("encryptedDataKey", key),
            (
                REQUIRE_SECRETS_FIELD,
                if secret_versions.is_empty() { "" } else { "true" },
            ),
        ];
        all.into_iter().filter(|(_, value)| !value.is_empty()).collect()
    }

    /// Fills unset attributes from `other`, so that copying a config does not delete the description or tags of the
    /// target config. An empty encrypted data key counts as set, because a data key is valid only for the content that
    /// it encrypted.
    #[must_use]
    pub fn with_fallback(self, other: &Attributes) -> Attributes {
        let Attributes {
            kind,
            description,
            app,
            tags,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions,
        } = self;
        let either = |own: String, other: &String| if own.is_empty() { other.clone() } else { own };
        Attributes {
            kind: either(kind, &other.kind),
            description: either(description, &other.description),
            app: either(app, &other.app),
            tags: either(tags, &other.tags),
            purpose: either(purpose, &other.purpose),
            effect: either(effect, &other.effect),
            schema: either(schema, &other.schema),
            encrypted_data_key: encrypted_data_key.or_else(|| other.encrypted_data_key.clone()),
            secret_versions: if secret_versions.is_empty() {
                other.secret_versions.clone()
            } else {
                secret_versions
            },
        }
    }

    /// A copy in which these attributes are unset.
    #[must_use]
    pub fn without(&self, cleared: &[OptionalAttribute]) -> Attributes {
        let mut copy = self.clone();
        for attribute in cleared {
            match attribute {
                OptionalAttribute::AppName => copy.app.clear(),
                OptionalAttribute::ConfigTags => copy.tags.clear(),
                OptionalAttribute::Desc => copy.description.clear(),
                OptionalAttribute::Use => copy.purpose.clear(),
                OptionalAttribute::Effect => copy.effect.clear(),
                OptionalAttribute::Schema => copy.schema.clear(),
            }
        }
        copy
    }

    /// User-facing names of the attributes that differ. Secret versions are ignored, because a publish cannot set them.
    pub fn differing_attribute_names(&self, other: &Attributes) -> Vec<&'static str> {
        let Attributes {
            kind,
            description,
            app,
            tags,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions: _,
        } = self;
        let key = |key: &Option<String>| key.clone().unwrap_or_default();
        let all = [
            ("type", *kind != other.kind),
            ("description", *description != other.description),
            ("application", *app != other.app),
            ("tags", *tags != other.tags),
            ("use", *purpose != other.purpose),
            ("effect", *effect != other.effect),
            ("schema", *schema != other.schema),
            ("key", key(encrypted_data_key) != key(&other.encrypted_data_key)),
        ];
        all.into_iter()
            .filter_map(|(name, is_other)| is_other.then_some(name))
            .collect()
    }

    /// Whether the content was encrypted by a client.
    pub fn is_encrypted(&self) -> bool {
        self.encrypted_data_key
            .as_ref()
            .is_some_and(|key| !key.is_empty())
    }
}

fn parse_secret_versions(row: &Value) -> SecretPins {
    SecretPins::deserialize(&row["secretVersions"]).unwrap_or_default()
}
