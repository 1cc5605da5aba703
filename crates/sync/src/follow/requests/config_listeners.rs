//! Finds the applications that still listen to configs in the remote registry. Nothing else shows those that use HTTP and
//! register no instance.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::remaining_clients::RemoteClients;
use crate::follow::error::Result;
use crate::follow::key_format::{config_name_parts, config_path};
use crate::follow::pool::RemoteClientPool;
use client::{Client, Product};
use domain::api::sync::RemainingClient;
use domain::model::ConfigKey;
use engine::clock;

/// Nacos needs 0.2 s per config, and may have only two threads for that. It silently omits the listeners of a request
/// that has waited for a second.
const QUERY_CONCURRENCY: usize = 8;
/// Time after which no further config is queried. A warning counts the remaining ones.
const SEARCH_TIMEOUT: Duration = Duration::from_mins(2);
/// How long Nacos lists a long poll whose client has exited.
const LONG_POLL_TIMEOUT: Duration = Duration::from_secs(30);

/// The result of querying the listeners of configs.
#[derive(Default)]
struct ListenerSearch {
    /// The configs that have listeners, with their descriptions.
    listeners: BTreeMap<ConfigKey, Vec<String>>,
    /// The number of configs that were not queried.
    skipped: usize,
    /// Why configs were skipped.
    skip_reason: Option<String>,
}

impl RemoteClients {
    /// Adds each listener once, with the first of its configs.
    pub(super) async fn add_config_listeners(&mut self, pool: &mut RemoteClientPool) -> Result<()> {
        if pool.product == Product::RNacos {
            self.add_unseen("config listeners", "r-nacos does not list them".to_owned());
            return Ok(());
        }

        let mut keys = Vec::new();
        for id in &self.namespaces {
            let listed = pool.primary_client()?.configs(id.as_public_str(), "", "").await?;
            keys.extend(
                listed
                    .iter()
                    .map(|config| ConfigKey::new(id, &config.group, &config.data_id)),
            );
        }
        let mut search = search_listeners(pool, &keys).await;
        if let Some(reason) = &search.skip_reason {
            let reason = format!(
                "{} of {} configs were not checked: {reason}",
                search.skipped,
                keys.len()
            );
            self.add_unseen("config listeners", reason);
        }

        // An application that has just moved must not be the only reason for a failure.
        if self.remaining.is_empty() && !search.listeners.is_empty() && pool.product != Product::Own {
            sleep(LONG_POLL_TIMEOUT).await;
            let keys = Vec::from_iter(search.listeners.keys().cloned());
            let repeated = search_listeners(pool, &keys).await;
            if repeated.skipped == 0 {
                search = repeated;
            }
        }

        let mut first_configs = BTreeMap::new();
        for (key, listeners) in &search.listeners {
            for who in listeners {
                first_configs.entry(who).or_insert(key);
            }
        }
        for (who, key) in first_configs {
            self.remaining.insert(RemainingClient {
                service: config_path(key),
                kind: "listener".into(),
                who: who.clone(),
            });
        }
        Ok(())
    }
}

async fn search_listeners(pool: &mut RemoteClientPool, keys: &[ConfigKey]) -> ListenerSearch {
    let product = pool.product;
    let deadline = clock::now() + SEARCH_TIMEOUT;
    let mut requests = Vec::new();
    for (client, batch) in pool.distribute_work(keys, QUERY_CONCURRENCY) {
        requests.push(search_batch(client, product, batch, deadline));
    }

    let mut search = ListenerSearch::default();
    for part in join_all(requests).await {
        search.listeners.extend(part.listeners);
        search.skipped += part.skipped;
        search.skip_reason = search.skip_reason.or(part.skip_reason);
    }
    search
}

async fn search_batch(
    client: &mut Client,
    product: Product,
    keys: &[ConfigKey],
    deadline: Instant,
) -> ListenerSearch {
    let mut search = ListenerSearch::default();
    for key in keys {
        let listed = if clock::now() < deadline {
            let listed = client
                .listening_applications(config_name_parts(key), product)
                .await;
            listed.map_err(|error| error.to_string())
        } else {
            Err("the remote registry lists listeners too slowly".to_owned())
        };
        match listed {
            Ok(listeners) if listeners.is_empty() => {}
            Ok(listeners) => search.listeners.extend([(key.clone(), listeners)]),
            Err(reason) => {
                search.skipped += 1;
                search.skip_reason.get_or_insert(reason);
            }
        }
    }
    search
}
