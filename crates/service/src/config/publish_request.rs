//! Publish requests as clients send them, and their stateless validation.

use std::borrow::Cow;

use crate::base::injected_bugs;
use crate::release::{NO_CONTENT_MD5, References};
use domain::config::batch::BatchStepPrecondition;
use domain::config::{GrayRule, RULE_VERSION, RuleKind, VersionSelector};
use domain::model::validate::{self, ValidationError};
use domain::model::{Attributes, ConfigKey, Md5, NamespaceId};
use engine::error::{Error, Result};

/// The unvalidated namespace, group and Data ID of a config, as sent by a client.
#[derive(Clone, Copy, Debug, Default)]
pub struct RawConfigName<'a> {
    /// The `tenant` or `namespaceId` request parameter.
    pub namespace: Option<&'a str>,
    /// The `group` or `groupName` request parameter.
    pub group: Option<&'a str>,
    /// The `dataId` request parameter.
    pub data_id: Option<&'a str>,
}

impl<'a> RawConfigName<'a> {
    /// The namespace, group and Data ID of a stored config.
    pub fn from_key(key: &'a ConfigKey) -> RawConfigName<'a> {
        RawConfigName {
            namespace: Some(key.namespace()),
            group: Some(key.group()),
            data_id: Some(key.data_id()),
        }
    }

    /// Validates the namespace, group and Data ID, and returns the config key. The order of the checks is that of the
    /// Java server, because it decides which error a client gets: first characters and lengths, then missing parts,
    /// then blank ones.
    ///
    /// # Errors
    /// The name is invalid.
    pub fn key(&self) -> Result<ConfigKey> {
        self.check_characters()?;
        let data_id = self.data_id.ok_or(Error::missing_parameter("dataId"))?;
        let group = self.group.ok_or(Error::missing_parameter("group"))?;
        validate::key(data_id, group).map_err(to_request_error)?;
        let namespace = NamespaceId::from(self.namespace.map(injected_bugs::inject_namespace_bug));
        Ok(ConfigKey::new(&namespace, group, data_id))
    }

    /// Checks only the characters and lengths of the namespace, group and Data ID, for calls that do not require all of
    /// them.
    ///
    /// # Errors
    /// A part contains characters that are not allowed, or is too long.
    pub fn check_characters(&self) -> Result<()> {
        let illegal = |invalid: ValidationError| Error::Illegal(invalid.to_string());
        self.namespace
            .map_or(Ok(()), validate::namespace_id)
            .map_err(illegal)?;
        self.data_id.map_or(Ok(()), validate::data_id).map_err(illegal)?;
        self.group.map_or(Ok(()), validate::group).map_err(illegal)
    }
}

/// A publish request as sent by a client. Only adapters create it; the server itself uses a `ConfigWrite`.
#[derive(Clone, Debug, Default)]
pub struct PublishRequest<'a> {
    /// Namespace, group and Data ID of the config.
    pub name: RawConfigName<'a>,
    /// Content of the config.
    pub content: Option<Cow<'a, str>>,
    /// Publishes a gray version for clients with this tag.
    pub tag: Option<&'a str>,
    /// Publishes a beta version for these addresses; takes precedence over `tag`.
    pub beta_ips: Option<&'a str>,
    /// Publishes a gray version with a name and a rule; takes precedence over `tag` and `beta_ips`.
    pub gray: Option<NewGrayVersion<'a>>,
    /// Expected MD5 of the stored content, for compare-and-swap. A value that is not an MD5 matches no stored content.
    pub cas_md5: Option<&'a str>,
    /// Name of the application; `None` keeps the stored one.
    pub app_name: Option<&'a str>,
    /// Tags, separated by commas; `None` keeps the stored ones.
    pub config_tags: Option<Cow<'a, str>>,
    /// Description of the config (the `desc` request parameter); `None` keeps the stored one, unless the request
    /// names all attributes.
    pub description: Option<&'a str>,
    /// Purpose of the config (the `use` request parameter).
    pub purpose: Option<&'a str>,
    /// Effect of the config (the `effect` request parameter).
    pub effect: Option<&'a str>,
    /// Config type (the `type` request parameter); an unknown type is treated as `text`.
    pub kind: Option<&'a str>,
    /// Schema of the config (the `schema` request parameter).
    pub schema: Option<&'a str>,
    /// Encrypted data key of an encrypted config (the `encryptedDataKey` request parameter).
    pub encrypted_data_key: Option<&'a str>,
    /// The author to record if the caller is not authenticated.
    pub source_user: Option<&'a str>,
    /// Reason for the change, stored in the history.
    pub message: Option<&'a str>,
    /// Whether the attributes were copied from a config, in which case they may exceed the length limits for user
    /// input.
    pub has_copied_attributes: bool,
    /// How references to secrets in the content are treated.
    pub references: References,
    /// Whether the attributes are exactly those that the version must get.
    pub names_all_attributes: bool,
}

