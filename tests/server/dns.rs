//! The DNS port of a running server. tests/suites/dns queries it with real resolvers.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use hickory_proto::op::{Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use serde_json::{Value, json};
use support::cluster::Node;
use support::ports::next_free_port;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::{wait_until, with_timeout};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};

const PUBLIC_NAMESPACE: (&str, &str) = ("RNACOS_DNS_NAMESPACES", "public");

/// A DNS port on loopback.
pub(crate) struct DnsPort {
    address: SocketAddr,
    number: String,
}

impl DnsPort {
    pub(crate) fn find_free() -> DnsPort {
        let port = next_free_port();
        DnsPort {
            address: (Ipv4Addr::LOCALHOST, port).into(),
            number: port.to_string(),
        }
    }

    pub(crate) fn setting(&self) -> (&'static str, &str) {
        ("RNACOS_DNS_PORT", &self.number)
    }

    /// Sends a query over UDP, and retries as a resolver does, because an overloaded server drops queries.
    async fn query_udp(&self, name: &str) -> Message {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a socket");
        wait_until("an answer over UDP", async || {
            socket
                .send_to(&dns_query(name), self.address)
                .await
                .expect("sent");
            let mut buffer = [0; 512];
            let answer = tokio::time::timeout(Duration::from_secs(1), socket.recv(&mut buffer));
            let length = answer.await.ok()?.expect("received");
            Some(Message::from_vec(&buffer[..length]).expect("a response"))
        })
        .await
    }

    pub(crate) async fn wait_for_response_code(&self, name: &str, code: ResponseCode) -> Message {
        wait_until(&format!("{name} is answered with {code}"), async || {
            let answer = self.query_udp(name).await;
            if answer.response_code == code {
                Ok(answer)
            } else {
                Err(answer.to_string())
            }
        })
        .await
    }

    async fn connect(&self) -> TcpStream {
        wait_until("the port is open", async || {
            TcpStream::connect(self.address).await
        })
        .await
    }
}

fn dns_query(name: &str) -> Vec<u8> {
    let mut message = Message::new(7, MessageType::Query, OpCode::Query);
    message.add_query(Query::query(
        Name::from_ascii(name).expect("a name"),
        RecordType::A,
    ));
    message.to_vec().expect("a message")
}

fn with_length_prefix(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u16).to_be_bytes(), message].concat()
}

/// Reads the next response on a connection; `None` if the server has closed it.
async fn next_response(stream: &mut TcpStream) -> Option<Message> {
    let length = with_timeout("an answer over TCP", stream.read_u16()).await.ok()?;
    let mut bytes = vec![0; usize::from(length)];
    with_timeout("its end", stream.read_exact(&mut bytes))
        .await
        .expect("a complete response");
    Some(Message::from_vec(&bytes).expect("a response"))
}

fn answer_addresses(answer: &Message) -> String {
    let all: BTreeSet<String> = answer
        .answers
        .iter()
        .map(|record| record.data.to_string())
        .collect();
    all.into_iter().collect::<Vec<_>>().join(" ")
}

async fn register(server: &TestServer, form: &str) {
    let answer = server
        .post("/nacos/v1/ns/instance", &format!("port=80&{form}"))
        .await;
    assert_eq!(answer.body, "ok");
}

async fn get_data(server: &TestServer, target: &str) -> Value {
    let target = format!("/nacos/v3/console/rnacos/{target}");
    server.get(&target).await.data()
}

