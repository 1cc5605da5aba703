//! Checks the manual against the code. `REWRITE=1` updates the tables in docs/ that are generated from the code, and
//! the files that are generated from the list of alerts.

mod chinese;
mod constants;
mod differences;
mod index;
mod limits;
mod links;
pub(crate) mod pages;
mod versions;

use std::fs;
use std::path::Path;

use support::generated::{assert_section_up_to_date, assert_up_to_date};

const ALERTS_PAGE_PATH: &str = "docs/reference/alerts.md";

/// Returns each generated table: its page, the name in its `<!-- NAME:begin -->` marker, and its expected text.
fn generated_tables() -> [(&'static str, &'static str, String); 10] {
    let (settings, commands) = ("docs/reference/settings.md", "docs/reference/commands.md");
    [
        (settings, "settings", settings::settings_markdown()),
        (settings, "not-taken", settings::unsupported_variables_markdown()),
        (settings, "nacos", settings::nacos_variables_markdown()),
        (commands, "commands", cli::commands_markdown()),
        (commands, "exit-codes", cli::exit_codes_markdown()),
        (
            "docs/reference/routes.md",
            "routes",
            rnacos_http::route_table::routes_markdown(),
        ),
        (
            "docs/reference/metrics.md",
            "metrics",
            engine::metrics::names::metrics_markdown_table(),
        ),
        (
            "docs/reference/feature-levels.md",
            "features",
            domain::state::Feature::markdown_table(),
        ),
        (
            "docs/reference/limits.md",
            "kind-limits",
            domain::kinds::limits_markdown(),
        ),
        (
            "docs/internals/storage-format.md",
            "kinds",
            domain::kinds::object_kinds_markdown(),
        ),
    ]
}

#[test]
fn generated_tables_are_up_to_date() {
    let limits = limits::TABLES.iter();
    let limits = limits.map(|(page, mark, template)| (*page, *mark, constants::fill_template(template)));
    for (page, mark, table) in generated_tables().into_iter().chain(limits) {
        let (begin, end) = (format!("<!-- {mark}:begin -->\n"), format!("<!-- {mark}:end -->"));
        assert_section_up_to_date(page, (&begin, &end), &table);
    }
}

#[test]
fn alerts_use_existing_metrics() {
    let alerts = pages::read(ALERTS_PAGE_PATH);
    let words = alerts.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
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

/// Converts the table of alerts to Prometheus rules.
fn prometheus_rules() -> String {
    let text = pages::read(ALERTS_PAGE_PATH);
    let (_, alerts) = text.split_once("\n| Alert |").expect("a table of alerts");
    let alerts = alerts.split("\n\n").next().unwrap_or(alerts);
    let mut rules = format!(
        "# Generated from {ALERTS_PAGE_PATH}: REWRITE=1 cargo test --workspace --test project docs\n\
         groups:\n  - name: rnacos\n    rules:\n"
    );
    for row in alerts.lines().skip(2) {
        let row = row.replace("| |", "|  |");
        let cells: Vec<&str> = row.trim_matches('|').split(" | ").map(str::trim).collect();
        let [link, severity, expression, time, meaning, action] = cells[..] else {
            panic!("a row has {} cells: {row}", cells.len());
        };
        let (name, runbook) = link
            .trim_matches(['[', ')'])
            .split_once("](../")
            .expect("a name that links to its runbook");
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
             annotations:\n          summary: {}\n          description: {}\n          runbook: docs/{runbook}\n",
            serde_json::to_string(expression).expect("a text"),
            plain(meaning),
            plain(action),
        );
    }
    rules
}

#[test]
fn prometheus_rules_match_documented_alerts() {
    assert_up_to_date("packaging/prometheus/rules.yaml", &prometheus_rules());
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
