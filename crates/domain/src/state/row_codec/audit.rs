//! Rows of the audit log.

use std::borrow::Cow;

use bytes::Bytes;
use prost::Message;
use proto::tables as wire;

use super::proposal::{encode_rules, read_rules};
use super::{RowError, approval, row_error};
use crate::follow::reason_without_credentials;
use crate::model::Md5;
use crate::state::audit::{AuditRowRange, Record};

pub(in crate::state) use crate::kinds::tables::{AUDIT, AUDIT_RANGE as HEAD};

pub(in crate::state) fn key(number: u64) -> [u8; 8] {
    number.to_be_bytes()
}

pub(in crate::state) fn read_key(key: &[u8]) -> Result<u64, RowError> {
    super::read_trailing_number(key, 0, "audit")
}

pub(in crate::state) fn encode_row_range(head: AuditRowRange) -> Bytes {
    wire::AuditHead {
        oldest: head.oldest,
        next: head.next,
    }
    .encode_to_vec()
    .into()
}

pub(in crate::state) fn read_row_range(row: Bytes) -> Result<AuditRowRange, RowError> {
    let row = wire::AuditHead::decode(row).map_err(row_error("audit head"))?;
    if row.oldest > row.next {
        return Err(row_error("audit head")(
            "invalid audit log range: the start is greater than the end",
        ));
    }
    Ok(AuditRowRange {
        oldest: row.oldest,
        next: row.next,
    })
}

pub(in crate::state) fn encode_record(record: Record) -> wire::AuditRow {
    let md5 = |md5: Option<Md5>| md5.map_or_else(Bytes::new, Md5::to_bytes);
    wire::AuditRow {
        at_ms: record.at_ms,
        user: record.user,
        address: record.address,
        action: record.action,
        target: record.target,
        reason: record.reason,
        old_md5: md5(record.old_md5),
        new_md5: md5(record.new_md5),
        source: record.source,
        release: record.release,
        detail: record.detail,
        approval: record.approval.map(approval::to_wire),
        rules: record.rules.as_deref().map(encode_rules),
    }
}

pub(in crate::state) fn read_record(row: Bytes) -> Result<Record, RowError> {
    let row = wire::AuditRow::decode(row).map_err(row_error("audit"))?;
    Ok(Record {
        at_ms: row.at_ms,
        user: row.user,
        address: row.address,
        action: row.action,
        target: row.target,
        reason: reason_without_credentials(&row.reason).into_owned(),
        old_md5: Md5::from_bytes(&row.old_md5),
        new_md5: Md5::from_bytes(&row.new_md5),
        source: row.source,
        release: row.release,
        detail: row.detail,
        approval: row.approval.map(approval::from_wire),
        rules: row.rules.as_ref().map(read_rules).transpose()?,
    })
}

/// Strips the credentials of a synced registry from the reason in an audit row.
pub(in crate::state) fn without_credentials(stored: Bytes) -> Result<Bytes, RowError> {
    let mut row = wire::AuditRow::decode(stored.clone()).map_err(row_error("audit"))?;
    let Cow::Owned(reason) = reason_without_credentials(&row.reason) else {
        return Ok(stored);
    };
    row.reason = reason;
    Ok(row.encode_to_vec().into())
}
