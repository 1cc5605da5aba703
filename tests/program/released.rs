//! Compatibility with the previous release: its routes, settings, flags and metrics still exist.

mod level_8;
pub(crate) mod responses;
mod running_gray;
mod running_work;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use support::process::{
    Node, RELEASED_FIXTURES_DIR, run_and_capture_output, unpack_archive, unpack_release_fixture,
};

/// The released commits, oldest first.
pub(crate) const RELEASE_COMMITS: [&str; 9] = [
    "64e7c5f",
    "3f045f5",
    "c6013ff",
    "f9e5643",
    "1cf278ec",
    "0c5b23ee",
    "930e5df9",
    "e60017cee",
    "786dedd4a",
];

/// Unpacks the data directories of a release, and takes the upgrade step of the changelog: a node whose env file has
/// no value for client authentication gets `false`.
pub(crate) fn unpack_for_upgrade(release: &str) -> TempDir {
    const SETTING: &str = "RNACOS_ENABLE_OPEN_API_AUTH";
    let unpacked = unpack_release_fixture(release);
    for site in fs::read_dir(unpacked.path()).expect("a directory") {
        let site = site.expect("an entry").path();
        let env_files = ["env1", "env2", "env3"].map(|name| site.join(name));
        for file in env_files.iter().filter(|file| file.exists()) {
            let settings = fs::read_to_string(file).expect("settings");
            if !settings.contains(SETTING) {
                fs::write(file, format!("{settings}\n{SETTING}=false\n")).expect("a file");
            }
        }
    }
    unpacked
}

/// Puts a data directory of feature level 8 into `dir/db`. Version 0.9 has written it while that level was held.
pub(crate) fn unpack_data_of_level_8(name: &str, dir: &Path) {
    let archive = Path::new(RELEASED_FIXTURES_DIR).join("level-8/786dedd4a.tar.gz");
    unpack_archive(&archive, dir);
    fs::rename(dir.join(name), dir.join("db")).expect("a data directory");
}

/// The flags, variables, metrics and routes of the previous release.
fn released_api_surface() -> Value {
    let release = RELEASE_COMMITS.last().expect("a release");
    let file = PathBuf::from(RELEASED_FIXTURES_DIR).join(format!("{release}.surface.json"));
    serde_json::from_str(&fs::read_to_string(file).expect("the surface")).expect("JSON")
}

fn json_strings(value: &Value) -> impl Iterator<Item = &str> {
    let list = value.as_array().expect("a list");
    list.iter().map(|word| word.as_str().expect("a word"))
}

/// Flags that have become the default. They are accepted, but no help lists them.
const HIDDEN_FLAGS: [&str; 1] = ["--require-current"];

#[test]
fn released_settings_and_flags_still_exist() {
    let help = |arguments: &[&str]| {
        let mut program = Command::new(env!("CARGO_BIN_EXE_rnacos"));
        run_and_capture_output(program.args(arguments).arg("--help"))
    };
    let all = String::from_utf8(help(&[]).stdout).expect("text");
    let surface = released_api_surface();
    for (command, names) in surface["names"].as_object().expect("an object") {
        let names = BTreeSet::from_iter(json_strings(names));
        let mut arguments: Vec<&str> = command.split_whitespace().collect();
        let own = String::from_utf8(help(&arguments).stdout).expect("text");
        let listed: BTreeSet<&str> = own
            .split(|sign: char| !sign.is_ascii_alphanumeric() && sign != '-' && sign != '_')
            .collect();
        // The help of a subcommand lists only the relevant flags, but the subcommand still accepts the unlisted ones.
        let unlisted = names.difference(&listed);
        let is_known = |name: &str| all.contains(name) || HIDDEN_FLAGS.contains(&name);
        let missing: Vec<_> = unlisted.clone().filter(|name| !is_known(name)).collect();
        assert!(
            missing.is_empty(),
            "`rnacos {command}` has no {missing:?} any more"
        );
        let flags = unlisted.filter(|name| name.starts_with("--"));
        arguments.extend(flags.flat_map(|flag| [*flag, "x"]));
        let taken = help(&arguments);
        assert!(
            taken.status.success(),
            "`rnacos {command}`: {}",
            String::from_utf8_lossy(&taken.stderr)
        );
    }
}

#[test]
fn released_metrics_still_exist() {
    let families = engine::metrics::names::FAMILIES;
    let there: BTreeSet<_> = families.iter().map(|family| family.name).collect();
    let surface = released_api_surface();
    let missing: Vec<_> = json_strings(&surface["metrics"])
        .filter(|name| !there.contains(name))
        .collect();
    assert!(missing.is_empty(), "gone: {missing:?}");
}

/// Routes whose HTTP status has changed on purpose, or that were removed: method, path and current status.
const CORRECTED_ROUTE_STATUSES: [(&str, &str, u64); 2] = [
    ("GET", "/v3/console/rnacos/configs/compared", 404),
    ("GET", "/v3/console/rnacos/configs/mapping", 404),
];

/// Requests each route without parameters on an otherwise empty server, and compares the status.
#[test]
fn released_routes_keep_their_status() {
    let surface = released_api_surface();
    let dir = TempDir::new().expect("a directory");
    let node = Node::start_fresh(dir.path());
    let mut different = Vec::new();
    for route in surface["routes"].as_array().expect("a list") {
        let text = |place: usize| route[place].as_str().expect("a word");
        // Routes that move clients to other nodes were not recorded.
        let Some(status) = route[2].as_u64() else { continue };
        let (method, path) = (text(0), text(1));
        let corrected = CORRECTED_ROUTE_STATUSES
            .iter()
            .find(|(verb, place, _)| (*verb, *place) == (method, path));
        let status = corrected.map_or(status, |(_, _, right)| *right);
        let prefix = if path.starts_with("/v") { "/nacos" } else { "" };
        let response = node.send_request(method, &format!("{prefix}{}", path.replace("{key}", "x")));
        if u64::from(response.status) != status {
            different.push(format!("{method} {path}: {}, was {status}", response.status));
        }
    }
    assert!(different.is_empty(), "{different:#?}");
    node.stop();
}
