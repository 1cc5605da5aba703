//! Sends the requests of one connection in a naming load test. Also registers the instances that must exist before the
//! run, checks the acknowledged registrations after it, and removes them.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use anyhow::Context as _;
use proto::nacos::Payload;
use proto::nacos::naming::{InstanceResponse, QueryServiceResponse, ServiceQueryRequest};
use tokio::time::{Instant, sleep, timeout};

use crate::grpc::{
    ClientOptions, SdkClient, grpc_address, ignore_pushes, parse_success, wait_for_grpc_ports,
};
use crate::http::Connection;
use crate::instances::{
    GROUP, InstanceList, REGISTER_REQUEST_TYPE, Registration, heartbeat_response_code, list_request,
};
use crate::load::results::ErrorCounts;
use crate::load::stored_configs::join_all;
use crate::load::{
    CATCH_UP_TIMEOUT, LoadPlan, OperationError, RECONNECT_DELAY, REQUEST_TIMEOUT, check_response,
    classify_call_error,
};
use crate::load::{VerificationLevel, Workload};

/// Number of instances in each queried service.
pub(crate) const INSTANCES_PER_SERVICE: u32 = 10;

/// Number of concurrent requests during setup and cleanup.
const SETUP_CONCURRENCY: usize = 32;

/// Maximum age of an instance without heartbeats for it to be verified after the run. Such an instance becomes
/// unhealthy after 15 s, and is removed after 30 s.
const VERIFIED_INSTANCE_AGE_MAX: Duration = Duration::from_secs(12);

/// Number of services that are verified on each node after a registration workload. They are sampled at even intervals.
const VERIFIED_SERVICES_MAX: usize = 2_000;

/// Assignment of instances to services.
#[derive(Debug, Clone)]
pub(crate) struct InstanceLayout {
    prefix: String,
    /// Number of connections that register new instances in the same service at the same time.
    writers_per_service: u32,
    groups: u32,
}

impl InstanceLayout {
    pub(crate) fn new(plan: &LoadPlan) -> Self {
        let connections = u32::try_from(plan.connections.max(1)).unwrap_or(u32::MAX);
        let groups = connections.div_ceil(INSTANCES_PER_SERVICE);
        Self {
            prefix: format!("load.{}.{:x}", plan.workload.name(), plan.seed),
            writers_per_service: connections.div_ceil(groups),
            groups,
        }
    }

    fn service_name(&self, number: u32) -> String {
        format!("{}.{number}", self.prefix)
    }

    /// Returns the service and ID of the `turn`-th new instance of a connection. Each is in a different service,
    /// since a gRPC connection can have only one instance per service.
    fn new_instance(&self, connection: u32, turn: u32) -> (u32, u32) {
        let service = turn.wrapping_mul(self.groups) + connection % self.groups;
        let instance = service.wrapping_mul(self.writers_per_service) + connection / self.groups;
        (service, instance)
    }

    /// IDs of the instances in a service that was filled before the run.
    fn prefilled_instances(service: u32) -> Range<u32> {
        service * INSTANCES_PER_SERVICE..(service + 1) * INSTANCES_PER_SERVICE
    }

    /// Number of services that are populated before the run, with `keys` instances in total.
    fn service_count(plan: &LoadPlan) -> u32 {
        plan.keys.div_ceil(INSTANCES_PER_SERVICE).max(1)
    }
}

/// State of one connection.
#[derive(Debug)]
pub struct NamingClientState {
    layout: InstanceLayout,
    workload: Workload,
    check: VerificationLevel,
    number: u32,
    connections: u32,
    services: u32,
    authority: String,
    request: Vec<u8>,
    /// Last correct response for each service. An identical response need not be parsed again.
    seen: HashMap<u32, Vec<u8>>,
    /// Time and sequence number of each acknowledged registration.
    registered: Vec<(Instant, u32)>,
}

