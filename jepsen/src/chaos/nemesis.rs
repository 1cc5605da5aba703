//! The fault injector (Jepsen's "nemesis"): schedules, injects and heals faults.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use harness::config_generator::SeededRng;
use tokio::time::{Instant, sleep_until};

use super::disks::Disks;
use super::faults::{Fault, FaultGroup, FaultSchedule};
use super::history::{History, Outage};
use super::network::Network;
use crate::cluster::Cluster;
use crate::node::Node;
use crate::verdict::log_progress;

/// Interval between the starts of two faults, in milliseconds.
const FAULT_INTERVAL_MS: (u64, u64) = (1500, 4500);

/// Duration of a fault, in milliseconds. It can exceed the interval between faults, so faults overlap.
const FAULT_DURATION_MS: (u64, u64) = (800, 5000);

/// Additional duration of a disk-full fault, in milliseconds, since servers check the free space only periodically.
const DISK_FULL_EXTRA_MS: u64 = 1500;

/// Free bytes left by a disk-full fault. The first value is below the server's reserved minimum (a tenth of the disk),
/// the second below a quarter of that minimum.
const REMAINING_FREE_BYTES: [u64; 2] = [100 << 20, 24 << 20];

/// Initial period without faults, so that there is data to lose.
const WARM_UP: Duration = Duration::from_secs(2);

/// The components that faults affect, and the history that records the faults.
#[derive(Debug)]
pub struct FaultTargets<'a> {
    /// The cluster under test.
    pub cluster: &'a mut Cluster,
    /// The network links between the servers.
    pub network: &'a mut Network,
    /// The disks of the servers.
    pub disks: &'a mut Disks,
    /// History in which faults are recorded.
    pub history: &'a History,
    /// Maximum time from SIGTERM until a node exits, including the leadership transfer.
    pub shutdown_timeout: Duration,
}

/// The action that heals a fault.
#[derive(Debug)]
enum HealAction {
    Start(Vec<usize>),
    /// The node was sent SIGTERM while it had this PID. That process must exit, and then the node is restarted.
    StartAfterExit(usize, Option<u32>),
    Resume(usize),
    Heal(Vec<(usize, usize)>),
    PowerOn(Vec<usize>),
    FreeSpace(Vec<usize>),
}

impl HealAction {
    /// Returns the components that are unavailable during the fault. A nearly full disk does not count as an outage.
    fn outages(&self) -> Vec<Outage> {
        match self {
            Self::Start(places) | Self::PowerOn(places) => {
                places.iter().map(|place| Outage::Dead(*place)).collect()
            }
            Self::StartAfterExit(place, _) => vec![Outage::Dead(*place)],
            Self::Resume(place) => vec![Outage::Paused(*place)],
            Self::Heal(links) => links.iter().map(|(from, to)| Outage::Cut(*from, *to)).collect(),
            Self::FreeSpace(_) => Vec::new(),
        }
    }
}

/// A fault that has not ended yet.
#[derive(Debug)]
struct ActiveFault {
    name: String,
    /// Start time, in microseconds since the start of the history.
    from: u64,
    until: Instant,
    undo: HealAction,
}

/// Injects faults in an order determined by the seed.
#[derive(Debug)]
pub struct Nemesis {
    rng: SeededRng,
    groups: BTreeSet<FaultGroup>,
    schedule: FaultSchedule,
    active: Vec<ActiveFault>,
    /// Number of faults of each group so far.
    fault_counts: BTreeMap<FaultGroup, usize>,
}

impl Nemesis {
    /// Creates a fault injector for these groups of faults and this number of nodes.
    #[must_use]
    pub fn new(seed: u64, groups: &[FaultGroup], nodes: usize) -> Self {
        let groups: BTreeSet<FaultGroup> = groups.iter().copied().collect();
        Self {
            rng: SeededRng::new(seed),
            schedule: FaultSchedule::new(&groups, nodes),
            groups,
            active: Vec::new(),
            fault_counts: BTreeMap::new(),
        }
    }

    /// Returns the requested fault groups that have not occurred. A full disk counts only if it caused a write to be
    /// rejected.
    #[must_use]
    pub fn missing_fault_groups(&self, history: &History) -> Vec<FaultGroup> {
        let happened = |group: &FaultGroup| {
            self.fault_counts.contains_key(group)
                && (*group != FaultGroup::Disk || history.disk_full_rejections() > 0)
        };
        self.groups
            .iter()
            .copied()
            .filter(|group| !happened(group))
            .collect()
    }

    /// Number of faults of each group so far.
    #[must_use]
    pub fn fault_counts(&self) -> &BTreeMap<FaultGroup, usize> {
        &self.fault_counts
    }

