//! Names of a config's attributes in requests and responses.

use serde::Serialize;
use serde_json::Value;

use domain::config::ConfigHistoryRow;
use domain::model::{Attributes, SecretPins};

/// All attributes of a config. A client that copies a config sends them back unchanged.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "StoredAttributes")]
#[serde(rename_all = "camelCase")]
pub(super) struct AttributesJson<'a> {
    pub(super) r#type: &'a str,
    pub(super) app_name: &'a str,
    pub(super) config_tags: String,
    pub(super) desc: Option<&'a str>,
    pub(super) r#use: Option<&'a str>,
    pub(super) effect: Option<&'a str>,
    pub(super) schema: Option<&'a str>,
    pub(super) encrypted_data_key: &'a str,
    #[serde(skip_serializing_if = "SecretPins::is_empty")]
    pub(super) secret_versions: &'a SecretPins,
}

impl<'a> From<&'a Attributes> for AttributesJson<'a> {
    fn from(attributes: &'a Attributes) -> AttributesJson<'a> {
        let Attributes {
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
        AttributesJson {
            r#type: kind.as_str(),
            app_name,
            config_tags: attributes.tag_list(),
            desc: description.as_deref(),
            r#use: purpose.as_deref(),
            effect: effect.as_deref(),
            schema: schema.as_deref(),
            encrypted_data_key,
            secret_versions,
        }
    }
}

/// The config attributes stored in a history row. Rows of old versions have only some.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(untagged, rename_all_fields = "camelCase")]
pub(super) enum HistoryAttributesJson<'a> {
    All(AttributesJson<'a>),
    Basic {
        r#type: &'a str,
        app_name: &'a str,
        encrypted_data_key: &'a str,
    },
}

impl<'a> From<&'a ConfigHistoryRow> for HistoryAttributesJson<'a> {
    fn from(row: &'a ConfigHistoryRow) -> HistoryAttributesJson<'a> {
        let attributes = AttributesJson::from(&*row.attributes);
        if row.has_all_attributes {
            return HistoryAttributesJson::All(attributes);
        }
        HistoryAttributesJson::Basic {
            r#type: attributes.r#type,
            app_name: attributes.app_name,
            encrypted_data_key: attributes.encrypted_data_key,
        }
    }
}

/// `extInfo` of a history row: a JSON string with the non-blank attributes under their Nacos names, and the author's
/// message.
pub(crate) fn ext_info(row: &ConfigHistoryRow) -> String {
    let AttributesJson {
        r#type,
        app_name: _,
        config_tags,
        desc,
        r#use,
        effect,
        schema,
        encrypted_data_key: _,
        secret_versions: _,
    } = AttributesJson::from(&*row.attributes);
    let fields = [
        ("type", Some(r#type)),
        ("config_tags", Some(&*config_tags)),
        ("c_desc", desc),
        ("c_use", r#use),
        ("effect", effect),
        ("c_schema", schema),
        ("message", Some(&*row.message)),
    ];
    let given = fields.into_iter().filter_map(|(name, text)| {
        Some((
            name.to_owned(),
            text.filter(|text| !text.trim().is_empty())?.into(),
        ))
    });
    Value::Object(given.collect()).to_string()
}
