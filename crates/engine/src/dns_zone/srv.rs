//! Selects the SRV records that fit into a response, each with the address of its target.
//!
//! HAProxy treats a missing record as a dead server, even in a truncated response. The selection therefore depends only
//! on the client, and the records are shuffled afterwards.

use std::collections::HashSet;
use std::net::IpAddr;

use rand::seq::SliceRandom as _;

use super::Zone;
use super::reply::{
    DNS_RECORD_HEADER_BYTES, POINTER_OFFSET_LIMIT, Reply, address_labels_size, host_name_size,
};
use domain::naming::{Host, SrvTarget, ring_indexes_for_client};

/// Buffers that are reused for each response. They are bounded by the message size.
#[derive(Debug, Default)]
pub(super) struct SrvSelectionBuffers {
    chosen: Vec<SelectedRecord>,
    /// Addresses of the chosen records. Several instances may share one, and it is written once.
    addresses: HashSet<IpAddr>,
}

#[derive(Debug)]
struct SelectedRecord {
    /// Index of the record in the list of SRV targets.
    target_index: usize,
    /// The address that this record adds to the additional section.
    address: Option<IpAddr>,
    /// Offset at which the SRV record's target name was written; `None` unless a compression pointer is guaranteed to
    /// reach it.
    target_at: Option<usize>,
}

impl SrvSelectionBuffers {
    /// Writes as many records as fit. Returns whether all were written.
    pub(super) fn write(
        &mut self,
        zone: &Zone,
        targets: &[SrvTarget],
        requester: IpAddr,
        reply: &mut Reply<'_>,
    ) -> bool {
        let near = self.select_records(zone, targets, requester, reply);
        // Shuffle the records within compression pointer range separately from the rest, so that the message size does
        // not depend on the order.
        let (front, back) = self.chosen.split_at_mut(near);
        front.shuffle(&mut rand::rng());
        back.shuffle(&mut rand::rng());
        for (number, chosen) in self.chosen.iter_mut().enumerate() {
            if let Some(SrvTarget { host, port, weight }) = targets.get(chosen.target_index) {
                let target_at = reply.write_srv_answer(zone, host, *port, *weight);
                chosen.target_at = (number < near).then_some(target_at);
            }
        }
        for chosen in &self.chosen {
            if let Some(address) = chosen.address {
                reply.write_additional_address(chosen.target_at, address, zone.ttl_s);
            }
        }
        self.chosen.len() == targets.len()
    }

    /// Selects the SRV records that fit into the response. Returns the number of leading records that end within
    /// the range of compression pointers.
    fn select_records(
        &mut self,
        zone: &Zone,
        targets: &[SrvTarget],
        requester: IpAddr,
        reply: &Reply<'_>,
    ) -> usize {
        self.chosen.clear();
        self.addresses.clear();
        let mut room_bytes = reply.remaining_bytes();
        let mut end = reply.offset();
        let mut near = 0;
        for target_index in ring_indexes_for_client(requester, targets) {
            let Some(target) = targets.get(target_index) else {
                break;
            };
            let record_bytes = DNS_RECORD_HEADER_BYTES + 6 + host_name_size(zone, &target.host);
            end += record_bytes;
            let is_near = end <= POINTER_OFFSET_LIMIT;
            let address = match target.host {
                Host::Address(address) => self.addresses.insert(address).then_some(address),
                Host::Name(_) => None,
            };
            let address_bytes = address.map_or(0, |address| {
                let name_bytes = if is_near { 0 } else { address_labels_size(address) };
                name_bytes + DNS_RECORD_HEADER_BYTES + if address.is_ipv4() { 4 } else { 16 }
            });
            let Some(left) = room_bytes.checked_sub(record_bytes + address_bytes) else {
                break;
            };
            room_bytes = left;
            near += usize::from(is_near);
            self.chosen.push(SelectedRecord {
                target_index,
                address,
                target_at: None,
            });
        }
        near
    }
}
