//! Syntax checking of config content: the per-namespace rules, and their effect on a publish.

use std::sync::Arc;

use tokio::sync::Semaphore;

use super::base::caller::Caller;
use super::base::dependencies::SharedDependencies;
use super::base::documents::SettingsDocumentStore;
use super::base::error_mapping::table_read_error;
use super::base::log::ReplicatedLog;
use super::namespace::Namespaces;
use domain::config::{Publish, VersionSelector};
use domain::model::{NamespaceId, validate};
use domain::state::{Feature, Reader};
use domain::syntax::{self, Format, Mode, PATTERNS_MAX, Rules};
use engine::error::{Error, Result};

/// Limits concurrent syntax checks in this process. Each uses several times the content size in memory.
static CHECK_PERMITS: Semaphore = Semaphore::const_new(2);

/// Data ID prefix of configs whose content is encrypted by clients.
const ENCRYPTED_PREFIX: &str = "cipher-";

/// The syntax rules of the namespaces, and the validation of content against them.
#[derive(Clone, Debug)]
pub struct SyntaxChecker {
    log: ReplicatedLog,
    state: Arc<Reader>,
    documents: SettingsDocumentStore,
    namespaces: Namespaces,
}

impl SyntaxChecker {
    /// Creates the syntax checker.
    pub fn new(shared: &SharedDependencies) -> SyntaxChecker {
        SyntaxChecker {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            documents: SettingsDocumentStore::new(&shared.log, &shared.state),
            namespaces: Namespaces::new(shared),
        }
    }

    /// The syntax check rules of a namespace.
    ///
    /// # Errors
    /// The stored rules cannot be read.
    pub fn rules(&self, namespace: &NamespaceId) -> Result<Rules> {
        Ok(self.documents.get::<Rules>(namespace)?.unwrap_or_default())
    }

    /// Replaces the syntax check rules of a namespace, even if the stored ones cannot be read.
    ///
    /// # Errors
    /// There are too many patterns, some nodes do not support syntax checks yet, or the Raft write fails.
    pub async fn set_rules(&self, caller: &Caller, namespace: &NamespaceId, rules: &Rules) -> Result<()> {
        self.log
            .require_feature(Feature::SyntaxCheck, "config syntax checks")?;
        validate::namespace_id(namespace.as_str()).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
        self.namespaces.get(namespace.as_public_str())?;
        if rules.patterns.len() > PATTERNS_MAX {
            return Err(Error::Invalid(format!(
                "at most {PATTERNS_MAX} syntax check patterns can be set per request"
            )));
        }
        self.documents
            .update::<Rules>(caller, namespace, |_| Ok(Some(rules.clone())))
            .await
    }

    /// Checks content according to the rules of its namespace. `is_copy` means that applications elsewhere already use
    /// this content.
    ///
    /// Returns a warning for the publisher, which may quote the content. Only the position of the error is added to the
    /// change message, because that message is sent to the audit log and webhooks.
    ///
    /// # Errors
    /// The content is rejected because of a syntax error, or the rules cannot be read. Nothing was done.
    pub(super) async fn check_syntax(&self, publish: &mut Publish, is_copy: bool) -> Result<Option<String>> {
        let Some((format, mode)) = self.required_check(publish)? else {
            return Ok(None);
        };
        let permit = CHECK_PERMITS.acquire().await;
        let content = publish.content.clone();
        let checked = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            // The conversion is lossless: config contents are created from strings, so they are valid UTF-8.
            syntax::check(format, &String::from_utf8_lossy(&content))
        });
        let checked = checked
            .await
            .map_err(|error| Error::Internal(error.to_string()))?;
        let Err(found) = checked else { return Ok(None) };
        let warning = found.to_string();
        if mode == Mode::Refuse && !is_copy && !self.is_previous_content(publish).await? {
            return Err(Error::Invalid(warning));
        }
        let message = &mut publish.authorship.message;
        if !message.is_empty() {
            message.push_str("; ");
        }
        message.push_str(syntax::without_content_excerpt(&warning));
        Ok(Some(warning))
    }

    /// The format to check the content against, and the action on an error. `None` if the content is not checked.
    fn required_check(&self, publish: &Publish) -> Result<Option<(Format, Mode)>> {
        let key = &publish.key;
        let is_encrypted =
            key.data_id().starts_with(ENCRYPTED_PREFIX) || !publish.encrypted_data_key.is_empty();
        let Some(format) = Format::for_config(publish.kind, key.data_id()).filter(|_| !is_encrypted) else {
            return Ok(None);
        };
        let mode = self.rules(&key.namespace_id())?.mode_for_data_id(key.data_id());
        if mode == Mode::Off {
            return Ok(None);
        }
        let is_variant = publish.version != VersionSelector::Formal;
        let formal = is_variant.then(|| self.state.get(key)).flatten();
        // A client that encrypts a config also encrypts its gray versions.
        let is_variant_encrypted =
            formal.is_some_and(|formal| !formal.attributes.encrypted_data_key.is_empty());
        Ok((!is_variant_encrypted).then_some((format, mode)))
    }

    /// Whether the config has or had this content, in which case the publish is a rollback or changes only the
    /// description.
    async fn is_previous_content(&self, publish: &Publish) -> Result<bool> {
        let (key, md5) = (publish.key.clone(), publish.md5);
        if self.state.get(&key).is_some_and(|entry| entry.md5 == md5) {
            return Ok(true);
        }
        let state = Arc::clone(&self.state);
        let found = tokio::task::spawn_blocking(move || state.history_contains_md5(&key, md5)).await;
        found
            .map_err(|error| Error::Internal(error.to_string()))?
            .map_err(table_read_error)
    }
}
