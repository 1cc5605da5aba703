//! Rules for publishing and removing configs.
//!
//! The functions are pure: they use no clock, random numbers or lookups. So every node gets the same result from the
//! same log.

use std::sync::Arc;

use bytes::Bytes;

use super::gray::{GRAY_NAME_BYTES_MAX, GRAY_NAME_LENGTH_MAX, GRAY_VERSIONS_MAX, LONG_GRAY_NAME_BYTES_MAX};
use super::gray_base::BaseUpdate;
use super::provenance::{ChangeSource, Provenance};
use super::{
    ConfigHistoryRow, ConfigId, Entry, EntryWithAuthor, GrayError, GrayRule, GrayVersion, GrayVersions,
    HistoryId, Operation, PackedHistoryRange,
};
use crate::model::{Attributes, ConfigKey, ConfigType, HttpDate, Md5, SecretPins};
use crate::secret::{PinRequest, SecretError, Secrets};

/// Selects a version of a config: the stable version or a gray version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum VersionSelector {
    /// The stable version, for all clients that match no gray version.
    #[default]
    Stable,
    /// A gray version, which only some clients see.
    Gray {
        /// Name of the gray version.
        name: Box<str>,
        /// The rule that selects the clients of the gray version.
        rule: GrayRule,
    },
}

impl VersionSelector {
    /// The beta version, for clients with one of these comma-separated addresses.
    pub fn beta(ips: &str) -> VersionSelector {
        VersionSelector::Gray {
            name: super::gray::BETA_GRAY_NAME.into(),
            rule: GrayRule::beta(ips),
        }
    }

    /// The gray version for clients with this tag.
    pub fn tag(tag: &str) -> VersionSelector {
        let name = format!("{}{tag}", super::gray::TAG_PREFIX).into();
        VersionSelector::Gray {
            name,
            rule: GrayRule::tag(tag),
        }
    }

    /// Name of the gray version; empty for the stable version, as in history rows.
    pub fn gray_name(&self) -> &str {
        match self {
            VersionSelector::Stable => "",
            VersionSelector::Gray { name, .. } => name,
        }
    }
}

/// Author, time, address and reason of a config change. Set by the node that proposes the Raft entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authorship {
    /// Unix time in milliseconds.
    pub now_ms: i64,
    /// User, empty when unknown.
    pub user: String,
    /// Client's address, empty when unknown.
    pub ip: String,
    /// The author's message; empty if there is none.
    pub message: String,
    /// Number of history rows to keep for the config after this change; 0 keeps none.
    pub history_max: u32,
    /// Whether the change is part of a push. Unrecorded below feature level 9.
    pub source: ChangeSource,
}

/// Condition for a publish.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PublishPrecondition {
    /// No condition: any existing version is replaced.
    #[default]
    None,
    /// An existing version must have this MD5. If there is no version, it is still created, because the Java server
    /// only checks the MD5 in its UPDATE statement.
    Md5(Md5),
}

/// A request to publish a config. Omitted attributes become empty, except for `app_name`, `tags` and, with
/// `keeps_description`, the description, which keep their values (nacos-protocol.md, "Configs over HTTP").
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publish {
    /// Key of the config to publish.
    pub key: ConfigKey,
    /// The config content, in UTF-8.
    pub content: Bytes,
    /// MD5 of the content, computed by the proposer.
    pub md5: Md5,
    /// Format of the content.
    pub kind: ConfigType,
    /// Application; `None` keeps the current one.
    pub app_name: Option<String>,
    /// Tags; `None` keeps the current ones.
    pub tags: Option<Vec<Box<str>>>,
    /// The Nacos `desc` attribute. This field and the next three are `None` if omitted. Empty strings require feature
    /// level 3.
    pub description: Option<String>,
    /// Whether an omitted description keeps the current one instead of removing it. Requires feature level 10.
    pub keeps_description: bool,
    /// The Nacos `use` attribute.
    pub purpose: Option<String>,
    /// The Nacos `effect` attribute.
    pub effect: Option<String>,
    /// The Nacos `schema` attribute.
    pub schema: Option<String>,
    /// Data key of an encrypted config. The server stores the key without interpreting it.
    pub encrypted_data_key: String,
    /// The secrets that the content refers to; empty if the content is served literally.
    pub secrets: Vec<PinRequest>,
    /// Condition for the publish (compare and set).
    pub precondition: PublishPrecondition,
    /// The version to publish.
    pub version: VersionSelector,
    /// How the base of a gray version changes.
    pub gray_base: BaseUpdate,
    /// History imported from another registry, oldest first. It is stored only if the config has no history
    /// yet.
    pub imported_history: Vec<ImportedChange>,
    /// Author, time, client address and reason of the config change.
    pub authorship: Authorship,
}

