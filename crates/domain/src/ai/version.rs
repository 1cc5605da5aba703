//! Versions of prompts and skills, ordered according to Semantic Versioning.

use std::cmp::Ordering;
use std::fmt;

/// Maximum length of a version.
pub const VERSION_LENGTH_MAX: usize = 64;

/// A version: three numbers and an optional pre-release, such as `1.4.0-beta.2`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version(semver::Version);

impl Version {
    /// The default first version.
    pub fn first() -> Version {
        Version(semver::Version::new(0, 0, 1))
    }

    /// Parses a complete version. Build metadata is not allowed, and every number must fit into 64 bits.
    pub fn parse(text: &str) -> Option<Version> {
        Version::parse_any_length(text).filter(|_| text.len() <= VERSION_LENGTH_MAX)
    }

    /// Like [`Version::parse`], but missing numbers default to 0, so `1.0` and `v1` are `1.0.0`.
    pub fn parse_lenient(text: &str) -> Option<Version> {
        let text = text.trim().trim_start_matches(['v', 'V']);
        if text.len() > VERSION_LENGTH_MAX {
            return None;
        }
        let (numbers, pre_release) = text.split_at(text.find('-').unwrap_or(text.len()));
        let missing = 2_usize.saturating_sub(numbers.matches('.').count());
        Version::parse_any_length(&format!("{numbers}{}{pre_release}", ".0".repeat(missing)))
    }

    fn parse_any_length(text: &str) -> Option<Version> {
        let version = semver::Version::parse(text).ok()?;
        let overflows = |identifier: &str| {
            let is_number = !identifier.is_empty() && identifier.bytes().all(|byte| byte.is_ascii_digit());
            is_number && identifier.parse::<u64>().is_err()
        };
        let is_valid = version.build.is_empty() && !version.pre.split('.').any(overflows);
        is_valid.then_some(Version(version))
    }

    /// The next patch version. After a pre-release this is the release itself.
    #[must_use]
    pub fn next_patch(&self) -> Version {
        let patch = if self.0.pre.is_empty() {
            self.0.patch.saturating_add(1)
        } else {
            self.0.patch
        };
        Version(semver::Version::new(self.0.major, self.0.minor, patch))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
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
            "1.0.0-99999999999999999999",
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
