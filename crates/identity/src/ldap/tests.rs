//! Tests of LDAP logins against a mock directory.

use std::convert::Infallible;

use super::*;
use settings::Settings;
use standalone::mock_ldap::{
    BASE_DN, BIND_DN, MockEntry, MockLdapServer, PASSWORD, UNAVAILABLE_BACKEND_PASSWORD,
};

/// Creates an authenticator for the directory, with additional settings.
fn test_authenticator(directory: &MockLdapServer, more: &[(&str, &str)]) -> LdapAuthenticator {
    let url = format!("ldap://{}", directory.address);
    let settings = [
        ("RNACOS_LDAP_URL", url.as_str()),
        ("RNACOS_LDAP_STARTTLS", "false"),
        ("RNACOS_LDAP_USER_BASE_DN", BASE_DN),
        ("RNACOS_LDAP_GROUP_BASE_DN", "ou=groups,dc=example,dc=com"),
        (
            "RNACOS_LDAP_ROLES",
            "ROLE_ADMIN=ops;shop=cn=Shop\\2c dev,ou=groups,dc=example,dc=com",
        ),
    ];
    let account = [
        ("RNACOS_LDAP_BIND_DN", BIND_DN),
        ("RNACOS_LDAP_BIND_PASSWORD", PASSWORD),
    ];
    let is_direct = more.iter().any(|(name, _)| *name == "RNACOS_LDAP_USER_DN");
    let all = [&settings[..], if is_direct { &[] } else { &account[..] }, more].concat();
    let settings = Settings::with(&all).expect("settings");
    LdapAuthenticator::new(&settings.access.external_auth.ldap.expect("a directory")).expect("a usable one")
}

fn user_entry(uid: &str, id: &str, groups: &[&str]) -> MockEntry {
    let mut entry = MockEntry::new(
        &format!("uid={id},ou=people,{BASE_DN}"),
        &format!("password of {id}"),
        &[("uid", uid), ("cn", "Ann Lee"), ("entryUUID", id)],
    );
    let groups = groups
        .iter()
        .map(|group| ("memberOf".to_owned(), group_dn(group)));
    entry.attributes.extend(groups);
    entry
}

fn group_dn(name: &str) -> String {
    format!("cn={name},ou=groups,{BASE_DN}")
}

fn group_entry(name: &str, attribute: &str, others: &[&str]) -> MockEntry {
    let others: Vec<_> = others.iter().map(|other| (attribute, *other)).collect();
    MockEntry::new(&group_dn(name), "", &others)
}

/// Returns the outcome, and the login if the directory has just verified it.
async fn try_login(
    logins: &LdapAuthenticator,
    user: &str,
    password: &str,
) -> (LdapOutcome, Option<ExternalLogin>) {
    let mut reported = None;
    let enter = async |login| {
        reported = Some(login);
        Ok::<_, Infallible>(())
    };
    let Ok(verdict) = logins.check_credentials(user, password, None, enter).await;
    (verdict, reported)
}

fn roles(login: &ExternalLogin) -> Vec<&str> {
    login.external.roles.iter().map(AsRef::as_ref).collect()
}

#[tokio::test]
async fn login_returns_account_and_mapped_roles() {
    let inner = group_dn("inner");
    let entries = [
        user_entry("Ann", "1", &["inner", "Shop\\, DEV"]),
        group_entry("inner", "memberOf", &[&group_dn("OPS")]),
        // A group with the same `cn` in a subtree where an unprivileged user could create it.
        MockEntry::new(&format!("cn=ops,ou=mine,{BASE_DN}"), "", &[]),
    ];
    let directory = MockLdapServer::start_with_entries(&entries).await;
    let logins = test_authenticator(&directory, &[]);
    let (verdict, login) = try_login(&logins, "ANN", "password of 1").await;
    let login = login.expect("a login");
    assert_eq!(verdict, LdapOutcome::Authenticated("1".into()));
    assert_eq!((&*login.user, &*login.external.account.name), ("ann", "Ann Lee"));
    assert_eq!(roles(&login), ["ROLE_ADMIN", "shop"], "through {inner}");

    let mine = format!("cn=ops,ou=mine,{BASE_DN}");
    directory.modify_entries(|entries| entries[1].attributes.retain(|(name, _)| name != "memberOf"));
    directory.modify_entries(|entries| entries[1].attributes.push(("memberOf".to_owned(), mine)));
    let logins = self::test_authenticator(&directory, &[]);
    let (_, login) = try_login(&logins, "ann", "password of 1").await;
    assert!(login.expect("a login").external.roles.is_empty());
}

