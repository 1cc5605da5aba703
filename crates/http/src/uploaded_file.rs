//! An uploaded file that is too large for memory.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::sync::Arc;

use storage::platform::FileExt as _;

/// An uploaded file.
#[derive(Clone, Debug)]
pub(super) struct Upload {
    file: Arc<File>,
    bytes: u64,
    at: u64,
}

impl Upload {
    /// Wraps an uploaded file of the given length, which is read from its beginning.
    pub(super) fn new(file: File, bytes: u64) -> Upload {
        Upload {
            file: Arc::new(file),
            bytes,
            at: 0,
        }
    }

    /// True if the file is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.bytes == 0
    }
}

impl Read for Upload {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(into, self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

impl Seek for Upload {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let at = match to {
            SeekFrom::Start(at) => Some(at),
            SeekFrom::End(by) => self.bytes.checked_add_signed(by),
            SeekFrom::Current(by) => self.at.checked_add_signed(by),
        };
        self.at = at.ok_or_else(|| io::Error::other("cannot seek before the start of the file"))?;
        Ok(self.at)
    }
}
