//! The features that depend on the feature level of the cluster.
//!
//! The level is raised once every member supports the next one, so no node has to apply a command that it does not
//! know. A feature can add commands, fields or rows, or change how commands are applied; its level never changes after
//! a release.
//!
//! Features up to [`FEATURE_LEVEL_FLOOR`] exist only so that old log entries keep their old effect. Code outside the
//! state machine can rely on them.

use std::fmt::Write as _;

use super::FEATURE_LEVEL_FLOOR;

macro_rules! features {
    ($($name:ident = $level:literal, $description:literal;)*) => {
        /// Behaviour that all members of a cluster must support before it is used.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Feature {
            $(#[doc = $description] $name,)*
        }

        impl Feature {
            const DESCRIPTIONS: &[(Feature, &str)] = &[$((Feature::$name, $description),)*];

            /// The feature level that enables this feature.
            pub const fn level(self) -> u32 {
                match self {
                    $(Feature::$name => $level,)*
                }
            }
        }
    };
}

features! {
    AuditLog = 2, "The audit log, which records the author of each change";
    Webhooks = 3, "Webhooks";
    SecretRotation = 3, "Rotation of token secrets; logins that stay valid after a restore";
    FullAttributes = 3, "Config attributes can be empty, and are stored in full with gray versions and history entries";
    LabelTerms = 3, "Gray releases of type `tagv2`";
    AuditReasons = 3, "The audit log records change reasons, content MD5s and the author type";
    ReleaseIds = 4, "Release IDs, and `undo` by ID";
    ProposalChecks = 4, "Additional checks and limits for proposals; several scheduled changes to one config";
    AiProposals = 4, "Dry runs and proposals in the AI registry";
    AuditSubjects = 4, "The audit log records details of changed objects, and omits publishes that change nothing";
    SyncOptions = 4, "Registry sync supports `--decrypt`, multiple remote addresses and address changes";
    InstanceRelease = 4, "Bringing an instance online lets its application control `enabled` again";
    AccessRevisions = 5, "No write succeeds with a revoked permission, even on a stale node";
    OrderedRetention = 5, "History expires in write order, regardless of clock skew";
    SyncBase = 5, "Import, export and registry sync share the last-synced state of each config";
    LocalAdministrators = 5, "Additional local administrators";
    RegistryBases = 6, "A sync base for each registry, with attributes, pending writes and undecided items";
    RotationIntents = 6, "A rotation finds its configs when it takes effect";
    PercentGrayReleases = 6, "Gray releases by percent";
    GrayRemoval = 6, "Deleting a config deletes its gray versions";
    GrayOnlyRemoval = 7, "Deleting a config without a stable version also deletes its gray versions";
    GrayBases = 7, "A gray version stores its base, and proposed gray steps become outdated if that changes";
    NewerSecrets = 7, "A proposal becomes outdated if a secret is created that it refers to in literal text";
    SyncSafeguards = 7, "A sync base records registrations, held deletions and a restore of the remote registry";
    AssignedAdministrators = 8, "SSO and LDAP logins work if every administrator was imported or assigned the role";
    RepeatedPasswords = 8, "Setting the current password again ends only the logins of earlier passwords";
    ReversibleMaintenance = 8, "The end of maintenance returns each instance to its earlier state";
    InheritedOverrides = 8, "The remote registry decides whether a persistent instance that moves stays offline";
    FinalSyncPhases = 8, "A sync that is finishing cannot be paused or resumed";
    ImportedAccounts = 9, "A repeated import can replace a password that an earlier import has set";
    RepeatedPublishes = 9, "Publishes that change nothing do not push versions out of the history";
    AttributePreconditions = 9, "A change checks the attributes that it is based on atomically, like the content";
    DefaultHealthChecks = 9, "A cluster that is created at this level checks the health of persistent instances by default";
    ApplicationData = 9, "Wildcard approval rules skip exactly the configs that applications write for themselves";
    ApproverRoles = 9, "An approval rule can name the role that may approve";
    RepeatedProposals = 9, "Proposing the same changes again returns the open proposal; a published one stores its release ID";
    ProposalWarnings = 9, "A proposal stores the warnings that its author got, for its approvers";
    DisabledWebhookPeriods = 9, "A webhook that is enabled again sends exactly the changes that were pending";
    BindingSwitch = 9, "The authentication switch applies to every node, whatever its settings";
    UniformMaintenance = 9, "Maintenance ends in the same way for persistent and ephemeral instances";
    SyncedOverrides = 9, "A persistent instance that registers again in a synced registry stays in maintenance, and its labels stay removable";
    ReusableServices = 9, "An empty service that had ephemeral instances and has settings accepts persistent instances";
    TokenRoles = 9, "An API token can have a role that no user has";
    UniqueMcpNames = 9, "A namespace cannot get a second MCP server with the same name";
    ParentNamespaces = 9, "A namespace can inherit the configs and services of a parent";
    Logouts = 9, "The logout of a console session survives a restart";
    DisabledLogins = 9, "An LDAP lookup that cannot see that an account is disabled does not restore its access";
    PushConflicts = 9, "A config records whether a push has published it, so that a push reverts no other change";
    AiRollbacks = 9, "A rollback of a prompt, a skill or one of their labels records the version that it replaces";
    DerivedTokenSecret = 10, "With a key file, the key that signs login tokens is derived from it, and backups do not contain that key";
    ExplicitChoices = 10, "A request must name the approver role of a new rule and the gray release that it updates, and must confirm a stale backup and the API tokens that outlive a deleted user";
    AuditFacts = 10, "The audit log stores approvers, emergencies, verified addresses and new approval rules as fields; a proposal can be published in an emergency";
    KeptDescriptions = 10, "A publish without `desc` keeps the description";
    LongGrayNames = 10, "The name of a gray version can have 128 characters in 255 bytes, instead of 128 bytes";
    PlannedMarks = 10, "A new environment-specific key must match a key, and a planned copy is not released if these keys have changed";
    InheritedBases = 10, "The proposal of a first override becomes outdated if the inherited config changes";
}

impl Feature {
    /// Returns whether a cluster at this feature level has the feature.
    pub const fn is_enabled_at_level(self, level: u32) -> bool {
        level >= self.level()
    }

    /// Renders the features above the floor as a Markdown table for the documentation.
    pub fn markdown_table() -> String {
        let mut table = "| Level | Since version | Feature |\n|---|---|---|\n".to_owned();
        for (feature, description) in Feature::DESCRIPTIONS {
            let level = feature.level();
            if level <= FEATURE_LEVEL_FLOOR {
                continue;
            }
            writeln!(table, "| {level} | 0.{level} | {description} |")
                .expect("writing to a String cannot fail");
        }
        table
    }
}
