//! A minimal server that gives a lower bound for the cost of any server. It uses hyper with two threads, returns
//! precomputed responses, and stores writes with group commit: one fdatasync per batched append.
//!
//! Any cost of a real server *above this baseline* is its own overhead. The baseline server must not be slowed down to
//! make comparisons look better.
//!
//! It handles config publishes and reads, and instance registrations, heartbeats and list queries. Every config has the
//! same content. A publish returns `true` once its body is on disk. Registrations and heartbeats are accepted without
//! being parsed, and every service has the same ten instances. gRPC is served on the HTTP port plus 1,000
//! (`baseline_grpc`).

use std::convert::Infallible;
use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};

use anyhow::Context as _;
use bytes::Bytes;
use harness::instances::{INSTANCE_PATH, instance_list_json};
use harness::load::CONFIGS_PATH;
use harness::ports::GRPC_OFFSET;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::baseline_grpc::{self, EncodedResponses};

/// Maximum number of bytes in one append. Additional writes wait for the next append.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// Capacity of the log thread's write queue.
const WRITE_QUEUE_CAPACITY: usize = 64 << 10;

/// Number of instances in every service.
pub(crate) const BASELINE_INSTANCES_PER_SERVICE: u32 = 10;

/// Response to heartbeats.
const HEARTBEAT_RESPONSE: &[u8] = b"{\"clientBeatInterval\":5000,\"code\":10200,\"lightBeatEnabled\":true}";

/// A write that is not on disk yet.
struct PendingWrite {
    body: Bytes,
    done: oneshot::Sender<bool>,
}

/// Data shared by all connections.
pub(crate) struct BaselineServer {
    content: Bytes,
    /// The pre-encoded instance list that is returned for every service.
    list: Bytes,
    log: mpsc::SyncSender<PendingWrite>,
    syncs: Arc<AtomicU64>,
}

/// Options of the baseline server.
#[derive(Clone, Copy, Debug, Default)]
pub struct BaselineServerOptions {
    /// Size of the content of every config.
    pub content_bytes: usize,
    /// Whether writes are followed by an fdatasync. `false` shows the lower bound for servers without durable writes.
    pub syncs: bool,
    /// Whether the server stores instances registered over gRPC, and pushes instance lists.
    pub pushes: bool,
}

/// Serves on 127.0.0.1 until the process exits.
pub async fn serve(port: u16, directory: &Path, plan: BaselineServerOptions) -> anyhow::Result<()> {
    std::fs::create_dir_all(directory)?;
    let path = directory.join("baseline.log");
    let file = OpenOptions::new()
        .create(true)
        .append(true)
        .open(&path)
        .with_context(|| format!("failed to open {}", path.display()))?;
    let (log, queue) = mpsc::sync_channel(WRITE_QUEUE_CAPACITY);
    let syncs = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&syncs);
    std::thread::Builder::new()
        .name("baseline-log".into())
        .spawn(move || run_log_writer(file, &queue, plan.syncs, &counter))?;
    let baseline = Arc::new(BaselineServer {
        content: Bytes::from(vec![b'x'; plan.content_bytes]),
        list: Bytes::from(instance_list_json("baseline", 0..BASELINE_INSTANCES_PER_SERVICE)),
        log,
        syncs,
    });

    let responses = Arc::new(EncodedResponses::new(
        Arc::clone(&baseline),
        plan.content_bytes,
        plan.pushes,
    ));
    let grpc = TcpListener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port + GRPC_OFFSET))).await?;
    tokio::spawn(baseline_grpc::serve(grpc, responses));
    let listener = TcpListener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let baseline = Arc::clone(&baseline);
        tokio::spawn(async move {
            let service = service_fn(move |request| handle_request(Arc::clone(&baseline), request));
            // An error here means that the client has disconnected, which is normal.
            let _ = hyper::server::conn::http1::Builder::new()
                .pipeline_flush(true)
                .serve_connection(TokioIo::new(stream), service)
                .await;
        });
    }
}

/// The log thread. Waits for a write, drains all other queued writes, appends them, syncs, and acknowledges all of
/// them.
fn run_log_writer(mut file: File, queue: &mpsc::Receiver<PendingWrite>, sync: bool, syncs: &AtomicU64) {
    let mut batch = Vec::with_capacity(BATCH_BYTES_MAX);
    let mut waiting = Vec::new();
    while let Ok(first) = queue.recv() {
        batch.clear();
        let mut next = Some(first);
        while let Some(write) = next {
            batch.extend_from_slice(&u32::try_from(write.body.len()).unwrap_or(u32::MAX).to_le_bytes());
            batch.extend_from_slice(&write.body);
            waiting.push(write.done);
            next = if batch.len() < BATCH_BYTES_MAX {
                queue.try_recv().ok()
            } else {
                None
            };
        }
        let done = file.write_all(&batch).is_ok() && (!sync || file.sync_data().is_ok());
        syncs.fetch_add(1, Ordering::Relaxed);
        for waiter in waiting.drain(..) {
            // The send fails if the client has disconnected, which is normal.
            let _ = waiter.send(done);
        }
    }
}

