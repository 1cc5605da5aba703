//! Three nodes that list each other start with data directories of different clusters. Only one serves applications.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use self::Data::{Abandoned, Current, Empty, Recovered, Restored};
use crate::bootstrap::write_node_settings;
use domain::model::format_date_time;
use engine::clock::wall_ms;
use support::grpc_node::Client;
use support::http::request;
use support::process::{Node, operator_command, run_and_capture_output, run_successfully};
use support::wait::{wait_until, wait_until_blocking};

const CONFIG: &str = "/nacos/v1/cs/configs?dataId=a&group=g";
const LOST: &str = "This node serves no applications";
/// How long a starting node waits for members that do not respond.
const SILENCE_WAIT: Duration = Duration::from_secs(4);

#[derive(Clone, Copy, PartialEq)]
enum Data {
    Current,
    Empty,
    /// Restored from an earlier backup of the current cluster.
    Restored,
    /// Made the only member of a new cluster after it belonged to the abandoned one.
    Recovered,
    Abandoned,
}

struct Machines {
    nodes: [Option<Node>; 3],
    http: [u16; 3],
    dir: TempDir,
}

impl Machines {
    fn new(data: [Data; 3]) -> Machines {
        let dir = TempDir::new().expect("a directory");
        let http = write_node_settings(dir.path(), "");
        let mut machines = Machines {
            nodes: [None, None, None],
            http,
            dir,
        };
        if data.contains(&Abandoned) || data.contains(&Recovered) {
            machines.record_cluster("abandoned");
        }
        if data.contains(&Current) || data.contains(&Restored) {
            machines.record_cluster("current");
        }
        for (number, data) in data.into_iter().enumerate() {
            match data {
                Empty => {}
                Current => machines.rename(number, "current", "db"),
                Abandoned => machines.rename(number, "abandoned", "db"),
                Restored => machines.run(number, "restore ../current.backup"),
                Recovered => {
                    machines.rename(number, "abandoned", "db");
                    machines.run(number, "recover force-single --yes");
                }
            }
        }
        machines
    }

