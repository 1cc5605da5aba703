//! Checks the recorded history of a naming run. This is a pure function of that history. The rules, with their
//! exceptions:
//!
//! - **Losses.** A node knows a registration once it has listed it, or once there was no fault for [`QUIET_PERIOD`].
//!   From then on every list from this node must contain the instance, until the client ends the registration or the
//!   node dies. If a connection breaks because its node dies, the instance must stay listed for
//!   `RETENTION_AFTER_NODE_CRASH`, since the client re-registers. A heartbeat for an instance that all nodes know must
//!   not return 20404.
//!
//!   Exceptions: registrations without an acknowledged heartbeat for a third of their timeout, and those with a short
//!   timeout, since a partition can block the heartbeats of an instance for that long.
//! - **Ghosts of deregistered instances** (a ghost is an instance that is listed although it should not exist). Once a
//!   node has stopped listing the instance it must not list it again, and after a fault-free period no node may list
//!   it.
//!
//!   Exceptions until then: a registration that the node had not received before it ended, since the registration and
//!   the deregistration may arrive by different routes after a partition heals; a tombstone that was lost with its
//!   node; and a deregistration within 50 ms of the last heartbeat response, if the nodes may be disconnected. In that
//!   case only their clocks determine the order.
//! - **Ghosts of dead clients.** A node that does not list the instance after a fault-free period must not list it
//!   again. The instance expires after its timeout, plus the grace period after faults.
//!
//!   Exception: a request with an unknown outcome may still be applied.
//! - **Empty lists.** If a service had several instances when a node died, the node must not list the service as empty
//!   after its restart, even if all nodes had died. SDKs would drop all providers. The node may return 503 instead.
//! - **Timestamps.** On one node the timestamp of a service never decreases, even across a restart, and
//!   increases with every change. Lists and pushes with the same timestamp have the same content. Timestamps
//!   pushed over one connection never decrease.
//! - **Availability.** A running node responds to every registration, heartbeat, deregistration and list query within
//!   the client's timeout, even during a partition. Exceptions: nodes that are stopping, starting or paused.
//!   During a fault, a node may also reject a heartbeat or a gRPC health check to make the client move.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{
    ClientProtocol, EndReason, FaultPeriods, IndeterminateRequest, ListSource, ListedInstance, Micros,
    ObservedList, RecordedRequest, Registration, RequestKind, RunRecord, SECOND,
};

/// Fault-free time after which all nodes have received all changes.
pub const QUIET_PERIOD: Micros = 5 * SECOND;

/// How long nodes keep the instances owned by a failed node.
pub const LOST_NODE_GRACE_PERIOD: Micros = 45 * SECOND;

/// How long an instance must remain listed if its connection broke because its node died. This is shorter than the
/// grace period, so it does not matter when the other nodes detected the failure.
const RETENTION_AFTER_NODE_CRASH: Micros = 20 * SECOND;

/// Maximum time after which a request without a response may still be applied. It is longer than any pause of a node.
const LATE_REQUEST_WINDOW: Micros = 15 * SECOND;

/// If a node dies within this time after an acknowledgement, the other nodes may not have received the change.
const REPLICATION_WINDOW: Micros = 2 * SECOND;

/// Additional time for an instance to expire, since nodes check timeouts only at intervals, and timers fire
/// late on a busy machine.
pub const EXPIRY_SLACK: Micros = 8 * SECOND;

/// Only instances with at least this heartbeat timeout are required to appear in every list.
const CHECKED_HEARTBEAT_TIMEOUT_MIN: Micros = 20 * SECOND;

/// Time that clients need to re-register after all nodes were restarted. Until then the nodes must return the last
/// known instances, or reject the query.
const REREGISTRATION_TIME: Micros = 6 * SECOND;

/// Minimum number of instances that a service must have had for an empty list to count as an error. One or two may just
/// have been removed by their clients.
const INSTANCES_BEFORE_EMPTY_MIN: usize = 3;

/// Time for which a node may be slow after a pause.
const RESUME_SLACK: Micros = SECOND;

/// Maximum skew between the nodes' wall clocks, by which disconnected nodes order requests. Even on one machine the
/// clocks differ by milliseconds, since each node counts whole milliseconds from its own start.
const CLOCK_SKEW_MAX: Micros = 50_000;

