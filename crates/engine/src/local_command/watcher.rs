//! Detects files that are renamed into a directory.

use std::io;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::Notify;

use crate::platform::RenameWatcher;

/// Polling interval when file system notifications are unavailable: on systems other than Linux, and when the process
/// cannot watch any more directories.
const FALLBACK_POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Polling interval in addition to notifications. On a volume shared by several virtual machines, the OS only reports
/// changes made by its own processes.
const MISSED_EVENT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Watches a directory on a thread, which exits soon after this value is dropped.
#[derive(Debug)]
pub struct DirectoryWatcher(Arc<Notify>);

impl DirectoryWatcher {
    /// Starts watching the directory.
    ///
    /// # Errors
    /// The thread could not be spawned.
    pub fn new(dir: &Path) -> io::Result<DirectoryWatcher> {
        let reports = RenameWatcher::new(dir);
        if let Err(error) = &reports {
            tracing::debug!(%error, "file system notifications are not available");
        }
        let arrived = Arc::new(Notify::new());
        let listener = Arc::downgrade(&arrived);
        std::thread::Builder::new()
            .name("arrivals".into())
            .spawn(move || watch(reports.ok().as_ref(), &listener))?;
        Ok(DirectoryWatcher(arrived))
    }

    /// Completes when a file may have arrived since the last call.
    ///
    /// # Cancel safety
    /// Cancel safe. For a single caller at a time.
    pub async fn wait_for_new_file(&self) {
        self.0.notified().await;
    }
}

fn watch(mut reports: Option<&RenameWatcher>, listener: &Weak<Notify>) {
    loop {
        match reports.map(|reports| reports.wait(MISSED_EVENT_POLL_INTERVAL)) {
            Some(Ok(())) => {}
            Some(Err(error)) => {
                tracing::warn!(%error, "file system notifications failed; polling the data directory instead");
                reports = None;
            }
            None => std::thread::sleep(FALLBACK_POLL_INTERVAL),
        }
        let Some(listener) = listener.upgrade() else {
            return;
        };
        listener.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[tokio::test]
    async fn renamed_file_is_detected_immediately() {
        let dir = tempfile::tempdir().unwrap();
        let arrivals = DirectoryWatcher::new(dir.path()).unwrap();
        let draft = dir.path().join("errand.tmp");
        let file = dir.path().join("errand");
        for _ in 0..3 {
            fs::write(&draft, "x").unwrap();
            fs::rename(&draft, &file).unwrap();
            let noticed =
                tokio::time::timeout(MISSED_EVENT_POLL_INTERVAL / 2, arrivals.wait_for_new_file()).await;
            assert!(noticed.is_ok(), "the system reports nothing");
        }
    }
}
