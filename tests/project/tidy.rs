//! Project rules that the compiler does not check: dependencies between modules, forbidden calls, function length, a
//! doc comment at the top of each file, and the features and versions of packages.

mod cycles;
mod public_method_limits;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use support::generated::{read, repository_root};

/// Source directories of the server: the root crate and the crates below it.
const SERVER_SOURCE_DIRS: &[&str] = &["src", "crates/engine/src", "crates/domain/src"];

/// Crates that are treated as a single module, and their directories.
const SINGLE_MODULE_CRATES: &[(&str, &str)] = &[
    ("cli", "crates/cli/src"),
    ("client", "crates/client/src"),
    ("dns", "crates/dns/src"),
    ("grpc", "crates/grpc/src"),
    ("http", "crates/http/src"),
    ("service", "crates/service/src"),
    ("sync", "crates/sync/src"),
    ("settings", "crates/settings/src"),
    ("syntax", "crates/syntax/src"),
    ("planner", "crates/planner/src"),
    ("identity", "crates/identity/src"),
    ("migration", "crates/migration/src"),
];

/// The rows of `tidy/layers.txt`: each module with the modules that it may use.
fn allowed_dependencies() -> Vec<(&'static str, Vec<&'static str>)> {
    let lines = include_str!("tidy/layers.txt").lines();
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let rows = lines.map(|line| {
        let mut words = line.split_whitespace();
        let module = words.next().and_then(|word| word.strip_suffix(':'));
        (module.expect("a module and a colon"), words.collect())
    });
    rows.collect()
}

/// Forbidden strings, the files in which they are allowed, and the reason.
const BANNED_PATTERNS: &[(&str, &[&str], &str)] = &[
    ("dbg!(", &[], "left over from debugging"),
    (
        "FIXME",
        &[],
        "fix it or say what is missing and why: TODO(reason)",
    ),
    (
        ": Table = Table(",
        &["crates/domain/src/kinds/tables.rs", "storage/src/"],
        "every table belongs to a kind: domain::kinds",
    ),
    (
        "unbounded_channel",
        &[],
        "every queue has a bound and says what happens at it",
    ),
    (
        "mpsc::channel()",
        &["storage/src/writer.rs"],
        "every queue has a bound and says what happens at it",
    ),
    (
        "tokio::spawn(",
        &["crates/engine/src/shutdown.rs"],
        "every task is tracked: shutdown::spawn",
    ),
    (
        "Instant::now()",
        // These crates do not depend on `engine`.
        &[
            "crates/engine/src/clock.rs",
            "crates/client/src/",
            "crates/migration/src/sync/",
            "storage/src/",
        ],
        "time comes from clock",
    ),
    (
        "SystemTime::now()",
        &["crates/engine/src/clock.rs", "storage/src/"],
        "time comes from clock",
    ),
    (
        "std::env::var",
        &[
            "crates/settings/src/",
            "crates/cli/src/profile.rs",
            "crates/domain/src/injected_bugs.rs",
            "crates/domain/src/test_timers.rs",
        ],
        "settings are read in one place",
    ),
];

