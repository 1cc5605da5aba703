//! Terminates a hanging test binary, regardless of what its tests wait for: a channel, a socket, a thread or a child
//! process.
//!
//! Each test binary in the workspace has the line `use watchdog as _;`, which a test in `tests/project` checks. The
//! crate is separate from `support`, so that the tests of small crates do not depend on the whole server.
//!
//! `TEST_SECONDS_MAX` overrides the timeout, and 0 disables it, for a debugger or for long simulator runs.

use std::time::Duration;

/// Default timeout. The slowest test binary takes a fifth of this on two cores.
const DEFAULT_TIMEOUT_SECS: u64 = 1_200;

ctor::declarative::ctor! {
    #[ctor(unsafe)]
    fn start() {
        let seconds = std::env::var("TEST_SECONDS_MAX").map_or(DEFAULT_TIMEOUT_SECS, |seconds| {
            seconds.parse().expect("TEST_SECONDS_MAX is a number of seconds")
        });
        if seconds > 0 {
            std::thread::spawn(move || terminate_after(seconds));
        }
    }
}

fn terminate_after(seconds: u64) {
    std::thread::sleep(Duration::from_secs(seconds));
    eprintln!(
        "\nerror: the tests have not ended within {seconds} s (TEST_SECONDS_MAX). \
         Those that hang are named above as \"running for over 60 seconds\"."
    );
    std::process::exit(101);
}
