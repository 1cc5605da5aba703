//! The lasting faults, and the cluster, proxy and name server that they act on.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;
use std::{fmt, fs};

use clap::ValueEnum as _;
use harness::config_generator::SeededRng;
use tokio::time::{Instant, sleep, sleep_until};

use super::name_server::NameServer;
use super::proxy::{self, Proxy};
use crate::chaos::network::Network;
use crate::degraded::DegradedPlan;
use crate::degraded::testbed::{InitialData, Layout, Testbed};
use crate::session::Session;

/// The seconds of [`Fault::ShortOutages`] in which all links fail. Only the last outage may move clients.
pub(super) const OUTAGES: [Range<u64>; 5] = [0..3, 15..22, 35..47, 60..75, 90..115];
/// The seconds of [`Fault::LaterQuorumLoss`] without a quorum.
const SECOND_FAULT: Range<u64> = 50..80;
/// A brief fault ends after the SDKs have left the node, and before the node would ask them to.
const BRIEF_FAULT_SECONDS: u64 = 16;
/// The faults that freeze a file system.
const DISK_FAULTS: [Fault; 4] = [
    Fault::FollowerStalled,
    Fault::LeaderStalled,
    Fault::QuorumStalled,
    Fault::SlowDisks,
];

/// A fault of the affected node, or the way in which applications connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Fault {
    FollowerStalled,
    LeaderStalled,
    /// The disks of both followers stall for 8 s, which `cluster status` must report.
    QuorumStalled,
    /// Every disk stalls for 7 of 8 s, each at a different time.
    SlowDisks,
    /// The node is killed every 10 s.
    CrashLoop,
    /// The link to the leader fails for 8 of 14 s.
    FlappingLink,
    /// The link to the leader fails.
    BrokenLink,
    CutOff,
    /// All links fail for five minutes, and return one by one.
    NoMajority,
    /// Like `CutOff`, but connections fail at once.
    Rejected,
    /// All links fail for 3, 7, 12, 15 and 25 s.
    ShortOutages,
    /// The two other machines lose power.
    MachinesOff,
    /// The node is cut off, and later the others lose their quorum for 30 s.
    #[value(name = "second-fault")]
    LaterQuorumLoss,
    /// The process stops responding, while its kernel accepts connections.
    Frozen,
    /// Like `Frozen`, for 16 s.
    BrieflyFrozen,
    /// Neither peers nor clients reach the node for 16 s.
    BrieflyUnplugged,
    /// Providers start during the fault.
    LateStart,
    /// Applications are suspended for half of the time.
    SlowClients,
    /// The clock is 8 hours ahead, and clients move to the node.
    WrongClock,
    /// Lookups take 6 s, and two nodes restart.
    SlowDns,
    /// The name of the node resolves to an unused address, and the other nodes restart.
    StaleDns,
    /// Before the observation, the node crashes often and the cluster is restored.
    RestoreAfterCrashes,
    /// The node lags briefly, and later the proxy restarts.
    ProxyRestart,
    /// Two faults that the seed selects.
    Two,
    Nginx,
    Haproxy,
}

/// Faults that happen together.
#[derive(Debug, Clone)]
pub struct Scenario(Vec<Fault>);

impl FromStr for Scenario {
    type Err = String;

    fn from_str(text: &str) -> Result<Scenario, String> {
        let faults = text.split('+').map(|name| Fault::from_str(name, false));
        let known = |error| {
            format!(
                "{error}; the names are {}",
                Scenario(Fault::value_variants().to_vec())
                    .to_string()
                    .replace('+', ", ")
            )
        };
        faults.collect::<Result<_, _>>().map(Scenario).map_err(known)
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self
            .0
            .iter()
            .filter_map(|it| Some(it.to_possible_value()?.get_name().to_owned()));
        f.write_str(&Vec::from_iter(names).join("+"))
    }
}

