//! Executes the I/O that a Raft core requests, like the real runtime, and checks each request.

use raft::{
    Body, DiskSpaceLevel, Effects, EntryKind, Index, Input, LoadRequest, Message, NodeId, Persist,
    RoleChange, RoleKind, SnapshotTask,
};

use super::bug::SimBug;
use super::disk::SyncCompletion;
use super::invariants::{
    CheckResult, Violation, bounded_terms, configuration_safety, durable_before_reply, leader_completeness,
    monotone_progress, no_false_data_loss, no_vote_after_data_loss, quorum_durability,
};
use super::network::Envelope;
use super::node::{Process, is_configuration_entry};
use super::plan::MICROS_PER_MS;
use super::state_machine::ApplyOutcome;
use super::world::{SimEvent, World};

impl World {
    /// Passes an input to the Raft core and executes the resulting effects.
    pub(crate) fn step(&mut self, at: usize, input: Input) -> CheckResult {
        match &mut self.nodes[at].process {
            Some(process) => process.raft.step(input),
            None => return Ok(()),
        }
        self.drain_effects(at)
    }

    /// Executes effects until there are none left. If the simulation is configured to apply entries immediately, they
    /// are applied here in a loop, because a backlog can have thousands of entries and the Raft core may emit them one
    /// by one.
    pub(crate) fn drain_effects(&mut self, at: usize) -> CheckResult {
        loop {
            let Some(process) = &mut self.nodes[at].process else {
                return Ok(());
            };
            if process.raft.has_effects() {
                let effects = process.raft.take_effects();
                self.execute_effects(at, effects)?;
            } else if !process.apply_scheduled && !process.apply_queue.is_empty() {
                self.apply_queued_entries(at)?;
            } else {
                return Ok(());
            }
        }
    }

    fn running_process(&mut self, at: usize) -> &mut Process {
        self.nodes[at]
            .process
            .as_mut()
            .expect("effects of a running process")
    }

    fn execute_effects(&mut self, at: usize, effects: Effects) -> CheckResult {
        let Effects {
            send,
            persist,
            load,
            apply,
            reads,
            outcomes,
            snapshot,
            role,
            configuration,
        } = effects;
        // Handle the role change first, because entries in the same `Effects` were appended in the new role.
        if let Some(change) = role {
            self.record_role_change(at, change)?;
        }
        let elected = role.is_some_and(|change| change.role == RoleKind::Leader);
        if elected {
            self.check_new_leader_log(at)?;
        }
        if let Some(persist) = persist {
            self.submit_write(at, persist)?;
        }
        if let Some(configuration) = configuration {
            self.running_process(at)
                .memberships
                .check_reported_membership(&configuration)?;
        }
        for (to, message) in send {
            self.send(at, to, message)?;
        }
        for load in load {
            self.counters.loads += 1;
            let delay = self.rng.range(50, 3 * MICROS_PER_MS);
            let generation = self.nodes[at].generation;
            self.schedule(
                delay,
                SimEvent::Loaded {
                    node: at,
                    generation,
                    load: Box::new(load),
                },
            );
        }
        for read in reads {
            self.on_read_outcome(at, read)?;
        }
        for outcome in outcomes {
            self.on_proposal_outcome(at, outcome)?;
        }
        match snapshot {
            Some(SnapshotTask::Create { at_least }) => {
                let delay = self.rng.range(100, 10 * MICROS_PER_MS);
                let generation = self.nodes[at].generation;
                self.schedule(
                    delay,
                    SimEvent::CreateSnapshot {
                        node: at,
                        generation,
                        at_least,
                    },
                );
            }
            Some(SnapshotTask::Install(meta)) => {
                let delay = self.install_duration();
                let generation = self.nodes[at].generation;
                self.running_process(at).installing = Some(meta);
                self.schedule(delay, SimEvent::Install { node: at, generation });
            }
            None => {}
        }
        if !apply.is_empty() {
            self.queue_committed_entries(at, apply)?;
        }
        Ok(())
    }