async fn handle_request(
    baseline: Arc<BaselineServer>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let path_is_configs = request.uri().path() == CONFIGS_PATH;
    if let Some(below) = request.uri().path().strip_prefix(INSTANCE_PATH) {
        return Ok(match (request.method().clone(), below) {
            (Method::GET, "/list") => text_response(StatusCode::OK, baseline.list.clone()),
            (Method::PUT, "/beat") => text_response(StatusCode::OK, Bytes::from_static(HEARTBEAT_RESPONSE)),
            (Method::POST, "") => match request.into_body().collect().await {
                Ok(_) => text_response(StatusCode::OK, Bytes::from_static(b"ok")),
                Err(_) => text_response(StatusCode::BAD_REQUEST, Bytes::new()),
            },
            _ => text_response(StatusCode::NOT_FOUND, Bytes::new()),
        });
    }
    Ok(match (request.method(), path_is_configs) {
        (&Method::GET, true) => text_response(StatusCode::OK, baseline.content.clone()),
        (&Method::POST, true) => {
            let done = match request.into_body().collect().await {
                Ok(body) => baseline.append(body.to_bytes()).await,
                Err(_) => false,
            };
            if done {
                text_response(StatusCode::OK, Bytes::from_static(b"true"))
            } else {
                text_response(StatusCode::INTERNAL_SERVER_ERROR, Bytes::new())
            }
        }
        (&Method::GET, false) if request.uri().path() == "/metrics" => {
            let count = baseline.syncs.load(Ordering::Relaxed);
            text_response(
                StatusCode::OK,
                Bytes::from(format!(
                    "# TYPE baseline_syncs counter\nbaseline_syncs_total {count}\n"
                )),
            )
        }
        _ => text_response(StatusCode::NOT_FOUND, Bytes::new()),
    })
}

impl BaselineServer {
    /// Creates a server whose log is in memory.
    #[cfg(test)]
    pub(crate) fn for_test() -> Self {
        let (log, queue) = mpsc::sync_channel::<PendingWrite>(WRITE_QUEUE_CAPACITY);
        std::thread::spawn(move || {
            for write in queue {
                let _ = write.done.send(true);
            }
        });
        Self {
            content: Bytes::new(),
            list: Bytes::new(),
            log,
            syncs: Arc::default(),
        }
    }

    /// Appends a body to the log. Returns false if the disk reports an error.
    pub(crate) async fn append(&self, body: Bytes) -> bool {
        let (done, wait) = oneshot::channel();
        // The queue cannot be full: `WRITE_QUEUE_CAPACITY` is far above the number of connections that a process can
        // have.
        self.log.try_send(PendingWrite { body, done }).is_ok() && wait.await.unwrap_or(false)
    }
}

fn text_response(status: StatusCode, body: Bytes) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("text/plain;charset=UTF-8"));
    response
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use harness::grpc::{SdkClient, grpc_address, ignore_pushes};
    use harness::http::Connection;
    use harness::load::naming_workload::NamingClientState;
    use harness::load::{LoadPlan, OperationError, VerificationLevel, Workload};

    use super::serve;

    /// The baseline server handles every workload, but stores no instances that could be checked.
    #[tokio::test]
    async fn baseline_server_serves_all_workloads_and_foreign_instances_are_detected() {
        let scratch = harness::child_process::ScratchDir::new(None, "loadtest-naming").expect("scratch");
        let port = harness::ports::free_port_pairs(1).expect("free ports")[0];
        let dir = scratch.path().to_path_buf();
        let server = tokio::spawn(async move { serve(port, &dir, Default::default()).await });
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        let mut connection = loop {
            match Connection::open(address).await {
                Ok(connection) => break connection,
                Err(_) if server.is_finished() => panic!("the server has exited: {:?}", server.await),
                Err(_) => tokio::task::yield_now().await,
            }
        };
        let part = |work, check| {
            let plan = LoadPlan {
                workload: work,
                connections: 32,
                check,
                ..LoadPlan::for_stored_configs("127.0.0.1:1", 1, 64, 100)
            };
            NamingClientState::new(&plan, 3, &address.to_string())
        };
        for work in [Workload::Register, Workload::Beat, Workload::Query] {
            let mut part = part(work, VerificationLevel::Length);
            for turn in 0..3 {
                let outcome = part.send_http_request(&mut connection, turn, turn).await;
                assert!(outcome.is_ok(), "{work:?}");
            }
            assert_eq!(
                part.acknowledged_registrations().count(),
                if work == Workload::Register { 3 } else { 0 }
            );
        }
        let wrong = part(Workload::Query, VerificationLevel::Content)
            .send_http_request(&mut connection, 0, 5)
            .await;
        assert!(matches!(wrong, Err(OperationError::Wrong(_))));
        let mut sdk = SdkClient::open(grpc_address(address), ignore_pushes())
            .await
            .expect("registers");
        for work in [Workload::GrpcRegister, Workload::GrpcQuery] {
            let outcome = part(work, VerificationLevel::Length)
                .send_grpc_request(&mut sdk, 1, 1)
                .await;
            assert!(outcome.is_ok(), "{work:?}");
        }
        let wrong = part(Workload::GrpcQuery, VerificationLevel::Content)
            .send_grpc_request(&mut sdk, 1, 5)
            .await;
        assert!(matches!(wrong, Err(OperationError::Wrong(_))));
    }
}
