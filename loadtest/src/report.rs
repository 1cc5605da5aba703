//! Measures the published benchmarks, and writes them to the documentation.
//!
//! `servers` starts the compared servers. `operations`, `applications`, `push`, `fleet`, `memory` and `replication` measure them
//! in alternating rounds, and record one sample per round in `results`. `tables` renders the samples, and `pages`
//! updates the files.

mod applications;
mod environment;
mod fleet;
mod memory;
mod operations;
mod options;
mod pages;
mod production;
mod push;
mod replication;
mod results;
mod servers;
mod tables;

use std::io::Write as _;
use std::time::Instant;

use clap::ValueEnum as _;

use self::environment::Environment;
pub use self::options::ReportOptions;
use self::results::{Results, Section, SectionResults};
use self::servers::{Servers, Topology};

/// Measures the selected sections, prints them, and updates the pages.
pub async fn run(options: &ReportOptions) -> anyhow::Result<()> {
    let mut results = Results::load(&options.results)?;
    if options.render {
        anyhow::ensure!(
            !results.sections.is_empty(),
            "{} has no results; run without --render first",
            options.results.display()
        );
        for (section, measured) in &results.sections {
            writeln!(
                std::io::stdout(),
                "{}",
                tables::render_for_terminal(*section, measured)
            )?;
        }
    } else {
        Box::pin(measure(options, &mut results)).await?;
    }
    results.check_no_failures()?;
    if !options.no_pages {
        pages::update(&results)?;
    }
    Ok(())
}

async fn measure(options: &ReportOptions, results: &mut Results) -> anyhow::Result<()> {
    let mut servers = Servers::new(options)?;
    let mut environment = Environment::detect(options)?;
    let is_selected = |section: &Section| options.sections.is_empty() || options.sections.contains(section);
    for section in Section::value_variants().iter().copied().filter(is_selected) {
        let started = Instant::now();
        let mut measured = Box::pin(measure_section(section, options, &mut servers)).await?;
        environment.versions.extend(servers.nacos_version());
        measured.environment = environment.clone();
        measured.ratios = measured.compute_ratios();
        let text = tables::render_for_terminal(section, &measured);
        results.sections.insert(section, measured);
        results.save(&options.results)?;
        writeln!(std::io::stdout(), "{text}")?;
        progress(format!("measured {section} in {} s", started.elapsed().as_secs()));
    }
    Ok(())
}

async fn measure_section(
    section: Section,
    options: &ReportOptions,
    servers: &mut Servers,
) -> anyhow::Result<SectionResults> {
    let results = match section {
        Section::Operations => operations::measure(options, servers, Topology::SingleNode).await,
        Section::Applications => applications::measure(options, servers, Topology::SingleNode).await,
        Section::Push => push::measure(options, servers).await,
        Section::ConfigChange => fleet::measure_config_change(options, servers).await,
        Section::Redeployment => fleet::measure_redeployment(options, servers).await,
        Section::Memory => memory::measure(options, servers).await,
        Section::Production => operations::measure(options, servers, Topology::Production).await,
        Section::Replication => replication::measure(options).await,
        Section::ClusterOperations => operations::measure(options, servers, Topology::Cluster).await,
        Section::ClusterApplications => applications::measure(options, servers, Topology::Cluster).await,
    };
    servers.stop_all_except_nacos();
    results
}

/// Prints a progress line to stderr, so that stdout contains only the results.
fn progress(line: impl std::fmt::Display) {
    drop(writeln!(std::io::stderr(), "{line}"));
}
