//! r-nacos formats: the transfer file, the SQLite file and the data directory.
//!
//! All contain records that consist of a table name, a key and a value. [`Records`] converts them into items.

mod accounts;
mod backup;
mod file;
mod folder;
mod grants;
mod messages;
mod packed;
mod records;
mod replay;
#[cfg(feature = "sqlite")]
mod sqlite;
mod transfer;
mod writer;

pub use self::backup::fetch_backup;
pub use self::file::read_file;
pub use self::folder::read_folder;
pub use self::messages::frames;
pub use self::records::Records;
pub use self::transfer::{MAGIC, read_transfer};
pub use self::writer::{TransferWriter, Written};

/// Why a prompt or a skill is not exported.
pub const NO_RESOURCES: &str = "r-nacos does not support prompts or skills";
