//! Writes an r-nacos export file, which the console of r-nacos imports.

use std::collections::{BTreeSet, HashMap};
use std::io::{self, Write};

use prost::Message;

use super::export_file::MAGIC;
use super::messages::{
    Config, ExportFileHeader, ExportFileRecord, Instance, Namespace, TableName, User, VERSIONS_MAX, Version,
};
use super::role_mapping::Grants;
use crate::item::{self, Item, Operation, SkippedItem, namespace_or_public};
use client::{Attributes, DATA_KEYS_UNSUPPORTED_REASON};

/// The tables of an r-nacos export file. Records refer to them by their 1-based index in this array.
const TABLES: [&str; 4] = [CONFIG_TABLE, NAMESPACE_TABLE, USER_TABLE, INSTANCE_TABLE];
const CONFIG_TABLE: &str = "T_CONFIG";
const NAMESPACE_TABLE: &str = "T_NAMESPACE";
const USER_TABLE: &str = "T_USER";
const INSTANCE_TABLE: &str = "T_NAMING_INSTANCE";

/// The r-nacos type code of a user-created namespace.
const USER_CREATED_NAMESPACE_TYPE: &str = "2";

/// The reason reported when an empty namespace is skipped.
const EMPTY_NAMESPACE_SKIP_REASON: &str = "r-nacos imports a namespace only if it contains a config or a persistent instance; create the namespace in \
     r-nacos";

/// The result of writing an item to an r-nacos export file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ItemWriteResult {
    /// The item was written, except for the listed attributes, which r-nacos cannot store.
    WrittenWithout(Vec<&'static str>),
    /// The item was skipped because r-nacos cannot store it.
    Skipped(SkippedItem),
}

/// Writes an r-nacos export file.
pub struct ExportFileWriter<W> {
    out: W,
    now_ms: u64,
    /// Number of config versions written so far, which is also the ID of the newest one.
    versions: u64,
    /// Service and address of each instance written so far.
    addresses: BTreeSet<(item::ItemName, String, u16)>,
    /// Namespaces of the configs and instances in the file.
    used_namespaces: BTreeSet<String>,
    /// Namespaces that are not written yet.
    namespaces: Vec<item::Namespace>,
    grants: Grants,
}

