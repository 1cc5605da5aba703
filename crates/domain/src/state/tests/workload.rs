//! Seeded generator of random commands.

use raft::{Entry, EntryKind};

use super::naming;
use super::support::{Log, Node, Random, members, session};
use crate::config::{Authorship, ConfigId, Publish, PublishPrecondition, Removal, VersionSelector};
use crate::model::{ConfigKey, ConfigType, Md5, NamespaceId, OperationId};
use crate::namespace::NamespaceFields;
use crate::state::Command;

const DAY_MS: i64 = 86_400_000;

/// Generates commands from a small set of names and contents, so that commands interact.
pub(super) struct Workload {
    pub(super) random: Random,
    /// Simulated time. It advances by up to half a day per command, and sometimes goes back.
    now_ms: i64,
}

impl Workload {
    pub(super) fn new(seed: u64) -> Workload {
        Workload {
            random: Random(seed),
            now_ms: 1_700_000_000_000,
        }
    }

    fn random_config_key(&mut self) -> ConfigKey {
        let namespace = NamespaceId::new(self.random.pick_word(&["", "dev", "public"]));
        let data_id = format!("d{}", self.random.random_index(6));
        ConfigKey::new(&namespace, self.random.pick_word(&["g", "h"]), &data_id)
    }

    fn random_authorship(&mut self) -> Authorship {
        self.now_ms += self.random.random_index(DAY_MS as u64 / 2) as i64;
        let late = if self.random.one_in_n_chance(10) {
            2 * DAY_MS
        } else {
            0
        };
        Authorship {
            now_ms: self.now_ms - late,
            user: self.random.pick_word(&["", "alice", "bob"]).into(),
            ip: "10.0.0.1".into(),
            message: self.random.pick_word(&["", "because"]).into(),
            history_max: *self.random.pick(&[0, 1, 3, 3, 3, 100]),
            ..Authorship::default()
        }
    }

    fn random_version_selector(&mut self) -> VersionSelector {
        match self.random.random_index(10) {
            0 => VersionSelector::beta(self.random.pick_word(&["10.0.0.1", "10.0.0.1,10.0.0.2", " "])),
            1 => VersionSelector::tag(self.random.pick_word(&["t1", "t2"])),
            _ => VersionSelector::Stable,
        }
    }

    fn random_publish(&mut self) -> Publish {
        let contents = ["one", "two", "three"];
        let content = *self.random.pick(&contents);
        let expected = Md5::of(self.random.pick(&contents).as_bytes());
        let some = |random: &mut Random, text: &str| random.one_in_n_chance(3).then(|| text.to_owned());
        Publish {
            kind: *self.random.pick(&ConfigType::ALL),
            app_name: some(&mut self.random, "app"),
            tags: self
                .random
                .one_in_n_chance(3)
                .then(|| vec!["t".into(), "u".into()]),
            description: some(&mut self.random, "description"),
            encrypted_data_key: some(&mut self.random, "secret").unwrap_or_default(),
            precondition: if self.random.one_in_n_chance(4) {
                PublishPrecondition::Md5(expected)
            } else {
                PublishPrecondition::None
            },
            version: self.random_version_selector(),
            ..Publish::new(self.random_config_key(), content, self.random_authorship())
        }
    }

    fn namespace_data(&mut self) -> NamespaceFields {
        NamespaceFields {
            id: NamespaceId::new(self.random.pick_word(&["dev", "test", "public"])),
            name: format!("name {}", self.random.random_index(3)),
            description: String::new(),
            now_ms: self.now_ms,
        }
    }

