//! `rnacos config watch` and `rnacos service watch`: print each change as it happens.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;

use crate::config::unified_diff;
use crate::output::sanitize_line;
use crate::{CommandResult, Context, Failure, Output};
use client::{
    ChangeNotification, Client, ClientError, ConnectionModule, Instance, ResourceKey, WatchConnection,
};
use domain::model::address;
use domain::model::{Md5, format_date_time};
use engine::{clock, terminal};

/// Delay before reconnecting.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// State of a `watch` command for one config or service.
struct WatchState<'a, V> {
    key: ResourceKey<'a>,
    json: bool,
    /// The last version read.
    last_version: Option<V>,
    /// Number of changes printed.
    shown: u64,
    /// Whether the process that reads standard output has closed the pipe, as `head -1` does.
    is_stdout_closed: bool,
}

trait WatchTarget {
    /// The kind of gRPC connection: for configs or for services.
    const MODULE: ConnectionModule;

    /// Reads the current version and starts listening.
    async fn start_watching(&mut self, client: &mut Client, on: &mut WatchConnection) -> Result<(), Failure>;
    /// Handles a change notification pushed by the server.
    async fn handle_notification(
        &mut self,
        news: ChangeNotification,
        client: &mut Client,
        on: &mut WatchConnection,
    ) -> Result<(), Failure>;
}

/// Prints changes until the command is interrupted or `count` changes were printed. Reconnects after a failure.
async fn watch<'a, V>(mut context: Context, key: ResourceKey<'a>, count: Option<u64>) -> CommandResult
where
    WatchState<'a, V>: WatchTarget,
{
    let mut watched = WatchState {
        key,
        json: context.json,
        last_version: None,
        shown: 0,
        is_stdout_closed: false,
    };
    let mut has_begun = false;
    let mut was_away = false;
    loop {
        match watch_until_disconnected(&mut context.client, &mut watched, count, &mut has_begun).await {
            Ok(()) => return Ok(Output::default()),
            Err(Failure::Client(ClientError::Unreachable(reason))) if has_begun => {
                terminal::print_error(format_args!("rnacos: {reason}; retrying"));
                was_away = true;
            }
            // A node that has just started may accept connections before it can issue login tokens.
            Err(Failure::Client(ClientError::NotAllowed(_))) if was_away => was_away = false,
            Err(failure) => return Err(failure),
        }
        tokio::time::sleep(RECONNECT_DELAY).await;
    }
}

async fn watch_until_disconnected<'a, V>(
    client: &mut Client,
    watched: &mut WatchState<'a, V>,
    count: Option<u64>,
    has_begun: &mut bool,
) -> Result<(), Failure>
where
    WatchState<'a, V>: WatchTarget,
{
    let mut listening = client.open_watch_connection(WatchState::<V>::MODULE).await?;
    watched.start_watching(client, &mut listening).await?;
    *has_begun = true;
    while !watched.is_stdout_closed && count.is_none_or(|count| watched.shown < count) {
        let news = listening.next_notification().await?;
        watched.handle_notification(news, client, &mut listening).await?;
    }
    Ok(())
}

impl<V> WatchState<'_, V> {
    fn print_change(&mut self, text: &str) -> Result<(), Failure> {
        let is_read = terminal::print(text).map_err(|error| Failure::Failed(error.to_string()))?;
        self.shown += 1;
        self.is_stdout_closed = !is_read;
        Ok(())
    }
}

fn format_current_time() -> String {
    format_date_time(clock::wall_ms())
}

/// `rnacos config watch`
pub(super) async fn watch_config(
    context: Context,
    key: ResourceKey<'_>,
    count: Option<u64>,
) -> CommandResult {
    watch::<Option<String>>(context, key, count).await
}

/// The content of the config; `None` if it does not exist.
impl WatchState<'_, Option<String>> {
    /// Reads the config and registers a listener. Repeats if the config changed in between.
    async fn read_and_listen(
        &mut self,
        client: &mut Client,
        on: &mut WatchConnection,
    ) -> Result<(), Failure> {
        loop {
            let text = client.get_config(self.key).await?.map(|config| config.content);
            let md5 = text.as_ref().map(|text| Md5::of(text.as_bytes()).hex());
            self.update(text)?;
            let md5 = md5.as_ref().map(|md5| md5.as_str()).unwrap_or_default();
            if !on.watch_config(self.key, md5).await? {
                return Ok(());
            }
        }
    }

    fn update(&mut self, text: Option<String>) -> Result<(), Failure> {
        let Some(before) = self.last_version.replace(text.clone()) else {
            return Ok(());
        };
        if before == text {
            return Ok(());
        }
        if self.json {
            return self.print_change(&format!(
                "{}\n",
                json!({"at": format_current_time(), "content": text})
            ));
        }
        let what = match (&before, &text) {
            (None, _) => "published",
            (_, None) => "deleted",
            _ => "changed",
        };
        let difference = unified_diff(&before.unwrap_or_default(), &text.unwrap_or_default());
        self.print_change(&format!("{} {what}\n{difference}", format_current_time()))
    }
}

