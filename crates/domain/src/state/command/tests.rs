//! Encoding of commands: round trips, damaged bytes, and a fixture that must remain readable.

use std::sync::Arc;

use bytes::Bytes;
use proto::command as wire;
use raft::{Boot, Incarnation, Index, NodeId};

use super::config::publish_from_wire;
use super::*;
use crate::config::provenance::ChangeSource;
use crate::config::{GrayError, GrayRule, PublishPrecondition, RuleKind, VersionSelector};
use crate::model::{ConfigType, Endpoint, Md5, OperationId, ServiceKey};
use crate::naming::{
    ClusterMetadata, Instance, Metadata, MetadataPatch, OverridePatch, ServiceMetadata, StoredInstance,
};
use crate::secret::{
    EncryptedValue, KeyFingerprint, PinRequest, PinnedVersion, Secret, SecretId, SecretVersion,
};
use crate::state::tests::support::with_level;
use crate::state::{FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MIN};

/// Every kind of command with every field set, by name.
fn all_commands() -> Vec<(&'static str, Command)> {
    let key = ConfigKey::new(&NamespaceId::new("dev"), "DEFAULT_GROUP", "app.yaml");
    let authorship = Authorship {
        now_ms: 1_763_802_000_123,
        user: "nacos".into(),
        ip: "10.0.0.7".into(),
        message: "because".into(),
        history_max: 100,
        ..Authorship::default()
    };
    let full = Publish {
        kind: ConfigType::Yaml,
        app_name: Some("app".into()),
        tags: Some(vec!["a".into(), "b".into()]),
        description: Some("desc".into()),
        purpose: Some("use".into()),
        effect: Some("effect".into()),
        schema: Some("schema".into()),
        encrypted_data_key: "key".into(),
        precondition: PublishPrecondition::Md5(Md5::of(b"before")),
        ..Publish::new(key.clone(), "a: 1", authorship.clone())
    };
    let wanted = NamespaceFields {
        id: NamespaceId::new("dev"),
        name: "Dev".into(),
        description: "d".into(),
        now_ms: 1_763_802_000_123,
    };
    let with_secrets = secret_commands(&key);
    let of_level_6 = level_6_commands(&key);
    let removal = Removal {
        key: key.clone(),
        gray_name: None,
        authorship: authorship.clone(),
    };
    vec![
        ("open-session", Command::OpenSession),
        ("put-full", Command::ConfigPut(Box::new(full.clone()))),
        (
            "put-plain",
            Command::ConfigPut(Box::new(Publish::new(key.clone(), "x", Authorship::default()))),
        ),
        (
            "put-no-tags",
            Command::ConfigPut(Box::new(Publish {
                tags: Some(vec![]),
                ..full.clone()
            })),
        ),
        (
            "put-beta",
            Command::ConfigPut(Box::new(Publish {
                version: VersionSelector::beta("10.0.0.1,10.0.0.2"),
                ..full
            })),
        ),
        ("remove", Command::ConfigRemove(removal.clone())),
        (
            "remove-tag",
            Command::ConfigRemove(Removal {
                gray_name: Some("tag_t1".into()),
                ..removal
            }),
        ),
        (
            "remove-batch",
            Command::ConfigRemoveBatch {
                configs: vec![(key.clone(), ConfigId(4_096)), (key, ConfigId(7))],
                authorship,
            },
        ),
        ("namespace-create", Command::NamespaceCreate(wanted.clone())),
        ("namespace-update", Command::NamespaceUpdate(wanted)),
        (
            "namespace-delete",
            Command::NamespaceDelete(NamespaceId::new("dev")),
        ),
        (
            "trim-history",
            Command::TrimHistory {
                before_ms: 1_763_000_000_000,
                rows_max: 1_000,
                retained: None,
            },
        ),
        ("raise-feature-level", Command::RaiseFeatureLevel(1)),
    ]
    .into_iter()
    .chain(naming_commands())
    .chain(with_secrets)
    .chain(of_level_6)
    .chain(push_commands())
    .chain(link_commands())
    .collect()
}

fn link_commands() -> Vec<(&'static str, Command)> {
    let link = Link {
        parent: NamespaceId::new("common"),
        services: true,
    };
    let command = |link| Command::NamespaceLink {
        id: NamespaceId::new("dev"),
        link,
    };
    vec![
        ("level-9-link", command(Some(link))),
        ("level-9-unlink", command(None)),
    ]
}

