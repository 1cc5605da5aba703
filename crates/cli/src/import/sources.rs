//! Import sources.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use tokio::sync::mpsc::Sender;

use crate::Failure;
use crate::arguments::import::RemoteRegistryArgs;
use client::http::{Route, Tls, Url};
use client::{Client, ClientError, Credentials, TlsFiles, Transport};
use domain::follow::LastSyncedEntry;
use domain::model::{ConfigKey, Md5, without_credentials};
use migration::administrators::source_administrators;
use migration::archive::read_archive;
use migration::batcher::ImportFilter;
use migration::item::{Item, SourceEvent};
use migration::last_synced::{remote_md5s, source_md5s};
use migration::live_server::{self, SourceProduct};
use migration::r_nacos::{fetch_backup, read_data_dir, read_export_file, read_file};
use migration::source::{SourceError, read_blocking};
use migration::sql_dump::{Dump, DumpOptions};

/// The error for `import mysql` in a build without the feature `mysql`.
pub(super) const MYSQL_UNSUPPORTED_MESSAGE: &str = "this binary was built without `import mysql`; install an rnacos package, or build with `cargo build --release \
     --features mysql`";

/// The source of an import.
pub(super) enum ImportOrigin {
    /// A running server.
    LiveServer(Box<Route>, Credentials, SourceProduct),
    /// A running r-nacos, and the token for downloading its export file.
    Backup(Box<Route>, String),
    #[cfg(feature = "mysql")]
    /// A database URL, credentials that override those in the URL, and the time zone of its timestamps.
    Mysql(
        String,
        Option<migration::mysql::DatabaseCredentials>,
        Option<migration::database::Zone>,
    ),
    Sql(PathBuf, Dump),
    File(PathBuf),
    Directory(PathBuf),
    Zip {
        file: PathBuf,
        namespace: String,
        /// The MCP servers and agents that the user has named.
        entries: Vec<String>,
    },
}

impl fmt::Display for ImportOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ImportOrigin::LiveServer(route, ..) | ImportOrigin::Backup(route, _) => {
                f.write_str(&without_credentials(&format!("{:?}", route.url)))
            }
            #[cfg(feature = "mysql")]
            ImportOrigin::Mysql(url, ..) => f.write_str(&without_credentials(
                url.rsplit_once('@').map_or(url, |(_, place)| place),
            )),
            ImportOrigin::File(path)
            | ImportOrigin::Sql(path, _)
            | ImportOrigin::Directory(path)
            | ImportOrigin::Zip { file: path, .. } => {
                f.write_str(&crate::standard_streams::source_name(path))
            }
        }
    }
}

impl ImportOrigin {
    pub(super) fn nacos(remote: &RemoteRegistryArgs) -> Result<ImportOrigin, Failure> {
        Ok(ImportOrigin::LiveServer(
            Box::new(remote_registry_route(remote)?),
            remote_credentials(remote)?,
            SourceProduct::Nacos,
        ))
    }

    #[cfg(feature = "mysql")]
    pub(super) fn mysql(
        url: String,
        user: Option<String>,
        password: Option<String>,
        zone: Option<&str>,
    ) -> Result<ImportOrigin, Failure> {
        let password = password.unwrap_or_default();
        Ok(ImportOrigin::Mysql(
            url,
            user.map(|user| migration::mysql::DatabaseCredentials { user, password }),
            zone.map(str::parse).transpose().map_err(Failure::Failed)?,
        ))
    }

    #[cfg(not(feature = "mysql"))]
    pub(super) fn mysql(
        _: String,
        _: Option<String>,
        _: Option<String>,
        _: Option<&str>,
    ) -> Result<ImportOrigin, Failure> {
        Err(Failure::Failed(MYSQL_UNSUPPORTED_MESSAGE.to_owned()))
    }

