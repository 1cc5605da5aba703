//! Stores the configs that a run needs, and checks after the run whether acknowledged writes exist.

use std::net::SocketAddr;

use anyhow::Context as _;
use tokio::time::{Instant, sleep, timeout};

use crate::config_generator::ContentGenerator;
use crate::http::Connection;
use crate::load::results::ErrorCounts;
use crate::load::{
    CATCH_UP_TIMEOUT, LoadPlan, RECONNECT_DELAY, REQUEST_TIMEOUT, data_id, get_request, publish_request,
};

/// Number of connections that publish or verify the configs.
const SETUP_CONNECTIONS: usize = 32;

/// Publishes version 0 of every key, and waits until every node returns the last published configs.
pub async fn publish_all(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    contents: &ContentGenerator,
) -> anyhow::Result<()> {
    let keys: Vec<u32> = (0..plan.keys).collect();
    publish(plan, addresses, contents, &keys, 0).await?;
    let last = plan.keys.saturating_sub(SETUP_CONNECTIONS as u32)..plan.keys;
    for address in addresses {
        let mut connection = plan.connect(*address, 0).await?;
        for key in last.clone() {
            let found = wait_for_version(plan, contents, *address, &mut connection, key, 0).await?;
            anyhow::ensure!(
                found,
                "{address} does not return a config published before the run (key {key})"
            );
        }
    }
    Ok(())
}

/// Publishes one version of these keys over several connections.
pub async fn publish(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    contents: &ContentGenerator,
    keys: &[u32],
    version: u32,
) -> anyhow::Result<()> {
    let mut connections = Vec::new();
    for (number, address) in addresses.iter().cycle().take(SETUP_CONNECTIONS).enumerate() {
        let connection = plan.connect(*address, number).await?;
        connections.push((number, connection));
    }
    let publish = connections
        .into_iter()
        .map(|(number, mut connection)| async move {
            let (mut request, mut form, mut content) = (Vec::new(), Vec::new(), Vec::new());
            for &key in keys.iter().skip(number).step_by(SETUP_CONNECTIONS) {
                content.clear();
                contents.write(key, version, &mut content);
                publish_request(
                    &mut request,
                    &mut form,
                    &plan.addresses[number % addresses.len()],
                    plan,
                    key,
                    &content,
                );
                let response = timeout(REQUEST_TIMEOUT, connection.exchange(&request))
                    .await
                    .context("publish before the run timed out")??;
                anyhow::ensure!(
                    response.status == 200,
                    "publish before the run failed: {} {}",
                    response.status,
                    response.text()
                );
            }
            anyhow::Ok(())
        });
    join_all(publish).await.map(drop)
}

/// Checks that every node returns the last acknowledged version of every key. `versions` contains (key, version) pairs.
pub async fn read_back(
    plan: &LoadPlan,
    addresses: &[SocketAddr],
    contents: &ContentGenerator,
    acknowledged: &[(u32, u32)],
) -> anyhow::Result<ErrorCounts> {
    let mut errors = ErrorCounts::default();
    for address in addresses {
        let lost = (0..SETUP_CONNECTIONS).map(|helper| async move {
            let mut missing = Vec::new();
            let mut connection = plan.connect(*address, helper).await?;
            for (key, version) in acknowledged.iter().skip(helper).step_by(SETUP_CONNECTIONS) {
                if !wait_for_version(plan, contents, *address, &mut connection, *key, *version).await? {
                    missing.push((*key, *version));
                }
            }
            anyhow::Ok(missing)
        });
        for (key, version) in join_all(lost).await?.into_iter().flatten() {
            errors.lost += 1;
            errors.first.get_or_insert_with(|| {
                format!(
                    "{} version {version} was acknowledged but is missing on {address}",
                    data_id(plan, key)
                )
            });
        }
    }
    Ok(errors)
}

/// True if the node at this address returns this version of the key within [`CATCH_UP_TIMEOUT`].
async fn wait_for_version(
    plan: &LoadPlan,
    contents: &ContentGenerator,
    address: SocketAddr,
    connection: &mut Connection,
    key: u32,
    version: u32,
) -> anyhow::Result<bool> {
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    let mut request = Vec::new();
    get_request(&mut request, &address.to_string(), plan, key);
    loop {
        let response = timeout(REQUEST_TIMEOUT, connection.exchange(&request))
            .await
            .context("the read-back request timed out")??;
        if response.status == 200 && contents.matches(key, version, response.body) {
            return Ok(true);
        }
        if Instant::now() > deadline {
            return Ok(false);
        }
        sleep(RECONNECT_DELAY).await;
    }
}

/// Runs the futures concurrently on this task. Returns their results, or the first error.
pub async fn join_all<T, F>(futures: impl Iterator<Item = F>) -> anyhow::Result<Vec<T>>
where
    F: Future<Output = anyhow::Result<T>>,
{
    let mut pending: Vec<_> = futures.map(|future| (Box::pin(future), None)).collect();
    std::future::poll_fn(|context| {
        let mut waiting = false;
        for (future, result) in pending.iter_mut().filter(|(_, result)| result.is_none()) {
            match future.as_mut().poll(context) {
                std::task::Poll::Ready(value) => *result = Some(value),
                std::task::Poll::Pending => waiting = true,
            }
        }
        if waiting {
            std::task::Poll::Pending
        } else {
            std::task::Poll::Ready(())
        }
    })
    .await;
    pending.into_iter().filter_map(|(_, result)| result).collect()
}
