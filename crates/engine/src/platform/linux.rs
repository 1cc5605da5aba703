//! Linux-only features: statistics in `/proc` and `/sys`, inotify, socket options, and systemd.

use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use rustix::io::Errno;
use sd_notify::NotifyState;
use socket2::SockRef;

use super::ServiceState;

/// Reads a file in `/proc` or `/sys`; `None` if the kernel does not provide it.
pub fn read_kernel_file(path: impl AsRef<Path>) -> Option<String> {
    std::fs::read_to_string(path).ok()
}

/// The units used in `/proc`: the page size in bytes, and clock ticks per second.
pub fn page_size_and_clock_ticks() -> Option<(u64, u64)> {
    let ticks = rustix::param::clock_ticks_per_second().max(1);
    Some((rustix::param::page_size() as u64, ticks))
}

/// Number of open files of this process.
pub fn open_file_count() -> Option<u64> {
    let descriptors = std::fs::read_dir("/proc/self/fd").ok()?;
    // Reading the directory itself opens one descriptor.
    Some((descriptors.count() as u64).saturating_sub(1))
}

/// Makes the OS close a connection whose sent data is not acknowledged within this time.
///
/// # Errors
/// The socket option could not be set.
pub fn set_tcp_user_timeout(socket: &SockRef<'_>, within: Duration) -> io::Result<()> {
    socket.set_tcp_user_timeout(Some(within))
}

/// Makes the OS acknowledge received data immediately. If this fails, the acknowledgement is only delayed.
pub fn set_quick_ack(socket: &SockRef<'_>) {
    let _ = socket.set_tcp_quickack(true);
}

/// Whether the remote side has closed, half-closed or reset the connection, even if unread data precedes that.
pub fn is_closed_by_remote(socket: &SockRef<'_>) -> bool {
    let mut watched = [PollFd::new(&**socket, PollFlags::RDHUP)];
    // A reset is always reported. If the call fails, nothing is known, and the connection counts as open.
    rustix::io::retry_on_intr(|| poll(&mut watched, Some(&Timespec::default()))).is_ok_and(|ready| ready > 0)
}

/// inotify watch for files that are renamed into a directory.
#[derive(Debug)]
pub struct RenameWatcher(OwnedFd);

impl RenameWatcher {
    /// Starts watching the directory.
    ///
    /// # Errors
    /// This process cannot watch any more directories.
    pub fn new(dir: &Path) -> io::Result<RenameWatcher> {
        let reports = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC)?;
        inotify::add_watch(&reports, dir, WatchFlags::MOVED_TO)?;
        Ok(RenameWatcher(reports))
    }

    /// Waits for a notification, or until the timeout expires.
    ///
    /// # Errors
    /// Notifications are no longer available.
    pub fn wait(&self, within: Duration) -> io::Result<()> {
        let within = Timespec::try_from(within).map_err(io::Error::other)?;
        match poll(&mut [PollFd::new(&self.0, PollFlags::IN)], Some(&within)) {
            Ok(0) | Err(Errno::INTR) => return Ok(()),
            Ok(_) => {}
            Err(error) => return Err(error.into()),
        }
        // Discard the inotify events: they only signal that the directory must be checked again.
        let mut report = [0; 4_096];
        while rustix::io::read(&self.0, &mut report).is_ok_and(|bytes| bytes > 0) {}
        Ok(())
    }
}

/// Notifies systemd, if it started this process.
///
/// # Errors
/// The notification socket cannot be written.
pub fn notify_service_manager(state: ServiceState) -> io::Result<()> {
    sd_notify::notify(&[match state {
        ServiceState::Ready => NotifyState::Ready,
        ServiceState::Alive => NotifyState::Watchdog,
        ServiceState::Stopping => NotifyState::Stopping,
    }])
}

/// Interval within which systemd expects [`ServiceState::Alive`]; `None` if its watchdog is disabled.
pub fn watchdog_timeout() -> Option<Duration> {
    sd_notify::watchdog_enabled()
}
