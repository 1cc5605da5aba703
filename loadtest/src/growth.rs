//! Measures how the costs of writes, list pages and memory grow with the number of configs.
//!
//! The costs should not rise between 100,000 and a million configs. Even the CPU time of a request can double within
//! minutes on a shared machine, so a node cannot be compared with its own earlier results. Instead, a large node and a
//! small reference node receive the same requests in short alternating batches (slices), and only the ratio of their
//! costs is evaluated.

use harness::procfs;

mod server;
mod verdict;

pub use self::server::GrowingServer;
use self::server::Query;
pub use self::verdict::{
    COST_GROWTH_RATIO_MAX, Cost, GrowthStep, HISTORY_GROWTH_RATIO_MAX, excessive_growth,
};
use crate::statistics::alternating_order;

/// Number of final growth steps that are measured. Their median is not affected by one step with a full compaction.
pub const MEASURED_STEPS: u32 = 3;

/// Number of writes in one slice, the batch sent to a node before switching to the other node.
const WRITES_PER_SAMPLE: u32 = 1_000;

/// Number of request batches (slices) per node and growth step, for updates and for each query type.
const UPDATE_SAMPLE_COUNT: usize = 30;
const QUERY_SAMPLE_COUNT: usize = 20;

const QUERIES: [(Query, &str); 5] = [
    (Query::FirstPage, "first page"),
    (Query::MiddlePage, "middle page"),
    (Query::ExactSearch, "exact search"),
    (Query::DataIdSearch, "search by Data ID"),
    (Query::History, verdict::HISTORY_QUERY_LABEL),
];

/// The large node, then the reference node.
pub type NodePair<'a> = [&'a mut GrowingServer; 2];

/// Adds `count` configs to the large node and to the empty reference node, and compares all costs.
pub async fn grow_and_compare(mut nodes: NodePair<'_>, count: u32) -> anyhow::Result<GrowthStep> {
    let insert = compare_inserts(&mut nodes, count).await?;
    let mut step = compare_populated_nodes(nodes, QUERY_SAMPLE_COUNT).await?;
    step.costs.insert(0, insert);
    Ok(step)
}

/// Compares a node restored from a backup with a populated reference node. This one step takes as many query samples as
/// all measured growth steps together.
pub async fn compare_restored_node(nodes: NodePair<'_>) -> anyhow::Result<GrowthStep> {
    compare_populated_nodes(nodes, QUERY_SAMPLE_COUNT * MEASURED_STEPS as usize).await
}

/// Compares the cost of inserts by total CPU time, because a median over batches would exclude flushes and compactions.
async fn compare_inserts(nodes: &mut NodePair<'_>, count: u32) -> anyhow::Result<Cost> {
    let cpu_us =
        |node: &GrowingServer| procfs::usage(&node.plan.pids).map(|usage| usage.cpu.as_secs_f64() * 1e6);
    wait_until_idle(nodes).await?;
    let before = [cpu_us(nodes[0])?, cpu_us(nodes[1])?];
    for (slice, inserted) in (0..count).step_by(WRITES_PER_SAMPLE as usize).enumerate() {
        for index in alternating_order(2, slice) {
            nodes[index]
                .insert(WRITES_PER_SAMPLE.min(count - inserted))
                .await?;
        }
    }
    wait_until_idle(nodes).await?;
    let used = [cpu_us(nodes[0])? - before[0], cpu_us(nodes[1])? - before[1]];
    Ok(Cost::from_pairs(
        "insert",
        &[used.map(|total| total / f64::from(count))],
    ))
}

async fn compare_populated_nodes(nodes: NodePair<'_>, query_slices: usize) -> anyhow::Result<GrowthStep> {
    wait_until_idle(&nodes).await?;
    let memory = [nodes[0].bytes_per_config()?, nodes[1].bytes_per_config()?];
    // Limit the number of updates, so that the reference node stays small.
    let writes = WRITES_PER_SAMPLE.min(nodes[1].filled.div_ceil(100));
    let mut updates = [[0.0; 2]; UPDATE_SAMPLE_COUNT];
    for (slice, pair) in updates.iter_mut().enumerate() {
        for index in alternating_order(2, slice) {
            pair[index] = nodes[index].sample_update(writes).await?;
        }
    }
    wait_until_idle(&nodes).await?;
    // Interleave the query types too, so that a short load spike does not affect all samples of one type.
    let mut queries = QUERIES.map(|(query, name)| (query, name, vec![[0.0; 2]; query_slices]));
    for slice in 0..query_slices {
        for (query, _, pairs) in &mut queries {
            for index in alternating_order(2, slice) {
                pairs[slice][index] = nodes[index].sample_query(*query).await?;
            }
        }
    }
    let mut costs = vec![Cost::from_pairs("update", &updates)];
    costs.extend(queries.map(|(_, name, pairs)| Cost::from_pairs(name, &pairs)));
    costs.push(Cost::from_pairs("memory", &[memory]));
    Ok(GrowthStep {
        name: nodes[0].name.clone(),
        configs: nodes[0].filled,
        costs,
    })
}

async fn wait_until_idle([large, reference]: &NodePair<'_>) -> anyhow::Result<()> {
    tokio::try_join!(large.wait_for_idle(), reference.wait_for_idle()).map(drop)
}
