//! `rnacos cluster status`: queries all members concurrently, and combines their status with the leader's view of them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use raft::{Configuration, DiskSpaceLevel, Member, NodeId, PeerStatus, RoleKind};
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::Failure;
use super::advice;
use super::rpc::{ClusterAdminClient, RETRY_DELAY, member_rpc_target, reported_leader};
use super::status_error::StatusError;
use crate::output::format_table;
use engine::capacity::{LimitUsage, failover_capacity_notice};
use engine::clock;
use engine::cluster::{Divergence, ReplicaState, StatusReport};

/// Timeout for a lagging member to apply all entries that were committed when its status was first queried.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// The current state of a cluster according to its leader and its members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClusterView {
    /// Cluster ID, 32 hexadecimal digits.
    pub cluster: String,
    /// Node ID of the leader; `None` if there is no leader or it does not respond.
    pub leader: Option<u64>,
    /// Term of the node whose membership is shown: the leader, otherwise the node that responded.
    pub term: u64,
    /// Commit index of the node whose membership is shown.
    pub committed: u64,
    /// Whether a membership change is in progress (joint consensus).
    pub changing: bool,
    /// The members, ordered by ID.
    pub members: Vec<MemberView>,
    /// Problems, and what to do about them. Empty if there are none.
    pub attention: Vec<String>,
    /// Notices, for example about nearly reached limits and expiring certificates. They do not affect the exit code,
    /// because nothing has failed yet.
    pub notices: Vec<String>,
}

/// Status of one member. Numeric fields are `None` if it does not respond.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MemberView {
    /// Node ID.
    pub id: u64,
    /// Address at which other nodes reach the member.
    pub address: String,
    /// Incarnation of the member, 16 hexadecimal digits.
    pub incarnation: String,
    /// Whether the member responded.
    pub reachable: bool,
    /// `leader`, `follower` or `candidate`; `learner` before it becomes a voter; `leaving` while it is being removed.
    pub role: &'static str,
    /// Whether the member is a voter.
    pub voter: bool,
    /// Term of the member.
    pub term: Option<u64>,
    /// Index of the last entry in the member's log.
    pub last: Option<u64>,
    /// Commit index of the member.
    pub committed: Option<u64>,
    /// Index of the last applied entry.
    pub applied: Option<u64>,
    /// Number of entries by which the member's state lags behind the leader's commit index.
    pub lag: Option<u64>,
    /// Set if the member may have lost acknowledged data and therefore does not count towards a majority. Contains the
    /// boot number (the count of process starts) at which this was detected.
    pub suspect_since_boot: Option<u64>,
    /// Log index since which the member's data has diverged from the majority.
    pub differs_since: Option<u64>,
    /// Free disk space: `ample`, `low` or `critical`. Reported by the member itself, or by the leader if the member
    /// does not respond.
    pub space: Option<&'static str>,
    /// Whether the leader is sending a snapshot to the member.
    pub in_snapshot: bool,
    /// Highest feature level supported by the member's binary.
    pub feature_level: Option<u32>,
    /// Short description of the member's state.
    pub state: String,
    /// Whether the member's data is up to date; `None` if the member does not report this.
    pub replica_state: Option<ReplicaState>,
    /// Quarantined logs, which a member moved to `aside/` after a suspected data loss: their paths, and the indexes of
    /// their last entries.
    pub quarantined_logs: BTreeMap<String, u64>,
    /// The member's usage of each resource limit; empty if the member does not report usage.
    pub shares: Vec<LimitUsage>,
    /// The member's DNS listen address and the names that it serves; `None` if it has no DNS port.
    pub dns: Option<String>,
}

/// Queries one member, then the leader that it reports, then all members.
pub(super) async fn fetch_cluster_view(operator: &ClusterAdminClient) -> Result<ClusterView, Failure> {
    let first = operator.status_from_any_seed().await?;
    let mut base = first.clone();
    // Only the leader knows the current membership; an isolated or removed member has a stale one. If a member turns
    // out to be the leader of a newer term than the presumed leader, the query is repeated with that member.
    for _ in 0..2 {
        base = prefer_leader_status(operator, base).await;
        let reports = query_all_members(operator, &base).await;
        let newer = reports
            .iter()
            .filter_map(|(_, report)| report.as_ref().ok())
            .find(|report| report.status.role == RoleKind::Leader && report.status.term > base.status.term);
        match newer {
            Some(newer) => base = newer.clone(),
            None => return Ok(view_with_lag_warnings(operator, &first, &base, &reports).await),
        }
    }
    let reports = query_all_members(operator, &base).await;
    Ok(view_with_lag_warnings(operator, &first, &base, &reports).await)
}

