//! Connects to the MySQL database of a Nacos server. It is only read.

use std::sync::Arc;
use std::time::Duration;

use mysql_async::prelude::Queryable as _;
use mysql_async::{Conn, Error, Opts, OptsBuilder, Value};
use tokio::sync::mpsc::Sender;

use crate::batcher::ImportFilter;
use crate::database::{
    self, CONFIG_TABLE, CONTENT_BYTES_COLUMN, HISTORY_TABLE, MODIFIED_MS_COLUMN, Query, Row, TABLES, Tables,
    Zone,
};
use crate::item::SourceEvent;
use crate::source::{Result, SourceError};

/// MySQL error code for a table that does not exist.
const NO_SUCH_TABLE_CODE: u16 = 1146;
const PROBE_INTERVAL: Duration = Duration::from_secs(3);
/// Additional probes of a database that has no configs or lacks a table, which a separate job may be about to fill.
const INCOMPLETE_DATABASE_PROBES: u32 = 5;
const LAST_TABLE_OF_A_DUMP: &str = "users";
const PROBE_TIMEOUT: Duration = Duration::from_secs(15);

/// Database credentials.
#[derive(Clone)]
pub struct DatabaseCredentials {
    /// Name of the database user.
    pub user: String,
    /// Password in clear text.
    pub password: String,
}

/// Reads the database at `url`: `mysql://user:password@host:3306/nacos`. The credentials override those in
/// the URL. Without a time zone, that of the database server is used. History timestamps after `now_ms`
/// produce a time zone warning.
///
/// # Errors
/// The database does not respond, rejects the credentials, or is not a Nacos database.
pub async fn read(
    url: &str,
    login: Option<DatabaseCredentials>,
    wanted: &ImportFilter,
    zone: Option<Zone>,
    now_ms: i64,
    out: &Sender<SourceEvent>,
) -> Result<()> {
    let mut connection = connect(url, login).await?;
    if zone.is_some() {
        connection.query_drop("SET time_zone = '+00:00'").await?;
    }
    database::read(&mut connection, wanted, zone, now_ms, out).await?;
    // Errors while disconnecting are ignored.
    drop(connection.disconnect().await);
    Ok(())
}

/// The time of the newest config change, as Unix time in milliseconds; `None` if the database has none. Only the history
/// has the time of a deletion.
///
/// # Errors
/// The database does not respond, rejects the credentials, or is not a Nacos database.
pub async fn newest_config_change_ms(url: &str, zone: Option<&Zone>) -> Result<Option<i64>> {
    let mut connection = connect(url, None).await?;
    if zone.is_some() {
        connection.query_drop("SET time_zone = '+00:00'").await?;
    }

    let mut newest_ms = None;
    for table in [CONFIG_TABLE, HISTORY_TABLE] {
        let query = format!("SELECT CAST(UNIX_TIMESTAMP(MAX(gmt_modified)) * 1000 AS SIGNED) FROM {table}");
        let found: Option<Option<i64>> = match connection.query_first(query).await {
            Err(error) if is_optional_and_missing(table, &error) => None,
            found => found?,
        };
        newest_ms = newest_ms.max(found.flatten());
    }
    Ok(newest_ms.map(|at_ms| zone.map_or(at_ms, |zone| zone.to_utc_ms(at_ms))))
}

/// The number of rows in each table. It changes while a script initializes the database.
async fn row_counts(url: &str) -> Result<Vec<(&'static str, Option<u64>)>> {
    let mut connection = connect(url, None).await?;
    let mut counts = Vec::new();
    for table in TABLES {
        // Counting a history of millions of rows is slow, and its highest ID also grows.
        let measure = if table == HISTORY_TABLE {
            "COALESCE(MAX(nid), 0)"
        } else {
            "COUNT(*)"
        };
        let count = match connection
            .query_first(format!("SELECT {measure} FROM {table}"))
            .await
        {
            Err(error) if is_optional_and_missing(table, &error) => None,
            count => count?,
        };
        counts.push((table, count));
    }
    Ok(counts)
}

