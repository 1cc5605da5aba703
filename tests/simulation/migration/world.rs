//! The state of a run: rnacos, the remote registries, and the checkers that see every write.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt::Display;
use std::sync::Arc;

use domain::follow::SyncKeyRange;
use domain::model::PageRequest;
use http::Method;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rnacos::server::simulation::SimulatedNode;
use rnacos_sync::WithMigration as _;
use settings::Settings;
use tokio::task::{AbortHandle, Id};
use tokio::time::Instant;

use super::checker::{Checker, LOCAL, REMOTE, field};
use super::items::{CHANGING, CONSTANT, Key, Value, all_keys, pick};
use super::nacos::{Call, LIST_DELAY_MS, MARKER, Nacos};
use super::network::Network;
use crate::harness::Verdict;

thread_local! {
    static WORLD: RefCell<Option<World>> = const { RefCell::new(None) };
}

pub(super) fn world<T>(access: impl FnOnce(&mut World) -> T) -> T {
    WORLD.with_borrow_mut(|world| access(world.as_mut().expect("a run is in progress")))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Address {
    Nacos,
    /// Another address of `Nacos`.
    Alias,
    /// Another address of `Nacos`, which the operator declares with `--same-as`.
    DeclaredAlias,
    /// A copy of `Nacos` from the start of the run.
    Copy,
    /// A registry that starts empty.
    Second,
}

impl Address {
    const ALL: [Address; 5] = [
        Address::Nacos,
        Address::Alias,
        Address::DeclaredAlias,
        Address::Copy,
        Address::Second,
    ];

    pub(super) fn host(self) -> &'static str {
        [
            "nacos.test",
            "alias.test",
            "declared.test",
            "copy.test",
            "second.test",
        ][self as usize]
    }

    pub(super) fn from_host(host: &str) -> Option<Address> {
        Address::ALL.into_iter().find(|it| it.host() == host)
    }

    /// The index of the server behind the address.
    fn server(self) -> usize {
        usize::from(self >= Address::Copy)
    }

    /// The index of the registry, as far as rnacos can know it.
    pub(super) fn registry(self) -> usize {
        usize::from(![Address::Nacos, Address::DeclaredAlias].contains(&self))
    }
}

/// The index of rnacos in [`World::timeline`].
const RNACOS: usize = 2;

pub(super) struct World {
    pub(super) node: SimulatedNode,
    pub(super) settings: Settings,
    pub(super) network: Network,
    pub(super) verdict: Verdict,
    /// The address that the run uses besides `Nacos`.
    pub(super) other: Address,
    /// The address from which an import or the sync currently writes to rnacos.
    pub(super) writer: Address,
    /// Cloned by each write to rnacos that is in flight.
    pub(super) requests: Arc<()>,
    /// Conflicts that the running command has yet to report.
    pub(super) unreported: BTreeSet<Key>,
    /// Violations that the running export can excuse by reporting that it recorded no base.
    pub(super) unsaved: Vec<String>,
    /// The target of the running export, and its checker as if a user had made the writes.
    pub(super) without_export: Option<(Address, Checker)>,
    /// Cancels the running import or export.
    pub(super) cancel: Option<AbortHandle>,
    pub(super) has_confirmed_deletions: bool,
    /// When the last `follow finish` began, if its outcome is unknown.
    pub(super) unconfirmed_finish: Option<u64>,
    pub(super) checkers: [Checker; 2],
    /// The registry through which a command last wrote each item.
    pub(super) last_written: BTreeMap<Key, usize>,
    servers: [Nacos; 2],
    started: Instant,
    /// All values of each item on each server, with their times.
    timeline: BTreeMap<(usize, Key), Vec<(u64, Value)>>,
    /// When the state was current that a task has last read. All instances share one key.
    reads: HashMap<Option<Id>, BTreeMap<Key, u64>>,
    /// The value of `reads` when a task last registered each instance. The override that follows is part of that write.
    registrations: HashMap<Option<Id>, BTreeMap<Key, u64>>,
    /// The instances that a client has registered in rnacos while Nacos did not have them. No command may delete them.
    unmatched_registrations: BTreeSet<(usize, Key)>,
    /// What the application has sent for each instance in rnacos. An override can hide these values.
    registered_values: BTreeMap<Key, Value>,
    /// The value of each item in rnacos after its last registration or copy, before any later edit by an operator.
    unedited_values: BTreeMap<Key, Value>,
    /// When an operator first changed a value of each instance in rnacos. The sync compares values, so it can miss an
    /// edit that changes none.
    edited_instances: BTreeMap<Key, u64>,
    /// What Nacos lists for the instances whose copied registration its operators' edits have hidden.
    overridden_registrations: BTreeMap<(usize, Key), Value>,
    /// The hidden registration that the sync has repeated on each server, until the next write of a command.
    repeated_registrations: BTreeMap<(usize, Key), Value>,
}

