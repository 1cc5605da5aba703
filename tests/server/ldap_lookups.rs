//! The leader's periodic lookups of linked LDAP accounts.

use crate::ldap::{ldap_account, login_token, server_with_settings};
use support::accounts::{PASSWORD, access_token_for, get_with_token};
use support::mock_ldap::{BASE_DN, BIND_DN, DISABLED_PASSWORD, MockEntry, MockLdapServer};
use support::test_server::TestServer;
use support::wait::wait_until;

const NO_ACCOUNT_NOTICE: &str = "finds none of the linked accounts";

fn account(name: &str) -> MockEntry {
    ldap_account(name, "right", "ops")
}

/// Replaces all entries but the service account.
fn set_accounts(directory: &MockLdapServer, accounts: &[MockEntry]) {
    directory.modify_entries(|entries| {
        entries.retain(|entry| entry.dn == BIND_DN);
        entries.extend_from_slice(accounts);
    });
}

async fn is_accepted(server: &TestServer, token: &str) -> bool {
    let response = get_with_token(server, "/nacos/v1/cs/configs?dataId=a&group=g", token).await;
    assert!([403, 404].contains(&response.status), "{response:?}");
    response.status == 404
}

async fn has_notice(server: &TestServer) -> bool {
    let admin = access_token_for(server, "nacos").await;
    let status = get_with_token(server, "/nacos/v3/console/rnacos/members", &admin).await;
    status.assert_ok().body.contains(NO_ACCOUNT_NOTICE)
}