fn push_commands() -> Vec<(&'static str, Command)> {
    let key = ConfigKey::new(&NamespaceId::new("dev"), "DEFAULT_GROUP", "app.yaml");
    let authorship = Authorship {
        source: ChangeSource::Push,
        ..Authorship::default()
    };
    let publish = Publish::new(key.clone(), "x", authorship);
    let adoption = Command::ConfigAdopt {
        revisions: vec![(key, 4_096)],
        source: ChangeSource::ReadOnlyPush,
    };
    vec![
        ("level-9-push", Command::ConfigPut(Box::new(publish))),
        ("level-9-adoption", adoption),
    ]
}

fn secret_commands(key: &ConfigKey) -> Vec<(&'static str, Command)> {
    let version = SecretVersion {
        number: 3,
        value: EncryptedValue {
            key: KeyFingerprint([1; 8]),
            nonce: [2; 12],
            ciphertext: vec![3; 20].into(),
        },
        created_ms: 1_763_802_000_123,
        user: "nacos".into(),
    };
    let secret = Secret {
        versions: vec![version.clone()],
        released: 3,
        reverted: 0,
    };
    let edit = |edit| Command::Secret(Box::new((SecretId::new(&NamespaceId::new("dev"), "db"), edit)));
    let pins = [
        ("a", PinnedVersion::Current),
        ("b", PinnedVersion::CurrentOrReleased),
        ("c", PinnedVersion::Exact(3)),
        ("d", PinnedVersion::AtLeast(4)),
    ];
    let publish = Publish {
        secrets: pins
            .map(|(name, version)| PinRequest {
                name: name.into(),
                version,
            })
            .into(),
        ..Publish::new(key.clone(), "x", Authorship::default())
    };
    vec![
        ("secret-put", edit(SecretEdit::Put(version))),
        ("secret-copy", edit(SecretEdit::Copy(secret))),
        ("secret-remove", edit(SecretEdit::Remove)),
        ("secret-export", edit(SecretEdit::Export(key.clone()))),
        ("put-with-secrets", Command::ConfigPut(Box::new(publish))),
    ]
}

fn level_6_commands(key: &ConfigKey) -> Vec<(&'static str, Command)> {
    use crate::follow::*;
    let [local, remote] = ["a", "b"].map(|name| Fingerprint::of_namespace(name, "d"));
    let base = ItemBase {
        is_registered: false,
        is_distrusted: false,
        held_deletion: None,
        revision: 7,
        synced: Some(Sides {
            local: local.clone(),
            remote: remote.clone(),
        }),
        synced_at: 5,
        pending: Some(PendingWrite {
            after: Some(Sides::both(remote)),
            fields: vec![Field::NAME],
            at_ms: 9,
        }),
        conflict: Some(Md5([1; 16])),
        undecided: Some(Sides {
            local: Some(local.clone()),
            remote: None,
        }),
        is_copied: true,
        is_chosen: true,
    };
    let id = RegistryId(3);
    let item = SyncKey::Gray(key.clone(), "beta".into());
    let registry = KnownRegistry {
        id,
        address: "http://old:8848".into(),
        aliases: vec![RegistryId(4)],
        resembles: vec![RegistryId(5)],
        is_carried_over: true,
        used_at: 6,
        dropped_at: 7,
    };
    let updates = vec![
        (item.clone(), Some(base.clone())),
        (SyncKey::Config(key.clone()), None),
    ];
    let guard = SyncGuard {
        registry: id,
        key: item,
        expected: Some(local),
        base,
    };
    let put = Command::ConfigPut(Box::new(Publish::new(key.clone(), "x", Authorship::default())));
    let edit = |edit| Command::Follow(Box::new(edit));
    let secret = SecretId::new(&key.namespace_id(), "db");
    let rotation = crate::config::Rotation::new(&secret, 2, Some(3), 0);
    let open = crate::proposal::Edit::Open {
        reason: "r".into(),
        rules: None,
        time: None,
        subject: None,
        warnings: Vec::new(),
    };
    let proposal = ProposalEdit {
        rotation: Some(rotation.clone()),
        ..open.into()
    };
    let release = SecretEdit::Release(rotation, Authorship::default());
    let safeguarded = ItemBase {
        is_registered: true,
        is_distrusted: true,
        held_deletion: Some(SyncSide::Remote),
        ..ItemBase::default()
    };
    vec![
        ("level-6-rotation", Command::Secret(Box::new((secret, release)))),
        ("level-6-proposed-rotation", Command::Proposal(Box::new(proposal))),
        ("level-6-put-bases", edit(SyncEdit::PutBases(id, updates))),
        ("level-6-put-registry", edit(SyncEdit::PutRegistry(registry))),
        ("level-6-remove-registry", edit(SyncEdit::RemoveRegistry(id))),
        ("level-6-sync-write", Command::SyncWrite(Box::new((guard, put)))),
        (
            "level-7-put-bases",
            edit(SyncEdit::PutBases(
                id,
                vec![(SyncKey::Config(key.clone()), Some(safeguarded))],
            )),
        ),
    ]
}