    /// Injects faults until `end`. If a requested group has not occurred by then, continues until `latest` at most, so
    /// that a slow machine makes the run longer instead of incomplete. Then heals all faults.
    pub async fn inject_faults(
        &mut self,
        ground: &mut FaultTargets<'_>,
        end: Instant,
        latest: Instant,
    ) -> anyhow::Result<()> {
        let mut next = Instant::now() + WARM_UP;
        while next < end || (next < latest && !self.missing_fault_groups(ground.history).is_empty()) {
            let first_end = self.active.iter().map(|active| active.until).min();
            sleep_until(first_end.map_or(next, |until| until.min(next))).await;
            let now = Instant::now();
            self.heal_fault(ground, |active| active.until <= now).await?;
            if now >= next {
                self.inject_next_fault(ground).await?;
                next = Instant::now()
                    + Duration::from_millis(self.rng.next_in_range(FAULT_INTERVAL_MS.0, FAULT_INTERVAL_MS.1));
            }
        }
        sleep_until(end).await;
        self.heal_fault(ground, |_| true).await
    }

    async fn inject_next_fault(&mut self, ground: &mut FaultTargets<'_>) -> anyhow::Result<()> {
        let Some((fault, group, name, _)) = self.schedule.next_fault(&mut self.rng) else {
            return Ok(());
        };
        let count = ground.cluster.nodes.len();
        let leader = match ground.cluster.leader().await {
            Some(leader) => leader,
            None => self.rng.next_below(count),
        };
        let follower = (leader + 1 + self.rng.next_below(count - 1)) % count;
        let from = ground.history.elapsed_micros();
        let (whom, undo) = match group {
            FaultGroup::Partition => {
                let (whom, links) = partition_links(fault, leader, follower, count);
                for (from, to) in &links {
                    ground.network.cut(*from, *to)?;
                }
                (whom, HealAction::Heal(links))
            }
            FaultGroup::Kill => kill_nodes(fault, leader, follower, ground)?,
            FaultGroup::Pause => {
                let whom = if fault == Fault::PauseLeader {
                    leader
                } else {
                    follower
                };
                ground.cluster.nodes[whom].pause()?;
                (whom, HealAction::Resume(whom))
            }
            FaultGroup::Power => {
                let places = affected_nodes(fault, leader, follower, count);
                // A leader responds only after its own sync, so its disk keeps working.
                if fault == Fault::PowerAll && self.rng.chance(50) {
                    ground.disks.stall_and_fail(&places[1..])?;
                }
                let processes_first = self.rng.chance(50);
                ground
                    .disks
                    .cut_power(ground.cluster, &places, processes_first)
                    .await?;
                (places[0], HealAction::PowerOn(places))
            }
            FaultGroup::Disk => {
                let places = affected_nodes(fault, leader, follower, count);
                let left_bytes = REMAINING_FREE_BYTES[self.rng.next_below(REMAINING_FREE_BYTES.len())];
                ground.disks.fill(&places, left_bytes)?;
                (places[0], HealAction::FreeSpace(places))
            }
        };
        let name = format!("{name} (node {})", whom + 1);
        log_progress(format!(
            "{:>7.2} s  {name}",
            ground.history.elapsed_micros() as f64 / 1e6
        ));
        *self.fault_counts.entry(group).or_insert(0) += 1;
        let longer = if group == FaultGroup::Disk {
            DISK_FULL_EXTRA_MS
        } else {
            0
        };
        let lasts =
            Duration::from_millis(longer + self.rng.next_in_range(FAULT_DURATION_MS.0, FAULT_DURATION_MS.1));
        self.active.push(ActiveFault {
            name,
            from,
            until: Instant::now() + lasts,
            undo,
        });
        Ok(())
    }

    async fn heal_fault(
        &mut self,
        ground: &mut FaultTargets<'_>,
        which: impl Fn(&ActiveFault) -> bool,
    ) -> anyhow::Result<()> {
        let (over, active): (Vec<ActiveFault>, Vec<ActiveFault>) = self.active.drain(..).partition(which);
        self.active = active;
        for ActiveFault { name, from, undo, .. } in over {
            let broken = undo.outages();
            match undo {
                HealAction::StartAfterExit(place, pid) => {
                    let node = &mut ground.cluster.nodes[place];
                    // Another fault may have killed the process meanwhile, and the node may have been started again.
                    if node.is_running() && node.pid() == pid {
                        // Another fault may have paused the process. Resume it, since a paused process cannot exit.
                        node.resume()?;
                        let ended = node.wait_for_exit(ground.shutdown_timeout).await?;
                        let (id, seconds) = (place + 1, ground.shutdown_timeout.as_secs());
                        anyhow::ensure!(
                            ended.is_some(),
                            "node {id} did not exit within {seconds} s of SIGTERM"
                        );
                    }
                    start_nodes(ground, &[place])?;
                }
                HealAction::Start(places) => start_nodes(ground, &places)?,
                HealAction::Resume(place) => ground.cluster.nodes[place].resume()?,
                HealAction::Heal(links) => links
                    .into_iter()
                    .try_for_each(|(from, to)| ground.network.heal(from, to))?,
                HealAction::PowerOn(places) => {
                    ground.disks.power_on(&places)?;
                    start_nodes(ground, &places)?;
                }
                HealAction::FreeSpace(places) => {
                    ground.disks.free_space(&places)?;
                    // A server may have exited because its disk was full. Restart it, as an operator would.
                    start_nodes(ground, &places)?;
                }
            }
            ground.history.record_fault(name, broken, from);
        }
        Ok(())
    }
}

