//! The raw results of a report, and their JSON file.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fmt, fs, io};

use anyhow::Context as _;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::environment::Environment;
use crate::statistics::Summary;

/// The latest results of each section.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Results {
    pub(super) sections: BTreeMap<Section, SectionResults>,
}

/// A part of the report. Sections run in this order, because the first one warms up Nacos.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Section {
    Operations,
    Applications,
    Push,
    ConfigChange,
    Redeployment,
    Memory,
    Production,
    Replication,
    ClusterOperations,
    ClusterApplications,
}

/// A compared server, in column order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Server {
    #[value(skip)]
    Rnacos,
    /// rnacos with default settings, except that applications must log in.
    #[value(skip)]
    WithLogins,
    #[value(skip)]
    Baseline,
    /// rnacos with production settings, which requires authentication.
    #[value(skip)]
    Enforcing,
    /// rnacos with production settings, which only records anonymous clients.
    #[value(skip)]
    Observing,
    RNacos,
    Nacos,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct SectionResults {
    pub(super) environment: Environment,
    /// Sentences that state the sizes and durations of the run.
    pub(super) caption: String,
    pub(super) rows: Vec<Row>,
    /// Errors and caveats by server, each phrased to follow the server's name. Any note about rnacos makes the report
    /// fail.
    pub(super) notes: Vec<(Server, String)>,
    pub(super) ratios: Vec<Ratio>,
}

/// All samples of one metric.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Row {
    pub(super) table: String,
    pub(super) label: String,
    pub(super) unit: String,
    /// The value of each server in each round; `None` for a timeout.
    pub(super) samples: BTreeMap<Server, BTreeMap<usize, Option<f64>>>,
}

/// Ratios of the results of rnacos to those of another server in the same rounds.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Ratio {
    pub(super) table: String,
    pub(super) label: String,
    pub(super) against: Server,
    pub(super) min: f64,
    pub(super) median: f64,
    pub(super) max: f64,
}

/// A label, a unit, and a value or `None` for a timeout.
pub(super) type Sample<'a> = (&'a str, &'a str, Option<f64>);

impl Results {
    /// Loads the results file. Returns empty results if the file does not exist.
    pub(super) fn load(path: &Path) -> anyhow::Result<Self> {
        let bytes = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            read => read.with_context(|| format!("failed to read {}", path.display()))?,
        };
        serde_json::from_slice(&bytes).with_context(|| format!("failed to parse {}", path.display()))
    }

    /// Replaces the results file atomically, so that an interrupted run keeps its finished sections.
    pub(super) fn save(&self, path: &Path) -> anyhow::Result<()> {
        let (temporary, json) = (path.with_extension("tmp"), serde_json::to_vec_pretty(self)?);
        path.parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| fs::write(&temporary, json))
            .and_then(|()| fs::rename(&temporary, path))
            .with_context(|| format!("failed to write {}", path.display()))
    }

    /// Fails if rnacos had an error in any section.
    pub(super) fn check_no_failures(&self) -> anyhow::Result<()> {
        for (section, measured) in &self.sections {
            if let Some((_, note)) = measured
                .notes
                .iter()
                .find(|(server, _)| !matches!(server, Server::Baseline | Server::RNacos | Server::Nacos))
            {
                anyhow::bail!("rnacos {note}; fix the cause, and run again with --sections {section}");
            }
        }
        Ok(())
    }
}

impl SectionResults {
    pub(super) fn new(rounds: usize, parameters: &str) -> Self {
        Self {
            caption: format!("{parameters} Rounds: {rounds}."),
            ..Self::default()
        }
    }

    pub(super) fn record(
        &mut self,
        table: &str,
        server: Server,
        round: usize,
        (label, unit, value): Sample<'_>,
    ) {
        let existing = self
            .rows
            .iter()
            .position(|row| row.table == table && row.label == label);
        let index = existing.unwrap_or_else(|| {
            self.rows.push(Row {
                table: table.to_owned(),
                label: label.to_owned(),
                unit: unit.to_owned(),
                samples: BTreeMap::new(),
            });
            self.rows.len() - 1
        });
        self.rows[index]
            .samples
            .entry(server)
            .or_default()
            .insert(round, value);
    }

