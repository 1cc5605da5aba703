//! Imports the initial data of a new cluster, which serves no clients yet.

use std::sync::Arc;

use super::{AccountImportState, ImportJobs, ImportOptions, ImportSource, Outcome};
use crate::follow::RegistryAddress;
use domain::access::{ADMINISTRATOR_ROLE, DirectoryEdit, PasswordHash};
use domain::state::Outcome as StateOutcome;
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use migration::report::Report;
use rnacos_service::base::blocking::run_blocking;
use rnacos_service::base::caller::{Caller, Identity};
use settings::{InitialData, Secret};

impl ImportJobs {
    /// Imports all data, overwriting that of an interrupted attempt. The password of `administrator` overrides an
    /// imported one.
    ///
    /// # Errors
    /// The source cannot be read, one of its configs was not imported, or it has an administrator with a publicly
    /// known password although applications must log in.
    pub fn import_initial_data<'a>(
        &'a self,
        data: &'a InitialData,
        administrator: Option<&'a (String, Secret)>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let configured = match administrator.cloned() {
                Some((user, password)) => Some((user, hash_password(password).await?)),
                None => None,
            };
            if let Some(source) = ImportSource::from_initial_data(data)
                .await
                .map_err(Error::Invalid)?
            {
                let name = source.to_string();
                let options = ImportOptions {
                    accounts: Arc::new(AccountImportState::for_initial_data(configured.clone())),
                    ..initial_options(&source)
                };
                let report = self.run_to_completion(source, options).await?;
                check_report(&report).map_err(|reason| Error::Invalid(format!("{name}: {reason}")))?;
                tracing::warn!(
                    "imported {} configs from {name}, which is no longer read or written: all changes are stored in the data \
                 directory, so back that up. To copy later additions, use `rnacos import`",
                    report.md5s.len()
                );
            }
            self.designate_administrator(configured, &local_caller()).await
        })
    }

    async fn designate_administrator(
        &self,
        configured: Option<(String, PasswordHash)>,
        caller: &Caller,
    ) -> Result<()> {
        let access = &self.importer.access;
        let directory = access.user_directory();
        let imported = directory
            .users_with_role(ADMINISTRATOR_ROLE)
            .find_map(|name| Some((name, directory.user(name)?)));
        let (user, password): (Box<str>, _) = match (configured, imported) {
            (Some((user, password)), _) => {
                if directory.user(&user).is_some() {
                    tracing::warn!(
                        "RNACOS_INIT_ADMIN_PASSWORD replaces the imported password of {user}: applications that log in as this user need the new one"
                    );
                }
                (user.into(), password)
            }
            (None, Some((name, user))) => (name.into(), user.password.clone()),
            (None, None) => return Ok(()),
        };
        let first = DirectoryEdit::CreateFirstAdmin {
            user: user.clone(),
            password: password.clone(),
        };
        if access.accounts.propose_edit(first, caller).await? == StateOutcome::AccessDone {
            return Ok(());
        }

        // The import or an interrupted attempt has already created an administrator.
        let account = match directory.user(&user) {
            Some(stored) if stored.password == password => None,
            Some(_) => Some(DirectoryEdit::SetPassword {
                user: user.clone(),
                password,
                keep_tokens: false,
            }),
            None => Some(DirectoryEdit::CreateUser {
                user: user.clone(),
                password,
            }),
        };
        let binding = (!directory.has_binding(&user, ADMINISTRATOR_ROLE)).then(|| DirectoryEdit::Bind {
            role: ADMINISTRATOR_ROLE.into(),
            user,
        });
        for edit in account.into_iter().chain(binding) {
            access.accounts.apply_edit(edit, caller).await?;
        }
        Ok(())
    }
}

async fn hash_password(password: Secret) -> Result<PasswordHash> {
    let hash = run_blocking(move || PasswordHash::from_password(password.expose())).await?;
    hash.map_err(|error| Error::Invalid(error.to_string()))
}

fn local_caller() -> Caller {
    Caller {
        identity: Identity::LocalCli,
        ..Caller::default()
    }
}

pub(super) fn initial_options(source: &ImportSource) -> ImportOptions {
    ImportOptions {
        overwrites: true,
        message: format!("from {source}"),
        registry: source.registry_address().as_deref().map(RegistryAddress::new),
        since: None,
        ignores_base: false,
        caller: local_caller(),
        accounts: Arc::default(),
        confirmations: Arc::default(),
    }
}

/// Logs the remarks of a report. A missing config is an error, because SDKs would delete their copy of it.
fn check_report(report: &Report) -> std::result::Result<(), String> {
    for (item, result) in report.items().iter().filter(|(_, result)| !result.why.is_empty()) {
        tracing::warn!(
            item,
            is_imported = result.outcome != Outcome::Refused,
            reason = result.why,
            "initial data"
        );
    }
    for skipped in report.skipped_items() {
        tracing::warn!(
            item = skipped.what,
            is_imported = false,
            reason = skipped.why,
            "initial data"
        );
    }
    let missing = report
        .differing
        .iter()
        .flatten()
        .next()
        .or(report.unread_config.as_ref());
    let missing = missing.map(|name| format!("{name} was not imported; see the warnings above"));
    report.abort_reason.clone().or(missing).map_or(Ok(()), Err)
}
