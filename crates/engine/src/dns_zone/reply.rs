//! Writes a DNS response (RFC 1035, 4.1): the question as it was received, then records in the order of their sections.

use std::net::IpAddr;

use hickory_proto::op::{Header, HeaderCounts, Metadata, ResponseCode};
use hickory_proto::rr::{DNSClass, RecordType};
use hickory_proto::serialize::binary::{BinEncodable as _, BinEncoder};

use super::question::{Edns, Question};
use super::{Outcome, QUERY_BYTES_MAX, Zone};
use domain::model::dns::{self, AddressLabel};
use domain::naming::Host;

/// Size of the header. The name of the question follows it.
const HEADER_BYTES: usize = 12;
/// Size of a record without its data, if its name is a compression pointer.
pub(super) const DNS_RECORD_HEADER_BYTES: usize = 12;
/// Size of an OPT record without options.
const OPT_BYTES: usize = 11;
/// A compression pointer can only refer to names that begin below this offset.
pub(super) const POINTER_OFFSET_LIMIT: usize = 0x4000;
/// How long resolvers may cache that a name or a record does not exist, in seconds (RFC 2308, 5).
const NEGATIVE_TTL_S: u32 = 1;
/// Serial, refresh, retry and expire of the SOA record. Only secondary servers read them, and this zone cannot be
/// transferred.
const SOA_SERIAL_AND_TIMERS: [u32; 4] = [1, 3_600, 600, 86_400];

/// A response that is being written.
pub(super) struct Reply<'a> {
    bytes: &'a mut Vec<u8>,
    header: Header,
    edns: Option<Edns>,
    bytes_max: usize,
    /// Offset of the zone's name within the question, after [`Reply::match_zone`].
    zone_at: usize,
    /// Offset of the first record.
    records_at: usize,
}

