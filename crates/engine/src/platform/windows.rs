//! Signals, files and the shell on Windows.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::windows::fs::MetadataExt as _;
use std::os::windows::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use tokio::net::TcpSocket;
use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};

/// The environment variable with the user's home directory.
pub const HOME_VARIABLE: &str = "USERPROFILE";

/// The default editor.
pub const DEFAULT_EDITOR: &str = "notepad";

/// The shutdown events: Ctrl-C, Ctrl-Break, and closing the console window.
#[derive(Debug)]
pub struct StopSignals(CtrlC, CtrlBreak, CtrlClose);

impl StopSignals {
    /// Installs the handlers, so that these events no longer terminate the process immediately.
    pub fn listen() -> io::Result<StopSignals> {
        Ok(StopSignals(ctrl_c()?, ctrl_break()?, ctrl_close()?))
    }

    /// Completes at the next event. Cancel safe.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.0.recv() => {}
            _ = self.1.recv() => {}
            _ = self.2.recv() => {}
        }
    }
}

/// Stub for the SIGHUP handler, since Windows has no SIGHUP.
#[derive(Debug)]
pub struct HangupSignal;

impl HangupSignal {
    /// Does nothing: Windows has no SIGHUP.
    pub fn listen() -> io::Result<HangupSignal> {
        Ok(HangupSignal)
    }

    /// Never completes: Windows has no SIGHUP.
    pub async fn next(&mut self) {
        std::future::pending().await
    }
}

/// Always `None`: Windows has no open file limit.
pub fn open_files_max() -> Option<u64> {
    None
}

/// Does nothing: Windows has no open file limit.
pub fn raise_open_file_limit() {}

/// Does nothing: Windows always lets a restarted server bind its port. Its `SO_REUSEADDR` would let two servers listen
/// on one port.
pub fn allow_address_reuse(_: &TcpSocket) -> io::Result<()> {
    Ok(())
}

/// File metadata used to detect changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileTimestamp {
    size: u64,
    created: u64,
    written: u64,
}

impl FileTimestamp {
    /// Reads the metadata that is used to detect changes of the file; `None` if it cannot be read.
    pub fn from_path(path: &Path) -> Option<FileTimestamp> {
        let about = fs::metadata(path).ok()?;
        Some(FileTimestamp {
            size: about.len(),
            created: about.creation_time(),
            written: about.last_write_time(),
        })
    }
}

/// Converts bytes to a path. They are UTF-8 for every valid file name.
pub fn path_from_bytes(bytes: &[u8]) -> PathBuf {
    String::from_utf8_lossy(bytes).into_owned().into()
}

/// A directory cannot be locked, so this opens an empty file in it.
pub fn open_directory_lock(dir: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.write(true).create(true).truncate(false);
    options.open(dir.join(".lock"))
}

/// Does nothing: files inherit the permissions of their directory.
pub fn chown_to_directory_owner(_: &Path, _: &File) -> io::Result<()> {
    Ok(())
}

/// Always false: Windows files have no Unix mode.
pub fn is_accessible_by_others(_: &Metadata) -> bool {
    false
}

/// Always false: Windows files have no Unix mode.
pub fn is_executable(_: &Metadata) -> bool {
    false
}

/// Does nothing: Windows files have no Unix mode.
pub fn set_executable(_: &Path, _: bool) -> io::Result<()> {
    Ok(())
}

/// Runs a user-supplied command line through `cmd`, with a file as its last argument.
pub fn run_shell_command_on_file(command: &str, file: &Path) -> io::Result<ExitStatus> {
    // With `/S`, `cmd` removes only the outer quotes. A path cannot contain quotes.
    let line = format!("/D /S /C \"{command} \"{}\"\"", file.display());
    Command::new("cmd").raw_arg(line).status()
}

/// The console cannot be polled without unsafe code.
pub fn discard_pending_input() -> io::Result<bool> {
    Ok(false)
}

/// The temporary directory of a user is already private.
pub fn make_private(_: &Path) -> io::Result<()> {
    Ok(())
}
