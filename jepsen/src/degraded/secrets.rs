//! Applications that read configs with secrets from every node. One secret is rotated during the fault, and another is
//! created together with its config.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context as _;
use futures_util::future::join_all;
use serde_json::json;

use super::condition::ReplicaState;
use super::runner::{AVAILABILITY_TIMEOUT, ConditionTest, NodeUnderTest};
use super::sdks::Applications;
use super::testbed::Testbed;
use super::write_tracker::{TrackedItem, WriteTracker};
use crate::api::{GROUP, Outcome};
use crate::sdk::SdkProcess;
use crate::secrets::checker::ResponseChecker;
use crate::secrets::listeners::SecretListeners;
use crate::secrets::reading::{ReadResult, ReadRoute};
use crate::secrets::{self, APPLICATION_USER, SecretConfig};
use crate::session::{Session, retry};

/// The secrets of one cluster, and their readers and listeners.
#[derive(Debug)]
pub(super) struct SecretProbe {
    /// A config that every node has before the fault.
    pub(super) rotated: SecretConfig,
    /// A config that is created during the fault.
    pub(super) created: SecretConfig,
    /// The value in [`SecretProbe::rotated`] before the fault.
    pub(super) initial_value: u32,
    pub(super) checker: Arc<ResponseChecker>,
    /// The session of the application on each node, from before the fault.
    pub(super) applications: Vec<Session>,
    pub(super) listeners: SecretListeners,
    /// Tracks the content of the configs after their secret references are resolved.
    contents: WriteTracker,
    /// Whether the publish of [`SecretProbe::created`] was acknowledged.
    is_created: AtomicBool,
}

impl SecretProbe {
    /// Creates the first secret and its config, and waits until all listeners have it.
    pub(super) async fn prepare(
        bed: &Testbed,
        admin: &Session,
        sdks: &Applications,
    ) -> anyhow::Result<SecretProbe> {
        let specs: Vec<_> = bed.nodes().map(|node| bed.node_spec(node).clone()).collect();
        let applications = secrets::create_application_sessions(admin, &specs).await?;
        let (rotated, checker) = (SecretConfig::new("rotated-secret", "rotated"), Arc::default());
        let contents = WriteTracker::default();
        let initial_value = retry(AVAILABILITY_TIMEOUT, || set(admin, &rotated, &checker, &contents)).await?;
        retry(AVAILABILITY_TIMEOUT, || rotated.publish(admin)).await?;
        let withheld = checker.value_to_withhold();
        retry(AVAILABILITY_TIMEOUT, || {
            secrets::propose(admin, &rotated.secret, withheld)
        })
        .await?;
        for application in &applications {
            let read = || {
                read_value(
                    &checker,
                    application,
                    ReadRoute::HttpV1,
                    &rotated,
                    Some("linearizable"),
                )
            };
            retry(AVAILABILITY_TIMEOUT, read).await?;
        }
        let probe = SecretProbe {
            listeners: SecretListeners::start(&applications, std::slice::from_ref(&rotated), &checker),
            rotated,
            created: SecretConfig::new("created-secret", "created"),
            initial_value,
            checker,
            applications,
            contents,
            is_created: AtomicBool::new(false),
        };
        for (sdk, client) in sdks.config_clients() {
            retry(AVAILABILITY_TIMEOUT, || probe.read_through_sdk(sdk, &client)).await?;
            let (data_id, listener) = (&probe.rotated.data_id, listener_name(&client));
            let listen = json!({"op": "listen", "dataId": data_id, "group": GROUP, "listener": listener});
            sdk.call(&client, listen).await?;
        }
        retry(AVAILABILITY_TIMEOUT, async || {
            probe.check_listeners(sdks, initial_value)
        })
        .await?;
        Ok(probe)
    }

    /// Rotates the first secret, and creates the second one and its config.
    pub(super) async fn write_during_fault(&self, trial: &ConditionTest, admin: &Session) {
        let is_required = trial.condition.accepts_writes_between_phases();
        let rotate = async {
            for _ in 0..trial.condition.rotation_count() {
                trial
                    .try_operation("secret rotation", is_required, || self.rotate(admin))
                    .await;
            }
        };
        let create = async || {
            set(admin, &self.created, &self.checker, &self.contents).await?;
            self.created.publish(admin).await?;
            self.is_created.store(true, Ordering::Relaxed);
            Ok(())
        };
        tokio::join!(
            rotate,
            trial.try_operation("secret creation", is_required, create)
        );
    }

