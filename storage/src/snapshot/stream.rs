//! Reading and writing snapshots as streams.

use std::io::{self, Read, Write};

use bytes::{BufMut, Bytes};
use raft::{Configuration, LogPosition};

use crate::codec::{FieldReader, PAYLOAD_BYTES_MAX};
use crate::hard_state::{decode_log_position, encode_log_position};
use crate::table::{FULL_KEY_BYTES_MAX, is_user_key};

/// Target size of a block. A larger row results in a larger block.
pub const BLOCK_BYTES: usize = 256 << 10;

/// Maximum accepted size of a block.
const BLOCK_BYTES_MAX: usize = PAYLOAD_BYTES_MAX + FULL_KEY_BYTES_MAX + 8;

/// Maximum accepted size of the encoded cluster membership in a snapshot.
const MEMBERSHIP_BYTES_MAX: usize = 1 << 20;

const MAGIC: &[u8; 8] = b"rnacosSN";
const TRAILER_MAGIC: &[u8; 8] = b"rnacosND";
const VERSION: u32 = 1;

/// Reason why a stream is not a valid snapshot.
#[derive(Debug, thiserror::Error)]
pub enum StreamError {
    /// The data is corrupt.
    #[error("the snapshot is corrupt: {0}")]
    Damaged(&'static str),
    /// Reading failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Reads a snapshot from any source: first the header, then the rows. Never allocates more than the size of the source.
pub struct SnapshotStream<R> {
    reader: R,
    /// Number of remaining bytes in the source.
    remaining_bytes: u64,
    point: LogPosition,
    configuration: Configuration,
    /// crc32 of the previous block; for the first block, of the header.
    chain: u32,
    /// Remaining rows of the current block.
    block: Bytes,
    /// The key of the previous row. Keys must be strictly ascending.
    last_key: Bytes,
    rows: u64,
    finished: bool,
}

impl<R: Read> SnapshotStream<R> {
    /// Reads the header from a source with `size_bytes` bytes.
    ///
    /// # Errors
    /// The header is corrupt.
    pub fn new(reader: R, size_bytes: u64) -> Result<SnapshotStream<R>, StreamError> {
        let mut this = SnapshotStream {
            reader,
            remaining_bytes: size_bytes,
            point: LogPosition::default(),
            configuration: Configuration::default(),
            chain: 0,
            block: Bytes::new(),
            last_key: Bytes::new(),
            rows: 0,
            finished: false,
        };
        let mut header = this.read(8 + 4 + 20 + 4)?;
        let mut fields = FieldReader(&header);
        if fields.bytes(8) != Some(MAGIC) {
            return Err(StreamError::Damaged("invalid file header"));
        }
        if fields.u32() != VERSION {
            return Err(StreamError::Damaged("unknown format version"));
        }
        this.point = decode_log_position(&mut fields);
        let length = fields.u32() as usize;
        if length > MEMBERSHIP_BYTES_MAX {
            return Err(StreamError::Damaged(
                "the membership in the snapshot header exceeds the size limit",
            ));
        }
        let membership = this.read(length)?;
        header.extend_from_slice(&membership);
        let crc = FieldReader(&this.read(4)?).u32();
        if crc32fast::hash(&header) != crc {
            return Err(StreamError::Damaged("header checksum mismatch"));
        }
        this.configuration =
            Configuration::decode(&membership).map_err(|_| StreamError::Damaged("invalid membership"))?;
        this.chain = crc;
        Ok(this)
    }

    /// Log position of the snapshot.
    pub fn log_position(&self) -> LogPosition {
        self.point
    }

    /// The membership at the snapshot's log position.
    pub fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    fn read(&mut self, length: usize) -> Result<Vec<u8>, StreamError> {
        if length as u64 > self.remaining_bytes {
            return Err(StreamError::Damaged("the snapshot data is truncated"));
        }
        let mut bytes = vec![0; length];
        self.reader.read_exact(&mut bytes)?;
        self.remaining_bytes -= length as u64;
        Ok(bytes)
    }

    /// Reads the next block or the trailer.
    fn next_block(&mut self) -> Result<(), StreamError> {
        let length = FieldReader(&self.read(4)?).u32();
        if length == 0 {
            return self.read_trailer();
        }
        if length as usize > BLOCK_BYTES_MAX {
            return Err(StreamError::Damaged("a snapshot block exceeds the size limit"));
        }
        let crc = FieldReader(&self.read(4)?).u32();
        let block = self.read(length as usize)?;
        if block_crc(self.chain, &block) != crc {
            return Err(StreamError::Damaged("block checksum mismatch"));
        }
        self.chain = crc;
        self.block = block.into();
        Ok(())
    }

    fn read_trailer(&mut self) -> Result<(), StreamError> {
        let trailer = self.read(8 + 8 + 4)?;
        let mut fields = FieldReader(&trailer);
        let rows = fields.u64();
        if fields.bytes(8) != Some(TRAILER_MAGIC) || fields.u32() != trailer_crc(self.chain, rows) {
            return Err(StreamError::Damaged(
                "invalid magic number or checksum in the snapshot trailer",
            ));
        }
        if rows != self.rows || self.remaining_bytes != 0 {
            return Err(StreamError::Damaged(
                "the snapshot has missing rows or trailing bytes",
            ));
        }
        self.finished = true;
        Ok(())
    }

    fn next_row(&mut self) -> Result<Option<(Bytes, Bytes)>, StreamError> {
        while self.block.is_empty() {
            if self.finished {
                return Ok(None);
            }
            self.next_block()?;
        }
        let mut fields = FieldReader(&self.block);
        let key_length = fields.u32() as usize;
        let value_length = fields.u32() as usize;
        let end = 8usize.saturating_add(key_length).saturating_add(value_length);
        if end > self.block.len() {
            return Err(StreamError::Damaged("a snapshot row extends beyond its block"));
        }
        let key = self.block.slice(8..8 + key_length);
        let value = self.block.slice(8 + key_length..end);
        self.block = self.block.slice(end..);
        if !is_user_key(&key) || key <= self.last_key {
            return Err(StreamError::Damaged("snapshot rows are not in key order"));
        }
        self.last_key = key.clone();
        self.rows += 1;
        Ok(Some((key, value)))
    }
}

impl<R: Read> Iterator for SnapshotStream<R> {
    type Item = Result<(Bytes, Bytes), StreamError>;

    fn next(&mut self) -> Option<Self::Item> {
        match self.next_row() {
            Ok(row) => row.map(Ok),
            Err(error) => {
                // After an error, the remaining data is unusable.
                self.block = Bytes::new();
                self.finished = true;
                Some(Err(error))
            }
        }
    }
}

/// Writes a snapshot.
pub(crate) struct SnapshotWriter<W> {
    out: W,
    hasher: crc32fast::Hasher,
    size: u64,
    chain: u32,
    block: Vec<u8>,
    rows: u64,
}

impl<W: Write> SnapshotWriter<W> {
    pub(crate) fn new(
        out: W,
        point: LogPosition,
        configuration: &Configuration,
    ) -> io::Result<SnapshotWriter<W>> {
        let membership = configuration.encode();
        let mut header = MAGIC.to_vec();
        header.put_u32_le(VERSION);
        encode_log_position(&mut header, point);
        header.put_u32_le(membership.len() as u32);
        header.put_slice(&membership);
        let chain = crc32fast::hash(&header);
        header.put_u32_le(chain);
        let hasher = crc32fast::Hasher::new();
        let mut this = SnapshotWriter {
            out,
            hasher,
            size: 0,
            chain,
            block: Vec::new(),
            rows: 0,
        };
        this.write(&header)?;
        Ok(this)
    }

    pub(crate) fn write_row(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        let bytes = 8 + key.len() + value.len();
        if !self.block.is_empty() && self.block.len() + bytes > BLOCK_BYTES {
            self.flush_block()?;
        }
        self.block.put_u32_le(key.len() as u32);
        self.block.put_u32_le(value.len() as u32);
        self.block.put_slice(key);
        self.block.put_slice(value);
        self.rows += 1;
        Ok(())
    }

    fn flush_block(&mut self) -> io::Result<()> {
        let block = std::mem::take(&mut self.block);
        if block.is_empty() {
            return Ok(());
        }
        self.chain = block_crc(self.chain, &block);
        let mut head = Vec::with_capacity(8);
        head.put_u32_le(block.len() as u32);
        head.put_u32_le(self.chain);
        self.write(&head)?;
        self.write(&block)?;
        self.block = block;
        self.block.clear();
        Ok(())
    }

    /// Completes the snapshot. Returns the destination, which is not flushed yet, with the size and the checksum.
    pub(crate) fn finish(mut self) -> io::Result<(W, u64, u32)> {
        self.flush_block()?;
        let mut trailer = Vec::with_capacity(24);
        trailer.put_u32_le(0);
        trailer.put_u64_le(self.rows);
        trailer.put_slice(TRAILER_MAGIC);
        trailer.put_u32_le(trailer_crc(self.chain, self.rows));
        self.write(&trailer)?;
        Ok((self.out, self.size, self.hasher.finalize()))
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hasher.update(bytes);
        self.size += bytes.len() as u64;
        self.out.write_all(bytes)
    }
}

fn block_crc(chain: u32, block: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&chain.to_le_bytes());
    hasher.update(&(block.len() as u32).to_le_bytes());
    hasher.update(block);
    hasher.finalize()
}

fn trailer_crc(chain: u32, rows: u64) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&chain.to_le_bytes());
    hasher.update(&rows.to_le_bytes());
    hasher.finalize()
}
