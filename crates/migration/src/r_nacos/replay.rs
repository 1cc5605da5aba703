//! Replays the r-nacos log onto its tables.

use std::collections::BTreeMap;

use prost::Message;
use serde::Deserialize;
use serde_json::Value;

use super::messages::{Config, Instance, Namespace, VERSIONS_MAX, Version};
use crate::source::{Result, SourceError};

/// Names of the tables that have dedicated entry types in the log.
const CONFIG_TABLE: &str = "T_CONFIG";
const NAMESPACE_TABLE: &str = "T_NAMESPACE";
const INSTANCE_TABLE: &str = "T_NAMING_INSTANCE";

/// The contents of the r-nacos tables while its Raft log is replayed.
#[derive(Debug, Default)]
pub(super) struct ReplayState {
    /// Records, keyed by table and key.
    pub(super) records: BTreeMap<(String, Vec<u8>), Vec<u8>>,
}

#[derive(Deserialize)]
struct SetConfigCommand {
    key: String,
    value: String,
    config_type: Option<String>,
    desc: Option<String>,
    #[serde(default)]
    history_id: u64,
    #[serde(default)]
    op_time: i64,
    op_user: Option<String>,
}

#[derive(Deserialize)]
struct KeyAndValue {
    key: Vec<u8>,
    value: Vec<u8>,
}

#[derive(Deserialize)]
struct RemoveConfigCommand {
    key: String,
}

#[derive(Deserialize)]
struct TableRow {
    table_name: String,
    key: Vec<u8>,
    #[serde(default)]
    value: Vec<u8>,
}

#[derive(Deserialize)]
struct NamespaceParam {
    namespace_id: String,
    namespace_name: Option<String>,
    r#type: Option<String>,
}

#[derive(Deserialize)]
struct InstanceParam {
    ip: String,
    port: u32,
    weight: f32,
    enabled: bool,
    healthy: bool,
    ephemeral: bool,
    metadata: std::collections::HashMap<String, String>,
    namespace_id: String,
    group_name: String,
    service_name: String,
    cluster_name: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct InstanceKey {
    namespace_id: String,
    group_name: String,
    service_name: String,
    ip: String,
    port: u32,
}

impl ReplayState {
    /// Inserts a record from a snapshot.
    pub(super) fn put(&mut self, table: &str, key: Vec<u8>, value: Vec<u8>) -> Result<()> {
        let key = match table {
            // Instance records have no key of their own.
            INSTANCE_TABLE => {
                let instance = Instance::decode_length_delimited(&*value)
                    .map_err(|error| corrupt_entry_error(&error))?;
                instance_key(&instance)
            }
            _ => key,
        };
        self.records.insert((table.to_owned(), key), value);
        Ok(())
    }

    /// Applies a log entry. Membership and session entries are ignored.
    pub(super) fn apply(&mut self, entry: &[u8]) -> Result<()> {
        let entry: Value = serde_json::from_slice(entry).map_err(|error| corrupt_entry_error(&error))?;
        let Some(Value::Object(request)) = entry.pointer("/Normal/data") else {
            return Ok(());
        };
        for (name, data) in request {
            match name.as_str() {
                "ConfigSet" => self.set_config(parse_entry_data(data)?)?,
                "ConfigFullValue" => {
                    let KeyAndValue { key, value } = parse_entry_data(data)?;
                    self.records.insert((CONFIG_TABLE.to_owned(), key), value);
                }
                "ConfigRemove" => {
                    let RemoveConfigCommand { key } = parse_entry_data(data)?;
                    self.remove(CONFIG_TABLE, key.into_bytes());
                }
                "TableManagerReq" => self.apply_table_entry(data)?,
                "NamespaceReq" => self.apply_namespace_entry(data)?,
                "NamingReq" => self.apply_instance_entry(data)?,
                _ => {}
            }
        }
        Ok(())
    }

    fn remove(&mut self, table: &str, key: Vec<u8>) {
        self.records.remove(&(table.to_owned(), key));
    }

    fn set_config(&mut self, set: SetConfigCommand) -> Result<()> {
        let place = (CONFIG_TABLE.to_owned(), set.key.into_bytes());
        let known = self
            .records
            .get(&place)
            .map(|row| Config::decode(&**row))
            .transpose();
        let mut config = known
            .map_err(|error| corrupt_entry_error(&error))?
            .unwrap_or_default();
        let is_same = !config.versions.is_empty() && config.content == set.value;
        config.kind = set.config_type.or(config.kind);
        config.description = set.desc.or(config.description);
        if !is_same {
            if config.versions.len() >= VERSIONS_MAX {
                config.versions.remove(0);
            }
            config.versions.push(Version {
                id: set.history_id,
                content: set.value.clone(),
                at_ms: set.op_time,
                user: set.op_user,
            });
            config.content = set.value;
        }
        self.records.insert(place, config.encode_to_vec());
        Ok(())
    }

    fn apply_table_entry(&mut self, data: &Value) -> Result<()> {
        if let Some(set) = data.get("Set") {
            let row: TableRow = parse_entry_data(set)?;
            self.records.insert((row.table_name, row.key), row.value);
        } else if let Some(removed) = data.get("Remove") {
            let row: TableRow = parse_entry_data(removed)?;
            self.remove(&row.table_name, row.key);
        } else if let Some(dropped) = data.get("Drop").and_then(Value::as_str) {
            self.records.retain(|(table, _), _| table != dropped);
        }
        Ok(())
    }

