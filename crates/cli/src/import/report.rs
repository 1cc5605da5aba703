//! What came along and what did not, line by line.

use migration::item::Left;
use migration::report::{Imported, Outcome, Report};

use crate::Output;
use crate::output::one_line;

/// The sign of an outcome's lines, and how it is counted.
fn words(outcome: Outcome) -> (char, &'static str) {
    match outcome {
        Outcome::Created => ('+', "created"),
        Outcome::Changed => ('~', "changed"),
        Outcome::Equal => ('=', "equal"),
        Outcome::Kept => ('!', "left as they are"),
        Outcome::Refused => ('!', "refused"),
    }
}

pub(crate) fn output(report: &Report, json: bool, is_dry_run: bool) -> Output {
    if json {
        return Output::json(&report.json(is_dry_run));
    }
    Output::text(report_text(report, is_dry_run))
}

/// The items, a line each, and their counts.
fn report_text(report: &Report, is_dry_run: bool) -> String {
    let mut text = String::new();
    let mut line = |sign: char, what: &str, why: &str| {
        let why = if why.is_empty() {
            String::new()
        } else {
            format!(": {why}")
        };
        text.push_str(&format!("{sign} {}\n", one_line(&format!("{what}{why}"))));
    };
    let is_news = |(_, it): &&(String, Imported)| it.outcome != Outcome::Equal || !it.why.is_empty();
    for (item, it) in report.items().iter().filter(is_news) {
        line(words(it.outcome).0, item, &it.why);
    }
    for Left { what, why, .. } in report.left() {
        line('-', what, why);
    }
    let counts = Outcome::ALL.map(|outcome| (report.count(outcome), words(outcome).1));
    let mut counts: Vec<_> = counts
        .into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, words)| format!("{count} {words}"))
        .collect();
    if !report.left().is_empty() {
        counts.push(format!("{} left out", report.left_count()));
    }
    if counts.is_empty() {
        counts.push("the source is empty".to_owned());
    }
    text.push_str(&counts.join(", "));
    text.push('\n');
    if is_dry_run {
        text.push_str("Nothing was written.\n");
    }
    if let Some(why) = &report.broken_off {
        text.push_str(&format!(
            "{}\nThe source ended too early. Repeat the command: what is equal by then is left out.\n",
            one_line(why)
        ));
    }
    match &report.differing {
        Some(_) if report.md5s.is_empty() => {}
        Some(names) if names.is_empty() => {
            text.push_str(&format!(
                "All {} configs have the same MD5 on both sides.\n",
                report.md5s.len()
            ));
        }
        Some(names) => text.push_str(&format!(
            "{} of {} configs are missing or differ: {}\n",
            names.len(),
            report.md5s.len(),
            one_line(&names.join(", "))
        )),
        None => {}
    }
    text
}
