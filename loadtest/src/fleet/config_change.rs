//! One config changes, and every listener reads it as soon as it is notified.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use harness::config_generator::ContentGenerator;
use harness::grpc::{ClientOptions, SdkClient, grpc_address, ignore_pushes, parse_success};
use harness::load::GROUP;
use harness::procfs;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ConfigChangeNotifyRequest,
    ConfigPublishRequest, ConfigPublishResponse, ConfigQueryRequest, ConfigQueryResponse, ListenContext,
};
use proto::nacos::{Message as _, Payload};
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const CONTENT_BYTES: usize = 10 << 10;
const CONCURRENT_CONNECTS_MAX: usize = 64;
/// Maximum time until all listeners have connected, or have read a change.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Maximum time for a server to finish its work after the last read.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause before a request is repeated that was rejected or returned the old content.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The first changes warm up the server and the connections.
const WARM_UP_CHANGES: u32 = 2;

/// The cost of one change.
#[derive(Debug, Clone, Copy)]
pub struct ConfigChangeResults {
    /// Time from the publish until the last listener has read the content.
    pub duration: Duration,
    /// CPU time of the server.
    pub cpu: Duration,
}

/// The shared state of the listeners.
struct Fleet {
    address: SocketAddr,
    data_id: String,
    contents: ContentGenerator,
    connects: Semaphore,
    /// Each listener reports when it listens, after each change that it has read, and if it fails.
    progress: mpsc::Sender<anyhow::Result<()>>,
}

/// Measures a number of changes on a running server.
pub async fn run(
    http: SocketAddr,
    pids: &[u32],
    listeners: usize,
    changes: u32,
) -> anyhow::Result<Vec<ConfigChangeResults>> {
    let (progress, mut reports) = mpsc::channel(listeners);
    let fleet = Arc::new(Fleet {
        address: grpc_address(http),
        data_id: format!("load.fleet.{}.{listeners}", std::process::id()),
        contents: ContentGenerator::new(1, CONTENT_BYTES),
        connects: Semaphore::new(CONCURRENT_CONNECTS_MAX),
        progress,
    });
    // Dropping the tasks closes their connections.
    let mut tasks = JoinSet::new();
    for _ in 0..listeners {
        let fleet = Arc::clone(&fleet);
        tasks.spawn(async move { fleet.progress.send(fleet.listen().await).await });
    }
    let mut wait_for_all = async || {
        for _ in 0..listeners {
            reports.recv().await.context("the listeners have stopped")??;
        }
        anyhow::Ok(())
    };
    timeout(TIMEOUT, wait_for_all())
        .await
        .context("not all listeners have connected")??;

    let mut publisher = SdkClient::open(fleet.address, ignore_pushes()).await?;
    let mut results = Vec::new();
    for version in 0..WARM_UP_CHANGES + changes {
        let before = procfs::usage(pids)?;
        let started = Instant::now();
        timeout(TIMEOUT, fleet.publish(&mut publisher, version))
            .await
            .context("publish")??;
        timeout(TIMEOUT, wait_for_all())
            .await
            .context("not all listeners have read the change")??;
        let duration = started.elapsed();
        procfs::wait_until_idle(pids, IDLE_TIMEOUT).await?;
        let cpu = procfs::usage(pids)?.since(before).cpu;
        if version >= WARM_UP_CHANGES {
            results.push(ConfigChangeResults { duration, cpu });
        }
    }
    Ok(results)
}

impl Fleet {
    async fn publish(&self, client: &mut SdkClient, version: u32) -> anyhow::Result<()> {
        let mut content = Vec::new();
        self.contents.write(0, version, &mut content);
        let request = ConfigPublishRequest {
            data_id: self.data_id.as_str().into(),
            group: GROUP.into(),
            content: String::from_utf8(content)?.into(),
            ..Default::default()
        };
        parse_success::<ConfigPublishResponse<'_>>(&client.send_request(&request).await?)?;
        Ok(())
    }

    /// Acts as one application. Returns only after an error.
    async fn listen(&self) -> anyhow::Result<()> {
        let changed = Arc::new(Notify::new());
        let notifier = Arc::clone(&changed);
        let on_push = Arc::new(move |push: &Payload| {
            if push.type_name() == ConfigChangeNotifyRequest::TYPE {
                notifier.notify_one();
            }
        });
        let permit = self.connects.acquire().await?;
        let mut client =
            SdkClient::open_with_options(ClientOptions::JAVA_CONFIG_CLIENT, self.address, on_push).await?;
        let mut md5 = String::new();
        self.is_outdated(&mut client, &md5).await?;
        drop(permit);
        self.progress.send(Ok(())).await?;

        let mut version = 0;
        loop {
            changed.notified().await;
            // Like the Java SDK, ask which config has changed, read it, and listen with its new MD5.
            if self.is_outdated(&mut client, &md5).await? {
                md5 = self.read(&mut client, version).await?;
                version += 1;
                self.progress.send(Ok(())).await?;
                changed.notify_one();
            }
        }
    }

    async fn is_outdated(&self, client: &mut SdkClient, md5: &str) -> anyhow::Result<bool> {
        let request = ConfigBatchListenRequest {
            config_listen_contexts: vec![ListenContext {
                data_id: self.data_id.as_str().into(),
                group: GROUP.into(),
                md5: md5.into(),
                ..Default::default()
            }],
            ..Default::default()
        };
        loop {
            let response = client.send_request(&request).await?;
            if let Ok(listed) = parse_success::<ConfigChangeBatchListenResponse<'_>>(&response) {
                return Ok(!listed.changed_configs.is_empty());
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Reads the config until it has this version, and returns its MD5.
    async fn read(&self, client: &mut SdkClient, version: u32) -> anyhow::Result<String> {
        let request = ConfigQueryRequest {
            data_id: self.data_id.as_str().into(),
            group: GROUP.into(),
            ..Default::default()
        };
        loop {
            let response = client.send_request(&request).await?;
            if let Ok(config) = parse_success::<ConfigQueryResponse<'_>>(&response)
                && self
                    .contents
                    .matches(0, version, config.content.unwrap_or_default().as_bytes())
            {
                return Ok(config.md5.context("the config has no MD5")?.into_owned());
            }
            sleep(RETRY_DELAY).await;
        }
    }
}
