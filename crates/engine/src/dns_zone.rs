//! Answers DNS queries for one zone, without sockets and without a clock: bytes in, bytes out.
//!
//! The caller resolves names ([`Lookup`]). Only the zone apex and names that encode an IP address are
//! answered by this module alone. No query is ever sent to another server.
//!
//! `hickory-proto` parses queries and writes headers. Records are written here (`reply`): its encoder allocates for
//! each label, and cannot determine in advance how many records fit.

#![deny(clippy::unwrap_used, clippy::indexing_slicing)]

mod question;
mod rate_limit;
mod reply;
mod srv;

use std::net::IpAddr;

use hickory_proto::op::{OpCode, ResponseCode};
use hickory_proto::rr::{DNSClass, RecordType};
use rand::seq::{SliceRandom as _, index};

use self::question::Question;
pub use self::rate_limit::{ALLOWED_AMPLIFICATION_FACTOR, AddressRateLimits};
use self::reply::Reply;
use crate::metrics::DnsOutcome as Outcome;
use domain::model::dns::{self, AddressLabel};
use domain::naming::{DnsLookupResult, Host, RingItem, ring_indexes_for_client};

/// Maximum size of a query, in bytes. Real ones are less than half as large, even with padding.
pub const QUERY_BYTES_MAX: usize = 1_232;
/// UDP response size that every client accepts (RFC 1035, 4.2.1), and the maximum that a client may request with EDNS.
const UDP_BYTES_MIN: u16 = 512;
const UDP_BYTES_MAX: u16 = 4_096;

/// The DNS zone that contains the services.
#[derive(Clone, Debug)]
pub struct Zone {
    /// The zone name in wire format, in lower case.
    name: Vec<u8>,
    /// TTL of records, in seconds.
    ttl_s: u32,
    /// The host in the NS record.
    server: Host,
}

/// The transport over which a query arrived.
#[derive(Debug)]
pub enum Transport<'a> {
    /// A query over UDP, whose source address may be spoofed.
    Udp {
        /// Rate-limits large responses to each address.
        budgets: &'a mut AddressRateLimits,
        /// Monotonic time, in milliseconds.
        now_ms: u64,
    },
    /// The client's address is verified by the TCP handshake.
    Tcp,
}

/// Result of looking up a queried name in the service registry.
#[derive(Clone, Debug)]
pub enum Lookup {
    /// The DNS data found for the queried name.
    Found(DnsLookupResult),
    /// This node cannot resolve the name, because it is lagging or waiting for clients to register again.
    Unavailable,
    /// This node cannot resolve the name, because it is starting or stopping. It sends no response: after `SERVFAIL`,
    /// CoreDNS and nginx do not try another node.
    Absent,
}

/// Buffers in which responses are built. They are reused, so that a typical response allocates nothing.
#[derive(Debug, Default)]
pub struct ResponseBuffers {
    bytes: Vec<u8>,
    name: String,
    order: Vec<usize>,
    srv: srv::SrvSelectionBuffers,
}

impl ResponseBuffers {
    /// The last response; empty if the message was dropped.
    pub fn last_response(&self) -> &[u8] {
        &self.bytes
    }
}

impl Zone {
    /// Creates a zone. `suffix` must consist of valid DNS labels ([`dns::has_valid_labels`]).
    pub fn new(suffix: &str, ttl_s: u32, server: Host) -> Zone {
        assert!(
            dns::has_valid_labels(suffix),
            "the DNS suffix must have valid labels"
        );
        let mut name = Vec::new();
        reply::push_name(
            &mut name,
            suffix.to_ascii_lowercase().split('.').map(str::as_bytes),
        );
        Zone { name, ttl_s, server }
    }

    /// Answers a message. `look_up` gets a name in lower case, without the suffix.
    pub fn answer(
        &self,
        message: &[u8],
        client_ip: IpAddr,
        transport: Transport<'_>,
        scratch: &mut ResponseBuffers,
        look_up: impl FnOnce(&str) -> Lookup,
    ) -> Outcome {
        scratch.bytes.clear();
        let Some(question) = Question::read(message) else {
            return Outcome::Malformed;
        };
        let is_udp = matches!(transport, Transport::Udp { .. });
        let offered = question.edns.map_or(0, |edns| edns.bytes_max);
        let bytes_max = if is_udp {
            offered.clamp(UDP_BYTES_MIN, UDP_BYTES_MAX)
        } else {
            u16::MAX
        };
        let mut answering = ResponseBuilder {
            zone: self,
            kind: question.query.query_type(),
            client_ip: client_ip.to_canonical(),
            is_udp,
            is_dropped: false,
            reply: Reply::begin(&question, bytes_max, &mut scratch.bytes),
            order: &mut scratch.order,
            srv: &mut scratch.srv,
        };
        let mut outcome = match rejection_code(&question) {
            Some(code) => answering.reply.write_error(code),
            None if !answering.reply.match_zone(&self.name, &mut scratch.name) => {
                answering.reply.write_error(ResponseCode::Refused)
            }
            None => answering.answer(&scratch.name, look_up),
        };
        if answering.is_dropped {
            scratch.bytes.clear();
            return outcome;
        }
        let ResponseBuilder {
            mut reply, client_ip, ..
        } = answering;
        if let Transport::Udp { budgets, now_ms } = transport
            && !budgets.try_charge_response(now_ms, client_ip, message.len(), reply.size_bytes())
        {
            reply.drop_records();
            outcome = Outcome::Limited;
        }
        reply.finish();
        outcome
    }
}

