//! Compares the digests of peers with this node's instance records, and fetches the service buckets that differ.

use std::collections::BTreeSet;

use crate::naming::injected_bugs::{RegistryBug, is_bug_enabled};
use crate::naming::{BucketPage, Origin, RecordKey, Registry, Revision};

use super::{Distro, VERIFY_INTERVAL_MS};
use crate::distro::GRACE_PERIOD_MS;
use crate::distro::message::{Message, OriginDigest};

/// Maximum number of service buckets per request, chosen so that one page of each bucket fits into the peer's message
/// queue.
const BUCKETS_PER_REQUEST: usize = 16;

/// Service buckets of one origin node that are being fetched from a peer.
#[derive(Debug)]
pub(super) struct BucketFetch {
    /// Service buckets not yet requested.
    pending: BTreeSet<usize>,
    /// Service buckets already requested.
    requested: BTreeSet<usize>,
    /// Partially received service buckets, each with the key of its last received instance record.
    partial: Vec<(usize, RecordKey)>,
    /// The lowest revision up to which the received buckets of services are complete.
    through: Revision,
}

impl Distro {
    pub(super) fn on_peer_digests(
        &mut self,
        now_ms: u64,
        registry: &mut Registry,
        from: u64,
        heard: Vec<OriginDigest>,
        begin_again: bool,
    ) {
        let living: BTreeSet<Origin> = self.peers.values().filter_map(|peer| peer.origin).collect();
        let me = self.local_origin.node;
        // Instance records from an earlier boot of this node are ordinary replicas: they are kept for the grace period,
        // and the node does not adopt them as its own.
        let own = self.local_origin;
        let others = heard.into_iter().filter(|heard| {
            heard.origin.node != me
                || (heard.origin != own && !is_bug_enabled(RegistryBug::PreviousRunNotFetched))
        });
        let others: Vec<OriginDigest> = others.collect();
        self.record_reachability(now_ms, from, &others, &living);
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        for OriginDigest {
            origin,
            known,
            newest,
            checksums,
            since_contact_ms: _,
            absent_ms,
        } in others
        {
            let ours = registry.contiguous_revision(origin);
            let compare = if Some(origin) == peer.origin {
                peer.load_to.get_or_insert(known);
                // If the revisions differ, changes are still in flight and a digest mismatch is expected.
                ours == known || begin_again
            } else {
                if absent_ms.is_some() && self.dropped_runs.contains(&origin) {
                    continue;
                }
                // If the origin node is connected, fetch its instance records from it rather than from this peer. If
                // two nodes have the same revision, only one of them fetches from the other. The exception is a record
                // received ahead of its batch, which only one node may have; an extra request is then harmless.
                let has_early_record = newest > known || registry.newest_origin_revision(origin) > ours;
                let gives_way = from < me || has_early_record;
                !living.contains(&origin) && (known > ours || (known == ours && gives_way))
            };
            // A fetch of the same instance records is already in progress and will return their current
            // state.
            if !compare || peer.pulls.contains_key(&origin) {
                continue;
            }
            let digest = registry.origin_digest(origin).cloned().unwrap_or_default();
            let pull = BucketFetch {
                pending: digest.mismatched_buckets(&checksums).into_iter().collect(),
                requested: BTreeSet::new(),
                partial: Vec::new(),
                through: known,
            };
            peer.pulls.insert(origin, pull);
        }
        self.request_buckets(now_ms, registry, from);
    }

    /// Records which origins a peer is connected to, and how long the others have been unreachable.
    fn record_reachability(
        &mut self,
        now_ms: u64,
        from: u64,
        others: &[OriginDigest],
        living: &BTreeSet<Origin>,
    ) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        peer.origin_reachability.clear();
        for heard in others.iter().filter(|heard| Some(heard.origin) != peer.origin) {
            let origin = heard.origin;
            peer.origin_reachability.insert(origin, heard.absent_ms.is_none());
            let Some(absent_ms) = heard.absent_ms else {
                let heard_ms = self.last_contact_ms.entry(origin).or_default();
                *heard_ms = now_ms.saturating_sub(heard.since_contact_ms).max(*heard_ms);
                continue;
            };
            if living.contains(&origin) {
                continue;
            }
            let since = now_ms.saturating_sub(absent_ms);
            let known = self.absent.entry(origin).or_insert(since);
            *known = since.min(*known);
            // Track the most recent contact with the origin node that any node reports. Ignore reports that reflect no
            // real contact: those from a node about its own earlier boots, and those from a node that is only retrying
            // to drop the origin's remaining records.
            let is_hearing = origin.node != from && absent_ms < GRACE_PERIOD_MS - VERIFY_INTERVAL_MS;
            let heard_ms = self.last_contact_ms.get_mut(&origin).filter(|_| is_hearing);
            if let Some(heard_ms) = heard_ms {
                *heard_ms = since.max(*heard_ms);
            }
        }
    }

    /// Requests the next service buckets whose digests differ. Once all are received, advances the replica's revision
    /// and ends the fetch.
    pub(super) fn request_buckets(&mut self, now_ms: u64, registry: &mut Registry, from: u64) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        let mut messages = Vec::new();
        for (origin, pull) in &mut peer.pulls {
            if !pull.requested.is_empty() {
                continue;
            }
            for (bucket, after) in pull.partial.drain(..) {
                pull.requested.insert(bucket);
                messages.push(Message::RequestBuckets {
                    origin: *origin,
                    buckets: vec![bucket],
                    after: Some(after),
                });
            }
            if !pull.requested.is_empty() {
                continue;
            }
            if pull.pending.is_empty() {
                registry.finish_full_sync(*origin, pull.through);
                if Some(*origin) == peer.origin {
                    messages.push(Message::Ack {
                        origin: *origin,
                        known: registry.contiguous_revision(*origin),
                        resume: true,
                    });
                }
                continue;
            }
            let buckets: Vec<usize> = pull.pending.iter().take(BUCKETS_PER_REQUEST).copied().collect();
            for bucket in &buckets {
                pull.pending.remove(bucket);
                pull.requested.insert(*bucket);
            }
            messages.push(Message::RequestBuckets {
                origin: *origin,
                buckets,
                after: None,
            });
        }
        peer.pulls
            .retain(|_, pull| !pull.pending.is_empty() || !pull.requested.is_empty());
        for message in messages {
            self.enqueue(now_ms, from, message);
        }
    }

    pub(super) fn on_bucket_page(
        &mut self,
        now_ms: u64,
        registry: &mut Registry,
        from: u64,
        bucket: BucketPage,
    ) {
        let origin = bucket.origin;
        let number = bucket.bucket;
        let through = bucket.through;
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        let Some(pull) = peer.pulls.get_mut(&origin) else {
            return;
        };
        if !pull.requested.remove(&number) {
            return;
        }
        let rest = bucket.next_page_cursor().cloned();
        match registry.apply_bucket_page(now_ms, bucket) {
            Ok(()) => {
                pull.through = pull.through.min(through);
                pull.partial.extend(rest.map(|after| (number, after)));
            }
            // The origin node was restarted in the meantime.
            Err(_) => drop(peer.pulls.remove(&origin)),
        }
        self.request_buckets(now_ms, registry, from);
    }
}
