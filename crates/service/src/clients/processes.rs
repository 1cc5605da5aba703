//! Groups connections into application processes.
//!
//! An SDK opens one connection for configs and another for services, and neither identifies its process. Connections
//! probably belong together if they have the same address, application and SDK, and were opened within seconds of each
//! other. Ambiguous connections form one group, which reports how many processes it represents.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::ConnectedClient;

/// The connections of one process open within this window, in milliseconds. An application connects on first use of an
/// SDK, so the second connection may follow a few seconds after the first.
const SAME_PROCESS_WINDOW_MS: i64 = 10_000;

/// Label in which SDKs state the purpose of a connection: `config`, `naming` or `lock`.
const MODULE_LABEL: &str = "module";

/// A client process, or a group of client processes that cannot be told apart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ClientProcess {
    /// The address that the clients report.
    pub ip: String,
    /// Name of the application; empty if it has none. Several names are separated by commas.
    pub application: String,
    /// Name and version of the SDK.
    pub sdk: String,
    /// Number of processes. If it is more than 1, connections cannot be attributed to individual processes.
    pub count: usize,
    /// Time of the first connection, as Unix time in milliseconds.
    pub begun_ms: i64,
    /// The connections of the process, oldest first, each with its node ID.
    pub connections: Vec<(u64, ConnectedClient)>,
}

impl ClientProcess {
    fn uses_only_module(&self, module: &str) -> bool {
        self.connections
            .iter()
            .all(|(_, client)| sdk_module(client) == module)
    }

    fn newest_connection_ms(&self) -> i64 {
        self.connections
            .last()
            .map_or(0, |(_, client)| client.registered_ms)
    }
}

/// Groups connections into processes.
pub fn group_into_processes(connections: Vec<(u64, ConnectedClient)>) -> Vec<ClientProcess> {
    let mut alike: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (node, client) in connections {
        let kind = (client.client_ip.clone(), client.version.clone());
        alike.entry(kind).or_default().push((node, client));
    }
    let mut found = Vec::new();
    for ((ip, sdk), mut connections) in alike {
        connections.sort_by_key(|(_, client)| client.registered_ms);
        for (application, connections) in group_by_application(connections) {
            let groups = if max_connections_per_module(&connections) == 1 {
                // With one connection per SDK module (config, naming), there is only one process, however far
                // apart the connect times are.
                vec![connections]
            } else {
                split_by_connect_time(connections)
            };
            found.extend(groups.into_iter().map(|connections| ClientProcess {
                ip: ip.clone(),
                application: application.clone(),
                sdk: sdk.clone(),
                count: max_connections_per_module(&connections),
                begun_ms: connections.first().map_or(0, |(_, client)| client.registered_ms),
                connections,
            }));
        }
    }
    found
}

/// Groups connections by client process, so that each process is listed exactly once.
pub(super) fn group_for_listing(connections: Vec<(u64, ConnectedClient)>) -> Vec<ClientProcess> {
    let mut alike: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for one in group_into_processes(connections) {
        alike
            .entry((one.ip.clone(), one.sdk.clone()))
            .or_default()
            .push(one);
    }
    alike
        .into_values()
        .flat_map(merge_groups_without_app_name)
        .collect()
}

/// If several Python applications start together at one address, their config connections have application names, and
/// their naming connections form one unnamed group. Merges them all into one group that lists each application.
fn merge_groups_without_app_name(all: Vec<ClientProcess>) -> Vec<ClientProcess> {
    let (mut nameless, others): (Vec<_>, Vec<_>) = all
        .into_iter()
        .partition(|one| one.application.is_empty() && one.uses_only_module("naming"));
    let mut halves: Vec<Vec<ClientProcess>> = vec![Vec::new(); nameless.len()];
    let mut found = Vec::new();
    for one in others {
        // Binary search works here, because the groups without an application name are sorted by connect time.
        let first = nameless
            .partition_point(|group| group.newest_connection_ms() < one.begun_ms - SAME_PROCESS_WINDOW_MS);
        let is_half = !one.application.is_empty()
            && one.uses_only_module("config")
            && nameless
                .get(first)
                .is_some_and(|group| group.begun_ms <= one.begun_ms + SAME_PROCESS_WINDOW_MS);
        match halves.get_mut(first) {
            Some(named) if is_half => named.push(one),
            _ => found.push(one),
        }
    }
    for (group, named) in nameless.iter_mut().zip(halves) {
        let names: BTreeSet<&str> = named.iter().map(|one| one.application.as_str()).collect();
        group.application = Vec::from_iter(names).join(", ");
        let connections = named.into_iter().flat_map(|one| one.connections);
        group.connections.extend(connections);
        group.connections.sort_by_key(|(_, client)| client.registered_ms);
        group.count = max_connections_per_module(&group.connections);
        group.begun_ms = group
            .connections
            .first()
            .map_or(0, |(_, client)| client.registered_ms);
    }
    nameless.extend(found);
    nameless
}

