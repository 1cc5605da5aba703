//! A client that publishes through one node until that fails, and then once through another.

use std::net::SocketAddr;
use std::time::Duration;

use harness::grpc::{SdkClient, ignore_pushes, parse_success};
use proto::nacos::config::{ConfigPublishRequest, ConfigPublishResponse};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::api::{Client, GROUP};
use crate::cluster::HEAL_TIMEOUT;
use crate::node::{NodeSpec, POLL_INTERVAL};

/// The protocol of a client, and what it does with a request that has timed out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GivingUp {
    CloseHttp,
    CloseGrpc,
    /// Resets the stream, and keeps the connection.
    CancelGrpc,
    /// Leaves the call open.
    IgnoreGrpc,
}

#[derive(Debug)]
pub(super) struct Writer {
    pub(super) key: String,
    /// The first is the node that the fault hits.
    pub(super) nodes: Vec<NodeSpec>,
    pub(super) giving_up: GivingUp,
    pub(super) timeout: Duration,
    pub(super) interval: Duration,
}

#[derive(Debug)]
pub(super) struct WriterResult {
    pub(super) key: String,
    /// The last value that the client has sent.
    pub(super) acknowledged: u64,
    pub(super) has_given_up: bool,
    /// Whether the client gave up only after the fault had ended.
    pub(super) has_outwaited_fault: bool,
    /// Stays open until the result is checked.
    _connection: Connection,
}

#[derive(Debug)]
enum Connection {
    Http(Client),
    /// `None` once the client has closed or forgotten it.
    Grpc(Option<SdkClient>),
}

impl Writer {
    /// Publishes until a publish fails or the fault has ended.
    pub(super) async fn run(self, has_ended: watch::Receiver<bool>) -> anyhow::Result<WriterResult> {
        let mut connection = self.connect().await;
        let mut value = 1;
        let has_given_up = loop {
            if !self.publish(&mut connection, value).await {
                break true;
            }
            sleep(self.interval).await;
            if *has_ended.borrow() {
                break false;
            }
            value += 1;
        };
        let has_outwaited_fault = has_given_up && *has_ended.borrow();
        if has_given_up {
            value = self.publish_elsewhere(value).await?;
        }
        Ok(WriterResult {
            key: self.key,
            acknowledged: value,
            has_given_up,
            has_outwaited_fault,
            _connection: connection,
        })
    }

    async fn connect(&self) -> Connection {
        let node = &self.nodes[0];
        if self.giving_up == GivingUp::CloseHttp {
            return Connection::Http(Client::new(node.address(), self.timeout));
        }
        // Without a connection, the first publish fails.
        let address = SocketAddr::new(node.host, node.grpc);
        let opened = timeout(self.timeout, SdkClient::open(address, ignore_pushes())).await;
        Connection::Grpc(opened.ok().and_then(Result::ok))
    }

    /// Returns whether the publish was acknowledged. Otherwise the client has given it up.
    async fn publish(&self, connection: &mut Connection, value: u64) -> bool {
        let slot = match connection {
            Connection::Http(client) => {
                return client.publish(&self.key, &value.to_string()).await.is_success();
            }
            Connection::Grpc(slot) => slot,
        };
        let Some(mut sdk) = slot.take() else {
            return false;
        };
        let is_acknowledged = if self.giving_up == GivingUp::IgnoreGrpc {
            // The task outlives the timeout.
            let key = self.key.clone();
            let call = tokio::spawn(async move { (publish_over_grpc(&mut sdk, &key, value).await, sdk) });
            let Ok(Ok((is_acknowledged, returned))) = timeout(self.timeout, call).await else {
                return false;
            };
            sdk = returned;
            is_acknowledged
        } else {
            timeout(self.timeout, publish_over_grpc(&mut sdk, &self.key, value)).await == Ok(true)
        };
        if is_acknowledged || self.giving_up != GivingUp::CloseGrpc {
            *slot = Some(sdk);
        }
        is_acknowledged
    }

    /// Publishes higher values through the other nodes. Returns the one that was acknowledged.
    async fn publish_elsewhere(&self, mut value: u64) -> anyhow::Result<u64> {
        let deadline = Instant::now() + HEAL_TIMEOUT;
        loop {
            for node in &self.nodes[1..] {
                value += 1;
                let mut client = Client::new(node.address(), self.timeout);
                if client.publish(&self.key, &value.to_string()).await.is_success() {
                    return Ok(value);
                }
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "no other node accepts a publish of {}",
                self.key
            );
            sleep(POLL_INTERVAL).await;
        }
    }
}

async fn publish_over_grpc(sdk: &mut SdkClient, key: &str, value: u64) -> bool {
    let request = ConfigPublishRequest {
        data_id: key.into(),
        group: GROUP.into(),
        content: value.to_string().into(),
        ..ConfigPublishRequest::default()
    };
    let response = sdk.send_request(&request).await;
    response.is_ok_and(|response| parse_success::<ConfigPublishResponse<'_>>(&response).is_ok())
}
