//! Versions of prompts and skills, ordered according to Semantic Versioning.

use std::cmp::Ordering;
use std::fmt;

/// Maximum length of a version.
pub const VERSION_LENGTH_MAX: usize = 64;

/// A version: three numbers and an optional pre-release, such as `1.4.0-beta.2`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Version {
    numbers: [u64; 3],
    /// Pre-release identifiers, without the leading `-`; empty for a release.
    pre_release: Box<str>,
}

impl Version {
    /// The default first version.
    pub fn first() -> Version {
        Version {
            numbers: [0, 0, 1],
            pre_release: Box::default(),
        }
    }

    /// Parses a complete version.
    pub fn parse(text: &str) -> Option<Version> {
        Version::parse_components(text, false)
    }

    /// Like [`Version::parse`], but missing numbers default to 0, so `1.0` and `v1` are `1.0.0`.
    pub fn parse_lenient(text: &str) -> Option<Version> {
        Version::parse_components(text.trim().trim_start_matches(['v', 'V']), true)
    }

    fn parse_components(text: &str, may_be_short: bool) -> Option<Version> {
        if text.len() > VERSION_LENGTH_MAX {
            return None;
        }
        let (numbers, pre_release) = match text.split_once('-') {
            Some((numbers, rest)) => (numbers, Some(rest)),
            None => (text, None),
        };
        let mut parts = numbers.split('.');
        let mut found = [0; 3];
        for (at, number) in found.iter_mut().enumerate() {
            *number = match parts.next() {
                Some(digits) => parse_numeric_identifier(digits)?,
                None if may_be_short && at > 0 => 0,
                None => return None,
            };
        }
        let is_correct = |part: &str| {
            let is_number = part.bytes().all(|byte| byte.is_ascii_digit());
            let is_text = part
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
            !part.is_empty() && is_text && (!is_number || parse_numeric_identifier(part).is_some())
        };
        if parts.next().is_some() || pre_release.is_some_and(|text| !text.split('.').all(is_correct)) {
            return None;
        }
        Some(Version {
            numbers: found,
            pre_release: pre_release.unwrap_or_default().into(),
        })
    }

    /// The next patch version. After a pre-release this is the release itself.
    #[must_use]
    pub fn next_patch(&self) -> Version {
        let [major, minor, patch] = self.numbers;
        let patch = if self.pre_release.is_empty() {
            patch.saturating_add(1)
        } else {
            patch
        };
        Version {
            numbers: [major, minor, patch],
            pre_release: Box::default(),
        }
    }
}

/// Parses a number without leading zeros.
fn parse_numeric_identifier(digits: &str) -> Option<u64> {
    let is_correct =
        digits.bytes().all(|byte| byte.is_ascii_digit()) && (digits == "0" || !digits.starts_with('0'));
    is_correct.then(|| digits.parse().ok()).flatten()
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.numbers;
        write!(f, "{major}.{minor}.{patch}")?;
        if self.pre_release.is_empty() {
            return Ok(());
        }
        write!(f, "-{}", self.pre_release)
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Version) -> Ordering {
        let by_numbers = self.numbers.cmp(&other.numbers);
        by_numbers.then_with(|| match (&*self.pre_release, &*other.pre_release) {
            ("", "") => Ordering::Equal,
            // A release comes after its pre-releases.
            ("", _) => Ordering::Greater,
            (_, "") => Ordering::Less,
            (mine, theirs) => pre_release_sort_keys(mine).cmp(pre_release_sort_keys(theirs)),
        })
    }
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Version) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The identifiers of a pre-release as sort keys: numeric ones sort before alphanumeric ones.
fn pre_release_sort_keys(pre_release: &str) -> impl Iterator<Item = (bool, u64, &str)> {
    pre_release
        .split('.')
        .map(|part| match parse_numeric_identifier(part) {
            Some(number) => (false, number, ""),
            None => (true, 0, part),
        })
}

/// Compares two strings as versions. Invalid versions sort before valid ones.
pub fn compare(one: &str, other: &str) -> Ordering {
    let versions = (Version::parse_lenient(one), Version::parse_lenient(other));
    versions.0.cmp(&versions.1).then_with(|| one.cmp(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordering_follows_semver() {
        let ordered = [
            "0.0.1",
            "1.0.0-alpha",
            "1.0.0-alpha.1",
            "1.0.0-alpha.beta",
            "1.0.0-beta",
            "1.0.0-beta.2",
            "1.0.0-beta.11",
            "1.0.0-rc.1",
            "1.0.0",
            "1.0.10",
            "2.0.0",
        ];
        for pair in ordered.windows(2) {
            let [one, other] = [pair[0], pair[1]].map(|text| Version::parse(text).expect("a version"));
            assert!(one < other, "{one} {other}");
            assert_eq!(one.to_string(), pair[0]);
        }
        assert_eq!(compare("latest", "0.0.1"), Ordering::Less);
        assert_eq!(compare("1.0", "0.9.9"), Ordering::Greater);
    }

    #[test]
    fn invalid_versions_are_rejected() {
        let long = format!("1.0.{}", "1".repeat(VERSION_LENGTH_MAX));
        for wrong in [
            "",
            "1",
            "1.0",
            "1.0.0.0",
            "01.0.0",
            "1.0.x",
            "1.0.0-",
            "1.0.0-a..b",
            "1.0.0-01",
            "1.0.0+build",
            "-1.0.0",
            "99999999999999999999.0.0",
            &long,
        ] {
            assert_eq!(Version::parse(wrong), None, "{wrong}");
        }
        assert_eq!(Version::parse_lenient("1.0"), Version::parse("1.0.0"));
        assert_eq!(Version::parse_lenient("v2"), Version::parse("2.0.0"));
        assert_eq!(Version::parse_lenient(""), None);
    }

    #[test]
    fn next_version_increments_patch() {
        let next = |text: &str| Version::parse(text).expect("a version").next_patch().to_string();
        assert_eq!(next("0.0.1"), "0.0.2");
        assert_eq!(next("1.2.3-beta"), "1.2.3");
        assert!(
            Version::parse("1.2.3").expect("a version")
                < Version::parse("1.2.3").expect("a version").next_patch()
        );
    }
}
