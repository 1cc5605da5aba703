//! `domain::state`: the commands in the Raft log.
//!
//! * Arbitrary bytes decode to an error, or to a command envelope that round-trips. The feature level is an exception,
//!   since a server always writes its own level. All keys in the command can be stored and round-trip.
//! * A generated command round-trips.
//! * Memory usage is bounded by the input size times the worst-case expansion of protobuf decoding.

mod naming;

use bytes::Bytes;
use domain::config::batch::{BatchStep, BatchStepPrecondition};
use domain::config::{
    Authorship, ConfigId, GrayRule, Publish, PublishPrecondition, Removal, RuleKind, VersionSelector,
};
use domain::follow::{
    Field, Fingerprint, ItemBase, PendingWrite, RegistryId, Sides, SyncEdit, SyncGuard, SyncKey,
};
use domain::lock::{Kind, LockEdit, LockKey, LockRequester};
use domain::model::{ConfigKey, ConfigType, Md5, NamespaceId, OperationId};
use domain::namespace::{Link, NamespaceFields};
use domain::secret::{AUTH_TAG_BYTES, EncryptedValue, KeyFingerprint, Secret, SecretId, SecretVersion};
use domain::state::{
    BATCH_STEPS_MAX, Command, CommandError, ENVELOPE_VERSION, Envelope, HistoryRetentionBoundary,
    NamingCommand, REMOVE_BATCH_MAX, SecretEdit, decode_item_base, encode_item_base,
};
use raft::{Boot, Incarnation, NodeId};

use crate::alloc::assert_memory_limit;
use crate::input::FuzzInput;

/// Maximum memory per input byte. An empty list element takes two bytes on the wire and up to 216 bytes in memory.
/// Reallocating a list briefly needs both the old and the new buffer.
const MEMORY_PER_INPUT_BYTE_MAX: usize = 384;

/// Number of command types that the generator can produce.
const COMMAND_KIND_COUNT: usize = 14 + naming::NAMING_COMMAND_KIND_COUNT;

/// Checks that log commands decode without panicking and round-trip.
pub fn check(data: &[u8]) {
    check_raw_bytes(data);
    let mut enveloped = vec![ENVELOPE_VERSION];
    enveloped.extend_from_slice(data);
    check_raw_bytes(&enveloped);
    check_generated_command(data);
    if let Ok((key, base)) = decode_item_base(&String::from_utf8_lossy(data)) {
        assert_eq!(decode_item_base(&encode_item_base(&key, &base)), Ok((key, base)));
    }
}

fn check_raw_bytes(data: &[u8]) {
    let payload = Bytes::copy_from_slice(data);
    let bytes_max = MEMORY_PER_INPUT_BYTE_MAX * data.len() + (4 << 10);
    let decoded = assert_memory_limit("an envelope", bytes_max, || Envelope::decode(&payload));
    let Ok(envelope) = decoded else {
        return;
    };
    let Ok(command) = &envelope.command else { return };
    let operation = envelope.operation.unwrap_or_default();
    let encoded = command.encode(operation, envelope.low_watermark);
    let again = Envelope::decode(&encoded).expect("what was encoded can be read");
    assert_eq!(again.command.as_ref(), Ok(command));
    assert_eq!(again.operation, Some(operation));
    assert_eq!(again.low_watermark, envelope.low_watermark);
    for key in config_keys(command) {
        assert!(key.is_storable(), "{key} cannot be stored");
        assert_eq!(ConfigKey::from_bytes(key.as_bytes()).as_ref(), Some(key));
    }
    for place in naming::names_in_command(command) {
        assert!(place.is_storable(), "{place:?} cannot be stored");
    }
    // Commands written by this version must encode to the same bytes again.
    assert_eq!(command.encode(operation, envelope.low_watermark), encoded);
}

