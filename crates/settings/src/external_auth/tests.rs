//! Tests of the SSO and LDAP settings, with in-memory sources.

use super::*;
use crate::{SettingErrors, Settings};

const LDAP_SETTINGS_FIXTURE: [(&str, &str); 4] = [
    ("RNACOS_LDAP_URL", "ldaps://ldap.example.com"),
    ("RNACOS_LDAP_BIND_DN", "cn=rnacos,dc=example,dc=com"),
    ("RNACOS_LDAP_BIND_PASSWORD", "hunter2"),
    ("RNACOS_LDAP_USER_BASE_DN", "ou=people,dc=example,dc=com"),
];

fn external_auth_settings(pairs: &[(&str, &str)]) -> Result<ExternalAuth, SettingErrors> {
    Settings::with(pairs).map(|settings| settings.access.external_auth)
}

/// Returns the names of the invalid settings, and the complete error message.
fn setting_errors(pairs: &[(&str, &str)]) -> (Vec<String>, String) {
    let errors = external_auth_settings(pairs).expect_err("a mistake");
    let text = errors.to_string();
    (errors.0.into_iter().map(|error| error.name).collect(), text)
}

#[test]
fn ldap_needs_three_settings_and_has_defaults() {
    assert!(!external_auth_settings(&[]).unwrap().is_used());
    let ldap = external_auth_settings(&LDAP_SETTINGS_FIXTURE)
        .unwrap()
        .ldap
        .unwrap();
    assert_eq!(ldap.urls[0].to_string(), "ldaps://ldap.example.com:636");
    assert!(matches!(&ldap.login, LdapLogin::Search { filter, .. } if filter == "(uid=%s)"));
    assert!(!format!("{ldap:?}").contains("hunter2"));
    let without_account = [LDAP_SETTINGS_FIXTURE[0], LDAP_SETTINGS_FIXTURE[3]];
    let ldap = external_auth_settings(&without_account).unwrap().ldap.unwrap();
    let both = ["cn", "uid"].map(|name| format!("{name}=%s,ou=people,dc=example,dc=com"));
    assert!(matches!(&ldap.login, LdapLogin::Direct { dns, .. } if *dns == both));
    let several = [
        ("RNACOS_LDAP_URL", "ldap://a, ldap://[::1]:1389"),
        ("RNACOS_LDAP_STARTTLS", "false"),
        LDAP_SETTINGS_FIXTURE[3],
    ];
    let ldap = external_auth_settings(&several).unwrap().ldap.unwrap();
    let urls: Vec<_> = ldap.urls.iter().map(ToString::to_string).collect();
    assert_eq!(urls, ["ldap://a:389", "ldap://[::1]:1389"]);
}

#[test]
fn ldap_url_without_tls_needs_a_choice_about_starttls() {
    for urls in ["ldap://a", "ldaps://a,ldap://b"] {
        let (names, text) = setting_errors(&[("RNACOS_LDAP_URL", urls), LDAP_SETTINGS_FIXTURE[3]]);
        assert_eq!(names, ["RNACOS_LDAP_STARTTLS"], "{text}");
    }
    for (choice, starttls) in [("true", true), ("false", false)] {
        let settings = [
            ("RNACOS_LDAP_URL", "ldap://a"),
            ("RNACOS_LDAP_STARTTLS", choice),
            LDAP_SETTINGS_FIXTURE[3],
        ];
        let external_auth = external_auth_settings(&settings).unwrap();
        assert_eq!(external_auth.exposure().next(), None);
        assert_eq!(external_auth.ldap.unwrap().starttls, starttls);
    }
}

#[test]
fn incomplete_ldap_settings_fail_and_name_missing_ones() {
    for (left_out, missing) in [
        (0, "RNACOS_LDAP_URL"),
        (1, "RNACOS_LDAP_BIND_DN"),
        (2, "RNACOS_LDAP_BIND_PASSWORD"),
        (3, "RNACOS_LDAP_USER_BASE_DN"),
    ] {
        let given = LDAP_SETTINGS_FIXTURE
            .iter()
            .enumerate()
            .filter(|(at, _)| *at != left_out);
        let given: Vec<_> = given.map(|(_, pair)| *pair).collect();
        let (names, text) = setting_errors(&given);
        assert_eq!(names, [missing]);
        assert!(!text.contains("hunter2"), "{text}");
    }
    for (setting, name) in [
        (
            ("RNACOS_LDAP_USER_FILTER", "(objectClass=person)"),
            "RNACOS_LDAP_USER_FILTER",
        ),
        (
            ("RNACOS_LDAP_GROUP_FILTER", "(member=%s)"),
            "RNACOS_LDAP_GROUP_BASE_DN",
        ),
        (("RNACOS_LDAP_ROLES", "ROLE_ADMIN"), "RNACOS_LDAP_ROLES"),
        (
            ("RNACOS_LDAP_ROLES", "ROLE_ADMIN=ops"),
            "RNACOS_LDAP_GROUP_BASE_DN",
        ),
        (("RNACOS_LDAP_STARTTLS", "true"), "RNACOS_LDAP_STARTTLS"),
        (
            ("RNACOS_LDAP_BIND_PASSWORD_FILE", "secret"),
            "RNACOS_LDAP_BIND_PASSWORD_FILE",
        ),
        (("RNACOS_LDAP_USER_DN", "uid=%s"), "RNACOS_LDAP_USER_DN"),
    ] {
        let (names, text) = setting_errors(&[&LDAP_SETTINGS_FIXTURE[..], &[setting]].concat());
        assert!(names.contains(&name.to_owned()), "{setting:?}: {text}");
        assert!(!text.contains("hunter2"), "{text}");
    }
}

