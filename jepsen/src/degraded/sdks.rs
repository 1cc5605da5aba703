//! Applications that use released SDKs. Each SDK has clients configured with a single node, and one configured with all
//! nodes.

use std::net::SocketAddr;

use futures_util::future::{join_all, try_join_all};
use serde_json::{Value, json};

use super::condition::ReplicaState;
use super::http::{CHANGED_CONFIG, CREATED_CONFIG, MISSING_CONFIG, NEW_CONTENT, OLD_CONTENT};
use super::runner::{AVAILABILITY_TIMEOUT, ConditionTest, NodeUnderTest};
use super::testbed::Testbed;
use super::write_tracker::{TrackedItem, to_write_outcome};
use super::{DegradedPlan, revocation};
use crate::api::GROUP;
use crate::sdk::{SDKS, SdkProcess};
use crate::session::{ADMIN, PASSWORD, Session, retry};
use crate::verdict::log_progress;

/// The service in which each single-node client registers an instance.
const SERVICE: &str = "application";
/// Name of the SDK client that is configured with the addresses of all nodes.
const ALL_NODES_CLIENT: &str = "roaming";
/// The client of the revoked user. It connects only to the affected node.
const REVOKED_USER_CLIENT: &str = "revoked";

#[derive(Debug)]
pub(super) struct Applications {
    sdks: Vec<SdkProcess>,
    nodes: usize,
}

impl Applications {
    pub(super) async fn start(
        trial: &ConditionTest,
        bed: &Testbed,
        admin: &Session,
        plan: &DegradedPlan,
    ) -> anyhow::Result<Applications> {
        let names = SDKS
            .into_iter()
            .filter(|name| plan.with.iter().any(|wanted| wanted == name));
        let sdks = names.map(|name| SdkProcess::start(name, &plan.sdks, &bed.directory.join(name)));
        let applications = Applications {
            sdks: sdks.collect::<anyhow::Result<_>>()?,
            nodes: bed.nodes().len(),
        };
        let addresses = bed.cluster.addresses();
        let start = async |sdk| {
            listen(sdk, ALL_NODES_CLIENT, &addresses).await?;
            SdkProcess::connect(
                sdk,
                REVOKED_USER_CLIENT,
                &addresses[bed.affected..=bed.affected],
                credentials(revocation::USER),
            )
            .await?;
            retry(AVAILABILITY_TIMEOUT, || {
                write(sdk, REVOKED_USER_CLIENT, "permitted", Some(NEW_CONTENT))
            })
            .await?;
            for node in bed.nodes() {
                trial
                    .ledger
                    .write(admin, &config_data_id(sdk, "delete", node), Some(OLD_CONTENT))
                    .await?;
                listen(sdk, &config_client(node), &addresses[node..=node]).await?;
                register_and_subscribe(sdk, node, addresses[node]).await?;
            }
            anyhow::Ok(())
        };
        try_join_all(applications.sdks.iter().map(start)).await?;
        retry(AVAILABILITY_TIMEOUT, async || applications.verify_subscribers()).await?;
        Ok(applications)
    }

    /// All config clients that are logged in as the administrator, with their names.
    pub(super) fn config_clients(&self) -> impl Iterator<Item = (&SdkProcess, String)> {
        let of_all_nodes = self.sdks.iter().map(|sdk| (sdk, ALL_NODES_CLIENT.to_owned()));
        (0..self.nodes)
            .flat_map(|node| self.config_clients_of_node(node))
            .chain(of_all_nodes)
    }

    /// The config clients that know only this node.
    pub(super) fn config_clients_of_node(&self, node: usize) -> impl Iterator<Item = (&SdkProcess, String)> {
        self.sdks.iter().map(move |sdk| (sdk, config_client(node)))
    }

    pub(super) async fn write_as_revoked_user(&self, trial: &ConditionTest) {
        let attempt = async |sdk: &SdkProcess| {
            let key = format!("revoked-{}", sdk.name);
            revocation::check_forbidden_write(
                trial,
                &key,
                write(sdk, REVOKED_USER_CLIENT, &key, Some(NEW_CONTENT))
                    .await
                    .is_ok(),
            );
        };
        join_all(self.sdks.iter().map(attempt)).await;
    }

    pub(super) async fn check_sdk_operations(&self, trial: &ConditionTest, target: &NodeUnderTest) {
        join_all(
            self.sdks
                .iter()
                .map(|sdk| check_sdk_operations(trial, target, sdk)),
        )
        .await;
    }

