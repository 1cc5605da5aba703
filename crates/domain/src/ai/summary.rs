//! Code shared by the summaries of MCP servers and agents: the list of versions, the version that is marked as the
//! latest, and rollbacks.

use serde_json::Value;

use super::version::Version;
use super::{JsonObject, array_field, string_field, version};

/// Summary field that lists the online versions.
pub const VERSION_DETAILS_FIELD: &str = "versionDetails";
const LATEST_VERSION_FIELD: &str = "latestPublishedVersion";
/// Field in the details of a version that was rolled back. Its value is the version that replaced it.
pub(super) const ROLLED_BACK_TO_FIELD: &str = "rolledBackTo";

/// Parses a summary. `None` if it is not an object with a name, which can happen after a manual edit.
pub fn parse_summary(content: &[u8]) -> Option<JsonObject> {
    let summary: JsonObject = serde_json::from_slice(content).ok()?;
    string_field(&summary, "name")?;
    Some(summary)
}

/// The versions in the order in which they were released.
pub fn versions(summary: &JsonObject) -> impl Iterator<Item = &str> {
    let versions = array_field(summary, VERSION_DETAILS_FIELD).iter();
    versions.filter_map(|detail| string_field(detail.as_object()?, "version"))
}

/// The version that is marked as the latest. Without a mark, this is the version that a withdrawal selects.
pub(super) fn latest_version(summary: &JsonObject) -> Option<&str> {
    string_field(summary, LATEST_VERSION_FIELD).or_else(|| highest_accepted_version(summary))
}

/// The highest version, unless it was rolled back. The search then continues at the target of that rollback, because
/// the operator has skipped the versions in between.
pub fn highest_accepted_version(summary: &JsonObject) -> Option<&str> {
    let mut descending = Vec::from_iter(details(summary));
    descending
        .sort_by_cached_key(|(version, _)| std::cmp::Reverse((Version::parse_lenient(version), *version)));

    let mut remaining = &descending[..];
    while let Some(((version, detail), lower)) = remaining.split_first() {
        let Some(target) = string_field(detail, ROLLED_BACK_TO_FIELD) else {
            return Some(version);
        };
        let skipped = lower.iter().position(|(version, _)| *version == target);
        remaining = &lower[skipped.unwrap_or(0)..];
    }
    let mut skipped = descending.into_iter();
    skipped.find_map(|(version, detail)| (!is_rolled_back(detail)).then_some(version))
}

fn details(summary: &JsonObject) -> impl Iterator<Item = (&str, &JsonObject)> {
    let details = array_field(summary, VERSION_DETAILS_FIELD).iter();
    let details = details.filter_map(Value::as_object);
    details.filter_map(|detail| Some((string_field(detail, "version")?, detail)))
}

/// Whether the version with these details was rolled back.
pub fn is_rolled_back(detail: &JsonObject) -> bool {
    string_field(detail, ROLLED_BACK_TO_FIELD).is_some()
}

/// The online versions that were rolled back.
pub fn rolled_back_versions(summary: &JsonObject) -> impl Iterator<Item = &str> {
    details(summary).filter_map(|(version, detail)| is_rolled_back(detail).then_some(version))
}

/// Records that an operator has chosen the existing version `target` to replace the versions `in_use`. Those that are
/// later than `target` are rolled back, and `target` no longer is.
pub fn record_rollback(summary: &mut JsonObject, target: &str, in_use: &[&str]) {
    let position = |wanted: &str| versions(summary).position(|version| version == wanted);
    let is_later = |version: &&str| match Version::parse_lenient(version).zip(Version::parse_lenient(target))
    {
        Some(_) => version::compare(version, target).is_gt(),
        None => position(version) > position(target),
    };
    let replaced = Vec::from_iter(in_use.iter().copied().filter(is_later));

    let all = summary
        .get_mut(VERSION_DETAILS_FIELD)
        .and_then(Value::as_array_mut);
    for detail in all.into_iter().flatten().filter_map(Value::as_object_mut) {
        let version = string_field(detail, "version").unwrap_or_default();
        if version == target {
            detail.remove(ROLLED_BACK_TO_FIELD);
        } else if replaced.contains(&version) {
            detail.insert(ROLLED_BACK_TO_FIELD.to_owned(), target.into());
        }
    }
}

