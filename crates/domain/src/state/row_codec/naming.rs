//! Rows of services, clusters, instances, overrides and switches.

use bytes::{BufMut, Bytes};
use prost::Message;
use proto::tables as wire;
use raft::Index;
use storage::Table;

use super::{RowError, row_error};
use crate::model::{Endpoint, ServiceKey};
use crate::naming::{ClusterMetadata, InstanceOverride, ServiceMetadata, StoredInstance};
use crate::state::command::{
    cluster_from_wire, cluster_to_wire, instance_from_wire, instance_to_wire, metadata_from_wire,
    metadata_to_wire, service_from_wire, service_to_wire,
};

pub(in crate::state) use crate::kinds::tables::{CLUSTERS, INSTANCES, OVERRIDES, SERVICES, SWITCHES};

/// The tables that store replicated service discovery data.
pub(in crate::state) const TABLES: [Table; 5] = [SERVICES, CLUSTERS, INSTANCES, OVERRIDES, SWITCHES];

const SERVICES_TABLE_NAME: &str = "naming services";
const CLUSTERS_TABLE_NAME: &str = "naming clusters";
const INSTANCES_TABLE_NAME: &str = "naming instances";
const OVERRIDES_TABLE_NAME: &str = "naming overrides";
const SWITCHES_TABLE_NAME: &str = "naming switches";

/// Common key prefix of the cluster, instance and override rows of a service. No key of another service begins with it.
pub(in crate::state) fn service_key_prefix(service: &ServiceKey) -> Vec<u8> {
    let mut key = Vec::with_capacity(service.as_bytes().len() + 32);
    key.put_slice(service.as_bytes());
    key.put_u8(0);
    key
}

pub(in crate::state) fn cluster_key(service: &ServiceKey, cluster: &str) -> Vec<u8> {
    let mut key = service_key_prefix(service);
    key.put_slice(cluster.as_bytes());
    key
}

pub(in crate::state) fn endpoint_key(service: &ServiceKey, endpoint: &Endpoint) -> Vec<u8> {
    let mut key = service_key_prefix(service);
    key.put_slice(endpoint.ip.as_bytes());
    key.put_u8(0);
    key.put_u16(endpoint.port);
    key.put_slice(endpoint.cluster.as_bytes());
    key
}

pub(in crate::state) fn read_service_key(key: &[u8]) -> Result<ServiceKey, RowError> {
    ServiceKey::from_bytes(key).ok_or_else(|| row_error(SERVICES_TABLE_NAME)("malformed row key"))
}

pub(in crate::state) fn read_cluster_key(key: &[u8]) -> Result<(ServiceKey, &str), RowError> {
    let (service, cluster) = split_service_key(key, CLUSTERS_TABLE_NAME)?;
    let cluster = std::str::from_utf8(cluster).map_err(row_error(CLUSTERS_TABLE_NAME))?;
    Ok((service, cluster))
}

pub(in crate::state) fn read_instance_key(key: &[u8]) -> Result<(ServiceKey, Endpoint), RowError> {
    read_endpoint_key(key, INSTANCES_TABLE_NAME)
}

pub(in crate::state) fn read_override_key(key: &[u8]) -> Result<(ServiceKey, Endpoint), RowError> {
    read_endpoint_key(key, OVERRIDES_TABLE_NAME)
}

fn read_endpoint_key(key: &[u8], table: &'static str) -> Result<(ServiceKey, Endpoint), RowError> {
    let malformed = || row_error(table)("malformed row key");
    let (service, endpoint) = split_service_key(key, table)?;
    let zero = endpoint
        .iter()
        .position(|&byte| byte == 0)
        .ok_or_else(malformed)?;
    let (ip, rest) = endpoint.split_at(zero);
    let Some((&[_, high, low], cluster)) = rest.split_first_chunk() else {
        return Err(malformed());
    };
    let endpoint = Endpoint {
        ip: std::str::from_utf8(ip).map_err(row_error(table))?.into(),
        port: u16::from_be_bytes([high, low]),
        cluster: std::str::from_utf8(cluster).map_err(row_error(table))?.into(),
    };
    Ok((service, endpoint))
}

/// Splits a row key into the service and the rest. The first zero byte ends the namespace, the second one the service.
fn split_service_key<'a>(key: &'a [u8], table: &'static str) -> Result<(ServiceKey, &'a [u8]), RowError> {
    let malformed = || row_error(table)("malformed row key");
    let mut zeros = key.iter().enumerate().filter(|(_, byte)| **byte == 0);
    let (end, _) = zeros.nth(1).ok_or_else(malformed)?;
    let (service, rest) = key.split_at(end);
    let service = ServiceKey::from_bytes(service).ok_or_else(malformed)?;
    Ok((service, rest.get(1..).unwrap_or_default()))
}

