//! Runs r-nacos' documented three-node example verbatim, and checks config replication.

use std::time::Duration;

use crate::api::{Client, Outcome, Reply};
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::node::NodeSpec;
use crate::verdict::Report;
use harness::child_process::ScratchDir;
use harness::load::CONFIGS_PATH;

/// HTTP ports used in r-nacos' three-node example.
const PORTS: [u16; 3] = [8848, 8849, 8850];

/// Maximum time until a publish on one node is visible on another. In practice it takes milliseconds.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(2);

/// Starts three nodes with the settings of the r-nacos example, publishes on each, and reads on each.
///
/// With `own_ports` the nodes use the ports of that example (8848 to 8850 and 9848 to 9850); otherwise they use
/// free ports.
pub async fn run(server: &std::path::Path, scratch: &ScratchDir, own_ports: bool) -> anyhow::Result<Report> {
    let mut report = Report::new("three-node-example");
    let cluster = start_example_cluster(server, scratch, own_ports, &mut report).await?;
    let mut responses = 0;
    for (place, writer) in cluster.addresses().into_iter().enumerate() {
        let form = format!("dataId=t00{}&group=foo&content=contentTest{place}", place + 1);
        let published = Client::new(writer, HEAL_TIMEOUT).post(CONFIGS_PATH, &form).await;
        if published != expected_reply(200, "true") {
            report.add_violation(format!(
                "publish on node {} returned {published:?}, expected true",
                place + 1
            ));
            continue;
        }
        for (reader_place, reader) in cluster.addresses().into_iter().enumerate() {
            let target = format!("{CONFIGS_PATH}?dataId=t00{}&group=foo", place + 1);
            let expected = expected_reply(200, &format!("contentTest{place}"));
            let found =
                poll_until_expected_reply(Client::new(reader, PROPAGATION_TIMEOUT), &target, &expected).await;
            if found == expected {
                responses += 1;
            } else {
                let (writer, reader) = (place + 1, reader_place + 1);
                report.add_violation(format!(
                    "after a publish on node {writer}, node {reader} returned {found:?}, expected {expected:?}"
                ));
            }
        }
    }
    report.add_measurement("correct reads, out of 9", responses);
    report.mark_incomplete_unless(responses > 0, || {
        "no read returned the correct content".to_owned()
    });
    Ok(report)
}

/// Starts the three nodes, each after the previous one accepts writes.
pub(crate) async fn start_example_cluster(
    server: &std::path::Path,
    scratch: &ScratchDir,
    own_ports: bool,
    report: &mut Report,
) -> anyhow::Result<Cluster> {
    let mut specs = NodeSpec::cluster(server, PORTS.len(), scratch.path())?;
    if own_ports {
        use_example_ports(&mut specs);
    }
    for spec in &mut specs {
        use_example_data_dir(spec);
        // The example makes no choice, so these are local nodes. An empty value counts as unset.
        spec.set("RNACOS_ENABLE_OPEN_API_AUTH", "");
    }
    let mut cluster = Cluster::new(specs);
    for node in &mut cluster.nodes {
        node.start()?;
        // Start the nodes one at a time, as a user who follows the r-nacos example would.
        let taken = node.wait_until_writable(START_TIMEOUT).await?;
        report.add_measurement(
            &format!("time until node {} accepts its first write", node.spec.id),
            format!("{} ms", taken.as_millis()),
        );
    }
    Ok(cluster)
}

fn use_example_ports(specs: &mut [NodeSpec]) {
    for (spec, port) in specs.iter_mut().zip(PORTS) {
        spec.http = port;
        spec.grpc = port + harness::ports::GRPC_OFFSET;
        spec.advertised = format!("127.0.0.1:{}", spec.grpc);
    }
    let founder = specs[0].advertised.clone();
    specs
        .iter_mut()
        .skip(1)
        .for_each(|spec| spec.join = Some(founder.clone()));
}

/// Sets the data directory as in the r-nacos example's env files: `db0N`, relative to the working directory.
fn use_example_data_dir(spec: &mut NodeSpec) {
    let name = format!("db0{}", spec.id);
    spec.data = spec.directory.join(&name);
    spec.extra.push(("RNACOS_CONFIG_DB_DIR".to_owned(), name));
}

fn expected_reply(status: u16, body: &str) -> Outcome<Reply> {
    Outcome::Done(Reply {
        status,
        body: body.to_owned(),
    })
}

async fn poll_until_expected_reply(
    mut client: Client,
    target: &str,
    expected: &Outcome<Reply>,
) -> Outcome<Reply> {
    let deadline = tokio::time::Instant::now() + PROPAGATION_TIMEOUT;
    loop {
        let found = client.call("GET", target).await;
        if found == *expected || tokio::time::Instant::now() > deadline {
            return found;
        }
        tokio::time::sleep(crate::node::POLL_INTERVAL).await;
    }
}
