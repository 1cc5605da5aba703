//! Resources, the patterns used in permissions, and the actions on resources.

use std::fmt;

use crate::model::{ConfigKey, NamespaceId, ServiceKey, wildcard};

/// How a request uses a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Reads, lists or listens to the resource.
    Read,
    /// Modifies the resource.
    Write,
}

/// The actions that a permission allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Actions {
    /// Read only (`r`).
    Read,
    /// Write only (`w`).
    Write,
    /// Read and write (`rw`).
    Both,
}

impl Actions {
    /// Parses `r`, `w` or `rw`.
    pub fn parse(text: &str) -> Option<Actions> {
        match text {
            "r" => Some(Actions::Read),
            "w" => Some(Actions::Write),
            "rw" | "wr" => Some(Actions::Both),
            _ => None,
        }
    }

    /// The string used in the Nacos API.
    pub fn as_str(self) -> &'static str {
        match self {
            Actions::Read => "r",
            Actions::Write => "w",
            Actions::Both => "rw",
        }
    }

    /// Returns whether `action` is allowed.
    pub fn includes_action(self, action: Action) -> bool {
        match self {
            Actions::Read => action == Action::Read,
            Actions::Write => action == Action::Write,
            Actions::Both => true,
        }
    }

    /// Returns whether both allow at least one common action.
    pub fn overlaps(self, other: Actions) -> bool {
        self == other || self == Actions::Both || other == Actions::Both
    }
}

/// Kind of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// A config; its name is the Data ID.
    Config,
    /// A service.
    Naming,
    /// A distributed lock.
    Lock,
    /// An MCP server, agent, prompt or skill.
    Ai,
    /// A secret. Only a pattern that names this type matches it; `*` does not.
    Secret,
}

impl Kind {
    /// Parses `config`, `naming`, `lock`, `ai` or `secret`.
    pub fn parse(text: &str) -> Option<Kind> {
        [Kind::Config, Kind::Naming, Kind::Lock, Kind::Ai, Kind::Secret]
            .into_iter()
            .find(|kind| kind.as_str() == text)
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Kind::Config => "config",
            Kind::Naming => "naming",
            Kind::Lock => "lock",
            Kind::Ai => "ai",
            Kind::Secret => "secret",
        }
    }

    /// Whether a permission pattern applies to this kind of resource at all.
    pub(super) fn accepts_pattern(self, pattern: &str) -> bool {
        self != Kind::Secret || is_secret_pattern(pattern)
    }
}

/// The resource that a request accesses. A field that is `None` means "all values", and matches only a
/// permission that covers all values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Resource<'a> {
    /// Namespace ID; empty for the default namespace.
    pub namespace: &'a str,
    /// Group of the resource.
    pub group: Option<&'a str>,
    /// Kind of the resource.
    pub kind: Kind,
    /// Data ID, service name, or lock key.
    pub name: Option<&'a str>,
}

impl<'a> Resource<'a> {
    /// Creates the permission resource for a config.
    pub fn config(key: &'a ConfigKey) -> Resource<'a> {
        Resource {
            namespace: key.namespace(),
            group: Some(key.group()),
            kind: Kind::Config,
            name: Some(key.data_id()),
        }
    }

    /// Creates the permission resource for a service.
    pub fn service(key: &'a ServiceKey) -> Resource<'a> {
        Resource {
            namespace: key.namespace(),
            group: Some(key.group()),
            kind: Kind::Naming,
            name: Some(key.name()),
        }
    }

    /// Creates the permission resource for an MCP server, agent, prompt or skill. Without a name, it covers
    /// all AI resources in the namespace. Clients sign these requests with the default group.
    pub fn for_ai_resource(namespace: &'a crate::model::NamespaceId, name: Option<&'a str>) -> Resource<'a> {
        Resource {
            namespace: namespace.as_str(),
            group: name.map(|_| "DEFAULT_GROUP"),
            kind: Kind::Ai,
            name,
        }
    }

    /// Creates the permission resource for a secret. Secrets have no group, so the default group is used.
    pub fn secret(namespace: &'a str, name: &'a str) -> Resource<'a> {
        Resource {
            namespace,
            group: Some("DEFAULT_GROUP"),
            kind: Kind::Secret,
            name: Some(name),
        }
    }

    /// All resources of a kind in a namespace.
    pub fn all_in_namespace(kind: Kind, namespace: &'a str) -> Resource<'a> {
        Resource {
            namespace,
            group: None,
            kind,
            name: None,
        }
    }
}

impl Resource<'_> {
    /// The string `namespace:group:type/name` that patterns are matched against. Faster than `to_string`.
    pub fn to_match_string(&self) -> String {
        self.match_string_parts().concat()
    }

