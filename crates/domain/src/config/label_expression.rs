//! Conditions on the labels of a client, in the format of Nacos 3.2 (`tagv2`): `region=hz&&env=prod,pre||tenant=vip`.
//!
//! A term `name=value,value` is true if the label has one of the values. `&&` binds tighter than `||`. There are no
//! parentheses. Version `1.0.0` of the format has a single term.

use std::collections::BTreeSet;

use super::GrayError;

/// Version of the format with a single term.
pub const SINGLE_TERM_VERSION: &str = "1.0.0";
/// Version of the format with `&&` and `||`.
pub const MULTI_TERM_VERSION: &str = "1.1.0";

/// The format version that an expression requires.
pub fn required_format_version(expression: &str) -> &'static str {
    if expression.contains("&&") || expression.contains("||") {
        MULTI_TERM_VERSION
    } else {
        SINGLE_TERM_VERSION
    }
}

/// Checks an expression before it is stored.
///
/// # Errors
/// The version is unknown, or the expression is malformed.
pub fn check(version: &str, expression: &str) -> Result<(), GrayError> {
    let is_correct = match version {
        SINGLE_TERM_VERSION => parse_term(expression).is_some(),
        MULTI_TERM_VERSION => expression.split("||").all(is_valid_conjunction),
        _ => return Err(GrayError::RuleVersion),
    };
    if is_correct {
        Ok(())
    } else {
        Err(GrayError::RuleFormat)
    }
}

/// Validates a conjunction of terms. A label may only occur once, since two terms would contradict each other.
fn is_valid_conjunction(group: &str) -> bool {
    let mut seen = BTreeSet::new();
    group
        .split("&&")
        .all(|text| parse_term(text).is_some_and(|(name, _)| seen.insert(name)))
}

/// Returns whether an expression is true. A missing label makes its term false. `label` returns the value of a label.
pub fn evaluate<'a>(version: &str, expression: &str, label: impl Fn(&str) -> Option<&'a str>) -> bool {
    let holds = |text: &str| {
        parse_term(text).is_some_and(|(name, values)| {
            let value = label(name);
            value.is_some_and(|value| values.split(',').any(|wanted| wanted.trim() == value))
        })
    };
    match version {
        SINGLE_TERM_VERSION => holds(expression),
        MULTI_TERM_VERSION => expression.split("||").any(|group| group.split("&&").all(holds)),
        _ => false,
    }
}

/// Name and values of a term; `None` if it is malformed.
fn parse_term(text: &str) -> Option<(&str, &str)> {
    let (name, values) = text.split_once('=')?;
    let is_word = |text: &str| {
        let text = text.trim();
        !text.is_empty()
            && text
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_:.".contains(&byte))
    };
    (is_word(name) && values.split(',').all(is_word)).then_some((name.trim(), values))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn evaluate_with_labels(expression: &str, labels: &[(&str, &'static str)]) -> bool {
        let label = |name: &str| {
            let found = labels.iter().find(|(own, _)| *own == name);
            found.map(|(_, value)| *value)
        };
        evaluate(required_format_version(expression), expression, label)
    }

    #[test]
    fn and_binds_tighter_than_or() {
        let expression = "region=hz && env=prod,pre || tenant = vip";
        assert_eq!(check(MULTI_TERM_VERSION, expression), Ok(()));
        for labels in [
            &[("region", "hz"), ("env", "prod")][..],
            &[("region", "hz"), ("env", "pre")],
            &[("tenant", "vip")],
            &[("region", "sh"), ("tenant", "vip")],
        ] {
            assert!(evaluate_with_labels(expression, labels), "{labels:?}");
        }
        for labels in [
            &[][..],
            &[("region", "hz")],
            &[("env", "prod")],
            &[("region", "hz"), ("env", "test")],
            &[("region", "hz,sh"), ("env", "prod")],
        ] {
            assert!(!evaluate_with_labels(expression, labels), "{labels:?}");
        }
    }

    #[test]
    fn syntax_depends_on_format_version() {
        assert_eq!(check(SINGLE_TERM_VERSION, "region=hz, sh"), Ok(()));
        assert_eq!(check(MULTI_TERM_VERSION, "region=hz"), Ok(()));
        assert_eq!(
            check(SINGLE_TERM_VERSION, "region=hz&&env=prod"),
            Err(GrayError::RuleFormat)
        );
        assert_eq!(check("2.0.0", "region=hz"), Err(GrayError::RuleVersion));
        assert!(!evaluate("2.0.0", "region=hz", |_| Some("hz")));
        for wrong in [
            "",
            "region",
            "=hz",
            "region=",
            "region=hz,",
            "re gion=hz",
            "a=b=c",
            "a=(b)",
            "a=1&&a=2",
            "a=1&&",
            "||a=1",
            "a=1|b=2",
            "a=1&b=2",
        ] {
            assert_eq!(
                check(MULTI_TERM_VERSION, wrong),
                Err(GrayError::RuleFormat),
                "{wrong:?}"
            );
        }
    }

    /// Property: any combination of the parts is accepted or rejected without a panic, and an accepted expression is
    /// true for the labels of its first alternative.
    #[test]
    fn accepted_expressions_are_satisfiable() {
        let pieces = [
            "a", "b", "=", ",", "&&", "||", "1", "2", " ", "&", "|", "(", "\u{e9}",
        ];
        let mut accepted = 0;
        for seed in 0..200_000_u64 {
            let mut random = seed;
            let mut text = String::new();
            for _ in 0..seed % 12 {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                text.push_str(pieces[(random >> 33) as usize % pieces.len()]);
            }
            if check(MULTI_TERM_VERSION, &text).is_err() {
                continue;
            }
            accepted += 1;
            let first = text.split("||").next().unwrap_or_default();
            let terms: Vec<_> = first.split("&&").filter_map(parse_term).collect();
            let value = |name: &str| {
                let (_, values) = terms.iter().find(|(own, _)| *own == name)?;
                values.split(',').next().map(str::trim)
            };
            assert!(evaluate(MULTI_TERM_VERSION, &text, value), "{text:?}");
        }
        assert!(accepted > 100, "{accepted}");
    }
}