    fn install_duration(&mut self) -> u64 {
        if !self.plan.slow_installs {
            return self.rng.range(100, 10 * MICROS_PER_MS);
        }
        self.counters.long_installs += 1;
        30 * u64::from(self.plan.config.election_ticks) * 20 * MICROS_PER_MS
    }

    // ---- roles -------------------------------------------------------------------------------------

    fn record_role_change(&mut self, at: usize, change: RoleChange) -> CheckResult {
        if self.trace {
            self.print_trace(&format!("n{} is {change:?}", at + 1));
        }
        let uid = self.nodes[at].uid;
        let suspect = self.nodes[at].disk.mark.suspicion.is_some();
        let process = self.nodes[at].process.as_mut().expect("running");
        process.cursors.check_term(change.term)?;
        process.term = change.term;
        process.role = change.role;
        process.leader = change.leader;
        process.commit_at_election = None;
        let Some(configuration) = process.memberships.effective() else {
            return Ok(());
        };
        let roll = &self.oracle.members;
        if change.role == RoleKind::Candidate {
            bounded_terms::check_campaign(
                roll,
                configuration,
                uid,
                change.term,
                process.pre_votes,
                process.transfer_term,
            )?;
        }
        if change.role == RoleKind::Leader {
            no_vote_after_data_loss::check_elected_by_quorum(
                roll,
                configuration,
                uid,
                change.term,
                process.votes,
                suspect,
            )?;
            process.commit_at_election = Some(process.raft.status().committed);
            self.counters.elections += 1;
            self.oracle.elections.record_leader(uid, change.term)?;
        }
        Ok(())
    }

    /// Checks the log of a new leader before it appends anything.
    fn check_new_leader_log(&mut self, at: usize) -> CheckResult {
        let node = &self.nodes[at];
        let term = node.process.as_ref().expect("running").term;
        let base = node.disk.submitted_compaction_index();
        leader_completeness::check(&self.oracle.history, term, base, |index| {
            node.disk.entry_after_pending_writes(index)
        })
    }

    // ---- disk I/O ----------------------------------------------------------------------------------

    fn submit_write(&mut self, at: usize, mut persist: Persist) -> CheckResult {
        self.check_submitted_write(at, &persist)?;
        if persist.raise_suspicion {
            self.counters.losses_noticed += 1;
            let node = &mut self.nodes[at];
            node.lost_at = self.oracle.history.last_index();
            no_false_data_loss::check(node.id, &node.disk, true)?;
        }
        self.counters.truncations += u64::from(persist.truncate_from.is_some());
        self.counters.compactions += u64::from(persist.compact_to.is_some());
        self.counters.snapshot_chunks += u64::from(persist.chunk.is_some());
        if self.plan.bug == Some(SimBug::SendsBeforeSync) {
            for (to, message) in std::mem::take(&mut persist.then_send) {
                self.send(at, to, message)?;
            }
        }
        self.nodes[at].disk.submit(persist);
        self.maybe_sync(at);
        Ok(())
    }

    fn check_submitted_write(&mut self, at: usize, persist: &Persist) -> CheckResult {
        let node = &mut self.nodes[at];
        let process = node.process.as_mut().expect("running");
        process.cursors.check_write_token(persist.token)?;
        if let Some(hard_state) = persist.hard_state {
            process.cursors.check_commit_index(hard_state.commit)?;
        }
        if let Some(base) = persist.compact_to {
            let synced = node.disk.machine_synced.applied.id.index;
            if base.id.index > synced {
                let text = format!(
                    "the log is cut at {} and the state is durable up to {synced}",
                    base.id.index
                );
                return Err(Violation::new("monotone_progress", text));
            }
        }
        process.memberships.record_write(persist);
        for entry in &persist.entries {
            let fresh = self.oracle.logs.record_append(entry)?;
            if is_configuration_entry(entry) {
                let before = process.memberships.append(entry)?;
                if fresh && process.role == RoleKind::Leader {
                    self.counters.changes_accepted += 1;
                    let status = process.raft.status();
                    let commit_term = node
                        .disk
                        .entry_after_pending_writes(status.committed)
                        .map(|held| held.id.term);
                    configuration_safety::check_leader_append(
                        process.term,
                        before,
                        status.committed,
                        commit_term,
                    )?;
                }
            }
        }
        Ok(())
    }

