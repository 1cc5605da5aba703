//! Sources from which an import job reads its items.

use std::fmt;
use std::fs::File;
use std::io::{BufReader, Read, Seek as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::sync::mpsc::Sender;

use crate::follow::is_same_cluster;
use client::http::Route;
use client::{Client, ClientError, Credentials, Transport};
use domain::model::without_credentials;
use engine::cluster::BoxFuture;
use migration::administrators::source_administrators;
use migration::archive::read_archive;
use migration::batcher::ImportFilter;
use migration::directory::read_directory;
use migration::item::{Item, SourceEvent};
use migration::live_server::{self, SourceProduct};
use migration::r_nacos::{fetch_backup, read_export_file};
use migration::source::{PathKind, Result, SourceError, read_blocking};
use migration::sql_dump::{Dump, DumpOptions};
use rnacos_service::base::node::ThisNode;
use settings::{DataLocation, InitialData};

/// Candidate size limits for downloading an r-nacos backup, in bytes. The largest limit that fits in the free disk
/// space is used.
const BACKUP_SIZE_LIMITS: [usize; 4] = [1 << 30, 1 << 28, 1 << 26, 1 << 24];

/// A source registry, or a file exported from one.
#[derive(Clone)]
pub struct ImportSource(ImportSourceKind);

#[derive(Clone)]
enum ImportSourceKind {
    /// A running registry server, read through its API.
    LiveServer(Box<Route>, Credentials, SourceProduct),
    /// A running r-nacos that returns an export file for this backup token.
    Backup(Box<Route>, String),
    /// An r-nacos export file.
    File(OpenUpload),
    /// An SQL dump of a Nacos database.
    Dump(OpenUpload, DumpOptions),
    /// An SQL dump that was executed, so that it can be read several times.
    Loaded(Dump),
    /// Initial data on this machine, and the namespace for it.
    Path(PathBuf, String, DumpOptions),
    #[cfg(feature = "mysql")]
    Mysql(settings::Secret, DumpOptions),
}

type OpenUpload = Arc<dyn Fn() -> Box<dyn Read + Send> + Send + Sync>;

impl fmt::Display for ImportSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            ImportSourceKind::LiveServer(route, ..) | ImportSourceKind::Backup(route, _) => {
                f.write_str(&without_credentials(&format!("{:?}", route.url)))
            }
            ImportSourceKind::File(_) => f.write_str("a transfer file"),
            ImportSourceKind::Dump(..) | ImportSourceKind::Loaded(_) => f.write_str("SQL"),
            ImportSourceKind::Path(path, ..) => write!(f, "{}", path.display()),
            #[cfg(feature = "mysql")]
            ImportSourceKind::Mysql(url, _) => {
                write!(
                    f,
                    "MySQL at {}",
                    without_credentials(url.expose().rsplit('@').next().unwrap_or_default())
                )
            }
        }
    }
}

impl ImportSource {
    /// Creates a source that reads from a running server, subject to the limits for all outgoing requests.
    ///
    /// # Errors
    /// `url` is not an HTTP URL.
    pub fn from_server(
        url: &str,
        login: Credentials,
        kind: SourceProduct,
    ) -> std::result::Result<ImportSource, ClientError> {
        let route = Route::direct(client::parse_nacos_url(url)?);
        Ok(ImportSource(ImportSourceKind::LiveServer(
            Box::new(route),
            login,
            kind,
        )))
    }

    /// Creates a source that downloads a backup from a running r-nacos, using its `RNACOS_BACKUP_TOKEN`. A backup also
    /// includes descriptions, history and users.
    ///
    /// # Errors
    /// `url` is not an HTTP URL.
    pub fn from_backup_endpoint(url: &str, token: String) -> std::result::Result<ImportSource, ClientError> {
        let route = Route::direct(client::parse_nacos_url(url)?);
        Ok(ImportSource(ImportSourceKind::Backup(Box::new(route), token)))
    }

    /// Creates a source that reads an r-nacos export file.
    pub fn from_file(file: impl Read + Clone + Send + Sync + 'static) -> ImportSource {
        ImportSource(ImportSourceKind::File(Arc::new(move || Box::new(file.clone()))))
    }

