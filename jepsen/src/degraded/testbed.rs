//! A cluster with fault injection for disks, links and clocks.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use harness::config_generator::SeededRng;
use tokio::time::sleep;

use super::{DegradedPlan, repair};
use crate::chaos::network::{Network, PartitionMethod};
use crate::cluster::{Cluster, START_TIMEOUT};
use crate::data_dir_image::copy_directory;
use crate::disk::{Disk, SmallVolume};
use crate::node::{Node, NodeSpec};
use crate::secrets;
use crate::session::{ADMIN, CliOutput, PASSWORD, Session, retry, run_rnacos_command};

pub(super) const DNS_PORT: u16 = 5353;
const VOLUME_BYTES: u64 = 200 << 20;
/// Free space left on a volume in the low disk space condition. The server's reserved minimum is a tenth of the volume.
const LOW_FREE_BYTES: u64 = 16 << 20;
const FILLER_FILE: &str = "filler";

/// Backups from which the cluster of each test is initialized.
#[derive(Debug)]
pub(super) struct InitialData {
    server: PathBuf,
    /// The backup from which node 1 is restored. The log then does not begin at entry 1, as in any long-running
    /// cluster.
    backup: PathBuf,
    /// Scheduled backups of another cluster that had the same node ID.
    pub(super) foreign_backups: PathBuf,
}

impl InitialData {
    pub(super) async fn create(server: &Path, directory: &Path) -> anyhow::Result<InitialData> {
        let (backup, foreign_backups) = (directory.join("backup"), directory.join("backups"));
        let mut spec = NodeSpec::cluster(server, 1, directory)?.remove(0);
        configure_node(&mut spec, &foreign_backups);
        let mut node = Node::new(spec);
        node.start()?;
        let admin = retry(START_TIMEOUT, || Session::login(&node.spec, ADMIN)).await?;
        repair::publish_marker_config(&admin).await?;
        admin
            .run_cli(&["backup", &backup.to_string_lossy()])
            .await?
            .require_success()?;
        retry(START_TIMEOUT, async || {
            anyhow::ensure!(
                !super::scheduled_jobs::list_backups(&foreign_backups)?.is_empty(),
                "no scheduled backup was created"
            );
            Ok(())
        })
        .await?;
        node.terminate(START_TIMEOUT).await?;
        Ok(InitialData {
            server: server.to_owned(),
            backup,
            foreign_backups,
        })
    }
}

/// What a fault needs from its cluster.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) node_count: usize,
    /// Whether the affected node is the leader at the start. `None` if it may have either role.
    pub(super) affects_leader: Option<bool>,
    pub(super) has_freezable_disks: bool,
    pub(super) has_fake_clock: bool,
    /// Whether the nodes advertise `nodeID.cluster.test` instead of their addresses.
    pub(super) has_host_names: bool,
    pub(super) settings: &'static [(&'static str, &'static str)],
}

/// The cluster on which one degraded condition is tested. Nodes are identified by index.
#[derive(Debug)]
pub(super) struct Testbed {
    pub(super) cluster: Cluster,
    pub(super) directory: PathBuf,
    /// Index of the node into which the fault is injected.
    pub(super) affected: usize,
    /// The initial leader.
    pub(super) leader: usize,
    pub(super) network: Network,
    cuts: Vec<(usize, usize)>,
    volumes: Vec<SmallVolume>,
    /// The freezable disk of each node, and whether it is frozen.
    disks: Vec<(Disk, bool)>,
}

