//! Loops of imports between the files of `src/http`.

use std::collections::{BTreeMap, BTreeSet};

use super::{is_test, production_lines, rust_files};

/// Maximum number of files in a loop. They can only be understood together.
const LOOP_MAX: usize = 4;

/// Names of modules, each with its code.
type Code = BTreeMap<String, String>;
/// Names of modules, each with those that it imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// A file imports another one if a path in it, in `use` or elsewhere, begins with `crate::`, `super::`, `self::` or the
/// name of a child module and leads to the other file or an item in it. `mod` lines, visibilities (`pub(in …)`),
/// comments and tests do not count.
#[test]
fn files_of_http_form_no_large_loop() {
    let files = rust_files("src/http").into_iter().filter(|file| !is_test(file));
    let code: Code = files
        .map(|file| {
            let lines = production_lines(&file).into_iter().map(|(_, line)| line);
            let lines = lines.map(|line| line.split("//").next().unwrap_or_default().to_owned());
            let file = file.with_extension("").display().to_string();
            let module = file.trim_end_matches("/mod").replacen("src", "crate", 1);
            (module.replace('/', "::"), lines.collect::<Vec<_>>().join("\n"))
        })
        .collect();
    let imports: Imports = code
        .keys()
        .map(|module| (module.clone(), imported(module, &code)))
        .collect();
    let reached: Imports = code
        .keys()
        .map(|module| (module.clone(), reached(module, &imports)))
        .collect();
    let loops = reached.iter().map(|(module, others)| {
        let returns = |other: &&String| reached[*other].contains(module);
        others.iter().filter(returns).collect::<Vec<_>>()
    });
    let largest = loops.max_by_key(Vec::len).expect("files");
    assert!(
        largest.len() <= LOOP_MAX,
        "{} files import each other; move what they share into a file that imports none of them: {largest:#?}",
        largest.len()
    );
}

fn imported(module: &str, code: &Code) -> BTreeSet<String> {
    let (text, mut found) = (&code[module], BTreeSet::new());
    for (end, _) in text.match_indices("::") {
        let before = text[..end].trim_end_matches(is_of_name);
        let head = &text[before.len()..end];
        let is_first = !["::", "$", "(in "].iter().any(|mark| before.ends_with(mark));
        let is_local =
            ["crate", "super", "self"].contains(&head) || code.contains_key(&format!("{module}::{head}"));
        if is_first && is_local {
            follow(&text[before.len()..], module.to_owned(), code, &mut found);
        }
    }
    found.retain(|other| other != module && code.contains_key(other));
    found
}

fn is_of_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Adds the innermost modules of a path, which may branch in braces. `at` is the module where it begins. Returns the text
/// behind it.
fn follow<'a>(path: &'a str, mut at: String, code: &Code, found: &mut BTreeSet<String>) -> &'a str {
    let (name, rest) = path.split_at(path.find(|c| !is_of_name(c)).unwrap_or(path.len()));
    let child = format!("{at}::{name}");
    match name {
        "crate" => at = name.to_owned(),
        "super" => at.truncate(at.rfind("::").unwrap_or_default()),
        _ if code.contains_key(&child) => at = child,
        _ => {}
    }
    let Some(next) = rest.strip_prefix("::") else {
        found.insert(at);
        return rest;
    };
    let Some(mut branches) = next.strip_prefix('{') else {
        return follow(next, at, code, found);
    };
    while !branches.starts_with('}') {
        let rest = follow(branches.trim_start(), at.clone(), code, found);
        // Skips a new name (`as …`).
        branches = rest.trim_start_matches(|c| c != ',' && c != '}');
        branches = branches.strip_prefix(',').unwrap_or(branches).trim_start();
    }
    &branches[1..]
}

fn reached(module: &str, imports: &Imports) -> BTreeSet<String> {
    let (mut seen, mut open) = (BTreeSet::new(), vec![module]);
    while let Some(module) = open.pop() {
        open.extend(
            imports[module]
                .iter()
                .filter(|next| seen.insert((*next).clone()))
                .map(String::as_str),
        );
    }
    seen
}
