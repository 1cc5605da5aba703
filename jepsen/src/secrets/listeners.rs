//! A long poll and a gRPC listener on each node, for configs that use secrets.
//!
//! A listener reads a config only when its node reports a change, and compares MD5s again only after a notification or
//! an error. A missed notification therefore leaves it with an old value.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::try_join_all;
use harness::grpc::{PushHandler, SdkClient, grpc_address, ignore_pushes, parse_success};
use harness::http::encode_form;
use harness::load::CONFIGS_PATH;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ConfigChangeNotifyRequest, ListenContext,
};
use proto::nacos::remote::ConnectResetRequest;
use proto::nacos::{Message as _, request_frame};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::SecretConfig;
use super::checker::ResponseChecker;
use super::reading::{self, READ_TIMEOUT, ReadResult, ReadRoute};
use crate::api::{Client, GROUP, Outcome, Reply, md5_hex};
use crate::session::{FORM_CONTENT_TYPE, Session};

/// Time for which the server may hold a poll. It is longer than every timeout for convergence, so that the next poll
/// cannot hide a missed notification.
const POLL_HOLD_TIME: Duration = Duration::from_secs(119);

/// Pause between two comparisons of MD5s, and after an error.
const LISTEN_DELAY: Duration = Duration::from_millis(200);

/// The running listeners. Dropping this value stops them.
#[derive(Debug)]
pub(crate) struct SecretListeners {
    listeners: Vec<Arc<Listener>>,
    tasks: Vec<JoinHandle<()>>,
}

#[derive(Clone, Copy, Debug)]
enum Protocol {
    Http,
    Grpc,
}

/// One listener on one node.
#[derive(Debug)]
pub(crate) struct Listener {
    /// Describes the listener and its node.
    name: String,
    protocol: Protocol,
    application: Session,
    configs: Vec<SecretConfig>,
    checker: Arc<ResponseChecker>,
    /// The value of the secret that was read last, by Data ID.
    values: Mutex<BTreeMap<String, u32>>,
    changes: AtomicUsize,
    reconnect_requests: AtomicUsize,
}

impl SecretListeners {
    /// Starts two listeners on the node of each session. Every node must have the configs.
    pub(crate) fn start(
        applications: &[Session],
        configs: &[SecretConfig],
        checker: &Arc<ResponseChecker>,
    ) -> SecretListeners {
        let (mut listeners, mut tasks) = (Vec::new(), Vec::new());
        let kinds = [(Protocol::Http, "long poll"), (Protocol::Grpc, "gRPC listener")];
        for application in applications {
            let [polling, streaming] = kinds.map(|(protocol, kind)| {
                Arc::new(Listener {
                    name: format!("the {kind} on node {}", application.spec.id),
                    protocol,
                    application: application.clone(),
                    configs: configs.to_vec(),
                    checker: Arc::clone(checker),
                    values: Mutex::default(),
                    changes: AtomicUsize::new(0),
                    reconnect_requests: AtomicUsize::new(0),
                })
            });
            listeners.extend([Arc::clone(&polling), Arc::clone(&streaming)]);
            tasks.push(tokio::spawn(polling.listen_over_http()));
            tasks.push(tokio::spawn(streaming.listen_over_grpc()));
        }
        SecretListeners { listeners, tasks }
    }

    /// The listeners on the node with this ID.
    pub(crate) fn on_node(&self, id: u64) -> impl Iterator<Item = &Arc<Listener>> {
        let listeners = self.listeners.iter();
        listeners.filter(move |listener| listener.application.spec.id == id)
    }

    /// Number of secret value changes that the listeners have received.
    pub(crate) fn change_count(&self) -> usize {
        let listeners = self.listeners.iter();
        listeners
            .map(|listener| listener.changes.load(Ordering::Relaxed))
            .sum()
    }

    /// Checks that every listener has received this secret value.
    pub(crate) fn check_value(&self, config: &SecretConfig, value: u32) -> anyhow::Result<()> {
        let mut listeners = self.listeners.iter();
        listeners.try_for_each(|listener| listener.check_value(config, value))
    }

    /// Checks that no node reports a change for the content that its listeners have, on either protocol. A reported
    /// change would mean that the node does not compare the MD5 of the resolved content. The listeners must already
    /// have the current secret values.
    pub(crate) async fn check_md5s(&self) -> anyhow::Result<()> {
        try_join_all(self.listeners.iter().map(|listener| listener.check_md5s()))
            .await
            .map(drop)
    }
}

impl Drop for SecretListeners {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl Listener {
    pub(crate) fn check_value(&self, config: &SecretConfig, value: u32) -> anyhow::Result<()> {
        let found = self.values().get(&config.data_id).copied();
        anyhow::ensure!(
            found == Some(value),
            "{} has value {found:?} in config {}, expected {value}",
            self.name,
            config.data_id
        );
        Ok(())
    }

    /// Whether the node has asked this listener to move to another node. The listener stays, like a client that knows
    /// only one address.
    pub(crate) fn was_asked_to_reconnect(&self) -> bool {
        self.reconnect_requests.load(Ordering::Relaxed) > 0
    }

    async fn check_md5s(&self) -> anyhow::Result<()> {
        let changed = match self.protocol {
            Protocol::Http => self.poll_without_waiting().await?,
            Protocol::Grpc => {
                let address = grpc_address(self.application.spec.address());
                let compare = async {
                    self.compare_md5s(&mut SdkClient::open(address, ignore_pushes()).await?)
                        .await
                };
                timeout(READ_TIMEOUT, compare).await??.join(", ")
            }
        };
        anyhow::ensure!(
            changed.is_empty(),
            "{} has the current content, but the node reports a change of {changed}",
            self.name
        );
        Ok(())
    }

