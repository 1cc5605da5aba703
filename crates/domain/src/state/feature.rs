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
    Core = 1, "Configs, namespaces and the service registry";
    AccessControl = 2, "Users, roles, permissions and API tokens";
    AuditLog = 2, "The audit log, which records the author of each change";
    Locks = 2, "Distributed locks";
    LabelGrayReleases = 2, "Gray releases by label";
    TimedMaintenance = 2, "Taking instances offline for a limited time";
    Proposals = 3, "Approval rules and proposals";
    ConfigBatches = 3, "Atomic releases of several configs";
    Webhooks = 3, "Webhooks";
    SyntaxCheck = 3, "The syntax check";
    Sync = 3, "Live migration and read-only replicas";
    PromptsAndSkills = 3, "Prompts and skills";
    ExternalAccounts = 3, "SSO and LDAP accounts, and locked users";
    SecretRotation = 3, "Rotation of token secrets; logins that stay valid after a restore";
    FullAttributes = 3, "Config attributes can be empty, and are stored in full with gray versions and history entries";
    LabelTerms = 3, "Gray releases of type `tagv2`";
    ImportedHistory = 3, "The history of imported configs";
    AuditReasons = 3, "The audit log records change reasons, content MD5s and the author type";
    ReleaseIds = 4, "Release IDs, and `undo` by ID";
    ProposalChecks = 4, "Additional checks and limits for proposals; several scheduled changes to one config";
    AiProposals = 4, "Dry runs and proposals in the AI registry";
    AccountStatus = 4, "Checks whether the external account of an approver still exists";
    AuditSubjects = 4, "The audit log records details of changed objects, and omits publishes that change nothing";
    CompareAndSet = 4, "Concurrent changes to webhooks, syntax rules and quotas do not overwrite each other";
    NamespaceSettings = 4, "Namespace colours and environment-specific keys";
    WebhookLanguages = 4, "Webhooks in Chinese, and notifications about untrusted proxies";
    ClientLimits = 4, "Rate limits for clients";
    SyncOptions = 4, "Registry sync supports `--decrypt`, multiple remote addresses and address changes";
    ImportedServiceSettings = 4, "Imported settings of a service are kept until its first instance registers";
    InstanceRelease = 4, "Bringing an instance online lets its application control `enabled` again";
    AccessRevisions = 5, "No write succeeds with a revoked permission, even on a stale node";
    OrderedRetention = 5, "History expires in write order, regardless of clock skew";
    SyncBase = 5, "Import, export and registry sync share the last-synced state of each config";
    LocalAdministrators = 5, "Additional local administrators";
    Secrets = 5, "Secrets, and references to them in configs";
    RegistryBases = 6, "A sync base for each registry, with attributes, pending writes and undecided items";
    RotationIntents = 6, "A rotation finds its configs when it takes effect";
    SecretEscapes = 6, "The escapes `json`, `properties` and `xml` in references to secrets";
    InstanceIds = 6, "Persistent instances keep the ID that their application sets";
    PercentGrayReleases = 6, "Gray releases by percent";
    GrayRemoval = 6, "Deleting a config deletes its gray versions";
    GrayOnlyRemoval = 7, "Deleting a config without a stable version also deletes its gray versions";
    GrayBases = 7, "A gray version stores its base, and proposed gray steps become outdated if that changes";
    NewerSecrets = 7, "A proposal becomes outdated if a secret is created that it refers to in literal text";
    LabelRemoval = 7, "Deleting an instance's label restores the value that its application registered";
    LastingMaintenance = 7, "A machine that was taken offline stays offline after a reboot";
    SyncSafeguards = 7, "A sync base records registrations, held deletions and a restore of the remote registry";
    AssignedAdministrators = 8, "SSO and LDAP logins work if every administrator was imported or assigned the role";
    RepeatedPasswords = 8, "Setting the current password again ends only the logins of earlier passwords";
    ReversibleMaintenance = 8, "The end of maintenance returns each instance to its earlier state";
    OutdatedSchedules = 8, "A scheduled proposal loses its schedule as soon as it becomes outdated";
    InheritedOverrides = 8, "The remote registry decides whether a persistent instance that moves stays offline";
    FinalSyncPhases = 8, "A sync that is finishing cannot be paused or resumed";
    ExemptOwners = 8, "An instance that shared its address with another does not return from a node that is lost afterwards";
    ImportedAccounts = 9, "A repeated import can replace a password that an earlier import has set";
    BindingSwitch = 9, "The authentication switch applies to every node, whatever its settings";
    Logouts = 9, "The logout of a console session survives a restart";
    DisabledLogins = 9, "An LDAP lookup that cannot see that an account is disabled does not restore its access";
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