/// Violations that the naming checker found, and the number of checks that it performed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Findings {
    /// Violated guarantees.
    pub violations: Vec<String>,
    /// Number of instance lists that were checked for a missing live instance.
    pub presence_checks: usize,
    /// Number of lists that were checked for an instance that should no longer exist.
    pub absence_checks: usize,
    /// Number of requests, by type, to nodes that were isolated from all others.
    pub isolated_requests: BTreeMap<RequestKind, usize>,
}

/// A registration whose instance must appear in instance lists.
struct RequiredRegistration<'r> {
    registration: &'r Registration,
    acknowledged: Micros,
    /// Time until which the instance must be listed; `MAX` if the registration never ended.
    until: Micros,
}

/// Checks the recorded history against all naming invariants. The final instance lists are checked separately.
#[must_use]
pub fn check(record: &RunRecord, nodes: usize) -> Findings {
    let problems = FaultPeriods::new(&record.faults, &record.seen);
    let mut findings = Findings::default();
    let mut lists: BTreeMap<(usize, u32), Vec<&ObservedList>> = BTreeMap::new();
    for seen in record.seen.iter().filter(|seen| seen.via == ListSource::List) {
        lists.entry((seen.node, seen.service)).or_default().push(seen);
    }
    for ((node, service), lists) in &mut lists {
        lists.sort_unstable_by_key(|seen| seen.asked);
        check_missing_instances(record, &problems, *node, *service, lists, &mut findings);
        check_stale_instances(record, &problems, *node, *service, lists, &mut findings);
        check_empty_lists(record, &problems, *node, *service, lists, &mut findings);
        check_timestamps(*node, *service, lists, &mut findings);
    }
    check_pushes(record, &problems, &mut findings);
    check_availability(record, &problems, nodes, &mut findings);
    findings
}

/// The IDs of the running HTTP registrations that were lost with their node: it died before it could replicate them,
/// and no other node has listed them. Their heartbeats keep an earlier registration alive instead.
#[must_use]
pub fn lost_registrations(record: &RunRecord, nodes: usize) -> BTreeSet<u32> {
    let problems = FaultPeriods::new(&record.faults, &record.seen);
    let is_lost = |life: &&Registration| {
        let Some(acknowledged) = life.acknowledged else {
            return false;
        };
        let mut crashes = problems.crash_and_restart_times(life.node);
        let was_unreplicated = |died| {
            died < acknowledged + REPLICATION_WINDOW
                || problems.was_isolated(life.node, nodes, acknowledged, died - REPLICATION_WINDOW)
        };
        let other_lists = record.seen.iter().filter(|seen| seen.node != life.node);
        let mut listed_elsewhere = other_lists.flat_map(|seen| &seen.hosts);
        crashes.any(|(died, _)| died >= acknowledged && was_unreplicated(died))
            && !listed_elsewhere.any(|(_, keeper, _)| *keeper == life.keeper)
    };
    let running = record
        .lives
        .values()
        .filter(|life| life.way == ClientProtocol::Http && life.end.is_none());
    running.filter(is_lost).map(|life| life.keeper).collect()
}

fn format_seconds(at: Micros) -> String {
    format!("{:.2} s", at as f64 / SECOND as f64)
}