impl World {
    pub(super) fn create(seed: u64, node: SimulatedNode, settings: Settings, random: &mut StdRng) {
        let mut world = World {
            node,
            settings,
            network: Network::default(),
            verdict: Verdict::default(),
            other: pick(random, &Address::ALL),
            writer: Address::Nacos,
            requests: Arc::default(),
            unreported: BTreeSet::new(),
            unsaved: Vec::new(),
            without_export: None,
            cancel: None,
            has_confirmed_deletions: false,
            unconfirmed_finish: None,
            checkers: [Checker::new(), Checker::new()],
            last_written: BTreeMap::new(),
            servers: Default::default(),
            started: Instant::now(),
            timeline: (0..=RNACOS)
                .flat_map(|at| all_keys().map(move |key| ((at, key), vec![(0, None)])))
                .collect(),
            reads: HashMap::new(),
            registrations: HashMap::new(),
            unmatched_registrations: BTreeSet::new(),
            registered_values: BTreeMap::new(),
            unedited_values: BTreeMap::new(),
            edited_instances: BTreeMap::new(),
            overridden_registrations: BTreeMap::new(),
            repeated_registrations: BTreeMap::new(),
        };
        world.network.seed = seed;
        for key in CHANGING
            .into_iter()
            .filter(|_| random.random_bool(0.8))
            .chain(CONSTANT)
        {
            for server in 0..=usize::from(world.other == Address::Copy) {
                world.servers[server].put(0, key, Some(key.first_value()), false);
                world.record(server, key, &Some(key.first_value()), None);
            }
        }
        world.servers[0].outdated_md5 = random.random_bool(0.3).then_some(Key::Config("", "a"));
        WORLD.set(Some(world));
    }

    pub(super) fn finish() -> Verdict {
        let mut verdict = WORLD.take().expect("a run is in progress").verdict;
        // The trace omits the writes of the items that the violation is not about.
        let Some(violation) = verdict.violation.clone() else {
            return verdict;
        };
        let others = Vec::from_iter(
            all_keys()
                .map(|key| format!("{key:?}"))
                .filter(|key| !violation.contains(key)),
        );
        verdict
            .trace
            .retain(|line| !others.iter().any(|key| line.contains(key)));
        verdict
    }

