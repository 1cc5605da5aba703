//! Reads `multipart/form-data` (RFC 7578), as sent by `curl -F`, PowerShell's `-Form` and Postman's "form-data".
//!
//! Each part is a field of the form. If it is a file, the content of the file is the value.

use std::borrow::Cow;
use std::convert::Infallible;

use bytes::Bytes;
use encoding_rs::{Encoding, UTF_8};
use futures_util::{FutureExt as _, Stream, StreamExt as _, stream};
use http::HeaderValue;
use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use multer::{Field as Part, Multipart};

use super::form::{FormError, PARAMETERS_MAX};
use domain::model::text::{decode_text, reject_nul};

/// Name of the multipart part that contains a config archive. It is not a parameter and may be binary.
const FILE_PART_NAME: &str = "file";

/// The content of a multipart body.
#[derive(Debug, Default)]
pub(super) struct MultipartForm {
    /// All parts except those named [`FILE_PART_NAME`], in order.
    pub(super) fields: Vec<FormField>,
    /// The first part named [`FILE_PART_NAME`]. It is empty if its content was written to disk.
    pub(super) file: Option<Bytes>,
}

/// A parameter in a multipart form.
#[derive(Debug)]
pub(super) struct FormField {
    pub(super) name: String,
    pub(super) value: String,
    /// Whether the part has a file name.
    pub(super) is_file: bool,
}

impl MultipartForm {
    /// Parses a body that is completely in memory.
    ///
    /// # Errors
    /// See [`FormError`].
    pub(super) fn parse(content_type: &HeaderValue, body: Bytes) -> Result<MultipartForm, FormError> {
        let mut reader = FormReader::new(content_type, stream::iter([body]))?;
        let parsing = async {
            let file = match reader.read_until_file().await? {
                Some(part) => Some(part.bytes().await?),
                None => None,
            };
            reader.finish(file).await
        };
        // The reader waits only for more input, and there is none.
        parsing.now_or_never().unwrap_or(Err(FormError::Unfinished))
    }
}

/// Reads a multipart body that arrives in chunks. The caller decides where the file is stored.
pub(super) struct FormReader<'a> {
    parts: Multipart<'a>,
    fields: Vec<FormField>,
}

impl<'a> FormReader<'a> {
    /// Creates a reader for a body with this `Content-Type`.
    ///
    /// # Errors
    /// The header contains no boundary.
    pub(super) fn new(
        content_type: &HeaderValue,
        chunks: impl Stream<Item = Bytes> + Send + 'a,
    ) -> Result<FormReader<'a>, FormError> {
        let boundary = header_parameter(content_type, "boundary").filter(|boundary| !boundary.is_empty());
        let boundary = boundary.ok_or(FormError::NoBoundary)?;
        Ok(FormReader {
            parts: Multipart::new(chunks.map(Ok::<Bytes, Infallible>), boundary),
            fields: Vec::new(),
        })
    }

    /// Collects fields up to the next part named [`FILE_PART_NAME`], and returns that part unread.
    ///
    /// # Errors
    /// See [`FormError`].
    pub(super) async fn read_until_file(&mut self) -> Result<Option<Part<'a>>, FormError> {
        while let Some(part) = self.parts.next_field().await? {
            if part.name() == Some(FILE_PART_NAME) {
                return Ok(Some(part));
            }
            if self.fields.len() == PARAMETERS_MAX {
                return Err(FormError::TooMany);
            }
            self.fields.push(read_field(part).await?);
        }
        Ok(None)
    }

    /// Collects the remaining fields. Additional parts named [`FILE_PART_NAME`] are ignored.
    ///
    /// # Errors
    /// See [`FormError`].
    pub(super) async fn finish(mut self, file: Option<Bytes>) -> Result<MultipartForm, FormError> {
        while self.read_until_file().await?.is_some() {}
        Ok(MultipartForm {
            fields: self.fields,
            file,
        })
    }
}

impl From<multer::Error> for FormError {
    fn from(error: multer::Error) -> FormError {
        match error {
            multer::Error::IncompleteStream | multer::Error::IncompleteFieldData { .. } => {
                FormError::Unfinished
            }
            error => FormError::Multipart(error.to_string()),
        }
    }
}

async fn read_field(part: Part<'_>) -> Result<FormField, FormError> {
    let name = part.name().ok_or(FormError::NoName)?.to_owned();
    let headers = part.headers();
    if !headers.get("content-transfer-encoding").is_none_or(is_unencoded) {
        return Err(FormError::TransferEncoding(name));
    }

    let parameter = |header, name| header_parameter(headers.get(header)?, name);
    let charset = parameter(CONTENT_TYPE, "charset");
    // `Part::file_name` ignores a name that is not UTF-8.
    let is_file = parameter(CONTENT_DISPOSITION, "filename").is_some();

    let bytes = part.bytes().await?;
    let Some(value) = decode_value(&bytes, charset.as_deref(), is_file) else {
        return Err(FormError::Charset(name));
    };
    Ok(FormField {
        name,
        value: value.into_owned(),
        is_file,
    })
}

fn is_unencoded(transfer_encoding: &HeaderValue) -> bool {
    let names = [&b"binary"[..], b"8bit", b"7bit"];
    names
        .iter()
        .any(|name| transfer_encoding.as_bytes().eq_ignore_ascii_case(name))
}

/// The text of a value; `None` if it is invalid in its charset, or the charset is unknown. A file is decoded like any
/// other text file. Other UTF-8 is unchanged, as in a URL-encoded form.
fn decode_value<'a>(value: &'a [u8], charset: Option<&str>, is_file: bool) -> Option<Cow<'a, str>> {
    let encoding = charset.map_or(Some(UTF_8), |label| Encoding::for_label(label.as_bytes()))?;
    if encoding != UTF_8 {
        let (text, _, is_malformed) = encoding.decode(value);
        let is_invalid = is_malformed || (is_file && reject_nul(&text).is_err());
        return (!is_invalid).then_some(text);
    }
    if is_file {
        decode_text(value).ok()
    } else {
        std::str::from_utf8(value).ok().map(Cow::Borrowed)
    }
}

/// A parameter in the value of a header. `multer::parse_boundary` rejects `=` outside of quotes, as in
/// `boundary=----=_Part_0`, which handwritten Java clients send.
fn header_parameter(header: &HeaderValue, name: &str) -> Option<String> {
    let header = String::from_utf8_lossy(header.as_bytes());
    let mut parameters = header
        .split(';')
        .filter_map(|parameter| parameter.split_once('='));
    let (_, value) = parameters.find(|(key, _)| key.trim().eq_ignore_ascii_case(name))?;
    Some(value.trim().trim_matches('"').to_owned())
}

#[cfg(test)]
mod tests;
