//! Runs the `sh` code blocks of the manual: each page from top to bottom in one shell, against a fresh single node.
//!
//! A block that needs a cluster, another product or a terminal is marked `shell` instead, and is not run.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

use tempfile::TempDir;

use support::process::{Node, run_and_capture_output};

/// Guides whose examples need other software. The suites in `tests/suites` run them.
const GUIDES_TESTED_BY_SUITES: [&str; 6] = [
    "configs-in-git.md",
    "dev-server.md",
    "dns.md",
    "ldap.md",
    "oidc-access-tokens.md",
    "sso.md",
];

/// Documentation pages whose shell examples are run, in addition to the guides.
const ADDITIONAL_TESTED_PAGES: [&str; 8] = [
    "README.md",
    "docs/operations/backup.md",
    "docs/operations/client-connections.md",
    "docs/operations/overload.md",
    "docs/operations/rate-limits.md",
    "docs/operations/restore.md",
    "docs/operations/runbooks/node-overloaded.md",
    "docs/reference/http-api.md",
];

/// The number of documentation pages tested at the same time. Each mostly waits for its node.
const CONCURRENT_PAGES: usize = 6;

#[test]
fn documented_shell_examples_succeed() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let guides = fs::read_dir(root.join("docs/guides")).expect("the guides");
    let scripts: Vec<_> = guides
        .map(|entry| entry.expect("an entry").path())
        .filter(|page| !GUIDES_TESTED_BY_SUITES.iter().any(|name| page.ends_with(name)))
        .chain(ADDITIONAL_TESTED_PAGES.map(|page| root.join(page)))
        .map(|page| (extract_script(&fs::read_to_string(&page).expect("a page")), page))
        .filter(|(script, _)| !script.is_empty())
        .collect();
    assert!(scripts.len() > 25, "only {} pages have examples", scripts.len());

    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..CONCURRENT_PAGES {
            scope.spawn(|| {
                while let Some((script, page)) = scripts.get(next.fetch_add(1, Ordering::Relaxed)) {
                    run_script(script, page);
                }
            });
        }
    });
}

/// Joins the `sh` blocks of a page, including those that are indented in a list.
fn extract_script(page: &str) -> String {
    let mut script = String::new();
    let mut indent = None;
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            indent = line.strip_suffix("```sh");
        } else if let Some(indent) = indent {
            // Skip `cargo` commands: the server is already built and running.
            if !line.starts_with("cargo ") {
                script.extend([line.strip_prefix(indent).unwrap_or(line), "\n"]);
            }
        }
    }
    script
}

fn run_script(script: &str, page: &Path) {
    let directory = TempDir::new().expect("a directory");
    let directory = directory.path();
    // A page must create the administrator itself if it needs one, as its readers have none either.
    let node = Node::start_with_settings(directory, "").ready();
    let port = node.http_address().port();
    node.wait_for_feature_level();

    fs::write(directory.join(".curlrc"), "fail\nsilent\nshow-error\n").expect("a file");
    let settings = fs::read_to_string(directory.join("env")).expect("settings");
    let binaries = Path::new(env!("CARGO_BIN_EXE_rnacos"))
        .parent()
        .expect("a directory");
    let script = script.replace("127.0.0.1:8848", &format!("127.0.0.1:{port}"));
    // Bash would replace itself with the last command, which stops a `rnacos dev` that the page has started.
    let script = format!("{script}exit\n");
    let mut shell = Command::new("bash");
    let shell = shell
        .args(["-ex", "-c", &script])
        .current_dir(directory)
        .env_clear()
        .envs(settings.lines().filter_map(|line| line.split_once('=')))
        .env("PATH", format!("{}:/usr/bin:/bin", binaries.display()))
        .env("HOME", directory)
        .env("EDITOR", "sed -i s/80/81/");
    let output = run_and_capture_output(shell);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}:\n{errors}", page.display());
    node.stop();
}