#[tokio::test]
async fn dns_responses_track_registry() {
    let port = DnsPort::find_free();
    let server = TestServer::start_ready(&[port.setting(), ("RNACOS_DNS_NAMESPACES", "public,dev")]).await;
    port.wait_for_response_code("orders.nacos.", ResponseCode::NXDomain)
        .await;
    register(&server, "serviceName=orders&ip=10.0.0.1").await;
    assert_eq!(
        answer_addresses(&port.query_udp("orders.nacos.").await),
        "10.0.0.1"
    );
    register(&server, "serviceName=orders&ip=10.0.0.2").await;
    register(&server, "serviceName=orders&ip=10.0.0.1&enabled=false").await;
    assert_eq!(
        answer_addresses(&port.query_udp("orders.nacos.").await),
        "10.0.0.2"
    );
    register(&server, "serviceName=orders&ip=10.0.0.2&healthy=false").await;
    let empty = port.query_udp("orders.nacos.").await;
    assert_eq!(
        (empty.response_code, answer_addresses(&empty).as_str()),
        (ResponseCode::NoError, "")
    );

    register(&server, "namespaceId=dev&groupName=g&serviceName=s&ip=10.0.1.1").await;
    register(&server, "namespaceId=prod&groupName=g&serviceName=s&ip=10.0.2.1").await;
    let mut stream = port.connect().await;
    let both = ["s.g.dev.nacos.", "s.g.prod.nacos."].map(|name| with_length_prefix(&dns_query(name)));
    stream.write_all(&both.concat()).await.expect("sent");
    assert_eq!(
        answer_addresses(&next_response(&mut stream).await.expect("the first")),
        "10.0.1.1"
    );
    assert_eq!(
        next_response(&mut stream)
            .await
            .expect("the second")
            .response_code,
        ResponseCode::NXDomain
    );
    stream.write_all(&[0xFF; 2]).await.expect("sent");
    assert_eq!(
        next_response(&mut stream).await,
        None,
        "an oversized message ends the connection"
    );

    let metrics = server.get("/metrics").await.body;
    for result in ["answered", "unknown", "malformed"] {
        let line = format!("rnacos_dns_questions_total{{transport=\"tcp\",result=\"{result}\"}} 1\n");
        assert!(metrics.contains(&line), "{line}");
    }
    server.close().await;
}

#[tokio::test]
async fn enabling_logins_does_not_end_lookups() {
    let port = DnsPort::find_free();
    let password = ("RNACOS_INIT_ADMIN_PASSWORD", support::accounts::PASSWORD);
    let server = TestServer::start_ready(&[port.setting(), PUBLIC_NAMESPACE, password]).await;
    let form = "serviceName=db&ip=10.0.0.1&port=80&ephemeral=false";
    let admin = support::accounts::admin_token(&server).await;
    server
        .post("/nacos/v1/ns/instance", form)
        .token(&admin)
        .await
        .assert_ok();
    port.wait_for_response_code("db.nacos.", ResponseCode::NoError)
        .await;

    let switch = server.put("/nacos/v3/console/rnacos/access/required?required=true");
    switch.token(&admin).await.assert_ok();
    assert_eq!(answer_addresses(&port.query_udp("db.nacos.").await), "10.0.0.1");
    server.close().await;
}

#[tokio::test]
async fn dns_port_stays_closed_while_waiting_for_cluster() {
    let (unused_address, port) = (format!("127.0.0.1:{}", next_free_port()), DnsPort::find_free());
    let node = Node::with_empty_data_dir(2).with_join_address(unused_address);
    let settings = [port.setting(), PUBLIC_NAMESPACE];
    let is_closed = async {
        wait_until("the node has begun to join", async || {
            node.data_dir().join("LOCK").exists()
        })
        .await;
        assert!(TcpStream::connect(port.address).await.is_err());
        UdpSocket::bind(port.address).await.expect("the port is free");
    };
    tokio::select! {
        started = node.try_start_with(&settings) => panic!("there is no cluster to join: {:?}", started.err()),
        () = is_closed => {}
    }
}

#[tokio::test]
async fn idle_connections_are_evicted_for_new_ones() {
    let port = DnsPort::find_free();
    let server = TestServer::start_ready(&[port.setting(), PUBLIC_NAMESPACE]).await;
    let mut open = Vec::new();
    for _ in 0..260 {
        let mut stream = port.connect().await;
        stream
            .write_all(&with_length_prefix(&dns_query("1-2-3-4.addr.nacos.")))
            .await
            .expect("sent");
        assert_eq!(
            answer_addresses(&next_response(&mut stream).await.expect("a response")),
            "1.2.3.4"
        );
        open.push(stream);
    }
    assert!(server.metric("rnacos_dns_connections").await <= 256);
    assert_eq!(next_response(&mut open[0]).await, None);
    server.close().await;
}

