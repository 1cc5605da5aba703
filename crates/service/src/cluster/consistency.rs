//! Checks that this node has the same replicated state as the other members.
//!
//! Once a second, this node queries all peers for digests of their state after certain log entries: its own latest
//! entry, those that the peers had reached a second ago, and checkpoints further back, so that nodes that are far apart
//! still have an entry in common. The responses are evaluated without I/O in [`comparison`]. A divergence is reported
//! to operators, and a node that differs from a majority reports itself as unhealthy to load balancers. There is no
//! other effect: Raft and the membership are unchanged. The responses also show whether this node lags, and whether its
//! clock is correct.
//!
//! A node without a state (because it has just joined, or a snapshot is being installed) returns no digests. Nodes
//! whose version does not support the query are skipped.

mod clocks;
mod comparison;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use arc_swap::ArcSwap;
use bytes::Bytes;
use raft::{Checksum, Index, Member, NodeId};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use self::clocks::{ClockOffset, ClockSkewTracker};
use self::comparison::{MemberDigests, StateComparison, add_log_conflict};
use super::Cluster;
use super::replica::ReplicaMonitor;
use crate::access::ApiArea;
use crate::base::readiness::duties::CurrentPeer;
use crate::base::wall_clock::{ClockReading, WallClock};
use crate::peer_queries::{PeerQuery, connect_to_member};
use domain::state::{CHECKPOINT_INTERVAL, DIGEST_DEFINITION, Digest, DigestAtIndex};
use engine::clock;
use engine::cluster::{Call, CallReply, Credentials, Divergence, PeerClient, ReplicaState};
use engine::metrics::{MetricsWriter, names};
use settings::{ClientAuthentication, Exposure};

/// Interval between two state comparison rounds.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(1);

/// Timeout for connecting to a member, and separately for its response.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum number of log indexes in a state digest query. Additional ones are ignored.
const QUERIED_INDEXES_MAX: usize = 128;

/// Number of older log indexes (checkpoints) in a state digest query. Each is twice as far back as the
/// previous one.
const QUERIED_CHECKPOINTS: u32 = 10;

/// Result of the last state comparison with the other members.
#[derive(Debug)]
pub(crate) struct ConsistencyCheck {
    result: ArcSwap<ComparisonResult>,
    clock: Arc<WallClock>,
}

impl ConsistencyCheck {
    pub(super) fn new(clock: Arc<WallClock>) -> ConsistencyCheck {
        ConsistencyCheck {
            result: ArcSwap::default(),
            clock,
        }
    }
}

#[derive(Clone, Debug, Default)]
struct ComparisonResult {
    divergences: Vec<Divergence>,
    /// Number of members whose state differs from that of this node.
    differing: usize,
    /// Time of the last comparison with another node, as Unix time in milliseconds; 0 if there was none.
    compared_ms: i64,
    /// Warnings about clocks and settings that differ. Only the leader reports them, so that each appears once.
    warnings: Vec<String>,
}

/// Response of a node: digests of its state after the requested entries, and after its latest one. Each item
/// consists of the index, the checksum of the entry, and the digest in hex.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StateDigests {
    definition: u32,
    points: Vec<(u64, u32, String)>,
    /// Time of the response, as Unix time in milliseconds.
    wall_ms: i64,
    /// Fingerprint of the role mapping settings for external accounts.
    company: u64,
    /// Name of the node's [`ReplicaState`].
    state: String,
    /// Whether the node has given up its share of heartbeats and health checks.
    is_off_duty: bool,
    has_slow_disk: bool,
    /// What the node's settings decide about client authentication.
    pub(super) client_authentication: ClientAuthentication,
    /// Whether the node serves other machines without a setting, and so cannot run with the switch off.
    pub(super) depends_on_switch: bool,
    /// Whether the node serves clients without a login, and does not record them.
    pub(super) ignores_anonymous_clients: bool,
}

/// A member's response to a state digest query.
struct MemberResponse {
    digests: MemberDigests,
    /// The member's clock compared with that of this node.
    clock: Option<ClockOffset>,
    /// The member's clock, and the local monotonic time at which it was read.
    reading: ClockReading,
    external_auth_fingerprint: u64,
    is_off_duty: bool,
    has_slow_disk: bool,
    state: String,
    client_authentication: ClientAuthentication,
}

/// Connections to members, reused in each state comparison round.
type MemberConnections = BTreeMap<NodeId, (Member, PeerClient)>;

