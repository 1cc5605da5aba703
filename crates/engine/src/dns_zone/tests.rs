//! Tests of the DNS responses. `hickory-proto` writes the queries and parses the responses, so it validates what
//! `reply` writes.

#![expect(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a panic fails the test"
)]

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};

use hickory_proto::op::{Edns, Message, MessageType, Query};
use hickory_proto::rr::{Name, RData, Record};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use domain::model::dns::Namespaces;
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{Instance, Origin, Owner, Registry, TimestampClock};

const CLIENT_IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

struct TestZone {
    zone: Zone,
    registry: Registry,
    scratch: ResponseBuffers,
    budgets: AddressRateLimits,
    now_ms: u64,
}

impl TestZone {
    /// A zone with the service `s`, which has these instances.
    fn with_instances(hosts: impl IntoIterator<Item = (String, u16)>) -> TestZone {
        let mut registry = Registry::new(Origin { node: 1, boot: 1 }, TimestampClock::new(1_000, 0));
        registry.enable_dns_names(&Namespaces::All);
        let service = ServiceKey::from_client(&NamespaceId::default(), "", "s");
        for (host, port) in hosts {
            let place = Endpoint::new(&host, port, "");
            let done = registry.register(0, &Owner::Heartbeats, &service, &place, Instance::default(), true);
            assert_eq!(done, Ok(()));
        }
        TestZone {
            zone: Zone::new("nacos", 5, Host::parse("10.9.9.9").unwrap()),
            registry,
            scratch: ResponseBuffers::default(),
            budgets: AddressRateLimits::default(),
            now_ms: 0,
        }
    }

    fn with_instance_count(count: u32) -> TestZone {
        TestZone::with_instances(
            (0..count).map(|number| (Ipv4Addr::from_bits(0x0A00_0000 + number).to_string(), 80)),
        )
    }

    fn send(&mut self, message: &[u8], requester: IpAddr, is_udp: bool) -> Option<Message> {
        let budgets = &mut self.budgets;
        let now_ms = self.now_ms;
        let transport = if is_udp {
            Transport::Udp { budgets, now_ms }
        } else {
            Transport::Tcp
        };
        let look_up = |name: &str| Lookup::Found(self.registry.dns_entry(name));
        let outcome = self
            .zone
            .answer(message, requester, transport, &mut self.scratch, look_up);
        assert_eq!(
            outcome == Outcome::Malformed,
            self.scratch.last_response().is_empty()
        );
        (outcome != Outcome::Malformed).then(|| Message::from_vec(self.scratch.last_response()).unwrap())
    }

    fn query(&mut self, question: &Message, is_udp: bool) -> Message {
        self.send(&question.to_vec().unwrap(), CLIENT_IP, is_udp).unwrap()
    }

    /// Formats the response code, and all records with their sections.
    fn query_and_format(&mut self, name: &str, kind: RecordType) -> String {
        let answer = self.query(&question(name, kind, None), true);
        let lines = |records: &[Record]| {
            let lines: BTreeSet<String> = records.iter().map(ToString::to_string).collect();
            lines.into_iter().collect::<Vec<_>>().join(", ")
        };
        let sections =
            [&answer.answers, &answer.authorities, &answer.additionals].map(|records| lines(records));
        format!("{:?}: {}", answer.response_code, sections.join(" | "))
    }
}

fn question(name: &str, kind: RecordType, bytes_max: Option<u16>) -> Message {
    let mut message = Message::new(7, MessageType::Query, OpCode::Query);
    message.metadata.recursion_desired = true;
    message.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    if let Some(bytes_max) = bytes_max {
        let mut edns = Edns::new();
        edns.set_max_payload(bytes_max);
        message.set_edns(edns);
    }
    message
}

fn record_data_set(records: &[Record]) -> BTreeSet<String> {
    records.iter().map(|record| record.data.to_string()).collect()
}