    pub(super) fn now(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    pub(super) fn note(&mut self, event: impl Display) {
        if self.verdict.violation.is_none() {
            self.verdict.trace.push(format!("{:>6} {event}", self.now()));
        }
    }

    pub(super) fn fail(&mut self, violation: impl Display) {
        self.verdict
            .violation
            .get_or_insert_with(|| violation.to_string());
    }

    pub(super) fn exists_in_nacos(&self, key: Key) -> bool {
        self.servers[Address::Nacos.server()].get(key).is_some()
    }

    pub(super) fn remove_marker(&mut self, address: Address) {
        self.note("the marker is lost");
        let now = self.now();
        self.servers[address.server()].put(now, MARKER, None, false);
    }

    pub(super) fn back_up_nacos(&mut self) -> Nacos {
        self.note("Nacos is backed up");
        self.servers[Address::Nacos.server()].clone()
    }

    /// For the checkers, a restore is a user's change of each item that differs.
    pub(super) fn restore_nacos(&mut self, backup: Nacos) {
        self.note("Nacos is restored");
        let server = Address::Nacos.server();
        let replaced = std::mem::replace(&mut self.servers[server], backup);
        for key in all_keys() {
            let value = self.servers[server].get(key);
            if value != replaced.get(key) {
                self.note(format!("restored: {key:?} = {value:?}"));
                self.record_remote_edit(Address::Nacos, key, &replaced.get(key));
            }
        }
    }

    /// The current value of an item, in rnacos or else at an address.
    pub(super) fn value(&self, address: Option<Address>, key: Key) -> Value {
        address.map_or_else(
            || key.read(&self.node),
            |address| self.servers[address.server()].get(key),
        )
    }

    pub(super) fn cancel_command(&mut self) {
        if let Some(command) = self.cancel.take().filter(|it| !it.is_finished()) {
            self.note("the command is cancelled");
            command.abort();
        }
    }

    pub(super) fn start_outage(&mut self, random: &mut StdRng) {
        let (until, is_nacos) = (self.now() + random.random_range(200..12_000), random.random());
        self.note(format!(
            "{} until {until}",
            if is_nacos { "Nacos is down" } else { "no quorum" }
        ));
        *if is_nacos {
            &mut self.network.nacos_down_until
        } else {
            &mut self.network.no_quorum_until
        } = until;
    }

    pub(super) fn edit_locally(&mut self, key: Key, random: &mut StdRng) {
        let before = key.read(&self.node);
        let updates = before.is_some() && (key == Key::Namespace || random.random());
        let is_registration = matches!(key, Key::Instance(_)) && !updates;
        let is_restart = is_registration && before.is_some() && random.random_bool(0.3);
        let wanted = if is_restart {
            before.clone()
        } else {
            key.edit(before.clone(), random)
        };
        let outcome = self.node.log.execute(&key.command(&wanted, updates));
        let value = key.read(&self.node);
        self.note(format!(
            "user: rnacos {key:?} = {value:?} ({:?})",
            outcome.expect("applied")
        ));
        self.record(RNACOS, key, &value, None);
        if value.is_none() {
            self.registered_values.remove(&key);
            self.forget_unmatched_registrations(key);
        } else if updates && value != before {
            let now = self.now();
            self.edited_instances.entry(key).or_insert(now);
        }
        if is_registration && value.is_some() {
            self.registered_values.insert(key, wanted);
            self.unedited_values.insert(key, value);
            self.checkers
                .iter_mut()
                .chain(self.without_export.as_mut().map(|(_, checker)| checker))
                .for_each(|checker| checker.client_registered(key));
            let without_instance = (0..RNACOS).filter(|server| self.servers[*server].get(key).is_none());
            self.unmatched_registrations
                .extend(without_instance.map(|server| (server, key)));
        }
    }

    /// Deletes the namespace and the beta version in rnacos if the registry does not have them.
    pub(super) fn repeat_remote_deletions(&mut self, address: Address) {
        for key in [Key::Namespace, Key::Beta] {
            if self.servers[address.server()].get(key).is_none() && key.read(&self.node).is_some() {
                let outcome = self.node.log.execute(&key.command(&None, false));
                self.note(format!(
                    "user: deletes {key:?} in rnacos ({:?})",
                    outcome.expect("applied")
                ));
                let value = key.read(&self.node);
                self.record(RNACOS, key, &value, None);
            }
        }
    }

    pub(super) fn edit_remotely(&mut self, address: Address, key: Key, random: &mut StdRng) {
        let (now, server) = (self.now(), &mut self.servers[address.server()]);
        let before = server.get(key);
        let updates = before.is_some() && random.random();
        server.put(now, key, key.edit(before.clone(), random), updates);
        let value = server.get(key);
        self.note(format!("user: {address:?} {key:?} = {value:?}"));
        self.record_remote_edit(address, key, &before);
    }

    fn record_remote_edit(&mut self, address: Address, key: Key, before: &Value) {
        // The user changes what Nacos shows, which is not a registration that an override has hidden.
        for (known, checker) in [Address::Nacos, self.other].into_iter().zip(&mut self.checkers) {
            if known.server() == address.server() {
                checker.user_wrote(REMOTE, key, before);
                self.overridden_registrations.remove(&(known.registry(), key));
            }
        }
        let value = self.value(Some(address), key);
        self.record(address.server(), key, &value, None);
    }

    /// Records a value. For every registry except `writer`, it is a user's change.
    fn record(&mut self, server: usize, key: Key, value: &Value, writer: Option<usize>) {
        let (now, side) = (self.now(), if server == RNACOS { LOCAL } else { REMOTE });
        self.timeline
            .entry((server, key))
            .or_default()
            .push((now, value.clone()));
        if value.is_some() {
            self.unmatched_registrations.remove(&(server, key));
        }
        let checkers = [Address::Nacos, self.other].into_iter().zip(&mut self.checkers);
        let checkers = checkers.filter(|(address, _)| Some(address.registry()) != writer);
        for (address, checker) in
            checkers.chain(self.without_export.as_mut().map(|(address, it)| (*address, it)))
        {
            if [RNACOS, address.server()].contains(&server) {
                checker.user_wrote(side, key, value);
            }
        }
    }

    pub(super) fn user_chose(&mut self, side: usize, key: Key) {
        for (address, checker) in [Address::Nacos, self.other].into_iter().zip(&mut self.checkers) {
            checker.user_wrote(REMOTE, key, &self.servers[address.server()].get(key));
            checker.user_chose(side, key);
        }
        self.forget_unmatched_registrations(key);
        self.last_written.remove(&key);
    }

    fn forget_unmatched_registrations(&mut self, key: Key) {
        self.unmatched_registrations
            .retain(|(_, registered)| *registered != key);
    }

    /// The values that an item has had since a time, in rnacos or else at an address.
    pub(super) fn values_since(&self, address: Option<Address>, key: Key, since: u64) -> Vec<&Value> {
        let all = &self.timeline[&(address.map_or(RNACOS, Address::server), key)];
        let lag = if matches!((key, address), (Key::Instance(_), Some(_))) {
            LIST_DELAY_MS
        } else {
            0
        };
        let first = all
            .iter()
            .rposition(|(at, _)| at + lag < since)
            .unwrap_or_default();
        all[first..].iter().map(|(_, value)| value).collect()
    }

    /// Whether a field has had no value in common on both sides since a time.
    pub(super) fn differs_since(&self, address: Address, key: Key, since: u64) -> bool {
        let [local, remote] = [None, Some(address)].map(|side| self.values_since(side, key, since));
        key.fields().iter().any(|(name, _)| {
            local
                .iter()
                .all(|ours| remote.iter().all(|it| field(it, name) != field(ours, name)))
        })
    }

    pub(super) fn record_read(&mut self, task: Option<Id>, call: &Call, served_at: u64) {
        let lists_instances = call.get("withInstances") == "true"
            || call.get("pageSize") != "1" && call.path.ends_with("/catalog/instances");
        let key = if lists_instances {
            Some(Key::Instance(0))
        } else {
            call.key()
        };
        self.reads.entry(task).or_default().extend(
            key.filter(|_| call.method == Method::GET)
                .map(|key| (key, served_at)),
        );
    }

    pub(super) fn last_read(&mut self, task: Option<Id>, call: &Call) -> u64 {
        let read = |key| {
            self.reads
                .get(&task)
                .and_then(|reads| reads.get(&key))
                .copied()
                .unwrap_or_default()
        };
        match call.key() {
            Some(key @ Key::Instance(_)) => {
                let listed = read(Key::Instance(0));
                let registrations = self.registrations.entry(task).or_default();
                if call.method != Method::PUT {
                    registrations.insert(key, listed);
                }
                registrations.get(&key).copied().unwrap_or(listed)
            }
            key => key.map_or(0, read),
        }
    }

    pub(super) fn serve_remote(&mut self, address: Address, call: &Call, read_at: u64) -> (u16, String) {
        let (now, server) = (self.now(), &mut self.servers[address.server()]);
        let Some(key) = call.key().filter(|_| call.method != Method::GET) else {
            return server.read(now, call);
        };
        if let Some(rejection) = server.rejection(call, key) {
            return rejection;
        }
        let (before, is_update) = (server.get(key), call.method == Method::PUT);
        server.put(now, key, call.value(key), is_update);
        let after = server.get(key);
        if call.method == Method::POST && self.is_hidden_registration(key, &call.value(key)) {
            self.note(format!(
                "the sync repeats a hidden registration: {key:?} = {after:?}"
            ));
            self.verdict.count("hidden registrations");
            self.repeated_registrations
                .insert((address.server(), key), call.value(key));
            self.checkers[address.registry()].user_wrote(REMOTE, key, &before);
            self.record(address.server(), key, &after, None);
        } else if all_keys().any(|known| known == key) {
            // An override can hide a registration. That is not a change by a user, so the checker does not see it.
            let written = if is_update { after.clone() } else { call.value(key) };
            if is_update && matches!(key, Key::Instance(_)) {
                self.checkers[address.registry()].reopen_hidden_writes(key, &before, &after);
            }
            // The documented exception: a remote change after the last read, which Nacos cannot make a write depend on.
            let is_raced = self.values_since(Some(address), key, read_at).len() > 1;
            let has_cas = matches!(key, Key::Config(..)) && before.is_some() && after.is_some();
            let undoable = self.undoable_fields(address, call, key, &before);
            self.check_write(address, REMOTE, key, &written, |name| {
                let is_protected = has_cas && name == "content";
                undoable.contains(&name) || (is_raced && !is_protected)
            });
            self.overridden_registrations.remove(&(address.registry(), key));
            if written != after && !self.copies_edit(key, &written, read_at) {
                self.overridden_registrations
                    .insert((address.registry(), key), after.clone());
            }
            if is_raced || !undoable.is_empty() {
                // A concurrent override hides the write, exactly as if the user had set it afterwards.
                self.checkers[address.registry()].user_wrote(REMOTE, key, &after);
            }
            // Nacos has received the values, even if an override hides them.
            if let Some((target, checker)) = &mut self.without_export
                && target.server() == address.server()
            {
                checker.user_wrote(REMOTE, key, &written);
            }
            self.record(address.server(), key, &after, Some(address.registry()));
        }
        let body = match key {
            Key::Beta if call.method == Method::DELETE => r#"{"code":200,"data":true}"#,
            Key::Instance(_) | Key::Service => "ok",
            _ => "true",
        };
        (200, body.to_owned())
    }

    /// Whether a write copies an operator's edit, and not a registration that was read before the edit.
    fn copies_edit(&self, key: Key, written: &Value, read_at: u64) -> bool {
        let Some(&edited_at) = self.edited_instances.get(&key) else {
            return false;
        };
        edited_at <= read_at && self.values_since(None, key, edited_at + 1).contains(&written)
    }

    /// The fields that a registration may undo, because they still have the values that the sync has written itself.
    fn undoable_fields(&self, address: Address, call: &Call, key: Key, listed: &Value) -> Vec<&'static str> {
        if call.method != Method::POST {
            return Vec::new();
        }
        let Some(repeated) = self.repeated_registrations.get(&(address.server(), key)) else {
            return Vec::new();
        };
        let names = key.fields().iter().map(|(name, _)| *name);
        let unchanged = names.filter(|name| field(repeated, name) == field(listed, name));
        unchanged.collect()
    }

