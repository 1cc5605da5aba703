//! Whether an application reads a value exactly where its reference stands.
//!
//! A stored value is never parsed inside a user's content, because `<REFERENCE></guess>` would confirm a guess. The
//! content only selects one of a few fixed templates, and the value is judged alone in that template.

use std::collections::{BTreeMap, BTreeSet};

use saphyr_parser::{Event, Parser, ScalarStyle};

use crate::Format;
use domain::secret::{Escape, reference};

/// The kind of place in which a reference stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The template before and after the scalar.
    template: (&'static str, &'static str),
    /// Placeholders for any other text of a YAML scalar, before and after the value.
    padding: (&'static str, &'static str),
    escape: Escape,
}

/// The result of parsing a value in an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fidelity {
    /// It reads the value.
    Exact,
    /// It reads something else.
    Changed,
    /// It cannot parse the config.
    Invalid,
}

type Template = (&'static str, &'static str);
/// The start and end of a kind of text, and its template. Comments have none.
type Delimited = (&'static str, &'static str, Option<Template>);

const JSON: &[Delimited] = &[
    ("\"", "\"", Some(("\"", "\""))),
    ("//", "\n", None),
    ("/*", "*/", None),
];
const TOML: &[Delimited] = &[
    ("\"\"\"", "\"\"\"", Some(("k=\"\"\"", "\"\"\""))),
    ("\"", "\"", Some(("k=\"", "\""))),
    ("'''", "'''", Some(("k='''", "'''"))),
    ("'", "'", Some(("k='", "'"))),
    ("#", "\n", None),
];
const XML: &[Delimited] = &[
    ("<!--", "-->", None),
    ("<![CDATA[", "]]>", Some(("<a><![CDATA[", "]]></a>"))),
];
const XML_TAG: &[Delimited] = &[
    ("\"", "\"", Some(("<a b=\"", "\"/>"))),
    ("'", "'", Some(("<a b='", "'/>"))),
];
const YAML_PLAIN: [Template; 2] = [("k: ", ""), ("k: [", "]")];
/// Surrounds the number of a reference while YAML is parsed. It is a private use character.
const MARKER: char = '\u{f8fe}';

/// The secrets that content refers to outside of comments, each with its kinds of places.
pub fn find_all(format: Format, content: &str) -> BTreeSet<(String, Place)> {
    let references = Vec::from_iter(reference::find_all(content.as_bytes()));
    let mut places = match format {
        Format::Yaml => yaml_places(content, &references),
        _ => delimited_places(format, content, &references),
    };
    let found = references.iter().enumerate().filter_map(|(at, it)| {
        let (template, padding) = places.remove(&at)?;
        Some((
            it.name.to_owned(),
            Place {
                template,
                padding,
                escape: it.escape,
            },
        ))
    });
    found.collect()
}

/// Template and padding, by the number of the reference.
type Places = BTreeMap<usize, (Template, Template)>;