/// All naming commands.
fn naming_commands() -> Vec<(&'static str, Command)> {
    let service = ServiceKey::new(&NamespaceId::new("dev"), "DEFAULT_GROUP", "orders");
    let endpoint = Endpoint::new("10.0.0.7", 8_080, "c1");
    let metadata: Metadata = [("a", "1"), ("b", "")].into_iter().collect();
    let settings = ServiceMetadata {
        ephemeral: false,
        protect_threshold: 0.5,
        selector: "{\"type\":\"none\"}".into(),
        metadata: metadata.clone(),
        awaits_instances: false,
    };
    let patch = |metadata| {
        Command::Naming(NamingCommand::OverridePut {
            service: service.clone(),
            endpoints: vec![endpoint.clone(), Endpoint::new("10.0.0.8", 0, "")],
            patch: OverridePatch {
                weight: Some(2.5),
                enabled: Some(false),
                metadata,
                ..OverridePatch::default()
            },
        })
    };
    vec![
        (
            "naming-instance-put",
            Command::Naming(NamingCommand::InstancePut {
                service: service.clone(),
                endpoint: endpoint.clone(),
                persistent: StoredInstance {
                    instance: Arc::new(Instance {
                        weight: 3.0,
                        enabled: true,
                        metadata: metadata.clone(),
                        id: None,
                    }),
                    healthy: true,
                },
            }),
        ),
        (
            "naming-instance-remove",
            Command::Naming(NamingCommand::InstanceRemove {
                service: service.clone(),
                endpoint: endpoint.clone(),
            }),
        ),
        (
            "naming-health",
            Command::Naming(NamingCommand::Health(vec![
                (service.clone(), endpoint.clone(), true),
                (service.clone(), Endpoint::new("10.0.0.8", 1, ""), false),
            ])),
        ),
        (
            "naming-service-create",
            Command::Naming(NamingCommand::ServiceCreate {
                service: service.clone(),
                settings: settings.clone(),
            }),
        ),
        (
            "naming-service-put",
            Command::Naming(NamingCommand::ServicePut {
                service: service.clone(),
                settings: ServiceMetadata {
                    ephemeral: true,
                    ..settings
                },
            }),
        ),
        (
            "naming-service-remove",
            Command::Naming(NamingCommand::ServiceRemove(service.clone())),
        ),
        (
            "naming-cluster-put",
            Command::Naming(NamingCommand::ClusterPut {
                service: service.clone(),
                cluster: "c1".into(),
                settings: ClusterMetadata {
                    check_port: 80,
                    use_instance_port: true,
                    checker: "{\"type\":\"TCP\"}".into(),
                    metadata: metadata.clone(),
                },
                ephemeral: true,
            }),
        ),
        ("naming-override-put", patch(MetadataPatch::Set(metadata.clone()))),
        (
            "level-7-override-unset",
            patch(MetadataPatch::Unset([Box::from("a")].into())),
        ),
        ("naming-override-merge", patch(MetadataPatch::Merge(metadata))),
        (
            "naming-override-remove",
            patch(MetadataPatch::Remove([Box::from("a"), Box::from("b")].into())),
        ),
        (
            "naming-override-plain",
            Command::Naming(NamingCommand::OverridePut {
                service: service.clone(),
                endpoints: vec![],
                patch: OverridePatch::default(),
            }),
        ),
        (
            "naming-sweep",
            Command::Naming(NamingCommand::Sweep {
                services: vec![(service.clone(), Index(7))],
                overrides: vec![(service, endpoint, Index(9))],
            }),
        ),
        (
            "naming-switch-put",
            Command::Naming(NamingCommand::SwitchPut {
                name: "check".into(),
                value: "false".into(),
                expected: None,
            }),
        ),
    ]
}

