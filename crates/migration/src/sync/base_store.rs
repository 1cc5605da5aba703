//! Stores the bases during a remote write. The sync writes them to the Raft log; an export uses the HTTP API.

use client::ClientError;
use domain::follow::{ItemBase, SyncKey};

use crate::item::Config;

/// Storage for the sync bases of one registry.
pub trait BaseStore: Send {
    /// The error type of the sync or export that uses the store.
    type Error: From<ClientError> + Send;

    /// Stores `base` if the stored base still has the revision `base.revision`. Returns the new revision, or `None` if
    /// the revisions differ.
    fn put(
        &mut self,
        key: &SyncKey,
        base: ItemBase,
    ) -> impl Future<Output = Result<Option<u64>, Self::Error>> + Send;

    /// Adds remote content that is about to be overwritten to the local history.
    fn save_overwritten(&mut self, config: Config) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Whether content that Nacos has decrypted may be stored.
    fn stores_plaintext(&self) -> bool;
}
