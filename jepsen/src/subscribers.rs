//! Many gRPC clients that each keep an instance registered and subscribe to its service. When a node stops, they fail
//! over to the next one, like SDKs. They must never receive an empty list, and at the end every list must be complete.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use harness::grpc::{PushHandler, SdkClient, grpc_address, ignore_pushes, parse_success};
use harness::instances::{GROUP, REGISTER_REQUEST_TYPE, Registration};
use proto::nacos::Message as _;
use proto::nacos::naming::{
    InstanceResponse, NotifySubscriberRequest, SubscribeServiceRequest, SubscribeServiceResponse,
};
use proto::nacos::remote::HealthCheckRequest;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::node::POLL_INTERVAL;
use crate::verdict::Report;

/// Number of instances of each service.
const INSTANCES_PER_SERVICE: u32 = 10;
/// Pause between two health checks of a connection.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of a call.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time until all clients have registered, and until all instance lists are complete at the end.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);

/// The running clients.
pub struct Subscribers {
    shared: Arc<SubscriberState>,
    clients: Vec<JoinHandle<()>>,
}

struct SubscriberState {
    addresses: Vec<SocketAddr>,
    stop: AtomicBool,
    /// True once all clients have registered. From then on, an empty instance list is an error.
    all_registered: AtomicBool,
    registered: AtomicUsize,
    reconnected: AtomicUsize,
    lists: AtomicUsize,
    errors: Mutex<Vec<String>>,
}

impl SubscriberState {
    fn check_list(&self, client: u32, hosts: usize, from: &str) {
        self.lists.fetch_add(1, Relaxed);
        if hosts == 0 && self.all_registered.load(Relaxed) {
            let mut wrong = self.errors.lock().unwrap_or_else(PoisonError::into_inner);
            wrong.push(format!(
                "client {client} received an empty instance list via {from}"
            ));
        }
    }
}

impl Subscribers {
    /// Starts `count` clients, and returns when all have registered.
    ///
    /// # Errors
    /// Fails if not all clients register in time.
    pub async fn start(addresses: &[SocketAddr], count: u32) -> anyhow::Result<Subscribers> {
        let shared = Arc::new(SubscriberState {
            addresses: addresses.to_vec(),
            stop: AtomicBool::new(false),
            all_registered: AtomicBool::new(false),
            registered: AtomicUsize::new(0),
            reconnected: AtomicUsize::new(0),
            lists: AtomicUsize::new(0),
            errors: Mutex::default(),
        });
        let client = |number| tokio::spawn(run(Arc::clone(&shared), number));
        let clients: Vec<_> = (0..count).map(client).collect();
        let started = Instant::now();
        while shared.registered.load(Relaxed) < clients.len() {
            anyhow::ensure!(
                started.elapsed() < CONVERGENCE_TIMEOUT,
                "only {} of {count} gRPC clients registered",
                shared.registered.load(Relaxed)
            );
            sleep(POLL_INTERVAL).await;
        }
        shared.all_registered.store(true, Relaxed);
        Ok(Subscribers { shared, clients })
    }

