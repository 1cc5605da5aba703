//! Checks that releases are referred to by version number, and that the changelog lists each of them.

use std::path::Path;

use serde_json::Value;
use settings::SETTINGS;

use super::pages::{headings, read, text_files};

/// The released versions and their commits, oldest first.
const RELEASES: [(&str, &str); 9] = [
    ("0.1", "64e7c5f"),
    ("0.2", "3f045f5"),
    ("0.3", "c6013ff"),
    ("0.4", "f9e5643"),
    ("0.5.0", "1cf278ec"),
    ("0.6.0", "0c5b23ee"),
    ("0.7.0", "930e5df9"),
    ("0.8.0", "e60017cee"),
    ("0.9.0", "786dedd4a"),
];

const CURRENT_VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn changelog_has_heading_for_each_version() {
    let changelog = read("CHANGELOG.md");
    for version in RELEASES
        .map(|(version, _)| version)
        .into_iter()
        .chain([CURRENT_VERSION])
    {
        assert!(
            headings(&changelog).any(|it| it == version),
            "no heading {version}"
        );
    }
    for (version, commit) in RELEASES {
        assert!(
            changelog.contains(&format!("| {version} | {commit} |")),
            "{version}"
        );
    }
}

#[test]
fn only_changelog_and_tests_cite_commits() {
    let mut wrong = Vec::new();
    for (file, text) in text_files() {
        if file.starts_with("tests") || file.starts_with(".ci") || file == Path::new("CHANGELOG.md") {
            continue;
        }
        for (version, commit) in RELEASES.iter().filter(|(_, commit)| text.contains(commit)) {
            wrong.push(format!(
                "{}: write version {version} for {commit}",
                file.display()
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The recorded `--help` of the previous release lists the settings that it had.
#[test]
fn each_setting_states_version_that_added_it() {
    let (_, commit) = RELEASES.last().expect("a release");
    let surface = read(format!("tests/fixtures/released/{commit}.surface.json"));
    let surface: Value = serde_json::from_str(&surface).expect("JSON");
    let released_flags = surface["names"][""].as_array().expect("flags");

    for setting in SETTINGS {
        let flag = Value::from(format!("--{}", setting.flag));
        let is_correct = if released_flags.contains(&flag) {
            RELEASES.iter().any(|(version, _)| *version == setting.since)
        } else {
            setting.since == CURRENT_VERSION
        };
        assert!(is_correct, "{} was not added in {}", setting.name, setting.since);
    }
}

#[test]
fn console_version_matches_server() {
    for file in ["console/package.json", "console/package-lock.json"] {
        let package: Value = serde_json::from_str(&read(file)).expect("JSON");
        assert_eq!(package["version"], CURRENT_VERSION, "{file}");
    }
}