impl Testbed {
    pub(super) async fn start(
        template: &InitialData,
        directory: &Path,
        plan: &DegradedPlan,
        layout: Layout,
        rng: &mut SeededRng,
    ) -> anyhow::Result<Testbed> {
        let count = layout.node_count;
        let affected = rng.next_below(count);
        let leads = layout.affects_leader.unwrap_or_else(|| rng.chance(50));
        let leader = if leads {
            affected
        } else {
            (affected + 1 + rng.next_below(2)) % count
        };
        let mut specs = NodeSpec::cluster(&template.server, count, directory)?;
        let network = Network::create(PartitionMethod::Namespaces, &mut specs, directory).await?;
        copy_directory(&template.foreign_backups, &directory.join("backups"))?;
        let (mut volumes, mut disks) = (Vec::new(), Vec::new());
        for spec in &mut specs {
            let volume = SmallVolume::mount(spec.directory.join("volume"), VOLUME_BYTES)?;
            spec.data = volume.path().join("db");
            volumes.push(volume);
            if layout.has_freezable_disks {
                let disk = Disk::new(directory, &format!("disk{}", spec.id))?;
                spec.data = disk.path().join("db");
                disks.push((disk, false));
            }
            if layout.has_host_names {
                spec.advertised = format!("node{}.cluster.test:{}", spec.id, spec.grpc);
            }
            add_settings(spec, layout.settings);
            configure_node(spec, &directory.join("backups"));
            secrets::configure_key_file(spec)?;
            spec.extra
                .extend(plan.bug.clone().map(|bug| ("SEEDED_BUG".to_owned(), bug)));
            // A single node keeps the default retention interval, which is its only protection against a wrong clock.
            if count > 1 {
                add_settings(spec, &[("RNACOS_RETENTION_INTERVAL_MS", "2000")]);
            }
        }
        if layout.has_fake_clock {
            use_fake_clock(&mut specs[affected], &plan.library, &directory.join("clock"))?;
        }
        let cluster = Cluster::new(specs);
        let directory = directory.to_owned();
        let mut bed = Testbed {
            cluster,
            directory,
            affected,
            leader,
            network,
            cuts: Vec::new(),
            volumes,
            disks,
        };
        bed.restore_first_node(&template.backup).await?;
        bed.start_stopped_nodes()?;
        bed.wait_until_healthy().await?;
        if count > 1 {
            bed.transfer_leadership().await?;
        }
        Ok(bed)
    }

    async fn transfer_leadership(&self) -> anyhow::Result<String> {
        let transfer = ["cluster", "transfer", &(self.leader + 1).to_string()];
        retry(START_TIMEOUT, async || {
            self.run_admin_command(self.leader, &transfer)
                .await?
                .require_success()
        })
        .await
    }

    pub(super) fn node_spec(&self, node: usize) -> &NodeSpec {
        &self.cluster.nodes[node].spec
    }

    pub(super) fn data_dir(&self, node: usize) -> &Path {
        &self.node_spec(node).data
    }

    pub(super) fn nodes(&self) -> std::ops::Range<usize> {
        0..self.cluster.nodes.len()
    }

    /// Runs a local admin command with the settings of a node.
    pub(super) async fn run_admin_command(
        &self,
        node: usize,
        arguments: &[&str],
    ) -> anyhow::Result<CliOutput> {
        let mut environment = self.node_spec(node).environment();
        environment.retain(|(name, _)| name.starts_with("RNACOS_"));
        run_rnacos_command(self.node_spec(node), environment, arguments).await
    }

    /// Restores a backup into the empty data directory of the node that the others join.
    pub(super) async fn restore_first_node(&self, backup: &Path) -> anyhow::Result<()> {
        self.run_admin_command(0, &["restore", &backup.to_string_lossy()])
            .await?
            .require_success()?;
        // Delete the `naming` file, which would make the restored node wait 15 s for the old cluster's clients.
        Ok(fs::remove_file(self.data_dir(0).join("naming"))?)
    }

    /// Waits until all nodes are healthy voters.
    pub(super) async fn wait_until_healthy(&self) -> anyhow::Result<()> {
        retry(START_TIMEOUT, async || self.check_healthy().await).await
    }

    pub(super) async fn check_healthy(&self) -> anyhow::Result<()> {
        self.require_healthy_voters().await?.require_success().map(drop)
    }

    /// Checks that all nodes are voters and pass their health check. Returns the output of `cluster status`, which may
    /// still report a problem.
    pub(super) async fn require_healthy_voters(&self) -> anyhow::Result<CliOutput> {
        for node in self.nodes() {
            Session::anonymous(self.node_spec(node))
                .request_ok("GET", "/health", &[])
                .await?;
        }
        let status = self.run_admin_command(0, &["cluster", "status"]).await?;
        anyhow::ensure!(!status.text.contains("learner"), "{}", status.text);
        Ok(status)
    }

    pub(super) async fn stop(&mut self, node: usize) -> anyhow::Result<()> {
        let status = self.cluster.nodes[node].terminate(START_TIMEOUT).await?;
        status.map(drop).context("timed out waiting for a node to stop")
    }

    pub(super) fn start_stopped_nodes(&mut self) -> anyhow::Result<()> {
        for node in &mut self.cluster.nodes {
            if node.pid().is_none() {
                node.start()?;
            }
        }
        Ok(())
    }

