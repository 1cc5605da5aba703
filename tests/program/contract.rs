//! The contract of the CLI with scripts: exit codes, JSON documents, table columns and defaults. Human-readable
//! messages are not part of it.
//!
//! `tests/fixtures/released/786dedd4a.commands.txt` is what version 0.9 does for the cases in `contract/cases.txt`. To
//! record it again, set `RECORD_WITH` to the path of that program. JSON documents may gain fields, and tables may gain
//! columns at the end.

mod observe;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use self::observe::{CASES, CURRENT_HELP, help_of_all_commands, run_cases};
use support::process::binary_path;

const RECORDED_RESULTS_PATH: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/released/786dedd4a.commands.txt"
);

/// The deliberate differences from version 0.9: each recorded case with its current result.
const INTENDED_DIFFERENCES: &[(&str, &str)] = &[
    // A new rule must name its approver role.
    ("namespace approvals prod 1", "1 nothing"),
    (
        "namespace approvals prod 1 --json",
        "1 json .done:bool .message:string",
    ),
    // Deleting a role needs `--all`.
    ("role remove ROLE_ADMIN", "2 nothing"),
    ("role remove ROLE_ADMIN --json", "2 nothing"),
];

/// Commands that print no data.
const COMMANDS_WITHOUT_JSON: &[&str] = &["completions", "man"];

fn parse_results(recorded: &str) -> BTreeMap<&str, &str> {
    recorded
        .lines()
        .filter_map(|line| line.split_once(" => "))
        .collect()
}

/// Whether a command's result has the exit code and all output fields of the recorded result.
fn is_compatible_result(now: &str, before: &str) -> bool {
    let words = |text| BTreeSet::from_iter(str::split(text, ' '));
    now == before || (before.contains(" json") && words(before).is_subset(&words(now)))
}

fn record_results(program: &Path, helps: &[(String, String)]) -> String {
    let [plain, json] = std::thread::scope(|scope| {
        [false, true]
            .map(|json| scope.spawn(move || run_cases(program, json)))
            .map(|run| run.join().expect("the cases run"))
    });
    let mut observed = plain + &json;
    for (command, help) in helps {
        for (flag, default) in observe::parse_default_values(help) {
            writeln!(observed, "default of {command} {flag} => {default}").expect("it is a string");
        }
    }
    observed
}

#[test]
fn commands_keep_contract_of_previous_release() {
    if let Some(released) = std::env::var_os("RECORD_WITH") {
        let released = Path::new(&released);
        let results = record_results(released, &help_of_all_commands(released));
        std::fs::write(RECORDED_RESULTS_PATH, results).expect("the file is writable");
    }
    let (recorded, observed) = (
        std::fs::read_to_string(RECORDED_RESULTS_PATH).expect("a recording"),
        record_results(&binary_path(), &CURRENT_HELP),
    );
    let (recorded, observed) = (parse_results(&recorded), parse_results(&observed));
    let mut broken = String::new();
    for (case, before) in &recorded {
        let now = observed.get(case).copied().unwrap_or("missing");
        let difference = INTENDED_DIFFERENCES.iter().find(|(named, _)| named == case);
        let is_kept = match difference {
            Some((_, expected)) => now == *expected && now != *before,
            None if case.ends_with(" --json") => is_compatible_result(now, before),
            None => now == *before || (before.contains('|') && now.starts_with(&format!("{before}|"))),
        };
        if !is_kept {
            writeln!(broken, "{case}\n  0.9: {before}\n  now: {now}").expect("it is a string");
        }
    }
    assert!(broken.is_empty(), "{broken}");
}

#[test]
fn every_command_has_contract_case_and_accepts_json_flag() {
    for (command, help) in CURRENT_HELP.iter() {
        if help.contains("\nCommands:") && command != "backup" {
            continue;
        }
        let has_case = CASES
            .lines()
            .any(|case| format!("{case} ").starts_with(&format!("{command} ")));
        assert!(has_case, "add `{command}` to contract/cases.txt");
        assert!(
            help.contains("--json") || COMMANDS_WITHOUT_JSON.contains(&command.as_str()),
            "{command} lacks --json"
        );
    }
}

#[test]
fn help_fits_80_columns_and_has_no_markdown_links() {
    for (command, _) in CURRENT_HELP.iter() {
        let output = std::process::Command::new(binary_path())
            .env_clear()
            .env("COLUMNS", "80")
            .args(command.split_whitespace())
            .arg("--help")
            .output()
            .expect("the program runs");
        for line in String::from_utf8(output.stdout).expect("text").lines() {
            assert!(line.chars().count() <= 80, "rnacos {command}: {line}");
            assert!(!line.contains("]("), "rnacos {command}: {line}");
        }
    }
}
