//! Renders results as Markdown tables.

use super::results::{Row, Section, SectionResults, Server};

/// Text shown in place of a value whose measurement timed out.
pub(super) const TIMEOUT_LABEL: &str = "timeout";

/// Renders a section for the benchmarks page, which shows neither the baseline nor ratios.
pub(super) fn render_for_docs(section: Section, results: &SectionResults) -> String {
    let tables = match section {
        Section::ClusterApplications | Section::Replication => table_by_load(results),
        _ => tables_by_server(results, &Server::SHOWN_IN_DOCS, &[]),
    };
    tables + &footer(results, &Server::SHOWN_IN_DOCS)
}

/// Renders a section with all servers and ratios.
pub(super) fn render_for_terminal(section: Section, results: &SectionResults) -> String {
    let against = distinct(results.ratios.iter().map(|ratio| ratio.against));
    let tables = tables_by_server(results, &Server::ALL, &against);
    format!("## {section}\n{tables}{}", footer(results, &Server::ALL))
}

fn tables_by_server(results: &SectionResults, servers: &[Server], against: &[Server]) -> String {
    let mut servers = servers.to_vec();
    servers.retain(|server| results.rows.iter().any(|row| row.samples.contains_key(server)));
    let mut text = String::new();
    for table in distinct(results.rows.iter().map(|row| &row.table)) {
        let ratios = against.iter().map(|server| format!("rnacos / {server}"));
        text += &header(
            table,
            servers.iter().map(Server::to_string).chain(ratios).collect(),
        );
        for row in results.rows.iter().filter(|row| row.table == *table) {
            let ratios = against.iter().map(|server| ratio_cell(results, row, *server));
            text += &format_row(
                &row.label,
                servers.iter().map(|server| cell(row, *server)).chain(ratios),
            );
        }
        text.push('\n');
    }
    text
}

/// Renders only rnacos, with one column for each number of applications or clients.
fn table_by_load(results: &SectionResults) -> String {
    let mut text = header(
        "rnacos",
        distinct(results.rows.iter().map(|row| row.table.clone())),
    );
    for label in distinct(results.rows.iter().map(|row| &row.label)) {
        let rows = results.rows.iter().filter(|row| row.label == *label);
        text += &format_row(label, rows.map(|row| cell(row, Server::Rnacos)));
    }
    text + "\n"
}

fn footer(results: &SectionResults, servers: &[Server]) -> String {
    let notes = results
        .notes
        .iter()
        .filter(|(server, _)| servers.contains(server));
    let notes: String = notes
        .map(|(server, note)| format!("- {server} {note}.\n"))
        .collect();
    let separator = if notes.is_empty() { "" } else { "\n" };
    format!("{}\n{separator}{notes}", results.caption)
}

pub(super) fn header(title: &str, columns: Vec<String>) -> String {
    let rule = "|---".repeat(columns.len() + 1);
    format!("{}{rule}|\n", format_row(title, columns))
}

pub(super) fn format_row(label: &str, cells: impl IntoIterator<Item = String>) -> String {
    format!("| {label} | {} |\n", Vec::from_iter(cells).join(" | "))
}

fn cell(row: &Row, server: Server) -> String {
    let Some(summary) = row.summary(server) else {
        return "–".to_owned();
    };
    let median = format_with_unit(summary.median, &row.unit);
    if summary.count == 1 || summary.min.is_infinite() {
        return median;
    }
    format!(
        "{median} ({}–{})",
        format_number(summary.min),
        format_number(summary.max)
    )
}

fn ratio_cell(results: &SectionResults, row: &Row, against: Server) -> String {
    let mut ratios = results.ratios.iter();
    let found =
        ratios.find(|ratio| (&ratio.table, &ratio.label, ratio.against) == (&row.table, &row.label, against));
    found.map_or("–".to_owned(), |ratio| {
        format!("{:.2} ({:.2}–{:.2})", ratio.median, ratio.min, ratio.max)
    })
}

pub(super) fn format_with_unit(value: f64, unit: &str) -> String {
    if unit.is_empty() || value.is_infinite() {
        return format_number(value);
    }
    format!("{} {unit}", format_number(value))
}

/// Rounds to two or three significant digits; more would be noise.
fn format_number(value: f64) -> String {
    match value {
        f64::INFINITY => TIMEOUT_LABEL.to_owned(),
        0.0 => "0".to_owned(),
        ..0.995 => format!("{value:.2}"),
        ..9.95 => format!("{value:.1}"),
        _ => {
            let step = 10_f64.powf((value.log10().floor() - 2.0).max(0.0));
            with_thousands_separators(((value / step).round() * step) as u64)
        }
    }
}

pub(super) fn with_thousands_separators(value: u64) -> String {
    match value {
        ..1_000 => value.to_string(),
        _ => format!(
            "{},{:03}",
            with_thousands_separators(value / 1_000),
            value % 1_000
        ),
    }
}

/// Removes duplicates, and keeps the order.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut unique = Vec::new();
    for item in items {
        if !unique.contains(&item) {
            unique.push(item);
        }
    }
    unique
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns example results after a round trip through JSON.
    fn sample_results() -> SectionResults {
        let mut results = SectionResults::new(3, "Example.");
        for (round, (ours, baseline)) in [(10.0, 20.0), (30.0, 40.0), (12.0, 48.0)].into_iter().enumerate() {
            results.record("CPU", Server::Rnacos, round, ("read", "µs", Some(ours)));
            results.record("CPU", Server::Baseline, round, ("read", "µs", Some(baseline)));
        }
        results.record("CPU", Server::RNacos, 0, ("read", "µs", None));
        results.notes = vec![
            (Server::Baseline, "failed".into()),
            (Server::RNacos, "timed out".into()),
        ];
        results.ratios = results.compute_ratios();
        serde_json::from_str(&serde_json::to_string(&results).unwrap()).unwrap()
    }

    #[test]
    fn page_shows_medians_and_ranges_without_baseline() {
        let expected = "| CPU | rnacos | r-nacos |\n|---|---|---|\n| read | 12 µs (10–30) | timeout |\n\n\
                        Example. Rounds: 3.\n\n- r-nacos timed out.\n";
        assert_eq!(render_for_docs(Section::Operations, &sample_results()), expected);
    }

    #[test]
    fn terminal_shows_ratios_of_same_round() {
        let text = render_for_terminal(Section::Operations, &sample_results());
        assert!(
            text.contains("| 40 µs (20–48) | timeout | 0.50 (0.25–0.75) |"),
            "{text}"
        );
    }

    #[test]
    fn numbers_are_rounded() {
        let values = [0.0, 0.123, 1.26, 9.96, 205.4, 999.7, 77_949.0, 1_004_000.0];
        assert_eq!(
            values.map(format_number),
            ["0", "0.12", "1.3", "10", "205", "1,000", "77,900", "1,000,000"]
        );
    }
}