    /// Checks that a client configured with all nodes fails over from a lagging node, and receives notifications from
    /// the next node.
    pub(super) async fn check_failover(&self, trial: &ConditionTest, targets: &[NodeUnderTest]) {
        if targets.iter().any(|target| target.state == ReplicaState::Lagging) {
            for sdk in &self.sdks {
                trial
                    .try_operation("SDK failover from a lagging node", true, async || {
                        check_last_notification(trial, sdk, ALL_NODES_CLIENT)
                    })
                    .await;
            }
        }
    }

    /// Known client issue: after an outage of all its nodes, the Python SDK can reconnect twice at once, which cancels
    /// its own listener task.
    pub(super) async fn resume_python_listeners(&self) -> anyhow::Result<()> {
        for (sdk, client) in self.config_clients().filter(|(sdk, _)| sdk.name == "python3") {
            if sdk.call(&client, json!({"op": "resume"})).await? == true {
                log_progress(format!(
                    "  known client issue: python3 {client} has cancelled its listener task"
                ));
            }
        }
        Ok(())
    }

    /// Checks that all clients have recovered.
    pub(super) async fn verify(&self, trial: &ConditionTest, admins: &[Session]) -> anyhow::Result<()> {
        for sdk in &self.sdks {
            for client in (0..self.nodes)
                .map(config_client)
                .chain([ALL_NODES_CLIENT.to_owned()])
            {
                check_last_notification(trial, sdk, &client)?;
                let key = format!("recovered-{}-{client}", sdk.name);
                let outcome = to_write_outcome(write(sdk, &client, &key, Some(NEW_CONTENT)).await);
                trial
                    .ledger
                    .record(TrackedItem::Config(key), Some(NEW_CONTENT), outcome)?;
            }
        }
        for admin in admins {
            let listed = admin.instances(SERVICE).await?;
            anyhow::ensure!(
                listed.len() == self.sdks.len() * self.nodes,
                "node {} lists {listed:?}",
                admin.spec.id
            );
        }
        self.verify_subscribers()
    }

    fn verify_subscribers(&self) -> anyhow::Result<()> {
        for sdk in &self.sdks {
            let events = sdk.events();
            for client in (0..self.nodes).map(naming_client) {
                let listed = events
                    .iter()
                    .rfind(|event| event.listener == client)
                    .and_then(|event| event.instances);
                anyhow::ensure!(
                    listed == Some(self.sdks.len() * self.nodes),
                    "{} {client} has {listed:?} instances",
                    sdk.name
                );
            }
        }
        Ok(())
    }
}

async fn check_sdk_operations(trial: &ConditionTest, target: &NodeUnderTest, sdk: &SdkProcess) {
    let (node, client) = (target.node, &config_client(target.node));
    // A single node with a wrong clock may reject the token of a client.
    let is_served = trial.condition.node_count() > 1;
    let read = async |key: &str| {
        let get = async || {
            let found = sdk
                .call(client, json!({"op": "get", "dataId": key, "group": GROUP}))
                .await?;
            Ok(found
                .as_str()
                .filter(|content| !content.is_empty())
                .map(str::to_owned))
        };
        let values = trial.ledger.possible_values(&TrackedItem::config(key));
        let is_current = is_served && target.state == ReplicaState::Current;
        if let Some(found) = trial
            .try_operation("config read through an SDK", is_current, get)
            .await
        {
            // After an error, SDKs return the value from their local cache.
            let verdict =
                match values.is_current(&found) || (!is_current && values.is_current_or_stale(&found)) {
                    true => Ok(()),
                    false => Err(anyhow::anyhow!("{} {client} got {found:?} for {key}", sdk.name)),
                };
            trial.record_check("config read through an SDK", verdict);
        }
    };
    let change = async |verb: &str, content: Option<&str>| {
        let key = config_data_id(sdk, verb, node);
        let attempt = async || {
            trial.ledger.record(
                TrackedItem::config(&key),
                content,
                to_write_outcome(write(sdk, client, &key, content).await),
            )
        };
        trial
            .try_operation(
                "config write through an SDK",
                is_served && target.is_writable,
                attempt,
            )
            .await;
    };
    let keep_instances = async || {
        let late = config_data_id(sdk, "late", node);
        register(sdk, node, &late).await?;
        for service in [SERVICE, &late] {
            let listed = target.admin.instances(service).await?;
            anyhow::ensure!(
                listed.contains(&instance_ip(sdk, node)),
                "node {} lists {listed:?} for {service}",
                node + 1
            );
        }
        Ok(())
    };
    tokio::join!(
        join_all([CHANGED_CONFIG, CREATED_CONFIG, MISSING_CONFIG].map(read)),
        change("publish", Some(NEW_CONTENT)),
        change("delete", None),
        trial.try_operation(
            "instance registration through an SDK",
            is_served && target.state != ReplicaState::Starting,
            keep_instances
        ),
    );
}

