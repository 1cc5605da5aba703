//! Degraded conditions: how each begins and ends, and the expected state of each node.

use std::fmt;
use std::time::Duration;

use clap::ValueEnum as _;
use tokio::time::sleep;

use super::secrets::SecretProbe;
use super::testbed::{Layout, Testbed};
use super::{repair, secret_faults};
use crate::data_dir_image::copy_directory;
use crate::secrets::{CLUSTER_KEY, replace_key_file};

const YEAR_SECONDS: i64 = 365 * 86_400;
/// Number of newest versions of a secret that the server retains even if no config pins them.
const RETAINED_SECRET_VERSIONS: usize = 5;

/// A type of partial cluster failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum DegradedCondition {
    /// A follower's free disk space is below the reserve.
    FollowerLow,
    /// The leader's free disk space is below the reserve.
    LeaderLow,
    /// Free disk space is below the reserve on all nodes.
    AllLow,
    /// The disk of a follower completes no writes.
    FollowerStalled,
    /// Packets from the leader to a follower are lost.
    OneWayLink,
    /// One node is isolated from the others.
    CutOff,
    /// All nodes are isolated from each other.
    NoMajority,
    /// The clock of the leader is a year ahead.
    LeaderAhead,
    /// The clock of the leader is a year behind.
    LeaderBehind,
    /// The clock of a follower is a year ahead.
    FollowerAhead,
    /// The clock of a follower is a year behind.
    FollowerBehind,
    /// The clock of a single node is a year ahead.
    SingleAhead,
    /// The clock of a single node is a year behind.
    SingleBehind,
    /// Two members have corrupt state, and the third has missed writes.
    TwoDamaged,
    /// A member starts from an old copy of its data directory.
    OldCopy,
    /// A member restarts while isolated from the others.
    RestartedCutOff,
    /// A member misses the rotation of a secret, and restarts without its key file.
    KeyMissing,
    /// A follower lags while a secret is rotated so often that the others drop the version that it has.
    SecretLagging,
    /// The cluster is restored from a backup, and all nodes have the wrong encryption key for its secrets.
    WrongKeyRestore,
}

/// The value of `rnacos_replica_state`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplicaState {
    Current,
    Lagging,
    Isolated,
    Starting,
}

