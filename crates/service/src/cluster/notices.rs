//! Notices that require operator action before clients are affected: expiring certificates and API tokens, renewed
//! certificates that are invalid, plaintext connections, cluster token rotation, legacy Nacos settings, and capacity
//! limits that are almost reached.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::access_notices::AccessNotices;
use super::capacity::CapacityGauges;
use super::operation_notices::OperationNotices;
use crate::access::api_tokens::{self, ListedApiToken};
use crate::secret_resolver::SecretResolver;
use domain::model::format_date_time;
use engine::capacity::LimitUsage;
use engine::clock::{self, Validity};
use engine::cluster::{ClusterToken, Transport};
use engine::metrics::{MetricsWriter, names};
use engine::tls::{ActiveCertificate, Tls};

/// Interval at which the server checks for notices to log.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Interval at which the same notice is logged again, in milliseconds.
const RELOG_INTERVAL_MS: i64 = 24 * 3_600 * 1_000;

/// A notice for operators, including the action to take.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Notice {
    /// A complete sentence that does not name the reporting node.
    pub message: String,
    /// Whether something is already failing. If not, nodes can still be restarted and upgraded.
    pub is_problem: bool,
    /// Whether the notice applies to this node rather than the entire cluster.
    pub is_node_specific: bool,
}

impl Notice {
    /// The message for a list that combines the notices of all nodes.
    pub fn message_for_node(&self, node: u64) -> String {
        if self.is_node_specific {
            format!("node {node}: {}", self.message)
        } else {
            self.message.clone()
        }
    }
}

/// Collects the notices of this node.
#[derive(Debug)]
pub struct Notices {
    /// Notices about access control.
    pub(super) access: AccessNotices,
    pub(super) resolver: Arc<SecretResolver>,
    /// Connections to other nodes.
    pub(crate) transport: Transport,
    /// The cluster token of this node.
    token: ClusterToken,
    /// TLS configuration of each port that has a certificate.
    tls: Vec<Arc<Tls>>,
    operation: OperationNotices,
    /// The usage of each capacity limit.
    pub gauges: CapacityGauges,
}

impl Notices {
    /// Creates the notice collector. `tls` lists the ports that have a certificate.
    pub fn new(
        access: AccessNotices,
        resolver: Arc<SecretResolver>,
        transport: Transport,
        token: ClusterToken,
        tls: Vec<Arc<Tls>>,
        operation: OperationNotices,
        gauges: CapacityGauges,
    ) -> Notices {
        Notices {
            access,
            resolver,
            transport,
            token,
            tls,
            operation,
            gauges,
        }
    }

    /// Sets or clears the notice about changes in the Nacos database.
    pub fn set_newer_database(&self, notice: Option<Notice>) {
        *self.operation.newer_database.lock() = notice;
    }

    /// Replaces the notices about entries of the AI registry.
    pub fn set_ai_registry(&self, messages: Vec<String>) {
        *self.operation.ai_registry.lock() = messages;
    }

    /// All notices of this node.
    pub fn all(&self) -> Vec<Notice> {
        let now_ms = clock::wall_ms();
        let mut notices = self.certificate_notices(now_ms);
        notices.extend(self.api_token_notices(now_ms));
        notices.extend(self.access.all());
        notices.extend(self.operation.all());
        notices.extend(self.peer_notices());
        notices.extend(self.resolver.problems().into_iter().map(|message| Notice {
            message,
            is_problem: true,
            is_node_specific: true,
        }));
        notices.extend(self.resolver.blocked_rotations().into_iter().map(|id| Notice {
            message: format!("the rotation scheduled as proposal {id} is outdated or has failed"),
            is_problem: false,
            is_node_specific: false,
        }));
        notices.extend(self.gauges.oversized_services());
        let shares = self.gauges.usage();
        let sentences = shares.iter().filter_map(LimitUsage::near_limit_notice);
        notices.extend(sentences.map(|message| Notice {
            message,
            is_problem: false,
            is_node_specific: true,
        }));
        notices.sort();
        // Remove duplicate notices: the TLS ports usually share one certificate.
        notices.dedup();
        notices
    }

