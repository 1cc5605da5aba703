//! File names in the data directory, its lock and FORMAT file, and quarantining of files in `aside/`.
//!
//! User data is never deleted. Unusable files are moved to the quarantine directory `aside/` and reported in a
//! [`crate::RecoveryFinding`].

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raft::{Incarnation, NodeId};

use crate::ClusterId;
use crate::error::{OpenError, StorageError};
use crate::fault::{FailPoint, Faults};
use crate::journal::DatabaseKind;
use crate::platform;
use crate::space::is_disk_full_error;

/// Newest format version of the data directory that this server supports.
pub const FORMAT_VERSION: u32 = 1;

/// How long a lock may remain held after its process has exited or released it. If that process was spawning another
/// program, the child keeps copies of all open file descriptors until it calls `exec`.
const LOCK_RELEASE_TIMEOUT: Duration = Duration::from_millis(200);

/// Paths of the files in a data directory.
#[derive(Clone, Debug)]
pub struct Paths {
    /// The data directory.
    pub root: PathBuf,
}

impl Paths {
    /// The directory of a database.
    pub(crate) fn database_dir(&self, database: DatabaseKind) -> PathBuf {
        match database {
            DatabaseKind::Wal => self.wal(),
            DatabaseKind::State => self.state_dir(),
        }
    }

    /// Temporary directory for the copy of the usable part of a corrupt log.
    pub(crate) fn new_wal_dir(&self) -> PathBuf {
        self.root.join("wal.new")
    }

    /// The ballast file, which reserves space in case the disk fills up.
    pub(crate) fn ballast(&self) -> PathBuf {
        self.root.join("ballast")
    }

    /// Directory of the write-ahead log, a fjall database.
    pub fn wal(&self) -> PathBuf {
        self.root.join("wal")
    }

    /// Directory of the state tables, a fjall database.
    pub fn state_dir(&self) -> PathBuf {
        self.root.join("state")
    }

    /// Directory of the snapshot files.
    pub fn snapshots(&self) -> PathBuf {
        self.root.join("snapshots")
    }

    /// Marker file that exists while a backup is being restored into the directory.
    pub(crate) fn restore_marker_file(&self) -> PathBuf {
        self.root.join("restoring")
    }

    /// The log checkpoint file, which records the node's identity, vote and last fsynced log position.
    pub fn checkpoint_file(&self) -> PathBuf {
        self.root.join("mark")
    }

    /// The file that holds a copy of the cluster membership entries in the Raft log.
    pub fn members_file(&self) -> PathBuf {
        self.root.join("members")
    }

    /// The FORMAT file, which is written last when a data directory is initialized.
    pub fn format_file(&self) -> PathBuf {
        self.root.join("FORMAT")
    }

    /// Lock file, locked as long as the process runs.
    pub fn lock_file(&self) -> PathBuf {
        self.root.join("LOCK")
    }

    /// The quarantine directory for unusable files.
    pub fn quarantine_dir(&self) -> PathBuf {
        self.root.join("aside")
    }
}

/// The lock on a data directory. Released when dropped, and by the kernel when the process exits.
#[derive(Debug)]
pub(crate) struct DataDirLock {
    /// The lock file; `None` only for read-only access to a volume that is mounted read-only.
    file: Option<File>,
    path: PathBuf,
    format: PathBuf,
}

