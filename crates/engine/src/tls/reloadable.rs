//! Values loaded from files that may be replaced while the server runs, such as certificates.
//!
//! All of them follow one rule: when a file changes, the value is reloaded, and **while the new files are invalid the
//! previous value stays in use everywhere**. Nothing else reads these files, so no part of the server can be broken by
//! a file that the others ignore.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tracing::{error, info};

use crate::platform::{FileTimestamp, HangupSignal};
use domain::test_timers;

/// Interval at which the files are checked for changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Related files may be replaced one after the other. New files that are invalid are therefore read again after this
/// delay, before anything is logged.
const RELOAD_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Number of file checks between repeated error logs while the files stay invalid.
const CHECKS_PER_REPEATED_LOG: u32 = 24 * 3_600 / CHECK_INTERVAL.as_secs() as u32;

/// Loads the value from the files. The error says what is wrong with which file.
type LoadValueFn<T> = dyn Fn() -> Result<T, String> + Send + Sync;

/// A value that is reloaded when its files change; see the module documentation.
pub struct Reloadable<T> {
    files: Vec<PathBuf>,
    read: Box<LoadValueFn<T>>,
    current: ArcSwap<T>,
    /// File metadata taken before the files were first read, for detecting changes.
    stamps: Vec<Option<FileTimestamp>>,
    /// The error in the current files, if they are invalid.
    failure: Mutex<Option<String>>,
}

impl<T: Send + Sync + 'static> Reloadable<T> {
    /// Loads the initial value. Blocks on disk I/O.
    ///
    /// # Errors
    /// The files are invalid.
    pub fn load<E: fmt::Display>(
        files: Vec<PathBuf>,
        read: impl Fn() -> Result<T, E> + Send + Sync + 'static,
    ) -> Result<Reloadable<T>, E> {
        Reloadable::load_with_fallback(files, read, |_| None)
    }

    /// Like [`Reloadable::load`]. If the files are invalid, `earlier` can supply a previously loaded value.
    ///
    /// # Errors
    /// The files are invalid, and there is no earlier value.
    pub fn load_with_fallback<E: fmt::Display>(
        files: Vec<PathBuf>,
        read: impl Fn() -> Result<T, E> + Send + Sync + 'static,
        earlier: impl FnOnce(&E) -> Option<T>,
    ) -> Result<Reloadable<T>, E> {
        let stamps = files.iter().map(|file| FileTimestamp::from_path(file)).collect();
        let (first, failure) = match read() {
            Ok(first) => (first, None),
            Err(error) => match earlier(&error) {
                Some(earlier) => (earlier, Some(error.to_string())),
                None => return Err(error),
            },
        };
        Ok(Reloadable {
            files,
            read: Box::new(move || read().map_err(|error| error.to_string())),
            current: ArcSwap::from_pointee(first),
            stamps,
            failure: Mutex::new(failure),
        })
    }

    /// The value in use.
    pub fn get(&self) -> Arc<T> {
        self.current.load_full()
    }

    /// The files from which the value is loaded.
    pub fn files(&self) -> &[PathBuf] {
        &self.files
    }

    /// Reason why the current files are not used; `None` if they are.
    pub fn failure(&self) -> Option<String> {
        let failure = self.failure.lock();
        failure.clone()
    }

    /// Reloads the files. Blocks on disk I/O.
    ///
    /// # Errors
    /// The files are invalid, and the previous value remains in use.
    pub fn reload(&self) -> Result<(), String> {
        let result = (self.read)().map(|value| self.current.store(Arc::new(value)));
        let mut failure = self.failure.lock();
        *failure = result.clone().err();
        result
    }

    /// Reloads the files when they change, when the process receives SIGHUP, and repeatedly while they are invalid.
    /// `name` describes the value in the log. `on_new` is called after each new value, and may block. Never returns.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub async fn watch_files(
        self: Arc<Reloadable<T>>,
        name: &'static str,
        on_new: impl Fn() + Clone + Send + 'static,
    ) {
        let mut ticks = interval(test_timers::select(CHECK_INTERVAL, Duration::from_millis(500)));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut hangup = HangupSignal::listen()
            .inspect_err(|error| error!(%error, "failed to install the SIGHUP handler: {name} is reloaded only when its files change"))
            .ok();
        let mut seen = self.stamps.clone();
        let mut logged: Option<(String, u32)> = None;
        loop {
            let asked = tokio::select! {
                _ = ticks.tick() => false,
                () = wait_for_sighup(&mut hangup) => true,
            };
            let now = self.clone().read_file_metadata().await;
            let has_changed = now != seen;
            if !has_changed && !asked && self.failure().is_none() {
                continue;
            }
            seen = now;
            let mut result = self.clone().try_reload(on_new.clone()).await;
            if has_changed && result.is_err() {
                sleep(RELOAD_RETRY_DELAY).await;
                result = self.clone().try_reload(on_new.clone()).await;
            }
            match result {
                Ok(()) => {
                    info!("reloaded {name}");
                    logged = None;
                }
                Err(reason) => {
                    let rounds = match &logged {
                        Some((before, rounds))
                            if *before == reason && !asked && *rounds < CHECKS_PER_REPEATED_LOG =>
                        {
                            rounds + 1
                        }
                        _ => {
                            error!("failed to reload {name}; continuing with the previous one: {reason}");
                            0
                        }
                    };
                    logged = Some((reason, rounds));
                }
            }
        }
    }

    async fn try_reload(self: Arc<Reloadable<T>>, on_new: impl Fn() + Send + 'static) -> Result<(), String> {
        let reloaded = crate::blocking::spawn_blocking(move || self.reload().inspect(|()| on_new())).await;
        reloaded.unwrap_or_else(|_| Err("the reload panicked".to_owned()))
    }

    async fn read_file_metadata(self: Arc<Reloadable<T>>) -> Vec<Option<FileTimestamp>> {
        let stamps = move || {
            self.files
                .iter()
                .map(|file| FileTimestamp::from_path(file))
                .collect()
        };
        crate::blocking::spawn_blocking(stamps).await.unwrap_or_default()
    }
}