fn check_missing_instances(
    record: &RunRecord,
    problems: &FaultPeriods,
    node: usize,
    service: u32,
    lists: &[&ObservedList],
    findings: &mut Findings,
) {
    for judged in record
        .lives
        .values()
        .filter_map(|life| registration_to_check(record, problems, life))
    {
        if judged.registration.service != service {
            continue;
        }
        let mut known: Option<Micros> = None;
        // Time from which every node must know the registration. It is recomputed after this node crashes.
        let taught = problems.next_fault_free_start(judged.acknowledged, QUIET_PERIOD) + QUIET_PERIOD;
        for seen in lists {
            if seen.answered >= judged.until {
                break;
            }
            let kept = is_kept_alive(judged.registration, seen.answered);
            if known.is_some_and(|since| problems.was_dead(node, since, seen.answered)) || !kept {
                known = None;
            }
            if known.is_none()
                && kept
                && seen.asked >= taught
                && !problems.was_dead(node, taught, seen.answered)
            {
                known = Some(taught);
            }
            let shows = seen
                .hosts
                .iter()
                .any(|(instance, ..)| *instance == judged.registration.instance);
            if known.is_some() {
                findings.presence_checks += 1;
                if !shows {
                    findings.violations.push(format!(
                        "missing instance: node {} did not list instance {} of service {service} at {}, registered \
                         as {} over {:?} at {} and never ended{}",
                        node + 1,
                        judged.registration.instance,
                        format_seconds(seen.asked),
                        judged.registration.keeper,
                        judged.registration.way,
                        format_seconds(judged.acknowledged),
                        if judged.until == Micros::MAX { "" } else { " by then" }
                    ));
                    break;
                }
            }
            let is_his = |shown: &ListedInstance| {
                shown.0 == judged.registration.instance && shown.1 == judged.registration.keeper
            };
            // An earlier response from this node contained the registration, so later responses must contain it too.
            if known.is_none() && kept && seen.hosts.iter().any(is_his) && seen.asked >= judged.acknowledged {
                known = Some(seen.asked);
            }
        }
        let Some(end) = judged
            .registration
            .end
            .filter(|end| end.how == EndReason::Forgotten && end.node == node)
        else {
            continue;
        };
        // The node may have asked another node about the instance, so a 20404 response is a violation only if all nodes
        // knew the instance.
        let all_knew = taught <= end.asked && !problems.was_any_node_dead(taught, end.asked);
        if all_knew && is_kept_alive(judged.registration, end.asked) {
            findings.violations.push(format!(
                "missing instance: node {} returned 20404 to a heartbeat of instance {} of service {service} at {}, \
                 although all nodes knew the instance",
                node + 1,
                judged.registration.instance,
                format_seconds(end.asked)
            ));
        }
    }
}

/// Checks that a node does not list a service as empty after a restart, unless the clients had removed its instances.
fn check_empty_lists(
    record: &RunRecord,
    problems: &FaultPeriods,
    node: usize,
    service: u32,
    lists: &[&ObservedList],
    findings: &mut Findings,
) {
    for (died, started) in problems.crash_and_restart_times(node) {
        let empty = lists.iter().find(|seen| {
            seen.asked >= started && seen.answered < started + REREGISTRATION_TIME && seen.hosts.is_empty()
        });
        // If the node died again in the meantime, the restart after that failure is checked separately.
        let Some(empty) = empty.filter(|empty| !problems.was_dead(node, started + 1, empty.asked)) else {
            continue;
        };
        let was_there = |life: &&Registration| {
            let there = life.acknowledged.is_some_and(|at| at + SECOND < died) && is_kept_alive(life, died);
            let left = life
                .end
                .is_some_and(|end| end.asked <= died && end.how != EndReason::Broken);
            life.service == service
                && there
                && !left
                && next_removal_attempt(record, life, died) > empty.answered
        };
        let there: BTreeSet<u32> = record
            .lives
            .values()
            .filter(was_there)
            .map(|life| life.instance)
            .collect();
        let there = there.len();
        if there < INSTANCES_BEFORE_EMPTY_MIN {
            continue;
        }
        findings.violations.push(format!(
            "empty list: node {} listed no instances of service {service} at {}, {:.2} s after its start, although \
             {there} were registered when it died at {}",
            node + 1,
            format_seconds(empty.asked),
            (empty.asked - started) as f64 / SECOND as f64,
            format_seconds(died)
        ));
    }
}

/// Determines how long a registered instance must stay listed. Returns `None` if it is exempt from that check.
fn registration_to_check<'r>(
    record: &'r RunRecord,
    problems: &FaultPeriods,
    registration: &'r Registration,
) -> Option<RequiredRegistration<'r>> {
    let acknowledged = registration.acknowledged?;
    if registration.expires < CHECKED_HEARTBEAT_TIMEOUT_MIN {
        return None;
    }
    let until = match registration.end {
        None => Micros::MAX,
        Some(end) if end.how == EndReason::Broken => {
            let with_its_node =
                problems.was_dead(registration.node, end.asked.saturating_sub(SECOND), end.asked);
            if with_its_node {
                (end.asked + RETENTION_AFTER_NODE_CRASH).min(next_removal_attempt(
                    record,
                    registration,
                    end.asked,
                ))
            } else {
                end.asked
            }
        }
        Some(end) => end.asked,
    };
    Some(RequiredRegistration {
        registration,
        acknowledged,
        until,
    })
}

