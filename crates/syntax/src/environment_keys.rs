//! Environment-specific keys: the content that a config gets when it is promoted or cloned to another namespace.
//!
//! It is that of the source, except that marked keys keep the values of the target. No value under a mark is changed,
//! added or removed unless the user has confirmed its key. Where that cannot be guaranteed, the config is held back.
//!
//! 1. `alignment` pairs the documents and list items of the two contents.
//! 2. `review` finds the marked keys that need a confirmation.
//! 3. `amendment` applies those that are confirmed as kept to the source.
//! 4. `merger` gives the other marked keys the values of the target.
//! 5. `check` compares the result with the target, independently of the steps before.

mod additions;
mod alignment;
mod amendment;
mod check;
mod editor;
mod expectation;
mod index;
mod items;
mod marks;
mod merger;
mod path;
mod review;
mod search;

use std::collections::BTreeSet;
use std::fmt;

use self::alignment::Alignment;
use self::check::{Rejection, Version};
use self::index::MarkedOutline;
pub use self::marks::Marks;
use self::merger::{Exceptions, Merger};
use self::review::Review;
pub use self::search::MarkSearch;
use crate::Format;
use crate::hash::{HashMap, HashSet};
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

/// What the user has confirmed, in the syntax of marks. It matters only for keys that would hold the config back. A key
/// in both lists is kept.
#[derive(Clone, Copy, Debug, Default)]
pub struct Confirmed<'a> {
    /// Keys that may follow the source where the target's state cannot simply be kept: a value is added or copied, or
    /// an item that only the target has is removed.
    pub copied: &'a [&'a Marks],
    /// Keys that stay as the target has them: absent, or as an item that only the target has. A new list item is
    /// omitted if all of its marked keys stay absent.
    pub kept: &'a [&'a Marks],
}

impl Confirmed<'_> {
    /// Whether a key of a [`Merged`] may follow the source. Its name can end with the number of its document.
    pub fn copies(&self, name: &str) -> bool {
        let path = name.split(" (").next().unwrap_or(name);
        let is_in = |lists: &[&Marks]| lists.iter().any(|keys| keys.covers(name) || keys.covers(path));
        is_in(self.copied) && !is_in(self.kept)
    }
}

/// Why a config is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldReason {
    /// The target has no value for some marked keys.
    NoTargetValue,
    /// Only the target has some list items with marked values.
    NoSourceItem,
    /// A marked value of the target has a placeholder for a key that the result would not have.
    MissingPlaceholder,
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
    /// For a config that is held back, a lower-case phrase that names the key at fault and why, or the side and its
    /// syntax error. Empty if the reason and the keys say everything. It quotes no values.
    pub cause: String,
    /// Marked keys that keep a value which differs from the source, and keys that are confirmed as kept.
    pub kept_keys: Vec<String>,
    /// The keys that the user has yet to confirm. Confirming them as copied releases the config. If it cannot be merged
    /// at all, these are all of its marks, and it then gets the entire content of the source.
    pub held_keys: Vec<String>,
    /// Confirmed keys, which get the value of the source or are removed.
    pub copied_keys: Vec<String>,
    /// The marks that occur in either content, or may occur in one that cannot be parsed.
    pub matched_marks: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Side {
    Source,
    Target,
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Side::Source => "the source",
            Side::Target => "the target",
        })
    }
}

/// Two contents cannot be merged key by key.
#[derive(Debug)]
struct Failure {
    reason: HoldReason,
    /// See [`Merged::cause`].
    cause: String,
}

impl Failure {
    fn ambiguous(cause: impl Into<String>) -> Failure {
        Failure {
            reason: HoldReason::Ambiguous,
            cause: cause.into(),
        }
    }

    fn unparsable(cause: impl Into<String>) -> Failure {
        Failure {
            reason: HoldReason::Unparsable,
            cause: cause.into(),
        }
    }

    fn at(key: &Key) -> Failure {
        Failure::ambiguous(format!("the two contents have different structures at {key}"))
    }
}

