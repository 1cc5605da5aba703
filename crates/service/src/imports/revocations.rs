//! Access that was revoked in this cluster. Accounts have no sync base, so the audit log tells a repeated import what it
//! must not bring back.

use std::collections::HashSet;
use std::ops::ControlFlow;

use domain::kinds::Action as AuditAction;
use domain::state::{ReadError, Reader};

const REVOKING_ACTIONS: [AuditAction; 5] = [
    AuditAction::UserDelete,
    AuditAction::UserPassword,
    AuditAction::RoleUnbind,
    AuditAction::RoleDelete,
    AuditAction::PermissionRevoke,
];

/// The actions and targets of the audit log entries that have revoked access.
#[derive(Debug, Default)]
pub(super) struct Revocations(HashSet<(&'static str, String)>);

impl Revocations {
    /// Scans the audit log. Blocks the thread.
    pub(super) fn read(state: &Reader) -> Result<Revocations, ReadError> {
        let mut found = HashSet::new();
        state.for_each_audit_row(None, |_, row| {
            if let Some(action) = REVOKING_ACTIONS.iter().find(|action| action.name() == row.action) {
                let target = row.target.trim_end_matches(" (logins stay valid)");
                let target = match (action, target.split_once(" :")) {
                    (AuditAction::PermissionRevoke, Some((role, rest))) => format!("{role} public:{rest}"),
                    _ => target.to_owned(),
                };
                found.insert((action.name(), target));
            }
            ControlFlow::Continue(())
        })?;
        Ok(Revocations(found))
    }

    pub(super) fn contains(&self, action: AuditAction, target: &str) -> bool {
        self.0.contains(&(action.name(), target.to_owned()))
    }
}
