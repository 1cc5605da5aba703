//! Notifications for systemd services with `Type=notify`: ready, stopping, and the watchdog. Without systemd, nothing
//! is sent.

use engine::platform::{self, ServiceState};

/// Reports that the server is ready.
pub(super) fn say_ready() {
    notify(ServiceState::Ready);
}

/// Reports that the server is stopping.
pub(super) fn say_stopping() {
    notify(ServiceState::Stopping);
}

/// Reports regularly that the process is alive, twice as often as required. The task runs in the same runtime as the
/// core's loop, so it stops reporting if the runtime is blocked. Ends with its task, or at once if no watchdog is
/// configured.
pub(super) async fn say_alive() {
    let Some(within) = platform::watchdog_within() else {
        return;
    };
    loop {
        notify(ServiceState::Alive);
        tokio::time::sleep(within / 2).await;
    }
}

fn notify(state: ServiceState) {
    if let Err(error) = platform::tell_service_manager(state) {
        tracing::warn!(%error, "the service manager (systemd) could not be notified");
    }
}
