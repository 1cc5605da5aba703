//! Logins with LDAP accounts, alongside local accounts.

use serde_json::{Value, json};

use client::{AuthListKind, Client, Credentials, TlsFiles, Transport};
use domain::access::PasswordHash;
use engine::local_command::LocalCommand;
use proto::nacos::config::ConfigQueryRequest;
use support::accounts::{
    PASSWORD, access_token_for, admin_token, get_with_token, login_form, post_with_token, put_with_token,
};
use support::http::HttpResponse;
use support::mock_ldap::{self, BASE_DN, MockEntry, MockLdapServer};
use support::test_server::TestServer;
use support::wait::wait_until;

const LOGIN_PATH: &str = "/nacos/v1/auth/login";
const CONFIG_PATH: &str = "/nacos/v1/cs/configs?dataId=a&group=g";
const USERS_PATH: &str = "/nacos/v3/console/rnacos/access/users";

/// An LDAP account, with its password and group.
pub(crate) fn ldap_account(uid: &str, password: &str, group: &str) -> MockEntry {
    let group = format!("cn={group},ou=groups,{BASE_DN}");
    let attributes = [
        ("uid", uid),
        ("entryUUID", uid),
        ("cn", "Somebody"),
        ("memberOf", &group),
    ];
    MockEntry::new(&format!("uid={uid},{BASE_DN}"), password, &attributes)
}

/// Starts a server that requires authentication everywhere and uses this LDAP directory.
async fn start_ldap_auth_server(directory: &MockLdapServer) -> TestServer {
    server_with_settings(directory, &[]).await
}

pub(crate) async fn server_with_settings(directory: &MockLdapServer, more: &[(&str, &str)]) -> TestServer {
    let url = format!("ldap://{}", directory.address);
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        ("RNACOS_LOGIN_FAILURES_PER_MINUTE", "50"),
        ("RNACOS_LDAP_URL", url.as_str()),
        ("RNACOS_LDAP_STARTTLS", "false"),
        ("RNACOS_LDAP_BIND_DN", mock_ldap::BIND_DN),
        ("RNACOS_LDAP_BIND_PASSWORD", mock_ldap::PASSWORD),
        ("RNACOS_LDAP_USER_BASE_DN", BASE_DN),
        ("RNACOS_LDAP_GROUP_BASE_DN", "ou=groups,dc=example,dc=com"),
        ("RNACOS_LDAP_ROLES", "ROLE_ADMIN=ops;shop=shop"),
    ];
    let server = TestServer::start_ready(&[&settings[..], more].concat()).await;
    admin_token(&server).await;
    server
}

async fn log_in(server: &TestServer, user: &str, password: &str) -> HttpResponse {
    server
        .post(LOGIN_PATH, &format!("username={user}&password={password}"))
        .await
}

pub(crate) async fn login_token(server: &TestServer, user: &str, password: &str) -> String {
    let body = log_in(server, user, password).await.assert_ok().json();
    body["accessToken"].as_str().expect("a token").to_owned()
}

async fn get_data(server: &TestServer, path: &str, token: &str) -> Value {
    get_with_token(server, path, token).await.data()
}