#[test]
fn each_kind_of_dns_name_has_expected_records() {
    use RecordType::{A, AAAA, ANY, NS, SOA, SRV, TXT};
    let hosts = [
        ("10.0.0.7", 80),
        ("10.0.0.7", 81),
        ("::1", 82),
        ("db.example", 83),
    ];
    let mut site = TestZone::with_instances(hosts.map(|(host, port)| (host.to_owned(), port)));
    let soa = "nacos. 1 IN SOA nacos. hostmaster.nacos. 1 3600 600 86400 1";
    let v6 = "00000000000000000000000000000001.addr.nacos.";
    let empty = format!("NoError:  | {soa} | ");
    let unknown = format!("NXDomain:  | {soa} | ");
    let srv = format!(
        "NoError: s.nacos. 5 IN SRV 1 100 80 10-0-0-7.addr.nacos., s.nacos. 5 IN SRV 1 100 81 10-0-0-7.addr.nacos., \
         s.nacos. 5 IN SRV 1 100 82 {v6}, s.nacos. 5 IN SRV 1 100 83 db.example. |  | \
         {v6} 5 IN AAAA ::1, 10-0-0-7.addr.nacos. 5 IN A 10.0.0.7"
    );
    let ns = "NoError: nacos. 5 IN NS 10-9-9-9.addr.nacos. |  | 10-9-9-9.addr.nacos. 5 IN A 10.9.9.9";
    for (name, kind, expected) in [
        ("S.NaCoS.", A, "NoError: S.NaCoS. 5 IN A 10.0.0.7 |  | "),
        ("s.nacos.", AAAA, "NoError: s.nacos. 5 IN AAAA ::1 |  | "),
        ("s.nacos.", ANY, "NoError: s.nacos. 5 IN A 10.0.0.7 |  | "),
        ("s.nacos.", SRV, &srv),
        (
            "_http._tcp.s.nacos.",
            SRV,
            &srv.replace("s.nacos. 5 IN SRV", "_http._tcp.s.nacos. 5 IN SRV"),
        ),
        (
            "1-2-3-4.ADDR.nacos.",
            A,
            "NoError: 1-2-3-4.ADDR.nacos. 5 IN A 1.2.3.4 |  | ",
        ),
        (v6, AAAA, &format!("NoError: {v6} 5 IN AAAA ::1 |  | ")),
        ("nacos.", SOA, &format!("NoError: {soa} |  | ")),
        ("nacos.", NS, ns),
        ("nacos.", A, &empty),
        ("s.nacos.", TXT, &empty),
        ("s.nacos.", NS, &empty),
        ("_http._tcp.s.nacos.", A, &empty),
        ("addr.nacos.", A, &empty),
        (v6, A, &empty),
        ("t.nacos.", A, &unknown),
        ("1-2-3.addr.nacos.", A, &unknown),
        ("s\\.default_group.nacos.", A, &unknown),
        ("s.xnacos.", A, "Refused:  |  | "),
        (".", NS, "Refused:  |  | "),
        ("nacos.", RecordType::AXFR, "Refused:  |  | "),
    ] {
        assert_eq!(site.query_and_format(name, kind), expected, "{name} {kind}");
    }
}

#[test]
fn unsupported_opcodes_classes_and_versions_are_rejected() {
    let mut site = TestZone::with_instance_count(1);
    let plain = question("s.nacos.", RecordType::A, Some(1_232));
    let mut update = plain.clone();
    let mut chaos = plain.clone();
    let mut newer = plain;
    update.metadata.op_code = OpCode::Update;
    chaos.queries[0].set_query_class(DNSClass::CH);
    newer.edns.as_mut().unwrap().set_version(1);
    for (question, code) in [(update, 4), (chaos, 5), (newer, 16)] {
        let answer = site.query(&question, true);
        assert_eq!((u16::from(answer.response_code), answer.answers.len()), (code, 0));
        assert_eq!(answer.edns.map(|edns| edns.version()), Some(0));
    }
}