impl DataDirLock {
    /// Acquires the lock and writes this process's ID into the file, for the error messages of other processes.
    pub(crate) fn acquire(paths: &Paths) -> Result<DataDirLock, OpenError> {
        let path = paths.lock_file();
        let error = |source| OpenError::io("cannot lock", &path, source);
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path);
        let mut file = file.map_err(error)?;
        match try_lock_with_retry(&file) {
            Ok(()) => {}
            Err(fs::TryLockError::WouldBlock) => {
                let mut pid = String::new();
                // An unreadable process ID is shown as "unknown"; acquiring the lock fails either way.
                let _ = (&mut file).take(32).read_to_string(&mut pid);
                let pid = if pid.trim().is_empty() {
                    "unknown"
                } else {
                    pid.trim()
                }
                .to_owned();
                return Err(OpenError::Locked {
                    folder: paths.root.clone(),
                    pid,
                });
            }
            Err(fs::TryLockError::Error(source)) => return Err(error(source)),
        }
        // The process ID is only used for the "directory in use" error, and a full disk must not prevent
        // startup.
        if let Err(source) = write_pid(&mut file)
            && !is_disk_full_error(&source)
        {
            return Err(error(source));
        }
        Ok(DataDirLock::from_locked_file(Some(file), paths))
    }

    /// Acquires the lock for read-only access. A volume that is mounted read-only needs no lock.
    pub(crate) fn acquire_read_only(paths: &Paths) -> Result<DataDirLock, OpenError> {
        match DataDirLock::acquire(paths) {
            Err(OpenError::Io { source, .. }) if source.kind() == io::ErrorKind::ReadOnlyFilesystem => {
                Ok(DataDirLock::from_locked_file(None, paths))
            }
            taken => taken,
        }
    }

    fn from_locked_file(file: Option<File>, paths: &Paths) -> DataDirLock {
        DataDirLock {
            file,
            path: paths.lock_file(),
            format: paths.format_file(),
        }
    }

    /// Returns false if the directory was removed, moved or replaced while this process was using it. Any later writes
    /// are lost.
    pub(crate) fn is_directory_unchanged(&self) -> bool {
        let Some(file) = &self.file else { return true };
        match (file.metadata(), fs::metadata(&self.path)) {
            (Ok(held), Ok(found)) => {
                platform::is_same_file(&held, &found) && self.format.try_exists().unwrap_or(true)
            }
            (_, Err(error)) => error.kind() != io::ErrorKind::NotFound,
            // Treat the directory as unchanged: the next write will report the disk problem.
            (Err(_), _) => true,
        }
    }
}

/// Acquires the lock, retrying for up to [`LOCK_RELEASE_TIMEOUT`] while another process holds it.
fn try_lock_with_retry(file: &File) -> Result<(), fs::TryLockError> {
    let deadline = Instant::now() + LOCK_RELEASE_TIMEOUT;
    loop {
        match file.try_lock() {
            Err(fs::TryLockError::WouldBlock) if Instant::now() < deadline => {
                std::thread::sleep(LOCK_RELEASE_TIMEOUT / 20);
            }
            done => return done,
        }
    }
}

fn write_pid(file: &mut File) -> io::Result<()> {
    file.set_len(0)?;
    writeln!(file, "{}", std::process::id())
}

/// Names of all files that this server creates in a data directory.
const KNOWN_FILE_NAMES: [&str; 12] = [
    "restoring",
    "wal",
    "state",
    "snapshots",
    "mark",
    "members",
    "FORMAT",
    "LOCK",
    "aside",
    "instances",
    "naming",
    "retention",
];

/// Files of a volume and of local commands, which can exist before the first start.
const IGNORED_FILE_NAMES: [&str; 4] = ["lost+found", "errand", "errand.answer", "address"];

/// Rejects a directory that contains files of another program, before anything is created in it. An r-nacos directory
/// is recognised by its Raft store, which has the files `index`, `log_N` and `snapshot_N` directly in the data
/// directory. Hidden files are ignored.
pub(crate) fn reject_foreign_files(paths: &Paths) -> Result<(), OpenError> {
    if exists(&paths.format_file())? || exists(&paths.checkpoint_file())? {
        return Ok(());
    }
    let listing = fs::read_dir(&paths.root);
    let listing = listing.map_err(|source| OpenError::io("cannot read", &paths.root, source))?;
    let (mut is_ours, mut foreign) = (false, Vec::new());
    for entry in listing {
        let entry = entry.map_err(|source| OpenError::io("cannot read", &paths.root, source))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let numbered = |prefix: &str| {
            name.strip_prefix(prefix)
                .is_some_and(|rest| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit()))
        };
        let file = entry.file_type().is_ok_and(|kind| kind.is_file());
        if file && (name == "index" || numbered("log_") || numbered("snapshot_")) {
            return Err(OpenError::ForeignDirectory {
                folder: paths.root.clone(),
                file: name,
            });
        }
        // Nacos has a directory `naming`.
        is_ours |= KNOWN_FILE_NAMES.contains(&name.as_str()) && (file || name != "naming");
        if !name.starts_with('.') && !IGNORED_FILE_NAMES.contains(&name.trim_end_matches('~')) {
            foreign.push(name);
        }
    }
    if is_ours || foreign.is_empty() {
        return Ok(());
    }
    foreign.sort_unstable();
    foreign.truncate(5);
    Err(OpenError::NotEmpty {
        folder: paths.root.clone(),
        files: foreign.join(", "),
    })
}

/// Contents of the FORMAT file. It repeats the node's identity, so that the owner of a directory is known even if the
/// primary record, the log checkpoint file, is unreadable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormatFile {
    /// Format version of the data directory.
    pub version: u32,
    /// ID of the cluster.
    pub cluster_id: ClusterId,
    /// ID of the node.
    pub node_id: NodeId,
    /// The incarnation (data directory ID) of the node.
    pub incarnation: Incarnation,
}

