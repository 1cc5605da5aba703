//! XML 1.0. Document type definitions are allowed, because MyBatis, log4j and others use them; external references are
//! never fetched.

use std::borrow::Cow;
use std::ops::Range;

use roxmltree::{Document, Error, ParsingOptions};

use super::PositionedError;

/// The parser uses up to 100 bytes per element. A document with more elements is only partially checked.
const NODES_MAX: u32 = 1_000_000;

/// Placeholder for a colon during the check. Java parsers are not namespace-aware by default: they treat a
/// colon as an ordinary name character, so the placeholder is a name character too.
const COLON_PLACEHOLDER: char = '\u{2d0}';

pub(super) fn check(text: &str) -> Result<(), PositionedError> {
    let options = ParsingOptions {
        allow_dtd: true,
        nodes_limit: NODES_MAX,
        ..ParsingOptions::default()
    };
    let plain = blank_out_xml_declarations(text).replace(':', COLON_PLACEHOLDER.encode_utf8(&mut [0; 2]));
    match Document::parse_with_options(&plain, options) {
        Err(error) if !is_accepted_by_other_parsers(&error, text) => {
            let at = error.pos();
            let whole = error.to_string().replace(COLON_PLACEHOLDER, ":");
            let reason = whole.rsplit_once(" at ").map_or(&*whole, |(reason, _)| reason);
            Err(PositionedError {
                line: at.row.try_into().unwrap_or(usize::MAX),
                column: at.col.try_into().unwrap_or(usize::MAX),
                reason: reason.to_owned(),
            })
        }
        _ => Ok(()),
    }
}

/// Blanks out the parts for which this parser is stricter than others: the declaration `<?xml …?>`, and everything in a
/// document type definition except its entities.
fn blank_out_xml_declarations(text: &str) -> Cow<'_, str> {
    let ranges = ignored_ranges(text);
    if ranges.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut simple = String::with_capacity(text.len());
    let mut end = 0;
    for range in ranges {
        simple.push_str(text.get(end..range.start).unwrap_or_default());
        let blank = |found| if found == '\n' { found } else { ' ' };
        let skipped = text.get(range.clone()).unwrap_or_default();
        simple.extend(skipped.chars().map(blank));
        end = range.end;
    }
    simple.push_str(text.get(end..).unwrap_or_default());
    Cow::Owned(simple)
}

fn ignored_ranges(text: &str) -> Vec<Range<usize>> {
    let mut prolog = Prolog { text, at: 0 };
    let mut found = Vec::new();
    let begins = text
        .strip_prefix("<?xml")
        .is_some_and(|rest| rest.starts_with([' ', '\t', '\r', '\n']));
    if begins {
        found.extend(prolog.consume_through_delimiter("?>"));
    }
    while prolog.skip_comment() {}
    if !prolog.rest().starts_with("<!DOCTYPE") || prolog.consume_through_any_char(&['[', '>']) != Some('[') {
        return found;
    }
    loop {
        while prolog.skip_comment() {}
        let rest = prolog.rest();
        let is_declaration = ["<!ELEMENT", "<!ATTLIST", "<!NOTATION"]
            .iter()
            .any(|begin| rest.starts_with(begin));
        let taken = if is_declaration {
            prolog.consume_through_delimiter(">")
        } else if rest.starts_with('%') {
            prolog.consume_through_delimiter(";")
        } else if rest.starts_with("<!ENTITY") {
            // Entity declarations are not blanked out, because the XML parser needs them.
            match prolog.consume_through_delimiter(">") {
                Some(_) => continue,
                None => None,
            }
        } else {
            None
        };
        match taken {
            Some(range) => found.push(range),
            None => return found,
        }
    }
}

/// Cursor over the prolog, the text before the first element.
struct Prolog<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Prolog<'a> {
    fn rest(&self) -> &'a str {
        self.text.get(self.at..).unwrap_or_default()
    }

    /// Skips whitespace and then a comment or processing instruction. Returns false if there is none.
    fn skip_comment(&mut self) -> bool {
        let spaces = [' ', '\t', '\r', '\n'];
        self.at += self.rest().len() - self.rest().trim_start_matches(spaces).len();
        let rest = self.rest();
        let end = match rest {
            _ if rest.starts_with("<!--") => "-->",
            _ if rest.starts_with("<?") => "?>",
            _ => return false,
        };
        let length = rest.get(2..).and_then(|inner| inner.find(end));
        self.at += length.map_or(0, |length| 2 + length + end.len());
        length.is_some()
    }

    /// Advances past the next unquoted `end`. Returns the skipped range.
    fn consume_through_delimiter(&mut self, end: &str) -> Option<Range<usize>> {
        let begin = self.at;
        let rest = self.rest();
        let length =
            unquoted_positions(rest).find(|at| rest.get(*at..).is_some_and(|rest| rest.starts_with(end)))?;
        self.at += length + end.len();
        Some(begin..self.at)
    }

    /// Advances past the next unquoted occurrence of one of these characters, and returns it.
    fn consume_through_any_char(&mut self, ends: &[char]) -> Option<char> {
        let rest = self.rest();
        let char_at = |at: usize| rest.get(at..).and_then(|rest| rest.chars().next());
        let (at, found) = unquoted_positions(rest)
            .filter_map(|at| Some((at, char_at(at)?)))
            .find(|(_, found)| ends.contains(found))?;
        self.at += at + found.len_utf8();
        Some(found)
    }
}

/// The positions of all bytes that are not between quotes.
fn unquoted_positions(text: &str) -> impl Iterator<Item = usize> {
    let mut open = None;
    text.bytes().enumerate().filter_map(move |(at, byte)| match open {
        Some(quote) => {
            if byte == quote {
                open = None;
            }
            None
        }
        None => {
            if byte == b'"' || byte == b'\'' {
                open = Some(byte);
            }
            Some(at)
        }
    })
}

/// True if this parser reports the error but the XML parsers of applications accept the input.
fn is_accepted_by_other_parsers(error: &Error, text: &str) -> bool {
    match error {
        Error::UnexpectedXmlUri(_)
        | Error::UnexpectedXmlnsUri(_)
        | Error::NodesLimitReached
        | Error::AttributesLimitReached
        | Error::NamespacesLimitReached => true,
        // The entity may be declared in an external file.
        Error::UnknownEntityReference(..) => text.contains("<!DOCTYPE"),
        _ => false,
    }
}
