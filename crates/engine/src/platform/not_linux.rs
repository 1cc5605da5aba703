//! Stubs for the items of `linux.rs` on Windows and macOS.

use std::io;
use std::path::Path;
use std::time::Duration;

use socket2::SockRef;

use super::ServiceState;

/// Always returns `None`: this OS has no `/proc`.
pub fn read_kernel_file(_: impl AsRef<Path>) -> Option<String> {
    None
}

/// Always returns `None`: this OS has no `/proc`.
pub fn page_size_and_clock_ticks() -> Option<(u64, u64)> {
    None
}

/// Always returns `None`: this OS has no `/proc`.
pub fn open_file_count() -> Option<u64> {
    None
}

/// Does nothing: the OS default timeout applies.
pub fn set_tcp_user_timeout(_: &SockRef<'_>, _: Duration) -> io::Result<()> {
    Ok(())
}

/// Does nothing: the OS decides when to acknowledge.
pub fn set_quick_ack(_: &SockRef<'_>) {}

/// Always returns false: only clusters need it, and they run on Linux.
pub fn is_closed_by_remote(_: &SockRef<'_>) -> bool {
    false
}

/// Uninhabited, because rename notifications are not supported.
#[derive(Debug)]
pub enum RenameWatcher {}

impl RenameWatcher {
    /// Always fails: this OS has no inotify.
    pub fn new(_: &Path) -> io::Result<RenameWatcher> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Unreachable: no value of this type can exist.
    pub fn wait(&self, _: Duration) -> io::Result<()> {
        match *self {}
    }
}

/// Does nothing: this OS has no systemd.
pub fn notify_service_manager(_: ServiceState) -> io::Result<()> {
    Ok(())
}

/// Always returns `None`: this OS has no systemd.
pub fn watchdog_timeout() -> Option<Duration> {
    None
}
