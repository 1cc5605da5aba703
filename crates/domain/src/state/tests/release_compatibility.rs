//! Replaying a log must produce the same rows as in the released version. A node that applied an old entry differently
//! would silently diverge from the other nodes.
//!
//! Data directories of the releases are in `tests/fixtures/released`; for each release, one contains every kind of
//! command. `tests/fixtures/released/compare OLD_BINARY` has that binary apply a newly generated log and compares the
//! results.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io::{BufRead as _, BufReader};
use std::mem::discriminant;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, Command as Process, Stdio};

use bytes::Bytes;
use raft::{Entry, EntryKind, Index};
use rustix::process::{Pid, Signal, kill_process};
use storage::{Table, Tables};
use tempfile::TempDir;

use super::support::{Node, open};
use super::workload::Workload;
use super::{feature_level_2, feature_level_3, limits, naming};
use crate::config::ConfigId;
use crate::model::ConfigKey;
use crate::proposal::{Proposal, ProposalStatus};
use crate::state::command::Envelope;
use crate::state::{Command, Outcome};

/// Number of command types available at a feature level.
fn command_kind_count(level: u32) -> usize {
    match level {
        1 => 19,
        2 => 22,
        _ => 26,
    }
}

#[test]
fn replaying_released_log_reproduces_tables() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/released");
    let files = std::fs::read_dir(fixtures).expect("the fixtures");
    let files = files.map(|file| file.expect("a file").path());
    let mut levels = BTreeSet::new();
    for archive in files.filter(|file| file.to_string_lossy().ends_with(".tar.gz")) {
        let dirs = TempDir::new().expect("a folder");
        let mut tar = Process::new("tar");
        let unpacked = tar.arg("-xzf").arg(&archive).current_dir(dirs.path()).status();
        assert!(unpacked.expect("tar runs").success());
        // One data directory was written through HTTP requests. The other contains every kind of command.
        let by_requests = replay_and_compare(&dirs.path().join("one/db1"));
        assert!(by_requests.kinds >= 5, "{archive:?}: {by_requests:?}");
        let all = replay_and_compare(&dirs.path().join("commands"));
        assert_eq!(
            all.kinds,
            command_kind_count(all.level),
            "{archive:?}: kinds of commands"
        );
        levels.insert(all.level);
    }
    assert!(
        levels.is_superset(&(1..=9).collect()),
        "there are only archives of the levels {levels:?}"
    );
}

/// Needs a released binary, so it runs as a test only with the Cargo feature that `tests/fixtures/released/compare`
/// enables. It is always compiled, so that every build type-checks it and its helpers.
#[cfg_attr(feature = "released-binary-test", test)]
#[cfg_attr(
    not(feature = "released-binary-test"),
    expect(dead_code, reason = "a test only with the feature")
)]
fn released_binary_produces_same_tables_from_new_log() {
    let variable = |name: &str| std::env::var(name).unwrap_or_else(|_| panic!("{name} is set by the script"));
    let dir = PathBuf::from(variable("RELEASED_FOLDER"));
    let [seed, level] =
        ["RELEASED_SEED", "RELEASED_LEVEL"].map(|name| variable(name).parse().expect("a number"));
    let level = level as u32;
    let entries = log_with_every_command_kind(seed, level);
    Node::write_bootstrapped_data_dir(&dir, &entries);
    let last = entries.last().expect("entries").index();
    let mut released = ReleasedServer::start(&variable("RELEASED_BINARY"), &dir);
    if level >= 9 {
        released.wait_until_healthy(&variable("RELEASED_BINARY"), &dir);
    } else {
        released.wait_for_log_line(READY_LOG_MESSAGE);
    }
    released.stop();
    // The test works on a copy, so that the fixture stays unchanged.
    let copy = TempDir::new().expect("a folder");
    let copied = Process::new("cp")
        .arg("-a")
        .arg(&dir)
        .arg(copy.path().join("copy"))
        .status();
    assert!(copied.expect("cp runs").success());
    let ReplaySummary { kinds, applied, .. } = replay_and_compare(&copy.path().join("copy"));
    assert_eq!(kinds, command_kind_count(level), "kinds of commands");
    assert!(applied > last, "only {applied} of {last} entries were applied");
}

/// Summary of a replayed log.
#[derive(Debug)]
struct ReplaySummary {
    /// Number of distinct command types in the log.
    kinds: usize,
    /// Index of the last entry.
    applied: Index,
    /// Feature level at the end.
    level: u32,
}

/// Replays the log of a data directory from its first entry and compares every row with the stored one.
fn replay_and_compare(dir: &Path) -> ReplaySummary {
    let opened = open(dir);
    let applied = opened.tables.applied_position().id.index;
    let entries = opened.reader.entries(Index(1)..applied.next(), usize::MAX);
    let entries = entries.expect("the log is there from its first entry on");
    assert_eq!(entries.last().expect("entries").index(), applied);
    let mut node = Node::new_joining(1);
    let _done = node.state_mut().apply(&entries).expect("applies");
    let stored = rows(&opened.tables);
    let created = rows(node.state().tables());
    let places: HashSet<_> = stored.keys().chain(created.keys()).collect();
    let different = places
        .into_iter()
        .filter(|place| stored.get(*place) != created.get(*place));
    let mut different: Vec<_> = different.collect();
    different.sort();
    different.truncate(5);
    assert!(different.is_empty(), "{dir:?}: rows differ: {different:?}");
    ReplaySummary {
        kinds: count_command_kinds(&entries),
        applied,
        level: node.reader().feature_level(),
    }
}

