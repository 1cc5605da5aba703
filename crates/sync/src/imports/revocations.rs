//! Access that was revoked in this cluster. Accounts have no sync base, so the audit log tells a repeated import what it
//! must not bring back.

use std::collections::HashSet;
use std::ops::ControlFlow;

use domain::access::normalize_pattern;
use domain::kinds::{Action as AuditAction, AuditNote};
use domain::state::{ReadError, Reader, Record};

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
        // Rows come newest first. A password that an import has set supersedes the earlier changes.
        let mut imported_passwords = HashSet::new();
        state.for_each_audit_row(None, |_, row| {
            if let Some(action) = REVOKING_ACTIONS.iter().find(|action| action.name() == row.action) {
                let target = revoked_access(*action, &row);
                if row.import_source().is_some() {
                    imported_passwords.insert(target);
                } else if *action != AuditAction::UserPassword || !imported_passwords.contains(&target) {
                    found.insert((action.name(), target));
                }
            }
            ControlFlow::Continue(())
        })?;
        Ok(Revocations(found))
    }

    pub(super) fn contains(&self, action: AuditAction, target: &str) -> bool {
        self.0.contains(&(action.name(), target.to_owned()))
    }
}

/// The target of a row, as an import names the same access.
fn revoked_access(action: AuditAction, row: &Record) -> String {
    let subject = row.subject();
    match (action, subject.notes.as_slice()) {
        (AuditAction::UserPassword, _) => subject.name,
        (AuditAction::PermissionRevoke, [AuditNote::Permission { resource, actions }]) => {
            format!("{} {} {actions}", subject.name, normalize_pattern(resource))
        }
        _ => row.target.clone(),
    }
}
