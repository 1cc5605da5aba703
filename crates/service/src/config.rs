//! Publishes, reads and removes configs.

pub mod ai_copies;
pub mod delivery_status;
pub mod environments;
pub mod find;
pub mod gray_releases;
pub mod gray_steps;
mod history;
mod history_trim;
pub mod import_export;
mod inheritance;
mod injected_bugs;
pub mod listen;
mod listeners;
pub mod preview;
pub mod promotion;
mod publish_request;
mod reading;
pub mod rejected_polls;
mod rollback;
pub mod secrets;
mod selection;
pub mod undo;
pub mod watch;

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;

pub use self::history::ConfigHistoryReader;
pub use self::history_trim::HistoryTrimmer;
pub use self::inheritance::ConfigInheritanceReports;
pub use self::listeners::ConfigListenerReports;
use self::publish_request::to_request_error;
pub use self::publish_request::{NewGrayVersion, PublishRequest, RawConfigName};
pub use self::reading::{ChosenVersion, ConfigRead, ServedVersion, UnresolvedVersion};
use super::base::caller::Caller;
use super::base::dependencies::SharedDependencies;
use super::base::error_mapping::table_read_error;
use super::base::read_index::ReadIndexBatcher;
use super::base::replicated_log::ReplicatedLog;
use super::metrics::Metrics;
use super::namespace::Namespaces;
use super::namespace::quota::Quotas;
use super::release::{Release, Releases, ValidatedPublish};
use domain::access::VisibilityFilter;
use domain::config::gray_base::BaseUpdate;
use domain::config::provenance::ChangeSource;
use domain::config::{
    Authorship, ConfigId, Entry, EntryWithAuthor, GrayVersion, GrayVersions, Publish, PublishPrecondition,
    Query, Removal, VersionSelector,
};
use domain::model::validate::{self, ValidationError};
use domain::model::{Attributes, ConfigKey, ConfigType, Md5, Page, PageRequest, reserved_names};
use domain::state::{Feature, REMOVE_BATCH_MAX, Reader};
use engine::clock;
use engine::error::{Error, Result};
use engine::push::ConfigPush;
use engine::shutdown::Shutdown;

/// Maximum length of `src_user` and the list of beta addresses, in characters.
const SHORT_FIELD_LENGTH_MAX: usize = 1_024;
/// Maximum length of the message of a change, in characters.
const CHANGE_MESSAGE_LENGTH_MAX: usize = 1_024;

/// The configs of the cluster, and the clients of this node that listen to them.
#[derive(Debug)]
pub struct Configs {
    /// The version history of the configs.
    pub history: ConfigHistoryReader,
    /// Deletes old history.
    pub history_trimmer: HistoryTrimmer,
    /// What namespaces inherit, and who receives a config.
    pub inheritance: ConfigInheritanceReports,
    /// Listener queries for operators.
    pub listeners: ConfigListenerReports,
    /// The clients whose long polls are rejected.
    pub rejected_polls: Arc<rejected_polls::RejectedPolls>,
    /// The release pipeline, which commits every config change.
    pub releases: Arc<Releases>,
    /// Quotas of groups and namespaces.
    pub quotas: Quotas,
    /// The Raft log, to which writes are proposed.
    pub log: ReplicatedLog,
    /// The replicated state.
    pub state: Arc<Reader>,
    namespaces: Namespaces,
    /// The configs that clients listen to.
    pub(super) push: Arc<ConfigPush>,
    comparisons: environments::ComparisonCache,
    read_index: ReadIndexBatcher,
    metrics: Arc<Metrics>,
    /// Ends waiting requests at shutdown.
    stopping: Shutdown,
    pub(super) settings: settings::Config,
}

impl Configs {
    /// Creates the config service. `push` must be notified of state changes.
    pub fn new(
        shared: &SharedDependencies,
        push: Arc<ConfigPush>,
        releases: Arc<Releases>,
        settings: settings::Config,
    ) -> Configs {
        Configs {
            comparisons: environments::ComparisonCache::default(),
            history: ConfigHistoryReader {
                state: Arc::clone(&shared.state),
            },
            history_trimmer: HistoryTrimmer {
                log: shared.log.clone(),
                state: Arc::clone(&shared.state),
            },
            inheritance: ConfigInheritanceReports {
                state: Arc::clone(&shared.state),
                releases: Arc::clone(&releases),
            },
            listeners: ConfigListenerReports {
                state: Arc::clone(&shared.state),
                push: Arc::clone(&push),
                peers: shared.peers.clone(),
                resolver: Arc::clone(&releases.resolver),
            },
            rejected_polls: Arc::new(rejected_polls::RejectedPolls::new(
                Arc::clone(&push),
                shared.stopping.clone(),
            )),
            releases,
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            namespaces: Namespaces::new(shared),
            push,
            read_index: ReadIndexBatcher::default(),
            quotas: Quotas::new(shared),
            metrics: Arc::clone(&shared.metrics),
            stopping: shared.stopping.clone(),
            settings,
        }
    }