#[test]
fn groups_map_to_roles_and_may_be_distinguished_names() {
    let roles = parse_group_roles("ROLE_ADMIN=cn=ops,dc=a; shop=/shop/dev;ops=/shop/dev;").unwrap();
    assert_eq!(roles.groups().next(), Some(("ROLE_ADMIN", "cn=ops,dc=a")));
    assert_eq!(
        roles.roles_for_member(|group| group == "/shop/dev"),
        ["ops".into(), "shop".into()]
    );
    assert!(roles.roles_for_member(|_| false).is_empty());
    for text in ["ops", "=ops", "shop=", "a\tb=c"] {
        assert!(parse_group_roles(text).is_err(), "{text}");
    }
}

#[test]
fn r_nacos_variables_keep_their_meaning() {
    let theirs = [
        ("RNACOS_LDAP_ENABLE", "true"),
        ("RNACOS_LDAP_URL", "ldap://localhost:3890"),
        ("RNACOS_LDAP_STARTTLS", "false"),
        ("RNACOS_LDAP_USER_BASE_DN", "ou=people,dc=example,dc=com"),
        ("RNACOS_LDAP_USER_FILTER", "(&(objectClass=person)(cn=%s))"),
        ("RNACOS_LDAP_USER_DEVELOPER_GROUP", "dev,qa"),
        ("RNACOS_LDAP_USER_ADMIN_GROUP", "ops"),
        ("RNACOS_LDAP_USER_DEFAULT_ROLE", "VISITOR"),
    ];
    let (names, _) = setting_errors(&theirs);
    assert_eq!(names, ["RNACOS_LDAP_GROUP_BASE_DN"], "names alone say too little");
    let base = ("RNACOS_LDAP_GROUP_BASE_DN", "ou=groups,dc=example,dc=com");
    let ldap = external_auth_settings(&[&theirs[..], &[base]].concat())
        .unwrap()
        .ldap
        .unwrap();
    assert!(
        matches!(&ldap.login, LdapLogin::Direct { dns, filter: Some(_) } if dns[0].starts_with("cn=%s,"))
    );
    assert_eq!(
        ldap.roles.roles_for_member(|group| group == "qa"),
        ["developer".into(), "visitor".into()]
    );
    assert_eq!(
        ldap.roles.roles_for_member(|group| group == "ops"),
        ["ROLE_ADMIN".into(), "visitor".into()]
    );

    let mut off = theirs;
    off[0].1 = "false";
    off[3].1 = "nonsense";
    assert!(!external_auth_settings(&off).unwrap().is_used());
    // Without the LDAP URL, the r-nacos variables are ignored, as in r-nacos.
    assert!(!external_auth_settings(&theirs[4..]).unwrap().is_used());
    assert_eq!(setting_errors(&theirs[..1]).0, ["RNACOS_LDAP_URL"]);
}

#[test]
fn secret_file_can_be_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("password");
    let secret = StoredSecret::File(path.clone());
    assert!(secret.read().unwrap_err().to_string().contains("password"));
    for (text, expected) in [("one\n", "one"), ("two three\r\n", "two three")] {
        std::fs::write(&path, text).unwrap();
        assert_eq!(secret.read().unwrap().expose(), expected);
    }
    std::fs::write(&path, "\n").unwrap();
    assert!(secret.read().is_err());
}

const OIDC_SETTINGS_FIXTURE: [(&str, &str); 4] = [
    ("RNACOS_OIDC_ISSUER", "https://login.example.com"),
    ("RNACOS_OIDC_CLIENT_ID", "rnacos"),
    ("RNACOS_OIDC_CLIENT_SECRET", "hunter2"),
    (
        "RNACOS_OIDC_REDIRECT_URL",
        "https://nacos.example.com/nacos/v3/auth/oidc/callback",
    ),
];

