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
    /// The bytes are valid UTF-8 only by accident.
    #[error("the file is binary, or UTF-16 without a byte order mark; save it as UTF-8")]
    Binary,
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. The mark is removed.
///
/// # Errors
/// The file has another encoding, or is corrupt.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, InvalidText> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    reject_binary(&text)?;
    if is_malformed {
        return Err(InvalidText::Malformed {
            encoding: encoding.name(),
            line: first_malformed_line(&text),
        });
    }
    Ok(text)
}

/// Rejects UTF-16 that was decoded as UTF-8. In most alphabets, each second byte of it is a control character. A config
/// may contain a few of them.
///
/// # Errors
/// The string is not text.
pub fn reject_binary(text: &str) -> Result<(), InvalidText> {
    let control_bytes = text.bytes().filter(|byte| *byte < b'\t');
    if text.contains('\0') && control_bytes.count() > text.len() / 4 {
        return Err(InvalidText::Binary);
    }
    Ok(())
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
        let text = "名: é\r\nseparator: \0\r\n";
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
                    Err(InvalidText::Binary),
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn invalid_bytes_are_rejected_with_their_line() {
        let message = |file: &[u8]| decode_text(file).unwrap_err().to_string();
        assert!(message(b"a: 1\nb: caf\xe9\n").starts_with("invalid UTF-8 in line 2;"));
        assert!(message(b"\xff\xfea\0\x00\xd8b\0").starts_with("invalid UTF-16LE in line 1;"));
    }
}
