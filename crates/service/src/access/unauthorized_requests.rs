//! Records application requests that are rejected, or would be if logins were required. This shows operators which
//! clients must be updated before they require logins, and which still need updating afterwards.

use std::fmt::Display;
use std::hash::BuildHasher as _;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use lru::LruCache;
use parking_lot::Mutex;
use storage::RandomSeedHashBuilder;

pub use domain::api::clients::UnauthorizedRequestSummary;
use engine::clock;
use engine::cluster::FailureLogLimiter;

/// Maximum number of entries in the unauthorized request log. A full shard evicts its oldest entry.
const UNAUTHORIZED_ENTRIES_MAX: usize = 10_000;
const SHARDS: usize = 8;
// So an eviction never removes an entry that would be listed.
const _: () = assert!(UNAUTHORIZED_ENTRIES_MAX / SHARDS >= LISTED_REQUESTS_MAX);

/// Maximum number of unauthorized request entries that a node returns, latest first.
pub const LISTED_REQUESTS_MAX: usize = 1_000;

/// Maximum length of each string that a client reports about itself, in bytes.
const CLIENT_FIELD_BYTES_MAX: usize = 128;

/// Time after which an idle entry of the unauthorized request log is removed, in milliseconds.
const RETENTION_MS: i64 = 24 * 3_600 * 1_000;

/// A request that is rejected, or would be if logins were required.
#[derive(Clone, Copy, Debug)]
pub struct UnauthorizedRequest<'a> {
    /// Remote address of the connection.
    pub from: IpAddr,
    /// Name and version of the SDK, as sent by the client.
    pub client: &'a str,
    /// Name of the application; may be empty.
    pub application: &'a str,
    /// The user, or the name that the client claims.
    pub user: &'a str,
    /// HTTP method and path, or `gRPC` and the type of the request.
    pub operation: (&'static str, &'a str),
}

/// Unauthorized requests recorded on this node.
#[derive(Debug)]
pub struct UnauthorizedRequestLog {
    shards: [Mutex<LruCache<u64, UnauthorizedRequestSummary, RandomSeedHashBuilder>>; SHARDS],
    hasher: RandomSeedHashBuilder,
    /// Number of served requests that would be rejected if logins were required.
    would_reject: AtomicU64,
    /// Number of rejected requests.
    rejected: AtomicU64,
    /// Addresses whose rejected requests were logged recently.
    log_limiter: FailureLogLimiter<IpAddr>,
}

impl Default for UnauthorizedRequestLog {
    fn default() -> UnauthorizedRequestLog {
        UnauthorizedRequestLog {
            shards: std::array::from_fn(|_| {
                Mutex::new(LruCache::unbounded_with_hasher(RandomSeedHashBuilder::default()))
            }),
            hasher: RandomSeedHashBuilder::default(),
            would_reject: AtomicU64::new(0),
            rejected: AtomicU64::new(0),
            log_limiter: FailureLogLimiter::new(),
        }
    }
}

/// Whether an unauthorized request was served or rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum RequestDisposition {
    /// Served, because no login was required.
    Served,
    /// Rejected, because logins are required.
    Rejected,
}

impl UnauthorizedRequestLog {
    /// Records a request that was served, but would be rejected if logins were required.
    pub fn record_served(&self, request: &UnauthorizedRequest<'_>, denied: impl Display) {
        self.record(request, RequestDisposition::Served, denied, clock::wall_ms());
    }

    /// Records a rejected request. Also logs it, at most once a minute per address.
    pub fn record_rejected(&self, request: &UnauthorizedRequest<'_>, denied: impl Display) {
        self.record(request, RequestDisposition::Rejected, &denied, clock::wall_ms());
        if let Some(silent) = self.log_limiter.record(request.from, clock::now()) {
            let UnauthorizedRequest {
                from,
                client,
                application,
                user,
                operation: (verb, what),
            } = *request;
            tracing::warn!(
                target: "rnacos::audit", %from, client, application, user, silent,
                "denied request: {verb} {what}: {denied}"
            );
        }
    }

    /// Records that a client still has a subscription or similar state for which it has no permission. It is suspended
    /// if `is_enforced`. The request count is not incremented, because the original request may be old.
    pub fn record_existing_subscription(
        &self,
        request: &UnauthorizedRequest<'_>,
        denied: impl Display,
        is_enforced: bool,
    ) {
        let disposition = if is_enforced {
            RequestDisposition::Rejected
        } else {
            RequestDisposition::Served
        };
        self.increment_request_count(request, disposition, denied, clock::wall_ms(), 0);
    }

    /// Total number of served requests that would be rejected if logins were required.
    pub fn unenforced_denial_count(&self) -> u64 {
        self.would_reject.load(Ordering::Relaxed)
    }

    /// Total number of rejected application requests.
    pub fn rejected_count(&self) -> u64 {
        self.rejected.load(Ordering::Relaxed)
    }

    /// Unauthorized requests on this node from the last day, latest first.
    pub fn recent_summaries(&self) -> Vec<UnauthorizedRequestSummary> {
        self.list(clock::wall_ms())
    }

    fn record(
        &self,
        request: &UnauthorizedRequest<'_>,
        answered: RequestDisposition,
        denied: impl Display,
        now_ms: i64,
    ) {
        let count = match answered {
            RequestDisposition::Served => &self.would_reject,
            RequestDisposition::Rejected => &self.rejected,
        };
        count.fetch_add(1, Ordering::Relaxed);
        self.increment_request_count(request, answered, denied, now_ms, 1);
    }

