//! A name server for `nodeID.cluster.test` that can be slow or outdated.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::disk::run_to_completion;
use crate::verdict::log_progress;

const RESOLVER_FILE: &str = "/etc/resolv.conf";

/// Replaces the resolver within the mount and network namespaces of the harness.
#[derive(Debug)]
pub(super) struct NameServer {
    /// The delay of a response, and the node with an outdated address.
    fault: watch::Sender<(Duration, Option<usize>)>,
    _task: JoinSet<()>,
}

impl NameServer {
    pub(super) async fn start(directory: &Path) -> anyhow::Result<NameServer> {
        // The task of the previous name server may not have ended yet.
        let bind = async || Ok(UdpSocket::bind("0.0.0.0:53").await?);
        let socket = Arc::new(crate::session::retry(Duration::from_secs(5), bind).await?);
        let file = directory.join("resolv.conf");
        std::fs::create_dir_all(directory)?;
        std::fs::write(&file, "nameserver 10.77.0.254\n")?;
        run_to_completion(Command::new("mount").arg("--bind").arg(file).arg(RESOLVER_FILE))?;
        let ((fault, current), mut task) = (watch::channel((Duration::ZERO, None)), JoinSet::new());
        task.spawn(async move {
            let (mut query, mut responses) = ([0; 512], JoinSet::new());
            while let Ok((length, from)) = socket.recv_from(&mut query).await {
                let ((delay, outdated), socket) = (*current.borrow(), Arc::clone(&socket));
                let response = respond(&query[..length], outdated).unwrap_or_default();
                responses.spawn(async move {
                    tokio::time::sleep(delay).await;
                    socket.send_to(&response, from).await
                });
            }
        });
        Ok(NameServer { fault, _task: task })
    }

    pub(super) fn set(&self, delay: Duration, outdated: Option<usize>) {
        self.fault.send_replace((delay, outdated));
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        if let Err(error) = run_to_completion(Command::new("umount").args(["--lazy", RESOLVER_FILE])) {
            log_progress(format!("failed to restore the resolver: {error:#}"));
        }
    }
}

/// The query of glibc, turned into a response (RFC 1035, 4.1).
fn respond(query: &[u8], outdated: Option<usize>) -> Option<Vec<u8>> {
    let question = query.get(12..)?;
    let mut response = [&query[..2], &[0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0], question].concat();
    if let [5, b'n', b'o', b'd', b'e', digit @ b'1'..=b'9', .., 0, 1, 0, 1] = question {
        let host = if outdated == Some(usize::from(digit - b'1')) {
            200
        } else {
            digit - b'0'
        };
        response[7] = 1;
        response.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 30, 0, 4, 10, 77, 0, host]);
    }
    Some(response)
}
