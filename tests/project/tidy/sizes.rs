//! Limits the number of fields and public methods of the types in `crates/service/src`.

use std::collections::BTreeMap;

use super::{is_test_file, read, rust_files};

/// Maximum number of fields of a struct with behaviour.
const FIELDS_MAX: usize = 12;
/// Maximum number of public methods of a type.
const METHODS_MAX: usize = 40;

/// Plain data structs that may have more fields: requests, serialized responses and counters. An API dictates their
/// fields.
const PLAIN_DATA_STRUCTS: &[&str] = &[
    "crates/service/src/cluster/members.rs: MemberState",
    "crates/service/src/config/request.rs: PublishRequest",
    "crates/service/src/follow.rs: SyncStatus",
    "crates/service/src/follow/report.rs: SyncReport",
    "crates/service/src/naming/metrics.rs: NamingMetrics",
    "crates/service/src/naming/switches.rs: Switches",
];

/// All named fields are counted, regardless of visibility.
#[test]
fn structs_with_behaviour_have_few_fields() {
    let is_field = |line: &&String| line.starts_with(|c: char| c.is_ascii_lowercase()) && line.contains(':');
    let mut large: Vec<String> = find_blocks("struct")
        .iter()
        .filter(|block| block.lines.iter().filter(is_field).count() > FIELDS_MAX)
        .map(|block| format!("{}: {}", block.file, block.name))
        .collect();
    large.sort();
    assert_eq!(
        large, PLAIN_DATA_STRUCTS,
        "only plain data may have more than {FIELDS_MAX} fields; group the fields of other structs by topic"
    );
}

/// Counts every `pub fn`, including `async` and `const` ones and constructors, in all `impl` blocks of types with the
/// same name. Trait methods and methods with restricted visibility, such as `pub(super)`, are not counted.
#[test]
fn types_have_few_public_methods() {
    let is_method = |line: &&String| line.starts_with("pub ") && line.contains(" fn ");
    let mut methods: BTreeMap<String, usize> = BTreeMap::new();
    for block in find_blocks("impl") {
        *methods.entry(block.name).or_default() += block.lines.iter().filter(is_method).count();
    }
    assert!(
        methods.get("Services").is_some_and(|count| *count > 0),
        "no methods were recognized"
    );
    methods.retain(|_, count| *count > METHODS_MAX);
    assert!(
        methods.is_empty(),
        "more than {METHODS_MAX} public methods; move those of one topic to a struct of their own: {methods:?}"
    );
}

/// A `struct` or `impl` with braces at the top level of a file.
struct TypeBlock {
    file: String,
    /// Name of the type, without its path and generic parameters.
    name: String,
    /// The lines of the block's body, without the first level of indentation.
    lines: Vec<String>,
}

/// Finds all `struct` or `impl` blocks, except in tests. This relies on the formatting of rustfmt.
fn find_blocks(keyword: &str) -> Vec<TypeBlock> {
    let mut found = Vec::new();
    for file in rust_files("crates/service/src")
        .into_iter()
        .filter(|file| !is_test_file(file))
    {
        let text = read(&file);
        let mut lines = text.lines();
        while let Some(line) = lines.next() {
            let Some(name) = block_name(keyword, line) else {
                continue;
            };
            let inside = lines.by_ref().take_while(|line| *line != "}");
            found.push(TypeBlock {
                file: file.display().to_string(),
                name: name.to_owned(),
                lines: inside
                    .filter_map(|line| line.strip_prefix("    "))
                    .map(str::to_owned)
                    .collect(),
            });
        }
    }
    found
}

/// Parses the type name from the first line of a `struct` or `impl`; `None` for any other line.
fn block_name<'a>(keyword: &str, line: &'a str) -> Option<&'a str> {
    let (before, rest) = line.split_once(keyword)?;
    let is_top =
        before.is_empty() || before == "pub " || before.starts_with("pub(") && before.ends_with(") ");
    if !is_top || line.ends_with([';', '}', '(']) {
        return None;
    }
    let rest = match rest.strip_prefix('<') {
        Some(parameters) => parameters.split_once("> ")?.1,
        None => rest.strip_prefix(' ')?,
    };
    rest.split([' ', '<']).next()?.rsplit("::").next()
}
