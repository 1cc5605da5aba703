//! Answers messages of DNS for one zone, without sockets and without a clock: bytes go in, and bytes come out.
//!
//! The caller says what a name means ([`Lookup`]). Only the zone's own name and the names of addresses are answered here
//! alone. Nothing is ever asked of another server.
//!
//! `hickory-proto` reads questions and writes headers. Records are written here (`reply`): its encoder allocates for each
//! label, and cannot say beforehand how many records fit.

#![deny(clippy::unwrap_used, clippy::indexing_slicing)]

mod budget;
mod question;
mod reply;
mod srv;

use std::net::IpAddr;

use hickory_proto::op::{OpCode, ResponseCode};
use hickory_proto::rr::{DNSClass, RecordType};
use rand::seq::{SliceRandom as _, index};

pub use self::budget::{Budgets, FREE_FACTOR};
use self::question::Question;
use self::reply::Reply;
use crate::metrics::DnsOutcome as Outcome;
use domain::model::dns::{self, AddressLabel};
use domain::naming::{DnsEntry, Host, Placed, part_for};

/// Maximum size of a question, in bytes. Real ones have less than half of it, also with padding.
pub const QUESTION_BYTES_MAX: usize = 1_232;
/// Size of an answer over UDP that every asker accepts (RFC 1035, 4.2.1), and the most that one may ask for with EDNS.
const UDP_BYTES_MIN: u16 = 512;
const UDP_BYTES_MAX: u16 = 4_096;

/// The zone of the services.
#[derive(Clone, Debug)]
pub struct Zone {
    /// Its name as in a message, in lower case.
    name: Vec<u8>,
    /// Time for which a record may be cached, seconds.
    ttl_s: u32,
    /// What the NS record names.
    server: Host,
}

/// How a question has arrived.
#[derive(Debug)]
pub enum Transport<'a> {
    /// The asker's address may be forged.
    Udp {
        /// Limits the large answers to each address.
        budgets: &'a mut Budgets,
        /// Monotonic time, ms.
        now_ms: u64,
    },
    /// The asker has proved its address.
    Tcp,
}

/// What the caller knows about a name.
#[derive(Clone, Debug)]
pub enum Lookup {
    /// What the name means.
    Found(DnsEntry),
    /// This node cannot tell, because it lags or waits for clients.
    Unavailable,
    /// This node cannot tell, because it starts or stops. It does not answer: after `SERVFAIL`, CoreDNS and nginx do not ask
    /// another node.
    Absent,
    /// No namespace is served.
    Closed,
}

/// The memory in which answers are made. It is reused, so that a usual answer allocates nothing.
#[derive(Debug, Default)]
pub struct Scratch {
    bytes: Vec<u8>,
    name: String,
    order: Vec<usize>,
    srv: srv::Scratch,
}

impl Scratch {
    /// The last answer; empty if the message was dropped.
    pub fn answer(&self) -> &[u8] {
        &self.bytes
    }
}

impl Zone {
    /// `suffix` must consist of labels ([`dns::is_labels`]).
    pub fn new(suffix: &str, ttl_s: u32, server: Host) -> Zone {
        assert!(dns::is_labels(suffix), "the settings have checked the suffix");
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
        asker: IpAddr,
        transport: Transport<'_>,
        scratch: &mut Scratch,
        look_up: impl FnOnce(&str) -> Lookup,
    ) -> Outcome {
        scratch.bytes.clear();
        let Some(question) = Question::read(message) else {
            return Outcome::Malformed;
        };
        let is_udp = matches!(transport, Transport::Udp { .. });
        let offered = question.edns.map_or(0, |edns| edns.bytes_max);
        let bytes_max = match is_udp {
            true => offered.clamp(UDP_BYTES_MIN, UDP_BYTES_MAX),
            false => u16::MAX,
        };
        let mut answering = Answering {
            zone: self,
            kind: question.query.query_type(),
            asker: asker.to_canonical(),
            is_udp,
            is_dropped: false,
            reply: Reply::begin(&question, bytes_max, &mut scratch.bytes),
            order: &mut scratch.order,
            srv: &mut scratch.srv,
        };
        let mut outcome = match refusal(&question) {
            Some(code) => answering.reply.refuse(code),
            None if !answering.reply.enter(&self.name, &mut scratch.name) => {
                answering.reply.refuse(ResponseCode::Refused)
            }
            None => answering.answer(&scratch.name, look_up),
        };
        if answering.is_dropped {
            scratch.bytes.clear();
            return outcome;
        }
        let Answering { mut reply, asker, .. } = answering;
        if let Transport::Udp { budgets, now_ms } = transport
            && !budgets.spend(now_ms, asker, message.len(), reply.size_bytes())
        {
            reply.drop_records();
            outcome = Outcome::Limited;
        }
        reply.finish();
        outcome
    }
}

