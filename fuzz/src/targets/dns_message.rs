//! `engine::dns_zone`: any bytes at the DNS port, over UDP and TCP.
//!
//! * The message is dropped, or its response is well-formed and echoes its ID and question.
//! * The server never responds to a response, and never offers recursion.
//! * A UDP response fits into the size that the client advertised. Once a client address has exhausted its rate limit,
//!   the response is at most three times as large as the query.
//! * Memory usage is bounded, regardless of what the message claims to contain.

use std::cell::RefCell;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use domain::model::dns::Namespaces;
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{Host, Instance, Origin, Owner, Registry, TimestampClock};
use engine::dns_zone::{
    ALLOWED_AMPLIFICATION_FACTOR, AddressRateLimits, Lookup, ResponseBuffers, Transport, Zone,
};
use hickory_proto::op::{Edns, Header, Message, MessageType, OpCode, Query};
use hickory_proto::rr::rdata::opt::EdnsOption;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecodable as _, BinDecoder};

use crate::alloc::assert_memory_limit;

const CLIENT_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
/// Maximum memory for one response, including the first lookup of the largest service.
const MEMORY_BYTES_MAX: usize = 128 << 10;

struct DnsFixture {
    zone: Zone,
    registry: Registry,
    /// UDP rate limits in which [`CLIENT_ADDRESS`] has exhausted its budget.
    exhausted_limits: AddressRateLimits,
}

thread_local! {
    static DNS_FIXTURE: RefCell<DnsFixture> = RefCell::new(DnsFixture::new());
}

/// Checks that any DNS message is dropped or gets a well-formed response of bounded size.
pub fn check(data: &[u8]) {
    DNS_FIXTURE.with_borrow_mut(
        |DnsFixture {
             zone,
             registry,
             exhausted_limits,
         }| {
            let mut ask = |transport: Transport<'_>| respond(zone, registry, data, transport);
            let over_tcp = ask(Transport::Tcp);
            let over_udp = ask(udp_transport(&mut AddressRateLimits::default()));
            let limited = ask(udp_transport(exhausted_limits));
            if over_tcp.is_empty() {
                return assert!(over_udp.is_empty() && limited.is_empty());
            }
            assert!(limited.len() <= ALLOWED_AMPLIFICATION_FACTOR * data.len());
            if let Ok(question) = Message::from_vec(data) {
                assert!(over_udp.len() <= usize::from(question.max_payload()));
            }
            assert!(!parse_and_check_response(data, &over_tcp).truncation);
            parse_and_check_response(data, &over_udp);
            parse_and_check_response(data, &limited);
            assert_eq!(respond(zone, registry, &over_udp, Transport::Tcp), [0; 0]);
        },
    );
}

fn udp_transport(budgets: &mut AddressRateLimits) -> Transport<'_> {
    Transport::Udp { budgets, now_ms: 0 }
}

fn respond(zone: &Zone, registry: &mut Registry, message: &[u8], transport: Transport<'_>) -> Vec<u8> {
    assert_memory_limit("an answer", MEMORY_BYTES_MAX, || {
        let scratch = &mut ResponseBuffers::default();
        let look_up = |name: &str| Lookup::Found(registry.dns_entry(name));
        zone.answer(message, CLIENT_ADDRESS, transport, scratch, look_up);
        scratch.last_response().to_vec()
    })
}

/// Parses a response, and checks it against its query.
fn parse_and_check_response(question: &[u8], answer: &[u8]) -> Message {
    let decoder = &mut BinDecoder::new(question);
    let header = Header::read(decoder).expect("an answered message has a header");
    let query = Query::read(decoder).expect("an answered message has a question");
    let answer = Message::from_vec(answer).expect("the answer is well-formed");
    assert_eq!(
        (answer.id, answer.message_type),
        (header.id, MessageType::Response)
    );
    assert!(!answer.recursion_available);
    assert!(answer.queries[0].name().eq_case(query.name()));
    assert_eq!(answer.queries, [query]);
    answer
}

impl DnsFixture {
    fn new() -> DnsFixture {
        let mut registry = Registry::new(Origin { node: 1, boot: 1 }, TimestampClock::new(1_000, 0));
        registry.enable_dns_names(&Namespaces::All);
        let few = ["10.0.0.1", "::1", "db.example"].map(|host| ("", "s", host.to_owned()));
        let wide = (0..40).map(|number| ("g", "wide", Ipv6Addr::from_bits(number).to_string()));
        for (group, name, host) in few.into_iter().chain(wide) {
            let service = ServiceKey::from_client(&NamespaceId::default(), group, name);
            let place = Endpoint::new(&host, 80, "");
            let done = registry.register(0, &Owner::Heartbeats, &service, &place, Instance::default(), true);
            assert_eq!(done, Ok(()));
        }
        let (zone, mut exhausted_limits) = (
            Zone::new("nacos", 5, Host::Address(CLIENT_ADDRESS)),
            AddressRateLimits::default(),
        );
        // The response to the second query is one byte larger than the size exempt from rate limiting, so it uses up
        // the rest of the address's rate limit budget.
        for (name, kind) in [("wide.g.nacos.", RecordType::AAAA), ("nacos.", RecordType::SOA)] {
            let message = encode_message(&build_query(name, kind));
            while respond(
                &zone,
                &mut registry,
                &message,
                udp_transport(&mut exhausted_limits),
            )
            .len()
                > message.len()
            {}
        }
        DnsFixture {
            zone,
            registry,
            exhausted_limits,
        }
    }
}

fn build_query(name: &str, kind: RecordType) -> Message {
    let mut message = Message::new(7, MessageType::Query, OpCode::Query);
    message.add_query(Query::query(Name::from_ascii(name).expect("a name"), kind));
    message
}

fn encode_message(message: &Message) -> Vec<u8> {
    message.to_vec().expect("a message")
}

/// Seed inputs: queries for each kind of name, and messages with additional records.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let mut with_edns = build_query("wide.g.nacos.", RecordType::SRV);
    let mut edns = Edns::new();
    edns.set_max_payload(1_232).set_dnssec_ok(true);
    edns.options_mut().insert(EdnsOption::Unknown(10, vec![7; 8]));
    with_edns.set_edns(edns);
    let mut update = build_query("nacos.", RecordType::SOA);
    update.metadata.op_code = OpCode::Update;
    let name = Name::from_ascii("s.nacos.").expect("a name");
    update.add_authority(Record::from_rdata(name, 5, RData::A(Ipv4Addr::LOCALHOST.into())));
    let longest = format!("{}nacos.", format!("{}.", "a".repeat(60)).repeat(4));
    let seeds = [
        ("a", build_query("S.nAcOs.", RecordType::A)),
        ("aaaa", build_query("wide.g.public.nacos.", RecordType::AAAA)),
        ("srv", build_query("_http._tcp.s.nacos.", RecordType::SRV)),
        ("address", build_query("10-0-0-1.addr.nacos.", RecordType::ANY)),
        ("above", build_query("g.nacos.", RecordType::A)),
        ("ns", build_query("nacos.", RecordType::NS)),
        ("other-zone", build_query("s.example.", RecordType::A)),
        ("longest", build_query(&longest, RecordType::A)),
        ("edns", with_edns),
        ("update", update),
    ];
    seeds
        .map(|(name, message)| (format!("seed-{name}"), encode_message(&message)))
        .into()
}