pub(in crate::state) fn encode_service(set: &ServiceMetadata, changed: Index) -> Bytes {
    let row = wire::NamingServiceRow {
        settings: Some(service_to_wire(set)),
        changed_index: changed.0,
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_service(row: Bytes) -> Result<(ServiceMetadata, Index), RowError> {
    let row = wire::NamingServiceRow::decode(row).map_err(row_error(SERVICES_TABLE_NAME))?;
    let set = service_from_wire(row.settings).map_err(row_error(SERVICES_TABLE_NAME))?;
    Ok((set, Index(row.changed_index)))
}

pub(in crate::state) fn encode_cluster(set: &ClusterMetadata) -> Bytes {
    let row = wire::NamingClusterRow {
        settings: Some(cluster_to_wire(set)),
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_cluster(row: Bytes) -> Result<ClusterMetadata, RowError> {
    let row = wire::NamingClusterRow::decode(row).map_err(row_error(CLUSTERS_TABLE_NAME))?;
    cluster_from_wire(row.settings).map_err(row_error(CLUSTERS_TABLE_NAME))
}

pub(in crate::state) fn encode_instance(persistent: &StoredInstance) -> Bytes {
    let row = wire::NamingInstanceRow {
        instance: Some(instance_to_wire(persistent)),
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_instance(row: Bytes) -> Result<StoredInstance, RowError> {
    let row = wire::NamingInstanceRow::decode(row).map_err(row_error(INSTANCES_TABLE_NAME))?;
    instance_from_wire(row.instance).map_err(row_error(INSTANCES_TABLE_NAME))
}

pub(in crate::state) fn encode_instance_override(set: &InstanceOverride, changed: Index) -> Bytes {
    let row = wire::NamingOverrideRow {
        weight: set.weight,
        enabled: set.enabled,
        metadata: metadata_to_wire(&set.metadata),
        hidden: set.hidden.iter().map(|name| name.to_string()).collect(),
        changed_index: changed.0,
        until_ms: set.until_ms,
        maintenance: set.is_maintenance,
        was_enabled: set.was_enabled,
        inherited: set.is_inherited,
    };
    row.encode_to_vec().into()
}

/// The name and value of a naming switch.
pub(in crate::state) type NamingSwitch = (Box<str>, Box<str>);

/// Encodes the value of a switch. The row key is the switch name.
pub(in crate::state) fn encode_switch(value: &str) -> Bytes {
    let row = wire::NamingSwitchRow {
        value: value.to_owned(),
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_switch(key: &[u8], row: Bytes) -> Result<NamingSwitch, RowError> {
    let name = std::str::from_utf8(key).map_err(row_error(SWITCHES_TABLE_NAME))?;
    let row = wire::NamingSwitchRow::decode(row).map_err(row_error(SWITCHES_TABLE_NAME))?;
    Ok((name.into(), row.value.into()))
}

pub(in crate::state) fn read_instance_override(row: Bytes) -> Result<(InstanceOverride, Index), RowError> {
    let row = wire::NamingOverrideRow::decode(row).map_err(row_error(OVERRIDES_TABLE_NAME))?;
    let set = InstanceOverride {
        weight: row.weight,
        enabled: row.enabled,
        metadata: metadata_from_wire(row.metadata),
        hidden: row.hidden.into_iter().map(String::into_boxed_str).collect(),
        until_ms: row.until_ms,
        is_maintenance: row.maintenance,
        was_enabled: row.was_enabled,
        is_inherited: row.inherited,
    };
    Ok((set, Index(row.changed_index)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::NamespaceId;

    #[test]
    fn keys_round_trip_and_preserve_order() {
        let public = ServiceKey::new(&NamespaceId::default(), "g", "s");
        let dev = ServiceKey::new(&NamespaceId::new("dev"), "g", "s");
        let longer = ServiceKey::new(&NamespaceId::new("dev"), "g", "s2");
        let mut places = Vec::new();
        for service in [&public, &dev, &longer] {
            for (ip, port, cluster) in [
                ("10.0.0.1", 0, "c"),
                ("10.0.0.1", 256, "b"),
                ("10.0.0.1", 256, "c"),
                ("10.0.0.10", 65_535, "c"),
            ] {
                places.push((service.clone(), Endpoint::new(ip, port, cluster)));
            }
        }
        let keys: Vec<_> = places
            .iter()
            .map(|(service, endpoint)| endpoint_key(service, endpoint))
            .collect();
        assert!(places.is_sorted() && keys.is_sorted());
        for (key, place) in keys.iter().zip(&places) {
            assert_eq!(read_instance_key(key).as_ref(), Ok(place));
            assert!(key.starts_with(&service_key_prefix(&place.0)));
        }
        assert!(!service_key_prefix(&longer).starts_with(&service_key_prefix(&dev)));
        let key = cluster_key(&dev, "c1");
        assert_eq!(read_cluster_key(&key), Ok((dev, "c1")));
    }

    #[test]
    fn truncated_keys_and_rows_do_not_panic() {
        let service_key = ServiceKey::new(&NamespaceId::new("dev"), "g", "s");
        let key = endpoint_key(&service_key, &Endpoint::new("10.0.0.1", 80, "c"));
        for end in 0..key.len() {
            drop(read_override_key(&key[..end]));
            drop(read_cluster_key(&key[..end]));
            drop(read_service_key(&key[..end]));
        }
        assert!(read_instance_key(b"dev\0g@@s\0ip\0\0").is_err(), "half a port");
        assert!(read_instance_key(b"dev\0gs\0ip\0\0\0c").is_err(), "no group");
        let set = InstanceOverride {
            weight: Some(0.5),
            hidden: [Box::from("a")].into(),
            ..InstanceOverride::default()
        };
        let row = encode_instance_override(&set, Index(7));
        assert_eq!(read_instance_override(row.clone()), Ok((set, Index(7))));
        for end in 0..row.len() {
            drop(read_instance_override(row.slice(..end)));
        }
        assert!(read_service(Bytes::new()).is_err(), "settings are missing");
        assert!(read_cluster(Bytes::new()).is_err() && read_instance(Bytes::new()).is_err());
    }
}