impl Cluster {
    /// Periodically compares this node's state digests with those of its peers. Never returns.
    pub async fn compare_states(&self) {
        let mut comparison = StateComparison::default();
        let mut lines = MemberConnections::new();
        let mut stood = BTreeSet::new();
        let mut clocks = ClockSkewTracker::default();
        let mut replica = ReplicaMonitor::new(clock::now());
        loop {
            tokio::time::sleep(COMPARISON_INTERVAL).await;
            let status = self.log.consensus().status();
            let here = &status.identity;
            let members = &status.raft.configuration;
            let at = self.indexes_to_query(&stood);
            let others = members.members.values().filter(|member| member.id != here.id);
            let responses = query_all_members(&self.peers.credentials, others, &mut lines, &at).await;
            self.record_clocks(&mut clocks, &responses);
            let (current, off_duty) = classify_peers(&responses);
            self.update_duties(&mut replica, current, off_duty).await;
            self.update_partition_timer(leaderless_peers(&responses));
            self.update_heartbeat_redirection(leaderless_peers(&responses))
                .await;
            self.notices
                .access
                .set_protected_peers(protected_peers(&responses));
            let settings = self.role_mapping_warnings(&responses);
            let digests = responses
                .into_iter()
                .map(|(node, response)| (node, response.digests));
            let mut digests: BTreeMap<NodeId, MemberDigests> = digests.collect();
            stood = digests
                .values()
                .filter_map(|member| member.points.keys().next_back().copied())
                .collect();
            let places: BTreeSet<Index> = digests
                .values()
                .flat_map(|member| member.points.keys().copied())
                .collect();
            let own = places
                .iter()
                .filter_map(|index| self.state.digest_at_index(*index));
            let own = MemberDigests {
                boot: here.boot,
                digest_version: DIGEST_DEFINITION,
                points: own.map(|point| (point.index, point)).collect(),
            };
            digests.insert(here.id, own);
            let compared = comparison.evaluate_round(members, &digests);
            let mut divergences = comparison.divergences(members);
            let mut differing: BTreeSet<NodeId> = comparison.differing_members(here.id).into_iter().collect();
            if let Some(conflict) = status.raft.conflict {
                let leader = digests.get(&conflict.leader);
                let applied = leader.and_then(|member| member.points.keys().next_back().copied());
                add_log_conflict(&mut divergences, here.id, conflict, applied);
                differing.insert(conflict.leader);
            }
            let found = ComparisonResult {
                divergences,
                differing: differing.len(),
                compared_ms: if compared {
                    clock::wall_ms()
                } else {
                    self.consistency.result.load().compared_ms
                },
                warnings: if status.leads() {
                    [clocks.warnings(here.id), settings].concat()
                } else {
                    Vec::new()
                },
            };
            self.store_comparison(&found);
        }
    }

    fn record_clocks(&self, skew: &mut ClockSkewTracker, responses: &BTreeMap<NodeId, MemberResponse>) {
        skew.record_round(responses.iter().filter_map(|(node, it)| Some((*node, it.clock?))));
        self.clock()
            .record(responses.iter().map(|(node, response)| (*node, response.reading)));
        if let Some(now_ms) = self.clock().majority_now_ms() {
            self.peers.discovery.confirm_wall_clock(now_ms);
        }
    }

    fn store_comparison(&self, found: &ComparisonResult) {
        let before = self.consistency.result.swap(Arc::new(found.clone()));
        log_divergence_changes(&before.divergences, &found.divergences);
        if before.warnings.is_empty() {
            for warning in &found.warnings {
                tracing::warn!("{warning}");
            }
        }
    }

    /// The wall clock of this node, as checked against those of the members.
    pub fn clock(&self) -> &Arc<WallClock> {
        &self.consistency.clock
    }

    /// Members whose state differs from that of others.
    pub fn divergences(&self) -> Vec<Divergence> {
        self.consistency.result.load().divergences.clone()
    }

    /// Warnings for operators: corrupt files on this node and, if it is the leader, members whose clocks or
    /// settings differ from its own.
    pub fn member_warnings(&self) -> Vec<String> {
        let warnings = self.consistency.result.load().warnings.clone();
        warnings.into_iter().chain(self.corruption_warning()).collect()
    }