    /// Starts syncing the queued writes if the log writer is idle.
    fn maybe_sync(&mut self, at: usize) {
        let fails = !self.healing && self.rng.chance_ppm(self.plan.sync_fail_ppm);
        let node = &mut self.nodes[at];
        if !node.disk.start_sync(self.plan.fold_max, fails) {
            return;
        }
        let mut delay = self.rng.range(self.plan.sync_min_us, self.plan.sync_max_us);
        if node.slow_until > self.now {
            delay *= 20;
        }
        let generation = node.generation;
        self.schedule(delay, SimEvent::Synced { node: at, generation });
    }

    /// Handles a completed sync.
    pub(crate) fn on_sync_completed(&mut self, at: usize) -> CheckResult {
        let raise_mark = self.rng.chance_ppm(self.plan.mark_raise_ppm);
        let node = &mut self.nodes[at];
        let was_suspect = node.disk.mark.suspicion.is_some();
        match node.disk.finish_sync(&mut self.rng, raise_mark) {
            SyncCompletion::Done(persists) => self.on_writes_persisted(at, persists, was_suspect),
            SyncCompletion::Failed { cached } => {
                self.counters.failed_syncs += 1;
                self.counters.failed_syncs_cached += u64::from(cached);
                if self.trace {
                    self.print_trace(&format!("n{}: a sync fails, cached: {cached}", at + 1));
                }
                let delay = self.rng.range(1, 30 * MICROS_PER_MS);
                let generation = self.nodes[at].generation;
                self.schedule(delay, SimEvent::Exit { node: at, generation });
                Ok(())
            }
        }
    }

    fn on_writes_persisted(&mut self, at: usize, persists: Vec<Persist>, was_suspect: bool) -> CheckResult {
        let node = &mut self.nodes[at];
        let uid = node.uid;
        if node.has_intact_data() {
            for entry in persists.iter().flat_map(|persist| &persist.entries) {
                self.oracle.logs.record_durable(entry, uid);
            }
        }
        if was_suspect && node.disk.mark.suspicion.is_none() {
            self.counters.suspicions_cleared += 1;
            no_vote_after_data_loss::check_lost_entries_restored(
                node.id,
                &node.disk,
                node.lost_at,
                &self.oracle.history,
            )?;
            for entry in &node.disk.log.entries {
                self.oracle.logs.record_durable(entry, uid);
            }
        }
        self.maybe_sync(at);
        // Report completions either individually or together. The Raft core must handle both.
        let together = self.rng.one_in(2);
        let newest = persists.last().expect("a sync of something").token;
        for persist in persists {
            for (to, message) in persist.then_send {
                self.send(at, to, message)?;
            }
            if !together || persist.token == newest {
                self.step(at, Input::Persisted(persist.token))?;
            }
        }
        Ok(())
    }

    /// Handles a completed disk read for a slow member.
    pub(crate) fn on_disk_read_completed(&mut self, at: usize, load: LoadRequest) -> CheckResult {
        let disk = &self.nodes[at].disk;
        let result = match load.target {
            raft::LoadTarget::Entries { range, bytes_max } => {
                disk.read_entries(range.start, range.end, bytes_max)
            }
            raft::LoadTarget::Chunk {
                meta,
                offset,
                bytes_max,
            } => disk.read_chunk(&meta, offset, bytes_max),
        };
        self.step(at, Input::Loaded { id: load.id, result })
    }

    // ---- messages ----------------------------------------------------------------------------------

