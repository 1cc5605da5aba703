//! Reads many configs over several connections, so that a distant server does not cost a round trip for each.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;

use crate::{Context, Failure};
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

/// Reads the configs with these groups and Data IDs. One that was deleted after its listing is omitted.
pub(super) async fn read_all(
    context: &Context,
    namespace: &str,
    names: BTreeSet<(String, String)>,
) -> Result<BTreeMap<(String, String), Config>, Failure> {
    let keys = Vec::from_iter(
        names
            .iter()
            .map(|(group, data_id)| (namespace, &**group, &**data_id)),
    );
    let mut reader = ConcurrentReader::new(&context.client);
    let mut configs = BTreeMap::new();
    for keys in keys.chunks(CONCURRENT_READS_MAX) {
        for (&(_, group, data_id), read) in keys.iter().zip(reader.read(keys).await) {
            configs.extend(read?.map(|config| ((group.to_owned(), data_id.to_owned()), config)));
        }
    }
    Ok(configs)
}
