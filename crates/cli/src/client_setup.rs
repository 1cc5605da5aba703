//! Builds the client of a command from its flags, a profile and the settings.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::path::PathBuf;

use parking_lot::Mutex;

use crate::arguments::server::ConnectionArgs;
use crate::confirm::{ConfirmationSource, confirm};
use crate::output::warn;
use crate::server_selection::connect_address;
use crate::{Failure, profile, users};
use client::{Client, Credentials, ReadConsistency, TlsFiles, Transport};
use domain::model::address;
use settings::Settings;

/// The client that has resolved the names of namespaces. The command continues with its login and its node.
static KEPT_CLIENT: Mutex<Option<Client>> = Mutex::new(None);

/// Context of a command: the API client and the output format.
pub(crate) struct Context {
    pub(crate) client: Client,
    pub(crate) json: bool,
    /// Whether every write must be confirmed by the user.
    pub(crate) is_protected: bool,
    /// Whether to show the user how to revert a release.
    pub(crate) offers_undo: bool,
    /// Whether namespace IDs are used without checking that they exist.
    pub(crate) forces_namespace: bool,
    /// From `--wait`: how long a release of several configs waits for their listeners, in seconds.
    pub(crate) wait_seconds: Option<u64>,
}

impl Context {
    /// Creates the context for a command that may write. Its reads are never stale, so it cannot wrongly conclude that
    /// there is nothing to do.
    pub(crate) fn open(server: &ConnectionArgs, settings: &Settings) -> Result<Context, Failure> {
        Context::with_read_consistency(server, settings, ReadConsistency::Linearizable)
    }

    /// Creates the context for a read-only command. It also works without a leader, with a warning.
    pub(crate) fn read_only(server: &ConnectionArgs, settings: &Settings) -> Result<Context, Failure> {
        Context::with_read_consistency(server, settings, ReadConsistency::PreferLinearizable)
    }

    fn with_read_consistency(
        server: &ConnectionArgs,
        settings: &Settings,
        reads: ReadConsistency,
    ) -> Result<Context, Failure> {
        // RNACOS_URL in the environment may be left over from working with another server.
        let has_url_flag = server.url.is_some() && server.url != profile::url_from_env();
        let known = server
            .profile
            .as_deref()
            .map(|name| profile::read_and_validate_profile(name, has_url_flag))
            .transpose()
            .map_err(Failure::Failed)?
            .unwrap_or_default();
        let login = resolve_credentials(server, &known)?;
        let url = flag_or_profile_value(&server.url, known.get("RNACOS_URL"));
        if let Some(profile_url) = known.get("RNACOS_URL") {
            check_profile_url(profile_url, url.as_deref().filter(|_| has_url_flag))?;
        }
        let grpc_port = url.is_none().then_some(settings.network.grpc_port);
        let login = match login {
            Credentials::None if url.is_none() => {
                Credentials::LocalCli(settings.storage.dir.clone(), users::local_admin_token)
            }
            login => login,
        };
        let own = || {
            let host = connect_address(settings.network.host).to_string();
            format!(
                "http://{}",
                address::join_host_port(&host, settings.network.http_port)
            )
        };
        let url = url.unwrap_or_else(own);
        let file = |given: &Option<PathBuf>, name: &str| {
            let given = given.clone();
            given.or_else(|| known.get(name).map(Into::into))
        };
        let files = TlsFiles {
            ca_file: file(&server.ca_file, "RNACOS_CA_FILE"),
            certificate: file(&server.cert_file, "RNACOS_CERT_FILE"),
            key: file(&server.key_file, "RNACOS_KEY_FILE"),
        };
        let transport = Transport::new(&url, login, &files)?
            .with_grpc_port(grpc_port)
            .with_read_consistency(reads);
        let transport = transport.with_warning_handler(|warnings| warnings.lines().for_each(warn));
        Ok(Context {
            client: take_kept_client(reads)?.unwrap_or_else(|| Client::new(transport)),
            json: server.json,
            offers_undo: true,
            forces_namespace: server.force_namespace,
            wait_seconds: None,
            is_protected: profile::is_protected(&known).map_err(Failure::Failed)?,
        })
    }

    /// Passes the client on to the next context of this process.
    pub(crate) fn keep_client(self) {
        *KEPT_CLIENT.lock() = Some(self.client);
    }

