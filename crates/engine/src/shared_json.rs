//! JSON that is sent to many clients: an instance list, or the content of a config. A large value is encoded once and
//! compressed once, and all messages refer to the same bytes.
//!
//! Each message has a few bytes of its own, such as the request ID before the list and the timestamp after it. A
//! compressed message is still one gzip member (RFC 1952), because deflate (RFC 1951) is a sequence of blocks:
//!
//! ```text
//!  header | stored blocks: own bytes | compressed blocks: shared | stored blocks: own bytes | CRC-32, length
//! ```
//!
//! The shared blocks have no back-references to earlier data, and end on a byte boundary. The checksums of the three
//! parts are combined.

mod string_cache;

use std::io::Write as _;
use std::sync::Arc;

use bytes::Bytes;
use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc};
use proto::grpc::PREFIX_BYTES;
use tokio::sync::{OnceCell, Semaphore};

pub use string_cache::JsonStringCache;

/// Minimum size at which encoded JSON is shared between responses and may be compressed.
pub const SHARED_JSON_BYTES_MIN: usize = 32 << 10;
/// Inputs below this size take about a millisecond to encode or compress, and are processed on the caller's thread.
const INLINE_ENCODING_BYTES_MAX: usize = 128 << 10;
/// Compression level. Higher levels take several times as long, and barely shrink instance lists.
const COMPRESSION_LEVEL: u32 = 2;
/// Header of a gzip member with deflate, without a name or time.
const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];

/// Limits the threads of this process that encode or compress. Additional work waits for a permit.
static ENCODING_PERMITS: Semaphore = Semaphore::const_new(2);

/// A JSON value: an optional large shared prefix, and a suffix. Cloning copies no data.
#[derive(Clone, Debug)]
pub struct SharedJson {
    large: Option<Arc<SharedPrefix>>,
    rest: Bytes,
}

#[derive(Debug)]
struct SharedPrefix {
    plain: Bytes,
    /// The compressed prefix, computed on first use; `None` if compression saves too little.
    compressed: OnceCell<Option<CompressedPrefix>>,
}

#[derive(Debug)]
struct CompressedPrefix {
    /// Deflate blocks, none of which is marked as the last.
    blocks: Bytes,
    /// Checksum and length of the uncompressed bytes.
    crc: Crc,
}

impl From<Bytes> for SharedJson {
    /// Creates a JSON value that is never compressed.
    fn from(rest: Bytes) -> SharedJson {
        SharedJson { large: None, rest }
    }
}

impl SharedJson {
    /// Creates a JSON value whose first `shared_bytes` are the shared prefix, which [`SharedJson::with_suffix`]
    /// keeps.
    pub fn new(mut json: Bytes, shared_bytes: usize) -> SharedJson {
        let large = (shared_bytes >= SHARED_JSON_BYTES_MIN).then(|| {
            Arc::new(SharedPrefix {
                plain: json.split_to(shared_bytes),
                compressed: OnceCell::new(),
            })
        });
        SharedJson { large, rest: json }
    }

    /// Returns the same shared prefix with a different suffix.
    #[must_use]
    pub fn with_suffix(&self, rest: Bytes) -> SharedJson {
        SharedJson {
            large: self.large.clone(),
            rest,
        }
    }

    /// The shared prefix; `None` for a small value.
    pub fn shared_prefix(&self) -> Option<&Bytes> {
        self.large.as_ref().map(|large| &large.plain)
    }

    /// The bytes after the shared prefix.
    pub fn suffix(&self) -> &Bytes {
        &self.rest
    }

    /// Uncompressed size.
    pub fn size_bytes(&self) -> usize {
        self.shared_prefix().map_or(0, Bytes::len) + self.rest.len()
    }

    /// Returns the value as contiguous bytes. This copies a large value that has a suffix.
    pub fn into_bytes(self) -> Bytes {
        match self.shared_prefix() {
            Some(large) if self.rest.is_empty() => large.clone(),
            Some(large) => [&large[..], &self.rest].concat().into(),
            None => self.rest,
        }
    }

    /// True if [`SharedJson::compress`] has work to do.
    pub fn needs_compression(&self) -> bool {
        self.large
            .as_ref()
            .is_some_and(|large| !large.compressed.initialized())
    }

    /// Compresses the shared prefix, unless another task has done so or is doing it.
    ///
    /// # Cancel safety
    /// If the future is dropped, the next caller does the work.
    pub async fn compress(&self) {
        let Some(large) = &self.large else { return };
        let compress = async || {
            let plain = large.plain.clone();
            run_cpu_bound(plain.len(), move || compress_if_worthwhile(&plain)).await
        };
        large.compressed.get_or_init(compress).await;
    }

    /// Builds a gzip-compressed gRPC frame from `head`, the shared prefix and `tail`. The second element of the result
    /// is shared between responses. `None` if the prefix is not compressed.
    pub fn gzip_frame(&self, head: &[u8], tail: &[u8]) -> Option<[Bytes; 3]> {
        let shared = self.large.as_ref()?.compressed.get()?.as_ref()?;
        let head = head.get(PREFIX_BYTES..)?;
        let mut crc = Crc::new();
        crc.update(head);
        crc.combine(&shared.crc);
        crc.update(tail);

        let mut end = Vec::with_capacity(tail.len() + 32);
        append_stored_blocks(&mut end, tail);
        // An empty, uncompressed deflate block that is marked as final.
        end.extend_from_slice(&[1, 0, 0, 0xff, 0xff]);
        end.extend_from_slice(&crc.sum().to_le_bytes());
        end.extend_from_slice(&crc.amount().to_le_bytes());

        let mut member = GZIP_HEADER.to_vec();
        append_stored_blocks(&mut member, head);
        let length = u32::try_from(member.len() + shared.blocks.len() + end.len()).ok()?;
        // In the gRPC message prefix, 1 means that the message is compressed.
        let beginning = [&[1][..], &length.to_be_bytes(), &member].concat();
        Some([beginning.into(), shared.blocks.clone(), end.into()])
    }

