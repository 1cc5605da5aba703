//! Syntax checker for `tests/suites/syntax`. Each document on standard input consists of its format (one byte, an index
//! into [`Format::ALL`]), its length (four bytes, big-endian) and its UTF-8 bytes. Prints one line per document: the
//! error, or an empty line.

use std::io::{self, BufReader, BufWriter, Read, Write};

use syntax::Format;

fn main() -> io::Result<()> {
    let mut texts = BufReader::new(io::stdin());
    let mut responses = BufWriter::new(io::stdout());
    loop {
        let mut head = [0; 5];
        match texts.read_exact(&mut head) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return responses.flush(),
            read => read?,
        }
        let [format, length @ ..] = head;
        let format = Format::ALL.get(usize::from(format)).copied();
        let format = format.ok_or_else(|| io::Error::other("unknown format"))?;
        let mut text = Vec::new();
        let length = u32::from_be_bytes(length).into();
        texts.by_ref().take(length).read_to_end(&mut text)?;
        let text = String::from_utf8(text).map_err(io::Error::other)?;
        let found = syntax::check(format, &text);
        let error = found
            .err()
            .map(|error| error.to_string().replace(['\n', '\r'], " "));
        writeln!(responses, "{}", error.unwrap_or_default())?;
        // An empty document flushes the output.
        if text.is_empty() {
            responses.flush()?;
        }
    }
}
