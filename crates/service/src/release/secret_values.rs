//! Checks whether an application's config parser would change or reject the value of a secret. `syntax::reference_position`
//! explains why the warnings do not reveal the value.

use std::collections::BTreeSet;

use super::{Releases, config_display_name};
use crate::access::secret_permissions::SecretAccess;
use crate::base::caller::Caller;
use domain::access::{Action, Resource};
use domain::config::batch::StoredConfigVersions;
use domain::config::{Publish, Rotation, SelectedVersion};
use domain::model::{ConfigKey, ConfigType};
use domain::secret::SecretId;
use domain::syntax::Mode;
use engine::error::{Error, Result};
use syntax::Format;
use syntax::reference_position::{self, Fidelity, Place};

impl Releases {
    /// For each secret reference that a publish adds or moves, checks that a parser would read the secret's released
    /// and pending values unchanged. Skips secrets that the caller may not write. A wrong released value is
    /// an error, unless the release is forced. Returns the warnings.
    pub(super) async fn check_new_references(
        &self,
        caller: &Caller,
        publish: &Publish,
        stored: &StoredConfigVersions,
    ) -> Result<Vec<String>> {
        let key = &publish.key;
        let mut warnings = BTreeSet::new();
        let Some(format) =
            Format::for_config(publish.kind, key.data_id()).filter(|_| !publish.secrets.is_empty())
        else {
            return Ok(Vec::new());
        };
        let mut places = find_reference_places(key, publish.kind, &publish.content).await?;
        for stored_version in stored
            .iter()
            .filter(|version| !version.pins().is_empty() && version.attributes().kind == publish.kind)
        {
            places = &places - &find_reference_places(key, publish.kind, stored_version.content()).await?;
        }
        let secrets = self.state.secrets();
        let syntax_mode = self
            .syntax
            .rules(&key.namespace_id())?
            .mode_for_data_id(key.data_id());
        for (name, place) in places {
            let secret_id = SecretId::new(&key.namespace_id(), &name);
            let may_write = SecretAccess(&self.access)
                .check_write_permission(caller, &secret_id)
                .is_ok();
            let Some(secret) = secrets.get(&secret_id).filter(|_| may_write) else {
                continue;
            };
            for version in secret.versions.iter().filter(|version| {
                version.number == secret.released || version.number > secret.released.max(secret.reverted)
            }) {
                let Ok(value) = self.resolver.decrypt(&secret_id, &version.value) else {
                    warnings.insert(format!(
                        "this node cannot decrypt secret {name}, so its value was not checked"
                    ));
                    continue;
                };
                let fidelity = place.judge(format, &String::from_utf8_lossy(&value));
                let warning = value_warning(fidelity, &config_display_name(key), format, &name);
                // A rollback to content from the history only gets a warning, as for any other syntax error.
                let is_rejected = match fidelity {
                    Fidelity::Exact => false,
                    Fidelity::Invalid if syntax_mode == Mode::Refuse => true,
                    Fidelity::Changed | Fidelity::Invalid => !caller.release_options.is_forced,
                };
                if is_rejected
                    && version.number == secret.released
                    && self
                        .syntax
                        .attributes_in_history(publish)
                        .await?
                        .is_none_or(|attributes| attributes.secret_versions.is_empty())
                {
                    return Err(Error::Invalid(warning.unwrap_or_default()));
                }
                warnings.extend(warning);
            }
        }
        Ok(Vec::from_iter(warnings))
    }

    /// Returns a warning if a parser would change or reject this secret value in the given config version.
    pub(crate) async fn check_secret_value_in_config(
        &self,
        caller: &Caller,
        name: &str,
        value: &str,
        config_version: &SelectedVersion,
    ) -> Result<Option<String>> {
        let key = config_version.key();
        let kind = config_version.attributes().kind;
        let Some(format) = Format::for_config(kind, key.data_id()) else {
            return Ok(None);
        };
        let places = find_reference_places(key, kind, config_version.content()).await?;
        let config_name = self.config_name_for_caller(caller, key);
        Ok(places
            .iter()
            .filter(|(secret_name, _)| secret_name == name)
            .find_map(|(_, place)| value_warning(place.judge(format, value), &config_name, format, name)))
    }

    /// Checks the secret value that an undo restores against each config that uses the secret, and returns the
    /// warnings. The configs may have changed since that value was last used.
    pub(crate) async fn check_restored_secret_value(
        &self,
        caller: &Caller,
        rotation: &Rotation,
    ) -> Result<Vec<String>> {
        let secret_id = rotation.secret();
        let secrets = self.state.secrets();
        let mut warnings = Vec::new();
        let version = secrets
            .get(&secret_id)
            .and_then(|secret| secret.version(rotation.version));
        if let Some(Ok(value)) = version.map(|version| self.resolver.decrypt(&secret_id, &version.value)) {
            for config_version in self.state.versions_using_secret(&secret_id) {
                warnings.extend(
                    self.check_secret_value_in_config(
                        caller,
                        &secret_id.name,
                        &String::from_utf8_lossy(&value),
                        &config_version,
                    )
                    .await?,
                );
            }
        }
        Ok(warnings)
    }

    /// Returns the name of a config for a message, or a placeholder if the caller may not read the config.
    pub(crate) fn config_name_for_caller(&self, caller: &Caller, key: &ConfigKey) -> String {
        let may_read = self
            .check_permission(caller, Resource::config(key), Action::Read)
            .is_ok();
        if may_read {
            config_display_name(key)
        } else {
            "a config that you may not read".to_owned()
        }
    }
}

/// Returns the secret name and the syntactic context of each reference. Empty if the config has no known format.
async fn find_reference_places(
    key: &ConfigKey,
    kind: ConfigType,
    content: &bytes::Bytes,
) -> Result<BTreeSet<(String, Place)>> {
    let format = Format::for_config(kind, key.data_id());
    let content = content.clone();
    crate::syntax::run_parser(move || {
        format
            .map(|format| reference_position::find_all(format, &String::from_utf8_lossy(&content)))
            .unwrap_or_default()
    })
    .await
}

fn value_warning(fidelity: Fidelity, config_name: &str, format: Format, name: &str) -> Option<String> {
    let safe_reference = reference_position::safe_reference(format, name);
    let format = format.as_str();
    match fidelity {
        Fidelity::Exact => None,
        Fidelity::Changed => Some(format!(
            "{config_name}: a {format} parser would change the value of secret {name}; refer to it as {safe_reference}, as \
             the whole value of a key, or choose another value"
        )),
        Fidelity::Invalid => Some(format!(
            "{config_name}: the value of secret {name} is not valid {format} in this place; refer to it as {safe_reference}, as \
             the whole value of a key, or choose another value"
        )),
    }
}