impl FormatFile {
    /// Serializes the file: one `name value` pair per line, so that any release can find the format version, followed
    /// by a crc32 of these lines.
    fn to_text(self) -> String {
        let body = format!(
            "rnacos-format {}\ncluster {}\nnode {}\nincarnation {}\n",
            self.version, self.cluster_id, self.node_id, self.incarnation
        );
        let crc = crc32fast::hash(body.as_bytes());
        format!("{body}crc32 {crc:08x}\n")
    }

    /// Parses the file content. The version is checked before anything else is interpreted.
    pub fn parse(text: &str, path: &Path, dir: &Path) -> Result<FormatFile, OpenError> {
        let damaged = |reason| OpenError::FormatDamaged {
            path: path.to_owned(),
            reason,
        };
        let mut lines = text.lines();
        let mut field = |name: &str| lines.next()?.strip_prefix(name)?.strip_prefix(' ');
        let version = field("rnacos-format").and_then(|value| value.parse::<u32>().ok());
        let version = version.ok_or_else(|| damaged("the format version line is missing"))?;
        // If the checksum matches after substituting the supported version, the version digit is corrupt and the format
        // is not newer.
        let rest = text.split_once('\n').map_or("", |(_, rest)| rest);
        let as_known = format!("rnacos-format {FORMAT_VERSION}\n{rest}");
        if version > FORMAT_VERSION && FormatFile::parse(&as_known, path, dir).is_err() {
            return Err(OpenError::NewerFormat {
                folder: dir.to_owned(),
                found: version,
                known: FORMAT_VERSION,
            });
        }
        let cluster_id = field("cluster").and_then(|value| value.parse().ok());
        let node_id = field("node").and_then(|value| value.parse().ok());
        let incarnation = field("incarnation").and_then(|value| value.parse().ok());
        let (Some(cluster_id), Some(node_id), Some(incarnation)) = (cluster_id, node_id, incarnation) else {
            return Err(damaged(
                "the `cluster`, `node` or `incarnation` line is missing or invalid",
            ));
        };
        let format = FormatFile {
            version,
            cluster_id,
            node_id: NodeId(node_id),
            incarnation: Incarnation(incarnation),
        };
        if version != FORMAT_VERSION || format.to_text() != text {
            return Err(damaged("checksum mismatch"));
        }
        Ok(format)
    }

