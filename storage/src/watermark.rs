//! A persistent high-water mark, which keeps timestamps increasing across restarts.
//!
//! The service registry issues thousands of timestamps per second from memory. The disk only stores a *high-water mark*
//! above those issued so far, which the registry extrapolates from the time of the file. Nothing has to wait for it. The
//! file is replaced atomically. If it is corrupt, the registry gets an error and has to rely on the wall clock alone.

use std::io;
use std::path::{Path, PathBuf};

use bytes::BufMut;

use crate::codec::FieldReader;
use crate::error::StorageError;
use crate::fault::Faults;
use crate::layout;

const MAGIC: &[u8; 8] = b"rnacosWM";
/// Size of the data between the magic number and the checksum.
const WATERMARK_BYTES: usize = 17;
/// Size of the data in files written before [`Watermark::ahead_ms`] was added.
const LEGACY_WATERMARK_BYTES: usize = 9;

/// Contents of the high-water mark file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watermark {
    /// Upper bound on all timestamps issued until the file was written.
    pub reserved: u64,
    /// Whether the service registry had instances that clients will register again after a restart.
    pub in_use: bool,
    /// How far the logical clock for instance records was ahead of the wall clock, in milliseconds. The high-water mark
    /// does not cover that clock. 0 in files of earlier versions.
    pub ahead_ms: u64,
}

/// The high-water mark file, named `naming`, in a data directory.
#[derive(Clone, Debug)]
pub struct WatermarkFile(PathBuf);

impl WatermarkFile {
    /// The watermark file in the given data directory.
    pub fn in_directory(dir: impl AsRef<Path>) -> WatermarkFile {
        WatermarkFile(dir.as_ref().join("naming"))
    }

    /// Reads the file written by the previous process; `None` if there is none.
    ///
    /// # Errors
    /// The file cannot be read or is corrupt.
    pub fn load(&self) -> Result<Option<Watermark>, StorageError> {
        let damaged = || {
            let source = io::Error::new(
                io::ErrorKind::InvalidData,
                "the timestamp high-water mark file is corrupt",
            );
            StorageError::file("cannot read", &self.0, source)
        };
        layout::read(&self.0)?
            .map(|bytes| decode(&bytes).ok_or_else(damaged))
            .transpose()
    }

    /// When the file was last written, as Unix time in milliseconds.
    pub fn modified_ms(&self) -> Option<u64> {
        let modified = self.0.metadata().ok()?.modified().ok()?;
        u64::try_from(modified.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis()).ok()
    }

    /// Atomically replaces and syncs the file. Performs blocking I/O.
    ///
    /// # Errors
    /// The disk failed. The previous contents remain valid.
    pub fn store(&self, watermark: Watermark) -> Result<(), StorageError> {
        layout::replace_file(&self.0, &encode(watermark), &Faults::default())
    }
}

fn encode(watermark: Watermark) -> Vec<u8> {
    let mut out = MAGIC.to_vec();
    out.put_u64_le(watermark.reserved);
    out.put_u8(u8::from(watermark.in_use));
    out.put_u64_le(watermark.ahead_ms);
    let crc = crc32fast::hash(&out);
    out.put_u32_le(crc);
    out
}

fn decode(bytes: &[u8]) -> Option<Watermark> {
    let (body, crc) = bytes.split_last_chunk::<4>()?;
    let rest = body.strip_prefix(MAGIC)?;
    if crc32fast::hash(body).to_le_bytes() != *crc
        || ![LEGACY_WATERMARK_BYTES, WATERMARK_BYTES].contains(&rest.len())
    {
        return None;
    }
    let mut fields = FieldReader(rest);
    Some(Watermark {
        reserved: fields.u64(),
        in_use: fields.u8() == 1,
        ahead_ms: if rest.len() == WATERMARK_BYTES {
            fields.u64()
        } else {
            0
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watermark_round_trips_and_corruption_is_detected() {
        let dir = tempfile::tempdir().unwrap();
        let file = WatermarkFile::in_directory(dir.path());
        assert_eq!(file.load().unwrap(), None);
        let mark = Watermark {
            reserved: 1_763_802_000_123,
            in_use: true,
            ahead_ms: 250,
        };
        file.store(mark).unwrap();
        assert_eq!(file.load().unwrap(), Some(mark));
        let bytes = encode(mark);
        for place in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[place] ^= 1;
            assert_eq!(decode(&flipped), None, "byte {place}");
            assert_eq!(decode(&bytes[..place]), None, "cut at {place}");
        }
        let mut earlier = bytes[..MAGIC.len() + LEGACY_WATERMARK_BYTES].to_vec();
        earlier.put_u32_le(crc32fast::hash(&earlier));
        let known = Watermark { ahead_ms: 0, ..mark };
        assert_eq!(decode(&earlier), Some(known), "a file of an earlier version");
        std::fs::write(&file.0, &bytes[1..]).unwrap();
        assert!(file.load().is_err(), "that is not the same as none");
    }
}
