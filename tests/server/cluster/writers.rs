//! Clients that each write repeatedly to one key, and record the outcomes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use harness::http::ExchangeError;
use support::http::request;
use support::wait::TEST_TIMEOUT;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Outcome of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriteOutcome {
    /// Status 200: the write must exist.
    Done,
    /// Status 503, or no connection: the write must not exist.
    NotDone,
    /// Status 504, or no response: the write may exist.
    Unknown,
}

/// The running writers.
pub(crate) struct Writers {
    shared: Arc<WriterState>,
    tasks: Vec<JoinHandle<(String, Vec<WriteOutcome>)>>,
    /// Number of acknowledged writes of each writer.
    done: Vec<watch::Receiver<usize>>,
}

struct WriterState {
    addresses: Mutex<Vec<SocketAddr>>,
    stop: watch::Sender<bool>,
}

impl Writers {
    pub(crate) fn start(count: usize, addresses: Vec<SocketAddr>) -> Writers {
        let (stop, _) = watch::channel(false);
        let shared = Arc::new(WriterState {
            addresses: Mutex::new(addresses),
            stop,
        });
        let (mut tasks, mut done) = (Vec::new(), Vec::new());
        for number in 0..count {
            let (counter, counted) = watch::channel(0);
            tasks.push(tokio::spawn(write(shared.clone(), number, counter)));
            done.push(counted);
        }
        Writers { shared, tasks, done }
    }

    /// Changes the nodes to which the clients write.
    pub(crate) fn set_addresses(&self, addresses: Vec<SocketAddr>) {
        *self.shared.addresses.lock().expect("no writer panics") = addresses;
    }

    /// Waits until each writer has this many additional acknowledged writes.
    pub(crate) async fn wait_for_writes(&self, writes: usize) {
        for done in &self.done {
            let mut done = done.clone();
            let target = *done.borrow() + writes;
            let reached = tokio::time::timeout(TEST_TIMEOUT, done.wait_for(|done| *done >= target)).await;
            reached.expect("writes go on").expect("no writer panics");
        }
    }

    pub(crate) async fn stop(self) -> WriteHistory {
        self.shared.stop.send_replace(true);
        let mut record = WriteHistory::default();
        for task in self.tasks {
            let (key, output) = task.await.expect("no writer panics");
            record.0.insert(key, output);
        }
        record
    }
}

/// Outcomes of all writes in their order. The n-th write to a key has the value n.
#[derive(Debug, Default)]
pub(crate) struct WriteHistory(BTreeMap<String, Vec<WriteOutcome>>);

impl WriteHistory {
    /// Checks that every node has, for each key, the last acknowledged write, or a later one with an unknown outcome.
    pub(crate) async fn check(&self, nodes: &[SocketAddr]) {
        let mut wrong = Vec::new();
        for (key, output) in &self.0 {
            let last = output
                .iter()
                .rposition(|output| *output == WriteOutcome::Done)
                .expect("some were acknowledged");
            for node in nodes {
                let target = format!("{CONFIGS_PATH}?dataId={key}&group=scaling&consistency=linearizable");
                let body = request(*node, "GET", &target).await.assert_ok().body;
                let found: usize = body
                    .split(' ')
                    .next()
                    .and_then(|n| n.parse().ok())
                    .expect("a number");
                if found != last && output[found] != WriteOutcome::Unknown {
                    wrong.push(format!(
                        "{key} on {node}: has write {found} ({:?}), acknowledged was {last}",
                        output[found]
                    ));
                }
            }
        }
        assert!(wrong.is_empty(), "{wrong:#?}");
    }
}

async fn write(
    shared: Arc<WriterState>,
    number: usize,
    done: watch::Sender<usize>,
) -> (String, Vec<WriteOutcome>) {
    let key = format!("writer-{number}");
    let mut output = Vec::new();
    let mut place = number;
    while !*shared.stop.borrow() {
        let address = {
            let addresses = shared.addresses.lock().expect("no thread panics");
            addresses[place % addresses.len()]
        };
        let content = format!("{} {}", output.len(), "x".repeat(200));
        let outcome = publish(address, &key, &content).await;
        output.push(outcome);
        if outcome == WriteOutcome::Done {
            done.send_modify(|done| *done += 1);
        } else {
            // Try the next node, which may accept the write.
            place += 1;
            tokio::task::yield_now().await;
        }
    }
    (key, output)
}

const CONFIGS_PATH: &str = "/nacos/v1/cs/configs";

async fn publish(address: SocketAddr, key: &str, content: &str) -> WriteOutcome {
    let form = format!("dataId={key}&group=scaling&content={}", content.replace(' ', "+"));
    let response = request(address, "POST", CONFIGS_PATH).form(&form).try_send();
    match response.await.map(|response| (response.status, response.body)) {
        Ok((200, body)) if body == "true" => WriteOutcome::Done,
        Ok((503, _)) => WriteOutcome::NotDone,
        Ok((504, _)) => WriteOutcome::Unknown,
        Ok((status, body)) => panic!("publish: {status} {body}"),
        Err(ExchangeError::Unsent(_)) => WriteOutcome::NotDone,
        Err(_) => WriteOutcome::Unknown,
    }
}

/// Sends a form to a target below `/nacos`, and returns status and body.
pub(crate) async fn request_nacos_api(
    address: SocketAddr,
    method: &str,
    target: &str,
    form: &str,
) -> (u16, String) {
    let response = request(address, method, &format!("/nacos{target}"))
        .form(form)
        .await;
    (response.status, response.body)
}
