//! What the simulators share: seeds, virtual time, and a node without sockets.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use engine::consensus::simulation::LogRequests;
use harness::node::UNUSED_HEALTH_CHECK_PORT;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper_util::rt::TokioIo;
use rnacos::server::simulation::SimulatedNode;
use settings::Settings;
use tempfile::TempDir;
use tokio::io::DuplexStream;

/// The password of all users.
pub(crate) const PASSWORD: &str = "simulated-password";
/// With the lowest cost that bcrypt allows.
pub(crate) const PASSWORD_HASH: &str = "$2b$04$hfOVEPakAS/DZiP/Q5fJSuK1DqoQKFRbbcjLGBNS1REFftKntK1fa";

thread_local! {
    /// The start of the run, on the runtime's thread and on its blocking thread.
    static START: RefCell<Arc<OnceLock<tokio::time::Instant>>> = RefCell::default();
}

/// The result of one seed.
#[derive(Default)]
pub(crate) struct Verdict {
    pub(crate) violation: Option<String>,
    pub(crate) trace: Vec<String>,
    /// How often each notable event occurred.
    pub(crate) counts: BTreeMap<&'static str, u64>,
}

impl Verdict {
    pub(crate) fn count(&mut self, event: &'static str) {
        *self.counts.entry(event).or_default() += 1;
    }
}

pub(crate) fn in_virtual_time<T>(work: impl Future<Output = T>) -> T {
    engine::clock::SIMULATED_WALL_MS.get_or_init(|| virtual_wall_ms);
    let start = Arc::new(OnceLock::new());
    START.set(Arc::clone(&start));
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_all().start_paused(true).max_blocking_threads(1);
    #[cfg(debug_assertions)]
    let bug = domain::injected_bugs::SIMULATED_BUG.get();
    builder.on_thread_start(move || {
        START.set(Arc::clone(&start));
        #[cfg(debug_assertions)]
        domain::injected_bugs::SIMULATED_BUG.set(bug);
    });
    // The results of blocking work arrive in real time, so they are taken only when no other task can run.
    builder.global_queue_interval(u32::MAX).event_interval(u32::MAX);
    builder.build().expect("a runtime").block_on(async {
        virtual_wall_ms();
        work.await
    })
}

/// Like [`run_listed_seeds`], with the first `default_count` seeds as the default.
pub(crate) fn run_seeds<F: Future<Output = Verdict>>(
    default_count: u64,
    required: &[&str],
    simulate: impl Fn(u64) -> F,
) {
    run_listed_seeds(&Vec::from_iter(0..default_count), required, simulate);
}

/// Runs the seeds in `SEEDS` (`7` or `0..10000`), or else `default_seeds`. The default run fails unless each of the
/// `required` events occurs. With `KEEP_GOING`, lists all failing seeds instead of the trace of the first.
/// With `TWICE`, each seed must give the same trace in a second run.
pub(crate) fn run_listed_seeds<F: Future<Output = Verdict>>(
    default_seeds: &[u64],
    required: &[&str],
    simulate: impl Fn(u64) -> F,
) {
    let number = |text: &str| text.parse::<u64>().expect("SEEDS is a number or a range");
    let selected = std::env::var("SEEDS")
        .ok()
        .map(|text| match text.split_once("..") {
            Some((first, end)) => number(first)..number(end),
            None => number(&text)..number(&text) + 1,
        });
    let mut totals = BTreeMap::new();
    let mut failures = Vec::new();
    let seeds: Vec<u64> = selected
        .clone()
        .map_or_else(|| default_seeds.to_vec(), Iterator::collect);
    for seed in seeds {
        let mut verdict = in_virtual_time(simulate(seed));
        if std::env::var_os("TWICE").is_some() {
            let again = in_virtual_time(simulate(seed)).trace;
            let mut lines =
                (0..=verdict.trace.len()).map(|number| (verdict.trace.get(number), again.get(number)));
            let difference = lines.find(|(first, second)| first != second);
            verdict.violation = verdict
                .violation
                .or(difference.map(|lines| format!("the traces differ: {lines:?}")));
        }
        verdict.count("seeds");
        if let Some(violation) = verdict.violation {
            let trace = verdict.trace.join("\n");
            assert!(
                std::env::var_os("KEEP_GOING").is_some(),
                "{trace}\n\nSEEDS={seed}: {violation}"
            );
            failures.push(format!("SEEDS={seed}: {violation}"));
        }
        for (event, count) in verdict.counts {
            *totals.entry(event).or_insert(0) += count;
        }
    }
    for event in required.iter().filter(|_| selected.is_none()) {
        assert!(totals.contains_key(event), "the workload never reaches: {event}");
    }
    eprintln!("{totals:?}");
    assert!(
        failures.is_empty(),
        "{} seeds failed:\n{}",
        failures.len(),
        failures.join("\n")
    );
}

type Network = fn(&str, Request<Bytes>) -> client::http::simulation::Exchange;

/// Routes the requests of the commands that run on this thread.
pub(crate) fn use_network(send: Network) {
    thread_local!(static CURRENT: std::cell::Cell<Option<Network>> = const { std::cell::Cell::new(None) });
    CURRENT.set(Some(send));
    client::http::simulation::NETWORK
        .get_or_init(|| |host, request| CURRENT.get().expect("a network")(host, request));
}

fn virtual_wall_ms() -> i64 {
    let start = START.with_borrow(|start| *start.get_or_init(tokio::time::Instant::now));
    1_800_000_000_000 + start.elapsed().as_millis() as i64
}

/// A directory in memory, if the system has one: creating a database syncs many files.
pub(crate) fn data_directory() -> TempDir {
    tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .expect("a directory")
}

pub(crate) fn settings(directory: &std::path::Path, more: &[(&str, &str)]) -> Settings {
    let directory = directory.to_string_lossy();
    let common = [
        ("RNACOS_DATA_DIR", &*directory),
        ("RNACOS_SDK_HOST", "127.0.0.1"),
        ("RNACOS_HTTP_PORT", "0"),
        ("RNACOS_HTTP_CONSOLE_PORT", "0"),
        UNUSED_HEALTH_CHECK_PORT,
    ];
    Settings::with(&[&common, more].concat()).expect("valid settings")
}

pub(crate) async fn start_node(settings: Settings) -> (SimulatedNode, LogRequests) {
    let level = domain::state::FEATURE_LEVEL_MAX;
    let (mut node, requests) = SimulatedNode::start(settings).await.expect("the node starts");
    let raised = node
        .log
        .execute(&domain::state::Command::RaiseFeatureLevel(level));
    assert_eq!(
        raised.expect("applied"),
        domain::state::Outcome::FeatureLevel(level)
    );
    (node, requests)
}

/// Sends a request, whose path excludes `/nacos`, over a connection to the node.
pub(crate) async fn exchange(connection: DuplexStream, mut request: Request<Bytes>) -> Response<Bytes> {
    *request.uri_mut() = format!("/nacos{}", request.uri()).parse().expect("a path");
    request
        .headers_mut()
        .insert("host", "localhost".parse().expect("a host"));
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(connection)).await;
    let (mut sender, connection) = handshake.expect("a connection");
    tokio::spawn(connection);
    let (head, body) = sender
        .send_request(request.map(Full::new))
        .await
        .expect("a response")
        .into_parts();
    Response::from_parts(head, body.collect().await.expect("a body").to_bytes())
}

pub(crate) fn pick<T: Copy>(random: &mut rand::rngs::StdRng, all: &[T]) -> T {
    all[rand::RngExt::random_range(random, 0..all.len())]
}
