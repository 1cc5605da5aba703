//! The envelope of a command in the log: its operation ID, author and feature level.

use bytes::Bytes;
use prost::Message;
use proto::command as wire;
use raft::{Boot, Incarnation, NodeId};

use super::{Author, AuthorType, Command, CommandError, sync_base};
use crate::access::DirectoryEdit;
use crate::config::batch::BatchStep;
use crate::config::{RuleKind, VersionSelector};
use crate::model::OperationId;
use crate::state::{FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MIN, Feature};

/// Version of the command encoding (envelope), stored in the first byte of every command.
pub const ENVELOPE_VERSION: u8 = 1;

/// A command with its operation ID and author, as stored in the log.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    /// Identifies the proposer and the operation.
    pub operation: Option<OperationId>,
    /// All operations of the deduplication session with a lower counter have completed and will not be proposed again.
    pub low_watermark: u64,
    /// Feature level needed by the command.
    pub level: u32,
    /// Who requested the command. Present from feature level 2 on.
    pub author: Option<Author>,
    /// The [revision](crate::access::Directory::revision) against which the proposer checked the author's permissions.
    /// Present from feature level 5 on.
    pub access_revision: Option<u64>,
    /// The command, or the reason why it cannot be executed.
    pub command: Result<Command, CommandError>,
}

impl Command {
    /// Encodes the command for the log.
    pub fn encode(&self, operation: OperationId, low_watermark: u64) -> Bytes {
        self.encode_with_author(None, operation, low_watermark)
    }

    /// Like [`Command::encode`], with an author.
    pub fn encode_with_author(
        &self,
        author: Option<&Author>,
        operation: OperationId,
        low_watermark: u64,
    ) -> Bytes {
        self.encode_with_access_revision(author, None, operation, low_watermark)
    }

    /// Like [`Command::encode_with_author`], but also records the [`Envelope::access_revision`] at which permissions
    /// were checked.
    pub fn encode_with_access_revision(
        &self,
        author: Option<&Author>,
        access_revision: Option<u64>,
        operation: OperationId,
        low_watermark: u64,
    ) -> Bytes {
        let envelope = wire::Envelope {
            operation: Some(wire::OperationId {
                node: operation.node.0,
                incarnation: operation.incarnation.0,
                boot: operation.boot.0,
                counter: operation.counter,
            }),
            low_watermark,
            level: self.required_feature_level(),
            sync_guard: match self {
                Command::SyncWrite(write) => Some(sync_base::encode_guard(&write.0)),
                _ => None,
            },
            access_revision,
            author: author.map(|author| wire::Author {
                now_ms: author.now_ms,
                user: author.user.clone(),
                address: author.address.clone(),
                standing: author.author_type as u32,
                emergency: author.emergency.clone(),
                release: author.release,
                reason: author.reason.clone(),
            }),
            command: Some(self.to_wire()),
        };
        let mut bytes = Vec::with_capacity(1 + envelope.encoded_len());
        bytes.push(ENVELOPE_VERSION);
        envelope.encode_raw(&mut bytes);
        bytes.into()
    }

    /// The feature level below which the state machine rejects this command.
    fn required_feature_level(&self) -> u32 {
        match self {
            // These take an older cluster to the floor.
            Command::OpenSession | Command::RaiseFeatureLevel(_) => FEATURE_LEVEL_MIN,
            Command::Access(edit) if matches!(&**edit, DirectoryEdit::ChangeSecrets(change) if change.salt.is_some()) => {
                Feature::DerivedTokenSecret.level()
            }
            _ if self.keeps_description() => Feature::KeptDescriptions.level(),
            _ => FEATURE_LEVEL_FLOOR,
        }
    }

    fn keeps_description(&self) -> bool {
        let steps = match self {
            Command::ConfigPut(publish) => return publish.keeps_description,
            Command::SyncWrite(write) => return write.1.keeps_description(),
            Command::ConfigBatch(steps) => steps,
            Command::Proposal(edit) => &edit.steps,
            _ => return false,
        };
        let mut publishes = steps.iter().filter_map(BatchStep::as_publish);
        publishes.any(|publish| publish.keeps_description)
    }

    /// Keeps log replay deterministic: without [`Feature::LabelTerms`], gray rules in the Nacos 3.2 format were
    /// rejected as an unknown kind, so replaying an old log must reject them too.
    fn adapt_to_feature_level(mut self, level: u32) -> Command {
        if let Command::ConfigPut(publish) = &mut self
            && let VersionSelector::Gray { rule, .. } = &mut publish.version
            && gray_rule_entry_level(&rule.kind) > level
        {
            rule.kind = RuleKind::Other(rule.kind.as_str().into());
        }
        self
    }
}

impl Envelope {
    /// Decodes the payload of a log entry.
    ///
    /// # Errors
    /// Only if even the operation ID cannot be decoded. An error in the command itself is returned inside the envelope,
    /// because its operation ID is still recorded.
    pub fn decode(payload: &Bytes) -> Result<Envelope, CommandError> {
        match payload.first() {
            Some(&ENVELOPE_VERSION) => {}
            Some(&version) => return Err(CommandError::Version(version)),
            None => return Err(CommandError::Malformed("empty payload")),
        }
        let envelope = wire::Envelope::decode(payload.slice(1..))
            .map_err(|_cause| CommandError::Malformed("invalid envelope"))?;
        let operation = envelope.operation.map(|operation| OperationId {
            node: NodeId(operation.node),
            incarnation: Incarnation(operation.incarnation),
            boot: Boot(operation.boot),
            counter: operation.counter,
        });
        let command = envelope
            .command
            .ok_or(CommandError::Kind)
            .and_then(Command::from_wire)
            .map(|command| command.adapt_to_feature_level(envelope.level));
        let command = match envelope.sync_guard {
            Some(guard) => command.and_then(|command| {
                Ok(Command::SyncWrite(Box::new((
                    sync_base::decode_guard(guard)?,
                    command,
                ))))
            }),
            None => command,
        };
        Ok(Envelope {
            operation,
            low_watermark: envelope.low_watermark,
            level: envelope.level,
            access_revision: envelope.access_revision,
            author: envelope.author.map(|author| Author {
                now_ms: author.now_ms,
                user: author.user,
                address: author.address,
                author_type: match author.standing {
                    1 => AuthorType::Person,
                    2 => AuthorType::SyncWorker,
                    _ => AuthorType::Program,
                },
                emergency: author.emergency,
                release: author.release,
                reason: author.reason,
            }),
            command,
        })
    }
}

/// The feature level below which a log entry with this kind of rule is rejected.
fn gray_rule_entry_level(kind: &RuleKind) -> u32 {
    match kind {
        // Released versions check the level of label rules only before they propose the entry.
        RuleKind::Beta | RuleKind::Tag | RuleKind::Label | RuleKind::Other(_) => 0,
        RuleKind::LabelTerms => Feature::LabelTerms.level(),
        RuleKind::Percent => Feature::PercentGrayReleases.level(),
    }
}
