//! The items of a run, their values, and how users read and write them in rnacos.

use std::collections::BTreeMap;
use std::sync::Arc;

use domain::config::{Authorship, Publish, Removal, VersionSelector};
use domain::model::{ConfigKey, ConfigType, Endpoint, NamespaceId, ServiceKey};
use domain::namespace::NamespaceFields;
use domain::naming::{Instance, MetadataPatch, OverridePatch, ServiceMetadata, StoredInstance};
use domain::state::{Command, NamingCommand};
use rand::RngExt as _;
use rand::rngs::StdRng;
use rnacos::server::simulation::SimulatedNode;

pub(super) use crate::harness::pick;

pub(super) const GROUP: &str = "G";
pub(super) const IP: &str = "192.0.2.1";
/// The config that can have a beta version.
pub(super) const WITH_BETA: &str = "k1";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// The namespace `dev`.
    Namespace,
    /// Tenant and Data ID.
    Config(&'static str, &'static str),
    Beta,
    /// The settings of the service `db`, unless they are the defaults.
    Service,
    /// A persistent instance of `db`, by port.
    Instance(u16),
}

pub(super) const CHANGING: [Key; 7] = [
    Key::Namespace,
    Key::Config("", "a"),
    Key::Config("dev", "b"),
    Key::Beta,
    Key::Service,
    Key::Instance(1),
    Key::Instance(2),
];
/// These make a copy of Nacos resemble the original, and let some deletions pass the hold on mass deletions.
pub(super) const CONSTANT: [Key; 5] = [
    Key::Config("", WITH_BETA),
    Key::Config("", "k2"),
    Key::Config("", "k3"),
    Key::Instance(8),
    Key::Instance(9),
];

pub(super) type Fields = BTreeMap<&'static str, String>;
/// `None` if the item does not exist.
pub(super) type Value = Option<Fields>;

pub(super) fn all_keys() -> impl Iterator<Item = Key> {
    CHANGING.into_iter().chain(CONSTANT)
}

