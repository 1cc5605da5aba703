//! Probe clients that use released SDKs and measure request latency.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::api::GROUP;
use crate::sdk::SdkProcess;
use crate::verdict::DurationSamples;

/// Delay between two publish-and-read rounds of an SDK client.
const ROUND_INTERVAL: Duration = Duration::from_millis(40);
/// Number of configs, used round-robin. The Go SDK rate-limits reads of one config to a few per second.
const PROBE_CONFIG_COUNT: u64 = 20;

/// An SDK process whose client (named `judge`) measures request latency.
pub(super) struct SdkProbe {
    pub(super) sdk: SdkProcess,
}

/// The measured results of an SDK client's requests.
#[derive(Debug, Default)]
pub(super) struct ProbeResults {
    pub(super) reads: DurationSamples,
    pub(super) writes: DurationSamples,
    pub(super) errors: Vec<String>,
    /// For each publish: its start time relative to the first publish, and its latency.
    publish_timeline: Vec<(Duration, Duration)>,
}

impl ProbeResults {
    /// Describes the first publishes that took longer than `max`, with the time at which each began.
    pub(super) fn describe_slow_publishes(&self, max: Duration) -> String {
        let slow = self
            .publish_timeline
            .iter()
            .filter(|(_, took)| *took > max)
            .take(12);
        let slow = slow.map(|(at, took)| format!("{} ms at {at:.1?}", took.as_millis()));
        slow.collect::<Vec<_>>().join(", ")
    }
}

impl SdkProbe {
    /// Starts the SDK with this name, and creates its client. `built` is the directory of the built SDKs.
    pub(super) async fn start(
        name: &'static str,
        built: &Path,
        home: &Path,
        server: SocketAddr,
        options: Value,
    ) -> anyhow::Result<SdkProbe> {
        let sdk = SdkProcess::start(name, built, home)?;
        sdk.connect("judge", &[server], options).await?;
        Ok(SdkProbe { sdk })
    }

    /// Publishes and reads configs with the client `judge` while `goes_on` returns true.
    pub(super) async fn run_requests(&self, mut goes_on: impl FnMut(u64) -> bool) -> ProbeResults {
        let (mut seen, first) = (ProbeResults::default(), Instant::now());
        for round in (0..).take_while(|round| goes_on(*round)) {
            let (key, content) = (
                format!("{}-{}", self.sdk.name, round % PROBE_CONFIG_COUNT),
                round.to_string(),
            );
            let started = Instant::now();
            let publish = json!({"op": "publish", "dataId": key, "group": GROUP, "content": content});
            let wrote = self.sdk.call("judge", publish).await;
            seen.writes.add(started.elapsed());
            seen.publish_timeline.push((started - first, started.elapsed()));
            let started = Instant::now();
            let read = self
                .sdk
                .call("judge", json!({"op": "get", "dataId": key, "group": GROUP}))
                .await;
            seen.reads.add(started.elapsed());
            if !matches!((&wrote, &read), (Ok(Value::Bool(true)), Ok(read)) if *read == content) {
                let [wrote, read] = [wrote, read]
                    .map(|one| one.map_or_else(|error| error.to_string(), |value| value.to_string()));
                seen.errors.push(format!("published {wrote}, read {read}"));
            }
            sleep(ROUND_INTERVAL).await;
        }
        seen
    }

    /// Returns the arrival time and the length of each instance list that the subscriber received.
    fn received_lists(&self) -> Vec<(Instant, usize)> {
        let events = self.sdk.events().into_iter();
        events
            .filter_map(|event| Some((event.at, event.instances?)))
            .collect()
    }

    /// Returns the length of the last instance list that the subscriber received.
    pub(super) fn instance_count(&self) -> usize {
        self.received_lists().last().map_or(0, |(_, length)| *length)
    }

    /// Returns how long the subscriber has had fewer than `all` instances after `since`, and the length of the shortest
    /// list.
    pub(super) fn incomplete_list_period(&self, since: Instant, all: usize) -> (Duration, usize) {
        let lists = self.received_lists();
        let ends = lists.iter().skip(1).map(|(at, _)| *at).chain([Instant::now()]);
        let short = lists
            .iter()
            .zip(ends)
            .filter(|((at, length), _)| *at >= since && *length < all);
        short.fold((Duration::ZERO, all), |(time, least), ((at, length), end)| {
            (time + (end - *at), least.min(*length))
        })
    }
}
