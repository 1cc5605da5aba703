//! Conditions for searching configs.

use super::Entry;
use crate::model::{ConfigKey, ConfigType, NamespaceId, wildcard};

/// A condition on one field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Pattern {
    /// No condition.
    #[default]
    Any,
    /// Exact match.
    Exact(Box<str>),
    /// `*` matches any number of characters; all other characters match themselves.
    Glob(Box<str>),
}

impl Pattern {
    /// For `search=accurate`: exact match. A blank pattern matches everything.
    pub fn accurate(text: &str) -> Pattern {
        if text.trim().is_empty() {
            Pattern::Any
        } else {
            Pattern::Exact(text.into())
        }
    }

    /// For `search=blur`: `*` is a wildcard, and a pattern without one must match exactly. A blank pattern matches
    /// everything.
    pub fn blur(text: &str) -> Pattern {
        let wild = text.contains('*');
        match text.trim() {
            "" => Pattern::Any,
            trimmed if trimmed.bytes().all(|byte| byte == b'*') => Pattern::Any,
            _ if wild => Pattern::Glob(text.into()),
            _ => Pattern::Exact(text.into()),
        }
    }

    /// Matches the names that contain the text, or that match it if it has a `*`.
    pub fn contains_or_blur(text: &str) -> Pattern {
        if text.contains('*') {
            Pattern::blur(text)
        } else {
            Pattern::contains(text)
        }
    }

    /// Substring match, with `*` as a wildcard. A blank pattern matches everything.
    pub fn contains(text: &str) -> Pattern {
        if text.trim().is_empty() {
            Pattern::Any
        } else {
            Pattern::Glob(format!("*{text}*").into())
        }
    }

    /// Returns whether the text matches.
    pub fn matches(&self, text: &str) -> bool {
        self.matches_bytes(text.as_bytes())
    }

    /// Like [`Pattern::matches`], for UTF-8 bytes.
    pub fn matches_bytes(&self, text: &[u8]) -> bool {
        match self {
            Pattern::Any => true,
            Pattern::Exact(wanted) => wanted.as_bytes() == text,
            Pattern::Glob(pattern) => wildcard::matches_bytes(pattern.as_bytes(), text),
        }
    }
}

/// Conditions on configs. All of them must match.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    /// The namespace to search.
    pub namespace: NamespaceId,
    /// Condition on the Data ID.
    pub data_id: Pattern,
    /// Condition on the group.
    pub group: Pattern,
    /// Condition on the application.
    pub app_name: Pattern,
    /// At least one of the config's tags must match one of these patterns; empty for no condition.
    pub tags: Vec<Pattern>,
    /// The type must have one of these names, ignoring case; empty for no condition. An unknown name matches no config.
    pub kinds: Vec<String>,
    /// Condition on the content.
    pub content: Pattern,
}

impl Query {
    /// Matches all configs of a namespace.
    pub fn all(namespace: NamespaceId) -> Query {
        Query {
            namespace,
            ..Query::default()
        }
    }

    /// Returns whether Data ID and group match.
    pub fn matches_name(&self, key: &ConfigKey) -> bool {
        self.data_id.matches(key.data_id()) && self.group.matches(key.group())
    }

    /// Returns whether all conditions are on the group and Data ID, so that the config itself need not be read.
    pub fn has_only_name_conditions(&self) -> bool {
        self.app_name == Pattern::Any
            && self.tags.is_empty()
            && self.kinds.is_empty()
            && self.content == Pattern::Any
    }

    /// Returns whether the config matches. Cheap conditions are checked first, the content last.
    pub fn matches(&self, entry: &Entry) -> bool {
        self.matches_name(&entry.key)
            && self.namespace.as_str() == entry.key.namespace()
            && self.app_name.matches(&entry.attributes.app_name)
            && self.matches_kind(entry.attributes.kind)
            && self.matches_tags(entry)
            && (self.content == Pattern::Any
                || has_searchable_content(&entry.key) && self.content.matches_bytes(&entry.content))
    }

    fn matches_kind(&self, kind: ConfigType) -> bool {
        let mut names = self.kinds.iter();
        self.kinds.is_empty() || names.any(|name| name.eq_ignore_ascii_case(kind.as_str()))
    }

    fn matches_tags(&self, entry: &Entry) -> bool {
        self.tags.is_empty()
            || entry
                .attributes
                .tags
                .iter()
                .any(|tag| self.tags.iter().any(|wanted| wanted.matches(tag)))
    }
}

/// Group of configs that describe the tools of MCP servers, with their credentials.
const MCP_TOOLS_GROUP: &str = "mcp-tools";

/// Returns whether searches may inspect the content of a config. Configs with MCP tool credentials are excluded: a user
/// could otherwise discover a credential character by character, and search results would show lines with credentials.
pub fn has_searchable_content(key: &ConfigKey) -> bool {
    key.group() != MCP_TOOLS_GROUP
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcard_matches_any_characters() {
        let cases = [
            ("a*c", "abc", true),
            ("a*c", "ac", true),
            ("a*c", "abcd", false),
            ("*", "", true),
            ("*b*", "abc", true),
            ("*b*", "ac", false),
            ("a*", "ba", false),
            ("*a*b*a", "xaxbxa", true),
            ("ab*ba", "aba", false),
            ("a_%c", "abbc", false),
            ("**a", "a", true),
            ("t-*-run", "t-json-run", true),
        ];
        for (pattern, text, expected) in cases {
            assert_eq!(
                wildcard::matches_bytes(pattern.as_bytes(), text.as_bytes()),
                expected,
                "{pattern} {text}"
            );
        }
    }

    #[test]
    fn unknown_type_does_not_match_text() {
        let query = |names: &[&str]| Query {
            kinds: names.iter().map(|name| (*name).to_owned()).collect(),
            ..Query::default()
        };
        for (names, has_text, has_json) in [
            (&[][..], true, true),
            (&["json"], false, true),
            (&["JSON", "nosuch"], false, true),
            (&["nosuch"], false, false),
            (&["text"], true, false),
        ] {
            let query = query(names);
            let found = [ConfigType::Text, ConfigType::Json].map(|kind| query.matches_kind(kind));
            assert_eq!(found, [has_text, has_json], "{names:?}");
        }
    }

    #[test]
    fn patterns_depend_on_search_mode() {
        assert_eq!(Pattern::accurate(" "), Pattern::Any);
        assert_eq!(Pattern::accurate("a*"), Pattern::Exact("a*".into()));
        assert_eq!(Pattern::blur("*"), Pattern::Any);
        assert_eq!(Pattern::blur("a"), Pattern::Exact("a".into()));
        assert!(!Pattern::blur("a").matches("ab"));
        assert!(Pattern::blur("a*").matches("ab"));
        assert!(Pattern::contains("b").matches("abc"));
        assert!(!Pattern::contains("d").matches("abc"));
    }
}