    pub(super) fn sql(
        path: PathBuf,
        database: Option<String>,
        zone: Option<&str>,
    ) -> Result<ImportOrigin, Failure> {
        let zone = zone.map(str::parse).transpose().map_err(Failure::Failed)?;
        let options = DumpOptions {
            database,
            zone,
            now_ms: engine::clock::wall_ms(),
        };
        let mut file = std::fs::File::open(&path).map_err(Failure::file_error_mapper(&path))?;
        match Dump::load(&mut file, &std::env::temp_dir(), options) {
            Ok(dump) => Ok(ImportOrigin::Sql(path, dump)),
            Err(error) => Err(Failure::Failed(format!(
                "nothing was imported: {}: {error}",
                path.display()
            ))),
        }
    }

    /// Number of items that are read ahead. Only those of a running server come without megabytes of history.
    pub(super) fn read_ahead_items(&self) -> usize {
        if matches!(self, ImportOrigin::LiveServer(..)) {
            64
        } else {
            2
        }
    }

    pub(super) fn r_nacos(remote: &RemoteRegistryArgs) -> Result<ImportOrigin, Failure> {
        let path = Path::new(&remote.at);
        if path.is_dir() {
            return Ok(ImportOrigin::Directory(path.to_owned()));
        }
        if path.is_file() {
            return Ok(ImportOrigin::File(path.to_owned()));
        }
        if !remote.at.contains(':') {
            let reason = format!(
                "{} is not a file or directory; a URL must start with http://",
                remote.at
            );
            return Err(Failure::Failed(reason));
        }
        let route = Box::new(remote_registry_route(remote)?);
        Ok(match &remote.remote_token {
            Some(token) => ImportOrigin::Backup(route, token.clone()),
            None => ImportOrigin::LiveServer(route, remote_credentials(remote)?, SourceProduct::RNacos),
        })
    }

    /// Checks that the selected namespaces exist, if the source is a running registry.
    pub(super) async fn check_namespaces(&self, wanted: &ImportFilter) -> Result<(), Failure> {
        let ImportOrigin::LiveServer(route, login, _) = self else {
            return Ok(());
        };
        let mut client = Client::new(Transport::with_route((**route).clone(), login.clone())?);
        for id in wanted.selected_namespaces() {
            let checked = crate::typo_hints::check_namespace(&mut client, id).await;
            checked.map_err(|failure| Failure::Failed(format!("{self}: {failure}")))?;
        }
        Ok(())
    }

    /// The MD5s of the source's configs, for a comparison with `bases`.
    pub(super) async fn config_md5s(
        &self,
        wanted: &ImportFilter,
        bases: &[LastSyncedEntry],
    ) -> Result<BTreeMap<ConfigKey, Option<Md5>>, Failure> {
        if bases.is_empty() {
            return Ok(BTreeMap::new());
        }
        if let ImportOrigin::LiveServer(route, login, _) = self {
            let mut client = Client::new(Transport::with_route((**route).clone(), login.clone())?);
            // A rejected login must not look like a registry without configs.
            let listed = async {
                client.namespaces().await?;
                remote_md5s(&mut client, bases).await
            };
            return listed.await.map_err(|error| self.failure(error.into()));
        }
        let (sender, receiver) = tokio::sync::mpsc::channel(self.read_ahead_items());
        let (read, md5s) = tokio::join!(Box::pin(self.read(wanted, sender)), source_md5s(receiver));
        read.map(|()| md5s)
    }

    /// The administrators of the source, with their bindings to that role.
    pub(super) async fn administrators(&self) -> Result<Vec<Item>, Failure> {
        if matches!(self, ImportOrigin::Zip { .. }) {
            return Ok(Vec::new());
        }
        let wanted = ImportFilter::accounts();
        let (sender, receiver) = tokio::sync::mpsc::channel(self.read_ahead_items());
        let (read, found) = tokio::join!(
            Box::pin(self.read(&wanted, sender)),
            source_administrators(receiver)
        );
        match self {
            // The import copies the intact part of a damaged file, and reports the damage itself.
            ImportOrigin::File(_) | ImportOrigin::Directory(_) => Ok(found),
            _ => read.map(|()| found),
        }
    }