/// Returns the first time at or after `from` at which the client tried to remove the instance, or closed a later
/// connection. The record of the dead node must not return then. `MAX` if there is no such time.
fn next_removal_attempt(record: &RunRecord, life: &Registration, from: Micros) -> Micros {
    let of_it = record
        .lives
        .values()
        .filter(|other| other.instance == life.instance);
    of_it
        .filter_map(|other| {
            other.end.filter(|end| match end.how {
                EndReason::Deregistered | EndReason::Died => true,
                EndReason::Moved | EndReason::Broken => other.keeper > life.keeper,
                EndReason::Forgotten => false,
            })
        })
        .filter(|other| other.asked >= from)
        .map(|other| other.asked)
        .min()
        .unwrap_or(Micros::MAX)
}

/// Returns true if acknowledged heartbeats have kept the instance alive until `at`.
fn is_kept_alive(life: &Registration, at: Micros) -> bool {
    if life.way == ClientProtocol::Grpc {
        return true;
    }
    let timeout = life.expires / 3;
    let mut last = life.acknowledged.unwrap_or(0);
    for kept in life.kept.iter().chain([&at]) {
        if *kept >= at {
            return at.saturating_sub(last) <= timeout;
        }
        if kept.saturating_sub(last) > timeout {
            // After a long gap between heartbeats, the instance may have expired. A later heartbeat keeps it
            // alive only from then on.
            last = *kept;
            continue;
        }
        last = *kept;
    }
    at.saturating_sub(last) <= timeout
}

/// A period in which an instance should not exist.
#[derive(Debug, Clone, Copy)]
struct AbsencePeriod {
    instance: u32,
    /// When the client removed the instance.
    from: Micros,
    /// Time from which no node may list the instance; `MAX` if there is no such time.
    removal_deadline: Micros,
    /// When the client requested the next registration; `MAX` if there was none.
    to: Micros,
    /// True if the instance was deregistered and all nodes can know this. A node that has stopped listing it must then
    /// not list it again, regardless of faults.
    is_permanent: bool,
    /// True if a request for the instance may still be applied.
    in_doubt: bool,
}

fn check_stale_instances(
    record: &RunRecord,
    problems: &FaultPeriods,
    node: usize,
    service: u32,
    lists: &[&ObservedList],
    findings: &mut Findings,
) {
    let mut first_shown: BTreeMap<u32, Micros> = BTreeMap::new();
    for seen in lists {
        for (_, keeper, _) in &seen.hosts {
            first_shown.entry(*keeper).or_insert(seen.asked);
        }
    }
    for gone in absence_periods(record, problems, service) {
        let heard_in_time = |keeper: &u32| first_shown.get(keeper).is_some_and(|first| *first < gone.from);
        let mut forgotten: Option<Micros> = None;
        // After this time, a node that does not list the instance must have received all changes.
        let mut settled = problems.next_fault_free_start(gone.from, QUIET_PERIOD) + QUIET_PERIOD;
        let mut lacked_settled = false;
        let within = lists
            .iter()
            .filter(|seen| seen.asked > gone.from && seen.answered < gone.to);
        for seen in within {
            let shown = seen
                .hosts
                .iter()
                .find(|(instance, ..)| *instance == gone.instance);
            let shows = shown.is_some();
            let is_news = shown.is_some_and(|(_, keeper, _)| !heard_in_time(keeper));
            if forgotten.is_some_and(|since| problems.was_dead(node, since, seen.answered)) {
                (forgotten, lacked_settled) = (None, false);
                settled = problems.next_fault_free_start(seen.asked, QUIET_PERIOD) + QUIET_PERIOD;
            }
            let (again, too_late) = (
                (gone.is_permanent && forgotten.is_some() && !is_news) || (lacked_settled && !gone.in_doubt),
                seen.asked >= gone.removal_deadline,
            );
            if again || too_late {
                findings.absence_checks += 1;
            }
            if shows && (again || too_late) {
                let reason = if again {
                    "the node had already removed the instance"
                } else {
                    "the instance's removal deadline had passed"
                };
                findings.violations.push(format!(
                    "stale instance: node {} listed instance {} of service {service} at {}, which \
                     ended at {}, and {reason}",
                    node + 1,
                    gone.instance,
                    format_seconds(seen.asked),
                    format_seconds(gone.from)
                ));
                break;
            }
            if !shows {
                // Keep only the latest time at which the node omitted the instance; later node crashes are
                // handled separately.
                forgotten = Some(seen.answered);
                lacked_settled |= seen.asked >= settled;
            }
        }
    }
}

