//! A gRPC client whose instance lives as long as its connection. It switches nodes, loses connections, dies and
//! re-registers.

use std::sync::Arc;
use std::time::Duration;

use harness::config_generator::SeededRng;
use harness::grpc::{CallError, SdkClient, grpc_address, ignore_pushes, parse_success};
use harness::instances::{DEREGISTER_REQUEST_TYPE, REGISTER_REQUEST_TYPE, Registration};
use proto::nacos::naming::InstanceResponse;
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};
use tokio::time::{sleep, timeout};

use super::clients::{
    ClientAction, ClientKind, REGISTRATION_ID_KEY, REQUEST_TIMEOUT, SERVICES, SharedClientState,
    heartbeat_interval, mark_client_finished, random_heartbeat_count, service_name, stay_unregistered,
};
use super::history::{ClientProtocol, EndReason, Micros, RegistrationEnd, RequestKind, SECOND};

/// Pause before the next node is tried.
const FAILOVER_DELAY: Duration = Duration::from_millis(100);

/// Time from registering on a new connection until the old one is closed. Without faults the other nodes have the new
/// registration by then. SDKs close the old connection first and re-register within seconds.
const CONNECTION_OVERLAP: Duration = Duration::from_millis(500);

/// A connection with a registered client.
struct RegisteredConnection {
    sdk: SdkClient,
    node: usize,
    registration_id: u32,
}

/// A client that uses gRPC.
pub(super) struct GrpcClient {
    shared: Arc<SharedClientState>,
    instance: u32,
    rng: SeededRng,
    at: usize,
}

impl GrpcClient {
    pub(super) fn new(shared: Arc<SharedClientState>, instance: u32, rng: SeededRng) -> Self {
        Self {
            at: instance as usize,
            shared,
            instance,
            rng,
        }
    }

