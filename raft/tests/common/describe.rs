//! Short descriptions of messages and effects, for transcripts and traces.

use raft::{Body, Configuration, Effects, Entry, EntryKind, LoadTarget, Message, Persist, SnapshotTask};

pub(crate) fn describe_effects(effects: &Effects) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(role) = effects.role {
        let leader = role.leader.map_or("none".to_owned(), |leader| leader.to_string());
        lines.push(format!(
            "is {:?} in term {}, leader {leader}",
            role.role, role.term
        ));
    }
    if let Some(configuration) = &effects.configuration {
        lines.push(format!("membership {}", describe_configuration(configuration)));
    }
    if let Some(persist) = &effects.persist {
        lines.push(format!("writes {}", describe_persist(persist)));
    }
    for load in &effects.load {
        lines.push(match &load.target {
            LoadTarget::Entries { range, bytes_max } => {
                format!("loads {}..{} max {bytes_max}", range.start, range.end)
            }
            LoadTarget::Chunk { meta, offset, .. } => {
                format!("loads piece at {offset} of snapshot {}", meta.last.index)
            }
        });
    }
    if let (Some(first), Some(last)) = (effects.apply.first(), effects.apply.last()) {
        lines.push(format!("applies {}..={}", first.index(), last.index()));
    }
    for read in &effects.reads {
        lines.push(match read.result {
            Ok(index) => format!("read {} at {index}", read.id),
            Err(rejection) => format!("read {} refused: {rejection}", read.id),
        });
    }
    for outcome in &effects.outcomes {
        lines.push(match outcome.result {
            Ok(id) => format!("proposal {} is {}@{}", outcome.id, id.index, id.term),
            Err(rejection) => format!("proposal {} refused: {rejection}", outcome.id),
        });
    }
    match &effects.snapshot {
        Some(SnapshotTask::Create { at_least }) => {
            lines.push(format!("makes a snapshot at {at_least} or later"))
        }
        Some(SnapshotTask::Install(meta)) => lines.push(format!("installs snapshot {}", meta.last.index)),
        None => {}
    }
    lines
}

pub(crate) fn describe_configuration(configuration: &Configuration) -> String {
    let voters: Vec<String> = configuration.voters.iter().map(|id| id.to_string()).collect();
    let mut text = format!("voters {}", voters.join(","));
    if configuration.is_joint() {
        let outgoing: Vec<String> = configuration.outgoing.iter().map(|id| id.to_string()).collect();
        text += &format!(" and {}", outgoing.join(","));
    }
    let learners = configuration
        .members
        .keys()
        .filter(|id| configuration.is_learner(**id));
    let learners: Vec<String> = learners.map(|id| id.to_string()).collect();
    if !learners.is_empty() {
        text += &format!(" learners {}", learners.join(","));
    }
    text
}

fn describe_entries(entries: &[Entry]) -> String {
    let parts = entries.iter().map(|entry| match entry.kind {
        EntryKind::Noop => format!("{}@{}:noop", entry.index(), entry.term()),
        EntryKind::Configuration => format!("{}@{}:members", entry.index(), entry.term()),
        EntryKind::Command if entry.payload.len() > 12 => {
            format!("{}@{}:{} bytes", entry.index(), entry.term(), entry.payload.len())
        }
        EntryKind::Command => {
            format!(
                "{}@{}:{}",
                entry.index(),
                entry.term(),
                String::from_utf8_lossy(&entry.payload)
            )
        }
    });
    parts.collect::<Vec<_>>().join(" ")
}

fn describe_persist(persist: &Persist) -> String {
    let mut parts = Vec::new();
    if let Some(chunk) = &persist.chunk {
        let last = if chunk.last { ", the last" } else { "" };
        parts.push(format!("piece {}+{}{last}", chunk.offset, chunk.data.len()));
    }
    if let Some(meta) = &persist.reset_to {
        parts.push(format!("restart after {}", meta.last.index));
    }
    if let Some(from) = persist.truncate_from {
        parts.push(format!("truncate from {from}"));
    }
    if !persist.entries.is_empty() {
        parts.push(format!("[{}]", describe_entries(&persist.entries)));
    }
    if let Some(hard) = persist.hard_state {
        let vote = hard.vote.map_or("none".to_owned(), |vote| vote.to_string());
        parts.push(format!("term {} vote {vote} commit {}", hard.term, hard.commit));
    }
    if let Some(base) = persist.compact_to {
        parts.push(format!("compact to {}", base.id.index));
    }
    if persist.clear_suspicion {
        parts.push("suspicion lifted".to_owned());
    }
    let sends: Vec<String> = persist
        .then_send
        .iter()
        .map(|(to, message)| format!("{to} {}", describe_message(message)))
        .collect();
    if !sends.is_empty() {
        parts.push(format!("then -> {}", sends.join(", ")));
    }
    parts.join("; ")
}

pub(crate) fn describe_message(message: &Message) -> String {
    let text = match &message.body {
        Body::PreVote(request) => {
            format!(
                "PreVote term {} last {}@{}",
                request.term, request.last.index, request.last.term
            )
        }
        Body::PreVoteReply(reply) => format!("PreVoteReply {} {}", reply.term, yes_or_no(reply.granted)),
        Body::Vote(request) => {
            let transfer = if request.transfer { " transfer" } else { "" };
            format!("Vote last {}@{}{transfer}", request.last.index, request.last.term)
        }
        Body::VoteReply(reply) => format!("VoteReply {}", yes_or_no(reply.granted)),
        Body::Append(append) => format!(
            "Append after {}@{} [{}] commit {}",
            append.previous.index,
            append.previous.term,
            describe_entries(&append.entries),
            append.commit
        ),
        Body::AppendReply(raft::AppendReply::Accepted { matched }) => format!("Accepted {matched}"),
        Body::AppendReply(raft::AppendReply::Rejected { previous_index, hint }) => {
            format!("Rejected {previous_index} hint {}@{}", hint.index, hint.term)
        }
        Body::AppendReply(raft::AppendReply::NoSpace) => "NoSpace".to_owned(),
        Body::Heartbeat(beat) => format!("Heartbeat {} commit {}", beat.round, beat.commit),
        Body::HeartbeatReply(reply) => format!("HeartbeatReply {} durable {}", reply.round, reply.durable),
        Body::Snapshot(chunk) => {
            format!(
                "Snapshot {} piece {}+{}",
                chunk.meta.last.index,
                chunk.offset,
                chunk.data.len()
            )
        }
        Body::SnapshotReply(reply) => match reply.installed {
            Some(index) => format!("SnapshotReply installed {index}"),
            None => format!("SnapshotReply next {}", reply.next_offset),
        },
        Body::Forward(proposals) => format!("Forward {} proposals", proposals.len()),
        Body::ForwardReply(outcomes) => format!("ForwardReply {} refused", outcomes.len()),
        Body::ReadIndex(ids) => format!("ReadIndex {} readers", ids.len()),
        Body::ReadIndexReply(reply) => match reply.result {
            Ok(index) => format!("ReadIndexReply {} readers at {index}", reply.ids.len()),
            Err(rejection) => format!("ReadIndexReply {rejection}"),
        },
        Body::TimeoutNow => "TimeoutNow".to_owned(),
        Body::Cleared(cleared) => format!("Cleared {}", cleared.suspicion),
    };
    let suspect = if message.sender.suspicion.is_some() {
        " (suspect)"
    } else {
        ""
    };
    format!("t{} {text}{suspect}", message.term)
}

fn yes_or_no(is: bool) -> &'static str {
    if is { "yes" } else { "no" }
}
