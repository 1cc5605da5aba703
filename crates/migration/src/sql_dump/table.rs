//! The tables of a dump. Their rows are in a temporary file, and only their keys are in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use tempfile::SpooledTempFile;

use super::expression::{Collation, Value, check_size, parse_integer};
use super::{Fault, Parsed, ROWS_MAX};
use domain::model::Md5;

/// Rows stay in memory up to this total size.
const MEMORY_BYTES_MAX: usize = 8 << 20;
/// Maximum number of columns and unique keys of a table.
pub(super) const DEFINITIONS_MAX: usize = 128;

/// Maximum number of search indexes of a table. Further kinds of conditions read all rows.
const SEARCH_INDEXES_MAX: usize = 4;

/// Offset and length of a row in the [`RowFile`].
type Location = (u64, usize);

/// An append-only file with every version of every row.
#[derive(Debug)]
pub(super) struct RowFile {
    file: SpooledTempFile,
    rows: usize,
    pub(super) bytes_max: u64,
}

impl RowFile {
    pub(super) fn new(temp_dir: &Path) -> RowFile {
        RowFile {
            file: tempfile::spooled_tempfile_in(MEMORY_BYTES_MAX, temp_dir),
            rows: 0,
            bytes_max: 0,
        }
    }

    fn append(&mut self, row: &[Value]) -> Parsed<Location> {
        check_size(row.iter().flatten().map(String::len).sum())?;
        let bytes = serde_json::to_vec(row).map_err(io::Error::from)?;
        let offset = self.file.seek(SeekFrom::End(0))?;
        self.rows += 1;
        if offset > self.bytes_max || self.rows > ROWS_MAX {
            return Err(Fault::too_large());
        }
        self.file
            .write_all(&bytes)
            .map_err(|error| Fault::File(format!("failed to write a temporary file: {error}")))?;
        Ok((offset, bytes.len()))
    }
}

#[derive(Debug)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) default: Value,
    pub(super) collation: Collation,
}

#[derive(Debug)]
struct UniqueKey {
    columns: Vec<usize>,
    ids: BTreeMap<[u8; 16], u64>,
}

impl UniqueKey {
    /// `None` if a part is NULL. Such rows never conflict.
    fn hash(&self, columns: &[Column], row: &[Value]) -> Option<[u8; 16]> {
        let parts = self
            .columns
            .iter()
            .map(|it| Some(columns[*it].collation.key(row[*it].as_ref()?)));
        Some(Md5::of(format!("{:?}", parts.collect::<Option<Vec<_>>>()?).as_bytes()).0)
    }
}

/// Finds rows by the text of some columns, ignoring case.
#[derive(Debug)]
struct SearchIndex {
    columns: Vec<usize>,
    /// The hash of the texts, and the ID of the row.
    entries: BTreeSet<([u8; 16], u64)>,
}

impl SearchIndex {
    fn hash<'a>(texts: impl Iterator<Item = &'a str>) -> [u8; 16] {
        let keys = Vec::from_iter(texts.map(|text| Collation::IgnoreCase.key(text)));
        Md5::of(keys.join("\0").as_bytes()).0
    }

    fn hash_row(&self, row: &[Value]) -> [u8; 16] {
        SearchIndex::hash(
            self.columns
                .iter()
                .map(|column| row[*column].as_deref().unwrap_or_default()),
        )
    }
}

/// What happens to a row whose key exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnDuplicate {
    Fail,
    Ignore,
    Replace,
}

#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) columns: Vec<Column>,
    /// True if the dump has no `CREATE TABLE` for it, so that it gets each column that a statement names.
    pub(super) is_implicit: bool,
    pub(super) is_case_sensitive: bool,
    pub(super) last_id: u64,
    keys: Vec<UniqueKey>,
    indexes: Vec<SearchIndex>,
    rows: BTreeMap<u64, Location>,
}