    /// Whether a request has the weight and the state that the application has sent to rnacos, where an override hides
    /// them. Nacos must then answer as if the application had registered there.
    fn is_hidden_registration(&self, key: Key, sent: &Value) -> bool {
        let has_values_of = |other: &Value| {
            ["weight", "enabled"]
                .iter()
                .all(|name| field(sent, name) == field(other, name))
        };
        if !self.registered_values.get(&key).is_some_and(has_values_of) {
            return false;
        }
        // An operator's edit can hide the values while an ordinary copy of the registration is in flight.
        let was_listed = self.unedited_values.get(&key).is_some_and(has_values_of);
        !was_listed && !has_values_of(&key.read(&self.node))
    }

    /// With `TRACE_BASES`, adds the sync bases that the last log entry has written to the trace.
    fn note_bases(&mut self) {
        let (index, mut written) = (self.node.state.applied_index().0, Vec::new());
        let read = self
            .node
            .state
            .for_each_sync_base(&[SyncKeyRange::All], |name, bases| {
                let key = all_keys().find(|it| name.to_string().contains(&it.label()));
                let bases = bases.into_iter().filter(|(_, base)| base.revision == index);
                written.extend(bases.map(|(_, base)| format!("base of {key:?}: {base:?}")));
            });
        read.expect("the bases");
        written.into_iter().for_each(|line| self.note(line));
    }

