//! Logging: filter, format, and a writer that never blocks the server.
//!
//! The log destination can block forever, for example a pipe that no process reads, or a terminal with scroll lock. A
//! separate thread therefore writes the log, and receives the lines through a bounded queue. When the queue is full,
//! lines are dropped and counted, and the count is included in the next line that can be written.
//!
//! `tracing-appender` does not fit: if its queue is full at exit, it prints to standard output. That is often the same
//! blocked pipe, so the process would never exit.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

/// Maximum number of lines in the queue. Additional lines are dropped and counted.
const QUEUE_LINES_MAX: usize = 8_192;
/// Maximum number of modules whose level is changed while the server runs.
const LOG_LEVEL_OVERRIDES_MAX: usize = 256;
/// How long [`Guard`] waits for the remaining lines at process exit.
const FLUSH_WAIT: Duration = Duration::from_millis(500);

/// Format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

impl fmt::Display for LogFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LogFormat::Text => "text",
            LogFormat::Json => "json",
        })
    }
}

/// Starts logging to standard error. Lines that cannot be written are dropped.
///
/// # Errors
/// `filter` is not a valid `tracing` filter (such as `info` or `info,engine=debug`), or logging was already started.
pub fn start(filter: &str, format: LogFormat) -> Result<Guard, String> {
    let text = filter;
    let filter = EnvFilter::try_new(with_default_levels(filter))
        .map_err(|error| format!("invalid log filter {filter:?}: {error}"))?;
    let (writer, guard) = spawn_log_writer(io::stderr());
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(writer)
        .with_ansi(false);
    let reload: Box<FilterReloadFn>;
    match format {
        LogFormat::Text => {
            let builder = builder.with_filter_reloading();
            let handle = builder.reload_handle();
            reload = Box::new(move |filter| handle.reload(filter));
            builder.try_init()
        }
        LogFormat::Json => {
            let builder = builder.json().flatten_event(true).with_filter_reloading();
            let handle = builder.reload_handle();
            reload = Box::new(move |filter| handle.reload(filter));
            builder.try_init()
        }
    }
    .map_err(|error| error.to_string())?;
    limit_library_logs();
    let levels = LogLevels {
        text: text.to_owned(),
        set: BTreeMap::new(),
        reload,
    };
    *CURRENT_LOG_LEVELS.lock() = Some(levels);
    Ok(guard)
}

/// Logs only errors from libraries that use the `log` crate. These errors are the only report of why a fjall thread has
/// failed.
fn limit_library_logs() {
    log::set_max_level(log::LevelFilter::Error);
}

type FilterReloadFn = dyn Fn(EnvFilter) -> Result<(), tracing_subscriber::reload::Error> + Send;

/// Log levels changed while the server runs.
struct LogLevels {
    /// The log filter from the settings.
    text: String,
    /// Changed levels by module.
    set: BTreeMap<String, String>,
    reload: Box<FilterReloadFn>,
}

/// The log levels. Process-wide, like the `tracing` subscriber; `None` before [`start`].
static CURRENT_LOG_LEVELS: Mutex<Option<LogLevels>> = Mutex::new(None);

/// Maps prefixes of Nacos logger names to the corresponding modules.
const NACOS_LOGGER_MODULES: &[(&str, &[&str])] = &[
    ("naming", &["engine::discovery", "rnacos_service", "rnacos_sync"]),
    ("config", &["rnacos_service", "rnacos_sync"]),
    ("core", &["rnacos", "engine", "raft", "storage"]),
    ("remote", &["engine::listener", "rnacos_grpc", "rnacos_http"]),
    ("protocol-raft", &["raft", "engine::consensus"]),
    ("alipay-jraft", &["raft", "engine::consensus"]),
    ("protocol-distro", &["engine::discovery"]),
    ("nacos-cluster", &["engine::cluster", "engine::consensus"]),
    // A filter matches by prefix, so `rnacos` includes crates such as `rnacos_http`.
    ("rnacos", &["rnacos", "engine"]),
];

/// Prefixes of the log targets whose level can be set individually.
const MODULE_PREFIXES: [&str; 3] = ["rnacos::", "rnacos_", "engine"];

