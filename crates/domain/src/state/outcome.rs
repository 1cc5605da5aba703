//! Results of commands.

use crate::config::batch::BatchStepError;
use crate::config::{ConfigId, GrayError};
use crate::lock::LockOutcome;
use crate::proposal::ProposalError;
use crate::secret::SecretError;
use crate::{access, follow, lock, namespace, naming};

/// Result of a command, the same on every node that applies it. The type is small because the outcomes of the newest
/// operations of each deduplication session are kept, in case an operation is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[must_use]
pub enum Outcome {
    /// It is unknown whether the operation was applied: its counter is below the deduplication session's low watermark,
    /// or the session is closed or was never opened. *This* attempt was not applied.
    Unknown,
    /// The deduplication session was opened, or was already open.
    SessionOpened,
    /// A new config or gray version was created.
    ConfigInserted(ConfigId),
    /// An existing config or gray version was replaced.
    ConfigUpdated(ConfigId),
    /// Number of configs removed. 0 when there were none, which Nacos does not treat as an error.
    ConfigsRemoved(u32),
    /// Compare-and-set failed: the stored MD5 differs from the expected one. Nothing was changed.
    CasMismatch,
    /// The gray version cannot be published. Nothing was changed.
    GrayRefused(GrayError),
    /// The namespace was created, renamed or deleted.
    NamespaceDone,
    /// The command was rejected; the namespace was not changed.
    NamespaceRefused(namespace::NamespaceError),
    /// Old history rows were removed.
    HistoryTrimmed {
        /// Number of rows removed.
        rows: u32,
        /// Whether more rows are old enough to be removed.
        more: bool,
    },
    /// The feature level after the command.
    FeatureLevel(u32),
    /// The command is invalid. Nothing was changed.
    Refused(InvalidCommand),
    /// A naming command was executed.
    NamingDone,
    /// A naming command was rejected. Nothing was changed.
    NamingRefused(naming::ServiceRejection),
    /// Number of services or instances in the command that existed and were changed or removed.
    NamingChanged(u32),
    /// Users, roles or permissions were changed.
    AccessDone,
    /// The change to users, roles or permissions was rejected.
    AccessRefused(access::DirectoryError),
    /// Result of an operation on a lock.
    Lock(lock::LockOutcome),
    /// The registry sync task or its per-object sync state was changed.
    FollowDone,
    /// The change to the registry sync task or its per-object sync state was rejected.
    FollowRefused(follow::SyncEditRejection),
    /// Sync bases were stored.
    BasesStored {
        /// Their new revision.
        revision: u64,
        /// Number of bases that were skipped, because they had changed.
        skipped: u32,
    },
    /// A prompt or a skill was changed.
    ResourceDone,
    /// The change to a prompt or a skill was rejected because of a concurrent modification.
    ResourceRefused,
    /// An approval rule requires other users to approve this change first. Nothing was changed.
    ApprovalMissing,
    /// The proposal with this ID was changed or published.
    ProposalDone(u64),
    /// The author's open proposal with this ID has the same changes. Nothing was changed.
    ProposalFound(u64),
    /// The change to a proposal was rejected.
    ProposalRefused(ProposalError),
    /// A config batch was applied. Contains the number of config versions published or removed.
    ConfigsChanged(u32),
    /// A release was applied. Contains the release ID; returned only if the author requested the ID.
    Released(u64),
    /// Users, roles or permissions have changed since the proposer checked them. Nothing was changed.
    AccessOutdated,
    /// An operation on a secret was applied. Contains the number of the new version, or 0.
    SecretDone(u64),
    /// An operation on a secret, or a publish that refers to one, was rejected. Nothing was changed.
    SecretRefused(SecretError),
    /// A step of a batch was rejected, or a single publish with [`BatchStepError::NameTaken`]. Nothing was changed.
    BatchRefused {
        /// Position of the step in the batch.
        position: u32,
        /// Why the step was rejected.
        reason: BatchStepError,
    },
}

/// Reason why a command is invalid. Clients cannot cause any of these, because the proposer validates requests first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum InvalidCommand {
    /// A value is missing or out of range.
    #[error("the command is malformed")]
    Malformed,
    /// The command needs a higher feature level than the cluster has reached.
    #[error("the cluster has not reached the feature level that this command requires")]
    FeatureLevel,
    /// The command has no operation ID.
    #[error("the command has no operation ID")]
    Anonymous,
}

