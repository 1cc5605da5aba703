//! One config change in the body of a release or proposal.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use domain::config::batch::BatchStepPrecondition;
use domain::config::{VersionSelector, label_expression};
use domain::model::{Attributes, ConfigKey, Md5, SecretPins};
use domain::proposal::PublishedVersion;
use engine::error::{Error, Result};
use rnacos_service::Caller;
use rnacos_service::config::{Configs, NewGrayVersion, PublishRequest, RawConfigName};
use rnacos_service::release::{EditBase, References, Release};

/// One config change in an atomic batch, with the same field names as a publish request.
#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ChangeJson {
    group_name: Option<String>,
    data_id: Option<String>,
    /// The gray version to change; `None` for the stable version.
    gray_name: Option<String>,
    gray_type: Option<String>,
    gray_rule_exp: Option<String>,
    gray_priority: i32,
    /// The new content. If absent, the config is removed.
    content: Option<String>,
    r#type: Option<String>,
    app_name: Option<String>,
    config_tags: Option<String>,
    desc: Option<String>,
    r#use: Option<String>,
    effect: Option<String>,
    schema: Option<String>,
    encrypted_data_key: Option<String>,
    /// The attribute of the config from which the content was copied. If it is not empty, the references must resolve
    /// even if the config once had this content with them as literal text. The version numbers are ignored.
    secret_versions: SecretPins,
    /// The expected MD5 of the current content; empty if the config must not exist. If absent, there is no
    /// precondition.
    md5: Option<String>,
    /// The attributes that the version must currently have, by field name; an empty value stands for none. With this
    /// field, omitted attributes keep their values, and an empty value removes an attribute.
    base_attributes: Option<BTreeMap<String, String>>,
    /// Whether the attributes are copied from a config, so that they may exceed the limits of a publish. The default
    /// is true.
    copy: Option<bool>,
    #[serde(flatten)]
    #[schemars(skip)]
    pub(super) unknown: BTreeMap<String, IgnoredAny>,
}

impl ChangeJson {
    fn name<'a>(&'a self, namespace: Option<&'a str>) -> RawConfigName<'a> {
        RawConfigName {
            namespace,
            group: self.group_name.as_deref(),
            data_id: self.data_id.as_deref(),
        }
    }

    pub(super) fn key(&self, namespace: Option<&str>) -> Result<ConfigKey> {
        self.name(namespace).key()
    }

    fn md5_precondition(&self) -> Result<BatchStepPrecondition> {
        Ok(match self.md5.as_deref().map(str::trim) {
            None => BatchStepPrecondition::Any,
            Some("") => BatchStepPrecondition::Absent,
            Some(text) => {
                let md5 = Md5::from_hex(text);
                BatchStepPrecondition::Content(
                    md5.ok_or_else(|| Error::Invalid(format!("{text:?} is not a valid MD5 hash")))?,
                )
            }
        })
    }

    fn gray_version(&self) -> Result<Option<NewGrayVersion<'_>>> {
        let Some(name) = self.gray_name.as_deref().filter(|name| !name.is_empty()) else {
            return Ok(None);
        };
        let expression = self.gray_rule_exp.as_deref().unwrap_or_default();
        if self.content.is_some() && expression.trim().is_empty() {
            return Err(Error::missing_parameter("grayRuleExp"));
        }
        let kind = self.gray_type.as_deref().unwrap_or_default();
        if self.content.is_some() && kind.is_empty() {
            return Err(Error::missing_parameter("grayType"));
        }
        Ok(Some(NewGrayVersion {
            name,
            kind,
            version: label_expression::required_format_version(expression),
            expression,
            priority: self.gray_priority,
        }))
    }

    /// The version that the change is based on, if it has `baseAttributes` and the version exists.
    fn check_base(
        &self,
        configs: &Configs,
        namespace: Option<&str>,
        caller: &Caller,
    ) -> Result<Option<PublishedVersion>> {
        let Some(attributes) = &self.base_attributes else {
            return Ok(None);
        };
        let base = EditBase {
            key: &self.key(namespace)?,
            gray_name: self.gray_name.as_deref().unwrap_or_default(),
            content: self.md5_precondition()?,
            attributes,
        };
        configs.releases.check_edit_base(caller, base)
    }

    /// Adds the change to a release.
    pub(super) fn add_to_release(
        &self,
        release: &mut Release,
        configs: &Configs,
        namespace: Option<&str>,
        caller: &Caller,
    ) -> Result<()> {
        let expected = self.md5_precondition()?;
        let gray = self.gray_version()?;
        let base = self.check_base(configs, namespace, caller)?;
        let Some(content) = &self.content else {
            if let Some(name) = self.unknown.keys().find(|name| is_misspelled_content_field(name)) {
                return Err(Error::Invalid(format!(
                    "unknown field {name:.64} in a config change"
                )));
            }
            let gray_name = gray.map(|gray| gray.name.to_owned());
            let mut removal = configs.removal_step(self.key(namespace)?, &VersionSelector::Stable, caller);
            removal.gray_name = gray_name;
            release.remove(removal, expected);
            release.expect_attributes_in_last_step(base.as_ref());
            return Ok(());
        };
        let expected = match gray {
            Some(gray) => {
                configs.gray_expansion_precondition(&self.key(namespace)?, gray, expected, caller)?
            }
            None => expected,
        };
        let tags = self.config_tags.as_deref().map(Attributes::parse_distinct_tags);
        let mut new = PublishRequest {
            name: self.name(namespace),
            content: Some(Cow::Borrowed(content)),
            gray,
            app_name: self.app_name.as_deref(),
            config_tags: tags.map(|tags| tags.join(",").into()),
            description: self.desc.as_deref(),
            purpose: self.r#use.as_deref(),
            effect: self.effect.as_deref(),
            kind: self.r#type.as_deref(),
            schema: self.schema.as_deref(),
            encrypted_data_key: self.encrypted_data_key.as_deref(),
            has_copied_attributes: self.copy.unwrap_or(true),
            references: References::required_if(!self.secret_versions.is_empty()),
            ..PublishRequest::default()
        };
        if let Some(base) = &base {
            new = new.inherit_attributes(&base.attributes)?;
        }
        let mut publication = configs.prepare_publish(new, caller)?;
        publication.expected = expected;
        release.publish(publication);
        release.expect_attributes_in_last_step(base.as_ref());
        Ok(())
    }
}

/// Whether an unknown field is probably a misspelling of `content`. Ignoring such a field would delete the config.
fn is_misspelled_content_field(name: &str) -> bool {
    let name = name.to_lowercase();
    (name.len() < 16 && strsim::damerau_levenshtein(&name, "content") <= 2)
        || ["text", "value", "body"].contains(&&*name)
}
