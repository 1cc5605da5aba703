//! Reads configs and their history from a Nacos MySQL database.
//!
//! Nacos indexes the history only by Data ID. With Spring Cloud, thousands of configs in different groups share a Data
//! ID, and a query for some of them would scan the changes of all. The ID and config key of every history row are
//! therefore read once, and the other columns are read by row ID.

use std::collections::BTreeMap;

use domain::model::Md5;

use super::rows::{config_attributes, config_content, parse_history_row, string_column};
use super::{
    CONFIG_TABLE, CONTENT_BYTES_COLUMN, DatabaseReader, HISTORY_TABLE, MODIFIED_MS_COLUMN, Query, Row,
    Tables, item_name_from_row,
};
use crate::item::{
    Config, ConfigHistoryEntry, HISTORY_BYTES_MAX, Item, ItemName, ReportedAttributes, SkippedItem,
    SourceEvent,
};
use crate::notice::Topic;
use crate::source::Result;

/// How far in the future a history timestamp may be without causing a time zone warning, in milliseconds.
/// Clocks differ, and Nacos keeps running during the import.
const CLOCK_SKEW_MS: i64 = 10 * 60_000;
/// Maximum number of configs that are read at a time.
const CONFIGS_PER_QUERY: usize = 500;
/// Total content size at which a read batch is full, in bytes.
const BYTES_PER_QUERY: usize = 16 << 20;
/// Maximum number of history rows read with one query.
const HISTORY_ROWS_PER_QUERY: usize = 5_000;
/// Maximum number of history rows read per config.
const HISTORY_ROWS_PER_CONFIG_MAX: usize = 1_000;

/// Memory that a history row needs besides its content, in bytes.
const HISTORY_ROW_OVERHEAD_BYTES: usize = 500;

/// The author of the rows that the migration to Nacos 3 writes.
const MIGRATION_USER: &[u8] = b"nacos_namespace_migrate";

/// Row IDs of a config and of its history rows.
#[derive(Clone, Debug, Default)]
struct ConfigRows {
    id: u64,
    /// Size of the config's content, in bytes.
    bytes: usize,
    /// The row under the empty tenant, if the config also has one under `public`. `None` after the migration to Nacos 3,
    /// which reads only the latter.
    twin: Option<u64>,
    /// IDs of the config's history rows, newest first.
    changes: Vec<u64>,
    /// Number of older history rows that are not imported.
    dropped: usize,
}