fn config_keys(command: &Command) -> Vec<&ConfigKey> {
    match command {
        Command::ConfigPut(publish) => vec![&publish.key],
        Command::ConfigRemove(removal) => vec![&removal.key],
        Command::ConfigRemoveBatch { configs, .. } => {
            assert!(configs.len() <= REMOVE_BATCH_MAX);
            configs.iter().map(|(key, _)| key).collect()
        }
        Command::ConfigBatch(steps) => {
            assert!(steps.len() <= BATCH_STEPS_MAX);
            steps.iter().map(BatchStep::key).collect()
        }
        Command::Proposal(edit) => edit.steps.iter().map(BatchStep::key).collect(),
        _ => Vec::new(),
    }
}

fn check_generated_command(data: &[u8]) {
    let mut input = FuzzInput::new(data);
    let operation = OperationId {
        node: NodeId(input.read_mostly_small_number()),
        incarnation: Incarnation(input.read_mostly_small_number()),
        boot: Boot(input.read_mostly_small_number()),
        counter: input.read_mostly_small_number(),
    };
    let low_watermark = input.read_mostly_small_number();
    let command = arbitrary_command(&mut input);
    let encoded = command.encode(operation, low_watermark);
    let envelope = Envelope::decode(&encoded).expect("an envelope");
    assert_eq!(
        (envelope.operation, envelope.low_watermark),
        (Some(operation), low_watermark)
    );
    let impossible = config_keys(&command).iter().any(|key| !key.is_storable())
        || naming::names_in_command(&command)
            .iter()
            .any(|place| !place.is_storable())
        || !naming::has_valid_weight_and_threshold(&command)
        || matches!(&command, Command::NamespaceCreate(wanted) if wanted.id.as_str().contains('\0'))
        || matches!(&command, Command::Naming(NamingCommand::SwitchPut { name, .. }) if name.is_empty() || name.contains('\0'));
    match envelope.command {
        Ok(found) => {
            assert!(!impossible);
            assert_eq!(found, command);
        }
        Err(error) => assert!(
            impossible && matches!(error, CommandError::Malformed(_)),
            "{error}"
        ),
    }
}

fn arbitrary_lock_operation(input: &mut FuzzInput<'_>) -> LockEdit {
    let lock = LockKey {
        kind: [Kind::Plain, Kind::Reentrant, Kind::NonReentrant][input.number_below(3)],
        name: format!("lock {}", input.number_below(9)).into(),
    };
    let owner = Box::from(["a", "b"][input.number_below(2)]);
    let requester = LockRequester {
        connection: "c".into(),
        owner: Box::clone(&owner),
    };
    let lease_ms = input.read_u64();
    match input.number_below(5) {
        0 => LockEdit::Acquire {
            lock,
            requester,
            lease_ms,
            wait_ms: input.read_u64(),
        },
        1 => LockEdit::Release { lock, owner },
        2 => LockEdit::Renew {
            lock,
            requester,
            lease_ms,
        },
        3 => LockEdit::CancelWait { lock, owner },
        _ => LockEdit::Expire(vec![(lock, lease_ms); input.number_below(5)]),
    }
}