async fn view_with_lag_warnings(
    operator: &ClusterAdminClient,
    first: &StatusReport,
    base: &StatusReport,
    reports: &MemberReports,
) -> ClusterView {
    let mut view = build_cluster_view(first, base, reports);
    let behind = reports
        .iter()
        .filter_map(|(member, report)| report.as_ref().ok().map(|report| (member, report)))
        .filter(|(_, report)| report.replica_state != Some(ReplicaState::Lagging))
        .filter(|(_, report)| view.leader.is_some() && report.status.applied < base.status.committed);
    for (member, report) in behind {
        if let Some(sentence) = lag_warning(operator, base, member, report).await {
            view.attention.push(sentence);
        }
    }
    if view.leader.is_some() && base.status.last > base.status.committed {
        view.attention
            .extend(stalled_commit_warning(operator, base).await);
    }
    view
}

/// Returns a warning if the leader commits none of its pending entries. Heartbeats can pass where entries do not.
async fn stalled_commit_warning(operator: &ClusterAdminClient, leader: &StatusReport) -> Option<String> {
    let deadline = clock::now() + CATCH_UP_TIMEOUT;
    while clock::now() < deadline {
        sleep(RETRY_DELAY).await;
        let target = member_rpc_target(leader, leader.identity.node_id);
        let report = operator.status(&leader.identity.address, target).await.ok()?;
        if report.status.committed > leader.status.committed {
            return None;
        }
    }
    Some(format!(
        "writes are stalled: the leader has committed none of its pending entries for {} s. Check the disks of the \
         followers, and that large packets reach them (MTU)",
        CATCH_UP_TIMEOUT.as_secs()
    ))
}

/// Returns a warning if a member does not catch up. Brief lag is normal, so the warning requires two conditions: within
/// [`CATCH_UP_TIMEOUT`], the member has not applied the entries that were committed at the first status query, and its
/// lag has not decreased.
async fn lag_warning(
    operator: &ClusterAdminClient,
    leader: &StatusReport,
    member: &Member,
    before: &StatusReport,
) -> Option<String> {
    let deadline = clock::now() + CATCH_UP_TIMEOUT;
    let ask = async |id, address| operator.status(address, member_rpc_target(leader, id)).await.ok();
    loop {
        sleep(RETRY_DELAY).await;
        let report = ask(member.id, &member.address).await?;
        if report.status.applied >= leader.status.committed {
            return None;
        }
        if clock::now() < deadline {
            continue;
        }
        let end = ask(leader.identity.node_id, &leader.identity.address).await?;
        let lag = |leader: &StatusReport, member: &StatusReport| {
            leader.status.committed.0.saturating_sub(member.status.applied.0)
        };
        let was = lag(leader, before);
        let is = lag(&end, &report);
        return (is >= was).then(|| {
            format!(
                "node {} is not catching up: its replication lag is {is} log entries (was {was} about {} s ago). Check \
                 its log, its disk (full or slow) and its network connection to the leader",
                member.id,
                CATCH_UP_TIMEOUT.as_secs()
            )
        });
    }
}

/// Explains why no leader can be elected, and what to do. Returns `None` if there is a leader or the nodes
/// can elect one.
pub(super) async fn lost_majority_advice(
    operator: &ClusterAdminClient,
    first: &StatusReport,
) -> Option<String> {
    let base = prefer_leader_status(operator, first.clone()).await;
    if base.status.role == RoleKind::Leader {
        return None;
    }
    let reports = query_all_members(operator, &base).await;
    let leads = |report: &StatusReport| report.status.role == RoleKind::Leader;
    let has_leader = reports.iter().any(|(_, report)| report.as_ref().is_ok_and(leads));
    let sentences = (!has_leader).then(|| advice::no_leader_advice(&base, &reports))?;
    (!sentences.is_empty()).then(|| sentences.join("; "))
}