impl Key {
    /// The fields, with the values that users choose from.
    pub(super) fn fields(self) -> &'static [(&'static str, &'static [&'static str])] {
        match self {
            Key::Namespace => &[("name", &["n1", "n2", "n3"])],
            Key::Config(..) => &[
                ("content", &["1", "2", "3"]),
                ("type", &["text", "json"]),
                ("desc", &["", "d1", "d2"]),
            ],
            Key::Beta => &[("content", &["4", "5", "6"])],
            Key::Service => &[("protectThreshold", &["0.25", "0.5", "0.75"])],
            Key::Instance(_) => &[
                ("weight", &["1", "2", "3"]),
                ("enabled", &["true", "false"]),
                ("zone", &["x", "y"]),
            ],
        }
    }

    pub(super) fn with_values<const N: usize>(self, values: [&str; N]) -> Fields {
        self.fields()
            .iter()
            .map(|(name, _)| *name)
            .zip(values.map(str::to_owned))
            .collect()
    }

    pub(super) fn first_value(self) -> Fields {
        self.fields()
            .iter()
            .map(|(name, values)| (*name, values[0].to_owned()))
            .collect()
    }

    /// Deletes the item, or creates it, or changes a field.
    pub(super) fn edit(self, before: Value, random: &mut StdRng) -> Value {
        if before.is_some() && random.random_bool(0.25) {
            return None;
        }
        let mut fields = before.unwrap_or_else(|| self.first_value());
        let (name, values) = if random.random_bool(0.5) {
            self.fields()[0]
        } else {
            pick(random, self.fields())
        };
        fields.insert(name, pick(random, values).to_owned());
        Some(fields)
    }

    /// The text by which the output of a command names the item.
    pub(super) fn label(self) -> String {
        match self {
            Key::Namespace => "namespace dev".to_owned(),
            Key::Config(_, id) => format!("/{GROUP}/{id}"),
            Key::Beta => "variant beta".to_owned(),
            Key::Service => format!("service public/{GROUP}/db"),
            Key::Instance(port) => format!("{IP}:{port}"),
        }
    }

    pub(super) fn config_key(self) -> ConfigKey {
        let (tenant, id) = if let Key::Config(tenant, id) = self {
            (tenant, id)
        } else {
            ("", WITH_BETA)
        };
        ConfigKey::new(&NamespaceId::new(tenant), GROUP, id)
    }

    pub(super) fn read(self, node: &SimulatedNode) -> Value {
        let registry = &node.services.naming.registry;
        let text = |content: &[u8]| String::from_utf8_lossy(content).into_owned();
        Some(match self {
            Key::Namespace => self.with_values([&node.services.namespaces.get("dev").ok()?.name]),
            Key::Config(..) => {
                let it = node.state.get(&self.config_key())?;
                let description = it.attributes.description.as_deref().unwrap_or_default();
                self.with_values([&text(&it.content), it.attributes.kind.as_str(), description])
            }
            Key::Beta => self.with_values([&text(
                &node.state.gray_version(&self.config_key(), "beta")?.content,
            )]),
            Key::Service => {
                let threshold = registry.describe(&service())?.settings.protect_threshold;
                self.with_values([&(threshold > 0.0).then(|| threshold.to_string())?])
            }
            Key::Instance(port) => {
                let it = registry
                    .instance(&service(), &Endpoint::new(IP, port, "DEFAULT"))
                    .ok()?
                    .instance;
                self.with_values([
                    &it.weight.to_string(),
                    &it.enabled.to_string(),
                    it.metadata.get("zone").unwrap_or_default(),
                ])
            }
        })
    }

    /// The command that writes a value. With `updates`, an instance gets an override instead of a registration.
    pub(super) fn command(self, value: &Value, updates: bool) -> Command {
        let (key, authorship) = (
            self.config_key(),
            Authorship {
                history_max: 1_000,
                ..Authorship::default()
            },
        );
        let id = NamespaceId::new("dev");
        match (self, value) {
            (Key::Namespace, None) => Command::NamespaceDelete(id),
            (Key::Namespace, Some(it)) => {
                let fields = NamespaceFields {
                    id,
                    name: it["name"].clone(),
                    description: String::new(),
                    now_ms: 0,
                };
                if updates {
                    Command::NamespaceUpdate(fields)
                } else {
                    Command::NamespaceCreate(fields)
                }
            }
            (Key::Config(..) | Key::Beta, None) => Command::ConfigRemove(Removal {
                key,
                gray_name: (self == Key::Beta).then(|| "beta".to_owned()),
                authorship,
            }),
            (Key::Config(..) | Key::Beta, Some(it)) => Command::ConfigPut(Box::new(Publish {
                kind: ConfigType::from_name(it.get("type").map_or("text", String::as_str)),
                description: it.get("desc").cloned(),
                version: if self == Key::Beta {
                    VersionSelector::beta(IP)
                } else {
                    VersionSelector::Stable
                },
                ..Publish::new(key, it["content"].clone(), authorship)
            })),
            (Key::Service, _) => {
                let protect_threshold = value
                    .as_ref()
                    .map_or(0.0, |it| it["protectThreshold"].parse().expect("a number"));
                let settings = ServiceMetadata {
                    protect_threshold,
                    ephemeral: false,
                    ..ServiceMetadata::default()
                };
                Command::Naming(NamingCommand::ServicePut {
                    service: service(),
                    settings,
                })
            }
            (Key::Instance(port), _) => Command::Naming(instance_command(port, value, updates)),
        }
    }
}

fn instance_command(port: u16, value: &Value, overrides: bool) -> NamingCommand {
    let (service, endpoint) = (service(), Endpoint::new(IP, port, "DEFAULT"));
    let Some(it) = value else {
        return NamingCommand::InstanceRemove { service, endpoint };
    };
    let (weight, enabled) = (it["weight"].parse().expect("a number"), it["enabled"] == "true");
    let metadata = [("zone", it["zone"].as_str())].into_iter().collect();
    if overrides {
        let patch = OverridePatch {
            weight: Some(weight),
            enabled: Some(enabled),
            metadata: MetadataPatch::Merge(metadata),
            ..OverridePatch::default()
        };
        return NamingCommand::OverridePut {
            service,
            endpoints: vec![endpoint],
            patch,
        };
    }
    let persistent = StoredInstance {
        instance: Arc::new(Instance {
            weight,
            enabled,
            metadata,
            id: None,
        }),
        healthy: true,
    };
    NamingCommand::InstancePut {
        service,
        endpoint,
        persistent,
    }
}

fn service() -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), GROUP, "db")
}
