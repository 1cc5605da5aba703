//! The disks of a chaos run: one image file per node, used to simulate power failures and full disks.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::disk::Disk;
use crate::node::NodeSpec;

/// How long servers keep running after their disk has failed, before they are killed. This is long enough for a server
/// that ignores fsync errors to acknowledge a write.
const FAILED_DISK_KILL_DELAY: Duration = Duration::from_millis(200);

/// How long disks stall before their power is cut. This is too short for an election.
const STALL_DURATION: Duration = Duration::from_millis(200);

/// One disk per node, if disks can be mounted.
#[derive(Debug, Default)]
pub struct Disks {
    disks: Vec<Disk>,
    /// Nodes whose disk has no power. They cannot be started.
    off: BTreeSet<usize>,
}

impl Disks {
    /// Mounts one disk per node under `directory`, and puts the data directories on them. Requires root and loop
    /// devices.
    pub fn mount(specs: &mut [NodeSpec], directory: &Path) -> anyhow::Result<Self> {
        let mut disks = Vec::new();
        for place in 1..=specs.len() {
            disks.push(Disk::new(directory, &format!("disk{place}"))?);
        }
        for (spec, disk) in specs.iter_mut().zip(&disks) {
            spec.data = disk.path().join("db");
        }
        Ok(Self {
            disks,
            off: BTreeSet::new(),
        })
    }

    /// True if the disk of this node has power, or the node uses no disk of its own.
    #[must_use]
    pub fn has_power(&self, place: usize) -> bool {
        !self.off.contains(&place)
    }

    /// Cuts the power to these nodes: their processes exit, and unsynced data is lost. Either the processes are killed
    /// first, or the disks fail while the processes are running.
    pub async fn cut_power(
        &mut self,
        cluster: &mut Cluster,
        places: &[usize],
        processes_first: bool,
    ) -> anyhow::Result<()> {
        if processes_first {
            cluster.kill(places)?;
        }
        for place in places {
            if self.off.insert(*place) {
                cluster.nodes[*place]
                    .while_paused(|| self.disks[*place].cut_power())
                    .await?;
            }
        }
        if !processes_first {
            tokio::time::sleep(FAILED_DISK_KILL_DELAY).await;
            cluster.kill(places)?;
        }
        Ok(())
    }

    /// Blocks all writes to the disks of these nodes for a moment, and then cuts the power of the disks. The processes
    /// keep running. Without a stall, a sync is so fast that a write acknowledged before it is almost never lost.
    pub fn stall_and_fail(&mut self, places: &[usize]) -> anyhow::Result<()> {
        let mut frozen = Vec::new();
        let mut results = Vec::new();
        for place in places.iter().filter(|place| self.off.insert(**place)) {
            let disk = &self.disks[*place];
            results.push(disk.set_frozen(true).map(|()| frozen.push(disk)));
        }
        // A blocking sleep cannot be cancelled, which would leave the disks frozen.
        std::thread::sleep(STALL_DURATION);
        for disk in frozen {
            results.extend([disk.cut_power(), disk.set_frozen(false)]);
        }
        results.into_iter().collect()
    }

    /// Restores the power of these nodes. Their processes are not started.
    pub fn power_on(&mut self, places: &[usize]) -> anyhow::Result<()> {
        for place in places {
            if self.off.remove(place) {
                self.disks[*place].power_on()?;
                // The disk may have been filled when its power was cut.
                self.disks[*place].remove_filler()?;
            }
        }
        Ok(())
    }

    /// Fills the disks of these nodes until only `left_bytes` are free. Skips disks that have no power.
    pub fn fill(&self, places: &[usize], left_bytes: u64) -> anyhow::Result<()> {
        places
            .iter()
            .filter(|place| self.has_power(**place))
            .try_for_each(|place| self.disks[*place].fill(left_bytes))
    }

    /// Frees the disk space that [`Self::fill`] allocated.
    pub fn free_space(&self, places: &[usize]) -> anyhow::Result<()> {
        for place in places.iter().filter(|place| self.has_power(**place)) {
            self.disks[*place].remove_filler()?;
        }
        Ok(())
    }
}
