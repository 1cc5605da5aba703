//! The initial data directories of the fault cases, and the responses that a node must return for them. Both are
//! produced by real nodes.

use std::fmt;
use std::path::Path;

use anyhow::Context as _;
use clap::ValueEnum as _;
use harness::http::encode_form;
use harness::load::CONFIGS_PATH;
use tokio::time::{Instant, sleep};

use crate::api::{Client, GROUP, Outcome, Reply};
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::data_dir_image::{self, DataDirImage, is_sst_file, is_wal_file};
use crate::node::{NodeSpec, POLL_INTERVAL};

/// A substring of old config versions that occurs in no current content.
pub const OLD_VERSION_MARKER: &str = "an-old-text";

/// A substring of the audit row of each publish.
pub const AUDIT_ROW_MARKER: &str = "config.publish";

const CONFIG_COUNT: usize = 5;

/// Size of an old config version. It is larger than an SST block, and all old versions together make the log database
/// flush an SST file.
const OLD_VERSION_BYTES: usize = 20_000;

/// Number of small writes, whose audit rows fill several blocks.
const AUDITED_WRITES: usize = 200;

/// Maximum number of megabytes to write until the log is compacted and has several WAL files.
const MEGABYTES_UNTIL_COMPACTION_MAX: usize = 250;

/// Offset of the synced log index in each of the two slots of the log checkpoint file
/// (`docs/internals/storage-format.md`).
const SYNCED_INDEX_OFFSETS: [usize; 2] = [84, 4_096 + 84];

const SAMPLE_NODE_SETTINGS: [(&str, &str); 2] = [
    // Disable console authentication, because the test reads the audit log through the console API.
    ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
    ("RNACOS_CONFIG_HISTORY_MAX", "6"),
];

/// The kinds of data directory into which faults are injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum SampleKind {
    /// A single node that was stopped gracefully. Its log is complete, so it can rebuild the state.
    Lone,
    /// One of three nodes, stopped gracefully, with a complete log.
    Member,
    /// A single node that was killed. Its log is compacted and has several WAL files. These cases take longer.
    LoneCut,
    /// One of three nodes, killed, with a compacted log.
    MemberCut,
}

impl SampleKind {
    /// True if no other node has the data.
    #[must_use]
    pub fn is_single_node(self) -> bool {
        matches!(self, Self::Lone | Self::LoneCut)
    }
}

impl fmt::Display for SampleKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

/// A request, and the response of the intact node.
#[derive(Debug, Clone)]
pub struct ExpectedResponse {
    /// Path and query.
    pub target: String,
    /// The expected response.
    pub reply: Reply,
}

impl ExpectedResponse {
    /// Returns the request for a config, and the expected response with this content.
    #[must_use]
    pub fn for_config(key: &str, content: &str) -> Self {
        let (status, body) = (200, content.to_owned());
        Self {
            target: config_request_path(key),
            reply: Reply { status, body },
        }
    }
}

/// The data directories of a stopped cluster. Faults are injected into its last node.
#[derive(Debug)]
pub struct SampleDataDirs {
    /// The other nodes and their data directories.
    pub others: Vec<(NodeSpec, DataDirImage)>,
    /// The node into which faults are injected.
    pub spec: NodeSpec,
    image: DataDirImage,
    /// Requests for all configs, including a deleted one.
    pub configs: Vec<ExpectedResponse>,
    /// Requests for the config history and the audit log.
    pub records: Vec<ExpectedResponse>,
}

