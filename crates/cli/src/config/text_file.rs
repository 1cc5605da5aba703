//! Reads the content of a config from a file.

use std::io::Read as _;
use std::path::Path;

use crate::Failure;
use domain::model::Md5;
use domain::model::text::decode_text;
use settings::CONTENT_BYTES_MAX;

/// Maximum file size, equal to the largest config that a server accepts.
const FILE_BYTES_MAX: u64 = CONTENT_BYTES_MAX;

/// File content in the form in which it will be published.
pub(crate) struct TextFile {
    /// The decoded content.
    pub(crate) text: String,
    /// MD5 of the file itself.
    pub(crate) md5: Md5,
}

/// Reads a text file, or standard input for `-`. Supports UTF-8 with or without a byte order mark, and UTF-16
/// with a byte order mark.
pub(crate) fn read_text(path: &Path) -> Result<TextFile, Failure> {
    let mut bytes = Vec::new();
    let read_result = if path.as_os_str() == "-" {
        std::io::stdin()
            .lock()
            .take(FILE_BYTES_MAX + 1)
            .read_to_end(&mut bytes)
    } else {
        std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
    };
    read_result.map_err(Failure::file_error_mapper(path))?;
    let file_error = |reason: String| Failure::Failed(format!("{}: {reason}", path.display()));
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(file_error(format!(
            "the file exceeds the maximum config size of {} MiB",
            FILE_BYTES_MAX >> 20
        )));
    }
    let text = decode_text(&bytes).map_err(|error| file_error(error.to_string()))?;
    Ok(TextFile {
        text: text.into_owned(),
        md5: Md5::of(&bytes),
    })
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
