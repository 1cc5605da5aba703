//! An append-only file of frames whose tail may be lost.
//!
//! It stores data that is useful after a restart, but whose loss is acceptable. Frames are not synced: a killed process
//! loses none of them, but a power failure can lose the newest ones. A frame consists of its length (not 0) and its
//! crc32, each a little-endian u32, and its payload. Reading stops at the first corrupt or incomplete frame, and
//! appending continues from there.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use bytes::{Buf, Bytes};

const MAGIC: &[u8; 8] = b"rnacosFR";
const FRAME_HEADER_BYTES: u64 = 8;

/// Maximum size of a frame in bytes. A larger length field is treated as corruption.
const FRAME_BYTES_MAX: usize = 64 << 20;

/// A file of checksummed frames, open for appending.
#[derive(Debug)]
pub struct FrameFile {
    path: PathBuf,
    file: File,
    bytes: u64,
    /// Temporary path of the file, until it is renamed to replace the original.
    temp_path: Option<PathBuf>,
}

impl FrameFile {
    /// Opens the file at `path` for appending and calls `read` with each of its frames. Returns `None` if the file does
    /// not exist or is not a frame file. Truncates the file after the last complete frame. Performs blocking I/O.
    ///
    /// # Errors
    /// An I/O error.
    pub fn open(path: &Path, mut read: impl FnMut(Bytes)) -> io::Result<Option<FrameFile>> {
        crate::layout::make_private(path);
        let mut file = match OpenOptions::new().read(true).write(true).open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let length = file.metadata()?.len();
        let mut reader = BufReader::with_capacity(1 << 20, &file);
        let mut magic = Vec::new();
        (&mut reader).take(MAGIC.len() as u64).read_to_end(&mut magic)?;
        if magic != MAGIC {
            return Ok(None);
        }
        let mut bytes = MAGIC.len() as u64;
        while let Some(frame) = next_frame(&mut reader, length - bytes)? {
            bytes += FRAME_HEADER_BYTES + frame.len() as u64;
            read(frame);
        }
        drop(reader);
        file.set_len(bytes)?;
        file.seek(SeekFrom::Start(bytes))?;
        Ok(Some(FrameFile {
            path: path.to_owned(),
            file,
            bytes,
            temp_path: None,
        }))
    }

    /// Creates an empty file that replaces the one at `path` when [`FrameFile::replace_original`] is called. Performs
    /// blocking I/O.
    ///
    /// # Errors
    /// An I/O error.
    pub fn create_replacement(path: &Path) -> io::Result<FrameFile> {
        let mut draft = path.as_os_str().to_owned();
        draft.push(".tmp");
        let draft = PathBuf::from(draft);
        let mut file = File::create(&draft)?;
        crate::layout::make_private(Path::new(&draft));
        file.write_all(MAGIC)?;
        Ok(FrameFile {
            path: path.to_owned(),
            file,
            bytes: MAGIC.len() as u64,
            temp_path: Some(draft),
        })
    }

    /// Appends frames with a single write. Performs blocking I/O.
    ///
    /// # Errors
    /// An I/O error, or a frame that is empty or too long. The file is unusable afterwards.
    pub fn append(&mut self, frames: &[Bytes]) -> io::Result<()> {
        let mut out = Vec::with_capacity(frames.iter().map(|frame| frame.len() + 8).sum());
        for frame in frames {
            let length = u32::try_from(frame.len()).ok();
            let length = length.filter(|_| (1..=FRAME_BYTES_MAX).contains(&frame.len()));
            let impossible = || {
                io::Error::new(
                    io::ErrorKind::InvalidInput,
                    "the record to append to the file is empty or too long",
                )
            };
            let length = length.ok_or_else(impossible)?;
            out.extend(length.to_le_bytes());
            out.extend(crc32fast::hash(frame).to_le_bytes());
            out.extend_from_slice(frame);
        }
        self.file.write_all(&out)?;
        self.bytes += out.len() as u64;
        Ok(())
    }