impl SampleDataDirs {
    /// Starts these nodes, writes data to them, and stops them.
    pub async fn write(mut specs: Vec<NodeSpec>, shape: SampleKind) -> anyhow::Result<Self> {
        for spec in &mut specs {
            spec.extra = SAMPLE_NODE_SETTINGS
                .map(|(name, value)| (name.into(), value.into()))
                .into();
        }
        let spec = specs.last().context("no node")?.clone();
        let mut cluster = Cluster::bootstrap(specs).await?;
        let mut client = Client::new(spec.address(), START_TIMEOUT);
        write_old_data(&mut client).await?;
        wait_for_log_flush(&spec.data).await?;
        // Each shutdown flushes another SST file of the state database.
        for round in ["second", "present"] {
            stop(&mut cluster).await?;
            cluster.restart_and_resume_all(START_TIMEOUT).await?;
            client = Client::new(spec.address(), START_TIMEOUT);
            for number in 0..CONFIG_COUNT {
                publish(
                    &mut client,
                    &data_id(number),
                    &format!("{round} text of {number}"),
                )
                .await?;
            }
        }
        let is_cut = matches!(shape, SampleKind::LoneCut | SampleKind::MemberCut);
        if is_cut {
            write_until_compacted(&mut client, &spec.data).await?;
        }
        publish(
            &mut client,
            &data_id(CONFIG_COUNT),
            "content of a config that will be deleted",
        )
        .await?;
        let removed = client.remove(&data_id(CONFIG_COUNT)).await;
        anyhow::ensure!(removed.is_success(), "failed to delete a config: {removed:?}");
        cluster.wait_until_converged(HEAL_TIMEOUT).await?;
        let (configs, records) = (
            record_config_responses(&mut client).await?,
            record_history_and_audit_responses(&mut client).await?,
        );
        if is_cut {
            wait_for_fsync_position(&mut client, &spec.data).await?;
            cluster.kill(&(0..cluster.nodes.len()).collect::<Vec<_>>())?;
        } else {
            stop(&mut cluster).await?;
        }
        let mut others = Vec::new();
        for node in cluster.nodes {
            others.push((node.spec.clone(), DataDirImage::read(&node.spec.data)?));
        }
        let (_, image) = others.pop().context("no node")?;
        Ok(Self {
            others,
            spec,
            image,
            configs,
            records,
        })
    }

    /// Image of the last node's data directory, into which faults are injected.
    #[must_use]
    pub fn image(&self) -> &DataDirImage {
        &self.image
    }
}

impl fmt::Display for SampleDataDirs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |database: &str, is_kind: fn(&Path) -> bool| {
            let paths = self.image.files.keys();
            paths
                .filter(|path| path.starts_with(database) && is_kind(path))
                .count()
        };
        write!(
            f,
            "{} files; {} state SST files, {} log SST files and {} WAL files",
            self.image.files.len(),
            count("state", is_sst_file),
            count("wal", is_sst_file),
            count("wal", is_wal_file)
        )
    }
}

fn data_id(number: usize) -> String {
    format!("sample.{number}")
}

fn config_request_path(key: &str) -> String {
    format!(
        "{CONFIGS_PATH}?{}",
        encode_form(&[("dataId", key), ("group", GROUP)])
    )
}