    fn apply_namespace_entry(&mut self, data: &Value) -> Result<()> {
        if let Some(deleted) = data.pointer("/Delete/id").and_then(Value::as_str) {
            self.remove(NAMESPACE_TABLE, deleted.as_bytes().to_vec());
            return Ok(());
        }
        let Some((name, set)) = ["AddOnly", "Update", "Set"]
            .iter()
            .find_map(|name| Some((*name, data.get(*name)?)))
        else {
            return Ok(());
        };
        let set: NamespaceParam = parse_entry_data(set)?;
        let place = (NAMESPACE_TABLE.to_owned(), set.namespace_id.clone().into_bytes());
        let known = self
            .records
            .get(&place)
            .map(|row| Namespace::decode(&**row))
            .transpose();
        let known = known.map_err(|error| corrupt_entry_error(&error))?;
        let is_ignored = match name {
            "AddOnly" => known.is_some() || !self.is_namespace_used(&set.namespace_id),
            "Update" => known.is_none() && !self.is_namespace_used(&set.namespace_id),
            _ => false,
        };
        if is_ignored {
            return Ok(());
        }
        let known = known.unwrap_or_default();
        let row = Namespace {
            id: set.namespace_id,
            name: set.namespace_name.unwrap_or(known.name),
            kind: set.r#type.unwrap_or(known.kind),
        };
        self.records.insert(place, row.encode_to_vec());
        Ok(())
    }

    /// Whether a namespace has a config or an instance. r-nacos treats such a namespace as existing, even if it was
    /// never created.
    fn is_namespace_used(&self, namespace: &str) -> bool {
        let own = format!("\u{2}{namespace}").into_bytes();
        let rows = |table: &str| {
            let first = (table.to_owned(), Vec::new());
            let table = table.to_owned();
            let rows = self.records.range(first..);
            rows.take_while(move |((other, _), _)| *other == table)
        };
        let of_config =
            |key: &[u8]| key.iter().filter(|byte| **byte == 2).count() == 2 && key.ends_with(&own);
        let start = format!("{namespace}\0").into_bytes();
        rows(CONFIG_TABLE).any(|((_, key), _)| of_config(key))
            || rows(INSTANCE_TABLE).any(|((_, key), _)| key.starts_with(&start))
    }

    fn apply_instance_entry(&mut self, data: &Value) -> Result<()> {
        let Some(request) = data.get("req") else {
            return Ok(());
        };
        if let Some(removed) = request.get("RemoveInstance") {
            let key: InstanceKey = parse_entry_data(removed)?;
            let row = Instance {
                ip: key.ip,
                port: key.port,
                namespace: key.namespace_id,
                group: key.group_name,
                service: key.service_name,
                ..Instance::default()
            };
            self.remove(INSTANCE_TABLE, instance_key(&row));
            return Ok(());
        }
        let set = ["RegisterInstance", "UpdateInstance"]
            .iter()
            .find_map(|name| request.pointer(&format!("/{name}/param")));
        let Some(set) = set else { return Ok(()) };
        let set: InstanceParam = parse_entry_data(set)?;
        let row = Instance {
            ip: set.ip,
            port: set.port,
            weight: set.weight,
            enabled: set.enabled,
            healthy: set.healthy,
            ephemeral: set.ephemeral,
            metadata: set.metadata,
            namespace: set.namespace_id,
            group: set.group_name,
            service: set.service_name,
            cluster: set.cluster_name,
        };
        let place = (INSTANCE_TABLE.to_owned(), instance_key(&row));
        self.records.insert(place, row.encode_length_delimited_to_vec());
        Ok(())
    }
}

/// The key of an instance. In r-nacos, a service has at most one instance per address.
fn instance_key(row: &Instance) -> Vec<u8> {
    let Instance {
        ip,
        port,
        namespace,
        group,
        service,
        ..
    } = row;
    format!("{namespace}\0{group}\0{service}\0{ip}\0{port}").into_bytes()
}

fn parse_entry_data<'de, T: Deserialize<'de>>(data: &'de Value) -> Result<T> {
    T::deserialize(data).map_err(|error| corrupt_entry_error(&error))
}

fn corrupt_entry_error(error: &dyn std::fmt::Display) -> SourceError {
    SourceError::Unreadable(format!("failed to parse a log entry: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn update_renames_only_existing_namespace() {
        let rename = |id: &str| {
            let namespace = serde_json::json!({"namespace_id": id, "namespace_name": "Team", "type": "2"});
            serde_json::json!({"Normal": {"data": {"NamespaceReq": {"Update": namespace}}}}).to_string()
        };
        let config = r#"{"Normal":{"data":{"ConfigSet":{"key":"d\u0002g\u0002a","value":"x"}}}}"#;
        let mut replay = ReplayState::default();
        for entry in [&rename("a"), config, &rename("b")] {
            replay.apply(entry.as_bytes()).expect("an entry");
        }
        let namespaces = |replay: &ReplayState| {
            let names = replay
                .records
                .keys()
                .filter(|(table, _)| table == NAMESPACE_TABLE);
            names.map(|(_, id)| id.clone()).collect::<Vec<_>>()
        };
        assert!(namespaces(&replay).is_empty());
        replay.apply(rename("a").as_bytes()).expect("an entry");
        assert_eq!(namespaces(&replay), [b"a"]);
    }
}
