//! One node restarts or lags while the others accept writes. Each fault ends with a healthy cluster.

use std::time::Duration;

use rand::RngExt as _;
use tokio::time::sleep;

use super::client::{ApiVersion, Protocol, Read};
use super::cluster::{Fault, NODES, wait_until};
use super::model::{Audience, CHILD, DATA_IDS, DataId, Model, SERVICES};
use super::reads::{Query, expected_read};
use super::{Checked, Run};
use crate::harness::pick;

impl Run {
    /// Restarts a node, which gets the log before it has loaded the ephemeral instances.
    pub(super) async fn restart(&mut self) -> Checked {
        let node = self.stop_node().await?;
        self.run_operations().await?;
        self.settle().await?;

        self.cluster.set_fault(node, Fault::Connecting);
        self.cluster.start_node(node).await;
        wait_until(node, "caught up", |services| {
            services.cluster.readiness.has_caught_up()
        })
        .await?;
        let query = self.choose_query_on(node);
        self.check_lists_or_errors(&query).await?;

        // A subscription on a starting node is served later.
        let number = self.random.random_range(0..self.applications.len());
        self.move_grpc_application(number, node).await?;
        self.handle_pushes().await?;
        self.end_fault(node).await
    }

    /// Restarts a node that has missed an override, and finds no other node.
    pub(super) async fn restart_isolated(&mut self) -> Checked {
        let node = self.stop_node().await?;
        let stale = self.model.clone();
        self.write_override().await?;

        self.cluster.set_fault(node, Fault::Isolated);
        self.cluster.start_node(node).await;
        self.check_stale_reads(node, &stale).await?;
        self.end_fault(node).await
    }

    /// The applications on the node stay there, and get the changes late.
    pub(super) async fn lag_briefly(&mut self) -> Checked {
        let node = self.random.random_range(0..NODES);
        self.cluster.set_fault(node, Fault::Stalled);
        for _ in 0..self.random.random_range(1..=4) {
            self.change_config_or_link().await?;
        }
        sleep(Duration::from_millis(100)).await;
        self.handle_pushes().await?;
        self.end_fault(node).await
    }

    /// The node detects its lag and reads through a peer. Then it loses its peers too.
    pub(super) async fn lag_until_detected(&mut self) -> Checked {
        let node = self.random.random_range(0..NODES);
        self.cluster.set_fault(node, Fault::Stalled);
        let stale = self.model.clone();
        self.write_override().await?;
        // A lagging node accepts no new gRPC clients.
        let query = self.choose_query_on(node);
        let mut client = self.connect(&query).await?;
        wait_until(node, "lagging", |services| {
            services.cluster.readiness.is_lagging()
        })
        .await?;

        for data_id in DATA_IDS {
            let read = client.read_config(CHILD, data_id).await.read;
            let expected = expected_read(&self.model, query.profile, data_id);
            if read != expected {
                return Err(format!(
                    "P4: {query:?} gets {read:?} of {data_id} through a peer, not {expected:?}"
                ));
            }
            self.cluster.verdict.count("relayed reads");
        }
        let mut poll = query;
        poll.profile.protocol = Protocol::Http;
        poll.version = ApiVersion::V1;
        self.check_lists_or_errors(&poll).await?;
        self.reconnect_clients().await?;

        self.cluster.set_fault(node, Fault::Isolated);
        for data_id in DATA_IDS {
            let read = client.read_config(CHILD, data_id).await.read;
            self.check_stale_read(&query, data_id, read, &stale)?;
        }
        self.end_fault(node).await
    }

    /// Stops a random node, and moves its gRPC clients.
    async fn stop_node(&mut self) -> Checked<usize> {
        let node = self.random.random_range(0..NODES);
        self.cluster.stop_node(node);
        for provider in self.providers.iter_mut().filter(|provider| provider.node == node) {
            provider.disconnect();
        }
        for application in &mut self.applications {
            if application.client.node == node {
                application.disconnect();
            }
        }
        self.reconnect_clients().await?;
        Ok(node)
    }

    async fn end_fault(&mut self, node: usize) -> Checked {
        self.cluster.set_fault(node, Fault::None);
        self.cluster.wait_until_healthy().await
    }

    async fn move_grpc_application(&mut self, number: usize, node: usize) -> Checked {
        if self.applications[number].client.profile.protocol == Protocol::Http {
            return Ok(());
        }
        self.move_application(number, node).await
    }

    async fn write_override(&mut self) -> Checked {
        self.change_config_or_link().await?;
        let data_id = pick(&mut self.random, &DATA_IDS);
        self.publish(CHILD, data_id, Audience::Everybody).await
    }

    fn choose_query_on(&mut self, node: usize) -> Query {
        let mut query = self.choose_query();
        query.node = node;
        query.profile.namespace = CHILD;
        query
    }

    async fn check_stale_reads(&mut self, node: usize, stale: &Model) -> Checked {
        wait_until(node, "available", |services| {
            !services.cluster.readiness.is_loading()
        })
        .await?;
        let query = self.choose_query_on(node);
        let mut client = self.connect(&query).await?;
        for data_id in DATA_IDS {
            let read = client.read_config(CHILD, data_id).await.read;
            self.check_stale_read(&query, data_id, read, stale)?;
        }
        Ok(())
    }

    /// Like a plain namespace, the child may serve its own old version. Any other result must be current.
    fn check_stale_read(&mut self, query: &Query, data_id: DataId, read: Read, stale: &Model) -> Checked {
        if matches!(read, Read::Failed(_)) {
            self.cluster.verdict.count("rejected stale reads");
            return Ok(());
        }
        let old = stale.effective(CHILD, data_id, query.profile.audience);
        let is_own = old.is_some_and(|old| old.source == CHILD && read == Read::Found(old.content));
        if is_own || read == expected_read(&self.model, query.profile, data_id) {
            return Ok(());
        }
        Err(format!(
            "P4: {query:?} gets {read:?} of {data_id} from a stale node"
        ))
    }

    /// A node that cannot know a list must fail the query.
    async fn check_lists_or_errors(&mut self, query: &Query) -> Checked {
        let mut client = self.connect(query).await?;
        for service in SERVICES {
            let expected = self.model.hosts(CHILD, service, query.profile.clusters);
            match client.query(CHILD, service).await {
                None => self.cluster.verdict.count("rejected lists of a starting node"),
                Some(list) if list.hosts == expected => {}
                Some(list) => {
                    return Err(format!(
                        "P5: {query:?} gets {:?} of {service}, not {expected:?}",
                        list.hosts
                    ));
                }
            }
        }
        Ok(())
    }
}
