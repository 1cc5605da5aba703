//! The write protocol that import, export and `rnacos follow` share.
//!
//! 1. Read the bases of an item, then both versions. A failed read is [`ReadResult::Unknown`], and ends the attempt.
//! 2. [`Comparison::new`] decides what to write.
//! 3. A local write is one log entry that checks the item and its base, and replaces both ([`Comparison::guard`]).
//! 4. A remote write is committed as pending, sent, and then made the base ([`RemoteRegistry::write`]).
//!
//! Every update of a base is a compare-and-swap on its revision, so imports, exports and the sync can run concurrently.

mod base_store;
mod comparison;
mod instance_lists;
mod instance_writes;
mod remote;
mod remote_write;
mod snapshot;

pub use self::base_store::BaseStore;
pub use self::comparison::{CHANGED_CONCURRENTLY, Comparison, UNDECIDED};
pub use self::instance_writes::InstanceAuthor;
pub use self::remote::RemoteRegistry;
pub use self::remote_write::WriteOutcome;
pub use self::snapshot::{ReadResult, Snapshot, group_by_address, item_name, sync_key};