/// Returns the error response code for a query that is unsupported regardless of the queried name; `None` otherwise.
fn rejection_code(question: &Question) -> Option<ResponseCode> {
    let query = &question.query;
    if question.edns.is_some_and(|edns| edns.version > 0) {
        return Some(ResponseCode::BADVERS);
    }
    if question.metadata.op_code != OpCode::Query {
        return Some(ResponseCode::NotImp);
    }
    let is_transfer = matches!(query.query_type(), RecordType::AXFR | RecordType::IXFR);
    let is_internet = matches!(query.query_class(), DNSClass::IN | DNSClass::ANY);
    (is_transfer || !is_internet).then_some(ResponseCode::Refused)
}

/// State of a query for a name in the zone while its response is built.
struct ResponseBuilder<'a> {
    zone: &'a Zone,
    kind: RecordType,
    client_ip: IpAddr,
    is_udp: bool,
    is_dropped: bool,
    reply: Reply<'a>,
    order: &'a mut Vec<usize>,
    srv: &'a mut srv::SrvSelectionBuffers,
}

impl ResponseBuilder<'_> {
    fn answer(&mut self, name: &str, look_up: impl FnOnce(&str) -> Lookup) -> Outcome {
        if name.is_empty() {
            self.write_apex_records();
        } else if let Some(address) = dns::strip_address_suffix(name).and_then(AddressLabel::parse) {
            match address {
                IpAddr::V4(address) => self.write_address_records(RecordType::A, &[address]),
                IpAddr::V6(address) => self.write_address_records(RecordType::AAAA, &[address]),
            }
        } else {
            match look_up(name) {
                Lookup::Found(DnsLookupResult::Service(service) | DnsLookupResult::Srv(service))
                    if self.kind == RecordType::SRV =>
                {
                    let ports = &service.targets().ports;
                    let is_whole = self.srv.write(self.zone, ports, self.client_ip, &mut self.reply);
                    // Set the truncation flag only over UDP. Over TCP, resolvers would discard the response and have no
                    // way to retry.
                    if !is_whole && self.is_udp {
                        self.reply.mark_truncated();
                        return Outcome::Truncated;
                    }
                }
                Lookup::Found(DnsLookupResult::Service(service)) => {
                    self.write_address_records(RecordType::A, &service.targets().v4);
                    self.write_address_records(RecordType::AAAA, &service.targets().v6);
                }
                Lookup::Found(DnsLookupResult::Srv(_) | DnsLookupResult::EmptyNonTerminal) => {}
                // The name exists without records, because the names that encode IP addresses are its subdomains.
                _ if name == dns::ADDRESS_PARENT_LABEL => {}
                Lookup::Found(DnsLookupResult::Missing) => {
                    return self.reply.write_negative_response(ResponseCode::NXDomain);
                }
                // After `NXDOMAIN`, a resolver would go on with its search list, and might find yet another host.
                Lookup::Found(DnsLookupResult::Ambiguous) | Lookup::Unavailable => {
                    return self.reply.write_error(ResponseCode::ServFail);
                }
                Lookup::Absent => {
                    self.is_dropped = true;
                    return Outcome::Unavailable;
                }
            }
        }
        if self.reply.has_answers() {
            Outcome::Answered
        } else {
            self.reply.write_negative_response(ResponseCode::NoError)
        }
    }

    /// Writes the records of the zone apex.
    fn write_apex_records(&mut self) {
        match self.kind {
            RecordType::SOA | RecordType::ANY => self.reply.write_soa_answer(),
            RecordType::NS => self.reply.write_ns_answer(self.zone),
            _ => {}
        }
    }

    /// Writes addresses if the query asks for their record type. An ANY query gets the first type that exists (RFC
    /// 8482, 4.1).
    fn write_address_records<Address: RingItem + Copy + Into<IpAddr>>(
        &mut self,
        kind: RecordType,
        all: &[Address],
    ) {
        if self.kind != kind && (self.kind != RecordType::ANY || self.reply.has_answers()) {
            return;
        }
        let fitting = self.reply.remaining_bytes() / (reply::DNS_RECORD_HEADER_BYTES + size_of::<Address>());
        let random = &mut rand::rng();
        self.order.clear();
        if all.len() <= fitting {
            self.order.extend(0..all.len());
        } else if self.is_udp {
            // Do not set the truncation flag: a client needs only one address, and would otherwise retry every lookup
            // over TCP.
            self.order.extend(index::sample(random, all.len(), fitting));
        } else {
            self.order
                .extend(ring_indexes_for_client(self.client_ip, all).take(fitting));
        }
        self.order.shuffle(random);
        for address in self.order.iter().filter_map(|place| all.get(*place)) {
            self.reply
                .write_address_answer((*address).into(), self.zone.ttl_s);
        }
    }
}

#[cfg(test)]
mod tests;
