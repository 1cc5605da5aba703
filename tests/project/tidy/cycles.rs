//! Checks import cycles between the files of the crates `http`, `service` and `sync`, and the layering of the
//! submodules of the last two.

use std::collections::{BTreeMap, BTreeSet};

use super::{allowed_dependencies, is_test_file, non_test_lines, rust_files};

/// Maximum number of files in an import cycle in `crates/http/src`. Files in a cycle can only be understood together.
const HTTP_IMPORT_CYCLE_FILES_MAX: usize = 4;
/// Maximum number of files in an import cycle in the crates `service` and `sync`, where a submodule and the files that
/// implement its methods import each other.
const SERVICE_IMPORT_CYCLE_FILES_MAX: usize = 10;

/// The submodules of `crates/service/src` that all others may use, in addition to `base`.
const SHARED_SERVICE_MODULES: &[&str] = &["metrics", "peer_queries", "search_pattern"];

/// Source code by module name.
type SourceByModule = BTreeMap<String, String>;
/// Imported modules by module name.
type Imports = BTreeMap<String, BTreeSet<String>>;

#[test]
fn http_has_no_large_import_cycle() {
    check_cycles("crates/http/src", HTTP_IMPORT_CYCLE_FILES_MAX);
}

#[test]
fn service_has_no_large_import_cycle() {
    check_cycles("crates/service/src", SERVICE_IMPORT_CYCLE_FILES_MAX);
}

#[test]
fn sync_has_no_large_import_cycle() {
    check_cycles("crates/sync/src", SERVICE_IMPORT_CYCLE_FILES_MAX);
}

#[test]
fn registry_sync_does_not_depend_on_imports() {
    for (module, imported) in build_import_graph("crates/sync/src") {
        let uses_imports = imported.iter().any(|other| other.starts_with("crate::imports"));
        let is_registry_sync = module.starts_with("crate::follow");
        assert!(
            !(is_registry_sync && uses_imports),
            "`{module}` may not use `crate::imports`"
        );
    }
}

#[test]
fn service_submodules_depend_only_on_lower_layers() {
    let rows = allowed_dependencies().into_iter();
    let rows: Vec<_> = rows
        .filter_map(|(name, uses)| Some((name.strip_prefix("service::")?, uses)))
        .collect();
    let position = |topic: &str| rows.iter().position(|(name, _)| *name == topic);
    // The files of `base` and `namespace` have their own rows in the table of allowed dependencies.
    let topic_of = |module: &str| {
        let path: Vec<_> = module.split("::").skip(1).take(2).collect();
        let file = Some(path.join("::")).filter(|file| position(file).is_some());
        file.or(path.first().map(|name| (*name).to_owned()))
    };
    let is_shared = |topic: &str| topic.starts_with("base") || SHARED_SERVICE_MODULES.contains(&topic);
    let mut wrong = Vec::new();
    for (module, imported) in build_import_graph("crates/service/src") {
        let Some(topic) = topic_of(&module) else { continue };
        let Some(row) = position(&topic) else {
            wrong.push(format!("`service::{topic}` has no row in tidy/layers.txt"));
            continue;
        };
        for other in imported {
            // `lib.rs` exposes `Services` to the adapters, and is layered above all submodules.
            let used = topic_of(&other).unwrap_or_default();
            let is_base = is_shared(&used) && !is_shared(&topic);
            let is_allowed = (is_base || rows[row].1.contains(&&*used)) && position(&used) > Some(row);
            if used != topic && !is_allowed {
                wrong.push(format!("`{module}` may not use `{other}`"));
            }
        }
    }
    assert!(wrong.is_empty(), "forbidden dependencies:\n{}", wrong.join("\n"));
}

/// Builds the import graph of a directory. A file imports another one if a path in it, in `use` or elsewhere, starts
/// with `crate::`, `super::`, `self::` or the name of a child module and resolves to the other file or an item in it.
/// `mod` lines, visibilities (`pub(in …)`), comments and tests are ignored.
fn build_import_graph(dir: &str) -> Imports {
    let files = rust_files(dir)
        .into_iter()
        .filter(|file| !is_test_file(file) && !file.ends_with("lib.rs"));
    let code: SourceByModule = files
        .map(|file| {
            let lines = non_test_lines(&file).into_iter().map(|(_, line)| line);
            let lines = lines.map(|line| line.split("//").next().unwrap_or_default().to_owned());
            let file = file.with_extension("").display().to_string();
            let module = file.replacen(dir, "crate", 1);
            (module.replace('/', "::"), lines.collect::<Vec<_>>().join("\n"))
        })
        .collect();
    code.keys()
        .map(|module| (module.clone(), imported_modules(module, &code)))
        .collect()
}

fn check_cycles(dir: &str, files_max: usize) {
    let imports = build_import_graph(dir);
    let reached: Imports = imports
        .keys()
        .map(|module| (module.clone(), reachable_modules(module, &imports)))
        .collect();
    let loops = reached.iter().map(|(module, others)| {
        let returns = |other: &&String| reached[*other].contains(module);
        others.iter().filter(returns).collect::<Vec<_>>()
    });
    let largest = loops.max_by_key(Vec::len).expect("files");
    assert!(
        largest.len() <= files_max,
        "{} files import each other; move what they share into a file that imports none of them: {largest:#?}",
        largest.len()
    );
}

fn imported_modules(module: &str, code: &SourceByModule) -> BTreeSet<String> {
    let (text, mut found) = (&code[module], BTreeSet::new());
    for (end, _) in text.match_indices("::") {
        let before = text[..end].trim_end_matches(is_identifier_char);
        let head = &text[before.len()..end];
        let is_first = !["::", "$", "(in "].iter().any(|mark| before.ends_with(mark));
        let is_local =
            ["crate", "super", "self"].contains(&head) || code.contains_key(&format!("{module}::{head}"));
        if is_first && is_local {
            resolve_path(&text[before.len()..], module.to_owned(), code, &mut found);
        }
    }
    found.retain(|other| other != module && code.contains_key(other));
    found
}

fn is_identifier_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Resolves a path, which may branch in braces, and adds its innermost modules to `found`. `at` is the module in which
/// the path starts. Returns the text after the path.
fn resolve_path<'a>(
    path: &'a str,
    mut at: String,
    code: &SourceByModule,
    found: &mut BTreeSet<String>,
) -> &'a str {
    let (name, rest) = path.split_at(path.find(|c| !is_identifier_char(c)).unwrap_or(path.len()));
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
        return resolve_path(next, at, code, found);
    };
    while !branches.starts_with('}') {
        let rest = resolve_path(branches.trim_start(), at.clone(), code, found);
        // Skips a rename (`as …`).
        branches = rest.trim_start_matches(|c| c != ',' && c != '}');
        branches = branches.strip_prefix(',').unwrap_or(branches).trim_start();
    }
    &branches[1..]
}

fn reachable_modules(module: &str, imports: &Imports) -> BTreeSet<String> {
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
