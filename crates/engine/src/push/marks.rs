//! Dirty marks that show a waiting task which items to check again.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;
use tokio::time::Instant;

/// Dirty marks of one waiting client. The pusher sets them, and the client's task takes them. Marking the same item
/// twice results in one mark, so their number is bounded by the client's watches, even if the client is slow.
#[derive(Debug)]
pub struct DirtyMarks<K> {
    due: Mutex<Option<MarkedItems<K>>>,
    woken: Notify,
}

/// Items that have to be checked again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MarkedItems<K> {
    /// The items that are marked dirty.
    pub which: ItemSelection<K>,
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

impl<K> Default for DirtyMarks<K> {
    fn default() -> DirtyMarks<K> {
        DirtyMarks {
            due: Mutex::new(None),
            woken: Notify::new(),
        }
    }
}

impl<K: Ord> DirtyMarks<K> {
    /// Marks an item as dirty.
    pub fn mark(&self, what: K, since: Instant) {
        let mut marks = self.lock();
        let due = marks.get_or_insert_with(|| MarkedItems {
            which: ItemSelection::Some(BTreeSet::new()),
            since,
        });
        due.since = due.since.min(since);
        if let ItemSelection::Some(marked) = &mut due.which {
            marked.insert(what);
        }
        drop(marks);
        self.woken.notify_one();
    }

    /// Marks all items as dirty.
    pub fn mark_all(&self, since: Instant) {
        let mut marks = self.lock();
        let since = marks.as_ref().map_or(since, |due| due.since.min(since));
        *marks = Some(MarkedItems {
            which: ItemSelection::All,
            since,
        });
        drop(marks);
        self.woken.notify_one();
    }

    /// Waits for marks and takes them. Only one task may call this at a time.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped: marks are taken in the poll that returns them.
    pub async fn wait_for_changes(&self) -> MarkedItems<K> {
        loop {
            if let Some(due) = self.take() {
                return due;
            }
            // If a mark was set since `take`, its notification is stored and this returns immediately.
            self.woken.notified().await;
        }
    }

    /// Returns and clears the dirty marks.
    pub fn take(&self) -> Option<MarkedItems<K>> {
        self.lock().take()
    }

    /// A poisoned lock is ignored: no code can panic while it is held.
    fn lock(&self) -> MutexGuard<'_, Option<MarkedItems<K>>> {
        self.due.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::clock;

    #[tokio::test(start_paused = true)]
    async fn marks_coalesce_and_keep_oldest_time() {
        let marks = DirtyMarks::default();
        let early = clock::now();
        let late = early + Duration::from_secs(1);
        for (slot, since) in [(2, late), (1, early), (2, late)] {
            marks.mark(slot, since);
        }
        let due = marks.wait_for_changes().await;
        assert_eq!(due.which, ItemSelection::Some([1, 2].into()));
        assert_eq!(due.since, early);
        marks.mark(3, late);
        marks.mark_all(late);
        marks.mark(4, early);
        assert_eq!(
            marks.wait_for_changes().await,
            MarkedItems {
                which: ItemSelection::All,
                since: early
            }
        );
        // A leftover notification for marks that were already taken causes one spurious wake-up, which
        // callers do not see.
        let nothing = tokio::time::timeout(Duration::from_secs(60), marks.wait_for_changes()).await;
        assert!(nothing.is_err());
    }

    #[tokio::test]
    async fn mark_wakes_waiting_task() {
        let marks = DirtyMarks::default();
        let (due, ()) = tokio::join!(marks.wait_for_changes(), async { marks.mark(0, clock::now()) });
        assert_eq!(due.which, ItemSelection::Some([0].into()));
    }
}