impl Scenario {
    pub(super) fn all() -> Vec<Scenario> {
        let faults = Fault::value_variants().iter().flat_map(|fault| match *fault {
            proxy @ (Fault::Nginx | Fault::Haproxy) => {
                [Fault::BrokenLink, Fault::CutOff, Fault::NoMajority, Fault::Frozen]
                    .map(|it| vec![it, proxy])
                    .into()
            }
            Fault::LateStart => vec![vec![Fault::CutOff, Fault::LateStart]],
            Fault::CrashLoop => vec![vec![Fault::CrashLoop], vec![Fault::CrashLoop, Fault::BrokenLink]],
            Fault::SlowClients => vec![vec![Fault::ShortOutages, Fault::SlowClients]],
            fault => vec![vec![fault]],
        });
        faults.map(Scenario).collect()
    }

    pub(super) fn with_seed(mut self, seed: u64) -> Scenario {
        if self.has(Fault::Two) {
            let mut rng = SeededRng::new(seed);
            self.0.retain(|it| *it != Fault::Two);
            self.0
                .extend(rng.pick(&[Fault::FollowerStalled, Fault::CrashLoop, Fault::WrongClock]));
            self.0
                .extend(rng.pick(&[Fault::FlappingLink, Fault::BrokenLink, Fault::CutOff]));
        }
        self
    }

    pub(super) fn has(&self, fault: Fault) -> bool {
        self.0.contains(&fault)
    }

    pub(super) fn has_any(&self, faults: &[Fault]) -> bool {
        faults.iter().any(|fault| self.has(*fault))
    }

    pub(super) fn has_proxy(&self) -> bool {
        self.has(Fault::Nginx) || self.has(Fault::Haproxy) || self.has(Fault::ProxyRestart)
    }

    /// Whether a heartbeat can wait for a response until its instance has timed out. TCP retransmits a request to an
    /// unplugged node after 13 s, and next after 26 s.
    pub(super) fn blocks_heartbeats(&self) -> bool {
        self.has_any(&[Fault::Frozen, Fault::BrieflyUnplugged]) && !self.has_proxy()
    }

    pub(super) fn duration(&self) -> Duration {
        if self.has(Fault::NoMajority) {
            Duration::from_secs(300)
        } else if self.has(Fault::LaterQuorumLoss) {
            Duration::from_secs(170)
        } else {
            Duration::from_secs(130)
        }
    }

    /// Whether a node that clients reach is isolated from a majority.
    pub(super) fn is_partition(&self) -> bool {
        self.has(Fault::CutOff) || self.has(Fault::Rejected) || self.has(Fault::LaterQuorumLoss)
    }

    /// When the quorum returns for good; `None` if it is never lost.
    pub(super) fn quorum_returns_after(&self) -> Option<Duration> {
        self.0.iter().find_map(|fault| match fault {
            Fault::NoMajority | Fault::MachinesOff => Some(self.duration()),
            Fault::ShortOutages => Some(Duration::from_secs(OUTAGES[4].end)),
            Fault::LaterQuorumLoss => Some(Duration::from_secs(SECOND_FAULT.end)),
            _ => None,
        })
    }
}

#[derive(Debug)]
pub(super) struct Environment {
    pub(super) bed: Testbed,
    proxy: Option<Proxy>,
    names: NameServer,
}

impl Environment {
    pub(super) async fn start(
        template: &InitialData,
        directory: &Path,
        plan: &DegradedPlan,
        scenario: &Scenario,
        rng: &mut SeededRng,
    ) -> anyhow::Result<Environment> {
        const SETTINGS: &[(&str, &str)] = &[
            ("RNACOS_NAMING_HEALTH_CHECKS", "tcp"),
            // These are the ports of the listeners in `jobs`.
            ("RNACOS_NAMING_HEALTH_CHECK_PORTS", "3306-3307"),
            ("RNACOS_NAMING_HEALTH_CHECK_NETWORKS", "10.77.0.254/32"),
            ("RNACOS_TRUSTED_PROXIES", "10.77.0.254/32"),
        ];
        let layout = Layout {
            node_count: 3,
            affects_leader: (scenario.0 != [Fault::CutOff]).then_some(scenario.has(Fault::LeaderStalled)),
            has_freezable_disks: scenario.has_any(&DISK_FAULTS),
            has_fake_clock: scenario.has(Fault::WrongClock),
            has_host_names: scenario.has(Fault::SlowDns) || scenario.has(Fault::StaleDns),
            settings: if scenario.has_proxy() {
                SETTINGS
            } else {
                &SETTINGS[..3]
            },
        };
        let names = NameServer::start(directory).await?;
        let bed = Testbed::start(template, directory, plan, layout, rng).await?;
        let program = if scenario.has(Fault::Haproxy) {
            "haproxy"
        } else {
            "nginx"
        };
        let proxy = match scenario.has_proxy() {
            true => Some(Proxy::start(program, &bed).await?),
            false => None,
        };
        Ok(Environment { bed, proxy, names })
    }

