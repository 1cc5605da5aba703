//! The machine and the server versions of a measurement.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::ReportOptions;
use super::results::{Results, Server};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Environment {
    pub(super) machine: String,
    /// Checksum of the rnacos binary. It distinguishes builds that have the same version.
    pub(super) build: String,
    pub(super) versions: BTreeMap<Server, String>,
}

impl Environment {
    /// Detects the machine, the build and the server versions, except that of Nacos, which only a running server
    /// reports.
    pub(super) fn detect(options: &ReportOptions) -> anyhow::Result<Self> {
        let mut versions = BTreeMap::new();
        for (server, binary) in [
            (Server::Rnacos, &options.server),
            (Server::RNacos, &options.r_nacos),
        ] {
            if !options.without.contains(&server) {
                versions.extend(binary_version(binary).map(|version| (server, version)));
            }
        }
        Ok(Self {
            machine: describe_machine()?,
            build: checksum(&fs::read(&options.server)?),
            versions,
        })
    }

    /// Returns the benchmark environment shared by all report sections. Fails if the sections were measured with
    /// different machines, builds or versions.
    pub(super) fn common_to_all_sections(results: &Results) -> anyhow::Result<Self> {
        let (first, measured) = results
            .sections
            .first_key_value()
            .context("there are no results")?;
        let mut common = measured.environment.clone();
        for (section, measured) in &results.sections {
            let other = &measured.environment;
            let same_versions = other.versions.iter().all(|(server, version)| {
                common.versions.entry(*server).or_insert_with(|| version.clone()) == version
            });
            anyhow::ensure!(
                same_versions && other.machine == common.machine && other.build == common.build,
                "sections {first} and {section} come from different machines or builds, so the pages were not \
                 updated; measure the outdated sections again with --sections"
            );
        }
        Ok(common)
    }

    /// Returns the name of a server, with its version if that is known.
    pub(super) fn title(&self, server: Server) -> String {
        self.versions
            .get(&server)
            .map_or(server.to_string(), |version| format!("{server} {version}"))
    }

    pub(super) fn describe(&self) -> String {
        let titles: Vec<String> = self.versions.keys().map(|server| self.title(*server)).collect();
        format!("Machine: {}. Versions: {}.\n", self.machine, titles.join(", "))
    }
}

/// Returns the first four bytes of the SHA-256 digest in hexadecimal, the format used by the source checksum markers in
/// translated docs.
pub(super) fn checksum(bytes: &[u8]) -> String {
    Sha256::digest(bytes)
        .iter()
        .take(4)
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

fn binary_version(binary: &Path) -> Option<String> {
    let output = Command::new(binary.canonicalize().ok()?)
        .arg("--version")
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    text.split_whitespace()
        .find(|word| word.starts_with(|c: char| c.is_ascii_digit()))
        .map(str::to_owned)
}

fn describe_machine() -> anyhow::Result<String> {
    let field = |file: &str, name: &str| {
        let text = fs::read_to_string(file).ok()?;
        let (_, value) = text
            .lines()
            .find(|line| line.starts_with(name))?
            .split_once(':')?;
        Some(value.trim().replace("(R)", ""))
    };
    let cpu = field("/proc/cpuinfo", "model name").unwrap_or_else(|| std::env::consts::ARCH.to_owned());
    let memory = field("/proc/meminfo", "MemTotal").context("/proc/meminfo has no MemTotal")?;
    let memory_gib = memory.trim_end_matches(" kB").parse::<f64>()? / f64::from(1 << 20);
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease")?;
    let kernel = kernel.trim().split(['-', '+']).next().unwrap_or_default();
    let cores = std::thread::available_parallelism()?;
    Ok(format!(
        "{cpu}, {cores} cores, {memory_gib:.0} GiB of memory, Linux {kernel}"
    ))
}

#[cfg(test)]
mod tests {
    use super::super::results::Section;
    use super::*;

    #[test]
    fn sections_of_different_builds_are_rejected() {
        let mut results = Results::default();
        for (section, build, is_ok) in [
            (Section::Push, "a", true),
            (Section::Memory, "b", false),
            (Section::Push, "b", true),
        ] {
            results.sections.entry(section).or_default().environment.build = build.to_owned();
            assert_eq!(Environment::common_to_all_sections(&results).is_ok(), is_ok);
        }
    }
}
