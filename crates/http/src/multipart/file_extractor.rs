//! Extracts the uploaded file from a `multipart/form-data` body while it is received, so that the file can be written
//! to disk. The remaining body, with an empty file part, is parsed as usual.

use memchr::memmem;

use super::{FILE_PART_NAME, Part, bytes_after_boundary, header_parameter};
use crate::form::FormError;

/// Maximum lookahead after a possible delimiter that is needed to confirm it: two dashes, or a few spaces and a line
/// break.
const DELIMITER_LOOKAHEAD: usize = 16;

/// The section of the body that contains the last received byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BodySection {
    /// Within the headers of a part, or before the first part.
    Headers,
    /// Within the value of a field.
    Field,
    /// Within the file.
    File,
}

/// Extracts the file from a body that arrives in chunks.
#[derive(Debug)]
pub(crate) struct FileExtractor {
    /// A line break, two dashes and the boundary.
    delimiter: Vec<u8>,
    section: BodySection,
    /// Received bytes that were not processed yet.
    pending: Vec<u8>,
    /// The multipart body without the content of the uploaded file.
    rest: Vec<u8>,
}

impl FileExtractor {
    /// Creates an extractor for a body with this `Content-Type`.
    ///
    /// # Errors
    /// The header contains no boundary.
    pub(crate) fn new(content_type: &[u8]) -> Result<FileExtractor, FormError> {
        let boundary = header_parameter(content_type, b"boundary").filter(|boundary| !boundary.is_empty());
        Ok(FileExtractor {
            delimiter: [b"\r\n--", boundary.ok_or(FormError::NoBoundary)?.as_ref()].concat(),
            section: BodySection::Headers,
            pending: Vec::new(),
            rest: Vec::new(),
        })
    }

    /// Processes the next chunk and appends the bytes of the file to `file`.
    ///
    /// # Errors
    /// A part has no name.
    pub(crate) fn push(&mut self, piece: &[u8], file: &mut Vec<u8>) -> Result<(), FormError> {
        self.pending.extend_from_slice(piece);
        while self.parse_step(file)? {}
        Ok(())
    }

    /// Number of bytes held in memory.
    pub(crate) fn buffered_bytes(&self) -> usize {
        self.pending.len() + self.rest.len()
    }

    /// Returns the multipart body without the content of the uploaded file.
    pub(crate) fn finish(mut self, file: &mut Vec<u8>) -> Vec<u8> {
        match self.section {
            // The body is incomplete. The multipart parser will report that the closing delimiter is missing.
            BodySection::File => file.append(&mut self.pending),
            BodySection::Headers | BodySection::Field => self.rest.append(&mut self.pending),
        }
        self.rest
    }

    /// Advances the parser by one step. Returns true if more progress may be possible.
    fn parse_step(&mut self, file: &mut Vec<u8>) -> Result<bool, FormError> {
        if self.section == BodySection::Headers {
            let Some(end) = memmem::find(&self.pending, b"\r\n\r\n") else {
                return Ok(false);
            };
            let headers: Vec<u8> = self.pending.drain(..end + 4).collect();
            let part = Part {
                headers: headers.get(..end).unwrap_or_default(),
                value: &[],
            };
            self.section = if part.name()? == FILE_PART_NAME {
                BodySection::File
            } else {
                BodySection::Field
            };
            self.rest.extend_from_slice(&headers);
            return Ok(true);
        }
        let found = memmem::find(&self.pending, &self.delimiter);
        let kept = self.delimiter.len() + DELIMITER_LOOKAHEAD;
        let (value, is_end) = match found {
            Some(at) if self.pending.len() < at + kept && !self.is_delimiter_complete(at) => (at, false),
            Some(at) => match bytes_after_boundary(&self.pending[at + self.delimiter.len()..]) {
                Some(_) => (at, true),
                // This is a content line that only starts like a delimiter.
                None => (at + 1, false),
            },
            None => (self.pending.len().saturating_sub(kept), false),
        };
        let value: Vec<u8> = self.pending.drain(..value).collect();
        match self.section {
            BodySection::File => file.extend_from_slice(&value),
            BodySection::Headers | BodySection::Field => self.rest.extend_from_slice(&value),
        }
        if is_end {
            let delimiter = self.pending.drain(..self.delimiter.len());
            self.rest.extend(delimiter);
            self.section = BodySection::Headers;
        }
        Ok(is_end || (found.is_some() && !value.is_empty()))
    }

    /// True if enough bytes have arrived to confirm the delimiter at this position.
    fn is_delimiter_complete(&self, at: usize) -> bool {
        self.pending
            .get(at + self.delimiter.len()..)
            .is_some_and(|rest| rest.starts_with(b"--") || rest.starts_with(b"\r\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::super::MultipartFields;
    use super::*;
    use crate::form::Params;

    const TEST_CONTENT_TYPE: &[u8] = b"multipart/form-data; boundary=xyz";

    fn multipart_body(file: &[u8]) -> Vec<u8> {
        let mut body = b"--xyz\r\nContent-Disposition: form-data; name=\"policy\"\r\n\r\nSKIP\r\n--xyz\r\n\
            Content-Disposition: form-data; name=\"file\"; filename=\"a.zip\"\r\nContent-Type: application/zip\r\n\r\n"
            .to_vec();
        body.extend_from_slice(file);
        body.extend_from_slice(
            b"\r\n--xyz\r\nContent-Disposition: form-data; name=\"namespaceId\"\r\n\r\ndev\r\n--xyz--\r\n",
        );
        body
    }

    #[test]
    fn file_is_extracted_for_any_chunking() {
        let files: [&[u8]; 6] = [
            b"",
            b"PK\x03\x04 zip",
            b"\r\n--xy",
            b"a\r\n--xyzz\r\n--xyz-\r\n--xyz a",
            b"\r\n\r\n--xy",
            &[b'-'; 200],
        ];
        for file in files {
            let body = multipart_body(file);
            for size in 1..body.len() {
                let mut cutter = FileExtractor::new(TEST_CONTENT_TYPE).expect("a boundary");
                let mut found = Vec::new();
                for piece in body.chunks(size) {
                    cutter.push(piece, &mut found).expect("parts with names");
                }
                let rest = cutter.finish(&mut found);
                assert_eq!(found, file, "in pieces of {size}");
                let parts = MultipartFields::new(TEST_CONTENT_TYPE, &rest).expect("a body");
                let params = Params::parse_multipart(b"", parts).expect("fields");
                assert_eq!(
                    (params.get("policy"), params.get("namespaceId")),
                    (Some("SKIP"), Some("dev"))
                );
            }
        }
    }

    #[test]
    fn large_file_is_not_buffered() {
        let mut cutter = FileExtractor::new(TEST_CONTENT_TYPE).expect("a boundary");
        let mut found = Vec::new();
        let long = vec![b'\r'; 1 << 20];
        for piece in multipart_body(&long).chunks(10_000) {
            cutter.push(piece, &mut found).expect("parts with names");
            assert!(cutter.buffered_bytes() < 12_000, "{}", cutter.buffered_bytes());
        }
        assert_eq!(found.len(), long.len());
    }
}
