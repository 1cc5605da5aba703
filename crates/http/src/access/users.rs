//! `/v3/console/rnacos/access/users`: users' login sources, external accounts, and account locks.

use std::sync::Arc;

use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page};
use crate::routes::{Call, Route, route_table};
use domain::access::Account;
use engine::error::{Error, Result};
use rnacos_service::access::accounts::AccessFilter;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/console/rnacos/access/users"           Console Users Nothing V3 list_users;
    Post   "/v3/console/rnacos/access/administrators"  Console Users Leader  V3 grant_admin_role;
    Put    "/v3/console/rnacos/access/users/lock"      Console Users Leader  V3 set_user_locked;
    Get    "/v3/console/rnacos/access/users/strangers" Console Users Nothing V3 conflicting_accounts;
    Put    "/v3/console/rnacos/access/users/link"      Console Users Leader  V3 link_external_account;
};

/// A page of users, each with login source, roles and last login. `username` filters by substring.
fn list_users(call: Call<'_>) -> Result<HandlerOutput> {
    let page = parse_page(&call.params, None)?;
    let user = call.params.get("username").unwrap_or_default().to_owned();
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let wanted = AccessFilter {
            user: &user,
            is_substring: true,
            ignores_case: true,
            ..AccessFilter::default()
        };
        Ok(PageJson::from(
            services
                .access
                .cluster_wide(&services.cluster.peers)
                .listed_users(&wanted, page)
                .await,
        ))
    })
}

/// Assigns the role `ROLE_ADMIN` to the user `username`.
fn grant_admin_role(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { services.access.accounts.grant_administrator(&user, &caller).await },
        true,
    )
}

/// Locks (`locked=true`) or unlocks a user.
fn set_user_locked(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let locked = call
        .params
        .flag("locked")?
        .ok_or(Error::missing_parameter("locked"))?;
    let done = if locked {
        "lock user ok!"
    } else {
        "unlock user ok!"
    };
    super::await_change_and_reply(call, done, move |services, caller| async move {
        services
            .access
            .accounts
            .set_user_locked(&user, locked, &caller)
            .await
    })
}

/// External accounts that cannot log in because another user has the same name.
fn conflicting_accounts(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        Ok(services
            .access
            .cluster_wide(&services.cluster.peers)
            .cluster_unlinked_accounts()
            .await)
    })
}

/// Links a user to the external account given by `source` and `id`, which replaces the password.
fn link_external_account(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let account = Account {
        source: call.params.required("source")?.into(),
        id: call.params.required("id")?.into(),
        name: call.params.get("name").unwrap_or_default().into(),
    };
    super::await_change_and_reply(call, "link user ok!", move |services, caller| async move {
        services
            .access
            .link_external_account(&user, account, &caller)
            .await
    })
}