    /// Checks that the namespaces of a command exist; see [`crate::typo_hints::check_namespace`].
    pub(crate) async fn check_namespaces(mut self, ids: &[&str]) -> Result<Context, Failure> {
        for id in ids.iter().filter(|_| !self.forces_namespace) {
            crate::typo_hints::check_namespace(&mut self.client, id).await?;
        }
        Ok(self)
    }

    /// Asks for confirmation before a write if the server is marked as protected. `shown` describes the write.
    pub(crate) fn confirm_write(&self, shown: &str) -> Result<(), Failure> {
        if !self.is_protected {
            return Ok(());
        }
        confirm(shown, ConfirmationSource::Terminal)
    }

    /// Shows changes, and asks a user at a terminal unless `yes` is set. Only a protected server stops a script.
    pub(crate) fn confirm_on_terminal(&self, changes: &str, yes: bool) -> Result<(), Failure> {
        if self.is_protected || (!yes && std::io::stdin().is_terminal()) {
            return confirm(changes, ConfirmationSource::Terminal);
        }
        engine::terminal::print_error(changes.trim_end());
        Ok(())
    }

    /// Shows changes and asks for confirmation, unless `yes` is set and the server is not marked as protected.
    pub(crate) fn confirm_changes(&self, shown: &str, yes: bool) -> Result<(), Failure> {
        if !self.asks_first(yes) {
            return Ok(());
        }
        confirm(shown, ConfirmationSource::Terminal)
    }

    /// Whether [`Context::confirm_changes`] asks.
    pub(crate) fn asks_first(&self, yes: bool) -> bool {
        !yes || self.is_protected
    }
}

/// Only `--url` may replace the URL of a profile.
fn check_profile_url(profile_url: &str, url_flag: Option<&str>) -> Result<(), Failure> {
    if let Some(url) = url_flag {
        if url != profile_url {
            warn("--url overrides the server URL in the profile");
        }
        return Ok(());
    }

    let variable = flag_or_profile_value(&profile::url_from_env(), None);
    if variable
        .is_some_and(|url| !url.is_empty() && url.trim_end_matches('/') != profile_url.trim_end_matches('/'))
    {
        return Err(Failure::Failed(
            "RNACOS_URL and the profile name different servers; unset RNACOS_URL, or select no profile"
                .to_owned(),
        ));
    }
    Ok(())
}

fn take_kept_client(reads: ReadConsistency) -> Result<Option<Client>, Failure> {
    let Some(mut client) = KEPT_CLIENT.lock().take() else {
        return Ok(None);
    };
    if reads == ReadConsistency::Linearizable {
        if client.read_consistency() == ReadConsistency::Local {
            return Err(Failure::Failed(
                "nothing was changed: the node has no leader to confirm its list of namespaces; try again"
                    .to_owned(),
            ));
        }
        client.set_read_consistency(reads);
    }
    Ok(Some(client))
}

/// Returns the value of a flag or environment variable, falling back to the profile.
fn flag_or_profile_value(given: &Option<String>, in_profile: Option<&String>) -> Option<String> {
    // In a container environment, the value may be wrapped in quotes.
    let plain = |given: &String| settings::strip_quotes(given).unwrap_or_else(|| given.clone());
    given.as_ref().map(plain).or_else(|| in_profile.cloned())
}

fn resolve_credentials(
    server: &ConnectionArgs,
    profile: &BTreeMap<String, String>,
) -> Result<Credentials, Failure> {
    // An explicit user name takes precedence over the token of a profile.
    let token_of_profile = profile.get("RNACOS_TOKEN").filter(|_| server.user.is_none());
    // The flag `--user` also takes precedence over a token in the environment.
    let is_token_replaced =
        profile::is_flag(&server.user, "RNACOS_USER") && !profile::is_flag(&server.token, "RNACOS_TOKEN");
    match (
        flag_or_profile_value(&server.token, token_of_profile).filter(|_| !is_token_replaced),
        flag_or_profile_value(&server.user, profile.get("RNACOS_USER")),
        flag_or_profile_value(&server.password, profile.get("RNACOS_PASSWORD")),
    ) {
        (Some(token), ..) => Ok(Credentials::Token(token)),
        (None, Some(user), Some(password)) => Ok(Credentials::Password(user, password)),
        (None, Some(user), None) => Err(Failure::Failed(format!(
            "no password for user {user}; set RNACOS_PASSWORD"
        ))),
        (None, None, _) => Ok(Credentials::None),
    }
}