impl NamingClientState {
    /// Creates the state of the connection with this number.
    pub fn new(plan: &LoadPlan, number: usize, authority: &str) -> Self {
        Self {
            layout: InstanceLayout::new(plan),
            workload: plan.workload,
            check: plan.check,
            number: u32::try_from(number).unwrap_or(0),
            connections: u32::try_from(plan.connections.max(1)).unwrap_or(u32::MAX),
            services: InstanceLayout::service_count(plan),
            authority: authority.to_owned(),
            request: Vec::new(),
            seen: HashMap::new(),
            registered: Vec::new(),
        }
    }

    /// Sends one request over HTTP. `turn` counts the requests, `roll` is a random number.
    pub async fn send_http_request(
        &mut self,
        connection: &mut Connection,
        turn: u32,
        roll: u32,
    ) -> Result<(), OperationError> {
        let (service, instance) = match self.workload {
            Workload::Register => self.layout.new_instance(self.number, turn),
            Workload::Beat => {
                let all = self.services * INSTANCES_PER_SERVICE;
                let instance = turn.wrapping_mul(self.connections).wrapping_add(self.number) % all;
                (instance / INSTANCES_PER_SERVICE, instance)
            }
            _ => (roll % self.services, 0),
        };
        let name = self.layout.service_name(service);
        let registration = Registration {
            service: &name,
            instance,
            metadata: "",
        };
        match self.workload {
            Workload::Register => registration.register(&mut self.request, &self.authority),
            Workload::Beat => registration.heartbeat(&mut self.request, &self.authority),
            _ => list_request(&mut self.request, &self.authority, &name),
        }
        let response = connection.exchange(&self.request).await?;
        let right = match self.workload {
            Workload::Register => response.body == b"ok",
            Workload::Beat => heartbeat_response_code(response.body) == Some(10200),
            _ => is_correct_list_response(&mut self.seen, self.check, service, response.body),
        };
        check_response(response.status, response.body, right)?;
        if self.workload == Workload::Register {
            self.registered.push((Instant::now(), turn));
        }
        Ok(())
    }

    /// Sends one request over gRPC.
    pub async fn send_grpc_request(
        &mut self,
        sdk: &mut SdkClient,
        turn: u32,
        roll: u32,
    ) -> Result<(), OperationError> {
        if self.workload == Workload::GrpcRegister {
            let (service, instance) = self.layout.new_instance(self.number, turn);
            let name = self.layout.service_name(service);
            register_over_grpc(sdk, &name, instance).await?;
            self.registered.push((Instant::now(), turn));
            return Ok(());
        }
        let service = roll % self.services;
        let name = self.layout.service_name(service);
        let request = ServiceQueryRequest {
            namespace: crate::instances::NAMESPACE.into(),
            service_name: name.as_str().into(),
            group_name: GROUP.into(),
            ..Default::default()
        };
        let response = sdk.send_request(&request).await?;
        let Some(seen) = self.seen.get(&service).filter(|seen| *seen == response.json()) else {
            return self.check_query_response(service, &response);
        };
        debug_assert!(
            !seen.is_empty(),
            "a cached instance list response must not be empty"
        );
        Ok(())
    }

    fn check_query_response(&mut self, service: u32, response: &Payload) -> Result<(), OperationError> {
        let found: QueryServiceResponse<'_> = parse_success(response).map_err(classify_call_error)?;
        let listed = found.service_info.map(InstanceList::from_service_info);
        if listed.is_some_and(|listed| is_expected_list(self.check, service, &listed)) {
            self.seen.insert(service, response.json().to_vec());
            return Ok(());
        }
        let shown =
            String::from_utf8_lossy(response.json().get(..200).unwrap_or(response.json())).into_owned();
        Err(OperationError::Wrong(format!("unexpected response: {shown}")))
    }

    /// Returns the time, service and instance ID of every acknowledged registration.
    pub fn acknowledged_registrations(&self) -> impl Iterator<Item = (Instant, u32, u32)> + '_ {
        self.registered.iter().map(|(at, turn)| {
            let (service, instance) = self.layout.new_instance(self.number, *turn);
            (*at, service, instance)
        })
    }
}