    /// Sets the first secret to a new value, and returns the value.
    pub(super) async fn rotate(&self, admin: &Session) -> anyhow::Result<u32> {
        set(admin, &self.rotated, &self.checker, &self.contents).await
    }

    /// Records that a restore has brought back an earlier value of the first secret.
    pub(super) fn record_restore(&self, value: u32) -> anyhow::Result<()> {
        let (item, content) = (
            TrackedItem::config(&self.rotated.data_id),
            self.rotated.resolved_content(value),
        );
        self.contents.record(item, Some(&content), Outcome::Done(()))
    }

    /// Reads the configs from one node on every read route and through every SDK.
    pub(super) async fn check_node(
        &self,
        trial: &ConditionTest,
        bed: &Testbed,
        target: &NodeUnderTest,
        sdks: &Applications,
    ) {
        let has_key = !trial.condition.lacks_secret_key(target.node == bed.affected);
        // A node with a wrong clock rejects an old token, and a node that is starting may reject a login.
        let application = &Session::login(&target.admin.spec, APPLICATION_USER)
            .await
            .unwrap_or_else(|_| self.applications[target.node].clone());
        let reads = self
            .configs()
            .flat_map(|config| ReadRoute::ALL.map(|route| (config, route)));
        let reads = reads.map(|(config, route)| async move {
            let check = || self.check_read(application, target.state, has_key, config, route);
            match target.state {
                ReplicaState::Current => trial.try_operation("read with a secret", true, check).await,
                _ => trial.record_check("read with a secret", check().await),
            }
        });
        let is_current =
            has_key && target.state == ReplicaState::Current && trial.condition.clock_offset_seconds() == 0;
        let sdk_reads = sdks
            .config_clients_of_node(target.node)
            .map(|(sdk, client)| async move {
                // After an error, SDKs fail or return the content from their local cache.
                let read = async || {
                    let value = self.read_through_sdk(sdk, &client).await?;
                    self.check_current(&format!("{} {client}", sdk.name), &self.rotated, value)
                };
                trial
                    .try_operation("read with a secret through an SDK", is_current, read)
                    .await
            });
        tokio::join!(join_all(reads), join_all(sdk_reads));
    }

    /// Checks that the response is valid for the state of the node.
    async fn check_read(
        &self,
        application: &Session,
        state: ReplicaState,
        has_key: bool,
        config: &SecretConfig,
        route: ReadRoute,
    ) -> anyhow::Result<()> {
        let result = route.read(application, &config.data_id, None).await;
        let is_new = config.data_id == self.created.data_id;
        // An isolated node cannot know about a config that was created after it lost contact.
        if is_new && state == ReplicaState::Isolated && result == ReadResult::NotFound {
            return Ok(());
        }
        let reader = route.reader_name(application);
        let is_allowed = match (state, self.checker.check(&reader, config, &result)) {
            _ if !has_key => {
                matches!(&result, ReadResult::Unavailable(reason) if reason.contains("cannot decrypt"))
            }
            (ReplicaState::Current, Some(value)) => return self.check_current(&reader, config, value),
            (ReplicaState::Current, None) => false,
            (ReplicaState::Isolated, None) => is_new,
            (ReplicaState::Lagging | ReplicaState::Starting, _) | (ReplicaState::Isolated, Some(_)) => true,
        };
        anyhow::ensure!(
            is_allowed,
            "{reader} (state: {}) returned {result:?} for {}",
            state.label(),
            config.data_id
        );
        Ok(())
    }

    /// Checks that every route of every node returns the current values, and that all listeners have received them.
    pub(super) async fn verify(&self, sdks: &Applications) -> anyhow::Result<()> {
        for application in &self.applications {
            for (config, route) in self
                .configs()
                .flat_map(|config| ReadRoute::ALL.map(|route| (config, route)))
            {
                self.check_read(application, ReplicaState::Current, true, config, route)
                    .await?;
            }
        }
        self.check_listeners(sdks, self.read_latest_value(&self.applications[0]).await?)?;
        self.listeners.check_md5s().await
    }