    /// Creates a source that reads an SQL dump.
    ///
    /// # Errors
    /// The time zone is invalid.
    pub fn from_dump(
        file: impl Read + Clone + Send + Sync + 'static,
        zone: Option<&str>,
    ) -> std::result::Result<ImportSource, String> {
        Ok(ImportSource(ImportSourceKind::Dump(
            Arc::new(move || Box::new(file.clone())),
            dump_options(zone)?,
        )))
    }

    /// Creates the source for initial data. Waits until a database is ready.
    pub(super) async fn from_initial_data(
        data: &InitialData,
    ) -> std::result::Result<Option<ImportSource>, String> {
        let options = || {
            dump_options(data.time_zone.as_deref())
                .map_err(|error| format!("RNACOS_INIT_DATA_TIMEZONE: {error}"))
        };
        match &data.location {
            DataLocation::Nowhere => Ok(None),
            DataLocation::Path(path) => Ok(Some(ImportSource(ImportSourceKind::Path(
                path.clone(),
                data.namespace.clone(),
                options()?,
            )))),
            #[cfg(feature = "mysql")]
            DataLocation::Mysql(url) => {
                let source = ImportSource(ImportSourceKind::Mysql(url.clone(), options()?));
                let mut logged = String::new();
                let waiting = migration::mysql::wait_until_initialized(url.expose(), |reason| {
                    if reason != logged {
                        tracing::warn!("waiting for {source}: {reason}");
                        logged = reason;
                    }
                });
                waiting
                    .await
                    .map(|()| Some(source))
                    .map_err(|error| error.to_string())
            }
            #[cfg(not(feature = "mysql"))]
            DataLocation::Mysql(_) => Err("this binary was built without `--features mysql`".to_owned()),
        }
    }

    /// The database among the initial data, without waiting for it; `None` for another kind of source.
    pub(super) fn initial_database(data: &InitialData) -> std::result::Result<Option<ImportSource>, String> {
        match &data.location {
            #[cfg(feature = "mysql")]
            DataLocation::Mysql(url) => {
                let options = dump_options(data.time_zone.as_deref()).map_err(|error| error.to_string())?;
                Ok(Some(ImportSource(ImportSourceKind::Mysql(url.clone(), options))))
            }
            _ => Ok(None),
        }
    }

