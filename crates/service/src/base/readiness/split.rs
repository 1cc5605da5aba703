//! The result of checking that the listed members form a single cluster.

use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwapOption;

/// Whether another cluster was found among the members, and whether that keeps this node from becoming ready.
#[derive(Debug, Default)]
pub struct SplitCheck {
    obstacle: ArcSwapOption<String>,
    is_split: AtomicBool,
}

impl SplitCheck {
    /// Sets or clears the reason why this node must not become ready.
    pub fn set_obstacle(&self, obstacle: Option<String>) {
        self.obstacle.store(obstacle.map(Into::into));
    }

    /// Records whether a member belongs to another cluster.
    pub fn set_split(&self, is_split: bool) {
        self.is_split.store(is_split, Ordering::Relaxed);
    }

    pub(crate) fn is_split(&self) -> bool {
        self.is_split.load(Ordering::Relaxed)
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        self.obstacle.load().as_deref().cloned().map_or(Ok(()), Err)
    }
}
