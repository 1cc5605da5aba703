//! A cluster of each release upgrades although its nodes stopped at different points, and one of them is down.
//!
//! The three archived logs are equal, so the test extends two of them with entries as that release wrote them.

use std::fs;
use std::path::Path;
use std::sync::mpsc;

use bytes::Bytes;
use prost::Message as _;
use raft::{Entry, EntryId, EntryKind, Persist, Token};
use storage::{DataDir, OpenedStorage, Options, WriterEvent};

use super::lock_cluster_ports;
use crate::released::responses::permissions;
use crate::released::{RELEASE_COMMITS, unpack_for_upgrade};
use crate::upgrades::{assert_data_intact, recorded_responses};
use domain::config::{Authorship, Publish, Removal, VersionSelector};
use domain::model::{ConfigKey, NamespaceId, OperationId};
use domain::state::{Command, ENVELOPE_VERSION, Feature};
use support::ports;
use support::process::{Node, rnacos_command, wait_for_port};

const NAMESPACE: &str = "tail";
const GROUP: &str = "G";
const TAG: &str = "blue";

#[test]
fn cluster_with_unequal_logs_upgrades_with_two_nodes() {
    let nodes = lock_cluster_ports();
    for (_, http) in *nodes {
        wait_for_port(http);
        wait_for_port(http + 1_000);
    }
    for (release, level) in RELEASE_COMMITS.into_iter().zip(1..) {
        let unpacked = unpack_for_upgrade(release);
        let dir = unpacked.path().join("three");
        extend_logs(&dir);
        // Without these files, the nodes do not wait for the clients of their last run.
        for data_dir in ["db1", "db2", "db3"].map(|name| dir.join(name)) {
            fs::remove_file(data_dir.join("naming")).expect("a file");
            fs::remove_file(data_dir.join("instances")).expect("a file");
        }
        let start = |(env_file, http): (&str, u16)| {
            let mut command = rnacos_command(&dir);
            command.args(["-e", env_file]);
            Node::start_with_command(command, http, &dir.join(format!("{env_file}.log")))
        };

        let majority = [start(nodes[1]), start(nodes[2])];
        for node in &majority {
            assert_upgraded(node, &dir, level);
        }
        let former_leader = start(nodes[0]);
        let new_member = join(&dir);
        for node in [&former_leader, &new_member] {
            assert_upgraded(node, &dir, level);
        }
        new_member.wait_for_feature_level();
        let snapshots = fs::read_dir(dir.join("db4/snapshots")).expect("a directory");
        assert_eq!(snapshots.count(), 0, "{release}: the new member replays the log");
    }
}

/// Nodes 1 and 2 get entries that node 3 does not have, so the cluster has acknowledged them. Node 1 alone gets one more.
fn extend_logs(dir: &Path) {
    let first = open(&dir.join("db1"));
    let second = open(&dir.join("db2"));
    assert_eq!(first.recovered.last, second.recovered.last);
    let removal = Removal {
        key: key("deleted"),
        gray_name: None,
        authorship: authorship(),
    };
    let commands = [
        Command::OpenSession,
        publish("acknowledged", VersionSelector::Stable),
        publish("deleted", VersionSelector::Stable),
        publish("deleted", VersionSelector::tag(TAG)),
        Command::ConfigRemove(removal),
        publish("uncommitted", VersionSelector::Stable),
    ];

    let mut entries: Vec<Entry> = Vec::new();
    for (command, counter) in commands.iter().zip(1..) {
        let end_of_log = (first.recovered.last, first.recovered.last_checksum);
        let (last, checksum) = entries.last().map_or(end_of_log, |last| (last.id, last.checksum));
        let id = EntryId {
            term: last.term,
            index: last.index.next(),
        };
        let operation = OperationId {
            node: first.identity.id,
            incarnation: first.identity.incarnation,
            boot: first.identity.boot,
            counter,
        };
        let payload = encode_for_level_1(command, operation);
        entries.push(Entry::with_checksum(id, EntryKind::Command, payload, checksum));
    }
    append(second, &entries[..entries.len() - 1]);
    append(first, &entries);
}

