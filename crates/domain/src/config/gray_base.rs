//! The base of a gray version: the MD5 of the stable content that its author started from.
//!
//! A gray version is a complete copy, so it does not contain later stable changes. While its base differs from the
//! stable version, giving it to more clients would take those changes away from them.

use std::collections::BTreeSet;

use super::percent_rule::PercentRule;
use super::{Client, Entry, GrayRule, GrayVersion, RuleKind};
use crate::model::Md5;

/// Placeholder for a base that can no longer be determined from the history. It matches no content, and is stored when
/// such a gray version is restored.
pub const UNKNOWN_BASE: Md5 = Md5([0; 16]);

/// How a publish changes the base of a gray version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BaseUpdate {
    /// An existing version keeps its base, and a new one has none.
    #[default]
    Keep,
    /// An existing version keeps its base, and a new one is based on the current stable version.
    StableIfNew,
    /// The version gets this base.
    Set(Md5),
}

impl BaseUpdate {
    pub(super) fn apply(self, old: Option<&GrayVersion>, stable: Option<&Entry>) -> Option<Md5> {
        match (self, old) {
            (BaseUpdate::Set(base), _) => Some(base),
            (_, Some(old)) => old.base,
            (BaseUpdate::StableIfNew, None) => Some(stable_md5(stable)),
            (BaseUpdate::Keep, None) => None,
        }
    }
}

/// The MD5 of the stable content, for comparison with a base. Without a stable version, returns the MD5 of empty
/// content, which no real config has.
pub fn stable_md5(stable: Option<&Entry>) -> Md5 {
    stable.map_or_else(|| Md5::of(b""), |entry| entry.md5)
}

impl GrayRule {
    /// Whether replacing the `earlier` rule with this one can select additional clients.
    pub fn may_add_clients(&self, earlier: &GrayRule) -> bool {
        if self.kind != earlier.kind || self.priority > earlier.priority {
            return true;
        }
        if let Some((new, old)) = self.as_percent().zip(earlier.as_percent()) {
            return !old.includes(&new);
        }
        match self.kind {
            RuleKind::Beta => self.comma_separated_terms().into_iter().any(|ip| {
                !earlier.matches(&Client {
                    ip,
                    ..Client::default()
                })
            }),
            RuleKind::Label => !self
                .comma_separated_terms()
                .is_superset(&earlier.comma_separated_terms()),
            _ => self.expression != earlier.expression,
        }
    }

    /// The parsed expression of a rule by percent.
    pub fn as_percent(&self) -> Option<PercentRule<'_>> {
        PercentRule::parse(&self.expression).filter(|_| self.kind == RuleKind::Percent)
    }

    /// The clients that the rule selects, such as `10%`, addresses or labels.
    pub fn describe_clients(&self) -> String {
        match self.as_percent() {
            Some(rule) => format!("{}%", rule.percent),
            None => self.expression.to_string(),
        }
    }

    fn comma_separated_terms(&self) -> BTreeSet<&str> {
        self.expression
            .split(',')
            .map(str::trim)
            .filter(|term| !term.is_empty())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_wider_rules_add_clients() {
        for (kind, narrow, wide) in [
            ("beta", "10.0.0.1", "10.0.0.2, 10.0.0.1"),
            ("label", "zone=a,env=blue", "env=blue"),
            ("percent", "10;10000000;1;", "20;20000000;1;"),
            ("percent", "10;0;1;", "10;0;1;10.0.0.1"),
        ] {
            let rule = |expression| GrayRule {
                kind: RuleKind::from_name(kind),
                ..GrayRule::beta(expression)
            };
            assert!(rule(wide).may_add_clients(&rule(narrow)), "{wide}");
            assert!(!rule(narrow).may_add_clients(&rule(wide)), "{narrow}");
            assert!(!rule(wide).may_add_clients(&rule(wide)), "{wide}");
        }
    }
}
