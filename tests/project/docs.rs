//! Checks the manual against the code. `REWRITE=1` updates the tables in docs/ that are generated from the code, and
//! the files that are generated from the list of alerts.

mod chinese;
mod constants;
mod limits;
mod links;
pub(crate) mod pages;
mod versions;

use std::fs;
use std::path::Path;

/// Page, marker, and the text that must be between `<!-- mark:begin -->` and `<!-- mark:end -->`.
fn tables() -> [(&'static str, &'static str, String); 8] {
    [
        ("docs/settings.md", "settings", engine::settings::markdown()),
        (
            "docs/settings.md",
            "not-taken",
            engine::settings::unsupported_markdown(),
        ),
        ("docs/settings.md", "nacos", engine::settings::nacos_markdown()),
        ("docs/api.md", "routes", rnacos::http::table::markdown()),
        ("docs/command-line.md", "exit-codes", cli::exit_codes_markdown()),
        ("docs/metrics.md", "metrics", engine::metrics::names::markdown()),
        ("docs/storage-format.md", "kinds", domain::kinds::markdown()),
        (
            "docs/storage-format.md",
            "kind-limits",
            domain::kinds::limits_markdown(),
        ),
    ]
}

#[test]
fn generated_tables_are_up_to_date() {
    let limits = limits::TABLES.iter();
    let limits = limits.map(|(page, mark, template)| (*page, *mark, constants::fill_template(template)));
    for (page, mark, table) in tables().into_iter().chain(limits) {
        let text = pages::read(page);
        let (begin, end) = (format!("<!-- {mark}:begin -->\n"), format!("<!-- {mark}:end -->"));
        let (before, rest) = text
            .split_once(&begin)
            .unwrap_or_else(|| panic!("{page} has no mark {begin:?}"));
        let (_, after) = rest
            .split_once(&end)
            .unwrap_or_else(|| panic!("{page} has no mark {end:?}"));
        let wanted = format!("{before}{begin}{table}{end}{after}");
        if std::env::var_os("REWRITE").is_some() {
            pages::write(page, &wanted);
            continue;
        }
        assert!(
            text == wanted,
            "{page} is not up to date: REWRITE=1 cargo test --test project docs"
        );
    }
}

#[test]
fn alerts_use_existing_metrics() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/operations.md");
    let text = fs::read_to_string(path).expect("docs/operations.md");
    let (_, alarms) = text.split_once("\n## Alarms\n").expect("a section on alarms");
    let alarms = alarms.split("\n## ").next().unwrap_or(alarms);
    let words = alarms.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let mut names: Vec<&str> = words
        .filter(|word| word.starts_with("rnacos_") || word.starts_with("process_"))
        .collect();
    names.sort_unstable();
    names.dedup();
    assert!(names.len() > 20, "{names:?}");
    for name in names {
        let family = name.strip_suffix("_bucket").unwrap_or(name);
        let known = engine::metrics::names::FAMILIES
            .iter()
            .any(|known| known.name == family);
        assert!(known, "there is no metric {name}");
    }
}

/// Strips code backticks from Markdown, and replaces links with their text.
fn strip_markdown(text: &str) -> String {
    let mut text = text.replace('`', "");
    while let Some((before, link)) = text.split_once("](") {
        let (_, after) = link.split_once(')').expect("an end of the link");
        text = format!("{before}{after}");
    }
    text.replace('[', "")
}

/// Converts the alerts in docs/operations.md to Prometheus rules.
fn rules() -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/operations.md");
    let text = fs::read_to_string(path).expect("docs/operations.md");
    let (_, alarms) = text.split_once("\n| Alarm |").expect("a table of alarms");
    let alarms = alarms.split("\n\n").next().unwrap_or(alarms);
    let mut rules =
        "# Made from the table of alarms in docs/operations.md: REWRITE=1 cargo test --test project docs\n\
                     groups:\n  - name: rnacos\n    rules:\n"
            .to_owned();
    for row in alarms.lines().skip(2) {
        let row = row.replace("| |", "|  |");
        let cells: Vec<&str> = row.trim_matches('|').split(" | ").map(str::trim).collect();
        let [name, severity, expression, time, meaning, action] = cells[..] else {
            panic!("a row has {} cells: {row}", cells.len());
        };
        let expression = expression.trim_matches('`');
        let time = time.replace(" min", "m").replace(' ', "");
        let plain = |text: &str| serde_json::to_string(&strip_markdown(text)).expect("a text");
        let time = if time.is_empty() {
            String::new()
        } else {
            format!("        for: {time}\n")
        };
        rules += &format!(
            "      - alert: Rnacos{name}\n        expr: {}\n{time}        labels:\n          severity: {severity}\n        \
             annotations:\n          summary: {}\n          description: {}\n          runbook: docs/operations.md#alarms\n",
            serde_json::to_string(expression).expect("a text"),
            plain(meaning),
            plain(action),
        );
    }
    rules
}

#[test]
fn prometheus_rules_match_documented_alerts() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/prometheus/rules.yaml");
    if std::env::var_os("REWRITE").is_some() {
        fs::write(&path, rules()).expect("it can be written");
    }
    assert!(
        fs::read_to_string(&path).expect("the rules") == rules(),
        "packaging/prometheus/rules.yaml is not up to date: REWRITE=1 cargo test --test project docs"
    );
}

#[test]
fn dashboard_uses_existing_metrics() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/grafana/dashboard.json");
    let text = fs::read_to_string(path).expect("the dashboard");
    let dashboard: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    assert!(dashboard["panels"].as_array().expect("panels").len() > 10);
    for word in text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_') {
        let family = word
            .trim_end_matches("_bucket")
            .trim_end_matches("_count")
            .trim_end_matches("_sum");
        let is_metric = word.starts_with("rnacos_") || word.starts_with("process_");
        let known = engine::metrics::names::FAMILIES
            .iter()
            .any(|known| known.name == family);
        assert!(!is_metric || known, "there is no metric {word}");
    }
}
