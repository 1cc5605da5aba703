//! Access to the repository's files, and to its Markdown pages as GitHub renders them.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use sha2::{Digest, Sha256};
use support::generated::FILES_LOCK;
pub(crate) use support::generated::{read, repository_root};

/// Directories that tools generate. They are not part of the repository.
const GENERATED_DIRS: [&str; 4] = [".git", "target", "node_modules", "nacos_db"];

/// All text files of the repository with their contents. Paths are relative to the repository root.
pub(crate) fn text_files() -> BTreeMap<PathBuf, String> {
    let _reading = FILES_LOCK.read();
    let mut files = BTreeMap::new();
    let mut dirs = vec![PathBuf::new()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(repository_root().join(&dir)).expect("a directory") {
            let entry = entry.expect("an entry");
            let (path, kind) = (dir.join(entry.file_name()), entry.file_type().expect("a type"));
            if GENERATED_DIRS.iter().any(|name| entry.file_name() == *name) {
                continue;
            } else if kind.is_dir() {
                dirs.push(path);
            } else if kind.is_file()
                && let Ok(text) = String::from_utf8(fs::read(entry.path()).expect("a file"))
            {
                files.insert(path, text);
            }
        }
    }
    files
}

/// Returns a checksum of the text as eight hexadecimal digits.
pub(crate) fn checksum(text: &str) -> String {
    let digest = Sha256::digest(text);
    digest.iter().take(4).map(|byte| format!("{byte:02x}")).collect()
}

/// All pages in Markdown, without their code blocks.
pub(super) fn markdown_pages() -> BTreeMap<PathBuf, String> {
    let all = text_files().into_iter();
    all.filter(|(path, _)| path.extension().is_some_and(|end| end == "md"))
        .map(|(path, text)| (path, text.split("```").step_by(2).collect()))
        .collect()
}

/// The paths of the English guides and operations pages.
pub(super) fn guide_and_operations_pages() -> Vec<String> {
    let all = markdown_pages().into_keys();
    all.filter(|page| page.starts_with("docs/guides") || page.starts_with("docs/operations"))
        .map(|page| page.display().to_string())
        .collect()
}

pub(super) fn headings(page: &str) -> impl Iterator<Item = &str> {
    page.lines()
        .filter_map(|line| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '))
}

/// The anchors that GitHub generates for the headings. A repeated heading gets a numeric suffix.
pub(super) fn anchors(page: &str) -> Vec<String> {
    let mut counts = BTreeMap::new();
    let anchor = |heading: &str| {
        let mut name = heading.to_lowercase().replace(' ', "-");
        name.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        match *counts
            .entry(name.clone())
            .and_modify(|count| *count += 1)
            .or_insert(0)
        {
            0 => name,
            count => format!("{name}-{count}"),
        }
    };
    headings(page).map(anchor).collect()
}

#[test]
fn anchors_match_github() {
    let page = "# Users, roles\n## Fault runs: `jepsen`\n#not\n### New\n## 0.4.0\n### New\n";
    assert_eq!(
        anchors(page),
        ["users-roles", "fault-runs-jepsen", "new", "040", "new-1"]
    );
}