/// A connection that reports its application name.
struct ConnectionWithAppName {
    at_ms: i64,
    application: String,
    /// Sequence number shared by consecutive connections of the same application.
    run: usize,
}

/// Groups the connections of one address, oldest first, by application. The Python SDK sends no application name on
/// naming connections. Such a connection is assigned to the address's only application if there is one connection per
/// SDK module, and otherwise to the only application that connected at the same time.
fn group_by_application(
    connections: Vec<(u64, ConnectedClient)>,
) -> BTreeMap<String, Vec<(u64, ConnectedClient)>> {
    let mut named: Vec<ConnectionWithAppName> = Vec::new();
    for (_, client) in &connections {
        let application = application_name(client);
        if !application.is_empty() {
            let run = named
                .last()
                .map_or(0, |last| last.run + usize::from(last.application != application));
            named.push(ConnectionWithAppName {
                at_ms: client.registered_ms,
                application: application.to_owned(),
                run,
            });
        }
    }
    let of_all = common_application(&named).filter(|_| max_connections_per_module(&connections) == 1);
    let beside = |at_ms: i64| {
        let first = named.partition_point(|one| one.at_ms < at_ms - SAME_PROCESS_WINDOW_MS);
        let end = named.partition_point(|one| one.at_ms <= at_ms + SAME_PROCESS_WINDOW_MS);
        common_application(named.get(first..end)?)
    };
    let mut found: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for (node, client) in connections {
        let application = match application_name(&client) {
            "" => of_all
                .or_else(|| beside(client.registered_ms))
                .unwrap_or_default(),
            application => application,
        };
        found
            .entry(application.to_owned())
            .or_default()
            .push((node, client));
    }
    found
}

/// The application name that all of these connections share, if any.
fn common_application(named: &[ConnectionWithAppName]) -> Option<&str> {
    let first = named.first()?;
    let last = named.last()?;
    (first.run == last.run).then_some(&first.application)
}

/// Returns the application name of a client. The Java SDK sends `unknown` if none is configured.
fn application_name(client: &ConnectedClient) -> &str {
    match client.app_name.as_str() {
        "unknown" => "",
        name => name,
    }
}

fn sdk_module(client: &ConnectedClient) -> &str {
    let mut labels = client.labels.iter();
    let module = labels.find(|(name, _)| name == MODULE_LABEL);
    module.map_or("", |(_, value)| value)
}

/// Returns the highest number of connections for one SDK module. A process has one connection per module, so this is
/// the number of processes.
fn max_connections_per_module(connections: &[(u64, ConnectedClient)]) -> usize {
    let mut counts = BTreeMap::new();
    for (_, client) in connections {
        *counts.entry(sdk_module(client)).or_insert(0) += 1;
    }
    counts.into_values().max().unwrap_or(0)
}