/// A config change recorded by another registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportedChange {
    /// Kind of the config change.
    pub operation: Operation,
    /// The config content before or after the change, depending on the [`Operation`].
    pub content: Bytes,
    /// Attributes of the version. `purpose`, `effect` and `schema` are not stored.
    pub attributes: Attributes,
    /// Time of the config change, as Unix time in milliseconds.
    pub at_ms: i64,
    /// Author; empty when unknown.
    pub user: Box<str>,
    /// Client address; empty when unknown.
    pub ip: Box<str>,
}

impl ImportedChange {
    /// Converts the config change into a local history row.
    pub fn to_history_row(&self, key: &ConfigKey, numbers: ConfigAndHistoryIds) -> ConfigHistoryRow {
        ConfigHistoryRow {
            id: numbers.history,
            key: key.clone(),
            config_id: numbers.config,
            operation: self.operation,
            gray_base: None,
            version: VersionSelector::Stable,
            content: self.content.clone(),
            md5: Md5::of(&self.content),
            attributes: self.attributes.clone().into_shared(),
            has_all_attributes: true,
            at_ms: self.at_ms,
            user: self.user.clone(),
            ip: self.ip.clone(),
            message: Box::default(),
            approval: None,
            release: 0,
        }
    }
}

impl Publish {
    /// Creates a request to publish the stable version without attributes. Computes the MD5.
    pub fn new(key: ConfigKey, content: impl Into<Bytes>, authorship: Authorship) -> Publish {
        let content = content.into();
        let md5 = Md5::of(&content);
        Publish {
            key,
            content,
            md5,
            kind: ConfigType::Text,
            app_name: None,
            tags: None,
            description: None,
            keeps_description: false,
            purpose: None,
            effect: None,
            schema: None,
            encrypted_data_key: String::new(),
            secrets: Vec::new(),
            precondition: PublishPrecondition::None,
            version: VersionSelector::Stable,
            gray_base: BaseUpdate::Keep,
            imported_history: Vec::new(),
            authorship,
        }
    }

    /// Whether a client plugin has encrypted the content, so that the server cannot interpret it.
    pub fn is_encrypted_by_client(&self) -> bool {
        self.key.data_id().starts_with("cipher-") || !self.encrypted_data_key.is_empty()
    }

    /// The attributes after this publish, if it replaces a version with the attributes `old`.
    pub fn attributes(&self, old: Option<&Attributes>) -> Attributes {
        let Publish {
            key: _,
            content: _,
            md5: _,
            kind,
            app_name,
            tags,
            description,
            keeps_description,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secrets: _,
            precondition: _,
            version: _,
            gray_base: _,
            imported_history: _,
            authorship: _,
        } = self;
        let given = |text: &Option<String>| text.as_deref().map(Box::from);
        let old_app_name = || old.map(|old| old.app_name.clone()).unwrap_or_default();
        let old_tags = || old.map(|old| old.tags.clone()).unwrap_or_default();
        let kept_description = || old.filter(|_| *keeps_description)?.description.clone();
        Attributes {
            kind: *kind,
            app_name: app_name.as_deref().map_or_else(old_app_name, Box::from),
            tags: tags.clone().unwrap_or_else(old_tags),
            description: given(description).or_else(kept_description),
            purpose: given(purpose),
            effect: given(effect),
            schema: given(schema),
            encrypted_data_key: encrypted_data_key.as_str().into(),
            secret_versions: SecretPins::default(),
        }
    }
}