impl Table {
    pub(super) fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name == name)
    }

    /// The auto-increment primary key.
    pub(super) fn id_column(&self) -> Option<usize> {
        self.position("nid").or_else(|| self.position("id"))
    }

    pub(super) fn ids(&self) -> Vec<u64> {
        self.rows.keys().copied().collect()
    }

    /// The IDs of the rows that may have these texts in these columns. The first search builds an index.
    pub(super) fn candidates(
        &mut self,
        file: &mut RowFile,
        texts: &BTreeMap<usize, &str>,
    ) -> io::Result<Vec<u64>> {
        let columns = Vec::from_iter(texts.keys().copied());
        let is_indexed = self.indexes.iter().any(|index| index.columns == columns);
        if !is_indexed && !columns.is_empty() && self.indexes.len() < SEARCH_INDEXES_MAX {
            let mut index = SearchIndex {
                columns: columns.clone(),
                entries: BTreeSet::new(),
            };
            for id in self.ids() {
                if let Some(row) = self.get(file, id)? {
                    index.entries.insert((index.hash_row(&row), id));
                }
            }
            self.indexes.push(index);
        }
        let Some(index) = self.indexes.iter().find(|index| index.columns == columns) else {
            return Ok(self.ids());
        };
        let hash = SearchIndex::hash(texts.values().copied());
        Ok(index
            .entries
            .range((hash, 0)..=(hash, u64::MAX))
            .map(|(_, id)| *id)
            .collect())
    }

    pub(super) fn add_column(&mut self, column: Column) -> Parsed<usize> {
        if self.columns.len() >= DEFINITIONS_MAX {
            return Err(Fault::too_large());
        }
        self.columns.push(column);
        Ok(self.columns.len() - 1)
    }

    /// The position of a column that a statement writes.
    pub(super) fn target_column(&mut self, name: &str) -> Parsed<usize> {
        match self.position(name) {
            Some(position) => Ok(position),
            None if self.is_implicit => self.add_column(Column {
                name: name.to_owned(),
                default: (name == "tenant_id").then(String::new),
                collation: if name.starts_with("gmt_") {
                    Collation::Time
                } else {
                    Collation::Binary
                },
            }),
            None => Err(Fault::Statement(format!(
                "the table has no column `{}`",
                name.escape_debug()
            ))),
        }
    }

    pub(super) fn add_unique_key(&mut self, file: &mut RowFile, columns: Vec<usize>) -> Parsed<()> {
        if self.id_column().is_some_and(|it| columns.contains(&it)) {
            return Ok(());
        }
        let mut key = UniqueKey {
            columns,
            ids: BTreeMap::new(),
        };
        for id in self.ids() {
            let hash = self.get(file, id)?.and_then(|row| key.hash(&self.columns, &row));
            if hash.is_some_and(|hash| key.ids.insert(hash, id).is_some()) {
                return Err(duplicate_error());
            }
        }
        self.keys.push(key);
        if self.keys.len() > DEFINITIONS_MAX {
            Err(Fault::too_large())
        } else {
            Ok(())
        }
    }

    pub(super) fn get(&self, file: &mut RowFile, id: u64) -> io::Result<Option<Vec<Value>>> {
        let Some((offset, length)) = self.rows.get(&id) else {
            return Ok(None);
        };
        let mut bytes = vec![0; *length];
        file.file.seek(SeekFrom::Start(*offset))?;
        file.file.read_exact(&mut bytes)?;
        let mut row: Vec<Value> = serde_json::from_slice(&bytes)?;
        row.extend(
            self.columns[row.len()..]
                .iter()
                .map(|added| added.default.clone()),
        );
        Ok(Some(row))
    }

    pub(super) fn insert(
        &mut self,
        file: &mut RowFile,
        mut row: Vec<Value>,
        policy: OnDuplicate,
    ) -> Parsed<()> {
        let mut id = self.last_id.saturating_add(1);
        if let Some(value) = self.id_column().map(|column| &mut row[column]) {
            let given = parse_integer(value.get_or_insert_with(|| id.to_string()))?;
            id = given
                .try_into()
                .map_err(|_| Fault::statement("a row ID is out of range"))?;
        }
        self.last_id = self.last_id.max(id);
        let hashes = Vec::from_iter(self.keys.iter().map(|key| key.hash(&self.columns, &row)));
        let duplicates = self
            .keys
            .iter()
            .zip(&hashes)
            .filter_map(|(key, hash)| key.ids.get(hash.as_ref()?).copied());
        for duplicate in BTreeSet::from_iter(duplicates.chain(self.rows.contains_key(&id).then_some(id))) {
            match policy {
                OnDuplicate::Fail => return Err(duplicate_error()),
                OnDuplicate::Ignore => return Ok(()),
                OnDuplicate::Replace => self.remove(file, duplicate)?,
            }
        }
        self.rows.insert(id, file.append(&row)?);
        for index in &mut self.indexes {
            index.entries.insert((index.hash_row(&row), id));
        }
        for (key, hash) in self.keys.iter_mut().zip(hashes) {
            key.ids.extend(hash.map(|hash| (hash, id)));
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, file: &mut RowFile, id: u64) -> Parsed<()> {
        let Some(row) = self.get(file, id)? else {
            return Ok(());
        };
        for key in &mut self.keys {
            if let Some(hash) = key.hash(&self.columns, &row) {
                key.ids.remove(&hash);
            }
        }
        for index in &mut self.indexes {
            index.entries.remove(&(index.hash_row(&row), id));
        }
        self.rows.remove(&id);
        Ok(())
    }

    pub(super) fn truncate(&mut self) {
        self.indexes.clear();
        self.keys.iter_mut().for_each(|key| key.ids.clear());
        self.rows = BTreeMap::new();
        self.last_id = 0;
    }
}

fn duplicate_error() -> Fault {
    Fault::statement("duplicate entry for a unique key")
}
