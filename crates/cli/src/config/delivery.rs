//! The listeners of a config: `rnacos config listeners`, and `rnacos config put --wait`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{config_key, full_name};
use crate::arguments::config::ConfigName;
use crate::output::warn;
use crate::progress::{Progress, Unit};
use crate::typo_hints::missing_config_message;
use crate::{CommandResult, Context, Output};
use client::{Listener, Listeners, RemoteGrayVersion, ResourceKey};
use domain::config::gray::{Client, GrayRule, RuleKind};
use domain::model::Md5;
use engine::clock;

/// Interval at which the listeners of a config are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Lists the listeners of a config. Clients can listen to a config that does not exist yet.
pub(super) async fn list_listeners(mut context: Context, name: &ConfigName) -> CommandResult {
    let found = context.client.list_config_listeners(config_key(name)).await?;
    let is_missing = context.client.get_config(config_key(name)).await?.is_none();
    if is_missing {
        warn(missing_config_message(&mut context.client, config_key(name)).await);
    }
    for node in &found.silent {
        warn(format!(
            "the list is incomplete: node {node} did not report its listeners"
        ));
    }
    let row = |client: &Listener| {
        let connection = if client.id.is_empty() { "-" } else { &client.id };
        let version = if client.is_current { "latest" } else { "outdated" };
        [client.ip.as_str(), connection, version].map(str::to_owned)
    };
    let rows: Vec<_> = found.clients.iter().map(row).collect();
    let note = match found.listening {
        0 => Some(format!("{} has no listeners", full_name(name))),
        all => (rows.len() < all).then(|| format!("showing {} of {all} listeners", rows.len())),
    };
    let output = Output::table(context.json, &found, ["ADDRESS", "CONNECTION", "VERSION"], &rows);
    Ok(output
        .with_stderr_message(note)
        .with_failure_exit_code(is_missing && rows.is_empty()))
}