impl<W: Write> ExportFileWriter<W> {
    /// Starts an r-nacos export file. `now_ms` is Unix time in milliseconds.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn new(mut out: W, now_ms: u64) -> io::Result<ExportFileWriter<W>> {
        out.write_all(MAGIC)?;
        let tables = (1..).zip(TABLES).map(|(id, name)| TableName {
            id,
            name: name.to_owned(),
        });
        let header = ExportFileHeader {
            made_ms: now_ms,
            from: concat!("rnacos_", env!("CARGO_PKG_VERSION")).to_owned(),
            tables: tables.collect(),
            extended: b"{}".to_vec(),
        };
        out.write_all(&header.encode_length_delimited_to_vec())?;
        Ok(ExportFileWriter {
            out,
            now_ms,
            versions: 0,
            addresses: BTreeSet::new(),
            used_namespaces: BTreeSet::new(),
            namespaces: Vec::new(),
            grants: Grants::default(),
        })
    }

    /// Writes an item. Namespaces, users, roles and permissions are deferred until [`ExportFileWriter::finish`].
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write_item(&mut self, item: Item) -> io::Result<Option<ItemWriteResult>> {
        let what = item.label();
        let left = |reason: &str| ItemWriteResult::Skipped(skipped_item(what, reason));
        Ok(Some(match item {
            Item::Namespace(it) => {
                self.namespaces.push(it);
                return Ok(None);
            }
            Item::Config(it) if it.attributes.is_encrypted() => left(DATA_KEYS_UNSUPPORTED_REASON),
            Item::Config(it) => self.write_config(*it)?,
            Item::Gray(_) => left("r-nacos does not support gray releases"),
            Item::Resource(_) => left(super::PROMPTS_AND_SKILLS_UNSUPPORTED),
            Item::Link(_) => left("r-nacos does not support parent namespaces"),
            Item::Service(_) => left("r-nacos does not store service settings"),
            Item::Instance(it) => {
                let address = (it.name.clone(), it.ip.clone(), it.port);
                if self.addresses.insert(address) {
                    self.write_instance(it)?
                } else {
                    left("r-nacos allows only one instance per address and port in a service")
                }
            }
            Item::User(it) => {
                self.grants.users.push(it);
                return Ok(None);
            }
            Item::Role(it) => {
                self.grants.roles.push(it);
                return Ok(None);
            }
            Item::Permission(it) => {
                self.grants.permissions.push(it);
                return Ok(None);
            }
        }))
    }

    /// Writes the namespaces and users, and returns the result for each.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn finish(mut self) -> io::Result<(W, Vec<(String, ItemWriteResult)>)> {
        let now_s = u32::try_from(self.now_ms / 1_000).unwrap_or(u32::MAX);
        let mut done = Vec::new();
        for it in std::mem::take(&mut self.namespaces) {
            let shown = format!("namespace {}", it.id);
            let written = if self.used_namespaces.contains(&it.id) {
                self.write_namespace(it)?
            } else {
                ItemWriteResult::Skipped(skipped_item(shown.clone(), EMPTY_NAMESPACE_SKIP_REASON))
            };
            done.push((shown, written));
        }
        for item::User { user, password } in std::mem::take(&mut self.grants.users) {
            let shown = format!("user {user}");
            let written = match self.grants.r_nacos_access_for_user(&user) {
                Ok((role, flags, allowed)) => {
                    let row = User {
                        name: user.clone(),
                        nickname: user.clone(),
                        created_s: now_s,
                        modified_s: now_s,
                        is_enabled: true,
                        roles: vec![role.to_owned()],
                        password_hash: Some(password),
                        flags: Some(flags),
                        allowed,
                        ..User::default()
                    };
                    let lost = self.grants.has_non_admin_roles(&user).then_some("its role names");
                    self.write_record(USER_TABLE, user.into_bytes(), row.encode_to_vec())?;
                    ItemWriteResult::WrittenWithout(lost.into_iter().collect())
                }
                Err(reason) => ItemWriteResult::Skipped(skipped_item(shown.clone(), &reason)),
            };
            done.push((shown, written));
        }
        self.out.flush()?;
        Ok((self.out, done))
    }

    /// Writes a namespace. r-nacos only renames namespaces that it already knows, so this record must come after a
    /// record in that namespace.
    fn write_namespace(&mut self, it: item::Namespace) -> io::Result<ItemWriteResult> {
        let lost = if it.description.is_empty() {
            Vec::new()
        } else {
            vec!["description"]
        };
        let row = Namespace {
            id: it.id.clone(),
            name: it.name,
            kind: USER_CREATED_NAMESPACE_TYPE.to_owned(),
        };
        self.write_record(NAMESPACE_TABLE, it.id.into_bytes(), row.encode_to_vec())?;
        Ok(ItemWriteResult::WrittenWithout(lost))
    }

    fn write_config(&mut self, it: item::Config) -> io::Result<ItemWriteResult> {
        let kept = Attributes {
            kind: it.attributes.kind.clone(),
            description: it.attributes.description.clone(),
            ..Attributes::default()
        };
        let lost = it.attributes.differing_attribute_names(&kept);
        let mut versions = config_versions(&it, self.now_ms);
        for version in &mut versions {
            self.versions += 1;
            version.id = self.versions;
        }
        let mut key = format!("{}\u{2}{}", it.name.name, it.name.group);
        if !it.name.namespace.is_empty() {
            key = format!("{key}\u{2}{}", it.name.namespace);
        }
        self.used_namespaces.insert(it.name.namespace);
        let given = |text: String| (!text.is_empty()).then_some(text);
        let row = Config {
            content: it.content,
            versions,
            kind: given(kept.kind),
            description: given(kept.description),
        };
        self.write_record(CONFIG_TABLE, key.into_bytes(), row.encode_to_vec())?;
        Ok(ItemWriteResult::WrittenWithout(lost))
    }

    fn write_instance(&mut self, it: item::Instance) -> io::Result<ItemWriteResult> {
        self.used_namespaces.insert(it.name.namespace.clone());
        let row = Instance {
            ip: it.ip,
            port: it.port.into(),
            weight: it.weight as f32,
            enabled: it.enabled,
            healthy: it.healthy,
            ephemeral: false,
            metadata: it.metadata.into_iter().collect::<HashMap<_, _>>(),
            namespace: namespace_or_public(&it.name.namespace).to_owned(),
            group: it.name.group,
            service: it.name.name,
            cluster: Some(it.cluster),
        };
        self.write_record(INSTANCE_TABLE, Vec::new(), row.encode_length_delimited_to_vec())?;
        Ok(ItemWriteResult::WrittenWithout(Vec::new()))
    }

    fn write_record(&mut self, table: &str, key: Vec<u8>, value: Vec<u8>) -> io::Result<()> {
        let table_id = (1..).zip(TABLES).find(|(_, name)| *name == table);
        let record = ExportFileRecord {
            table: String::new(),
            table_id: table_id.map_or(0, |(id, _)| id),
            key,
            value,
        };
        self.out.write_all(&record.encode_length_delimited_to_vec())
    }
}

