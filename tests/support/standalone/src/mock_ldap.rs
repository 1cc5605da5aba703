//! A mock LDAP directory. It supports binds and searches with the common filters, counts them, and accepts a bind
//! without a password for any name, as many directories do.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

pub const BASE_DN: &str = "dc=example,dc=com";
pub const BIND_DN: &str = "cn=rnacos,dc=example,dc=com";
pub const PASSWORD: &str = "secret of rnacos";

/// Every bind to an entry with this password fails with result code 80, as if the password backend were unavailable.
pub const UNAVAILABLE_BACKEND_PASSWORD: &str = "{SASL}";

/// Every bind to an entry with this password fails as that of a disabled account in Active Directory.
pub const DISABLED_PASSWORD: &str = "{DISABLED}";

/// An LDAP entry: its DN, password and attributes.
#[derive(Clone, Debug)]
pub struct MockEntry {
    pub dn: String,
    pub password: String,
    pub attributes: Vec<(String, String)>,
}

impl MockEntry {
    pub fn new(dn: &str, password: &str, attributes: &[(&str, &str)]) -> MockEntry {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        MockEntry {
            dn: dn.to_owned(),
            password: password.to_owned(),
            attributes: attributes.iter().map(owned).collect(),
        }
    }

    fn attribute_values<'e>(&'e self, name: &'e str) -> impl Iterator<Item = &'e str> {
        let found = self
            .attributes
            .iter()
            .filter(move |(one, _)| one.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }
}

#[derive(Debug, Default)]
struct MockLdapState {
    entries: Mutex<Vec<MockEntry>>,
    binds: AtomicUsize,
    searches: AtomicUsize,
    in_flight: AtomicUsize,
    in_flight_max: AtomicUsize,
    /// Whether the directory accepts requests without ever responding.
    hangs: AtomicBool,
}

/// A running mock LDAP server.
#[derive(Debug)]
pub struct MockLdapServer {
    pub address: SocketAddr,
    shared: Arc<MockLdapState>,
    connections: JoinSet<()>,
}

impl MockLdapServer {
    /// Starts a directory with the server's bind account and these entries.
    pub async fn start_with_entries(entries: &[MockEntry]) -> MockLdapServer {
        MockLdapServer::start_at_address("127.0.0.1:0".parse().expect("an address"), entries).await
    }

    pub async fn start_at_address(address: SocketAddr, entries: &[MockEntry]) -> MockLdapServer {
        let listener = TcpListener::bind(address).await.expect("a free port");
        let address = listener.local_addr().expect("an address");
        let shared = Arc::new(MockLdapState::default());
        let account = MockEntry::new(BIND_DN, PASSWORD, &[]);
        shared
            .entries
            .lock()
            .unwrap()
            .extend([&[account], entries].concat());
        let (mut connections, here) = (JoinSet::new(), Arc::clone(&shared));
        connections.spawn(async move {
            let mut open = JoinSet::new();
            while let Ok((socket, _)) = listener.accept().await {
                let shared = Arc::clone(&here);
                open.spawn(async move {
                    // The client may close the connection at any time.
                    let _ended = serve(socket, &shared).await;
                });
            }
        });
        MockLdapServer {
            address,
            shared,
            connections,
        }
    }

    /// Closes all connections and releases the port.
    pub async fn stop(mut self) -> SocketAddr {
        self.connections.shutdown().await;
        self.address
    }

    pub fn modify_entries(&self, change: impl FnOnce(&mut Vec<MockEntry>)) {
        change(&mut self.shared.entries.lock().unwrap());
    }

    pub fn set_unresponsive(&self, hangs: bool) {
        self.shared.hangs.store(hangs, SeqCst);
    }

    /// Numbers of binds and searches so far.
    pub fn request_counts(&self) -> (usize, usize) {
        (self.shared.binds.load(SeqCst), self.shared.searches.load(SeqCst))
    }

