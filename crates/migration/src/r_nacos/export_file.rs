//! Reads the r-nacos export file ("transfer file" in r-nacos), which its console and its backup route
//! produce.

use std::collections::HashMap;
use std::io::BufRead;

use prost::Message;

use super::messages::{ExportFileHeader, ExportFileRecord, read_frames};
use super::records::RecordConverter;
use crate::source::{ItemCallback, Result, SourceError};

/// Magic bytes at the start of the file.
pub const MAGIC: &[u8] = b"naco\0\0\0\0";

/// Reads an r-nacos export file.
///
/// # Errors
/// The file has a different format or is corrupt.
pub fn read_export_file(mut file: impl BufRead, each: ItemCallback<'_>) -> Result<()> {
    let broken = |reason: &dyn std::fmt::Display| {
        SourceError::Unreadable(format!("the r-nacos export file is corrupted: {reason}"))
    };
    let mut magic = [0; MAGIC.len()];
    let started = file.read_exact(&mut magic);
    if started.is_err() || magic != *MAGIC {
        let reason = "not an r-nacos export file";
        return Err(SourceError::Unreadable(reason.to_owned()));
    }
    let mut messages = read_frames(file).map(|message| message.map_err(|error| broken(&error)));
    let header = messages
        .next()
        .ok_or_else(|| broken(&"the file header is missing"))??;
    let header = ExportFileHeader::decode(&*header).map_err(|error| broken(&error))?;
    let tables: HashMap<_, _> = header
        .tables
        .into_iter()
        .map(|table| (table.id, table.name))
        .collect();
    let mut records = RecordConverter::default();
    for record in messages {
        let record = ExportFileRecord::decode(&*record?).map_err(|error| broken(&error))?;
        let table = tables.get(&record.table_id).unwrap_or(&record.table);
        records.convert_record(table, &record.key, &record.value, each)?;
    }
    records.finish(each)
}
