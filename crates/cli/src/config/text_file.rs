//! Reads the content of a config from a file.

use std::io::Read as _;
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};

use crate::Failure;
use domain::model::Md5;
use engine::settings::CONTENT_BYTES_MAX;

/// Maximum file size, equal to the largest config that a server accepts.
const FILE_BYTES_MAX: u64 = CONTENT_BYTES_MAX;

/// File content in the form in which it will be published.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TextFile {
    pub(crate) text: String,
    /// MD5 of the file itself.
    pub(super) md5: Md5,
    /// Describes the conversion applied to the file's bytes; empty if there was none.
    pub(super) conversion: &'static str,
}

/// Reads a text file, or standard input for `-`. Supports UTF-8 with or without a byte order mark, and UTF-16
/// with a byte order mark.
pub(crate) fn read_text(path: &Path) -> Result<TextFile, Failure> {
    let mut bytes = Vec::new();
    let read = if path.as_os_str() == "-" {
        std::io::stdin()
            .lock()
            .take(FILE_BYTES_MAX + 1)
            .read_to_end(&mut bytes)
    } else {
        std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
    };
    read.map_err(Failure::file_error_mapper(path))?;
    let wrong = |reason: String| Failure::Failed(format!("{}: {reason}", path.display()));
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(wrong(format!(
            "the file exceeds the maximum config size of {} MiB",
            FILE_BYTES_MAX >> 20
        )));
    }
    decode(&bytes).map_err(wrong)
}

/// Reads the content of a config from a file. Fails for an empty file, which servers reject without giving a reason.
pub(super) fn read_config(path: &Path) -> Result<TextFile, Failure> {
    let file = read_text(path)?;
    if file.text.trim().is_empty() {
        let reason = format!("{} is empty; a config must have content", path.display());
        return Err(Failure::Failed(reason));
    }
    Ok(file)
}

/// Decodes the bytes of a file as text.
///
/// # Errors
/// Returns the reason why the bytes are not text.
pub(super) fn decode(bytes: &[u8]) -> Result<TextFile, String> {
    let (encoding, mark) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    let text = bytes.get(mark..).unwrap_or_default();
    let (text, conversion) = if encoding == UTF_8 {
        let text = std::str::from_utf8(text).map_err(|error| {
            format!(
                "invalid UTF-8 at byte {}; save the file as UTF-8",
                mark + error.valid_up_to() + 1
            )
        })?;
        let conversion = if mark > 0 {
            "without its byte order mark"
        } else {
            ""
        };
        (text.to_owned(), conversion)
    } else {
        let (text, is_broken) = encoding.decode_without_bom_handling(text);
        if is_broken {
            return Err(
                "the file has a UTF-16 byte order mark but is not valid UTF-16; save it as UTF-8".to_owned(),
            );
        }
        (text.into_owned(), "as UTF-8, converted from UTF-16")
    };
    if migration::archive::is_utf16(&text) {
        return Err("the file is UTF-16 without a byte order mark; save it as UTF-8".to_owned());
    }
    Ok(TextFile {
        text,
        md5: Md5::of(bytes),
        conversion,
    })
}

#[cfg(test)]
mod tests {
    use super::decode;

    #[test]
    fn common_encodings_are_decoded() {
        let read = |bytes: &[u8]| decode(bytes).map(|file| (file.text, file.conversion));
        assert_eq!(read("a: é\r\n".as_bytes()), Ok(("a: é\r\n".to_owned(), "")));
        let marked = Ok(("a: 1".to_owned(), "without its byte order mark"));
        assert_eq!(read(b"\xef\xbb\xbfa: 1"), marked);
        let converted = Ok(("a:".to_owned(), "as UTF-8, converted from UTF-16"));
        assert_eq!(read(b"\xff\xfea\0:\0"), converted);
        assert_eq!(read(b"\xfe\xff\0a\0:"), converted);
        assert!(read(b"a\0:\0").unwrap_err().contains("UTF-16"));
        let latin = decode(b"caf\xe9").unwrap_err();
        assert!(latin.contains("byte 4"), "{latin}");
    }
}