    /// True while a clone or a message refers to the shared bytes. Only for a value without a suffix.
    fn is_in_use(&self) -> bool {
        self.large.as_ref().is_some_and(|large| {
            let compressed = large.compressed.get().and_then(Option::as_ref);
            Arc::strong_count(large) > 1
                || !large.plain.is_unique()
                || compressed.is_some_and(|compressed| !compressed.blocks.is_unique())
        })
    }
}

/// Returns `None` if compression saves less than a quarter, which is not worth the clients' CPU time.
fn compress_if_worthwhile(plain: &[u8]) -> Option<CompressedPrefix> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::new(COMPRESSION_LEVEL));
    // Flushing ends the blocks on a byte boundary. Writing into a `Vec` cannot fail.
    encoder.write_all(plain).and_then(|()| encoder.flush()).ok()?;
    let blocks = encoder.get_ref();
    (blocks.len() <= plain.len() / 4 * 3).then(|| {
        let mut crc = Crc::new();
        crc.update(plain);
        CompressedPrefix {
            blocks: Bytes::copy_from_slice(blocks),
            crc,
        }
    })
}

/// Appends bytes as deflate blocks without compression (RFC 1951, 3.2.4).
fn append_stored_blocks(out: &mut Vec<u8>, bytes: &[u8]) {
    for block in bytes.chunks(usize::from(u16::MAX)) {
        let length = block.len() as u16;
        out.push(0);
        out.extend_from_slice(&length.to_le_bytes());
        out.extend_from_slice(&(!length).to_le_bytes());
        out.extend_from_slice(block);
    }
}

/// Runs CPU-bound work on this many bytes without delaying other tasks. Also returns `None` if the process is stopping;
/// callers then continue without the result.
pub(crate) async fn run_cpu_bound<T: Send + 'static>(
    bytes: usize,
    work: impl FnOnce() -> Option<T> + Send + 'static,
) -> Option<T> {
    if bytes < INLINE_ENCODING_BYTES_MAX {
        return work();
    }
    let turn = ENCODING_PERMITS.acquire().await.ok()?;
    let done = crate::blocking::spawn_blocking(move || {
        // The permit is held until the work ends, even if the caller was cancelled.
        let _turn = turn;
        work()
    });
    done.await.ok()?
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use flate2::bufread::GzDecoder;
    use rand::RngExt as _;

    use super::*;

    fn sample_instance_list(hosts: usize) -> SharedJson {
        let hosts: String = (0..hosts)
            .map(|host| format!(r#"{{"ip":"10.0.0.{host}","port":80}},"#))
            .collect();
        SharedJson::new(format!("[{hosts}7]").into(), hosts.len() + 1)
    }

    /// Decompresses the message in a frame. The decoder verifies the checksum and the length, and reads only one
    /// gzip member.
    fn decompress(pieces: &[Bytes]) -> Vec<u8> {
        let frame = pieces.concat();
        let (prefix, member) = frame.split_at(PREFIX_BYTES);
        assert_eq!(prefix, [&[1][..], &(member.len() as u32).to_be_bytes()].concat());
        let mut decoder = GzDecoder::new(member);
        let mut message = Vec::new();
        decoder.read_to_end(&mut message).expect("gzip");
        assert!(decoder.into_inner().is_empty(), "one member");
        message
    }

    #[tokio::test]
    async fn gzip_frame_combines_per_client_bytes_with_shared_prefix() {
        for json in [sample_instance_list(2_000), sample_instance_list(20_000)] {
            assert!(json.needs_compression() && json.gzip_frame(b"00000", b"").is_none());
            let later = json.with_suffix("8]".into());
            later.compress().await;
            assert!(!json.needs_compression());
            let plain = json.shared_prefix().expect("a large list");
            let mut blocks = Vec::new();
            // The per-message bytes can have any length, because the client chooses the request ID.
            for own in [0, 1, 65_535, 65_536, 200_000] {
                let head = vec![b'h'; own];
                let tail = vec![b't'; own];
                let pieces = json
                    .gzip_frame(&[b"00000", &*head].concat(), &tail)
                    .expect("compressed");
                assert!(
                    decompress(&pieces) == [&head[..], plain, &tail].concat(),
                    "{own} own bytes"
                );
                assert!(pieces[1].len() < plain.len() / 5);
                blocks.push(pieces[1].as_ptr());
            }
            assert!(blocks.iter().all(|at| *at == blocks[0]));
        }
    }

    #[tokio::test]
    async fn small_and_random_values_are_not_compressed() {
        let mut random = rand::rng();
        let noise: Vec<u8> = (0..SHARED_JSON_BYTES_MIN).map(|_| random.random()).collect();
        for json in [
            sample_instance_list(10),
            SharedJson::new(noise.into(), SHARED_JSON_BYTES_MIN),
        ] {
            json.compress().await;
            assert!(!json.needs_compression() && json.gzip_frame(b"00000", b"").is_none());
            assert_eq!(json.size_bytes(), json.into_bytes().len());
        }
    }
}
