//! Syntax checking of config content: the per-namespace rules, and their effect on a publish.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::Semaphore;
use zeroize::Zeroizing;

use super::base::caller::Caller;
use super::base::dependencies::SharedDependencies;
use super::base::documents::{SettingsDocumentStore, parse_document};
use super::namespace::Namespaces;
use crate::base::blocking::{read_storage, run_blocking};
use domain::config::{Publish, VersionSelector};
use domain::kinds::document::DocumentSnapshot;
use domain::model::{Attributes, NamespaceId, validate};
use domain::secret::reference;
use domain::state::Reader;
use domain::syntax::{Mode, PATTERNS_MAX, Rule, Rules};
use engine::error::{Error, Result};
use syntax::Format;

/// Content up to this size is checked on the request's thread, because the handover to another thread would cost more.
const INLINE_CHECK_BYTES_MAX: usize = 2 << 10;

/// Limits concurrent syntax checks in this process. Each uses several times the content size in memory.
static CHECK_PERMITS: Semaphore = Semaphore::const_new(2);

/// The error for a rule whose group or Data ID pattern can match no config.
pub(crate) fn impossible_pattern_error(pattern: &str) -> Error {
    Error::Invalid(format!(
        "the pattern '{pattern}' can match no config: use only letters, digits and _ - . : *, and a separate rule for each name"
    ))
}

/// The syntax rules of the namespaces, and the validation of content against them.
#[derive(Clone, Debug)]
pub struct SyntaxChecker {
    state: Arc<Reader>,
    documents: SettingsDocumentStore,
    namespaces: Namespaces,
}