/// Records that the online version `version` was rolled back in favor of `target`.
pub fn set_rolled_back(summary: &mut JsonObject, version: &str, target: &str) {
    let all = summary
        .get_mut(VERSION_DETAILS_FIELD)
        .and_then(Value::as_array_mut);
    for detail in all.into_iter().flatten().filter_map(Value::as_object_mut) {
        if string_field(detail, "version") == Some(version) {
            detail.insert(ROLLED_BACK_TO_FIELD.to_owned(), target.into());
        }
    }
}

/// Returns the details of all versions. Each gets a boolean field, named by `mark`, that is true for the latest
/// version.
pub(super) fn version_details_with_latest_flag(summary: &JsonObject, mark: &str) -> Value {
    version_details_with_flag(summary, mark, latest_version(summary))
}

/// Returns the details of all versions. Each gets the boolean field `flag`, which is true for the version `flagged`.
pub(super) fn version_details_with_flag(summary: &JsonObject, flag: &str, flagged: Option<&str>) -> Value {
    let mut all = array_field(summary, VERSION_DETAILS_FIELD).to_vec();
    for detail in all.iter_mut().filter_map(Value::as_object_mut) {
        let is_flagged = string_field(detail, "version") == flagged;
        detail.insert(flag.to_owned(), is_flagged.into());
    }
    all.into()
}

/// Removes a version. Returns whether any version remains.
pub(super) fn remove_version(summary: &mut JsonObject, version: &str, mark: &str) -> bool {
    let mut all = array_field(summary, VERSION_DETAILS_FIELD).to_vec();
    all.retain(|detail| detail.get("version").is_some_and(|found| found != version));
    summary.insert(VERSION_DETAILS_FIELD.to_owned(), all.into());
    update_latest_version(summary, mark);
    versions(summary).next().is_some()
}

/// Marks the latest version. If it is no longer published, the highest version that was not rolled back replaces it.
pub(super) fn update_latest_version(summary: &mut JsonObject, mark: &str) {
    let latest = string_field(summary, LATEST_VERSION_FIELD);
    if latest.is_some_and(|latest| versions(summary).all(|version| version != latest)) {
        summary.remove(LATEST_VERSION_FIELD);
        if let Some(greatest) = latest_version(summary).map(str::to_owned) {
            summary.insert(LATEST_VERSION_FIELD.to_owned(), greatest.into());
        }
    }
    let marked = version_details_with_latest_flag(summary, mark);
    summary.insert(VERSION_DETAILS_FIELD.to_owned(), marked);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn summary(versions: &[&str]) -> JsonObject {
        let details = Vec::from_iter(versions.iter().map(|version| json!({"version": version})));
        JsonObject::from_iter([(VERSION_DETAILS_FIELD.to_owned(), details.into())])
    }

    #[test]
    fn only_later_versions_in_use_are_rolled_back() {
        for versions in [["1.0", "1.1", "1.2", "1.3"], ["d", "c", "b", "a"]] {
            let [first, second, _, last] = versions;
            let mut summary = summary(&versions);
            record_rollback(&mut summary, second, &[first, last]);
            assert_eq!(Vec::from_iter(rolled_back_versions(&summary)), [last]);
            record_rollback(&mut summary, last, &[second]);
            assert_eq!(rolled_back_versions(&summary).count(), 0);
        }
    }

    #[test]
    fn withdrawal_returns_to_the_target_of_a_rollback() {
        let mut summary = summary(&["1.0", "1.1", "1.2", "1.3"]);
        record_rollback(&mut summary, "1.0", &["1.2"]);
        summary.insert(LATEST_VERSION_FIELD.to_owned(), "1.3".into());
        for (withdrawn, latest) in [("1.3", Some("1.0")), ("1.0", Some("1.1")), ("1.1", None)] {
            remove_version(&mut summary, withdrawn, "latest");
            assert_eq!(latest_version(&summary), latest);
        }
    }
}