async fn prefer_leader_status(operator: &ClusterAdminClient, report: StatusReport) -> StatusReport {
    let leader = match reported_leader(&report) {
        Some(leader) if leader.id != report.identity.node_id => leader,
        _ => return report,
    };
    match operator
        .status(&leader.address, member_rpc_target(&report, leader.id))
        .await
    {
        Ok(better) if better.status.role == RoleKind::Leader => better,
        _ => report,
    }
}

pub(super) type MemberReports = Vec<(Member, Result<StatusReport, StatusError>)>;

async fn query_all_members(operator: &ClusterAdminClient, base: &StatusReport) -> MemberReports {
    let mut asking = JoinSet::new();
    for member in base.status.configuration.members.values() {
        let (operator, member, target) = (
            operator.clone(),
            member.clone(),
            member_rpc_target(base, member.id),
        );
        let known = (member.id == base.identity.node_id).then(|| base.clone());
        asking.spawn(async move {
            let report = match known {
                Some(report) => Ok(report),
                None => operator.status(&member.address, target).await,
            };
            (member, report)
        });
    }
    let mut reports = asking.join_all().await;
    reports.sort_by_key(|(member, _)| member.id);
    reports
}

/// Builds the cluster view from the members' status reports. `first` is the report of the node queried first; `base` is
/// the report that provides the member list.
pub(super) fn build_cluster_view(
    first: &StatusReport,
    base: &StatusReport,
    reports: &MemberReports,
) -> ClusterView {
    let status = &base.status;
    let leads = status.role == RoleKind::Leader;
    let divergences = collect_divergences(reports);
    let members: Vec<_> = reports
        .iter()
        .map(|(member, report)| {
            let seen = status.peers.iter().find(|peer| peer.id == member.id);
            let differs = divergences.get(&(member.id, true));
            member_view(base, member, report, seen, differs)
        })
        .collect();
    let mut attention = Vec::new();
    let cause = if leads {
        Vec::new()
    } else {
        advice::no_leader_advice(base, reports)
    };
    let is_explained = !cause.is_empty();
    if !leads {
        attention.push(advice::membership_source_message(base, is_explained));
    }
    attention.extend(cause);
    if !is_cluster_member(&status.configuration, first) {
        let id = first.identity.node_id;
        attention.push(format!(
            "node {id}, which this command connected to, is not a member of this cluster; stop it, or empty its data \
             directory and rejoin it with RNACOS_RAFT_JOIN_ADDR"
        ));
    }
    attention.extend(divergences.values().map(ToString::to_string));
    attention.extend(
        members
            .iter()
            .zip(reports)
            .filter_map(|(member, (_, report))| advice::member_advice(member, report, leads, is_explained)),
    );
    let heard = reports.iter().filter_map(|(_, report)| report.as_ref().ok());
    for warning in heard.flat_map(|report| &report.warnings) {
        if !attention.contains(warning) {
            attention.push(warning.clone());
        }
    }
    let notices = cluster_notices(reports, &members);
    ClusterView {
        cluster: base
            .identity
            .cluster_id
            .map_or_else(String::new, |id| id.to_string()),
        leader: leads.then_some(base.identity.node_id.0),
        term: status.term.0,
        committed: status.committed.0,
        changing: status.configuration.is_joint(),
        members,
        attention,
        notices,
    }
}

/// Returns the notices of all members, sorted and deduplicated, followed by a notice if the cluster does not have the
/// capacity to lose a node.
fn cluster_notices(reports: &MemberReports, members: &[MemberView]) -> Vec<String> {
    let heard = reports.iter().filter_map(|(_, report)| report.as_ref().ok());
    let notices: BTreeSet<&String> = heard.flat_map(|report| &report.notices).collect();
    let shares: Vec<_> = members
        .iter()
        .map(|member| (member.id, &*member.shares))
        .collect();
    notices
        .into_iter()
        .cloned()
        .chain(failover_capacity_notice(&shares))
        .collect()
}