    /// Adds `more` to the request count of an unauthorized request log entry, creating the entry if necessary.
    fn increment_request_count(
        &self,
        request: &UnauthorizedRequest<'_>,
        answered: RequestDisposition,
        denied: impl Display,
        now_ms: i64,
        more: u64,
    ) {
        let UnauthorizedRequest {
            from,
            client,
            application,
            user,
            operation,
        } = *request;
        let key = self
            .hasher
            .hash_one((from, client, application, user, operation, answered));
        let mut rows = self.shards[(key % SHARDS as u64) as usize].lock();
        if let Some(seen) = rows.get_mut(&key) {
            seen.count += more;
            seen.last_ms = now_ms;
            if answered == RequestDisposition::Rejected {
                seen.reason = denied.to_string();
            }
            return;
        }
        if rows.len() >= UNAUTHORIZED_ENTRIES_MAX / SHARDS {
            rows.pop_lru();
        }
        let seen = UnauthorizedRequestSummary {
            address: from.to_string(),
            client: truncate(client),
            application: truncate(application),
            user: truncate(user),
            source: String::new(),
            request: format!("{} {}", operation.0, operation.1),
            reason: denied.to_string(),
            refused: answered == RequestDisposition::Rejected,
            needs_approval: false,
            count: 1,
            first_ms: now_ms,
            last_ms: now_ms,
        };
        rows.put(key, seen);
    }

    fn list(&self, now_ms: i64) -> Vec<UnauthorizedRequestSummary> {
        let mut list = Vec::new();
        for shard in &self.shards {
            let mut rows = shard.lock();
            while rows
                .peek_lru()
                .is_some_and(|(_, seen)| now_ms - seen.last_ms >= RETENTION_MS)
            {
                rows.pop_lru();
            }
            list.extend(rows.iter().map(|(_, seen)| seen.clone()));
        }
        sort_newest_and_truncate(&mut list);
        list
    }
}

/// Sorts request summaries, newest first, and keeps the first [`LISTED_REQUESTS_MAX`].
pub(crate) fn sort_newest_and_truncate(rows: &mut Vec<UnauthorizedRequestSummary>) {
    rows.sort_by(|one, other| {
        let place = |row: &UnauthorizedRequestSummary| (row.address.clone(), row.request.clone());
        other
            .last_ms
            .cmp(&one.last_ms)
            .then_with(|| place(one).cmp(&place(other)))
    });
    rows.truncate(LISTED_REQUESTS_MAX);
}

fn truncate(text: &str) -> String {
    text.get(..text.floor_char_boundary(CLIENT_FIELD_BYTES_MAX))
        .unwrap_or_default()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::access::AccessDenied;

    fn unauthorized_request(client: &str, last: u8) -> UnauthorizedRequest<'_> {
        UnauthorizedRequest {
            from: IpAddr::V4(Ipv4Addr::new(10, 0, 0, last)),
            client,
            application: "",
            user: "",
            operation: ("GET", "/v1/cs/configs"),
        }
    }

    #[test]
    fn identical_requests_merge_and_expire_after_one_day() {
        let observed = UnauthorizedRequestLog::default();
        observed.record(
            &unauthorized_request("a", 1),
            RequestDisposition::Served,
            AccessDenied::NoUser,
            10,
        );
        observed.record(
            &unauthorized_request("a", 1),
            RequestDisposition::Served,
            AccessDenied::NoUser,
            20,
        );
        observed.record(
            &unauthorized_request("a", 2),
            RequestDisposition::Rejected,
            AccessDenied::NotAllowed,
            30,
        );
        let list = observed.list(30);
        let rows: Vec<_> = list
            .iter()
            .map(|seen| (seen.address.as_str(), seen.refused, seen.count, seen.first_ms))
            .collect();
        assert_eq!(rows, [("10.0.0.2", true, 1, 30), ("10.0.0.1", false, 2, 10)]);
        assert_eq!(observed.list(RETENTION_MS + 25).len(), 1);
    }

    #[test]
    fn full_log_keeps_the_newest_requests() {
        let log = UnauthorizedRequestLog::default();
        for at in 0..20_000 {
            log.record(
                &unauthorized_request(&at.to_string(), 1),
                RequestDisposition::Served,
                AccessDenied::NoUser,
                at,
            );
        }
        assert!(
            log.list(20_000)
                .iter()
                .map(|it| it.last_ms)
                .eq((19_000..20_000).rev())
        );
        assert_eq!(
            log.shards.iter().map(|shard| shard.lock().len()).sum::<usize>(),
            UNAUTHORIZED_ENTRIES_MAX
        );
    }

    #[test]
    fn memory_is_bounded() {
        let observed = UnauthorizedRequestLog::default();
        for number in 0..UNAUTHORIZED_ENTRIES_MAX + 10 {
            observed.record(
                &unauthorized_request(&number.to_string(), 1),
                RequestDisposition::Served,
                AccessDenied::NoUser,
                1,
            );
        }
        let last = "ä".repeat(100);
        observed.record(
            &unauthorized_request(&last, 2),
            RequestDisposition::Served,
            AccessDenied::NoUser,
            RETENTION_MS + 1,
        );
        let list = observed.list(RETENTION_MS + 1);
        assert_eq!(list.len(), 1, "a new row takes the place of old ones");
        assert!(
            list.iter()
                .all(|seen| seen.client.len() <= CLIENT_FIELD_BYTES_MAX)
        );
        assert_eq!(
            observed.would_reject.load(Ordering::Relaxed),
            UNAUTHORIZED_ENTRIES_MAX as u64 + 11
        );
    }
}
