//! Sets, lists, removes and exports secrets. A new value reaches applications through an ordinary release.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::Configs;
use crate::access::CallerPermissions;
use crate::access::secret_permissions::SecretAccess;
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use crate::base::error_mapping::{table_read_error, unexpected_outcome_error};
use crate::clients::ClientMetricsRequest;
use crate::peer_queries::SecretListenerPermissionQuery;
use crate::release::{Release, ReleaseResult};
use crate::secret_resolver::check_resolved_size;
use domain::access::{Action, Kind, Resource};
pub use domain::api::releases::SecretRelease;
use domain::config::batch::BatchStepOperation;
use domain::config::{Query, Rotation, SelectedVersion};
use domain::model::{ConfigKey, NamespaceId};
use domain::secret::listing::{ListedSecret, SecretList, SecretUser};
use domain::secret::{
    NAME_LENGTH_MAX, Secret, SecretError, SecretId, SecretVersion, VALUE_BYTES_MAX, is_valid_name, reference,
};
use domain::state::{Command, Outcome, SecretEdit, encode_secret};
use engine::clock;
use engine::error::{Error, Result};

/// Maximum number of configs listed in the warnings about a secret.
const CONFIGS_IN_WARNING_MAX: usize = 5;

/// The operations on secrets.
#[derive(Clone, Copy, Debug)]
pub struct SecretStore<'a>(&'a Configs);

impl Configs {
    /// Returns the operations on secrets.
    pub fn secrets(&self) -> SecretStore<'_> {
        SecretStore(self)
    }

    /// Checks that clients may be queried for their cached content of a config.
    ///
    /// # Errors
    /// The content may contain the value of a secret.
    pub fn check_may_query_client_caches(&self, request: &ClientMetricsRequest) -> Result<()> {
        // A client metrics request includes the config key `dataId+group+namespace`, with `public` for the default
        // namespace. The Data ID and the group may also contain `+`, so every suffix is checked as a namespace.
        let suffixes = |key: &'_ String| {
            key.match_indices('+')
                .skip(1)
                .map(|(at, _)| NamespaceId::new(&key[at + 1..]))
                .collect::<Vec<_>>()
        };
        if request
            .keys
            .iter()
            .flat_map(suffixes)
            .any(|id| self.releases.resolver.protects_namespace(&id))
        {
            Err(Error::Invalid(
                "clients cannot be asked for their cached configs in a namespace with secrets".to_owned(),
            ))
        } else {
            Ok(())
        }
    }
}