    /// Checks what the last log entry has changed.
    pub(super) fn check_local_writes(&mut self, address: Address) {
        if std::env::var_os("TRACE_BASES").is_some() {
            self.note_bases();
        }
        for key in all_keys() {
            let value = key.read(&self.node);
            if self.values_since(None, key, u64::MAX) == [&value] {
                continue;
            }
            // An import creates a namespace that has configs but was never synced, with its ID as its name.
            if value == Some(Key::Namespace.with_values(["dev"]))
                && self.last_written.get(&key) != Some(&address.registry())
            {
                self.record(RNACOS, key, &value, None);
                continue;
            }
            let was_there = self
                .values_since(Some(address), key, 0)
                .iter()
                .any(|it| it.is_some());
            if value.is_none() && !was_there && !self.has_confirmed_deletions {
                self.fail(format!("S5: deleted {key:?}, which {address:?} never had"));
            }
            if value.is_none() && was_there && self.unmatched_registrations.contains(&(address.server(), key))
            {
                self.fail(format!(
                    "S6: deleted {key:?}, which was registered after its deletion in Nacos"
                ));
            }
            let alias = 1 - address.registry();
            let is_newer = self.other == Address::Alias && self.last_written.get(&key) == Some(&alias);
            if is_newer && self.checkers[alias].would_revert_content(key, &value) {
                let violation =
                    format!("S1: reverted {key:?} to {value:?}, which was synced through an alias");
                // The running export may have no base, so that the sync cannot recognize its writes.
                if self.without_export.is_some() {
                    self.unsaved.push(violation);
                } else {
                    self.fail(violation);
                }
            }
            // An edit by an operator of Nacos wins over the registration of an application, as it does in Nacos.
            if let Some(listed) = self.overridden_registrations.remove(&(address.registry(), key)) {
                self.checkers[address.registry()].user_wrote(REMOTE, key, &listed);
            }
            self.check_write(address, LOCAL, key, &value, |_| false);
            self.record(RNACOS, key, &value, Some(address.registry()));
            self.unedited_values.insert(key, value);
        }
    }