/// The periods in which instances of a service should not exist.
fn absence_periods(record: &RunRecord, problems: &FaultPeriods, service: u32) -> Vec<AbsencePeriod> {
    let of_service = record.lives.values().filter(|life| life.service == service);
    let ended = of_service.filter_map(|life| Some((life, life.end?)));
    let mut all = Vec::new();
    for (life, end) in ended {
        if !matches!(end.how, EndReason::Deregistered | EndReason::Died) {
            continue;
        }
        let to = record
            .lives
            .values()
            .filter(|other| other.instance == life.instance && other.keeper > life.keeper)
            .map(|other| other.asked)
            .min()
            .unwrap_or(Micros::MAX);
        let from = end.acknowledged.unwrap_or(end.asked);
        let in_doubt = record.doubts.iter().any(|doubt: &IndeterminateRequest| {
            doubt.instance == life.instance && doubt.at + LATE_REQUEST_WINDOW >= end.asked && doubt.at <= to
        });
        // Another node may have handled a heartbeat just before the deregistration. If the two nodes were disconnected,
        // that heartbeat may have the higher timestamp.
        let hurried = life
            .answered
            .is_some_and(|answered| answered + CLOCK_SKEW_MAX > end.asked)
            && problems.next_fault_free_start(end.asked.saturating_sub(QUIET_PERIOD), QUIET_PERIOD)
                + QUIET_PERIOD
                > end.asked;
        let in_doubt = in_doubt || (hurried && end.how == EndReason::Deregistered);
        let untold =
            end.acknowledged.is_some() && problems.was_dead(end.node, from, from + REPLICATION_WINDOW);
        let deregistered = end.how == EndReason::Deregistered && end.acknowledged.is_some();
        let is_permanent = deregistered && !in_doubt && !untold;
        // A delayed request may register the instance again, and the instance must then expire first.
        let from_when = if in_doubt {
            from + LATE_REQUEST_WINDOW
        } else {
            from
        };
        let expires = match (is_permanent, life.way) {
            (true, _) => 0,
            (false, ClientProtocol::Http) => life.expires + EXPIRY_SLACK,
            (false, ClientProtocol::Grpc) => SECOND,
        };
        let at_once =
            problems.next_fault_free_start(from_when, expires + QUIET_PERIOD) == from_when && !in_doubt;
        let removal_deadline = if is_permanent || at_once {
            problems.next_fault_free_start(from_when + expires, QUIET_PERIOD) + QUIET_PERIOD
        } else {
            let at_worst = from_when + life.expires.max(expires) + LOST_NODE_GRACE_PERIOD + EXPIRY_SLACK;
            problems.next_fault_free_start(at_worst, QUIET_PERIOD) + QUIET_PERIOD
        };
        all.push(AbsencePeriod {
            instance: life.instance,
            from,
            removal_deadline,
            to,
            is_permanent,
            in_doubt,
        });
    }
    all
}

/// Checks the timestamps of one service in the instance lists of one node.
fn check_timestamps(node: usize, service: u32, lists: &[&ObservedList], findings: &mut Findings) {
    // Compare each instance list with the newest list (by timestamp) that was received before it was requested.
    let mut by_answer = lists.to_vec();
    by_answer.sort_unstable_by_key(|seen| seen.answered);
    let mut read = by_answer.iter().peekable();
    let mut highest: Option<&ObservedList> = None;
    for seen in lists {
        while let Some(earlier) = read.next_if(|earlier| earlier.answered < seen.asked) {
            if highest.is_none_or(|highest| highest.stamp <= earlier.stamp) {
                highest = Some(earlier);
            }
        }
        let Some(highest) = highest else { continue };
        let changed = seen.hosts != highest.hosts;
        if seen.stamp < highest.stamp || (changed && seen.stamp == highest.stamp) {
            findings.violations.push(format!(
                "bad timestamp: node {} returned service {service} with timestamp {} at {}, after {} at {}{}",
                node + 1,
                seen.stamp,
                format_seconds(seen.asked),
                highest.stamp,
                format_seconds(highest.asked),
                if changed {
                    ", with different content"
                } else {
                    ", with the same content"
                }
            ));
            return;
        }
    }
}