    /// Reads the FORMAT file; `None` if it does not exist.
    pub(crate) fn load(paths: &Paths) -> Result<Option<FormatFile>, OpenError> {
        let path = paths.format_file();
        match fs::read(&path) {
            Ok(bytes) => {
                let text = String::from_utf8_lossy(&bytes);
                FormatFile::parse(&text, &path, &paths.root).map(Some)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(OpenError::io("cannot read", path, error)),
        }
    }

    pub(crate) fn store(self, paths: &Paths, faults: &Faults) -> Result<(), StorageError> {
        replace_file(&paths.format_file(), self.to_text().as_bytes(), faults)
    }
}

/// Atomically replaces the contents of `path`. Writes a new file next to it, syncs and renames it, and then syncs the
/// directory. Without the last step, the old file could reappear after a power failure.
pub fn write_file_atomically(path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
    replace_file(path, bytes, &Faults::default())
}

/// Like [`write_file_atomically`], with failures injected by a test.
pub(crate) fn replace_file(path: &Path, bytes: &[u8], faults: &Faults) -> Result<(), StorageError> {
    let mut tmp = path.as_os_str().to_owned();
    tmp.push(".tmp");
    let tmp = PathBuf::from(tmp);
    let error = |source| StorageError::file("cannot write", path, source);
    let mut file = File::create(&tmp).map_err(error)?;
    if let Err(source) = file.write_all(bytes).and_then(|()| file.sync_all()) {
        // On a full volume, the unfinished file would occupy the last free space. If removing it fails, the next
        // attempt replaces it.
        drop(fs::remove_file(&tmp));
        return Err(error(source));
    }
    faults.check_failpoint(FailPoint::FileRename).map_err(error)?;
    fs::rename(&tmp, path).map_err(error)?;
    faults.check_failpoint(FailPoint::FileRenamed).map_err(error)?;
    match path.parent() {
        Some(dir) => sync_directory(dir),
        None => Ok(()),
    }
}

/// Syncs a directory, which makes file creations, renames and deletions in it durable.
pub(crate) fn sync_directory(dir: &Path) -> Result<(), StorageError> {
    platform::sync_directory(dir).map_err(|source| StorageError::file("cannot sync", dir, source))
}

/// Creates `dir` and its missing parents, and makes each new directory entry durable. Otherwise a power failure
/// could remove the entire directory, even though the files in it were synced. Other users cannot read the new
/// directories, because the data contains secrets.
pub(crate) fn create_directory_durably(dir: &Path) -> Result<(), StorageError> {
    // If the directory cannot be accessed, creating it fails and reports the cause.
    if dir.is_dir() {
        return Ok(());
    }
    let parent = match dir.parent() {
        // A relative path with a single component is in the working directory.
        Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
        Some(parent) => parent,
        None => dir,
    };
    create_directory_durably(parent)?;
    match platform::private_dir_builder().create(dir) {
        // Another process has created the directory in the meantime.
        Err(_) if dir.is_dir() => {}
        created => created.map_err(|source| StorageError::file("cannot create", dir, source))?,
    }
    sync_directory(parent)
}

/// Hides a file or directory with user data from other users of the machine, if it exists.
///
/// The group keeps its access, because a volume can be shared through it. The data directory itself keeps its mode,
/// because it can be a mount point.
pub(crate) fn make_private(path: &Path) {
    // Some file systems have no modes, and a member of the group cannot change them. Neither must prevent a start.
    if let Err(error) = platform::deny_other_users(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(%error, path = %path.display(), "failed to remove the permissions of other users");
    }
}

/// An unused path in `aside/`, of the form `<number>-<name>`.
pub(crate) fn quarantine_path(paths: &Paths, name: &str) -> Result<PathBuf, StorageError> {
    let dir = paths.quarantine_dir();
    create_directory_durably(&dir)?;
    let error = |source| StorageError::file("cannot read", &dir, source);
    let mut highest = 0u64;
    for entry in fs::read_dir(&dir).map_err(error)? {
        let name = entry.map_err(error)?.file_name();
        let number = name
            .to_string_lossy()
            .split('-')
            .next()
            .and_then(|number| number.parse().ok());
        highest = highest.max(number.unwrap_or(0));
    }
    Ok(dir.join(format!("{:06}-{name}", highest + 1)))
}

/// Moves `path` into `aside/` and returns the new path; `None` if it does not exist.
pub(crate) fn move_to_quarantine(paths: &Paths, path: &Path) -> Result<Option<PathBuf>, StorageError> {
    if !exists(path)? {
        return Ok(None);
    }
    let name = path
        .file_name()
        .map(|name| name.to_string_lossy().into_owned())
        .unwrap_or_default();
    let target = quarantine_path(paths, &name)?;
    rename(path, &target)?;
    sync_directory(&paths.quarantine_dir())?;
    sync_directory(path.parent().unwrap_or(&paths.root))?;
    Ok(Some(target))
}

pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), StorageError> {
    fs::rename(from, to).map_err(|source| StorageError::file("cannot move", from, source))
}

pub(crate) fn remove(file: &Path) -> Result<(), StorageError> {
    fs::remove_file(file).map_err(|source| StorageError::file("cannot delete", file, source))
}

/// Unlike [`Path::exists`], this returns an error instead of false if the file cannot be accessed.
pub(crate) fn exists(path: &Path) -> Result<bool, StorageError> {
    Ok(none_if_not_found(path, fs::symlink_metadata(path))?.is_some())
}

pub(crate) fn is_directory(path: &Path) -> Result<bool, StorageError> {
    Ok(none_if_not_found(path, fs::metadata(path))?.is_some_and(|metadata| metadata.is_dir()))
}

/// Reads a file; `None` if it does not exist.
///
/// # Errors
/// Any other OS error.
pub fn read(file: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    none_if_not_found(file, fs::read(file))
}

/// Lists the paths in a directory; empty if it does not exist.
pub(crate) fn list(dir: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let paths = fs::read_dir(dir).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    Ok(none_if_not_found(dir, paths)?.unwrap_or_default())
}

fn none_if_not_found<T>(path: &Path, result: io::Result<T>) -> Result<Option<T>, StorageError> {
    match result {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(StorageError::file("cannot read", path, source)),
    }
}

/// Parses a number, if it is formatted exactly as fjall formats it.
pub(crate) fn parse_canonical_number(text: &str) -> Option<u64> {
    text.parse()
        .ok()
        .filter(|number: &u64| number.to_string() == text)
}

/// Parses a file name as a number.
pub(crate) fn file_number(path: &Path) -> Option<u64> {
    parse_canonical_number(path.file_name()?.to_str()?)
}
