//! The stage of the release pipeline that validates references to secrets and turns them into pin requests. A pin
//! request selects the version of a secret that a config version uses.

use std::collections::BTreeSet;

use memchr::memmem;

use super::origin::Checks;
use super::{References, Release, Releases, config_display_name};
use crate::access::secret_permissions::SecretAccess;
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use crate::peer_queries::SecretListenerPermissionQuery;
use crate::secret_resolver::check_resolved_size;
use domain::config::batch::{BatchStepOperation, StoredConfigVersions};
use domain::config::provenance::ChangeSource;
use domain::config::{Publish, SelectedVersion, VersionSelector};
use domain::kinds::StoredKind;
use domain::model::ConfigKey;
use domain::secret::{
    Escape, PinRequest, PinnedVersion, SECRETS_PER_CONFIG_MAX, SecretId, VALUE_BYTES_MAX, reference,
};
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};

/// Where applications have got a content with its references as literal text. Only such content may stay literal,
/// because those applications may resolve the placeholders themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LiteralUse {
    Never,
    /// In the history of the config, or in the registry from which it is imported.
    Earlier,
    /// In a current version of the config.
    Current,
    /// In a current version, of which the publish changes only the attributes.
    CurrentWithOtherAttributes,
}

impl Releases {
    /// Whether [`Releases::pin_secrets`] must run. This check is the only overhead for a publish without secrets.
    pub(super) fn may_involve_secrets(&self, release: &Release) -> bool {
        let has_secrets = self.state.has_secrets();
        release.steps.iter().any(|step| match &step.change {
            BatchStepOperation::Publish(publish) => {
                reference::is_in(&publish.content)
                    || (has_secrets
                        && (self.state.all_versions(&publish.key).uses_secrets()
                            || !self.sources_with_secrets(&publish.key).is_empty()))
            }
            BatchStepOperation::Remove(_) => false,
        })
    }

    /// The configs with secrets that applications may have read under this key from another namespace.
    fn sources_with_secrets(&self, key: &ConfigKey) -> Vec<(ConfigKey, StoredConfigVersions)> {
        let sources = self.state.current_and_former_source_keys(key).into_iter();
        let with_versions = sources.map(|source| {
            let versions = self.state.all_versions(&source);
            (source, versions)
        });
        with_versions
            .filter(|(_, versions)| versions.uses_secrets())
            .collect()
    }

