//! Measures the push latency of a service with one instance and one subscriber.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{ClientOptions, SdkClient, ignore_pushes};
use harness::load::results::{Latency, latency_histogram, record_latency};
use proto::nacos::Payload;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use crate::fanout::NOTIFICATION_TIMEOUT;
use crate::naming::fanout::{CHANGE_METADATA_KEY, pushed_change_number, register, subscribe};

const CHANGE_INTERVAL: Duration = Duration::from_millis(20);

/// Runs on its own thread, so that it does not wait behind the other clients of the load generator.
pub(super) async fn measure(
    address: SocketAddr,
    service: String,
    duration: Duration,
) -> anyhow::Result<Latency> {
    let probe = move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(change_repeatedly(address, &service, duration))
    };
    tokio::task::spawn_blocking(probe).await?
}

async fn change_repeatedly(
    address: SocketAddr,
    service: &str,
    duration: Duration,
) -> anyhow::Result<Latency> {
    let (recorder, mut arrivals) = watch::channel(Vec::new());
    let on_push = Arc::new(move |push: &Payload| {
        let now = Instant::now();
        // A push also delivers the earlier changes that the server has merged into it.
        let delivered = pushed_change_number(push).unwrap_or_default() as usize;
        recorder.send_modify(|times| times.resize(delivered.max(times.len()), now));
    });
    // The Java SDK would get no push in the first 500 ms of its subscription, whatever the load.
    let open = |handler| {
        timeout(
            NOTIFICATION_TIMEOUT,
            SdkClient::open_with_options(ClientOptions::GENERIC_NAMING_CLIENT, address, handler),
        )
    };
    let mut provider = open(ignore_pushes()).await??;
    let mut subscriber = open(on_push).await??;
    register(&mut provider, service, 0, &[]).await?;
    subscribe(&mut subscriber, service).await?;

    let end = Instant::now() + duration;
    let mut ticks = interval(CHANGE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // The first push after a subscription is delayed on purpose.
    ticks.reset_after(2 * CHANGE_INTERVAL);
    let mut sent = Vec::new();
    while ticks.tick().await < end {
        sent.push(Instant::now());
        register(
            &mut provider,
            service,
            0,
            &[(CHANGE_METADATA_KEY, &sent.len().to_string())],
        )
        .await?;
    }
    let arrived = timeout(
        NOTIFICATION_TIMEOUT,
        arrivals.wait_for(|times| times.len() >= sent.len()),
    )
    .await
    .context("the small service was not pushed")??;
    let mut latencies = latency_histogram();
    for (sent, arrived) in sent.iter().zip(arrived.iter()) {
        record_latency(&mut latencies, arrived.duration_since(*sent));
    }
    Ok(Latency::from_histogram(&latencies))
}