#[test]
fn non_query_gets_no_response() {
    let mut site = TestZone::with_instance_count(1);
    let plain = question("s.nacos.", RecordType::A, Some(1_232));
    let bytes = plain.to_vec().unwrap();
    let mut two = plain.clone();
    two.add_query(plain.queries[0].clone());
    let mut padded = bytes.clone();
    padded.splice(bytes.len() - 2.., [&[4, 226][..], &[0; 1_250]].concat());
    let cut = (0..bytes.len()).map(|length| bytes[..length].to_vec());
    let others = [
        plain.into_response().to_vec().unwrap(),
        two.to_vec().unwrap(),
        padded,
    ];
    for message in cut.chain(others).chain([[&bytes[..], &[0]].concat()]) {
        assert_eq!(site.send(&message, CLIENT_IP, true), None, "{message:?}");
    }
}

#[test]
fn large_service_subset_is_random_only_for_udp_address_queries() {
    let mut site = TestZone::with_instance_count(5_000);
    for (kind, is_udp, bytes_max, counts, is_marked, is_stable) in [
        (RecordType::A, true, None, 30..=30, false, false),
        (RecordType::A, true, Some(1_232), 74..=74, false, false),
        (RecordType::A, true, Some(65_000), 253..=253, false, false),
        (RecordType::A, false, None, 4_094..=4_094, false, true),
        (RecordType::SRV, true, None, 8..=8, true, true),
        (RecordType::SRV, false, None, 950..=1_050, false, true),
    ] {
        let question = question("s.nacos.", kind, bytes_max);
        let first = site.query(&question, is_udp);
        let second = site.query(&question, is_udp);
        let case = format!("{kind}, UDP: {is_udp}, {} records", first.answers.len());
        assert!(counts.contains(&first.answers.len()), "{case}");
        assert_eq!(first.truncation, is_marked, "{case}");
        assert_eq!(
            record_data_set(&first.answers) == record_data_set(&second.answers),
            is_stable,
            "{case}"
        );
        assert!(
            first.answers.len() < 30 || first.answers != second.answers,
            "{case}"
        );
        let other = site.send(&question.to_vec().unwrap(), IpAddr::from([192, 0, 2, 2]), is_udp);
        assert_ne!(
            record_data_set(&other.unwrap().answers),
            record_data_set(&first.answers),
            "{case}"
        );
    }
}

#[test]
fn large_responses_are_rate_limited_per_address() {
    let mut site = TestZone::with_instance_count(100);
    let large = question("s.nacos.", RecordType::A, Some(1_232));
    let whole = |site: &mut TestZone| (0..200).filter(|_| !site.query(&large, true).truncation).count();
    assert_eq!(
        whole(&mut site),
        57,
        "64,000 bytes, and 1,112 of each answer count"
    );
    assert_eq!(site.scratch.last_response().len(), large.to_vec().unwrap().len());
    assert_eq!(site.query(&large, false).answers.len(), 100);
    assert!(
        !site
            .query(&question("t.nacos.", RecordType::A, None), true)
            .truncation
    );
    let others = (2..10).map(|last| IpAddr::from([192, 0, 2, last]));
    let answers = others.filter_map(|other| site.send(&large.to_vec().unwrap(), other, true));
    assert!(
        answers.filter(|answer| !answer.truncation).count() >= 5,
        "few addresses share a budget"
    );
    site.now_ms += 1_000;
    assert_eq!(whole(&mut site), 29);
}

#[test]
fn overload_limits_address_to_2000_queries_per_second() {
    let mut budgets = AddressRateLimits::default();
    let mut admitted = |now_ms, requester: &str| {
        let requester = requester.parse().unwrap();
        (0..10_000)
            .filter(|_| budgets.admit_query_under_overload(now_ms, requester))
            .count()
    };
    assert_eq!(
        [admitted(0, "192.0.2.1"), admitted(0, "::ffff:192.0.2.1")],
        [2_000, 0]
    );
    assert_eq!(
        [admitted(500, "192.0.2.1"), admitted(9_000, "192.0.2.1")],
        [1_000, 2_000]
    );
    assert_eq!(
        [admitted(20_000, "2001:db8::1"), admitted(20_000, "2001:db8::2")],
        [2_000, 0]
    );
}

