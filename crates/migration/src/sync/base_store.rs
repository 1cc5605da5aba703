//! The storage that a remote write needs. The sync uses the log, and an export the HTTP API.

use client::ClientError;
use domain::follow::{ItemBase, SyncKey};

use crate::item::Config;

/// Where a command keeps the bases of one registry.
pub trait BaseStore: Send {
    /// The error type of the command.
    type Error: From<ClientError> + Send;

    /// Replaces the base that has the revision of `base`. Returns the new revision, or `None` if the base has changed.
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
