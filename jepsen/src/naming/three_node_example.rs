//! Runs r-nacos' documented three-node example verbatim, and checks instance replication.

use std::path::Path;
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::instances::{INSTANCE_PATH, InstanceList};
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome, Reply};
use crate::cluster::HEAL_TIMEOUT;
use crate::node::POLL_INTERVAL;
use crate::three_node_example::start_example_cluster;
use crate::verdict::Report;

/// Maximum time until a registration on one node is visible on another. In practice it takes milliseconds.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(2);

/// Port and address of the instance that is registered on each node.
const INSTANCES: [(u16, &str); 3] = [
    (8000, "192.168.1.11"),
    (8001, "192.168.1.12"),
    (8002, "192.168.1.13"),
];

/// Query that is sent to each node.
const LIST_QUERY: &str =
    "/nacos/v1/ns/instance/list?serviceName=foo@@nacos.test.001&groupName=foo&clusters=&healthyOnly=true";

/// Starts three nodes with the settings of the r-nacos example, registers an instance on each, and lists them on each.
pub async fn run(server: &Path, scratch: &ScratchDir, own_ports: bool) -> anyhow::Result<Report> {
    let mut report = Report::new("naming-three-node-example");
    let cluster = start_example_cluster(server, scratch, own_ports, &mut report).await?;
    for (place, (node, (port, ip))) in cluster.addresses().into_iter().zip(INSTANCES).enumerate() {
        let form = format!(
            "port={port}&healthy=true&ip={ip}&weight=1.0&serviceName=nacos.test.001&groupName=foo&\
             metadata={{\"app\":\"foo\",\"id\":\"00{}\"}}",
            place + 1
        );
        let response = Client::new(node, HEAL_TIMEOUT).post(INSTANCE_PATH, &form).await;
        let right = Outcome::Done(Reply {
            status: 200,
            body: "ok".to_owned(),
        });
        if response != right {
            report.add_violation(format!(
                "registration on node {} returned {response:?}, expected ok",
                place + 1
            ));
        }
    }
    let started = Instant::now();
    let mut complete = 0;
    for (place, node) in cluster.addresses().into_iter().enumerate() {
        match wait_until_all_listed(Client::new(node, PROPAGATION_TIMEOUT)).await {
            Ok(()) => complete += 1,
            Err(found) => report.add_violation(format!(
                "node {} lists {found}, expected the three registered instances",
                place + 1
            )),
        }
    }
    report.add_measurement("nodes that list all three instances", complete);
    report.add_measurement(
        "time from the last registration until all nodes were checked",
        format!("{} ms", started.elapsed().as_millis()),
    );
    Ok(report)
}

/// Repeats the query until the instance list is complete. Returns the last list after the timeout.
async fn wait_until_all_listed(mut client: Client) -> Result<(), String> {
    let deadline = Instant::now() + PROPAGATION_TIMEOUT;
    loop {
        let found = match client.call("GET", LIST_QUERY).await {
            Outcome::Done(Reply { status: 200, body }) if has_all_instances(&body) => return Ok(()),
            Outcome::Done(Reply { status, body }) => format!("{status} {body}"),
            other => format!("{other:?}"),
        };
        if Instant::now() > deadline {
            return Err(found);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// True if the list has exactly the three instances, all healthy and with their metadata.
fn has_all_instances(body: &str) -> bool {
    let Ok(listed) = InstanceList::parse(body.as_bytes()) else {
        return false;
    };
    let has = |(place, (port, ip)): (usize, (u16, &str))| {
        let id = format!("00{}", place + 1);
        listed.hosts.iter().any(|host| {
            host.ip == ip
                && host.port == port
                && host.healthy
                && host.metadata.get("app").is_some_and(|app| app == "foo")
                && host.metadata.get("id").is_some_and(|found| *found == id)
        })
    };
    listed.hosts.len() == INSTANCES.len() && INSTANCES.into_iter().enumerate().all(has)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn complete_list_has_exactly_three_instances() {
        let host = |place: usize| {
            let (port, ip) = INSTANCES[place];
            format!(
                "{{\"ip\":\"{ip}\",\"port\":{port},\"healthy\":true,\"metadata\":{{\"app\":\"foo\",\"id\":\"00{}\"}}}}",
                place + 1
            )
        };
        let list = |hosts: &[usize]| {
            let hosts: Vec<String> = hosts.iter().map(|place| host(*place)).collect();
            format!("{{\"hosts\":[{}]}}", hosts.join(","))
        };
        assert!(has_all_instances(&list(&[2, 0, 1])));
        for wrong in [&[0, 1][..], &[0, 1, 1], &[0, 1, 2, 2], &[]] {
            assert!(!has_all_instances(&list(wrong)), "{wrong:?}");
        }
    }
}
