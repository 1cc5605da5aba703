//! Checks that the Chinese pages match their English sources. See "Chinese translation" in CONTRIBUTING.md.
//!
//! Below each Chinese heading, a marker names the English section and its checksum at the time of translation.
//! `REWRITE=1` does not update the markers, because only a reader can tell whether a translation is still correct.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use regex::Regex;

use super::pages::{
    anchors, checksum, guide_and_operations_pages, headings, markdown_pages, read, repository_root,
};

/// Returns each Chinese page with its source. The index, the tutorial, and all guides and operations pages
/// must be translated.
fn translations() -> Vec<(String, String)> {
    let sources = [
        "docs/README.md",
        "docs/getting-started.md",
        "docs/reference/known-issues.md",
        "docs/reference/migration-differences.md",
        "docs/reference/nacos-properties.md",
    ]
    .map(str::to_owned);
    let sources = sources.into_iter().chain(guide_and_operations_pages());
    let mut all = vec![("README.zh.md".to_owned(), "README.md".to_owned())];
    all.extend(sources.map(|source| (source.replacen("docs/", "docs/zh/", 1), source)));
    all
}

/// "The English text of this section is newer and takes precedence." A section with this line is not compared.
const OUTDATED_NOTICE: &str = "> 本节的英文原文已更新，请以英文版为准。";

#[test]
fn chinese_pages_match_sources() {
    let mut wrong = Vec::new();
    for (page, source) in translations() {
        // If the Chinese page does not exist, every section is reported as untranslated.
        let chinese = if repository_root().join(&page).exists() {
            read(&page)
        } else {
            String::new()
        };
        wrong.extend(find_translation_problems(
            (&page, &chinese),
            (&source, &read(&source)),
        ));
    }
    assert!(
        wrong.is_empty(),
        "\n\n{}\n\nIf you cannot write Chinese, put this line below the mark of such a section instead. It sends readers to \
         the English page:\n    {OUTDATED_NOTICE}\nCheck with: cargo test --workspace --test project chinese\n",
        wrong.join("\n\n")
    );
}

#[test]
fn each_chinese_page_links_to_source() {
    let translations = translations();
    for page in markdown_pages()
        .into_keys()
        .filter(|page| page.starts_with("docs/zh"))
    {
        assert!(
            translations.iter().any(|(known, _)| page == Path::new(known)),
            "{} has no English source",
            page.display()
        );
    }
    let links = translations.into_iter().map(|(page, source)| {
        let target = source.replacen("docs/", &"../".repeat(source.matches('/').count()), 1);
        (page, target)
    });
    let to_chinese = [("README.md", "README.zh.md"), ("docs/README.md", "zh/README.md")];
    for (page, target) in links.chain(to_chinese.map(|(page, target)| (page.to_owned(), target.to_owned()))) {
        let is_linked = read(&page)
            .lines()
            .next()
            .is_some_and(|line| line.contains(&format!("]({target})")));
        assert!(is_linked, "the first line of {page} must link to {target}");
    }
}

/// A heading with the text up to the next heading of any level.
struct Section {
    line: usize,
    anchor: String,
    text: String,
}

/// Compares a Chinese page with its source, each given as path and text. Each returned problem includes the fix.
fn find_translation_problems((page, chinese): (&str, &str), (source, english): (&str, &str)) -> Vec<String> {
    static SOURCE_MARKER_REGEX: LazyLock<Regex> =
        LazyLock::new(|| compile_regex(r"(?m)^<!-- source: (\S+)#(\S+) (\S+) -->$"));
    let mut wrong = Vec::new();
    let mut untranslated = split_sections(english);
    for section in split_sections(chinese) {
        let place = format!("{page}:{}", section.line);
        let mark = SOURCE_MARKER_REGEX
            .captures(&section.text)
            .map(|found| found.extract::<3>());
        let index =
            mark.and_then(|(_, [_, anchor, _])| untranslated.iter().position(|it| it.anchor == anchor));
        let (Some((mark, [.., old_checksum])), Some(index)) = (mark, index) else {
            wrong.push(format!(
                "{place}: this section has no mark that names a section of {source}, or another one has the same mark.\n  \
                 If the English section is gone, delete this one. If it is new or has another heading, use its mark from below."
            ));
            continue;
        };
        let original = untranslated.remove(index);
        if section.text.lines().any(|line| line == OUTDATED_NOTICE) {
            continue;
        }
        let (wanted, origin) = (
            source_marker(source, &original),
            format!("{source}:{}", original.line),
        );
        if mark != wanted {
            wrong.push(format!(
                "{place}: the English text at {origin} has changed.\n  \
                 1. See how: git diff $(git log -1 --format=%h -S {old_checksum} -- {page}) -- {source}\n  \
                 2. Make the same change in the Chinese section.\n  \
                 3. Replace its mark with: {wanted}"
            ));
        }
        let differences = token_differences(&original.text, &section.text.replace(mark, ""));
        if !differences.is_empty() {
            wrong.push(format!(
                "{place}: make these the same as at {origin}:{differences}"
            ));
        }
    }
    for original in untranslated {
        wrong.push(format!(
            "{source}:{}: this section is missing in {page}.\n  \
             Translate it there, and put this mark below its heading: {}",
            original.line,
            source_marker(source, &original)
        ));
    }
    wrong
}