    fn check_write(
        &mut self,
        address: Address,
        target: usize,
        key: Key,
        value: &Value,
        is_exempt: impl Fn(&str) -> bool,
    ) {
        let event = ["writes to rnacos", "writes to Nacos"][target];
        self.note(format!("a command for {address:?} {event}: {key:?} = {value:?}"));
        self.verdict
            .count(if value.is_none() { "deletions" } else { event });
        self.last_written.insert(key, address.registry());
        self.repeated_registrations.remove(&(address.server(), key));
        match self.checkers[address.registry()].command_wrote(target, key, value, is_exempt) {
            Ok(None) => {}
            // An export without a base cannot coordinate with a running sync, so its writes count as those of a user.
            Err(violation)
                if self
                    .without_export
                    .clone()
                    .is_some_and(|(_, mut it)| it.command_wrote(target, key, value, |_| false).is_ok()) =>
            {
                self.unsaved
                    .push(format!("{violation}; a command {event}: {key:?}"));
            }
            Err(violation) => self.fail(format!("{violation}; a command {event}: {key:?}")),
            Ok(Some(conflict)) => {
                self.verdict.count("conflicts");
                self.unreported.insert(key);
                self.read_reported_conflicts();
                let history = self
                    .node
                    .state
                    .history(&key.config_key(), PageRequest { number: 1, size: 500 });
                let rows = history.expect("a history").items;
                if let Some(content) = conflict
                    .content
                    .filter(|it| !rows.iter().any(|row| row.content == it.as_bytes()))
                {
                    self.unsaved
                        .push(format!("S2: content {content} of {key:?} is not in the history"));
                }
            }
        }
    }

    pub(super) fn read_reported_conflicts(&mut self) {
        if let Some(status) = self.node.services.migration().follow.status().expect("a status") {
            let configs = status
                .lost
                .iter()
                .map(|it| format!("/{}/{}", it.group_name, it.data_id));
            let listed: String = configs.chain(status.instance_conflicts).collect();
            self.unreported.retain(|key| !listed.contains(&key.label()));
        }
    }
}
