//! Tests of the storage guarantees, one file per kind of guarantee.

mod buffered_writes;
mod corruption;
mod crash;
mod golden;
mod initialization;
mod long_running_corruption;
mod recovery;
mod snapshot;
mod space;
mod startup;
mod support;

use watchdog as _;