impl SecretStore<'_> {
    /// Stores a new version of a secret, and releases it to all configs that use the secret. `converted` is a config
    /// that is about to refer to a new secret; its listeners must be able to read it.
    ///
    /// # Errors
    /// Same as [`Releases::execute`](crate::release::Releases::execute). If only the release fails, the new
    /// version is stored but reaches no application.
    pub async fn set(
        self,
        caller: &Caller,
        id: &SecretId,
        value: &str,
        converted: Option<&ConfigKey>,
    ) -> Result<SecretRelease> {
        let configs = self.0;
        let mut warnings = Vec::new();
        self.check_request(caller, id, value)?;
        let users = configs.state.versions_using_secret(id);
        if let Some(key) = converted {
            self.check_conversion_to_secret(caller, id, key, &mut warnings)
                .await?;
        }
        let encrypted = configs
            .releases
            .resolver
            .encrypt(id, value.as_bytes(), &mut warnings)
            .await?;
        for user in &users {
            warnings.extend(self.check_value_in_config(caller, id, value, user).await?);
        }
        if users.is_empty() {
            warnings.extend(self.unused_secret_warnings(caller, id).await?);
        }
        warnings.dedup();
        let mut caller = caller.clone();
        caller.release_options.planning_warnings.clone_from(&warnings);
        if caller.release_options.reason.is_empty() {
            caller.release_options.reason = format!("set secret {}", id.name);
        }
        // The dry run comes first, so that no secret version is stored for a release that an approval rule or a
        // permission check rejects.
        let mut result = SecretRelease {
            version: None,
            configs: users.len(),
            released: self.release_version(&caller.with_dry_run(), id, 0).await?,
        };
        if !caller.release_options.is_dry_run {
            let version = SecretVersion {
                number: 0,
                value: encrypted,
                created_ms: clock::wall_ms(),
                user: caller.user().to_owned(),
            };
            let number = self.propose(&caller, id, SecretEdit::Put(version)).await?;
            (result.version, result.released) =
                (Some(number), self.release_version(&caller, id, number).await?);
        }
        result.released.warnings.extend(warnings);
        Ok(result)
    }

    fn check_request(self, caller: &Caller, id: &SecretId, value: &str) -> Result<()> {
        check_name(id)?;
        SecretAccess(&self.0.releases.access).check_write_permission(caller, id)?;
        // The secrets of a deleted namespace are still served, so they can still be rotated.
        if self.get(id).is_err() && !self.0.state.config_namespaces().contains(&id.namespace) {
            self.0.namespaces.get(id.namespace.as_public_str())?;
        }
        self.0.log.check_namespace_writable(caller, &id.namespace)?;
        match value.len() {
            0 => Err(Error::Invalid(
                "the value of a secret must not be empty".to_owned(),
            )),
            1..=VALUE_BYTES_MAX => self.0.releases.check_memory(&Release::default(), value.len()),
            _ => Err(Error::TooLarge(format!(
                "the value of a secret must not exceed {} KiB",
                VALUE_BYTES_MAX >> 10
            ))),
        }
    }

    async fn check_conversion_to_secret(
        self,
        caller: &Caller,
        id: &SecretId,
        key: &ConfigKey,
        warnings: &mut Vec<String>,
    ) -> Result<()> {
        self.0
            .releases
            .check_permission(caller, Resource::config(key), Action::Read)?;
        if !self.0.state.versions_using_secret(id).is_empty() {
            return Err(Error::Conflict(format!(
                "secret {} is already in use; choose another name",
                id.name
            )));
        }
        if caller.release_options.is_forced {
            return Ok(());
        }
        let check = SecretListenerPermissionQuery::new(key, [id.name.as_str()].into_iter());
        self.0.releases.resolver.check_listeners(check, warnings).await
    }

    /// Checks the size and syntax of a config's content with the secret's new value substituted. A value that a parser
    /// would change or reject is an error, unless the release is forced. Returns a syntax warning, if any.
    async fn check_value_in_config(
        self,
        caller: &Caller,
        id: &SecretId,
        value: &str,
        user: &SelectedVersion,
    ) -> Result<Option<String>> {
        let secrets = self.0.state.secrets();
        check_resolved_size(user.content(), |name| {
            let secret = secrets
                .get(&SecretId::new(&id.namespace, name))
                .filter(|_| name != id.name);
            let pinned = secret.and_then(|secret| secret.version(user.pins().get(name)?));
            pinned.map_or(value.len(), |version| version.value.plaintext_len())
        })?;
        let releases = &self.0.releases;
        let mut problem = releases
            .check_secret_value_in_config(caller, &id.name, value, user)
            .await?;
        if let Some(problem) = problem.take_if(|_| !caller.release_options.is_forced) {
            return Err(Error::Invalid(problem));
        }

        let step = Rotation::new(id, 0, None, 0).step(user, &self.0.authorship(caller));
        let config = releases.config_name_for_caller(caller, user.key());
        if let BatchStepOperation::Publish(publish) = step.change
            && let Some(warning) = releases
                .syntax
                .check_secret_value(&publish, &config, &id.name, value.as_bytes())
                .await?
        {
            return Ok(Some(warning));
        }
        Ok(problem)
    }

    /// Warnings for a secret that no config uses: a requested proposal is skipped, or configs contain a reference to
    /// the secret as literal text.
    async fn unused_secret_warnings(self, caller: &Caller, id: &SecretId) -> Result<Vec<String>> {
        let visible = self.permissions(caller).visibility_filter_or_empty(Kind::Config);
        let state = Arc::clone(&self.0.state);
        let secret = id.clone();
        let literal = engine::blocking::spawn_blocking(move || {
            let mut names = Vec::new();
            state.for_each(&Query::all(secret.namespace), &visible, |entry| {
                if names.len() < CONFIGS_IN_WARNING_MAX
                    && reference::find_all(&entry.content).any(|found| found.name == secret.name)
                {
                    names.push(format!("{}/{}", entry.key.group(), entry.key.data_id()));
                }
            });
            names
        });
        let literal = literal
            .await
            .map_err(|error| Error::Internal(error.to_string()))?;
        let literal = literal.into_iter().map(|name| {
            format!("{name} contains the reference as literal text, because it is older than the secret; choose Resolve references on its page in the console, or publish it again with `rnacos config put`")
        });
        let not_proposed = caller.release_options.proposal.map(|_| {
            format!(
                "no config uses secret {}, so the value is set immediately, without a proposal",
                id.name
            )
        });
        Ok(not_proposed.into_iter().chain(literal).collect())
    }

    /// Releases a new version of a secret to all configs that use it.
    async fn release_version(self, caller: &Caller, id: &SecretId, number: u64) -> Result<ReleaseResult> {
        let state = &self.0.state;
        let authorship = self.0.authorship(caller);
        let rotation = Rotation::new(id, number, None, authorship.history_max);
        let mut nothing = ReleaseResult {
            is_dry_run: caller.release_options.is_dry_run,
            ..ReleaseResult::default()
        };
        // The version of an unused secret is released when it is stored.
        if state.rotation_changes(&rotation).is_empty() && (number == 0 || self.get(id)?.released == number) {
            nothing.warnings = Box::pin(self.0.releases.report_lapsed_schedules(caller)).await?;
            return Ok(nothing);
        }
        match Box::pin(self.0.releases.rotate(caller, &rotation, authorship)).await {
            Err(Error::Conflict(_)) if rotation.is_superseded(&state.secrets()) => {
                nothing.warnings.push(SecretError::Superseded.to_string());
                Ok(nothing)
            }
            released => released,
        }
    }

    /// Removes a secret with all its versions.
    ///
    /// # Errors
    /// The secret does not exist or is in use, or the caller may not change it.
    pub async fn remove(self, caller: &Caller, id: &SecretId) -> Result<()> {
        check_name(id)?;
        SecretAccess(&self.0.releases.access).check_write_permission(caller, id)?;
        if caller.release_options.proposal.is_some() {
            return Err(Error::Invalid(
                "deleting a secret cannot be proposed or scheduled, because it changes no config".to_owned(),
            ));
        }
        self.get(id)?;
        if !caller.release_options.is_dry_run {
            return self.propose(caller, id, SecretEdit::Remove).await.map(drop);
        }
        let secret = id.clone();
        if read_storage(&self.0.state, move |state| state.is_secret_in_use(&secret)).await? {
            Err(rejection_error(id, SecretError::InUse))
        } else {
            Ok(())
        }
    }

    /// Returns the encrypted versions of a secret, as they are stored.
    ///
    /// # Errors
    /// The secret does not exist.
    pub fn stored_row(self, id: &SecretId) -> Result<Bytes> {
        Ok(encode_secret(&*self.get(id)?))
    }

    /// A secret with all its versions. A missing one is an error.
    pub fn get(self, id: &SecretId) -> Result<Arc<Secret>> {
        let secret = self.0.state.secrets().get(id).cloned();
        secret.ok_or_else(|| rejection_error(id, SecretError::Missing))
    }

    /// Replaces a secret in a read-only replica with the copy from the primary cluster.
    pub async fn copy(self, id: &SecretId, secret: Secret) -> Result<()> {
        self.propose(&Caller::registry_sync(), id, SecretEdit::Copy(secret))
            .await
            .map(drop)
    }

    /// Records an export in the audit log, and returns the content of a config version with its secrets resolved.
    ///
    /// # Errors
    /// The version does not exist, the caller may not read it, or the audit log cannot be written.
    pub async fn export(self, caller: &Caller, key: &ConfigKey, gray_name: &str) -> Result<String> {
        let version = self
            .0
            .state
            .all_versions(key)
            .iter()
            .find(|version| version.gray_name() == gray_name);
        let version = version.ok_or_else(|| Error::NotFound("config data not exist".to_owned()))?;
        if version.pins().is_empty() {
            return Ok(String::from_utf8_lossy(version.content()).into_owned());
        }
        let (content, _) = self
            .0
            .releases
            .resolver
            .resolve(&caller.identity, &version)
            .await?;
        for name in version.pins().names() {
            self.propose(
                caller,
                &SecretId::new(&key.namespace_id(), name),
                SecretEdit::Export(key.clone()),
            )
            .await?;
        }
        Ok(String::from_utf8_lossy(&content).into_owned())
    }

    /// Lists the secrets of a namespace that the caller may read or write.
    ///
    /// # Errors
    /// The namespace does not exist, or the caller has no permission for any of its secrets.
    pub fn list(self, caller: &Caller, namespace: &NamespaceId) -> Result<SecretList> {
        let permissions = self.permissions(caller);
        let state = &self.0.state;
        let visible = permissions.visibility_filter(Kind::Secret, Some(namespace))?;
        let visible_configs = permissions.visibility_filter_or_empty(Kind::Config);
        let secrets = state.secrets();
        let versions = state.versions_with_secrets();
        let mut users = BTreeMap::<&str, (Vec<_>, BTreeSet<_>)>::new();
        let mut open = state.proposals().map_err(table_read_error)?;
        open.retain(|it| {
            it.phase == domain::proposal::ProposalStatus::Open
                && !it.rotation.as_ref().is_some_and(|it| it.is_superseded(&secrets))
        });
        for version in versions
            .iter()
            .filter(|version| version.key().namespace() == namespace.as_str())
        {
            for (name, number) in version.pins().iter() {
                let user = visible_configs
                    .is_visible(&Resource::config(version.key()))
                    .then(|| SecretUser {
                        group_name: version.key().group().to_owned(),
                        data_id: version.key().data_id().to_owned(),
                        gray_name: version.gray_name().to_owned(),
                        version: number,
                    });
                users.entry(name).or_default().extend([(user, number)]);
            }
        }
        let listed = secrets.in_namespace(namespace);
        let listed =
            listed.filter(|(id, _)| visible.is_visible(&Resource::secret(namespace.as_str(), &id.name)));
        let listed = listed.map(|(id, secret)| {
            let (users, mut pinned) = users.remove(&*id.name).unwrap_or_default();
            pinned.extend(
                open.iter()
                    .flat_map(|it| it.secret_versions(id))
                    .filter(|it| *it > 0),
            );
            ListedSecret::new(id, secret, users, pinned)
        });
        let mut warnings = permissions
            .require_administrator()
            .map(|()| self.operator_warnings(namespace))
            .unwrap_or_default();
        if state.has_secrets() && SecretAccess(&self.0.releases.access).uses_stored_token_key() {
            warnings.push(
                "login tokens are signed with a key that backups contain, so a backup gives access to the values; give \
                 all nodes the key file, and finish the upgrade to feature level 10".to_owned(),
            );
        }
        Ok(SecretList {
            secrets: listed.collect(),
            has_key: !self.0.releases.resolver.fingerprints().is_empty(),
            warnings,
        })
    }

    fn operator_warnings(self, listed: &NamespaceId) -> Vec<String> {
        let secrets = self.0.state.secrets();
        let mut warnings = self.0.releases.resolver.problems();
        let unlisted = secrets
            .namespaces()
            .into_iter()
            .filter(|id| *id != listed && self.0.namespaces.get(id.as_public_str()).is_err());
        warnings.extend(unlisted.map(|id| {
            format!("namespace {id} is not listed, but still has secrets; see `rnacos secret ls -n {id}`")
        }));
        warnings
    }

    fn permissions(self, caller: &Caller) -> CallerPermissions {
        CallerPermissions::new(&self.0.releases.access, caller.clone())
    }

    async fn propose(self, caller: &Caller, id: &SecretId, edit: SecretEdit) -> Result<u64> {
        match self
            .0
            .log
            .propose(caller, Command::Secret(Box::new((id.clone(), edit))))
            .await?
        {
            Outcome::SecretDone(number) => Ok(number),
            Outcome::SecretRefused(error) => Err(rejection_error(id, error)),
            other => Err(unexpected_outcome_error(other)),
        }
    }
}

fn check_name(id: &SecretId) -> Result<()> {
    if is_valid_name(&id.name) {
        Ok(())
    } else {
        Err(Error::Invalid(format!(
            "invalid secret name: use 1 to {NAME_LENGTH_MAX} letters, digits, `.`, `_` and `-`"
        )))
    }
}

fn rejection_error(id: &SecretId, error: SecretError) -> Error {
    match error {
        SecretError::Missing => Error::NotFound(format!(
            "secret {} does not exist in namespace {}",
            id.name, id.namespace
        )),
        error => Error::Conflict(format!("cannot change secret {}: {error}", id.name)),
    }
}
