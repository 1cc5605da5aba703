//! The actions of the audit log.

/// Declares the enum of audit actions, the list of its values and their names together.
macro_rules! actions {
    ($($action:ident: $name:literal,)*) => {
        /// The action recorded in an audit log row.
        /// [`StoredKind::audit_actions`](super::StoredKind::audit_actions) lists the actions of each object
        /// kind.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Action {
            $(#[doc = concat!("`", $name, "`")] $action,)*
        }

        impl Action {
            /// All actions.
            pub const ALL: &[Action] = &[$(Action::$action,)*];

            /// Returns the name used in audit rows. It is persisted, so it must never change.
            pub fn name(self) -> &'static str {
                match self {
                    $(Action::$action => $name,)*
                }
            }
        }
    };
}

actions! {
    ConfigPublish: "config.publish",
    ConfigRemove: "config.remove",
    NamespaceCreate: "namespace.create",
    NamespaceUpdate: "namespace.update",
    NamespaceDelete: "namespace.delete",
    NamespaceLink: "namespace.link",
    ServiceCreate: "service.create",
    ServiceUpdate: "service.update",
    ServiceDelete: "service.delete",
    ClusterUpdate: "cluster.update",
    InstanceUpdate: "instance.update",
    PromptChange: "prompt.change",
    PromptDelete: "prompt.delete",
    SkillChange: "skill.change",
    SkillDelete: "skill.delete",
    SecretSet: "secret.set",
    SecretDelete: "secret.delete",
    SecretExport: "secret.export",
    ProposalOpen: "proposal.open",
    ProposalChange: "proposal.change",
    ProposalSchedule: "proposal.schedule",
    ProposalApprove: "proposal.approve",
    ProposalReject: "proposal.reject",
    ProposalWithdraw: "proposal.withdraw",
    ProposalPublish: "proposal.publish",
    ProposalFail: "proposal.fail",
    ApprovalsSet: "approvals.set",
    SwitchSet: "switch.set",
    WebhookSet: "webhook.set",
    WebhookRemove: "webhook.remove",
    LimitAdd: "limit.add",
    LimitRemove: "limit.remove",
    UserCreate: "user.create",
    UserPassword: "user.password",
    UserDelete: "user.delete",
    UserLogin: "user.login",
    UserLink: "user.link",
    UserLock: "user.lock",
    UserUnlock: "user.unlock",
    RoleBind: "role.bind",
    RoleUnbind: "role.unbind",
    RoleDelete: "role.delete",
    PermissionGrant: "permission.grant",
    PermissionRevoke: "permission.revoke",
    TokenCreate: "token.create",
    TokenRevoke: "token.revoke",
    LoginsRequire: "logins.require",
    FollowBegin: "follow.begin",
    FollowPause: "follow.pause",
    FollowResume: "follow.resume",
    FollowConfirm: "follow.confirm",
    FollowFinish: "follow.finish",
    AuditLost: "audit.lost",
}

impl Action {
    /// The action with this name.
    pub fn from_name(name: &str) -> Option<Action> {
        Action::ALL.iter().copied().find(|action| action.name() == name)
    }
}
