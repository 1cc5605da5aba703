//! Fault injection for tests: deliberate bugs in config requests. See `crates/service/src/base/injected_bugs.rs`.

use std::borrow::Cow;

use super::listen::{ConfigStateSource, ListenedConfig};
use super::publish_request::PublishRequest;
use crate::secret_resolver::ServedMd5;
use domain::config::ClientConfigVersion;
use domain::injected_bugs::{ServerBug, is_enabled};
use domain::model::{ConfigKey, NamespaceId};
use engine::push::ConfigWatcher;

/// Length to which [`ServerBug::ContentChanged`] truncates content, in bytes.
const TRUNCATED_CONTENT_BYTES: usize = 150_000;

/// Fault injection: alters a validated publish request ([`ServerBug::CasIgnored`], [`ServerBug::GrayReplacesStable`],
/// [`ServerBug::ContentChanged`]).
#[inline]
pub(super) fn inject_publish_bug(new: &mut PublishRequest<'_>) {
    if is_enabled(ServerBug::CasIgnored) {
        new.cas_md5 = None;
    }
    if is_enabled(ServerBug::GrayReplacesStable) {
        new.gray = None;
        new.beta_ips = None;
        new.tag = None;
    }
    if is_enabled(ServerBug::ContentChanged) {
        let mut content = new.content.take().unwrap_or_default().replace('\r', "");
        content.truncate(content.floor_char_boundary(TRUNCATED_CONTENT_BYTES));
        new.content = Some(Cow::Owned(content));
    }
}

/// Fault injection: redirects a removal to a config that does not exist ([`ServerBug::RemoveIgnored`]).
#[inline]
pub(super) fn inject_removal_bug(key: &mut ConfigKey) {
    if is_enabled(ServerBug::RemoveIgnored) {
        *key = ConfigKey::new(&NamespaceId::default(), "no-such-group", "no-such-config");
    }
}

/// Fault injection: alters a gRPC listen request as if the client had the current versions
/// ([`ServerBug::ListenSkipsComparison`]).
#[inline]
pub(super) fn inject_listen_bug(
    truth: &impl ConfigStateSource,
    watcher: &ConfigWatcher,
    entries: &mut [ListenedConfig],
) {
    if !is_enabled(ServerBug::ListenSkipsComparison) {
        return;
    }
    for entry in entries {
        if let ServedMd5::Stored(current) = truth.md5_for_watcher(&entry.key, watcher) {
            entry.seen = current.map_or(ClientConfigVersion::Absent, ClientConfigVersion::Md5);
        }
    }
}