fn operation() -> OperationId {
    OperationId {
        node: NodeId(3),
        incarnation: Incarnation(0xdead_beef_0bad_cafe),
        boot: Boot(4),
        counter: 70_000,
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn commands_round_trip() {
    for (name, command) in all_commands() {
        let bytes = command.encode(operation(), 69_000);
        let envelope = Envelope::decode(&bytes).expect(name);
        let expected = Envelope {
            operation: Some(operation()),
            low_watermark: 69_000,
            level: match command {
                Command::OpenSession | Command::RaiseFeatureLevel(_) => FEATURE_LEVEL_MIN,
                _ if name.starts_with("level-10") => 10,
                _ => FEATURE_LEVEL_FLOOR,
            },
            author: None,
            access_revision: None,
            command: Ok(command),
        };
        assert_eq!(envelope, expected, "{name}");
    }
}

#[test]
fn empty_string_differs_from_missing() {
    let key = ConfigKey::new(&NamespaceId::new("dev"), "g", "d");
    let missing = Publish::new(key, "x", Authorship::default());
    let empty = Publish {
        schema: Some(String::new()),
        ..missing.clone()
    };
    for publish in [missing, empty] {
        let command = Command::ConfigPut(Box::new(publish));
        let envelope = Envelope::decode(&command.encode(operation(), 0)).expect("an envelope");
        assert_eq!(envelope.command, Ok(command));
    }
}

/// Encodes a command with the feature level that the fixture has recorded for it.
fn encode_as_recorded(name: &str, command: &Command) -> Bytes {
    let level = if name.starts_with("level-9") {
        9
    } else if name.starts_with("level-7") {
        7
    } else if name.starts_with("level-6") {
        6
    } else if name.contains("secret") {
        5
    } else {
        1
    };
    with_level(&command.encode(operation(), 69_000), level)
}

/// Logs and peers of earlier versions must remain readable, so the bytes in this fixture never change. Run with
/// `REWRITE=1` to append a new kind of command; existing lines must not differ afterwards.
#[test]
fn encoding_matches_fixture() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/state/command/fixtures/v1.txt");
    let fresh: String = all_commands()
        .iter()
        .map(|(name, command)| format!("{name} {}\n", hex(&encode_as_recorded(name, command))))
        .collect();
    if std::env::var_os("REWRITE").is_some() {
        std::fs::write(path, &fresh).expect("writes the fixture");
    }
    let checked_in = std::fs::read_to_string(path).expect("the fixture");
    assert_eq!(checked_in, fresh);
}

#[test]
fn truncation_and_bit_flips_do_not_panic() {
    for (name, command) in all_commands() {
        let bytes = command.encode(operation(), 69_000);
        let whole = Envelope::decode(&bytes).expect(name);
        for end in 0..bytes.len() {
            // Bytes truncated at a field boundary may still decode, but to a different command.
            if let Ok(envelope) = Envelope::decode(&bytes.slice(..end)) {
                assert_ne!(envelope, whole, "{name} {end}");
            }
        }
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            drop(Envelope::decode(&Bytes::from(flipped)));
        }
    }
}

#[test]
fn invalid_values_are_malformed() {
    let origin = Some(wire::Origin::default());
    let key = |data_id: &str| {
        Some(wire::ConfigKey {
            namespace: String::new(),
            group: "g".into(),
            data_id: data_id.into(),
        })
    };
    let put = wire::ConfigPut {
        key: key("d"),
        md5: Bytes::from_static(&[0; 16]),
        origin: origin.clone(),
        ..wire::ConfigPut::default()
    };
    assert!(publish_from_wire(put.clone()).is_ok());
    let long = "d".repeat(super::super::KEY_BYTES_MAX);
    let impossible = [
        wire::ConfigPut {
            key: None,
            ..put.clone()
        },
        wire::ConfigPut {
            key: key(""),
            ..put.clone()
        },
        wire::ConfigPut {
            key: key("a\0b"),
            ..put.clone()
        },
        wire::ConfigPut {
            key: key(&long),
            ..put.clone()
        },
        wire::ConfigPut {
            md5: Bytes::from_static(&[0; 15]),
            ..put.clone()
        },
        wire::ConfigPut {
            cas_md5: Some(Bytes::new()),
            ..put.clone()
        },
        wire::ConfigPut {
            origin: None,
            ..put.clone()
        },
        wire::ConfigPut {
            r#type: 99,
            ..put.clone()
        },
        wire::ConfigPut {
            content: Bytes::from_static(&[0xff]),
            ..put.clone()
        },
        wire::ConfigPut {
            variant: Some(wire::Variant::default()),
            ..put
        },
    ];
    for put in impossible {
        assert!(
            matches!(publish_from_wire(put.clone()), Err(CommandError::Malformed(_))),
            "{put:?}"
        );
    }
    let numbered = wire::Numbered { key: key("d"), id: 1 };
    let batch = wire::ConfigRemoveBatch {
        configs: vec![numbered; REMOVE_BATCH_MAX + 1],
        origin,
    };
    let batch = wire::envelope::Command::ConfigRemoveBatch(batch);
    assert!(matches!(
        Command::from_wire(batch),
        Err(CommandError::Malformed(_))
    ));
}