impl ReplicaState {
    pub(super) fn label(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

impl fmt::Display for DegradedCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

impl DegradedCondition {
    pub(super) fn layout(self) -> Layout {
        Layout {
            node_count: self.node_count(),
            affects_leader: self.affects_leader(),
            has_freezable_disks: self == Self::FollowerStalled,
            has_fake_clock: self.clock_offset_seconds() != 0,
            ..Layout::default()
        }
    }

    pub(super) fn node_count(self) -> usize {
        match self {
            Self::SingleAhead | Self::SingleBehind => 1,
            _ => 3,
        }
    }

    /// Whether the affected node is the leader at the start. `None` if it may have either role.
    pub(super) fn affects_leader(self) -> Option<bool> {
        match self {
            Self::LeaderLow
            | Self::LeaderAhead
            | Self::LeaderBehind
            | Self::SingleAhead
            | Self::SingleBehind => Some(true),
            Self::FollowerLow
            | Self::FollowerStalled
            | Self::OneWayLink
            | Self::SecretLagging
            | Self::FollowerAhead
            | Self::FollowerBehind => Some(false),
            Self::AllLow
            | Self::CutOff
            | Self::NoMajority
            | Self::TwoDamaged
            | Self::OldCopy
            | Self::RestartedCutOff
            | Self::KeyMissing
            | Self::WrongKeyRestore => None,
        }
    }

    /// Offset of the clock of the affected node.
    pub(super) fn clock_offset_seconds(self) -> i64 {
        match self {
            Self::LeaderAhead | Self::FollowerAhead | Self::SingleAhead => YEAR_SECONDS,
            Self::LeaderBehind | Self::FollowerBehind | Self::SingleBehind => -YEAR_SECONDS,
            _ => 0,
        }
    }

    /// Whether the other nodes accept writes between [`DegradedCondition::inject_first_phase`] and
    /// [`DegradedCondition::inject_second_phase`].
    pub(super) fn accepts_writes_between_phases(self) -> bool {
        !matches!(self, Self::AllLow | Self::NoMajority)
    }

    /// Whether up-to-date nodes accept writes after [`DegradedCondition::inject_second_phase`].
    pub(super) fn allows_writes(self) -> bool {
        self.accepts_writes_between_phases() && self != Self::TwoDamaged
    }

    /// Whether a node cannot decrypt secrets under this condition.
    pub(super) fn lacks_secret_key(self, is_affected: bool) -> bool {
        self == Self::WrongKeyRestore || (self == Self::KeyMissing && is_affected)
    }

    /// How often a secret is rotated between the two phases.
    pub(super) fn rotation_count(self) -> usize {
        match self {
            Self::SecretLagging => RETAINED_SECRET_VERSIONS,
            _ => 1,
        }
    }

    /// Whether `cluster status` must report a problem.
    pub(super) fn expects_status_warning(self) -> bool {
        self.node_count() > 1 && self != Self::OldCopy
    }

    /// The replica state that a node must report under this degraded condition.
    pub(super) fn expected_state(self, is_affected: bool) -> ReplicaState {
        match self {
            Self::NoMajority => ReplicaState::Isolated,
            Self::TwoDamaged => ReplicaState::Starting,
            _ if !is_affected => ReplicaState::Current,
            Self::FollowerLow
            | Self::LeaderLow
            | Self::FollowerStalled
            | Self::OneWayLink
            | Self::SecretLagging => ReplicaState::Lagging,
            Self::CutOff => ReplicaState::Isolated,
            Self::RestartedCutOff => ReplicaState::Starting,
            _ => ReplicaState::Current,
        }
    }

    /// Injects the first part of the fault, before the writes that the affected node will miss.
    pub(super) async fn inject_first_phase(self, bed: &mut Testbed) -> anyhow::Result<()> {
        let affected = bed.affected;
        match self {
            Self::FollowerLow | Self::LeaderLow => bed.fill_volumes(&[affected]).await?,
            Self::AllLow => bed.fill_volumes(&[0, 1, 2]).await?,
            Self::FollowerStalled => bed.freeze_disk(affected, true)?,
            Self::OneWayLink | Self::SecretLagging => bed.cut_link(bed.leader, affected)?,
            Self::CutOff => bed.isolate(affected)?,
            Self::NoMajority => (0..3).try_for_each(|node| bed.isolate(node))?,
            Self::TwoDamaged | Self::RestartedCutOff | Self::KeyMissing => bed.stop(affected).await?,
            Self::WrongKeyRestore => {}
            Self::OldCopy => {
                bed.stop(affected).await?;
                copy_directory(bed.data_dir(affected), &bed.directory.join("copy"))?;
                bed.cluster.nodes[affected].start()?;
                bed.wait_until_healthy().await?;
            }
            Self::LeaderAhead
            | Self::LeaderBehind
            | Self::FollowerAhead
            | Self::FollowerBehind
            | Self::SingleAhead
            | Self::SingleBehind => {
                bed.set_clock(self.clock_offset_seconds())?;
                // Wait longer than the interval of every periodic job in this scenario.
                sleep(Duration::from_secs(5)).await;
            }
        }
        Ok(())
    }

    /// Injects the rest of the fault, after the writes that the affected node misses.
    pub(super) async fn inject_second_phase(
        self,
        bed: &mut Testbed,
        probe: &SecretProbe,
    ) -> anyhow::Result<()> {
        let affected = bed.affected;
        match self {
            Self::TwoDamaged => repair::corrupt_other_nodes(bed).await?,
            Self::RestartedCutOff => bed.isolate(affected)?,
            Self::KeyMissing => replace_key_file(bed.node_spec(affected), None)?,
            Self::WrongKeyRestore => secret_faults::restore_with_wrong_key(bed, probe).await?,
            Self::OldCopy => {
                bed.stop(affected).await?;
                std::fs::remove_dir_all(bed.data_dir(affected))?;
                copy_directory(&bed.directory.join("copy"), bed.data_dir(affected))?;
            }
            _ => {}
        }
        bed.start_stopped_nodes()
    }

    /// Heals the injected fault. Two corrupt members and missing encryption keys need an operator.
    pub(super) async fn heal(self, bed: &mut Testbed) -> anyhow::Result<()> {
        match self {
            Self::TwoDamaged => repair::follow_runbook(bed).await,
            Self::KeyMissing | Self::WrongKeyRestore => {
                for node in bed
                    .nodes()
                    .filter(|node| self.lacks_secret_key(*node == bed.affected))
                {
                    replace_key_file(bed.node_spec(node), Some(CLUSTER_KEY))?;
                }
                Ok(())
            }
            _ => bed.heal(),
        }
    }
}
