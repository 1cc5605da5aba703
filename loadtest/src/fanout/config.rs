//! Many clients listen to one config, which is published repeatedly.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{
    ClientOptions, SdkClient, grpc_address, ignore_pushes, parse_success, wait_for_grpc_ports,
};
use harness::load::{GROUP, resolve_addresses};
use proto::nacos::Message as _;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ConfigChangeNotifyRequest,
    ConfigPublishRequest, ConfigPublishResponse, ListenContext,
};
use tokio::time::timeout;

use super::{FanoutPlan, FanoutResults, FanoutTarget, NOTIFICATION_TIMEOUT, PushMatcher, measure};

/// Measures the time from a config publish until each listener is notified.
pub async fn run(plan: &FanoutPlan) -> anyhow::Result<FanoutResults> {
    run_in_namespaces(plan, "", &[String::new()]).await
}

/// Publishes the config in `source`, and distributes its listeners evenly over the namespaces `listened_in`.
pub(crate) async fn run_in_namespaces(
    plan: &FanoutPlan,
    source: &str,
    listened_in: &[String],
) -> anyhow::Result<FanoutResults> {
    let http = resolve_addresses(&plan.addresses)?;
    wait_for_grpc_ports(&http).await?;
    let config = ConfigFanoutTarget {
        data_id: format!("load.fanout.{}", std::process::id()),
        source,
        listened_in,
        listeners: AtomicUsize::new(0),
        publisher: SdkClient::open(grpc_address(http[0]), ignore_pushes()).await?,
    };
    measure(plan, &http, config).await
}

/// The config, and the client that publishes it.
struct ConfigFanoutTarget<'a> {
    data_id: String,
    source: &'a str,
    listened_in: &'a [String],
    /// Number of clients that listen so far.
    listeners: AtomicUsize,
    publisher: SdkClient,
}

impl FanoutTarget for ConfigFanoutTarget<'_> {
    /// Pause between publishes, so that acknowledgements of one change do not affect the next measurement.
    const PAUSE_AROUND_CHANGE: Duration = Duration::from_millis(200);
    const CLIENT_OPTIONS: ClientOptions = ClientOptions::GENERIC_CONFIG_CLIENT;

    fn push_matcher(&self) -> PushMatcher {
        config_push_matcher(self.data_id.clone())
    }

    async fn start_watching(&self, client: &mut SdkClient) -> anyhow::Result<()> {
        let number = self.listeners.fetch_add(1, Ordering::Relaxed);
        let namespace = &self.listened_in[number % self.listened_in.len()];
        let listen = ConfigBatchListenRequest {
            config_listen_contexts: vec![ListenContext {
                tenant: namespace.as_str().into(),
                data_id: self.data_id.as_str().into(),
                group: GROUP.into(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = timeout(NOTIFICATION_TIMEOUT, client.send_request(&listen))
            .await
            .context("listen")??;
        parse_success::<ConfigChangeBatchListenResponse<'_>>(&response)?;
        Ok(())
    }

    async fn apply_change(&mut self, number: u32) -> anyhow::Result<()> {
        let request = ConfigPublishRequest {
            tenant: self.source.into(),
            data_id: self.data_id.as_str().into(),
            group: GROUP.into(),
            content: format!("publish {number} of {}", self.data_id).into(),
            ..Default::default()
        };
        let response = timeout(NOTIFICATION_TIMEOUT, self.publisher.send_request(&request))
            .await
            .context("publish")??;
        parse_success::<ConfigPublishResponse<'_>>(&response)?;
        Ok(())
    }
}

/// Notifications contain no content, so every push after a publish is attributed to that publish.
fn config_push_matcher(data_id: String) -> PushMatcher {
    Arc::new(move |push, _| {
        push.type_name() == ConfigChangeNotifyRequest::TYPE
            && push
                .read::<ConfigChangeNotifyRequest<'_>>()
                .is_ok_and(|notify| notify.data_id == data_id)
    })
}

#[cfg(test)]
mod tests {
    use proto::nacos::Payload;

    use super::*;

    #[test]
    fn pushes_for_other_configs_are_ignored() {
        let notify = |data_id: &str| {
            let push = ConfigChangeNotifyRequest {
                data_id: data_id.into(),
                ..Default::default()
            };
            Payload::decode(proto::nacos::encode_payload(&push)).expect("a payload")
        };
        let tells = config_push_matcher("ours".to_owned());
        assert!(tells(&notify("ours"), 1));
        assert!(!tells(&notify("another"), 1));
    }
}
