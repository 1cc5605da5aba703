//! Renders the stored kinds as Markdown tables for the manual.

use super::{Copier, Copying, Covered, InBackups, Limit, Place, Secret, StoredKind, Writer};

/// Renders a table of where each kind is stored, who may change it, and how backups and copy operations handle it.
pub fn markdown() -> String {
    let mut text =
        "| kind | tables | changed by | in backups | secret | copied by |\n|---|---|---|---|---|---|\n"
            .to_owned();
    for &kind in StoredKind::ALL {
        let writer = match kind.writer() {
            Writer::Permitted(permission) => format!("permission `{}`", permission.as_str()),
            Writer::Administrator => "administrators".to_owned(),
            Writer::Server => "the server".to_owned(),
        };
        let backups = match kind.in_backups() {
            InBackups::All => "yes",
            InBackups::WithUsers => "with users",
            InBackups::None => "no",
        };
        let secret = match kind.secret() {
            Secret::None => "",
            Secret::Part(part) => part,
            Secret::Whole => "entire value",
        };
        let copiers = Copier::ALL
            .into_iter()
            .filter(|copier| kind.copying(*copier) == Copying::Copied);
        let copiers = copiers.map(Copier::name).collect::<Vec<_>>().join(", ");
        let (name, place) = (kind.name(), place(kind.place()));
        text += &format!("| {name} | {place} | {writer} | {backups} | {secret} | {copiers} |\n");
    }
    text
}

/// Renders a table of the restrictions on changes to each kind.
pub fn limits_markdown() -> String {
    let mut text = "| kind | approval rules hold | removable on a full disk | limit | at the limit |\n|---|---|---|---|---|\n".to_owned();
    for &kind in StoredKind::ALL {
        let covered = match kind.covered() {
            Covered::Yes => "yes",
            Covered::IfNamed => "if a rule names it",
            Covered::No => "no",
        };
        let removable = if kind.is_removable_on_full_disk() {
            "yes"
        } else {
            "no"
        };
        let (limit, way_out) = match kind.limit() {
            Limit::Disk => ("disk space".to_owned(), "delete some"),
            Limit::Fixed(limit) => (limit.to_owned(), ""),
            Limit::Count { max, of, way_out } => (format!("{max} {of}"), way_out),
        };
        text += &format!(
            "| {} | {covered} | {removable} | {limit} | {way_out} |\n",
            kind.name()
        );
    }
    text
}

fn place(place: Place) -> String {
    let numbers = |tables: &[storage::Table]| {
        let numbers: Vec<_> = tables.iter().map(|table| table.0.to_string()).collect();
        numbers.join(", ")
    };
    match place {
        Place::Tables(tables) => numbers(tables),
        Place::Prefix(tables, prefix) => format!("{}: keys `{prefix}…`", numbers(tables)),
        Place::Groups(groups) => format!("configs in the groups `{}`", groups.join("`, `")),
    }
}
