//! Runs servers under `strace`, and parses its output to learn which system calls they made.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;

/// A completed system call.
#[derive(Debug, Clone, PartialEq)]
pub struct Syscall {
    /// ID of the calling thread.
    pub thread: u32,
    /// Name of the system call.
    pub name: String,
    /// Arguments in strace's format, including the paths of file descriptors.
    pub arguments: String,
    /// Wall-clock time of the call, in seconds since the epoch.
    pub entered: f64,
    /// Wall-clock time of the return.
    pub returned: f64,
    /// True if the call succeeded.
    pub succeeded: bool,
}

/// True if `strace` can be used on this machine.
#[must_use]
pub fn is_available() -> bool {
    Command::new("strace")
        .args(["-o", "/dev/null", "true"])
        .status()
        .is_ok_and(|status| status.success())
}

/// Returns a wrapper command that traces these system calls of all server threads into `output`.
///
/// The kernel filters out all other calls (`--seccomp-bpf`), so counting fsyncs hardly slows down the server.
/// `arguments` limits how many bytes of written data appear in the trace.
#[must_use]
pub fn tracing_wrapper(calls: &str, arguments: usize, output: &Path) -> Vec<OsString> {
    let mut words: Vec<OsString> = ["strace", "-f", "--seccomp-bpf", "-ttt", "-T", "-y", "-s"]
        .map(Into::into)
        .into();
    words.push(arguments.to_string().into());
    words.push("-e".into());
    words.push(format!("trace={calls}").into());
    words.push("-e".into());
    words.push("signal=none".into());
    words.push("-o".into());
    words.push(output.into());
    // If strace is killed, the traced process would keep running. This option terminates both together.
    words.extend(["--", "setpriv", "--pdeathsig", "KILL", "--"].map(Into::into));
    words
}

/// Returns a wrapper command that traces the server with these additional options.
///
/// strace runs detached (`-D`) instead of as the server's parent, so the process that exits is the server itself.
#[must_use]
pub fn detached_strace_command(options: &[&str], output: &Path) -> Vec<OsString> {
    let always = [
        "strace",
        "-D",
        "-f",
        "--seccomp-bpf",
        "-ttt",
        "-T",
        "-y",
        "-s",
        "0",
        "-e",
        "signal=none",
    ];
    let mut words: Vec<OsString> = always.iter().chain(options).map(Into::into).collect();
    words.extend(["-o".into(), output.into(), "--".into()]);
    words
}

/// Returns a wrapper command that makes a system call fail with `error`, such as `EIO`. In each thread, the `number`-th
/// invocation of `call` on `path` fails.
#[must_use]
pub fn fault_injection_wrapper(
    call: &str,
    path: Option<&Path>,
    number: u32,
    error: &str,
    output: &Path,
) -> Vec<OsString> {
    let (trace, inject) = (
        format!("trace={call}"),
        format!("inject={call}:error={error}:when={number}"),
    );
    let mut options = vec!["-e", &trace, "-e", &inject];
    // strace compares paths as strings, so remove a trailing slash.
    let path = path.map(Path::to_string_lossy);
    if let Some(path) = &path {
        options.extend(["-P", path.trim_end_matches('/')]);
    }
    detached_strace_command(&options, output)
}

/// Returns true if this output of [`fault_injection_wrapper`] shows that an error was injected.
#[must_use]
pub fn was_error_injected(text: &str) -> bool {
    text.contains("(INJECTED)")
}

/// Parses the output of strace. Skips process exits, signals, and an incomplete last line.
#[must_use]
pub fn parse(text: &str) -> Vec<Syscall> {
    let mut started: Vec<(&str, &str, f64)> = Vec::new();
    let mut calls = Vec::new();
    for line in text.lines() {
        let Some((thread, rest)) = line.split_once(char::is_whitespace) else {
            continue;
        };
        let Some((time, rest)) = rest.trim_start().split_once(' ') else {
            continue;
        };
        let Ok(time) = time.parse::<f64>() else { continue };
        if let Some(head) = rest.strip_suffix("<unfinished ...>") {
            started.push((thread, head, time));
        } else if let Some(resumed) = rest.strip_prefix("<... ") {
            let Some(at) = started.iter().position(|(of, _, _)| *of == thread) else {
                continue;
            };
            let (_, head, entered) = started.swap_remove(at);
            let tail = resumed.split_once("resumed>").map_or("", |(_, tail)| tail);
            calls.extend(parse_call(thread, &format!("{head}{tail}"), entered, Some(time)));
        } else {
            calls.extend(parse_call(thread, rest, time, None));
        }
    }
    calls
}

/// Parses a line of the form `name(arguments) = value <duration>`.
fn parse_call(thread: &str, text: &str, entered: f64, resumed: Option<f64>) -> Option<Syscall> {
    let (name, rest) = text.split_once('(')?;
    let (arguments, result) = rest.rsplit_once(") = ").or_else(|| rest.rsplit_once(')'))?;
    let result = result.trim_start_matches([' ', '=']);
    let duration = result
        .rsplit_once('<')
        .and_then(|(_, last)| last.strip_suffix('>')?.parse::<f64>().ok());
    // strace logs a resumed call when it returns. The duration, if present, covers the whole call.
    let returned = duration.map(|duration| entered + duration).or(resumed)?;
    let succeeded = result.starts_with(|first: char| first.is_ascii_digit());
    Some(Syscall {
        thread: thread.parse().ok()?,
        name: name.to_owned(),
        arguments: arguments.to_owned(),
        entered,
        returned,
        succeeded,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn complete_and_interrupted_calls_are_parsed() {
        let text = "\
71 1700000000.100000 fdatasync(12</x/wal/0.jnl> <unfinished ...>
72 1700000000.100100 writev(9<TCP:[127.0.0.1:1->127.0.0.1:2]>, [{iov_base=\"HTTP/1.1 200 OK (x) = y\", iov_len=9}], 1) = 9 <0.000050>
71 1700000000.104000 <... fdatasync resumed>) = 0 <0.003900>
71 1700000000.105000 fsync(3</x/mark>) = -1 EIO (Input/output error) <0.000100>
71 1700000000.200000 +++ exited with 0 +++
71 1700000000.3";
        let calls = parse(text);
        let short: Vec<_> = calls
            .iter()
            .map(|call| (call.name.as_str(), call.succeeded))
            .collect();
        assert_eq!(short, [("writev", true), ("fdatasync", true), ("fsync", false)]);
        assert!(calls[0].arguments.contains("HTTP/1.1 200"));
        assert!(calls[1].arguments.contains("/wal/"));
        assert!((calls[1].entered - 1_700_000_000.1).abs() < 1e-6);
        assert!((calls[1].returned - 1_700_000_000.103_9).abs() < 1e-6);
    }
}
