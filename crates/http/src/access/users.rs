//! `/v3/console/rnacos/access/users`: users' login sources, external accounts, and account locks.

use std::sync::Arc;

use crate::extension_routes::{Context, extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page};
use crate::routes::Call;
use domain::access::Account;
use domain::api::parameters::Text;
use engine::error::Result;
use rnacos_service::access::accounts::AccessFilter;
use rnacos_service::access::external_accounts::UnlinkedAccount;
use rnacos_service::access::user_list::ListedUser;

extension_routes! {
    /// Lists users with their login source, roles and last login.
    Get "/v3/console/rnacos/access/users" Console Users Nothing V3
        listUsers: list_users(UserListParams) -> PageJson<Vec<ListedUser>>;

    /// Assigns the role `ROLE_ADMIN` to a user.
    Post "/v3/console/rnacos/access/administrators" Console Users Leader V3
        addAdministrator: async grant_admin_role(UserParams) -> bool;

    /// Locks or unlocks a user.
    Put "/v3/console/rnacos/access/users/lock" Console Users Leader V3
        lockUser: set_user_locked(LockUserParams) -> String;

    /// Lists external accounts that cannot log in because another user has the same name.
    Get "/v3/console/rnacos/access/users/strangers" Console Users Nothing V3
        listUnlinkedAccounts: async conflicting_accounts() -> Vec<UnlinkedAccount>;

    /// Links a user to an external account, which replaces the password.
    Put "/v3/console/rnacos/access/users/link" Console Users Leader V3
        linkUser: link_external_account(LinkUserParams) -> String;
}

parameters! {
    #[expect(dead_code, reason = "`parse_page` reads the page, with the error messages of Nacos")]
    struct UserListParams {
        /// Page number, starting at 1.
        Required page_no "pageNo": Option<Text<u32>>,
        /// Number of users per page.
        Required page_size "pageSize": Option<Text<u32>>,
        /// Returns only users whose name contains this text.
        Optional username "username": String,
    }

    struct UserParams {
        /// The user.
        Required username "username": String,
    }

    struct LockUserParams {
        /// The user.
        Required username "username": String,
        /// Set to `false` to unlock the user.
        Required locked "locked": bool,
    }

    struct LinkUserParams {
        /// The user.
        Required username "username": String,
        /// The LDAP server or identity provider of the account, as returned by `listUnlinkedAccounts`.
        Required source "source": String,
        /// The ID of the account at the identity provider.
        Required id "id": String,
        /// The name of the account at the identity provider.
        Optional name "name": String,
    }
}

fn list_users(call: Call<'_>, params: UserListParams) -> Result<HandlerOutput> {
    let page = parse_page(&call.params, None)?;
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let wanted = AccessFilter {
            user: &params.username,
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

async fn grant_admin_role(Context { services, caller }: Context, params: UserParams) -> Result<bool> {
    services
        .access
        .accounts
        .grant_administrator(&params.username, &caller)
        .await?;
    Ok(true)
}

fn set_user_locked(call: Call<'_>, params: LockUserParams) -> Result<HandlerOutput> {
    let LockUserParams { username, locked } = params;
    let done = if locked {
        "lock user ok!"
    } else {
        "unlock user ok!"
    };
    super::await_change_and_reply(call, done, move |services, caller| async move {
        services
            .access
            .accounts
            .set_user_locked(&username, locked, &caller)
            .await
    })
}

async fn conflicting_accounts(Context { services, .. }: Context) -> Result<Vec<UnlinkedAccount>> {
    let cluster = services.access.cluster_wide(&services.cluster.peers);
    Ok(cluster.cluster_unlinked_accounts().await)
}

fn link_external_account(call: Call<'_>, params: LinkUserParams) -> Result<HandlerOutput> {
    let account = Account {
        source: params.source.into(),
        id: params.id.into(),
        name: params.name.into(),
    };
    super::await_change_and_reply(call, "link user ok!", move |services, caller| async move {
        services
            .access
            .link_external_account(&params.username, account, &caller)
            .await
    })
}
