//! A simulated application. It connects, registers, subscribes and listens, and repeats all of that on another node
//! when its connection closes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Context as _;
use harness::config_generator::SeededRng;
use harness::grpc::{ClientOptions, PushHandler, SdkClient, grpc_address, parse_success};
use harness::instances::{GROUP, instance_id_from_ip};
use harness::load::results::{latency_histogram, record_latency};
use hdrhistogram::Histogram;
use proto::nacos::config::{ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ListenContext};
use proto::nacos::naming::{
    NotifySubscriberRequest, ServiceInfo, SubscribeServiceRequest, SubscribeServiceResponse,
};
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};
use proto::nacos::{Message, Payload};
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep, timeout};

use super::lists::{APPLICATIONS_PER_SERVICE, ServiceView};
use crate::lock_ignoring_poison;
use crate::naming::fanout::{CHANGE_METADATA_KEY, register};

/// Number of services that an application subscribes to, if that many exist.
const SUBSCRIPTIONS_PER_APPLICATION: usize = 30;
/// Number of configs that an application listens to: two are global, the others belong to its service. None of them
/// exists.
const LISTENERS_PER_APPLICATION: usize = 10;
/// Maximum number of applications that start or reconnect concurrently.
const CONCURRENT_STARTS_MAX: usize = 64;
/// Pause between two health checks of an idle application, as in SDKs.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Delay before retrying after a rejection.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Number of simulation runs that this process has started.
static RUN_COUNT: AtomicUsize = AtomicUsize::new(0);

/// All applications, and their statistics.
pub(super) struct SimulatedApplications {
    /// gRPC addresses of the nodes.
    nodes: Vec<SocketAddr>,
    tokens: Vec<String>,
    /// Index of the killed node; out of range if there is none.
    killed_node: AtomicUsize,
    applications: Vec<Application>,
    /// Prefix of service and config names, so that they differ from those of an earlier run on the same server.
    prefix: String,
    starting: Semaphore,
    stats: Mutex<PhaseStats>,
}

struct Application {
    /// Version of the application's instance, starting at 1, and when that version was set.
    version: Mutex<(u32, Instant)>,
    /// Notifies the application's task to register the new version.
    changed: Notify,
    /// Index of the node on which the application has registered, subscribed and started listening.
    settled_at: Mutex<Option<usize>>,
    /// The application's subscriptions, by service index.
    subscriptions: Mutex<BTreeMap<usize, ServiceView>>,
}

/// How an application received an instance list.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ListSource {
    Response,
    Push,
}

/// Instance list and error counts of one simulation phase.
pub(super) struct PhaseStats {
    pub(super) lists: u64,
    pub(super) pushed_lists: u64,
    pub(super) incomplete_lists: u64,
    pub(super) delays: Histogram<u64>,
    pub(super) rejections: u64,
    pub(super) first_rejection: Option<String>,
}

impl Default for PhaseStats {
    fn default() -> Self {
        Self {
            lists: 0,
            pushed_lists: 0,
            incomplete_lists: 0,
            delays: latency_histogram(),
            rejections: 0,
            first_rejection: None,
        }
    }
}

impl SimulatedApplications {
    /// Creates the applications. `http` are the HTTP addresses of the nodes.
    pub(super) fn new(applications: usize, http: &[SocketAddr], tokens: Vec<String>) -> Self {
        let (services, mut rng) = (applications.div_ceil(APPLICATIONS_PER_SERVICE), SeededRng::new(2));
        let application = |_| {
            let mut known = BTreeMap::new();
            while known.len() < SUBSCRIPTIONS_PER_APPLICATION.min(services) {
                known.insert(rng.next_below(services), ServiceView::default());
            }
            Application {
                version: Mutex::new((1, Instant::now())),
                changed: Notify::new(),
                settled_at: Mutex::default(),
                subscriptions: Mutex::new(known),
            }
        };
        Self {
            nodes: http.iter().copied().map(grpc_address).collect(),
            tokens,
            killed_node: AtomicUsize::new(usize::MAX),
            applications: (0..applications).map(application).collect(),
            prefix: format!(
                "company-{}-{}-",
                std::process::id(),
                RUN_COUNT.fetch_add(1, SeqCst)
            ),
            starting: Semaphore::new(CONCURRENT_STARTS_MAX),
            stats: Mutex::default(),
        }
    }

