//! Platform code shared by Linux and macOS.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::net::TcpSocket;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The environment variable with the user's home directory.
pub const HOME_VARIABLE: &str = "HOME";

/// The default editor.
pub const DEFAULT_EDITOR: &str = "vi";

/// The open file limit that macOS grants if it reports no maximum: `OPEN_MAX` in setrlimit(2).
const MACOS_FILES_MAX: u64 = 10_240;

/// The shutdown signals: SIGTERM and Ctrl-C.
#[derive(Debug)]
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    /// Installs the handlers, so that these signals no longer terminate the process.
    ///
    /// # Errors
    /// The handlers could not be installed.
    pub fn listen() -> io::Result<StopSignals> {
        Ok(StopSignals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Completes at the next signal. Cancel safe.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// The SIGHUP signal.
#[derive(Debug)]
pub struct HangupSignal(Signal);

impl HangupSignal {
    /// Installs the handler, so that the signal no longer terminates the process.
    ///
    /// # Errors
    /// The handler could not be installed.
    pub fn listen() -> io::Result<HangupSignal> {
        signal(SignalKind::hangup()).map(HangupSignal)
    }

    /// Completes at the next signal. Cancel safe.
    pub async fn next(&mut self) {
        self.0.recv().await;
    }
}

/// Soft open file limit; `None` if unlimited.
pub fn open_files_max() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

/// Raises the open file limit to the maximum allowed for this process. Shells and service managers usually set it to
/// 1024, for programs that use `select`, but each client connection needs a file descriptor. If this fails, the current
/// limit remains.
pub fn raise_open_file_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let current = match maximum {
        None if cfg!(target_os = "macos") => current.map(|current| current.max(MACOS_FILES_MAX)),
        maximum => maximum,
    };
    let _given = setrlimit(Resource::Nofile, Rlimit { current, maximum });
}

/// Lets a restarted server listen before the connections of the previous process have timed out.
///
/// # Errors
/// The socket option could not be set.
pub fn allow_address_reuse(socket: &TcpSocket) -> io::Result<()> {
    socket.set_reuseaddr(true)
}

/// File metadata used to detect changes. The modification time is not enough: tools that copy files preserve it, and
/// two certificates often have the same size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileTimestamp {
    device: u64,
    inode: u64,
    size: u64,
    /// Seconds and nanoseconds of the last change of content or attributes.
    changed: (i64, i64),
}

impl FileTimestamp {
    /// Reads the metadata that is used to detect changes of the file; `None` if it cannot be read.
    pub fn from_path(path: &Path) -> Option<FileTimestamp> {
        let about = fs::metadata(path).ok()?;
        Some(FileTimestamp {
            device: about.dev(),
            inode: about.ino(),
            size: about.len(),
            changed: (about.ctime(), about.ctime_nsec()),
        })
    }
}

/// Converts bytes from [`OsStr::as_encoded_bytes`] back to a path.
pub fn path_from_bytes(bytes: &[u8]) -> PathBuf {
    OsStr::from_bytes(bytes).into()
}

/// Opens the file handle used to lock a directory.
///
/// # Errors
/// The file cannot be opened.
pub fn open_directory_lock(dir: &Path) -> io::Result<File> {
    File::open(dir)
}

/// Gives a file to the owner of a data directory. If that is root, as on a Kubernetes volume, the file goes to the user
/// that created the lock file.
///
/// # Errors
/// The node runs as the owner of the directory, and this process is not permitted to change the owner.
pub fn chown_to_directory_owner(dir: &Path, file: &File) -> io::Result<()> {
    let ids = |about: Metadata| (about.uid(), about.gid());
    let owner = ids(fs::metadata(dir)?);
    let node = fs::metadata(storage::Paths { root: dir.to_owned() }.lock_file())
        .ok()
        .map(ids);
    let (user, group) = node.filter(|_| owner.0 == 0).unwrap_or(owner);
    if file.metadata()?.uid() == user {
        return Ok(());
    }
    let is_required = user != 0 && node.is_some_and(|node| node.0 == owner.0);
    match fchown(file, Some(user), Some(group)) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied && !is_required => Ok(()),
        result => result,
    }
}

/// Whether the mode of a file grants any permission to users other than its owner.
pub fn is_accessible_by_others(about: &Metadata) -> bool {
    about.mode() & 0o077 != 0
}

/// Whether the mode of a file lets its owner execute it.
pub fn is_executable(about: &Metadata) -> bool {
    about.mode() & 0o100 != 0
}

/// Makes a file executable for every user who can read it, or for no user.
///
/// # Errors
/// The mode cannot be read, or the file cannot be made executable.
pub fn set_executable(path: &Path, is_executable: bool) -> io::Result<()> {
    let before = fs::metadata(path)?.mode();
    let mode = if is_executable {
        before | (before & 0o444) >> 2
    } else {
        before & !0o111
    };
    if mode == before {
        return Ok(());
    }
    match fs::set_permissions(path, fs::Permissions::from_mode(mode)) {
        // Ignore a failure to clear the executable bit: mounted Windows volumes show all files as executable and do not
        // allow changing that.
        Err(_) if !is_executable => Ok(()),
        set => set,
    }
}

/// Runs a user-supplied command line through the shell, with a file as its last argument.
///
/// # Errors
/// The shell cannot be started.
pub fn run_shell_command_on_file(command: &str, file: &Path) -> io::Result<ExitStatus> {
    let line = format!("{command} \"$1\"");
    Command::new("sh").args(["-c", &line, "sh"]).arg(file).status()
}

/// Consumes the rest of a pasted value, which the shell would otherwise run and record. Returns whether there was any.
///
/// # Errors
/// Standard input is not a terminal.
pub fn discard_pending_input() -> io::Result<bool> {
    use std::io::Read as _;

    use rustix::termios;

    const PASTE_BYTES_MAX: u64 = 16 << 20;

    let terminal = io::stdin();
    let mut rest = Vec::new();
    let original = termios::tcgetattr(&terminal)?;
    let mut polling = original.clone();
    polling.local_modes -= termios::LocalModes::ICANON | termios::LocalModes::ECHO;
    // A read returns nothing after 0.3 s without input.
    polling.special_codes[termios::SpecialCodeIndex::VMIN] = 0;
    polling.special_codes[termios::SpecialCodeIndex::VTIME] = 3;
    termios::tcsetattr(&terminal, termios::OptionalActions::Now, &polling)?;
    let read = terminal.lock().take(PASTE_BYTES_MAX).read_to_end(&mut rest);
    termios::tcsetattr(&terminal, termios::OptionalActions::Flush, &original)?;
    read.map(|_| rest.iter().any(u8::is_ascii_graphic))
}

/// Makes a directory accessible only to its owner.
///
/// # Errors
/// The mode cannot be changed.
pub fn make_private(dir: &Path) -> io::Result<()> {
    fs::set_permissions(dir, fs::Permissions::from_mode(0o700))
}