impl<'a> PublishRequest<'a> {
    /// Takes the omitted attributes from the version that the request replaces. An empty value removes an attribute.
    ///
    /// # Errors
    /// An attribute of the request is invalid. The inherited ones may exceed the limits for user input.
    pub fn inherit_attributes(self, published: &'a Attributes) -> Result<PublishRequest<'a>> {
        self.check_attributes()?;
        let inherit = |requested: Option<&'a str>, stored: &'a Option<Box<str>>| match requested {
            None => stored.as_deref(),
            Some("") => None,
            Some(_) => requested,
        };
        Ok(PublishRequest {
            app_name: self.app_name.or(Some(&published.app_name)),
            config_tags: self.config_tags.or_else(|| Some(published.tag_list().into())),
            description: inherit(self.description, &published.description),
            purpose: inherit(self.purpose, &published.purpose),
            effect: inherit(self.effect, &published.effect),
            kind: self.kind.or(Some(published.kind.as_str())),
            schema: inherit(self.schema, &published.schema),
            encrypted_data_key: self.encrypted_data_key.or(Some(&published.encrypted_data_key)),
            has_copied_attributes: true,
            names_all_attributes: true,
            ..self
        })
    }

    pub(super) fn check_attributes(&self) -> Result<()> {
        let attributes = validate::Attributes {
            config_tags: self.config_tags.as_deref().unwrap_or_default(),
            description: self.description.unwrap_or_default(),
            purpose: self.purpose.unwrap_or_default(),
            effect: self.effect.unwrap_or_default(),
            kind: self.kind.unwrap_or_default(),
            schema: self.schema.unwrap_or_default(),
            app_name: self.app_name.unwrap_or_default(),
            encrypted_data_key: self.encrypted_data_key.unwrap_or_default(),
        };
        let limits = if self.has_copied_attributes {
            &validate::IMPORT_ATTRIBUTE_LIMITS
        } else {
            &validate::PUBLISH_ATTRIBUTE_LIMITS
        };
        validate::attributes(&attributes, limits).map_err(to_request_error)
    }

    /// A `casMd5` that cannot be the MD5 of a content means that the config must not exist; Dubbo sends `0` for this.
    pub(super) fn precondition(&self) -> BatchStepPrecondition {
        match self.cas_md5.map(str::trim) {
            None | Some("") => BatchStepPrecondition::Any,
            Some(text) => Md5::from_hex(text)
                .filter(|md5| *md5 != NO_CONTENT_MD5)
                .map_or(BatchStepPrecondition::Absent, BatchStepPrecondition::Content),
        }
    }

    /// The config version (stable or gray) that the request publishes.
    pub(super) fn version_selector(&self) -> VersionSelector {
        let given = |text: Option<&'a str>| text.filter(|text| !text.trim().is_empty());
        match (self.gray, given(self.beta_ips), given(self.tag)) {
            (Some(gray), ..) => gray.version_selector(),
            (None, Some(ips), _) => VersionSelector::beta(ips),
            (None, None, Some(tag)) => VersionSelector::tag(tag),
            (None, None, None) => VersionSelector::Stable,
        }
    }
}

/// A gray version as sent by a client.
#[derive(Clone, Copy, Debug)]
pub struct NewGrayVersion<'a> {
    /// Name of the gray version, unique within the config.
    pub name: &'a str,
    /// `beta`, `tag`, `label` or `tagv2`.
    pub kind: &'a str,
    /// Version of the rule format, for `tagv2`. The other kinds have only one version.
    pub version: &'a str,
    /// Rule that determines which clients see the gray version; its format depends on the kind.
    pub expression: &'a str,
    /// If several gray versions match a client, it sees the one with the highest priority.
    pub priority: i32,
}

impl NewGrayVersion<'_> {
    /// The name and the parsed rule.
    pub fn version_selector(&self) -> VersionSelector {
        let kind = RuleKind::from_name(self.kind);
        let version = match kind {
            RuleKind::LabelTerms => self.version,
            _ => RULE_VERSION,
        };
        VersionSelector::Gray {
            name: self.name.into(),
            rule: GrayRule {
                kind,
                version: version.into(),
                expression: self.expression.into(),
                priority: self.priority,
            },
        }
    }
}

pub(super) fn to_request_error(invalid: ValidationError) -> Error {
    Error::Invalid(invalid.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name<'a>(
        namespace: Option<&'a str>,
        group: Option<&'a str>,
        data_id: Option<&'a str>,
    ) -> RawConfigName<'a> {
        RawConfigName {
            namespace,
            group,
            data_id,
        }
    }

    #[test]
    fn invalid_cas_md5_requires_absent_config() {
        let precondition = |cas_md5| {
            let request = PublishRequest {
                cas_md5: Some(cas_md5),
                ..PublishRequest::default()
            };
            request.precondition()
        };
        let md5 = "0123456789abcdef0123456789ABCDEF";
        let parsed = Md5::from_hex(md5).expect("an md5");
        assert_eq!(precondition(md5), BatchStepPrecondition::Content(parsed));
        for other in ["0", "x", "null", &md5[1..]] {
            assert_eq!(precondition(other), BatchStepPrecondition::Absent, "{other}");
        }
    }

    #[test]
    fn names_are_validated_in_java_server_order() {
        let wrong = |name: RawConfigName<'_>| name.key().unwrap_err();
        // Illegal characters are reported first, even if another part is missing.
        assert!(matches!(wrong(name(None, None, Some("a b"))), Error::Illegal(_)));
        assert!(matches!(wrong(name(Some("a b"), None, None)), Error::Illegal(_)));
        assert_eq!(wrong(name(None, None, None)), Error::missing_parameter("dataId"));
        assert_eq!(
            wrong(name(None, None, Some("a"))),
            Error::missing_parameter("group")
        );
        assert_eq!(
            wrong(name(None, Some("g"), Some(""))),
            Error::Invalid("invalid dataId : ".to_owned())
        );
        let key = name(Some("public"), Some("g"), Some("a")).key().unwrap();
        assert_eq!((key.namespace(), key.group(), key.data_id()), ("", "g", "a"));
    }
}