async fn register_over_grpc(sdk: &mut SdkClient, service: &str, instance: u32) -> Result<(), OperationError> {
    let registration = Registration {
        service,
        instance,
        metadata: "",
    };
    let response = sdk
        .send_request(&registration.grpc_request(REGISTER_REQUEST_TYPE, &[]))
        .await?;
    parse_success::<InstanceResponse<'_>>(&response).map_err(classify_call_error)?;
    Ok(())
}

/// Returns true if the response has the instances of this service. If the same bytes were correct before, they are not
/// parsed again.
fn is_correct_list_response(
    seen: &mut HashMap<u32, Vec<u8>>,
    check: VerificationLevel,
    service: u32,
    body: &[u8],
) -> bool {
    if seen.get(&service).is_some_and(|seen| seen == body) {
        return true;
    }
    let right = InstanceList::parse(body).is_ok_and(|listed| is_expected_list(check, service, &listed));
    if right {
        seen.insert(service, body.to_vec());
    }
    right
}

fn is_expected_list(check: VerificationLevel, service: u32, listed: &InstanceList<'_>) -> bool {
    match check {
        VerificationLevel::Content => listed
            .instance_ids()
            .into_iter()
            .eq(InstanceLayout::prefilled_instances(service)),
        VerificationLevel::Length => listed.hosts.len() == INSTANCES_PER_SERVICE as usize,
    }
}

/// Connections that own the instances queried during a run. Dropping the connections removes the instances.
#[derive(Debug, Default)]
pub(crate) struct PrefilledInstances {
    _owners: Vec<SdkClient>,
}

/// Registers the instances that the heartbeat and list workloads need, and waits until every node lists them.
pub(crate) async fn prefill_instances(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
) -> anyhow::Result<PrefilledInstances> {
    let layout = InstanceLayout::new(plan);
    if plan.check == VerificationLevel::Length || plan.workload.is_register() {
        return Ok(PrefilledInstances::default());
    }
    let services = InstanceLayout::service_count(plan);
    let mut owners = Vec::new();
    if plan.workload == Workload::Beat {
        send_for_each_instance(
            plan,
            addresses,
            services,
            |layout, service, host, out, authority| {
                let name = layout.service_name(service);
                let registration = Registration {
                    service: &name,
                    instance: service * INSTANCES_PER_SERVICE + host,
                    metadata: "",
                };
                registration.register(out, authority);
            },
        )
        .await?;
    } else {
        wait_for_grpc_ports(addresses).await?;
        for host in 0..INSTANCES_PER_SERVICE {
            let address = grpc_address(addresses[host as usize % addresses.len()]);
            let mut sdk = timeout(
                REQUEST_TIMEOUT,
                SdkClient::open_with_options(ClientOptions::GENERIC_NAMING_CLIENT, address, ignore_pushes()),
            )
            .await
            .context("connection timed out")??
            .with_token(plan.token(host as usize));
            for service in 0..services {
                let name = layout.service_name(service);
                let registered = register_over_grpc(&mut sdk, &name, service * INSTANCES_PER_SERVICE + host);
                let registered = timeout(REQUEST_TIMEOUT, registered)
                    .await
                    .context("registration before the run timed out")?;
                registered
                    .map_err(|problem| anyhow::anyhow!("registration before the run failed: {problem}"))?;
            }
            owners.push(sdk);
        }
    }
    let expected =
        (0..services).map(|service| (service, InstanceLayout::prefilled_instances(service).collect()));
    let errors = wait_until_listed(plan, addresses, expected.collect()).await?;
    anyhow::ensure!(
        errors.total() == 0,
        "instances registered before the run are not listed: {}",
        errors.first.unwrap_or_default()
    );
    Ok(PrefilledInstances { _owners: owners })
}

