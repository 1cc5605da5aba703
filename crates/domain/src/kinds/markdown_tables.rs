//! Renders the stored kinds as Markdown tables for the manual.

use super::{
    ApprovalScope, BackupInclusion, CopyOperation, CopyPolicy, CountLimit, SecretRedaction, StorageLocation,
    StoredKind, WriteAccess,
};

/// Renders a table of where each object kind is stored, who may change it, and how backups and copy
/// operations handle it.
pub fn object_kinds_markdown() -> String {
    let mut text =
        "| kind | tables | changed by | in backups | secret | copied by |\n|---|---|---|---|---|---|\n"
            .to_owned();
    for &kind in StoredKind::ALL {
        let writer = match kind.write_access() {
            WriteAccess::Permitted(permission) => format!("permission `{}`", permission.as_str()),
            WriteAccess::Administrator => "administrators".to_owned(),
            WriteAccess::Server => "the server".to_owned(),
        };
        let backups = match kind.backup_inclusion() {
            BackupInclusion::All => "yes",
            BackupInclusion::WithUsers => "with users",
            BackupInclusion::None => "no",
        };
        let secret = match kind.secret_redaction() {
            SecretRedaction::None => "",
            SecretRedaction::Part(part) => part,
            SecretRedaction::Whole => "entire value",
        };
        let copiers = CopyOperation::ALL
            .into_iter()
            .filter(|copier| kind.copy_policy(*copier) == CopyPolicy::Copied);
        let copiers = copiers.map(CopyOperation::name).collect::<Vec<_>>().join(", ");
        let name = kind.name();
        let place = format_storage_location(kind.storage_location());
        text += &format!("| {name} | {place} | {writer} | {backups} | {secret} | {copiers} |\n");
    }
    text
}

/// Renders a table of the restrictions on changes to each object kind.
pub fn limits_markdown() -> String {
    let mut text = "| kind | approval rules apply | removable on a full disk | limit | at the limit |\n|---|---|---|---|---|\n".to_owned();
    for &kind in StoredKind::ALL {
        let covered = match kind.approval_scope() {
            ApprovalScope::Yes => "yes",
            ApprovalScope::IfNamed => "if an approval rule names the group explicitly",
            ApprovalScope::No => "no",
        };
        let removable = if kind.is_removable_on_full_disk() {
            "yes"
        } else {
            "no"
        };
        let (limit, advice) = match kind.count_limit() {
            CountLimit::Disk => ("disk space".to_owned(), "delete some"),
            CountLimit::Fixed(limit) => (limit.to_owned(), ""),
            CountLimit::Count { max, subject, advice } => (format!("{max} {subject}"), advice),
        };
        text += &format!(
            "| {} | {covered} | {removable} | {limit} | {advice} |\n",
            kind.name()
        );
    }
    text
}

fn format_storage_location(place: StorageLocation) -> String {
    let numbers = |tables: &[storage::Table]| {
        let numbers: Vec<_> = tables.iter().map(|table| table.0.to_string()).collect();
        numbers.join(", ")
    };
    match place {
        StorageLocation::Tables(tables) => numbers(tables),
        StorageLocation::Prefix(tables, prefix) => format!("{}: keys `{prefix}…`", numbers(tables)),
        StorageLocation::Groups(groups) => format!("configs in the groups `{}`", groups.join("`, `")),
    }
}