async fn list_users(server: &TestServer, admin: &str) -> Vec<Value> {
    let page = get_data(server, &format!("{USERS_PATH}?pageNo=1&pageSize=50"), admin).await;
    page["pageItems"].as_array().expect("users").clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn ldap_groups_map_to_roles_with_local_permissions() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("Ann", "one", "shop")]).await;
    let test_server = start_ldap_auth_server(&directory).await;
    let admin = access_token_for(&test_server, "nacos").await;
    // No user has the role yet; it is only named in the settings.
    let grant = "role=shop&resource=public:*:*&action=r";
    let granted = post_with_token(&test_server, "/nacos/v1/auth/permissions", grant, &admin).await;
    assert_eq!(granted.status, 200, "{granted:?}");
    let unknown = "role=other&resource=public:*:*&action=r";
    let rejected = post_with_token(&test_server, "/nacos/v1/auth/permissions", unknown, &admin).await;
    assert!(rejected.body.contains("role other not found!"), "{rejected:?}");

    let first = login_token(&test_server, "ann", "one").await;
    assert_eq!(
        get_with_token(&test_server, CONFIG_PATH, &first).await.status,
        404,
        "she may read"
    );
    let written = post_with_token(
        &test_server,
        "/nacos/v1/cs/configs",
        "dataId=a&group=g&content=1",
        &first,
    )
    .await;
    assert_eq!(written.status, 403);
    assert_eq!(
        get_with_token(&test_server, &format!("{USERS_PATH}?pageNo=1&pageSize=9"), &first)
            .await
            .status,
        403
    );
    let mut client = test_server.client().await;
    let query = ConfigQueryRequest {
        data_id: "a".into(),
        group: "g".into(),
        ..ConfigQueryRequest::default()
    };
    let by_password = client
        .send_request_with_headers(&query, &[("username", "ann"), ("password", "one")])
        .await;
    assert_ne!(by_password.body["errorCode"], 403, "{by_password:?}");

    // On the next login, the roles are updated from the user's current groups.
    directory.modify_entries(|entries| entries[1] = ldap_account("Ann", "two", "ops"));
    let second = login_token(&test_server, "ANN", "two").await;
    let written = post_with_token(
        &test_server,
        "/nacos/v1/cs/configs",
        "dataId=a&group=g&content=1",
        &second,
    )
    .await;
    assert_eq!(written.body, "true", "{written:?}");
    directory.modify_entries(|entries| entries[1] = ldap_account("Ann", "three", "none"));
    login_token(&test_server, "ann", "three").await;
    for token in [&first, &second] {
        assert_eq!(
            get_with_token(&test_server, CONFIG_PATH, token).await.status,
            403,
            "older tokens have the same rights"
        );
    }

    let listed = list_users(&test_server, &admin).await;
    let ann = listed.iter().find(|user| user["username"] == "ann").expect("ann");
    assert_eq!(
        (&ann["source"], &ann["companyName"]),
        (&"ldap".into(), &"Somebody".into())
    );
    assert_eq!((&ann["roles"], &ann["mappedRoles"]), (&json!([]), &json!([])));
    assert!(
        ann["lastLoginMs"].as_i64().is_some_and(|at_ms| at_ms > 0),
        "{ann}"
    );
    let audit = get_data(&test_server, "/nacos/v3/console/rnacos/audit?user=ann", &admin).await;
    let rows = audit["items"].as_array().expect("rows");
    let actions: Vec<_> = rows
        .iter()
        .map(|row| row["action"].as_str().unwrap_or_default())
        .collect();
    assert_eq!(
        actions,
        ["user.login", "config.publish", "user.login", "user.login"]
    );
    assert!(rows.iter().all(|row| row["source"] == "ldap"), "{audit}");
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn local_user_is_authenticated_only_locally() {
    // The LDAP directory has accounts with the same names as local users.
    let entries = [
        ldap_account("nacos", "theirs", "ops"),
        ldap_account("ann", "theirs", "ops"),
    ];
    let directory = MockLdapServer::start_with_entries(&entries).await;
    let test_server = start_ldap_auth_server(&directory).await;
    let admin = access_token_for(&test_server, "nacos").await;
    let asked = directory.request_counts();
    assert_eq!(log_in(&test_server, "nacos", "theirs").await.status, 403);
    let created = post_with_token(&test_server, "/nacos/v1/auth/users", &login_form("Ann"), &admin).await;
    assert_eq!(created.status, 200);
    assert_eq!(log_in(&test_server, "Ann", "theirs").await.status, 403);
    assert_eq!(
        directory.request_counts(),
        asked,
        "their passwords never leave the server"
    );

    // The LDAP account `ann` is rejected, because it could be mistaken for the local user `Ann`.
    let rejected = log_in(&test_server, "ann", "theirs").await;
    assert!(
        rejected.status == 403 && rejected.body.contains("another user has the same name"),
        "{rejected:?}"
    );
    assert_eq!(list_users(&test_server, &admin).await.len(), 2);
    let strangers = get_data(&test_server, &format!("{USERS_PATH}/strangers"), &admin).await;
    assert_eq!(
        (&strangers[0]["id"], strangers.as_array().map(Vec::len)),
        (&"ann".into(), Some(1))
    );

    // An administrator links the LDAP account to the local user.
    let link = put_with_token(
        &test_server,
        &format!("{USERS_PATH}/link"),
        "username=Ann&source=ldap&id=ann",
        &admin,
    )
    .await;
    assert_eq!(link.status, 200, "{link:?}");
    login_token(&test_server, "ann", "theirs").await;
    assert_eq!(log_in(&test_server, "Ann", "correct%20horse").await.status, 403);
    assert_eq!(
        get_data(&test_server, &format!("{USERS_PATH}/strangers"), &admin).await,
        json!([])
    );
    let last = put_with_token(
        &test_server,
        &format!("{USERS_PATH}/link"),
        "username=nacos&source=ldap&id=nacos",
        &admin,
    )
    .await;
    assert!(
        last.body.contains("cannot remove the last administrator"),
        "{last:?}"
    );
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_and_locked_users_are_rejected() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let test_server = start_ldap_auth_server(&directory).await;
    let admin = access_token_for(&test_server, "nacos").await;
    for (user, password) in [("ann", "wrong"), ("eve", "one"), ("*", "one"), ("ann", "%20")] {
        assert_eq!(log_in(&test_server, user, password).await.status, 403, "{user}");
    }
    assert_eq!(list_users(&test_server, &admin).await.len(), 1);
    let ann = login_token(&test_server, "ann", "one").await;
    // The user is an administrator through her group, but does not count as the last administrator.
    let lock = |locked: bool| format!("username=ann&locked={locked}");
    let locked = put_with_token(&test_server, &format!("{USERS_PATH}/lock"), &lock(true), &admin).await;
    assert_eq!(locked.status, 200, "{locked:?}");
    assert_eq!(
        get_with_token(&test_server, CONFIG_PATH, &ann).await.status,
        403,
        "her token ends at once"
    );
    let rejected = log_in(&test_server, "ann", "one").await;
    assert!(
        rejected.status == 403 && rejected.body.contains("is locked"),
        "{rejected:?}"
    );
    put_with_token(&test_server, &format!("{USERS_PATH}/lock"), &lock(false), &admin).await;
    assert_eq!(get_with_token(&test_server, CONFIG_PATH, &ann).await.status, 403);
    let ann = login_token(&test_server, "ann", "one").await;
    // An external user cannot set a local password, because it would stay valid after the external account is removed.
    let own = put_with_token(
        &test_server,
        "/nacos/v1/auth/users",
        "username=ann&newPassword=long-enough",
        &ann,
    )
    .await;
    assert!(
        own.status == 400 && own.body.contains("change the password at your identity provider"),
        "{own:?}"
    );
    let delete = format!("/nacos/v1/auth/users?username=ann&accessToken={admin}");
    assert_eq!(
        test_server.delete(&delete).await.status,
        200,
        "mapped roles keep nobody"
    );
    assert_eq!(get_with_token(&test_server, CONFIG_PATH, &ann).await.status, 403);
    login_token(&test_server, "ann", "one").await;
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn password_reset_warns_when_it_unlinks_an_account() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let test_server = start_ldap_auth_server(&directory).await;
    login_token(&test_server, "ann", "one").await;
    let hash = PasswordHash::from_password(PASSWORD).expect("a hash");
    for is_linked in [true, false] {
        let reset = LocalCommand::ResetPassword {
            user: "ann".to_owned(),
            hash: hash.expose().to_owned(),
        };
        let output = format!("{:?}", test_server.run_local_command(reset).await);
        assert_eq!(output.contains("ann is now a local user"), is_linked, "{output}");
    }
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ldap_outage_does_not_lock_out_users() {
    let directory = MockLdapServer::start_with_entries(&[
        ldap_account("ann", "one", "ops"),
        ldap_account("bob", "two", "ops"),
    ])
    .await;
    let test_server = start_ldap_auth_server(&directory).await;
    let ann = login_token(&test_server, "ann", "one").await;
    directory.stop().await;
    assert_eq!(get_with_token(&test_server, CONFIG_PATH, &ann).await.status, 404);
    login_token(&test_server, "ann", "one").await;
    for _ in 0..60 {
        let response = log_in(&test_server, "bob", "two").await;
        assert_eq!(response.status, 503, "it is no wrong password: {response:?}");
    }
    access_token_for(&test_server, "nacos").await;
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn first_administrator_must_be_local() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let url = format!("ldap://{}", directory.address);
    let settings = [
        ("RNACOS_LDAP_URL", url.as_str()),
        ("RNACOS_LDAP_STARTTLS", "false"),
        ("RNACOS_LDAP_BIND_DN", mock_ldap::BIND_DN),
        ("RNACOS_LDAP_BIND_PASSWORD", mock_ldap::PASSWORD),
        ("RNACOS_LDAP_USER_BASE_DN", BASE_DN),
        ("RNACOS_LDAP_GROUP_BASE_DN", "ou=groups,dc=example,dc=com"),
        ("RNACOS_LDAP_ROLES", "ROLE_ADMIN=ops"),
    ];
    let server = TestServer::start_ready(&settings).await;
    let response = log_in(&server, "ann", "one").await;
    assert!(response.body.contains("AUTH_DISABLED"), "{response:?}");
    assert_eq!(directory.request_counts(), (0, 0));
    let users = server.get(&format!("{USERS_PATH}?pageNo=1&pageSize=9")).await;
    assert_eq!(users.status, 403);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn outdated_password_does_not_block_its_address() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "new", "shop")]).await;
    let server = server_with_settings(&directory, &[("RNACOS_LOGIN_FAILURES_PER_MINUTE", "2")]).await;
    for _ in 0..50 {
        assert_ne!(log_in(&server, "ann", "old").await.status, 200);
    }
    assert_eq!(log_in(&server, "ann", "old").await.status, 429);
    login_token(&server, "ann", "new").await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_grants_permissions_to_mapped_roles_and_leaves_external_accounts_alone() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "shop")]).await;
    let server = start_ldap_auth_server(&directory).await;
    let admin = access_token_for(&server, "nacos").await;
    let ann = login_token(&server, "ann", "one").await;
    let items = json!([
        {"item": "user", "user": "ann", "password": "$2a$04$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu"},
        {"item": "role", "user": "ann", "role": "ROLE_ADMIN"},
        {"item": "permission", "role": "shop", "resource": "public:*:*", "action": "r"},
    ]);
    let import = server.request("POST", "/nacos/v3/console/rnacos/import?policy=OVERWRITE");
    let report = import.bearer(&admin).json(&items).await;
    assert_eq!(
        report
            .body
            .matches("an LDAP or SSO account has this name")
            .count(),
        2,
        "{report:?}"
    );
    assert_eq!(get_with_token(&server, CONFIG_PATH, &ann).await.status, 404);
    assert_eq!(get_with_token(&server, USERS_PATH, &ann).await.status, 403);
    let reset = "username=ann&newPassword=correct-horse-9&keepTokens=true";
    let rejected = put_with_token(&server, "/nacos/v1/auth/users", reset, &admin).await;
    assert!(rejected.body.contains("unlinks"), "{rejected:?}");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn account_known_to_be_deleted_loses_its_token_and_cached_password() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let test_server = start_ldap_auth_server(&directory).await;
    let ann = login_token(&test_server, "ann", "one").await;
    directory.modify_entries(|entries| entries.retain(|entry| !entry.dn.starts_with("uid=ann")));
    // This password is not cached, so the server asks the directory.
    assert_eq!(log_in(&test_server, "ann", "another").await.status, 403);
    wait_until("the token is rejected", async || {
        get_with_token(&test_server, CONFIG_PATH, &ann).await.status == 403
    })
    .await;
    assert_eq!(log_in(&test_server, "ann", "one").await.status, 403);
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn console_login_reads_current_groups_despite_cached_password() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let test_server = start_ldap_auth_server(&directory).await;
    let ann = login_token(&test_server, "ann", "one").await;
    directory.modify_entries(|entries| {
        entries.retain(|entry| !entry.dn.starts_with("uid=ann"));
        entries.push(ldap_account("ann", "one", "shop"));
    });
    let login = test_server.post(LOGIN_PATH, "username=ann&password=one");
    login.header("x-rnacos-console", 1).await.assert_ok();
    assert_eq!(get_with_token(&test_server, CONFIG_PATH, &ann).await.status, 403);
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removals_name_the_access_that_comes_from_the_directory() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let test_server = start_ldap_auth_server(&directory).await;
    let admin = access_token_for(&test_server, "nacos").await;
    login_token(&test_server, "ann", "one").await;
    for (target, reason, warning) in [
        (
            "roles?role=ROLE_ADMIN&username=ann",
            Some("access-remains"),
            "through a group",
        ),
        ("users?username=ann", None, "can log in again"),
    ] {
        let removal = test_server
            .delete(&format!("/nacos/v1/auth/{target}"))
            .token(&admin);
        let response = removal.await.assert_ok();
        assert_eq!(response.header("x-rnacos-reason"), reason);
        let header = response.header("x-rnacos-warning");
        assert!(header.is_some_and(|text| text.contains(warning)), "{response:?}");
    }
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ldap_login_works_beside_an_assigned_administrator() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let url = format!("ldap://{}", directory.address);
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_LDAP_URL", url.as_str()),
        ("RNACOS_LDAP_STARTTLS", "false"),
        ("RNACOS_LDAP_BIND_DN", mock_ldap::BIND_DN),
        ("RNACOS_LDAP_BIND_PASSWORD", mock_ldap::PASSWORD),
        ("RNACOS_LDAP_USER_BASE_DN", BASE_DN),
    ];
    let test_server = TestServer::start_ready(&settings).await;
    let hash = PasswordHash::from_password(PASSWORD).expect("a hash");
    let add = LocalCommand::AddUser {
        user: "ops".to_owned(),
        hash: hash.expose().to_owned(),
    };
    test_server.run_local_command(add).await;
    let bind = LocalCommand::Bind {
        role: "ROLE_ADMIN".to_owned(),
        user: "ops".to_owned(),
    };
    test_server.run_local_command(bind).await;
    login_token(&test_server, "ann", "one").await;
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn account_that_was_hidden_temporarily_gets_its_token_back() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let test_server = start_ldap_auth_server(&directory).await;
    let ann = login_token(&test_server, "ann", "one").await;
    let is_rejected = async || get_with_token(&test_server, CONFIG_PATH, &ann).await.status == 403;

    let mut all_entries = Vec::new();
    directory.modify_entries(|entries| {
        all_entries = entries.clone();
        entries.retain(|entry| !entry.dn.starts_with("uid=ann"));
    });
    assert_eq!(log_in(&test_server, "ann", "wrong").await.status, 403);
    wait_until("the token is rejected", async || is_rejected().await).await;

    directory.modify_entries(|entries| *entries = all_entries);
    wait_until("the token is accepted", async || !is_rejected().await).await;
    login_token(&test_server, "ann", "one").await;
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn token_without_permissions_expires_soon_during_an_outage() {
    let directory = MockLdapServer::start_with_entries(&[ldap_account("ann", "one", "ops")]).await;
    let server = server_with_settings(&directory, &[("RNACOS_ENABLE_OPEN_API_AUTH", "false")]).await;
    let placeholder_ttl = async |password| {
        let body = log_in(&server, "ann", password).await.assert_ok().json();
        assert_eq!(body["accessToken"], "AUTH_DISABLED");
        body["tokenTtl"].clone()
    };
    assert_eq!(placeholder_ttl("wrong").await, 600);

    directory.stop().await;
    assert_eq!(placeholder_ttl("one").await, 10);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn list_of_roles_includes_members_from_groups() {
    let accounts = [
        ldap_account("ann", "one", "ops"),
        ldap_account("bob", "two", "shop"),
    ];
    let directory = MockLdapServer::start_with_entries(&accounts).await;
    let server = start_ldap_auth_server(&directory).await;
    let admin = access_token_for(&server, "nacos").await;
    login_token(&server, "ann", "one").await;
    login_token(&server, "bob", "two").await;
    let assigned = post_with_token(&server, "/nacos/v1/auth/roles", "role=shop&username=bob", &admin);
    assigned.await.assert_ok();

    let page = get_data(&server, "/nacos/v3/auth/role/list?pageNo=1&pageSize=9", &admin).await;
    let expected = json!([
        {"role": "ROLE_ADMIN", "username": "ann", "mapped": true},
        {"role": "shop", "username": "bob"},
        {"role": "ROLE_ADMIN", "username": "nacos"},
    ]);
    assert_eq!(page["pageItems"], expected);
    let output = format!("{:?}", server.run_local_command(LocalCommand::Roles).await);
    assert!(output.contains("ROLE_ADMIN ann"), "{output}");

    // Imports and exports must not turn a mapped role into an assigned one.
    let url = format!("http://{}", server.address());
    let login = Credentials::Password("nacos".to_owned(), PASSWORD.to_owned());
    let transport = Transport::new(&url, login, &TlsFiles::default()).expect("a URL");
    let copied = Client::new(transport)
        .fetch_auth_list(AuthListKind::Roles)
        .await
        .expect("a list");
    assert_eq!(copied, expected.as_array().expect("rows")[1..]);
    server.close().await;
}