    /// Creates a cluster whose config is `name`, and a backup in which it is `restored`.
    fn record_cluster(&mut self, name: &str) {
        self.start(&[0, 1, 2]);
        self.node(0).wait_until_ready();
        wait_until_blocking("three voters", || {
            let metrics = self.node(0).send_request("GET", "/nacos/v1/raft/metrics");
            metrics
                .body
                .contains(r#""members":[1,2,3],"members_after_consensus":null"#)
        });
        self.publish("restored");
        self.run(0, &format!("backup ../{name}.backup"));
        self.publish(name);
        self.expect_serving(&[0, 1, 2], name);
        self.kill(&[0, 1, 2]);
        for number in 0..3 {
            self.rename(number, "db", name);
        }
    }

    fn publish(&self, content: &str) {
        let target = format!("{CONFIG}&content={content}");
        wait_until_blocking("a publish", || {
            self.node(0).send_request("POST", &target).body == "true"
        });
    }

    fn place(&self, number: usize) -> PathBuf {
        self.dir.path().join(format!("node-{number}"))
    }

    fn rename(&self, number: usize, from: &str, to: &str) {
        fs::rename(self.place(number).join(from), self.place(number).join(to)).expect("a data directory");
    }

    fn run(&self, number: usize, line: &str) {
        run_successfully(operator_command(&self.place(number)).args(line.split(' ')));
    }

    fn node(&self, number: usize) -> &Node {
        self.nodes[number].as_ref().expect("a running node")
    }

    fn start(&mut self, numbers: &[usize]) {
        for &number in numbers {
            self.nodes[number] = Some(Node::start(&self.place(number), "env", self.http[number]));
        }
    }

    fn kill(&mut self, numbers: &[usize]) {
        for &number in numbers {
            self.nodes[number] = None;
        }
    }

    fn expect_serving(&self, numbers: &[usize], content: &str) {
        for &number in numbers {
            let node = self.node(number);
            node.wait_until_ready();
            wait_until_blocking(content, || node.send_request("GET", CONFIG).body == content);
        }
    }

    /// Starts those of these nodes that are not running, and returns whether all have lost to a running cluster.
    ///
    /// On a busy machine, that cluster may respond only after [`SILENCE_WAIT`]. A node then rightly becomes ready, which
    /// is not the state under test, so all are killed.
    fn try_start_losers(&mut self, numbers: &[usize]) -> bool {
        let started = Instant::now();
        for &number in numbers {
            if self.nodes[number].is_none() {
                self.start(&[number]);
            }
        }

        let have_lost = wait_until_blocking("the nodes have lost, or one is ready", || {
            if numbers
                .iter()
                .any(|&number| self.node(number).check_readiness().is_ok())
            {
                return Ok(false);
            }
            let read_log =
                |&number: &usize| fs::read_to_string(self.place(number).join("log")).expect("a log");
            let logs = Vec::from_iter(numbers.iter().map(read_log));
            if logs.iter().all(|log| log.contains(LOST)) {
                Ok(true)
            } else {
                Err(logs)
            }
        });
        if !have_lost {
            assert!(
                started.elapsed() >= SILENCE_WAIT,
                "one of {numbers:?} is ready without having waited for its members"
            );
            self.kill(numbers);
        }
        have_lost
    }

    fn expect_lost(&self, numbers: &[usize]) {
        for &number in numbers {
            let node = self.node(number);
            node.wait_for_log(0, LOST);
            let health = node.send_request("GET", "/health").body;
            assert!(
                health.contains("restart") && health.contains("configs: 1, last change: 2"),
                "{health}"
            );
            let login = request(node.http, "POST", "/nacos/v1/auth/login?username=a&password=b");
            assert_eq!(login.header("user-agent", "Java/17").send_blocking().status, 503);
            for (method, target) in [
                ("GET", CONFIG),
                ("POST", &format!("{CONFIG}&content=lost")),
                ("POST", "/nacos/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=1"),
                ("GET", "/nacos/v1/ns/instance/list?serviceName=s"),
            ] {
                assert_eq!(node.send_request(method, target).status, 503, "{method} {target}");
            }
        }
    }
}

/// Starts `before`, then `winners`, and then the remaining nodes. Empty nodes must join the winners.
fn check(data: [Data; 3], before: &[usize], winners: &[usize], content: &str) -> Machines {
    let mut machines = Machines::new(data);
    for &number in before {
        machines.start(&[number]);
        let sign = if data[number] == Empty {
            "has lost its data"
        } else {
            "serving"
        };
        machines.node(number).wait_for_log(0, sign);
    }
    machines.start(winners);
    machines.expect_serving(winners, content);

    let others = (0..3).filter(|number| !winners.contains(number));
    let (empty, losers): (Vec<usize>, Vec<usize>) = others.partition(|&number| data[number] == Empty);
    for &number in empty.iter().filter(|number| !before.contains(number)) {
        machines.start(&[number]);
    }
    wait_until_blocking("the other clusters lose", || machines.try_start_losers(&losers));
    machines.expect_lost(&losers);
    machines.expect_serving(&empty, content);
    machines.expect_serving(winners, content);
    machines
}

#[test]
fn restored_node_waits_for_its_restart_after_the_majority_has_stopped() {
    let mut machines = check([Restored, Current, Current], &[], &[1, 2], "current");
    machines.run(0, "backup ../lost.backup --allow-stale");
    machines.kill(&[1, 2]);
    // This is longer than a starting node waits for silent members.
    std::thread::sleep(Duration::from_secs(5));
    machines.expect_lost(&[0]);
    machines.kill(&[0]);
    machines.start(&[0]);
    machines.expect_serving(&[0], "restored");
}

#[test]
fn majority_restarts_beside_a_restored_node() {
    let mut machines = check([Current, Current, Restored], &[], &[0, 1], "current");
    machines.kill(&[0, 1]);
    machines.start(&[0, 1]);
    machines.expect_serving(&[0, 1], "current");
    machines.expect_lost(&[2]);
}

#[test]
fn majority_does_not_displace_a_ready_restored_node() {
    let mut machines = check([Current, Restored, Current], &[], &[1], "restored");
    // Nor does it when the restored node starts without its volume.
    machines.kill(&[1]);
    machines.rename(1, "db", "unmounted");
    machines.start(&[1]);
    machines.node(1).wait_for_log(0, "another cluster has precedence");
    std::thread::sleep(Duration::from_secs(5));
    machines.expect_lost(&[0, 2]);
}

#[test]
fn removed_node_without_a_member_list_finds_the_members_of_its_backup() {
    let mut machines = Machines::new([Restored, Current, Current]);
    let file = machines.place(0).join("env");
    let settings = fs::read_to_string(&file).expect("settings");
    fs::write(
        &file,
        settings.replace("RNACOS_RAFT_MEMBERS", "# RNACOS_RAFT_MEMBERS"),
    )
    .expect("settings");
    machines.start(&[1, 2]);
    machines.expect_serving(&[1, 2], "current");
    machines.run(1, "cluster remove 1");
    wait_until_blocking("the restored node loses", || {
        let has_lost = machines.try_start_losers(&[0]);
        if !has_lost {
            // A node that has been ready forgets the members of its backup.
            fs::remove_dir_all(machines.place(0).join("db")).expect("a data directory");
            machines.run(0, "restore ../current.backup");
        }
        has_lost
    });
    machines.expect_lost(&[0]);
}

/// Starts the first of three members without its data and its member list, and with this node ID.
fn start_first_machine_alone(id: u64) -> Machines {
    let mut machines = Machines::new([Empty, Current, Current]);
    let file = machines.place(0).join("env");
    let settings = fs::read_to_string(&file).expect("settings");
    let bootstrapping = "RNACOS_RAFT_AUTO_INIT=true\n# RNACOS_RAFT_MEMBERS";
    let settings = settings.replace("RNACOS_RAFT_MEMBERS", bootstrapping);
    let settings = settings.replace("NODE_ID=node-0", &format!("NODE_ID={id}"));
    fs::write(&file, settings).expect("settings");
    machines.start(&[0]);
    machines.node(0).wait_until_ready();
    machines.publish("empty");
    machines.expect_serving(&[0], "empty");
    machines
}

#[test]
fn single_node_at_a_reused_address_keeps_serving() {
    let mut machines = start_first_machine_alone(7);
    machines.start(&[1, 2]);
    machines.expect_serving(&[1, 2], "current");
    machines.node(0).wait_for_log(0, "rejected");
    machines.expect_serving(&[0], "empty");
}

#[tokio::test(flavor = "multi_thread")]
async fn first_node_without_its_volume_stops_serving_when_a_member_calls() {
    let mut machines = start_first_machine_alone(1);
    let settings = fs::read_to_string(machines.place(0).join("env")).expect("settings");
    let address = settings
        .lines()
        .find_map(|line| line.strip_prefix("RNACOS_RAFT_NODE_ADDR="));
    let mut go_sdk =
        Client::connect_to_address(address.expect("an address").parse().expect("an address")).await;

    machines.start(&[1, 2]);
    machines.expect_lost(&[0]);
    wait_until("the health check sends the client away", async || {
        let response = go_sdk.send_raw_request("HealthCheckRequest", b"{}").await;
        response.body["errorCode"]
            .as_u64()
            .is_some_and(|code| code >= 500)
    })
    .await;
    machines.expect_serving(&[1, 2], "current");
    let status = run_and_capture_output(operator_command(&machines.place(0)).args(["cluster", "status"]));
    assert!(!status.status.success(), "{status:?}");

    // After a restart, it serves no request before the members have called again.
    wait_until_blocking("the marker", || machines.place(0).join("db/yielded").exists());
    machines.kill(&[0]);
    machines.start(&[0]);
    machines.node(0).wait_for_log(0, "serving");
    assert_eq!(machines.node(0).send_request("GET", CONFIG).status, 503);
    machines.expect_lost(&[0]);

    // A deliberate fresh start stops the old nodes.
    machines.kill(&[0, 1, 2]);
    machines.start(&[0]);
    machines.expect_serving(&[0], "empty");
}

#[test]
fn copy_on_a_removed_machine_does_not_block_its_original() {
    let mut machines = Machines::new([Current; 3]);
    machines.start(&[0, 1, 2]);
    machines.expect_serving(&[0, 1, 2], "current");
    machines.run(0, "cluster remove 3");
    machines.kill(&[0, 1, 2]);
    machines.rename(2, "db", "removed");
    machines.run(2, "restore ../current.backup");
    machines.start(&[2]);
    machines.expect_serving(&[2], "restored");
    machines.start(&[0, 1]);
    machines.expect_serving(&[0, 1], "current");
}

#[test]
fn blocked_cluster_publishes_no_scheduled_release() {
    let is_checked = [4, 12, 36].into_iter().any(check_release_of_blocked_cluster);
    assert!(is_checked, "the cluster was never blocked in time");
}

/// Returns false if the machine was too slow to block the cluster before it could publish the release.
fn check_release_of_blocked_cluster(delay_s: i64) -> bool {
    let mut machines = Machines::new([Restored, Current, Current]);
    machines.start(&[1, 2]);
    machines.expect_serving(&[1, 2], "current");
    fs::write(machines.place(1).join("content"), "scheduled").expect("a file");
    let due_ms = (wall_ms() / 1_000 + delay_s) * 1_000;
    let due = format_date_time(due_ms).replace(' ', "T");
    let line = format!("config put a content --group g --at {due}Z");
    let scheduling = run_and_capture_output(operator_command(&machines.place(1)).args(line.split(' ')));
    machines.kill(&[1, 2]);
    if wall_ms() >= due_ms {
        return false;
    }
    assert!(scheduling.status.success(), "{scheduling:?}");

    machines.start(&[0]);
    machines.expect_serving(&[0], "restored");
    if !machines.try_start_losers(&[1, 2]) {
        return false;
    }
    machines.expect_lost(&[1, 2]);
    machines.node(1).wait_for_log(0, "caught up with the leader");
    wait_until_blocking("the release is due", || wall_ms() >= due_ms);
    std::thread::sleep(Duration::from_secs(3));
    machines.run(1, "backup blocked --allow-stale");
    let mut cat = operator_command(&machines.place(1));
    assert_eq!(
        run_successfully(cat.args(["backup", "cat", "blocked", "a", "--group", "g"])),
        "current"
    );
    true
}

#[test]
fn recovered_node_does_not_displace_a_ready_majority() {
    check([Recovered, Abandoned, Abandoned], &[], &[1, 2], "abandoned");
}

#[test]
fn abandoned_majority_does_not_displace_a_recovered_node() {
    check([Abandoned, Abandoned, Recovered], &[0], &[2], "abandoned");
}

#[test]
fn empty_node_joins_the_recovered_node() {
    check([Abandoned, Empty, Recovered], &[], &[2], "abandoned");
}

#[test]
fn empty_node_stops_waiting_for_an_abandoned_node() {
    check([Abandoned, Empty, Recovered], &[0, 1], &[2], "abandoned");
}

#[test]
fn second_restored_node_does_not_serve() {
    check([Empty, Restored, Restored], &[], &[2], "restored");
}

#[test]
fn majority_displaces_an_abandoned_node_that_is_not_ready() {
    check([Abandoned, Current, Current], &[0], &[1, 2], "current");
}

#[test]
fn one_of_three_clusters_serves() {
    check([Recovered, Current, Restored], &[], &[2], "restored");
}