impl<T> fmt::Debug for Reloadable<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reread")
            .field("files", &self.files)
            .finish_non_exhaustive()
    }
}

async fn wait_for_sighup(hangup: &mut Option<HangupSignal>) {
    match hangup {
        Some(hangup) => hangup.next().await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// Loads a file that contains a number.
    fn load_number_file(file: &Path) -> Arc<Reloadable<u32>> {
        let path = file.to_owned();
        let read = move || {
            let text = std::fs::read_to_string(&path).map_err(|error| error.to_string())?;
            text.parse::<u32>().map_err(|error| error.to_string())
        };
        Arc::new(Reloadable::load(vec![file.to_owned()], read).expect("a number"))
    }

    #[test]
    fn invalid_file_keeps_previous_value_until_fixed() {
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("number");
        std::fs::write(&file, "1").expect("a file");
        let value = load_number_file(&file);
        for unusable in ["", "x"] {
            std::fs::write(&file, unusable).expect("a file");
            assert!(value.reload().is_err());
            assert!(value.failure().is_some());
            assert_eq!(*value.get(), 1);
        }
        std::fs::remove_file(&file).expect("no file");
        assert!(value.reload().is_err());
        assert_eq!(*value.get(), 1);
        std::fs::write(&file, "2").expect("a file");
        assert_eq!(value.reload(), Ok(()));
        assert_eq!((*value.get(), value.failure()), (2, None));
    }

    #[test]
    fn replaced_file_with_same_size_and_mtime_is_detected() {
        let dir = tempfile::tempdir().expect("a folder");
        let [file, other] = ["one", "other"].map(|name| dir.path().join(name));
        std::fs::write(&file, "1").expect("a file");
        let before = FileTimestamp::from_path(&file);
        let modified = std::fs::metadata(&file)
            .and_then(|about| about.modified())
            .expect("a time");
        std::fs::write(&other, "2").expect("a file");
        let replaced = std::fs::File::options().write(true).open(&other).expect("a file");
        replaced.set_modified(modified).expect("the same time");
        std::fs::rename(&other, &file).expect("the file is replaced");
        assert_ne!(before, FileTimestamp::from_path(&file));
    }

    #[tokio::test(start_paused = true)]
    async fn changed_file_is_reloaded_automatically() {
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("number");
        std::fs::write(&file, "1").expect("a file");
        let value = load_number_file(&file);
        let (reported, mut news) = tokio::sync::watch::channel(());
        let following = value
            .clone()
            .watch_files("the number", move || reported.send_replace(()));
        let follower = tokio::task::spawn(following);
        tokio::time::sleep(CHECK_INTERVAL).await;
        std::fs::write(&file, "x").expect("a file");
        while value.failure().is_none() {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        assert_eq!(*value.get(), 1);
        std::fs::write(&file, "22").expect("a file");
        let written = crate::clock::now();
        news.changed().await.expect("news");
        assert!(
            written.elapsed() <= Duration::from_secs(10),
            "the default interval"
        );
        assert_eq!(*value.get(), 22);
        follower.abort();
    }
}
