//! Nodes that have the addresses of all others in their settings. They form one cluster, and a node that has lost its
//! disk joins it again.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use support::ports;
use support::process::Node;
use support::wait::until_blocking;

/// Writes the settings of three nodes, each in its own folder. Returns their HTTP ports.
fn prepared(folder: &Path, more: &str) -> [u16; 3] {
    let http = [(); 3].map(|()| ports::free());
    let grpc = [(); 3].map(|()| ports::free());
    let members = grpc.map(|port| format!("127.0.0.1:{port}"));
    for (place, (http, address)) in http.iter().zip(&members).enumerate() {
        let folder = folder.join(format!("node-{place}"));
        fs::create_dir(&folder).expect("a folder");
        let settings = [
            "RNACOS_SDK_HOST=127.0.0.1".to_owned(),
            "RNACOS_HTTP_CONSOLE_PORT=0".to_owned(),
            "RNACOS_DATA_DIR=db".to_owned(),
            format!("RNACOS_HTTP_PORT={http}"),
            format!("RNACOS_GRPC_PORT={}", grpc[place]),
            format!("RNACOS_RAFT_NODE_ID=node-{place}"),
            format!("RNACOS_RAFT_NODE_ADDR={address}"),
            format!("RNACOS_RAFT_MEMBERS={}", members.join(",")),
            more.to_owned(),
        ];
        fs::write(folder.join("env"), settings.join("\n")).expect("a file");
    }
    http
}

#[test]
fn listed_nodes_that_require_tls_found_a_cluster() {
    let folder = TempDir::new().expect("a folder");
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls");
    let more = format!(
        "RNACOS_PEER_TLS=require\nRNACOS_CLUSTER_TOKEN=correct-horse-battery\n\
         RNACOS_GRPC_TLS_CERT_FILE={fixtures}/first.cert.pem\nRNACOS_GRPC_TLS_KEY_FILE={fixtures}/first.key.pem"
    );
    let http = prepared(folder.path(), &more);
    let start =
        |number: usize| Node::start(&folder.path().join(format!("node-{number}")), "env", http[number]);
    let nodes = [start(0), start(1), start(2)];
    for node in &nodes {
        node.wait_until_ready();
    }
    for node in nodes {
        node.stop();
    }
}

#[test]
fn listed_nodes_found_one_cluster_and_take_a_lost_one_back() {
    let folder = TempDir::new().expect("a folder");
    let http = prepared(folder.path(), "");
    let place = |number: usize| folder.path().join(format!("node-{number}"));
    let start = |number: usize| Node::start(&place(number), "env", http[number]);
    // The node that founds the cluster is missing, so the others wait.
    let others = [1, 2].map(|number| {
        let mut program = Command::new(env!("CARGO_BIN_EXE_rnacos"));
        program.env_clear().args(["-e", "env"]).current_dir(place(number));
        let log = place(number).join("log");
        let node = Node::run(program, http[number], &log);
        until_blocking("the node says that it waits", || {
            fs::read_to_string(&log)
                .expect("a log")
                .contains("no cluster is found")
        });
        node
    });
    let is_formed = |number: usize| place(number).join("db/FORMAT").exists();
    assert!(!is_formed(1) && !is_formed(2), "a cluster without its founder");
    let first = start(0);
    for node in others.iter().chain([&first]) {
        node.wait_until_ready();
    }
    assert_eq!(
        first
            .ask("POST", "/nacos/v1/cs/configs?dataId=a&group=g&content=1")
            .body,
        "true"
    );

    first.stop();
    fs::remove_dir_all(place(0).join("db")).expect("its disk is lost");
    let again = start(0);
    again.wait_until_ready();
    assert_eq!(
        again.ask("GET", "/nacos/v1/cs/configs?dataId=a&group=g").body,
        "1"
    );
    for node in others.into_iter().chain([again]) {
        node.stop();
    }
}
