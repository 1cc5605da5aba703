//! Tests of the storage guarantees, one file per kind of guarantee.

mod crash;
mod damage;
mod formation;
mod gathered;
mod golden;
mod outcomes;
mod recovery;
mod snapshot;
mod space;
mod starts;
mod support;

use watchdog as _;
