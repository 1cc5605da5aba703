//! File system operations on Windows.

use std::fs::{self, DirBuilder, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::windows::ffi::OsStrExt as _;
use std::os::windows::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::Arc;

use windows_sys::Win32::Storage::FileSystem::GetDiskFreeSpaceExW;

use super::FileLimit;
use crate::space::{SpaceProbe, Volume};

/// Positional reads and writes, with the same method names as on Unix. NOTE: On Windows they also move the file cursor,
/// so they must not be mixed with sequential I/O on the same file.
pub trait FileExt {
    /// Reads bytes at an offset, and returns how many were read.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Reads enough bytes at an offset to fill the buffer.
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes the entire buffer at an offset.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
}

impl FileExt for File {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.seek_read(buffer, offset)
    }

    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while let Some(rest @ [_, ..]) = buffer.get_mut(done..) {
            match self.seek_read(rest, offset + done as u64)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                read => done += read,
            }
        }
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while let Some(rest @ [_, ..]) = bytes.get(done..) {
            match self.seek_write(rest, offset + done as u64)? {
                0 => return Err(ErrorKind::WriteZero.into()),
                written => done += written,
            }
        }
        Ok(())
    }
}

/// Does nothing: Windows has no documented call that syncs directory entries.
pub fn sync_directory(_: &Path) -> io::Result<()> {
    Ok(())
}

/// A builder for directories, which inherit their permissions.
pub fn private_dir_builder() -> DirBuilder {
    DirBuilder::new()
}

/// Users have no numeric IDs.
pub(crate) fn user_id() -> Option<u32> {
    None
}

/// Only checks that the file exists, because files inherit their permissions.
pub(crate) fn deny_other_users(path: &Path) -> io::Result<()> {
    path.metadata().map(drop)
}

/// Options for creating files, which inherit their permissions.
pub fn private_file_options() -> OpenOptions {
    OpenOptions::new()
}

/// Always `None`: Windows has no open file limit that an operator could raise.
pub fn exhausted_file_limit(_: &io::Error) -> Option<FileLimit> {
    None
}

pub(crate) fn is_open_file_limit_reached() -> bool {
    false
}

/// Checks that a path is writable. Windows cannot open a directory like a file, so a directory is only listed.
pub(crate) fn check_writable(path: &Path) -> io::Result<()> {
    if fs::metadata(path)?.is_dir() {
        return fs::read_dir(path).map(drop);
    }
    File::options().read(true).write(true).open(path).map(drop)
}

/// Compares creation times, because the standard library does not expose file IDs. That is sufficient on Windows, which
/// cannot move a directory that contains an open file.
pub(crate) fn is_same_file(one: &Metadata, other: &Metadata) -> bool {
    one.creation_time() == other.creation_time()
}

pub(crate) fn allocate(_: &File, _: u64) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

/// Returns the file length, because Windows files are not sparse by default.
pub(crate) fn allocated_bytes(metadata: &Metadata) -> u64 {
    metadata.len()
}

pub(crate) fn next_data_offset(_: &File, position: u64) -> Option<u64> {
    Some(position)
}

pub(crate) fn evict_from_page_cache(_: &File) -> io::Result<()> {
    Ok(())
}

pub(crate) fn space_probe(dir: &Path) -> SpaceProbe {
    // The name of a network share must end with a backslash.
    let name: Vec<u16> = dir.join("").as_os_str().encode_wide().chain([0]).collect();
    Arc::new(move || {
        let (mut free_bytes, mut total_bytes) = (0, 0);
        // SAFETY: The name is null-terminated, the two output variables outlive the call, and the last pointer may be
        // null.
        #[expect(unsafe_code, reason = "the standard library cannot query free disk space")]
        let result = unsafe {
            GetDiskFreeSpaceExW(
                name.as_ptr(),
                &raw mut free_bytes,
                &raw mut total_bytes,
                std::ptr::null_mut(),
            )
        };
        if result == 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(Volume {
            free_bytes,
            total_bytes,
        })
    })
}
