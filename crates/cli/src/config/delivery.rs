//! The listeners of a config: `rnacos config listeners`, and `rnacos config put --wait`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{config_key, full_name};
use crate::arguments::config::ConfigName;
use crate::output::{text_or_dash, warn};
use crate::progress::{Progress, Unit};
use crate::typo_hints::missing_config_message;
use crate::{CommandResult, Context, Output};
use client::{Listener, Listeners, ResourceKey};
use domain::config::gray::{Client, GrayRule, RuleKind};
use domain::model::Md5;
use domain::model::gray_step::{GrayAction, GrayStepPlan};
use engine::clock;

/// Interval at which the listeners of a config are polled.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum number of gray version listeners that are listed in the output of a stable publish.
const PRINTED_GRAY_LISTENERS_MAX: usize = 20;

/// Marks a listener that gets no changes.
const SUSPENDED_NOTE: &str = " (suspended: see `rnacos clients --refused`)";

/// Lists the listeners of a config. Clients can listen to a config that does not exist yet.
pub(super) async fn list_listeners(mut context: Context, name: &ConfigName) -> CommandResult {
    let listeners = context
        .client
        .list_config_listeners_with_services(config_key(name))
        .await?;
    let is_missing = context.client.get_config(config_key(name)).await?.is_none();
    if is_missing {
        warn(missing_config_message(&mut context.client, config_key(name)).await);
    }
    for node in &listeners.silent {
        warn(format!(
            "the list is incomplete: node {node} did not report its listeners"
        ));
    }
    let suspended = listeners
        .clients
        .iter()
        .filter(|client| client.is_suspended)
        .count();
    if suspended > 0 {
        warn(format!(
            "suspended listeners get no changes (count: {suspended}): see `rnacos clients --refused`"
        ));
    }
    let to_row = |client: &Listener| {
        let connection = if client.id.is_empty() { "-" } else { &client.id };
        let version = if client.is_current { "latest" } else { "outdated" };
        let gray = if client.gray_name.is_empty() {
            "-"
        } else {
            &client.gray_name
        };
        let user = text_or_dash(&client.user);
        let services = client
            .services
            .iter()
            .filter_map(|service| service.splitn(3, '/').nth(2));
        let services = text_or_dash(&Vec::from_iter(services).join(","));
        [client.ip.as_str(), connection, version, gray, &user, &services].map(str::to_owned)
    };
    let rows: Vec<_> = listeners.clients.iter().map(to_row).collect();
    let note = match listeners.listening {
        0 => Some(format!("{} has no listeners", full_name(name))),
        total => (rows.len() < total).then(|| format!("showing {} of {total} listeners", rows.len())),
    };
    let output = Output::table(
        context.json,
        &listeners,
        ["ADDRESS", "CONNECTION", "VERSION", "GRAY", "USER", "SERVICE"],
        &rows,
    );
    Ok(output
        .with_stderr_message(note)
        .with_failure_exit_code(is_missing && rows.is_empty()))
}

/// The content that the listeners of one version of a config should get.
pub(super) struct Delivery {
    /// Empty for the stable version.
    gray_name: String,
    md5: Md5,
    /// The listeners from before the publish that must get the content. A long poll is not listed while its client
    /// fetches a new version, so the present listeners alone would be too few.
    expected_listeners: Vec<Listener>,
}

/// The number of listeners that have received the content of a [`Delivery`].
struct DeliveryProgress {
    updated: usize,
    total: usize,
    /// A label for each listener that has not received the content. Incomplete if the server truncated its list.
    pending: Vec<String>,
}

/// The state of a [`Delivery`] at one moment.
pub(super) struct DeliveryStatus {
    pub(super) is_complete: bool,
    pub(super) has_listeners: bool,
    pub(super) summary: String,
}

impl Delivery {
    pub(super) fn of_stable_version(content: &str, listeners_before: Listeners) -> Delivery {
        Delivery::new("", content, listeners_before, |client| {
            client.gray_name.is_empty()
        })
    }

    /// The delivery of a version whose content has this MD5, to the clients that listen to that version.
    pub(super) fn of_version(gray_name: &str, md5: Md5, listeners_before: Listeners) -> Delivery {
        let mut expected_listeners = listeners_before.clients;
        expected_listeners.retain(|client| client.gray_name == gray_name);
        Delivery {
            gray_name: gray_name.to_owned(),
            md5,
            expected_listeners,
        }
    }