/// Publishes a config. Retries if it is rejected, since a busy machine can cause an election.
async fn publish(client: &mut Client, key: &str, content: &str) -> anyhow::Result<()> {
    let deadline = Instant::now() + HEAL_TIMEOUT;
    loop {
        match client.publish(key, content).await {
            Outcome::Done(()) => return Ok(()),
            failed => anyhow::ensure!(Instant::now() < deadline, "failed to publish {key}: {failed:?}"),
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn write_old_data(client: &mut Client) -> anyhow::Result<()> {
    for version in 0..3 {
        for number in 0..CONFIG_COUNT {
            let text = format!(
                "{version} {OLD_VERSION_MARKER} {number} {}",
                "x".repeat(OLD_VERSION_BYTES)
            );
            publish(client, &data_id(number), &text).await?;
        }
    }
    let long_key = format!("sample.{}", "a".repeat(200));
    for version in 0..AUDITED_WRITES {
        publish(client, &long_key, &version.to_string()).await?;
    }
    Ok(())
}

/// Waits for the log database to flush an SST file, which it does after ten seconds without writes.
async fn wait_for_log_flush(dir: &Path) -> anyhow::Result<()> {
    let deadline = Instant::now() + HEAL_TIMEOUT;
    // Ignore keyspace 0: it stores the list of keyspaces, and always has SST files.
    let has_entries = |path: &Path| is_sst_file(path) && !path.starts_with("keyspaces/0");
    while data_dir_image::count_files(dir, "wal", has_entries)? == 0 {
        anyhow::ensure!(
            Instant::now() < deadline,
            "the log of an idle node was not flushed to an SST file"
        );
        sleep(POLL_INTERVAL * 10).await;
    }
    Ok(())
}

/// Waits until the recorded fsync position has caught up with the log. Only then can corruption be distinguished from
/// an interrupted write.
async fn wait_for_fsync_position(client: &mut Client, dir: &Path) -> anyhow::Result<()> {
    let deadline = Instant::now() + HEAL_TIMEOUT;
    loop {
        let last = client.fetch_metric("rnacos_raft_last_index").await;
        let mark = std::fs::read(dir.join("mark"))?;
        let synced = |offset: usize| {
            let index = u64::from_le_bytes(*mark.get(offset..)?.first_chunk()?);
            u32::try_from(index).ok().map(f64::from)
        };
        if last.is_some() && SYNCED_INDEX_OFFSETS.map(synced).contains(&last) {
            return Ok(());
        }
        anyhow::ensure!(
            Instant::now() < deadline,
            "the recorded fsync position has not reached entry {last:?}"
        );
        sleep(POLL_INTERVAL).await;
    }
}

async fn write_until_compacted(client: &mut Client, dir: &Path) -> anyhow::Result<()> {
    let filler = "x".repeat(1_000_000);
    let mut is_cut = false;
    for version in 0..MEGABYTES_UNTIL_COMPACTION_MAX {
        publish(client, "large", &format!("{version}{filler}")).await?;
        is_cut = client
            .fetch_metric("rnacos_raft_base_index")
            .await
            .is_some_and(|base| base > 0.0);
        if is_cut && data_dir_image::count_files(dir, "wal", is_wal_file)? > 1 {
            break;
        }
    }
    anyhow::ensure!(
        is_cut,
        "the log was not truncated after {MEGABYTES_UNTIL_COMPACTION_MAX} MB"
    );
    Ok(())
}

async fn stop(cluster: &mut Cluster) -> anyhow::Result<()> {
    cluster.wait_until_converged(HEAL_TIMEOUT).await?;
    for node in &mut cluster.nodes {
        node.send_sigterm()?;
    }
    for node in &mut cluster.nodes {
        let status = node.wait_for_exit(START_TIMEOUT).await?;
        let is_clean = status.is_some_and(|status| status.success());
        anyhow::ensure!(is_clean, "node {} after SIGTERM: {status:?}", node.spec.id);
    }
    Ok(())
}

/// Queries the intact node, and records its response as the expected one. The response must have this status and
/// contain `part`.
async fn record_response(
    client: &mut Client,
    target: String,
    status: u16,
    part: &str,
) -> anyhow::Result<ExpectedResponse> {
    match client.call("GET", &target).await {
        Outcome::Done(reply) if reply.status == status && reply.body.contains(part) => {
            Ok(ExpectedResponse { target, reply })
        }
        other => anyhow::bail!("{target}: {other:?}"),
    }
}

async fn record_config_responses(client: &mut Client) -> anyhow::Result<Vec<ExpectedResponse>> {
    let mut questions = Vec::new();
    for number in 0..CONFIG_COUNT {
        questions.push(ExpectedResponse::for_config(
            &data_id(number),
            &format!("present text of {number}"),
        ));
    }
    questions.push(record_response(client, config_request_path(&data_id(CONFIG_COUNT)), 404, "").await?);
    if let Outcome::Done(Some(content)) = client.get("large", true).await {
        questions.push(ExpectedResponse::for_config("large", &content));
    }
    Ok(questions)
}

async fn record_history_and_audit_responses(client: &mut Client) -> anyhow::Result<Vec<ExpectedResponse>> {
    let audit = "/nacos/v3/console/rnacos/audit/export?target=sample.".to_owned();
    let mut questions = vec![record_response(client, audit, 200, AUDIT_ROW_MARKER).await?];
    for key in (0..=CONFIG_COUNT).map(data_id) {
        let history = format!(
            "/nacos/v1/cs/history?{}",
            encode_form(&[("dataId", &key), ("group", GROUP)])
        );
        let list = record_response(client, format!("{history}&search=accurate"), 200, &key).await?;
        let page: serde_json::Value = serde_json::from_str(&list.reply.body)?;
        for row in page["pageItems"]
            .as_array()
            .context("the history response contains no rows")?
        {
            let id = row["id"].to_string();
            questions.push(
                record_response(
                    client,
                    format!("{history}&nid={}", id.trim_matches('"')),
                    200,
                    "text",
                )
                .await?,
            );
        }
        questions.push(list);
    }
    Ok(questions)
}
