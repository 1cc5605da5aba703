//! `/v3/console/rnacos/access/users`: users' login sources, external accounts, and account locks.

use std::sync::Arc;

use crate::http::handler_output::HandlerOutput;
use crate::http::pages::{PageJson, page};
use crate::http::routes::{Call, Route, rows};
use crate::service::access::accounts::AccessFilter;
use domain::access::Account;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get    "/v3/console/rnacos/access/users"           Users Nothing V3 users;
    Post   "/v3/console/rnacos/access/administrators"  Users Leader  V3 make_administrator;
    Put    "/v3/console/rnacos/access/users/lock"      Users Leader  V3 lock;
    Get    "/v3/console/rnacos/access/users/strangers" Users Nothing V3 conflicting_accounts;
    Put    "/v3/console/rnacos/access/users/link"      Users Leader  V3 link;
};

/// A page of users, each with login source, roles and last login. `username` filters by substring.
fn users(call: Call<'_>) -> Result<HandlerOutput> {
    let page = page(&call.params, None)?;
    let user = call.params.get("username").unwrap_or_default().to_owned();
    let services = Arc::clone(call.services);
    call.reply_later(async move {
        let wanted = AccessFilter {
            user: &user,
            parts: true,
            ignores_case: true,
            ..AccessFilter::default()
        };
        Ok(PageJson::from(
            services
                .access
                .with_others(&services.cluster.others)
                .listed_users(&wanted, page)
                .await,
        ))
    })
}

/// Assigns the role `ROLE_ADMIN` to the user `username`.
fn make_administrator(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let (services, caller) = (Arc::clone(call.services), call.caller());
    call.done_after(
        async move { services.access.accounts.grant_administrator(&user, &caller).await },
        true,
    )
}

/// Locks (`locked=true`) or unlocks a user.
fn lock(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let locked = call.params.flag("locked")?.ok_or(Error::missing("locked"))?;
    let done = if locked {
        "lock user ok!"
    } else {
        "unlock user ok!"
    };
    super::changed(call, done, move |services, caller| async move {
        services.access.lock(&user, locked, &caller).await
    })
}

/// External accounts that cannot log in because another user has the same name.
fn conflicting_accounts(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_later(async move {
        Ok(services
            .access
            .with_others(&services.cluster.others)
            .cluster_unlinked_accounts()
            .await)
    })
}

/// Links a user to the external account given by `source` and `id`, which replaces the password.
fn link(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let account = Account {
        source: call.params.required("source")?.into(),
        id: call.params.required("id")?.into(),
        name: call.params.get("name").unwrap_or_default().into(),
    };
    super::changed(call, "link user ok!", move |services, caller| async move {
        services.access.link(&user, account, &caller).await
    })
}
