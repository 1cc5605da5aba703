//! A gRPC client whose instance lives as long as its connection. It switches nodes, loses connections, dies and
//! re-registers.

use std::sync::Arc;
use std::time::Duration;

use loadtest::content::SeededRng;
use loadtest::grpc::{CallError, Sdk, grpc_address, ignore_pushes, parse_success};
use loadtest::naming::{DEREGISTER, REGISTER, Registration};
use proto::nacos::naming::InstanceResponse;
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};
use tokio::time::{sleep, timeout};

use super::clients::{
    ClientAction, ClientKind, REGISTRATION_ID_KEY, REQUEST_TIMEOUT, SERVICES, SharedState, count_as_settled,
    heartbeat_count, heartbeat_interval, service_name, stay_unregistered,
};
use super::record::{ClientProtocol, EndReason, Micros, RegistrationEnd, RequestKind, SECOND};

/// Pause before the next node is tried.
const FAILOVER_DELAY: Duration = Duration::from_millis(100);

/// Time from registering on a new connection until the old one is closed. Without faults the other nodes have the new
/// registration by then. SDKs close the old connection first and re-register within seconds.
const CONNECTION_OVERLAP: Duration = Duration::from_millis(500);

/// A connection with a registered client.
struct RegisteredConnection {
    sdk: Sdk,
    node: usize,
    keeper: u32,
}

/// A client that uses gRPC.
pub(super) struct GrpcClient {
    world: Arc<SharedState>,
    instance: u32,
    dice: SeededRng,
    at: usize,
}

impl GrpcClient {
    pub(super) fn new(world: Arc<SharedState>, instance: u32, dice: SeededRng) -> Self {
        Self {
            at: instance as usize,
            world,
            instance,
            dice,
        }
    }