impl Outcome {
    /// Whether the requested change to configs, a prompt or a skill was applied.
    pub fn is_change_applied(self) -> bool {
        matches!(
            self,
            Outcome::ConfigInserted(_)
                | Outcome::ConfigUpdated(_)
                | Outcome::ConfigsRemoved(_)
                | Outcome::ConfigsChanged(_)
                | Outcome::ResourceDone
        )
    }

    /// Encodes the outcome for storage as a type code and two numeric fields.
    pub(super) fn as_row(self) -> (u32, u64, u64) {
        match self {
            Outcome::Unknown => (0, 0, 0),
            Outcome::SessionOpened => (1, 0, 0),
            Outcome::ConfigInserted(id) => (2, id.0, 0),
            Outcome::ConfigUpdated(id) => (3, id.0, 0),
            Outcome::ConfigsRemoved(count) => (4, count.into(), 0),
            Outcome::CasMismatch => (5, 0, 0),
            Outcome::GrayRefused(error) => (6, variant_index(&GRAY_ERRORS, &error), 0),
            Outcome::NamespaceDone => (7, 0, 0),
            Outcome::NamespaceRefused(rejection) => (8, variant_index(&NAMESPACE_REJECTIONS, &rejection), 0),
            Outcome::HistoryTrimmed { rows, more } => (9, rows.into(), more.into()),
            Outcome::FeatureLevel(level) => (10, level.into(), 0),
            Outcome::Refused(rejected) => (11, variant_index(&INVALID_COMMANDS, &rejected), 0),
            Outcome::NamingDone => (12, 0, 0),
            Outcome::NamingRefused(rejection) => (13, variant_index(&NAMING_REJECTIONS, &rejection), 0),
            Outcome::NamingChanged(count) => (14, count.into(), 0),
            Outcome::AccessDone => (15, 0, 0),
            Outcome::AccessRefused(rejection) => (16, variant_index(&ACCESS_REJECTIONS, &rejection), 0),
            Outcome::Lock(LockOutcome::Held { count, token }) => (17, count.into(), token),
            Outcome::Lock(LockOutcome::Waiting { position }) => (18, position.into(), 0),
            Outcome::Lock(LockOutcome::Released { count }) => (19, count.into(), 0),
            Outcome::Lock(LockOutcome::Done) => (20, 0, 0),
            Outcome::Lock(LockOutcome::Refused(rejection)) => {
                (21, variant_index(&LOCK_REJECTIONS, &rejection), 0)
            }
            Outcome::FollowDone => (30, 0, 0),
            Outcome::FollowRefused(rejection) => (31, variant_index(&SYNC_REJECTIONS, &rejection), 0),
            Outcome::BasesStored { revision, skipped } => (64, skipped.into(), revision),
            Outcome::ResourceDone => (34, 0, 0),
            Outcome::ResourceRefused => (35, 0, 0),
            Outcome::ConfigsChanged(count) => (32, count.into(), 0),
            Outcome::Released(id) => (60, id, 0),
            Outcome::AccessOutdated => (61, 0, 0),
            Outcome::SecretDone(number) => (62, number, 0),
            Outcome::SecretRefused(error) => (63, variant_index(&SECRET_ERRORS, &error), 0),
            Outcome::ApprovalMissing => (44, 0, 0),
            Outcome::ProposalDone(id) => (45, id, 0),
            Outcome::ProposalFound(id) => (70, id, 0),
            Outcome::ProposalRefused(rejection) => (46, variant_index(&PROPOSAL_REJECTIONS, &rejection), 0),
            Outcome::BatchRefused {
                position: step,
                reason,
            } => (33, step.into(), variant_index(&BATCH_STEP_REJECTIONS, &reason)),
        }
    }

