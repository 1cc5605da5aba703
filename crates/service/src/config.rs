//! Publishes, reads and removes configs.

pub mod ai_copies;
pub mod copies;
pub mod delivery_status;
pub mod environments;
mod export;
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
pub mod marks;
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
mod write;

use std::sync::Arc;

use futures_util::FutureExt as _;

pub use self::history::ConfigHistoryReader;
pub use self::history_trim::HistoryTrimmer;
pub use self::inheritance::ConfigInheritanceReports;
pub use self::listeners::ConfigListenerReports;
use self::publish_request::to_request_error;
pub use self::publish_request::{NewGrayVersion, PublishRequest, RawConfigName};
pub use self::reading::{ChosenVersion, ConfigRead, ServedVersion, UnresolvedVersion};
pub use self::write::ConfigWrite;
use super::base::caller::Caller;
use super::base::dependencies::SharedDependencies;
use super::base::error_mapping::table_read_error;
use super::base::read_index::ReadIndexBatcher;
use super::base::replicated_log::ReplicatedLog;
use super::metrics::Metrics;
use super::namespace::Namespaces;
use super::namespace::quota::Quotas;
use super::release::{References, Release, Releases, ValidatedPublish};
use domain::access::VisibilityFilter;
use domain::config::batch::BatchStepPrecondition;
use domain::config::provenance::ChangeSource;
use domain::config::{
    Authorship, ConfigId, Entry, EntryWithAuthor, GrayVersion, GrayVersions, Publish, Query, Removal,
    VersionSelector,
};
use domain::model::validate::{self, ValidationError};
use domain::model::{Attributes, ConfigKey, ConfigType, Page, PageRequest, reserved_names};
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

        let version = new.version_selector();
        let expected = new.precondition();
        let PublishRequest {
            name: _,
            content,
            tag: _,
            beta_ips: _,
            gray: _,
            cas_md5: _,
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
            has_copied_attributes,
            references,
            names_all_attributes,
        } = new;
        let given = |text: Option<&str>| text.map(str::to_owned);
        let kind = self.published_type(&key, &version, kind.unwrap_or_default());
        // A copy must equal its source, which may have been stored with repeated tags.
        let parse_tags = if has_copied_attributes {
            Attributes::parse_tags
        } else {
            Attributes::parse_distinct_tags
        };
        let keeps_description = description.is_none()
            && !names_all_attributes
            && self.state.has_feature(Feature::KeptDescriptions);
        let authorship = self.authorship_with(
            caller,
            source_user.unwrap_or_default(),
            message.unwrap_or_default(),
        );
        let publish = Publish {
            kind,
            app_name: given(app_name),
            tags: config_tags.as_deref().map(parse_tags),
            description: given(description),
            keeps_description,
            purpose: given(purpose),
            effect: given(effect),
            schema: given(schema),
            encrypted_data_key: given(encrypted_data_key).unwrap_or_default(),
            version,
            ..Publish::new(key, content.unwrap_or_default().into_owned(), authorship)
        };
        Ok(ValidatedPublish {
            publish: Box::new(publish),
            expected,
            references,
        })
    }

    /// Like [`Configs::prepare_publish`], for typed values. The attributes have the larger limits of a copy.
    ///
    /// # Errors
    /// The write is invalid; nothing was done.
    pub fn prepare_write(&self, write: ConfigWrite<'_>, caller: &Caller) -> Result<ValidatedPublish> {
        // The key may come from a file or from another registry.
        RawConfigName::from_key(write.key).key()?;
        let gray = match &write.version {
            VersionSelector::Stable => None,
            VersionSelector::Gray { name, rule } => Some((&**name, rule.kind.as_str())),
        };
        self.check_names(write.key, gray)?;
        self.check_content(&write.content)?;
        check_copied_attributes(write.attributes)?;
        check_length("src_user", Some(write.source_user), SHORT_FIELD_LENGTH_MAX)?;
        check_length("message", Some(write.message), CHANGE_MESSAGE_LENGTH_MAX)?;
        Ok(self.build_write(write, caller))
    }

    fn build_write(&self, write: ConfigWrite<'_>, caller: &Caller) -> ValidatedPublish {
        let Attributes {
            kind,
            app_name,
            tags,
            description,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions,
        } = write.attributes;
        let given = |text: &Option<Box<str>>| text.as_deref().map(str::to_owned);
        let authorship = self.authorship_with(caller, write.source_user, write.message);
        let publish = Publish {
            kind: *kind,
            app_name: Some(app_name.to_string()),
            tags: Some(tags.clone()),
            description: given(description),
            purpose: given(purpose),
            effect: given(effect),
            schema: given(schema),
            encrypted_data_key: encrypted_data_key.to_string(),
            version: write.version,
            ..Publish::new(write.key.clone(), write.content.into_owned(), authorship)
        };
        ValidatedPublish {
            publish: Box::new(publish),
            expected: write.expected,
            references: References::required_if(!secret_versions.is_empty()),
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
        self.check_names(&key, new.gray.map(|gray| (gray.name, gray.kind)))?;
        self.check_content(content)?;
        new.tag.map_or(Ok(()), validate::tag).map_err(to_request_error)?;
        new.check_attributes()?;
        check_length("src_user", new.source_user, SHORT_FIELD_LENGTH_MAX)?;
        check_length("betaIps", new.beta_ips, SHORT_FIELD_LENGTH_MAX)?;
        check_length("message", new.message, CHANGE_MESSAGE_LENGTH_MAX)?;
        Ok(key)
    }

    fn check_content(&self, content: &str) -> Result<()> {
        validate::content(content).map_err(to_request_error)?;
        let max = self.settings.content_bytes_max;
        if content.len() > max {
            return Err(to_request_error(ValidationError::ContentTooLong { max }));
        }
        Ok(())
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
        let mut attributes = Attributes::clone(&entry.attributes);
        attributes.description = description.map(Box::from).or(attributes.description);
        attributes.tags = tags.map_or(attributes.tags, Attributes::parse_distinct_tags);
        let write = ConfigWrite {
            expected: BatchStepPrecondition::Content(entry.md5),
            ..ConfigWrite::new(&entry.key, entry.text(), &attributes)
        };
        self.prepare_write(write, caller)
    }

    /// Rejects names that are not allowed for new configs and gray versions. Existing ones with such names can still be
    /// changed. `gray` is the name of the gray version and the kind of its rule.
    fn check_names(&self, key: &ConfigKey, gray: Option<(&str, &str)>) -> Result<()> {
        if let Err(rejection) = reserved_names::check(key)
            && self.state.get(key).is_none()
        {
            return Err(to_request_error(rejection));
        }
        // Allow spaces in the names of `label` gray versions, because consoles derive those names from the rules.
        if let Some((name, kind)) = gray
            && (kind != "label" || reserved_names::is_dot_segment(name))
            && let Err(rejection) = reserved_names::check_gray_name(name)
            && self.state.gray_version(key, name).is_none()
        {
            return Err(to_request_error(rejection));
        }
        Ok(())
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

    /// Publishes a config for a client. Returns any warnings about its content.
    ///
    /// # Errors
    /// See [`Error`]. All errors except `Indeterminate` mean that nothing was done.
    pub fn publish(
        &self,
        publication: ValidatedPublish,
        caller: &Caller,
    ) -> impl Future<Output = Result<Option<String>>> {
        let has_md5 = matches!(publication.expected, BatchStepPrecondition::Content(_));
        let needs_hint = has_md5 && self.state.all_versions(&publication.publish.key).uses_secrets();
        // An `async fn` would keep its arguments in the future of every publish.
        let release = self.releases.execute(caller, publication.into());
        release.map(move |released| match released {
            Ok(result) => Ok((!result.warnings.is_empty()).then(|| result.warnings.join("; "))),
            Err(Error::CasMismatch) if needs_hint => Err(Error::CasMismatchWithSecrets),
            Err(error) => Err(error),
        })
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
        self.authorship_with(caller, "", "")
    }

    /// `user` replaces the name of the caller, unless it is empty.
    fn authorship_with(&self, caller: &Caller, user: &str, message: &str) -> Authorship {
        let user = if user.is_empty() { caller.user() } else { user };
        Authorship {
            now_ms: clock::wall_ms(),
            user: user.to_owned(),
            ip: caller.ip.clone(),
            message: message.to_owned(),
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

fn check_copied_attributes(attributes: &Attributes) -> Result<()> {
    let tags = attributes.tag_list();
    let texts = validate::Attributes {
        config_tags: &tags,
        description: attributes.description.as_deref().unwrap_or_default(),
        purpose: attributes.purpose.as_deref().unwrap_or_default(),
        effect: attributes.effect.as_deref().unwrap_or_default(),
        kind: attributes.kind.as_str(),
        schema: attributes.schema.as_deref().unwrap_or_default(),
        app_name: &attributes.app_name,
        encrypted_data_key: &attributes.encrypted_data_key,
    };
    validate::attributes(&texts, &validate::IMPORT_ATTRIBUTE_LIMITS).map_err(to_request_error)
}
