//! The syntax check: which namespaces want it, and what it does to a publish.
//!
//! All ways to write a config end in [`Configs::publish`], which asks here first. The rules are stored among the switches of
//! the replicated state, with names that begin with `syntax`.

use std::sync::Arc;

use serde_json::from_str;

use super::Configs;
use crate::service::caller::Caller;
use crate::service::naming::switches::SYNTAX_ENTRY;
use crate::service::outcome::{unexpected, unreadable};
use domain::config::{Publish, Variant};
use domain::model::{NamespaceId, validate};
use domain::state::{Command, LEVEL_3, NAMING_SWITCH_BYTES_MAX, NamingCommand, Outcome};
use domain::syntax::{self, Format, Mode, PATTERNS_MAX, Rules};
use engine::error::{Error, Result};

/// Number of texts that are checked at the same time. Each takes several times its size in memory; others wait.
pub(super) const AT_ONCE: usize = 2;

/// Clients encrypt the contents of configs whose data ids begin so.
const ENCRYPTED: &str = "cipher-";

fn switch(namespace: &NamespaceId) -> String {
    format!("{SYNTAX_ENTRY}:{}", namespace.as_public_str())
}

impl Configs {
    /// The rules of a namespace.
    pub fn syntax_rules(&self, namespace: &NamespaceId) -> Rules {
        let set = self.board.value(&switch(namespace));
        set.and_then(|text| from_str(&text).ok()).unwrap_or_default()
    }

    /// Changes the rules of a namespace.
    ///
    /// # Errors
    /// There are too many patterns, or some nodes cannot check yet; otherwise as for any write.
    pub async fn set_syntax_rules(
        &self,
        namespace: &NamespaceId,
        rules: &Rules,
        caller: &Caller,
    ) -> Result<()> {
        self.log.needs_level(LEVEL_3, "the syntax check needs")?;
        validate::namespace_id(namespace.as_str()).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
        self.namespaces.get(namespace.as_public_str())?;
        if rules.patterns.len() > PATTERNS_MAX {
            return Err(Error::Invalid(format!("at most {PATTERNS_MAX} patterns at once")));
        }
        let value = serde_json::to_string(rules).map_err(|error| Error::Internal(error.to_string()))?;
        if value.len() > NAMING_SWITCH_BYTES_MAX {
            return Err(Error::Invalid(format!(
                "the patterns are longer than {NAMING_SWITCH_BYTES_MAX} bytes together"
            )));
        }
        let command = Command::Naming(NamingCommand::SwitchPut {
            name: switch(namespace).into(),
            value: value.into(),
            expected: None,
        });
        match self.log.propose(caller, command).await? {
            Outcome::NamingDone => Ok(()),
            other => Err(unexpected(other)),
        }
    }

    /// Checks a text as its namespace wants it. `is_copy`: applications elsewhere read this text already. The result is a warning for the publisher; it is also added to the message
    /// of the change, so that history and audit log have it.
    ///
    /// # Errors
    /// The text has a syntax error and is refused. Nothing was done.
    pub(super) async fn check_syntax(&self, publish: &mut Publish, is_copy: bool) -> Result<Option<String>> {
        let Some((format, mode)) = self.wanted_check(publish) else {
            return Ok(None);
        };
        let permit = Arc::clone(&self.checks).acquire_owned().await;
        let content = publish.content.clone();
        let checked = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            // Contents are UTF-8; `prepare` has made them from text.
            syntax::check(format, &String::from_utf8_lossy(&content))
        });
        let checked = checked
            .await
            .map_err(|error| Error::Internal(error.to_string()))?;
        let Err(found) = checked else { return Ok(None) };
        if mode == Mode::Refuse && !is_copy && !self.had_text(publish).await? {
            return Err(Error::Invalid(found.to_string()));
        }
        let warning = found.to_string();
        let message = &mut publish.authorship.message;
        if !message.is_empty() {
            message.push_str("; ");
        }
        message.push_str(&warning);
        Ok(Some(warning))
    }

    /// The format by which a text must be checked, and what happens if it has an error. `None`: it is not checked.
    fn wanted_check(&self, publish: &Publish) -> Option<(Format, Mode)> {
        let key = &publish.key;
        let mode = self
            .syntax_rules(&NamespaceId::new(key.namespace()))
            .mode_of(key.data_id());
        let format = Format::of(publish.kind, key.data_id())?;
        let is_encrypted = key.data_id().starts_with(ENCRYPTED) || !publish.encrypted_data_key.is_empty();
        if mode == Mode::Off || is_encrypted {
            return None;
        }
        let is_variant = publish.variant != Variant::Formal;
        let formal = is_variant.then(|| self.state.get(key)).flatten();
        // Whoever encrypts a config also encrypts its variants.
        let is_variant_encrypted =
            formal.is_some_and(|formal| !formal.attributes.encrypted_data_key.is_empty());
        (!is_variant_encrypted).then_some((format, mode))
    }

    /// Whether the config has or had this text. Then somebody goes back to it, or changes only its description.
    async fn had_text(&self, publish: &Publish) -> Result<bool> {
        let (key, md5) = (publish.key.clone(), publish.md5);
        if self.state.get(&key).is_some_and(|entry| entry.md5 == md5) {
            return Ok(true);
        }
        let state = Arc::clone(&self.state);
        let found = tokio::task::spawn_blocking(move || state.history_has(&key, md5)).await;
        found
            .map_err(|error| Error::Internal(error.to_string()))?
            .map_err(unreadable)
    }
}