    /// A warning for each member that maps external accounts to different roles. A login on that member would overwrite
    /// the roles stored by a login on this node.
    fn role_mapping_warnings(&self, responses: &BTreeMap<NodeId, MemberResponse>) -> Vec<String> {
        let here = self.node.external_auth_fingerprint();
        let others = responses
            .iter()
            .filter(|(_, response)| response.external_auth_fingerprint != here);
        let sentence = |(id, _): (&NodeId, &MemberResponse)| {
            format!(
                "node {} has different SSO or LDAP settings (accounts or roles) than node {}: set the same \
                 RNACOS_LDAP_*, RNACOS_OIDC_* and RNACOS_OAUTH2_* variables on all nodes",
                id.0,
                self.node.id()
            )
        };
        others.map(sentence).collect()
    }

    /// Returns the divergence if this node differs from a majority of the members.
    pub(crate) fn differs_from_majority(&self) -> Option<Divergence> {
        let here = self.log.consensus().status().identity.id;
        let found = self.consistency.result.load();
        found
            .divergences
            .iter()
            .find(|found| found.node == here && found.from_majority)
            .cloned()
    }

    /// Digests of the state after these log entries, where still available, and of the current state.
    pub(crate) fn digests_at_indexes(&self, at: &[u64]) -> StateDigests {
        let asked = at
            .iter()
            .take(QUERIED_INDEXES_MAX)
            .filter_map(|index| self.state.digest_at_index(Index(*index)));
        let points = asked.chain(self.state.newest_digest());
        StateDigests {
            definition: DIGEST_DEFINITION,
            points: points
                .map(|point| (point.index.0, point.log.0, format!("{:x}", point.state.0)))
                .collect(),
            wall_ms: clock::wall_ms(),
            company: self.node.external_auth_fingerprint(),
            is_off_duty: self.readiness.impairment().is_some(),
            has_slow_disk: self.readiness.has_slow_disk.load(Relaxed),
            state: self.readiness.state().as_str().to_owned(),
            client_authentication: self.access.settings.client_authentication(),
            depends_on_switch: self.access.settings.exposure == Exposure::BySwitch,
            ignores_anonymous_clients: !self.access.requires_auth(ApiArea::Applications)
                && !self.access.is_recording_unauthorized_requests(),
        }
    }

    pub(crate) fn render_consistency_metrics(&self, page: &mut MetricsWriter) {
        let found = self.consistency.result.load();
        page.add_integer(&names::STATE_DIFFERS, &[], found.differing as u64);
        page.add_float(&names::STATE_COMPARED, &[], found.compared_ms as f64 / 1e3);
    }

    /// The log indexes for which peers are asked for their state digests.
    fn indexes_to_query(&self, stood: &BTreeSet<Index>) -> Vec<u64> {
        let Some(newest) = self.state.newest_digest() else {
            return Vec::new();
        };
        let mark = newest.index.0 / CHECKPOINT_INTERVAL;
        let marks = (0..QUERIED_CHECKPOINTS).filter_map(|step| mark.checked_sub((1 << step) - 1));
        let marks = marks
            .map(|mark| mark * CHECKPOINT_INTERVAL)
            .filter(|index| *index > 0);
        let stood = stood.iter().map(|index| index.0);
        std::iter::once(newest.index.0)
            .chain(marks)
            .chain(stood)
            .collect()
    }
}

/// The current peers, and the IDs of those that have given up their duties.
fn classify_peers(responses: &BTreeMap<NodeId, MemberResponse>) -> (Vec<CurrentPeer>, BTreeSet<u64>) {
    let current = responses
        .iter()
        .filter(|(_, response)| response.state == ReplicaState::Current.as_str());
    let current = current.filter_map(|(id, response)| {
        Some(CurrentPeer {
            id: *id,
            applied: *response.digests.points.keys().next_back()?,
            has_slow_disk: response.has_slow_disk,
        })
    });
    let off_duty = responses.iter().filter(|(_, response)| response.is_off_duty);
    (current.collect(), off_duty.map(|(id, _)| id.0).collect())
}

/// The peers that report having no leader. A peer that does not respond may have one.
fn leaderless_peers(responses: &BTreeMap<NodeId, MemberResponse>) -> BTreeSet<NodeId> {
    let leaderless = responses
        .iter()
        .filter(|(_, response)| response.is_off_duty && response.state != ReplicaState::Lagging.as_str());
    leaderless.map(|(id, _)| *id).collect()
}

/// The peers whose settings require client authentication.
fn protected_peers(responses: &BTreeMap<NodeId, MemberResponse>) -> BTreeSet<u64> {
    let protected = responses
        .iter()
        .filter(|(_, response)| response.client_authentication == ClientAuthentication::Required);
    protected.map(|(id, _)| id.0).collect()
}

