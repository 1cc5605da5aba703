//! Logs the errors of background loops, which have no client to return them to.

use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Logs when a repeated step starts failing and when it recovers. The attempts in between are not logged.
#[derive(Debug)]
pub struct FailureLog {
    /// Description of the step, such as `reading the proposals`.
    step: &'static str,
    is_failing: AtomicBool,
}

impl FailureLog {
    /// Creates a failure log for the named background step.
    pub const fn new(step: &'static str) -> FailureLog {
        FailureLog {
            step,
            is_failing: AtomicBool::new(false),
        }
    }

    /// Records the result of an attempt and returns its value; `None` if it failed.
    pub fn record_result<T>(&self, attempt: Result<T, impl Display>) -> Option<T> {
        match (&attempt, self.is_failing.swap(attempt.is_err(), Relaxed)) {
            (Err(error), false) => tracing::warn!(%error, "{} failed; retrying", self.step),
            (Ok(_), true) => tracing::info!("{} succeeded after earlier failures", self.step),
            _ => {}
        }
        attempt.ok()
    }

    /// Runs one attempt of the background step on the blocking thread pool, and records its result.
    pub async fn run_blocking<T, E>(
        &self,
        attempt: impl FnOnce() -> Result<T, E> + Send + 'static,
    ) -> Option<T>
    where
        T: Send + 'static,
        E: Display + Send + 'static,
    {
        match engine::blocking::spawn_blocking(attempt).await {
            Ok(attempt) => self.record_result(attempt),
            Err(panic) => self.record_result(Err(panic)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::sync::Arc;

    use super::*;

    #[test]
    fn each_period_of_failures_is_logged_once() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let writer: Arc<File> = Arc::new(file.reopen().expect("a file"));
        let subscriber = tracing_subscriber::fmt().with_writer(writer).finish();
        let log = FailureLog::new("reading");
        let attempts = [Ok(1), Err("broken"), Err("broken"), Ok(2), Ok(3), Err("full")];
        let values = tracing::subscriber::with_default(subscriber, || {
            attempts.map(|attempt| log.record_result(attempt))
        });
        assert_eq!(values, [Some(1), None, None, Some(2), Some(3), None]);
        let logged = std::fs::read_to_string(file.path()).expect("text");
        let lines: Vec<_> = logged.lines().collect();
        assert_eq!(lines.len(), 3, "{logged}");
        for (line, word) in lines
            .iter()
            .zip(["broken", "reading succeeded after earlier failures", "full"])
        {
            assert!(line.contains(word), "{logged}");
        }
    }
}
