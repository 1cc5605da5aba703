//! File system operations on Linux and macOS.

use std::fs::{DirBuilder, File, Metadata, OpenOptions};
use std::io;
pub use std::os::unix::fs::FileExt;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::Arc;

use rustix::fs::{Access, AtFlags, CWD, FallocateFlags, SeekFrom};
use rustix::io::Errno;

use super::FileLimit;
use crate::space::{SpaceProbe, Volume};

/// Syncs a directory, which makes file creations, renames and deletions in it durable.
///
/// # Errors
/// The directory cannot be opened, or the disk fails.
pub fn sync_directory(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// A builder for directories that other users cannot read.
pub fn private_dir_builder() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.mode(0o700);
    builder
}

/// Options for creating files that other users cannot read.
pub fn private_file_options() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(0o600);
    options
}

/// The numeric ID of the user that runs this process. `None` on a system that has no such IDs.
pub(crate) fn user_id() -> Option<u32> {
    Some(rustix::process::geteuid().as_raw())
}

/// Removes the permissions of users who are neither the owner nor in the group.
pub(crate) fn deny_other_users(path: &Path) -> io::Result<()> {
    const OTHER_USERS: u32 = 0o007;
    let mut permissions = path.metadata()?.permissions();
    if permissions.mode() & OTHER_USERS == 0 {
        return Ok(());
    }
    permissions.set_mode(permissions.mode() & !OTHER_USERS);
    std::fs::set_permissions(path, permissions)
}

/// The open file limit that caused this error, if any.
pub fn exhausted_file_limit(error: &io::Error) -> Option<FileLimit> {
    match Errno::from_io_error(error)? {
        Errno::MFILE => Some(FileLimit::Process),
        Errno::NFILE => Some(FileLimit::System),
        _ => None,
    }
}

/// Returns whether this process currently cannot open another file.
pub(crate) fn is_open_file_limit_reached() -> bool {
    File::open("/dev/null").is_err_and(|error| exhausted_file_limit(&error).is_some())
}

/// Checks that this process may read and write a file or directory.
pub(crate) fn check_writable(path: &Path) -> io::Result<()> {
    match rustix::fs::accessat(CWD, path, Access::WRITE_OK, AtFlags::EACCESS) {
        // Some sandboxes do not implement the access check system call (`ENOSYS`).
        Ok(()) | Err(Errno::NOSYS) => File::open(path).map(drop),
        Err(errno) => Err(errno.into()),
    }
}

/// Returns whether two metadata values refer to the same inode.
pub(crate) fn is_same_file(one: &Metadata, other: &Metadata) -> bool {
    (one.dev(), one.ino()) == (other.dev(), other.ino())
}

/// Preallocates the first `bytes` of a file without writing them.
pub(crate) fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    Ok(rustix::fs::fallocate(file, FallocateFlags::empty(), 0, bytes)?)
}

/// The disk space allocated to a file, excluding holes.
pub(crate) fn allocated_bytes(metadata: &Metadata) -> u64 {
    metadata.blocks() * 512
}

/// The first offset at or after `position` that is not in a hole; `None` if only a hole follows.
pub(crate) fn next_data_offset(file: &File, position: u64) -> Option<u64> {
    match rustix::fs::seek(file, SeekFrom::Data(position)) {
        Ok(data) => Some(data),
        Err(Errno::NXIO) => None,
        // The file system does not report holes, so everything counts as data.
        Err(_) => Some(position),
    }
}

/// Evicts a file from the page cache, so that the next read comes from the disk.
#[cfg(target_os = "linux")]
pub(crate) fn evict_from_page_cache(file: &File) -> io::Result<()> {
    Ok(rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn evict_from_page_cache(_: &File) -> io::Result<()> {
    Ok(())
}

/// Queries the file system of `dir`, and on Linux the disk quotas of this process.
pub(crate) fn space_probe(dir: &Path) -> SpaceProbe {
    let dir = dir.to_owned();
    #[cfg(target_os = "linux")]
    let quotas = super::quota::Quotas::for_directory(&dir);
    Arc::new(move || {
        let stat = rustix::fs::statvfs(&dir)?;
        let volume = Volume {
            free_bytes: stat.f_bavail.saturating_mul(stat.f_frsize),
            total_bytes: stat.f_blocks.saturating_mul(stat.f_frsize),
        };
        #[cfg(target_os = "linux")]
        let volume = match is_out_of_inodes(&dir, &stat) {
            true => Volume {
                free_bytes: 0,
                ..volume
            },
            false => quotas.restrict_volume(volume),
        };
        Ok(volume)
    })
}

/// A volume on which no file can be created is full, however many bytes are free. Some file systems always report zero
/// free inodes, so this is verified by creating an unnamed temporary file.
#[cfg(target_os = "linux")]
fn is_out_of_inodes(dir: &Path, stat: &rustix::fs::StatVfs) -> bool {
    use rustix::fs::{Mode, OFlags};
    /// Minimum number of free inodes: more than flushes and compactions use between two checks.
    const FREE_INODES_MIN: u64 = 64;
    let unnamed = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    match (stat.f_files, stat.f_favail) {
        (0, _) => false,
        (_, 0) => rustix::fs::open(dir, unnamed, Mode::RUSR).err() == Some(Errno::NOSPC),
        (_, free) => free < FREE_INODES_MIN,
    }
}
