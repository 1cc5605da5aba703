//! Golden transcripts of all messages and actions of a cluster.
//!
//! `scenarios/*.txt` contain commands (lines that start with `> `), comments (`#`) and, below each command, its
//! observed output. `REWRITE=1 cargo test -p raft --test rules scenarios` regenerates the files; review the diff
//! afterwards.

use std::path::{Path, PathBuf};

use super::cluster::{Cluster, config_with_small_limits};
use crate::common::describe::{describe_configuration, describe_message};
use crate::common::disk::Disk;
use crate::common::members::member;
use raft::{Boot, Change, Config, DiskSpaceLevel, Index, Input, NodeId};

#[test]
fn transcripts_match_golden_files() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios");
    let mut paths: Vec<PathBuf> = std::fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "txt"));
    paths.sort();
    assert!(paths.len() >= 10, "only {} transcripts", paths.len());
    let mut differing = Vec::new();
    for path in paths {
        let written = std::fs::read_to_string(&path).unwrap();
        let seen = replay_transcript(&written);
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(&path, &seen).unwrap();
        } else if seen != written {
            differing.push(format!(
                "{}: {}",
                path.display(),
                first_difference(&written, &seen)
            ));
        }
    }
    assert!(
        differing.is_empty(),
        "transcripts differ (REWRITE=1 rewrites them):\n{}",
        differing.join("\n")
    );
}

fn first_difference(written: &str, seen: &str) -> String {
    let pairs = written.lines().chain(["end"]).zip(seen.lines().chain(["end"]));
    let difference = pairs.enumerate().find(|(_, (old, new))| old != new);
    difference.map_or("lengths".to_owned(), |(line, (old, new))| {
        format!("line {}\n- {old}\n+ {new}", line + 1)
    })
}

/// Runs the commands of a transcript and returns the regenerated transcript.
fn replay_transcript(text: &str) -> String {
    let mut cluster = None;
    let mut seen = String::new();
    let kept = text.lines().filter(|line| !line.starts_with("  "));
    for line in kept {
        seen.push_str(line);
        seen.push('\n');
        let Some(command) = line.strip_prefix("> ") else {
            continue;
        };
        let words: Vec<&str> = command.split_whitespace().collect();
        match &mut cluster {
            None => cluster = Some(create_cluster(&words)),
            Some(cluster) => run_command(cluster, &words),
        }
        for happening in cluster.as_mut().unwrap().trace.drain(..) {
            seen.push_str(&format!("  {happening}\n"));
        }
    }
    seen
}

fn create_cluster(words: &[&str]) -> Cluster {
    assert_eq!(words[0], "nodes", "a scenario begins with its nodes");
    let ids: Vec<u64> = words[1..].iter().filter_map(|word| word.parse().ok()).collect();
    let mut config = config_with_small_limits();
    for (key, value) in words[1..].iter().filter_map(|word| word.split_once('=')) {
        set_config_option(&mut config, key, value.parse().unwrap());
    }
    Cluster::new(&ids, config)
}

fn set_config_option(config: &mut Config, key: &str, value: usize) {
    match key {
        "inflight" => config.inflight_count_max = value,
        "append" => config.append_bytes_max = value,
        "retained" => config.retained_bytes_max = value,
        "cache" => config.cache_bytes_max = value,
        other => panic!("no setting {other}"),
    }
}

