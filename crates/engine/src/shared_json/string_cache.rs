//! Cache of large strings encoded as JSON. A string is encoded for its first reader, and cached for later ones.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::OnceCell;

use super::{SHARED_JSON_BYTES_MIN, SharedJson, run_cpu_bound};

/// Above this total size, the cached strings that no client is receiving are evicted. Strings in use must
/// stay: otherwise each slow reader could have its own copy.
const CACHE_BYTES_MAX: usize = 64 << 20;
/// Sweep interval. A string is evicted if it was not requested between two sweeps.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

/// Cache of the large strings that clients have read recently.
#[derive(Debug, Default)]
pub struct JsonStringCache(Mutex<CachedStrings>);

#[derive(Debug, Default)]
struct CachedStrings {
    /// Keyed by the address and length of the string, because a client could craft checksum collisions.
    entries: HashMap<(usize, usize), CachedString>,
    /// Total size of the cached strings.
    bytes: usize,
}

#[derive(Debug)]
struct CachedString {
    /// The original string, retained so that no other string is allocated at the same address.
    plain: Bytes,
    /// Set to `None` if the string is not valid UTF-8.
    json: Arc<OnceCell<Option<SharedJson>>>,
    /// True if the string was requested since the last sweep.
    recently_used: bool,
}

impl JsonStringCache {
    /// Encodes `text` as a JSON string. `None` if it is small or not valid UTF-8: the caller then encodes it with the
    /// rest of its response. Readers share the result if they pass clones of the same `Bytes`.
    ///
    /// # Cancel safety
    /// If the future is dropped, the next reader does the work.
    pub async fn get_or_encode(&self, text: &Bytes) -> Option<SharedJson> {
        if text.len() < SHARED_JSON_BYTES_MIN {
            return None;
        }
        let json = self.lock().find(text);
        let encode = async || {
            let text = text.clone();
            run_cpu_bound(text.len(), move || encode_json_string(&text)).await
        };
        json.get_or_init(encode).await.clone()
    }

    /// Periodically evicts unused strings; never returns.
    pub async fn run_eviction_loop(&self) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            self.lock()
                .evict_unused(|text| std::mem::take(&mut text.recently_used));
        }
    }

    fn lock(&self) -> MutexGuard<'_, CachedStrings> {
        self.0.lock()
    }
}

impl CachedStrings {
    fn find(&mut self, plain: &Bytes) -> Arc<OnceCell<Option<SharedJson>>> {
        let place = (plain.as_ptr().addr(), plain.len());
        if let Some(text) = self.entries.get_mut(&place) {
            text.recently_used = true;
            return Arc::clone(&text.json);
        }
        if self.bytes + plain.len() > CACHE_BYTES_MAX {
            self.evict_unused(|_| false);
        }
        let json = Arc::new(OnceCell::new());
        let text = CachedString {
            plain: plain.clone(),
            json: Arc::clone(&json),
            recently_used: true,
        };
        self.entries.insert(place, text);
        self.bytes += plain.len();
        json
    }

    /// Evicts the strings that no client is receiving or waiting for, unless `keeps` is true for them.
    fn evict_unused(&mut self, keeps: impl Fn(&mut CachedString) -> bool) {
        self.entries.retain(|_, text| {
            let is_received = text
                .json
                .get()
                .and_then(Option::as_ref)
                .is_some_and(SharedJson::is_in_use);
            let is_in_use = is_received || Arc::strong_count(&text.json) > 1;
            keeps(text) || is_in_use
        });
        self.bytes = self.entries.values().map(|text| text.plain.len()).sum();
    }
}

fn encode_json_string(text: &[u8]) -> Option<SharedJson> {
    let mut json = Vec::with_capacity(text.len() + text.len() / 8);
    serde_json::to_writer(&mut json, std::str::from_utf8(text).ok()?).ok()?;
    json.shrink_to_fit();
    let shared_bytes = json.len();
    Some(SharedJson::new(json.into(), shared_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn string_of_size(bytes: usize) -> Bytes {
        "a\"\n\u{e4}".repeat(bytes / 5 + 1).into()
    }

    async fn encoded_bytes(texts: &JsonStringCache, text: &Bytes) -> Bytes {
        let json = texts.get_or_encode(text).await.expect("a large text");
        json.shared_prefix().expect("it is shared").clone()
    }

    #[tokio::test]
    async fn concurrent_readers_share_one_encoding() {
        let texts = JsonStringCache::default();
        let long = string_of_size(1 << 20);
        let (first, second) = tokio::join!(encoded_bytes(&texts, &long), encoded_bytes(&texts, &long));
        assert_eq!(first.as_ptr(), second.as_ptr());
        let read: String = serde_json::from_slice(&first).expect("a JSON string");
        assert!(read.as_bytes() == long);
        assert!(texts.get_or_encode(&string_of_size(100)).await.is_none());
        assert!(
            texts
                .get_or_encode(&vec![0xff; SHARED_JSON_BYTES_MIN].into())
                .await
                .is_none()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn string_stays_cached_while_in_use() {
        let texts = JsonStringCache::default();
        let slow = string_of_size(SHARED_JSON_BYTES_MIN);
        let quick = string_of_size(SHARED_JSON_BYTES_MIN);
        let in_flight = encoded_bytes(&texts, &slow).await;
        drop(encoded_bytes(&texts, &quick).await);
        let kept_after_sweeps = async |sweeps: u32| {
            let time = SWEEP_INTERVAL * sweeps + SWEEP_INTERVAL / 2;
            assert!(
                tokio::time::timeout(time, texts.run_eviction_loop())
                    .await
                    .is_err()
            );
            texts.lock().entries.len()
        };
        assert_eq!((kept_after_sweeps(1).await, kept_after_sweeps(5).await), (2, 1));
        assert_eq!(encoded_bytes(&texts, &slow).await.as_ptr(), in_flight.as_ptr());
        drop(in_flight);
        assert_eq!(kept_after_sweeps(2).await, 0);
    }

    #[test]
    fn unused_strings_are_bounded() {
        let mut kept = CachedStrings::default();
        let awaited = kept.find(&string_of_size(SHARED_JSON_BYTES_MIN));
        for _ in 0..20 {
            kept.find(&vec![0; 10 << 20].into());
            assert!(kept.bytes <= CACHE_BYTES_MAX);
        }
        assert!(
            kept.entries
                .values()
                .any(|text| Arc::ptr_eq(&text.json, &awaited))
        );
    }
}