    pub(super) fn of_gray_step(plan: &GrayStepPlan, listeners_before: Listeners) -> Delivery {
        let uses_stable_or_this_gray =
            |client: &Listener| client.gray_name.is_empty() || client.gray_name == plan.gray_name;
        if matches!(plan.action, GrayAction::Promote | GrayAction::Stop) {
            return Delivery::new("", &plan.after, listeners_before, uses_stable_or_this_gray);
        }
        let rule = GrayRule {
            kind: RuleKind::from_name(&plan.gray_type),
            ..GrayRule::beta(&plan.gray_rule_exp)
        };
        let is_selected = |client: &Listener| match rule.kind {
            RuleKind::Beta | RuleKind::Percent => {
                let properties = Client {
                    ip: &client.ip,
                    ..Client::default()
                };
                uses_stable_or_this_gray(client) && !client.is_stable_only && rule.matches(&properties)
            }
            RuleKind::Tag => client.gray_name == plan.gray_name,
            // Only gRPC clients have labels. They remain in the listener list during an update, so they need not be
            // recorded in advance.
            RuleKind::Label | RuleKind::LabelTerms | RuleKind::Other(_) => false,
        };
        Delivery::new(&plan.gray_name, &plan.after, listeners_before, is_selected)
    }

    fn new(
        gray_name: &str,
        content: &str,
        listeners_before: Listeners,
        is_recipient: impl Fn(&Listener) -> bool,
    ) -> Delivery {
        Delivery {
            gray_name: gray_name.to_owned(),
            md5: Md5::of(content.as_bytes()),
            expected_listeners: listeners_before
                .clients
                .into_iter()
                .filter(is_recipient)
                .collect(),
        }
    }

    /// Compares the content with what the listeners have now.
    pub(super) fn status(&self, listeners: &Listeners) -> DeliveryStatus {
        let progress = self.progress(listeners);
        DeliveryStatus {
            is_complete: self.is_complete(listeners, &progress),
            has_listeners: progress.total > 0 || listeners.listening > 0,
            summary: self.summary(listeners, &progress),
        }
    }

    fn is_stable(&self) -> bool {
        self.gray_name.is_empty()
    }

    fn progress(&self, listeners: &Listeners) -> DeliveryProgress {
        let version_listener_count = if self.is_stable() {
            listeners.listening.saturating_sub(listeners.on_gray)
        } else {
            listeners.by_gray_name.get(&self.gray_name).copied().unwrap_or(0)
        };
        let md5 = self.md5.to_string();
        let is_updated = |client: &Listener| client.is_current && (self.is_stable() || client.md5 == md5);
        let listed = listeners
            .clients
            .iter()
            .filter(|client| client.gray_name == self.gray_name);
        let mut pending: Vec<_> = listed
            .clone()
            .filter(|client| !is_updated(client))
            .map(listener_label)
            .collect();

        // The list can be truncated. Outdated clients come first, but there may be even more of them.
        let listed_outdated_count = listeners
            .clients
            .iter()
            .filter(|client| !client.is_current)
            .count();
        let unlisted_outdated_count = listeners
            .listening
            .saturating_sub(listeners.current + listed_outdated_count);
        let updated = version_listener_count.saturating_sub(pending.len() + unlisted_outdated_count);
        if listeners.clients.len() == listeners.listening {
            // For the stable version, count gray listeners as connected too: when a gray release ends, its clients may
            // move to another gray release.
            let current_listeners: Vec<_> = if self.is_stable() {
                listeners.clients.iter().collect()
            } else {
                listed.collect()
            };
            pending.extend(disconnected_listeners(
                &self.expected_listeners,
                &current_listeners,
            ));
        }
        DeliveryProgress {
            updated,
            total: version_listener_count.max(updated + pending.len()),
            pending,
        }
    }

    /// Whether clients listen, but the published version reaches none of them.
    fn reaches_no_listener(&self, listeners: &Listeners, progress: &DeliveryProgress) -> bool {
        let has_other_listeners = if self.is_stable() {
            listeners.on_gray > 0
        } else {
            listeners.listening > listeners.stable_only
        };
        progress.total == 0 && has_other_listeners && listeners.silent.is_empty()
    }

    fn is_complete(&self, listeners: &Listeners, progress: &DeliveryProgress) -> bool {
        // A node that has not applied the new version yet still reports the old one as the newest.
        let is_applied =
            !self.is_stable() || Md5::from_hex(&listeners.md5).unwrap_or_else(|| Md5::of(b"")) == self.md5;
        is_applied
            && progress.updated == progress.total
            && listeners.silent.is_empty()
            && !self.reaches_no_listener(listeners, progress)
    }

    fn summary(&self, listeners: &Listeners, progress: &DeliveryProgress) -> String {
        if !self.is_stable() && self.reaches_no_listener(listeners, progress) {
            return "the gray rule matches no listener".to_owned();
        }
        let mut clauses = vec![format!(
            "listeners with the new version: {} of {}",
            progress.updated, progress.total
        )];
        if !progress.pending.is_empty() {
            clauses.push(format!("pending: {}", progress.pending.join(", ")));
        }
        if self.is_stable() && listeners.on_gray > 0 {
            let gray_listeners = listeners
                .clients
                .iter()
                .filter(|client| !client.gray_name.is_empty());
            let mut names: Vec<_> = gray_listeners
                .take(PRINTED_GRAY_LISTENERS_MAX)
                .map(|client| format!("{} ({})", client.ip, client.gray_name))
                .collect();
            if names.len() < listeners.on_gray {
                names.push("...".to_owned());
            }
            clauses.push(format!(
                "{} with a gray version instead: {}",
                listeners.on_gray,
                names.join(", ")
            ));
        }
        clauses.extend(
            listeners
                .silent
                .iter()
                .map(|node| format!("node {node} did not report its listeners")),
        );
        clauses.join("; ")
    }
}

