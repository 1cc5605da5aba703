//! Case-insensitive search patterns entered by users.

use std::ops::Range;

use regex::bytes::{Regex, RegexBuilder};

use engine::error::{Error, Result};

/// Maximum size of a compiled search pattern. Patterns of a few thousand characters fit.
const COMPILED_BYTES_MAX: usize = 4 << 20;

/// A search pattern, with `*` as a wildcard.
#[derive(Clone, Debug, Default)]
pub struct SearchPattern {
    /// The compiled pattern; `None` if everything matches.
    expression: Option<Regex>,
}

impl SearchPattern {
    /// Creates a substring search. A blank pattern matches everything.
    ///
    /// # Errors
    /// The pattern is too long.
    pub fn substring(text: &str) -> Result<SearchPattern> {
        let text = text.trim_matches('*');
        if text.trim().is_empty() {
            return Ok(SearchPattern { expression: None });
        }
        compile(&wildcard_regex(text))
    }

    /// Creates a search that must match the entire text. A blank pattern matches everything.
    ///
    /// # Errors
    /// The pattern is too long.
    pub fn exact(text: &str) -> Result<SearchPattern> {
        if text.trim().is_empty() {
            return Ok(SearchPattern { expression: None });
        }
        compile(&format!(r"\A{}\z", wildcard_regex(text)))
    }

    /// True if the pattern is blank, so that everything matches.
    pub fn is_blank(&self) -> bool {
        self.expression.is_none()
    }

    /// True if the pattern matches `text`.
    pub fn matches(&self, text: impl AsRef<[u8]>) -> bool {
        let expression = self.expression.as_ref();
        expression.is_none_or(|expression| expression.is_match(text.as_ref()))
    }

    /// The first match in `text`; `None` if there is none or the pattern is blank.
    pub fn find_first_match(&self, text: &str) -> Option<Range<usize>> {
        let found = self.expression.as_ref()?.find(text.as_bytes())?;
        Some(found.range())
    }
}

/// Converts the pattern to a regular expression. It prefers the shortest match, because the matching line is displayed.
fn wildcard_regex(text: &str) -> String {
    text.split('*')
        .map(regex::escape)
        .collect::<Vec<_>>()
        .join("(?s:.*?)")
}

fn compile(expression: &str) -> Result<SearchPattern> {
    let compiled = RegexBuilder::new(expression)
        .case_insensitive(true)
        .size_limit(COMPILED_BYTES_MAX)
        .build();
    let compiled = compiled.map_err(|_| Error::Invalid("the search text is too long".to_owned()))?;
    Ok(SearchPattern {
        expression: Some(compiled),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_ignores_case_and_supports_wildcards() {
        for (text, name, is_found) in [
            ("GATEWAY", "api-gateway.yaml", true),
            ("gate*YAML", "api-Gateway.yaml", true),
            ("*gateway*", "API-GATEWAY", true),
            ("ÜBER", "über", true),
            ("a.c", "abc", false),
            ("(", "a(b", true),
            ("", "anything", true),
            (" ", "anything", true),
            ("b", "a", false),
        ] {
            let found = SearchPattern::substring(text)
                .expect("a short text")
                .matches(name);
            assert_eq!(found, is_found, "{text:?} in {name:?}");
        }
        let whole = |text| SearchPattern::exact(text).expect("a short text");
        assert!(whole("A*C").matches("abc") && whole("ABC").matches("abc") && whole("").matches("abc"));
        assert!(!whole("ab").matches("abc") && !whole("b*").matches("abc"));
    }

    #[test]
    fn match_position_is_reported() {
        let text = SearchPattern::substring("needle").expect("a short text");
        assert_eq!(text.find_first_match("a NEEDLE"), Some(2..8));
        assert_eq!(
            SearchPattern::substring("")
                .expect("no text")
                .find_first_match("a"),
            None
        );
        assert!(SearchPattern::substring(&"x".repeat(1 << 20)).is_err());
    }
}
