//! The metadata of a config, other than its key and content.

use std::collections::HashSet;
use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Serialize};

use super::{ConfigType, SecretPins};

/// The attributes of a config version. Copying a config (clone, export, import, rollback, restore) copies this entire
/// value.
///
/// Code that converts it (rows, commands, JSON, archives) destructures every field without `..`. So a new field does
/// not compile until every conversion handles it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attributes {
    /// `type`: format of the content.
    pub kind: ConfigType,
    /// `appName`: application, empty for none.
    pub app_name: Box<str>,
    /// `configTags`, in the order given by the author.
    pub tags: Vec<Box<str>>,
    /// The Nacos `desc` attribute. This field and the next three are `None` if they were never set.
    pub description: Option<Box<str>>,
    /// The Nacos `use` attribute.
    pub purpose: Option<Box<str>>,
    /// The Nacos `effect` attribute.
    pub effect: Option<Box<str>>,
    /// The Nacos `schema` attribute.
    pub schema: Option<Box<str>>,
    /// `encryptedDataKey`, which applications use to decrypt the content. The server does not interpret it; empty for
    /// none.
    pub encrypted_data_key: Box<str>,
    /// `secretVersions`. The state machine sets it from the secret references in the content.
    pub secret_versions: SecretPins,
}

/// An attribute that an empty value removes. A file or an import that does not name it keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum OptionalAttribute {
    /// `appName`
    AppName,
    /// `configTags`
    ConfigTags,
    /// `desc`
    Desc,
    /// `use`
    Use,
    /// `effect`
    Effect,
    /// `schema`
    Schema,
}

impl OptionalAttribute {
    /// All optional attributes.
    pub const ALL: [OptionalAttribute; 6] = [
        OptionalAttribute::AppName,
        OptionalAttribute::ConfigTags,
        OptionalAttribute::Desc,
        OptionalAttribute::Use,
        OptionalAttribute::Effect,
        OptionalAttribute::Schema,
    ];
}

impl Attributes {
    /// Wraps the value in an `Arc`. Most configs have only a type, and those with the same type share one allocation.
    pub fn into_shared(self) -> Arc<Attributes> {
        static TYPE_ONLY_ATTRIBUTES: LazyLock<[Arc<Attributes>; ConfigType::ALL.len()]> =
            LazyLock::new(|| {
                ConfigType::ALL.map(|kind| {
                    Arc::new(Attributes {
                        kind,
                        ..Attributes::default()
                    })
                })
            });
        match TYPE_ONLY_ATTRIBUTES.iter().find(|plain| ***plain == self) {
            Some(plain) => Arc::clone(plain),
            None => Arc::new(self),
        }
    }

    /// The tags as clients send and receive them: separated by commas, empty for none.
    pub fn tag_list(&self) -> String {
        self.tags.join(",")
    }

    /// Parses a comma-separated list of tags.
    pub fn parse_tags(list: &str) -> Vec<Box<str>> {
        list.split(',')
            .map(str::trim)
            .filter(|tag| !tag.is_empty())
            .map(Box::from)
            .collect()
    }

    /// Like [`Attributes::parse_tags`], but keeps only the first of several equal tags.
    pub fn parse_distinct_tags(list: &str) -> Vec<Box<str>> {
        let mut tags = Attributes::parse_tags(list);
        let mut seen = HashSet::new();
        tags.retain(|tag| seen.insert(tag.clone()));
        tags
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_are_split_and_trimmed() {
        assert_eq!(
            Attributes::parse_tags(" a, b,,c "),
            ["a", "b", "c"].map(Box::from)
        );
        assert!(Attributes::parse_tags("").is_empty());
    }

    #[test]
    fn type_only_attributes_share_allocation() {
        let yaml = Attributes {
            kind: ConfigType::Yaml,
            ..Attributes::default()
        };
        assert!(Arc::ptr_eq(
            &yaml.clone().into_shared(),
            &yaml.clone().into_shared()
        ));
        let with_app = Attributes {
            app_name: "shop".into(),
            ..yaml
        };
        assert_eq!(*with_app.clone().into_shared(), with_app);
    }
}
