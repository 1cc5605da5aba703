//! Properties files, as `java.util.Properties` reads them. The only possible error is `\u` without four hexadecimal
//! digits, in a key or a value.

use super::PositionedError;

/// Number of digits after `\u`.
const UNICODE_ESCAPE_DIGITS: u8 = 4;

const fn is_line_end(byte: u8) -> bool {
    matches!(byte, b'\n' | b'\r')
}

pub(super) fn check(text: &str) -> Result<(), PositionedError> {
    let malformed =
        |at| PositionedError::at_byte_offset(text, at, "\\u must be followed by four hexadecimal digits");
    let mut bytes = text.bytes().enumerate().peekable();
    // Whether leading whitespace is being skipped, and whether the line continues the previous one.
    let mut skips_blanks = true;
    let mut continues = false;
    // Whether the line has any content so far, apart from a trailing backslash.
    let mut has_text = false;
    let mut is_escaped = false;
    // Start of an incomplete escape, and the number of missing digits. They may be on the next line: `\u00\` and `41`.
    let mut escape: Option<(usize, u8)> = None;
    while let Some((at, byte)) = bytes.next() {
        if skips_blanks {
            if matches!(byte, b' ' | b'\t' | 0x0c) || (is_line_end(byte) && !continues) {
                continue;
            }
            skips_blanks = false;
            continues = false;
        }
        if !has_text && !is_escaped && matches!(byte, b'#' | b'!') {
            while bytes.next_if(|&(_, byte)| !is_line_end(byte)).is_some() {}
            skips_blanks = true;
            continue;
        }
        match (is_line_end(byte), is_escaped, escape) {
            (true, true, _) => {
                is_escaped = false;
                skips_blanks = true;
                continues = true;
                if byte == b'\r' {
                    bytes.next_if(|&(_, byte)| byte == b'\n');
                }
            }
            (true, false, Some((begin, _))) | (false, true, Some((begin, _))) => {
                return Err(malformed(begin));
            }
            (true, false, None) => (has_text, skips_blanks) = (false, true),
            (false, true, None) => {
                is_escaped = false;
                has_text = true;
                escape = (byte == b'u').then_some((at - 1, UNICODE_ESCAPE_DIGITS));
            }
            (false, false, _) if byte == b'\\' => is_escaped = true,
            (false, false, Some((begin, missing))) => {
                if !byte.is_ascii_hexdigit() {
                    return Err(malformed(begin));
                }
                escape = (missing > 1).then_some((begin, missing - 1));
            }
            (false, false, None) => has_text = true,
        }
    }
    escape.map_or(Ok(()), |(begin, _)| Err(malformed(begin)))
}