    /// The peak number of concurrent connections.
    pub fn peak_connections(&self) -> usize {
        self.shared.in_flight_max.load(SeqCst)
    }
}

async fn serve(mut socket: TcpStream, shared: &MockLdapState) -> std::io::Result<()> {
    let open = shared.in_flight.fetch_add(1, SeqCst) + 1;
    shared.in_flight_max.fetch_max(open, SeqCst);
    let mut buffer = Vec::new();
    let ended = loop {
        while let Some((_, message, rest)) = split_element(&buffer) {
            let (message, rest) = (message.to_vec(), rest.to_vec());
            buffer = rest;
            if shared.hangs.load(SeqCst) {
                std::future::pending::<()>().await;
            }
            let (_, id, operation) = split_element(&message).expect("an id");
            let (kind, content, _) = split_element(operation).expect("an operation");
            let responses = match kind {
                0x60 => vec![bind(content, shared)],
                0x63 => search(content, shared),
                _ => Vec::new(),
            };
            for response in responses {
                let message = [encode_tlv(0x02, id), response].concat();
                socket.write_all(&encode_tlv(0x30, &message)).await?;
            }
        }
        if socket.read_buf(&mut buffer).await? == 0 {
            break Ok(());
        }
    };
    shared.in_flight.fetch_sub(1, SeqCst);
    ended
}

fn bind(request: &[u8], shared: &MockLdapState) -> Vec<u8> {
    shared.binds.fetch_add(1, SeqCst);
    let fields = split_elements(request);
    let (dn, password) = (decode_string(fields[1].1), decode_string(fields[2].1));
    let entries = shared.entries.lock().unwrap();
    let is_correct = |entry: &MockEntry| entry.dn == dn && entry.password == password;
    if entries
        .iter()
        .any(|entry| entry.dn == dn && entry.password == DISABLED_PASSWORD)
    {
        return encode_result(0x61, 49, "AcceptSecurityContext error, data 533");
    }
    let code = if password.is_empty() || entries.iter().any(is_correct) {
        0
    } else if entries
        .iter()
        .any(|entry| entry.dn == dn && entry.password == UNAVAILABLE_BACKEND_PASSWORD)
    {
        80
    } else {
        49
    };
    encode_result(0x61, code, "")
}

fn search(request: &[u8], shared: &MockLdapState) -> Vec<Vec<u8>> {
    shared.searches.fetch_add(1, SeqCst);
    let fields = split_elements(request);
    let (base, scope, limit) = (
        decode_string(fields[0].1).to_lowercase(),
        fields[1].1[0],
        decode_number(fields[3].1),
    );
    let wanted: Vec<String> = split_elements(fields[7].1)
        .into_iter()
        .map(|(_, name)| decode_string(name))
        .collect();
    let entries = shared.entries.lock().unwrap();
    let is_there = |entry: &&MockEntry| match scope {
        0 => entry.dn.to_lowercase() == base,
        _ => entry.dn.to_lowercase().ends_with(&base),
    };
    let found = entries
        .iter()
        .filter(is_there)
        .filter(|entry| matches_filter(fields[6], entry, &entries));
    let found: Vec<&MockEntry> = found.collect();
    let shown = if limit == 0 {
        found.len()
    } else {
        limit.min(found.len())
    };
    let mut responses: Vec<_> = found[..shown]
        .iter()
        .map(|entry| encode_entry(entry, &wanted))
        .collect();
    // Ancestors of the test's entries exist implicitly.
    let has_base = entries
        .iter()
        .any(|entry| entry.dn.to_lowercase().ends_with(&base));
    let code = match (shown < found.len(), !has_base) {
        (true, _) => 4,
        (false, true) => 32,
        _ => 0,
    };
    responses.push(encode_result(0x65, code, ""));
    responses
}

fn encode_entry(entry: &MockEntry, wanted: &[String]) -> Vec<u8> {
    let names: BTreeSet<&str> = entry.attributes.iter().map(|(name, _)| name.as_str()).collect();
    let is_wanted = |name: &&str| wanted.iter().any(|one| one.eq_ignore_ascii_case(name));
    let attributes = names.into_iter().filter(is_wanted).map(|name| {
        let values: Vec<u8> = entry
            .attribute_values(name)
            .flat_map(|value| encode_tlv(0x04, value.as_bytes()))
            .collect();
        encode_tlv(
            0x30,
            &[encode_tlv(0x04, name.as_bytes()), encode_tlv(0x31, &values)].concat(),
        )
    });
    let attributes: Vec<u8> = attributes.flatten().collect();
    encode_tlv(
        0x64,
        &[
            encode_tlv(0x04, entry.dn.as_bytes()),
            encode_tlv(0x30, &attributes),
        ]
        .concat(),
    )
}

fn matches_filter((kind, content): (u8, &[u8]), entry: &MockEntry, all: &[MockEntry]) -> bool {
    let is_value = |name: &str, wanted: &str| {
        let wanted = wanted.to_lowercase();
        entry
            .attribute_values(name)
            .any(|value| value.to_lowercase() == wanted)
    };
    match kind {
        0xa0 => split_elements(content)
            .into_iter()
            .all(|inner| matches_filter(inner, entry, all)),
        0xa1 => split_elements(content)
            .into_iter()
            .any(|inner| matches_filter(inner, entry, all)),
        0xa3 => {
            let fields = split_elements(content);
            is_value(&decode_string(fields[0].1), &decode_string(fields[1].1))
        }
        // Presence filter: any value matches.
        0x87 => true,
        // `memberOf:1.2.840.113556.1.4.1941:=…`: includes nested groups.
        0xa9 => {
            let fields = split_elements(content);
            let field = |wanted: u8| {
                decode_string(
                    fields
                        .iter()
                        .find(|(kind, _)| *kind == wanted)
                        .expect("a field")
                        .1,
                )
            };
            assert_eq!(field(0x82), "memberOf", "`member` takes a large domain too long");
            let group = all
                .iter()
                .find(|group| group.dn.eq_ignore_ascii_case(&field(0x83)));
            group.is_some_and(|group| has_member(group, &entry.dn, all, 20))
        }
        _ => false,
    }
}

fn has_member(group: &MockEntry, member: &str, all: &[MockEntry], steps: u8) -> bool {
    group.attribute_values("member").any(|one| {
        let inner = all.iter().find(|entry| entry.dn == one);
        one == member || steps > 0 && inner.is_some_and(|inner| has_member(inner, member, all, steps - 1))
    })
}

fn encode_result(kind: u8, code: u8, message: &str) -> Vec<u8> {
    encode_tlv(
        kind,
        &[
            encode_tlv(0x0a, &[code]),
            encode_tlv(0x04, b""),
            encode_tlv(0x04, message.as_bytes()),
        ]
        .concat(),
    )
}

fn decode_string(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).expect("text")
}

fn decode_number(bytes: &[u8]) -> usize {
    bytes
        .iter()
        .fold(0, |number, byte| number << 8 | usize::from(*byte))
}

/// Encodes a BER element: tag, length, value.
fn encode_tlv(kind: u8, value: &[u8]) -> Vec<u8> {
    let length = u32::try_from(value.len()).expect("a short value").to_be_bytes();
    [&[kind, 0x84][..], &length, value].concat()
}

/// Returns the tag and value of the first BER element, and the remaining bytes. `None` if it is incomplete.
fn split_element(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (kind, first) = (*bytes.first()?, *bytes.get(1)?);
    let (begin, length) = match first {
        0x80.. => {
            let end = 2 + usize::from(first & 0x7f);
            (end, decode_number(bytes.get(2..end)?))
        }
        length => (2, usize::from(length)),
    };
    let value = bytes.get(begin..begin + length)?;
    Some((kind, value, &bytes[begin + length..]))
}

fn split_elements(mut bytes: &[u8]) -> Vec<(u8, &[u8])> {
    let mut all = Vec::new();
    while let Some((kind, value, rest)) = split_element(bytes) {
        all.push((kind, value));
        bytes = rest;
    }
    all
}