fn assert_upgraded(node: &Node, dir: &Path, old_level: u32) {
    node.wait_until_ready();
    assert_data_intact(node, dir);
    let token = match recorded_responses(dir).get("administrator") {
        Some(administrator) => permissions::login(node, &administrator[0]),
        None => String::new(),
    };
    let status = |data_id: &str, tag: &str| {
        let target =
            format!("/nacos/v1/cs/configs?tenant={NAMESPACE}&group={GROUP}&dataId={data_id}&tag={tag}");
        node.send_request_with_token(&token, "GET", &target).status
    };
    let place = format!("{} after level {old_level}", node.http_address());
    assert_eq!(status("acknowledged", ""), 200, "{place}");
    assert_eq!(status("uncommitted", ""), 404, "{place}");
    assert_eq!(status("deleted", ""), 404, "{place}");
    // The deletion has the effect that it had when it was acknowledged.
    let keeps_gray_version = !Feature::GrayRemoval.is_enabled_at_level(old_level);
    assert_eq!(status("deleted", TAG) == 200, keeps_gray_version, "{place}");
}

/// Starts a fourth node with the settings of the second, and an empty data directory.
fn join(dir: &Path) -> Node {
    let [http, grpc] = [ports::next_free_port(), ports::next_free_port()];
    let mut command = rnacos_command(dir);
    command.args(["-e", "env2"]).envs([
        ("RNACOS_HTTP_PORT", http.to_string()),
        ("RNACOS_GRPC_PORT", grpc.to_string()),
        ("RNACOS_HTTP_CONSOLE_PORT", "0".to_owned()),
        ("RNACOS_RAFT_NODE_ID", "4".to_owned()),
        ("RNACOS_RAFT_NODE_ADDR", format!("127.0.0.1:{grpc}")),
        ("RNACOS_DATA_DIR", "db4".to_owned()),
        ("RNACOS_CONFIG_DB_DIR", "db4".to_owned()),
    ]);
    Node::start_with_command(command, http, &dir.join("new-member.log"))
}

fn key(data_id: &str) -> ConfigKey {
    ConfigKey::new(&NamespaceId::new(NAMESPACE), GROUP, data_id)
}

fn authorship() -> Authorship {
    Authorship {
        now_ms: engine::clock::wall_ms(),
        user: String::new(),
        ip: String::new(),
        message: String::new(),
        history_max: 100,
        ..Authorship::default()
    }
}

fn publish(data_id: &str, version: VersionSelector) -> Command {
    Command::ConfigPut(Box::new(Publish {
        version,
        ..Publish::new(key(data_id), "content", authorship())
    }))
}

/// Every release wrote these commands with the first feature level in their envelope.
fn encode_for_level_1(command: &Command, operation: OperationId) -> Bytes {
    let payload = command.encode(operation, 1);
    let mut envelope = proto::command::Envelope::decode(payload.slice(1..)).expect("an envelope");
    envelope.level = 1;
    [vec![ENVELOPE_VERSION], envelope.encode_to_vec()].concat().into()
}

fn open(data_dir: &Path) -> OpenedStorage {
    let locked = DataDir::open(data_dir).expect("a data directory");
    locked.start(Options::default()).expect("it opens")
}

fn append(opened: OpenedStorage, entries: &[Entry]) {
    let (sender, events) = mpsc::channel();
    let writer = opened.writer.start(move |event| drop(sender.send(event)));
    let writer = writer.expect("a thread");
    writer.submit(Persist {
        token: Token(1),
        entries: entries.to_vec(),
        ..Persist::default()
    });
    loop {
        match events.recv().expect("an event") {
            WriterEvent::Persisted { .. } => break,
            WriterEvent::Failed(error) => panic!("{error}"),
            _ => {}
        }
    }
    writer.close();
}
