//! Unified diffs, three-way merges, and `rnacos config diff` for one config.

use similar::{ConflictStyle, TextMerge};

use super::get_existing_config;
use super::text_file::read_text;
use crate::arguments::config::DiffCommand;
use crate::{CommandResult, Context, Output};
use planner::diff::{CONTEXT_LINES, labeled_diff};

pub(super) async fn diff_config(mut context: Context, command: &DiffCommand) -> CommandResult {
    let mut name = command.config_name();
    let server_content = get_existing_config(&mut context, &name).await?.content;
    let other_content = match &command.file {
        Some(file) => read_text(file)?.text,
        None => {
            name.place.namespace = command.with.clone().unwrap_or_default();
            get_existing_config(&mut context, &name).await?.content
        }
    };

    let diff = unified_diff(&server_content, &other_content);
    let output = if context.json {
        Output::json(&serde_json::json!({"isEqual": diff.is_empty(), "diff": diff}))
    } else {
        Output::text(diff)
    };
    Ok(output.with_failure_exit_code(server_content != other_content))
}

/// Returns the diff in the format of `diff -u`; empty if the contents are equal.
pub(crate) fn unified_diff(before: &str, after: &str) -> String {
    labeled_diff(("original", before), ("modified", after), CONTEXT_LINES)
}

/// Merges two edits of `base`. The library limits its search as Git does, so the effort is not quadratic.
///
/// # Errors
/// The edits conflict. The error is the merged content with conflict markers.
pub(super) fn merge(base: &str, ours: &str, theirs: &str) -> Result<String, String> {
    let mut merged = TextMerge::from_lines(base, ours, theirs);
    merged.conflict_style(ConflictStyle::Diff3);
    merged.labels("original", "ours", "theirs");
    if merged.is_conflicted() {
        return Err(merged.to_string());
    }
    Ok(merged.to_string())
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::seq::{IndexedRandom, SliceRandom};
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn assert_diff_applies(before: &str, after: &str) {
        let diff = unified_diff(before, after);
        assert_eq!(apply(before, &diff), after, "{diff:.400}");
    }

    /// Applies a unified diff, and checks its context and its removed lines.
    fn apply(before: &str, diff: &str) -> String {
        let old_lines: Vec<&str> = before.split_inclusive('\n').collect();
        let mut position = 0;
        let mut after = String::new();
        let mut lines = diff.split_inclusive('\n').skip(2).peekable();
        while let Some(line) = lines.next() {
            if let Some(header) = line.strip_prefix("@@ -") {
                let start = header.split([',', ' ']).next().expect("a range");
                let start = start.parse::<usize>().expect("a line number").saturating_sub(1);
                after.push_str(&old_lines[position..start].concat());
                position = start;
                continue;
            }

            let (sign, mut text) = line.split_at(1);
            if lines.next_if(|next| next.starts_with('\\')).is_some() {
                text = text.strip_suffix('\n').expect("a line");
            }
            if sign != "+" {
                assert_eq!(old_lines[position], text);
                position += 1;
            }
            if sign != "-" {
                after.push_str(text);
            }
        }
        after + &old_lines[position..].concat()
    }

    #[test]
    fn only_edits_of_the_same_lines_conflict() {
        assert_eq!(merge("a\nb\nc", "A\nb\nc", "a\nb\nC"), Ok("A\nb\nC".to_owned()));
        assert_eq!(merge("a\n", "b\n", "b\n"), Ok("b\n".to_owned()));
        let conflict = "<<<<<<< ours\nb\n||||||| original\na\n=======\nc\n>>>>>>> theirs\n";
        assert_eq!(merge("a\n", "b\n", "c\n"), Err(conflict.to_owned()));
    }

    #[test]
    fn random_diffs_apply() {
        let parts = ["a\n", "b\n", "c\r\n", "\n", "--- x\n", "名"];
        for seed in 0..500 {
            let mut random = StdRng::seed_from_u64(seed);
            let [before, after] = [(); 2].map(|()| {
                let count = random.random_range(0..20);
                String::from_iter((0..count).map(|_| *parts.choose(&mut random).expect("a part")))
            });
            assert_diff_applies(&before, &after);
        }
    }

    /// The shortest diff of these contents would take minutes.
    #[test]
    fn diff_and_merge_of_shuffled_lines_end() {
        let mut lines: Vec<String> = (0..50_000).map(|number| format!("{number}\n")).collect();
        let before = lines.concat();
        lines.shuffle(&mut StdRng::seed_from_u64(1));
        let after = lines.concat();
        assert_diff_applies(&before, &after);
        assert!(merge(&before, &after, &before) == Ok(after));
    }
}
