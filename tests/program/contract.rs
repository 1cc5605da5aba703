//! The contract of the CLI with scripts: exit codes, JSON documents, table columns and defaults. Human-readable
//! messages are not part of it.
//!
//! `tests/fixtures/released/f9e5643.commands.txt` is what version 0.4 does for the cases in `contract/cases.txt`. To
//! record it again, set `RECORD_WITH` to the path of that program. JSON documents may gain fields.

mod observe;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use self::observe::{CASES, help_of_all_commands, run_cases};
use support::process::binary_path;

const RECORDED_RESULTS_PATH: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/released/f9e5643.commands.txt"
);

/// The deliberate differences from version 0.4: each case with its current result. With `--json`, only its
/// exit code is compared.
const INTENDED_DIFFERENCES: &[(&str, &str)] = &[
    // A namespace's display name is not accepted as its ID.
    ("config put a.yaml one -n Production --dry-run", "1 nothing"),
    // The command fails because it would not relax any approval rule.
    ("namespace approvals prod 0 --of-group sandbox", "1 nothing"),
    // The following commands succeed again, as in version 0.3.
    (
        "config history b.yaml -n prod",
        "0 VERSION|WHEN (UTC)|WHAT|WHO|RELEASE|WHY",
    ),
    ("service callers absent", "0 WHAT|NAME|COUNT|WHERE"),
    ("service deregister db 10.0.0.9:80", "0 text"),
    ("role remove dev eve", "0 text"),
    ("permission revoke dev test:*:* r", "0 text"),
    ("agent rm absent", "0 text"),
    ("prompt rm absent", "0 text"),
    ("skill rm absent", "0 text"),
    ("skill push nightly", "0 text"),
    // Version 0.4 rejected the following commands.
    ("role add ROLE_ADMIN bob", "0 text"),
    ("changes $ANN", "0 WHEN (UTC)|WHO|WHAT|TO WHAT"),
];

/// Commands that rejected or ignored `--json` in version 0.4, and now print a document.
const COMMANDS_WITH_NEW_JSON: &[&str] = &[
    "user ",
    "role ",
    "permission ",
    "recover ",
    "backup cat ",
    "config diff ",
    "config history a.yaml $VERSION",
];

/// Commands that were renamed after version 0.4, with the names under which their cases are recorded.
const RENAMED_COMMANDS: &[(&str, &str)] = &[
    ("config compare", "config stages"),
    ("machine offline", "machine take-out"),
    ("machine online", "machine put-back"),
    ("recover unquarantine", "recover put-back"),
];

/// Commands that version 0.4 does not have.
const NEW_COMMANDS: &[&str] = &[
    "follow resolve",
    "secret ls",
    "secret new-key",
    "secret rm",
    "secret set",
    "config listeners",
    "config gray expand",
    "config gray ls",
    "config gray promote",
    "config gray stop",
    "import sql",
    "version",
];

fn legacy_command_name(command: &str) -> &str {
    let renamed = RENAMED_COMMANDS.iter().find(|(name, _)| *name == command);
    renamed.map_or(command, |(_, old)| old)
}

/// Commands that print no data.
const COMMANDS_WITHOUT_JSON: &[&str] = &["completions", "man"];

/// The output of a failed command with `--json`, where version 0.4 printed nothing.
const JSON_FAILURE_SHAPE: &str = "1 json .done:bool .message:string";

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

fn record_results(program: &Path) -> String {
    let [plain, json] = std::thread::scope(|scope| {
        [false, true]
            .map(|json| scope.spawn(move || run_cases(program, json)))
            .map(|run| run.join().expect("the cases run"))
    });
    let mut observed = plain + &json;
    for (command, help) in help_of_all_commands(program) {
        let command = legacy_command_name(&command);
        for (flag, default) in observe::parse_default_values(&help) {
            writeln!(observed, "default of {command} {flag} => {default}").expect("it is a string");
        }
    }
    observed
}

#[test]
fn commands_keep_contract_of_version_0_4() {
    if let Some(released) = std::env::var_os("RECORD_WITH") {
        std::fs::write(RECORDED_RESULTS_PATH, record_results(Path::new(&released)))
            .expect("the file is writable");
    }
    let (recorded, observed) = (
        std::fs::read_to_string(RECORDED_RESULTS_PATH).expect("a recording"),
        record_results(&binary_path()),
    );
    let (recorded, observed) = (parse_results(&recorded), parse_results(&observed));
    let mut broken = String::new();
    for (case, before) in &recorded {
        let now = observed.get(case).copied().unwrap_or("missing");
        let plain = case.strip_suffix(" --json");
        let difference = INTENDED_DIFFERENCES
            .iter()
            .find(|(named, _)| *named == plain.unwrap_or(case));
        let is_kept = match (plain, difference) {
            (None, Some((_, expected))) => now == *expected && now != *before,
            (None, None) => now == *before,
            (Some(plain), _)
                if difference.is_some()
                    || COMMANDS_WITH_NEW_JSON
                        .iter()
                        .any(|start| plain.starts_with(start)) =>
            {
                let code = observed[plain].split(' ').next().expect("an exit code");
                now.starts_with(&format!("{code} json"))
            }
            (Some(_), _) if *before == "1 nothing" => is_compatible_result(now, JSON_FAILURE_SHAPE),
            (Some(_), _) => is_compatible_result(now, before),
        };
        if !is_kept {
            writeln!(broken, "{case}\n  0.4: {before}\n  now: {now}").expect("it is a string");
        }
    }
    assert!(broken.is_empty(), "{broken}");
}

#[test]
fn every_command_has_contract_case_and_accepts_json_flag() {
    for (command, help) in help_of_all_commands(&binary_path()) {
        if help.contains("\nCommands:") && command != "backup" {
            continue;
        }
        let has_case = CASES
            .lines()
            .any(|case| format!("{case} ").starts_with(&format!("{} ", legacy_command_name(&command))));
        assert!(
            has_case || NEW_COMMANDS.contains(&&*command),
            "add `{command}` to contract/cases.txt"
        );
        assert!(
            help.contains("--json") || COMMANDS_WITHOUT_JSON.contains(&&*command),
            "{command} lacks --json"
        );
    }
}

#[test]
fn help_fits_80_columns_and_has_no_markdown_links() {
    for (command, _) in help_of_all_commands(&binary_path()) {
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
