//! Metadata in a parameter: a JSON object, or `name=value` pairs separated by commas.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use domain::model::validate::METADATA_MAX;
use domain::naming::Metadata;
use engine::error::{Error, Result};

/// Parses metadata. A missing or blank value means no metadata.
///
/// # Errors
/// The value is neither a JSON object with scalar values nor a list of pairs, or it has too many fields.
pub(super) fn parse(text: Option<&str>) -> Result<Metadata> {
    let text = text.unwrap_or_default();
    if text.trim().is_empty() {
        return Ok(Metadata::default());
    }
    if has_too_many_fields(text) {
        return Err(Error::Illegal(format!(
            "metadata is longer than {METADATA_MAX} characters"
        )));
    }
    let parsed = match serde_json::from_str::<&RawValue>(text) {
        Ok(value) => from_json(value),
        Err(_) => parse_pairs(text),
    };
    parsed.ok_or_else(|| Error::Invalid(format!("metadata format incorrect:{text}")))
}

/// Whether the metadata would exceed the highest limit. Each comma is a character of it, or separates two of its keys.
/// This is checked first, because parsed fields need many times the memory of their text.
fn has_too_many_fields(text: &str) -> bool {
    memchr::memchr_iter(b',', text.as_bytes()).count() > METADATA_MAX
}

/// Metadata from a JSON value; null means none. Values that are not strings are kept exactly as they are written, as in
/// Java. If 1.10 were parsed as a number, a version would become 1.1.
pub(super) fn from_json(value: &RawValue) -> Option<Metadata> {
    if has_too_many_fields(value.get()) {
        return None;
    }
    let fields: Option<BTreeMap<String, &RawValue>> = serde_json::from_str(value.get()).ok()?;
    let fields = fields.unwrap_or_default();
    let text = |value: &RawValue| match value.get().as_bytes().first()? {
        b'"' => serde_json::from_str(value.get()).ok(),
        b'n' => Some(String::new()),
        b'[' | b'{' => None,
        _ => Some(value.get().to_owned()),
    };
    let pairs = fields.into_iter().map(|(name, value)| Some((name, text(value)?)));
    pairs.collect()
}

/// Parses comma-separated `name=value` pairs. Trailing commas, and `=` at the end of a pair, are ignored, as by Java's
/// `split`.
fn parse_pairs(text: &str) -> Option<Metadata> {
    let text = text.trim_end_matches(',');
    if text.is_empty() {
        return Some(Metadata::default());
    }
    let pairs = text.split(',').map(|pair| {
        let (name, value) = pair.trim_end_matches('=').split_once('=')?;
        (!name.is_empty() && !value.is_empty() && !value.contains('=')).then_some((name, value))
    });
    pairs.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_to_pairs(text: &str) -> Option<Vec<(String, String)>> {
        let metadata = parse(Some(text)).ok()?;
        let pairs = metadata
            .iter()
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        Some(pairs.collect())
    }

    #[test]
    fn json_and_pairs_are_parsed() {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        assert_eq!(
            parse_to_pairs(r#"{"a":"b","n":1,"t":true,"z":null}"#),
            Some(vec![
                pair("a", "b"),
                pair("n", "1"),
                pair("t", "true"),
                pair("z", "")
            ])
        );
        assert_eq!(
            parse_to_pairs("a=b,c=d e"),
            Some(vec![pair("a", "b"), pair("c", "d e")])
        );
        for text in ["a=b,", "a=b,,", "a=b=", "a=b==,"] {
            assert_eq!(parse_to_pairs(text), Some(vec![pair("a", "b")]), "{text}");
        }
        assert_eq!(parse_to_pairs(","), Some(vec![]));
        assert_eq!(parse_to_pairs(" "), Some(vec![]));
        assert_eq!(parse(None), Ok(Metadata::default()));
        assert_eq!(parse_to_pairs("null"), Some(vec![]));
    }

    #[test]
    fn non_string_values_are_kept_verbatim() {
        let text =
            r#" { "version" : 1.10 , "build":12345678901234567890123,"e":1E5, "t": true, "u":"\u0041\"" } "#;
        let read = parse_to_pairs(text).expect("metadata");
        let read: Vec<_> = read
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        assert_eq!(
            read,
            [
                ("build", "12345678901234567890123"),
                ("e", "1E5"),
                ("t", "true"),
                ("u", "A\""),
                ("version", "1.10")
            ]
        );
    }

    #[test]
    fn other_formats_are_rejected() {
        for wrong in [
            "nonsense",
            "{\"a\":",
            "[]",
            "1",
            "{\"a\":{}}",
            "{\"a\":[1]}",
            "a=b,c",
            "=b",
            "a=",
            "a=b=c",
            "a==",
            ",a=b",
            "a=b,,c=d",
        ] {
            let rejected = Error::Invalid(format!("metadata format incorrect:{wrong}"));
            assert_eq!(parse(Some(wrong)), Err(rejected));
        }
    }
}