    /// Waits until local config reads see every write that was acknowledged before this call.
    ///
    /// # Errors
    /// No leader with a quorum responded in time.
    pub async fn catch_up(&self) -> Result<()> {
        self.log.catch_up().await
    }

    /// True if reads are linearizable by default.
    pub fn reads_are_linearizable(&self) -> bool {
        self.settings.default_consistency == settings::Consistency::Linearizable
    }

    /// Validates a publish request and creates the command. All values that depend on the time, on randomness or on the
    /// caller are determined here and stored in the command, so that applying it is deterministic.
    ///
    /// # Errors
    /// The request is invalid; nothing was done.
    pub fn prepare_publish(&self, mut new: PublishRequest<'_>, caller: &Caller) -> Result<ValidatedPublish> {
        let key = self.validated_key(&new)?;
        injected_bugs::inject_publish_bug(&mut new);
        Ok(self.build_publication(key, new, caller))
    }

    fn build_publication(
        &self,
        key: ConfigKey,
        new: PublishRequest<'_>,
        caller: &Caller,
    ) -> ValidatedPublish {
        let version = new.version_selector();
        let references = new.references();
        let PublishRequest {
            name: _,
            content,
            tag: _,
            beta_ips: _,
            gray: _,
            cas_md5,
            app_name,
            config_tags,
            description,
            purpose,
            effect,
            kind,
            schema,
            encrypted_data_key,
            source_user,
            message,
            is_copy,
            requires_secrets: _,
            names_all_attributes,
        } = new;
        let owned = |text: Option<&str>| text.unwrap_or_default().to_owned();
        let given = |text: Option<&str>| text.map(str::to_owned);
        let content = match content.unwrap_or_default() {
            Cow::Owned(text) => Bytes::from(text),
            Cow::Borrowed(text) => Bytes::copy_from_slice(text.as_bytes()),
        };
        let author = source_user.filter(|user| !user.is_empty());
        let kind = self.published_type(&key, &version, kind.unwrap_or_default());
        // A copy must equal its source, which may have been stored with repeated tags.
        let parse_tags = if is_copy {
            Attributes::parse_tags
        } else {
            Attributes::parse_distinct_tags
        };
        let keeps_description = description.is_none()
            && !names_all_attributes
            && self.state.has_feature(Feature::KeptDescriptions);
        let publish = Publish {
            key,
            secrets: Vec::new(),
            md5: Md5::of(&content),
            content,
            kind,
            app_name: app_name.map(str::to_owned),
            tags: config_tags.as_deref().map(parse_tags),
            description: given(description),
            keeps_description,
            purpose: given(purpose),
            effect: given(effect),
            schema: given(schema),
            encrypted_data_key: owned(encrypted_data_key),
            precondition: match cas_md5.map(str::trim) {
                Some(text) if !text.is_empty() => cas_precondition(text),
                _ => PublishPrecondition::None,
            },
            version,
            gray_base: BaseUpdate::Keep,
            imported_history: Vec::new(),
            authorship: Authorship {
                user: author.unwrap_or(caller.user()).to_owned(),
                message: owned(message),
                ..self.authorship(caller)
            },
        };
        ValidatedPublish {
            publish: Box::new(publish),
            references,
            is_copy: false,
        }
    }

    /// A gray version without a type gets that of its config, because SDKs choose their parser by the type.
    fn published_type(&self, key: &ConfigKey, version: &VersionSelector, requested: &str) -> ConfigType {
        if *version != VersionSelector::Stable
            && requested.trim().is_empty()
            && let Some(stable) = self.state.get(key)
        {
            return stable.attributes.kind;
        }
        ConfigType::from_name(requested)
    }

    /// Validates a publish request, and returns the key of its config.
    fn validated_key(&self, new: &PublishRequest<'_>) -> Result<ConfigKey> {
        let name = new.name;
        let Some(content) = new.content.as_deref() else {
            // As in Nacos, illegal characters and missing parts of the config key are reported first.
            name.check_characters()?;
            if name.data_id.is_none() || name.group.is_none() {
                name.key()?;
            }
            return Err(Error::missing_parameter("content"));
        };
        let key = name.key()?;
        self.check_names(&key, new.gray)?;
        validate::content(content).map_err(to_request_error)?;
        if content.len() > self.settings.content_bytes_max {
            return Err(to_request_error(ValidationError::ContentTooLong {
                max: self.settings.content_bytes_max,
            }));
        }
        new.tag.map_or(Ok(()), validate::tag).map_err(to_request_error)?;
        new.check_attributes()?;
        check_length("src_user", new.source_user, SHORT_FIELD_LENGTH_MAX)?;
        check_length("betaIps", new.beta_ips, SHORT_FIELD_LENGTH_MAX)?;
        check_length("message", new.message, CHANGE_MESSAGE_LENGTH_MAX)?;
        Ok(key)
    }

