//! Results of commands.

use crate::config::batch::StepRefusal;
use crate::config::{ConfigId, GrayError};
use crate::lock::LockAnswer;
use crate::proposal::ProposalRefusal;
use crate::{access, follow, lock, namespace, naming};

/// Result of a command, the same on every node that applies it. The type is small because the outcomes of the newest
/// operations of each session are kept, in case an operation is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[must_use]
pub enum Outcome {
    /// It is not known whether the operation was applied: it is below the watermark of its session, or the session is
    /// closed or was never opened. *This* copy was not applied.
    Unknown,
    /// The session was opened, or was already open.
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
    NamespaceRefused(namespace::NamespaceRefusal),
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
    NamingRefused(naming::ServiceRefusal),
    /// Number of the named services or instances that existed and were changed or removed.
    NamingChanged(u32),
    /// Users, roles or permissions were changed.
    AccessDone,
    /// The change to users, roles or permissions was rejected.
    AccessRefused(access::DirectoryRefusal),
    /// Result of an operation on a lock.
    Lock(lock::LockAnswer),
    /// The sync task or its records were changed.
    FollowDone,
    /// The change to the sync task or its records was rejected.
    FollowRefused(follow::FollowRefusal),
    /// A prompt or a skill was changed.
    ResourceDone,
    /// The change to a prompt or a skill was rejected because of a concurrent modification.
    ResourceRefused,
    /// An approval rule requires other users to approve this change first. Nothing was changed.
    ApprovalMissing,
    /// The proposal with this number was changed or published.
    ProposalDone(u64),
    /// The change to a proposal was rejected.
    ProposalRefused(ProposalRefusal),
    /// A batch was applied. Contains the number of versions published or removed.
    ConfigsChanged(u32),
    /// A release was applied. Contains the release ID, which its author requested.
    Released(u64),
    /// Users, roles or permissions have changed since the proposer checked them. Nothing was changed.
    AccessOutdated,
    /// A step of a batch was rejected. Nothing was changed.
    BatchRefused {
        /// Position of the step in the batch.
        position: u32,
        /// The reason.
        reason: StepRefusal,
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
    pub fn is_released(self) -> bool {
        matches!(
            self,
            Outcome::ConfigInserted(_)
                | Outcome::ConfigUpdated(_)
                | Outcome::ConfigsRemoved(_)
                | Outcome::ConfigsChanged(_)
                | Outcome::ResourceDone
        )
    }

    /// Encodes the outcome for its row: a kind and two numbers.
    pub(super) fn as_row(self) -> (u32, u64, u64) {
        match self {
            Outcome::Unknown => (0, 0, 0),
            Outcome::SessionOpened => (1, 0, 0),
            Outcome::ConfigInserted(id) => (2, id.0, 0),
            Outcome::ConfigUpdated(id) => (3, id.0, 0),
            Outcome::ConfigsRemoved(count) => (4, count.into(), 0),
            Outcome::CasMismatch => (5, 0, 0),
            Outcome::GrayRefused(error) => (6, position(&GRAY_ERRORS, &error), 0),
            Outcome::NamespaceDone => (7, 0, 0),
            Outcome::NamespaceRefused(refusal) => (8, position(&NAMESPACE_REFUSALS, &refusal), 0),
            Outcome::HistoryTrimmed { rows, more } => (9, rows.into(), more.into()),
            Outcome::FeatureLevel(level) => (10, level.into(), 0),
            Outcome::Refused(refused) => (11, position(&REFUSED, &refused), 0),
            Outcome::NamingDone => (12, 0, 0),
            Outcome::NamingRefused(refusal) => (13, position(&NAMING_REFUSALS, &refusal), 0),
            Outcome::NamingChanged(count) => (14, count.into(), 0),
            Outcome::AccessDone => (15, 0, 0),
            Outcome::AccessRefused(refusal) => (16, position(&ACCESS_REFUSALS, &refusal), 0),
            Outcome::Lock(LockAnswer::Held { count, token }) => (17, count.into(), token),
            Outcome::Lock(LockAnswer::Waiting { position }) => (18, position.into(), 0),
            Outcome::Lock(LockAnswer::Released { count }) => (19, count.into(), 0),
            Outcome::Lock(LockAnswer::Done) => (20, 0, 0),
            Outcome::Lock(LockAnswer::Refused(refusal)) => (21, position(&LOCK_REFUSALS, &refusal), 0),
            Outcome::FollowDone => (30, 0, 0),
            Outcome::FollowRefused(refusal) => (31, position(&FOLLOW_REFUSALS, &refusal), 0),
            Outcome::ResourceDone => (34, 0, 0),
            Outcome::ResourceRefused => (35, 0, 0),
            Outcome::ConfigsChanged(count) => (32, count.into(), 0),
            Outcome::Released(id) => (60, id, 0),
            Outcome::AccessOutdated => (61, 0, 0),
            Outcome::ApprovalMissing => (44, 0, 0),
            Outcome::ProposalDone(id) => (45, id, 0),
            Outcome::ProposalRefused(refusal) => (46, position(&PROPOSAL_REFUSALS, &refusal), 0),
            Outcome::BatchRefused {
                position: step,
                reason,
            } => (33, step.into(), position(&STEP_REFUSALS, &reason)),
        }
    }

    /// Decodes an outcome. `None` for values that no version up to this one has written.
    pub(super) fn from_row((kind, first, second): (u32, u64, u64)) -> Option<Outcome> {
        let number = || u32::try_from(first).ok();
        Some(match kind {
            0 => Outcome::Unknown,
            1 => Outcome::SessionOpened,
            2 => Outcome::ConfigInserted(ConfigId(first)),
            3 => Outcome::ConfigUpdated(ConfigId(first)),
            4 => Outcome::ConfigsRemoved(number()?),
            5 => Outcome::CasMismatch,
            6 => Outcome::GrayRefused(*at(&GRAY_ERRORS, first)?),
            7 => Outcome::NamespaceDone,
            8 => Outcome::NamespaceRefused(*at(&NAMESPACE_REFUSALS, first)?),
            9 => Outcome::HistoryTrimmed {
                rows: number()?,
                more: second != 0,
            },
            10 => Outcome::FeatureLevel(number()?),
            11 => Outcome::Refused(*at(&REFUSED, first)?),
            12 => Outcome::NamingDone,
            13 => Outcome::NamingRefused(*at(&NAMING_REFUSALS, first)?),
            14 => Outcome::NamingChanged(number()?),
            15 => Outcome::AccessDone,
            16 => Outcome::AccessRefused(*at(&ACCESS_REFUSALS, first)?),
            17 => Outcome::Lock(LockAnswer::Held {
                count: number()?,
                token: second,
            }),
            18 => Outcome::Lock(LockAnswer::Waiting { position: number()? }),
            19 => Outcome::Lock(LockAnswer::Released { count: number()? }),
            20 => Outcome::Lock(LockAnswer::Done),
            21 => Outcome::Lock(LockAnswer::Refused(*at(&LOCK_REFUSALS, first)?)),
            30 => Outcome::FollowDone,
            31 => Outcome::FollowRefused(*at(&FOLLOW_REFUSALS, first)?),
            34 => Outcome::ResourceDone,
            35 => Outcome::ResourceRefused,
            32 => Outcome::ConfigsChanged(number()?),
            60 => Outcome::Released(first),
            61 => Outcome::AccessOutdated,
            44 => Outcome::ApprovalMissing,
            45 => Outcome::ProposalDone(first),
            46 => Outcome::ProposalRefused(*at(&PROPOSAL_REFUSALS, first)?),
            33 => Outcome::BatchRefused {
                position: number()?,
                reason: *at(&STEP_REFUSALS, second)?,
            },
            _ => return None,
        })
    }
}

// IMPORTANT: stored as positions in this list. Only append to it.
const GRAY_ERRORS: [GrayError; 4] = [
    GrayError::TooMany,
    GrayError::RuleFormat,
    GrayError::RuleVersion,
    GrayError::RuleKind,
];
const NAMESPACE_REFUSALS: [namespace::NamespaceRefusal; 4] = [
    namespace::NamespaceRefusal::Exists,
    namespace::NamespaceRefusal::Missing,
    namespace::NamespaceRefusal::BuiltIn,
    namespace::NamespaceRefusal::TooMany,
];
const NAMING_REFUSALS: [naming::ServiceRefusal; 5] = [
    naming::ServiceRefusal::Exists,
    naming::ServiceRefusal::Missing,
    naming::ServiceRefusal::NotEmpty,
    naming::ServiceRefusal::WrongKind,
    naming::ServiceRefusal::TooLarge,
];
const ACCESS_REFUSALS: [access::DirectoryRefusal; 9] = [
    access::DirectoryRefusal::Exists,
    access::DirectoryRefusal::NoUser,
    access::DirectoryRefusal::NoRole,
    access::DirectoryRefusal::Begun,
    access::DirectoryRefusal::LastAdministrator,
    access::DirectoryRefusal::TooMany,
    access::DirectoryRefusal::Locked,
    access::DirectoryRefusal::NameTaken,
    access::DirectoryRefusal::NotBegun,
];
const LOCK_REFUSALS: [lock::LockRefusal; 3] = [
    lock::LockRefusal::Taken,
    lock::LockRefusal::NotHeld,
    lock::LockRefusal::TooMany,
];
const FOLLOW_REFUSALS: [follow::FollowRefusal; 3] = [
    follow::FollowRefusal::Busy,
    follow::FollowRefusal::Nothing,
    follow::FollowRefusal::NotEmpty,
];
const STEP_REFUSALS: [StepRefusal; 5] = [
    StepRefusal::Unexpected,
    StepRefusal::Gray(GrayError::TooMany),
    StepRefusal::Gray(GrayError::RuleFormat),
    StepRefusal::Gray(GrayError::RuleVersion),
    StepRefusal::Gray(GrayError::RuleKind),
];
const PROPOSAL_REFUSALS: [ProposalRefusal; 12] = [
    ProposalRefusal::Missing,
    ProposalRefusal::Ended,
    ProposalRefusal::Superseded,
    ProposalRefusal::NoPerson,
    ProposalRefusal::Own,
    ProposalRefusal::TooNew,
    ProposalRefusal::NotApproved,
    ProposalRefusal::NotAllowed,
    ProposalRefusal::TooMany,
    ProposalRefusal::NoRight,
    ProposalRefusal::TooManyOwn,
    ProposalRefusal::TooManyOpen,
];
const REFUSED: [InvalidCommand; 3] = [
    InvalidCommand::Malformed,
    InvalidCommand::FeatureLevel,
    InvalidCommand::Anonymous,
];

fn position<T: PartialEq>(all: &[T], one: &T) -> u64 {
    let position = all.iter().position(|other| other == one);
    position.expect("every variant is in its list") as u64
}

fn at<T>(all: &[T], position: u64) -> Option<&T> {
    all.get(usize::try_from(position).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_come_back() {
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
            Outcome::Lock(LockAnswer::Held { count: 2, token: 3 }),
            Outcome::Lock(LockAnswer::Waiting { position: 4 }),
            Outcome::Lock(LockAnswer::Released { count: 5 }),
            Outcome::Lock(LockAnswer::Done),
            Outcome::FollowDone,
            Outcome::ConfigsChanged(1_000),
            Outcome::ResourceDone,
            Outcome::ResourceRefused,
            Outcome::ApprovalMissing,
            Outcome::ProposalDone(7),
            Outcome::Released(8),
            Outcome::AccessOutdated,
        ];
        outcomes.extend(STEP_REFUSALS.map(|reason| Outcome::BatchRefused {
            position: 999,
            reason,
        }));
        outcomes.extend(PROPOSAL_REFUSALS.map(Outcome::ProposalRefused));
        outcomes.extend(LOCK_REFUSALS.map(|refusal| Outcome::Lock(LockAnswer::Refused(refusal))));
        outcomes.extend(ACCESS_REFUSALS.map(Outcome::AccessRefused));
        outcomes.extend(GRAY_ERRORS.map(Outcome::GrayRefused));
        outcomes.extend(NAMESPACE_REFUSALS.map(Outcome::NamespaceRefused));
        outcomes.extend(REFUSED.map(Outcome::Refused));
        outcomes.extend(NAMING_REFUSALS.map(Outcome::NamingRefused));
        outcomes.extend(FOLLOW_REFUSALS.map(Outcome::FollowRefused));
        for outcome in outcomes {
            assert_eq!(Outcome::from_row(outcome.as_row()), Some(outcome));
        }
        assert_eq!(Outcome::from_row((99, 0, 0)), None);
        assert_eq!(Outcome::from_row((6, 4, 0)), None);
    }
}
