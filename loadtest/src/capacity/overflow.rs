//! Exhausts each memory budget of a node, and keeps all of them full. The node must give the reason for each rejection,
//! and must continue to serve.
//!
//! Names and metadata are long, so that a budget is exhausted after fewer requests.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use harness::grpc::{SdkClient, parse_success};
use harness::metrics::fetch_metric;
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};

use super::{
    CONCURRENCY, CapacityPlan, LabelledResults, bytes_to_mib, for_each_client, listen, register, send_request,
};
use crate::naming::fanout::subscribe;

/// Number of listeners or instances per request.
const BATCH_SIZE: usize = 100;
/// The run fails if the node rejects nothing within this many rounds, each with new clients.
const ROUNDS_MAX: usize = 2_000;
/// The run fails if the node rejects none of this many connections.
const CONNECTIONS_MAX: usize = 2_000_000;

pub(super) async fn run(plan: &CapacityPlan) -> anyhow::Result<LabelledResults> {
    let (mut held, mut figures) = (Vec::new(), LabelledResults::new());
    let padding = "n".repeat(230);
    let listeners = fill_until_rejected(
        plan,
        &mut held,
        100,
        "are being listened to",
        async |sdk, request| {
            listen(
                sdk,
                (0..BATCH_SIZE).map(|number| format!("{padding}-{request}-{number}")),
            )
            .await
        },
    );
    figures.push(("listeners", (listeners.await? * BATCH_SIZE) as f64));
    figures.push(("MiB with them", bytes_to_mib(plan.server_usage()?.rss_bytes)));
    let subscriptions = fill_until_rejected(
        plan,
        &mut held,
        2_000,
        "subscription limit",
        async |sdk, request| subscribe(sdk, &format!("{padding}-{padding}-{request}")).await,
    );
    figures.push(("subscriptions", subscriptions.await? as f64));
    figures.push(("MiB with them", bytes_to_mib(plan.server_usage()?.rss_bytes)));
    let described = "m".repeat(plan.metadata_bytes);
    let instances = fill_until_rejected(plan, &mut held, 500, "instance limit", async |sdk, request| {
        register(sdk, &format!("service-{request}"), 0..BATCH_SIZE, &described).await
    });
    figures.push(("instances", (instances.await? * BATCH_SIZE) as f64));
    figures.push(("MiB with them", bytes_to_mib(plan.server_usage()?.rss_bytes)));

    let failure = loop {
        anyhow::ensure!(held.len() < CONNECTIONS_MAX, "no connection was rejected");
        match plan.open_clients(CONCURRENCY).await {
            Ok(more) => held.extend(more),
            Err(error) => break error,
        }
    };
    figures.push(("connections", held.len() as f64));
    let response = send_request(&mut held[0], &HealthCheckRequest::default()).await?;
    parse_success::<HealthCheckResponse<'_>>(&response)?;
    anyhow::ensure!(
        held.iter().all(SdkClient::is_usable),
        "the node closed a connection that it had accepted"
    );
    // Close one connection, because the metrics request needs a free file descriptor.
    held.pop();
    let rejected = fetch_metric(plan.address, "rnacos_grpc_connections_refused_total").await;
    anyhow::ensure!(
        rejected > Some(0.0),
        "the node reports no rejected connections: {failure:#}"
    );
    Ok(figures)
}

/// Opens clients that send `each` requests each, until a request is rejected with the message `rejection`. `send` gets
/// a unique number for each request. Returns the number of accepted requests.
async fn fill_until_rejected(
    plan: &CapacityPlan,
    held: &mut Vec<SdkClient>,
    each: usize,
    rejection: &str,
    send: impl AsyncFn(&mut SdkClient, usize) -> anyhow::Result<()>,
) -> anyhow::Result<usize> {
    let (next, accepted) = (AtomicUsize::new(0), AtomicUsize::new(0));
    for _ in 0..ROUNDS_MAX {
        let (mut clients, is_refused) = (plan.open_clients(CONCURRENCY).await?, AtomicBool::new(false));
        let before = accepted.load(Relaxed);
        for_each_client(&mut clients, async |_, sdk| {
            for _ in 0..each {
                match send(sdk, next.fetch_add(1, Relaxed)).await {
                    Ok(()) => accepted.fetch_add(1, Relaxed),
                    Err(error) if format!("{error:#}").contains(rejection) => {
                        is_refused.store(true, Relaxed);
                        break;
                    }
                    Err(error) => return Err(error),
                };
            }
            Ok(())
        })
        .await?;
        held.extend(clients);
        // A client is also rejected when it exceeds its own quota of the remaining memory budget. The budget is
        // exhausted only when almost no request from new clients is accepted.
        if is_refused.load(Relaxed) && accepted.load(Relaxed) - before <= CONCURRENCY {
            return Ok(accepted.into_inner());
        }
    }
    anyhow::bail!("no request was rejected with \"{rejection}\"")
}
