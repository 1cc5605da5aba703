//! Reads properties as `java.util.Properties` does, with the documents of Spring Boot.
//!
//! The crate `java-properties` rejects valid files, such as one with an escaped emoji or with `C:\users` in a comment.

use std::str::Chars;

use super::readers::{Collector, Kind};

const WHITESPACE: [char; 3] = [' ', '\t', '\u{c}'];

pub(super) fn read(text: &str, collector: &mut Collector<'_>) -> Option<()> {
    let mut lines = text.lines();
    let mut statement = String::new();
    while let Some(line) = lines.next() {
        if matches!(line.trim_end(), "#---" | "!---") {
            collector.document += 1;
        }
        let mut part = line.trim_start_matches(WHITESPACE);
        if part.is_empty() || part.starts_with(['#', '!']) {
            continue;
        }

        statement.clear();
        while part.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1 {
            statement.push_str(&part[..part.len() - 1]);
            part = lines.next().unwrap_or_default().trim_start_matches(WHITESPACE);
        }
        statement.push_str(part);

        let mut is_escaped = false;
        let key_length = statement.find(|character: char| {
            let ends_key = !is_escaped && (matches!(character, '=' | ':') || WHITESPACE.contains(&character));
            is_escaped = !is_escaped && character == '\\';
            ends_key
        });
        let (key, rest) = statement.split_at(key_length.unwrap_or(statement.len()));
        let rest = rest.trim_start_matches(WHITESPACE);
        let value = rest
            .strip_prefix(['=', ':'])
            .unwrap_or(rest)
            .trim_start_matches(WHITESPACE);
        collector.key = decode(key)?;
        collector.add(&decode(value)?, Kind::Plain)?;
    }
    Some(())
}

fn decode(text: &str) -> Option<String> {
    if !text.contains('\\') {
        return Some(text.to_owned());
    }
    let mut units = Vec::new();
    let mut characters = text.chars();
    while let Some(mut character) = characters.next() {
        if character == '\\' {
            character = match characters.next()? {
                'u' => {
                    units.push(read_code_unit(&mut characters)?);
                    continue;
                }
                't' => '\t',
                'n' => '\n',
                'r' => '\r',
                'f' => '\u{c}',
                other => other,
            };
        }
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

fn read_code_unit(characters: &mut Chars<'_>) -> Option<u16> {
    u16::from_str_radix(&String::from_iter(characters.take(4)), 16).ok()
}