    /// Sends a long poll that returns immediately. Returns the list of changed configs.
    async fn poll_without_waiting(&self) -> anyhow::Result<String> {
        let entry = |config: &SecretConfig| {
            format!(
                "{}\u{2}{GROUP}\u{2}{}\u{1}",
                config.data_id,
                self.cached_md5(config)
            )
        };
        let listening: String = self.configs.iter().map(entry).collect();
        let (path, form) = (
            format!("{CONFIGS_PATH}/listener"),
            encode_form(&[("Listening-Configs", &listening)]),
        );
        let headers = format!(
            "{FORM_CONTENT_TYPE}Long-Pulling-Timeout: 1000\r\nLong-Pulling-Timeout-No-Hangup: true\r\n"
        );
        match self.application.send("POST", &path, &headers, &form).await {
            Outcome::Done(Reply { status: 200, body }) => Ok(body.trim().to_owned()),
            other => anyhow::bail!("{} got {other:?}", self.name),
        }
    }

    async fn listen_over_http(self: Arc<Self>) {
        let mut client = Client::new(self.application.spec.address(), POLL_HOLD_TIME + READ_TIMEOUT)
            .with_long_poll_token(&self.application.token);
        loop {
            let cached: Vec<_> = self
                .configs
                .iter()
                .map(|config| (config, self.cached_content(config)))
                .collect();
            let cached = cached
                .iter()
                .map(|(config, content)| (config.data_id.as_str(), content.as_deref()));
            if let Outcome::Done(changed) = client.long_poll(cached, POLL_HOLD_TIME).await {
                for config in self
                    .configs
                    .iter()
                    .filter(|config| changed.contains(&config.data_id))
                {
                    let result = ReadRoute::HttpV1
                        .read(&self.application, &config.data_id, None)
                        .await;
                    self.store(config, &result);
                }
            }
            sleep(LISTEN_DELAY).await;
        }
    }

    async fn listen_over_grpc(self: Arc<Self>) {
        loop {
            // Errors are expected during faults. A listener that never recovers fails the check for convergence.
            drop(self.listen_on_new_connection().await);
            sleep(LISTEN_DELAY).await;
        }
    }

    async fn listen_on_new_connection(self: &Arc<Self>) -> anyhow::Result<()> {
        let notified = Arc::new(Notify::new());
        let address = grpc_address(self.application.spec.address());
        let mut sdk = timeout(
            READ_TIMEOUT,
            SdkClient::open(address, self.push_handler(&notified)),
        )
        .await??;
        while sdk.is_usable() {
            let changed = timeout(READ_TIMEOUT, self.compare_md5s(&mut sdk)).await??;
            for config in self
                .configs
                .iter()
                .filter(|config| changed.contains(&config.data_id))
            {
                let read = reading::query(&mut sdk, &self.application, &config.data_id, None);
                self.store(config, &reading::with_timeout(read).await);
            }
            if changed.is_empty() {
                tokio::select! {
                    () = notified.notified() => {}
                    () = sdk.wait_until_closed() => {}
                }
            }
            sleep(LISTEN_DELAY).await;
        }
        Ok(())
    }

    fn push_handler(self: &Arc<Self>, notified: &Arc<Notify>) -> PushHandler {
        let (listener, notified) = (Arc::clone(self), Arc::clone(notified));
        Arc::new(move |push| match push.type_name() {
            ConfigChangeNotifyRequest::TYPE => notified.notify_one(),
            ConnectResetRequest::TYPE => drop(listener.reconnect_requests.fetch_add(1, Ordering::Relaxed)),
            _ => {}
        })
    }

    /// Sends a listen request. Returns the Data IDs of the configs that have changed.
    async fn compare_md5s(&self, sdk: &mut SdkClient) -> anyhow::Result<Vec<String>> {
        let contexts = self.configs.iter().map(|config| ListenContext {
            data_id: config.data_id.as_str().into(),
            group: GROUP.into(),
            tenant: "".into(),
            md5: self.cached_md5(config).into(),
        });
        let request = ConfigBatchListenRequest {
            listen: true,
            config_listen_contexts: contexts.collect(),
            ..ConfigBatchListenRequest::default()
        };
        let headers = [("accessToken", self.application.token.as_str())];
        let response = sdk.call(request_frame(&request, &headers, "")).await?;
        let changed = parse_success::<ConfigChangeBatchListenResponse<'_>>(&response)?.changed_configs;
        Ok(changed.into_iter().map(|key| key.data_id.into_owned()).collect())
    }

    fn cached_md5(&self, config: &SecretConfig) -> String {
        self.cached_content(config)
            .as_deref()
            .map(md5_hex)
            .unwrap_or_default()
    }

    fn cached_content(&self, config: &SecretConfig) -> Option<String> {
        let value = self.values().get(&config.data_id).copied();
        value.map(|value| config.resolved_content(value))
    }

    fn store(&self, config: &SecretConfig, result: &ReadResult) {
        if let Some(value) = self.checker.check(&self.name, config, result) {
            let previous = self.values().insert(config.data_id.clone(), value);
            if previous.is_some_and(|previous| previous != value) {
                self.changes.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    fn values(&self) -> MutexGuard<'_, BTreeMap<String, u32>> {
        self.values.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