async fn connect(url: &str, login: Option<DatabaseCredentials>) -> Result<Conn> {
    // The library would switch to the local socket with the path that the server reports, even if that server is remote.
    let mut opts = OptsBuilder::from_opts(Opts::from_url(url).map_err(Error::from)?).prefer_socket(false);
    if let Some(DatabaseCredentials { user, password }) = login {
        opts = opts.user(Some(user)).pass(Some(password));
    }
    Ok(Conn::new(opts).await?)
}

fn is_optional_and_missing(table: &str, error: &Error) -> bool {
    table != CONFIG_TABLE && matches!(error, Error::Server(error) if error.code == NO_SUCH_TABLE_CODE)
}

impl Tables for Conn {
    async fn select(&mut self, query: Query<'_>, each: &mut (dyn FnMut(Row) + Send)) -> Result<bool> {
        let mut rows = match self.query_iter(to_sql(query)).await {
            Err(error) if is_optional_and_missing(query.table, &error) => return Ok(false),
            rows => rows?,
        };
        let names: Arc<[String]> = rows
            .columns_ref()
            .iter()
            .map(|it| it.name_str().to_lowercase())
            .collect();
        while let Some(row) = rows.next().await? {
            // The text protocol sends every value as bytes or NULL.
            let values = row.unwrap_raw().into_iter().map(|value| match value {
                Some(Value::Bytes(bytes)) => Some(bytes),
                _ => None,
            });
            each(Row {
                names: Arc::clone(&names),
                values: values.collect(),
            });
        }
        Ok(true)
    }
}

fn to_sql(Query { table, columns, ids }: Query<'_>) -> String {
    let columns = columns.iter().map(|name| match *name {
        CONTENT_BYTES_COLUMN => format!("LENGTH(content) AS {name}"),
        MODIFIED_MS_COLUMN => format!("CAST(UNIX_TIMESTAMP(gmt_modified) * 1000 AS SIGNED) AS {name}"),
        name => name.to_owned(),
    });
    let key = if table == HISTORY_TABLE { "nid" } else { "id" };
    let condition = ids.map(|ids| {
        format!(
            " WHERE {key} IN ({}) ORDER BY {key}",
            Vec::from_iter(ids.iter().map(u64::to_string)).join(",")
        )
    });
    format!(
        "SELECT {} FROM {table}{}",
        Vec::from_iter(columns).join(", "),
        condition.unwrap_or_default()
    )
}

impl From<Error> for SourceError {
    fn from(error: Error) -> SourceError {
        SourceError::Unreadable(error.to_string())
    }
}

/// Waits until the database is reachable and initialized. `report` gets the reason for each delay.
///
/// # Errors
/// The URL is invalid.
pub async fn wait_until_initialized(url: &str, mut report: impl FnMut(String)) -> Result<()> {
    Opts::from_url(url).map_err(Error::from)?;
    let mut before = Vec::new();
    let mut probes_left = 0;
    loop {
        match tokio::time::timeout(PROBE_TIMEOUT, row_counts(url)).await {
            Ok(Ok(counts)) if counts == before && probes_left == 0 => return Ok(()),
            Ok(Ok(counts)) if counts == before => probes_left -= 1,
            Ok(Ok(counts)) => {
                let looks_incomplete = counts.contains(&(CONFIG_TABLE, Some(0)))
                    || counts.contains(&(LAST_TABLE_OF_A_DUMP, None));
                probes_left = if looks_incomplete {
                    INCOMPLETE_DATABASE_PROBES
                } else {
                    0
                };
                before = counts;
                report("checking that no script is still filling its tables".to_owned());
            }
            failed => {
                before.clear();
                report(
                    failed
                        .ok()
                        .and_then(Result::err)
                        .map_or_else(|| "it does not respond".to_owned(), |it| it.to_string()),
                );
            }
        }
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
}
