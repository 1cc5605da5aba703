//! The outline of a properties file.

use std::borrow::Cow;

use super::{Shape, Tree, without_indentation};

const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

pub(super) fn read(text: &str) -> Option<Tree> {
    let mut tree = Tree::default();
    let mut document = tree.add_document(0)?;
    let mut line_start = 0;
    while line_start < text.len() {
        let rest = &text[line_start..];
        let physical_line = rest.lines().next().unwrap_or_default();
        let statement = physical_line.trim_start_matches(BLANKS);
        let mut end = line_start + physical_line.len();

        // Spring Boot separates documents in this way.
        if matches!(physical_line.trim_end(), "#---" | "!---") {
            document = tree.add_document(end)?;
        } else if !statement.is_empty() && !statement.starts_with(['#', '!']) {
            let start = end - statement.len();
            end = start + logical_line_length(&text[start..]);
            let name_end = start + name_length(&text[start..end]);
            let node = tree.add_field(document, &unescape(&text[start..name_end]), start, name_end)?;
            let value = text[name_end..end].trim_start_matches(BLANKS);
            let value = value.strip_prefix(['=', ':']).unwrap_or(value);
            tree.finish(node, Shape::Scalar(without_indentation(value)), end);
        }
        line_start = text[end..]
            .find('\n')
            .map_or(text.len(), |length| end + length + 1);
    }
    Some(tree)
}

/// The length of the first line with the lines that continue it, without the last line break.
fn logical_line_length(text: &str) -> usize {
    let mut length = 0;
    for line in text.split_inclusive('\n') {
        let content = line.trim_end_matches(['\r', '\n']);
        let backslashes = content.len() - content.trim_end_matches('\\').len();
        if backslashes.is_multiple_of(2) {
            return length + content.len();
        }
        length += line.len();
    }
    length
}

fn name_length(line: &str) -> usize {
    let mut characters = line.char_indices().peekable();
    while let Some((at, character)) = characters.next() {
        if character == '\\' {
            characters.next_if(|(_, next)| *next == '\r');
            if characters.next().is_some_and(|(_, escaped)| escaped == '\n') {
                while characters.next_if(|(_, next)| BLANKS.contains(next)).is_some() {}
            }
        } else if matches!(character, '=' | ':') || BLANKS.contains(&character) {
            return at;
        }
    }
    line.len()
}

/// A key as applications read it.
pub fn unescape(name: &str) -> Cow<'_, str> {
    if !name.contains('\\') {
        return Cow::Borrowed(name);
    }
    let mut units = Vec::new();
    let mut rest = name;
    while let Some((plain, escaped)) = rest.split_once('\\') {
        units.extend(plain.encode_utf16());
        let digits = escaped.strip_prefix('u').and_then(|digits| digits.get(..4));
        if let Some(unit) = digits.and_then(|digits| u16::from_str_radix(digits, 16).ok()) {
            units.push(unit);
            rest = &escaped["u0000".len()..];
            continue;
        }

        let mut characters = escaped.strip_prefix('\r').unwrap_or(escaped).chars();
        let first = characters.next();
        rest = characters.as_str();
        match first {
            None => {}
            Some('\n') => rest = rest.trim_start_matches(BLANKS),
            Some('t') => units.push(0x09),
            Some('n') => units.push(0x0a),
            Some('f') => units.push(0x0c),
            Some('r') => units.push(0x0d),
            Some(other) => units.extend_from_slice(other.encode_utf16(&mut [0; 2])),
        }
    }
    units.extend(rest.encode_utf16());
    Cow::Owned(String::from_utf16_lossy(&units))
}
