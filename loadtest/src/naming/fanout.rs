//! Many clients subscribe to one service, and one of its instances changes repeatedly.
//!
//! A push is attributed to a change if the changed instance has that change's sequence number in its metadata. Pushes
//! caused by earlier changes or by the subscription are ignored.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{
    ClientOptions, SdkClient, grpc_address, ignore_pushes, parse_success, wait_for_grpc_ports,
};
use harness::instances::{GROUP, InstanceList, REGISTER_REQUEST_TYPE, Registration, instance_id_from_ip};
use harness::load::resolve_addresses;
use proto::nacos::naming::{
    InstanceResponse, NotifySubscriberRequest, SubscribeServiceRequest, SubscribeServiceResponse,
};
use proto::nacos::{Message as _, Payload};
use tokio::time::timeout;

use crate::fanout::{FanoutPlan, FanoutResults, FanoutTarget, NOTIFICATION_TIMEOUT, PushMatcher, measure};

/// Number of instances in the service besides the one that changes.
const UNCHANGED_INSTANCE_COUNT: u32 = 9;

/// Instance metadata key that holds the sequence number of the latest change.
pub const CHANGE_METADATA_KEY: &str = "change";

/// Measures the time from an instance change until each subscriber is notified. `publishes` is the number of
/// changes.
pub async fn run(plan: &FanoutPlan) -> anyhow::Result<FanoutResults> {
    let http = resolve_addresses(&plan.addresses)?;
    wait_for_grpc_ports(&http).await?;
    // Use a new service name for each run, so that instances left by earlier runs have no effect.
    let name = format!("load.fanout.{}.{}", std::process::id(), plan.clients);
    let owners = open_instance_connections(&name, &http).await?;
    measure(plan, &http, ServiceFanoutTarget { name, owners }).await
}

/// The service, with one connection per instance. Only the first instance is changed.
struct ServiceFanoutTarget {
    name: String,
    owners: Vec<SdkClient>,
}

impl FanoutTarget for ServiceFanoutTarget {
    /// Longer than the push debounce time of any server, so that each change is pushed separately.
    const PAUSE_AROUND_CHANGE: Duration = Duration::from_millis(1500);
    const CLIENT_OPTIONS: ClientOptions = ClientOptions::GENERIC_NAMING_CLIENT;

    fn push_matcher(&self) -> PushMatcher {
        Arc::new(|push, round| pushed_change_number(push) == Some(round))
    }

    async fn start_watching(&self, client: &mut SdkClient) -> anyhow::Result<()> {
        subscribe(client, &self.name).await
    }

    async fn apply_change(&mut self, number: u32) -> anyhow::Result<()> {
        let number = number.to_string();
        register(
            &mut self.owners[0],
            &self.name,
            0,
            &[(CHANGE_METADATA_KEY, &number)],
        )
        .await
    }
}

/// Reads the change sequence number from the instance metadata in a push.
pub(crate) fn pushed_change_number(push: &Payload) -> Option<u32> {
    if push.type_name() != NotifySubscriberRequest::TYPE {
        return None;
    }
    let notify: NotifySubscriberRequest<'_> = push.read().ok()?;
    let listed = InstanceList::from_service_info(notify.service_info);
    let changed = listed
        .hosts
        .iter()
        .find(|host| instance_id_from_ip(&host.ip) == Some(0))?;
    changed.metadata.get(CHANGE_METADATA_KEY)?.parse().ok()
}

/// Subscribes to a service over a connection.
pub async fn subscribe(sdk: &mut SdkClient, service: &str) -> anyhow::Result<()> {
    let request = SubscribeServiceRequest {
        namespace: harness::instances::NAMESPACE.into(),
        service_name: service.into(),
        group_name: GROUP.into(),
        subscribe: true,
        ..Default::default()
    };
    let response = timeout(NOTIFICATION_TIMEOUT, sdk.send_request(&request))
        .await
        .context("subscribe")??;
    parse_success::<SubscribeServiceResponse<'_>>(&response)?;
    Ok(())
}

/// Registers an instance over a connection.
pub async fn register(
    sdk: &mut SdkClient,
    service: &str,
    instance: u32,
    metadata: &[(&str, &str)],
) -> anyhow::Result<()> {
    let registration = Registration {
        service,
        instance,
        metadata: "",
    };
    let request = registration.grpc_request(REGISTER_REQUEST_TYPE, metadata);
    let response = timeout(NOTIFICATION_TIMEOUT, sdk.send_request(&request))
        .await
        .context("register")??;
    parse_success::<InstanceResponse<'_>>(&response)?;
    Ok(())
}

/// Opens a connection for each instance of the service.
async fn open_instance_connections(service: &str, http: &[SocketAddr]) -> anyhow::Result<Vec<SdkClient>> {
    let mut owners = Vec::new();
    for instance in 0..=UNCHANGED_INSTANCE_COUNT {
        let mut sdk = timeout(
            NOTIFICATION_TIMEOUT,
            SdkClient::open_with_options(
                ServiceFanoutTarget::CLIENT_OPTIONS,
                grpc_address(http[0]),
                ignore_pushes(),
            ),
        )
        .await
        .context("connection timed out")??;
        register(&mut sdk, service, instance, &[]).await?;
        owners.push(sdk);
    }
    Ok(owners)
}

#[cfg(test)]
mod tests {
    use proto::nacos::naming::{Instance, ServiceInfo};

    use super::*;
    use harness::instances::instance_ip;

    #[test]
    fn push_matches_only_its_change() {
        let push = |instance: u32, change: u32| {
            let push = NotifySubscriberRequest {
                service_info: ServiceInfo {
                    hosts: vec![Instance {
                        ip: instance_ip(instance).to_string().into(),
                        metadata: [(CHANGE_METADATA_KEY.into(), change.to_string().into())].into(),
                        ..Default::default()
                    }],
                    ..Default::default()
                },
                ..Default::default()
            };
            Payload::decode(proto::nacos::encode_payload(&push)).expect("a payload")
        };
        assert_eq!(pushed_change_number(&push(0, 2)), Some(2));
        assert_eq!(pushed_change_number(&push(1, 2)), None, "another instance");
    }
}