fn rows(tables: &Tables) -> BTreeMap<(u8, Bytes), Bytes> {
    let of = |table| tables.scan(Table(table), &[]).map(move |row| (table, row));
    let rows = (1..=u8::MAX).flat_map(of);
    rows.map(|(table, row)| row.map(|(key, value)| ((table, key), value)).expect("reads"))
        .collect()
}

fn count_command_kinds(entries: &[Entry]) -> usize {
    let commands = entries.iter().filter(|entry| entry.kind == EntryKind::Command);
    let commands = commands.filter_map(|entry| Envelope::decode(&entry.payload).ok()?.command.ok());
    commands
        .map(|command| {
            let naming = match &command {
                Command::Naming(command) => Some(discriminant(command)),
                _ => None,
            };
            (discriminant(&command), naming)
        })
        .collect::<HashSet<_>>()
        .len()
}

/// Generates the log after the bootstrap entry: random commands over a few names, and commands at the size and count
/// limits. It starts at feature level 1, where commands of later levels are rejected.
fn log_with_every_command_kind(seed: u64, level: u32) -> Vec<Entry> {
    const COMMAND_COUNT: usize = 3_000;
    const FEATURE_LEVEL_UPGRADE_POSITION: usize = 100;
    let (mut node, mut log) = Node::with_session();
    let mut workload = Workload::new(seed);
    let mut ids: Vec<(ConfigKey, ConfigId)> = Vec::new();
    for number in 0..COMMAND_COUNT {
        let command = match number % 3 {
            _ if number == FEATURE_LEVEL_UPGRADE_POSITION => Command::RaiseFeatureLevel(level),
            0 => naming::random_naming_command(&mut workload.random, log.last_index()),
            _ => workload.random_command(&ids),
        };
        let key = match &command {
            Command::ConfigPut(publish) => Some(publish.key.clone()),
            _ => None,
        };
        let entry = if level >= 3 && number > FEATURE_LEVEL_UPGRADE_POSITION && number % 5 < 2 {
            feature_level_3::random_entry(&mut workload.random, &node, &mut log)
        } else if level >= 2 && number % 2 == 1 {
            feature_level_2::random_entry(&mut workload.random, &mut log, command)
        } else {
            log.append_command(command)
        };
        let outcome = apply(&mut node, entry);
        if let (Some(key), Outcome::ConfigInserted(id)) = (key, outcome) {
            ids.push((key, id));
        }
    }
    if level >= 3 {
        let proposals = node.reader().proposals().expect("reads");
        let is_approved = |proposal: &Proposal| {
            proposal.phase == ProposalStatus::Published && !proposal.approvals.is_empty()
        };
        assert!(
            proposals.iter().any(is_approved),
            "seed {seed} publishes no approved proposal"
        );
    }
    for (command, _) in limits::boundary_cases() {
        let _outcome = apply(&mut node, log.append_command(command));
    }
    log.entries.split_off(1)
}

fn apply(node: &mut Node, entry: Entry) -> Outcome {
    let done = node.state_mut().apply(&[entry]).expect("applies");
    done.applied[0].outcome
}

/// The message that a node before 0.9 logs once it has applied its entire log.
const READY_LOG_MESSAGE: &str = "caught up with the leader";

/// A server of the released version on free local ports.
struct ReleasedServer {
    process: Child,
    output: BufReader<ChildStderr>,
}

impl ReleasedServer {
    fn start(binary: &str, dir: &Path) -> ReleasedServer {
        let mut command = Process::new(binary);
        let settings = [
            ("RNACOS_SDK_HOST", "127.0.0.1"),
            ("RNACOS_HTTP_PORT", "0"),
            ("RNACOS_RAFT_NODE_ID", "1"),
            // The log has made-up addresses, and the results of checks would change the tables.
            ("RNACOS_NAMING_HEALTH_CHECKS", "off"),
            ("RUST_LOG", "info"),
        ];
        let command = command.env_clear().envs(settings).env("RNACOS_DATA_DIR", dir);
        let mut process = command.stderr(Stdio::piped()).spawn().expect("it starts");
        let output = BufReader::new(process.stderr.take().expect("piped"));
        ReleasedServer { process, output }
    }

    fn wait_until_healthy(&mut self, binary: &str, dir: &Path) {
        self.wait_for_log_line("serving http=");
        let mut command = Process::new(binary);
        command.env_clear().env("RNACOS_DATA_DIR", dir);
        let status = command.args(["health", "--wait", "120"]).status();
        assert!(status.expect("it starts").success());
    }

    fn wait_for_log_line(&mut self, message: &str) {
        let mut lines = String::new();
        while !lines.contains(message) {
            let read = self.output.read_line(&mut lines).expect("text");
            assert!(read > 0, "it ended: {lines}");
        }
    }

    /// Stops the server with a signal, so that it flushes all applied changes.
    fn stop(&mut self) {
        let pid = Pid::from_child(&self.process);
        kill_process(pid, Signal::TERM).expect("it runs");
        assert!(self.process.wait().expect("it ends").success());
    }
}

impl Drop for ReleasedServer {
    fn drop(&mut self) {
        // The process has already exited, unless an earlier check failed.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
