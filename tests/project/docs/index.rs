//! Checks the structure of the manual: its indexes, the site's table of contents, and the length of its pages.

use std::path::Path;

use regex::Regex;
use support::generated::assert_up_to_date;

use super::pages::{guide_and_operations_pages, markdown_pages, read};

const SUMMARY_PAGE_PATH: &str = "docs/SUMMARY.md";

/// Each index: its name in the site's navigation, and its directory below `docs`.
const INDEXES: [(&str, &str); 2] = [("rnacos manual", ""), ("中文手册", "zh/")];

const PAGE_WORDS_MAX: usize = 1_500;
const MEDIAN_WORDS_LIMIT: usize = 700;

/// Builds the site's table of contents from the headings and list items of the indexes.
fn build_table_of_contents() -> String {
    let item = Regex::new(r"^- \[([^\]]+)\]\(([\w/-]+\.md)\)").expect("a pattern");
    let mut lines = vec![
        "<!-- Generated from the indexes: REWRITE=1 cargo test --workspace --test project docs -->"
            .to_owned(),
        "# Summary".to_owned(),
    ];
    for (name, directory) in INDEXES {
        lines.push(format!("\n# {name}\n- [{name}]({directory}README.md)"));
        // A heading is omitted if it lists only pages in the other language.
        let mut heading = None;
        for line in read(format!("docs/{directory}README.md")).lines() {
            if let Some(title) = line.strip_prefix("## ") {
                heading = Some(format!("\n# {title}"));
            } else if let Some(found) = item.captures(line) {
                lines.extend(heading.take());
                lines.push(format!("- [{}]({directory}{})", &found[1], &found[2]));
            }
        }
    }
    lines.join("\n") + "\n"
}

#[test]
fn site_summary_matches_indexes() {
    assert_up_to_date(SUMMARY_PAGE_PATH, &build_table_of_contents());
}

#[test]
fn every_page_is_in_its_index_once() {
    let summary = build_table_of_contents();
    for page in markdown_pages()
        .into_keys()
        .filter(|page| page != Path::new(SUMMARY_PAGE_PATH))
    {
        if let Ok(page) = page.strip_prefix("docs") {
            let count = summary.matches(&format!("]({})", page.display())).count();
            assert_eq!(count, 1, "list {} once in its index", page.display());
        }
    }
}

/// The site contains only `docs`, so a link to any other file would be broken there.
#[test]
fn links_stay_inside_manual() {
    for (page, text) in markdown_pages()
        .iter()
        .filter(|(page, _)| page.starts_with("docs"))
    {
        let to_root = format!("]({}", "../".repeat(page.components().count() - 1));
        assert!(
            !text.contains(&to_root),
            "{} links to a file outside docs; write its path as inline code instead",
            page.display()
        );
    }
}

#[test]
fn guides_and_operations_pages_are_short() {
    let mut lengths = Vec::new();
    for page in guide_and_operations_pages() {
        let words = read(&page).split_whitespace().count();
        assert!(
            words <= PAGE_WORDS_MAX,
            "{page} has {words} words; split it by task"
        );
        lengths.push(words);
    }
    lengths.sort_unstable();
    let median = lengths[lengths.len() / 2];
    assert!(median < MEDIAN_WORDS_LIMIT, "the median page has {median} words");
}