/// Starts each of these nodes that is not running. A node whose disk has no power is started when the power is
/// restored.
fn start_nodes(ground: &mut FaultTargets<'_>, places: &[usize]) -> anyhow::Result<()> {
    for place in places {
        let node = &mut ground.cluster.nodes[*place];
        if !node.is_running() && ground.disks.has_power(*place) {
            node.start()?;
        }
    }
    let pids: Vec<_> = ground.cluster.nodes.iter().map(Node::pid).collect();
    ground.network.set_pids(&pids);
    Ok(())
}

fn kill_nodes(
    fault: Fault,
    leader: usize,
    follower: usize,
    ground: &mut FaultTargets<'_>,
) -> anyhow::Result<(usize, HealAction)> {
    if fault == Fault::Terminate {
        let node = &mut ground.cluster.nodes[leader];
        node.send_sigterm()?;
        return Ok((leader, HealAction::StartAfterExit(leader, node.pid())));
    }
    let places = affected_nodes(fault, leader, follower, ground.cluster.nodes.len());
    ground.cluster.kill(&places)?;
    Ok((places[0], HealAction::Start(places)))
}

/// Returns the nodes that a fault affects. The first appears in the fault's label.
fn affected_nodes(fault: Fault, leader: usize, follower: usize, count: usize) -> Vec<usize> {
    match fault {
        Fault::KillAll | Fault::PowerAll | Fault::FillAll => {
            (0..count).map(|step| (leader + step) % count).collect()
        }
        Fault::KillOne | Fault::PowerOne | Fault::PauseOne => vec![follower],
        _ => vec![leader],
    }
}

/// Returns the node that labels a partition in the report, and the directed links to cut.
fn partition_links(
    fault: Fault,
    leader: usize,
    follower: usize,
    count: usize,
) -> (usize, Vec<(usize, usize)>) {
    let all = || (0..count).flat_map(|from| (0..count).map(move |to| (from, to)));
    let cut_where = |cut: &dyn Fn(usize, usize) -> bool| {
        all()
            .filter(|(from, to)| from != to && cut(*from, *to))
            .collect::<Vec<_>>()
    };
    // Node positions relative to the leader. With five nodes, the leader and the next node form the minority.
    let step = |place: usize| (place + count - leader) % count;
    let is_near = |place: usize| step(place) < count.div_ceil(2) - 1;
    match fault {
        Fault::IsolateLeader => (leader, cut_where(&|from, to| from == leader || to == leader)),
        Fault::MuteLeader => (leader, cut_where(&|from, _| from == leader)),
        Fault::DeafLeader => (leader, cut_where(&|_, to| to == leader)),
        Fault::IsolateOne => (
            follower,
            cut_where(&|from, to| from == follower || to == follower),
        ),
        Fault::MuteOne => (follower, cut_where(&|from, _| from == follower)),
        Fault::DeafOne => (follower, cut_where(&|_, to| to == follower)),
        Fault::LeaderInMinority => (leader, cut_where(&|from, to| is_near(from) != is_near(to))),
        Fault::MajoritiesRing => (
            leader,
            cut_where(&|from, to| {
                let apart = from.abs_diff(to);
                apart != 1 && apart != count - 1
            }),
        ),
        _ => (follower, vec![(leader, follower), (follower, leader)]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_cut_expected_links() {
        let cuts = |fault, count| partition_links(fault, 1, 2, count).1;
        assert_eq!(cuts(Fault::IsolateLeader, 3), [(0, 1), (1, 0), (1, 2), (2, 1)]);
        assert_eq!(cuts(Fault::MuteLeader, 3), [(1, 0), (1, 2)]);
        assert_eq!(cuts(Fault::DeafOne, 3), [(0, 2), (1, 2)]);
        assert_eq!(cuts(Fault::OneLink, 3), [(1, 2), (2, 1)]);
        // Nodes 1 and 2 are separated from nodes 0, 3 and 4: six links, each cut in both directions.
        assert_eq!(cuts(Fault::LeaderInMinority, 5).len(), 12);
        // Each of the five nodes reaches only two others, so two outgoing links of each node are cut.
        let ring = cuts(Fault::MajoritiesRing, 5);
        assert!((0..5).all(|place| ring.iter().filter(|(from, _)| *from == place).count() == 2));
    }

    #[test]
    fn all_groups_are_missing_before_first_fault() {
        let nemesis = Nemesis::new(1, &FaultGroup::ALL, 3);
        assert_eq!(nemesis.missing_fault_groups(&History::begin()), FaultGroup::ALL);
    }
}
