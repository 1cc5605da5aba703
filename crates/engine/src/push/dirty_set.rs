//! Dirty flags that show a client's task which configs or services have changed.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The watched items that have changed for one client. The push task adds items, and the client's task takes them.
/// An item is stored only once, so the set is bounded by the client's watches, even if the client is slow.
#[derive(Debug)]
pub struct DirtySet<K> {
    due: Mutex<Option<DirtyItems<K>>>,
    woken: Notify,
}

/// Watched configs or services that have changed, and that the client's task must read again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirtyItems<K> {
    /// The items that are marked dirty.
    pub selection: ItemSelection<K>,
    /// Time of the oldest change.
    pub since: Instant,
}

/// A selection of the items that a client watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ItemSelection<K> {
    /// All items.
    All,
    /// Only the listed items.
    Some(BTreeSet<K>),
}

impl<K> Default for DirtySet<K> {
    fn default() -> DirtySet<K> {
        DirtySet {
            due: Mutex::new(None),
            woken: Notify::new(),
        }
    }
}

impl<K: Ord> DirtySet<K> {
    /// Marks an item as dirty.
    pub fn mark_dirty(&self, what: K, since: Instant) {
        let mut marks = self.due.lock();
        let due = marks.get_or_insert_with(|| DirtyItems {
            selection: ItemSelection::Some(BTreeSet::new()),
            since,
        });
        due.since = due.since.min(since);
        if let ItemSelection::Some(marked) = &mut due.selection {
            marked.insert(what);
        }
        drop(marks);
        self.woken.notify_one();
    }

    /// Marks all items as dirty.
    pub fn mark_all_dirty(&self, since: Instant) {
        let mut marks = self.due.lock();
        let since = marks.as_ref().map_or(since, |due| due.since.min(since));
        *marks = Some(DirtyItems {
            selection: ItemSelection::All,
            since,
        });
        drop(marks);
        self.woken.notify_one();
    }

    /// Waits until an item is dirty, and takes all dirty items. Only one task may call this at a time.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped: items are taken in the poll that returns them.
    pub async fn wait_for_changes(&self) -> DirtyItems<K> {
        loop {
            if let Some(due) = self.take() {
                return due;
            }
            // If an item became dirty since `take`, its notification is stored and this returns immediately.
            self.woken.notified().await;
        }
    }

    /// Returns and clears the set of dirty items.
    pub fn take(&self) -> Option<DirtyItems<K>> {
        self.due.lock().take()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::clock;

    #[tokio::test(start_paused = true)]
    async fn repeated_changes_coalesce_and_keep_oldest_time() {
        let marks = DirtySet::default();
        let early = clock::now();
        let late = early + Duration::from_secs(1);
        for (slot, since) in [(2, late), (1, early), (2, late)] {
            marks.mark_dirty(slot, since);
        }
        let due = marks.wait_for_changes().await;
        assert_eq!(due.selection, ItemSelection::Some([1, 2].into()));
        assert_eq!(due.since, early);
        marks.mark_dirty(3, late);
        marks.mark_all_dirty(late);
        marks.mark_dirty(4, early);
        assert_eq!(
            marks.wait_for_changes().await,
            DirtyItems {
                selection: ItemSelection::All,
                since: early
            }
        );
        // A leftover notification for dirty items that were already taken causes one spurious wake-up, which
        // callers do not see.
        let nothing = tokio::time::timeout(Duration::from_secs(60), marks.wait_for_changes()).await;
        assert!(nothing.is_err());
    }

    #[tokio::test]
    async fn dirty_item_wakes_waiting_task() {
        let marks = DirtySet::default();
        let (due, ()) = tokio::join!(marks.wait_for_changes(), async {
            marks.mark_dirty(0, clock::now())
        });
        assert_eq!(due.selection, ItemSelection::Some([0].into()));
    }
}
