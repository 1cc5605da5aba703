//! The open file limit, which all ports share.
//!
//! Each connection uses a file descriptor, as does each LSM table and WAL file in the data directory. If clients
//! could take all of them, this node could neither write its log nor accept other nodes. Some descriptors are
//! therefore reserved for the node itself. The rest are for clients, with a reserved quota for each protocol, so
//! that clients of one protocol never lock out those of the other, or health checks.

use std::sync::Arc;

use parking_lot::Mutex;

/// File descriptors reserved for the node itself: logs, tables, other nodes, health checks, uploads. If the limit is
/// below twice this number, half of the limit is reserved.
const RESERVED_FILE_DESCRIPTORS: usize = 1_024;

/// Upper bound on the connections reserved for each protocol (HTTP and gRPC). The actual reservation is a fraction of
/// the total connection limit.
const PROTOCOL_RESERVE_MAX: usize = 1_024;
const PROTOCOL_RESERVE_DIVISOR: usize = 8;

/// Protocol of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The HTTP port and the console port.
    Http,
    /// The gRPC port.
    Grpc,
}

/// Counts the open client connections.
#[derive(Debug)]
pub struct FileDescriptorBudget {
    /// Open file limit of this process; `None` if unlimited.
    limit: Option<usize>,
    open: Mutex<OpenConnectionCounts>,
}

/// Number of open connections.
#[derive(Debug, Default)]
struct OpenConnectionCounts {
    http: usize,
    grpc: usize,
}

impl FileDescriptorBudget {
    /// Creates the connection budget from the open file limit of this process.
    pub fn for_process() -> Arc<FileDescriptorBudget> {
        let limit = crate::platform::open_files_max();
        FileDescriptorBudget::new(limit.map(|limit| usize::try_from(limit).unwrap_or(usize::MAX)))
    }

    /// Creates the connection budget from this open file limit; `None` for unlimited.
    pub fn new(limit: Option<usize>) -> Arc<FileDescriptorBudget> {
        Arc::new(FileDescriptorBudget {
            limit,
            open: Mutex::default(),
        })
    }

    /// Maximum number of client connections.
    fn connections_max(&self) -> usize {
        self.limit.map_or(usize::MAX, |limit| {
            limit - RESERVED_FILE_DESCRIPTORS.min(limit / 2)
        })
    }

    /// Maximum number of connections of one protocol, if the other protocol stays within its reserved quota.
    pub fn connections_per_protocol_max(&self) -> usize {
        let all = self.connections_max();
        all - (all / PROTOCOL_RESERVE_DIVISOR).min(PROTOCOL_RESERVE_MAX)
    }

    /// Counts a new connection until the returned guard is dropped. `None` if the connection must be rejected.
    pub fn try_acquire(self: &Arc<Self>, protocol: Protocol) -> Option<FileDescriptorPermit> {
        let all = self.connections_max();
        let own = (all / PROTOCOL_RESERVE_DIVISOR).min(PROTOCOL_RESERVE_MAX);
        let open = &mut *self.open.lock();
        let (mine, others) = match protocol {
            Protocol::Http => (&mut open.http, open.grpc),
            Protocol::Grpc => (&mut open.grpc, open.http),
        };
        if *mine >= all - others.max(own).min(all) {
            return None;
        }
        *mine += 1;
        Some(FileDescriptorPermit {
            files: Arc::clone(self),
            protocol,
        })
    }

    /// Explains to operators why a connection was rejected.
    pub fn rejection_message(&self) -> String {
        let limit = self
            .limit
            .map_or_else(|| "none".to_owned(), |limit| limit.to_string());
        let OpenConnectionCounts { http, grpc } = *self.open.lock();
        format!(
            "{http} HTTP and {grpc} gRPC connections are open, the maximum for the open file limit ({limit}). Raise \
             the limit: LimitNOFILE= for systemd, `ulimit -n` in a shell"
        )
    }
}

/// Guard that counts a connection until it is dropped.
#[derive(Debug)]
pub struct FileDescriptorPermit {
    files: Arc<FileDescriptorBudget>,
    protocol: Protocol,
}

impl Drop for FileDescriptorPermit {
    fn drop(&mut self) {
        let mut open = self.files.open.lock();
        match self.protocol {
            Protocol::Http => open.http -= 1,
            Protocol::Grpc => open.grpc -= 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acquire_all_permits(
        files: &Arc<FileDescriptorBudget>,
        protocol: Protocol,
    ) -> Vec<FileDescriptorPermit> {
        std::iter::from_fn(|| files.try_acquire(protocol)).collect()
    }

    #[test]
    fn one_protocol_cannot_exhaust_file_descriptors() {
        for (limit, all, own) in [(1_024, 512, 64), (4_096, 3_072, 384), (65_536, 64_512, 1_024)] {
            for (greedy, other) in [(Protocol::Grpc, Protocol::Http), (Protocol::Http, Protocol::Grpc)] {
                let files = FileDescriptorBudget::new(Some(limit));
                let greedy_ones = acquire_all_permits(&files, greedy);
                assert_eq!(greedy_ones.len(), all - own, "with a limit of {limit}");
                assert_eq!(files.connections_per_protocol_max(), all - own);
                let mut others = acquire_all_permits(&files, other);
                assert_eq!(others.len(), own, "with a limit of {limit}");
                others.pop();
                assert!(
                    files.try_acquire(greedy).is_none(),
                    "the place belongs to the other protocol"
                );
                assert!(files.try_acquire(other).is_some());
            }
        }
    }

    #[test]
    fn closed_connections_release_permits() {
        let files = FileDescriptorBudget::new(Some(64));
        let mut open = acquire_all_permits(&files, Protocol::Http);
        assert!(files.try_acquire(Protocol::Http).is_none());
        open.pop();
        open.extend(files.try_acquire(Protocol::Http));
        assert_eq!(open.len(), 28);
        drop(open);
        assert_eq!(acquire_all_permits(&files, Protocol::Grpc).len(), 28);
    }

    #[test]
    fn tiny_and_absent_limits_do_not_panic() {
        for limit in [Some(0), Some(1), Some(2), None, Some(usize::MAX)] {
            let files = FileDescriptorBudget::new(limit);
            let taken = files.try_acquire(Protocol::Http).is_some();
            assert_eq!(taken, limit != Some(0), "{limit:?}");
        }
    }
}
