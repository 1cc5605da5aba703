//! DNS checks: a stale node must not report a name as nonexistent, unless the node cannot detect that it is stale.

use std::time::Duration;

use hickory_proto::op::{Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use tokio::net::UdpSocket;
use tokio::time::timeout;

use super::condition::ReplicaState;
use super::runner::{ConditionTest, NodeUnderTest};
use super::testbed::DNS_PORT;
use super::write_tracker::{TrackedItem, to_write_outcome};
use crate::session::Session;

/// Names of two services, whose persistent instances are registered before and during the fault, respectively.
const SERVICE_CREATED_BEFORE_FAULT: &str = "early";
const SERVICE_CREATED_DURING_FAULT: &str = "late";
const INSTANCE_IP: &str = "198.51.100.250";

pub(super) async fn register_initial_instance(trial: &ConditionTest, admin: &Session) -> anyhow::Result<()> {
    register(trial, admin, SERVICE_CREATED_BEFORE_FAULT).await
}

pub(super) async fn write_during_fault(trial: &ConditionTest, admin: &Session) {
    trial
        .try_operation(
            "persistent instance",
            trial.condition.accepts_writes_between_phases(),
            || register(trial, admin, SERVICE_CREATED_DURING_FAULT),
        )
        .await;
}

pub(super) async fn check_dns(trial: &ConditionTest, target: &NodeUnderTest) {
    for service in [SERVICE_CREATED_BEFORE_FAULT, SERVICE_CREATED_DURING_FAULT] {
        let may_be_missing = trial
            .ledger
            .possible_values(&TrackedItem::Service(service.to_owned()))
            .is_current(&None);
        let look_up = async || {
            let code = match query(target, service).await {
                Err(_) if target.state == ReplicaState::Starting => return Ok(()),
                code => code?,
            };
            let is_allowed = match code {
                ResponseCode::NoError => true,
                ResponseCode::NXDomain => {
                    may_be_missing
                        || (service == SERVICE_CREATED_DURING_FAULT && target.state == ReplicaState::Isolated)
                }
                _ => service == SERVICE_CREATED_DURING_FAULT && target.state == ReplicaState::Lagging,
            };
            anyhow::ensure!(
                is_allowed,
                "node {} returned {code} for {service}",
                target.node + 1
            );
            Ok(())
        };
        trial.record_check("DNS", look_up().await);
    }
}

async fn register(trial: &ConditionTest, admin: &Session, service: &str) -> anyhow::Result<()> {
    let outcome = to_write_outcome(admin.register(service, INSTANCE_IP, false).await);
    trial.ledger.record(
        TrackedItem::Service(service.to_owned()),
        Some(INSTANCE_IP),
        outcome,
    )
}

async fn query(target: &NodeUnderTest, service: &str) -> anyhow::Result<ResponseCode> {
    let mut message = Message::new(1, MessageType::Query, OpCode::Query);
    message.add_query(Query::query(
        Name::from_ascii(format!("{service}.nacos."))?,
        RecordType::A,
    ));
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    socket
        .send_to(&message.to_vec()?, (target.admin.spec.host, DNS_PORT))
        .await?;
    let mut answer = vec![0; 512];
    let length = timeout(Duration::from_secs(5), socket.recv(&mut answer)).await??;
    Ok(Message::from_vec(&answer[..length])?.metadata.response_code)
}