    /// Generates the next command. `ids` are existing configs that it may remove by ID.
    pub(super) fn random_command(&mut self, ids: &[(ConfigKey, ConfigId)]) -> Command {
        match self.random.random_index(20) {
            0..=11 => Command::ConfigPut(Box::new(self.random_publish())),
            12..=13 => Command::ConfigRemove(Removal {
                key: self.random_config_key(),
                gray_name: self
                    .random
                    .one_in_n_chance(3)
                    .then(|| self.random.pick_word(&["beta", "tag_t1"]).to_owned()),
                authorship: self.random_authorship(),
            }),
            14 if !ids.is_empty() => {
                let configs = (0..self.random.random_index(4))
                    .map(|_| self.random.pick(ids).clone())
                    .collect();
                Command::ConfigRemoveBatch {
                    configs,
                    authorship: self.random_authorship(),
                }
            }
            15 => Command::NamespaceCreate(self.namespace_data()),
            16 => Command::NamespaceUpdate(self.namespace_data()),
            17 => Command::NamespaceDelete(self.namespace_data().id),
            18 => Command::RaiseFeatureLevel(self.random.random_index(2) as u32),
            _ => Command::TrimHistory {
                before_ms: self.now_ms - 3 * DAY_MS,
                rows_max: *self.random.pick(&[0, 1, 5, 5_000]),
                retained: None,
            },
        }
    }

    /// Generates the next log entry: a command from one of three nodes, a duplicate command, an `OpenSession`, a
    /// membership change, or an empty entry.
    pub(super) fn random_log_entry(&mut self, log: &mut Log, sessions: &mut SessionCounters) -> Entry {
        let node = 1 + self.random.random_index(3);
        match self.random.random_index(24) {
            0 => log.append_entry(EntryKind::Noop, bytes::Bytes::new()),
            1 => {
                let ids = *self.random.pick(&[&[1, 2, 3][..], &[1, 2], &[1, 2, 3]]);
                log.append_entry(EntryKind::Configuration, members(ids).encode())
            }
            2 => {
                let boot = if self.random.one_in_n_chance(3) {
                    self.random.random_index(9)
                } else {
                    sessions.boots[node as usize] + 1
                };
                sessions.boots[node as usize] = boot.max(sessions.boots[node as usize]);
                sessions.counters[node as usize] = 1;
                let operation = OperationId {
                    counter: 1,
                    ..session(node, boot)
                };
                log.command_with_operation_id(Command::OpenSession, operation, 1)
            }
            3..=4 => {
                let commands = log
                    .entries
                    .iter()
                    .filter(|entry| entry.kind == EntryKind::Command);
                let payloads: Vec<_> = commands.map(|entry| entry.payload.clone()).collect();
                let payload = if payloads.is_empty() {
                    bytes::Bytes::new()
                } else {
                    self.random.pick(&payloads).clone()
                };
                log.append_entry(EntryKind::Command, payload)
            }
            _ => {
                let counter = &mut sessions.counters[node as usize];
                *counter += 1 + self.random.random_index(3);
                let operation = OperationId {
                    counter: *counter,
                    ..session(node, sessions.boots[node as usize])
                };
                // Operations are sometimes out of order, because forwarded proposals can overtake one another.
                let operation = if operation.counter > 3 && self.random.one_in_n_chance(5) {
                    OperationId {
                        counter: operation.counter - 2,
                        ..operation
                    }
                } else {
                    operation
                };
                let low_watermark = operation.counter.saturating_sub(self.random.random_index(200));
                let command = if self.random.one_in_n_chance(3) {
                    naming::random_naming_command(&mut self.random, log.last_index())
                } else {
                    self.random_command(&[])
                };
                log.command_with_operation_id(command, operation, low_watermark)
            }
        }
    }
}

/// The newest start counter (`boot`) and operation counter of each node, by node ID.
#[derive(Default)]
pub(super) struct SessionCounters {
    boots: [u64; 4],
    counters: [u64; 4],
}

/// Generates `count` log entries from a seed, excluding the bootstrap entry.
pub(super) fn random_entries(log: &mut Log, seed: u64, count: usize) -> Vec<Entry> {
    let mut workload = Workload::new(seed);
    let mut sessions = SessionCounters::default();
    (0..count)
        .map(|_| workload.random_log_entry(log, &mut sessions))
        .collect()
}

/// Applies random commands from the test log's session in one batch.
pub(super) fn apply_random_commands(node: &mut Node, log: &mut Log, seed: u64, count: usize) {
    let mut workload = Workload::new(seed);
    let entries: Vec<Entry> = (0..count)
        .map(|number| {
            let index = log.last_index();
            log.append_command(match number % 3 {
                0 => naming::random_naming_command(&mut workload.random, index),
                _ => workload.random_command(&[]),
            })
        })
        .collect();
    node.state_mut().apply(&entries).map(drop).expect("applies");
}