    fn send(&mut self, at: usize, to: NodeId, message: Message) -> CheckResult {
        let node = &self.nodes[at];
        durable_before_reply::check(node.id, to, &message, &node.disk)?;
        no_vote_after_data_loss::check_outgoing_message(&message, &node.disk)?;
        let leads = matches!(
            message.body,
            Body::Append(_) | Body::Heartbeat(_) | Body::Snapshot(_) | Body::TimeoutNow | Body::Cleared(_)
        );
        if leads {
            self.oracle.elections.record_leader(node.uid, message.term)?;
        }
        self.counters.transfers += u64::from(matches!(message.body, Body::TimeoutNow));
        let target = to.0 as usize - 1;
        if to == node.id || target >= self.nodes.len() {
            let text = format!("{} sends to {to}: {message:?}", node.id);
            return Err(Violation::new("addressing", text));
        }
        let recipient_incarnations = if self.plan.handshake {
            node.recipient_incarnations(to)
        } else {
            [None; 2]
        };
        self.transmit(Envelope {
            from: at,
            to: target,
            recipient_incarnations,
            message,
        })
    }

    fn transmit(&mut self, envelope: Envelope) -> CheckResult {
        let (from, to) = (envelope.from, envelope.to);
        let drops = !self.healing && self.rng.chance_ppm(self.plan.drop_ppm);
        if drops || self.net.is_link_cut(from, to) {
            self.counters.dropped += 1;
            return Ok(());
        }
        if !self.healing && self.rng.chance_ppm(self.plan.duplicate_ppm) {
            self.counters.duplicated += 1;
            self.enqueue(envelope.clone());
        }
        self.enqueue(envelope);
        Ok(())
    }

    fn enqueue(&mut self, envelope: Envelope) {
        let at = self.net.arrival_time(
            &self.plan,
            &mut self.rng,
            self.healing,
            self.now,
            envelope.from,
            envelope.to,
        );
        let slot = self.net.store_in_flight(envelope);
        self.schedule_at(at, SimEvent::Deliver(slot));
    }

    // ---- the state machine -------------------------------------------------------------------------

    fn queue_committed_entries(&mut self, at: usize, entries: Vec<raft::Entry>) -> CheckResult {
        self.check_first_commit(at)?;
        let node = &mut self.nodes[at];
        let process = node.process.as_mut().expect("running");
        for entry in entries {
            monotone_progress::check_apply(&node.disk, process.emitted_index, &entry)?;
            process.emitted_index = entry.index();
            process.apply_queue.push_back(entry);
        }
        if process.apply_scheduled || self.plan.apply_max_us == 0 {
            return Ok(());
        }
        process.apply_scheduled = true;
        let generation = node.generation;
        let delay = self.rng.range(1, self.plan.apply_max_us);
        self.schedule(delay, SimEvent::Apply { node: at, generation });
        Ok(())
    }

    /// Checks that the first entry that a leader commits is from its own term. See `RaftBug::CommitsOlderTermByCount`.
    fn check_first_commit(&mut self, at: usize) -> CheckResult {
        let node = &mut self.nodes[at];
        let process = node.process.as_mut().expect("running");
        let Some(before) = process
            .commit_at_election
            .filter(|_| process.role == RoleKind::Leader)
        else {
            return Ok(());
        };
        let committed = process.raft.status().committed;
        if committed == before {
            return Ok(());
        }
        process.commit_at_election = None;
        let Some(held) = node.disk.entry_after_pending_writes(committed) else {
            return Ok(());
        };
        leader_completeness::check_first_commit_term(process.term, held.id.term)
    }

    /// Applies the queued entries after the simulated apply delay.
    pub(crate) fn on_apply_timer(&mut self, at: usize) -> CheckResult {
        self.running_process(at).apply_scheduled = false;
        self.drain_effects(at)
    }

    /// Applies all queued entries. The caller executes the resulting effects.
    fn apply_queued_entries(&mut self, at: usize) -> CheckResult {
        let entries = std::mem::take(&mut self.running_process(at).apply_queue);
        let Some(last) = entries.back().map(raft::Entry::index) else {
            return Ok(());
        };
        for entry in &entries {
            self.apply_entry(at, entry)?;
        }
        self.serve_reads(at)?;
        self.running_process(at).raft.step(Input::Applied(last));
        self.maybe_compact(at);
        Ok(())
    }

