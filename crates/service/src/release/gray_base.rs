//! Finds the [base](domain::config::gray_base) of a gray version: the stable content that its author started from. Gray
//! versions that were started below feature level 7 store no base, so it is derived from the config history.

use std::sync::Arc;

use super::Releases;
use crate::base::blocking::read_storage;
pub use domain::api::releases::GrayBase;
use domain::config::gray_base::{UNKNOWN_BASE, stable_md5};
use domain::config::{ConfigHistoryRow, GrayVersion, HistoryId, Operation, VersionSelector};
use domain::model::{ConfigKey, Md5, PageRequest};
use domain::proposal::{Proposal, ProposalStatus, ProposedChange};
use domain::state::{ReadError, Reader};
use engine::error::Result;

impl Releases {
    /// Describes the base of a running gray version.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub async fn describe_gray_base(&self, gray: &Arc<GrayVersion>) -> Result<GrayBase> {
        let base = self.gray_base(gray).await?;
        let key = gray.key.clone();
        let stable = self.state.all_versions(&key).stable_md5();
        let is_current = base == stable || gray.md5 == stable;
        let content = if is_current {
            None
        } else if base == stable_md5(None) {
            Some(bytes::Bytes::new())
        } else {
            read_storage(&self.state, move |state| state.history_content(&key, base)).await?
        };
        Ok(GrayBase {
            md5: (base != UNKNOWN_BASE).then(|| base.to_string()),
            is_current,
            content: content.map(|content| String::from_utf8_lossy(&content).into_owned()),
        })
    }

    /// The base of a running gray version, or [`UNKNOWN_BASE`].
    pub(crate) async fn gray_base(&self, gray: &Arc<GrayVersion>) -> Result<Md5> {
        if let Some(base) = gray.base {
            return Ok(base);
        }
        let gray = Arc::clone(gray);
        read_storage(&self.state, move |state| {
            derive_base(state, &gray.key, &gray.name, HistoryId(u64::MAX))
        })
        .await
    }
}

/// The base of the gray version that a history row records, or [`UNKNOWN_BASE`]. Blocks the thread.
pub(crate) fn recorded_base(state: &Reader, row: &ConfigHistoryRow) -> std::result::Result<Md5, ReadError> {
    match row.gray_base {
        Some(base) => Ok(base),
        None => derive_base(state, &row.key, row.version.gray_name(), row.id),
    }
}

/// The history of a config, newest first. Rows are read one at a time, because each can have 10 MiB.
pub(crate) fn history_rows<'a>(
    state: &'a Reader,
    key: &'a ConfigKey,
) -> impl Iterator<Item = std::result::Result<ConfigHistoryRow, ReadError>> + 'a {
    (1..).map_while(|number| {
        let page = state.history(key, PageRequest { number, size: 1 });
        page.map(|mut page| page.items.pop()).transpose()
    })
}

/// Derives the base of the gray release that was running at the history row `as_of`. Reads the history backward to find
/// the stable content at the time when that gray release was requested.
fn derive_base(
    state: &Reader,
    key: &ConfigKey,
    gray_name: &str,
    as_of: HistoryId,
) -> std::result::Result<Md5, ReadError> {
    let mut base = state.all_versions(key).stable_md5();
    let mut start_request_index = None;
    for row in history_rows(state, key) {
        let row = row?;
        if start_request_index.is_some_and(|index| row.id.log_index() <= index) {
            break;
        }
        let is_creation = row.operation == Operation::Insert;
        if row.version == VersionSelector::Stable {
            // The row of an update or a deletion contains the content from before that change.
            base = if is_creation { stable_md5(None) } else { row.md5 };
            continue;
        }
        // A gray version that an undo has recreated keeps its original base, so that row is not the start.
        let is_start = is_creation && row.version.gray_name() == gray_name && !row.message.contains("undo: ");
        if is_start && row.id <= as_of && start_request_index.is_none() {
            start_request_index = Some(request_index(state, &row)?);
        }
    }
    Ok(if start_request_index.is_some() {
        base
    } else {
        UNKNOWN_BASE
    })
}

/// The log index at which the change in this row was requested. If a proposal published the change, this is the index
/// that opened the proposal.
fn request_index(state: &Reader, row: &ConfigHistoryRow) -> std::result::Result<u64, ReadError> {
    let matches_row =
        |change: &ProposedChange| change.gray_name == row.version.gray_name() && change.key() == row.key;
    let has_published_row = |proposal: &Proposal| {
        proposal.phase == ProposalStatus::Published
            && proposal.ended_ms == row.at_ms
            && proposal.configs.iter().any(matches_row)
    };
    let proposal = state.proposals()?.into_iter().find(has_published_row);
    Ok(proposal.map_or(row.id.log_index(), |proposal| proposal.id))
}
