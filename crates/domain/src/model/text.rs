//! Decodes the text files that users provide.

use std::borrow::Cow;

use encoding_rs::UTF_8;

/// Why the bytes of a file are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidText {
    /// Some bytes are invalid in the encoding of the file.
    #[error("invalid {encoding} in line {line}; save the file as UTF-8")]
    Malformed {
        /// UTF-8, unless the byte order mark indicates UTF-16.
        encoding: &'static str,
        /// Line number, starting at 1.
        line: usize,
    },
    /// The file has a NUL character.
    #[error(
        "NUL character in line {line}, as in a binary file or in UTF-16 without a byte order mark; remove it, or save \
         the file as UTF-8"
    )]
    Nul {
        /// Line number, starting at 1.
        line: usize,
    },
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. The mark is removed.
///
/// # Errors
/// The file has another encoding, is corrupt, or has a NUL character.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, InvalidText> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    reject_nul(&text)?;
    if is_malformed {
        return Err(InvalidText::Malformed {
            encoding: encoding.name(),
            line: first_malformed_line(&text),
        });
    }
    Ok(text)
}

/// Rejects text with a NUL character. UTF-16 can be valid UTF-8 by accident, but each of its line breaks then has a NUL.
/// One is enough, because only a part of the file may be UTF-16: `>>` in Windows PowerShell 5 appends it to any file.
///
/// # Errors
/// The text has a NUL character.
pub fn reject_nul(text: &str) -> Result<(), InvalidText> {
    match first_nul_line(text) {
        Some(line) => Err(InvalidText::Nul { line }),
        None => Ok(()),
    }
}

/// The number of the first line that has a NUL character.
pub(crate) fn first_nul_line(text: &str) -> Option<usize> {
    let (before, _) = text.split_once('\0')?;
    Some(before.matches('\n').count() + 1)
}

/// The number of the first line in which a decoder replaced invalid bytes.
pub(crate) fn first_malformed_line(text: &str) -> usize {
    let before = text
        .chars()
        .take_while(|character| *character != char::REPLACEMENT_CHARACTER);
    before.filter(|character| *character == '\n').count() + 1
}

/// Quotes a text for a POSIX shell, if it needs that.
pub fn shell_word(text: &str) -> String {
    let is_plain = |character: char| character.is_alphanumeric() || "-_./:".contains(character);
    if text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, unit_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit_bytes).collect()
    }

    #[test]
    fn common_encodings_yield_the_same_text() {
        let text = "名: é\r\nseparator: \u{1}\r\n";
        let marked = format!("\u{feff}{text}");
        for file in [
            text.as_bytes(),
            marked.as_bytes(),
            &utf16(&marked, u16::to_le_bytes),
            &utf16(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(decode_text(file).as_deref(), Ok(text));
        }
    }

    #[test]
    fn utf16_without_byte_order_mark_is_rejected() {
        for text in ["a: 1\n", "ключ: значение\n", "name: 订单\n"] {
            for unit_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(
                    decode_text(&utf16(text, unit_bytes)),
                    Err(InvalidText::Nul { line: 1 }),
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn line_appended_in_utf16_is_rejected_in_a_file_of_any_length() {
        let mut file = "a: 1\n".repeat(100).into_bytes();
        file.extend(utf16("b: 2\r\n", u16::to_le_bytes));
        assert_eq!(decode_text(&file), Err(InvalidText::Nul { line: 101 }));
    }

    #[test]
    fn invalid_bytes_are_rejected_with_their_line() {
        let message = |file: &[u8]| decode_text(file).unwrap_err().to_string();
        assert!(message(b"a: 1\nb: caf\xe9\n").starts_with("invalid UTF-8 in line 2;"));
        assert!(message(b"\xff\xfea\0\x00\xd8b\0").starts_with("invalid UTF-16LE in line 1;"));
    }
}
