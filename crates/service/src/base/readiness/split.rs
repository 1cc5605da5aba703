//! The result of checking that the listed members form a single cluster.

use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwapOption;

/// Why a starting node must not become ready.
#[derive(Debug)]
pub struct Obstacle {
    /// The explanation for operators.
    pub message: String,
    /// Whether the node must also reject applications, because its data may not be that of their cluster.
    pub blocks_applications: bool,
}

/// Whether another cluster was found among the members, and whether that keeps this node from becoming ready.
#[derive(Debug, Default)]
pub struct SplitCheck {
    obstacle: ArcSwapOption<String>,
    blocks_applications: AtomicBool,
    has_yielded: AtomicBool,
    is_split: AtomicBool,
}

impl SplitCheck {
    pub(super) fn set_obstacle(&self, obstacle: Option<Obstacle>) {
        let blocks = obstacle
            .as_ref()
            .is_some_and(|obstacle| obstacle.blocks_applications);
        self.blocks_applications.store(blocks, Ordering::Release);
        self.obstacle
            .store(obstacle.map(|obstacle| obstacle.message.into()));
    }

    /// True while this node must serve no application.
    pub fn blocks_applications(&self) -> bool {
        self.blocks_applications.load(Ordering::Acquire)
    }

    /// Records whether this node has lost to a cluster that was ready.
    pub fn set_yielded(&self, has_yielded: bool) {
        self.has_yielded.store(has_yielded, Ordering::Relaxed);
    }

    /// True if this node has lost to a cluster that was ready.
    pub fn has_yielded(&self) -> bool {
        self.has_yielded.load(Ordering::Relaxed)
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
