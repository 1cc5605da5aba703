//! Polls a node in a crash loop as a user without administrator permissions. Requests fail while the node is down or
//! loading, so only the responses are checked.

use std::time::Duration;

use harness::grpc::{SdkClient, grpc_address, ignore_pushes};
use proto::nacos::config::ConfigQueryRequest;
use tokio::time::{Instant, sleep};

use super::applications::{CONFIG, SERVICE, list, parse_version};
use super::checker::Timelines;
use crate::api::GROUP;
use crate::degraded::revocation::{USER, create_user};
use crate::degraded::runner::AVAILABILITY_TIMEOUT;
use crate::degraded::testbed::Testbed;
use crate::session::{Session, retry};

/// The stages of a start are short.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn login(bed: &Testbed, admin: &Session) -> anyhow::Result<Session> {
    create_user(admin).await?;
    let login = || Session::login(bed.node_spec(bed.affected), USER);
    retry(AVAILABILITY_TIMEOUT, login).await
}

/// The HTTP instance lists and the gRPC config versions that the node returns until `end`.
pub(super) async fn poll(node: Option<Session>, end: Instant) -> (Timelines<Vec<u64>>, Timelines<u64>) {
    let Some(node) = node else {
        return Default::default();
    };
    tokio::join!(
        responses(&node, end, || list(&node, SERVICE)),
        responses(&node, end, || read_version(&node)),
    )
}

async fn responses<T, F: Future<Output = anyhow::Result<T>>>(
    node: &Session,
    end: Instant,
    request: impl Fn() -> F,
) -> Timelines<T> {
    let mut responses = Vec::new();
    while Instant::now() < end {
        if let Ok(response) = request().await {
            responses.push((Instant::now(), response));
        }
        sleep(POLL_INTERVAL).await;
    }
    Timelines::from([(format!("restarting node {}", node.spec.id), responses)])
}

async fn read_version(node: &Session) -> anyhow::Result<u64> {
    let mut client = SdkClient::open(grpc_address(node.spec.address()), ignore_pushes()).await?;
    let request = ConfigQueryRequest {
        data_id: CONFIG.into(),
        group: GROUP.into(),
        ..ConfigQueryRequest::default()
    };
    let response = node.grpc(&mut client, &request).await?;
    Ok(parse_version(response["content"].as_str()))
}
