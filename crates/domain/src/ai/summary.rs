//! Code shared by the summaries of MCP servers and agents: the list of versions, and the latest version.

use serde_json::Value;

use super::{JsonObject, array_field, string_field, version};

pub(super) const VERSION_DETAILS_FIELD: &str = "versionDetails";
const LATEST_VERSION_FIELD: &str = "latestPublishedVersion";

/// Parses a summary. `None` if it is not an object with a name, which can happen after a manual edit.
pub(super) fn parse_summary(content: &[u8]) -> Option<JsonObject> {
    let summary: JsonObject = serde_json::from_slice(content).ok()?;
    string_field(&summary, "name")?;
    Some(summary)
}

/// The versions in the order in which they were released.
pub(super) fn versions(summary: &JsonObject) -> impl Iterator<Item = &str> {
    let versions = array_field(summary, VERSION_DETAILS_FIELD).iter();
    versions.filter_map(|detail| string_field(detail.as_object()?, "version"))
}

/// The version served when a client does not request one. Falls back to the highest version if none is marked
/// as latest.
pub(super) fn latest_version(summary: &JsonObject) -> Option<&str> {
    let published = string_field(summary, LATEST_VERSION_FIELD);
    published.or_else(|| versions(summary).max_by(|one, other| version::compare(one, other)))
}

/// Returns the details of all versions. Each gets a boolean field, named by `mark`, that is true for the latest
/// version.
pub(super) fn version_details_with_latest_flag(summary: &JsonObject, mark: &str) -> Value {
    let latest = latest_version(summary);
    let mut all = array_field(summary, VERSION_DETAILS_FIELD).to_vec();
    for detail in all.iter_mut().filter_map(Value::as_object_mut) {
        let is_latest = string_field(detail, "version") == latest;
        detail.insert(mark.to_owned(), is_latest.into());
    }
    all.into()
}

/// Removes a version. If it was the latest, the highest remaining one becomes the latest. Returns whether any version
/// remains.
pub(super) fn remove_version(summary: &mut JsonObject, version: &str, mark: &str) -> bool {
    let mut all = array_field(summary, VERSION_DETAILS_FIELD).to_vec();
    all.retain(|detail| detail.get("version").is_some_and(|found| found != version));
    summary.insert(VERSION_DETAILS_FIELD.to_owned(), all.into());
    update_latest_version(summary, mark);
    versions(summary).next().is_some()
}

/// Marks the latest version. If it is no longer published, the highest version replaces it.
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
