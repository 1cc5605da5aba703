//! Warns if applications would not read exactly the value of a secret. `domain::syntax::place` explains why this reveals
//! no value.

use std::collections::BTreeSet;

use super::{Releases, config_display_name};
use crate::access::secrets::SecretAccess;
use crate::base::caller::Caller;
use domain::access::{Action, Resource};
use domain::config::batch::StoredConfigVersions;
use domain::config::{Publish, Rotation, SelectedVersion};
use domain::model::{ConfigKey, ConfigType};
use domain::secret::SecretId;
use domain::syntax::place::{self, Fidelity, Place};
use domain::syntax::{Format, Mode};
use engine::error::{Error, Result};

impl Releases {
    /// Judges the released and the pending values of each reference that a publish adds or moves, if the caller may set
    /// the secret.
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
        let mut places = find_places(key, publish.kind, &publish.content).await?;
        for old in stored
            .iter()
            .filter(|it| !it.pins().is_empty() && it.attributes().kind == publish.kind)
        {
            places = &places - &find_places(key, publish.kind, old.content()).await?;
        }
        let secrets = self.state.secrets();
        let mode = self
            .syntax
            .rules(&key.namespace_id())?
            .mode_for_data_id(key.data_id());
        for (name, place) in places {
            let id = SecretId::new(&key.namespace_id(), &name);
            let may_write = SecretAccess(&self.access)
                .check_write_permission(caller, &id)
                .is_ok();
            let Some(secret) = secrets.get(&id).filter(|_| may_write) else {
                continue;
            };
            for version in secret
                .versions
                .iter()
                .filter(|it| it.number == secret.released || it.number > secret.released.max(secret.reverted))
            {
                let Ok(value) = self.resolver.decrypt(&id, &version.value) else {
                    warnings.insert(format!(
                        "this node cannot decrypt secret {name}, so its value was not checked"
                    ));
                    continue;
                };
                let fidelity = place.judge(format, &String::from_utf8_lossy(&value));
                let warning = describe(fidelity, &config_display_name(key), format, &name);
                // Like any syntax error, this does not block a rollback.
                if (fidelity, mode, version.number) == (Fidelity::Invalid, Mode::Refuse, secret.released)
                    && self
                        .syntax
                        .attributes_in_history(publish)
                        .await?
                        .is_none_or(|it| it.secret_versions.is_empty())
                {
                    return Err(Error::Invalid(warning.unwrap_or_default()));
                }
                warnings.extend(warning);
            }
        }
        Ok(Vec::from_iter(warnings))
    }

    /// Judges a value of a secret in a config that uses it. Returns a warning, if any.
    pub(crate) async fn judge_value(
        &self,
        caller: &Caller,
        name: &str,
        value: &str,
        user: &SelectedVersion,
    ) -> Result<Option<String>> {
        let key = user.key();
        let kind = user.attributes().kind;
        let Some(format) = Format::for_config(kind, key.data_id()) else {
            return Ok(None);
        };
        let places = find_places(key, kind, user.content()).await?;
        let config = self.visible_name(caller, key);
        Ok(places
            .iter()
            .filter(|it| it.0 == name)
            .find_map(|(_, place)| describe(place.judge(format, value), &config, format, name)))
    }

    /// Judges the value to which an undo returns. Its configs may have changed since it was last used.
    pub(crate) async fn judge_stored_value(
        &self,
        caller: &Caller,
        rotation: &Rotation,
    ) -> Result<Vec<String>> {
        let id = rotation.secret();
        let secrets = self.state.secrets();
        let mut warnings = Vec::new();
        let version = secrets.get(&id).and_then(|it| it.version(rotation.version));
        if let Some(Ok(value)) = version.map(|it| self.resolver.decrypt(&id, &it.value)) {
            for user in self.state.versions_using_secret(&id) {
                warnings.extend(
                    self.judge_value(caller, &id.name, &String::from_utf8_lossy(&value), &user)
                        .await?,
                );
            }
        }
        Ok(warnings)
    }

    /// The name of a config in a message for the owner of a secret.
    pub(crate) fn visible_name(&self, caller: &Caller, key: &ConfigKey) -> String {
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

async fn find_places(
    key: &ConfigKey,
    kind: ConfigType,
    content: &bytes::Bytes,
) -> Result<BTreeSet<(String, Place)>> {
    let format = Format::for_config(kind, key.data_id());
    let content = content.clone();
    crate::syntax::run_parser(move || {
        format
            .map(|it| place::find_all(it, &String::from_utf8_lossy(&content)))
            .unwrap_or_default()
    })
    .await
}

fn describe(fidelity: Fidelity, config: &str, format: Format, name: &str) -> Option<String> {
    let safe = place::safe_reference(format, name);
    let format = format.as_str();
    match fidelity {
        Fidelity::Exact => None,
        Fidelity::Changed => Some(format!(
            "{config}: a {format} parser would change the value of secret {name}; refer to it as {safe}"
        )),
        Fidelity::Invalid => Some(format!(
            "{config}: the value of secret {name} is not valid {format} in this place; refer to it as {safe}"
        )),
    }
}
