//! Interprets the tables of a Nacos database or its dump, including the history and data that the API does not list.
//!
//! Tables differ between versions, so columns are read by name, and missing ones are treated as empty.

mod configs;
mod rows;
mod time_zone;

use tokio::sync::mpsc::Sender;

pub(crate) use self::rows::Row;
use self::rows::{config_attributes, config_content, is_enabled, parse_gray_rule, string_column};
pub use self::time_zone::Zone;
use crate::batcher::ImportFilter;
use crate::inventory::ItemKind;
use crate::item::{
    Config, GrayVersionItem, Item, ItemName, Namespace, Permission, Role, SkippedItem, SourceEvent, User,
    namespace_or_empty, namespace_or_public,
};
use crate::source::{Result, SourceError};

/// Table of all gray versions, since Nacos 2.5.
const GRAY_TABLE: &str = "config_info_gray";
/// The two gray version tables before Nacos 2.5. Newer versions may leave long-stopped gray versions in them.
const LEGACY_GRAY_TABLES: &[&str] = &["config_info_beta", "config_info_tag"];

pub(crate) const CONFIG_TABLE: &str = "config_info";
pub(crate) const HISTORY_TABLE: &str = "his_config_info";
/// All tables that are read.
pub(crate) const TABLES: [&str; 11] = [
    CONFIG_TABLE,
    HISTORY_TABLE,
    GRAY_TABLE,
    "config_info_beta",
    "config_info_tag",
    "config_tags_relation",
    "tenant_info",
    "users",
    "roles",
    "permissions",
    "ai_resource",
];
/// A computed column with the size of `content`.
pub(crate) const CONTENT_BYTES_COLUMN: &str = "bytes";
/// A computed column with `gmt_modified` as Unix time in milliseconds.
pub(crate) const MODIFIED_MS_COLUMN: &str = "at_ms";

#[derive(Clone, Copy, Debug)]
pub(crate) struct Query<'a> {
    pub(crate) table: &'a str,
    /// The required columns. Rows may have more.
    #[cfg_attr(
        not(feature = "mysql"),
        expect(dead_code, reason = "a dump returns all columns")
    )]
    pub(crate) columns: &'a [&'a str],
    /// The primary keys of the rows, in ascending order; `None` for all rows.
    pub(crate) ids: Option<&'a [u64]>,
}

/// A database, or a dump of one.
pub(crate) trait Tables: Send {
    /// Calls `each` with the selected rows. Returns false if the table does not exist.
    fn select(
        &mut self,
        query: Query<'_>,
        each: &mut (dyn FnMut(Row) + Send),
    ) -> impl Future<Output = Result<bool>> + Send;
}

/// Sends the items to `out`. History timestamps after `now_ms` produce a time zone warning.
pub(crate) async fn read(
    tables: &mut impl Tables,
    wanted: &ImportFilter,
    zone: Option<Zone>,
    now_ms: i64,
    out: &Sender<SourceEvent>,
) -> Result<()> {
    let mut reader = DatabaseReader {
        tables,
        zone,
        now_ms,
        out,
    };
    if wanted.needs_only_accounts() {
        return reader.read_accounts().await;
    }
    reader.read_namespaces().await?;
    reader.read_configs().await?;
    reader.emit(SourceEvent::Listed(ItemKind::Config)).await?;
    let mut has_gray_tables = reader.read_gray_versions(GRAY_TABLE).await?;
    if !has_gray_tables {
        for table in LEGACY_GRAY_TABLES {
            has_gray_tables |= reader.read_gray_versions(table).await?;
        }
    }
    if has_gray_tables {
        reader.emit(SourceEvent::Listed(ItemKind::Gray)).await?;
    }
    reader.read_accounts().await?;
    reader.report_ai_resources().await?;
    reader
        .emit(SkippedItem::skip_event(
            "services",
            "Nacos does not store services in its database; import them with `rnacos import nacos URL`",
        ))
        .await
}

struct DatabaseReader<'a, T> {
    tables: &'a mut T,
    zone: Option<Zone>,
    now_ms: i64,
    out: &'a Sender<SourceEvent>,
}

impl<T: Tables> DatabaseReader<'_, T> {
    async fn emit(&mut self, found: impl Into<SourceEvent>) -> Result<()> {
        self.out
            .send(found.into())
            .await
            .map_err(|_| SourceError::Stopped)
    }

    /// All rows of a table; `None` if this Nacos version has no such table.
    async fn read_table(&mut self, name: &str) -> Result<Option<Vec<Row>>> {
        let query = Query {
            table: name,
            columns: &["*"],
            ids: None,
        };
        let mut rows = Vec::new();
        let exists = self.tables.select(query, &mut |row| rows.push(row)).await?;
        Ok(exists.then_some(rows))
    }

    /// All rows of the table that has the items of one kind. A dump without that table says nothing about them.
    async fn read_item_table(&mut self, name: &str, kind: ItemKind) -> Result<Vec<Row>> {
        let Some(rows) = self.read_table(name).await? else {
            return Ok(Vec::new());
        };
        self.emit(SourceEvent::Listed(kind)).await?;
        Ok(rows)
    }

    async fn read_namespaces(&mut self) -> Result<()> {
        for row in self.read_item_table("tenant_info", ItemKind::Namespace).await? {
            let id = namespace_or_empty(&string_column(&row, "tenant_id")).to_owned();
            if !id.is_empty() {
                let name = string_column(&row, "tenant_name");
                let description = string_column(&row, "tenant_desc");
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
                Ok((gray_name, rule)) if known.insert((name.clone(), gray_name.clone())) => {
                    match config_content(&row) {
                        Ok(content) => SourceEvent::Item(Item::Gray(Box::new(GrayVersionItem {
                            gray_name,
                            rule,
                            config: Config {
                                name,
                                content,
                                attributes: config_attributes(&row),
                                ..Config::default()
                            },
                        }))),
                        Err(reason) => {
                            SkippedItem::failure_event(format!("variant {gray_name} of {name}"), reason)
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
            let reason = match domain::ai::prompts_and_skills::Kind::parse(&kind) {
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
        for row in self.read_item_table("users", ItemKind::User).await? {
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
        for row in self.read_item_table("roles", ItemKind::Role).await? {
            let role = string_column(&row, "role");
            let user = string_column(&row, "username");
            self.emit(Item::Role(Role { role, user })).await?;
        }
        for row in self.read_item_table("permissions", ItemKind::Permission).await? {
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