/// Checks that every node has the instances whose registration was acknowledged during the run.
pub(crate) async fn verify_registrations(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    parts: impl Iterator<Item = &NamingClientState>,
) -> anyhow::Result<ErrorCounts> {
    let started = Instant::now();
    let mut expected: HashMap<u32, Vec<u32>> = HashMap::new();
    for (at, service, instance) in parts.flat_map(NamingClientState::acknowledged_registrations) {
        // Over HTTP no heartbeats are sent, so old instances have expired. Over gRPC the connections keep the instances
        // alive.
        if plan.workload == Workload::GrpcRegister || started.duration_since(at) < VERIFIED_INSTANCE_AGE_MAX {
            expected.entry(service).or_default().push(instance);
        }
    }
    let step = expected.len().div_ceil(VERIFIED_SERVICES_MAX).max(1);
    let mut expected: Vec<(u32, Vec<u32>)> = expected.into_iter().collect();
    expected.sort_unstable();
    let picked = expected
        .into_iter()
        .step_by(step)
        .map(|(service, mut instances)| {
            instances.sort_unstable();
            (service, instances)
        });
    wait_until_listed(plan, addresses, picked.collect()).await
}

/// Waits until each node lists all these instances for each of these services.
async fn wait_until_listed(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    expected: Vec<(u32, Vec<u32>)>,
) -> anyhow::Result<ErrorCounts> {
    let (layout, mut errors) = (&InstanceLayout::new(plan), ErrorCounts::default());
    for address in addresses {
        let expected = &expected;
        let missing = (0..SETUP_CONCURRENCY).map(|helper| async move {
            let (mut missing, mut request) = (Vec::new(), Vec::new());
            let mut connection = plan.connect(*address, helper).await?;
            for (service, instances) in expected.iter().skip(helper).step_by(SETUP_CONCURRENCY) {
                let deadline = Instant::now() + CATCH_UP_TIMEOUT;
                list_request(&mut request, &address.to_string(), &layout.service_name(*service));
                loop {
                    let response = timeout(REQUEST_TIMEOUT, connection.exchange(&request))
                        .await
                        .context("the verification request timed out")??;
                    let found = match response.status {
                        200 => InstanceList::parse(response.body)?.instance_ids(),
                        _ => Vec::new(),
                    };
                    let lost: Vec<u32> = instances
                        .iter()
                        .copied()
                        .filter(|instance| !found.contains(instance))
                        .collect();
                    if lost.is_empty() {
                        break;
                    }
                    if Instant::now() > deadline {
                        missing.push((*service, lost));
                        break;
                    }
                    sleep(RECONNECT_DELAY).await;
                }
            }
            anyhow::Ok(missing)
        });
        for (service, lost) in join_all(missing).await?.into_iter().flatten() {
            errors.lost += lost.len() as u64;
            errors.first.get_or_insert_with(|| {
                let name = layout.service_name(service);
                format!("{lost:?} of {name} were acknowledged but are missing on {address}")
            });
        }
    }
    Ok(errors)
}

/// Removes the instances that a run registered over HTTP, so that they do not expire during the next run. Those
/// registered over gRPC are removed when their connections close; this function waits for that.
pub(crate) async fn remove_registered_instances(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    parts: Vec<NamingClientState>,
) -> anyhow::Result<()> {
    if plan.check == VerificationLevel::Length {
        return Ok(());
    }
    match plan.workload {
        Workload::Beat => {
            let deregister = |layout: &InstanceLayout, service, host, out: &mut Vec<u8>, authority: &str| {
                let name = layout.service_name(service);
                let registration = Registration {
                    service: &name,
                    instance: service * INSTANCES_PER_SERVICE + host,
                    metadata: "",
                };
                registration.deregister(out, authority);
            };
            send_for_each_instance(plan, addresses, InstanceLayout::service_count(plan), deregister).await
        }
        Workload::Register => deregister_all(plan, addresses, &parts).await,
        Workload::GrpcRegister => wait_until_deregistered(plan, addresses, &parts).await,
        _ => Ok(()),
    }
}

async fn deregister_all(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    parts: &[NamingClientState],
) -> anyhow::Result<()> {
    let layout = &InstanceLayout::new(plan);
    let of_part = parts.iter().enumerate().map(|(number, part)| async move {
        let address = addresses[number % addresses.len()];
        let mut connection = plan.connect(address, number).await?;
        let mut request = Vec::new();
        for (_, service, instance) in part.acknowledged_registrations() {
            let name = layout.service_name(service);
            let registration = Registration {
                service: &name,
                instance,
                metadata: "",
            };
            registration.deregister(&mut request, &address.to_string());
            let response = timeout(REQUEST_TIMEOUT, connection.exchange(&request)).await??;
            anyhow::ensure!(
                response.status == 200,
                "deregister: {} {}",
                response.status,
                response.text()
            );
        }
        anyhow::Ok(())
    });
    join_all(of_part).await.map(|_| ())
}

