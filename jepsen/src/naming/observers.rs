//! Observers: for each node, one client that polls the instance lists of all services, and one that subscribes to them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use harness::grpc::{PushHandler, SdkClient, grpc_address, parse_success};
use harness::instances::{GROUP, InstanceList, instance_id_from_ip, list_request};
use proto::nacos::naming::{
    NotifySubscriberRequest, ServiceInfo, SubscribeServiceRequest, SubscribeServiceResponse,
};
use proto::nacos::{Message as _, Payload};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::clients::{REGISTRATION_ID_KEY, REQUEST_TIMEOUT, SERVICES, SharedClientState, service_name};
use super::history::{ClientProtocol, ListSource, ListedInstance, Micros, ObservedList, RequestKind};
use crate::api::{Client, Outcome, Reply};

/// Delay between two list queries to one node.
const POLL_INTERVAL: Duration = Duration::from_millis(15);

/// Pause before a subscriber connects again.
const RECONNECT_DELAY: Duration = Duration::from_millis(200);

/// Interval at which a subscriber checks its connection.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The last instance list that each subscriber received, by node and service.
pub type SubscriberLists = Arc<Mutex<BTreeMap<(usize, u32), Vec<ListedInstance>>>>;

/// Counter that assigns a number to each subscriber connection.
static NEXT_CONNECTION_NUMBER: AtomicU32 = AtomicU32::new(1);

/// Starts the observers, which run until they are aborted.
#[must_use]
pub fn start(world: &Arc<SharedClientState>, reported: &SubscriberLists) -> Vec<JoinHandle<()>> {
    let nodes = 0..world.addresses.len();
    let listing = nodes
        .clone()
        .map(|node| tokio::spawn(poll_lists(Arc::clone(world), node)));
    let subscribing =
        nodes.map(|node| tokio::spawn(subscribe_loop(Arc::clone(world), node, Arc::clone(reported))));
    listing.chain(subscribing).collect()
}

/// Returns the instances in a list.
#[must_use]
pub fn listed_instances(listed: &InstanceList<'_>) -> Vec<ListedInstance> {
    let mut shown: Vec<ListedInstance> = listed
        .hosts
        .iter()
        .filter_map(|host| {
            let keeper = host
                .metadata
                .get(REGISTRATION_ID_KEY)
                .and_then(|keeper| keeper.parse().ok());
            Some((instance_id_from_ip(&host.ip)?, keeper.unwrap_or(0), host.healthy))
        })
        .collect();
    shown.sort_unstable();
    shown
}

/// Requests one instance list. The error describes a response that is not a list.
pub async fn query_instance_list(
    world: &SharedClientState,
    client: &mut Client,
    node: usize,
    number: u32,
) -> Result<Vec<ListedInstance>, String> {
    let mut request = Vec::new();
    list_request(
        &mut request,
        &world.addresses[node].to_string(),
        &service_name(number),
    );
    let (asked, connections) = (world.log.now(), client.connection_count());
    let outcome = client.send(&request).await;
    if connections > 0 && connections == client.connection_count() && matches!(outcome, Outcome::Unknown(_)) {
        // The connection was idle, and may have been closed meanwhile.
        return Err("the idle connection to the node was closed".to_owned());
    }
    let reply = match outcome {
        Outcome::Done(Reply { status: 200, body }) => Ok(body),
        Outcome::Done(Reply { status, body }) => Err(format!("{status} {body}")),
        Outcome::Refused(reason) | Outcome::Unknown(reason) => Err(reason),
    };
    let found = reply.and_then(|body| {
        let listed = InstanceList::parse(body.as_bytes()).map_err(|error| format!("{error}: {body}"))?;
        Ok((listed_instances(&listed), listed.last_ref_time))
    });
    world.record_request(
        node,
        RequestKind::List,
        ClientProtocol::Http,
        asked,
        found.as_ref().err().cloned(),
    );
    let (hosts, stamp) = found?;
    world.log.record_list(ObservedList {
        node,
        service: number,
        via: ListSource::List,
        asked,
        answered: world.log.now(),
        stamp,
        hosts: hosts.clone(),
    });
    Ok(hosts)
}

async fn poll_lists(world: Arc<SharedClientState>, node: usize) {
    let mut client = Client::new(world.addresses[node], REQUEST_TIMEOUT);
    loop {
        for number in 0..SERVICES {
            let _ = query_instance_list(&world, &mut client, node, number).await;
            sleep(POLL_INTERVAL).await;
        }
    }
}

async fn subscribe_loop(world: Arc<SharedClientState>, node: usize, reported: SubscriberLists) {
    loop {
        let connection = NEXT_CONNECTION_NUMBER.fetch_add(1, Ordering::Relaxed);
        if let Ok(sdk) = subscribe(&world, node, connection, &reported).await {
            while sdk.is_usable() {
                sleep(HEALTH_CHECK_INTERVAL).await;
            }
        }
        sleep(RECONNECT_DELAY).await;
    }
}

async fn subscribe(
    world: &Arc<SharedClientState>,
    node: usize,
    connection: u32,
    reported: &SubscriberLists,
) -> anyhow::Result<SdkClient> {
    let (log, board) = (Arc::clone(world), Arc::clone(reported));
    let on_push: PushHandler = Arc::new(move |push: &Payload| {
        if push.type_name() != NotifySubscriberRequest::TYPE {
            return;
        }
        if let Ok(notify) = push.read::<NotifySubscriberRequest<'_>>() {
            record_push(&log, node, connection, notify.service_info, &board);
        }
    });
    // Discard the instance lists received over the previous connection.
    reported
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .retain(|(of, _), _| *of != node);
    let mut sdk = timeout(
        REQUEST_TIMEOUT,
        SdkClient::open(grpc_address(world.addresses[node]), on_push),
    )
    .await??;
    for number in 0..SERVICES {
        let name = service_name(number);
        let request = SubscribeServiceRequest {
            service_name: name.as_str().into(),
            group_name: GROUP.into(),
            subscribe: true,
            ..Default::default()
        };
        // A push can arrive before the subscription response, and is then the newer of the two.
        let response = timeout(REQUEST_TIMEOUT, sdk.send_request(&request)).await??;
        let response: SubscribeServiceResponse<'_> = parse_success(&response)?;
        let mut board = reported.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(info) = response.service_info {
            board
                .entry((node, number))
                .or_insert_with(|| listed_instances(&InstanceList::from_service_info(info)));
        }
    }
    Ok(sdk)
}

fn record_push(
    world: &SharedClientState,
    node: usize,
    connection: u32,
    info: ServiceInfo<'_>,
    reported: &SubscriberLists,
) {
    let now: Micros = world.log.now();
    let Some(number) = parse_service_index(&info.name) else {
        return;
    };
    let listed = InstanceList::from_service_info(info);
    let hosts = listed_instances(&listed);
    reported
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert((node, number), hosts.clone());
    world.log.record_list(ObservedList {
        node,
        service: number,
        via: ListSource::Push(connection),
        asked: now,
        answered: now,
        stamp: listed.last_ref_time,
        hosts,
    });
}

/// Parses the service index from a service name, which some servers prefix with the group.
fn parse_service_index(name: &str) -> Option<u32> {
    let plain = name.rsplit("@@").next()?;
    (0..SERVICES).find(|number| service_name(*number) == plain)
}