    pub(super) fn add_note(&mut self, server: Server, text: String) {
        super::progress(format!("{server} {text}"));
        self.notes.push((server, text));
    }

    /// Adds `count` errors of one kind to the server's total over all rounds.
    pub(super) fn count_errors(&mut self, server: Server, what: &str, count: u64) {
        if count == 0 {
            return;
        }
        let prefix = format!("had {what}: ");
        let earlier = self
            .notes
            .extract_if(.., |(noted, text)| *noted == server && text.starts_with(&prefix));
        let earlier: u64 = earlier
            .filter_map(|(_, text)| text.strip_prefix(&prefix)?.parse::<u64>().ok())
            .sum();
        self.add_note(server, format!("{prefix}{}", earlier + count));
    }

    /// Replaces each sample by its ratio to that of plain rnacos in the same round, whose figures another section has.
    pub(super) fn make_relative(&mut self, table: &str) {
        for row in &mut self.rows {
            let plain = row.samples.remove(&Server::Rnacos).unwrap_or_default();
            for (round, value) in row.samples.values_mut().flatten() {
                let reference = plain.get(round).copied().flatten();
                *value = value
                    .zip(reference)
                    .map(|(value, reference)| 100.0 * value / reference);
            }
            table.clone_into(&mut row.table);
            "%".clone_into(&mut row.unit);
        }
    }

    /// Records an error as a note in the report, so that one failed measurement does not discard all others.
    pub(super) fn ok_or_note_failure<T>(
        &mut self,
        server: Server,
        round: usize,
        what: &str,
        outcome: anyhow::Result<T>,
    ) -> Option<T> {
        if let Err(error) = &outcome {
            super::progress(format!("{server}: {error:#}"));
            self.add_note(server, format!("did not complete round {} ({what})", round + 1));
        }
        outcome.ok()
    }

    pub(super) fn compute_ratios(&self) -> Vec<Ratio> {
        let of_row = |row: &Row| {
            [
                Server::WithLogins,
                Server::Baseline,
                Server::Enforcing,
                Server::Observing,
                Server::RNacos,
            ]
            .map(|against| row.ratio(against))
        };
        self.rows.iter().flat_map(of_row).flatten().collect()
    }
}

impl Row {
    /// Summarizes a server's rounds. A timeout counts as infinite, so that it cannot improve the median.
    pub(super) fn summary(&self, server: Server) -> Option<Summary> {
        Summary::from_values(
            self.samples
                .get(&server)?
                .values()
                .map(|value| value.unwrap_or(f64::INFINITY)),
        )
    }

    fn ratio(&self, against: Server) -> Option<Ratio> {
        let (ours, theirs) = (self.samples.get(&Server::Rnacos)?, self.samples.get(&against)?);
        let ratios = ours
            .iter()
            .filter_map(|(round, value)| Some((*value)? / (*theirs.get(round)?)?));
        let Summary { min, median, max, .. } =
            Summary::from_values(ratios.filter(|ratio| ratio.is_finite()))?;
        Some(Ratio {
            table: self.table.clone(),
            label: self.label.clone(),
            against,
            min,
            median,
            max,
        })
    }
}

impl Server {
    /// The servers that appear in the published benchmarks.
    pub(super) const SHOWN_IN_DOCS: [Self; 6] = [
        Self::Rnacos,
        Self::WithLogins,
        Self::Enforcing,
        Self::Observing,
        Self::RNacos,
        Self::Nacos,
    ];
    pub(super) const SHOWN_IN_README: [Self; 4] = [Self::Rnacos, Self::WithLogins, Self::RNacos, Self::Nacos];
    pub(super) const ALL: [Self; 7] = [
        Self::Rnacos,
        Self::WithLogins,
        Self::Baseline,
        Self::Enforcing,
        Self::Observing,
        Self::RNacos,
        Self::Nacos,
    ];
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Rnacos => "rnacos",
            Self::WithLogins => "rnacos with logins",
            Self::Baseline => "baseline",
            Self::Enforcing => "production, `enforce`",
            Self::Observing => "production, `observe`",
            Self::RNacos => "r-nacos",
            Self::Nacos => "Nacos",
        })
    }
}

/// Formats the section's command-line name, which also marks its place on the benchmarks page.
impl fmt::Display for Section {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}
