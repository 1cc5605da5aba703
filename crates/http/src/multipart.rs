//! Parses `multipart/form-data` (RFC 7578), as sent by `curl -F`, PowerShell's `-Form` and Postman's "form-data".
//!
//! The complete body is in memory, so values are borrowed from it. Each part is a field of the form. If it is a file,
//! the content of the file is the value.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8};
use memchr::memmem;

use super::form::FormError;
pub(super) use file_extractor::FileExtractor;

mod file_extractor;

/// Name of the multipart part that contains a config archive. It is not a parameter and may be binary.
const FILE_PART_NAME: &str = "file";

/// Iterates over the fields of a multipart body, in order.
#[derive(Debug)]
pub(super) struct MultipartFields<'a> {
    /// The body after the last delimiter that was read; `None` after the closing delimiter and after an error.
    rest: Option<&'a [u8]>,
    /// A line break, two dashes and the boundary.
    delimiter: Vec<u8>,
    /// Names of the file fields read so far.
    file_fields: Vec<Cow<'a, str>>,
}

impl<'a> MultipartFields<'a> {
    /// Creates a parser for a multipart body with this `Content-Type`.
    ///
    /// # Errors
    /// The boundary is missing in the header or in the body.
    pub(super) fn new(content_type: &[u8], body: &'a [u8]) -> Result<MultipartFields<'a>, FormError> {
        let boundary = header_parameter(content_type, b"boundary").filter(|boundary| !boundary.is_empty());
        let delimiter = [b"\r\n--", boundary.ok_or(FormError::NoBoundary)?.as_ref()].concat();
        // The first delimiter has no line break before it, unless there is a preamble.
        let first = delimiter.get(2..).unwrap_or_default();
        let at_once = body.strip_prefix(first).and_then(bytes_after_boundary);
        let rest = at_once.or_else(|| Some(split_at_delimiter(body, &delimiter)?.1));
        let rest = Some(rest.ok_or(FormError::Unfinished)?);
        let mut parts = MultipartFields {
            rest,
            delimiter,
            file_fields: Vec::new(),
        };
        parts.stop_at_closing_delimiter();
        Ok(parts)
    }

    /// Stops at the closing delimiter. Anything after it is ignored.
    fn stop_at_closing_delimiter(&mut self) {
        self.rest = self.rest.filter(|rest| !rest.starts_with(b"--"));
    }

    fn read_part(&mut self, from: &'a [u8]) -> Result<Part<'a>, FormError> {
        // A part without headers begins with an empty line, whose line break also ends the line of the delimiter.
        let (part, rest) = split_at_delimiter(from, &self.delimiter).ok_or(FormError::Unfinished)?;
        self.rest = Some(rest);
        self.stop_at_closing_delimiter();
        let end = memmem::find(part, b"\r\n\r\n").ok_or(FormError::NoName)?;
        let (headers, value) = part.split_at(end);
        Ok(Part {
            headers,
            value: value.get(4..).unwrap_or_default(),
        })
    }

    /// Returns the names of the file fields. Call this after all fields have been read.
    pub(super) fn into_file_fields(self) -> Vec<Cow<'a, str>> {
        self.file_fields
    }

    /// The content of the part with the name [`FILE_PART_NAME`].
    ///
    /// # Errors
    /// The body is incomplete, or a part has no name.
    pub(super) fn file(mut self) -> Result<Option<&'a [u8]>, FormError> {
        while let Some(from) = self.rest.take() {
            let part = self.read_part(from)?;
            if part.name()? == FILE_PART_NAME {
                return Ok(Some(part.value));
            }
        }
        Ok(None)
    }
}

impl<'a> Iterator for MultipartFields<'a> {
    type Item = Result<Field<'a>, FormError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let from = self.rest.take()?;
            let field = self
                .read_part(from)
                .and_then(|part| Ok((part.is_file(), part.field()?)));
            match field {
                Ok((_, None)) => {}
                Ok((is_file, Some(field))) => {
                    if is_file {
                        self.file_fields.push(field.0.clone());
                    }
                    return Some(Ok(field));
                }
                Err(error) => {
                    self.rest = None;
                    return Some(Err(error));
                }
            }
        }
    }
}

/// Splits the body at the next delimiter. The second part begins with the line break after the delimiter, which belongs
/// to the headers, or with the dashes of the closing delimiter.
fn split_at_delimiter<'a>(body: &'a [u8], delimiter: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let mut found = memmem::find_iter(body, delimiter);
    found.find_map(|at| {
        let rest = bytes_after_boundary(body.get(at + delimiter.len()..)?)?;
        Some((body.get(..at)?, rest))
    })
}

/// The bytes after a boundary, if the boundary is complete: it must be followed by optional whitespace and a line
/// break, which is kept, or by two dashes. Otherwise it is a content line that only starts like a boundary.
fn bytes_after_boundary(rest: &[u8]) -> Option<&[u8]> {
    if rest.starts_with(b"--") {
        return Some(rest);
    }
    let blanks = rest
        .iter()
        .take_while(|byte| matches!(byte, b' ' | b'\t'))
        .count();
    rest.get(blanks..).filter(|rest| rest.starts_with(b"\r\n"))
}

