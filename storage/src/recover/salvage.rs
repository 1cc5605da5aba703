//! Saves the readable rows of corrupt state tables into a snapshot, from which the next startup builds new tables.
//!
//! A corrupt block makes its key range unreliable in all sorted runs: it may have overwritten or deleted any row in
//! that range. So the entire range is discarded, and no stale row reappears.

use crate::error::{OpenError, StorageError};
use crate::recovery_finding::RecoveryFinding;
use crate::table::{KEY_BYTES_MAX, Table, TablesView};
use crate::{OpenedStorage, membership};

/// Sorts after all row keys, which consist of strings and numbers.
const KEY_UPPER_BOUND: &[u8] = &[u8::MAX; 64];

/// Creates the snapshot. Returns a finding for each discarded range.
pub(super) fn create_snapshot(
    opened: &OpenedStorage,
    may_lose: &[(Table, &'static str)],
) -> Result<Vec<RecoveryFinding>, OpenError> {
    let view = opened.tables.view();
    let point = view.applied_position();
    let memberships = &opened.recovered.configurations;
    let configuration = membership::membership_at_index(memberships, point.id.index).cloned();
    let mut findings = Vec::new();
    opened
        .snapshots
        .create_from_rows(point, &configuration.unwrap_or_default(), |put| {
            for table in (1..=u8::MAX).map(Table) {
                let mut next = Some(Vec::new());
                while let Some(from) = next.take() {
                    let copied = copy_readable_rows(&view, table, from, &mut |key, value| {
                        put(&[&[table.0], key].concat(), value)
                    });
                    let Some(unreadable) = copied? else { break };
                    let Some((_, name)) = may_lose.iter().find(|(known, _)| *known == table) else {
                        return Err(OpenError::NoSalvage { table: table.0 });
                    };
                    next = first_readable_key(&view, table, unreadable.clone())?;
                    findings.push(RecoveryFinding::RowsLost {
                        table: name,
                        from: display_key(&unreadable),
                        to: next.as_deref().map_or_else(|| "the end".to_owned(), display_key),
                    });
                }
            }
            Ok(())
        })?;
    Ok(findings)
}

/// Copies the rows of a table, starting at a key. Returns the key at which they become unreadable, if any.
fn copy_readable_rows(
    view: &TablesView,
    table: Table,
    mut from: Vec<u8>,
    put: &mut crate::snapshot::RowCallback<'_>,
) -> Result<Option<Vec<u8>>, StorageError> {
    for row in view.scan_range(table, from.clone().as_slice()..KEY_UPPER_BOUND) {
        match row {
            Ok((key, value)) => {
                put(&key, &value)?;
                from = [&key[..], &[0]].concat();
            }
            Err(error) if error.is_os_error() => return Err(error),
            Err(_) => return Ok(Some(from)),
        }
    }
    Ok(None)
}

/// The lowest key above `bad` at which a scan can start; `None` if the corruption extends to the end of the table.
fn first_readable_key(
    view: &TablesView,
    table: Table,
    mut bad: Vec<u8>,
) -> Result<Option<Vec<u8>>, StorageError> {
    // The lowest byte, starting at `first`, that extends `prefix` to a readable key.
    let lowest = |prefix: &[u8], first: u16| {
        for byte in (first..=255).map(|byte| byte as u8) {
            match view
                .scan_range(table, [prefix, &[byte]].concat().as_slice()..KEY_UPPER_BOUND)
                .next()
            {
                Some(Err(error)) if error.is_os_error() => return Err(error),
                Some(Err(_)) => {}
                _ => return Ok(Some(byte)),
            }
        }
        Ok(None)
    };
    // Skip past the corruption in increasing steps, and then narrow down its end byte by byte.
    let mut first = 0;
    let mut found = loop {
        if let Some(byte) = lowest(&bad, first)? {
            break Some(byte);
        }
        let Some(last) = bad.pop() else { return Ok(None) };
        first = u16::from(last) + 1;
    };
    while found != Some(0) && bad.len() < KEY_BYTES_MAX && found.is_none_or(|byte| u16::from(byte) > first) {
        bad.push(found.map_or(u8::MAX, |byte| byte - 1));
        (first, found) = (0, lowest(&bad, 0)?);
    }
    Ok(found.map(|byte| [&bad[..], &[byte]].concat()))
}

fn display_key(key: &[u8]) -> String {
    let words = key.split(|byte| *byte == 0).filter(|word| !word.is_empty());
    let words: Vec<String> = words.map(|word| word.escape_ascii().to_string()).collect();
    format!("\"{}\"", words.join(" "))
}