fn random_host(random: &mut StdRng) -> (String, u16) {
    let host = match random.random_range(0..4) {
        0 => Ipv6Addr::from_bits(random.random()).to_string(),
        1 => format!("{}.example", "h".repeat(random.random_range(1..=63))),
        2 => "10.0.0.1".to_owned(),
        _ => Ipv4Addr::from_bits(random.random()).to_string(),
    };
    (host, random.random())
}

/// Checks that the additional section has exactly one record for each SRV target that is an IP address, and
/// no other records.
fn check_additional_section(answer: &Message, seed: u64) {
    let targets = answer.answers.iter().filter_map(|record| match &record.data {
        RData::SRV(srv) => Some(srv.target.to_ascii()).filter(|name| name.ends_with(".addr.nacos.")),
        _ => None,
    });
    let targets: Vec<String> = targets.collect::<BTreeSet<_>>().into_iter().collect();
    let mut named = Vec::new();
    for record in &answer.additionals {
        let name = record.name.to_ascii().to_lowercase();
        let address = AddressLabel::parse(name.split('.').next().unwrap());
        assert_eq!(address, record.data.ip_addr(), "seed {seed}");
        named.push(name);
    }
    named.sort();
    assert_eq!(named, targets, "seed {seed}");
}

/// Services of random sizes, queried with random size limits; then the same queries with random corruption.
#[test]
fn every_response_fits_and_echoes_question() {
    for seed in 0..100 {
        let random = &mut StdRng::seed_from_u64(seed);
        let count = *[1, 2, 5, 9, 20, 40, 70, 100, 300, 1_500].choose(random).unwrap();
        let hosts: BTreeSet<_> = (0..count).map(|_| random_host(random)).collect();
        let mut site = TestZone::with_instances(hosts.clone());
        for _ in 0..10 {
            let name = ["s.nacos.", "_HTTP._tcp.S.default_GROUP.public.NACOS."]
                .choose(random)
                .unwrap();
            let kind = *[RecordType::A, RecordType::AAAA, RecordType::SRV]
                .choose(random)
                .unwrap();
            let offered = random.random::<bool>().then(|| random.random_range(512..5_000));
            let asked = question(name, kind, offered);
            let is_udp = random.random_bool(0.8);
            let answer = site.query(&asked, is_udp);
            let bytes_max = if is_udp { offered.unwrap_or(512) } else { u16::MAX };
            assert!(
                site.scratch.last_response().len() <= usize::from(bytes_max),
                "seed {seed}"
            );
            assert_eq!(
                (answer.id, answer.queries[0].name().to_ascii()),
                (7, (*name).to_owned())
            );
            assert!(answer.authoritative && answer.recursion_desired && !answer.recursion_available);
            assert_eq!(answer.edns.is_some(), offered.is_some(), "seed {seed}");
            assert_eq!(
                record_data_set(&answer.answers).len(),
                answer.answers.len(),
                "seed {seed}"
            );
            let lacks_some = kind == RecordType::SRV && answer.answers.len() < hosts.len();
            assert_eq!(answer.truncation, lacks_some && is_udp, "seed {seed}");
            check_additional_section(&answer, seed);

            let mut damaged = asked.to_vec().unwrap();
            for _ in 0..5 {
                let place = random.random_range(0..damaged.len());
                damaged[place] = random.random();
                site.now_ms += 1_000;
                if let Some(answer) = site.send(&damaged, CLIENT_IP, true) {
                    assert_eq!(answer.id.to_be_bytes(), damaged[..2], "seed {seed}");
                }
            }
        }
    }
}
