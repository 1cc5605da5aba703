//! Corrupts two members, and follows the runbook `docs/operations/runbooks/members-corrupt.md`.

use std::fs;
use std::path::Path;

use anyhow::Context as _;
use harness::config_generator::SeededRng;

use super::testbed::Testbed;
use crate::session::Session;

/// Prefix of a config's content, used to locate the config in a table file.
const CONTENT_MARKER: &str = "DAMAGE-HERE";

pub(super) async fn publish_marker_config(admin: &Session) -> anyhow::Result<()> {
    let mut rng = SeededRng::new(1);
    let mut random = |words| {
        (0..words)
            .map(|_| format!("{:016x}", rng.next_u64()))
            .collect::<String>()
    };
    let marker = ("marker".to_owned(), format!("{CONTENT_MARKER}{}", random(250)));
    let others: Vec<_> = (0..50)
        .map(|number| (format!("other-{number}"), random(125)))
        .collect();
    for (key, content) in others.into_iter().chain([marker]) {
        let written = admin.write(&key, Some(&content)).await;
        anyhow::ensure!(written.is_success(), "{written:?}");
    }
    Ok(())
}

/// Stops the two running nodes, and flips a bit in each node's state database.
pub(super) async fn corrupt_other_nodes(bed: &mut Testbed) -> anyhow::Result<()> {
    let others: Vec<usize> = bed.nodes().filter(|node| *node != bed.affected).collect();
    for node in &others {
        bed.stop(*node).await?;
    }
    for node in others {
        flip_bit(&bed.data_dir(node).join("state/keyspaces/1/tables"))?;
        // Delete the snapshots, as a node itself does once its log is compacted beyond them.
        for snapshot in fs::read_dir(bed.data_dir(node).join("snapshots"))? {
            fs::remove_file(snapshot?.path())?;
        }
    }
    Ok(())
}

fn flip_bit(tables: &Path) -> anyhow::Result<()> {
    for entry in fs::read_dir(tables)? {
        let path = entry?.path();
        let mut bytes = fs::read(&path)?;
        if let Some(at) = memchr::memmem::find(&bytes, CONTENT_MARKER.as_bytes()) {
            bytes[at] ^= 1;
            return Ok(fs::write(path, bytes)?);
        }
    }
    anyhow::bail!("no table file in {} contains the marker config", tables.display())
}

pub(super) async fn follow_runbook(bed: &mut Testbed) -> anyhow::Result<()> {
    let intact = bed.affected;
    let status = bed.run_admin_command(intact, &["cluster", "status"]).await?.text;
    anyhow::ensure!(
        status.contains("runbooks/members-corrupt.md"),
        "`cluster status` does not mention the runbook: {status}"
    );
    let (_, log) = status
        .lines()
        .filter_map(parse_quarantined_log_line)
        .max()
        .with_context(|| format!("`cluster status` does not mention a quarantined log: {status}"))?;
    for node in bed.nodes() {
        bed.stop(node).await?;
    }
    bed.run_admin_command(intact, &["recover", "force-single", "--with-log", log, "--yes"])
        .await?
        .require_success()?;
    let address = bed.node_spec(intact).advertised.clone();
    for node in bed.nodes().filter(|node| *node != intact) {
        fs::rename(bed.data_dir(node), bed.data_dir(node).with_extension("damaged"))?;
        bed.cluster.nodes[node].spec.join = Some(address.clone());
    }
    bed.start_stopped_nodes()
}

/// Parses "the log PATH reaches entry INDEX of term TERM". Returns the term and the index, and the path.
fn parse_quarantined_log_line(line: &str) -> Option<((u64, u64), &str)> {
    let (path, position) = line.split_once("the log ")?.1.split_once(" ends at entry ")?;
    let (index, term) = position.split_once(" of term ")?;
    Some(((term.trim().parse().ok()?, index.parse().ok()?), path))
}