/// A removal of one version of a config.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removal {
    /// Key of the config to remove.
    pub key: ConfigKey,
    /// Name of the gray version; `None` for the stable version.
    pub gray_name: Option<String>,
    /// Author, time, client address and reason of the config change.
    pub authorship: Authorship,
}

/// The config ID and history ID reserved for a config change, derived from its log index and its position
/// within the entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConfigAndHistoryIds {
    /// ID for a newly created config or gray version.
    pub config: ConfigId,
    /// ID for the history row.
    pub history: HistoryId,
}

/// The versions of a config before a change.
#[derive(Clone, Copy, Debug)]
pub struct VersionsBeforeChange<'a> {
    /// The stable version.
    pub stable: Option<&'a Entry>,
    /// The gray versions.
    pub grays: &'a GrayVersions,
    /// Whether gray version rows and history rows store all attributes. True from feature level 3.
    pub stores_all_attributes: bool,
    /// Whether the name of a gray version may exceed 128 bytes. True from feature level 10.
    pub allows_long_gray_names: bool,
    /// The secrets that a publish can pin.
    pub secrets: &'a Secrets,
}

impl VersionsBeforeChange<'_> {
    /// The attributes after a publish that replaces a version with the attributes `old`. A secret that this version
    /// does not pin yet keeps the version that the stable version or a gray version pins.
    fn new_attributes(&self, publish: &Publish, old: Option<&Attributes>) -> Result<Attributes, SecretError> {
        let mut attributes = publish.attributes(old);
        if !publish.secrets.is_empty() {
            let stable = self.stable.map(|entry| &*entry.attributes);
            let grays = self.grays.as_slice().iter().map(|gray| &*gray.attributes);
            let all = old.into_iter().chain(stable).chain(grays);
            let current = |name: &str| all.clone().find_map(|version| version.secret_versions.get(name));
            attributes.secret_versions = self
                .secrets
                .select_pins(&publish.key, &publish.secrets, current)?;
        }
        Ok(attributes)
    }
}

/// Result of a config change. Every change adds exactly one history row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigChangeResult {
    /// The versions to be stored.
    pub after: VersionsAfterChange,
    /// The history row of the config change.
    pub history: ConfigHistoryRow,
    /// Whether the config change is visible to clients, because the content or a gray rule differs.
    pub affects_clients: bool,
}

impl ConfigChangeResult {
    /// Whether the change publishes exactly what the version already had.
    pub fn is_repetition(&self) -> bool {
        // The row of an update describes the version before the change.
        let before = &self.history;
        match &self.after {
            _ if self.affects_clients => false,
            VersionsAfterChange::Stable(stable) => stable.entry.attributes == before.attributes,
            VersionsAfterChange::Gray(gray, _) => {
                gray.attributes == before.attributes && gray.base == before.gray_base
            }
            VersionsAfterChange::NoStable | VersionsAfterChange::NoGray(..) => false,
        }
    }
}

/// The versions to be stored after a config change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionsAfterChange {
    /// The new stable version.
    Stable(Box<EntryWithAuthor>),
    /// The stable version is removed.
    NoStable,
    /// The new gray version, and all gray versions including it.
    Gray(Arc<GrayVersion>, GrayVersions),
    /// The name of the removed gray version, and the remaining ones.
    NoGray(Box<str>, GrayVersions),
}

