//! Notifications for systemd services with `Type=notify`: ready, stopping, and the watchdog. Without systemd, nothing
//! is sent.

use std::sync::atomic::{AtomicBool, Ordering};

use engine::platform::{self, ServiceState};
use engine::shutdown::Shutdown;

/// Notifies systemd that the server is ready, and starts sending watchdog keep-alives.
pub(crate) fn notify_ready() {
    notify(ServiceState::Ready);
    feed_watchdog();
}

/// Notifies systemd that the server is stopping.
pub(crate) fn notify_stopping() {
    notify(ServiceState::Stopping);
}

/// Reports regularly that the process is alive, twice as often as required, if a watchdog is configured.
///
/// The task lives as long as the runtime, because a repair restarts the server within the process. It runs
/// alongside the Raft event loop, so it stops reporting if the runtime is blocked.
fn feed_watchdog() {
    static IS_RUNNING: AtomicBool = AtomicBool::new(false);
    struct WatchdogTaskGuard;
    impl Drop for WatchdogTaskGuard {
        fn drop(&mut self) {
            IS_RUNNING.store(false, Ordering::Relaxed);
        }
    }
    let Some(within) = platform::watchdog_timeout() else {
        return;
    };
    if IS_RUNNING.swap(true, Ordering::Relaxed) {
        return;
    }
    let running = WatchdogTaskGuard;
    drop(Shutdown::new().spawn(async move {
        let _running = running;
        loop {
            notify(ServiceState::Alive);
            tokio::time::sleep(within / 2).await;
        }
    }));
}

fn notify(state: ServiceState) {
    if let Err(error) = platform::notify_service_manager(state) {
        tracing::warn!(%error, "failed to notify the service manager (systemd)");
    }
}