impl SyntaxChecker {
    /// Creates the syntax checker.
    pub fn new(shared: &SharedDependencies) -> SyntaxChecker {
        SyntaxChecker {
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

    /// Sets the syntax check rules of a namespace. Without `patterns`, the stored ones are kept. Rules that cannot be
    /// read are replaced, because nothing else could repair them.
    ///
    /// # Errors
    /// There are too many patterns, or the Raft write fails.
    pub async fn set_rules(
        &self,
        caller: &Caller,
        namespace: &NamespaceId,
        mode: Mode,
        patterns: Option<&[Rule]>,
    ) -> Result<()> {
        validate::namespace_id(namespace.as_str()).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
        self.namespaces.get(namespace.as_public_str())?;
        let new_patterns = patterns.unwrap_or_default();
        if new_patterns.len() > PATTERNS_MAX {
            return Err(Error::Invalid(format!(
                "at most {PATTERNS_MAX} syntax check patterns can be set per request"
            )));
        }
        let mut data_ids = new_patterns.iter().map(|rule| &rule.data_id);
        if let Some(pattern) = data_ids.find(|pattern| !validate::is_config_name_pattern(pattern)) {
            return Err(impossible_pattern_error(pattern));
        }

        let change = |stored: &DocumentSnapshot| {
            let patterns = match (patterns, parse_document::<Rules>(stored)) {
                (Some(patterns), _) => patterns.to_vec(),
                (None, Ok(Some(stored))) => stored.patterns,
                (None, Ok(None) | Err(_)) => Vec::new(),
            };
            Ok(Some(Rules { mode, patterns }))
        };
        self.documents.update::<Rules>(caller, namespace, change).await
    }

    /// Checks content according to the rules of its namespace. Unless `may_reject` is set, an error is only a warning.
    ///
    /// Returns a warning for the publisher, which may quote the content. Only the position of the error is added to the
    /// change message, because that message is sent to the audit log and webhooks.
    ///
    /// # Errors
    /// The content is rejected because of a syntax error, or the rules cannot be read. Nothing was done.
    pub(super) async fn check_syntax(
        &self,
        publish: &mut Publish,
        may_reject: bool,
    ) -> Result<Option<String>> {
        let Some((format, mode)) = self.required_check(publish)? else {
            return Ok(None);
        };
        let Some(warning) = find_syntax_error(format, masked_content(publish)).await? else {
            return Ok(None);
        };
        if mode == Mode::Refuse && may_reject && !self.is_previous_content(publish).await? {
            return Err(Error::Invalid(warning));
        }
        let message = &mut publish.authorship.message;
        if !message.is_empty() {
            message.push_str("; ");
        }
        message.push_str(syntax::without_content_excerpt(&warning));
        Ok(Some(warning))
    }

    /// For a dry run: the syntax error of content that the rules of its namespace do not check.
    ///
    /// # Errors
    /// The rules cannot be read.
    pub(super) async fn find_unchecked_error(&self, publish: &Publish) -> Result<Option<String>> {
        match self.format_and_mode(publish)? {
            Some((format, Mode::Off)) => find_syntax_error(format, masked_content(publish)).await,
            _ => Ok(None),
        }
    }

    /// Checks the content of a publish with a new value of one of its secrets. The other references stay masked, so
    /// that the result reveals nothing about their values. Returns a warning with only the position of the error.
    ///
    /// # Errors
    /// The namespace rejects syntax errors, and the value causes one.
    pub(super) async fn check_secret_value(
        &self,
        publish: &Publish,
        config: &str,
        name: &str,
        value: &[u8],
    ) -> Result<Option<String>> {
        let Some((format, mode)) = self.required_check(publish)? else {
            return Ok(None);
        };
        let resolved = Zeroizing::new(reference::replace(&publish.content, |found| {
            (found == name).then_some(value)
        }));
        let Some(error) = find_syntax_error(format, Bytes::from_owner(resolved)).await? else {
            return Ok(None);
        };
        let masked = reference::replace(&publish.content, |_| None);
        if find_syntax_error(format, masked.into()).await?.is_some() {
            // The content is invalid even without the secret's value; the regular syntax check reports that.
            return Ok(None);
        }
        let position = syntax::without_content_excerpt(&error);
        let warning = format!("{config} with the new value: {position}");
        match mode {
            Mode::Refuse => Err(Error::Invalid(warning)),
            _ => Ok(Some(warning)),
        }
    }

    /// The format to check the content against, and the action on an error. `None` if the content is not checked.
    fn required_check(&self, publish: &Publish) -> Result<Option<(Format, Mode)>> {
        Ok(self
            .format_and_mode(publish)?
            .filter(|(_, mode)| *mode != Mode::Off))
    }

    /// The format of the content, and the rule for it. `None` if the content cannot be checked.
    fn format_and_mode(&self, publish: &Publish) -> Result<Option<(Format, Mode)>> {
        let key = &publish.key;
        let Some(format) =
            Format::for_config(publish.kind, key.data_id()).filter(|_| !publish.is_encrypted_by_client())
        else {
            return Ok(None);
        };
        let mode = self.rules(&key.namespace_id())?.mode_for_data_id(key.data_id());
        let is_gray = publish.version != VersionSelector::Stable;
        let stable = is_gray.then(|| self.state.get(key)).flatten();
        // A client that encrypts a config also encrypts its gray versions.
        let is_gray_encrypted = stable.is_some_and(|stable| !stable.attributes.encrypted_data_key.is_empty());
        Ok((!is_gray_encrypted).then_some((format, mode)))
    }

    /// Whether the config has or had this content, in which case the publish is a rollback or changes only the
    /// description.
    async fn is_previous_content(&self, publish: &Publish) -> Result<bool> {
        let is_current = self
            .state
            .get(&publish.key)
            .is_some_and(|entry| entry.md5 == publish.md5);
        Ok(is_current || self.attributes_in_history(publish).await?.is_some())
    }

    /// The attributes that the config had when it last had the published content; `None` if its history does not have
    /// it.
    pub(super) async fn attributes_in_history(&self, publish: &Publish) -> Result<Option<Arc<Attributes>>> {
        let key = publish.key.clone();
        let md5 = publish.md5;
        read_storage(&self.state, move |state| state.history_attributes(&key, md5)).await
    }
}

/// The content with a placeholder for each secret.
fn masked_content(publish: &Publish) -> Bytes {
    if publish.secrets.is_empty() {
        publish.content.clone()
    } else {
        reference::replace(&publish.content, |_| None).into()
    }
}

/// Describes the first syntax error, which may quote the content.
async fn find_syntax_error(format: Format, content: Bytes) -> Result<Option<String>> {
    let is_small = content.len() <= INLINE_CHECK_BYTES_MAX;
    // Contents are UTF-8, because they were created from strings.
    let check = move || syntax::check(format, &String::from_utf8_lossy(&content));
    let checked = if is_small {
        // A release checks up to a thousand contents in a row.
        tokio::task::yield_now().await;
        check()
    } else {
        run_parser(check).await?
    };
    Ok(checked.err().map(|found| found.to_string()))
}

/// Parses content on a blocking thread.
pub(super) async fn run_parser<T: Send + 'static>(parse: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    let permit = CHECK_PERMITS.acquire().await;
    run_blocking(move || {
        let _permit = permit;
        parse()
    })
    .await
}