#[test]
fn invalid_naming_values_are_malformed() {
    use wire::envelope::Command as Wire;
    let service = wire::ServiceKey {
        namespace: String::new(),
        group: "g".into(),
        name: "s".into(),
    };
    let endpoint = wire::Endpoint {
        ip: "10.0.0.1".into(),
        port: 80,
        cluster: "c".into(),
    };
    let put = wire::NamingInstancePut {
        service: Some(service.clone()),
        endpoint: Some(endpoint.clone()),
        instance: Some(wire::Instance::default()),
    };
    let with_service = |service| wire::NamingInstancePut {
        service,
        ..put.clone()
    };
    let with_endpoint = |endpoint| wire::NamingInstancePut {
        endpoint,
        ..put.clone()
    };
    let with_weight = |weight| wire::NamingInstancePut {
        instance: Some(wire::Instance {
            weight,
            ..wire::Instance::default()
        }),
        ..put.clone()
    };
    let long = "s".repeat(super::super::KEY_BYTES_MAX);
    let name = |name: &str| {
        Some(wire::ServiceKey {
            name: name.into(),
            ..service.clone()
        })
    };
    let group = Some(wire::ServiceKey {
        group: "a@@b".into(),
        ..service.clone()
    });
    let at = |ip: &str, port, cluster: &str| {
        Some(wire::Endpoint {
            ip: ip.into(),
            port,
            cluster: cluster.into(),
        })
    };
    let mut impossible: Vec<Wire> = [
        with_service(None),
        with_service(name("")),
        with_service(name("a\0")),
        with_service(name(&long)),
        with_service(group),
        with_endpoint(None),
        with_endpoint(at("", 1, "c")),
        with_endpoint(at("ip", 1, "")),
        with_endpoint(at("a\0b", 1, "c")),
        with_endpoint(at("ip", 65_536, "c")),
        with_weight(f64::NAN),
        with_weight(f64::INFINITY),
        with_weight(-1.0),
        wire::NamingInstancePut {
            instance: None,
            ..put.clone()
        },
    ]
    .map(Wire::NamingInstancePut)
    .into();
    let result = wire::HealthResult {
        service: Some(service.clone()),
        endpoint: Some(endpoint.clone()),
        healthy: true,
    };
    impossible.push(Wire::NamingHealth(wire::NamingHealth {
        results: vec![result; NAMING_BATCH_MAX + 1],
    }));
    impossible.push(Wire::NamingOverridePut(wire::NamingOverridePut {
        service: Some(service.clone()),
        endpoints: vec![endpoint; NAMING_BATCH_MAX + 1],
        ..wire::NamingOverridePut::default()
    }));
    for (name, bytes) in [("", 1), ("a\0", 1), ("check", NAMING_SWITCH_BYTES_MAX + 1)] {
        impossible.push(Wire::NamingSwitchPut(wire::NamingSwitchPut {
            expected_md5: None,
            name: name.to_owned(),
            value: "v".repeat(bytes),
        }));
    }
    impossible.push(Wire::NamingServicePut(wire::NamingServicePut {
        service: Some(service),
        settings: Some(wire::ServiceSettings {
            protect_threshold: f64::NAN,
            ..wire::ServiceSettings::default()
        }),
    }));
    assert!(Command::from_wire(Wire::NamingInstancePut(put.clone())).is_ok());
    for command in impossible {
        let read = Command::from_wire(command.clone());
        assert!(matches!(read, Err(CommandError::Malformed(_))), "{command:?}");
    }
}

/// Older servers proposed `tagv2` gray rules without supporting them, and rejected them during apply.
#[test]
fn tagv2_gray_rules_are_unknown_in_old_log() {
    let version = VersionSelector::Gray {
        name: "v".into(),
        rule: GrayRule {
            kind: RuleKind::LabelTerms,
            ..GrayRule::tag("region=hz")
        },
    };
    let authorship = Authorship::default();
    let publish = Publish {
        version,
        ..Publish::new(ConfigKey::new(&NamespaceId::default(), "g", "d"), "c", authorship)
    };
    let bytes = Command::ConfigPut(Box::new(publish)).encode(operation(), 0);
    let at_level = |level: u32| {
        let bytes = with_level(&bytes, level);
        match Envelope::decode(&bytes).expect("an envelope").command {
            Ok(Command::ConfigPut(publish)) => match publish.version {
                VersionSelector::Gray { rule, .. } => rule.check(),
                VersionSelector::Stable => panic!("a variant"),
            },
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(at_level(FEATURE_LEVEL_FLOOR), Ok(()));
    assert_eq!(at_level(3), Ok(()));
    assert_eq!(at_level(2), Err(GrayError::RuleKind));
}