/// Merges the content of the source into the target, which is `None` if it does not have the config.
pub fn merge(
    source: Content<'_>,
    target: Option<Content<'_>>,
    marks: &Marks,
    confirmed: Confirmed<'_>,
) -> Merged {
    let mut merged = Merged {
        content: Ok(source.text.to_owned()),
        cause: String::new(),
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
    let is_identical = target.is_some_and(|target| target.text == source.text);
    let source = Parsed::new(source, default_format, marks);
    let target = target.filter(|_| !is_identical);
    let target = target.map(|target| Parsed::new(target, default_format, marks));
    let sides = || [&source].into_iter().chain(&target);
    let matched = BTreeSet::from_iter(sides().flat_map(|side| side.matched_marks(marks)));
    merged.matched_marks = matched.into_iter().map(str::to_owned).collect();
    if is_identical {
        return merged;
    }

    let Err(failure) = merge_by_key(&source, target.as_ref(), marks, confirmed, &mut merged) else {
        return merged;
    };
    // The entire content would also replace a key that must be kept.
    let has_kept_key = confirmed.kept.iter().any(|kept| {
        let paths = Marks::new(kept.names().filter_map(|name| name.split(" (").next()));
        sides().any(|side| side.may_have(&paths))
    });
    for mark in &merged.matched_marks {
        if !has_kept_key && confirmed.copied.iter().any(|copied| copied.covers(mark)) {
            merged.copied_keys.push(mark.clone());
        } else {
            merged.held_keys.push(mark.clone());
        }
    }
    if !merged.held_keys.is_empty() {
        merged.content = Err(failure.reason);
        merged.cause = failure.cause;
    }
    merged
}

/// Sets the content and the keys of `merged`, unless it fails.
fn merge_by_key(
    source: &Parsed<'_>,
    target: Option<&Parsed<'_>>,
    marks: &Marks,
    confirmed: Confirmed<'_>,
    merged: &mut Merged,
) -> Result<(), Failure> {
    if source.content.is_encrypted || target.is_some_and(|target| target.content.is_encrypted) {
        return Err(Failure {
            reason: HoldReason::Encrypted,
            cause: String::new(),
        });
    }
    let source_outline = source.outline(Side::Source)?;
    let target_outline = target.map(|target| target.outline(Side::Target)).transpose()?;
    let format = source_outline.outline.format;
    let no_target = MarkedOutline::new(Outline::empty(format), marks);
    let target_outline = target_outline.unwrap_or(&no_target);
    let alignment = Alignment::new(source_outline, target_outline, marks);
    let review = Review::new(&alignment, confirmed);

    // The content is built even if keys are still to be confirmed. Only then is it certain that confirming them
    // suffices.
    if review.is_feasible() {
        let mut exceptions = review.exceptions();
        let draft = if review.kept().next().is_none() {
            Draft::new(&alignment, &exceptions)?
        } else {
            let amended = amendment::amend(&alignment, &review, &mut exceptions)?;
            let amended = MarkedOutline::new(expectation::parse(format, &amended)?, marks);
            Draft::new(&Alignment::new(&amended, target_outline, marks), &exceptions)?
        };
        if draft.content.trim().is_empty() && !source.content.text.trim().is_empty() {
            return Err(Failure::ambiguous("nothing would remain of the content"));
        }
        let target = target.map(|target| (target_outline.outline.format, target.content.text));
        match draft.check(format, target, &exceptions, marks) {
            Ok(()) => {}
            // Nothing was merged, so the result is the source.
            Err(Rejection::Unreadable) if alignment.target.marked.is_empty() => {}
            Err(Rejection::Unreadable) => {
                return Err(Failure::unparsable(
                    "a second parser cannot read the contents to check the result",
                ));
            }
            Err(Rejection::Changed(key)) => {
                merged
                    .matched_marks
                    .extend(marks.matching(&key).into_iter().map(str::to_owned));
                merged.matched_marks.sort();
                merged.matched_marks.dedup();
                return Err(Failure::ambiguous(format!(
                    "applications would read another value for {key}"
                )));
            }
        }
        merged.kept_keys = draft.kept.iter().map(Key::to_string).collect();
        merged.content = Ok(draft.content);
    }
    review.report(confirmed, merged);
    Ok(())
}

/// A merged content that has not been checked yet.
struct Draft {
    content: String,
    /// Marked keys whose result differs from the source.
    kept: Vec<Key>,
    /// Empty maps of the target that get a copied field.
    filled: Vec<Key>,
}

impl Draft {
    fn new(alignment: &Alignment<'_>, exceptions: &Exceptions) -> Result<Draft, Failure> {
        let mut merger = Merger::new(alignment, exceptions)?;
        Ok(Draft {
            content: merger.content()?,
            kept: merger.kept,
            filled: merger.filled,
        })
    }

    fn check(
        &self,
        format: Format,
        target: Option<(Format, &str)>,
        exceptions: &Exceptions,
        marks: &Marks,
    ) -> Result<(), Rejection> {
        if target == Some((format, &self.content)) {
            return Ok(());
        }
        let dropped = exceptions.dropped.iter().chain(&self.filled);
        let target = target.map(|(format, text)| Version {
            format,
            text,
            confirmed: dropped.map(|key| (key.document, &*key.path)).collect(),
        });
        let result = Version {
            format,
            text: &self.content,
            confirmed: exceptions
                .copied
                .iter()
                .map(|key| (key.document, &*key.path))
                .collect(),
        };
        check::compare(target.as_ref(), &result, marks)
    }
}

/// A content with its keys.
struct Parsed<'a> {
    content: Content<'a>,
    /// The error completes a sentence that starts with the side.
    outline: Result<MarkedOutline<'a>, String>,
}