#[tokio::test]
async fn groups_are_found_by_member_search() {
    let entries = [
        user_entry("ann", "1", &[]),
        group_entry("inner", "member", &[&format!("uid=1,ou=people,{BASE_DN}")]),
        group_entry("ops", "member", &[&group_dn("inner")]),
    ];
    let directory = MockLdapServer::start_with_entries(&entries).await;
    let by_filter = test_authenticator(&directory, &[("RNACOS_LDAP_GROUP_FILTER", "(member=%s)")]);
    let (_, login) = try_login(&by_filter, "ann", "password of 1").await;
    assert_eq!(roles(&login.expect("a login")), ["ROLE_ADMIN"]);

    // Simulates an Active Directory that does not show `memberOf`.
    directory.modify_entries(|entries| {
        entries[1].attributes.retain(|(name, _)| name != "entryUUID");
        entries[1]
            .attributes
            .push(("objectGUID".to_owned(), "0123456789abcdef".to_owned()));
    });
    let (verdict, login) = try_login(&test_authenticator(&directory, &[]), "ann", "password of 1").await;
    assert_eq!(roles(&login.expect("a login")), ["ROLE_ADMIN"]);
    assert_eq!(
        verdict,
        LdapOutcome::Authenticated("30313233343536373839616263646566".into())
    );
}

/// The mock LDAP server, like many real ones, accepts a bind without a password for any name.
#[tokio::test]
async fn empty_password_is_rejected() {
    let directory = MockLdapServer::start_with_entries(&[user_entry("ann", "1", &["ops"])]).await;
    for more in [
        &[][..],
        &[("RNACOS_LDAP_USER_DN", "uid=%s,ou=people,dc=example,dc=com")],
    ] {
        let logins = test_authenticator(&directory, more);
        for user in ["ann", "1"] {
            assert_eq!(
                try_login(&logins, user, "").await,
                (LdapOutcome::Refused, None),
                "{user}"
            );
        }
    }
}

#[tokio::test]
async fn filter_and_dn_metacharacters_are_escaped() {
    let odd = "a*(b)\\,+李";
    let directory =
        MockLdapServer::start_with_entries(&[user_entry(odd, "1", &["ops"]), user_entry("bob", "2", &[])])
            .await;
    let logins = test_authenticator(&directory, &[]);
    let (verdict, login) = try_login(&logins, odd, "password of 1").await;
    assert_eq!(verdict, LdapOutcome::Authenticated("1".into()));
    assert_eq!(&*login.expect("a login").user, odd);
    for sly in [
        "*",
        "b*",
        "bob)(uid=*",
        "x)(|(uid=bob",
        "\\62ob",
        "",
        " ",
        "bob\0",
    ] {
        assert_eq!(
            try_login(&logins, sly, "password of 2").await,
            (LdapOutcome::Refused, None),
            "{sly}"
        );
    }
}

