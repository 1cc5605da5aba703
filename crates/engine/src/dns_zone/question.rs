//! Parses a DNS query.

use hickory_proto::op::{Header, MessageType, Metadata, Query};
use hickory_proto::rr::{Name, RecordType};
use hickory_proto::serialize::binary::{BinDecodable as _, BinDecoder};

use super::QUERY_BYTES_MAX;

/// The flag with which a client accepts DNSSEC records. Responses echo it (RFC 3225, 3).
const DNSSEC_OK: u16 = 0x8000;

/// A well-formed message with one question.
#[derive(Debug)]
pub(super) struct Question {
    pub(super) metadata: Metadata,
    pub(super) query: Query,
    pub(super) edns: Option<Edns>,
}

/// The fields of an OPT record (RFC 6891, 6.1.3).
#[derive(Clone, Copy, Debug)]
pub(super) struct Edns {
    /// Size of the largest UDP response that the client accepts.
    pub(super) bytes_max: u16,
    pub(super) version: u8,
    /// The flags that the response echoes.
    pub(super) flags: u16,
}

impl Question {
    /// Returns `None` if the message is malformed or too large, or if it is a response: two servers must not respond to
    /// each other forever.
    pub(super) fn read(message: &[u8]) -> Option<Question> {
        if message.len() > QUERY_BYTES_MAX {
            return None;
        }
        let decoder = &mut BinDecoder::new(message);
        let Header { metadata, counts } = Header::read(decoder).ok()?;
        if metadata.message_type != MessageType::Query || counts.queries != 1 {
            return None;
        }
        let query = Query::read(decoder).ok()?;
        for _ in (0..counts.answers).chain(0..counts.authorities) {
            if read_record(decoder)?.is_some() {
                return None;
            }
        }
        let mut edns = None;
        for _ in 0..counts.additionals {
            if let Some(found) = read_record(decoder)?
                && edns.replace(found).is_some()
            {
                return None;
            }
        }
        decoder.is_empty().then_some(Question {
            metadata,
            query,
            edns,
        })
    }
}

/// Skips a DNS record, and returns its fields if it is an OPT record. No response depends on the data of any record.
/// The library's parsers for them would allocate, and write to the log for each malformed option.
fn read_record(decoder: &mut BinDecoder<'_>) -> Option<Option<Edns>> {
    // Nearly all records in queries are OPT records, whose name is one byte. Parsing it with `hickory-proto` would
    // build a large `Name` value.
    let is_root = match decoder.peek().map(|length| length.unverified()) {
        Some(0) => decoder.pop().is_ok(),
        _ => Name::read(decoder).ok()?.is_root(),
    };
    let mut number = || decoder.read_u16().ok().map(|number| number.unverified());
    let (kind, class, ttl_high, ttl_low, data_bytes) =
        (number()?, number()?, number()?, number()?, number()?);
    decoder.read_slice(usize::from(data_bytes)).ok()?;
    if RecordType::from(kind) != RecordType::OPT {
        return Some(None);
    }
    let [_code, version] = ttl_high.to_be_bytes();
    is_root.then_some(Some(Edns {
        bytes_max: class,
        version,
        flags: ttl_low & DNSSEC_OK,
    }))
}