impl<'a> Reply<'a> {
    /// Echoes the question with its original case, which resolvers randomize in order to detect spoofed responses.
    pub(super) fn begin(question: &Question, bytes_max: u16, bytes: &'a mut Vec<u8>) -> Reply<'a> {
        let query = &question.query;
        bytes.resize(HEADER_BYTES, 0);
        push_name(bytes, query.name().iter());
        bytes.extend(u16::from(query.query_type()).to_be_bytes());
        bytes.extend(u16::from(query.query_class()).to_be_bytes());
        Reply {
            header: Header {
                metadata: Metadata::response_from_request(&question.metadata),
                counts: HeaderCounts {
                    queries: 1,
                    ..HeaderCounts::default()
                },
            },
            edns: question.edns,
            bytes_max: usize::from(bytes_max),
            zone_at: HEADER_BYTES,
            records_at: bytes.len(),
            bytes,
        }
    }

    /// Returns whether the question is in the zone. If so, `name` becomes the part before the zone, in lower case. A
    /// byte that no service name contains, such as a dot within a label, becomes `?`.
    pub(super) fn match_zone(&mut self, zone: &[u8], name: &mut String) -> bool {
        name.clear();
        let name_end = self.records_at - 4;
        let mut rest = self.bytes.get(HEADER_BYTES..name_end).unwrap_or_default();
        // The case-insensitive comparison cannot confuse label length bytes, because they are below the ASCII code of
        // any letter.
        while !rest.eq_ignore_ascii_case(zone) {
            let split = rest.split_first();
            let Some((label, after)) =
                split.and_then(|(length, rest)| rest.split_at_checked(usize::from(*length)))
            else {
                return false;
            };
            name.extend(label.iter().map(|byte| {
                if dns::is_label_byte(*byte) {
                    char::from(byte.to_ascii_lowercase())
                } else {
                    '?'
                }
            }));
            name.push('.');
            rest = after;
        }
        name.pop();
        self.zone_at = name_end - rest.len();
        self.header.metadata.authoritative = true;
        true
    }

    /// Offset of the next byte.
    pub(super) fn offset(&self) -> usize {
        self.bytes.len()
    }

    /// Size of the message if it were finished now.
    pub(super) fn size_bytes(&self) -> usize {
        self.bytes.len() + self.edns.map_or(0, |_| OPT_BYTES)
    }

    /// Remaining space for records.
    pub(super) fn remaining_bytes(&self) -> usize {
        self.bytes_max.saturating_sub(self.size_bytes())
    }

    pub(super) fn has_answers(&self) -> bool {
        self.header.counts.answers > 0
    }

    pub(super) fn write_address_answer(&mut self, address: IpAddr, ttl_s: u32) {
        self.header.counts.answers += 1;
        self.write_name_pointer(HEADER_BYTES);
        self.write_address_record(address, ttl_s);
    }

    /// Writes an SRV record, and returns the offset of its target. Targets are never compressed (RFC 2782).
    pub(super) fn write_srv_answer(&mut self, zone: &Zone, host: &Host, port: u16, weight: u16) -> usize {
        self.header.counts.answers += 1;
        self.write_name_pointer(HEADER_BYTES);
        self.write_record_fields(RecordType::SRV, zone.ttl_s, 6 + host_name_size(zone, host));
        let priority = 1;
        for number in [priority, weight, port] {
            self.bytes.extend(number.to_be_bytes());
        }
        let target_at = self.offset();
        self.write_host_name(zone, host);
        target_at
    }

    pub(super) fn write_ns_answer(&mut self, zone: &Zone) {
        self.header.counts.answers += 1;
        self.write_name_pointer(HEADER_BYTES);
        self.write_record_fields(RecordType::NS, zone.ttl_s, host_name_size(zone, &zone.server));
        let target_at = self.offset();
        self.write_host_name(zone, &zone.server);
        if let Host::Address(address) = zone.server {
            self.write_additional_address(Some(target_at), address, zone.ttl_s);
        }
    }

    pub(super) fn write_soa_answer(&mut self) {
        self.header.counts.answers += 1;
        self.write_soa_record();
    }

    /// Writes the address of an SRV target into the additional section. Its name is a pointer to `name_at`, or is
    /// written uncompressed.
    pub(super) fn write_additional_address(&mut self, name_at: Option<usize>, address: IpAddr, ttl_s: u32) {
        self.header.counts.additionals += 1;
        if name_at.is_none() {
            self.write_address_labels(address);
        }
        self.write_name_pointer(name_at.unwrap_or(self.zone_at));
        self.write_address_record(address, ttl_s);
    }

    /// Writes a negative response: the name, or a record of this type, does not exist.
    pub(super) fn write_negative_response(&mut self, code: ResponseCode) -> Outcome {
        self.header.metadata.response_code = code;
        self.header.counts.authorities += 1;
        self.write_soa_record();
        match code {
            ResponseCode::NXDomain => Outcome::Unknown,
            _ => Outcome::Empty,
        }
    }

    /// Writes an error response that makes no statement about the name.
    pub(super) fn write_error(&mut self, code: ResponseCode) -> Outcome {
        self.header.metadata.response_code = code;
        self.header.metadata.authoritative = false;
        match code {
            ResponseCode::ServFail => Outcome::Unavailable,
            _ => Outcome::Refused,
        }
    }

    /// Sets the truncation flag, so that the client retries over TCP.
    pub(super) fn mark_truncated(&mut self) {
        self.header.metadata.truncation = true;
    }

    /// Removes all records, leaving only the question and the truncation flag.
    pub(super) fn drop_records(&mut self) {
        self.bytes.truncate(self.records_at);
        let counts = &mut self.header.counts;
        counts.answers = 0;
        counts.authorities = 0;
        counts.additionals = 0;
        self.mark_truncated();
    }

    /// Writes the OPT record and the header.
    pub(super) fn finish(mut self) {
        if let Some(edns) = self.edns {
            self.header.counts.additionals += 1;
            let code = u16::from(self.header.metadata.response_code.high()) << 8;
            self.bytes.push(0);
            for number in [
                RecordType::OPT.into(),
                QUERY_BYTES_MAX as u16,
                code,
                edns.flags,
                0,
            ] {
                self.bytes.extend(number.to_be_bytes());
            }
        }
        assert!(
            self.bytes.len() <= self.bytes_max,
            "DNS records must not exceed the response size limit"
        );
        let written = self.header.emit(&mut BinEncoder::new(self.bytes));
        assert!(
            written.is_ok(),
            "the buffer has space reserved for the DNS header"
        );
    }

    fn write_soa_record(&mut self) {
        const SOA_MAILBOX_LABEL: &[u8] = b"hostmaster";
        self.write_name_pointer(self.zone_at);
        self.write_record_fields(
            RecordType::SOA,
            NEGATIVE_TTL_S,
            2 + 1 + SOA_MAILBOX_LABEL.len() + 2 + 5 * 4,
        );
        self.write_name_pointer(self.zone_at);
        push_label(self.bytes, SOA_MAILBOX_LABEL);
        self.write_name_pointer(self.zone_at);
        for number in SOA_SERIAL_AND_TIMERS.into_iter().chain([NEGATIVE_TTL_S]) {
            self.bytes.extend(number.to_be_bytes());
        }
    }

    /// Writes an A or AAAA record after its name.
    fn write_address_record(&mut self, address: IpAddr, ttl_s: u32) {
        match address {
            IpAddr::V4(address) => {
                self.write_record_fields(RecordType::A, ttl_s, 4);
                self.bytes.extend(address.octets());
            }
            IpAddr::V6(address) => {
                self.write_record_fields(RecordType::AAAA, ttl_s, 16);
                self.bytes.extend(address.octets());
            }
        }
    }

    /// Writes the fields between the name and the data of a record.
    fn write_record_fields(&mut self, kind: RecordType, ttl_s: u32, data_bytes: usize) {
        self.bytes.extend(u16::from(kind).to_be_bytes());
        self.bytes.extend(u16::from(DNSClass::IN).to_be_bytes());
        self.bytes.extend(ttl_s.to_be_bytes());
        self.bytes.extend((data_bytes as u16).to_be_bytes());
    }

    fn write_host_name(&mut self, zone: &Zone, host: &Host) {
        match host {
            Host::Address(address) => {
                self.write_address_labels(*address);
                self.bytes.extend_from_slice(&zone.name);
            }
            Host::Name(name) => push_name(self.bytes, name.split('.').map(str::as_bytes)),
        }
    }

    fn write_address_labels(&mut self, address: IpAddr) {
        push_label(self.bytes, AddressLabel::from_ip(address).as_bytes());
        push_label(self.bytes, dns::ADDRESS_PARENT_LABEL.as_bytes());
    }

    fn write_name_pointer(&mut self, offset: usize) {
        assert!(
            offset < POINTER_OFFSET_LIMIT,
            "a DNS compression pointer must fit in 14 bits"
        );
        self.bytes.extend((0xC000 | offset as u16).to_be_bytes());
    }
}

/// Uncompressed size of a host name.
pub(super) fn host_name_size(zone: &Zone, host: &Host) -> usize {
    match host {
        Host::Address(address) => address_labels_size(*address) + zone.name.len(),
        Host::Name(name) => name.len() + 2,
    }
}

/// Size of the two labels that precede the zone in a name that encodes an IP address.
pub(super) fn address_labels_size(address: IpAddr) -> usize {
    let digits = |number: u8| number.checked_ilog10().unwrap_or(0) as usize + 1;
    let label = match address {
        IpAddr::V4(address) => address.octets().into_iter().map(digits).sum::<usize>() + 3,
        IpAddr::V6(_) => 32,
    };
    1 + label + 1 + dns::ADDRESS_PARENT_LABEL.len()
}

/// Writes a complete name without compression.
pub(super) fn push_name<'l>(bytes: &mut Vec<u8>, labels: impl Iterator<Item = &'l [u8]>) {
    labels.for_each(|label| push_label(bytes, label));
    bytes.push(0);
}

fn push_label(bytes: &mut Vec<u8>, label: &[u8]) {
    bytes.push(label.len() as u8);
    bytes.extend_from_slice(label);
}