/// Returns the data divergences reported by the members, one per diverged member. A divergence from the majority
/// supersedes other divergences of the same member. Among duplicate reports, the one that covers the most nodes is
/// kept, because a member that has just started has less information.
fn collect_divergences(reports: &MemberReports) -> BTreeMap<(NodeId, bool), Divergence> {
    let heard = reports.iter().filter_map(|(_, report)| report.as_ref().ok());
    let mut all = BTreeMap::new();
    for found in heard.flat_map(|report| &report.divergences) {
        let known: &mut Divergence = all
            .entry((found.node, found.from_majority))
            .or_insert_with(|| found.clone());
        if found.from.len() > known.from.len() {
            *known = found.clone();
        }
    }
    let wrong: Vec<NodeId> = all
        .keys()
        .filter(|(_, wrong)| *wrong)
        .map(|(node, _)| *node)
        .collect();
    all.retain(|(node, from_majority), found| {
        *from_majority
            || !wrong
                .iter()
                .any(|wrong| wrong == node || found.from.contains(wrong))
    });
    all
}

fn is_cluster_member(configuration: &Configuration, report: &StatusReport) -> bool {
    configuration.member_incarnation(report.identity.node_id) == Some(report.identity.incarnation)
}

fn member_view(
    base: &StatusReport,
    member: &Member,
    report: &Result<StatusReport, StatusError>,
    seen: Option<&PeerStatus>,
    differs: Option<&Divergence>,
) -> MemberView {
    let configuration = &base.status.configuration;
    let heard = report.as_ref().ok();
    let status = heard.map(|report| &report.status);
    let space = heard.map(|report| report.space).or(seen.map(|peer| peer.space));
    let lag = status.map(|status| base.status.committed.0.saturating_sub(status.applied.0));
    let in_snapshot = seen.is_some_and(|peer| peer.in_snapshot);
    MemberView {
        id: member.id.0,
        address: member.address.clone(),
        incarnation: format!("{:016x}", member.incarnation.0),
        reachable: heard.is_some(),
        role: member_role(configuration, member.id, status.map(|status| status.role)),
        voter: configuration.is_voter(member.id),
        term: status.map(|status| status.term.0),
        last: status.map(|status| status.last.0),
        committed: status.map(|status| status.committed.0),
        applied: status.map(|status| status.applied.0),
        lag,
        suspect_since_boot: status.and_then(|status| status.suspicion).map(|boot| boot.0),
        differs_since: differs.map(|found| found.since.0),
        space: space.map(disk_space_label),
        in_snapshot,
        feature_level: heard.map(|report| report.identity.feature_level),
        state: member_state_summary(report, seen, in_snapshot, differs),
        replica_state: heard.and_then(|report| report.replica_state),
        quarantined_logs: heard
            .iter()
            .flat_map(|report| &report.quarantined_logs)
            .map(|log| (log.path.clone(), log.last.index.0))
            .collect(),
        shares: heard.map(|report| report.limit_usage.clone()).unwrap_or_default(),
        dns: heard.and_then(|report| report.dns.clone()),
    }
}

/// Returns the role reported by the member itself. The role from the membership is used instead if it is more specific
/// or if the member does not respond.
fn member_role(configuration: &Configuration, id: NodeId, own: Option<RoleKind>) -> &'static str {
    let is_leaving =
        configuration.is_joint() && !configuration.voters.contains(&id) && configuration.is_voter(id);
    match own {
        Some(RoleKind::Leader) => "leader",
        _ if is_leaving => "leaving",
        _ if configuration.is_learner(id) => "learner",
        Some(RoleKind::Candidate | RoleKind::PreCandidate) => "candidate",
        Some(RoleKind::Follower | RoleKind::Learner) => "follower",
        None => "voter",
    }
}

fn disk_space_label(space: DiskSpaceLevel) -> &'static str {
    match space {
        DiskSpaceLevel::Ample => "ample",
        DiskSpaceLevel::Low => "low",
        DiskSpaceLevel::Critical => "critical",
    }
}

