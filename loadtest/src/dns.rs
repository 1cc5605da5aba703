//! Measures the CPU time and latency of DNS queries, compared with a UDP echo server.
//!
//! Queries are sent in bursts, and the responses are checked after each burst. The echo server and a node therefore
//! receive datagrams at the same rate, although a node's responses take longer to check.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use harness::grpc::{SdkClient, grpc_address, ignore_pushes};
use harness::instances::{GROUP, instance_ip};
use harness::procfs;
use hdrhistogram::Histogram;
use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};

use crate::capacity::register;

/// Time after which a datagram counts as lost.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of connections that register the instances.
const CONNECTIONS: usize = 16;
/// A prime stride that visits all services in an order unrelated to the server's memory layout.
const SERVICE_STRIDE: usize = 1_000_003;
/// Receive buffer size, sufficient for any response in this test.
const RESPONSE_BYTES_MAX: usize = 512;

/// Runs a UDP echo server. Like the DNS server, it runs as one task on the runtime's workers.
pub async fn run_echo_server(port: u16) -> anyhow::Result<()> {
    let socket = tokio::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).await?;
    let task = tokio::spawn(async move {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let (length, requester) = socket.recv_from(&mut buffer).await?;
            socket.send_to(&buffer[..length], requester).await?;
        }
    });
    task.await?
}

/// Registers services with `each` instances per service on the node with this HTTP address. They stay registered while
/// the returned connections are open.
pub async fn register_services(
    address: SocketAddr,
    services: usize,
    each: usize,
) -> anyhow::Result<Vec<SdkClient>> {
    let filling = (0..CONNECTIONS).map(async |connection| {
        let mut sdk = SdkClient::open(grpc_address(address), ignore_pushes()).await?;
        for service in (connection..services).step_by(CONNECTIONS) {
            register(
                &mut sdk,
                &service_name(service),
                service * each..(service + 1) * each,
                "",
            )
            .await?;
        }
        Ok(sdk)
    });
    futures_util::future::try_join_all(filling).await
}

fn service_name(service: usize) -> String {
    format!("service-{service:07}")
}

/// Queries one server for the addresses of all its services, round-robin.
#[derive(Debug)]
pub struct DnsLoadClient {
    socket: UdpSocket,
    pid: u32,
    /// The encoded query for each service.
    queries: Vec<Vec<u8>>,
    /// Number of instances per service; `None` for the echo server.
    instances_per_service: Option<usize>,
    /// Index of the service that was queried last.
    last: usize,
}

/// Result of one measurement.
#[derive(Debug)]
pub struct DnsMeasurement {
    /// Number of queries.
    pub queries: usize,
    /// CPU time of the server.
    pub cpu: Duration,
    /// Duration of the measurement.
    pub elapsed: Duration,
    /// Time from the first query of a burst to its last response, in microseconds.
    pub latency_us: Histogram<u64>,
}

impl DnsLoadClient {
    /// Creates a client. `pid` is the process that listens on this loopback port.
    pub fn new(
        port: u16,
        pid: u32,
        services: usize,
        instances_per_service: Option<usize>,
    ) -> anyhow::Result<DnsLoadClient> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.connect((Ipv4Addr::LOCALHOST, port))?;
        socket.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
        Ok(DnsLoadClient {
            socket,
            pid,
            queries: (0..services).map(encode_query).collect::<anyhow::Result<_>>()?,
            instances_per_service,
            last: 0,
        })
    }

    /// CPU time of the server so far.
    pub fn server_cpu_time(&self) -> anyhow::Result<Duration> {
        Ok(procfs::cpu_by_thread_name(self.pid)?.into_values().sum())
    }

    /// Sends about `count` queries, `burst` at a time. Fails if a response is wrong or missing. This call blocks.
    pub fn measure(&mut self, count: usize, burst: usize) -> anyhow::Result<DnsMeasurement> {
        let mut answers = vec![([0; RESPONSE_BYTES_MAX], 0); burst];
        let (mut latency_us, mut asked) = (Histogram::new(3)?, Vec::new());
        let (bursts, before, started) = (count.div_ceil(burst), self.server_cpu_time()?, Instant::now());
        for _ in 0..bursts {
            asked.clear();
            let sent = Instant::now();
            for _ in 0..burst {
                self.last = (self.last + SERVICE_STRIDE) % self.queries.len();
                self.socket.send(&self.queries[self.last])?;
                asked.push(self.last);
            }
            for (buffer, length) in &mut answers {
                *length = self.socket.recv(buffer).context("no DNS response received")?;
            }
            latency_us.record(sent.elapsed().as_micros() as u64)?;
            for (service, (buffer, length)) in asked.iter().zip(&answers) {
                self.check_response(*service, &buffer[..*length])?;
            }
        }
        Ok(DnsMeasurement {
            queries: bursts * burst,
            cpu: self.server_cpu_time()?.saturating_sub(before),
            elapsed: started.elapsed(),
            latency_us,
        })
    }

    fn check_response(&self, service: usize, bytes: &[u8]) -> anyhow::Result<()> {
        let answer = Message::from_vec(bytes).context("malformed DNS response")?;
        let is_correct = match self.instances_per_service {
            None => bytes == self.queries[service],
            Some(each) => {
                let found: BTreeSet<_> = answer.answers.iter().map(|one| one.data.ip_addr()).collect();
                let instances = service * each..(service + 1) * each;
                let expected = instances.map(|number| Some(IpAddr::V4(instance_ip(number as u32))));
                answer.response_code == ResponseCode::NoError && found.into_iter().eq(expected)
            }
        };
        anyhow::ensure!(
            is_correct,
            "incorrect DNS response for {}:\n{answer}",
            service_name(service)
        );
        Ok(())
    }
}

/// Encodes a query with EDNS, as resolvers send it.
fn encode_query(service: usize) -> anyhow::Result<Vec<u8>> {
    let mut message = Message::new(service as u16, MessageType::Query, OpCode::Query);
    let name = Name::from_ascii(format!("{}.{GROUP}.nacos.", service_name(service)))?;
    message.add_query(Query::query(name, RecordType::A));
    message.set_edns(Edns::new());
    Ok(message.to_vec()?)
}
