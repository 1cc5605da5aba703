//! What programs rely on, beyond the routes, flags and JSON types that `tests/program/contract.rs` compares: the
//! documented library API, and the enumerated values in the output of commands.

use std::collections::BTreeSet;

use crate::tidy::rust_files;
use support::generated::{assert_up_to_date, read};

/// The modules that define what `src/lib.rs` exports.
const LIBRARY_MODULES: [&str; 8] = [
    "src/server",
    "crates/cli/src/arguments",
    "crates/cli/src/invocation",
    "crates/engine/src/clock",
    "crates/engine/src/consensus",
    "crates/engine/src/error",
    "crates/engine/src/settings",
    "crates/engine/src/telemetry",
];

/// Pinned for a type that has this attribute or a private field.
const NON_EXHAUSTIVE: &str = "#[non_exhaustive]";

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric() && it != '_')
        .filter(|it| !it.is_empty())
}

/// The names in the documented modules of `src/lib.rs`, each with its module.
fn exported_names() -> BTreeSet<(String, String)> {
    let mut names = BTreeSet::from(["Server", "Tuning"].map(|it| ("server".to_owned(), it.to_owned())));
    for module in read("src/lib.rs")
        .split("\npub mod ")
        .filter_map(|it| Some(it.split_once("\n}")?.0))
    {
        let lists = module
            .split("pub use ")
            .skip(1)
            .filter_map(|it| it.split(';').next()?.rsplit("::").next());
        let name = words(module).next().expect("a name");
        names.extend(
            lists
                .flat_map(words)
                .filter(|it| *it != "as")
                .map(|it| (name.to_owned(), it.to_owned())),
        );
    }
    names
}

/// The public functions, fields and variants in formatted source code, each with the type or function that it belongs to.
fn declarations(source: &str) -> Vec<(String, String)> {
    let (mut found, mut head, mut lines) = (Vec::new(), "", source.lines());
    while let Some(line) = lines.next() {
        if line.starts_with(|it: char| it.is_alphabetic()) {
            head = line;
        }
        let mut text = line.trim().to_owned();
        let is_gray = head.starts_with("pub enum")
            && line
                .strip_prefix("    ")
                .is_some_and(|it| it.starts_with(char::is_uppercase));
        let is_field = line.starts_with(' ') && text.starts_with(char::is_lowercase) && text.contains(": ");
        let is_variant_field = is_field && head.starts_with("pub enum");
        let is_private_field = is_field && head.starts_with("pub struct") && !text.starts_with("pub ");
        if is_private_field || line == NON_EXHAUSTIVE {
            let definition = if is_private_field {
                Some(head)
            } else {
                lines.clone().find(|line| !line.starts_with('#'))
            };
            let owner = definition.and_then(|line| words(line).nth(2));
            found.extend(owner.map(|owner| (owner.to_owned(), NON_EXHAUSTIVE.to_owned())));
        } else if text == "#[doc(hidden)]" {
            // A hidden member still belongs in a literal or match.
            if !line.starts_with(' ') || head.starts_with("impl") {
                lines.next();
            }
        } else if is_gray || is_variant_field || text.starts_with("pub ") {
            while text.contains(" fn ") && !text.ends_with(['{', '}']) {
                text += lines.next().expect("a body").trim();
            }
            let owner = words(head)
                .find(|it| !["pub", "impl", "struct", "enum", "async", "const", "static", "fn"].contains(it));
            let text = text.replace(", ", ",").replace(",)", ")").replace(',', ", ");
            let text = text
                .split(" = ")
                .next()
                .unwrap_or_default()
                .trim_end_matches([' ', '{', ',']);
            found.extend(owner.map(|it| (it.to_owned(), text.to_owned())));
        }
    }
    found
}

/// Whether a new item is a field or variant of a released type that programs can construct or match completely.
fn extends_exhaustive_type(item: &str, pinned: &BTreeSet<String>) -> bool {
    let (owner, text) = item.split_once(": ").expect("an owner");
    let is_member = !words(text).any(|word| ["fn", "const", "in"].contains(&word));
    let has = |text: &str| pinned.contains(&format!("{owner}: {text}"));
    let is_released = has(&format!("pub struct {owner}")) || has(&format!("pub enum {owner}"));
    is_member && is_released && !has(NON_EXHAUSTIVE)
}

#[test]
fn new_members_of_exhaustive_types_are_breaking() {
    let items = |source: &str| {
        BTreeSet::from_iter(
            declarations(source)
                .iter()
                .map(|(owner, text)| format!("{owner}: {text}")),
        )
    };
    for (head, member, is_breaking) in [
        ("pub struct A {", "pub b: u8,", true),
        ("pub struct A {", "b: u8,", true),
        ("pub struct A {", "#[doc(hidden)]\n    pub b: u8,", true),
        ("pub struct A {\n    a: u8,", "pub b: u8,", false),
        ("pub enum A {", "B,", true),
        ("pub enum A {\n    B {", "    c: u8,", true),
        ("#[non_exhaustive]\npub enum A {", "B,", false),
    ] {
        let pinned = items(&format!("{head}\n}}"));
        let added = &items(&format!("{head}\n    {member}\n}}")) - &pinned;
        assert_eq!(
            added.iter().any(|item| extends_exhaustive_type(item, &pinned)),
            is_breaking,
            "{head} {member}"
        );
    }
}

#[test]
fn documented_library_api_only_grows() {
    let (path, names) = ("tests/project/promises/library.txt", exported_names());
    let mut api = BTreeSet::from_iter(names.iter().map(|(module, name)| format!("{name}: in {module}")));
    for file in LIBRARY_MODULES
        .iter()
        .flat_map(|it| rust_files(it).into_iter().chain([format!("{it}.rs").into()]))
    {
        let exported = declarations(&read(file))
            .into_iter()
            .filter(|(owner, _)| names.iter().any(|it| it.1 == *owner));
        api.extend(exported.map(|(owner, text)| format!("{owner}: {text}")));
    }
    let pinned = BTreeSet::from_iter(read(path).lines().map(str::to_owned));
    assert!(
        pinned.is_subset(&api),
        "keep these, if necessary as deprecated aliases: {:#?}",
        &pinned - &api
    );
    let breaking: Vec<_> = api
        .difference(&pinned)
        .filter(|item| extends_exhaustive_type(item, &pinned))
        .collect();
    assert!(
        breaking.is_empty(),
        "these break the struct literals and matches of programs: {breaking:#?}"
    );
    assert_up_to_date(path, &(Vec::from_iter(api).join("\n") + "\n"));
}

#[test]
fn enumerated_values_keep_their_spelling() {
    for row in read("tests/project/promises/values.txt")
        .lines()
        .filter(|it| !it.starts_with('#'))
    {
        let [place, file, values] = Vec::from_iter(row.split(" | "))[..] else {
            panic!("invalid row: {row}")
        };
        let source = read(file);
        let code = source.split("#[cfg(test)]\nmod").next().unwrap_or_default();
        for value in serde_json::from_str::<Vec<String>>(&format!("[{values}]")).expect("strings") {
            let is_gray = |line: &str| line.trim().trim_end_matches(',').eq_ignore_ascii_case(&value);
            let is_defined = code.contains(&format!("{value:?}"))
                || (code.contains("rename_all") && code.lines().any(is_gray));
            assert!(
                is_defined,
                "{place}: scripts compare with {value:?}, which {file} no longer has"
            );
        }
    }
}