    /// Logs each notice when it appears, and then once a day. Runs until its task is cancelled.
    pub async fn log_periodically(&self) {
        let mut logged: BTreeMap<Notice, i64> = BTreeMap::new();
        loop {
            let notices = self.all();
            let now_ms = clock::wall_ms();
            logged.retain(|notice, _| notices.contains(notice));
            for notice in notices {
                let is_due = logged
                    .get(&notice)
                    .is_none_or(|at_ms| now_ms - at_ms >= RELOG_INTERVAL_MS);
                if is_due {
                    tracing::warn!("{}", notice.message);
                    logged.insert(notice, now_ms);
                }
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    fn certificate_notices(&self, now_ms: i64) -> Vec<Notice> {
        let mut notices = Vec::new();
        for (files, failure) in self.tls.iter().flat_map(|tls| tls.reload_failures()) {
            notices.push(Notice {
                message: format!(
                    "failed to reload {files}, so the previously loaded version stays in use: {failure}. Corrected \
                     files are reloaded within 10 s"
                ),
                is_problem: true,
                is_node_specific: true,
            });
        }
        let in_use: Vec<ActiveCertificate> = self
            .tls
            .iter()
            .flat_map(|tls| tls.active_certificates())
            .collect();
        // During CA rotation, the CA file also contains the old CA certificate, so one valid CA certificate is enough.
        let has_authority = in_use.iter().any(|one| {
            one.is_authority
                && one
                    .certificate
                    .validity
                    .is_none_or(|validity| !validity.has_expired(now_ms))
        });
        notices.extend(
            in_use
                .iter()
                .filter_map(|one| certificate_notice(one, has_authority, now_ms)),
        );
        notices
    }

    fn api_token_notices(&self, now_ms: i64) -> Vec<Notice> {
        let tokens = self.access.api_tokens().into_iter();
        let notice = |token: ListedApiToken| {
            let (ends, _) = describe_expiry(api_tokens::validity_period(&token), now_ms)?;
            Some(Notice {
                message: format!(
                    "API token {} {ends}: create a replacement if it is still needed, then revoke it \
                     (docs/guides/api-tokens.md)",
                    token.name
                ),
                // An expiring API token is not treated as a failure: many tokens expire because they are no longer
                // needed.
                is_problem: false,
                is_node_specific: false,
            })
        };
        tokens.filter_map(notice).collect()
    }

    fn peer_notices(&self) -> Vec<Notice> {
        let mut notices = Vec::new();
        let mut add = |message| {
            notices.push(Notice {
                message,
                is_problem: false,
                is_node_specific: true,
            });
        };
        let peers = self.transport.peers();
        for peer in peers.iter().filter(|peer| peer.uses_plaintext) {
            add(format!(
                "connections from node {} are unencrypted: remove RNACOS_PEER_TLS=off on it and restart it",
                peer.id
            ));
        }
        for peer in peers.iter().filter(|peer| peer.has_old_token) {
            add(format!(
                "node {} still uses the old cluster token: set RNACOS_CLUSTER_TOKEN=NEW,OLD on it and restart it \
                 (docs/operations/cluster.md)",
                peer.id
            ));
        }
        if self.token.secret_count() > 1 {
            add(
                "this node also accepts the old cluster token, because RNACOS_CLUSTER_TOKEN lists more than one: \
                 once all nodes use the new token, set only that one and restart the node \
                 (docs/operations/cluster.md)"
                    .to_owned(),
            );
        }
        notices
    }

    /// Renders the metrics for capacity limits and expiry times.
    pub(crate) fn render_metrics(&self, page: &mut MetricsWriter) {
        self.gauges.render_metrics(page);
        page.add_header(&names::UNRESOLVABLE_CONFIGS);
        page.add_integer(
            &names::UNRESOLVABLE_CONFIGS,
            &[],
            self.resolver.unresolvable_versions().len() as u64,
        );
        page.add_integer(
            &names::BLOCKED_ROTATIONS,
            &[],
            self.resolver.blocked_rotations().len() as u64,
        );
        self.render_expiry_metrics(page);
    }

    fn render_expiry_metrics(&self, page: &mut MetricsWriter) {
        let in_use: Vec<(ActiveCertificate, String)> = self
            .tls
            .iter()
            .flat_map(|tls| tls.active_certificates())
            .map(|one| {
                let place = one.place.to_string();
                (one, place)
            })
            .collect();
        type ValidityTimeGetter = fn(Validity) -> i64;
        let times: [(_, ValidityTimeGetter); 2] = [
            (&names::CERTIFICATE_EXPIRES, |validity| validity.until_ms),
            (&names::CERTIFICATE_NOTICE, Validity::warning_start_ms),
        ];
        for (family, time) in times {
            page.add_header(family);
            for (one, place) in &in_use {
                let Some(validity) = one.certificate.validity else {
                    continue;
                };
                let labels = [
                    ("port", one.port),
                    (
                        "kind",
                        if one.is_authority {
                            "client_authority"
                        } else {
                            "server"
                        },
                    ),
                    ("subject", &one.certificate.subject),
                    ("place", place),
                ];
                page.add_float(family, &labels, time(validity) as f64 / 1_000.0);
            }
        }
        page.add_header(&names::CERTIFICATE_UNUSABLE);
        for tls in &self.tls {
            let unusable = !tls.reload_failures().is_empty();
            page.add_integer(
                &names::CERTIFICATE_UNUSABLE,
                &[("port", tls.protocol_name())],
                u64::from(unusable),
            );
        }
        // Metrics need no login, so they do not name the tokens.
        let tokens = self.access.api_tokens();
        for (family, time) in [
            (&names::API_TOKEN_EXPIRES, times[0].1),
            (&names::API_TOKEN_NOTICE, times[1].1),
        ] {
            page.add_header(family);
            if let Some(earliest_ms) = tokens
                .iter()
                .map(|token| time(api_tokens::validity_period(token)))
                .min()
            {
                page.add_float(family, &[], earliest_ms as f64 / 1_000.0);
            }
        }
    }
}

fn certificate_notice(one: &ActiveCertificate, has_authority: bool, now_ms: i64) -> Option<Notice> {
    let (ends, has_ended) = describe_expiry(one.certificate.validity?, now_ms)?;
    let file = one.file.display();
    let subject = &one.certificate.subject;
    let next_step = match (one.is_authority, has_ended) {
        (false, false) => "renew the certificate; the new files are loaded without a restart",
        (false, true) => {
            "TLS clients reject this node. Renew the certificate; the new files are loaded without a restart"
        }
        (true, false) => {
            "add the new CA certificate to the file, and issue client certificates from the new CA"
        }
        (true, true) => {
            "clients with certificates from this CA are rejected. Replace the expired CA certificate"
        }
    };
    Some(Notice {
        message: format!("certificate {subject} in {file} {ends}: {next_step}"),
        is_problem: has_ended && !(one.is_authority && has_authority),
        is_node_specific: true,
    })
}

/// Describes an imminent or past expiry, and returns whether it has passed. `None` if the expiry is not near.
fn describe_expiry(validity: Validity, now_ms: i64) -> Option<(String, bool)> {
    let until = format_date_time(validity.until_ms);
    if validity.has_expired(now_ms) {
        return Some((format!("has expired ({until} UTC)"), true));
    }
    validity
        .expires_soon(now_ms)
        .then(|| (format!("expires on {until} UTC"), false))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 24 * 3_600 * 1_000;

    #[test]
    fn expiry_is_reported_14_days_ahead() {
        let validity = Validity {
            from_ms: 0,
            until_ms: 365 * DAY_MS,
        };
        let ends = |day| describe_expiry(validity, day * DAY_MS);
        assert_eq!(ends(350), None);
        assert_eq!(
            ends(351),
            Some(("expires on 1971-01-01 00:00:00 UTC".to_owned(), false))
        );
        assert_eq!(
            ends(365),
            Some(("has expired (1971-01-01 00:00:00 UTC)".to_owned(), true))
        );
    }
}
