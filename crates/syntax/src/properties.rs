//! Properties files, as `java.util.Properties` reads them. The only possible error is `\u` without four hexadecimal
//! digits, in a key or a value.

use std::collections::BTreeMap;

use super::outline::properties::unescape;
use super::{Format, PositionedError, SyntaxError};

/// Number of digits after `\u`.
const UNICODE_ESCAPE_DIGITS: u8 = 4;

const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

/// Reads the keys and their values. A repeated key has its last value.
///
/// # Errors
/// The first syntax error. It does not quote the text, which may have passwords.
pub fn read(text: &str) -> Result<BTreeMap<String, String>, SyntaxError> {
    super::check(Format::Properties, text)?;

    let mut properties = BTreeMap::new();
    for line in logical_lines(text) {
        let (key, value) = split_key_and_value(&line);
        properties.insert(unescape(key).into_owned(), unescape(value).into_owned());
    }
    Ok(properties)
}

/// Joins continued lines, and drops comments and blank lines.
fn logical_lines(text: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut current = String::new();
    for line in text.replace("\r\n", "\n").split(['\n', '\r']) {
        let line = line.trim_start_matches(BLANKS);
        if current.is_empty() && line.starts_with(['#', '!']) {
            continue;
        }

        current.push_str(line);
        let backslashes = line.len() - line.trim_end_matches('\\').len();
        if backslashes.is_multiple_of(2) {
            lines.push(std::mem::take(&mut current));
        } else {
            current.pop();
        }
    }
    lines.push(current);
    lines.retain(|line| !line.is_empty());
    lines
}

fn split_key_and_value(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let key_end = line.find(|character: char| {
        let is_separator = matches!(character, '=' | ':') || BLANKS.contains(&character);
        let ends_key = is_separator && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        ends_key
    });
    let (key, rest) = line.split_at(key_end.unwrap_or(line.len()));

    let rest = rest.trim_start_matches(BLANKS);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, value.trim_start_matches(BLANKS))
}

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

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are those of `java.util.Properties`.
    #[test]
    fn keys_and_values_are_read_as_in_java() {
        for (text, key, value) in [
            ("a=\\ud83d\\ude00", "a", "\u{1f600}"),
            ("a=C:\\\\\n# C:\\users\n", "a", "C:\\"),
            ("a=b\\ \n! C:\\users\n", "a", "b "),
            ("# comment\\\r a : b \r", "a", "b "),
            ("a=b\\\r\n  #c", "a", "b#c"),
            ("a=\\u00\\\n  41\\", "a", "A"),
            ("a\\=\\ b\\\\ = =c\\t", "a= b\\", "=c\t"),
            ("a 1\n\na\n", "a", ""),
        ] {
            let expected = BTreeMap::from([(key.to_owned(), value.to_owned())]);
            assert_eq!(read(text), Ok(expected), "{text:?}");
        }
    }
}