    pub(super) async fn run(mut self) {
        let mut counted = false;
        'away: loop {
            let mut held = self.register_on_any_node().await;
            let mut beats_left = heartbeat_count(&mut self.dice);
            loop {
                if self.world.is_settling() {
                    count_as_settled(&self.world, &mut counted);
                }
                sleep(heartbeat_interval(&mut self.dice)).await;
                if !self.is_alive(&mut held).await {
                    self.record_end(
                        held.keeper,
                        EndReason::Broken,
                        self.world.log.now(),
                        None,
                        held.node,
                    );
                    drop(held);
                    held = self.register_on_any_node().await;
                    continue;
                }
                beats_left = beats_left.saturating_sub(1);
                if beats_left > 0 || self.world.is_settling() {
                    continue;
                }
                beats_left = heartbeat_count(&mut self.dice);
                match ClientAction::choose_random(&mut self.dice, ClientKind::Connected) {
                    ClientAction::Stay => continue,
                    ClientAction::Move => {
                        let new = self.register_on_any_node().await;
                        sleep(CONNECTION_OVERLAP).await;
                        self.record_end(
                            held.keeper,
                            EndReason::Moved,
                            self.world.log.now(),
                            None,
                            held.node,
                        );
                        held = new;
                        continue;
                    }
                    ClientAction::Deregister => self.deregister(held).await,
                    ClientAction::Die => {
                        self.record_end(
                            held.keeper,
                            EndReason::Died,
                            self.world.log.now(),
                            None,
                            held.node,
                        );
                        drop(held);
                    }
                }
                if !stay_unregistered(&self.world, &mut self.dice).await {
                    count_as_settled(&self.world, &mut counted);
                    return;
                }
                continue 'away;
            }
        }
    }

    /// Connects to another node and registers the instance there. Tries the nodes in turn until this succeeds.
    async fn register_on_any_node(&mut self) -> RegisteredConnection {
        let nodes = self.world.addresses.len();
        self.at = (self.at + 1 + self.dice.next_below(nodes)) % nodes;
        loop {
            if let Some(held) = self.register_on_node(self.at).await {
                return held;
            }
            sleep(FAILOVER_DELAY).await;
            self.at = (self.at + 1) % nodes;
        }
    }

    async fn register_on_node(&mut self, node: usize) -> Option<RegisteredConnection> {
        let sent = self.world.log.now();
        let opened = timeout(
            REQUEST_TIMEOUT,
            Sdk::open(grpc_address(self.world.addresses[node]), ignore_pushes()),
        )
        .await;
        let mut sdk = match flatten_result(opened) {
            Ok(sdk) => sdk,
            Err(why) => {
                let wrong = Some(format!("cannot connect: {why}"));
                self.world
                    .record_request(node, RequestKind::Register, ClientProtocol::Grpc, sent, wrong);
                return None;
            }
        };
        let number = self.instance % SERVICES;
        let keeper =
            self.world
                .log
                .begin_registration(self.instance, number, ClientProtocol::Grpc, node, 30 * SECOND);
        let sent = self.world.log.now();
        match self.send_instance_request(&mut sdk, REGISTER, keeper).await {
            Ok(()) => {
                self.world
                    .record_request(node, RequestKind::Register, ClientProtocol::Grpc, sent, None);
                let acknowledged = Some(self.world.log.now());
                self.world
                    .log
                    .update_registration(keeper, |life| life.acknowledged = acknowledged);
                Some(RegisteredConnection { sdk, node, keeper })
            }
            Err(why) => {
                // The request may still be applied until the server detects that the connection is closed.
                self.world.record_unknown_outcome(self.instance);
                self.record_end(keeper, EndReason::Broken, sent, None, node);
                self.world
                    .record_request(node, RequestKind::Register, ClientProtocol::Grpc, sent, Some(why));
                None
            }
        }
    }

    async fn is_alive(&self, held: &mut RegisteredConnection) -> bool {
        let sent = self.world.log.now();
        let answer = timeout(
            REQUEST_TIMEOUT,
            held.sdk.send_request(&HealthCheckRequest::default()),
        )
        .await;
        let checked = flatten_result(answer).and_then(|answer| {
            parse_success::<HealthCheckResponse<'_>>(&answer)
                .map(|_| ())
                .map_err(|error| error.to_string())
        });
        let is_alive = checked.is_ok() && held.sdk.is_usable();
        self.world.record_request(
            held.node,
            RequestKind::Beat,
            ClientProtocol::Grpc,
            sent,
            checked.err(),
        );
        is_alive
    }

    async fn deregister(&mut self, mut held: RegisteredConnection) {
        let asked = self.world.log.now();
        // Record this before sending the request: from then on, no node is required to list the instance.
        self.record_end(held.keeper, EndReason::Deregistered, asked, None, held.node);
        let outcome = self
            .send_instance_request(&mut held.sdk, DEREGISTER, held.keeper)
            .await;
        let acknowledged = outcome.is_ok().then(|| self.world.log.now());
        self.world.record_request(
            held.node,
            RequestKind::Deregister,
            ClientProtocol::Grpc,
            asked,
            outcome.err(),
        );
        if acknowledged.is_none() {
            self.world.record_unknown_outcome(self.instance);
        }
        // An unacknowledged deregistration is recorded as a client crash.
        let how = match acknowledged {
            Some(_) => EndReason::Deregistered,
            None => EndReason::Died,
        };
        self.record_end(held.keeper, how, asked, acknowledged, held.node);
    }

    async fn send_instance_request(
        &self,
        sdk: &mut Sdk,
        kind: &'static str,
        keeper: u32,
    ) -> Result<(), String> {
        let (name, keeper) = (service_name(self.instance % SERVICES), keeper.to_string());
        let registration = Registration {
            service: &name,
            instance: self.instance,
            metadata: "",
        };
        let request = registration.message(kind, &[(REGISTRATION_ID_KEY, &keeper)]);
        let answer = flatten_result(timeout(REQUEST_TIMEOUT, sdk.send_request(&request)).await)?;
        parse_success::<InstanceResponse<'_>>(&answer)
            .map(|_| ())
            .map_err(|error| error.to_string())
    }

    fn record_end(
        &self,
        keeper: u32,
        how: EndReason,
        asked: Micros,
        acknowledged: Option<Micros>,
        node: usize,
    ) {
        self.world.log.update_registration(keeper, |life| {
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
