//! Unified diffs, and `rnacos config diff` for one config.

use std::io::IsTerminal as _;
use std::time::Duration;

use similar::TextDiff;

use super::get_existing_config;
use super::proposals::escape_lines;
use super::text_file::read_text;
use crate::arguments::config::DiffCommand;
use crate::{CommandResult, Context, Output};

/// Time to search for the shortest diff, which is quadratic in the worst case. After it, the remaining lines are shown
/// as replaced.
const DIFF_TIMEOUT: Duration = Duration::from_millis(300);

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
    } else if std::io::stdout().is_terminal() {
        Output::text(escape_lines(&diff))
    } else {
        Output::text(diff)
    };
    Ok(output.with_failure_exit_code(server_content != other_content))
}

/// Returns the diff in the format of `diff -u`; empty if the contents are equal.
pub(crate) fn unified_diff(before: &str, after: &str) -> String {
    labeled_diff(("original", before), ("modified", after))
}

/// Like [`unified_diff`], with the name of each content for the header.
pub(super) fn labeled_diff((old_name, before): (&str, &str), (new_name, after): (&str, &str)) -> String {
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
    diff.unified_diff().header(old_name, new_name).to_string()
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::seq::{IndexedRandom, SliceRandom};
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn assert_diff_applies(before: &str, after: &str) {
        let diff = unified_diff(before, after);
        let patch = diffy::Patch::from_str(&diff).expect("a patch");
        assert_eq!(
            diffy::apply(before, &patch).expect("it applies"),
            after,
            "{diff:.400}"
        );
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
    fn diff_of_shuffled_lines_ends_and_applies() {
        let mut lines: Vec<String> = (0..50_000).map(|number| format!("{number}\n")).collect();
        let before = lines.concat();
        lines.shuffle(&mut StdRng::seed_from_u64(1));
        assert_diff_applies(&before, &lines.concat());
    }
}