impl<T: Tables> DatabaseReader<'_, T> {
    pub(super) async fn read_configs(&mut self) -> Result<()> {
        let tags = self.read_tags().await?;
        let mut places = Vec::from_iter(self.locate_configs().await?);
        places.sort_unstable_by_key(|(_, place)| place.id);
        let mut page = BTreeMap::new();
        let mut bytes = 0;
        for (name, place) in places {
            if let Some(twin) = place.twin
                && let [one, other] = &self
                    .read_rows(CONFIG_TABLE, &["content"], vec![place.id, twin])
                    .await?[..]
                && one.get("content") != other.get("content")
            {
                self.emit(SkippedItem::failure_event(
                    format!("config {name}"),
                    client::TENANTS_DIFFER_REASON,
                ))
                .await?;
                continue;
            }
            if page.len() >= CONFIGS_PER_QUERY || bytes + place.bytes > BYTES_PER_QUERY {
                self.read_config_page(std::mem::take(&mut page), &tags).await?;
                bytes = 0;
            }
            bytes += place.bytes;
            page.insert(name, place);
        }
        self.read_config_page(page, &tags).await
    }

    async fn read_tags(&mut self) -> Result<BTreeMap<ItemName, Vec<String>>> {
        let mut tags: BTreeMap<ItemName, Vec<String>> = BTreeMap::new();
        let mut rows = self.read_table("config_tags_relation").await?.unwrap_or_default();
        rows.sort_by_key(|row| number_column(row, "nid"));
        for row in rows {
            let tags = tags.entry(item_name_from_row(&row)).or_default();
            let tag = string_column(&row, "tag_name");
            // Tags in the default namespace are also stored twice.
            if !tags.contains(&tag) {
                tags.push(tag);
            }
        }
        Ok(tags)
    }

    /// Locates the rows of each config, without duplicates.
    async fn locate_configs(&mut self) -> Result<BTreeMap<ItemName, ConfigRows>> {
        let mut found = BTreeMap::<ItemName, ConfigRows>::new();
        let mut is_migrated = false;
        let list = |table, columns| Query {
            table,
            columns,
            ids: None,
        };
        let query = list(
            CONFIG_TABLE,
            &[
                "id",
                "data_id",
                "group_id",
                "tenant_id",
                "src_user",
                CONTENT_BYTES_COLUMN,
            ],
        );
        let mut add_config = |row: Row| {
            is_migrated |= row.get("src_user") == Some(MIGRATION_USER);
            let id = number_column(&row, "id");
            let bytes = number_column(&row, CONTENT_BYTES_COLUMN) as usize;
            let known = found.entry(item_name_from_row(&row)).or_insert(ConfigRows {
                id,
                bytes,
                ..ConfigRows::default()
            });
            match row.get("tenant_id") {
                _ if known.id == id => {}
                Some(b"public") => (known.twin, known.id, known.bytes) = (Some(known.id), id, bytes),
                _ => known.twin = Some(id),
            }
        };
        self.tables.select(query, &mut add_config).await?;
        let query = list(
            HISTORY_TABLE,
            &["nid", "data_id", "group_id", "tenant_id", "src_user"],
        );
        let mut add_change = |row: Row| {
            if row.get("src_user") == Some(MIGRATION_USER) {
                is_migrated = true;
            } else if let Some(place) = found.get_mut(&item_name_from_row(&row)) {
                place.changes.push(number_column(&row, "nid"));
            }
        };
        self.tables.select(query, &mut add_change).await?;
        for place in found.values_mut() {
            place.twin.take_if(|_| is_migrated);
            place.changes.sort_unstable_by(|one, other| other.cmp(one));
            place.dropped = place.changes.len().saturating_sub(HISTORY_ROWS_PER_CONFIG_MAX);
            place.changes.truncate(HISTORY_ROWS_PER_CONFIG_MAX);
        }
        Ok(found)
    }

    /// Reads one page of configs with their history.
    async fn read_config_page(
        &mut self,
        mut places: BTreeMap<ItemName, ConfigRows>,
        tags: &BTreeMap<ItemName, Vec<String>>,
    ) -> Result<()> {
        if places.is_empty() {
            return Ok(());
        }
        let ids: Vec<u64> = places.values().map(|place| place.id).collect();
        let rows = self.read_rows(CONFIG_TABLE, &["*"], ids).await?;
        let sizes = self.read_history_row_sizes(&places).await?;
        let mut waiting = Vec::new();
        let mut wanted = Vec::new();
        let mut bytes = 0;
        for row in rows {
            let name = item_name_from_row(&row);
            let content = match config_content(&row) {
                Ok(content) => content,
                Err(reason) => {
                    self.emit(SkippedItem::failure_event(format!("config {name}"), reason))
                        .await?;
                    continue;
                }
            };
            let stored_md5 = Md5::from_hex(&string_column(&row, "md5"));
            if stored_md5.is_some_and(|md5| md5 != Md5::of(content.as_bytes())) {
                self.emit(SourceEvent::Notice(Topic::OutdatedMd5s, Some(name.to_string())))
                    .await?;
            }
            let mut place = places.remove(&name).unwrap_or_default();
            let size = place.keep_newest_history_rows(&sizes);
            if place.dropped > 0 {
                let what = format!("oldest versions of {name} ({})", place.dropped);
                self.emit(SkippedItem::skip_event(what, "the config's history is too large"))
                    .await?;
            }
            if bytes > BYTES_PER_QUERY {
                self.emit_with_history(&mut waiting, &mut wanted).await?;
                bytes = 0;
            }
            bytes += size + place.changes.len() * HISTORY_ROW_OVERHEAD_BYTES;
            wanted.append(&mut place.changes);
            let mut attributes = config_attributes(&row);
            attributes.tags = tags.get(&name).map(|tags| tags.join(",")).unwrap_or_default();
            waiting.push(Config {
                content,
                attributes,
                name,
                reported: ReportedAttributes::All,
                ..Config::default()
            });
        }
        self.emit_with_history(&mut waiting, &mut wanted).await
    }

    async fn read_rows(&mut self, table: &str, columns: &[&str], mut ids: Vec<u64>) -> Result<Vec<Row>> {
        ids.sort_unstable();
        let query = Query {
            table,
            columns,
            ids: Some(&ids),
        };
        let mut rows = Vec::new();
        self.tables.select(query, &mut |row| rows.push(row)).await?;
        Ok(rows)
    }

    /// The content sizes of the history rows, by row ID.
    async fn read_history_row_sizes(
        &mut self,
        places: &BTreeMap<ItemName, ConfigRows>,
    ) -> Result<BTreeMap<u64, usize>> {
        let mut ids: Vec<u64> = places
            .values()
            .flat_map(|place| &place.changes)
            .copied()
            .collect();
        ids.sort_unstable();
        let mut sizes = BTreeMap::new();
        for part in ids.chunks(HISTORY_ROWS_PER_QUERY) {
            let query = Query {
                table: HISTORY_TABLE,
                columns: &["nid", CONTENT_BYTES_COLUMN],
                ids: Some(part),
            };
            let mut add = |row: Row| {
                sizes.insert(
                    number_column(&row, "nid"),
                    number_column(&row, CONTENT_BYTES_COLUMN) as usize,
                );
            };
            self.tables.select(query, &mut add).await?;
        }
        Ok(sizes)
    }

    /// Emits the pending configs with their selected history rows.
    async fn emit_with_history(&mut self, waiting: &mut Vec<Config>, wanted: &mut Vec<u64>) -> Result<()> {
        let mut changes: BTreeMap<ItemName, Vec<ConfigHistoryEntry>> = BTreeMap::new();
        // Sorting by ID puts the oldest change first.
        wanted.sort_unstable();
        for part in wanted.chunks(HISTORY_ROWS_PER_QUERY) {
            for row in self
                .read_rows(HISTORY_TABLE, &["*", MODIFIED_MS_COLUMN], part.to_vec())
                .await?
            {
                changes
                    .entry(item_name_from_row(&row))
                    .or_default()
                    .extend(parse_history_row(&row));
            }
        }
        wanted.clear();
        for mut config in waiting.drain(..) {
            config.history = changes.remove(&config.name).unwrap_or_default();
            if let Some(zone) = &self.zone {
                config
                    .history
                    .iter_mut()
                    .for_each(|change| change.at_ms = zone.to_utc_ms(change.at_ms));
            }
            if config
                .history
                .iter()
                .any(|change| change.at_ms > self.now_ms + CLOCK_SKEW_MS)
            {
                self.emit(SourceEvent::Notice(
                    Topic::TimeZone,
                    Some(config.name.to_string()),
                ))
                .await?;
            }
            self.emit(Item::Config(Box::new(config))).await?;
        }
        Ok(())
    }
}

impl ConfigRows {
    /// Drops the oldest history rows that exceed the per-config limits. Returns the size of the remaining
    /// ones.
    fn keep_newest_history_rows(&mut self, sizes: &BTreeMap<u64, usize>) -> usize {
        let mut kept_bytes = 0;
        let fits = self.changes.iter().take_while(|id| {
            let bytes = kept_bytes + sizes.get(id).copied().unwrap_or_default();
            let fits = bytes <= HISTORY_BYTES_MAX;
            if fits {
                kept_bytes = bytes;
            }
            fits
        });
        let kept = fits.count();
        self.dropped += self.changes.len() - kept;
        self.changes.truncate(kept);
        kept_bytes
    }
}

fn number_column(row: &Row, column: &str) -> u64 {
    string_column(row, column).parse().unwrap_or_default()
}
