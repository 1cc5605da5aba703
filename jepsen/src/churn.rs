//! Uses three nodes with ever-new client addresses, services, configs and locks. Their memory must level off.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::grpc::{SdkClient, grpc_address};
use harness::procfs::anonymous_rss_bytes;
use proto::nacos::config::{ConfigBatchListenRequest, ListenContext};
use proto::nacos::naming::{Instance, InstanceRequest, SubscribeServiceRequest};
use tokio::net::TcpSocket;
use tokio::time::{Instant, MissedTickBehavior, interval};

use crate::api::GROUP;
use crate::cluster::{CLUSTER_TOKEN_ENV, Cluster, START_TIMEOUT};
use crate::node::NodeSpec;
use crate::session::{ADMIN, PASSWORD, Session, retry};
use crate::verdict::{Report, log_progress};

const ROUND_INTERVAL: Duration = Duration::from_millis(100);
const ROUNDS_PER_LOGIN: u32 = 200;
/// The run has this many periods. The peak of the last one may exceed that of the first two thirds by a tenth.
const PERIODS: u32 = 9;

/// Runs for this many minutes.
pub async fn run(server: &Path, scratch: &ScratchDir, minutes: u64) -> anyhow::Result<Report> {
    let mut specs = NodeSpec::cluster(server, 3, scratch.path())?;
    // The harness reads the Raft status without a login.
    let settings = [
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        CLUSTER_TOKEN_ENV,
        ("RNACOS_ENABLE_ADMIN_AUTH", "false"),
    ];
    for spec in &mut specs {
        spec.extra
            .extend(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }
    let (cluster, mut report) = (Cluster::bootstrap(specs).await?, Report::new("churn"));
    let (mut ticks, mut session) = (
        interval(ROUND_INTERVAL),
        Session::anonymous(&cluster.nodes[0].spec),
    );
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut round, mut peaks) = (0_u32, Vec::new());
    for _ in 0..PERIODS {
        let (end, mut peak) = (Instant::now() + Duration::from_secs(minutes * 60) / PERIODS, 0);
        while ticks.tick().await < end {
            session.spec.clone_from(&cluster.nodes[round as usize % 3].spec);
            if round.is_multiple_of(ROUNDS_PER_LOGIN) {
                session = retry(START_TIMEOUT, || Session::login(&session.spec, ADMIN)).await?;
                peak = peak.max(anonymous_rss_bytes(&cluster.pids())? / (3 << 20));
            }
            retry(START_TIMEOUT, || run_application(&session, round)).await?;
            round += 1;
        }
        log_progress(format!("{round} applications: {peak} MiB"));
        peaks.push(peak);
    }
    report.add_measurement("applications", round);
    report.add_measurement(
        "peak anonymous memory of a node in each period, MiB",
        format!("{peaks:?}"),
    );
    report.require_throughput("applications", round as usize, usize::try_from(minutes * 60 * 4)?);
    let limit = peaks
        .iter()
        .take(peaks.len() * 2 / 3)
        .max()
        .map(|peak| peak + peak / 10);
    if peaks.last().copied() > limit {
        report.add_violation("memory has not levelled off");
    }
    Ok(report)
}

/// The life of an application. Its HTTP instance and its lock are left to expire.
async fn run_application(session: &Session, round: u32) -> anyhow::Result<()> {
    let (name, from) = (
        &*format!("churn-{round}"),
        Ipv4Addr::from_bits(Ipv4Addr::new(127, 64, 0, 1).to_bits() + round),
    );
    let (socket, to) = (TcpSocket::new_v4()?, grpc_address(session.spec.address()));
    socket.bind((from, 0).into())?;
    let stream = socket.connect(to).await?;
    stream.set_nodelay(true)?;
    let client = &mut SdkClient::open_with_stream(stream, from.into(), to).await?;
    let instance = Instance {
        ip: from.to_string().into(),
        port: 8_080,
        ..Instance::default()
    };
    let register = InstanceRequest {
        service_name: name.into(),
        kind: "registerInstance".into(),
        instance,
        ..InstanceRequest::default()
    };
    session.grpc(client, &register).await?;
    let subscribe = SubscribeServiceRequest {
        service_name: name.into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    };
    session.grpc(client, &subscribe).await?;
    let config = ListenContext {
        data_id: name.into(),
        group: GROUP.into(),
        ..ListenContext::default()
    };
    let listen = ConfigBatchListenRequest {
        config_listen_contexts: vec![config],
        ..ConfigBatchListenRequest::default()
    };
    // Without a token, the node records the client as unauthorized.
    Session::anonymous(&session.spec).grpc(client, &listen).await?;
    session.register(name, &from.to_string(), true).await?;
    for content in [Some(name), None] {
        anyhow::ensure!(
            session.write(name, content).await.is_success(),
            "failed to write {name}"
        );
    }
    session.acquire_lock(client, name).await
}