    fn apply_entry(&mut self, at: usize, entry: &raft::Entry) -> CheckResult {
        let node = &mut self.nodes[at];
        let process = node.process.as_mut().expect("running");
        let outcome = node.disk.machine.apply(entry, self.plan.bug);
        let first = self
            .oracle
            .history
            .record_applied_entry(entry, &node.disk.machine, process.term)?;
        if first {
            self.oracle
                .exactly_once
                .record_applied_outcome(entry.index(), outcome)?;
            if entry.kind == EntryKind::Configuration {
                self.counters.changes_committed += 1;
                self.count_rejoins(at);
            }
            self.counters.duplicates_suppressed += u64::from(matches!(outcome, ApplyOutcome::Duplicate(_)));
            if let ApplyOutcome::Written { stamp, .. } = outcome {
                self.oracle.rejections.check_applied_operation(stamp)?;
            }
            let process = self.nodes[at].process.as_ref().expect("running");
            if process.role == RoleKind::Leader {
                let configurations = process.memberships.newest();
                quorum_durability::check(&self.oracle.members, &self.oracle.logs, entry.id, configurations)?;
            }
        }
        self.on_operation_applied(at, entry.index(), outcome)
    }

    /// Counts wiped nodes that have become members again.
    fn count_rejoins(&mut self, at: usize) {
        let first_lives = (self.plan.voters + self.plan.spares) as u64;
        let configuration = self.nodes[at].disk.machine.configuration.clone();
        for member in configuration
            .members
            .values()
            .filter(|member| member.incarnation.0 > first_lives)
        {
            if self.rejoined.insert(member.incarnation.0) {
                self.counters.rejoins += 1;
            }
        }
    }

    /// Once enough entries are applied, syncs the state machine and allows the log to be compacted up to the applied
    /// index.
    fn maybe_compact(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        let process = node.process.as_mut().expect("running");
        let applied = node.disk.machine.applied.id.index.0;
        if self.plan.compact_every == 0 || applied < process.compacted + self.plan.compact_every {
            return;
        }
        process.compacted = applied;
        node.disk.machine_synced = node.disk.machine.clone();
        process.raft.step(Input::Compact(Index(applied)));
    }

    pub(crate) fn create_snapshot(&mut self, at: usize, at_least: Index) -> CheckResult {
        let disk = &self.nodes[at].disk;
        let applied = disk.machine.applied.id.index;
        // A snapshot received in the meantime is newer than any that could be created now.
        let is_newest = disk
            .snapshot
            .as_ref()
            .is_none_or(|file| file.meta.last.index <= applied);
        let created = applied >= at_least && is_newest && !self.rng.one_in(10);
        let meta = created.then(|| self.nodes[at].disk.create_snapshot());
        self.counters.snapshots_made += u64::from(created);
        self.step(at, Input::SnapshotCreated(meta))
    }

    pub(crate) fn install_snapshot(&mut self, at: usize) -> CheckResult {
        self.apply_queued_entries(at)?;
        self.drain_effects(at)?;
        let Some(process) = &mut self.nodes[at].process else {
            return Ok(());
        };
        let Some(meta) = process.installing.take() else {
            return Ok(());
        };
        let node = &mut self.nodes[at];
        let applied = node.disk.machine.applied.id.index;
        if meta.last.index < applied {
            let text = format!(
                "a snapshot at {} is loaded over a state at {applied}",
                meta.last.index
            );
            return Err(Violation::new("monotone_progress", text));
        }
        if !node.disk.install_snapshot(&meta) {
            let text = format!(
                "the snapshot at {} is to be loaded and is not on the disk",
                meta.last.index
            );
            return Err(Violation::new("monotone_progress", text));
        }
        self.counters.snapshots_installed += 1;
        self.oracle.history.check_loaded_state(&node.disk.machine)?;
        let process = node.process.as_mut().expect("running");
        process.emitted_index = meta.last.index;
        process.compacted = meta.last.index.0;
        self.serve_reads(at)?;
        self.step(at, Input::Installed(meta))
    }

    /// Reports the free disk space to the Raft core, like the real space monitor.
    pub(crate) fn set_disk_space(&mut self, at: usize, space: DiskSpaceLevel) -> CheckResult {
        let Some(process) = &mut self.nodes[at].process else {
            return Ok(());
        };
        process.space = space;
        self.step(at, Input::Space(space))
    }
}