/// Name and value of a field.
type Field<'a> = (Cow<'a, str>, Cow<'a, str>);

/// One part of a multipart body: its headers (including the leading line break) and its value.
#[derive(Clone, Copy, Debug)]
struct Part<'a> {
    headers: &'a [u8],
    value: &'a [u8],
}

impl<'a> Part<'a> {
    fn header(&self, name: &[u8]) -> Option<&'a [u8]> {
        let mut lines = self.headers.split(|byte| *byte == b'\n');
        lines.find_map(|line| {
            let (found, value) = line.split_at_checked(name.len())?;
            let value = value.strip_prefix(b":")?.trim_ascii();
            found.eq_ignore_ascii_case(name).then_some(value)
        })
    }

    fn name(&self) -> Result<Cow<'a, str>, FormError> {
        let disposition = self.header(b"content-disposition");
        let name = disposition.and_then(|value| header_parameter(value, b"name"));
        let name = match name.ok_or(FormError::NoName)? {
            Cow::Borrowed(name) => std::str::from_utf8(name).ok().map(Cow::Borrowed),
            Cow::Owned(name) => String::from_utf8(name).ok().map(Cow::Owned),
        };
        name.ok_or(FormError::Encoding)
    }

    fn is_file(&self) -> bool {
        let disposition = self.header(b"content-disposition");
        disposition.is_some_and(|value| header_parameter(value, b"filename").is_some())
    }

    /// Name and value as text; `None` for [`FILE_PART_NAME`].
    fn field(&self) -> Result<Option<Field<'a>>, FormError> {
        let name = self.name()?;
        if name == FILE_PART_NAME {
            return Ok(None);
        }
        let encoding = self.header(b"content-transfer-encoding").unwrap_or(b"binary");
        let plain = [&b"binary"[..], b"8bit", b"7bit"];
        if !plain.iter().any(|plain| encoding.eq_ignore_ascii_case(plain)) {
            return Err(FormError::TransferEncoding(name.into_owned()));
        }
        let charset = self
            .header(b"content-type")
            .and_then(|value| header_parameter(value, b"charset"));
        match decode_text(self.value, charset.as_deref()) {
            Some(value) => Ok(Some((name, value))),
            None => Err(FormError::Charset(name.into_owned())),
        }
    }
}

/// The text of a value, unchanged if it is UTF-8. `None` if it is invalid in its charset or the charset is unknown.
fn decode_text<'a>(value: &'a [u8], charset: Option<&[u8]>) -> Option<Cow<'a, str>> {
    let encoding = charset.map_or(Some(UTF_8), Encoding::for_label)?;
    if encoding == UTF_8 {
        return std::str::from_utf8(value).ok().map(Cow::Borrowed);
    }
    let (text, _, is_broken) = encoding.decode(value);
    (!is_broken).then_some(text)
}

/// A parameter in the value of a header: `name=value` or `name="value"`, where quotes and backslashes may be escaped by
/// a backslash.
fn header_parameter<'a>(header: &'a [u8], name: &[u8]) -> Option<Cow<'a, [u8]>> {
    let mut rest = header.get(header.iter().position(|byte| *byte == b';')?..)?;
    while let Some(tail) = rest.strip_prefix(b";") {
        let key_end = tail.iter().position(|byte| matches!(byte, b'=' | b';'))?;
        let (key, tail) = tail.split_at(key_end);
        let Some(tail) = tail.strip_prefix(b"=").map(<[u8]>::trim_ascii_start) else {
            rest = tail;
            continue;
        };
        let (value, tail) = match tail.strip_prefix(b"\"") {
            Some(tail) => parse_quoted_string(tail)?,
            None => {
                let end = tail.iter().position(|byte| *byte == b';').unwrap_or(tail.len());
                let (value, tail) = tail.split_at(end);
                (Cow::Borrowed(value.trim_ascii_end()), tail)
            }
        };
        if key.trim_ascii().eq_ignore_ascii_case(name) {
            return Some(value);
        }
        rest = tail.trim_ascii_start();
    }
    None
}

/// The text up to the closing quote, and the rest after it.
fn parse_quoted_string(text: &[u8]) -> Option<(Cow<'_, [u8]>, &[u8])> {
    let mut escaped = false;
    let end = text.iter().position(|byte| {
        let ends = *byte == b'"' && !escaped;
        escaped = *byte == b'\\' && !escaped;
        ends
    })?;
    let (value, rest) = text.split_at(end);
    let rest = rest.get(1..)?;
    if !value.contains(&b'\\') {
        return Some((Cow::Borrowed(value), rest));
    }
    let mut plain = Vec::with_capacity(value.len());
    let mut bytes = value.iter().copied().peekable();
    while let Some(byte) = bytes.next() {
        let escapes = byte == b'\\' && matches!(bytes.peek(), Some(b'"' | b'\\'));
        plain.push(if escapes {
            bytes.next().unwrap_or(byte)
        } else {
            byte
        });
    }
    Some((Cow::Owned(plain), rest))
}

#[cfg(test)]
mod tests;
