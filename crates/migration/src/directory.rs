//! Reads a directory of GROUP/DATA_ID files, as written by `rnacos config pull`.

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use encoding_rs::{Encoding, UTF_8};

use crate::archive::{CONTENT_BYTES_MAX, archived_attributes, is_utf16};
use crate::item::{Config, Item, ItemName, SkippedItem};
use crate::source::{self, ItemCallback, SourceError};
use domain::archive::{MANIFEST_FILE_NAME, read_manifest};
use domain::model::Md5;

/// Files that operating systems create in directories.
const OS_METADATA_FILES: [&str; 4] = ["thumbs.db", "ehthumbs.db", "desktop.ini", "__macosx"];

/// False for hidden files, editor backups and operating system files.
pub fn is_config_name(name: &str) -> bool {
    !name.is_empty()
        && !name.starts_with('.')
        && !name.ends_with('~')
        && !OS_METADATA_FILES.contains(&name.to_ascii_lowercase().as_str())
}

/// Reads a directory whose configs belong to `namespace`.
///
/// # Errors
/// A file cannot be read, or there is no config.
pub fn read_directory(dir: &Path, namespace: &str, each: ItemCallback<'_>) -> source::Result<()> {
    let manifest = dir.join(MANIFEST_FILE_NAME);
    let manifest = if manifest.exists() {
        read_text(&manifest)?
    } else {
        String::new()
    };
    let manifest = read_manifest(manifest.as_bytes()).map_err(SourceError::Unreadable)?;
    let misplaced =
        |path: &Path| SkippedItem::skip_event(format!("file {}", path.display()), "not at GROUP/DATA_ID");
    let mut result = Err(SourceError::Unreadable(
        "the directory has no files at GROUP/DATA_ID".to_owned(),
    ));
    for (path, group) in list_entries(dir)? {
        if path.is_file() {
            each(misplaced(&path))?;
            continue;
        }
        for (path, data_id) in list_entries(&path)? {
            if path.is_dir() {
                each(misplaced(&path))?;
                continue;
            }
            let listed = manifest.get(&format!("{group}/{data_id}"));
            let (group, data_id) = listed.map_or((&group, &data_id), |it| (&it.group, &it.data_id));
            let config = Config {
                name: ItemName::new(namespace, group, data_id),
                content: read_text(&path)?,
                attributes: listed.map(archived_attributes).unwrap_or_default(),
                ..Config::default()
            };
            each(Item::Config(Box::new(config)).into())?;
            result = Ok(());
        }
    }
    result
}

fn list_entries(dir: &Path) -> source::Result<Vec<(PathBuf, String)>> {
    let entries = fs::read_dir(dir).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let entries = entries.map_err(SourceError::io_error_mapper(dir))?.into_iter();
    let entries = entries.map(|entry| (entry.path(), entry.file_name().to_string_lossy().into_owned()));
    Ok(entries.filter(|(_, name)| is_config_name(name)).collect())
}

/// Reads a file. The server rejects one that reaches the limit.
fn read_text(path: &Path) -> source::Result<String> {
    let mut bytes = Vec::new();
    let read =
        fs::File::open(path).and_then(|file| file.take(CONTENT_BYTES_MAX as u64).read_to_end(&mut bytes));
    let file = read.and_then(|_| decode(&bytes).map_err(std::io::Error::other));
    Ok(file.map_err(SourceError::io_error_mapper(path))?.text)
}

/// File content in the form in which it will be published.
#[derive(Debug, PartialEq, Eq)]
pub struct TextFile {
    /// The decoded content.
    pub text: String,
    /// MD5 of the file itself.
    pub md5: Md5,
    /// Describes the conversion applied to the file's bytes; empty if there was none.
    pub conversion: &'static str,
}

/// Decodes the bytes of a file as text.
///
/// # Errors
/// Returns the reason why the bytes are not text.
pub fn decode(bytes: &[u8]) -> Result<TextFile, String> {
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
    if is_utf16(&text) {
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
