//! Measures the memory per listener, subscription or instance at large scale.

use std::cell::Cell;
use std::ops::Range;
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{SdkClient, parse_success};
use harness::instances::GROUP;
use harness::metrics::fetch_metric;
use proto::nacos::naming::{QueryServiceResponse, ServiceQueryRequest};
use tokio::time::{Instant, sleep};

use super::{
    BYTES_PER_WATCH_LABEL, CapacityCase, CapacityPlan, KIB_PER_CLIENT_LABEL, LabelledResults,
    REQUEST_TIMEOUT, WATCHING_CLIENTS, bytes_per_item, for_each_client, listen, register, send_request,
};
use crate::naming::fanout::subscribe;

/// Time to wait for pending pushes after the last request.
const SETTLE_DELAY: Duration = Duration::from_secs(2);
/// How long the node is observed after all instances are registered. Each of its periodic tasks runs during this time.
const OBSERVATION_PERIOD: Duration = Duration::from_secs(70);
/// Delay between the queries of the client that measures list latency.
const READ_INTERVAL: Duration = Duration::from_millis(5);
/// Maximum number of instances that one connection registers.
const INSTANCES_PER_CONNECTION_MAX: usize = 50_000;

/// Measures the memory per listener or subscription. The server starts a task for a client on its first listener or
/// subscription, so that one counts as per-client overhead.
pub(super) async fn measure_watch_memory(
    plan: &CapacityPlan,
    case: CapacityCase,
) -> anyhow::Result<LabelledResults> {
    let are_listeners = case == CapacityCase::Listeners;
    let count = plan.scale_count(WATCHING_CLIENTS);
    let each = plan
        .items_per_owner
        .unwrap_or(if are_listeners { 467 } else { 100 })
        .max(2);
    let watch = async |client: usize, sdk: &mut SdkClient, numbers: Range<usize>| {
        let owner = if plan.own_names { client } else { 0 };
        let names = numbers.map(|number| format!("application-{owner:05}-name-{number:05}.yaml"));
        if are_listeners {
            return listen(sdk, names).await;
        }
        for name in names {
            subscribe(sdk, &name).await?;
        }
        Ok(())
    };
    let empty = plan.server_usage()?;
    let mut clients = plan.open_clients(count).await?;
    for_each_client(&mut clients, async |client, sdk| watch(client, sdk, 0..1).await).await?;
    sleep(SETTLE_DELAY).await;
    let connected = plan.server_usage()?;
    for_each_client(&mut clients, async |client, sdk| {
        watch(client, sdk, 1..each).await
    })
    .await?;
    sleep(SETTLE_DELAY).await;
    let full = plan.server_usage()?;
    anyhow::ensure!(
        clients.iter().all(SdkClient::is_usable),
        "the node closed a connection"
    );
    Ok(vec![
        ("clients", count as f64),
        ("watches", (count * each) as f64),
        (
            KIB_PER_CLIENT_LABEL,
            bytes_per_item(empty, connected, count) / 1_024.0,
        ),
        (
            BYTES_PER_WATCH_LABEL,
            bytes_per_item(connected, full, count * (each - 1)),
        ),
    ])
}

/// Measures the memory per instance, with all instances registered over a few connections.
pub(super) async fn measure_instance_memory(plan: &CapacityPlan) -> anyhow::Result<LabelledResults> {
    let each = plan.items_per_owner.unwrap_or(10).clamp(1, 10_000);
    let services = plan.scale_count(10_000_000).div_ceil(each);
    let connections = (services * each)
        .div_ceil(INSTANCES_PER_CONNECTION_MAX)
        .max(super::CONCURRENCY);
    let mut clients = plan.open_clients(connections).await?;
    let (empty, described) = (plan.server_usage()?, "m".repeat(plan.metadata_bytes));
    let (mut reader, count) = (plan.open_client().await?, services * each);
    let filling = async {
        for_each_client(&mut clients, async |client, sdk| {
            for service in (client..services).step_by(connections) {
                let numbers = service * each..(service + 1) * each;
                register(sdk, &format!("service-{service}"), numbers, &described).await?;
            }
            Ok(())
        })
        .await
    };
    let while_filling = max_read_latency_ms(&mut reader, filling).await?;
    let resting = async {
        sleep(OBSERVATION_PERIOD.mul_f64(plan.scale).max(SETTLE_DELAY)).await;
        Ok(())
    };
    let at_rest = max_read_latency_ms(&mut reader, resting).await?;
    let (full, listed) = (plan.server_usage()?, instance_count_metric(plan).await?);
    anyhow::ensure!(listed == count as f64, "{listed} of {count} instances are listed");
    // Query every service. The node caches one response per service, and later evicts it.
    let reading = for_each_client(&mut clients, async |client, sdk| {
        for service in (client..services).step_by(connections) {
            query_service(sdk, service).await?;
        }
        Ok(())
    });
    let while_read = max_read_latency_ms(&mut reader, reading).await?;
    // Closing one connection removes its instances.
    clients.pop();
    let leaving = async {
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        while instance_count_metric(plan).await? == listed {
            anyhow::ensure!(
                Instant::now() < deadline,
                "the instances of a closed connection were not removed"
            );
            sleep(SETTLE_DELAY).await;
        }
        Ok(())
    };
    let while_leaving = max_read_latency_ms(&mut reader, leaving).await?;
    Ok(vec![
        ("instances", count as f64),
        ("bytes per instance", bytes_per_item(empty, full, count)),
        ("max list latency in ms during registration", while_filling),
        ("max list latency in ms while idle", at_rest),
        ("max list latency in ms while all services are read", while_read),
        ("max list latency in ms during removals", while_leaving),
    ])
}

async fn instance_count_metric(plan: &CapacityPlan) -> anyhow::Result<f64> {
    let listed = fetch_metric(plan.address, "rnacos_naming_instances").await;
    listed.context("the node has no metric rnacos_naming_instances")
}

async fn query_service(sdk: &mut SdkClient, service: usize) -> anyhow::Result<()> {
    let query = ServiceQueryRequest {
        service_name: format!("service-{service}").into(),
        group_name: GROUP.into(),
        ..Default::default()
    };
    parse_success::<QueryServiceResponse<'_>>(&send_request(sdk, &query).await?)?;
    Ok(())
}

/// Repeatedly queries an instance list while a workload runs. Returns the highest latency in milliseconds, which is
/// roughly an upper bound on how long any registry lock was held.
async fn max_read_latency_ms(
    reader: &mut SdkClient,
    work: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<f64> {
    let is_over = Cell::new(false);
    let reading = async {
        let mut longest = Duration::ZERO;
        for service in (0..).take_while(|_| !is_over.get()) {
            let started = Instant::now();
            query_service(reader, service).await?;
            longest = longest.max(started.elapsed());
            sleep(READ_INTERVAL).await;
        }
        anyhow::Ok(longest.as_secs_f64() * 1e3)
    };
    let working = async {
        work.await?;
        is_over.set(true);
        Ok(())
    };
    Ok(tokio::try_join!(reading, working)?.0)
}
