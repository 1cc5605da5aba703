//! Connection pool for concurrent requests to the remote registry.

use std::time::Duration;

use super::error::{Result, SyncError};
use client::http::{Limits, Route};
use client::{Client, ClientError, Credentials, Product, ServerInfo, Transport};
use domain::follow::SyncTask;
use migration::sync::RemoteRegistry;

/// Limits for each request to the remote registry. A heartbeat that exceeded the timeout would arrive too late anyway.
const REQUEST_LIMITS: Limits = Limits {
    connect: Duration::from_secs(3),
    response: Duration::from_secs(10),
    body_bytes: 256 << 20,
};

/// Number of concurrent requests to the remote registry per sync loop.
pub(super) const REQUEST_CONCURRENCY: usize = 16;

/// Creates a client for one node of the remote registry. The client connects on its first request.
pub(super) fn new_remote_client(task: &SyncTask, url: &str) -> Result<Client> {
    let login = match &*task.user {
        "" => Credentials::None,
        user => Credentials::Password(user.to_owned(), task.password.to_string()),
    };
    let route = Route {
        limits: REQUEST_LIMITS,
        ..Route::direct(client::parse_nacos_url(url).map_err(ClientError::from)?)
    };
    Ok(Client::new(
        Transport::with_route(route, login)?.with_read_consistency(client::ReadConsistency::Linearizable),
    ))
}

/// A pool of clients, all connected to one responsive node of the remote registry.
#[derive(Clone, Debug, Default)]
pub(super) struct RemoteClientPool {
    /// The pooled clients. The first is used for single requests, and has the latest token.
    clients: Vec<Client>,
    /// A client from before an outage. Its token is tried first, because Nacos rejects logins for a few seconds after
    /// it starts.
    previous_client: Option<Client>,
    /// Index of the connected remote node in the registry sync task's address list.
    node_index: usize,
    /// The kind of remote server, such as Nacos or r-nacos. Valid only while connected.
    pub(super) product: Product,
    server_info: ServerInfo,
}

impl RemoteClientPool {
    /// Returns a client for a responsive node of the remote registry, connecting if needed. Tries each node once.
    pub(super) async fn connect(&mut self, task: &SyncTask) -> Result<&mut Client> {
        let urls: Vec<&str> = task.urls().collect();
        let mut attempts_left = urls.len();
        while self.clients.is_empty() {
            let mut client = new_remote_client(task, urls.get(self.node_index % urls.len()).unwrap_or(&""))?;
            if let Some(earlier) = &self.previous_client {
                client.reuse_token_of(earlier);
            }
            // A starting node reports no version, and would be mistaken for r-nacos.
            let detected = match client.namespaces().await {
                Ok(_) => client.detect_product().await,
                Err(error) => Err(error),
            };
            attempts_left -= 1;
            match detected {
                Ok((product, server_info)) => {
                    self.product = product;
                    self.server_info = server_info;
                    self.clients = vec![client];
                }
                Err(error) => {
                    self.previous_client
                        .take_if(|_| matches!(error, ClientError::NotAllowed(_)));
                    self.node_index += 1;
                    if attempts_left == 0 {
                        return Err(error.into());
                    }
                }
            }
        }
        self.primary_client()
    }

    /// Disconnects from an unresponsive remote node, because it may come back with another version. Logs in
    /// again after a rejection.
    pub(super) fn handle_error(&mut self, error: &SyncError) {
        match error {
            SyncError::Unreachable(_) if !self.clients.is_empty() => {
                self.previous_client = self.clients.drain(..).next();
                self.node_index += 1;
            }
            SyncError::Denied(_) | SyncError::NeedsOperator(_) => {
                self.clients = Vec::new();
                self.previous_client = None;
            }
            SyncError::Unreachable(_) | SyncError::Transient(_) => {}
        }
    }

    /// Returns a [`RemoteRegistry`] for one sync pass. Call this after reading the bases of the items.
    pub(super) fn remote_registry(&self) -> RemoteRegistry {
        RemoteRegistry::new(self.product, &self.server_info)
    }

    /// The client for requests that are not spread across the pool.
    pub(super) fn primary_client(&mut self) -> Result<&mut Client> {
        let missing = || SyncError::Transient("not connected to the remote registry".to_owned());
        self.clients.first_mut().ok_or_else(missing)
    }

    /// Divides work among at most `max` clients. They reuse the token of the first one, because servers rate-limit
    /// logins.
    pub(super) fn distribute_work<'a, T>(
        &'a mut self,
        work: &'a [T],
        max: usize,
    ) -> Vec<(&'a mut Client, &'a [T])> {
        let Some(first) = self.clients.first().cloned() else {
            return Vec::new();
        };
        let count = max.min(work.len()).max(1);
        self.clients.resize(count.max(self.clients.len()), first.clone());
        self.clients
            .iter_mut()
            .for_each(|client| client.reuse_token_of(&first));
        let batches = work.chunks(work.len().div_ceil(count).max(1));
        self.clients.iter_mut().zip(batches).collect()
    }
}
