//! Rewrites the generated parts of the benchmarks page and of both READMEs.

use std::fs;

use anyhow::Context as _;
use clap::ValueEnum as _;

use super::environment::{Environment, checksum};
use super::results::{Results, Section, Server};
use super::{applications, operations, progress, replication, tables};

const PAGES: [&str; 3] = ["docs/reference/benchmarks.md", "README.md", "README.zh.md"];

/// The rows of the README benchmark tables: the section and label of the source row, then the English and Chinese
/// labels. `{}` is replaced with the number of applications.
#[rustfmt::skip]
const README_ROWS: [(Section, &str, [&str; 2]); 5] = [
    (Section::Applications, applications::STARTUP_TIME_LABEL,
        ["{} applications connect, until all have their instance lists", "{} 个应用同时连接，到全部拿到实例列表的耗时"]),
    (Section::Applications, applications::IDLE_MEMORY_LABEL,
        ["memory with {} applications", "{} 个应用在线时占用的内存"]),
    (Section::Operations, operations::HTTP_PUBLISH_LABEL,
        ["CPU per publish over HTTP (r-nacos does not sync it to disk)", "通过 HTTP 发布一次配置的 CPU 耗时（r-nacos 不同步刷盘）"]),
    (Section::Operations, operations::HTTP_READ_LABEL,
        ["CPU per read over HTTP", "通过 HTTP 读取一次配置的 CPU 耗时"]),
    (Section::Operations, operations::HTTP_REGISTER_LABEL,
        ["CPU per registration over HTTP", "通过 HTTP 注册一个实例的 CPU 耗时"]),
];

/// Rewrites the documentation pages only if all sections have results, so that a page never mixes two reports.
pub(super) fn update(results: &Results) -> anyhow::Result<()> {
    let missing = Section::value_variants()
        .iter()
        .filter(|section| !results.sections.contains_key(section));
    let missing = missing.map(Section::to_string).collect::<Vec<_>>().join(",");
    if !missing.is_empty() {
        progress(format!(
            "the pages were not updated; measure the rest with --sections {missing}"
        ));
        return Ok(());
    }
    let [benchmarks, english, chinese] =
        PAGES.map(|path| fs::read_to_string(path).with_context(|| format!("failed to read {path}")));
    let pages = render(results, [&benchmarks?, &english?, &chinese?])?;
    for (path, text) in PAGES.iter().zip(&pages) {
        fs::write(path, text).with_context(|| format!("failed to write {path}"))?;
        progress(format!("updated {path}"));
    }
    let [_, english, chinese] = pages;
    if !chinese.contains(&translation_marker(&english)?) {
        progress(
            "README.zh.md is outdated; run `cargo test --workspace --test project chinese` for the steps",
        );
    }
    Ok(())
}

fn render(results: &Results, [benchmarks, english, chinese]: [&str; 3]) -> anyhow::Result<[String; 3]> {
    let environment = Environment::common_to_all_sections(results)?;
    let mut benchmarks = replace_between_markers(benchmarks, "environment", &environment.describe())?;
    for (section, measured) in &results.sections {
        benchmarks = replace_between_markers(
            &benchmarks,
            &section.to_string(),
            &tables::render_for_docs(*section, measured),
        )?;
    }
    let [english_table, chinese_table] = readme_tables(results, &environment);
    let updated = replace_between_markers(english, "figures", &english_table)?;
    // Update the translation marker only if it was current, so that the docs test still reports untranslated text.
    let chinese = chinese.replace(&translation_marker(english)?, &translation_marker(&updated)?);
    Ok([
        benchmarks,
        updated,
        replace_between_markers(&chinese, "figures", &chinese_table)?,
    ])
}