fn skipped_item(what: String, reason: &str) -> SkippedItem {
    SkippedItem {
        what,
        why: reason.to_owned(),
        is_failure: reason == DATA_KEYS_UNSUPPORTED_REASON,
    }
}

/// The versions of a config; the newest has the current content. r-nacos adds no version for a publish that changes
/// nothing.
fn config_versions(config: &item::Config, now_ms: u64) -> Vec<Version> {
    let mut versions: Vec<Version> = Vec::new();
    let mut add = |content: &str, at_ms: i64, user: &str| {
        if versions.last().is_none_or(|last| last.content != content) {
            versions.push(Version {
                id: 0,
                content: content.to_owned(),
                at_ms,
                user: (!user.is_empty()).then(|| user.to_owned()),
            });
        }
    };
    for (index, change) in config.history.iter().enumerate() {
        // The content that an update published is stored in the next history entry.
        let published = match (change.operation, config.history.get(index + 1)) {
            (Operation::Insert, _) => &change.content,
            (Operation::Delete, _) => continue,
            (Operation::Update, None) => &config.content,
            // This also applies if the next history entry is an insert, because an import republishes the newest
            // version.
            (Operation::Update, Some(next)) => &next.content,
        };
        add(published, change.at_ms, &change.user);
    }
    add(&config.content, i64::try_from(now_ms).unwrap_or(i64::MAX), "");
    let surplus = versions.len().saturating_sub(VERSIONS_MAX);
    versions.drain(..surplus);
    versions
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::r_nacos::export_file::read_export_file;

    #[test]
    fn namespace_is_written_after_its_contents() {
        let namespace = |id: &str| {
            Item::Namespace(item::Namespace {
                id: id.to_owned(),
                name: format!("Team {id}"),
                ..item::Namespace::default()
            })
        };
        let name = item::ItemName {
            namespace: "a".to_owned(),
            group: "g".to_owned(),
            name: "d".to_owned(),
        };
        let config = item::Config {
            name,
            content: "x".to_owned(),
            ..item::Config::default()
        };
        let mut writer = ExportFileWriter::new(Vec::new(), 1).expect("a head");
        for item in [namespace("a"), namespace("b"), Item::Config(Box::new(config))] {
            writer.write_item(item).expect("it is taken");
        }
        let (file, done) = writer.finish().expect("a file");
        assert_eq!(done[0].1, ItemWriteResult::WrittenWithout(Vec::new()));
        assert!(matches!(&done[1], (shown, ItemWriteResult::Skipped(_)) if shown == "namespace b"));
        let mut found = Vec::new();
        let read = read_export_file(&*file, &mut |it| {
            found.push(it);
            Ok(())
        });
        read.expect("it is whole");
        let kinds: Vec<_> = found
            .iter()
            .filter_map(|it| match it {
                item::SourceEvent::Item(item) => Some(item.label()),
                _ => None,
            })
            .collect();
        assert_eq!(kinds, ["config a/g/d", "namespace a"]);
    }
}