    /// Replaces the previous file with this one. After a power failure, one of the two exists. Performs blocking I/O.
    ///
    /// # Errors
    /// An I/O error. The previous file may still be in place.
    pub fn replace_original(&mut self) -> io::Result<()> {
        if let Some(draft) = self.temp_path.take() {
            self.file.sync_all()?;
            fs::rename(draft, &self.path)?;
        }
        Ok(())
    }

    /// Size of the file.
    pub fn size_bytes(&self) -> u64 {
        self.bytes
    }
}

/// Reads the next frame, if it is intact and fits in the `left` remaining bytes.
fn next_frame(reader: &mut impl Read, left: u64) -> io::Result<Option<Bytes>> {
    if left < FRAME_HEADER_BYTES {
        return Ok(None);
    }
    let mut head = [0; FRAME_HEADER_BYTES as usize];
    reader.read_exact(&mut head)?;
    let mut fields = head.as_slice();
    let (length, crc) = (fields.get_u32_le() as usize, fields.get_u32_le());
    // After a power failure the end of a file may consist of zeros.
    if length == 0 || length > FRAME_BYTES_MAX || length as u64 > left - FRAME_HEADER_BYTES {
        return Ok(None);
    }
    let mut frame = vec![0; length];
    reader.read_exact(&mut frame)?;
    Ok((crc32fast::hash(&frame) == crc).then(|| frame.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAMES: [&[u8]; 3] = [b"first", b"2", b"the third"];

    fn sample_frames() -> Vec<Bytes> {
        FRAMES.map(Bytes::from_static).to_vec()
    }

    fn read_all_frames(path: &Path) -> (Option<FrameFile>, Vec<Bytes>) {
        let mut frames = Vec::new();
        let file = FrameFile::open(path, |frame| frames.push(frame)).unwrap();
        (file, frames)
    }

    #[test]
    fn frames_round_trip_and_appending_resumes() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("list");
        assert!(read_all_frames(&path).0.is_none());
        let mut draft = FrameFile::create_replacement(&path).unwrap();
        draft.append(&sample_frames()).unwrap();
        assert!(read_all_frames(&path).0.is_none(), "a draft is nobody's file");
        draft.replace_original().unwrap();
        draft.append(&[Bytes::from_static(b"more")]).unwrap();
        drop(draft);
        let (file, found) = read_all_frames(&path);
        let mut file = file.unwrap();
        assert_eq!(found.len(), 4);
        file.append(&[Bytes::from_static(b"after")]).unwrap();
        let (again, found) = read_all_frames(&path);
        assert_eq!(found.last().unwrap(), "after");
        assert_eq!(again.unwrap().size_bytes(), file.size_bytes());
        FrameFile::create_replacement(&path)
            .unwrap()
            .replace_original()
            .unwrap();
        assert_eq!(read_all_frames(&path).1, Vec::<Bytes>::new(), "replaced");
    }

    #[test]
    fn reading_stops_at_truncation_or_corruption() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("list");
        let mut draft = FrameFile::create_replacement(&path).unwrap();
        draft.append(&sample_frames()).unwrap();
        draft.replace_original().unwrap();
        let whole = fs::read(&path).unwrap();
        for place in 0..whole.len() {
            fs::write(&path, &whole[..place]).unwrap();
            let (_, found) = read_all_frames(&path);
            assert!(sample_frames().starts_with(&found), "cut at {place}");
            assert!(found.len() < 3);
            let mut flipped = whole.clone();
            flipped[place] ^= 0x40;
            fs::write(&path, &flipped).unwrap();
            let (file, found) = read_all_frames(&path);
            assert!(
                found.len() < 3 && sample_frames().starts_with(&found),
                "flipped at {place}"
            );
            if let Some(mut file) = file {
                file.append(&[Bytes::from_static(b"after")]).unwrap();
                assert_eq!(read_all_frames(&path).1.last().unwrap(), "after", "at {place}");
            }
        }
    }
}
