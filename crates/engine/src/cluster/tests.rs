//! Tests with several nodes over loopback sockets. They do not sleep, but wait until the other side has reached the
//! expected state, within [`support::PATIENCE`].

mod hostile;
mod links;
mod messages;
mod refusals;
mod starts;
mod support;