#[test]
fn oidc_needs_four_settings_and_has_defaults() {
    let external_auth = external_auth_settings(&OIDC_SETTINGS_FIXTURE).unwrap();
    assert!(external_auth.is_used() && external_auth.exposure().next().is_none());
    let oidc = external_auth.oidc.unwrap();
    assert_eq!(oidc.scopes, "openid profile email");
    assert_eq!(oidc.user_claims, ["preferred_username", "email", "sub"]);
    assert_eq!((oidc.groups_claim.as_str(), oidc.audience), ("groups", None));
}

#[test]
fn incomplete_oidc_settings_prevent_startup() {
    for (left_out, (missing, _)) in OIDC_SETTINGS_FIXTURE.into_iter().enumerate() {
        let given = OIDC_SETTINGS_FIXTURE
            .into_iter()
            .enumerate()
            .filter(|(at, _)| *at != left_out);
        let given: Vec<_> = given.map(|(_, pair)| pair).collect();
        let (names, text) = setting_errors(&given);
        assert_eq!(names, [missing]);
        assert!(!text.contains("hunter2"), "{text}");
    }
    // Roles and audience without a provider grant no access, and the error names the missing setting.
    for alone in [
        ("RNACOS_OIDC_ROLES", "ROLE_ADMIN=ops"),
        ("RNACOS_OIDC_AUDIENCE", "api"),
    ] {
        assert_eq!(
            setting_errors(&[alone]).0,
            OIDC_SETTINGS_FIXTURE.map(|(name, _)| name)
        );
    }
    for (name, value) in [
        ("RNACOS_OIDC_ISSUER", "login.example.com"),
        ("RNACOS_OIDC_ISSUER", "https://ann:hunter2@login.example.com"),
        ("RNACOS_OIDC_REDIRECT_URL", "https://nacos.example.com/"),
        ("RNACOS_OIDC_SCOPES", "profile email"),
        ("RNACOS_OIDC_ROLES", "ops"),
        ("RNACOS_OIDC_CLIENT_SECRET_FILE", "secret"),
    ] {
        let others = OIDC_SETTINGS_FIXTURE.into_iter().filter(|(one, _)| *one != name);
        let all: Vec<_> = others.chain([(name, value)]).collect();
        assert_eq!(setting_errors(&all).0, [name], "{value}");
    }
}

#[test]
fn disabling_password_login_requires_external_auth() {
    let off = ("RNACOS_PASSWORD_LOGIN", "false");
    assert_eq!(setting_errors(&[off]).0, ["RNACOS_PASSWORD_LOGIN"]);
    let with = [&OIDC_SETTINGS_FIXTURE[..], &[off]].concat();
    assert!(!external_auth_settings(&with).unwrap().with_passwords);
}

#[test]
fn r_nacos_oauth2_applies_only_if_enabled() {
    let theirs = [
        ("RNACOS_OAUTH2_ENABLE", "true"),
        ("RNACOS_OAUTH2_CLIENT_ID", "rnacos"),
        ("RNACOS_OAUTH2_CLIENT_SECRET", "hunter2"),
        (
            "RNACOS_OAUTH2_REDIRECT_URI",
            "http://127.0.0.1:10848/rnacos/p/login",
        ),
        ("RNACOS_OAUTH2_SERVER_URL", "https://login.example.com/"),
    ];
    let oidc = external_auth_settings(&theirs).unwrap().oidc.unwrap();
    let Provider::Plain { token, user_info, .. } = oidc.provider else {
        panic!("plain OAuth 2")
    };
    assert_eq!(token, "https://login.example.com/oauth/token");
    assert_eq!(user_info, "https://login.example.com/oauth/userinfo");
    assert_eq!(oidc.user_claims, ["username"]);
    assert!(
        oidc.roles.roles_for_member(|_| true).is_empty(),
        "nobody has a role by default"
    );

    assert!(!external_auth_settings(&theirs[1..]).unwrap().is_used());
    let missing = [
        "RNACOS_OAUTH2_CLIENT_ID",
        "RNACOS_OAUTH2_CLIENT_SECRET",
        "RNACOS_OAUTH2_REDIRECT_URI",
        "RNACOS_OAUTH2_AUTHORIZATION_URL",
        "RNACOS_OAUTH2_TOKEN_URL",
        "RNACOS_OAUTH2_USERINFO_URL",
    ];
    assert_eq!(setting_errors(&theirs[..1]).0, missing);
    let both = [&theirs[..], &OIDC_SETTINGS_FIXTURE[..]].concat();
    assert_eq!(setting_errors(&both).0, ["RNACOS_OAUTH2_ENABLE"]);
}
