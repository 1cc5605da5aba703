//! Decides what a copy does to each config of its target namespace.
//!
//! [`plan_config`] plans every promotion, clone, zip import, restore of configs, and end of a link. It reads nothing
//! and writes nothing: the caller describes the target as plain data. The server calls it with its own state. For a
//! server that has no planner, such as Nacos, the command line reads the target over HTTP and calls it too.
//!
//! The differences between these operations are in one place, [`Copier`].

mod attributes;
mod content;
mod copier;
pub mod diff;
mod input;
mod plan;
pub mod suffixes;

pub use self::content::content_of;
pub use self::copier::Copier;
pub use self::input::{Confirmations, Incoming, Options, ScheduledChange, Target, UnusableSecret, Version};
pub use self::plan::{ConfigPlan, plan_config, plan_without_access};

#[cfg(test)]
mod tests;
#[cfg(test)]
use watchdog as _;