/// Waits until the listeners have the content, and lists those that time out. A failure is part of the output, because
/// the publish has already happened.
pub(super) async fn wait(
    mut context: Context,
    key: ResourceKey<'_>,
    delivery: &Delivery,
    seconds: u64,
) -> Output {
    let deadline = clock::now() + Duration::from_secs(seconds);
    let progress_bar = Progress::new(Some(delivery.expected_listeners.len() as u64), Unit::Clients);
    loop {
        let listeners = match context.client.list_config_listeners(key).await {
            Ok(listeners) => listeners,
            Err(error) => {
                let message = format!("failed to list the listeners: {error}");
                return Output::success(context.json, message).with_failure_exit_code(true);
            }
        };
        let progress = delivery.progress(&listeners);
        progress_bar.set_position(progress.updated as u64);
        let is_complete = delivery.is_complete(&listeners, &progress);
        if is_complete || clock::now() >= deadline {
            return Output::success(context.json, delivery.summary(&listeners, &progress))
                .with_failure_exit_code(!is_complete);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the clients that no longer listen. A reconnected client has a new ID and a long poll has none, so clients
/// are counted by address.
fn disconnected_listeners(listeners_before: &[Listener], listeners: &[&Listener]) -> Vec<String> {
    let mut counts_by_address: BTreeMap<&str, usize> = BTreeMap::new();
    for client in listeners {
        *counts_by_address.entry(&client.ip).or_default() += 1;
    }
    // Clients that are still connected with the same ID are matched first, so that the right client is reported.
    let ids: BTreeSet<&str> = listeners.iter().map(|client| client.id.as_str()).collect();
    let (same_connection, other_connection): (Vec<_>, Vec<_>) = listeners_before
        .iter()
        .partition(|client| !client.id.is_empty() && ids.contains(client.id.as_str()));
    let mut disconnected = Vec::new();
    for client in same_connection.into_iter().chain(other_connection) {
        match counts_by_address.get_mut(client.ip.as_str()) {
            Some(remaining) if *remaining > 0 => *remaining -= 1,
            _ => disconnected.push(format!("{} (no longer listening)", listener_label(client))),
        }
    }
    disconnected
}

fn listener_label(client: &Listener) -> String {
    let suspension = if client.is_suspended { SUSPENDED_NOTE } else { "" };
    if client.id.is_empty() {
        format!("{}{suspension}", client.ip)
    } else {
        format!("{} (connection {}){suspension}", client.ip, client.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listeners(clients: &[(&str, &str, bool)]) -> Listeners {
        let clients = clients.iter().map(|(ip, id, is_current)| Listener {
            ip: (*ip).to_owned(),
            id: (*id).to_owned(),
            is_current: *is_current,
            ..Listener::default()
        });
        let clients: Vec<_> = clients.collect();
        Listeners {
            listening: clients.len(),
            current: clients.iter().filter(|client| client.is_current).count(),
            clients,
            ..Listeners::default()
        }
    }

    fn summarize_delivery(before: &[(&str, &str, bool)], now: &[(&str, &str, bool)]) -> String {
        let delivery = Delivery::of_stable_version("", listeners(before));
        let now = listeners(now);
        delivery.summary(&now, &delivery.progress(&now))
    }

    #[test]
    fn clients_sharing_address_are_counted_separately() {
        let before = [("a", "1", true), ("a", "2", true), ("a", "", true)];
        assert_eq!(
            summarize_delivery(&before, &[("a", "1", false), ("a", "2", true), ("a", "", true)]),
            "listeners with the new version: 2 of 3; pending: a (connection 1)"
        );
        assert_eq!(
            summarize_delivery(&before, &before),
            "listeners with the new version: 3 of 3"
        );
    }

    #[test]
    fn disconnected_listener_is_reported_but_reconnected_is_not() {
        let before = [("a", "1", true), ("a", "2", true), ("b", "", true)];
        assert_eq!(
            summarize_delivery(&before, &[("a", "1", true), ("b", "", true)]),
            "listeners with the new version: 2 of 3; pending: a (connection 2) (no longer listening)"
        );
        assert_eq!(
            summarize_delivery(&before, &[("a", "1", true), ("a", "7", true), ("b", "", true)]),
            "listeners with the new version: 3 of 3"
        );
        assert_eq!(
            summarize_delivery(&before, &[("a", "1", true), ("a", "2", true)]),
            "listeners with the new version: 2 of 3; pending: b (no longer listening)"
        );
    }

    #[test]
    fn new_listener_is_counted() {
        assert_eq!(
            summarize_delivery(&[], &[("a", "1", false)]),
            "listeners with the new version: 0 of 1; pending: a (connection 1)"
        );
    }
}
