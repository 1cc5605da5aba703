//! Delivers HTTP requests and log entries, with delays and faults.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use bytes::Bytes;
use client::http::HttpError;
use client::http::simulation::Exchange;
use engine::consensus::simulation::{LogRequest, LogRequests};
use http::{Method, Request, Response};
use rand::rngs::{SmallRng, StdRng};
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::sleep;

use super::items::pick;
use super::nacos::Call;
use super::world::{Address, world};
use crate::harness::exchange;

#[derive(Default)]
pub(super) struct Network {
    pub(super) seed: u64,
    delay_ms_max: u64,
    /// Probability of a fault for a read. Writes are rarer, so they fail ten times as often.
    fault_rate: f64,
    pub(super) nacos_down_until: u64,
    pub(super) no_quorum_until: u64,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    Refused,
    LostRequest,
    LostResponse,
    /// An error status for a request that was not executed.
    Rejected(u16),
    /// A proxy responds with 504 although the request was executed.
    GatewayTimeout,
    /// A proxy responds with status 200 and a page of its own.
    Garbage,
}

impl Network {
    pub(super) fn start_faults(&mut self, random: &mut StdRng) {
        self.delay_ms_max = pick(random, &[2, 10, 40, 120]);
        self.fault_rate = pick(random, &[0.0, 0.004, 0.02]);
    }

    pub(super) fn heal(&mut self) {
        *self = Network::default();
    }

    /// The delays to and from the server, and the fault. They do not depend on the order of simultaneous requests.
    fn draw(&self, now: u64, request: &str, is_write: bool) -> ([Duration; 2], Option<Fault>) {
        let mut hasher = DefaultHasher::new();
        (self.seed, now, request).hash(&mut hasher);
        let mut random = SmallRng::seed_from_u64(hasher.finish());
        let delays = [(); 2].map(|()| {
            let factor = if random.random_bool(if is_write { 0.2 } else { 0.03 }) {
                15
            } else {
                1
            };
            Duration::from_millis(1 + random.random_range(0..=self.delay_ms_max * factor))
        });
        let faults = [
            Fault::Refused,
            Fault::LostRequest,
            Fault::LostResponse,
            Fault::Rejected(500),
            Fault::Rejected(502),
            Fault::Rejected(503),
            Fault::GatewayTimeout,
            Fault::Garbage,
        ];
        let fails = random.random_bool(self.fault_rate * if is_write { 10.0 } else { 1.0 });
        (
            delays,
            fails.then(|| faults[random.random_range(0..faults.len())]),
        )
    }
}

pub(super) fn send(host: &str, request: Request<Bytes>) -> Exchange {
    let (server, address) = (host.to_owned(), Address::from_host(host));
    let (line, is_write) = (
        format!("{} {host}{}", request.method(), request.uri()),
        request.method() != Method::GET,
    );
    let (task, call) = (tokio::task::try_id(), parse(&request));
    let ([there, back], fault, read_at) = world(|w| {
        let (delays, fault) = w
            .network
            .draw(w.now(), &format!("{line}{:?}", call.key()), is_write);
        if let Some(fault) = fault {
            w.note(format!("{fault:?}: {line:.90} {:?}", call.key()));
        }
        let is_down = address.is_some() && w.now() < w.network.nacos_down_until;
        (
            delays,
            if is_down { Some(Fault::Refused) } else { fault },
            w.last_read(task, &call),
        )
    });
    // A request that was sent arrives even if its sender is cancelled.
    let is_executed = matches!(fault, None | Some(Fault::LostResponse | Fault::GatewayTimeout));
    let in_flight = (is_executed && is_write && address.is_none()).then(|| world(|w| w.requests.clone()));
    let served = tokio::spawn(async move {
        sleep(there).await;
        let response = match address {
            _ if !is_executed => Response::default(),
            Some(address) => respond(world(|w| w.serve_remote(address, &call, read_at))),
            None => exchange(world(|w| w.node.connect()), request).await,
        };
        drop(in_flight);
        (response, call, world(|w| w.now()))
    });
    Box::pin(async move {
        let (response, call, served_at) = served.await.expect("the server does not panic");
        sleep(back).await;
        let why = "simulated fault".to_owned();
        match fault {
            Some(Fault::Refused) => Err(HttpError::Unreachable { server, why }),
            Some(Fault::LostRequest | Fault::LostResponse) => Err(HttpError::NoResponse { server, why }),
            Some(Fault::Rejected(status)) => Ok(respond((status, why))),
            Some(Fault::GatewayTimeout) => Ok(respond((504, why))),
            Some(Fault::Garbage) => Ok(respond((200, "<html>maintenance</html>".to_owned()))),
            None => {
                world(|w| w.record_read(task, &call, served_at));
                Ok(response)
            }
        }
    })
}

fn respond((status, body): (u16, String)) -> Response<Bytes> {
    Response::builder()
        .status(status)
        .body(body.into())
        .expect("a response")
}

fn parse(request: &Request<Bytes>) -> Call {
    let query = form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes());
    let form = form_urlencoded::parse(request.body());
    let headers = request
        .headers()
        .iter()
        .map(|(name, value)| (name.to_string(), value.to_str().expect("text").to_owned()));
    let params = query
        .into_owned()
        .chain(form.into_owned())
        .chain(headers)
        .collect();
    Call {
        method: request.method().clone(),
        path: request.uri().path().to_owned(),
        params,
    }
}

/// Commits the entries in order. Those that wait for a quorum are committed late or never.
pub(super) async fn serve_log(mut requests: LogRequests) {
    while let Some(request) = requests.next().await {
        let (address, _in_flight) = world(|w| (w.writer, w.requests.clone()));
        let is_write = matches!(request, LogRequest::Write(_));
        if is_write {
            sleep(world(|w| w.network.draw(w.now(), "log", false)).0[0] / 2).await;
        }
        let wait_ms = world(|w| w.network.no_quorum_until.saturating_sub(w.now()));
        if wait_ms > 0 {
            sleep(Duration::from_millis(wait_ms)).await;
        }
        if wait_ms.is_multiple_of(2) {
            world(|w| {
                w.node.log.serve(request).expect("the entry applies");
                if is_write {
                    w.check_local_writes(address);
                }
            });
        }
    }
}