impl<'a> Parsed<'a> {
    fn new(content: Content<'a>, default_format: Option<Format>, marks: &'a Marks) -> Parsed<'a> {
        Parsed {
            content,
            outline: parse(content, default_format, marks),
        }
    }

    fn outline(&self, side: Side) -> Result<&MarkedOutline<'a>, Failure> {
        let outline = self.outline.as_ref();
        outline.map_err(|error| Failure::unparsable(format!("{side} {error}")))
    }

    fn matched_marks(&self, marks: &'a Marks) -> BTreeSet<&'a str> {
        match &self.outline {
            Ok(outline) => outline.matched_marks.clone(),
            Err(_) => possible_marks(self.content, marks),
        }
    }

    fn may_have(&self, keys: &Marks) -> bool {
        match &self.outline {
            Ok(outline) => outline.values().any(|(value, _)| keys.covers(&value.key.path)),
            Err(_) => !possible_marks(self.content, keys).is_empty(),
        }
    }
}

/// A quick test that spares most contents the parser. Escape sequences can hide the words of a mark.
fn may_have_marks(content: Content<'_>, marks: &Marks) -> bool {
    let may_hide_words =
        || content.is_encrypted || content.text.contains('\\') || content.text.contains("''");
    !marks.is_empty() && (may_hide_words() || marks.mentioned_in(content.text).next().is_some())
}

/// Also fails if parsing the content could miss a marked key.
fn parse<'a>(
    content: Content<'a>,
    default_format: Option<Format>,
    marks: &'a Marks,
) -> Result<MarkedOutline<'a>, String> {
    if content.is_encrypted {
        return Err("is encrypted".to_owned());
    }
    let format = content
        .format
        .or(default_format)
        .filter(|format| *format != Format::Xml);
    let format = format.ok_or("does not have the type YAML, JSON, TOML or properties")?;
    let outline = Outline::parse(format, content.text).map_err(|error| error.to_string())?;
    let outline = MarkedOutline::new(outline, marks);

    // Any text is valid as properties, even if its type is wrong.
    if format == Format::Properties && !possible_marks(content, marks).is_subset(&outline.matched_marks) {
        for format in [Format::Yaml, Format::Json, Format::Toml] {
            let other = Outline::parse(format, content.text).map(|other| MarkedOutline::new(other, marks));
            if other.is_ok_and(|other| !other.matched_marks.is_subset(&outline.matched_marks)) {
                return Err(format!(
                    "has the type properties, but contains {}",
                    format.as_str()
                ));
            }
        }
    }
    Ok(outline)
}

/// The marks that a content may have, judged without parsing it.
fn possible_marks<'a>(content: Content<'_>, marks: &'a Marks) -> BTreeSet<&'a str> {
    if content.is_encrypted {
        return marks.names().collect();
    }
    let mut possible = BTreeSet::from_iter(marks.mentioned_in(content.text));
    if content.text.contains('\\') {
        possible.extend(marks.mentioned_in(&unescape(content.text)));
    }
    possible
}

/// The keys that differ between the contents as intended: all namespaces that do not mark such a key agree on its
/// value. Each content comes with the marks of its namespace.
pub fn intended_differences(contents: &[(Content<'_>, &Marks)]) -> Vec<String> {
    if contents.iter().all(|(_, marks)| marks.is_empty()) {
        return Vec::new();
    }
    let outlines = contents
        .iter()
        .map(|(content, marks)| parse(*content, None, marks));
    let Ok(outlines) = outlines.collect::<Result<Vec<_>, _>>() else {
        return Vec::new();
    };
    let values = outlines
        .iter()
        .map(|parsed| parsed.outline.values.iter().filter(|value| !value.is_tag));
    let slot = |key: &Key| (key.document, path::canonical(&key.path));
    let texts = values
        .clone()
        .map(|values| values.map(|value| (slot(&value.key), &*value.text)));
    let texts: Vec<HashMap<_, _>> = texts.map(Iterator::collect).collect();

    let is_intended = |key: &Key| {
        let slot = slot(key);
        let all = HashSet::from_iter(texts.iter().map(|texts| texts.get(&slot)));
        let unmarked = texts
            .iter()
            .zip(contents)
            .filter(|(_, (_, marks))| !marks.covers(&key.path));
        all.len() > 1 && HashSet::from_iter(unmarked.map(|(texts, _)| texts.get(&slot))).len() <= 1
    };
    let mut seen = HashSet::default();
    let keys = values.flatten().map(|value| &value.key);
    let intended = keys.filter(|key| seen.insert(*key) && is_intended(key));
    intended.map(Key::to_string).collect()
}

#[cfg(test)]
mod tests;
