//! The length-prefixed protobuf messages in r-nacos files.

use std::collections::HashMap;
use std::io::{self, BufRead, Read as _};

use prost::Message;

/// Maximum size of a message, which must fit a config with its 100 latest versions.
const MESSAGE_BYTES_MAX: u64 = 1 << 30;

/// Header of an r-nacos export file.
#[derive(Clone, PartialEq, Message)]
pub(super) struct ExportFileHeader {
    #[prost(uint64, tag = "2")]
    pub(super) made_ms: u64,
    #[prost(string, tag = "3")]
    pub(super) from: String,
    #[prost(message, repeated, tag = "4")]
    pub(super) tables: Vec<TableName>,
    #[prost(bytes = "vec", tag = "5")]
    pub(super) extended: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct TableName {
    #[prost(uint32, tag = "1")]
    pub(super) id: u32,
    #[prost(string, tag = "2")]
    pub(super) name: String,
}

/// A record of an r-nacos export file.
#[derive(Clone, PartialEq, Message)]
pub(super) struct ExportFileRecord {
    #[prost(string, tag = "1")]
    pub(super) table: String,
    #[prost(uint32, tag = "2")]
    pub(super) table_id: u32,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) key: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    pub(super) value: Vec<u8>,
}

/// Header of an r-nacos snapshot file.
#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotHeader {
    #[prost(uint64, tag = "1")]
    pub(super) last_index: u64,
}

/// A record of an r-nacos snapshot file.
#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotRecord {
    #[prost(string, tag = "1")]
    pub(super) table: String,
    #[prost(bytes = "vec", tag = "4")]
    pub(super) key: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    pub(super) value: Vec<u8>,
}

/// An entry of the r-nacos Raft log. Its value is JSON.
#[derive(Clone, PartialEq, Message)]
pub(super) struct LogRecord {
    #[prost(uint64, tag = "1")]
    pub(super) index: u64,
    #[prost(bytes = "vec", tag = "5")]
    pub(super) value: Vec<u8>,
}

/// The `index` file, which lists the complete snapshots.
#[derive(Clone, PartialEq, Message)]
pub(super) struct RaftIndex {
    #[prost(message, repeated, tag = "1")]
    pub(super) logs: Vec<LogRange>,
    #[prost(message, repeated, tag = "3")]
    pub(super) snapshots: Vec<SnapshotRange>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct LogRange {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(bool, tag = "7")]
    pub(super) is_removed: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotRange {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Config {
    #[prost(string, tag = "1")]
    pub(super) content: String,
    #[prost(message, repeated, tag = "2")]
    pub(super) versions: Vec<Version>,
    #[prost(string, optional, tag = "3")]
    pub(super) kind: Option<String>,
    #[prost(string, optional, tag = "4")]
    pub(super) description: Option<String>,
}

/// Number of versions that r-nacos keeps for a config.
pub(super) const VERSIONS_MAX: usize = 100;

/// A version of a config. The newest one has the current content.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Version {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(string, tag = "2")]
    pub(super) content: String,
    #[prost(int64, tag = "3")]
    pub(super) at_ms: i64,
    #[prost(string, optional, tag = "4")]
    pub(super) user: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Namespace {
    #[prost(string, tag = "1")]
    pub(super) id: String,
    #[prost(string, tag = "2")]
    pub(super) name: String,
    /// Kind of namespace: `2` for a user-created one.
    #[prost(string, tag = "3")]
    pub(super) kind: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct User {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "3")]
    pub(super) nickname: String,
    #[prost(uint32, tag = "4")]
    pub(super) created_s: u32,
    #[prost(uint32, tag = "5")]
    pub(super) modified_s: u32,
    #[prost(bool, tag = "6")]
    pub(super) is_enabled: bool,
    /// Role codes: `0` for managers, `1` for developers, `2` for visitors.
    #[prost(string, repeated, tag = "7")]
    pub(super) roles: Vec<String>,
    #[prost(string, optional, tag = "9")]
    pub(super) password_hash: Option<String>,
    /// Bit flags for namespace access; see `NAMESPACE_LISTS_ENABLED` and the constants after it.
    #[prost(uint32, optional, tag = "10")]
    pub(super) flags: Option<u32>,
    #[prost(string, repeated, tag = "11")]
    pub(super) allowed: Vec<String>,
    #[prost(string, repeated, tag = "12")]
    pub(super) denied: Vec<String>,
    /// LDAP or another external system that verifies the password.
    #[prost(string, optional, tag = "13")]
    pub(super) source: Option<String>,
}

/// The namespace allow and deny lists are in effect.
pub(super) const NAMESPACE_LISTS_ENABLED: u32 = 1;
/// All namespaces are allowed, regardless of the user's allow list.
pub(super) const ALL_NAMESPACES_ALLOWED: u32 = 2;
/// All namespaces are denied.
pub(super) const ALL_NAMESPACES_DENIED: u32 = 4;

#[derive(Clone, PartialEq, Message)]
pub(super) struct Instance {
    #[prost(string, tag = "1")]
    pub(super) ip: String,
    #[prost(uint32, tag = "2")]
    pub(super) port: u32,
    #[prost(float, tag = "3")]
    pub(super) weight: f32,
    #[prost(bool, tag = "4")]
    pub(super) enabled: bool,
    #[prost(bool, tag = "5")]
    pub(super) healthy: bool,
    #[prost(bool, tag = "6")]
    pub(super) ephemeral: bool,
    #[prost(map = "string, string", tag = "7")]
    pub(super) metadata: HashMap<String, String>,
    #[prost(string, tag = "8")]
    pub(super) namespace: String,
    #[prost(string, tag = "9")]
    pub(super) group: String,
    #[prost(string, tag = "10")]
    pub(super) service: String,
    #[prost(string, optional, tag = "11")]
    pub(super) cluster: Option<String>,
}

/// Iterates over the length-prefixed messages of a file. Stops at the end of the file or at a length of zero, because
/// files are padded with zeros after the last message.
pub fn read_frames(mut file: impl BufRead) -> impl Iterator<Item = io::Result<Vec<u8>>> {
    let mut is_over = false;
    std::iter::from_fn(move || {
        if is_over {
            return None;
        }
        let frame = read_frame(&mut file).transpose();
        is_over = !matches!(frame, Some(Ok(_)));
        frame
    })
}

fn read_frame(file: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
    let broken = |reason: &str| io::Error::new(io::ErrorKind::InvalidData, reason.to_owned());
    let mut length = 0_u64;
    for shift in (0..64).step_by(7) {
        let Some(byte) = file.fill_buf()?.first().copied() else {
            return if shift == 0 {
                Ok(None)
            } else {
                Err(broken("unexpected end of file in a length prefix"))
            };
        };
        file.consume(1);
        length |= u64::from(byte & 0x7f).wrapping_shl(shift);
        if byte < 0x80 {
            break;
        }
    }
    if length == 0 {
        return Ok(None);
    }
    if length > MESSAGE_BYTES_MAX {
        return Err(broken("a protobuf message exceeds the maximum size"));
    }
    let mut message = Vec::new();
    file.take(length).read_to_end(&mut message)?;
    if message.len() as u64 == length {
        Ok(Some(message))
    } else {
        Err(broken("unexpected end of file in a protobuf message"))
    }
}
