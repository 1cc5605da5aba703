//! The SQLite file that the r-nacos command `data-to-sqlite` creates from an export file.
//!
//! Its rows are converted back into export file records. It contains neither instances nor the namespaces
//! that a user may access.

use std::path::Path;

use prost::Message;
use rusqlite::{Connection, OpenFlags, Row, Statement};

use super::messages::{Config, Namespace, User, Version};
use super::records::RecordConverter;
use crate::item::SkippedItem;
use crate::source::{ItemCallback, Result, SourceError};

const CONFIGS_QUERY: &str =
    "SELECT data_id, group_id, tenant_id, content, config_type, config_desc FROM tb_config ORDER BY id";
const VERSIONS_QUERY: &str = "SELECT id, content, last_time, op_user FROM tb_config_history \
    WHERE data_id IS ?1 AND group_id IS ?2 AND tenant_id IS ?3 ORDER BY id";
const NAMESPACES_QUERY: &str = "SELECT tenant_id, tenant_name FROM tb_tenant ORDER BY id";
const USERS_QUERY: &str = "SELECT username, nickname, password_hash, enabled, roles FROM tb_user ORDER BY id";

/// Reads an r-nacos SQLite file.
///
/// # Errors
/// The file has a different schema or is corrupt.
pub(super) fn read_sqlite(path: &Path, each: ItemCallback<'_>) -> Result<()> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let database = Connection::open_with_flags(path, flags).map_err(sqlite_error)?;
    let mut records = RecordConverter::without_namespace_permissions();
    let mut versions = database.prepare(VERSIONS_QUERY).map_err(sqlite_error)?;
    for_each_row(&database, CONFIGS_QUERY, |row| {
        let config = Config {
            content: string_column(row, 3)?,
            versions: read_versions(&mut versions, row)?,
            kind: row.get(4).map_err(sqlite_error)?,
            description: row.get(5).map_err(sqlite_error)?,
        };
        let key = [
            string_column(row, 0)?,
            string_column(row, 1)?,
            string_column(row, 2)?,
        ]
        .join("\u{2}");
        records.convert_record("T_CONFIG", key.as_bytes(), &config.encode_to_vec(), each)
    })?;
    for_each_row(&database, NAMESPACES_QUERY, |row| {
        let namespace = Namespace {
            id: string_column(row, 0)?,
            name: string_column(row, 1)?,
            kind: String::new(),
        };
        records.convert_record("T_NAMESPACE", b"", &namespace.encode_to_vec(), each)
    })?;
    let mut users = 0;
    for_each_row(&database, USERS_QUERY, |row| {
        users += 1;
        let user = parse_user_row(row)?;
        records.convert_record("T_USER", user.name.as_bytes(), &user.encode_to_vec(), each)
    })?;
    if users == 0 {
        each(SkippedItem::failure_event(
            "users",
            "the file contains no users, so it is incomplete: r-nacos `data-to-sqlite` drops everything \
             after a config that reaches 2 MiB including its history. Configs may also be missing; import \
             the r-nacos export file instead",
        ))?;
    }
    each(SkippedItem::skip_event(
        "persistent instances",
        "this data is not included in SQLite files; import a file exported from the r-nacos console",
    ))?;
    records.finish(each)
}

fn read_versions(statement: &mut Statement<'_>, config: &Row<'_>) -> Result<Vec<Version>> {
    let key = [0, 1, 2].map(|column| config.get::<_, Option<String>>(column));
    let [data_id, group, namespace] = key.map(|value| value.map_err(sqlite_error));
    let mut rows = statement
        .query((data_id?, group?, namespace?))
        .map_err(sqlite_error)?;
    let mut versions = Vec::new();
    while let Some(row) = rows.next().map_err(sqlite_error)? {
        let id: i64 = row.get(0).map_err(sqlite_error)?;
        versions.push(Version {
            id: u64::try_from(id).unwrap_or_default(),
            content: string_column(row, 1)?,
            at_ms: row
                .get::<_, Option<i64>>(2)
                .map_err(sqlite_error)?
                .unwrap_or_default(),
            user: row.get(3).map_err(sqlite_error)?,
        });
    }
    Ok(versions)
}

fn parse_user_row(row: &Row<'_>) -> Result<User> {
    let name = string_column(row, 0)?;
    let roles = serde_json::from_str(&string_column(row, 4)?);
    let roles = roles.map_err(|error| {
        SourceError::Unreadable(format!("failed to parse the roles of user {name}: {error}"))
    })?;
    Ok(User {
        nickname: string_column(row, 1)?,
        password_hash: row.get(2).map_err(sqlite_error)?,
        is_enabled: string_column(row, 3)? == "true",
        roles,
        name,
        ..User::default()
    })
}

/// Calls `each` for every row of a query.
fn for_each_row(
    database: &Connection,
    query: &str,
    mut each: impl FnMut(&Row<'_>) -> Result<()>,
) -> Result<()> {
    let mut statement = database.prepare(query).map_err(sqlite_error)?;
    let mut rows = statement.query(()).map_err(sqlite_error)?;
    while let Some(row) = rows.next().map_err(sqlite_error)? {
        each(row)?;
    }
    Ok(())
}

/// The text in a column; empty for NULL.
fn string_column(row: &Row<'_>, column: usize) -> Result<String> {
    let text: Option<String> = row.get(column).map_err(sqlite_error)?;
    Ok(text.unwrap_or_default())
}

fn sqlite_error(error: rusqlite::Error) -> SourceError {
    SourceError::Unreadable(format!(
        "the SQLite file is corrupted or was not created by r-nacos: {error}"
    ))
}