#[test]
fn modules_depend_only_on_lower_layers() {
    let mut wrong = Vec::new();
    let table = BTreeMap::from_iter(allowed_dependencies());
    for file in SERVER_SOURCE_DIRS
        .iter()
        .chain(SINGLE_MODULE_CRATES.iter().map(|(_, dir)| dir))
        .flat_map(|dir| rust_files(dir))
        .filter(|file| !is_test_file(file))
    {
        let module = top_level_module(&file);
        if module == "lib" {
            continue;
        }
        let Some(allowed) = table.get(module.as_str()) else {
            wrong.push(format!(
                "{}: module `{module}` has no row in tidy/layers.txt",
                file.display()
            ));
            continue;
        };
        for (number, line) in non_test_lines(&file) {
            for used in used_modules(&file, &line)
                .into_iter()
                .filter(|used| *used != module && used != "platform")
            {
                if table.contains_key(used.as_str()) && !allowed.contains(&used.as_str()) {
                    wrong.push(format!(
                        "{}:{number}: `{module}` may not use `{used}`",
                        file.display()
                    ));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "forbidden dependencies:\n{}", wrong.join("\n"));
}

#[test]
fn every_test_file_belongs_to_test_binary() {
    let mut lost = Vec::new();
    for file in rust_files("tests") {
        let dir = file.parent().expect("a directory");
        let name = file.file_stem().expect("a name").to_string_lossy();
        if file.starts_with("tests/suites") || ["main", "lib"].contains(&&*name) {
            continue;
        }
        let parents = [dir.join("main.rs"), dir.join("lib.rs"), dir.with_extension("rs")];
        let mut parents = parents
            .iter()
            .filter(|parent| repository_root().join(parent).exists());
        if !parents.any(|parent| read(parent).contains(&format!("mod {name};"))) {
            lost.push(file.display().to_string());
        }
    }
    assert!(
        lost.is_empty(),
        "these tests never run: each needs a `mod` line below tests/server, tests/program or tests/project: {lost:?}"
    );
}

#[test]
fn module_paths_match_module_names() {
    let mut files = all_rust_files();
    files.retain(|file| read(file).contains("#[path"));
    assert!(
        files.is_empty(),
        "shared code of tests belongs in tests/support, not behind `#[path]`: {files:?}"
    );
}

#[test]
fn banned_patterns_are_absent() {
    let mut wrong = Vec::new();
    for file in all_rust_files() {
        let name = file.display().to_string();
        let tools = ["jepsen/", "loadtest/", "fuzz/"]
            .iter()
            .any(|tool| name.starts_with(tool))
            || name.ends_with("/build.rs")
            || name.contains("/examples/")
            || is_test_file(&file);
        for (number, line) in non_test_lines(&file) {
            for (word, except, reason) in BANNED_PATTERNS {
                let style = matches!(*word, "dbg!(" | "FIXME");
                if (tools && !style) || except.iter().any(|place| name.starts_with(place)) {
                    continue;
                }
                if line.contains(word) && !line.trim_start().starts_with("//") {
                    wrong.push(format!("{name}:{number}: `{word}`: {reason}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Strings that indicate OS-specific code.
const OS_SPECIFIC_PATTERNS: &[&str] = &[
    "os::unix",
    "os::fd",
    "os::linux",
    "os::windows",
    "signal::unix",
    "signal::windows",
    "rustix::",
    "nix::sys",
    "libc::",
    "windows_sys::",
    "sd_notify::",
    "set_reuse",
    "set_tcp_quickack",
    ".set_tcp_user_timeout",
    "(unix)",
    "(windows)",
    "target_os",
];

/// Windows and macOS builds are too slow to run for each change. This test catches most changes that would break them.
#[test]
fn os_specific_code_is_confined_to_platform() {
    let platforms = ["storage/src/platform", "crates/engine/src/platform"];
    let mut wrong = Vec::new();
    for file in ["src", "crates", "raft/src", "storage/src", "proto/src"]
        .map(rust_files)
        .concat()
    {
        let name = file.display().to_string();
        if is_test_file(&file) || platforms.iter().any(|place| name.starts_with(place)) {
            continue;
        }
        let lines = non_test_lines(&file).into_iter();
        for (number, line) in lines.take_while(|(_, line)| !line.starts_with("#[cfg(all(test")) {
            // Allow OS-specific allocator selection, because only the binary crate can set the allocator.
            let is_excused = line.trim_start().starts_with("//") || line.contains("\"jemalloc\"");
            if !is_excused && OS_SPECIFIC_PATTERNS.iter().any(|word| line.contains(word)) {
                wrong.push(format!("{name}:{number}: {}", line.trim()));
            }
        }
    }
    assert!(
        wrong.is_empty(),
        "move these to {platforms:?}:\n{}",
        wrong.join("\n")
    );
}

#[test]
fn every_file_has_module_doc() {
    let silent: Vec<String> = all_rust_files()
        .into_iter()
        .filter(|file| !file.to_string_lossy().contains("generated"))
        .filter(|file| !read(file).trim_start().starts_with("//!") && !read(file).starts_with("#!["))
        .map(|file| file.display().to_string())
        .collect();
    assert!(
        silent.is_empty(),
        "these files do not begin with a `//!` line: {silent:?}"
    );
}

#[test]
fn no_references_outside_project() {
    let mut wrong = Vec::new();
    for file in tracked_files() {
        let Ok(text) = fs::read_to_string(&file) else {
            continue;
        };
        for (number, line) in text.lines().enumerate() {
            // These are paths in containers: of the Nacos image, and of a pod's first process.
            let line = line.replace("/home/nacos", "").replace("/proc/1/root", "");
            let absolute = ["/work/", "/root/", "/home/"]
                .iter()
                .any(|path| line.contains(path));
            if absolute && !file.ends_with("tests/project/tidy.rs") {
                wrong.push(format!("{}:{}: {}", file.display(), number + 1, line.trim()));
            }
        }
    }
    assert!(wrong.is_empty(), "paths of some machine:\n{}", wrong.join("\n"));
}

/// A package with other features is compiled again, and so is every crate above it.
#[test]
fn tests_reuse_packages_built_for_server() {
    let packages = |selection: [&str; 2]| {
        let mut tree = Command::new(env!("CARGO"));
        tree.args([
            "tree",
            "--locked",
            "--offline",
            "--prefix=none",
            "--format={p} {f}",
        ])
        .args(selection);
        let output = tree.current_dir(repository_root()).output().expect("cargo runs");
        assert!(output.status.success(), "{output:?}");
        BTreeSet::from_iter(
            String::from_utf8_lossy(&output.stdout)
                .lines()
                .map(|it| it.replace(" (*)", "")),
        )
    };
    let rebuilt = &packages(["--package=rnacos", "--edges=no-dev"])
        - &packages(["--workspace", "--edges=normal,build,dev"]);
    assert!(
        rebuilt.is_empty(),
        "tests enable more features of these packages; enable them everywhere: {rebuilt:#?}"
    );
}

/// Packages whose private file formats `storage` reads, pinned to the tested versions.
const PINNED_VERSIONS: &[(&str, &str)] = &[("fjall", "3.1.13"), ("lsm-tree", "3.1.10")];

#[test]
fn packages_with_parsed_file_formats_are_pinned() {
    let metadata = cargo_metadata();
    let packages = metadata["packages"].as_array().expect("packages");
    let storage = packages.iter().find(|package| package["name"] == "storage");
    let wanted = storage.expect("storage is a package")["dependencies"]
        .as_array()
        .expect("it depends on some");
    for (name, version) in PINNED_VERSIONS {
        let requirement = wanted.iter().find(|dependency| dependency["name"] == *name);
        let requirement = requirement.map(|dependency| &dependency["req"]);
        assert_eq!(
            requirement,
            Some(&format!("={version}").into()),
            "`storage` must ask for exactly this {name}: `cargo install` without --locked takes the newest otherwise. \
             Before another version, compare its journal with storage/src/journal.rs and open old data folders"
        );
        let taken = packages.iter().filter(|package| package["name"] == *name);
        let taken: Vec<_> = taken.map(|package| &package["version"]).collect();
        assert_eq!(taken, [*version], "of {name}");
    }
}

/// `loadtest` is a program. The code that it shares with tests belongs in `harness`.
#[test]
fn no_package_depends_on_loadtest() {
    let metadata = cargo_metadata();
    for package in metadata["packages"].as_array().expect("packages") {
        let dependencies = package["dependencies"].as_array().expect("dependencies");
        let uses_loadtest = dependencies
            .iter()
            .any(|dependency| dependency["name"] == "loadtest");
        assert!(!uses_loadtest, "{} depends on loadtest", package["name"]);
    }
}

/// Crates whose tests cannot hang on a wait, because they have no threads, sockets or processes.
const CRATES_WITHOUT_WATCHDOG: [&str; 3] = ["raft", "proto", "rnacos-fuzz"];

#[test]
fn every_test_binary_has_timeout() {
    let metadata = cargo_metadata();
    let packages = metadata["packages"].as_array().expect("packages").iter();
    let ours = packages.filter(|package| package["source"].is_null());
    let waiting = ours.filter(|package| {
        !CRATES_WITHOUT_WATCHDOG
            .iter()
            .any(|name| package["name"] == *name)
    });
    let targets = waiting.flat_map(|package| package["targets"].as_array().expect("targets"));
    let mut unlimited = Vec::new();
    for target in targets.filter(|target| target["test"] == true) {
        let file = target["src_path"].as_str().expect("a path");
        let text = read(Path::new(file));
        let has_tests = target["kind"][0] != "bin" || text.contains("#[cfg(test)]");
        if has_tests && !text.contains("use watchdog as _;") {
            unlimited.push(file);
        }
    }
    assert!(
        unlimited.is_empty(),
        "these need the line `use watchdog as _;`: {unlimited:#?}"
    );
}

fn cargo_metadata() -> serde_json::Value {
    let metadata = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--locked", "--offline"])
        // Restrict the metadata to the host platform, because packages for other platforms may not be downloaded.
        .args(["--filter-platform", &host_target_triple()])
        .current_dir(repository_root())
        .output()
        .expect("cargo metadata runs");
    assert!(
        metadata.status.success(),
        "{}",
        String::from_utf8_lossy(&metadata.stderr)
    );
    serde_json::from_slice(&metadata.stdout).expect("cargo metadata is JSON")
}

/// Default target platform of the compiler.
fn host_target_triple() -> String {
    let version = Command::new("rustc").arg("-vV").output().expect("rustc runs");
    let version = String::from_utf8_lossy(&version.stdout).into_owned();
    let line = version.lines().find_map(|line| line.strip_prefix("host: "));
    line.expect("rustc names its host").to_owned()
}

/// True for test files. Tests may import modules from higher layers.
fn is_test_file(file: &Path) -> bool {
    file.components().any(|part| part.as_os_str() == "tests") || file.ends_with("tests.rs")
}

/// Rust files below a project directory, as sorted relative paths.
pub(crate) fn rust_files(dir: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut open = vec![repository_root().join(dir)];
    while let Some(dir) = open.pop() {
        let Ok(entries) = fs::read_dir(&dir) else { continue };
        for entry in entries.flatten() {
            let path = entry.path();
            if path.is_dir() && !path.ends_with("target") {
                open.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                found.push(
                    path.strip_prefix(repository_root())
                        .expect("below the root")
                        .to_owned(),
                );
            }
        }
    }
    found.sort();
    found
}

fn all_rust_files() -> Vec<PathBuf> {
    [
        "src", "crates", "tests", "raft", "storage", "proto", "jepsen", "loadtest", "fuzz",
    ]
    .iter()
    .flat_map(|dir| rust_files(dir))
    .filter(|file| !file.to_string_lossy().contains("/generated/"))
    .filter(|file| !file.ends_with("tests/project/tidy.rs"))
    .collect()
}

fn tracked_files() -> Vec<PathBuf> {
    let listed = Command::new("git")
        .arg("ls-files")
        .current_dir(repository_root())
        .output();
    // Without a git checkout, as in a source archive, there are no tracked files to check.
    let Ok(listed) = listed else { return Vec::new() };
    String::from_utf8_lossy(&listed.stdout)
        .lines()
        .map(|name| repository_root().join(name))
        .collect()
}

/// Returns the name of the file's crate, if that crate is treated as a single module.
fn single_module_crate(file: &Path) -> Option<&'static str> {
    let found = SINGLE_MODULE_CRATES.iter().find(|(_, dir)| file.starts_with(dir));
    found.map(|(name, _)| *name)
}

fn top_level_module(file: &Path) -> String {
    if let Some(name) = single_module_crate(file) {
        return name.to_owned();
    }
    let inside = SERVER_SOURCE_DIRS
        .iter()
        .find_map(|dir| file.strip_prefix(dir).ok());
    let inside = inside.expect("a file of the server");
    let first = inside
        .components()
        .next()
        .expect("a name")
        .as_os_str()
        .to_string_lossy()
        .into_owned();
    first.trim_end_matches(".rs").to_owned()
}

/// Lines of a file with their numbers, without the tests at its end.
fn non_test_lines(file: &Path) -> Vec<(usize, String)> {
    read(file)
        .lines()
        .enumerate()
        .take_while(|(_, line)| !line.starts_with("#[cfg(test)]"))
        .map(|(number, line)| (number + 1, line.to_owned()))
        .collect()
}

/// Names of the modules of the server that a line of code uses.
fn used_modules(file: &Path, line: &str) -> Vec<String> {
    let code = line.split("//").next().unwrap_or_default();
    let crates = SINGLE_MODULE_CRATES.iter().map(|(name, _)| name);
    let used = crates.filter(|name| {
        let prefix = if ["dns", "grpc", "http", "service", "sync"].contains(name) {
            "rnacos_"
        } else {
            ""
        };
        let path = format!("{prefix}{name}::");
        let mut places = code.match_indices(&path);
        places
            .any(|(at, _)| !code[..at].ends_with(|c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':'))
    });
    let used: Vec<_> = used.map(|name| (*name).to_owned()).collect();
    if !used.is_empty() {
        return used;
    }
    let crates: &[&str] = if single_module_crate(file).is_some() {
        &["engine::", "domain::"]
    } else {
        &["crate::", "engine::", "domain::"]
    };
    crates
        .iter()
        .flat_map(|name| code.match_indices(name))
        // A path inside a string literal, such as a log filter, is not a use of the module.
        .filter(|(at, _)| !code[..*at].ends_with('"'))
        .map(|(at, word)| {
            let rest = &code[at + word.len()..];
            rest.chars()
                .take_while(|c| c.is_ascii_alphanumeric() || *c == '_')
                .collect()
        })
        .filter(|name: &String| !name.is_empty())
        .collect()
}