/// Changes the level of a logger on this node until it restarts. `name` is a Nacos logger or a module of this server.
///
/// # Errors
/// The logger or the level does not exist.
pub fn set_level(name: &str, level: &str) -> Result<(), String> {
    let level = level.trim().to_ascii_lowercase();
    if !["trace", "debug", "info", "warn", "error", "off"].contains(&level.as_str()) {
        return Err(format!(
            "invalid log level {level:?}: expected TRACE, DEBUG, INFO, WARN, ERROR or OFF"
        ));
    }
    let name = name.trim();
    let is_module = MODULE_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, ':' | '_'));
    let known = NACOS_LOGGER_MODULES
        .iter()
        .find(|(beginning, _)| name.starts_with(beginning));
    let modules = match known {
        _ if is_module => &[name][..],
        Some((_, modules)) => modules,
        None => {
            let names: Vec<_> = NACOS_LOGGER_MODULES.iter().map(|(name, _)| *name).collect();
            return Err(format!(
                "unknown logger {name:?}: expected {}, or a module such as rnacos_http",
                names.join(", ")
            ));
        }
    };
    let mut levels = CURRENT_LOG_LEVELS.lock();
    let Some(levels) = &mut *levels else {
        // Logging was not started by this server: it is embedded in another program, which controls the log levels.
        return Ok(());
    };
    let mut changed = levels.set.clone();
    for module in modules {
        changed.insert((*module).to_owned(), level.clone());
    }
    if changed.len() > LOG_LEVEL_OVERRIDES_MAX {
        return Err(format!(
            "cannot override the log level of more than {LOG_LEVEL_OVERRIDES_MAX} modules"
        ));
    }
    let set = changed.iter().map(|(module, level)| format!("{module}={level}"));
    let text = set.fold(levels.text.clone(), |text, one| format!("{text},{one}"));
    let filter = EnvFilter::try_new(with_default_levels(&text)).map_err(|error| error.to_string())?;
    (levels.reload)(filter).map_err(|error| error.to_string())?;
    limit_library_logs();
    levels.set = changed;
    tracing::warn!(name, level, "changed log level on this node");
    Ok(())
}

/// Adds default levels, which `filter` can override. The HTTP/2 library logs a warning for each connection with too
/// many resets, without its address, so any client could fill the disk with them.
fn with_default_levels(filter: &str) -> String {
    format!("h2=error,{filter}")
}

/// Number of lines dropped since the start of the process because they could not be written in time.
pub fn dropped_lines() -> u64 {
    DROPPED_LOG_LINES.load(Ordering::Relaxed)
}

/// Process-wide counter of dropped log lines; see [`dropped_lines`].
static DROPPED_LOG_LINES: AtomicU64 = AtomicU64::new(0);

/// Creates a writer and the thread that writes its lines to `sink`.
fn spawn_log_writer(sink: impl Write + Send + 'static) -> (LogWriter, Guard) {
    let (lines, queue) = sync_channel(QUEUE_LINES_MAX);
    let done = Arc::new(AtomicBool::new(false));
    let thread = std::thread::Builder::new()
        .name("log-sink".to_owned())
        .spawn({
            let done = Arc::clone(&done);
            move || run_log_writer(&queue, sink, &done)
        })
        .ok();
    let last = lines.clone();
    (LogWriter { lines }, Guard { done, last, thread })
}

/// Passes lines to the writer thread. `tracing` writes each line in a single call.
#[derive(Debug)]
struct LogWriter {
    lines: SyncSender<Vec<u8>>,
}

impl<'a> MakeWriter<'a> for LogWriter {
    type Writer = &'a LogWriter;

