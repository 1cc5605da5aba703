//! Namespace settings, and the list that shows them together with syntax and approval rules.

mod new_marks;

use std::collections::BTreeSet;
use std::sync::Arc;

use self::new_marks::check_new_marks;
use crate::access::{AccessRequirement, CallerPermissions};
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::documents::{self, SettingsDocumentStore};
use crate::service_layer::Services;
use domain::access::{Action, Kind, Resource};
pub use domain::api::configs::NamespaceSettingsView;
use domain::model::{NamespaceId, validate};
use domain::namespace::{Colour, ENVIRONMENT_SPECIFIC_KEYS_MAX, Settings};
use domain::state::Feature;
use domain::syntax;
use engine::error::{Error, Result};

/// Maximum length of an environment-specific property key (a key within config content), in bytes.
const KEY_BYTES_MAX: usize = 512;

/// A change to namespace settings. Environment-specific property keys are added and removed individually, so that two
/// users can edit the list concurrently.
#[derive(Debug, Default)]
pub struct SettingsChange {
    /// The new colour: `Some(None)` removes it, and `None` keeps it.
    pub colour: Option<Option<Colour>>,
    /// Property keys to mark as environment-specific, so that their values may differ between environments.
    pub allowed: BTreeSet<String>,
    /// Property keys that are no longer environment-specific.
    pub forbidden: BTreeSet<String>,
    /// Whether `allowed` may have new marks that match no key.
    pub is_forced: bool,
}

impl Services {
    /// The settings of each namespace in which the caller has any read permission.
    pub fn namespace_settings(&self, permissions: &CallerPermissions) -> Vec<NamespaceSettingsView> {
        let documents = self.settings_documents();
        let rules = self.configs.state.approval_rules();
        let readable = self
            .namespaces
            .all()
            .into_iter()
            .filter(|one| permissions.can_read_namespace(&one.id));
        let shown = readable.map(|namespace| {
            let settings = documents.get::<Settings>(&namespace.id);
            let syntax = documents.get::<syntax::Rules>(&namespace.id);
            let errors = [settings.as_ref().err(), syntax.as_ref().err()];
            let keys = self.configs.environment_keys(&namespace.id);
            NamespaceSettingsView {
                // Marks that cannot be read may protect a key.
                has_environment_keys: !keys.is_ok_and(|keys| keys.is_empty()),
                namespace_id: namespace.id.as_public_str().to_owned(),
                errors: errors.into_iter().flatten().map(ToString::to_string).collect(),
                settings: settings.ok().flatten().unwrap_or_default(),
                syntax: syntax.ok().flatten().unwrap_or_default(),
                rules: rules.for_namespace(&namespace.id).to_vec(),
            }
        });
        shown.collect()
    }

    /// Changes the settings of a namespace. Changing the colour requires an administrator; changing the
    /// environment-specific property keys requires write permission for all configs of the namespace. A new colour also
    /// replaces settings that cannot be parsed.
    ///
    /// # Errors
    /// The caller does not have permission, the namespace does not exist, a new mark matches no key, a limit is
    /// exceeded, or the Raft write fails.
    pub async fn change_namespace_settings(
        &self,
        caller: &Caller,
        namespace: &NamespaceId,
        change: &SettingsChange,
    ) -> Result<()> {
        let needs = match change.colour {
            Some(_) => AccessRequirement::Administrator,
            None => AccessRequirement::Resource(
                Resource::all_in_namespace(Kind::Config, namespace.as_str()),
                Action::Write,
            ),
        };
        self.access.check_caller_permission(caller, &needs)?;
        self.namespaces.get(namespace.as_public_str())?;
        if change
            .allowed
            .iter()
            .any(|key| key.is_empty() || key.len() > KEY_BYTES_MAX)
        {
            return Err(Error::Invalid(format!(
                "an environment-specific config key must be 1 to {KEY_BYTES_MAX} bytes long"
            )));
        }
        if let Some(key) = change.allowed.iter().find(|key| validate::is_list(key)) {
            return Err(Error::Invalid(format!(
                "'{key}' is a list: add each environment-specific key separately"
            )));
        }
        // Such a mark would match no key, and so protect nothing.
        let has_stray_end = |key: &&String| key.trim().trim_end_matches(['.', ':', '=']) != key.as_str();
        if let Some(key) = change.allowed.iter().find(has_stray_end) {
            return Err(Error::Invalid(format!(
                "'{key}' is not a config key: remove the spaces around it, and the separator at its end"
            )));
        }
        // Too many marks are rejected below, without a search.
        let is_checked = !change.is_forced && self.configs.state.has_feature(Feature::PlannedMarks);
        if is_checked && change.allowed.len() <= ENVIRONMENT_SPECIFIC_KEYS_MAX {
            self.check_marks_match(caller, namespace, &change.allowed).await?;
        }

        let documents = self.settings_documents();
        let changed = documents.update::<Settings>(caller, namespace, |seen| {
            let mut settings = match documents::parse_document::<Settings>(seen) {
                Err(_) if change.colour.is_some() => Settings::default(),
                stored => stored?.unwrap_or_default(),
            };
            settings.colour = change.colour.unwrap_or(settings.colour);
            settings.may_differ.retain(|key| !change.forbidden.contains(key));
            settings.may_differ.extend(change.allowed.iter().cloned());
            if settings.may_differ.len() > ENVIRONMENT_SPECIFIC_KEYS_MAX {
                return Err(Error::Invalid(format!(
                    "at most {ENVIRONMENT_SPECIFIC_KEYS_MAX} config keys per namespace can be marked as \
                     environment-specific"
                )));
            }
            Ok(Some(settings).filter(|settings| *settings != Settings::default()))
        });
        changed.await
    }

    /// A mark that is already stored is not checked, so that a repeated command still succeeds.
    async fn check_marks_match(
        &self,
        caller: &Caller,
        namespace: &NamespaceId,
        marks: &BTreeSet<String>,
    ) -> Result<()> {
        if marks.is_empty() {
            return Ok(());
        }
        let stored = self.settings_documents().get::<Settings>(namespace)?;
        let new_marks = marks - &stored.unwrap_or_default().may_differ;

        let permissions = CallerPermissions::new(&self.access, caller.clone());
        let visible = permissions.visibility_filter_or_empty(Kind::Config);
        let state = Arc::clone(&self.configs.state);
        let namespace = namespace.clone();
        run_blocking(move || check_new_marks(&state, &visible, &namespace, new_marks)).await?
    }

    fn settings_documents(&self) -> SettingsDocumentStore {
        SettingsDocumentStore::new(&self.configs.log, &self.configs.state)
    }
}