/// Waits until the service in which each gRPC connection last registered is empty. The wait is not measured.
async fn wait_until_deregistered(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    parts: &[NamingClientState],
) -> anyhow::Result<()> {
    let layout = InstanceLayout::new(plan);
    let mut request = Vec::new();
    for (_, service, _) in parts
        .iter()
        .filter_map(|part| part.acknowledged_registrations().last())
    {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        let mut connection = plan.connect(addresses[0], 0).await?;
        list_request(
            &mut request,
            &addresses[0].to_string(),
            &layout.service_name(service),
        );
        while Instant::now() < deadline {
            let response = timeout(REQUEST_TIMEOUT, connection.exchange(&request)).await??;
            if InstanceList::parse(response.body).is_ok_and(|listed| listed.hosts.is_empty()) {
                break;
            }
            sleep(RECONNECT_DELAY).await;
        }
    }
    Ok(())
}

/// Sends one request for each instance registered before the run. Each request must return 200.
async fn send_for_each_instance(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    services: u32,
    write: impl Fn(&InstanceLayout, u32, u32, &mut Vec<u8>, &str),
) -> anyhow::Result<()> {
    let (layout, write) = (&InstanceLayout::new(plan), &write);
    let helpers = (0..SETUP_CONCURRENCY).map(|helper| async move {
        let address = addresses[helper % addresses.len()];
        let mut connection = plan.connect(address, helper).await?;
        let mut request = Vec::new();
        for number in (0..services * INSTANCES_PER_SERVICE)
            .skip(helper)
            .step_by(SETUP_CONCURRENCY)
        {
            let (service, host) = (number / INSTANCES_PER_SERVICE, number % INSTANCES_PER_SERVICE);
            write(layout, service, host, &mut request, &address.to_string());
            let response = timeout(REQUEST_TIMEOUT, connection.exchange(&request)).await??;
            anyhow::ensure!(
                response.status == 200,
                "request outside the measured phase failed: {} {}",
                response.status,
                response.text()
            );
        }
        anyhow::Ok(())
    });
    join_all(helpers).await.map(|_| ())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::instances::instance_list_json;

    #[test]
    fn new_instances_are_unique_with_one_per_connection_and_service() {
        for connections in [1_usize, 5, 10, 11, 32, 256] {
            let plan = LoadPlan::for_test(Workload::Register, connections, 100);
            let layout = InstanceLayout::new(&plan);
            let mut all = BTreeSet::new();
            for connection in 0..u32::try_from(connections).expect("small") {
                let mut services = BTreeSet::new();
                for turn in 0..50 {
                    let (service, instance) = layout.new_instance(connection, turn);
                    assert!(services.insert(service), "{connections} connections");
                    assert!(all.insert(instance), "{connections} connections");
                }
            }
        }
    }

    #[test]
    fn list_with_missing_or_unexpected_instance_is_rejected() {
        let mut seen = HashMap::new();
        let right = instance_list_json("s", InstanceLayout::prefilled_instances(3));
        for _ in 0..2 {
            assert!(is_correct_list_response(
                &mut seen,
                VerificationLevel::Content,
                3,
                right.as_bytes()
            ));
        }
        let short = instance_list_json("s", InstanceLayout::prefilled_instances(3).skip(1));
        assert!(!is_correct_list_response(
            &mut seen,
            VerificationLevel::Content,
            3,
            short.as_bytes()
        ));
        let stranger = instance_list_json("s", InstanceLayout::prefilled_instances(3).skip(1).chain([99]));
        assert!(!is_correct_list_response(
            &mut seen,
            VerificationLevel::Content,
            3,
            stranger.as_bytes()
        ));
        assert!(is_correct_list_response(
            &mut seen,
            VerificationLevel::Length,
            3,
            stranger.as_bytes()
        ));
    }
}