    pub(super) fn client_addresses(&self) -> Vec<SocketAddr> {
        self.proxy
            .as_ref()
            .map_or_else(|| self.bed.cluster.addresses(), |_| vec![proxy::ADDRESS])
    }

    /// The nodes whose responses must be right.
    pub(super) fn healthy_nodes(&self, scenario: &Scenario) -> Vec<usize> {
        if scenario.has(Fault::MachinesOff) {
            return vec![self.bed.affected];
        }
        let affects_all = scenario.has(Fault::NoMajority) || scenario.has(Fault::ShortOutages);
        self.bed
            .nodes()
            .filter(|node| *node != self.bed.affected || affects_all)
            .collect()
    }

    pub(super) async fn run_fault(&mut self, scenario: &Scenario, start: Instant) -> anyhow::Result<()> {
        for second in 0..=scenario.duration().as_secs() {
            sleep_until(start + Duration::from_secs(second)).await;
            for fault in &scenario.0 {
                if second == 0 {
                    self.set_active(*fault, true)?;
                }
                self.step(*fault, second).await?;
            }
        }
        for fault in &scenario.0 {
            self.set_active(*fault, false)?;
        }
        self.names.set(Duration::ZERO, None);
        self.bed.heal()?;
        self.bed.start_stopped_nodes()
    }

    /// Starts or ends the faults that [`Testbed::heal`] does not know.
    fn set_active(&mut self, fault: Fault, is_active: bool) -> anyhow::Result<()> {
        let bed = &mut self.bed;
        let others = [(bed.affected + 1) % 3, (bed.affected + 2) % 3];
        match fault {
            Fault::Frozen if is_active => bed.cluster.nodes[bed.affected].pause(),
            Fault::Frozen => bed.cluster.nodes[bed.affected].resume(),
            Fault::MachinesOff => others
                .into_iter()
                .try_for_each(|node| Network::set_unplugged(node, is_active)),
            Fault::Rejected => others.into_iter().try_for_each(|node| {
                bed.network.set_link_rejected(node, bed.affected, is_active)?;
                bed.network.set_link_rejected(bed.affected, node, is_active)
            }),
            _ => Ok(()),
        }
    }

