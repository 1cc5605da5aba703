//! The encoding of config changes, and of the keys and values that other commands share with them.

use bytes::Bytes;
use proto::command as wire;

use super::{CommandError, IMPORTED_HISTORY_MAX, imported_history, secret};
use crate::config::gray_base::BaseUpdate;
use crate::config::provenance::ChangeSource;
use crate::config::{Authorship, GrayRule, Publish, PublishPrecondition, Removal, RuleKind, VersionSelector};
use crate::model::{ConfigKey, ConfigType, Md5, NamespaceId};
use crate::state::KEY_BYTES_MAX;

pub(super) fn publish_to_wire(publish: &Publish) -> wire::ConfigPut {
    let cas_md5 = match publish.precondition {
        PublishPrecondition::None => None,
        PublishPrecondition::Md5(md5) => Some(md5.to_bytes()),
    };
    wire::ConfigPut {
        key: Some(key_to_wire(&publish.key)),
        content: publish.content.clone(),
        md5: publish.md5.to_bytes(),
        r#type: type_to_wire(publish.kind).into(),
        app_name: publish.app_name.clone(),
        tags: publish.tags.as_ref().map(|tags| wire::Tags {
            tags: tags.iter().map(|tag| tag.to_string()).collect(),
        }),
        description: publish.description.clone(),
        keeps_description: publish.keeps_description,
        purpose: publish.purpose.clone(),
        effect: publish.effect.clone(),
        schema: publish.schema.clone(),
        encrypted_data_key: publish.encrypted_data_key.clone(),
        gray_base: match publish.gray_base {
            BaseUpdate::Keep => None,
            BaseUpdate::StableIfNew => Some(Bytes::new()),
            BaseUpdate::Set(base) => Some(base.to_bytes()),
        },
        secrets: publish.secrets.iter().map(secret::pin_request_to_wire).collect(),
        cas_md5,
        origin: Some(authorship_to_wire(&publish.authorship)),
        variant: version_selector_to_wire(&publish.version),
        earlier: publish
            .imported_history
            .iter()
            .map(imported_history::to_wire)
            .collect(),
    }
}

