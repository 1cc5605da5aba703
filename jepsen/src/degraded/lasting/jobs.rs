//! Measures how late the cluster expires a lock, publishes a scheduled release, and marks a dead instance.

use std::time::Duration;

use harness::grpc::{SdkClient, grpc_address, ignore_pushes};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::applications::list;
use super::proxy::ADDRESS;
use crate::cluster::START_TIMEOUT;
use crate::degraded::http::NEW_CONTENT;
use crate::degraded::scheduled_jobs::schedule_release;
use crate::session::{Session, retry};

/// When the jobs become due: before any node can have noticed the fault.
const DUE_AFTER: Duration = Duration::from_secs(3);
/// With this many services, every node checks some in each phase of a crash loop.
const CHECKED_SERVICES: usize = 100;
/// The second instance keeps each service above its protection threshold.
const CHECKED_PORTS: [u16; 2] = [3_306, 3_307];
const NAME: &str = "job";

#[derive(Debug)]
pub(super) struct Jobs {
    backends: Vec<JoinSet<()>>,
    _lock_holder: SdkClient,
}

impl Jobs {
    pub(super) async fn prepare(admin: &Session) -> anyhow::Result<Jobs> {
        let mut backends = Vec::new();
        for port in CHECKED_PORTS {
            let listener = TcpListener::bind((ADDRESS.ip(), port)).await?;
            backends.push(JoinSet::from_iter([async move {
                while listener.accept().await.is_ok() {}
            }]));
            for service in services() {
                let (ip, port) = (ADDRESS.ip().to_string(), port.to_string());
                let instance = [
                    ("serviceName", &*service),
                    ("ip", &ip),
                    ("port", &port),
                    ("ephemeral", "false"),
                ];
                admin
                    .request_ok("POST", "/nacos/v1/ns/instance", &instance)
                    .await?;
            }
        }
        retry(START_TIMEOUT, || check_healthy_count(admin, 2)).await?;
        schedule_release(admin, NAME, DUE_AFTER).await?;
        Ok(Jobs {
            backends,
            _lock_holder: acquire_lock(admin).await?,
        })
    }

    /// Does nothing without a `start`.
    pub(super) async fn measure_delays(
        mut self,
        admin: &Session,
        start: Option<Instant>,
    ) -> Vec<(&'static str, Duration)> {
        let Some(due) = start.map(|start| start + DUE_AFTER) else {
            return Vec::new();
        };
        sleep_until(due).await;
        self.backends.pop();
        let is_released = async || {
            anyhow::ensure!(admin.read(NAME).await?.as_deref() == Some(NEW_CONTENT));
            Ok(())
        };
        let (lock, release, check) = tokio::join!(
            delay(due, || acquire_lock(admin)),
            delay(due, is_released),
            delay(due, || check_healthy_count(admin, 1)),
        );
        vec![
            ("lock expiry", lock),
            ("scheduled release", release),
            ("health check", check),
        ]
    }
}

async fn delay<T, F: Future<Output = anyhow::Result<T>>>(due: Instant, check: impl Fn() -> F) -> Duration {
    retry(START_TIMEOUT, check)
        .await
        .map_or(START_TIMEOUT, |_| due.elapsed())
}

fn services() -> impl Iterator<Item = String> {
    (0..CHECKED_SERVICES).map(|number| format!("database-{number}"))
}

async fn acquire_lock(admin: &Session) -> anyhow::Result<SdkClient> {
    let mut client = SdkClient::open(grpc_address(admin.spec.address()), ignore_pushes()).await?;
    admin.acquire_lock(&mut client, NAME).await.map(|()| client)
}

async fn check_healthy_count(admin: &Session, count: usize) -> anyhow::Result<()> {
    for service in services() {
        let healthy = list(admin, &service).await?;
        anyhow::ensure!(
            healthy.len() == count,
            "{service} has the healthy ports {healthy:?}"
        );
    }
    Ok(())
}