fn delimited_places(format: Format, content: &str, references: &[reference::Reference<'_>]) -> Places {
    let (kinds, outside) = match format {
        Format::Json => (JSON, ("[", "]")),
        Format::Toml => (TOML, ("k=", "")),
        Format::Xml => (XML, ("<a>", "</a>")),
        Format::Properties | Format::Yaml => (&[][..], ("k=", "")),
    };
    let mut places = Places::new();
    let mut at = 0;
    let mut open = None::<&Delimited>;
    let mut is_in_tag = false;
    for (number, reference) in references.iter().enumerate() {
        while let Some(rest @ [first, ..]) = content.as_bytes().get(at..reference.range.start) {
            at += match open {
                Some((start, ..)) if *first == b'\\' && start.starts_with('"') && !is_in_tag => 2,
                Some((_, end, _)) => open
                    .take_if(|_| rest.starts_with(end.as_bytes()))
                    .map_or(1, |_| end.len()),
                None => {
                    open = if is_in_tag { XML_TAG } else { kinds }
                        .iter()
                        .find(|it| rest.starts_with(it.0.as_bytes()));
                    if format == Format::Xml && open.is_none() && b"<>".contains(first) {
                        is_in_tag = *first == b'<';
                    }
                    open.map_or(1, |it| it.0.len())
                }
            };
        }
        places.extend(
            open.map_or(Some(outside), |it| it.2)
                .map(|it| (number, (it, ("", "")))),
        );
    }
    places
}

fn yaml_places(content: &str, references: &[reference::Reference<'_>]) -> Places {
    let mut marked = String::new();
    let mut copied = 0;
    for (number, it) in references.iter().enumerate() {
        marked += &content[copied..it.range.start].replace(MARKER, "x");
        marked += &format!("{MARKER}{number}{MARKER}");
        copied = it.range.end;
    }
    marked += &content[copied..].replace(MARKER, "x");
    let chars = Vec::from_iter(marked.chars());
    let mut places = Places::new();
    let mut flow_depth = 0_usize;
    for event in Parser::new_from_str(&marked) {
        match event {
            Ok((Event::SequenceStart(..) | Event::MappingStart(..), span)) => {
                flow_depth +=
                    usize::from(flow_depth > 0 || matches!(chars.get(span.start.index()), Some('[' | '{')));
            }
            Ok((Event::SequenceEnd | Event::MappingEnd, _)) => flow_depth = flow_depth.saturating_sub(1),
            Ok((Event::Scalar(text, style, ..), _)) => {
                let template = match style {
                    ScalarStyle::Plain => YAML_PLAIN[flow_depth.min(1)],
                    ScalarStyle::SingleQuoted => ("k: '", "'"),
                    ScalarStyle::DoubleQuoted => ("k: \"", "\""),
                    ScalarStyle::Literal | ScalarStyle::Folded => ("k: |-\n  ", "\n"),
                };
                let parts = Vec::from_iter(text.split(MARKER));
                let pad = |it: &str| {
                    if it.is_empty() { "" } else { "z" }
                };
                let found = parts.windows(3).step_by(2);
                places.extend(
                    found.filter_map(|it| Some((it[1].parse().ok()?, (template, (pad(it[0]), pad(it[2])))))),
                );
            }
            Ok(_) => {}
            // Applications accept some content that this parser rejects.
            Err(_) => {
                for (number, it) in references.iter().enumerate() {
                    let template = if it.escape == Escape::Json {
                        ("k: \"", "\"")
                    } else {
                        YAML_PLAIN[0]
                    };
                    places.entry(number).or_insert((template, ("", "")));
                }
                break;
            }
        }
    }
    places
}

impl Place {
    /// Judges a value in this place.
    pub fn judge(self, format: Format, value: &str) -> Fidelity {
        let mut written = Vec::new();
        let (open, close) = self.template;
        let (before, after) = self.padding;
        self.escape.append(value.as_bytes(), &mut written);
        let written = String::from_utf8_lossy(&written);
        let document = [open, before, &written, after, close].concat();
        let expected = [before, value, after].concat();
        if crate::check(format, &document).is_err() {
            return Fidelity::Invalid;
        }
        let is_exact = match format {
            Format::Yaml => {
                is_only_yaml_value(&document, &expected)
                    && !(YAML_PLAIN.contains(&self.template) && is_converted_by_yaml(&expected))
// SnakeYAML reads these as indicators in a flow collection.
&& !(self.template == YAML_PLAIN[1] && expected.starts_with(['?', ':']))
            }
            Format::Xml => roxmltree::Document::parse(&document)
                .is_ok_and(|it| it.root_element().attribute("b").or(it.root_element().text()) == Some(value)),
            Format::Properties => {
                self.escape == Escape::Properties
                    || (written == value
                        && !value.contains(['\\', '\n', '\r'])
                        && !value.starts_with([' ', '\t', '\u{c}']))
            }
            _ if close.starts_with('"') && self.escape == Escape::Json => true,
            _ if close.starts_with('"') && value.contains('\\') => false,
            // Outside of a string, the value is a fragment of the document.
            _ => {
                written == value
                    && !(open.ends_with(['"', '\''])
                        && (value.contains(close) || value.starts_with(['\r', '\n'])))
            }
        };
        if is_exact {
            Fidelity::Exact
        } else {
            Fidelity::Changed
        }
    }
}

/// The reference with which any value arrives exactly.
pub fn safe_reference(format: Format, name: &str) -> String {
    let (quote, escape) = match format {
        Format::Json | Format::Yaml | Format::Toml => ("\"", Escape::Json),
        Format::Xml => ("", Escape::Xml),
        Format::Properties => ("", Escape::Properties),
    };
    [quote, reference::PREFIX, name, escape.suffix(), quote].concat()
}

fn is_only_yaml_value(document: &str, expected: &str) -> bool {
    let scalars = Parser::new_from_str(document)
        .map_while(Result::ok)
        .filter_map(|(event, _)| match event {
            Event::Scalar(text, ..) => Some(text),
            _ => None,
        });
    // YAML 1.1 has three more line breaks.
    scalars.eq(["k", expected]) && !document.contains(['\u{85}', '\u{2028}', '\u{2029}'])
}

/// Whether YAML 1.1 may read an unquoted scalar as a null, boolean, number or date that is printed differently.
fn is_converted_by_yaml(text: &str) -> bool {
    if ["true", "false"].contains(&text) || text.parse::<i128>().is_ok_and(|it| it.to_string() == text) {
        return false;
    }
    let lower = text.to_ascii_lowercase();
    let digits = lower.trim_start_matches(['+', '-']);
    let is_number = match digits.get(..2) {
        Some("0x" | "0o" | "0b") => digits[2..].chars().all(|it| it.is_ascii_hexdigit() || it == '_'),
        _ => {
            digits.starts_with(|it: char| it.is_ascii_digit() || it == '.')
                && digits.matches('.').count() < 2
                && digits
                    .chars()
                    .all(|it| it.is_ascii_digit() || "_.:+-etz ".contains(it))
        }
    };
    is_number
        || [
            "~", "null", "true", "false", "yes", "no", "on", "off", ".inf", ".nan", "<<", "=",
        ]
        .contains(&digits)
}

#[cfg(test)]
mod tests;