    async fn step(&mut self, fault: Fault, second: u64) -> anyhow::Result<()> {
        let bed = &mut self.bed;
        let (affected, leader) = (bed.affected, bed.leader);
        let others = [(affected + 1) % 3, (affected + 2) % 3];
        match (fault, second) {
            (Fault::FollowerStalled | Fault::LeaderStalled, 0) => bed.freeze_disk(affected, true)?,
            (Fault::QuorumStalled, 0 | 8) => bed
                .nodes()
                .filter(|node| *node != leader)
                .try_for_each(|node| bed.freeze_disk(node, second == 0))?,
            (Fault::QuorumStalled, 6) => {
                let status = bed.run_admin_command(leader, &["cluster", "status"]).await?;
                anyhow::ensure!(
                    status.text.contains("writes are stalled"),
                    "the stall is not reported: {}",
                    status.text
                );
            }
            (Fault::SlowDisks, _) => bed
                .nodes()
                .try_for_each(|node| bed.freeze_disk(node, second % 8 != node as u64))?,
            (Fault::CrashLoop, _) if second.is_multiple_of(10) => bed.cluster.kill(&[affected])?,
            (Fault::CrashLoop, _) if second % 10 == 4 => bed.start_stopped_nodes()?,
            (Fault::FlappingLink, _) if [0, 8].contains(&(second % 14)) => {
                bed.set_link_cut(leader, affected, second.is_multiple_of(14))?
            }
            (Fault::BrokenLink, 0) | (Fault::ProxyRestart, 0 | 12) => {
                bed.set_link_cut(leader, affected, second == 0)?
            }
            (Fault::CutOff | Fault::LaterQuorumLoss, 0) => bed.isolate(affected)?,
            (Fault::LaterQuorumLoss, _) if [SECOND_FAULT.start, SECOND_FAULT.end].contains(&second) => {
                bed.set_link_cut(others[0], others[1], second == SECOND_FAULT.start)?
            }
            (Fault::ShortOutages, _) if OUTAGES.iter().any(|it| it.start == second) => {
                bed.nodes().try_for_each(|node| bed.isolate(node))?
            }
            (Fault::ShortOutages, _) if OUTAGES.iter().any(|it| it.end == second) => bed.heal()?,
            (Fault::BrieflyFrozen, 0 | BRIEF_FAULT_SECONDS) => self.set_active(Fault::Frozen, second == 0)?,
            (Fault::BrieflyUnplugged, 0 | BRIEF_FAULT_SECONDS) => {
                Network::set_unplugged(affected, second == 0)?
            }
            (Fault::MachinesOff, 0) => bed.cluster.kill(&others)?,
            (Fault::NoMajority, 0) => {
                (0..3).try_for_each(|node| bed.set_link_cut(node, (node + 1) % 3, true))?
            }
            (Fault::NoMajority, 296) => bed.set_link_cut(others[0], others[1], false)?,
            (Fault::WrongClock, 0) => bed.set_clock(8 * 3_600)?,
            (Fault::SlowDns, 0) => self.names.set(Duration::from_secs(6), None),
            (Fault::StaleDns, 0) => self.names.set(Duration::ZERO, Some(affected)),
            (Fault::SlowDns, 1) => self.restart(affected).await?,
            (Fault::StaleDns, 1) => self.restart(others[0]).await?,
            (Fault::SlowDns | Fault::StaleDns | Fault::WrongClock, 15) => self.restart(others[1]).await?,
            (Fault::ProxyRestart, 70) => self.proxy.iter_mut().try_for_each(Proxy::restart)?,
            _ => {}
        }
        Ok(())
    }

    async fn restart(&mut self, node: usize) -> anyhow::Result<()> {
        self.bed.stop(node).await?;
        self.bed.cluster.nodes[node].start()
    }

    /// Crashes a node ten times before a backup and ten times after it, and then restores the backup.
    pub(super) async fn crash_and_restore(&mut self, admin: &Session) -> anyhow::Result<()> {
        let bed = &mut self.bed;
        let backup = bed
            .directory
            .join("between-crashes")
            .to_string_lossy()
            .into_owned();
        for crash in 0..20 {
            if crash == 10 {
                admin.run_cli(&["backup", &backup]).await?.require_success()?;
            }
            bed.cluster.kill(&[bed.affected])?;
            bed.start_stopped_nodes()?;
            bed.wait_until_healthy().await?;
            sleep(Duration::from_secs(1)).await;
        }
        // Consumers get a list with the latest timestamp.
        admin
            .register(super::applications::SERVICE, "198.51.100.250", true)
            .await?;
        sleep(Duration::from_secs(2)).await;
        bed.cluster.kill(&[0, 1, 2])?;
        bed.nodes()
            .try_for_each(|node| fs::remove_dir_all(bed.data_dir(node)))?;
        bed.run_admin_command(0, &["restore", &backup])
            .await?
            .require_success()?;
        bed.start_stopped_nodes()?;
        bed.wait_until_healthy().await
    }
}