impl WatchTarget for WatchState<'_, Option<String>> {
    const MODULE: ConnectionModule = ConnectionModule::Config;

    async fn start_watching(&mut self, client: &mut Client, on: &mut WatchConnection) -> Result<(), Failure> {
        self.read_and_listen(client, on).await
    }

    async fn handle_notification(
        &mut self,
        _: ChangeNotification,
        client: &mut Client,
        on: &mut WatchConnection,
    ) -> Result<(), Failure> {
        self.read_and_listen(client, on).await
    }
}

/// `rnacos service watch`
pub(super) async fn watch_service(
    context: Context,
    key: ResourceKey<'_>,
    count: Option<u64>,
) -> CommandResult {
    watch::<Vec<Instance>>(context, key, count).await
}

impl WatchState<'_, Vec<Instance>> {
    fn update(&mut self, now_there: Vec<Instance>) -> Result<(), Failure> {
        let Some(before) = self.last_version.replace(now_there.clone()) else {
            return Ok(());
        };
        let lines = instance_diff_lines(&before, &now_there);
        if lines.is_empty() {
            return Ok(());
        }
        if self.json {
            return self.print_change(&format!(
                "{}\n",
                json!({"at": format_current_time(), "instances": now_there})
            ));
        }
        let at = format_current_time();
        let lines = lines.iter().map(|line| format!("{at} {}\n", sanitize_line(line)));
        self.print_change(&lines.collect::<String>())
    }
}

impl WatchTarget for WatchState<'_, Vec<Instance>> {
    const MODULE: ConnectionModule = ConnectionModule::Naming;

    async fn start_watching(&mut self, _: &mut Client, on: &mut WatchConnection) -> Result<(), Failure> {
        let found = on.watch_service(self.key).await?;
        self.update(found)
    }

    async fn handle_notification(
        &mut self,
        news: ChangeNotification,
        _: &mut Client,
        _: &mut WatchConnection,
    ) -> Result<(), Failure> {
        match news {
            ChangeNotification::Service { instances, .. } => self.update(instances),
            ChangeNotification::Config(_) => Ok(()),
        }
    }
}

/// One line for each instance that was added, removed or changed.
fn instance_diff_lines(before: &[Instance], after: &[Instance]) -> Vec<String> {
    let by_place = |all: &[Instance]| -> BTreeMap<(String, String), Instance> {
        let all = all.iter().cloned();
        all.map(|it| {
            (
                (address::join_host_port(&it.ip, &it.port), it.cluster.clone()),
                it,
            )
        })
        .collect()
    };
    let mut before = by_place(before);
    let after = by_place(after);
    let mut lines = Vec::new();
    for (place, it) in after {
        let state = if it.healthy == "true" { "" } else { " unhealthy" };
        match before.remove(&place) {
            None => lines.push(format!("+ {}{state}", place.0)),
            Some(was) if was != it => lines.push(format!(
                "~ {}{state} weight {} metadata {}",
                place.0, it.weight, it.metadata
            )),
            Some(_) => {}
        }
    }
    lines.extend(before.into_keys().map(|(address, _)| format!("- {address}")));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn added_removed_and_changed_instances_are_listed() {
        let instance = |ip: &str, weight: &str| Instance {
            ip: ip.to_owned(),
            port: "80".to_owned(),
            cluster: "DEFAULT".to_owned(),
            weight: weight.to_owned(),
            healthy: "true".to_owned(),
            enabled: "true".to_owned(),
            ephemeral: "true".to_owned(),
            metadata: json!({}),
            site: String::new(),
        };
        let before = [instance("a", "1"), instance("b", "1"), instance("c", "1")];
        let after = [instance("b", "1"), instance("c", "2"), instance("d", "1")];
        assert_eq!(
            instance_diff_lines(&before, &after),
            ["~ c:80 weight 2 metadata {}", "+ d:80", "- a:80"]
        );
        assert!(instance_diff_lines(&before, &before).is_empty());
    }
}
