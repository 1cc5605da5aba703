//! File system operations that differ between operating systems. `unix` and `windows` provide the same functions, and
//! `unix` documents them. Features that a system does not have are omitted, not emulated. Power cuts were tested only
//! on Linux.

#[cfg(target_os = "linux")]
mod quota;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use self::unix as system;
#[cfg(windows)]
use self::windows as system;

pub use self::system::{
    FileExt, exhausted_file_limit, private_dir_builder, private_file_options, sync_directory,
};
pub(crate) use self::system::{
    allocate, allocated_bytes, check_writable, deny_other_users, evict_from_page_cache,
    is_open_file_limit_reached, is_same_file, next_data_offset, space_probe, user_id,
};

/// A limit on the number of open files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileLimit {
    /// The per-process limit.
    Process,
    /// The system-wide limit.
    System,
}