    /// Triggers a change of an application's instance.
    pub(super) fn change_instance(&self, number: usize) {
        let application = &self.applications[number];
        let mut version = lock_ignoring_poison(&application.version);
        *version = (version.0 + 1, Instant::now());
        application.changed.notify_one();
    }

    /// Marks a node as lost. Its failures no longer count as rejections, and applications connected to it count as not
    /// converged.
    pub(super) fn mark_node_lost(&self, node: usize) {
        self.killed_node.store(node, SeqCst);
    }

    /// Returns the first application at or after `from` that is not connected, or has a wrong instance list.
    pub(super) fn first_unconverged_application(&self, from: usize) -> Option<usize> {
        let version_of = |number: usize| {
            self.applications
                .get(number)
                .map_or(0, |one| lock_ignoring_poison(&one.version).0)
        };
        (from..self.applications.len()).find(|number| {
            let application = &self.applications[*number];
            let is_settled = lock_ignoring_poison(&application.settled_at)
                .is_some_and(|node| node != self.killed_node.load(SeqCst));
            let known = lock_ignoring_poison(&application.subscriptions);
            !is_settled
                || !known
                    .iter()
                    .all(|(service, known)| known.is_up_to_date(*service, version_of))
        })
    }

    /// Returns the statistics since the last call.
    pub(super) fn take_stats(&self) -> PhaseStats {
        std::mem::take(&mut lock_ignoring_poison(&self.stats))
    }

    fn service_name(&self, service: usize) -> String {
        format!("{}{service}", self.prefix)
    }

    /// Records an instance list that an application received.
    fn record_list(&self, number: usize, list: &ServiceInfo<'_>, source: ListSource) {
        // Some servers prefix the name with the group.
        let service = list
            .name
            .rsplit_once(&*self.prefix)
            .and_then(|(_, service)| service.parse().ok());
        let hosts = list.hosts.iter().filter_map(|host| {
            let version = host.metadata.get(CHANGE_METADATA_KEY)?.parse().ok()?;
            Some((instance_id_from_ip(&host.ip)? as usize, version))
        });
        let news = service.and_then(|service: usize| {
            let mut known = lock_ignoring_poison(&self.applications[number].subscriptions);
            Some(known.get_mut(&service)?.apply(service, list.last_ref_time, hosts))
        });
        let Some(news) = news else { return };
        let mut tally = lock_ignoring_poison(&self.stats);
        tally.lists += 1;
        tally.pushed_lists += u64::from(source == ListSource::Push);
        tally.incomplete_lists += u64::from(news.is_incomplete);
        for (changed, seen) in news.changed {
            // Record the delay only for the instance's current version, since the times of earlier changes are not
            // kept.
            if let Some((version, since)) = self
                .applications
                .get(changed)
                .map(|one| *lock_ignoring_poison(&one.version))
                && version == seen
            {
                record_latency(&mut tally.delays, since.elapsed());
            }
        }
    }
}

/// Runs an application; never returns.
pub(super) async fn run_application(company: Arc<SimulatedApplications>, number: usize) {
    let count = company.nodes.len();
    let mut node = number % count;
    loop {
        let Err(error) = run_on_node(&company, number, node).await;
        *lock_ignoring_poison(&company.applications[number].settled_at) = None;
        if node != company.killed_node.load(SeqCst) {
            {
                let mut tally = lock_ignoring_poison(&company.stats);
                tally.rejections += 1;
                tally.first_rejection.get_or_insert_with(|| format!("{error:#}"));
            }
            sleep(RETRY_DELAY).await;
        }
        // On failover, the applications of a node spread over all other nodes.
        node = (node + 1 + number / count % (count - 1).max(1)) % count;
    }
}

