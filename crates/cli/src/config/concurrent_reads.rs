//! Reads many configs over several connections, so that a distant server does not cost a round trip for each.

use futures_util::future::join_all;

use client::{Client, ClientError, Config, ResourceKey};

/// Maximum number of configs that are read at a time. Their sizes are unknown, and each can have 10 MiB.
pub(super) const CONCURRENT_READS_MAX: usize = 8;

/// The result of reading a config; `None` if it does not exist.
pub(super) type ConfigRead = Result<Option<Config>, ClientError>;

/// Clients that connect on their first request.
pub(super) struct ConcurrentReader(Vec<Client>);

impl ConcurrentReader {
    pub(super) fn new(client: &Client) -> ConcurrentReader {
        ConcurrentReader(vec![client.clone(); CONCURRENT_READS_MAX])
    }

    /// Reads up to [`CONCURRENT_READS_MAX`] configs, and returns the results in the same order.
    pub(super) async fn read(&mut self, keys: &[ResourceKey<'_>]) -> Vec<ConfigRead> {
        assert!(keys.len() <= CONCURRENT_READS_MAX);
        let reads = self.0.iter_mut().zip(keys);
        join_all(reads.map(|(client, key)| client.get_config(*key))).await
    }
}
