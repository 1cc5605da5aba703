//! The values that an edited text must have.
//!
//! The meaning of a text can depend on its place, as with anchors and values of several lines. So an edited text counts
//! only if parsing it gives exactly the values that were decided before.

use super::Failure;
use crate::Format;
use crate::hash::HashMap;
use crate::outline::{Key, Outline, Shape, Value};

#[derive(Default)]
pub(super) struct Expectation<'a> {
    /// The values that keep their keys and their order.
    in_order: &'a [&'a Value],
    /// The texts of the other values.
    by_key: HashMap<Key, Vec<&'a str>>,
}

impl<'a> Expectation<'a> {
    pub(super) fn new(in_order: &'a [&'a Value]) -> Expectation<'a> {
        Expectation {
            in_order,
            by_key: HashMap::default(),
        }
    }

    pub(super) fn add(&mut self, key: Key, text: &'a str) {
        self.by_key.entry(key).or_default().push(text);
    }

    /// Whether a value was added for a key.
    pub(super) fn has(&self, key: &Key) -> bool {
        self.by_key.contains_key(key)
    }

    /// Parses an edited text, which must have the expected values.
    pub(super) fn parse<'t>(&self, format: Format, content: &'t str) -> Result<Outline<'t>, Failure> {
        let outline = parse(format, content)?;
        self.verify(&outline)?;
        Ok(outline)
    }

    pub(super) fn verify(&self, result: &Outline<'_>) -> Result<(), Failure> {
        let mut in_order = self.in_order.iter().peekable();
        let mut by_key: HashMap<_, _> = self
            .by_key
            .iter()
            .map(|(key, texts)| (key, texts.iter()))
            .collect();
        for value in &result.values {
            if in_order.next_if(|expected| **expected == value).is_some() {
                continue;
            }
            let expected = by_key.get_mut(&value.key).and_then(Iterator::next).copied();
            if expected != Some(&*value.text) {
                let next = in_order.peek().filter(|next| next.key == value.key);
                return Err(explain(result, value, expected.or(next.map(|next| &*next.text))));
            }
        }

        let unseen = by_key
            .into_iter()
            .filter(|(_, texts)| texts.len() > 0)
            .map(|(key, _)| key);
        let first_unseen = unseen.min_by_key(|key| (key.document, &key.path));
        match in_order.next().map(|value| &value.key).or(first_unseen) {
            Some(key) => Err(Failure::at(key)),
            None => Ok(()),
        }
    }
}

/// Parses an edited text.
pub(super) fn parse(format: Format, content: &str) -> Result<Outline<'_>, Failure> {
    Outline::parse(format, content).map_err(|error| Failure::ambiguous(format!("the merged content {error}")))
}

/// Names the cause of an unexpected value.
fn explain(result: &Outline<'_>, found: &Value, expected: Option<&str>) -> Failure {
    let key = &found.key;
    let differs_in_line_break = expected.is_some_and(|expected| expected.trim_end() == found.text.trim_end());
    if found.text.starts_with(['|', '>']) && differs_in_line_break {
        return Failure::ambiguous(format!(
            "the YAML block of {key} would change, because a content ends without a line break"
        ));
    }
    if result
        .nodes
        .iter()
        .any(|node| matches!(node.shape, Shape::Alias(_)))
    {
        return Failure::ambiguous(format!(
            "{key} would change, because a YAML anchor shares values between keys"
        ));
    }
    Failure::at(key)
}
