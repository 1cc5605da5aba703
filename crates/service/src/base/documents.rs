//! Reads and writes replicated [settings documents](domain::kinds::document): webhooks, syntax rules and
//! quotas.
//!
//! A write is a compare-and-swap against the document that was read.

use std::sync::Arc;

use super::caller::Caller;
use super::error_mapping::unexpected_outcome_error;
use super::replicated_log::ReplicatedLog;
use domain::kinds::document::{Document, DocumentSnapshot};
use domain::state::{Command, NAMING_SWITCH_BYTES_MAX, NamingCommand, Outcome, Reader};
use engine::error::{Error, Result};

/// Maximum number of compare-and-swap attempts for one settings document update. An attempt fails only if
/// another writer has succeeded.
pub(crate) const ATTEMPTS_MAX: usize = 100;

/// Reads and writes small replicated settings documents, such as webhooks and quotas.
#[derive(Clone, Debug)]
pub(crate) struct SettingsDocumentStore {
    log: ReplicatedLog,
    state: Arc<Reader>,
}

impl SettingsDocumentStore {
    pub(crate) fn new(log: &ReplicatedLog, state: &Arc<Reader>) -> SettingsDocumentStore {
        SettingsDocumentStore {
            log: log.clone(),
            state: Arc::clone(state),
        }
    }

    /// Returns a settings document as currently applied on this node.
    pub(crate) fn current<T: Document>(&self, key: &T::Key) -> DocumentSnapshot {
        self.state.documents().get::<T>(key)
    }

    /// Reads and parses a settings document; `None` if it does not exist.
    pub(crate) fn get<T: Document>(&self, key: &T::Key) -> Result<Option<T>> {
        parse_document(&self.current::<T>(key))
    }

    /// Replaces a settings document with the result of `change`, or removes it for `None`. `change` is called
    /// again if there is a concurrent write.
    pub(crate) async fn update<T: Document>(
        &self,
        caller: &Caller,
        key: &T::Key,
        change: impl Fn(&DocumentSnapshot) -> Result<Option<T>>,
    ) -> Result<()> {
        for _ in 0..ATTEMPTS_MAX {
            let seen = self.current::<T>(key);
            let wanted = change(&seen)?;
            if self.replace(caller, &seen, wanted.as_ref()).await? {
                return Ok(());
            }
        }
        Err(contention_error())
    }

    /// Replaces or removes a settings document. Returns false if it has changed since it was read; in that
    /// case nothing was written, and this node has the newer version.
    pub(crate) async fn replace<T: Document>(
        &self,
        caller: &Caller,
        seen: &DocumentSnapshot,
        wanted: Option<&T>,
    ) -> Result<bool> {
        let value = wanted.map_or(Ok(String::new()), serde_json::to_string);
        let value = value.map_err(|error| Error::Internal(error.to_string()))?;
        let name = seen.name();
        if value.len() > NAMING_SWITCH_BYTES_MAX {
            return Err(Error::Invalid(format!(
                "the stored value of {name} would exceed the limit of {NAMING_SWITCH_BYTES_MAX} bytes"
            )));
        }
        let command = Command::Naming(NamingCommand::SwitchPut {
            name: name.into(),
            value: value.into(),
            expected: Some(seen.md5()),
        });
        match self.log.propose(caller, command).await? {
            Outcome::NamingDone => Ok(true),
            Outcome::CasMismatch => Ok(false),
            other => Err(unexpected_outcome_error(other)),
        }
    }
}

/// Parses the value of a settings document; `None` if it does not exist.
pub(crate) fn parse_document<T: Document>(seen: &DocumentSnapshot) -> Result<Option<T>> {
    seen.value().map_err(|error| Error::Internal(error.to_string()))
}

/// The error after [`ATTEMPTS_MAX`] failed compare-and-swap attempts.
pub(crate) fn contention_error() -> Error {
    Error::Overloaded("too many concurrent updates of this setting: try again".to_owned())
}