fn arbitrary_command(input: &mut FuzzInput<'_>) -> Command {
    match input.number_below(COMMAND_KIND_COUNT) {
        0 => Command::OpenSession,
        1 => Command::ConfigPut(Box::new(arbitrary_publish(input))),
        2 => Command::ConfigRemove(Removal {
            key: arbitrary_config_key(input),
            gray_name: input.read_bool().then(|| input.read_string()),
            authorship: arbitrary_authorship(input),
        }),
        3 => Command::ConfigRemoveBatch {
            configs: (0..input.number_below(5))
                .map(|_| {
                    (
                        arbitrary_config_key(input),
                        ConfigId(input.read_mostly_small_number()),
                    )
                })
                .collect(),
            authorship: arbitrary_authorship(input),
        },
        4 => Command::NamespaceCreate(NamespaceFields {
            id: NamespaceId::new(&input.read_string()),
            name: input.read_string(),
            description: input.read_string(),
            now_ms: input.read_u64() as i64,
        }),
        5 => Command::NamespaceUpdate(NamespaceFields {
            id: NamespaceId::new("dev"),
            name: input.read_string(),
            description: input.read_string(),
            now_ms: input.read_u64() as i64,
        }),
        6 if input.read_bool() => Command::NamespaceLink {
            id: NamespaceId::new("dev"),
            link: input.read_bool().then(|| Link {
                parent: NamespaceId::new("common"),
                services: input.read_bool(),
            }),
        },
        6 => Command::NamespaceDelete(NamespaceId::new("dev")),
        7 => Command::TrimHistory {
            before_ms: input.read_u64() as i64,
            rows_max: input.read_u32(),
            retained: input.read_bool().then(|| HistoryRetentionBoundary {
                id: input.read_u64(),
                day: input.read_u64(),
            }),
        },
        8 => Command::RaiseFeatureLevel(input.read_u32()),
        9 => Command::TrimAudit {
            before_ms: input.read_u64() as i64,
            rows_max: input.read_u32(),
        },
        10 => Command::Lock(Box::new(arbitrary_lock_operation(input))),
        kind if kind < 11 + naming::NAMING_COMMAND_KIND_COUNT => naming::arbitrary_command(kind - 11, input),
        kind if kind == COMMAND_KIND_COUNT - 2 => arbitrary_secret_command(input),
        kind if kind == COMMAND_KIND_COUNT - 1 => arbitrary_sync_command(input),
        _ => Command::ConfigBatch(
            (0..input.number_below(5))
                .map(|_| arbitrary_batch_step(input))
                .collect(),
        ),
    }
}

fn arbitrary_sync_command(input: &mut FuzzInput<'_>) -> Command {
    let [local, remote] = [(); 2].map(|()| Fingerprint {
        fields: (0..input.number_below(4))
            .map(|_| (Field(input.read_u64() as u32), input.read_u64()))
            .collect(),
        ..Fingerprint::of_revision(input.read_u64())
    });
    let (expected, synced) = (Some(local.clone()), Some(Sides { local, remote }));
    let base = ItemBase {
        revision: input.read_u64(),
        pending: (input.number_below(2) == 0).then(|| PendingWrite {
            after: synced.clone(),
            fields: vec![Field::CONTENT],
            at_ms: 1,
        }),
        synced,
        ..ItemBase::default()
    };
    let key = ConfigKey::new(&NamespaceId::new("dev"), "g", "a");
    let put = Command::ConfigPut(Box::new(Publish::new(key.clone(), "x", Authorship::default())));
    let (registry, key) = (RegistryId(input.read_u64()), SyncKey::Config(key));
    match input.number_below(2) {
        0 => Command::Follow(Box::new(SyncEdit::PutBases(registry, vec![(key, Some(base))]))),
        _ => Command::SyncWrite(Box::new((
            SyncGuard {
                registry,
                key,
                expected,
                base,
            },
            put,
        ))),
    }
}

fn arbitrary_secret_command(input: &mut FuzzInput<'_>) -> Command {
    let version = SecretVersion {
        number: input.read_u64(),
        value: EncryptedValue {
            key: KeyFingerprint(input.read_u64().to_le_bytes()),
            nonce: [input.number_below(256) as u8; 12],
            ciphertext: vec![0; AUTH_TAG_BYTES + input.number_below(200)].into(),
        },
        created_ms: input.read_u64() as i64,
        user: input.read_string(),
    };
    let edit = match input.number_below(3) {
        0 => SecretEdit::Put(version),
        1 => SecretEdit::Copy(Secret {
            released: version.number,
            reverted: version.number / 2,
            versions: vec![version],
        }),
        _ => SecretEdit::Remove,
    };
    Command::Secret(Box::new((SecretId::new(&NamespaceId::new("dev"), "db"), edit)))
}

