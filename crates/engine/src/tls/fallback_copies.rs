//! Last known good copies of the certificates and keys, saved in the data directory.
//!
//! A renewal can leave a certificate and a private key that do not match. A running server then keeps the previous
//! ones. With these copies it also does so after a restart, so that a faulty renewal cannot prevent a cluster from
//! starting. A copy is only valid for the file names from which it was read, so an operator who changes the settings
//! sees an error immediately.
//!
//! ```text
//! rnacos certificate 1
//! 1234 /etc/rnacos/tls.crt          length and name of each file
//! 227 /etc/rnacos/tls.key
//!
//! 1,461 bytes: the contents
//! ```

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use tracing::warn;

/// First line of a file with a saved copy of certificates.
const FALLBACK_CERT_FILE_HEADER: &[u8] = b"rnacos certificate 1";

/// Contents of a file, with its name.
pub(super) type NamedFileContent = (PathBuf, Vec<u8>);

/// Saves a fallback copy of the TLS files, readable only by the server's user. A failure is only logged, since it
/// merely loses the fallback for the next startup.
pub(super) fn store(copy: &Path, contents: &[NamedFileContent]) {
    let encoded = encode(contents);
    if std::fs::read(copy).is_ok_and(|present| present == encoded) {
        return;
    }
    if let Err(error) = write_atomically(copy, &encoded) {
        warn!(
            "failed to save a fallback copy of the TLS files to {} ({error}): this server will fail to start if a \
             renewed certificate is invalid",
            copy.display()
        );
    }
}

/// Loads the last valid contents of these files.
pub(super) fn load(copy: &Path, files: &[PathBuf]) -> Option<Vec<NamedFileContent>> {
    let contents = decode(&std::fs::read(copy).ok()?)?;
    let is_same = contents.iter().map(|(file, _)| file).eq(files);
    is_same.then_some(contents)
}

/// Deletes the fallback copy of TLS files that are no longer in the settings.
pub(super) fn delete(copy: &Path) {
    if let Err(error) = std::fs::remove_file(copy)
        && error.kind() != io::ErrorKind::NotFound
    {
        warn!(
            "failed to delete {}, which may contain a private key: {error}",
            copy.display()
        );
    }
}

fn write_atomically(copy: &Path, bytes: &[u8]) -> io::Result<()> {
    crate::atomic_file::replace(copy, storage::platform::private_file_options(), |file| {
        file.write_all(bytes)?;
        file.sync_all()
    })
}

fn encode(contents: &[NamedFileContent]) -> Vec<u8> {
    let mut bytes = [FALLBACK_CERT_FILE_HEADER, b"\n"].concat();
    for (file, content) in contents {
        bytes.extend_from_slice(format!("{} ", content.len()).as_bytes());
        bytes.extend_from_slice(file.as_os_str().as_encoded_bytes());
        bytes.push(b'\n');
    }
    bytes.push(b'\n');
    contents
        .iter()
        .for_each(|(_, content)| bytes.extend_from_slice(content));
    bytes
}

fn decode(bytes: &[u8]) -> Option<Vec<NamedFileContent>> {
    let (head, mut rest) = split_at_byte(bytes, b'\n')?;
    let mut files = Vec::new();
    loop {
        let (line, after) = split_at_byte(rest, b'\n')?;
        rest = after;
        if line.is_empty() {
            break;
        }
        let (length, file) = split_at_byte(line, b' ')?;
        let length: usize = std::str::from_utf8(length).ok()?.parse().ok()?;
        files.push((length, crate::platform::path_from_bytes(file)));
    }
    let mut contents = Vec::new();
    for (length, file) in files {
        let (content, after) = rest.split_at_checked(length)?;
        rest = after;
        contents.push((file, content.to_vec()));
    }
    (head == FALLBACK_CERT_FILE_HEADER && rest.is_empty()).then_some(contents)
}

fn split_at_byte(bytes: &[u8], at: u8) -> Option<(&[u8], &[u8])> {
    let place = bytes.iter().position(|byte| *byte == at)?;
    Some((bytes.get(..place)?, bytes.get(place + 1..)?))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn sample_contents() -> Vec<NamedFileContent> {
        vec![
            ("a b.crt".into(), b"one\n\ntwo\n".to_vec()),
            ("empty".into(), vec![]),
            ("a.key".into(), b"\n\nkey".to_vec()),
        ]
    }

    #[test]
    fn saved_copy_is_owner_only_and_tied_to_source_paths() {
        let dir = tempfile::tempdir().expect("a folder");
        let copy = dir.path().join("copy");
        store(&copy, &sample_contents());
        let mode = std::fs::metadata(&copy).expect("a copy").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        let mut files: Vec<PathBuf> = sample_contents().into_iter().map(|(file, _)| file).collect();
        assert_eq!(load(&copy, &files), Some(sample_contents()));
        files.swap(0, 2);
        assert_eq!(load(&copy, &files), None);
        delete(&copy);
        delete(&copy);
        assert!(!copy.exists());
    }

    #[test]
    fn corrupt_saved_copy_is_ignored() {
        let whole = encode(&sample_contents());
        assert_eq!(decode(&whole), Some(sample_contents()));
        for end in 0..whole.len() {
            assert_eq!(decode(&whole[..end]), None, "{end}");
        }
        let longer = [&whole[..], b"x"].concat();
        for bad in [
            &longer[..],
            b"other\n\n",
            b"rnacos certificate 1\n-1 a\n\n",
            b"rnacos certificate 1\n99 a\n\nx",
        ] {
            assert_eq!(decode(bad), None);
        }
    }
}