    pub(super) async fn run(mut self) {
        let mut counted = false;
        'away: loop {
            let mut held = self.register_on_any_node().await;
            let mut beats_left = random_heartbeat_count(&mut self.rng);
            loop {
                if self.shared.is_run_ending() {
                    mark_client_finished(&self.shared, &mut counted);
                }
                sleep(heartbeat_interval(&mut self.rng)).await;
                if !self.is_alive(&mut held).await {
                    self.record_registration_end(
                        held.registration_id,
                        EndReason::Broken,
                        self.shared.log.now(),
                        None,
                        held.node,
                    );
                    drop(held);
                    held = self.register_on_any_node().await;
                    continue;
                }
                beats_left = beats_left.saturating_sub(1);
                if beats_left > 0 || self.shared.is_run_ending() {
                    continue;
                }
                beats_left = random_heartbeat_count(&mut self.rng);
                match ClientAction::choose_random(&mut self.rng, ClientKind::Connected) {
                    ClientAction::Stay => continue,
                    ClientAction::Move => {
                        let new = self.register_on_any_node().await;
                        sleep(CONNECTION_OVERLAP).await;
                        self.record_registration_end(
                            held.registration_id,
                            EndReason::Moved,
                            self.shared.log.now(),
                            None,
                            held.node,
                        );
                        held = new;
                        continue;
                    }
                    ClientAction::Deregister => self.deregister(held).await,
                    ClientAction::Die => {
                        self.record_registration_end(
                            held.registration_id,
                            EndReason::Died,
                            self.shared.log.now(),
                            None,
                            held.node,
                        );
                        drop(held);
                    }
                }
                if !stay_unregistered(&self.shared, &mut self.rng).await {
                    mark_client_finished(&self.shared, &mut counted);
                    return;
                }
                continue 'away;
            }
        }
    }

    /// Connects to another node and registers the instance there. Tries the nodes in turn until this succeeds.
    async fn register_on_any_node(&mut self) -> RegisteredConnection {
        let nodes = self.shared.addresses.len();
        self.at = (self.at + 1 + self.rng.next_below(nodes)) % nodes;
        loop {
            if let Some(held) = self.register_on_node(self.at).await {
                return held;
            }
            sleep(FAILOVER_DELAY).await;
            self.at = (self.at + 1) % nodes;
        }
    }

    async fn register_on_node(&mut self, node: usize) -> Option<RegisteredConnection> {
        let sent = self.shared.log.now();
        let opened = timeout(
            REQUEST_TIMEOUT,
            SdkClient::open(grpc_address(self.shared.addresses[node]), ignore_pushes()),
        )
        .await;
        let mut sdk = match flatten_result(opened) {
            Ok(sdk) => sdk,
            Err(reason) => {
                let wrong = Some(format!("cannot connect: {reason}"));
                self.shared
                    .record_request(node, RequestKind::Register, ClientProtocol::Grpc, sent, wrong);
                return None;
            }
        };
        let number = self.instance % SERVICES;
        let registration_id = self.shared.log.begin_registration(
            self.instance,
            number,
            ClientProtocol::Grpc,
            node,
            30 * SECOND,
        );
        let sent = self.shared.log.now();
        match self
            .send_instance_request(&mut sdk, REGISTER_REQUEST_TYPE, registration_id)
            .await
        {
            Ok(()) => {
                self.shared
                    .record_request(node, RequestKind::Register, ClientProtocol::Grpc, sent, None);
                let acknowledged = Some(self.shared.log.now());
                self.shared
                    .log
                    .update_registration(registration_id, |life| life.acknowledged = acknowledged);
                Some(RegisteredConnection {
                    sdk,
                    node,
                    registration_id,
                })
            }
            Err(reason) => {
                // The request may still be applied until the server detects that the connection is closed.
                self.shared.record_unknown_outcome(self.instance);
                self.record_registration_end(registration_id, EndReason::Broken, sent, None, node);
                self.shared.record_request(
                    node,
                    RequestKind::Register,
                    ClientProtocol::Grpc,
                    sent,
                    Some(reason),
                );
                None
            }
        }
    }

    async fn is_alive(&self, held: &mut RegisteredConnection) -> bool {
        let sent = self.shared.log.now();
        let response = timeout(
            REQUEST_TIMEOUT,
            held.sdk.send_request(&HealthCheckRequest::default()),
        )
        .await;
        let checked = flatten_result(response).and_then(|response| {
            parse_success::<HealthCheckResponse<'_>>(&response)
                .map(|_| ())
                .map_err(|error| error.to_string())
        });
        let is_alive = checked.is_ok() && held.sdk.is_usable();
        self.shared.record_request(
            held.node,
            RequestKind::Beat,
            ClientProtocol::Grpc,
            sent,
            checked.err(),
        );
        is_alive
    }

    async fn deregister(&mut self, mut held: RegisteredConnection) {
        let asked = self.shared.log.now();
        // Record the end of the registration before sending the request: from then on, no node is required to list the
        // instance.
        self.record_registration_end(
            held.registration_id,
            EndReason::Deregistered,
            asked,
            None,
            held.node,
        );
        let outcome = self
            .send_instance_request(&mut held.sdk, DEREGISTER_REQUEST_TYPE, held.registration_id)
            .await;
        let acknowledged = outcome.is_ok().then(|| self.shared.log.now());
        self.shared.record_request(
            held.node,
            RequestKind::Deregister,
            ClientProtocol::Grpc,
            asked,
            outcome.err(),
        );
        if acknowledged.is_none() {
            self.shared.record_unknown_outcome(self.instance);
        }
        // An unacknowledged deregistration is recorded as a client crash.
        let how = match acknowledged {
            Some(_) => EndReason::Deregistered,
            None => EndReason::Died,
        };
        self.record_registration_end(held.registration_id, how, asked, acknowledged, held.node);
    }

    async fn send_instance_request(
        &self,
        sdk: &mut SdkClient,
        kind: &'static str,
        keeper: u32,
    ) -> Result<(), String> {
        let (name, keeper) = (service_name(self.instance % SERVICES), keeper.to_string());
        let registration = Registration {
            service: &name,
            instance: self.instance,
            metadata: "",
        };
        let request = registration.grpc_request(kind, &[(REGISTRATION_ID_KEY, &keeper)]);
        let response = flatten_result(timeout(REQUEST_TIMEOUT, sdk.send_request(&request)).await)?;
        parse_success::<InstanceResponse<'_>>(&response)
            .map(|_| ())
            .map_err(|error| error.to_string())
    }

    fn record_registration_end(
        &self,
        keeper: u32,
        how: EndReason,
        asked: Micros,
        acknowledged: Option<Micros>,
        node: usize,
    ) {
        self.shared.log.update_registration(keeper, |life| {
            life.end = Some(RegistrationEnd {
                how,
                asked,
                acknowledged,
                node,
            });
        });
    }
}

fn flatten_result<T>(
    outcome: Result<Result<T, CallError>, tokio::time::error::Elapsed>,
) -> Result<T, String> {
    match outcome {
        Ok(outcome) => outcome.map_err(|error| error.to_string()),
        Err(_) => Err(format!("no response within {} s", REQUEST_TIMEOUT.as_secs())),
    }
}