/// Splits connections, oldest first, wherever there is a long gap between connection times.
fn split_by_connect_time(connections: Vec<(u64, ConnectedClient)>) -> Vec<Vec<(u64, ConnectedClient)>> {
    let mut groups: Vec<Vec<(u64, ConnectedClient)>> = Vec::new();
    let mut last_ms = i64::MIN;
    for connection in connections {
        let begun_ms = connection.1.registered_ms;
        match groups.last_mut() {
            Some(group) if begun_ms - last_ms <= SAME_PROCESS_WINDOW_MS => group.push(connection),
            _ => groups.push(vec![connection]),
        }
        last_ms = begun_ms;
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connection(id: &str, ip: &str, module: &str, registered_ms: i64) -> (u64, ConnectedClient) {
        let client = ConnectedClient {
            id: id.to_owned(),
            client_ip: ip.to_owned(),
            remote: "10.0.0.1:4".parse().expect("an address"),
            version: "Nacos-Java-Client:v2.5.1".to_owned(),
            app_name: "unknown".to_owned(),
            namespace: String::new(),
            labels: vec![(MODULE_LABEL.to_owned(), module.to_owned())],
            registered_ms,
            heard_ms: registered_ms,
        };
        (1, client)
    }

    fn with_application_name(mut connection: (u64, ConnectedClient), name: &str) -> (u64, ConnectedClient) {
        connection.1.app_name = name.to_owned();
        connection
    }

    fn connection_ids_by_process(found: &[ClientProcess]) -> Vec<(usize, Vec<&str>)> {
        fn connection_ids(one: &ClientProcess) -> Vec<&str> {
            one.connections.iter().map(|(_, client)| &*client.id).collect()
        }
        found.iter().map(|one| (one.count, connection_ids(one))).collect()
    }

    #[test]
    fn connections_opened_together_form_one_process() {
        let found = group_into_processes(vec![
            connection("a", "10.0.0.1", "naming", 0),
            connection("b", "10.0.0.1", "config", 900),
            connection("c", "10.0.0.1", "config", 60_000),
            connection("d", "10.0.0.1", "naming", 61_000),
            connection("e", "10.0.0.2", "config", 0),
            // This connection was reopened after its node was restarted.
            connection("f", "10.0.0.2", "naming", 900_000),
        ]);
        assert_eq!(
            connection_ids_by_process(&found),
            [(1, vec!["a", "b"]), (1, vec!["c", "d"]), (1, vec!["e", "f"])]
        );
        assert_eq!(found[0].application, "");
    }

    #[test]
    fn unnamed_connection_joins_adjacent_application() {
        let mut connections = vec![
            connection("a", "10.0.0.1", "naming", 0),
            with_application_name(connection("b", "10.0.0.1", "config", 60_000), "order"),
        ];
        let found = group_into_processes(connections.clone());
        assert_eq!(connection_ids_by_process(&found), [(1, vec!["a", "b"])]);
        assert_eq!(found[0].application, "order");

        connections.extend([
            connection("c", "10.0.0.1", "naming", 60_100),
            with_application_name(connection("d", "10.0.0.1", "config", 120_000), "payment"),
            connection("e", "10.0.0.1", "naming", 120_100),
        ]);
        let found = group_into_processes(connections);
        let names: Vec<_> = found.iter().map(|one| one.application.as_str()).collect();
        assert_eq!(names, ["", "order", "payment"]);
        let expected = [(1, vec!["a"]), (1, vec!["b", "c"]), (1, vec!["d", "e"])];
        assert_eq!(connection_ids_by_process(&found), expected);
    }

    #[test]
    fn partly_named_applications_started_together_form_one_group() {
        let found = group_for_listing(vec![
            with_application_name(connection("a", "10.0.0.1", "config", 0), "payment"),
            with_application_name(connection("b", "10.0.0.1", "config", 10), "order"),
            connection("c", "10.0.0.1", "naming", 20),
            connection("d", "10.0.0.1", "naming", 30),
            with_application_name(connection("e", "10.0.0.1", "config", 60_000), "report"),
        ]);
        assert_eq!(
            connection_ids_by_process(&found),
            [(2, vec!["a", "b", "c", "d"]), (1, vec!["e"])]
        );
        assert_eq!(
            (found[0].application.as_str(), found[0].begun_ms),
            ("order, payment", 0)
        );
    }

    #[test]
    fn indistinguishable_processes_form_one_group() {
        let found = group_into_processes(vec![
            connection("a", "10.0.0.1", "naming", 0),
            connection("b", "10.0.0.1", "naming", 10),
            connection("c", "10.0.0.1", "config", 20),
            connection("d", "10.0.0.1", "config", 30),
        ]);
        assert_eq!(connection_ids_by_process(&found), [(2, vec!["a", "b", "c", "d"])]);
    }
}