/// Waits until every listener has the new content, and lists the listeners that time out. `before` contains
/// the listeners from before the publish; any that have since stopped listening count as not updated.
pub(super) async fn wait_for_listeners(
    mut context: Context,
    key: ResourceKey<'_>,
    content: &str,
    seconds: u64,
    before: &Listeners,
) -> CommandResult {
    let md5 = Md5::of(content.as_bytes()).to_string();
    let until = clock::now() + Duration::from_secs(seconds);
    let progress = Progress::new(Some(before.listening as u64), Unit::Clients);
    loop {
        let now = context.client.list_config_listeners(key).await?;
        progress.set_position(now.current as u64);
        // A node that has not applied the new version yet still reports the old one as the newest.
        let is_applied = now.md5 == md5 || (now.md5.is_empty() && content.is_empty());
        let late = outdated_listeners(before, &now);
        let has_all = late.is_empty() && now.silent.is_empty() && is_applied;
        if has_all || clock::now() >= until {
            drop(progress);
            return Ok(
                Output::success(context.json, delivery_summary(&now, &late)).with_failure_exit_code(!has_all)
            );
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The listeners that a gray version will reach, as far as their addresses and present versions show. A long poll is
/// not listed while its client fetches the new version, so they must be counted before the publish.
pub(super) fn count_gray_listeners(before: &Listeners, gray: &RemoteGrayVersion) -> usize {
    let text = |field: &str| gray.rule[field].as_str().unwrap_or_default();
    let rule = GrayRule {
        kind: RuleKind::from_name(text("type")),
        ..GrayRule::beta(text("expr"))
    };
    let is_reached = |it: &&Listener| match rule.kind {
        RuleKind::Beta | RuleKind::Percent => {
            let client = Client {
                ip: &it.ip,
                ..Client::default()
            };
            (it.variant.is_empty() || it.variant == gray.name) && rule.matches(&client)
        }
        RuleKind::Tag => it.variant == gray.name,
        // Only gRPC clients have labels, and they stay listed.
        RuleKind::Label | RuleKind::LabelTerms | RuleKind::Other(_) => false,
    };
    before.clients.iter().filter(is_reached).count()
}

/// Waits until all listeners of a gray version have it. They must number at least `expected`, and one if any client listens.
pub(super) async fn wait_for_gray_listeners(
    mut context: Context,
    name: &ConfigName,
    gray: &RemoteGrayVersion,
    expected: usize,
    seconds: u64,
) -> CommandResult {
    let (md5, until) = (
        Md5::of(gray.config.content.as_bytes()).to_string(),
        clock::now() + Duration::from_secs(seconds),
    );
    loop {
        let mut now = context.client.list_config_listeners(config_key(name)).await?;
        let late = now
            .clients
            .iter()
            .filter(|it| it.variant == gray.name && !(it.is_current && it.md5 == md5));
        let late = Vec::from_iter(late.map(listener_label));
        // The list can be truncated, but outdated clients come first.
        let others = now
            .clients
            .iter()
            .filter(|it| !it.variant.is_empty() && it.variant != gray.name);
        let assigned = now.on_variant.saturating_sub(others.count());
        (now.current, now.listening) = (
            assigned.saturating_sub(late.len()),
            assigned.max(expected).max(now.listening.min(1)),
        );
        let is_done = now.current == now.listening && now.silent.is_empty();
        if is_done || clock::now() >= until {
            let summary = match assigned == 0 && expected == 0 && !is_done && now.silent.is_empty() {
                true => "the gray rule matches no listener".to_owned(),
                false => delivery_summary(&now, &late),
            };
            return Ok(Output::success(context.json, summary).with_failure_exit_code(!is_done));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The clients that do not have the newest version, including those that no longer listen.
fn outdated_listeners(before: &Listeners, now: &Listeners) -> Vec<String> {
    let old = now.clients.iter().filter(|client| !client.is_current);
    let mut late: Vec<_> = old.map(listener_label).collect();
    if before.clients.len() == before.listening && now.clients.len() == now.listening {
        late.extend(disconnected_listeners(before, now));
    }
    late
}

/// Returns the clients that no longer listen. A reconnected client has a new ID and a long poll has none, so clients
/// are counted by address.
fn disconnected_listeners(before: &Listeners, now: &Listeners) -> Vec<String> {
    let mut there: BTreeMap<&str, usize> = BTreeMap::new();
    for client in &now.clients {
        *there.entry(&client.ip).or_default() += 1;
    }
    // Clients that are still connected with the same ID are matched first, so that the right client is reported.
    let ids: BTreeSet<&str> = now.clients.iter().map(|client| client.id.as_str()).collect();
    let (same, other): (Vec<_>, Vec<_>) = before
        .clients
        .iter()
        .partition(|client| !client.id.is_empty() && ids.contains(client.id.as_str()));
    let mut gone = Vec::new();
    for client in same.into_iter().chain(other) {
        match there.get_mut(client.ip.as_str()) {
            Some(left) if *left > 0 => *left -= 1,
            _ => gone.push(format!("{} (no longer listening)", listener_label(client))),
        }
    }
    gone
}

fn listener_label(client: &Listener) -> String {
    if client.id.is_empty() {
        client.ip.clone()
    } else {
        format!("{} (connection {})", client.ip, client.id)
    }
}

fn delivery_summary(now: &Listeners, late: &[String]) -> String {
    let without = now.listening - now.current;
    let all = now.current + late.len().max(without);
    let mut sentence = format!("listeners with the new version: {} of {all}", now.current);
    if !late.is_empty() {
        sentence.push_str(&format!("; pending: {}", late.join(", ")));
    }
    for node in &now.silent {
        sentence.push_str(&format!("; node {node} did not report its listeners"));
    }
    sentence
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
        let (before, now) = (listeners(before), listeners(now));
        delivery_summary(&now, &outdated_listeners(&before, &now))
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