    /// Whether the pattern is `NAMESPACE:*:*` for this resource, the only form that the console of Nacos creates. Such a
    /// pattern matches without [`Resource::to_match_string`].
    pub(super) fn is_namespace_pattern(&self, pattern: &str) -> bool {
        pattern.strip_suffix(":*:*") == Some(self.public_namespace())
    }

    fn public_namespace(&self) -> &str {
        match self.namespace {
            "" => NamespaceId::PUBLIC,
            namespace => namespace,
        }
    }

    fn match_string_parts(&self) -> [&str; 7] {
        let namespace = self.public_namespace();
        let group = self.group.unwrap_or("*");
        let name = self.name.unwrap_or("*");
        [namespace, ":", group, ":", self.kind.as_str(), "/", name]
    }
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.match_string_parts()
            .into_iter()
            .try_for_each(|piece| f.write_str(piece))
    }
}

/// Normalises a permission pattern for storage: older Nacos versions write the default namespace as an empty
/// string.
pub fn normalize_pattern(pattern: &str) -> String {
    match pattern.strip_prefix(':') {
        Some(rest) => format!("{}:{rest}", NamespaceId::PUBLIC),
        None => pattern.to_owned(),
    }
}

/// Whether some resource matches both permission patterns.
pub fn patterns_overlap(one: &str, other: &str) -> bool {
    if is_secret_pattern(one) != is_secret_pattern(other) {
        return false;
    }
    let one_parts: Vec<_> = one.splitn(3, ':').collect();
    let other_parts: Vec<_> = other.splitn(3, ':').collect();
    if one_parts.len() < 3 || other_parts.len() < 3 {
        return wildcard::overlaps(one, other);
    }
    let mut pairs = one_parts.iter().zip(&other_parts);
    pairs.all(|(one, other)| wildcard::overlaps(one, other))
}

/// Whether a permission pattern names secrets. No other pattern matches a secret.
pub fn is_secret_pattern(pattern: &str) -> bool {
    let last = pattern.splitn(3, ':').nth(2);
    last.is_some_and(|last| last.starts_with("secret/"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::wildcard::matches;

    #[test]
    fn namespace_pattern_is_a_case_of_wildcard_matching() {
        let patterns = [
            "public:*:*",
            ":*:*",
            "dev:*:*",
            "de:*:*",
            "dev:g:*",
            "dev:*:*:*",
            "*:*:*",
        ];
        for (namespace, expected) in [("", "public:*:*"), ("dev", "dev:*:*")] {
            let resource = Resource::all_in_namespace(Kind::Config, namespace);
            for pattern in patterns {
                assert_eq!(
                    resource.is_namespace_pattern(pattern),
                    pattern == expected,
                    "{pattern}"
                );
            }
            assert!(matches(expected, &resource.to_match_string()));
        }
    }

    #[test]
    fn resource_format_matches_pattern_syntax() {
        let resource = Resource {
            namespace: "",
            group: Some("g"),
            kind: Kind::Config,
            name: None,
        };
        assert_eq!(resource.to_string(), "public:g:config/*");
    }

    #[test]
    fn patterns_overlap_only_if_a_resource_matches_both() {
        for (one, other, expected) in [
            ("dev:*:*", "dev:*:*", true),
            ("dev:*:*", "dev:g:config/app.yaml", true),
            ("dev:*:*", "*:g:config/*", true),
            ("dev:*:*", "*", true),
            ("dev:*:*", "prod:*:*", false),
            ("dev:*:config/*", "dev:*:naming/*", false),
            ("dev:a:*", "*:b:*", false),
            ("dev:*:*", "dev:*:secret/db", false),
            ("dev:*:secret/*", "dev:*:secret/db", true),
        ] {
            assert_eq!(patterns_overlap(one, other), expected, "{one} {other}");
            assert_eq!(patterns_overlap(other, one), expected, "{other} {one}");
        }
    }

    #[test]
    fn pattern_must_match_entire_string() {
        for (pattern, text, expected) in [
            ("dev:*:*", "dev:g:config/app.yaml", true),
            ("dev:*:*", "dev2:g:config/app.yaml", false),
            ("dev:g:config/app.yaml", "dev:g:config/app.yaml", true),
            ("dev:g:config/app.yaml", "dev:g:config/appXyaml", false),
            ("dev:g:config/app.yaml", "dev:g:config/app.yaml2", false),
            ("*:g:*", "dev:g:config/x", true),
            ("*a*b*", "xaxxbx", true),
            ("*a*b", "ab", true),
            ("a*a", "a", false),
            ("*", "", true),
            ("", "", true),
            ("", "a", false),
            ("dev:g:*", "dev:*:config/*", false),
        ] {
            assert_eq!(matches(pattern, text), expected, "{pattern} {text}");
        }
        assert_eq!(normalize_pattern(":*:*"), "public:*:*");
        assert_eq!(normalize_pattern("*:*:*"), "*:*:*");
    }
}
