//! Processes of applications, put together from their connections.
//!
//! An SDK opens one connection for configs and another one for services, and neither says which process it belongs to.
//! Connections probably belong together if they have the same address, application and SDK, and began within seconds.
//! Where several fit, they stay together as one group, and the group says how many processes it stands for.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::ConnectedClient;

/// Connections of a process begin within this time, ms. An application connects the first time it uses an SDK, so the
/// second connection may come some seconds after the first one.
const TOGETHER_MS: i64 = 10_000;

/// Label by which SDKs say what a connection is for: `config`, `naming` or `lock`.
const MODULE: &str = "module";

/// One process, or several that cannot be told apart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Process {
    /// The address that the clients report.
    pub ip: String,
    /// Name of the application; empty if it has none. Several names are separated by commas.
    pub application: String,
    /// Name and version of the SDK.
    pub sdk: String,
    /// Number of processes. If it is more than 1, no connection says which of them it belongs to.
    pub count: usize,
    /// Time of the first connection, ms since 1970.
    pub begun_ms: i64,
    /// The process' connections, oldest first, each with the id of its node.
    pub connections: Vec<(u64, ConnectedClient)>,
}

impl Process {
    fn is_only_for(&self, module: &str) -> bool {
        self.connections
            .iter()
            .all(|(_, client)| module_of(client) == module)
    }

    fn newest_ms(&self) -> i64 {
        self.connections
            .last()
            .map_or(0, |(_, client)| client.registered_ms)
    }
}

/// Puts connections together.
pub fn processes(connections: Vec<(u64, ConnectedClient)>) -> Vec<Process> {
    let mut alike: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (node, client) in connections {
        let kind = (client.client_ip.clone(), client.version.clone());
        alike.entry(kind).or_default().push((node, client));
    }
    let mut found = Vec::new();
    for ((ip, sdk), mut connections) in alike {
        connections.sort_by_key(|(_, client)| client.registered_ms);
        for (application, connections) in by_application(connections) {
            let groups = if most_of_a_module(&connections) == 1 {
                // One of each: also a connection that was opened anew belongs to this process.
                vec![connections]
            } else {
                begun_together(connections)
            };
            found.extend(groups.into_iter().map(|connections| Process {
                ip: ip.clone(),
                application: application.clone(),
                sdk: sdk.clone(),
                count: most_of_a_module(&connections),
                begun_ms: connections.first().map_or(0, |(_, client)| client.registered_ms),
                connections,
            }));
        }
    }
    found
}

/// Puts connections together for a list, in which each process must occur once.
pub(super) fn listed(connections: Vec<(u64, ConnectedClient)>) -> Vec<Process> {
    let mut alike: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for one in processes(connections) {
        alike
            .entry((one.ip.clone(), one.sdk.clone()))
            .or_default()
            .push(one);
    }
    alike.into_values().flat_map(with_halves_joined).collect()
}

/// If several Python applications start together at one address, their connections for configs have names, and those
/// for services are one group without a name. They all become one group, which names each application.
fn with_halves_joined(all: Vec<Process>) -> Vec<Process> {
    let (mut nameless, others): (Vec<_>, Vec<_>) = all
        .into_iter()
        .partition(|one| one.application.is_empty() && one.is_only_for("naming"));
    let mut halves: Vec<Vec<Process>> = vec![Vec::new(); nameless.len()];
    let mut found = Vec::new();
    for one in others {
        // The groups without a name follow each other in time.
        let first = nameless.partition_point(|group| group.newest_ms() < one.begun_ms - TOGETHER_MS);
        let is_half = !one.application.is_empty()
            && one.is_only_for("config")
            && nameless
                .get(first)
                .is_some_and(|group| group.begun_ms <= one.begun_ms + TOGETHER_MS);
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
        group.count = most_of_a_module(&group.connections);
        group.begun_ms = group
            .connections
            .first()
            .map_or(0, |(_, client)| client.registered_ms);
    }
    nameless.extend(found);
    nameless
}

/// A connection that names its application.
struct Named {
    at_ms: i64,
    application: String,
    /// Equal for connections with the same application if no other one connected between them.
    run: usize,
}

