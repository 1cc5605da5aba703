//! Cluster bootstrap. Nodes whose settings list all other nodes form one cluster, and a node that has lost its disk
//! rejoins it. The same applies to nodes that are all configured with the address of the first one.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use support::ports;
use support::process::{Node, rnacos_command, run_and_capture_output, write_settings};
use support::wait::wait_until_blocking;

/// Writes the settings of three nodes, each in its own directory. Returns their HTTP ports.
pub(crate) fn write_node_settings(dir: &Path, more: &str) -> [u16; 3] {
    let grpc = [(); 3].map(|()| ports::next_free_port());
    let members = grpc.map(|port| format!("127.0.0.1:{port}"));
    [0, 1, 2].map(|place| {
        let settings = format!(
            "RNACOS_GRPC_PORT={}\nRNACOS_RAFT_NODE_ID=node-{place}\nRNACOS_RAFT_NODE_ADDR={}\n\
             RNACOS_RAFT_MEMBERS={}\n{more}",
            grpc[place],
            members[place],
            members.join(",")
        );
        write_settings(&dir.join(format!("node-{place}")), &settings).0
    })
}

#[test]
fn static_peer_list_bootstraps_cluster_with_tls() {
    let dir = TempDir::new().expect("a directory");
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls");
    let more = format!(
        "RNACOS_PEER_TLS=require\nRNACOS_CLUSTER_TOKEN=correct-horse-battery\n\
         RNACOS_GRPC_TLS_CERT_FILE={fixtures}/first.cert.pem\nRNACOS_GRPC_TLS_KEY_FILE={fixtures}/first.key.pem"
    );
    let http = write_node_settings(dir.path(), &more);
    let start = |number: usize| Node::start(&dir.path().join(format!("node-{number}")), "env", http[number]);
    let nodes = [start(0), start(1), start(2)];
    for node in &nodes {
        node.wait_until_ready();
    }
    for node in nodes {
        node.stop();
    }
}

#[test]
fn static_peer_list_bootstraps_one_cluster_and_wiped_node_rejoins() {
    let dir = TempDir::new().expect("a directory");
    let http = write_node_settings(dir.path(), "");
    let place = |number: usize| dir.path().join(format!("node-{number}"));
    let start = |number: usize| Node::start(&place(number), "env", http[number]);
    // The bootstrap node is not running yet, so the other nodes wait for it.
    let others = [1, 2].map(start);
    for node in &others {
        node.wait_for_log(0, "no cluster was found");
    }
    for (path, status, part) in [
        ("/nacos/v1/console/health/liveness", 200, "OK"),
        ("/nacos/v2/console/health/liveness", 200, "ok"),
        ("/nacos/actuator/health/liveness", 200, "UP"),
        ("/nacos/actuator/health/readiness", 503, "DOWN"),
        (
            "/nacos/v3/admin/core/state/readiness",
            500,
            "is waiting for these nodes",
        ),
        (
            "/health",
            503,
            "is waiting for these nodes in RNACOS_RAFT_MEMBERS: 127.0.0.1:",
        ),
    ] {
        let response = others[0].send_request("GET", path);
        assert!(
            response.status == status && response.body.contains(part),
            "{path}: {}",
            response.body
        );
    }
    let is_formed = |number: usize| place(number).join("db/FORMAT").exists();
    assert!(!is_formed(1) && !is_formed(2), "a cluster without its founder");
    let first = start(0);
    for node in others.iter().chain([&first]) {
        node.wait_until_ready();
    }
    assert_eq!(
        first
            .send_request("POST", "/nacos/v1/cs/configs?dataId=a&group=g&content=1")
            .body,
        "true"
    );

    first.stop();
    fs::remove_dir_all(place(0).join("db")).expect("its disk is lost");
    let again = start(0).ready();
    assert_eq!(
        again
            .send_request("GET", "/nacos/v1/cs/configs?dataId=a&group=g")
            .body,
        "1"
    );
    for node in others.into_iter().chain([again]) {
        node.stop();
    }
}

#[test]
fn empty_node_does_not_join_unlisted_cluster() {
    let dir = TempDir::new().expect("a directory");
    let [http, grpc, own_http, own_grpc] = [(); 4].map(|()| ports::next_free_port());
    let start = |http: u16, grpc: u16, more: &str| {
        let mut program = rnacos_command(dir.path());
        let flags = format!(
            "--sdk-host 127.0.0.1 --http-console-port 0 --http-port {http} --grpc-port {grpc} --data-dir {http} {more}"
        );
        program.args(flags.split(' '));
        Node::start_with_command(program, http, &dir.path().join(format!("{http}.log")))
    };
    let other = start(http, grpc, &format!("--raft-node-addr 127.0.0.2:{grpc}"));
    other.wait_until_ready();
    let own = format!("127.0.0.1:{own_grpc}");
    let empty = start(
        own_http,
        own_grpc,
        &format!("--raft-node-id 2 --raft-node-addr {own} --raft-members localhost:{grpc},{own}"),
    );
    empty.wait_for_log(0, "it leads to 127.0.0.2");
    assert_eq!(empty.send_request("GET", "/health").status, 503);
}

/// The Helm chart of r-nacos gives every pod the first pod's address to join. In this test, the nodes listen on IPv6
/// only, and the address is written in two notations.
#[test]
fn nodes_joining_first_node_form_cluster_on_ipv6() {
    let dir = TempDir::new().expect("a directory");
    let ports = [(); 3].map(|()| (ports::next_free_port(), ports::next_free_port()));
    let program = |id: usize, (http, grpc): (u16, u16), join: u16| {
        let mut program = rnacos_command(dir.path());
        let settings = format!(
            "--sdk-host ::1 --http-console-port 0 --http-port {http} --grpc-port {grpc} --data-dir db{id} --raft-node-id {id} \
             --raft-node-addr [::1]:{grpc} --raft-join-addr [0:0:0:0:0:0:0:1]:{join}"
        );
        program.args(settings.split(' '));
        program
    };
    let of = |id: usize| program(id, ports[id - 1], ports[0].1);
    let rejected = run_and_capture_output(&mut program(2, ports[1], ports[1].1));
    let said = String::from_utf8_lossy(&rejected.stderr);
    assert!(
        said.contains("own address") && said.contains("RNACOS_RAFT_MEMBERS"),
        "{said}"
    );

    let nodes = [3, 2, 1]
        .map(|id| Node::start_with_command(of(id), ports[id - 1].0, &dir.path().join(format!("log{id}"))));
    let run = |id: usize, line: &str| {
        wait_until_blocking(line, || {
            let done = run_and_capture_output(of(id).args(line.split(' ')));
            let printed = String::from_utf8_lossy(&done.stdout).into_owned();
            done.status.success().then_some(printed).ok_or(done)
        })
    };
    fs::write(dir.path().join("text"), "shared").expect("a file");
    run(2, "config put a text");
    assert_eq!(run(3, "config get a"), "shared");
    assert_eq!(run(1, "cluster status").matches("[::1]:").count(), 3);
    for node in nodes {
        node.stop();
    }
}
