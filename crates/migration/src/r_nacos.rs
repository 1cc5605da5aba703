//! r-nacos formats: the export file, the SQLite file and the data directory.
//!
//! All contain records that consist of a table name, a key and a value. [`RecordConverter`] converts them into items.

mod accounts;
mod backup;
mod data_dir;
mod export_file;
mod format_detection;
mod messages;
mod records;
mod replay;
mod role_mapping;
#[cfg(feature = "sqlite")]
mod sqlite;
mod tarball;
mod writer;

pub use self::backup::fetch_backup;
pub use self::data_dir::read_data_dir;
pub use self::export_file::{MAGIC, read_export_file};
pub use self::format_detection::read_file;
pub use self::messages::read_frames;
pub use self::records::RecordConverter;
pub use self::writer::{ExportFileWriter, ItemWriteResult};

/// Why a prompt or a skill is not exported.
pub const PROMPTS_AND_SKILLS_UNSUPPORTED: &str = "r-nacos does not support prompts or skills";
