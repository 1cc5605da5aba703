//! Unified diffs, with which a plan shows its contents.

use std::time::Duration;

use similar::TextDiff;

use crate::{ConfigPlan, Target};
use domain::config::attribute_values;

/// Number of unchanged lines around a change, as in `diff -u`.
pub const CONTEXT_LINES: usize = 3;

/// The name in the header of a diff for a config or a file that does not exist.
pub const MISSING_LABEL: &str = "/dev/null";

/// Time to search for the shortest diff, which is quadratic in the worst case. After it, the remaining lines are shown
/// as replaced.
const DIFF_TIMEOUT: Duration = Duration::from_millis(300);

/// Size at which [`ConfigPlan::shortened_diff`] ends, in bytes.
const SHORTENED_DIFF_BYTES_MAX: usize = 64 << 10;

/// Returns the diff of two named contents in the format of `diff -u`; empty if they are equal.
pub fn labeled_diff(
    (old_name, before): (&str, &str),
    (new_name, after): (&str, &str),
    context_lines: usize,
) -> String {
    if before == after {
        return String::new();
    }
    // As in `diff`, a carriage return alone does not end a line.
    let old_lines: Vec<&str> = before.split_inclusive('\n').collect();
    let new_lines: Vec<&str> = after.split_inclusive('\n').collect();
    let diff = TextDiff::configure()
        .timeout(DIFF_TIMEOUT)
        .newline_terminated(true)
        .diff_slices(&old_lines, &new_lines);
    let mut unified = diff.unified_diff();
    unified.context_radius(context_lines).header(old_name, new_name);
    unified.to_string()
}

impl ConfigPlan {
    /// The attributes of the stored version that the copy changes, with their names in a publish request.
    pub fn changed_attributes(&self, target: &Target) -> Vec<&'static str> {
        let (Some(stored), Some(result)) = (&target.stored, &self.result) else {
            return Vec::new();
        };
        let before = attribute_values(&stored.attributes, None);
        let after = attribute_values(&result.attributes, None);
        let changed = after.into_iter().filter(|attribute| !before.contains(attribute));
        changed.map(|(name, _)| name).collect()
    }

    /// The diff from what applications get to the result, for a response that has no room for both contents.
    pub fn shortened_diff(&self, target: &Target) -> String {
        let Some(result) = &self.result else {
            return String::new();
        };
        let key = &target.key;
        let name = format!("{}/{}/{}", key.public_namespace(), key.group(), key.data_id());
        let (old_name, before) = match target
            .served_content()
            .filter(|_| !target.is_served_content_hidden())
        {
            Some(served) => (name.as_str(), String::from_utf8_lossy(served)),
            None => (MISSING_LABEL, "".into()),
        };

        let mut diff = labeled_diff((old_name, &before), (&name, &result.text()), CONTEXT_LINES);
        if diff.len() > SHORTENED_DIFF_BYTES_MAX {
            diff.truncate(diff.floor_char_boundary(SHORTENED_DIFF_BYTES_MAX));
            diff.push_str("\n\\ The rest of the diff is omitted\n");
        }
        diff
    }
}