    /// Creates a command that changes only the description or the tags of a config. The command fails if the config is
    /// modified concurrently.
    ///
    /// # Errors
    /// Same as [`Configs::prepare_publish`].
    pub fn prepare_metadata_update(
        &self,
        known: &EntryWithAuthor,
        description: Option<&str>,
        tags: Option<&str>,
        caller: &Caller,
    ) -> Result<ValidatedPublish> {
        let entry = &known.entry;
        let content = entry.text();
        let tags = tags.map(|list| Attributes::parse_distinct_tags(list).join(","));
        let known =
            PublishRequest::with_attributes(RawConfigName::from_key(&entry.key), content, &entry.attributes);
        let new = PublishRequest {
            cas_md5: Some(entry.md5_hex.as_str()),
            description: description.or(known.description),
            config_tags: tags.map(Cow::Owned).or(known.config_tags),
            ..known
        };
        self.prepare_publish(new, caller)
    }

    /// Rejects names that are not allowed for new configs and gray versions. Existing ones with such names can still be
    /// changed.
    fn check_names(&self, key: &ConfigKey, gray: Option<NewGrayVersion<'_>>) -> Result<()> {
        if let Err(rejection) = reserved_names::check(key)
            && self.state.get(key).is_none()
        {
            return Err(to_request_error(rejection));
        }
        // Allow spaces in the names of `label` gray versions, because consoles derive those names from the rules.
        let may_have_blanks =
            |gray: &NewGrayVersion<'_>| gray.kind == "label" && !reserved_names::is_dot_segment(gray.name);
        let gray = gray.filter(|gray| !may_have_blanks(gray));
        let checked = gray.map_or(Ok(()), |gray| reserved_names::check_gray_name(gray.name));
        match (gray, checked) {
            (Some(gray), Err(rejection)) if self.state.gray_version(key, gray.name).is_none() => {
                Err(to_request_error(rejection))
            }
            _ => Ok(()),
        }
    }

    /// Validates the addresses or the tag in a gray rule that a user has entered.
    ///
    /// # Errors
    /// No client can have one of the addresses, or the tag. An existing gray version with the same rule can still be
    /// changed.
    pub fn check_entered_gray_rule(&self, key: &ConfigKey, gray: NewGrayVersion<'_>) -> Result<()> {
        let VersionSelector::Gray { name, rule } = gray.version_selector() else {
            return Ok(());
        };
        let is_known = || {
            let known = self.state.gray_version(key, &name);
            known.is_some_and(|known| known.rule.expression == rule.expression)
        };
        if rule.kind == domain::config::RuleKind::Tag && !is_known() {
            validate::tag(rule.expression.trim()).map_err(to_request_error)?;
        }
        match rule.first_invalid_address() {
            Some(wrong) if !is_known() => Err(Error::Invalid(format!(
                "'{wrong}' is not an IP address: enter addresses such as 10.0.0.7, separated by commas"
            ))),
            _ => Ok(()),
        }
    }

    /// Publishes a config. Returns any warnings about its content.
    ///
    /// # Errors
    /// See [`Error`]. All errors except `Indeterminate` mean that nothing was done.
    pub async fn publish(&self, publication: ValidatedPublish, caller: &Caller) -> Result<Option<String>> {
        let publish = &publication.publish;
        let uses_secrets = |key| self.state.all_versions(key).uses_secrets();
        let has_md5 = matches!(publish.precondition, PublishPrecondition::Md5(md5) if md5 != Md5([0; 16]));
        let needs_hint = has_md5 && !publication.is_copy && uses_secrets(&publish.key);
        let warnings = match self.releases.execute(caller, publication.into()).await {
            Err(Error::CasMismatch) if needs_hint => return Err(Error::CasMismatchWithSecrets),
            released => released?.warnings,
        };
        Ok((!warnings.is_empty()).then(|| warnings.join("; ")))
    }

    /// Removes a config or one of its gray versions. Succeeds if it does not exist. Returns any warnings.
    ///
    /// # Errors
    /// See [`Error`]. All errors except `Indeterminate` mean that nothing was done.
    pub async fn remove(
        &self,
        mut key: ConfigKey,
        selector: VersionSelector,
        caller: &Caller,
    ) -> Result<Vec<String>> {
        injected_bugs::inject_removal_bug(&mut key);
        let removal = self.removal_step(key, &selector, caller);
        Ok(self.releases.execute(caller, removal.into()).await?.warnings)
    }

