//! Environment-specific keys: the content that a config gets when it is promoted or cloned to another namespace.
//!
//! It is that of the source, except that marked keys keep the values of the target. A marked key never gets the value of
//! the source unless the user has confirmed that key. Where that cannot be guaranteed, the config is held back.

mod alignment;
mod editor;
mod marks;
mod merger;
mod path;

use std::collections::{BTreeSet, HashMap, HashSet};

use self::alignment::{KeyIndex, with_whole_lists};
pub use self::marks::Marks;
use self::merger::Merger;
use crate::Format;
use crate::outline::properties::unescape;
use crate::outline::{Key, Outline};

/// The content of a config in one namespace.
#[derive(Clone, Copy, Debug)]
pub struct Content<'a> {
    /// Its format, if it is known.
    pub format: Option<Format>,
    /// Its text.
    pub text: &'a str,
    /// Whether a client has encrypted it.
    pub is_encrypted: bool,
}

/// Why a config is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldReason {
    /// The target has no value for some marked keys.
    NoTargetValue,
    /// A content may have marked keys, but cannot be parsed, or the formats differ.
    Unparsable,
    /// The values of the target cannot be placed with certainty.
    Ambiguous,
    /// Encryption hides the keys.
    Encrypted,
}

/// The result of [`merge`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Merged {
    /// The new content of the target, or why there is none.
    pub content: Result<String, HoldReason>,
    /// Marked keys that keep a value which differs from the source.
    pub kept_keys: Vec<String>,
    /// The keys that the user has yet to confirm.
    pub held_keys: Vec<String>,
    /// Confirmed keys, which get the value of the source.
    pub copied_keys: Vec<String>,
    /// The marks that occur in either content, or may occur in one that cannot be parsed.
    pub matched_marks: Vec<String>,
}

/// The values of the target cannot be placed with certainty.
#[derive(Clone, Copy, Debug)]
struct Ambiguous;

/// Merges the content of the source into the target, which is `None` if it does not have the config. A confirmed key gets
/// the value of the source only if the target has none that can be kept.
pub fn merge(
    source: Content<'_>,
    target: Option<Content<'_>>,
    marks: &Marks,
    confirmed: &[&Marks],
) -> Merged {
    let mut merged = Merged {
        content: Ok(source.text.to_owned()),
        kept_keys: Vec::new(),
        held_keys: Vec::new(),
        copied_keys: Vec::new(),
        matched_marks: Vec::new(),
    };
    let contents = || [source].into_iter().chain(target);
    if !contents().any(|content| may_have_marks(content, marks)) {
        return merged;
    }

    // Most SDKs publish without a type.
    let default_format = contents().find_map(|content| content.format);
    let source_outline = parse(source, default_format, marks);
    let target_outline = target.and_then(|target| parse(target, default_format, marks));
    let mut matched = marks_in(source, source_outline.as_ref(), marks);
    if let Some(target) = target {
        matched.extend(marks_in(target, target_outline.as_ref(), marks));
    }
    merged.matched_marks = Vec::from_iter(matched);
    if merged.matched_marks.is_empty() || target.is_some_and(|target| target.text == source.text) {
        return merged;
    }

    let outcome = match (&source_outline, &target_outline) {
        _ if contents().any(|content| content.is_encrypted) => Err(HoldReason::Encrypted),
        (Some(source), Some(target)) => merge_outlines(source, target, marks, &mut merged),
        (Some(source), None) if target.is_none() => {
            let keys = source.values.iter().map(|value| &value.key);
            Ok(keys.filter(|key| marks.covers(&key.path)).cloned().collect())
        }
        _ => Err(HoldReason::Unparsable),
    };

    let is_confirmed = |key: &str| confirmed.iter().any(|marks| marks.covers(key));
    let (reason, uncertain_keys): (_, Vec<_>) = match outcome {
        Ok(missing) => {
            let keys = missing
                .iter()
                .map(|key| (key.to_string(), is_confirmed(&key.path)));
            (HoldReason::NoTargetValue, keys.collect())
        }
        Err(reason) => {
            let keys = merged.matched_marks.iter().map(|mark| (mark.clone(), false));
            (reason, keys.collect())
        }
    };
    for (name, is_confirmed_in_all_documents) in uncertain_keys {
        let is_named = confirmed.iter().any(|marks| marks.has(&name));
        if is_confirmed_in_all_documents || is_named || is_confirmed(&name) {
            merged.copied_keys.push(name);
        } else {
            merged.held_keys.push(name);
        }
    }
    if !merged.held_keys.is_empty() {
        merged.content = Err(reason);
    }
    merged
}