    fn make_writer(&'a self) -> &'a LogWriter {
        self
    }
}

impl Write for &LogWriter {
    /// Never blocks and never fails: code that logs must not fail because of the log.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let escaped = escape_control_characters(&String::from_utf8_lossy(line));
        if let Err(TrySendError::Full(_)) = self.lines.try_send(escaped) {
            DROPPED_LOG_LINES.fetch_add(1, Ordering::Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Escapes the unprintable characters of an event, except for its final line break. Any field may
/// contain client input, which could otherwise forge a log line. The escapes are also valid in the strings of the JSON
/// format.
fn escape_control_characters(event: &str) -> Vec<u8> {
    let body = event.strip_suffix('\n').unwrap_or(event);
    let mut line = crate::terminal::escape(body);
    if body.len() < event.len() {
        line.push('\n');
    }
    line.into_bytes()
}

/// Ends logging when dropped. Remaining lines are written, unless the destination is blocked.
#[derive(Debug)]
pub struct Guard {
    done: Arc<AtomicBool>,
    /// Wakes the log writer thread so that it can exit.
    last: SyncSender<Vec<u8>>,
    thread: Option<JoinHandle<()>>,
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.done.store(true, Ordering::Release);
        // If the queue is full, the writer thread is already awake.
        let _full = self.last.try_send(Vec::new());
        let Some(thread) = self.thread.take() else { return };
        let mut waited = Duration::ZERO;
        while !thread.is_finished() && waited < FLUSH_WAIT {
            std::thread::sleep(Duration::from_millis(5));
            waited += Duration::from_millis(5);
        }
    }
}

/// Runs on the thread that writes to `sink`. Exits when `done` is set and the queue is empty, or when all writers are
/// dropped.
fn run_log_writer(queue: &Receiver<Vec<u8>>, mut sink: impl Write, done: &AtomicBool) {
    let mut reported = DROPPED_LOG_LINES.load(Ordering::Relaxed);
    loop {
        let line = if done.load(Ordering::Acquire) {
            queue.try_recv().ok()
        } else {
            queue.recv().ok()
        };
        let Some(line) = line else { return };
        // After an error (such as a closed pipe) nothing more is written. The server continues without logs.
        if sink.write_all(&line).is_err() {
            return;
        }
        let dropped = DROPPED_LOG_LINES.load(Ordering::Relaxed);
        if dropped != reported {
            let note = format!(
                "(the log sink was too slow; dropped lines: {})\n",
                dropped - reported
            );
            reported = dropped;
            if sink.write_all(note.as_bytes()).is_err() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    /// A destination that blocks until the test releases it.
    struct BlockedSink(mpsc::Receiver<()>);

    impl Write for BlockedSink {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            self.0.recv().map_err(io::Error::other)?;
            Ok(line.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    struct RecordingSink(mpsc::Sender<Vec<u8>>);

    impl Write for RecordingSink {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            self.0.send(line.to_vec()).map_err(io::Error::other)?;
            Ok(line.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn event_is_written_as_one_line() {
        let line = escape_control_characters("user=a\r\nFAKE\u{85}\u{2028}\u{202e}\x1b[2J 名\n");
        assert_eq!(
            line,
            "user=a\\r\\nFAKE\\u0085\\u2028\\u202e\\u001b[2J 名\n".as_bytes()
        );
    }

    #[test]
    fn client_triggered_library_warnings_are_off_by_default() {
        for (given, shown) in [
            ("info", "h2=error,info"),
            ("", "h2=error"),
            ("h2=debug,warn", "h2=debug,warn"),
        ] {
            let filter = EnvFilter::try_new(with_default_levels(given)).expect(given);
            assert_eq!(filter.to_string(), shown);
        }
    }

    #[test]
    fn blocked_sink_does_not_block_logging() {
        let (release, gate) = mpsc::channel();
        let (writer, guard) = spawn_log_writer(BlockedSink(gate));
        let before = dropped_lines();
        for _ in 0..QUEUE_LINES_MAX + 100 {
            let mut line = writer.make_writer();
            line.write_all(b"line\n").expect("a log line never fails");
        }
        // Allow for one line that the writer thread has already dequeued.
        assert!(dropped_lines() - before >= 99);
        drop(release);
        drop(writer);
        drop(guard);
    }

    #[test]
    fn lines_arrive_intact_and_in_order() {
        let (sender, lines) = mpsc::channel();
        let (writer, guard) = spawn_log_writer(RecordingSink(sender));
        for n in 0..3 {
            writeln!(writer.make_writer(), "{n}").expect("a log line never fails");
        }
        drop(writer);
        drop(guard);
        let written: Vec<u8> = lines.iter().flatten().collect();
        assert_eq!(String::from_utf8_lossy(&written), "0\n1\n2\n");
    }
}
