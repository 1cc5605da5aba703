//! Notices files that are renamed into a folder.

use std::io;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::Notify;

/// Interval of the checks if the system reports no files: other systems than Linux, and processes that may watch no
/// further folder.
const WITHOUT_REPORTS: Duration = Duration::from_millis(25);

/// Interval of the checks beside the reports. On a volume that several virtual machines share, the system only reports
/// what its own processes do.
const BESIDE_REPORTS: Duration = Duration::from_secs(1);

/// Watches a folder with a thread, which ends soon after this is dropped.
#[derive(Debug)]
pub struct Arrivals(Arc<Notify>);

impl Arrivals {
    /// Begins to watch.
    ///
    /// # Errors
    /// The system cannot start another thread.
    pub fn of(folder: &Path) -> io::Result<Arrivals> {
        let reports = reports::Reports::of(folder);
        if let Err(error) = &reports {
            tracing::debug!(%error, "the system does not report new files");
        }
        let arrived = Arc::new(Notify::new());
        let listener = Arc::downgrade(&arrived);
        std::thread::Builder::new()
            .name("arrivals".into())
            .spawn(move || watch(reports.ok().as_ref(), &listener))?;
        Ok(Arrivals(arrived))
    }

    /// Completes when a file may have arrived since the last call.
    ///
    /// # Cancel safety
    /// Cancel safe. For a single caller at a time.
    pub async fn next(&self) {
        self.0.notified().await;
    }
}

fn watch(mut reports: Option<&reports::Reports>, listener: &Weak<Notify>) {
    loop {
        match reports.map(|reports| reports.wait(BESIDE_REPORTS)) {
            Some(Ok(())) => {}
            Some(Err(error)) => {
                tracing::warn!(%error, "the system no longer reports new files: the data folder is polled instead");
                reports = None;
            }
            None => std::thread::sleep(WITHOUT_REPORTS),
        }
        let Some(listener) = listener.upgrade() else {
            return;
        };
        listener.notify_one();
    }
}

/// Reports of the system.
#[cfg(target_os = "linux")]
mod reports {
    use std::io;
    use std::os::fd::OwnedFd;
    use std::path::Path;
    use std::time::Duration;

    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
    use rustix::io::Errno;

    #[derive(Debug)]
    pub(super) struct Reports(OwnedFd);

    impl Reports {
        pub(super) fn of(folder: &Path) -> io::Result<Reports> {
            let reports = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC)?;
            inotify::add_watch(&reports, folder, WatchFlags::MOVED_TO)?;
            Ok(Reports(reports))
        }

        /// Waits for a report, or until the time has passed.
        pub(super) fn wait(&self, within: Duration) -> io::Result<()> {
            let within = Timespec::try_from(within).map_err(io::Error::other)?;
            match poll(&mut [PollFd::new(&self.0, PollFlags::IN)], Some(&within)) {
                Ok(0) | Err(Errno::INTR) => return Ok(()),
                Ok(_) => {}
                Err(error) => return Err(error.into()),
            }
            // The caller looks at the folder itself, so the contents do not matter.
            let mut report = [0; 4_096];
            while rustix::io::read(&self.0, &mut report).is_ok_and(|bytes| bytes > 0) {}
            Ok(())
        }
    }
}

#[cfg(not(target_os = "linux"))]
mod reports {
    use std::io;
    use std::path::Path;
    use std::time::Duration;

    #[derive(Debug)]
    pub(super) struct Reports;

    impl Reports {
        pub(super) fn of(_: &Path) -> io::Result<Reports> {
            Err(io::ErrorKind::Unsupported.into())
        }

        pub(super) fn wait(&self, _: Duration) -> io::Result<()> {
            Err(io::ErrorKind::Unsupported.into())
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[tokio::test]
    async fn a_renamed_file_is_noticed_at_once() {
        let folder = tempfile::tempdir().unwrap();
        let arrivals = Arrivals::of(folder.path()).unwrap();
        let (draft, file) = (folder.path().join("errand.tmp"), folder.path().join("errand"));
        for _ in 0..3 {
            fs::write(&draft, "x").unwrap();
            fs::rename(&draft, &file).unwrap();
            let noticed = tokio::time::timeout(BESIDE_REPORTS / 2, arrivals.next()).await;
            assert!(noticed.is_ok(), "the system reports nothing");
        }
    }
}