    /// Decodes an outcome. Returns `None` for values unknown to this server version.
    pub(super) fn from_row((kind, first, second): (u32, u64, u64)) -> Option<Outcome> {
        let number = || u32::try_from(first).ok();
        Some(match kind {
            0 => Outcome::Unknown,
            1 => Outcome::SessionOpened,
            2 => Outcome::ConfigInserted(ConfigId(first)),
            3 => Outcome::ConfigUpdated(ConfigId(first)),
            4 => Outcome::ConfigsRemoved(number()?),
            5 => Outcome::CasMismatch,
            6 => Outcome::GrayRefused(*variant_at_index(&GRAY_ERRORS, first)?),
            7 => Outcome::NamespaceDone,
            8 => Outcome::NamespaceRefused(*variant_at_index(&NAMESPACE_REJECTIONS, first)?),
            9 => Outcome::HistoryTrimmed {
                rows: number()?,
                more: second != 0,
            },
            10 => Outcome::FeatureLevel(number()?),
            11 => Outcome::Refused(*variant_at_index(&INVALID_COMMANDS, first)?),
            12 => Outcome::NamingDone,
            13 => Outcome::NamingRefused(*variant_at_index(&NAMING_REJECTIONS, first)?),
            14 => Outcome::NamingChanged(number()?),
            15 => Outcome::AccessDone,
            16 => Outcome::AccessRefused(*variant_at_index(&ACCESS_REJECTIONS, first)?),
            17 => Outcome::Lock(LockOutcome::Held {
                count: number()?,
                token: second,
            }),
            18 => Outcome::Lock(LockOutcome::Waiting { position: number()? }),
            19 => Outcome::Lock(LockOutcome::Released { count: number()? }),
            20 => Outcome::Lock(LockOutcome::Done),
            21 => Outcome::Lock(LockOutcome::Refused(*variant_at_index(&LOCK_REJECTIONS, first)?)),
            30 => Outcome::FollowDone,
            31 => Outcome::FollowRefused(*variant_at_index(&SYNC_REJECTIONS, first)?),
            64 => Outcome::BasesStored {
                revision: second,
                skipped: number()?,
            },
            34 => Outcome::ResourceDone,
            35 => Outcome::ResourceRefused,
            32 => Outcome::ConfigsChanged(number()?),
            60 => Outcome::Released(first),
            61 => Outcome::AccessOutdated,
            62 => Outcome::SecretDone(first),
            63 => Outcome::SecretRefused(*variant_at_index(&SECRET_ERRORS, first)?),
            44 => Outcome::ApprovalMissing,
            45 => Outcome::ProposalDone(first),
            70 => Outcome::ProposalFound(first),
            46 => Outcome::ProposalRefused(*variant_at_index(&PROPOSAL_REJECTIONS, first)?),
            33 => Outcome::BatchRefused {
                position: number()?,
                reason: *variant_at_index(&BATCH_STEP_REJECTIONS, second)?,
            },
            _ => return None,
        })
    }
}

// IMPORTANT: errors are stored as their positions in this list. Only append to it.
const GRAY_ERRORS: [GrayError; 4] = [
    GrayError::TooMany,
    GrayError::RuleFormat,
    GrayError::RuleVersion,
    GrayError::RuleKind,
];
const NAMESPACE_REJECTIONS: [namespace::NamespaceError; 10] = [
    namespace::NamespaceError::Exists,
    namespace::NamespaceError::Missing,
    namespace::NamespaceError::BuiltIn,
    namespace::NamespaceError::TooMany,
    namespace::NamespaceError::ParentMissing,
    namespace::NamespaceError::Cycle,
    namespace::NamespaceError::ChainTooLong,
    namespace::NamespaceError::TooManyDescendants,
    namespace::NamespaceError::HasChildren,
    namespace::NamespaceError::StricterRules,
];
const NAMING_REJECTIONS: [naming::ServiceRejection; 5] = [
    naming::ServiceRejection::Exists,
    naming::ServiceRejection::Missing,
    naming::ServiceRejection::NotEmpty,
    naming::ServiceRejection::WrongKind,
    naming::ServiceRejection::TooLarge,
];
const ACCESS_REJECTIONS: [access::DirectoryError; 9] = [
    access::DirectoryError::Exists,
    access::DirectoryError::NoUser,
    access::DirectoryError::NoRole,
    access::DirectoryError::AlreadyInitialized,
    access::DirectoryError::LastAdministrator,
    access::DirectoryError::TooMany,
    access::DirectoryError::Locked,
    access::DirectoryError::NameTaken,
    access::DirectoryError::NotInitialized,
];
const LOCK_REJECTIONS: [lock::LockRejection; 3] = [
    lock::LockRejection::Taken,
    lock::LockRejection::NotHeld,
    lock::LockRejection::TooMany,
];
const SYNC_REJECTIONS: [follow::SyncEditRejection; 4] = [
    follow::SyncEditRejection::Busy,
    follow::SyncEditRejection::NoTask,
    follow::SyncEditRejection::NotEmpty,
    follow::SyncEditRejection::Finishing,
];
const BATCH_STEP_REJECTIONS: [BatchStepError; 8] = [
    BatchStepError::PreconditionFailed,
    BatchStepError::Gray(GrayError::TooMany),
    BatchStepError::Gray(GrayError::RuleFormat),
    BatchStepError::Gray(GrayError::RuleVersion),
    BatchStepError::Gray(GrayError::RuleKind),
    BatchStepError::Secret(SecretError::Missing),
    BatchStepError::TooLarge,
    BatchStepError::NameTaken,
];
const SECRET_ERRORS: [SecretError; 5] = [
    SecretError::Missing,
    SecretError::InUse,
    SecretError::TooMany,
    SecretError::TooManyVersions,
    SecretError::Superseded,
];
const PROPOSAL_REJECTIONS: [ProposalError; 15] = [
    ProposalError::Missing,
    ProposalError::Ended,
    ProposalError::Superseded,
    ProposalError::NotLoggedInUser,
    ProposalError::SelfApproval,
    ProposalError::AccountTooNew,
    ProposalError::NotApproved,
    ProposalError::NotAllowed,
    ProposalError::TooMany,
    ProposalError::NoWritePermission,
    ProposalError::TooManyOwn,
    ProposalError::TooManyOpen,
    ProposalError::RotationOutdated,
    ProposalError::NoApproverRole,
    ProposalError::StricterChild,
];
const INVALID_COMMANDS: [InvalidCommand; 3] = [
    InvalidCommand::Malformed,
    InvalidCommand::FeatureLevel,
    InvalidCommand::Anonymous,
];