/// Describes the most serious problem of the member.
fn member_state_summary(
    report: &Result<StatusReport, StatusError>,
    seen: Option<&PeerStatus>,
    in_snapshot: bool,
    differs: Option<&Divergence>,
) -> String {
    let report = match report {
        Ok(report) => report,
        Err(obstacle) if !obstacle.kind.is_rejection() && seen.is_some_and(|peer| peer.active) => {
            return "unreachable from this host, but connected to the leader".to_owned();
        }
        Err(obstacle) => return obstacle.kind.state_label().to_owned(),
    };
    if report.failure.is_some() {
        return "log failed".to_owned();
    }
    if let Some(since) = report.status.suspicion {
        return format!("suspect since boot {}", since.0);
    }
    if differs.is_some() {
        return "differs from the majority".to_owned();
    }
    let problem = match (report.space, report.status.leader) {
        (DiskSpaceLevel::Critical, _) => Some("disk full"),
        (DiskSpaceLevel::Low, _) => Some("low on space"),
        _ if in_snapshot => Some("takes a snapshot"),
        (_, None) => Some("knows no leader"),
        (_, Some(_)) => None,
    };
    let stale = report
        .replica_state
        .filter(|state| matches!(state, ReplicaState::Lagging | ReplicaState::Isolated));
    match (problem, stale.map(ReplicaState::as_str)) {
        (Some(problem), Some(stale)) => format!("{problem}, {stale}"),
        (problem, stale) => problem.or(stale).unwrap_or("ok").to_owned(),
    }
}

impl ClusterView {
    /// Returns whether the cluster has a leader and no problem that needs attention.
    pub fn is_healthy(&self) -> bool {
        self.leader.is_some() && self.attention.is_empty()
    }
}

impl fmt::Display for ClusterView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let leader = self
            .leader
            .map_or_else(|| "no leader".to_owned(), |id| format!("leader node {id}"));
        let changing = if self.changing {
            ", membership change in progress"
        } else {
            ""
        };
        writeln!(
            f,
            "cluster {}: {leader}, term {}, committed {}{changing}\n",
            self.cluster, self.term, self.committed
        )?;
        let rows: Vec<_> = self.members.iter().map(MemberView::table_row).collect();
        f.write_str(&format_table(TABLE_HEADER, &rows, |row| {
            row.each_ref().map(String::as_str)
        }))?;
        let uses = self.members.iter().filter_map(MemberView::limit_usage_line);
        let lines: Vec<String> = uses
            .chain(self.members.iter().filter_map(MemberView::dns_line))
            .collect();
        if !lines.is_empty() {
            writeln!(f, "\n{}", lines.join("\n"))?;
        }
        if !(self.attention.is_empty() && self.notices.is_empty()) {
            writeln!(f)?;
        }
        self.attention
            .iter()
            .try_for_each(|sentence| writeln!(f, "! {sentence}"))?;
        self.notices
            .iter()
            .try_for_each(|sentence| writeln!(f, "- {sentence}"))
    }
}

const TABLE_HEADER: [&str; 10] = [
    "ID",
    "ADDRESS",
    "ROLE",
    "TERM",
    "LAST",
    "COMMITTED",
    "APPLIED",
    "LAG",
    "SPACE",
    "STATE",
];

impl MemberView {
    /// Returns a line with the member's usage of each resource limit. It does not start with the node ID, so that
    /// scripts do not mistake it for a member row.
    fn limit_usage_line(&self) -> Option<String> {
        let percent = |share: &LimitUsage| format!("{} {:.0} %", share.of, share.fraction_used() * 100.0);
        let shares: Vec<String> = self.shares.iter().map(percent).collect();
        (!shares.is_empty()).then(|| format!("node {} resource usage: {}", self.id, shares.join(", ")))
    }

    fn dns_line(&self) -> Option<String> {
        Some(format!("node {} serves DNS: {}", self.id, self.dns.as_ref()?))
    }

    fn table_row(&self) -> [String; TABLE_HEADER.len()] {
        let number = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), |number| number.to_string());
        [
            self.id.to_string(),
            self.address.clone(),
            self.role.to_owned(),
            number(self.term),
            number(self.last),
            number(self.committed),
            number(self.applied),
            number(self.lag),
            match self.space {
                Some("ample") => "ok".to_owned(),
                space => space.unwrap_or("-").to_owned(),
            },
            self.state.clone(),
        ]
    }
}
