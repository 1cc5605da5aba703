//! Checks that all links, anchors, headings and files that pages and messages refer to exist.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use regex::Regex;

use super::pages::{anchors, headings, markdown_pages, read, repository_root, text_files};

/// External links are not fetched, so that the tests need no network.
#[test]
fn links_resolve_to_files_and_headings() {
    let link = Regex::new(r#"\]\(([^)\s]+)\)|(?:src|href)="([^"]+)""#).expect("a pattern");
    let pages = markdown_pages();
    let canonical = |page: &Path| fs::canonicalize(repository_root().join(page)).expect("a page");
    let anchors: BTreeMap<_, _> = pages
        .iter()
        .map(|(page, text)| (canonical(page), anchors(text)))
        .collect();
    let (mut checked, mut wrong) = (0, Vec::new());
    for (page, text) in &pages {
        let targets = link.captures_iter(text).map(|found| found.extract::<1>().1[0]);
        for target in targets.filter(|target| !target.contains("://")) {
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let file = match file {
                "" => repository_root().join(page),
                file => repository_root().join(page).with_file_name(file),
            };
            let is_there = fs::canonicalize(&file).is_ok_and(|file| {
                anchor.is_empty()
                    || anchors
                        .get(&file)
                        .is_some_and(|all| all.iter().any(|it| it == anchor))
            });
            checked += 1;
            if !is_there {
                wrong.push(format!("{}: {target}", page.display()));
            }
        }
    }
    assert!(checked > 200, "only {checked} links were found");
    assert!(wrong.is_empty(), "broken links:\n{}", wrong.join("\n"));
}

/// Messages and comments cite a page by its path or file name, with the heading (or a prefix of it) in quotes.
#[test]
fn pages_and_headings_cited_in_code_exist() {
    let line_break = Regex::new(r"\\?\n\s*(?://[/!]?|#)?\s*").expect("a pattern");
    let patterns = [
        r#"(?<page>docs/[a-z/-]+\.md)(?<heading>)"#,
        r#"(?<page>[a-z/-]+\.md)(?:, | \(| says \()"(?<heading>[A-Z][^"]+)""#,
        r#""(?<heading>[A-Z][^"]+)" (?:in|of) (?<page>docs/[a-z/-]+\.md)"#,
    ];
    let patterns = patterns.map(|pattern| Regex::new(pattern).expect("a pattern"));
    let pages = markdown_pages();
    let (mut checked, mut wrong) = (0, Vec::new());
    for (file, text) in text_files().iter().filter(|(_, text)| text.contains(".md")) {
        let text = line_break.replace_all(text, " ").replace("\\\"", "\"");
        for found in patterns.iter().flat_map(|pattern| pattern.captures_iter(&text)) {
            let mut cited = pages.iter().filter(|(path, _)| path.ends_with(&found["page"]));
            checked += 1;
            if !cited.any(|(_, page)| headings(page).any(|it| it.starts_with(&found["heading"]))) {
                wrong.push(format!("{}: {}", file.display(), &found[0]));
            }
        }
    }
    assert!(checked > 100, "only {checked} references were found");
    assert!(wrong.is_empty(), "no such page or heading:\n{}", wrong.join("\n"));
}

#[test]
fn files_cited_in_pages_exist() {
    let (mut checked, mut wrong) = (0, Vec::new());
    for page in markdown_pages().into_keys() {
        let text = read(&page);
        for word in text.split('`').skip(1).step_by(2).flat_map(str::split_whitespace) {
            let first = word.split_once('/').map_or("", |(first, _)| first);
            let is_path = !["", ".", "..", "target", "nacos_db"].contains(&first)
                && repository_root().join(first).is_dir();
            // Skip path patterns, which contain one of these characters or an uppercase placeholder.
            let is_pattern = word.contains(['*', '{', '<', '$', ':', '…'])
                || ["NAME", "TARGET"].iter().any(|part| word.contains(part));
            if is_path && !is_pattern {
                checked += 1;
                if !repository_root().join(word).exists() {
                    wrong.push(format!("{}: {word}", page.display()));
                }
            }
        }
    }
    assert!(checked > 100, "only {checked} paths were found");
    assert!(wrong.is_empty(), "no such files:\n{}", wrong.join("\n"));
}

/// Pages abbreviate the paths of source files, as in `consensus/applier.rs`.
#[test]
fn abbreviated_source_paths_in_pages_exist() {
    let short = Regex::new(r"`(\w+/[\w/]+\.rs)`").expect("a pattern");
    let files = text_files();
    let mut wrong = Vec::new();
    for (page, text) in markdown_pages() {
        for (_, [end]) in short.captures_iter(&text).map(|found| found.extract()) {
            if !files.keys().any(|file| file.ends_with(end)) {
                wrong.push(format!("{}: {end}", page.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "no such files:\n{}", wrong.join("\n"));
}

#[test]
fn readme_figures_match_benchmarks() {
    let (readme, benchmarks) = (read("README.md"), read("docs/reference/benchmarks.md"));
    let (_, figures) = readme.split_once("\n## Performance\n").expect("a section");
    let rows: Vec<_> = figures
        .lines()
        .skip_while(|line| line.starts_with("<!--"))
        .take_while(|line| line.starts_with('|'))
        .skip(2)
        .collect();
    assert!(!rows.is_empty());
    for row in rows {
        let figures: Vec<_> = row.trim_matches('|').split('|').skip(1).map(str::trim).collect();
        let has_all = |line: &str| figures.iter().all(|figure| line.contains(&format!(" {figure}")));
        assert!(
            benchmarks.lines().any(has_all),
            "not in docs/reference/benchmarks.md: {row}"
        );
    }
}