/// Checks that the last notification of a listener has the current content. SDKs differ in whether they send an initial
/// notification.
fn check_last_notification(trial: &ConditionTest, sdk: &SdkProcess, client: &str) -> anyhow::Result<()> {
    let last = sdk.events().into_iter().rfind(|event| event.listener == client);
    let content = last.map_or_else(|| Some(OLD_CONTENT.to_owned()), |event| event.content);
    anyhow::ensure!(
        trial
            .ledger
            .possible_values(&TrackedItem::config(CHANGED_CONFIG))
            .is_current(&content),
        "the listener of {} {client} last received {content:?}",
        sdk.name
    );
    Ok(())
}

async fn listen(sdk: &SdkProcess, client: &str, servers: &[SocketAddr]) -> anyhow::Result<()> {
    sdk.connect(client, servers, credentials(ADMIN)).await?;
    let get = json!({"op": "get", "dataId": CHANGED_CONFIG, "group": GROUP});
    retry(AVAILABILITY_TIMEOUT, || sdk.call(client, get.clone())).await?;
    let listen = json!({"op": "listen", "dataId": CHANGED_CONFIG, "group": GROUP, "listener": client});
    sdk.call(client, listen).await.map(drop)
}

/// Registers an instance through one node, and subscribes to the service on that node.
async fn register_and_subscribe(sdk: &SdkProcess, node: usize, server: SocketAddr) -> anyhow::Result<()> {
    let (client, mut options) = (naming_client(node), credentials(ADMIN));
    options["domain"] = "naming".into();
    sdk.connect(&client, &[server], options).await?;
    retry(AVAILABILITY_TIMEOUT, || register(sdk, node, SERVICE)).await?;
    let subscribe = json!({"op": "subscribe", "service": SERVICE, "group": "DEFAULT_GROUP", "clusters": [], "listener": client});
    sdk.call(&client, subscribe).await.map(drop)
}

async fn register(sdk: &SdkProcess, node: usize, service: &str) -> anyhow::Result<()> {
    let instance = json!({
        "ip": instance_ip(sdk, node), "port": 80, "weight": 1.0, "healthy": true, "enabled": true, "ephemeral": true,
        "cluster": "DEFAULT", "metadata": {},
    });
    let register = json!({"op": "register", "service": service, "group": "DEFAULT_GROUP", "clusters": [], "instance": instance});
    expect_success(sdk.call(&naming_client(node), register).await?)
}

/// Publishes a config, or deletes it if `content` is `None`.
async fn write(sdk: &SdkProcess, client: &str, key: &str, content: Option<&str>) -> anyhow::Result<()> {
    let command = match content {
        Some(content) => json!({"op": "publish", "dataId": key, "group": GROUP, "content": content}),
        None => json!({"op": "remove", "dataId": key, "group": GROUP}),
    };
    expect_success(sdk.call(client, command).await?)
}

fn expect_success(response: Value) -> anyhow::Result<()> {
    anyhow::ensure!(response == true, "the SDK returned {response}");
    Ok(())
}

fn credentials(user: &str) -> Value {
    json!({"username": user, "password": PASSWORD})
}

fn config_client(node: usize) -> String {
    format!("config-{}", node + 1)
}

fn naming_client(node: usize) -> String {
    format!("naming-{}", node + 1)
}

fn config_data_id(sdk: &SdkProcess, verb: &str, node: usize) -> String {
    format!("{verb}-{}-{node}", sdk.name)
}

fn instance_ip(sdk: &SdkProcess, node: usize) -> String {
    let position = SDKS.iter().position(|name| *name == sdk.name).unwrap_or_default();
    format!("198.51.100.{}", 1 + position * 10 + node)
}
