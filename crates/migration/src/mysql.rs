//! Reads the MySQL database of a Nacos server, including the history and data that its API does not list.
//!
//! Tables differ between versions, so columns are read by name, and missing ones are treated as empty.

mod configs;
mod rows;
mod time_zone;

use mysql_async::prelude::Queryable as _;
use mysql_async::{Conn, Error, Opts, OptsBuilder, Row};
use tokio::sync::mpsc::Sender;

use self::rows::{config_attributes, config_content, is_enabled, parse_gray_rule, string_column};
pub use self::time_zone::Zone;
use crate::item::{
    Config, GrayVersionItem, Item, ItemName, Namespace, Permission, Role, SkippedItem, SourceEvent, User,
    namespace_or_empty, namespace_or_public,
};
use crate::source::{Result, SourceError};

/// Table of all gray versions, since Nacos 2.5.
const GRAY_TABLE: &str = "config_info_gray";
/// The two gray version tables before Nacos 2.5. Newer versions may leave long-stopped gray versions in them.
const LEGACY_GRAY_TABLES: &[&str] = &["config_info_beta", "config_info_tag"];

/// MySQL error code for a table that does not exist.
const NO_SUCH_TABLE_CODE: u16 = 1146;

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
    zone: Option<Zone>,
    now_ms: i64,
    out: &Sender<SourceEvent>,
) -> Result<()> {
    let mut opts = OptsBuilder::from_opts(Opts::from_url(url).map_err(|error| mysql_error(&error))?);
    if let Some(DatabaseCredentials { user, password }) = login {
        opts = opts.user(Some(user)).pass(Some(password));
    }
    let mut connection = Conn::new(opts).await.map_err(|error| mysql_error(&error))?;
    if zone.is_some() {
        connection
            .query_drop("SET time_zone = '+00:00'")
            .await
            .map_err(|error| mysql_error(&error))?;
    }
    let mut reader = DatabaseReader {
        connection,
        zone,
        now_ms,
        out,
    };
    reader.read_namespaces().await?;
    reader.read_configs().await?;
    if !reader.read_gray_versions(GRAY_TABLE).await? {
        for table in LEGACY_GRAY_TABLES {
            reader.read_gray_versions(table).await?;
        }
    }
    reader.read_accounts().await?;
    reader.report_ai_resources().await?;
    reader
        .emit(SkippedItem::skip_event(
            "services",
            "Nacos does not store services in its database; import them with `rnacos import nacos URL`",
        ))
        .await?;
    // Errors while disconnecting are ignored.
    drop(reader.connection.disconnect().await);
    Ok(())
}

struct DatabaseReader<'a> {
    connection: Conn,
    zone: Option<Zone>,
    now_ms: i64,
    out: &'a Sender<SourceEvent>,
}

impl DatabaseReader<'_> {
    async fn emit(&self, found: impl Into<SourceEvent>) -> Result<()> {
        self.out
            .send(found.into())
            .await
            .map_err(|_| SourceError::Stopped)
    }

    /// All rows of a table; `None` if this Nacos version has no such table.
    async fn read_table(&mut self, name: &str) -> Result<Option<Vec<Row>>> {
        match self.connection.query(format!("SELECT * FROM {name}")).await {
            Ok(rows) => Ok(Some(rows)),
            Err(Error::Server(error)) if error.code == NO_SUCH_TABLE_CODE => Ok(None),
            Err(error) => Err(mysql_error(&error)),
        }
    }

    async fn read_namespaces(&mut self) -> Result<()> {
        for row in self.read_table("tenant_info").await?.unwrap_or_default() {
            let id = namespace_or_empty(&string_column(&row, "tenant_id")).to_owned();
            if !id.is_empty() {
                let (name, description) = (
                    string_column(&row, "tenant_name"),
                    string_column(&row, "tenant_desc"),
                );
                self.emit(Item::Namespace(Namespace {
                    id,
                    name,
                    description,
                    is_implicit: false,
                }))
                .await?;
            }
        }
        Ok(())
    }

    /// Emits the gray versions in a table. Returns whether the table exists.
    async fn read_gray_versions(&mut self, table: &str) -> Result<bool> {
        let mut known = std::collections::BTreeSet::new();
        let Some(rows) = self.read_table(table).await? else {
            return Ok(false);
        };
        for row in rows {
            let name = item_name_from_row(&row);
            let found = match parse_gray_rule(table, &row) {
                Ok((variant, rule)) if known.insert((name.clone(), variant.clone())) => {
                    match config_content(&row) {
                        Ok(content) => SourceEvent::Item(Item::Variant(Box::new(GrayVersionItem {
                            variant,
                            rule,
                            config: Config {
                                name,
                                content,
                                attributes: config_attributes(&row),
                                ..Config::default()
                            },
                        }))),
                        Err(reason) => {
                            SkippedItem::failure_event(format!("variant {variant} of {name}"), reason)
                        }
                    }
                }
                Ok(_) => continue,
                Err(reason) => SkippedItem::skip_event(format!("a gray version of {name}"), reason),
            };
            self.emit(found).await?;
        }
        Ok(true)
    }

    /// Reports the prompts, skills and other resources that Nacos 3.2 lists in the database. A Nacos plugin stores
    /// their contents.
    async fn report_ai_resources(&mut self) -> Result<()> {
        for row in self.read_table("ai_resource").await?.unwrap_or_default() {
            let [kind, namespace, name] =
                ["type", "namespace_id", "name"].map(|column| string_column(&row, column));
            let what = format!("{kind} {}/{name}", namespace_or_public(&namespace));
            let reason = match domain::ai::resource::Kind::parse(&kind) {
                Some(_) => {
                    "Nacos does not store the content of prompts and skills in its database; import them with \
                    `rnacos import nacos URL`"
                }
                None => "rnacos does not import this resource type from table ai_resource",
            };
            self.emit(SkippedItem::skip_event(what, reason)).await?;
        }
        Ok(())
    }

    async fn read_accounts(&mut self) -> Result<()> {
        for row in self.read_table("users").await?.unwrap_or_default() {
            let user = string_column(&row, "username");
            if is_enabled(&row) {
                let password = string_column(&row, "password");
                self.emit(Item::User(User { user, password })).await?;
            } else {
                self.emit(SkippedItem::skip_event(
                    format!("user {user}"),
                    "the user is disabled",
                ))
                .await?;
            }
        }
        for row in self.read_table("roles").await?.unwrap_or_default() {
            let (role, user) = (string_column(&row, "role"), string_column(&row, "username"));
            self.emit(Item::Role(Role { role, user })).await?;
        }
        for row in self.read_table("permissions").await?.unwrap_or_default() {
            self.emit(
                Permission {
                    role: string_column(&row, "role"),
                    resource: string_column(&row, "resource"),
                    action: string_column(&row, "action"),
                }
                .read_from_nacos(),
            )
            .await?;
        }
        Ok(())
    }
}

fn item_name_from_row(row: &Row) -> ItemName {
    ItemName::new(
        &string_column(row, "tenant_id"),
        &string_column(row, "group_id"),
        &string_column(row, "data_id"),
    )
}

fn mysql_error(error: &dyn std::error::Error) -> SourceError {
    SourceError::Unreadable(error.to_string())
}
