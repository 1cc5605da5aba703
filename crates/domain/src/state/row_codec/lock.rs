//! Rows of distributed locks.

use bytes::Bytes;
use prost::Message;
use proto::tables as wire;

use super::{RowError, row_error};
use crate::lock::{Holder, Kind, Lock, LockKey, Waiter};

pub(in crate::state) use crate::kinds::tables::LOCKS;

pub(in crate::state) fn key(key: &LockKey) -> Vec<u8> {
    [key.kind.as_str(), &key.name].join("\0").into_bytes()
}

pub(in crate::state) fn read_key(key: &[u8]) -> Result<LockKey, RowError> {
    let malformed = || row_error("locks")("malformed row key");
    let text = std::str::from_utf8(key).map_err(row_error("locks"))?;
    let (kind, name) = text.split_once('\0').ok_or_else(malformed)?;
    Ok(LockKey {
        kind: Kind::parse(kind).ok_or_else(malformed)?,
        name: name.into(),
    })
}

pub(in crate::state) fn encode_lock(lock: &Lock) -> Bytes {
    let holder = lock.holder.as_ref().map(|holder| wire::LockHolder {
        owner: holder.owner.to_string(),
        connection: holder.connection.to_string(),
        count: holder.count,
        lease_ms: holder.lease_ms,
        token: holder.token,
        renewed: holder.renewed,
    });
    let waiters = lock.waiters.iter().map(|waiter| wire::LockWaiter {
        owner: waiter.owner.to_string(),
        connection: waiter.connection.to_string(),
        wait_ms: waiter.wait_ms,
        since: waiter.since,
    });
    let row = wire::LockRow {
        holder,
        waiters: waiters.collect(),
        offered: lock.offered,
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_lock(row: Bytes) -> Result<Lock, RowError> {
    let row = wire::LockRow::decode(row).map_err(row_error("locks"))?;
    let waiters = row.waiters.into_iter().map(|waiter| Waiter {
        owner: waiter.owner.into(),
        connection: waiter.connection.into(),
        wait_ms: waiter.wait_ms,
        since: waiter.since,
    });
    Ok(Lock {
        holder: row.holder.map(|holder| Holder {
            owner: holder.owner.into(),
            connection: holder.connection.into(),
            count: holder.count,
            lease_ms: holder.lease_ms,
            token: holder.token,
            renewed: holder.renewed,
        }),
        waiters: waiters.collect(),
        offered: row.offered,
    })
}