/// Divides the connections of an address, oldest first, by application. The Python SDK names it for configs, but not for
/// services. So a connection without a name belongs to the application beside it: to the only one if there is one
/// connection of each module, or else to the only one that has connected at the same time.
fn by_application(connections: Vec<(u64, ConnectedClient)>) -> BTreeMap<String, Vec<(u64, ConnectedClient)>> {
    let mut named: Vec<Named> = Vec::new();
    for (_, client) in &connections {
        let application = application_of(client);
        if !application.is_empty() {
            let run = named
                .last()
                .map_or(0, |last| last.run + usize::from(last.application != application));
            named.push(Named {
                at_ms: client.registered_ms,
                application: application.to_owned(),
                run,
            });
        }
    }
    let of_all = only(&named).filter(|_| most_of_a_module(&connections) == 1);
    let beside = |at_ms: i64| {
        let first = named.partition_point(|one| one.at_ms < at_ms - TOGETHER_MS);
        let end = named.partition_point(|one| one.at_ms <= at_ms + TOGETHER_MS);
        only(named.get(first..end)?)
    };
    let mut found: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for (node, client) in connections {
        let application = match application_of(&client) {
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

/// The application of these connections if they all have the same.
fn only(named: &[Named]) -> Option<&str> {
    let (first, last) = (named.first()?, named.last()?);
    (first.run == last.run).then_some(&first.application)
}

/// Java sends `unknown` if nobody has named the application.
fn application_of(client: &ConnectedClient) -> &str {
    match client.app_name.as_str() {
        "unknown" => "",
        name => name,
    }
}

fn module_of(client: &ConnectedClient) -> &str {
    let mut labels = client.labels.iter();
    let module = labels.find(|(name, _)| name == MODULE);
    module.map_or("", |(_, value)| value)
}

/// A process has one connection for each module, so this is the number of processes.
fn most_of_a_module(connections: &[(u64, ConnectedClient)]) -> usize {
    let mut counts = BTreeMap::new();
    for (_, client) in connections {
        *counts.entry(module_of(client)).or_insert(0) += 1;
    }
    counts.into_values().max().unwrap_or(0)
}

/// Splits connections, oldest first, where one begins long after the one before it.
fn begun_together(connections: Vec<(u64, ConnectedClient)>) -> Vec<Vec<(u64, ConnectedClient)>> {
    let mut groups: Vec<Vec<(u64, ConnectedClient)>> = Vec::new();
    let mut last_ms = i64::MIN;
    for connection in connections {
        let begun_ms = connection.1.registered_ms;
        match groups.last_mut() {
            Some(group) if begun_ms - last_ms <= TOGETHER_MS => group.push(connection),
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
            labels: vec![(MODULE.to_owned(), module.to_owned())],
            registered_ms,
            heard_ms: registered_ms,
        };
        (1, client)
    }

    fn named(mut connection: (u64, ConnectedClient), name: &str) -> (u64, ConnectedClient) {
        connection.1.app_name = name.to_owned();
        connection
    }

    fn ids(found: &[Process]) -> Vec<(usize, Vec<&str>)> {
        fn of(one: &Process) -> Vec<&str> {
            one.connections.iter().map(|(_, client)| &*client.id).collect()
        }
        found.iter().map(|one| (one.count, of(one))).collect()
    }

    #[test]
    fn connections_that_began_together_are_one_process() {
        let found = processes(vec![
            connection("a", "10.0.0.1", "naming", 0),
            connection("b", "10.0.0.1", "config", 900),
            connection("c", "10.0.0.1", "config", 60_000),
            connection("d", "10.0.0.1", "naming", 61_000),
            connection("e", "10.0.0.2", "config", 0),
            // Opened anew after its node was restarted.
            connection("f", "10.0.0.2", "naming", 900_000),
        ]);
        assert_eq!(
            ids(&found),
            [(1, vec!["a", "b"]), (1, vec!["c", "d"]), (1, vec!["e", "f"])]
        );
        assert_eq!(found[0].application, "");
    }

    #[test]
    fn a_connection_without_a_name_belongs_to_the_application_beside_it() {
        let mut connections = vec![
            connection("a", "10.0.0.1", "naming", 0),
            named(connection("b", "10.0.0.1", "config", 60_000), "order"),
        ];
        let found = processes(connections.clone());
        assert_eq!(ids(&found), [(1, vec!["a", "b"])]);
        assert_eq!(found[0].application, "order");

        connections.extend([
            connection("c", "10.0.0.1", "naming", 60_100),
            named(connection("d", "10.0.0.1", "config", 120_000), "payment"),
            connection("e", "10.0.0.1", "naming", 120_100),
        ]);
        let found = processes(connections);
        let names: Vec<_> = found.iter().map(|one| one.application.as_str()).collect();
        assert_eq!(names, ["", "order", "payment"]);
        let expected = [(1, vec!["a"]), (1, vec!["b", "c"]), (1, vec!["d", "e"])];
        assert_eq!(ids(&found), expected);
    }

    #[test]
    fn applications_that_start_together_and_name_only_one_connection_are_one_group() {
        let found = listed(vec![
            named(connection("a", "10.0.0.1", "config", 0), "payment"),
            named(connection("b", "10.0.0.1", "config", 10), "order"),
            connection("c", "10.0.0.1", "naming", 20),
            connection("d", "10.0.0.1", "naming", 30),
            named(connection("e", "10.0.0.1", "config", 60_000), "report"),
        ]);
        assert_eq!(ids(&found), [(2, vec!["a", "b", "c", "d"]), (1, vec!["e"])]);
        assert_eq!(
            (found[0].application.as_str(), found[0].begun_ms),
            ("order, payment", 0)
        );
    }

    #[test]
    fn what_cannot_be_told_apart_stays_together() {
        let found = processes(vec![
            connection("a", "10.0.0.1", "naming", 0),
            connection("b", "10.0.0.1", "naming", 10),
            connection("c", "10.0.0.1", "config", 20),
            connection("d", "10.0.0.1", "config", 30),
        ]);
        assert_eq!(ids(&found), [(2, vec!["a", "b", "c", "d"])]);
    }
}
