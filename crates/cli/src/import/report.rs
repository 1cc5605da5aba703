//! Formats the import report: one line for each imported or skipped item.

use client::ClientError;
use migration::item::SkippedItem;
use migration::notice::{Notice, Topic};
use migration::report::DELETED_REASON;
use migration::report::{ItemImportResult, Outcome, Report};

use super::sources::MYSQL_UNSUPPORTED_MESSAGE;
use crate::Output;
use crate::output::{format_count, sanitize_line};
use engine::terminal::escape_lines;

/// Maximum number of names shown below a notice. The JSON output has more.
const NAMES_SHOWN_MAX: usize = 20;

/// Returns the line marker of an outcome, and its label in the counts.
fn outcome_marker_and_label(outcome: Outcome) -> (char, &'static str) {
    match outcome {
        Outcome::Created => ('+', "created"),
        Outcome::Changed => ('~', "changed"),
        Outcome::Equal => ('=', "unchanged"),
        Outcome::Kept => ('!', "not overwritten"),
        Outcome::Refused => ('!', "rejected"),
    }
}

pub(crate) fn output(report: &Report, json: bool, is_dry_run: bool) -> Output {
    if json {
        return Output::json(&report.to_json(is_dry_run));
    }
    Output::text(report_text(report, is_dry_run))
}

/// Reports a check that could not run. That is no failure if the server will never allow it: an imported administrator
/// closes the admin API to an anonymous user, and a server of the previous release does not have every route.
pub(crate) fn add_failed_check(report: &mut Report, check: &str, error: &ClientError) {
    let is_unavailable = matches!(error, ClientError::NotAllowed(_) | ClientError::NotFound(_));
    report.add_skipped(SkippedItem {
        what: check.to_owned(),
        why: error.to_string(),
        is_failure: !is_unavailable && !error.is_unsupported(),
    });
}

/// Formats the items, one per line, and their counts.
fn report_text(report: &Report, is_dry_run: bool) -> String {
    let mut text = String::new();
    let (urgent, notices): (Vec<_>, Vec<_>) = report
        .notices
        .all()
        .into_iter()
        .partition(|notice| notice.topic == Topic::PublicPasswords);
    for notice in urgent {
        text.push_str(&format!(
            "WARNING: {}.\n  {}\n\n",
            notice.text,
            sanitize_line(&notice.names.join(", "))
        ));
    }
    for (_, result) in report.items() {
        text.push_str(&escape_lines(&result.diff));
    }
    let mut deleted = 0;
    let mut line = |sign: char, what: &str, why: &str| {
        let why = if why.is_empty() {
            String::new()
        } else {
            format!(": {why}")
        };
        text.push_str(&format!("{sign} {}\n", sanitize_line(&format!("{what}{why}"))));
    };
    let is_news = |(_, it): &&(String, ItemImportResult)| it.outcome != Outcome::Equal || !it.why.is_empty();
    for (item, it) in report.items().iter().filter(is_news) {
        if it.outcome == Outcome::Changed && it.why.contains(DELETED_REASON) {
            deleted += 1;
            line('x', item, &it.why);
        } else {
            line(outcome_marker_and_label(it.outcome).0, item, &it.why);
        }
    }
    for SkippedItem { what, why, .. } in report.skipped_items() {
        line('-', what, why);
    }
    for SkippedItem { what, why, .. } in report.target_only_items() {
        line('?', what, why);
    }
    let counts = Outcome::ALL.map(|outcome| {
        let counted_separately = if outcome == Outcome::Changed { deleted } else { 0 };
        (
            report.count(outcome) - counted_separately,
            outcome_marker_and_label(outcome).1,
        )
    });
    let mut counts: Vec<_> = counts
        .into_iter()
        .chain([(deleted, "deleted")])
        .filter(|(count, _)| *count > 0)
        .map(|(count, words)| format!("{count} {words}"))
        .collect();
    if !report.skipped_items().is_empty() {
        counts.push(format!("{} skipped", report.skipped_count()));
    }
    if !report.target_only_items().is_empty() {
        counts.push(format!("{} only in the target", report.target_only_items().len()));
    }
    if counts.is_empty() {
        counts.push("the source has no items to copy".to_owned());
    }
    text.push_str(&counts.join(", "));
    text.push('\n');
    if is_dry_run {
        text.push_str("Nothing was written.\n");
    }
    if let Some(why) = &report.abort_reason {
        text.push_str(&format!(
            "{}\nThe command was interrupted. Run it again; items that are already identical are \
             skipped.\n",
            sanitize_line(why)
        ));
    }
    text.push_str(&notices_text(&notices));
    text.push_str(&comparison_text(report));
    if report.outdated_count() > 0 {
        text.push_str(&format!(
            "The target is outdated in {}. Follow the lines marked with ! and ?, or use --policy skip to keep what \
             the target has.\n",
            format_count(report.outdated_count(), "item")
        ));
    }
    text
}

fn notices_text(notices: &[&Notice]) -> String {
    let mut text = String::new();
    for notice in notices {
        text.push_str(&format!("* {}.\n", notice.text));
        let mut names: Vec<_> = notice.names.iter().take(NAMES_SHOWN_MAX).cloned().collect();
        if notice.count > names.len() {
            names.push(format!("and {} more", notice.count - names.len()));
        }
        if !names.is_empty() {
            text.push_str(&format!("  {}\n", sanitize_line(&names.join(", "))));
        }
        if notice.topic == Topic::Database && !cfg!(feature = "mysql") {
            text.push_str(&format!("  ({MYSQL_UNSUPPORTED_MESSAGE})\n"));
        }
    }
    if text.is_empty() {
        return text;
    }
    format!("\nBefore you migrate:\n{text}")
}

fn comparison_text(report: &Report) -> String {
    let count = report.md5s.len();
    match &report.differing {
        None => String::new(),
        Some(_) if count == 0 => String::new(),
        Some(names) if !names.is_empty() => {
            let shown = sanitize_line(&names.join(", "));
            format!(
                "Configs that are missing or differ ({} of {count}): {shown}\n",
                names.len()
            )
        }
        Some(_) if report.kept_config_count() > 0 => format!(
            "Configs kept as they are in the target: {} of {count}. All others have the same MD5 on \
             both sides.\n",
            report.kept_config_count()
        ),
        Some(_) if report.notices.has_topic(Topic::Decrypted) => {
            format!(
                "All configs ({count}) have the same content as in the source; encrypted configs are stored in plain \
                 text.\n"
            )
        }
        Some(_) if report.skipped_items().iter().any(|left| left.is_failure) => {
            format!(
                "Verified {} with the same MD5 on both sides. Lines marked with - list the items that were not \
                 copied.\n",
                format_count(count, "config")
            )
        }
        Some(_) if count == 1 => "The config has the same MD5 on both sides.\n".to_owned(),
        Some(_) => format!("All {count} configs have the same MD5 on both sides.\n"),
    }
}