    /// The time of the newest config change in a database, as Unix time in milliseconds; `None` for other sources.
    pub(super) fn newest_config_change_ms(&self) -> BoxFuture<'_, Result<Option<i64>>> {
        match &self.0 {
            #[cfg(feature = "mysql")]
            ImportSourceKind::Mysql(url, options) => Box::pin(migration::mysql::newest_config_change_ms(
                url.expose(),
                options.zone.as_ref(),
            )),
            _ => Box::pin(std::future::ready(Ok(None))),
        }
    }

    /// The address of the sync base, as `rnacos import` names it. All uploaded dumps share one, because they have no name.
    pub fn registry_address(&self) -> Option<String> {
        match &self.0 {
            ImportSourceKind::Dump(..) => Some("an uploaded SQL dump".to_owned()),
            // A zip file or directory is often an export for another environment.
            ImportSourceKind::Path(path, namespace, _) => {
                matches!(PathKind::detect(path, namespace), Ok(PathKind::Dump)).then(|| self.to_string())
            }
            #[cfg(feature = "mysql")]
            ImportSourceKind::Mysql(url, _) => url.expose().rsplit('@').next().map(without_credentials),
            _ => Some(self.to_string()),
        }
    }

    /// Number of items that are read ahead. Only those of a running server come without megabytes of history.
    pub(super) fn read_ahead_items(&self) -> usize {
        if self.is_running_server() { 64 } else { 2 }
    }

    /// Whether the source is a running server, which lists all its configs.
    pub(super) fn is_running_server(&self) -> bool {
        matches!(self.0, ImportSourceKind::LiveServer(..))
    }

    /// Executes an SQL dump once for all later reads, because it may come from a pipe. Returns other sources unchanged.
    pub(super) async fn preload(self, node: &ThisNode) -> Result<ImportSource> {
        let dump = match &self.0 {
            ImportSourceKind::Dump(file, options) => load_dump(file(), options.clone(), node).await?,
            ImportSourceKind::Path(path, namespace, options)
                if PathKind::detect(path, namespace)? == PathKind::Dump =>
            {
                load_dump(open_file(path)?, options.clone(), node).await?
            }
            _ => return Ok(self),
        };
        Ok(ImportSource(ImportSourceKind::Loaded(dump)))
    }

    /// The administrators of the source, with their bindings to that role.
    pub(super) async fn administrators(&self, node: &ThisNode) -> Result<Vec<Item>> {
        let wanted = ImportFilter::accounts();
        let (sender, receiver) = tokio::sync::mpsc::channel(self.read_ahead_items());
        let reading = Box::pin(self.clone().read(&wanted, node, sender));
        let (read, found) = tokio::join!(reading, source_administrators(receiver));
        match self.0 {
            // The import copies the intact part of a damaged file, and reports the damage itself.
            ImportSourceKind::File(_) => Ok(found),
            _ => read.map(|()| found),
        }
    }

    /// Sends the selected items to `out`, until the receiver is dropped.
    pub(super) async fn read(
        self,
        wanted: &ImportFilter,
        node: &ThisNode,
        out: Sender<SourceEvent>,
    ) -> Result<()> {
        match self.0 {
            ImportSourceKind::LiveServer(route, login, kind) => {
                let address = without_credentials(&format!("{:?}", route.url));
                let mut client = Client::new(Transport::with_route(*route, login)?);
                if is_same_cluster(&mut client, node.cluster_id()).await {
                    return Err(SourceError::Unreadable(format!(
                        "{address} is an address of this cluster"
                    )));
                }
                live_server::read_live_server(&mut client, kind, wanted, &out).await
            }
            ImportSourceKind::Backup(route, token) => {
                let unstored = |reason: &dyn fmt::Display| {
                    SourceError::Unreadable(format!(
                        "failed to store the backup downloaded from the source registry: {reason}"
                    ))
                };
                let mut room = BACKUP_SIZE_LIMITS.iter();
                let room = room.find_map(|bytes| {
                    Some((*bytes, node.temp_dir_with_free_space(*bytes as u64)?.to_owned()))
                });
                let (bytes_max, dir) = room.ok_or_else(|| unstored(&"the disk is almost full"))?;
                let file = engine::blocking::spawn_blocking(|| tempfile::tempfile_in(dir)).await;
                let file = file.map_err(|error| unstored(&error))?;
                let file = file.map_err(|error| unstored(&error))?;
                let mut file = fetch_backup(&route, &token, file, bytes_max).await?;
                read_blocking(out, move |each| {
                    let rewound = file.rewind();
                    rewound.map_err(|error| SourceError::Unreadable(error.to_string()))?;
                    read_export_file(BufReader::new(file), each)
                })
                .await
            }
            ImportSourceKind::Dump(file, options) => {
                load_dump(file(), options, node).await?.read(wanted, out).await
            }
            ImportSourceKind::Loaded(dump) => dump.read(wanted, out).await,
            ImportSourceKind::Path(path, namespace, options) => match PathKind::detect(&path, &namespace)? {
                PathKind::Directory => {
                    read_blocking(out, move |each| read_directory(&path, &namespace, each)).await
                }
                PathKind::Zip => {
                    read_blocking(out, move |each| read_archive(&path, &namespace, false, &[], each)).await
                }
                PathKind::Dump => {
                    let dump = load_dump(open_file(&path)?, options, node).await?;
                    dump.read(wanted, out).await
                }
            },
            #[cfg(feature = "mysql")]
            ImportSourceKind::Mysql(url, options) => {
                migration::mysql::read(url.expose(), None, wanted, options.zone, options.now_ms, &out).await
            }
            ImportSourceKind::File(file) => {
                read_blocking(out, move |each| read_export_file(BufReader::new(file()), each)).await
            }
        }
    }
}

fn dump_options(zone: Option<&str>) -> std::result::Result<DumpOptions, String> {
    Ok(DumpOptions {
        database: None,
        zone: zone.map(str::parse).transpose()?,
        now_ms: engine::clock::wall_ms(),
    })
}

fn open_file(path: &Path) -> Result<Box<dyn Read + Send>> {
    let file = File::open(path).map_err(|error| SourceError::Unreadable(error.to_string()))?;
    Ok(Box::new(file))
}

async fn load_dump(mut file: Box<dyn Read + Send>, options: DumpOptions, node: &ThisNode) -> Result<Dump> {
    let dir = node.data_dir().to_owned();
    let dump = engine::blocking::spawn_blocking(move || Dump::load(&mut file, &dir, options)).await;
    dump.map_err(|error| SourceError::Unreadable(error.to_string()))?
}