/// Reason why a publish is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PublishRejection {
    /// The MD5 of the existing version differs from the expected one.
    #[error("the stored MD5 does not match the expected MD5")]
    CasMismatch,
    /// The gray version cannot be published.
    #[error(transparent)]
    Gray(#[from] GrayError),
    /// The content refers to a secret that does not exist.
    #[error(transparent)]
    Secret(#[from] SecretError),
}

/// Computes the result of a publish.
///
/// # Errors
/// The expected MD5 does not match, or the gray version is invalid or exceeds the limit.
pub fn publish(
    before: VersionsBeforeChange<'_>,
    publish: &Publish,
    numbers: ConfigAndHistoryIds,
) -> Result<ConfigChangeResult, PublishRejection> {
    let mut edit = match &publish.version {
        VersionSelector::Stable => publish_stable(before, publish, numbers),
        VersionSelector::Gray { name, rule } => publish_gray(before, publish, name, rule, numbers),
    }?;
    edit.history.has_all_attributes = before.stores_all_attributes;
    Ok(edit)
}

/// Computes the result of a removal; `None` if there is nothing to remove.
pub fn remove(
    before: VersionsBeforeChange<'_>,
    removal: &Removal,
    numbers: ConfigAndHistoryIds,
) -> Option<ConfigChangeResult> {
    let (mut history, after) = match &removal.gray_name {
        None => {
            let history = stable_history_row(before.stable?, Operation::Delete, &removal.authorship, numbers);
            (history, VersionsAfterChange::NoStable)
        }
        Some(name) => {
            let gray = before.grays.by_name(name)?;
            let history = gray_history_row(gray, Operation::Delete, &removal.authorship, numbers);
            let after = VersionsAfterChange::NoGray(
                name.as_str().into(),
                before.grays.with_version_replaced(name, None),
            );
            (history, after)
        }
    };
    history.has_all_attributes = before.stores_all_attributes;
    Some(ConfigChangeResult {
        after,
        history,
        affects_clients: true,
    })
}

fn publish_stable(
    before: VersionsBeforeChange<'_>,
    publish: &Publish,
    numbers: ConfigAndHistoryIds,
) -> Result<ConfigChangeResult, PublishRejection> {
    let old = before.stable;
    check_precondition(publish, old.map(|entry| entry.md5))?;
    let now_ms = publish.authorship.now_ms;
    let attributes = before.new_attributes(publish, old.map(|entry| &*entry.attributes))?;
    let entry = Entry {
        key: old.map_or_else(|| publish.key.clone(), |entry| entry.key.clone()),
        id: old.map_or(numbers.config, |entry| entry.id),
        content: copy_content(&publish.content),
        md5: publish.md5,
        md5_hex: publish.md5.hex(),
        provenance: Provenance::of_stable_version(old, before.grays, publish, &attributes, numbers.history),
        attributes: attributes.into_shared(),
        created_ms: old.map_or(now_ms, |entry| entry.created_ms),
        modified_ms: now_ms,
        last_modified: HttpDate::from_ms(now_ms),
        history: PackedHistoryRange::default(),
    };
    let history = match old {
        Some(old) => stable_history_row(old, Operation::Update, &publish.authorship, numbers),
        None => stable_history_row(&entry, Operation::Insert, &publish.authorship, numbers),
    };
    let affects_clients = old.is_none_or(|old| old.content_id() != entry.content_id());
    let detail = EntryWithAuthor {
        entry,
        user: publish.authorship.user.clone(),
        ip: publish.authorship.ip.clone(),
    };
    Ok(ConfigChangeResult {
        after: VersionsAfterChange::Stable(Box::new(detail)),
        history,
        affects_clients,
    })
}

fn publish_gray(
    before: VersionsBeforeChange<'_>,
    publish: &Publish,
    name: &str,
    rule: &GrayRule,
    numbers: ConfigAndHistoryIds,
) -> Result<ConfigChangeResult, PublishRejection> {
    rule.check()?;
    if name.is_empty()
        || !fits_gray_name_limit(name, before.allows_long_gray_names)
        || name.contains(ConfigKey::SEPARATOR)
    {
        return Err(GrayError::RuleFormat.into());
    }
    let old = before.grays.by_name(name);
    check_precondition(publish, old.map(|gray| gray.md5))?;
    if old.is_none() && before.grays.as_slice().len() >= GRAY_VERSIONS_MAX {
        return Err(GrayError::TooMany.into());
    }
    let now_ms = publish.authorship.now_ms;
    let mut attributes = before.new_attributes(publish, old.map(|gray| &*gray.attributes))?;
    if !before.stores_all_attributes {
        attributes = Attributes {
            kind: attributes.kind,
            app_name: attributes.app_name,
            encrypted_data_key: attributes.encrypted_data_key,
            ..Attributes::default()
        };
    }
    let gray = Arc::new(GrayVersion {
        key: publish.key.clone(),
        name: name.into(),
        rule: rule.clone(),
        base: publish.gray_base.apply(old.map(|gray| &**gray), before.stable),
        provenance: Provenance::of_gray_version(old.map(|gray| &**gray), publish, numbers.history),
        id: old.map_or(numbers.config, |gray| gray.id),
        content: copy_content(&publish.content),
        md5: publish.md5,
        md5_hex: publish.md5.hex(),
        attributes: attributes.into_shared(),
        created_ms: old.map_or(now_ms, |gray| gray.created_ms),
        modified_ms: now_ms,
        last_modified: HttpDate::from_ms(now_ms),
        user: publish.authorship.user.as_str().into(),
        ip: publish.authorship.ip.as_str().into(),
    });
    let history = match old {
        Some(old) => gray_history_row(old, Operation::Update, &publish.authorship, numbers),
        None => gray_history_row(&gray, Operation::Insert, &publish.authorship, numbers),
    };
    let affects_clients =
        old.is_none_or(|old| old.content_id() != gray.content_id() || old.rule != gray.rule);
    let all = before.grays.with_version_replaced(name, Some(gray.clone()));
    Ok(ConfigChangeResult {
        after: VersionsAfterChange::Gray(gray, all),
        history,
        affects_clients,
    })
}

fn fits_gray_name_limit(name: &str, allows_long_names: bool) -> bool {
    if allows_long_names {
        name.len() <= LONG_GRAY_NAME_BYTES_MAX && name.encode_utf16().count() <= GRAY_NAME_LENGTH_MAX
    } else {
        name.len() <= GRAY_NAME_BYTES_MAX
    }
}

fn check_precondition(publish: &Publish, stored: Option<Md5>) -> Result<(), PublishRejection> {
    match (publish.precondition, stored) {
        (PublishPrecondition::Md5(expected), Some(stored)) if expected != stored => {
            Err(PublishRejection::CasMismatch)
        }
        _ => Ok(()),
    }
}

fn stable_history_row(
    entry: &Entry,
    operation: Operation,
    authorship: &Authorship,
    numbers: ConfigAndHistoryIds,
) -> ConfigHistoryRow {
    ConfigHistoryRow {
        id: numbers.history,
        key: entry.key.clone(),
        config_id: entry.id,
        gray_base: None,
        operation,
        version: VersionSelector::Stable,
        content: entry.content.clone(),
        md5: entry.md5,
        attributes: Arc::clone(&entry.attributes),
        has_all_attributes: false,
        at_ms: authorship.now_ms,
        user: authorship.user.as_str().into(),
        ip: authorship.ip.as_str().into(),
        message: authorship.message.as_str().into(),
        approval: None,
        release: 0,
    }
}

fn gray_history_row(
    gray: &GrayVersion,
    operation: Operation,
    authorship: &Authorship,
    numbers: ConfigAndHistoryIds,
) -> ConfigHistoryRow {
    ConfigHistoryRow {
        id: numbers.history,
        key: gray.key.clone(),
        config_id: gray.id,
        gray_base: gray.base,
        operation,
        version: VersionSelector::Gray {
            name: gray.name.clone(),
            rule: gray.rule.clone(),
        },
        content: gray.content.clone(),
        md5: gray.md5,
        attributes: Arc::clone(&gray.attributes),
        has_all_attributes: false,
        at_ms: authorship.now_ms,
        user: authorship.user.as_str().into(),
        ip: authorship.ip.as_str().into(),
        message: authorship.message.as_str().into(),
        approval: None,
        release: 0,
    }
}

/// Copies the content into its own allocation. The received bytes are often a slice of a large log entry or network
/// frame, which would otherwise stay in memory as long as the config.
fn copy_content(content: &Bytes) -> Bytes {
    Bytes::copy_from_slice(content)
}

#[cfg(test)]
mod tests;