    /// Selects and validates the secret versions that each publish of the release pins.
    pub(super) fn pin_secrets<'a>(
        &'a self,
        caller: &'a Caller,
        release: &'a mut Release,
        warnings: &'a mut Vec<String>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            // Catch up first: a stale node could miss a new secret, and reject a reference to it.
            self.log.catch_up().await?;
            let checks = release.origin.checks();
            for (position, step) in release.steps.iter_mut().enumerate() {
                let BatchStepOperation::Publish(publish) = &mut step.change else {
                    continue;
                };
                let stored = self.state.all_versions(&publish.key);
                let mut references = release.references.get(&position).copied().unwrap_or_default();
                if references == References::Planned {
                    self.check_pin_requests(caller, publish, &publish.secrets, &stored, checks)
                        .await?;
                } else {
                    let sources = self.sources_with_secrets(&publish.key);
                    // A first override is a copy of the inherited config, so its references must not become literal text.
                    if checks.resolves_first_override && stored.stable.is_none() && !sources.is_empty() {
                        references = References::Required;
                    }
                    if reference::is_in(&publish.content) {
                        let literal = self.literal_use(publish, &stored, references, checks).await?;
                        publish.secrets = self
                            .resolve_references(caller, publish, &stored, literal, checks, warnings)
                            .await?;
                    }
                    if !publish.is_encrypted_by_client() {
                        self.check_no_secret_value_in_content(caller, publish, &stored, &sources)?;
                    }
                }
                if checks.checks_changed_references {
                    warnings.extend(removed_references_warning(publish, &stored));
                    warnings.extend(self.check_new_references(caller, publish, &stored).await?);
                }
                if !caller.release_options.is_forced && may_expose_secret_to_new_listeners(publish, &stored) {
                    self.resolver
                        .check_listeners(SecretListenerPermissionQuery::for_publish(publish), warnings)
                        .await?;
                }
            }
            Ok(())
        })
    }

    /// Finds out whether applications have already been served this content with its references as literal text.
    async fn literal_use(
        &self,
        publish: &Publish,
        stored: &StoredConfigVersions,
        references: References,
        checks: Checks,
    ) -> Result<LiteralUse> {
        if references == References::Required {
            return Ok(LiteralUse::Never);
        }
        if let Some(version) = stored.iter().find(|version| version.md5() == publish.md5) {
            let attributes = version.attributes();
            return Ok(if !version.pins().is_empty() {
                LiteralUse::Never
            } else if publish.attributes(Some(attributes)) == *attributes {
                LiteralUse::Current
            } else {
                LiteralUse::CurrentWithOtherAttributes
            });
        }
        if checks.trusts_literal_references && !stored.uses_secrets() {
            return Ok(LiteralUse::Earlier);
        }
        // A push is no rollback, even if its file has an earlier content.
        if publish.authorship.source == ChangeSource::Push {
            return Ok(LiteralUse::Never);
        }
        Ok(match self.syntax.attributes_in_history(publish).await? {
            Some(earlier) if earlier.secret_versions.is_empty() => LiteralUse::Earlier,
            _ => LiteralUse::Never,
        })
    }

    /// Returns the pin requests for the secret references in the content; none if the references stay literal text.
    async fn resolve_references(
        &self,
        caller: &Caller,
        publish: &Publish,
        stored: &StoredConfigVersions,
        literal: LiteralUse,
        checks: Checks,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<PinRequest>> {
        let may_stay_literal = match literal {
            LiteralUse::CurrentWithOtherAttributes => return Ok(Vec::new()),
            LiteralUse::Current => true,
            LiteralUse::Earlier => !self.can_resolve(publish),
            LiteralUse::Never => false,
        };
        let config = config_display_name(&publish.key);
        match self.request_pins(caller, publish, stored, checks).await {
            Err(reason) if may_stay_literal => {
                warnings.push(format!(
                    "{config}: references to secrets stay literal text: {reason}"
                ));
                Ok(Vec::new())
            }
            Err(Error::Invalid(reason)) => Err(Error::Invalid(format!("{config}: {reason}"))),
            requests => requests,
        }
    }

    /// Whether the config can refer to secrets, and all of its references name existing ones.
    fn can_resolve(&self, publish: &Publish) -> bool {
        let secrets = self.state.secrets();
        let namespace = publish.key.namespace_id();
        let exists = |name: &&str| secrets.get(&SecretId::new(&namespace, name)).is_some();
        !publish.is_encrypted_by_client()
            && !StoredKind::is_ai_group(publish.key.group())
            && reference::names(&publish.content).is_ok_and(|names| names.iter().all(exists))
    }

    async fn request_pins(
        &self,
        caller: &Caller,
        publish: &Publish,
        stored: &StoredConfigVersions,
        checks: Checks,
    ) -> Result<Vec<PinRequest>> {
        if publish.is_encrypted_by_client() {
            return Err(Error::Invalid(
                "a config that clients encrypt cannot refer to secrets".to_owned(),
            ));
        }
        let names =
            reference::names(&publish.content).map_err(|invalid| Error::Invalid(invalid.to_string()))?;
        let request = |name: &str| PinRequest {
            name: name.to_owned(),
            version: if stored.pins_secret(name) {
                PinnedVersion::Current
            } else {
                PinnedVersion::CurrentOrReleased
            },
        };
        let requests: Vec<_> = names.into_iter().map(request).collect();
        self.check_pin_requests(caller, publish, &requests, stored, checks)
            .await?;
        Ok(requests)
    }

    /// Whether the publish reverts the caller's own latest change of this config version, and the restored version
    /// referred to the requested secret. Such a publish needs no permission for the secret.
    async fn restores_reference_removed_by_caller(
        &self,
        caller: &Caller,
        publish: &Publish,
        request: &PinRequest,
    ) -> Result<bool> {
        let key = publish.key.clone();
        // One release writes at most a row for the stable version and for each of ten gray versions.
        let page = read_storage(&self.state, move |state| {
            state.history(&key, domain::model::PageRequest { number: 1, size: 11 })
        })
        .await?;
        let rows = page.items;
        let newest_row = rows
            .iter()
            .find(|row| row.version.gray_name() == publish.version.gray_name());
        Ok(request.version == PinnedVersion::CurrentOrReleased
            && !caller.user().is_empty()
            && newest_row.is_some_and(|row| {
                (&*row.user, &row.content, &row.version)
                    == (caller.user(), &publish.content, &publish.version)
                    && row.attributes.secret_versions.get(&request.name).is_some()
            }))
    }

    /// Checks the caller's permissions, the number of secrets, the resolved content size, and that the secrets exist.
    /// The state machine checks their existence again.
    async fn check_pin_requests(
        &self,
        caller: &Caller,
        publish: &Publish,
        requests: &[PinRequest],
        stored: &StoredConfigVersions,
        checks: Checks,
    ) -> Result<()> {
        if requests.is_empty() {
            return Ok(());
        }
        if requests.len() > SECRETS_PER_CONFIG_MAX {
            return Err(Error::Invalid(format!(
                "a config can refer to at most {SECRETS_PER_CONFIG_MAX} secrets"
            )));
        }
        if StoredKind::is_ai_group(publish.key.group()) {
            return Err(Error::Invalid(
                "MCP servers and agents cannot refer to secrets".to_owned(),
            ));
        }
        let secrets = self.state.secrets();
        let namespace = publish.key.namespace_id();
        for request in requests
            .iter()
            .filter(|request| request.version != PinnedVersion::Current)
        {
            let secret_id = SecretId::new(&namespace, &request.name);
            if let Err(denied) = SecretAccess(&self.access).check_write_permission(caller, &secret_id)
                && !self
                    .restores_reference_removed_by_caller(caller, publish, request)
                    .await?
            {
                return Err(denied);
            }
            if secrets.get(&secret_id).is_none() {
                return Err(Error::Invalid(format!(
                    "secret {} does not exist in namespace {namespace}; create it under Secrets in the console, or with `rnacos secret set`",
                    secret_id.name
                )));
            }
            if checks.requires_encryption_key {
                self.resolver
                    .check_any_member_has_key(&secret_id, request.version.number())
                    .await?;
            }
        }
        self.check_size_with_secret_values(caller, publish, requests, stored)
    }

    fn check_size_with_secret_values(
        &self,
        caller: &Caller,
        publish: &Publish,
        requests: &[PinRequest],
        stored: &StoredConfigVersions,
    ) -> Result<()> {
        let secrets = self.state.secrets();
        let namespace = publish.key.namespace_id();
        check_resolved_size(&publish.content, |name| {
            let secret_id = SecretId::new(&namespace, name);
            let access = SecretAccess(&self.access);
            // Assume the maximum size: the actual size would reveal the length of the secret's value to a caller
            // without permission.
            if !access.may_read(&caller.identity, &secret_id)
                && access.check_write_permission(caller, &secret_id).is_err()
            {
                return VALUE_BYTES_MAX;
            }
            let requested_version = requests
                .iter()
                .find(|request| request.name == name)
                .and_then(|request| request.version.number());
            let number =
                requested_version.or_else(|| stored.iter().find_map(|version| version.pins().get(name)));
            let secret = secrets.get(&secret_id);
            let version = secret.and_then(|secret| secret.version(number.unwrap_or(secret.released)));
            version.map_or(0, |version| version.value.plaintext_len())
        })
    }

    /// Rejects content that adds the value of one of the config's secrets, as when a program publishes what it has
    /// read. `sources` are the configs that it may have read instead, in other namespaces.
    fn check_no_secret_value_in_content(
        &self,
        caller: &Caller,
        publish: &Publish,
        stored: &StoredConfigVersions,
        sources: &[(ConfigKey, StoredConfigVersions)],
    ) -> Result<()> {
        let config = config_display_name(&publish.key);
        let own: Vec<_> = stored.iter().collect();
        let requested = publish.secrets.iter().map(|request| request.name.as_str());
        for name in BTreeSet::from_iter(pinned_names(&own).chain(requested)) {
            let secret = SecretId::new(&publish.key.namespace_id(), name);
            if self.adds_secret_value(caller, &publish.content, &secret, &own, &[])? {
                return Err(Error::Invalid(format!(
                    "{config}: the content contains the value of secret {name}; use ${{rnacos.secret.{name}}} instead"
                )));
            }
        }

        for (source, versions) in sources {
            let inherited: Vec<_> = versions.iter().collect();
            for name in BTreeSet::from_iter(pinned_names(&inherited)) {
                let secret = SecretId::new(&source.namespace_id(), name);
                if self.adds_secret_value(caller, &publish.content, &secret, &inherited, &own)? {
                    return Err(Error::Invalid(format!(
                        "{config}: the content contains the value of secret {name} of namespace {}; create a secret in \
                         {}, and refer to it instead",
                        secret.namespace,
                        publish.key.namespace()
                    )));
                }
            }
        }
        Ok(())
    }

    /// Whether the content has a value of a secret more often than the stored `versions` that refer to it, and than
    /// the `overrides` that hide them. Only a secret that the caller may read is checked. Otherwise a rejection would
    /// confirm a guess.
    fn adds_secret_value(
        &self,
        caller: &Caller,
        content: &[u8],
        secret_id: &SecretId,
        versions: &[SelectedVersion],
        overrides: &[SelectedVersion],
    ) -> Result<bool> {
        let secrets = self.state.secrets();
        let may_read = SecretAccess(&self.access).may_read(&caller.identity, secret_id);
        let Some(secret) = secrets.get(secret_id).filter(|_| may_read) else {
            return Ok(false);
        };

        let name = &secret_id.name;
        for version in &secret.versions {
            let is_pinned = versions
                .iter()
                .any(|config| config.pins().get(name) == Some(version.number));
            let value = match self.resolver.decrypt(secret_id, &version.value) {
                // The encryption key of an old secret version may have been retired.
                Err(_) if !is_pinned => continue,
                value => value?,
            };
            let adds_escaped_value = |escape: Escape| {
                let mut escaped_value = Vec::new();
                escape.append(&value, &mut escaped_value);
                // Compare the number of occurrences outside references, because a weak value such as `postgres` can
                // also be a harmless part of the stored content or of a secret's name.
                let count_occurrences = |content: &[u8]| {
                    memmem::find_iter(&reference::replace(content, |_| Some(b"\0")), &escaped_value).count()
                };
                let versions_using_secret =
                    versions.iter().filter(|config| config.pins().get(name).is_some());
                let stored_counts = versions_using_secret
                    .chain(overrides)
                    .map(|config| count_occurrences(config.content()));
                count_occurrences(content) > stored_counts.max().unwrap_or(0)
            };
            if Escape::ALL.into_iter().any(adds_escaped_value) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn pinned_names(versions: &[SelectedVersion]) -> impl Iterator<Item = &str> {
    versions.iter().flat_map(|version| version.pins().names())
}

/// Whether the publish may send a secret to listeners that do not get it yet, and so may not have permission to read
/// it.
fn may_expose_secret_to_new_listeners(publish: &Publish, stored: &StoredConfigVersions) -> bool {
    let covers_same_listeners = |version: &SelectedVersion| match (version, &publish.version) {
        (SelectedVersion::Stable(_), _) => true,
        (SelectedVersion::Gray(gray), VersionSelector::Gray { rule, .. }) => gray.rule == *rule,
        (SelectedVersion::Gray(_), VersionSelector::Stable) => false,
    };
    let versions: Vec<_> = stored.iter().filter(covers_same_listeners).collect();
    let is_newly_pinned = |request: &PinRequest| {
        versions
            .iter()
            .all(|version| version.pins().get(&request.name).is_none())
    };
    publish.secrets.iter().any(is_newly_pinned)
}

/// Returns a warning if the publish removes references to secrets. A rollback to content with a hard-coded password
/// does that, for example.
fn removed_references_warning(publish: &Publish, stored: &StoredConfigVersions) -> Option<String> {
    let replaced_version = stored
        .iter()
        .find(|version| version.gray_name() == publish.version.gray_name())?;
    let names = Vec::from_iter(
        replaced_version
            .pins()
            .names()
            .filter(|name| publish.secrets.iter().all(|request| request.name != *name)),
    )
    .join(", ");
    (!names.is_empty()).then(|| {
        format!(
            "{} no longer refers to secret {names}, so applications do not get its current value",
            config_display_name(&publish.key)
        )
    })
}