/// Returns the benchmark tables for the English and the Chinese README.
fn readme_tables(results: &Results, environment: &Environment) -> [String; 2] {
    let titles = Server::SHOWN_IN_README.map(|server| environment.title(server));
    let mut texts = ["One node", "单节点"].map(|title| tables::header(title, titles.to_vec()));
    for (section, source, labels) in README_ROWS {
        // The first row of an operation is its CPU time.
        let mut rows = results
            .sections
            .get(&section)
            .into_iter()
            .flat_map(|measured| &measured.rows);
        let Some(row) = rows.find(|row| row.label == source) else {
            continue;
        };
        let medians = Server::SHOWN_IN_README.map(|server| {
            row.summary(server).map_or(String::new(), |summary| {
                tables::format_with_unit(summary.median, &row.unit)
            })
        });
        let count = row.table.trim_end_matches(" applications");
        for (text, label) in texts.iter_mut().zip(labels) {
            *text += &tables::format_row(&label.replace("{}", count), medians.clone());
        }
    }
    let [mut english, mut chinese] = texts;
    if let [Some(one), Some(three)] = replication::RATE_LABELS.map(|label| publish_rate(results, label)) {
        english += &format!(
            "\nWith the same CPU limit for each node, 32 clients publish {three} configs per second on three nodes, and {one} on one.\n"
        );
        chinese += &format!(
            "\n每个节点的 CPU 限额相同时，32 个客户端每秒在三节点集群上发布 {three} 次配置，在单节点上发布 {one} 次。\n"
        );
    }
    [
        english,
        chinese
            .replace(" s |", " 秒 |")
            .replace(&Server::WithLogins.to_string(), "rnacos（需要登录）")
            .replace(tables::TIMEOUT_LABEL, "超时"),
    ]
}

fn publish_rate(results: &Results, label: &str) -> Option<String> {
    let mut rows = results.sections.get(&Section::Replication)?.rows.iter();
    let row = rows.find(|row| row.label == label && row.table == replication::README_COLUMN)?;
    Some(tables::format_with_unit(row.summary(Server::Rnacos)?.median, ""))
}

fn replace_between_markers(page: &str, name: &str, content: &str) -> anyhow::Result<String> {
    let (begin, end) = (format!("<!-- {name}:begin -->\n"), format!("<!-- {name}:end -->"));
    let missing = || format!("a page is missing the marker {} or {end}", begin.trim_end());
    let (before, rest) = page.split_once(&begin).with_context(missing)?;
    let (_, after) = rest.split_once(&end).with_context(missing)?;
    Ok([before, &begin, content, &end, after].concat())
}

/// Returns the checksum marker that `tests/project/docs/chinese.rs` expects for the translated benchmark section of the
/// README.
fn translation_marker(readme: &str) -> anyhow::Result<String> {
    let start = readme
        .find("## Performance\n")
        .context("README.md has no Performance section")?;
    let section = readme[start..].split("\n#").next().unwrap_or_default();
    let words = section.split_whitespace().collect::<Vec<_>>().join(" ");
    Ok(format!(
        "<!-- source: README.md#performance {} -->",
        checksum(words.as_bytes())
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_results_and_pages() -> (Results, [String; 3]) {
        let mut results = Results::default();
        for section in Section::value_variants() {
            let sample = (applications::STARTUP_TIME_LABEL, "s", Some(7.0));
            results.sections.entry(*section).or_default().record(
                "1,234 applications",
                Server::Rnacos,
                0,
                sample,
            );
        }
        let read = |path| fs::read_to_string(format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        (results, PAGES.map(read))
    }

    #[test]
    fn pages_get_same_figures_and_current_translation_marker() {
        let (results, [benchmarks, english, chinese]) = sample_results_and_pages();
        let pages = render(&results, [&benchmarks, &english, &chinese]).unwrap();
        let [benchmarks, english, chinese] = &pages;
        assert_eq!(benchmarks.matches("| 7.0 s |").count(), results.sections.len());
        assert!(
            english.contains("| 1,234 applications connect, until all have their instance lists | 7.0 s |")
        );
        assert!(chinese.contains("| 7.0 秒 |"));
        assert!(chinese.contains(&translation_marker(english).unwrap()));
        assert_eq!(render(&results, [benchmarks, english, chinese]).unwrap(), pages);
    }

    #[test]
    fn outdated_translation_stays_outdated() {
        let (results, [benchmarks, english, chinese]) = sample_results_and_pages();
        let english = english.replace("## Performance\n", "## Performance\nNew text.\n");
        let [_, english, chinese] = render(&results, [&benchmarks, &english, &chinese]).unwrap();
        assert!(!chinese.contains(&translation_marker(&english).unwrap()));
    }

    #[test]
    fn missing_marker_is_error() {
        assert!(replace_between_markers("<!-- push:begin -->\n", "push", "").is_err());
    }
}
