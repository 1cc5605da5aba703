//! Rules for how a node may behave after a fault in its data directory.
//!
//! | fault | required behaviour of the node |
//! |---|---|
//! | any | returns no wrong response, does not panic or hang, and does not crash other nodes |
//! | transient | serves, or exits and reports the cause. Quarantines none of its own files. Serves all data after the next start |
//! | stray file | leaves the file in place, or quarantines it |
//! | corruption, member | eventually serves all data, and no longer has a corrupt table |
//! | corruption, single node | serves all data; or serves all configs and reports the corruption; or refuses to start, reports it and deletes nothing |
//! | corruption in history or audit log, single node | does not refuse to start |
//!
//! A single node that serves must also serve after a restart. `rnacos recover inspect` must find every corrupt table.

use std::fmt;
use std::path::{Path, PathBuf};

use super::case::{Corruption, EACCES, Fault, FaultCase};
use super::sample::ExpectedResponse;
use crate::api::{Outcome, Reply};
use crate::data_dir_image::is_quarantined_wal_tail;

/// A message about corruption contains one of these keywords.
const CORRUPTION_KEYWORDS: [&str; 8] = [
    "damage",
    "corrupt",
    "checksum",
    "missing",
    "unreadable",
    "unusable",
    "incomplete",
    "may have lost",
];

/// How the node behaved in one fault injection case.
#[derive(Debug, Clone, Default)]
pub struct ObservedBehavior {
    /// Each attempt to start the node, in order.
    pub starts: Vec<StartAttempt>,
    /// False if the node never made the system call that should have failed.
    pub fault_happened: bool,
    /// Names of the files in the quarantine directory (`aside/`) at the end of the test case.
    pub quarantined: Vec<String>,
    /// SST and WAL files that are neither at their original path nor in the quarantine directory at the end of the test
    /// case. Also includes the stray file if it was moved or deleted.
    pub lost: Vec<PathBuf>,
    /// True if the fault corrupted an SST file that is still at its original path at the end of the test case.
    pub damaged_table_stays: bool,
    /// Output of other nodes that have exited.
    pub exited_peers: Vec<String>,
    /// Result of `rnacos recover inspect` on the corrupt directory.
    pub inspection: Option<InspectCommandResult>,
}

/// One start of a node.
#[derive(Debug, Clone)]
pub struct StartAttempt {
    /// The data that the node served at the end of this start attempt.
    pub served: ServedData,
    /// Whether the process exited.
    pub end: ProcessOutcome,
    /// Output of the server.
    pub output: String,
}

/// How much of its data a node serves. The string in a variant describes a failed request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServedData {
    /// The node serves all configs, their history and the audit log, and accepts writes.
    Everything,
    /// The node serves all configs, but other requests fail.
    Configs(String),
    /// A config request got an error or no response.
    Nothing(String),
    /// A response had wrong data instead of an error.
    Wrong(String),
}

/// Whether the server process kept running, exited or hung.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessOutcome {
    /// The process ran for the entire observation period.
    Running,
    /// The process exited on its own with this exit code, or was terminated by a signal.
    Exited(Option<i32>),
    /// The process did not exit after SIGTERM.
    IgnoredSigterm,
}

/// A run of `rnacos recover inspect`.
#[derive(Debug, Clone)]
pub struct InspectCommandResult {
    /// True if the command exited before the timeout.
    pub has_exited: bool,
    /// Output of the command.
    pub output: String,
    /// Whether a live SST file is corrupt, so that `recover inspect` must report it.
    pub must_find: bool,
    /// SST and WAL files that the command deleted.
    pub lost: Vec<PathBuf>,
}

impl fmt::Display for StartAttempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.end, &self.served) {
            (ProcessOutcome::Exited(Some(code)), _) => write!(f, "exited with code {code}")?,
            (ProcessOutcome::Exited(None), _) => f.write_str("terminated by a signal")?,
            (_, ServedData::Everything) => f.write_str("serves all data")?,
            (_, ServedData::Configs(reason) | ServedData::Nothing(reason) | ServedData::Wrong(reason)) => {
                f.write_str(reason)?
            }
        }
        write!(f, "; output:{}", log_excerpt(&self.output))
    }
}