/// Splits a page into sections. Text before the first heading is ignored.
fn split_sections(page: &str) -> Vec<Section> {
    let mut names = anchors(&page.split("```").step_by(2).collect::<String>()).into_iter();
    let mut sections: Vec<Section> = Vec::new();
    let mut is_code = false;
    for (index, line) in page.lines().enumerate() {
        is_code ^= line.trim_start().starts_with("```");
        if !is_code && headings(line).next().is_some() {
            sections.push(Section {
                line: index + 1,
                anchor: names.next().expect("an anchor for each heading"),
                text: String::new(),
            });
        }
        if let Some(section) = sections.last_mut() {
            section.text.extend([line, "\n"]);
        }
    }
    sections
}

/// Builds the marker with the checksum of an English section. Rewrapping a paragraph does not change the checksum.
fn source_marker(source: &str, section: &Section) -> String {
    let checksum = checksum(&join_lines(&section.text));
    format!("<!-- source: {source}#{} {checksum} -->", section.anchor)
}

/// Returns one line for each token (code, setting or number) that occurs a different number of times in the two texts.
fn token_differences(english: &str, chinese: &str) -> String {
    let mut counts: BTreeMap<String, [usize; 2]> = BTreeMap::new();
    for (side, text) in [english, chinese].into_iter().enumerate() {
        for fact in preserved_tokens(text) {
            counts.entry(fact).or_default()[side] += 1;
        }
    }
    let different = counts.iter().filter(|(_, [english, chinese])| english != chinese);
    different
        .map(|(fact, [english, chinese])| format!("\n  {english} in English, {chinese} in Chinese: {fact}"))
        .collect()
}

/// Extracts the tokens that a translation must preserve: code block lines without comments, inline code, settings, and
/// numbers written in digits.
fn preserved_tokens(text: &str) -> Vec<String> {
    static CODE_COMMENT_REGEX: LazyLock<Regex> = LazyLock::new(|| compile_regex(r"(^\s*|\s\s)(#|//) .*"));
    static LINK_TARGET_REGEX: LazyLock<Regex> = LazyLock::new(|| compile_regex(r"\]\([^)\s]*\)"));
    static PRESERVED_TOKEN_REGEX: LazyLock<Regex> =
        LazyLock::new(|| compile_regex(r"`[^`]+`|RNACOS_[A-Z0-9_]+|(?-u:\b)[0-9]+(,[0-9]{3})*(\.[0-9]+)*"));
    let mut facts = Vec::new();
    for (index, part) in text.split("```").enumerate() {
        if index % 2 == 1 {
            let lines = part
                .lines()
                .map(|line| CODE_COMMENT_REGEX.replace(line, "").trim_end().to_owned());
            let block = lines.collect::<Vec<_>>().join("\n      ");
            facts.push(format!("code block {}, ```{}", index / 2 + 1, block.trim_end()));
        } else {
            let prose = join_lines(&LINK_TARGET_REGEX.replace_all(part, "]"));
            facts.extend(
                PRESERVED_TOKEN_REGEX
                    .find_iter(&prose)
                    .map(|found| found.as_str().to_owned()),
            );
        }
    }
    facts
}

fn join_lines(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn compile_regex(text: &str) -> Regex {
    Regex::new(text).expect("a pattern")
}

#[test]
fn each_kind_of_difference_is_detected() {
    let english =
        "# Start\nWait 30 s for\n`rnacos health`, or set RNACOS_A.\n```sh\n# First\nrun 1  # once\n```\n";
    let mark = source_marker("en.md", &split_sections(english)[0]);
    let chinese = format!(
        "# 启动\n{mark}\n用 `rnacos health` 等 30 秒，或设置 RNACOS_A。\n```sh\n# 首先\nrun 1  # 一次\n```\n"
    );
    let check = |english: &str, chinese: &str| {
        find_translation_problems(("zh.md", chinese), ("en.md", english)).join("\n")
    };
    assert_eq!(check(english, &chinese), "");
    assert_eq!(check(&english.replace("for\n", "for "), &chinese), "");

    for (old, new, output) in [
        (
            "Wait",
            "Sleep",
            "zh.md:1: the English text at en.md:1 has changed",
        ),
        ("# Start", "# Begin", "<!-- source: en.md#begin "),
        (
            "once\n```\n",
            "once\n```\n## Stop\n",
            "en.md:8: this section is missing in zh.md",
        ),
    ] {
        let found = check(&english.replace(old, new), &chinese);
        assert!(found.contains(output), "{found}");
    }
    for (old, new, output) in [
        ("30 秒", "20 秒", "1 in English, 0 in Chinese: 30"),
        ("RNACOS_A", "RNACOS_B", "0 in English, 1 in Chinese: RNACOS_B"),
        (
            "health`",
            "status`",
            "0 in English, 1 in Chinese: `rnacos status`",
        ),
        ("run 1", "run 2", "0 in English, 1 in Chinese: code block 1"),
        (&mark, "", "zh.md:1: this section has no mark"),
    ] {
        let found = check(english, &chinese.replace(old, new));
        assert!(found.contains(output), "{found}");
    }
    assert_eq!(
        check(
            &english.replace("30", "20"),
            &format!("{chinese}{OUTDATED_NOTICE}\n")
        ),
        ""
    );
}