    /// Fills the volumes of these nodes until their free space is below the reserved minimum, and waits until the nodes
    /// detect this.
    pub(super) async fn fill_volumes(&self, nodes: &[usize]) -> anyhow::Result<()> {
        for volume in nodes.iter().map(|node| &self.volumes[*node]) {
            let filler = fs::File::create(volume.path().join(FILLER_FILE))?;
            rustix::fs::fallocate(
                filler,
                rustix::fs::FallocateFlags::empty(),
                0,
                volume.free_bytes()? - LOW_FREE_BYTES,
            )?;
        }
        for node in nodes {
            retry(START_TIMEOUT, async || {
                let space = self.cluster.nodes[*node]
                    .client(Duration::from_secs(3))
                    .fetch_metric("rnacos_disk_space")
                    .await;
                anyhow::ensure!(space == Some(1.0), "the node did not detect low disk space");
                Ok(())
            })
            .await?;
        }
        // Wait for the next heartbeat, from which the leader learns about the low disk space.
        sleep(Duration::from_secs(1)).await;
        Ok(())
    }

    pub(super) fn freeze_disk(&mut self, node: usize, is_frozen: bool) -> anyhow::Result<()> {
        if let Some((disk, state)) = self.disks.get_mut(node).filter(|(_, state)| *state != is_frozen) {
            disk.set_frozen(is_frozen)?;
            *state = is_frozen;
        }
        Ok(())
    }

    pub(super) fn cut_link(&mut self, from: usize, to: usize) -> anyhow::Result<()> {
        self.cuts.push((from, to));
        self.network.cut(from, to)
    }

    /// Cuts a link in both directions, or undoes one such cut.
    pub(super) fn set_link_cut(&mut self, one: usize, other: usize, is_cut: bool) -> anyhow::Result<()> {
        [(one, other), (other, one)]
            .into_iter()
            .try_for_each(|(from, to)| match is_cut {
                true => self.cut_link(from, to),
                false => self.network.heal(from, to),
            })
    }

    pub(super) fn isolate(&mut self, node: usize) -> anyhow::Result<()> {
        for other in self.nodes().filter(|other| *other != node) {
            self.set_link_cut(node, other, true)?;
        }
        Ok(())
    }

    /// Sets the clock of the affected node.
    pub(super) fn set_clock(&self, offset_seconds: i64) -> anyhow::Result<()> {
        // Write to a temporary file first, so that the server never reads a partial clock file.
        let draft = self.directory.join("clock.new");
        write!(fs::File::create(&draft)?, "{offset_seconds:+}")?;
        Ok(fs::rename(draft, self.directory.join("clock"))?)
    }

    /// Repairs all disks, links and clocks.
    pub(super) fn heal(&mut self) -> anyhow::Result<()> {
        self.nodes().try_for_each(|node| self.freeze_disk(node, false))?;
        for (from, to) in std::mem::take(&mut self.cuts) {
            self.network.heal(from, to)?;
        }
        for volume in &self.volumes {
            fs::File::create(volume.path().join(FILLER_FILE))?;
        }
        self.set_clock(0)
    }
}

impl Drop for Testbed {
    fn drop(&mut self) {
        // A process cannot be killed while it waits for a frozen file system.
        if let Err(error) = self.nodes().try_for_each(|node| self.freeze_disk(node, false)) {
            crate::verdict::log_progress(format!("the disk is still frozen: {error:#}"));
        }
    }
}

fn configure_node(spec: &mut NodeSpec, backups: &Path) {
    let host = spec.host.to_string();
    add_settings(
        spec,
        &[
            ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
            ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
            // Raise the failed login limit: revoked users deliberately try to log in from the same address as all other
            // users.
            ("RNACOS_LOGIN_FAILURES_PER_MINUTE", "10000"),
            ("RNACOS_DNS_HOST", &host),
            ("RNACOS_DNS_PORT", &DNS_PORT.to_string()),
            ("RNACOS_DNS_NAMESPACES", "public"),
            ("RNACOS_BACKUP_DIR", &backups.to_string_lossy()),
            ("RNACOS_BACKUP_EVERY", "1m"),
            ("RNACOS_BACKUP_KEEP", "1"),
        ],
    );
}

fn use_fake_clock(spec: &mut NodeSpec, library: &Path, file: &Path) -> std::io::Result<()> {
    add_settings(
        spec,
        &[
            ("LD_PRELOAD", &library.to_string_lossy()),
            ("FAKETIME_TIMESTAMP_FILE", &file.to_string_lossy()),
            ("FAKETIME_CACHE_DURATION", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ],
    );
    fs::write(file, "+0")
}

fn add_settings(spec: &mut NodeSpec, settings: &[(&str, &str)]) {
    let settings = settings
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    spec.extra.extend(settings);
}
