//! The bytes of a dump, with lookahead. UTF-16 is converted to UTF-8. Other bytes pass unchanged, because unrelated
//! tables may contain binary data.

use std::io::Read;

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

use super::{Fault, Parsed};
use domain::model::text::InvalidText;

const CHUNK_BYTES: u64 = 64 << 10;
/// Number of bytes that [`Input::peek`] returns at least, except at the end.
pub(super) const LOOKAHEAD_BYTES: usize = 16;

pub(super) struct Input<'a> {
    reader: &'a mut dyn Read,
    decoder: Option<Decoder>,
    buffer: Vec<u8>,
    position: usize,
    has_ended: bool,
    /// Number of bytes that were consumed.
    pub(super) offset: u64,
    pub(super) line: usize,
}

impl Input<'_> {
    pub(super) fn new(reader: &mut dyn Read) -> Input<'_> {
        Input {
            reader,
            decoder: None,
            buffer: Vec::new(),
            position: 0,
            has_ended: false,
            offset: 0,
            line: 1,
        }
    }

    pub(super) fn peek(&mut self) -> Parsed<&[u8]> {
        if self.buffer.len() - self.position < LOOKAHEAD_BYTES && !self.has_ended {
            self.fill()?;
        }
        Ok(&self.buffer[self.position..])
    }

    pub(super) fn advance(&mut self, bytes: usize) {
        let consumed = &self.buffer[self.position..][..bytes];
        self.line += consumed.iter().filter(|byte| **byte == b'\n').count();
        self.position += bytes;
        self.offset += bytes as u64;
    }

    fn fill(&mut self) -> Parsed<()> {
        let mut chunk = Vec::new();
        self.has_ended =
            ((&mut *self.reader).take(CHUNK_BYTES).read_to_end(&mut chunk)? as u64) < CHUNK_BYTES;
        if self.offset == 0 {
            check_is_text(&chunk)?;
            let (encoding, mark_bytes) = Encoding::for_bom(&chunk).unwrap_or((UTF_8, 0));
            self.decoder = (encoding != UTF_8).then(|| encoding.new_decoder_without_bom_handling());
            chunk.drain(..mark_bytes);
        }
        if let Some(decoder) = &mut self.decoder {
            let mut text = String::with_capacity(2 * chunk.len() + LOOKAHEAD_BYTES);
            let (result, _) = decoder.decode_to_string_without_replacement(&chunk, &mut text, self.has_ended);
            if result != DecoderResult::InputEmpty {
                return Err(Fault::file("the file is not valid UTF-16; save it as UTF-8"));
            }
            chunk = text.into_bytes();
        }
        self.buffer.drain(..std::mem::take(&mut self.position));
        self.buffer.append(&mut chunk);
        Ok(())
    }
}

/// Rejects a file whose first bytes show that it is not SQL, so that the error names the cause.
fn check_is_text(head: &[u8]) -> Parsed<()> {
    match head {
        [0x1f, 0x8b, ..] | [b'P', b'K', 3, 4, ..] => {
            Err(Fault::file("the file is compressed; extract the dump first"))
        }
        [0, ..] | [_, 0, ..] | [_, _, 0, 0, ..] => {
            Err(Fault::file(&InvalidText::Nul { line: 1 }.to_string()))
        }
        _ => Ok(()),
    }
}