    /// Waits until each node lists all instances, stops the clients, and adds the results to the report.
    pub async fn stop(self, report: &mut Report) {
        if self.clients.is_empty() {
            return;
        }
        let services = (self.clients.len() as u32).div_ceil(INSTANCES_PER_SERVICE);
        for address in &self.shared.addresses {
            let started = Instant::now();
            while let Err(reason) = check_all_listed(*address, self.clients.len(), services).await {
                if started.elapsed() > CONVERGENCE_TIMEOUT {
                    report.add_violation(format!("{address} at the end: {reason}"));
                    break;
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        self.shared.stop.store(true, Relaxed);
        for client in self.clients {
            client.abort();
        }
        let wrong = std::mem::take(&mut *self.shared.errors.lock().unwrap_or_else(PoisonError::into_inner));
        wrong.into_iter().for_each(|what| report.add_violation(what));
        report.add_measurement(
            "instance lists received by gRPC clients",
            self.shared.lists.load(Relaxed),
        );
        report.add_measurement("gRPC client reconnects", self.shared.reconnected.load(Relaxed));
    }
}

fn client_service_name(client: u32) -> String {
    format!("upgrade.{}", client / INSTANCES_PER_SERVICE)
}

fn subscribe_request(service: &str) -> SubscribeServiceRequest<'_> {
    SubscribeServiceRequest {
        service_name: service.into(),
        group_name: GROUP.into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    }
}

async fn check_all_listed(address: SocketAddr, wanted: usize, services: u32) -> Result<(), String> {
    let opened = timeout(
        CALL_TIMEOUT,
        SdkClient::open(grpc_address(address), ignore_pushes()),
    )
    .await;
    let mut sdk = opened
        .map_err(|late| late.to_string())?
        .map_err(|error| error.to_string())?;
    let mut found = 0;
    for number in 0..services {
        found += subscribe(&mut sdk, &client_service_name(number * INSTANCES_PER_SERVICE)).await?;
    }
    if found == wanted {
        Ok(())
    } else {
        Err(format!("{found} of {wanted} instances are listed"))
    }
}

/// Subscribes and returns the number of instances in the response.
async fn subscribe(sdk: &mut SdkClient, service: &str) -> Result<usize, String> {
    let response = timeout(CALL_TIMEOUT, sdk.send_request(&subscribe_request(service))).await;
    let response = response
        .map_err(|late| late.to_string())?
        .map_err(|error| error.to_string())?;
    let list = parse_success::<SubscribeServiceResponse<'_>>(&response).map_err(|error| error.to_string())?;
    Ok(list.service_info.map_or(0, |info| info.hosts.len()))
}

async fn run(shared: Arc<SubscriberState>, number: u32) {
    let (mut node, mut is_first) = (number as usize, true);
    while !shared.stop.load(Relaxed) {
        node = (node + 1) % shared.addresses.len();
        let Ok(mut sdk) = connect(&shared, number, node).await else {
            sleep(POLL_INTERVAL).await;
            continue;
        };
        let counter = if is_first {
            &shared.registered
        } else {
            &shared.reconnected
        };
        counter.fetch_add(1, Relaxed);
        is_first = false;
        loop {
            sleep(HEALTH_CHECK_INTERVAL).await;
            let response = timeout(CALL_TIMEOUT, sdk.send_request(&HealthCheckRequest::default())).await;
            if !matches!(response, Ok(Ok(_))) || !sdk.is_usable() {
                break;
            }
        }
    }
}

async fn connect(shared: &Arc<SubscriberState>, number: u32, node: usize) -> Result<SdkClient, String> {
    let reported = Arc::clone(shared);
    let on_push: PushHandler = Arc::new(move |push| {
        if push.type_name() == NotifySubscriberRequest::TYPE
            && let Ok(notice) = push.read::<NotifySubscriberRequest<'_>>()
        {
            reported.check_list(number, notice.service_info.hosts.len(), "a push");
        }
    });
    let opened = timeout(
        CALL_TIMEOUT,
        SdkClient::open(grpc_address(shared.addresses[node]), on_push),
    )
    .await;
    let mut sdk = opened
        .map_err(|late| late.to_string())?
        .map_err(|error| error.to_string())?;
    let service = client_service_name(number);
    let registration = Registration {
        service: &service,
        instance: number,
        metadata: "",
    };
    let response = timeout(
        CALL_TIMEOUT,
        sdk.send_request(&registration.grpc_request(REGISTER_REQUEST_TYPE, &[])),
    )
    .await;
    let response = response
        .map_err(|late| late.to_string())?
        .map_err(|error| error.to_string())?;
    parse_success::<InstanceResponse<'_>>(&response).map_err(|error| error.to_string())?;
    let hosts = subscribe(&mut sdk, &service).await?;
    shared.check_list(number, hosts, "subscribing");
    Ok(sdk)
}