    /// Builds the release step that removes a config or one of its gray versions.
    pub fn removal_step(&self, key: ConfigKey, selector: &VersionSelector, caller: &Caller) -> Removal {
        Removal {
            key,
            gray_name: Some(selector.gray_name().to_owned()).filter(|_| *selector != VersionSelector::Stable),
            authorship: self.authorship(caller),
        }
    }

    /// Keys of the configs with these IDs.
    pub fn keys_by_id(&self, ids: &[ConfigId]) -> Vec<ConfigKey> {
        let entries = ids.iter().filter_map(|id| self.state.config_by_id(*id));
        entries.map(|entry| entry.key.clone()).collect()
    }

    /// Removes configs by ID. Unknown IDs are ignored. Returns any warnings.
    ///
    /// # Errors
    /// There are too many IDs; for other errors, see [`Configs::remove`].
    pub async fn remove_by_ids(&self, ids: &[ConfigId], caller: &Caller) -> Result<Vec<String>> {
        if ids.len() > REMOVE_BATCH_MAX {
            return Err(Error::Invalid(format!(
                "at most {REMOVE_BATCH_MAX} configs can be deleted per request"
            )));
        }
        let found = ids.iter().filter_map(|id| self.state.config_by_id(*id));
        let chosen = found.map(|entry| {
            (
                self.removal_step(entry.key.clone(), &VersionSelector::Stable, caller),
                entry.id,
            )
        });
        let release = Release::from_selected_removals(chosen);
        Ok(self.releases.execute(caller, release).await?.warnings)
    }

    /// All gray versions of a config, in the order in which they are matched.
    pub fn gray_versions(&self, key: &ConfigKey) -> GrayVersions {
        self.state.gray_versions(key)
    }

    /// The beta version of a config.
    pub fn beta_version(&self, key: &ConfigKey) -> Option<Arc<GrayVersion>> {
        self.state
            .gray_version(key, VersionSelector::beta("").gray_name())
    }

    /// A page of the configs that match a query and that the client may see, sorted by ID. This may scan
    /// every config of a namespace, so call it from a blocking thread.
    pub fn search(&self, query: &Query, page: PageRequest, visible: &VisibilityFilter) -> Page<Arc<Entry>> {
        self.state.search(query, visible, page)
    }

    /// Calls `found` for each config that matches a query and that the client may see, in ID order, until it returns an
    /// error. Like [`Configs::search`], this may scan every config of a namespace.
    ///
    /// # Errors
    /// `found` returns an error.
    pub fn for_each_config<E>(
        &self,
        query: &Query,
        visible: &VisibilityFilter,
        found: impl FnMut(Arc<Entry>) -> std::result::Result<(), E>,
    ) -> std::result::Result<(), E> {
        self.state.try_for_each(query, visible, found)
    }

    /// All details of the stable version of a config. Reads from storage, so call it from a blocking thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn detail(&self, key: &ConfigKey) -> Result<Option<EntryWithAuthor>> {
        self.state.config_with_author(key).map_err(table_read_error)
    }

    pub(super) fn authorship(&self, caller: &Caller) -> Authorship {
        Authorship {
            now_ms: clock::wall_ms(),
            user: caller.user().to_owned(),
            ip: caller.ip.clone(),
            message: String::new(),
            history_max: self.settings.history_max,
            source: ChangeSource::Other,
        }
    }
}

fn check_length(name: &'static str, text: Option<&str>, max: usize) -> Result<()> {
    match text {
        Some(text) if text.len() > max && text.chars().count() > max => {
            Err(to_request_error(ValidationError::TextTooLong { name, max }))
        }
        _ => Ok(()),
    }
}

/// The precondition for a publish with `casMd5`. A value that is not an MD5 means that the config must not exist; Dubbo
/// sends `0` for this. It is mapped to an MD5 that matches no known content and is checked when the command is applied,
/// so only one of two concurrent creations succeeds.
fn cas_precondition(cas_md5: &str) -> PublishPrecondition {
    PublishPrecondition::Md5(Md5::from_hex(cas_md5).unwrap_or(Md5([0; 16])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_cas_md5_matches_no_content() {
        let md5 = "0123456789abcdef0123456789ABCDEF";
        assert_eq!(
            cas_precondition(md5),
            PublishPrecondition::Md5(Md5::from_hex(md5).expect("an md5"))
        );
        for other in ["0", "x", "null", &md5[1..]] {
            assert_eq!(
                cas_precondition(other),
                PublishPrecondition::Md5(Md5([0; 16])),
                "{other}"
            );
        }
    }
}
