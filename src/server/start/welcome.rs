//! Logs what a newcomer needs: the console, the setup link, who is served, and how to serve other machines.

use std::time::Duration;

use crate::service::access::setup_code::SETUP_CODE_RENEWAL_MS;
use crate::service::access::{Access, ApiArea};
use engine::clock;
use settings::Exposure;

/// Interval between checks whether the setup code must be renewed.
const RENEWAL_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Logs the introduction, and then a new setup code before the previous one expires. Returns when no code is needed.
pub(super) async fn log_until_set_up(access: &Access, url: &str) {
    tracing::info!("console:    {url}");
    let mut logged_ms = clock::wall_ms();
    log_setup_code(access, url);
    log_who_is_served(access);
    while access.setup_code().is_some() {
        if !(0..SETUP_CODE_RENEWAL_MS).contains(&(clock::wall_ms() - logged_ms)) {
            logged_ms = clock::wall_ms();
            log_setup_code(access, url);
        }
        tokio::time::sleep(RENEWAL_CHECK_INTERVAL).await;
    }
}

fn log_setup_code(access: &Access, url: &str) {
    let Some(code) = access.setup_code() else {
        return;
    };
    // Without authentication, the console does not ask for the setup code.
    if access.needs_first_administrator() {
        tracing::info!("setup code: {code}");
        // Browsers do not send the fragment, so the code stays out of the logs of proxies.
        tracing::info!("setup link: {url}/#/?code={code}");
    }
    tracing::info!(
        "there is no administrator yet; create one in the console within a day, or run: curl -X POST \
         '{url}/nacos/v1/auth/users/admin' -d 'setupCode={code}' -d 'password=...'"
    );
}

pub(super) fn log_if_switch_overrides_setting(access: &Access) {
    let is_open_by_setting =
        access.settings.exposure == Exposure::BySetting && !access.settings.requires_logins();
    if is_open_by_setting && access.requires_auth(ApiArea::Applications) {
        tracing::info!(
            "applications must log in although RNACOS_ENABLE_OPEN_API_AUTH is not true, because the authentication \
             switch is on (docs/guides/client-authentication.md)"
        );
    }
}

pub(super) fn log_who_is_served(access: &Access) {
    let describe = |area| {
        if access.requires_auth(area) {
            "required"
        } else {
            "not required"
        }
    };
    let console = describe(ApiArea::Access);
    let applications = describe(ApiArea::Applications);
    tracing::info!("logins:     {console} for the console, {applications} for applications");
    if access.settings.exposure == Exposure::Local {
        tracing::info!(
            "serves:     only this machine. To serve other machines, restart with RNACOS_ENABLE_OPEN_API_AUTH=true \
             (applications log in, recommended) or RNACOS_ENABLE_OPEN_API_AUTH=false (no logins)"
        );
    } else {
        tracing::info!("serves:     every machine that can reach its ports");
    }
}