/// Returns a short summary of the node's behaviour, or the rule that it violated.
pub fn check_case(case: &FaultCase, seen: &ObservedBehavior) -> Result<&'static str, String> {
    for start in &seen.starts {
        check_start_attempt(start)?;
    }
    if let Some(output) = seen.exited_peers.first() {
        return Err(format!("another node exited; output:{}", log_excerpt(output)));
    }
    let (Some(first), Some(last)) = (seen.starts.first(), seen.starts.last()) else {
        return Err("the node was not started".to_owned());
    };
    match &case.fault {
        Fault::Damage(damage, path) if case.sample_kind.is_single_node() => {
            let outcome = check_single_node(*damage, path, seen, last)?;
            seen.inspection.as_ref().map_or(Ok(()), check_inspection)?;
            Ok(outcome)
        }
        Fault::Damage(..) => check_member_recovered(seen, last),
        Fault::Unreadable(_) => check_transient_fault(EACCES.1, |_| false, seen, first, last),
        Fault::Stray(path) => {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let is_stray = |aside: &str| aside.ends_with(&*name);
            if seen.lost.contains(path) && !seen.quarantined.iter().any(|aside| is_stray(aside)) {
                return Err(format!("the stray file was deleted: {first}"));
            }
            check_transient_fault(&name, is_stray, seen, first, last)
        }
        Fault::Failing(place, (_, text)) => {
            // A failed write can leave a partial batch, which the next start truncates from the WAL file.
            let is_torn = |aside: &str| place.call.contains("write") && is_quarantined_wal_tail(aside);
            check_transient_fault(text, is_torn, seen, first, last)
        }
    }
}

fn check_start_attempt(start: &StartAttempt) -> Result<(), String> {
    if let Some(at) = start.output.find("panicked at") {
        let lines: Vec<&str> = start.output[at..].lines().take(2).collect();
        return Err(format!("the node {}", lines.join(" ")));
    }
    match (start.end, &start.served) {
        (_, ServedData::Wrong(what)) => Err(format!(
            "incorrect response: {what}; output:{}",
            log_excerpt(&start.output)
        )),
        (ProcessOutcome::Exited(None), _) => Err(format!("the node crashed: {start}")),
        (ProcessOutcome::Exited(Some(0)), _) => {
            Err(format!("the node exited with code 0 instead of running: {start}"))
        }
        (ProcessOutcome::IgnoredSigterm, _) => Err(format!("the node hangs after SIGTERM: {start}")),
        (ProcessOutcome::Running, ServedData::Nothing(_)) => {
            Err(format!("the node neither serves requests nor exits: {start}"))
        }
        _ => Ok(()),
    }
}

fn check_transient_fault(
    cause: &str,
    may_be_aside: impl Fn(&str) -> bool,
    seen: &ObservedBehavior,
    first: &StartAttempt,
    next: &StartAttempt,
) -> Result<&'static str, String> {
    if let Some(name) = seen.quarantined.iter().find(|name| !may_be_aside(name)) {
        return Err(format!(
            "nothing is corrupt, but {name} was quarantined in aside/: {first}"
        ));
    }
    if next.end != ProcessOutcome::Running || next.served != ServedData::Everything {
        return Err(format!(
            "the fault was removed, but the next start does not serve all data: {next}"
        ));
    }
    match first.end {
        ProcessOutcome::Running if seen.fault_happened => Ok("the node served requests despite the fault"),
        ProcessOutcome::Running => Ok("the node never made the system call selected to fail"),
        _ if non_info_lines(&first.output).any(|line| line.contains(cause)) => {
            Ok("the node reported the startup error, and served after a restart")
        }
        _ => Err(format!("the startup error does not mention \"{cause}\": {first}")),
    }
}

fn check_member_recovered(seen: &ObservedBehavior, last: &StartAttempt) -> Result<&'static str, String> {
    if last.end != ProcessOutcome::Running || last.served != ServedData::Everything {
        return Err(format!(
            "the member has not recovered after {} starts: {last}",
            seen.starts.len()
        ));
    }
    if seen.damaged_table_stays {
        return Err(format!("the member still has the corrupt table: {last}"));
    }
    Ok(if seen.starts.len() > 1 {
        "the node recovered after a restart"
    } else {
        "healed"
    })
}