    /// Reads the value of the first secret linearizably.
    pub(super) async fn read_latest_value(&self, application: &Session) -> anyhow::Result<u32> {
        read_value(
            &self.checker,
            application,
            ReadRoute::HttpV1,
            &self.rotated,
            Some("linearizable"),
        )
        .await
    }

    /// Checks that all listeners have this value of the first secret.
    pub(super) fn check_listeners(&self, sdks: &Applications, value: u32) -> anyhow::Result<()> {
        self.listeners.check_value(&self.rotated, value)?;
        for (sdk, client) in sdks.config_clients() {
            // SDKs differ in whether they send an initial notification.
            let last = self.notified_values(sdk, &client).pop();
            anyhow::ensure!(
                last.unwrap_or(Some(self.initial_value)) == Some(value),
                "the listener of {} {client} last received value {last:?}, expected {value}",
                sdk.name
            );
        }
        Ok(())
    }

    /// The wrong responses and notifications of the entire test.
    pub(super) fn violations(&self, sdks: &Applications) -> Vec<String> {
        for (sdk, client) in sdks.config_clients() {
            self.notified_values(sdk, &client);
        }
        self.checker.violations()
    }

    /// The configs that are known to exist.
    pub(super) fn configs(&self) -> impl Iterator<Item = &SecretConfig> {
        let created = self.is_created.load(Ordering::Relaxed).then_some(&self.created);
        std::iter::once(&self.rotated).chain(created)
    }

    fn check_current(&self, reader: &str, config: &SecretConfig, value: u32) -> anyhow::Result<()> {
        let values = self
            .contents
            .possible_values(&TrackedItem::config(&config.data_id));
        anyhow::ensure!(
            values.is_current(&Some(config.resolved_content(value))),
            "{reader} got value {value}, expected {values:?}"
        );
        Ok(())
    }

    async fn read_through_sdk(&self, sdk: &SdkProcess, client: &str) -> anyhow::Result<u32> {
        let get = json!({"op": "get", "dataId": self.rotated.data_id, "group": GROUP});
        let (reader, result) = (
            format!("{} {client}", sdk.name),
            sdk_result(sdk.call(client, get).await?.as_str()),
        );
        let value = self.checker.check(&reader, &self.rotated, &result);
        value.with_context(|| format!("{reader} got {result:?}"))
    }

    /// Checks each notification of an SDK's listener. Returns the secret value in each; `None` for an invalid
    /// notification.
    fn notified_values(&self, sdk: &SdkProcess, client: &str) -> Vec<Option<u32>> {
        let (name, reader) = (
            listener_name(client),
            format!("the listener of {} {client}", sdk.name),
        );
        let events = sdk.events().into_iter().filter(|event| event.listener == name);
        events
            .map(|event| {
                self.checker
                    .check(&reader, &self.rotated, &sdk_result(event.content.as_deref()))
            })
            .collect()
    }
}

/// Sets the secret of a config to a new value, and records the outcome. Returns the value if it was acknowledged.
async fn set(
    admin: &Session,
    config: &SecretConfig,
    checker: &ResponseChecker,
    contents: &WriteTracker,
) -> anyhow::Result<u32> {
    let value = checker.value_to_release(&config.secret);
    let outcome = secrets::set(admin, &config.secret, value).await.map(drop);
    contents.record(
        TrackedItem::config(&config.data_id),
        Some(&config.resolved_content(value)),
        outcome,
    )?;
    Ok(value)
}

pub(super) async fn read_value(
    checker: &ResponseChecker,
    application: &Session,
    route: ReadRoute,
    config: &SecretConfig,
    consistency: Option<&str>,
) -> anyhow::Result<u32> {
    let (reader, result) = (
        route.reader_name(application),
        route.read(application, &config.data_id, consistency).await,
    );
    let value = checker.check(&reader, config, &result);
    value.with_context(|| format!("{reader} returned {result:?} for {}", config.data_id))
}

/// SDKs report a missing config as null or as empty content.
fn sdk_result(content: Option<&str>) -> ReadResult {
    match content {
        None | Some("") => ReadResult::NotFound,
        Some(content) => ReadResult::Content {
            content: content.to_owned(),
            md5: None,
        },
    }
}

fn listener_name(client: &str) -> String {
    format!("secret-{client}")
}