#[tokio::test]
async fn name_must_match_exactly_one_entry() {
    let directory =
        MockLdapServer::start_with_entries(&[user_entry("ann", "1", &[]), user_entry("Ann", "2", &["ops"])])
            .await;
    let found = test_authenticator(&directory, &[]);
    for id in ["1", "2"] {
        let password = format!("password of {id}");
        assert_eq!(
            try_login(&found, "ann", &password).await,
            (LdapOutcome::Refused, None)
        );
    }
    // Without a service account, only the bound entry is used, not another one with the same name.
    let direct = [
        ("RNACOS_LDAP_USER_DN", "uid=%s,ou=people,dc=example,dc=com"),
        ("RNACOS_LDAP_USER_FILTER", "(uid=%s)"),
    ];
    assert_eq!(
        try_login(&test_authenticator(&directory, &direct), "1", "password of 1")
            .await
            .0,
        LdapOutcome::Refused
    );
    let (verdict, login) = try_login(
        &test_authenticator(&directory, &direct[..1]),
        "2",
        "password of 2",
    )
    .await;
    assert_eq!(
        (verdict, roles(&login.expect("a login"))),
        (LdapOutcome::Authenticated("2".into()), vec!["ROLE_ADMIN"])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn identical_logins_query_once() {
    let directory = MockLdapServer::start_with_entries(&[user_entry("shop", "1", &[])]).await;
    let logins = Arc::new(test_authenticator(&directory, &[]));
    // The expected query counts include a lookup of the group search base, made on the first login that yields no role.
    for (password, expected, queries) in [
        ("password of 1", LdapOutcome::Authenticated("1".into()), (3, 2)),
        ("an old one", LdapOutcome::Refused, (5, 3)),
    ] {
        let mut fleet = tokio::task::JoinSet::new();
        for _ in 0..500 {
            let logins = Arc::clone(&logins);
            fleet.spawn(async move { try_login(&logins, "shop", password).await.0 });
        }
        let verdicts = fleet.join_all().await;
        assert!(verdicts.iter().all(|verdict| *verdict == expected));
        assert_eq!(directory.request_counts(), queries);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_queries_are_limited() {
    let people: Vec<_> = (0..100)
        .map(|id| user_entry(&format!("u{id}"), &id.to_string(), &[]))
        .collect();
    let directory = MockLdapServer::start_with_entries(&people).await;
    let logins = Arc::new(test_authenticator(&directory, &[]));
    let mut all = tokio::task::JoinSet::new();
    for id in 0..100 {
        let logins = Arc::clone(&logins);
        all.spawn(async move {
            let user = format!("u{id}");
            let password = format!("password of {id}");
            try_login(&logins, &user, &password).await.0 == LdapOutcome::Authenticated(id.to_string().into())
        });
    }
    assert!(all.join_all().await.into_iter().all(|is_right| is_right));
    // The mock directory notices a closed connection only after a short delay.
    assert!(
        directory.peak_connections() <= 32,
        "{}",
        directory.peak_connections()
    );
}

#[tokio::test]
async fn cached_users_log_in_during_outage() {
    let entries = [user_entry("ann", "1", &["ops"]), user_entry("bob", "2", &[])];
    let directory = MockLdapServer::start_with_entries(&entries).await;
    let logins = test_authenticator(&directory, &[]);
    assert!(try_login(&logins, "ann", "password of 1").await.1.is_some());
    let address = directory.stop().await;
    assert_eq!(
        try_login(&logins, "bob", "password of 2").await,
        (LdapOutcome::Unavailable, None)
    );
    assert!(
        logins
            .unavailability_reason()
            .is_some_and(|why| !why.contains("password"))
    );
    tokio::time::pause();
    tokio::time::advance(Duration::from_hours(11)).await;
    assert_eq!(
        try_login(&logins, "ann", "password of 1").await,
        (LdapOutcome::Authenticated("1".into()), None)
    );
    assert_eq!(
        try_login(&logins, "ann", "another one").await,
        (LdapOutcome::Unavailable, None)
    );
    tokio::time::advance(Duration::from_hours(1)).await;
    assert_eq!(
        try_login(&logins, "ann", "password of 1").await,
        (LdapOutcome::Unavailable, None)
    );
    tokio::time::advance(LDAP_RETRY_BACKOFF).await;
    tokio::time::resume();
    let _directory = MockLdapServer::start_at_address(address, &entries).await;
    assert!(try_login(&logins, "bob", "password of 2").await.1.is_some());
    assert_eq!(logins.unavailability_reason(), None);
}

/// Uses virtual time, which advances whenever all tasks are waiting for the LDAP server.
#[tokio::test(start_paused = true)]
async fn unresponsive_ldap_server_times_out() {
    let directory = MockLdapServer::start_with_entries(&[user_entry("ann", "1", &[])]).await;
    directory.set_unresponsive(true);
    let logins = test_authenticator(&directory, &[]);
    let begin = clock::now();
    assert_eq!(
        try_login(&logins, "ann", "password of 1").await,
        (LdapOutcome::Unavailable, None)
    );
    assert!(clock::now() - begin <= LOGIN_TIMEOUT + Duration::from_millis(10));
    // Subsequent logins do not wait for the unresponsive LDAP server.
    let begin = clock::now();
    assert_eq!(
        try_login(&logins, "bob", "password of 2").await,
        (LdapOutcome::Unavailable, None)
    );
    assert_eq!(clock::now(), begin);
}

#[tokio::test]
async fn login_is_not_cached_if_storing_fails() {
    let directory = MockLdapServer::start_with_entries(&[user_entry("ann", "1", &[])]).await;
    let logins = test_authenticator(&directory, &[]);
    let rejected = logins
        .check_credentials("ann", "password of 1", None, async |_| Err("no majority"))
        .await;
    assert_eq!(rejected, Err("no majority"));
    assert!(try_login(&logins, "ann", "password of 1").await.1.is_some());
}

#[tokio::test]
async fn service_account_error_omits_password() {
    let directory = MockLdapServer::start_with_entries(&[user_entry("ann", "1", &[])]).await;
    let logins = test_authenticator(&directory, &[("RNACOS_LDAP_BIND_PASSWORD", "hunter2-hunter2")]);
    assert_eq!(
        try_login(&logins, "ann", "password of 1").await,
        (LdapOutcome::Unavailable, None)
    );
    let reason = logins.unavailability_reason().expect("a reason");
    assert!(
        reason.contains("RNACOS_LDAP_BIND_DN") && !reason.contains("hunter2"),
        "{reason}"
    );
}

#[tokio::test]
async fn r_nacos_settings_find_entries_by_uid_or_cn() {
    let entry = |attribute: &str, name: &str| {
        let attributes = [("uid", name), ("cn", name), ("entryUUID", name)];
        MockEntry::new(&format!("{attribute}={name},{BASE_DN}"), "right", &attributes)
    };
    let directory = MockLdapServer::start_with_entries(&[entry("uid", "ann"), entry("cn", "bob")]).await;
    let url = format!("ldap://{}", directory.address);
    for filter in ["(uid=%s)", "(cn=%s)"] {
        let theirs = [
            ("RNACOS_LDAP_URL", &*url),
            ("RNACOS_LDAP_STARTTLS", "false"),
            ("RNACOS_LDAP_USER_BASE_DN", BASE_DN),
            ("RNACOS_LDAP_USER_FILTER", filter),
        ];
        let settings = Settings::with(&theirs)
            .expect("settings")
            .access
            .external_auth
            .ldap;
        let logins = LdapAuthenticator::new(&settings.expect("a directory")).expect("a usable one");
        for user in ["ann", "bob"] {
            assert_eq!(try_login(&logins, user, "wrong").await.0, LdapOutcome::Refused);
            assert_eq!(
                try_login(&logins, user, "right").await.0,
                LdapOutcome::Authenticated(user.into())
            );
        }
    }
}

#[tokio::test]
async fn failing_entry_does_not_block_other_logins() {
    let [mut ann, batch, mut no_id, mut broken] =
        ["ann", "batch", "no-id", "broken"].map(|name| user_entry(name, name, &[]));
    ann.attributes
        .push(("mail".to_owned(), "ann@example.com".to_owned()));
    no_id.attributes.retain(|(name, _)| name != "entryUUID");
    broken.password = UNAVAILABLE_BACKEND_PASSWORD.to_owned();
    let directory = MockLdapServer::start_with_entries(&[ann, batch, no_id, broken]).await;
    let logins = test_authenticator(&directory, &[("RNACOS_LDAP_USER_FILTER", "(|(mail=%s)(uid=%s))")]);
    assert_eq!(
        try_login(&logins, "no-id", "password of no-id").await.0,
        LdapOutcome::Refused
    );
    assert_eq!(
        try_login(&logins, "broken", "any").await.0,
        LdapOutcome::Unavailable
    );
    let asked = directory.request_counts();
    assert_eq!(
        try_login(&logins, "Broken", "any").await.0,
        LdapOutcome::Unavailable
    );
    assert_eq!(
        (directory.request_counts(), logins.unavailability_reason()),
        (asked, None)
    );
    for (typed, name) in [("batch", "batch"), ("ann", "ann@example.com")] {
        let (_, login) = try_login(&logins, typed, &format!("password of {typed}")).await;
        assert_eq!(&*login.expect("a login").user, name);
    }
}

#[tokio::test]
async fn hanging_server_is_skipped_and_not_tried_first() {
    let people = [user_entry("ann", "1", &[]), user_entry("bob", "2", &[])];
    let hung = MockLdapServer::start_with_entries(&people).await;
    let well = MockLdapServer::start_with_entries(&people).await;
    hung.set_unresponsive(true);
    let urls = format!("ldap://{},ldap://{}", hung.address, well.address);
    let logins = test_authenticator(&well, &[("RNACOS_LDAP_URL", &urls)]);
    assert!(try_login(&logins, "ann", "password of 1").await.1.is_some());
    assert!(try_login(&logins, "bob", "password of 2").await.1.is_some());
    assert_eq!(hung.peak_connections(), 1);
}

#[tokio::test]
async fn configured_groups_are_found_outside_group_base_dn() {
    let ann = format!("uid=1,ou=people,{BASE_DN}");
    let outside = format!("cn=it,ou=other,{BASE_DN}");
    let directory = MockLdapServer::start_with_entries(&[
        user_entry("ann", "1", &["inner"]),
        group_entry("inner", "member", &[&ann]),
        group_entry("team7", "member", &[&group_dn("inner")]),
        group_entry("team8", "member", &[]),
        MockEntry::new(&outside, "", &[("member", &group_dn("team7"))]),
    ])
    .await;
    let teams: String = (0..120)
        .map(|number| format!(";role{number}=team{number}"))
        .collect();
    let named = format!("it={outside};direct=inner{teams}");
    let named = ("RNACOS_LDAP_ROLES", &*named);
    let by_filter = test_authenticator(&directory, &[named, ("RNACOS_LDAP_GROUP_FILTER", "(member=%s)")]);
    let (_, login) = try_login(&by_filter, "ann", "password of 1").await;
    assert_eq!(roles(&login.expect("a login")), ["direct", "it", "role7"]);

    // Active Directory resolves nested groups itself.
    directory.modify_entries(|entries| {
        entries[1]
            .attributes
            .push(("objectGUID".to_owned(), "0123456789abcdef".to_owned()))
    });
    let before = directory.request_counts().1;
    let (_, login) = try_login(&test_authenticator(&directory, &[named]), "ann", "password of 1").await;
    assert_eq!(roles(&login.expect("a login")), ["direct", "it", "role7"]);
    assert!(
        directory.request_counts().1 - before <= 28,
        "not one search for each group"
    );
}

#[tokio::test]
async fn missing_base_dn_is_not_reported_as_wrong_password() {
    let directory = MockLdapServer::start_with_entries(&[user_entry("ann", "1", &[])]).await;
    let logins = test_authenticator(
        &directory,
        &[("RNACOS_LDAP_USER_BASE_DN", "ou=users,dc=example,dc=com")],
    );
    assert_eq!(
        try_login(&logins, "ann", "password of 1").await.0,
        LdapOutcome::Unavailable
    );
    let reason = logins.unavailability_reason().expect("a reason");
    assert!(
        reason.contains("RNACOS_LDAP_USER_BASE_DN is ou=users"),
        "{reason}"
    );
}
