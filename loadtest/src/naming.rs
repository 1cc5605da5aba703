//! Load tests of the service registry.

pub mod bulk_registration;
pub mod fanout;
pub mod heartbeats;
pub mod propagation;
pub mod rolling_restart;
