//! Measures the memory per config, instance and listener.
//!
//! Each kind needs a fresh node, because a process reuses freed memory. Nacos is skipped, because its heap has a fixed
//! size.

use std::time::Duration;

use anyhow::Context as _;
use harness::load::{LoadPlan, Workload};
use harness::procfs;

use super::results::{Sample, SectionResults, Server};
use super::servers::{Servers, Topology};
use super::tables::with_thousands_separators;
use super::{ReportOptions, operations, progress};
use crate::capacity::{self, CapacityCase, CapacityPlan};
use crate::compared_servers::RunningServer;
use crate::footprint;
use crate::naming::bulk_registration::{BulkRegistrationPlan, RegistrationProtocol, register_and_measure};

const LISTENERS_PER_CLIENT: usize = 100;

#[derive(Debug, Clone, Copy)]
enum MeasuredResource {
    Configs,
    Instances,
    Listeners,
}

pub(super) async fn measure(
    options: &ReportOptions,
    servers: &mut Servers,
) -> anyhow::Result<SectionResults> {
    let (count, settle) = (
        with_thousands_separators(options.memory_items as u64),
        options.settle.as_secs_f64(),
    );
    let parameters = format!(
        "The node has {count} items of one kind. Configs and instances are measured after {settle} s."
    );
    let mut results = SectionResults::new(options.rounds, &parameters);
    for (round, server) in servers.measurement_order(Topology::SingleNode, options.rounds) {
        if server == Server::Nacos {
            continue;
        }
        for kind in [
            MeasuredResource::Configs,
            MeasuredResource::Instances,
            MeasuredResource::Listeners,
        ] {
            let running = servers
                .start_fresh_or_resume(Topology::SingleNode, server)
                .await?;
            let (what, outcome) = match kind {
                MeasuredResource::Configs => ("configs", measure_config_memory(options, running).await),
                MeasuredResource::Instances => ("instances", measure_instance_memory(options, running).await),
                MeasuredResource::Listeners => ("listeners", measure_listener_memory(options, running).await),
            };
            progress(format!("{server}: measured the memory of {what}"));
            for sample in results
                .ok_or_note_failure(server, round, what, outcome)
                .into_iter()
                .flatten()
            {
                results.record("Resident memory", server, round, sample);
            }
        }
    }
    Ok(results)
}

async fn measure_config_memory(
    options: &ReportOptions,
    server: &RunningServer,
) -> anyhow::Result<Vec<Sample<'static>>> {
    let plan = LoadPlan {
        keys: options.memory_items as u32,
        ..operations::load_plan(server, Workload::Read, Duration::ZERO, 0)
    };
    let empty_mib = procfs::usage(&plan.pids)?.rss_bytes as f64 / f64::from(1 << 20);
    let anonymous_mib = procfs::anonymous_rss_bytes(&plan.pids)? as f64 / f64::from(1 << 20);
    let full = footprint::publish_configs_and_measure(&plan, server.directory(0), options.settle).await?;
    anyhow::ensure!(
        full.unreadable == 0,
        "configs that could not be read back: {}",
        full.unreadable
    );
    let kib_each = (full.rss_mib - empty_mib) * 1_024.0 / f64::from(plan.keys);
    Ok(vec![
        ("empty node", "MiB", Some(empty_mib)),
        (
            "empty node, without the pages of the binary",
            "MiB",
            Some(anonymous_mib),
        ),
        ("per config of 1 KiB", "KiB", Some(kib_each)),
    ])
}

async fn measure_instance_memory(
    options: &ReportOptions,
    server: &RunningServer,
) -> anyhow::Result<Vec<Sample<'static>>> {
    let instances = options.memory_items as u32;
    let plan = BulkRegistrationPlan {
        name: server.peer.name.clone(),
        addresses: server.addresses.clone(),
        pids: server.pids(),
        protocol: RegistrationProtocol::Grpc,
        instances,
        services: instances.div_ceil(10),
        connections: 20,
        settle: options.settle,
        idle_period: Duration::ZERO,
    };
    let full = register_and_measure(plan).await?.finish();
    anyhow::ensure!(
        full.missing == 0,
        "instances that were not listed: {}",
        full.missing
    );
    Ok(vec![
        ("per instance", "bytes", Some(full.rss_bytes_per_instance)),
        (
            "per instance, before its list is read",
            "bytes",
            Some(full.rss_bytes_per_unread_instance),
        ),
    ])
}

async fn measure_listener_memory(
    options: &ReportOptions,
    server: &RunningServer,
) -> anyhow::Result<Vec<Sample<'static>>> {
    let plan = CapacityPlan {
        address: server.addresses[0].parse()?,
        pids: server.pids(),
        scale: options.memory_items as f64 / (LISTENERS_PER_CLIENT * capacity::WATCHING_CLIENTS) as f64,
        items_per_owner: Some(LISTENERS_PER_CLIENT),
        own_names: false,
        metadata_bytes: 0,
        offers_gzip: false,
    };
    let figures = capacity::run(CapacityCase::Listeners, &plan).await?.figures;
    let figure = |label| {
        let found = figures.iter().find(|(name, _)| *name == label);
        found
            .map(|(_, value)| *value)
            .with_context(|| format!("the result {label:?} is missing"))
    };
    Ok(vec![
        (
            "per gRPC client",
            "KiB",
            Some(figure(capacity::KIB_PER_CLIENT_LABEL)?),
        ),
        (
            "per listener",
            "bytes",
            Some(figure(capacity::BYTES_PER_WATCH_LABEL)?),
        ),
    ])
}
