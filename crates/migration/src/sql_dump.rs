//! Reads an SQL dump of a Nacos database. The whole file is executed first, so an error imports nothing.
//!
//! `sqlparser` 0.64 is not used: its parser rejects the default output of `mariadb-dump` (`DISABLE KEYS`), and its
//! tokenizer needs the whole text in memory and reads the escapes `\a` and `\f` differently from MySQL.

mod expression;
mod input;
mod lexer;
mod session;
mod statement;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use parking_lot::Mutex;
use tokio::sync::mpsc::Sender;

use self::expression::Value;
use self::session::{Database, Session};
use self::table::{RowFile, Table};
use crate::batcher::ImportFilter;
use crate::database::{
    self, CONFIG_TABLE, CONTENT_BYTES_COLUMN, MODIFIED_MS_COLUMN, Query, Row, Tables, Zone,
};
use crate::item::SourceEvent;
use crate::source::{Result, SourceError};

/// Maximum size of a statement, which is also the default limit of MySQL 8.
const STATEMENT_BYTES_MAX: usize = 64 << 20;
/// Maximum number of rows that a dump writes to Nacos tables.
const ROWS_MAX: usize = 20_000_000;

const DIALECT_ADVICE: &str = "only dumps of MySQL and MariaDB are supported: for PostgreSQL or another database, use \
    `rnacos import nacos URL`";

#[derive(Debug)]
enum Fault {
    /// The rest of the file cannot be read.
    File(String),
    /// One statement cannot be executed.
    Statement(String),
}

type Parsed<T> = std::result::Result<T, Fault>;

impl Fault {
    fn file(reason: &str) -> Fault {
        Fault::File(reason.to_owned())
    }

    fn statement(reason: &str) -> Fault {
        Fault::Statement(reason.to_owned())
    }

    fn other_dialect(evidence: &str) -> Fault {
        Fault::File(format!("{evidence}; {DIALECT_ADVICE}"))
    }

    fn too_large() -> Fault {
        Fault::statement("the dump exceeds a limit; see docs/guides/migrate-from-sql-dump.md#supported-sql")
    }
}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Fault {
        Fault::File(error.to_string())
    }
}

/// How to read a dump.
#[derive(Clone, Debug, Default)]
pub struct DumpOptions {
    /// The database to import, if the dump has several with Nacos tables.
    pub database: Option<String>,
    /// The time zone of the timestamps. The default is UTC.
    pub zone: Option<Zone>,
    /// The current Unix time in milliseconds.
    pub now_ms: i64,
}

/// The Nacos tables that a dump has created.
#[derive(Clone, Debug)]
pub struct Dump {
    tables: Arc<BTreeMap<String, Table>>,
    file: Arc<Mutex<RowFile>>,
    options: DumpOptions,
}

impl Dump {
    /// Executes a dump. Blocks the calling thread. The rows of a large dump are stored in `temp_dir`.
    ///
    /// # Errors
    /// The file is incomplete or has no Nacos tables, or a statement that changes one cannot be executed.
    pub fn load(reader: &mut dyn Read, temp_dir: &Path, options: DumpOptions) -> Result<Dump> {
        let zone = options.zone.as_ref().map_or(TimeZone::UTC, |zone| zone.0.clone());
        let now = zone.to_datetime(Timestamp::from_millisecond(options.now_ms).unwrap_or_default());
        let lexer = lexer::Lexer::new(input::Input::new(reader));
        let mut session = Session::new(lexer, RowFile::new(temp_dir), &now.strftime("%F %T").to_string());
        let tables = session
            .run()
            .and_then(|()| select_database(session.databases, options.database.as_deref()));
        Ok(Dump {
            tables: Arc::new(tables.map_err(SourceError::Unreadable)?),
            file: Arc::new(Mutex::new(session.file)),
            options,
        })
    }

    /// Sends all items to `out`.
    ///
    /// # Errors
    /// The temporary file cannot be read, or the receiver was dropped.
    pub async fn read(mut self, wanted: &ImportFilter, out: Sender<SourceEvent>) -> Result<()> {
        let wanted = wanted.clone();
        let (runtime, DumpOptions { zone, now_ms, .. }) =
            (tokio::runtime::Handle::current(), self.options.clone());
        tokio::task::spawn_blocking(move || {
            runtime.block_on(database::read(&mut self, &wanted, zone, now_ms, &out))
        })
        .await
        .unwrap_or_else(|error| Err(SourceError::Unreadable(error.to_string())))
    }
}

fn select_database(
    mut databases: BTreeMap<String, Database>,
    wanted: Option<&str>,
) -> std::result::Result<BTreeMap<String, Table>, String> {
    databases.retain(|_, database| database.tables.contains_key(CONFIG_TABLE));
    let names = Vec::from_iter(databases.keys().cloned());
    databases.retain(|name, _| wanted.is_none_or(|wanted| wanted.eq_ignore_ascii_case(name)));
    match databases.pop_first() {
        Some((_, database)) if databases.is_empty() => database.error.map_or(Ok(database.tables), Err),
        _ if names.is_empty() => Err("the file has no Nacos tables: config_info is missing".to_owned()),
        _ => Err(format!(
            "the file has the Nacos databases {names:?}; select one with `rnacos import sql --database`"
        )),
    }
}

impl Tables for Dump {
    async fn select(&mut self, query: Query<'_>, each: &mut (dyn FnMut(Row) + Send)) -> Result<bool> {
        let Some(table) = self.tables.get(query.table) else {
            return Ok(false);
        };
        let mut file = self.file.lock();
        let names = table.columns.iter().map(|column| column.name.as_str());
        let names: Arc<[String]> = names
            .chain([CONTENT_BYTES_COLUMN, MODIFIED_MS_COLUMN])
            .map(str::to_owned)
            .collect();
        for id in query.ids.map_or_else(|| table.ids(), <[u64]>::to_vec) {
            let row = table
                .get(&mut file, id)
                .map_err(|error| SourceError::Unreadable(error.to_string()))?;
            let Some(mut row) = row else { continue };
            let value = |name| row[table.position(name)?].as_deref();
            let computed = [
                value("content").map(|it| it.len().to_string()),
                value("gmt_modified").and_then(unix_ms),
            ];
            row.extend(computed);
            each(Row {
                names: Arc::clone(&names),
                values: row.into_iter().map(|it| it.map(String::into_bytes)).collect(),
            });
        }
        Ok(true)
    }
}

fn unix_ms(time: &str) -> Value {
    // MySQL also accepts `2024/5/6 7:08:09`, which export tools write.
    let unpadded = |_| DateTime::strptime("%Y-%m-%d %H:%M:%S%.f", time.replace('/', "-"));
    let time = TimeZone::UTC.to_timestamp(time.parse().or_else(unpadded).ok()?);
    Some(time.ok()?.as_millisecond().to_string())
}