/// The code for a question that is not served, whatever its name.
fn refusal(question: &Question) -> Option<ResponseCode> {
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

/// A question for a name in the zone, while it is answered.
struct Answering<'a> {
    zone: &'a Zone,
    kind: RecordType,
    asker: IpAddr,
    is_udp: bool,
    is_dropped: bool,
    reply: Reply<'a>,
    order: &'a mut Vec<usize>,
    srv: &'a mut srv::Scratch,
}

impl Answering<'_> {
    fn answer(&mut self, name: &str, look_up: impl FnOnce(&str) -> Lookup) -> Outcome {
        if name.is_empty() {
            self.own_records();
        } else if let Some(address) = dns::below_addresses(name).and_then(AddressLabel::parse) {
            match address {
                IpAddr::V4(address) => self.addresses(RecordType::A, &[address]),
                IpAddr::V6(address) => self.addresses(RecordType::AAAA, &[address]),
            }
        } else {
            match look_up(name) {
                Lookup::Found(DnsEntry::Service(service) | DnsEntry::Ports(service))
                    if self.kind == RecordType::SRV =>
                {
                    let ports = &service.targets().ports;
                    let is_whole = self.srv.write(self.zone, ports, self.asker, &mut self.reply);
                    // Over TCP the mark would make resolvers discard the only answer that they can get.
                    if !is_whole && self.is_udp {
                        self.reply.mark_truncated();
                        return Outcome::Truncated;
                    }
                }
                Lookup::Found(DnsEntry::Service(service)) => {
                    self.addresses(RecordType::A, &service.targets().v4);
                    self.addresses(RecordType::AAAA, &service.targets().v6);
                }
                Lookup::Found(DnsEntry::Ports(_) | DnsEntry::Above) => {}
                // The names of addresses are below it.
                _ if name == dns::ADDRESSES => {}
                Lookup::Found(DnsEntry::Missing) => return self.reply.deny(ResponseCode::NXDomain),
                Lookup::Unavailable => return self.reply.refuse(ResponseCode::ServFail),
                Lookup::Absent => {
                    self.is_dropped = true;
                    return Outcome::Unavailable;
                }
                Lookup::Closed => return self.reply.refuse(ResponseCode::Refused),
            }
        }
        match self.reply.has_answers() {
            true => Outcome::Answered,
            false => self.reply.deny(ResponseCode::NoError),
        }
    }

    /// The records of the zone's own name.
    fn own_records(&mut self) {
        match self.kind {
            RecordType::SOA | RecordType::ANY => self.reply.answer_soa(),
            RecordType::NS => self.reply.answer_ns(self.zone),
            _ => {}
        }
    }

    /// Writes addresses if the question asks for their kind. A question for any kind gets the first that exists
    /// (RFC 8482, 4.1).
    fn addresses<Address: Placed + Copy + Into<IpAddr>>(&mut self, kind: RecordType, all: &[Address]) {
        if self.kind != kind && (self.kind != RecordType::ANY || self.reply.has_answers()) {
            return;
        }
        let fitting = self.reply.room_bytes() / (reply::RECORD_BYTES + size_of::<Address>());
        let random = &mut rand::rng();
        self.order.clear();
        if all.len() <= fitting {
            self.order.extend(0..all.len());
        } else if self.is_udp {
            // Without the truncation mark: a program needs some address, and would otherwise connect for each lookup.
            self.order.extend(index::sample(random, all.len(), fitting));
        } else {
            self.order.extend(part_for(self.asker, all).take(fitting));
        }
        self.order.shuffle(random);
        for address in self.order.iter().filter_map(|place| all.get(*place)) {
            self.reply.answer_address((*address).into(), self.zone.ttl_s);
        }
    }
}

#[cfg(test)]
mod tests;