/// Waits until a round has begun and ended after this call. Each round binds once.
async fn wait_for_complete_round(directory: &MockLdapServer) {
    let (binds, _) = directory.request_counts();
    wait_until("two more rounds begin", async || {
        directory.request_counts().0 >= binds + 2
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_or_disabled_account_loses_its_access_until_it_is_found_again() {
    let mut renamed = account("bob");
    renamed.attributes[0].1 = "robert".to_owned();
    let mut disabled = account("cat");
    disabled
        .attributes
        .push(("userAccountControl".to_owned(), "514".to_owned()));
    let all = ["ann", "bob", "cat"].map(account);

    // Level 9 is that of a rolling upgrade.
    for level in ["9", "10"] {
        let directory = MockLdapServer::start_with_entries(&all).await;
        let server = server_with_settings(&directory, &[("RNACOS_FEATURE_LEVEL_MAX", level)]).await;
        let ann = login_token(&server, "ann", "right").await;
        let bob = login_token(&server, "bob", "right").await;
        let cat = login_token(&server, "cat", "right").await;

        set_accounts(&directory, &[renamed.clone(), disabled.clone()]);
        for token in [&ann, &cat] {
            wait_until("the token is rejected", async || {
                !is_accepted(&server, token).await
            })
            .await;
        }
        assert!(is_accepted(&server, &bob).await);
        let cached = server.post("/nacos/v1/auth/login", "username=ann&password=right");
        assert_eq!(cached.await.status, 403);

        set_accounts(&directory, &all);
        for token in [&ann, &cat] {
            wait_until("the token is accepted", async || {
                is_accepted(&server, token).await
            })
            .await;
        }

        let applied = server.applied_index();
        wait_for_complete_round(&directory).await;
        assert_eq!(
            server.applied_index(),
            applied,
            "a round without news writes nothing"
        );
        server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lookup_restores_a_disabled_login_only_if_it_has_seen_the_account_disabled() {
    let directory = MockLdapServer::start_with_entries(&[account("ann")]).await;
    let server = server_with_settings(&directory, &[]).await;
    let ann = login_token(&server, "ann", "right").await;

    // The service account may not read nsAccountLock.
    let mut disabled = ldap_account("ann", DISABLED_PASSWORD, "ops");
    set_accounts(&directory, &[disabled.clone()]);
    let login = server.post("/nacos/v1/auth/login", "username=ann&password=right");
    assert_eq!(login.header("x-rnacos-console", 1).await.status, 403);
    wait_until("the token is rejected", async || {
        !is_accepted(&server, &ann).await
    })
    .await;
    wait_for_complete_round(&directory).await;
    assert!(!is_accepted(&server, &ann).await);

    disabled
        .attributes
        .push(("nsAccountLock".to_owned(), "true".to_owned()));
    set_accounts(&directory, &[disabled]);
    wait_for_complete_round(&directory).await;
    set_accounts(&directory, &[account("ann")]);
    wait_until("the token is accepted", async || is_accepted(&server, &ann).await).await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_are_looked_up_in_several_searches() {
    let names: Vec<_> = (100..160).map(|number| format!("u{number}")).collect();
    let all: Vec<_> = names.iter().map(|name| account(name)).collect();
    let directory = MockLdapServer::start_with_entries(&all).await;
    let server = server_with_settings(&directory, &[]).await;
    let mut tokens = Vec::new();
    for name in &names {
        tokens.push(login_token(&server, name, "right").await);
    }

    set_accounts(&directory, &all[..59]);
    wait_until("the last token is rejected", async || {
        !is_accepted(&server, &tokens[59]).await
    })
    .await;
    for token in &tokens[..59] {
        assert!(is_accepted(&server, token).await);
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn round_that_finds_no_account_revokes_none_and_raises_a_notice() {
    let all = ["ann", "bob"].map(account);
    let directory = MockLdapServer::start_with_entries(&all).await;
    let server = server_with_settings(&directory, &[]).await;
    let ann = login_token(&server, "ann", "right").await;
    let bob = login_token(&server, "bob", "right").await;

    set_accounts(&directory, &[]);
    wait_for_complete_round(&directory).await;
    assert!(has_notice(&server).await);
    assert!(is_accepted(&server, &ann).await);
    assert!(is_accepted(&server, &bob).await);

    set_accounts(&directory, &all);
    wait_until("the notice is gone", async || !has_notice(&server).await).await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_round_revokes_no_account() {
    let directory = MockLdapServer::start_with_entries(&["ann", "bob"].map(account)).await;
    let server = server_with_settings(&directory, &[]).await;
    let ann = login_token(&server, "ann", "right").await;
    login_token(&server, "bob", "right").await;

    // The directory rejects the service account.
    directory.modify_entries(|entries| *entries = vec![account("bob")]);
    wait_for_complete_round(&directory).await;
    assert!(is_accepted(&server, &ann).await);

    // The directory is down for more than two rounds.
    let address = directory.stop().await;
    tokio::time::sleep(std::time::Duration::from_millis(2_500)).await;
    assert!(is_accepted(&server, &ann).await);
    assert!(!has_notice(&server).await);

    let _directory = MockLdapServer::start_at_address(address, &[account("bob")]).await;
    wait_until("the lookups resume", async || !is_accepted(&server, &ann).await).await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_service_account_the_login_of_a_disabled_account_is_repeated() {
    let directory = MockLdapServer::start_with_entries(&[account("ann")]).await;
    let url = format!("ldap://{}", directory.address);
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        ("RNACOS_LDAP_URL", url.as_str()),
        ("RNACOS_LDAP_STARTTLS", "false"),
        ("RNACOS_LDAP_USER_BASE_DN", BASE_DN),
        ("RNACOS_LDAP_USER_DEFAULT_ROLE", "MANAGER"),
    ];
    let server = TestServer::start_ready(&settings).await;
    let ann = login_token(&server, "ann", "right").await;

    set_accounts(&directory, &[ldap_account("ann", DISABLED_PASSWORD, "ops")]);
    let login = server.post("/nacos/v1/auth/login", "username=ann&password=right");
    assert_eq!(login.header("x-rnacos-console", 1).await.status, 403);
    wait_until("the token is rejected", async || {
        !is_accepted(&server, &ann).await
    })
    .await;

    set_accounts(&directory, &[account("ann")]);
    wait_until("the token is accepted", async || is_accepted(&server, &ann).await).await;
    server.close().await;
}