fn arbitrary_batch_step(input: &mut FuzzInput<'_>) -> BatchStep {
    let expected = match input.number_below(3) {
        0 => BatchStepPrecondition::Any,
        1 => BatchStepPrecondition::Absent,
        _ => BatchStepPrecondition::Content(Md5(input.read_u128().to_le_bytes())),
    };
    if input.read_bool() {
        let removal = Removal {
            key: arbitrary_config_key(input),
            gray_name: input.read_bool().then(|| input.read_string()),
            authorship: arbitrary_authorship(input),
        };
        return BatchStep::remove(removal, expected);
    }
    let publish = Publish {
        precondition: PublishPrecondition::None,
        ..arbitrary_publish(input)
    };
    BatchStep::publish(publish, expected)
}

fn arbitrary_publish(input: &mut FuzzInput<'_>) -> Publish {
    use ConfigType::{Html, Json, Properties, Text, Toml, Unset, Xml, Yaml};
    let content = input.read_string();
    let precondition = if input.read_bool() {
        PublishPrecondition::Md5(Md5(input.read_u128().to_le_bytes()))
    } else {
        PublishPrecondition::None
    };
    let version = if input.read_bool() {
        let rule = GrayRule {
            kind: RuleKind::from_name(&input.read_string()),
            version: input.read_string().into(),
            expression: input.read_string().into(),
            priority: input.read_u32() as i32,
        };
        VersionSelector::Gray {
            name: input.read_string().into(),
            rule,
        }
    } else {
        VersionSelector::Stable
    };
    Publish {
        kind: [Text, Json, Xml, Yaml, Html, Properties, Toml, Unset][input.number_below(8)],
        app_name: input.read_bool().then(|| input.read_string()),
        tags: input.read_bool().then(|| {
            (0..input.number_below(4))
                .map(|_| input.read_string().into())
                .collect()
        }),
        description: arbitrary_optional_string(input),
        purpose: arbitrary_optional_string(input),
        effect: arbitrary_optional_string(input),
        schema: arbitrary_optional_string(input),
        encrypted_data_key: input.read_string(),
        precondition,
        version,
        ..Publish::new(arbitrary_config_key(input), content, arbitrary_authorship(input))
    }
}

/// Generates an optional string; an empty one becomes `None`.
fn arbitrary_optional_string(input: &mut FuzzInput<'_>) -> Option<String> {
    Some(input.read_string()).filter(|text| !text.is_empty())
}

fn arbitrary_config_key(input: &mut FuzzInput<'_>) -> ConfigKey {
    let namespace = NamespaceId::new(&input.read_string());
    let (group, data_id) = (input.read_string(), input.read_string());
    if input.read_bool() {
        return ConfigKey::new(&namespace, "DEFAULT_GROUP", "app.yaml");
    }
    ConfigKey::new(&namespace, &group, &data_id)
}

fn arbitrary_authorship(input: &mut FuzzInput<'_>) -> Authorship {
    Authorship {
        now_ms: input.read_u64() as i64,
        user: input.read_string(),
        ip: input.read_string(),
        message: input.read_string(),
        history_max: input.read_u32(),
        ..Authorship::default()
    }
}

/// Seed inputs: a command of each kind as it is stored in the log, and inputs that generate one of each kind.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let operation = OperationId {
        node: NodeId(3),
        incarnation: Incarnation(0xdead),
        boot: Boot(4),
        counter: 70_000,
    };
    let mut seeds = vec![
        ("seed-empty".to_owned(), Vec::new()),
        ("seed-newer".to_owned(), vec![ENVELOPE_VERSION + 1, 8, 1]),
    ];
    for kind in 0..COMMAND_KIND_COUNT as u8 {
        let mut bytes = vec![3, 2, 1, 9, 5, kind];
        for n in 0..60 {
            bytes.extend([5, b'a' + n % 26, b'b', b'-', b'1' + n % 9, 1]);
        }
        let mut input = FuzzInput::new(&bytes[5..]);
        let encoded = arbitrary_command(&mut input).encode(operation, 9).to_vec();
        seeds.push((format!("seed-encoded-{kind}"), encoded));
        seeds.push((format!("seed-made-{kind}"), bytes));
    }
    seeds
}