/// Checks that the timestamps pushed over one connection never decrease, and that equal timestamps from one
/// node have equal content.
fn check_pushes(record: &RunRecord, problems: &FaultPeriods, findings: &mut Findings) {
    let mut last: BTreeMap<(u32, u32), i64> = BTreeMap::new();
    let mut contents: BTreeMap<(usize, u32, i64), &ObservedList> = BTreeMap::new();
    let mut reported: BTreeSet<(usize, u32)> = BTreeSet::new();
    for seen in &record.seen {
        if let ListSource::Push(connection) = seen.via {
            let before = last.insert((connection, seen.service), seen.stamp);
            if before.is_some_and(|before| before > seen.stamp) {
                findings.violations.push(format!(
                    "bad timestamp: node {} pushed service {} with timestamp {} at {} after {}",
                    seen.node + 1,
                    seen.service,
                    seen.stamp,
                    format_seconds(seen.asked),
                    before.unwrap_or(0)
                ));
            }
        }
        let first = *contents
            .entry((seen.node, seen.service, seen.stamp))
            .or_insert(seen);
        let restarted = problems.was_dead(seen.node, first.asked, seen.answered);
        if first.hosts != seen.hosts && !restarted && reported.insert((seen.node, seen.service)) {
            findings.violations.push(format!(
                "bad timestamp: node {} returned service {} with timestamp {} and two different lists, {:?} at {} \
                 and {:?} at {}",
                seen.node + 1,
                seen.service,
                seen.stamp,
                first.hosts,
                format_seconds(first.asked),
                seen.hosts,
                format_seconds(seen.asked)
            ));
        }
    }
}

fn check_availability(record: &RunRecord, problems: &FaultPeriods, nodes: usize, findings: &mut Findings) {
    let mut wrong: BTreeMap<(usize, RequestKind), Vec<&RecordedRequest>> = BTreeMap::new();
    for asked in &record.asked {
        if problems.was_unavailable(
            asked.node,
            asked.asked.saturating_sub(RESUME_SLACK),
            asked.answered,
        ) {
            continue;
        }
        if problems.was_isolated(asked.node, nodes, asked.asked, asked.answered) && asked.wrong.is_none() {
            *findings.isolated_requests.entry(asked.what).or_insert(0) += 1;
        }
        let recently = asked.asked.saturating_sub(QUIET_PERIOD);
        let may_redirect = asked.what == RequestKind::Beat
            && problems.next_fault_free_start(recently, QUIET_PERIOD) != recently;
        let redirect = match asked.way {
            ClientProtocol::Grpc => r#""errorCode":503"#,
            ClientProtocol::Http => "this node is redirecting its clients",
        };
        let is_redirect = |reason: &String| may_redirect && reason.contains(redirect);
        let may_be_loading = asked.what == RequestKind::List && problems.was_loading(asked.node, asked.asked);
        let is_loading = |reason: &String| may_be_loading && reason.contains("server is STARTING");
        let is_expected = |reason: &String| is_redirect(reason) || is_loading(reason);
        if asked.wrong.as_ref().is_some_and(|reason| !is_expected(reason)) {
            wrong.entry((asked.node, asked.what)).or_default().push(asked);
        }
    }
    for ((node, what), all) in wrong {
        let Some(first) = all.first() else { continue };
        findings.violations.push(format!(
            "unavailable: node {} failed to respond correctly {} times to {what:?}, first over {:?} from {} to {}: {}",
            node + 1,
            all.len(),
            first.way,
            format_seconds(first.asked),
            format_seconds(first.answered),
            first.wrong.as_deref().unwrap_or_default()
        ));
    }
}

#[cfg(test)]
mod tests;