fn check_single_node(
    damage: Corruption,
    path: &Path,
    seen: &ObservedBehavior,
    last: &StartAttempt,
) -> Result<&'static str, String> {
    let refuses = last.end != ProcessOutcome::Running;
    // A serving node may remove SST files by compaction, but a database that it quarantines must keep all its files.
    let is_moved = |lost: &&PathBuf| {
        let database = lost.iter().next().unwrap_or_default().to_string_lossy();
        seen.quarantined
            .iter()
            .any(|name| name.ends_with(&format!("-{database}")))
            && path.starts_with(&*database)
    };
    let lost: Vec<&PathBuf> = seen
        .lost
        .iter()
        .filter(|lost| refuses || is_moved(lost))
        .collect();
    if !lost.is_empty() {
        return Err(format!(
            "files {lost:?} were deleted instead of quarantined in aside/: {}",
            seen.starts[0]
        ));
    }
    if refuses {
        if matches!(damage, Corruption::History | Corruption::Audit) {
            return Err(format!(
                "all configs are intact, but the node does not serve them: {last}"
            ));
        }
        if seen
            .starts
            .iter()
            .any(|start| start.end == ProcessOutcome::Running)
        {
            return Err(format!(
                "the node no longer serves requests after a restart: {last}"
            ));
        }
        if !reports_corruption(&last.output) {
            return Err(format!(
                "the node refuses to serve, but does not report the cause: {last}"
            ));
        }
        return Ok("the node refused to serve, and deleted no files");
    }
    let is_named = seen.starts.iter().any(|start| reports_corruption(&start.output));
    match (&last.served, seen.damaged_table_stays) {
        (ServedData::Everything, false) => Ok("served all data"),
        _ if !is_named => Err(format!("the node does not report the corruption: {last}")),
        _ => Ok("the node served all configs and reported the corruption"),
    }
}

fn check_inspection(inspection: &InspectCommandResult) -> Result<(), String> {
    let output = &inspection.output;
    let wrong = if !inspection.has_exited || output.contains("panicked at") {
        "panics or hangs".to_owned()
    } else if !inspection.lost.is_empty() {
        format!("deleted {:?}", inspection.lost)
    } else if inspection.must_find && !reports_corruption(output) {
        "does not detect the corrupt table".to_owned()
    } else {
        return Ok(());
    };
    Err(format!(
        "`rnacos recover inspect` {wrong}; output:{}",
        log_excerpt(output)
    ))
}

/// Compares a response with the expected one. Returns `None` if they match, and the result of `failed` if the request
/// failed.
pub fn compare_response(
    question: &ExpectedResponse,
    response: Outcome<Reply>,
    failed: fn(String) -> ServedData,
) -> Option<ServedData> {
    let target = &question.target;
    let shown = |reply: &Reply| {
        format!(
            "{} {:.200} ({} bytes)",
            reply.status,
            reply.body,
            reply.body.len()
        )
    };
    match response {
        Outcome::Done(reply) if reply == question.reply => None,
        Outcome::Done(reply) if reply.status >= 500 => Some(failed(format!("{target}: {}", shown(&reply)))),
        Outcome::Done(reply) => {
            let (found, wanted) = (shown(&reply), shown(&question.reply));
            Some(ServedData::Wrong(format!(
                "{target}: {found} instead of {wanted}"
            )))
        }
        Outcome::Refused(reason) | Outcome::Unknown(reason) => Some(failed(format!("{target}: {reason}"))),
    }
}

/// Returns true if this output reports corruption.
#[must_use]
pub fn reports_corruption(output: &str) -> bool {
    non_info_lines(output).any(|line| {
        let line = line.to_lowercase();
        CORRUPTION_KEYWORDS.iter().any(|word| line.contains(word))
    })
}

/// Returns the output lines whose level is not INFO.
fn non_info_lines(output: &str) -> impl Iterator<Item = &str> {
    output
        .lines()
        .filter(|line| !line.is_empty() && !line.contains(" INFO "))
}

/// Formats the last non-INFO lines, each on an indented line.
fn log_excerpt(output: &str) -> String {
    const EXCERPT_LINE_COUNT: usize = 4;
    let lines: Vec<&str> = non_info_lines(output).collect();
    let last = &lines[lines.len().saturating_sub(EXCERPT_LINE_COUNT)..];
    last.iter().map(|line| format!("\n      {line:.600}")).collect()
}

#[cfg(test)]
mod tests;
