//! Shows a progress bar for long operations on the terminal. Redirected output is not affected.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use indicatif::style::TemplateError;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Delay before the bar appears, so that short operations show none.
const SHOW_DELAY: Duration = Duration::from_millis(500);
/// Refresh interval of a bar that tracks work on another thread.
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

/// Unit of a progress bar.
#[derive(Clone, Copy)]
pub(super) enum Unit {
    Bytes,
    Configs,
    Clients,
    Items,
}

/// A bar on stderr, removed when it is dropped.
pub(super) struct Progress(ProgressBar);

impl Progress {
    /// Creates a bar. `all` is the total, or `None` if it is unknown.
    pub(super) fn new(all: Option<u64>, unit: Unit) -> Progress {
        let bar = ProgressBar::with_draw_target(all, ProgressDrawTarget::hidden());
        Progress(match style(all.is_some(), unit) {
            Ok(style) => bar.with_style(style),
            // A test verifies that all templates are valid. The default style is an acceptable fallback.
            Err(_) => bar,
        })
    }

    /// Sets the current position.
    pub(super) fn set_position(&self, done: u64) {
        self.0.set_position(done);
        // The bar stays hidden if stderr is not a terminal.
        if self.0.is_hidden() && self.0.elapsed() > SHOW_DELAY {
            self.0.set_draw_target(ProgressDrawTarget::stderr());
        }
    }

    /// Advances the position by one.
    pub(super) fn increment(&self) {
        self.set_position(self.0.position() + 1);
    }

    /// Runs `work` while showing a progress bar. `read` counts the bytes read so far, and `all` is the total.
    pub(super) fn track_bytes_read<T>(all: u64, read: &AtomicU64, work: impl FnOnce() -> T) -> T {
        let (ended, end) = std::sync::mpsc::channel::<()>();
        std::thread::scope(|scope| {
            scope.spawn(move || {
                let progress = Progress::new(Some(all), Unit::Bytes);
                // An error other than a timeout means that the work has ended.
                while end.recv_timeout(REFRESH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    progress.set_position(read.load(Relaxed));
                }
            });
            let done = work();
            drop(ended);
            done
        })
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}

fn style(is_total_known: bool, unit: Unit) -> Result<ProgressStyle, TemplateError> {
    let (done, total) = match unit {
        Unit::Bytes => ("{binary_bytes} ({binary_bytes_per_sec})", "{binary_total_bytes}"),
        Unit::Configs => ("{pos}", "{len} configs"),
        Unit::Clients => ("{pos}", "{len} clients"),
        Unit::Items => ("{pos} items", "{len} items"),
    };
    ProgressStyle::with_template(&if is_total_known {
        format!("{{wide_bar}} {done} of {total}, {{eta}} left")
    } else {
        format!("{{spinner}} {done}, {{elapsed}}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_templates_are_valid() {
        for unit in [Unit::Bytes, Unit::Configs, Unit::Clients, Unit::Items] {
            assert!(style(true, unit).is_ok() && style(false, unit).is_ok());
        }
    }
}