    /// Sends all items to `out`, or stops early if the receiver is dropped.
    pub(super) async fn read(&self, wanted: &ImportFilter, out: Sender<SourceEvent>) -> Result<(), Failure> {
        let read = match self {
            ImportOrigin::LiveServer(route, login, kind) => {
                let transport = Transport::with_route((**route).clone(), login.clone());
                match transport {
                    Ok(transport) => {
                        live_server::read_live_server(&mut Client::new(transport), *kind, wanted, &out).await
                    }
                    Err(error) => Err(error.into()),
                }
            }
            ImportOrigin::Backup(route, token) => {
                match fetch_backup(route, token, Vec::new(), usize::MAX).await {
                    Ok(file) => read_blocking(out, move |each| read_export_file(&*file, each)).await,
                    Err(error) => Err(error.into()),
                }
            }
            #[cfg(feature = "mysql")]
            ImportOrigin::Mysql(url, login, zone) => {
                migration::mysql::read(
                    url,
                    login.clone(),
                    wanted,
                    zone.clone(),
                    engine::clock::wall_ms(),
                    &out,
                )
                .await
            }
            ImportOrigin::Sql(_, dump) => dump.clone().read(wanted, out).await,
            ImportOrigin::File(path) => {
                let path = path.clone();
                read_blocking(out, move |each| read_file(&path, each)).await
            }
            ImportOrigin::Directory(path) => {
                let path = path.clone();
                read_blocking(out, move |each| read_data_dir(&path, each)).await
            }
            ImportOrigin::Zip {
                file,
                namespace,
                entries,
            } => {
                let entries = entries.clone();
                let file = file.clone();
                let namespace = namespace.clone();
                let decrypts = wanted.imports_plaintext();
                read_blocking(out, move |each| {
                    read_archive(&file, &namespace, decrypts, &entries, each)
                })
                .await
            }
        };
        match read {
            // If the importing task has closed the channel, that task reports the cause.
            Ok(()) | Err(SourceError::Stopped) => Ok(()),
            Err(error) => Err(self.failure(error)),
        }
    }

    fn failure(&self, error: SourceError) -> Failure {
        let place = self.to_string();
        let reason = error.to_string();
        // File errors already start with the file name.
        let reason = reason.strip_prefix(&format!("{place}: ")).unwrap_or(&reason);
        let hint = match error {
            SourceError::Client(ClientError::NotAllowed(_)) => {
                "; specify a user of the remote server with --remote-user and RNACOS_REMOTE_PASSWORD"
            }
            _ => "",
        };
        Failure::Failed(format!("{place}: {reason}{hint}"))
    }
}

pub(crate) fn remote_registry_route(remote: &RemoteRegistryArgs) -> Result<Route, Failure> {
    let url = client::parse_nacos_url(&remote.at).map_err(ClientError::from)?;
    let files = TlsFiles {
        ca_file: remote.remote_ca_file.clone(),
        ..TlsFiles::default()
    };
    let tls = url.is_tls.then(|| Tls::new(&files)).transpose();
    let proxy = remote.remote_proxy.as_deref().map(Url::parse).transpose();
    Ok(Route {
        tls: tls.map_err(ClientError::from)?,
        proxy: proxy.map_err(ClientError::from)?,
        ..Route::direct(url)
    })
}

pub(crate) fn remote_credentials(remote: &RemoteRegistryArgs) -> Result<Credentials, Failure> {
    match (&remote.remote_token, &remote.remote_user, &remote.remote_password) {
        (Some(token), ..) => Ok(Credentials::Token(token.clone())),
        (None, Some(user), Some(password)) => Ok(Credentials::Password(user.clone(), password.clone())),
        (None, Some(user), None) => Err(Failure::Failed(format!(
            "no password for user {user}; set RNACOS_REMOTE_PASSWORD"
        ))),
        (None, None, _) => Ok(Credentials::None),
    }
}
