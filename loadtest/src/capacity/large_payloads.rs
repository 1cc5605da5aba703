//! Measures the bytes sent and the memory used to deliver one long instance list or one large config to many clients.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use futures_util::future::try_join_all;
use harness::config_generator::SeededRng;
use harness::grpc::{ClientOptions, PushHandler, SdkClient, parse_success};
use harness::instances::GROUP;
use proto::nacos::config::{
    ConfigPublishRequest, ConfigPublishResponse, ConfigQueryRequest, ConfigQueryResponse,
};
use proto::nacos::naming::NotifySubscriberRequest;
use tokio::time::{Instant, sleep};

use super::{
    CapacityPlan, LabelledResults, REQUEST_TIMEOUT, bytes_to_mib, for_each_client, register, send_request,
    subscribe_request,
};

const SERVICE: &str = "wide";
/// One in every N subscribers decompresses and verifies its instance lists.
const VERIFY_ONE_IN: usize = 100;
/// Size of the large config.
const CONFIG_BYTES: usize = 10_000_000;
/// Interval at which a condition is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Registers one more instance in a service with many instances and many subscribers.
pub(super) async fn measure_large_list(plan: &CapacityPlan) -> anyhow::Result<LabelledResults> {
    let count = plan.scale_count(10_000);
    let instances = plan.items_per_owner.unwrap_or(count).clamp(1, 10_000);
    let described = "m".repeat(plan.metadata_bytes);
    let (mut provider, mut newcomer) = (plan.open_client().await?, plan.open_client().await?);
    register(&mut provider, SERVICE, 0..instances, &described).await?;

    let (complete, list_bytes) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    let (counted, measured) = (Arc::clone(&complete), Arc::clone(&list_bytes));
    let check: PushHandler = Arc::new(move |push| {
        let list = push.read::<NotifySubscriberRequest<'_>>();
        if list.is_ok_and(|list| list.service_info.hosts.len() == instances + 1) {
            counted.fetch_add(1, Relaxed);
            measured.store(push.json().len(), Relaxed);
        }
    });
    let mut clients = Vec::new();
    for number in 0..count {
        let skips_decompression = number % VERIFY_ONE_IN != 0;
        let on_push = if skips_decompression {
            harness::grpc::ignore_pushes()
        } else {
            Arc::clone(&check)
        };
        clients.push(
            plan.open_client_with_options(
                ClientOptions {
                    skips_decompression,
                    ..plan.client_options()
                },
                on_push,
            )
            .await?,
        );
    }
    for_each_client(&mut clients, async |_, sdk| {
        sdk.send_and_count_bytes(&subscribe_request(SERVICE)).await?;
        // A client that identifies as the Java SDK also receives the list as a push.
        wait_until("the first push", || sdk.push_stats().0 >= 1).await
    })
    .await?;

    let pushed_bytes = |clients: &[SdkClient]| clients.iter().map(|sdk| sdk.push_stats().1).sum::<u64>();
    let (before, started) = (pushed_bytes(&clients), Instant::now());
    register(&mut newcomer, SERVICE, instances..instances + 1, &described).await?;
    wait_until("the change to reach all subscribers", || {
        clients.iter().all(|sdk| sdk.push_stats().0 >= 2)
    })
    .await?;
    let seconds = started.elapsed().as_secs_f64();
    let checking = count.div_ceil(VERIFY_ONE_IN);
    anyhow::ensure!(
        complete.load(Relaxed) == checking,
        "a pushed instance list is incomplete"
    );
    Ok(vec![
        ("instances", instances as f64),
        ("subscribers", count as f64),
        ("instance list size in MB", list_bytes.load(Relaxed) as f64 / 1e6),
        (
            "MB pushed per instance change",
            (pushed_bytes(&clients) - before) as f64 / 1e6,
        ),
        ("seconds until all subscribers are notified", seconds),
    ])
}

/// Many clients read a large config concurrently, while another one repeatedly reads a small config.
pub(super) async fn measure_large_config(plan: &CapacityPlan) -> anyhow::Result<LabelledResults> {
    let (mut other, content) = (plan.open_client().await?, random_properties(CONFIG_BYTES));
    for (data_id, content) in [("large", &*content), ("small", "a=1")] {
        let publish = ConfigPublishRequest {
            data_id: data_id.into(),
            group: GROUP.into(),
            content: content.into(),
            ..Default::default()
        };
        parse_success::<ConfigPublishResponse<'_>>(&send_request(&mut other, &publish).await?)?;
    }
    let mut readers = plan.open_clients(plan.scale_count(200)).await?;
    let (before, large, is_over) = (
        plan.server_usage()?,
        config_query_request("large"),
        AtomicBool::new(false),
    );
    let reading = async {
        let sizes = try_join_all(readers.iter_mut().map(|sdk| sdk.send_and_count_bytes(&large))).await;
        is_over.store(true, Relaxed);
        sizes
    };
    let watching = async {
        let (mut longest, mut rss_bytes) = (Duration::ZERO, 0);
        while !is_over.load(Relaxed) {
            let started = Instant::now();
            parse_success::<ConfigQueryResponse<'_>>(
                &send_request(&mut other, &config_query_request("small")).await?,
            )?;
            longest = longest.max(started.elapsed());
            rss_bytes = rss_bytes.max(plan.server_usage()?.rss_bytes);
            sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok((longest, rss_bytes))
    };
    let (sizes, watched) = tokio::join!(reading, watching);
    let (sizes, (longest, rss_bytes)) = (sizes?, watched?);
    let response = send_request(&mut other, &large).await?;
    let read: ConfigQueryResponse<'_> = parse_success(&response)?;
    anyhow::ensure!(
        read.content.as_deref() == Some(&*content),
        "the config has unexpected content"
    );
    let expected = other.send_and_count_bytes(&large).await?;
    anyhow::ensure!(
        sizes.iter().all(|size| *size == expected),
        "a reader received a response of unexpected size"
    );
    Ok(vec![
        ("readers", sizes.len() as f64),
        ("MB sent", sizes.iter().sum::<usize>() as f64 / 1e6),
        (
            "RSS growth in MiB",
            bytes_to_mib(rss_bytes.saturating_sub(before.rss_bytes)),
        ),
        (
            "max latency of a small config read in ms",
            longest.as_secs_f64() * 1e3,
        ),
    ])
}

fn config_query_request(data_id: &str) -> ConfigQueryRequest<'_> {
    ConfigQueryRequest {
        data_id: data_id.into(),
        group: GROUP.into(),
        ..Default::default()
    }
}

/// Generates properties with random values, which can be compressed about as well as real configs.
fn random_properties(bytes: usize) -> String {
    let (mut rng, mut text) = (SeededRng::new(1), String::new());
    while text.len() < bytes {
        let (rule, limit) = (rng.next_below(100_000), rng.next_below(1_000_000));
        text += &format!("gateway.routes.rule-{rule}.requests-per-second={limit}\n");
    }
    text.truncate(bytes);
    text
}

async fn wait_until(what: &str, is_true: impl Fn() -> bool) -> anyhow::Result<()> {
    let deadline = Instant::now() + REQUEST_TIMEOUT;
    while !is_true() {
        anyhow::ensure!(Instant::now() < deadline, "timed out waiting for {what}");
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