pub(super) fn publish_from_wire(put: wire::ConfigPut) -> Result<Publish, CommandError> {
    let precondition = match put.cas_md5 {
        None => PublishPrecondition::None,
        Some(md5) => PublishPrecondition::Md5(md5_from_wire(&md5)?),
    };
    if simdutf8::basic::from_utf8(&put.content).is_err() {
        return Err(CommandError::Malformed("the content is not valid UTF-8"));
    }
    if put.earlier.len() > IMPORTED_HISTORY_MAX {
        return Err(CommandError::Malformed("too many imported history entries"));
    }
    Ok(Publish {
        key: key_from_wire(put.key)?,
        md5: md5_from_wire(&put.md5)?,
        kind: type_from_wire(put.r#type)?,
        content: put.content,
        app_name: put.app_name,
        tags: put
            .tags
            .map(|tags| tags.tags.into_iter().map(String::into_boxed_str).collect()),
        description: put.description,
        keeps_description: put.keeps_description,
        purpose: put.purpose,
        effect: put.effect,
        schema: put.schema,
        encrypted_data_key: put.encrypted_data_key,
        gray_base: match put.gray_base.as_deref() {
            None => BaseUpdate::Keep,
            Some([]) => BaseUpdate::StableIfNew,
            Some(base) => BaseUpdate::Set(md5_from_wire(base)?),
        },
        secrets: secret::pin_requests_from_wire(put.secrets)?,
        precondition,
        version: version_selector_from_wire(put.variant)?,
        imported_history: put
            .earlier
            .into_iter()
            .map(imported_history::from_wire)
            .collect::<Result<_, _>>()?,
        authorship: authorship_from_wire(put.origin)?,
    })
}

pub(super) fn removal_to_wire(removal: &Removal) -> wire::ConfigRemove {
    wire::ConfigRemove {
        key: Some(key_to_wire(&removal.key)),
        variant: removal.gray_name.clone(),
        origin: Some(authorship_to_wire(&removal.authorship)),
    }
}

pub(super) fn removal_from_wire(removal: wire::ConfigRemove) -> Result<Removal, CommandError> {
    Ok(Removal {
        key: key_from_wire(removal.key)?,
        gray_name: removal.variant,
        authorship: authorship_from_wire(removal.origin)?,
    })
}

pub(super) fn key_to_wire(key: &ConfigKey) -> wire::ConfigKey {
    wire::ConfigKey {
        namespace: key.namespace().into(),
        group: key.group().into(),
        data_id: key.data_id().into(),
    }
}

pub(super) fn key_from_wire(key: Option<wire::ConfigKey>) -> Result<ConfigKey, CommandError> {
    let key = key.ok_or(CommandError::Malformed("the config key is missing"))?;
    let key = ConfigKey::new(&NamespaceId::new(&key.namespace), &key.group, &key.data_id);
    let fits = key.as_bytes().len() <= KEY_BYTES_MAX;
    if key.is_storable() && fits {
        Ok(key)
    } else {
        Err(CommandError::Malformed("invalid config key"))
    }
}

pub(super) fn namespace_from_wire(id: &str) -> Result<NamespaceId, CommandError> {
    let possible = !id.contains(ConfigKey::SEPARATOR) && id.len() <= KEY_BYTES_MAX;
    if possible {
        Ok(NamespaceId::new(id))
    } else {
        Err(CommandError::Malformed("invalid namespace"))
    }
}

pub(super) fn authorship_to_wire(authorship: &Authorship) -> wire::Origin {
    wire::Origin {
        now_ms: authorship.now_ms,
        user: authorship.user.clone(),
        ip: authorship.ip.clone(),
        message: authorship.message.clone(),
        history_max: authorship.history_max,
        source: authorship.source as u32,
    }
}

pub(super) fn authorship_from_wire(origin: Option<wire::Origin>) -> Result<Authorship, CommandError> {
    let origin = origin.ok_or(CommandError::Malformed("the command has no author information"))?;
    Ok(Authorship {
        now_ms: origin.now_ms,
        user: origin.user,
        ip: origin.ip,
        message: origin.message,
        history_max: origin.history_max,
        source: source_from_wire(origin.source)?,
    })
}

pub(in crate::state) fn source_from_wire(number: u32) -> Result<ChangeSource, CommandError> {
    ChangeSource::from_number(number).ok_or(CommandError::Malformed("unknown source of a change"))
}

pub(in crate::state) fn version_selector_to_wire(selector: &VersionSelector) -> Option<wire::Variant> {
    match selector {
        VersionSelector::Stable => None,
        VersionSelector::Gray { name, rule } => Some(wire::Variant {
            name: name.to_string(),
            rule: Some(rule_to_wire(rule)),
        }),
    }
}

pub(in crate::state) fn version_selector_from_wire(
    variant: Option<wire::Variant>,
) -> Result<VersionSelector, CommandError> {
    let Some(variant) = variant else {
        return Ok(VersionSelector::Stable);
    };
    let rule = variant
        .rule
        .ok_or(CommandError::Malformed("a gray rule is missing"))?;
    Ok(VersionSelector::Gray {
        name: variant.name.into(),
        rule: rule_from_wire(rule),
    })
}

pub(in crate::state) fn rule_to_wire(rule: &GrayRule) -> wire::GrayRule {
    wire::GrayRule {
        kind: rule.kind.as_str().into(),
        version: rule.version.to_string(),
        expression: rule.expression.to_string(),
        priority: rule.priority,
    }
}

pub(in crate::state) fn rule_from_wire(rule: wire::GrayRule) -> GrayRule {
    GrayRule {
        kind: RuleKind::from_name(&rule.kind),
        version: rule.version.into(),
        expression: rule.expression.into(),
        priority: rule.priority,
    }
}

pub(in crate::state) fn type_to_wire(kind: ConfigType) -> wire::ConfigType {
    match kind {
        ConfigType::Text => wire::ConfigType::Text,
        ConfigType::Json => wire::ConfigType::Json,
        ConfigType::Xml => wire::ConfigType::Xml,
        ConfigType::Yaml => wire::ConfigType::Yaml,
        ConfigType::Html => wire::ConfigType::Html,
        ConfigType::Properties => wire::ConfigType::Properties,
        ConfigType::Toml => wire::ConfigType::Toml,
        ConfigType::Unset => wire::ConfigType::Unset,
    }
}

pub(in crate::state) fn type_from_wire(kind: i32) -> Result<ConfigType, CommandError> {
    let kind = wire::ConfigType::try_from(kind).map_err(|_cause| CommandError::Malformed("unknown type"))?;
    Ok(match kind {
        wire::ConfigType::Text => ConfigType::Text,
        wire::ConfigType::Json => ConfigType::Json,
        wire::ConfigType::Xml => ConfigType::Xml,
        wire::ConfigType::Yaml => ConfigType::Yaml,
        wire::ConfigType::Html => ConfigType::Html,
        wire::ConfigType::Properties => ConfigType::Properties,
        wire::ConfigType::Toml => ConfigType::Toml,
        wire::ConfigType::Unset => ConfigType::Unset,
    })
}

pub(in crate::state) fn md5_from_wire(bytes: &[u8]) -> Result<Md5, CommandError> {
    Md5::from_bytes(bytes).ok_or(CommandError::Malformed("the MD5 is not 16 bytes long"))
}