#[tokio::test]
async fn resolver_gets_all_responses_under_overload() {
    const QUERY_NAME: &str = "1-2-3-4.addr.nacos.";
    let port = DnsPort::find_free();
    let server = TestServer::start_ready(&[port.setting(), PUBLIC_NAMESPACE]).await;
    // The server runs on the thread of this test, so blocking that thread delays its timers.
    let blocking = tokio::spawn(async {
        loop {
            std::thread::sleep(Duration::from_millis(130));
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    });
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a socket");
    port.query_udp(QUERY_NAME).await;
    wait_until("there is pressure", async || {
        server.metric("rnacos_pressure").await > 0
    })
    .await;
    for _ in 0..100 {
        socket
            .send_to(&dns_query(QUERY_NAME), port.address)
            .await
            .expect("sent");
    }
    for _ in 0..100 {
        with_timeout("an answer", socket.recv(&mut [0; 512]))
            .await
            .expect("received");
    }
    blocking.abort();
    server.close().await;
}

#[tokio::test]
async fn ambiguous_name_gets_an_error() {
    let port = DnsPort::find_free();
    let server = TestServer::start_ready(&[port.setting(), PUBLIC_NAMESPACE]).await;
    register(&server, "serviceName=pay.shop&ip=10.0.0.1").await;
    port.wait_for_response_code("pay.shop.nacos.", ResponseCode::NoError)
        .await;

    register(&server, "serviceName=pay&groupName=shop&ip=10.0.0.2").await;
    let answer = port.query_udp("pay.shop.nacos.").await;
    assert_eq!(answer.response_code, ResponseCode::ServFail);
    assert_eq!(answer_addresses(&answer), "");
    for (name, address) in [
        ("pay.shop.default-group.public.nacos.", "10.0.0.1"),
        ("pay.shop.public.nacos.", "10.0.0.2"),
    ] {
        assert_eq!(answer_addresses(&port.query_udp(name).await), address);
    }
    server.close().await;
}

#[tokio::test]
async fn console_gets_dns_name_or_reason_it_is_unavailable() {
    let port = DnsPort::find_free();
    let server = TestServer::start_ready(&[
        CONSOLE_AUTH_DISABLED,
        port.setting(),
        PUBLIC_NAMESPACE,
        ("RNACOS_DNS_SUFFIX", "svc.example"),
    ])
    .await;
    for name in ["pay", "Pay", "providers:a"] {
        register(&server, &format!("serviceName={name}&ip=10.0.0.1")).await;
    }
    let other = |name| json!([{"namespaceId": "public", "groupName": "DEFAULT_GROUP", "name": name}]);
    for (service, name, reason, others) in [
        ("pay", Some("pay.svc.example"), None, other("Pay")),
        ("Pay", None, Some("case"), other("pay")),
        ("providers:a", None, Some("characters"), json!([])),
        ("pay&namespaceId=dev", None, Some("namespace"), json!([])),
    ] {
        let expected = json!({
            "address": port.address, "name": name, "reason": reason, "others": others,
            "fullName": name.map(|_| "pay.default-group.public.svc.example"), "isShadowed": false, "shadowedBy": null,
        });
        assert_eq!(
            get_data(&server, &format!("services/dns?serviceName={service}")).await,
            expected
        );
    }
    let list = get_data(&server, "services?pageNo=1&pageSize=10").await;
    let rows = list["pageItems"].as_array().expect("services").iter();
    let marked = rows
        .filter(|row| row["lacksDnsName"] == true)
        .map(|row| row["name"].as_str());
    assert_eq!(marked.flatten().collect::<Vec<_>>(), ["Pay", "providers:a"]);
    server.close().await;

    let server = TestServer::start_open().await;
    assert_eq!(
        get_data(&server, "services/dns?serviceName=pay").await["reason"],
        "off"
    );
    server.close().await;
}