async fn query_all_members(
    credentials: &Credentials,
    others: impl Iterator<Item = &Member>,
    lines: &mut MemberConnections,
    at: &[u64],
) -> BTreeMap<NodeId, MemberResponse> {
    let mut kept = std::mem::take(lines);
    let question = PeerQuery::Points { at: at.to_vec() };
    let Ok(question) = serde_json::to_vec(&question).map(Bytes::from) else {
        return BTreeMap::new();
    };
    let mut asking = JoinSet::new();
    for member in others.cloned() {
        let line = kept.remove(&member.id).filter(|(known, _)| *known == member);
        let credentials = credentials.clone();
        let question = question.clone();
        asking.spawn(async move {
            let line = match line {
                Some((_, line)) => Some(line),
                None => connect_to_member(&credentials, &member, QUERY_TIMEOUT).await,
            };
            (member, query_member(line, question).await)
        });
    }
    let mut responses = BTreeMap::new();
    while let Some(asked) = asking.join_next().await {
        // A task that panicked counts as no response.
        if let Ok((member, Some((line, response)))) = asked {
            if let Some(response) = response {
                responses.insert(member.id, response);
            }
            lines.insert(member.id, (member, line));
        }
    }
    responses
}

/// Returns the connection, if it can be reused, and the response. A member that is starting or stopping gives none.
async fn query_member(
    line: Option<PeerClient>,
    question: Bytes,
) -> Option<(PeerClient, Option<MemberResponse>)> {
    let mut line = line?;
    let asked = clock::wall_ms();
    let response = match line.call(&Call::Query(question), QUERY_TIMEOUT).await.ok()? {
        CallReply::Answer(response) => serde_json::from_slice::<StateDigests>(&response).ok(),
        _ => None,
    };
    let answered = clock::wall_ms();
    let boot = line.server_identity().identity.boot;
    let response = response.map(|response| {
        let points = response.points.iter().filter_map(parse_digest_point);
        let digests = MemberDigests {
            boot,
            digest_version: response.definition,
            points: points.map(|point| (point.index, point)).collect(),
        };
        MemberResponse {
            digests,
            clock: ClockOffset::measure(response.wall_ms, asked, answered),
            reading: ClockReading {
                wall_ms: response.wall_ms,
                at: clock::now(),
            },
            external_auth_fingerprint: response.company,
            state: response.state,
            is_off_duty: response.is_off_duty,
            has_slow_disk: response.has_slow_disk,
            client_authentication: response.client_authentication,
        }
    });
    Some((line, response))
}

fn parse_digest_point((index, log, state): &(u64, u32, String)) -> Option<DigestAtIndex> {
    Some(DigestAtIndex {
        index: Index(*index),
        log: Checksum(*log),
        state: Digest(u128::from_str_radix(state, 16).ok()?),
    })
}

/// Logs each new state divergence between nodes, and logs again once none is left.
fn log_divergence_changes(before: &[Divergence], now: &[Divergence]) {
    let among = |all: &[Divergence], one: &Divergence| {
        all.iter().any(|other| {
            (other.node, other.from_majority, &other.from) == (one.node, one.from_majority, &one.from)
        })
    };
    for found in now.iter().filter(|found| !among(before, found)) {
        tracing::error!("{found}");
    }
    if !before.is_empty() && now.is_empty() {
        tracing::info!("data consistency check passes again on all members that could be checked");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_point_round_trips() {
        let point = DigestAtIndex {
            index: Index(u64::MAX),
            log: Checksum(7),
            state: Digest(u128::MAX - 1),
        };
        let sent = (point.index.0, point.log.0, format!("{:x}", point.state.0));
        let response = StateDigests {
            definition: 1,
            points: vec![sent],
            wall_ms: 1,
            company: 2,
            state: ReplicaState::Current.as_str().to_owned(),
            is_off_duty: false,
            has_slow_disk: false,
            client_authentication: ClientAuthentication::Required,
            depends_on_switch: false,
            ignores_anonymous_clients: false,
        };
        let bytes = serde_json::to_vec(&response).expect("JSON");
        let back: StateDigests = serde_json::from_slice(&bytes).expect("reads");
        assert_eq!(
            back.points
                .iter()
                .filter_map(parse_digest_point)
                .collect::<Vec<_>>(),
            [point]
        );
        assert_eq!(parse_digest_point(&(1, 1, "none".to_owned())), None);
    }
}
