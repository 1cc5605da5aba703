//! The two simulated servers, and the network between them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::listener::{ConnectionStreamKind, Limits, ListenerState};
use engine::shutdown::Shutdown;
use http::Request;
use rnacos::server::simulation::SimulatedNode;
use rnacos_sync::WithMigration as _;
use settings::Settings;
use tempfile::TempDir;
use tokio::io::DuplexStream;
use tokio::task::JoinSet;

use crate::harness::{self, data_directory, exchange, start_node};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Local,
    Remote,
}

struct Site {
    node: SimulatedNode,
    settings: Settings,
    grpc: Arc<ListenerState>,
    gateway: Arc<rnacos_grpc::Gateway>,
    stopping: Shutdown,
    _tasks: JoinSet<()>,
    _directory: TempDir,
}

thread_local! {
    static SITES: RefCell<BTreeMap<Side, Site>> = const { RefCell::new(BTreeMap::new()) };
    static HAS_NOTIFICATIONS: Cell<bool> = const { Cell::new(false) };
    static CLIENT_PORT: Cell<u16> = const { Cell::new(0) };
}

pub(super) fn install_network() {
    client::http::simulation::GRPC_NETWORK.get_or_init(|| connect_grpc);
    harness::use_network(|host, request| {
        let side = if host == "remote.test" {
            Side::Remote
        } else {
            Side::Local
        };
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(5)).await;
            Ok(exchange(side.with(|site| site.node.connect()), request).await)
        })
    });
}

fn connect_grpc(_host: &str) -> Option<DuplexStream> {
    if !HAS_NOTIFICATIONS.get() {
        return None;
    }
    let (client, server) = tokio::io::duplex(1 << 16);
    CLIENT_PORT.set(CLIENT_PORT.get() + 1);
    let address = ([127, 0, 0, 1], CLIENT_PORT.get()).into();
    Side::Remote.with(|site| {
        site.grpc
            .spawn_connection(address, address, ConnectionStreamKind::Memory(server))
    });
    Some(client)
}

pub(super) async fn start(has_notifications: bool) {
    HAS_NOTIFICATIONS.set(has_notifications);
    CLIENT_PORT.set(0);
    Side::Local.start(None).await;
    Side::Remote.start(None).await;
}

pub(super) fn stop() {
    SITES.take();
}

/// Runs a command against the local side. Returns whether it succeeded, and its output.
pub(super) async fn command(line: &str) -> (bool, String) {
    let line = format!("rnacos {line} --url http://local.test");
    cli::run_in_process(
        &Vec::from_iter(line.split_whitespace()),
        Side::Local.with(|site| site.settings.clone()),
    )
    .await
}

impl Side {
    pub(super) fn other(self) -> Side {
        if self == Side::Local {
            Side::Remote
        } else {
            Side::Local
        }
    }

    fn with<T>(self, access: impl FnOnce(&mut Site) -> T) -> T {
        SITES.with_borrow_mut(|sites| access(sites.get_mut(&self).expect("a running site")))
    }

    /// Starts an empty server, or replaces the server with one that is restored from a backup.
    pub(super) async fn start(self, backup: Option<&[u8]>) {
        let directory = data_directory();
        let data = directory.path().join("data");
        let settings = harness::settings(
            &data,
            &[
                ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
                ("RNACOS_ENABLE_ADMIN_AUTH", "false"),
            ],
        );
        if let Some(backup) = backup {
            let file = directory.path().join("backup");
            std::fs::write(&file, backup).expect("a file");
            let backup = engine::backup::Backup::open(&file).expect("a backup");
            backup
                .restore(&data, 1, &settings.cluster.node_address, true)
                .expect("a restore");
        }
        let (node, mut requests) = start_node(settings.clone()).await;
        let stopping = Shutdown::new();
        let gateway = rnacos_grpc::Gateway::new(Arc::clone(&node.services), false, stopping.clone());
        let metrics = Arc::clone(&node.services.operation.metrics.grpc);
        let grpc = ListenerState::new(
            None,
            gateway.clone(),
            Limits::default(),
            ([127, 0, 0, 1], 1).into(),
            metrics,
            &stopping,
            &stopping,
        );
        let mut tasks = JoinSet::new();
        tasks.spawn(rnacos_sync::follow::loops::leader::run(Arc::clone(
            &node.services.migration().sync_dependencies,
        )));
        tasks.spawn_local(async move {
            while let Some(request) = requests.next().await {
                self.with(|site| site.node.log.serve(request))
                    .expect("the entry applies");
            }
        });
        let site = Site {
            node,
            settings,
            grpc: Arc::new(grpc),
            gateway,
            stopping,
            _tasks: tasks,
            _directory: directory,
        };
        if let Some(replaced) = SITES.with_borrow_mut(|sites| sites.insert(self, site)) {
            replaced.gateway.connections().close_all();
            replaced.stopping.begin();
            replaced.node.stop();
        }
    }

    /// Returns the body, or `None` for status 404.
    pub(super) async fn request(self, method: &str, target: &str) -> Option<Bytes> {
        let request = Request::builder()
            .method(method)
            .uri(target)
            .body(Bytes::new())
            .expect("a request");
        let response = exchange(self.with(|site| site.node.connect()), request).await;
        assert!(
            [200, 404].contains(&response.status().as_u16()),
            "{target}: {response:?}"
        );
        response.status().is_success().then(|| response.into_body())
    }
}
