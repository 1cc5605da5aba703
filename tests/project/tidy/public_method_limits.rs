//! Limits the number of public methods of the types in `crates/service/src` and `crates/sync/src`.

use std::collections::BTreeMap;

use super::{is_test_file, read, rust_files};

/// Maximum number of public methods of a type.
const METHODS_MAX: usize = 40;

/// Counts every `pub fn`, including `async` and `const` ones and constructors, in all `impl` blocks of types with the
/// same name. Trait methods and methods with restricted visibility, such as `pub(super)`, are not counted.
#[test]
fn types_have_few_public_methods() {
    let is_method = |line: &&String| line.starts_with("pub ") && line.contains(" fn ");
    let mut methods: BTreeMap<String, usize> = BTreeMap::new();
    for block in find_impl_blocks() {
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

/// An `impl` with braces at the top level of a file.
struct TypeBlock {
    /// Name of the type, without its path and generic parameters.
    name: String,
    /// The lines of the block's body, without the first level of indentation.
    lines: Vec<String>,
}

/// Finds all `impl` blocks, except in tests. This relies on the formatting of rustfmt.
fn find_impl_blocks() -> Vec<TypeBlock> {
    let mut found = Vec::new();
    for file in ["crates/service/src", "crates/sync/src"]
        .into_iter()
        .flat_map(rust_files)
        .filter(|file| !is_test_file(file))
    {
        let text = read(&file);
        let mut lines = text.lines();
        while let Some(line) = lines.next() {
            let Some(name) = block_name(line) else {
                continue;
            };
            let inside = lines.by_ref().take_while(|line| *line != "}");
            found.push(TypeBlock {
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

/// Parses the type name from the first line of an `impl`; `None` for any other line.
fn block_name(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("impl")?;
    if line.ends_with('}') {
        return None;
    }
    let rest = match rest.strip_prefix('<') {
        Some(parameters) => parameters.split_once("> ")?.1,
        None => rest.strip_prefix(' ')?,
    };
    rest.split([' ', '<']).next()?.rsplit("::").next()
}