fn variant_index<T: PartialEq>(all: &[T], one: &T) -> u64 {
    let position = all.iter().position(|other| other == one);
    position.expect("every error variant is listed in its encoding table") as u64
}

fn variant_at_index<T>(all: &[T], position: u64) -> Option<&T> {
    all.get(usize::try_from(position).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcome_rows_round_trip() {
        let mut outcomes = vec![
            Outcome::Unknown,
            Outcome::SessionOpened,
            Outcome::ConfigInserted(ConfigId(u64::MAX)),
            Outcome::ConfigUpdated(ConfigId(4_096)),
            Outcome::ConfigsRemoved(u32::MAX),
            Outcome::CasMismatch,
            Outcome::NamespaceDone,
            Outcome::HistoryTrimmed { rows: 5, more: true },
            Outcome::FeatureLevel(2),
            Outcome::NamingDone,
            Outcome::NamingChanged(u32::MAX),
            Outcome::AccessDone,
            Outcome::Lock(LockOutcome::Held { count: 2, token: 3 }),
            Outcome::Lock(LockOutcome::Waiting { position: 4 }),
            Outcome::Lock(LockOutcome::Released { count: 5 }),
            Outcome::Lock(LockOutcome::Done),
            Outcome::FollowDone,
            Outcome::ConfigsChanged(1_000),
            Outcome::ResourceDone,
            Outcome::ResourceRefused,
            Outcome::ApprovalMissing,
            Outcome::ProposalDone(7),
            Outcome::ProposalFound(7),
            Outcome::Released(8),
            Outcome::BasesStored {
                revision: 3,
                skipped: 2,
            },
            Outcome::SecretDone(9),
            Outcome::AccessOutdated,
        ];
        outcomes.extend(BATCH_STEP_REJECTIONS.map(|reason| Outcome::BatchRefused {
            position: 999,
            reason,
        }));
        outcomes.extend(PROPOSAL_REJECTIONS.map(Outcome::ProposalRefused));
        outcomes.extend(LOCK_REJECTIONS.map(|rejection| Outcome::Lock(LockOutcome::Refused(rejection))));
        outcomes.extend(ACCESS_REJECTIONS.map(Outcome::AccessRefused));
        outcomes.extend(SECRET_ERRORS.map(Outcome::SecretRefused));
        outcomes.extend(GRAY_ERRORS.map(Outcome::GrayRefused));
        outcomes.extend(NAMESPACE_REJECTIONS.map(Outcome::NamespaceRefused));
        outcomes.extend(INVALID_COMMANDS.map(Outcome::Refused));
        outcomes.extend(NAMING_REJECTIONS.map(Outcome::NamingRefused));
        outcomes.extend(SYNC_REJECTIONS.map(Outcome::FollowRefused));
        for outcome in outcomes {
            assert_eq!(Outcome::from_row(outcome.as_row()), Some(outcome));
        }
        assert_eq!(Outcome::from_row((99, 0, 0)), None);
        assert_eq!(Outcome::from_row((6, 4, 0)), None);
    }
}
