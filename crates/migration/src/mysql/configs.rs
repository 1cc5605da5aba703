//! Reads configs and their history from a Nacos MySQL database.
//!
//! Nacos indexes the history only by Data ID. With Spring Cloud, thousands of configs in different groups share a Data
//! ID, and a query for some of them would scan the changes of all. The ID and config key of every history row are
//! therefore read once, and the other columns are read by row ID.

use std::collections::BTreeMap;

use mysql_async::Row;
use mysql_async::prelude::Queryable as _;

use super::rows::{config_attributes, config_content, parse_history_row, string_column};
use super::{DatabaseReader, item_name_from_row, mysql_error};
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

const CONFIG_LIST_QUERY: &str =
    "SELECT id, data_id, group_id, tenant_id, LENGTH(content) AS bytes FROM config_info";
/// Lists the configs whose rows under the empty tenant and the tenant `public` differ, except after the migration to
/// Nacos 3, which reads only the latter.
const AMBIGUOUS_CONFIGS_QUERY: &str = "SELECT a.data_id, a.group_id, a.tenant_id FROM config_info a JOIN config_info b \
     ON a.data_id = b.data_id AND a.group_id = b.group_id AND a.tenant_id = '' AND b.tenant_id = 'public' \
     WHERE CAST(a.content AS BINARY) <> CAST(b.content AS BINARY) \
     AND NOT EXISTS (SELECT 1 FROM config_info WHERE src_user = 'nacos_namespace_migrate') \
     AND NOT EXISTS (SELECT 1 FROM his_config_info WHERE src_user = 'nacos_namespace_migrate')";
/// Lists the history rows, newest first. Excludes the pseudo-change that the migration to Nacos 3 wrote for
/// each config.
const HISTORY_LIST_QUERY: &str = "SELECT nid, data_id, group_id, tenant_id FROM his_config_info \
     WHERE IFNULL(src_user, '') <> 'nacos_namespace_migrate' ORDER BY nid DESC";

/// Row IDs of a config and of its history rows.
#[derive(Clone, Debug, Default)]
struct ConfigRows {
    id: u64,
    /// Size of the config's content, in bytes.
    bytes: usize,
    /// Whether the row's namespace is `public`. Nacos 3 stores configs of the default namespace twice, also under an
    /// empty ID.
    is_public: bool,
    /// IDs of the config's history rows, newest first.
    changes: Vec<u64>,
    /// Number of older history rows that are not imported.
    dropped: usize,
}

impl DatabaseReader<'_> {
    pub(super) async fn read_configs(&mut self) -> Result<()> {
        let tags = self.read_tags().await?;
        let mut places = self.locate_configs().await?;
        for row in self.query_rows(AMBIGUOUS_CONFIGS_QUERY.to_owned()).await? {
            let name = item_name_from_row(&row);
            places.remove(&name);
            self.emit(SkippedItem::failure_event(
                format!("config {name}"),
                client::TENANTS_DIFFER_REASON,
            ))
            .await?;
        }
        let mut places = Vec::from_iter(places);
        places.sort_unstable_by_key(|(_, place)| place.id);
        let mut page = BTreeMap::new();
        let mut bytes = 0;
        for (name, place) in places {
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
        for row in self.read_table("config_tags_relation").await?.unwrap_or_default() {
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
        let found = self
            .connection
            .query_fold(CONFIG_LIST_QUERY, BTreeMap::new(), |mut found, row: Row| {
                let place = ConfigRows {
                    id: number_column(&row, "id"),
                    bytes: number_column(&row, "bytes") as usize,
                    is_public: string_column(&row, "tenant_id") == "public",
                    ..ConfigRows::default()
                };
                let known: &mut ConfigRows = found
                    .entry(item_name_from_row(&row))
                    .or_insert_with(|| place.clone());
                if place.is_public {
                    *known = place;
                }
                found
            });
        let found = found.await.map_err(|error| mysql_error(&error))?;
        let found = self
            .connection
            .query_fold(HISTORY_LIST_QUERY, found, |mut found, row: Row| {
                match found.get_mut(&item_name_from_row(&row)) {
                    Some(place) if place.changes.len() < HISTORY_ROWS_PER_CONFIG_MAX => {
                        place.changes.push(number_column(&row, "nid"))
                    }
                    Some(place) => place.dropped += 1,
                    // Skip the history rows of a deleted config.
                    None => {}
                }
                found
            });
        found.await.map_err(|error| mysql_error(&error))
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
        let query = format!(
            "SELECT * FROM config_info WHERE id IN ({}) ORDER BY id",
            join_ids(&ids)
        );
        let rows = self.query_rows(query).await?;
        let sizes = self.read_history_row_sizes(&places).await?;
        let (mut waiting, mut wanted, mut bytes) = (Vec::new(), Vec::new(), 0);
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
            bytes += size;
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

    async fn query_rows(&mut self, query: String) -> Result<Vec<Row>> {
        self.connection
            .query(query)
            .await
            .map_err(|error| mysql_error(&error))
    }

    /// The content sizes of the history rows, by row ID.
    async fn read_history_row_sizes(
        &mut self,
        places: &BTreeMap<ItemName, ConfigRows>,
    ) -> Result<BTreeMap<u64, usize>> {
        let ids: Vec<u64> = places
            .values()
            .flat_map(|place| &place.changes)
            .copied()
            .collect();
        let mut sizes = BTreeMap::new();
        for part in ids.chunks(HISTORY_ROWS_PER_QUERY) {
            let ids = join_ids(part);
            let query =
                format!("SELECT nid, LENGTH(content) AS bytes FROM his_config_info WHERE nid IN ({ids})");
            let rows = self.query_rows(query).await?;
            sizes.extend(
                rows.iter()
                    .map(|row| (number_column(row, "nid"), number_column(row, "bytes") as usize)),
            );
        }
        Ok(sizes)
    }

    /// Emits the pending configs with their selected history rows.
    async fn emit_with_history(&mut self, waiting: &mut Vec<Config>, wanted: &mut Vec<u64>) -> Result<()> {
        let mut changes: BTreeMap<ItemName, Vec<ConfigHistoryEntry>> = BTreeMap::new();
        // Sorting by ID puts the oldest change first.
        wanted.sort_unstable();
        for part in wanted.chunks(HISTORY_ROWS_PER_QUERY) {
            let query = format!(
                "SELECT h.*, CAST(UNIX_TIMESTAMP(h.gmt_modified) * 1000 AS SIGNED) AS at_ms FROM his_config_info h \
                 WHERE nid IN ({}) ORDER BY nid",
                join_ids(part)
            );
            for row in self.query_rows(query).await? {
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
    row.get(column).unwrap_or_default()
}

fn join_ids(ids: &[u64]) -> String {
    let ids: Vec<_> = ids.iter().map(u64::to_string).collect();
    ids.join(",")
}