/// Runs an application against one node until a request or the connection fails.
async fn run_on_node(
    company: &Arc<SimulatedApplications>,
    number: usize,
    node: usize,
) -> anyhow::Result<std::convert::Infallible> {
    let application = &company.applications[number];
    let mut sdk = {
        let _turn = company.starting.acquire().await?;
        start_application(company, number, node).await?
    };
    *lock_ignoring_poison(&application.settled_at) = Some(node);
    loop {
        tokio::select! {
            () = sdk.wait_until_closed() => anyhow::bail!("the node closed the connection"),
            () = application.changed.notified() => register_instance(company, number, &mut sdk).await?,
            () = sleep(HEALTH_CHECK_INTERVAL) => {
                parse_success::<HealthCheckResponse<'_>>(&send_request(&mut sdk, &HealthCheckRequest::default()).await?)?;
            }
        }
    }
}

async fn start_application(
    company: &Arc<SimulatedApplications>,
    number: usize,
    node: usize,
) -> anyhow::Result<SdkClient> {
    let reported = Arc::clone(company);
    let on_push: PushHandler = Arc::new(move |push| {
        if push.type_name() == NotifySubscriberRequest::TYPE
            && let Ok(push) = push.read::<NotifySubscriberRequest<'_>>()
        {
            reported.record_list(number, &push.service_info, ListSource::Push);
        }
    });
    let opened = timeout(
        REQUEST_TIMEOUT,
        SdkClient::open_with_options(ClientOptions::JAVA_NAMING_CLIENT, company.nodes[node], on_push),
    );
    let token = company.tokens.get(number % company.tokens.len().max(1));
    let mut sdk = opened.await.context("connect")??.with_token(token.cloned());
    register_instance(company, number, &mut sdk).await?;
    let services: Vec<usize> = lock_ignoring_poison(&company.applications[number].subscriptions)
        .keys()
        .copied()
        .collect();
    for service in services {
        let request = SubscribeServiceRequest {
            namespace: harness::instances::NAMESPACE.into(),
            service_name: company.service_name(service).into(),
            group_name: GROUP.into(),
            subscribe: true,
            ..Default::default()
        };
        let response = send_request(&mut sdk, &request).await?;
        let list = parse_success::<SubscribeServiceResponse<'_>>(&response)?.service_info;
        company.record_list(
            number,
            &list.context("the response contains no service")?,
            ListSource::Response,
        );
    }
    let own = company.service_name(number / APPLICATIONS_PER_SERVICE);
    let context = |config| ListenContext {
        data_id: format!("{}-{config}.yaml", if config < 2 { "company" } else { &own }).into(),
        group: GROUP.into(),
        ..Default::default()
    };
    let listen = ConfigBatchListenRequest {
        config_listen_contexts: (0..LISTENERS_PER_APPLICATION).map(context).collect(),
        ..Default::default()
    };
    parse_success::<ConfigChangeBatchListenResponse<'_>>(&send_request(&mut sdk, &listen).await?)?;
    Ok(sdk)
}

/// Registers the current version of an application's instance.
async fn register_instance(
    company: &SimulatedApplications,
    number: usize,
    sdk: &mut SdkClient,
) -> anyhow::Result<()> {
    let version = lock_ignoring_poison(&company.applications[number].version)
        .0
        .to_string();
    let service = company.service_name(number / APPLICATIONS_PER_SERVICE);
    register(sdk, &service, number as u32, &[(CHANGE_METADATA_KEY, &version)]).await
}

async fn send_request(sdk: &mut SdkClient, request: &impl Message) -> anyhow::Result<Payload> {
    Ok(timeout(REQUEST_TIMEOUT, sdk.send_request(request))
        .await
        .context("request timed out")??)
}