/// Sets the content and the kept keys of `merged`, and returns the marked keys that have no value in the target.
fn merge_outlines(
    source: &Outline<'_>,
    target: &Outline<'_>,
    marks: &Marks,
    merged: &mut Merged,
) -> Result<Vec<Key>, HoldReason> {
    let reason = if source.format == target.format {
        HoldReason::Ambiguous
    } else {
        HoldReason::Unparsable
    };
    let marks = with_whole_lists(marks, [source, target]);
    let source = KeyIndex::new(source, &marks);
    let target = KeyIndex::new(target, &marks);
    let mut merger = Merger::new(&source, &target, &marks).map_err(|Ambiguous| reason)?;
    if let Some(content) = merger.content().map_err(|Ambiguous| reason)? {
        merged.content = Ok(content);
    }
    merged.kept_keys = merger.values.kept.iter().map(Key::to_string).collect();
    Ok(merger.values.missing.iter().copied().cloned().collect())
}

/// A quick test that spares most contents the parser. Escape sequences can hide the words of a mark.
fn may_have_marks(content: Content<'_>, marks: &Marks) -> bool {
    let may_hide_words = content.is_encrypted || content.text.contains('\\') || content.text.contains("''");
    marks.names().next().is_some() && (may_hide_words || marks.mentioned_in(content.text).next().is_some())
}

/// `None` if the content cannot be parsed, or if parsing it could miss a marked key.
fn parse<'a>(content: Content<'a>, default_format: Option<Format>, marks: &Marks) -> Option<Outline<'a>> {
    let format = content
        .format
        .or(default_format)
        .filter(|_| !content.is_encrypted)?;
    let outline = Outline::parse(format, content.text)?;
    if format == Format::Properties {
        // Any text is valid as properties, even if its type is wrong.
        let found = marks_in(content, Some(&outline), marks);
        let others = [Format::Yaml, Format::Json, Format::Toml].into_iter();
        let mut others = others.filter_map(|format| Outline::parse(format, content.text));
        if others.any(|other| !marks_in(content, Some(&other), marks).is_subset(&found)) {
            return None;
        }
    }
    Some(outline)
}

fn marks_in(content: Content<'_>, outline: Option<&Outline<'_>>, marks: &Marks) -> BTreeSet<String> {
    let unescaped;
    let found: BTreeSet<&str> = match outline {
        Some(outline) => {
            let values = outline.values.iter();
            values.flat_map(|value| marks.matching(&value.key.path)).collect()
        }
        None if content.is_encrypted => marks.names().collect(),
        None => {
            unescaped = unescape(content.text);
            let texts = [content.text, &unescaped];
            texts
                .into_iter()
                .flat_map(|text| marks.mentioned_in(text))
                .collect()
        }
    };
    found.into_iter().map(str::to_owned).collect()
}

/// The keys that differ between the contents as intended: all namespaces that do not mark such a key agree on its value.
/// Each content comes with the marks of its namespace.
pub fn intended_differences(contents: &[(Content<'_>, &Marks)]) -> Vec<String> {
    if contents.iter().all(|(_, marks)| marks.names().next().is_none()) {
        return Vec::new();
    }
    let outlines = contents
        .iter()
        .map(|(content, marks)| parse(*content, None, marks));
    let Some(outlines) = outlines.collect::<Option<Vec<_>>>() else {
        return Vec::new();
    };
    let texts: Vec<HashMap<_, _>> = outlines.iter().map(Outline::texts_by_key).collect();

    let is_intended = |key: &Key| {
        let all = HashSet::<_>::from_iter(texts.iter().map(|texts| texts.get(key)));
        let unmarked = texts
            .iter()
            .zip(contents)
            .filter(|(_, (_, marks))| !marks.covers(&key.path));
        all.len() > 1 && HashSet::<_>::from_iter(unmarked.map(|(texts, _)| texts.get(key))).len() <= 1
    };
    let mut seen = HashSet::new();
    let keys = outlines
        .iter()
        .flat_map(|outline| &outline.values)
        .map(|value| &value.key);
    let intended = keys.filter(|key| seen.insert(*key) && is_intended(key));
    intended.map(Key::to_string).collect()
}

#[cfg(test)]
mod tests;