fn run_command(cluster: &mut Cluster, words: &[&str]) {
    let number = |at: usize| words[at].parse::<u64>().unwrap();
    match words[0] {
        "elect" => cluster.elect(number(1)),
        "propose" => cluster.propose(number(1), &words[2..]),
        "propose-large" => {
            let payload = "x".repeat(number(2) as usize);
            cluster.propose(number(1), &[&payload]);
        }
        "read" => cluster.read(number(1)),
        "tick" => cluster.tick(number(1), number(2) as u32),
        "pass" => cluster.tick_all(number(1) as u32),
        "settle" => cluster.deliver_all_messages(),
        "deliver" => cluster.deliver(number(1) as usize),
        "lose" => drop_messages(cluster, words),
        "hold" => cluster.set_disk_paused(number(1), true),
        "release" => cluster.set_disk_paused(number(1), false),
        "hold-snapshots" => {
            cluster.set_snapshots_paused(number(1), true);
        }
        "release-snapshots" => {
            cluster.set_snapshots_paused(number(1), false);
        }
        "crash" => cluster.crash(number(1)),
        "restart" => restart(cluster, number(1), &words[2..]),
        "partition" => {
            let (left, right) = words[1..].split_at(words[1..].iter().position(|word| *word == "|").unwrap());
            cluster.partition(&parse_numbers(left), &parse_numbers(&right[1..]));
        }
        "heal" => cluster.heal(),
        "join" => {
            cluster.start(number(2), Disk::default(), Boot(1));
            change_membership(cluster, number(1), Change::Add(member(number(2))));
        }
        "remove" => change_membership(cluster, number(1), Change::Remove(NodeId(number(2)))),
        "transfer" => {
            let id = cluster.next_proposal_id();
            let to = words[2].parse().ok().map(NodeId);
            cluster.step(number(1), Input::Transfer { id, to });
        }
        "space" => {
            let space = match words[2] {
                "ample" => DiskSpaceLevel::Ample,
                "low" => DiskSpaceLevel::Low,
                _ => DiskSpaceLevel::Critical,
            };
            cluster.step(number(1), Input::Space(space));
        }
        "keep" => cluster.step(number(1), Input::KeepMax(number(2))),
        "compact" => cluster.step(number(1), Input::Compact(Index(number(2)))),
        "quietly" => {
            run_command(cluster, &words[1..]);
            cluster.trace.clear();
        }
        "status" => record_status(cluster),
        other => panic!("no command {other}"),
    }
}

fn parse_numbers(words: &[&str]) -> Vec<u64> {
    words.iter().map(|word| word.parse().unwrap()).collect()
}

fn change_membership(cluster: &mut Cluster, leader: u64, change: Change) {
    let id = cluster.next_proposal_id();
    cluster.step(leader, Input::Change { id, change });
}

/// Runs the script command `lose`. Without arguments it drops all in-flight messages; `lose TO` drops the
/// messages to one node, and `lose TO N` only the first N.
fn drop_messages(cluster: &mut Cluster, words: &[&str]) {
    let to = words.get(1).map(|word| NodeId(word.parse().unwrap()));
    let mut left = words.get(2).map_or(usize::MAX, |word| word.parse().unwrap());
    let mut kept = std::collections::VecDeque::new();
    for message in std::mem::take(&mut cluster.network) {
        if left > 0 && to.is_none_or(|to| message.1 == to) {
            left -= 1;
            let text = format!(
                "{}->{} {} LOST",
                message.0,
                message.1,
                describe_message(&message.2)
            );
            cluster.add_transcript_line(text);
        } else {
            kept.push_back(message);
        }
    }
    cluster.network = kept;
}

/// Runs the script command `restart N`, `restart N suspect`, or `restart N suspect COUNT` (which also removes
/// the last COUNT entries).
fn restart(cluster: &mut Cluster, id: u64, how: &[&str]) {
    let lost: usize = how.get(1).map_or(0, |word| word.parse().unwrap());
    let is_suspect = how.first() == Some(&"suspect");
    cluster.restart(id, |disk, boot| {
        if is_suspect {
            disk.suspicion = Some(boot);
        }
        let kept = disk.entries.len() - lost;
        disk.entries.truncate(kept);
        let last = disk.last_index();
        disk.applied = disk.applied.min(last);
        disk.state.retain(|(index, _)| *index <= last);
    });
}

fn record_status(cluster: &mut Cluster) {
    let mut lines = Vec::new();
    for (id, node) in cluster.nodes.iter().filter(|(_, node)| node.is_up) {
        let status = node.raft.status();
        let leader = status
            .leader
            .map_or("none".to_owned(), |leader| leader.to_string());
        let suspect = if status.suspicion.is_some() {
            ", suspect"
        } else {
            ""
        };
        lines.push(format!(
            "{id}: {:?} term {} leader {leader}, log {}..={} durable {} committed {} applied {}, {}{suspect}",
            status.role,
            status.term,
            status.base.next(),
            status.last,
            status.durable,
            status.committed,
            status.applied,
            describe_configuration(&status.configuration),
        ));
        for peer in status.peers {
            let snapshot = if peer.in_snapshot { " in snapshot" } else { "" };
            let suspect = if peer.suspect { " suspect" } else { "" };
            lines.push(format!(
                "  of {}: matched {} next {} inflight {}{snapshot}{suspect}",
                peer.id, peer.matched, peer.next, peer.inflight
            ));
        }
    }
    for line in lines {
        cluster.add_transcript_line(line);
    }
}
