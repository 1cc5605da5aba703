//! Tests of OIDC logins against a mock provider.

mod tokens;

use std::collections::HashMap;

use serde_json::json;

use super::flow::CLOCK_SKEW_S;
use super::*;
use settings::Settings;
use standalone::mock_oidc::{CALLBACK_URL, CLIENT_ID, CLIENT_SECRET, MockOidcProvider, ProviderBehavior};

const KEY: FlowKey = [7; 32];

/// Creates an authenticator for the provider, with additional settings.
fn test_authenticator(provider: &MockOidcProvider, more: &[(&str, &str)]) -> OidcAuthenticator {
    let settings = [
        ("RNACOS_OIDC_ISSUER", provider.issuer()),
        ("RNACOS_OIDC_CLIENT_ID", CLIENT_ID),
        ("RNACOS_OIDC_CLIENT_SECRET", CLIENT_SECRET),
        ("RNACOS_OIDC_REDIRECT_URL", CALLBACK_URL),
        (
            "RNACOS_OIDC_ROLES",
            "ROLE_ADMIN=ops;shop=/shop/dev;shop=client:shop-ci",
        ),
    ];
    authenticator_from_settings(&[&settings[..], more].concat())
}

fn authenticator_from_settings(settings: &[(&str, &str)]) -> OidcAuthenticator {
    let settings = Settings::with(settings).expect("settings");
    OidcAuthenticator::new(
        &settings.access.external_auth.oidc.expect("a provider"),
        settings.operation.proxy(),
    )
    .expect("a usable one")
}

/// Builds the callback parameters.
fn callback_params<'a>(cookie: &'a str, given: &'a HashMap<String, String>) -> CallbackParams<'a> {
    let of = |name: &str| given.get(name).map(String::as_str);
    CallbackParams {
        cookie: Some(cookie),
        state: of("state"),
        code: of("code"),
        error: of("error"),
        issuer: of("iss"),
    }
}

/// Performs a login. It may be started on one node and completed on another.
async fn complete_login(
    provider: &MockOidcProvider,
    begin: &OidcAuthenticator,
    finish: &OidcAuthenticator,
) -> Result<CompletedLogin, OidcError> {
    let departure = begin.begin_login(&KEY, "/configs").await?;
    let given = provider.log_in(&departure.url);
    finish
        .finish_login(&KEY, &callback_params(&departure.cookie, &given))
        .await
}

/// Advances the time. The clock is resumed afterwards, because a paused clock would run ahead of the sockets.
async fn advance_time(seconds: u64) {
    tokio::time::pause();
    tokio::time::advance(std::time::Duration::from_secs(seconds)).await;
    tokio::time::resume();
}

/// The same token with an invalid signature.
fn forge_signature(token: &str) -> String {
    let (signed, signature) = token.rsplit_once('.').expect("a signature");
    let other = if signature.starts_with('A') { 'B' } else { 'A' };
    format!("{signed}.{other}{}", &signature[1..])
}

fn roles(arrival: &CompletedLogin) -> Vec<&str> {
    arrival.login.external.roles.iter().map(AsRef::as_ref).collect()
}

#[tokio::test]
async fn any_node_completes_login_and_maps_groups() {
    let provider = MockOidcProvider::start().await;
    provider.set_claims(
        json!({"preferred_username": "Ann", "name": "Ann\nExample", "groups": ["/shop/dev", "client:shop-ci"]}),
    );
    let [one, other] = [
        test_authenticator(&provider, &[]),
        test_authenticator(&provider, &[]),
    ];
    let arrival = complete_login(&provider, &one, &other).await.unwrap();
    assert_eq!((&*arrival.login.user, &*arrival.page), ("ann", "/configs"));
    let account = &arrival.login.external.account;
    assert_eq!(
        (&*account.source, &*account.id, &*account.name),
        (provider.issuer(), "id-1", "AnnExample")
    );
    assert_eq!(roles(&arrival), ["shop"]);

    provider.set_claims(json!({"preferred_username": "ann", "groups": ["client:shop-ci", "other"]}));
    let arrival = complete_login(&provider, &one, &other).await.unwrap();
    assert!(roles(&arrival).is_empty(), "a group does not pass for a program");
    assert!(!arrival.login.external.groups_missing);
}

#[tokio::test]
async fn groups_may_be_in_user_info_or_missing() {
    let provider = MockOidcProvider::start().await;
    let path = [("RNACOS_OIDC_GROUPS_CLAIM", "realm_access.roles")];
    let logins = test_authenticator(&provider, &path);
    let arrival = complete_login(&provider, &logins, &logins).await.unwrap();
    assert!(arrival.login.external.groups_missing && roles(&arrival).is_empty());
    provider.set_user_info(json!({"sub": "id-1", "realm_access": {"roles": ["ops"]}}));
    let arrival = complete_login(&provider, &logins, &logins).await.unwrap();
    assert_eq!(roles(&arrival), ["ROLE_ADMIN"]);
    // User info about another subject is ignored.
    provider.set_user_info(json!({"sub": "id-2", "realm_access": {"roles": ["ops"]}}));
    let arrival = complete_login(&provider, &logins, &logins).await.unwrap();
    assert!(arrival.login.external.groups_missing && roles(&arrival).is_empty());
}

#[tokio::test]
async fn callback_requires_originating_browser() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[]);
    let departure = logins.begin_login(&KEY, "/").await.unwrap();
    let other = logins.begin_login(&KEY, "/").await.unwrap();
    let given = provider.log_in(&departure.url);
    let late = Err(OidcError::TimedOut);
    assert_eq!(
        logins
            .finish_login(&KEY, &callback_params(&other.cookie, &given))
            .await,
        late
    );
    assert_eq!(logins.finish_login(&KEY, &CallbackParams::default()).await, late);
    assert_eq!(
        logins
            .finish_login(&[8; 32], &callback_params(&departure.cookie, &given))
            .await,
        late
    );

    let mut foreign = given.clone();
    foreign.insert("iss".to_owned(), "https://evil.example".to_owned());
    let invalid = Err(OidcError::Invalid);
    assert_eq!(
        logins
            .finish_login(&KEY, &callback_params(&departure.cookie, &foreign))
            .await,
        invalid
    );
    assert!(
        logins
            .finish_login(&KEY, &callback_params(&departure.cookie, &given))
            .await
            .is_ok()
    );
    // A code can be used only once.
    let rejected = Err(OidcError::Refused);
    assert_eq!(
        logins
            .finish_login(&KEY, &callback_params(&departure.cookie, &given))
            .await,
        rejected
    );
}

#[tokio::test]
async fn id_token_is_bound_to_its_login() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[]);
    for wrong in [
        json!({"nonce": "of another login"}),
        json!({"aud": "another program"}),
        json!({"aud": [CLIENT_ID, "another program"]}),
        json!({"azp": "another program"}),
        json!({"iss": "https://evil.example"}),
        json!({"exp": standalone::mock_oidc::unix_time_secs() - CLOCK_SKEW_S}),
        json!({"sub": ""}),
        json!({"sub": 7}),
    ] {
        let mut claims = json!({"preferred_username": "ann"});
        claims
            .as_object_mut()
            .unwrap()
            .extend(wrong.as_object().unwrap().clone());
        provider.set_claims(claims);
        let arrival = complete_login(&provider, &logins, &logins).await;
        assert_eq!(arrival, Err(OidcError::Invalid), "{wrong}");
    }
    provider
        .set_claims(json!({"iat": standalone::mock_oidc::unix_time_secs() + 30, "email": "ann@example.com"}));
    let arrival = complete_login(&provider, &logins, &logins).await.unwrap();
    assert_eq!(&*arrival.login.user, "ann@example.com", "clocks may differ");
}

#[tokio::test]
async fn rotated_key_is_accepted_and_refetch_is_rate_limited() {
    // The provider may give the new key another ID, or keep the old one.
    for (second, third) in [("two", "three"), ("one", "one")] {
        let provider = MockOidcProvider::start().await;
        let logins = test_authenticator(&provider, &[("RNACOS_OIDC_AUDIENCE", "api")]);
        let claims = json!({"aud": "api", "client_id": "shop-ci"});
        let first = provider.issue_access_token(claims.clone());
        assert!(matches!(
            logins.authenticate_application(&first).await,
            Some(Ok(_))
        ));
        provider.rotate_signing_key(second);
        assert!(
            complete_login(&provider, &logins, &logins).await.is_ok(),
            "{second}"
        );
        assert_eq!(provider.key_request_count(), 2);

        // A forged token causes at most one key fetch.
        let forged = forge_signature(&first);
        let rejected = Some(Err(AccessTokenError::Refused));
        for _ in 0..20 {
            assert_eq!(logins.authenticate_application(&forged).await, rejected);
        }
        let asked = provider.key_request_count();
        assert!(asked <= 3, "{asked}");
        provider.rotate_signing_key(third);
        let token = provider.issue_access_token(claims);
        assert_eq!(logins.authenticate_application(&token).await, rejected);
        advance_time(61).await;
        assert!(matches!(
            logins.authenticate_application(&token).await,
            Some(Ok(_))
        ));
        assert_eq!(provider.key_request_count(), asked + 1);
    }
}

#[tokio::test]
async fn forged_tokens_do_not_block_valid_tokens_during_provider_outage() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[("RNACOS_OIDC_AUDIENCE", "api")]);
    let token = |client: &str| provider.issue_access_token(json!({"aud": "api", "client_id": client}));
    assert!(matches!(
        logins.authenticate_application(&token("a")).await,
        Some(Ok(_))
    ));
    provider.set_behavior(ProviderBehavior::Hangs);
    let forged = forge_signature(&token("b"));
    tokio::time::pause();
    assert_eq!(
        logins.authenticate_application(&forged).await,
        Some(Err(AccessTokenError::Unavailable))
    );
    tokio::time::advance(std::time::Duration::from_secs(6)).await;
    let before = tokio::time::Instant::now();
    assert!(matches!(
        logins.authenticate_application(&token("c")).await,
        Some(Ok(_))
    ));
    assert_eq!(before.elapsed().as_secs(), 0);
}

#[tokio::test]
async fn slow_or_endless_response_is_aborted() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[]);
    provider.set_behavior(ProviderBehavior::LargeResponse);
    assert_eq!(logins.begin_login(&KEY, "/").await, Err(OidcError::Unavailable));
    let reason = logins.failure.lock().clone().unwrap();
    assert!(reason.contains("more than 1048576 bytes"), "{reason}");

    advance_time(6).await;
    provider.set_behavior(ProviderBehavior::Hangs);
    tokio::time::pause();
    let before = tokio::time::Instant::now();
    assert_eq!(logins.begin_login(&KEY, "/").await, Err(OidcError::Unavailable));
    assert!(before.elapsed().as_secs() <= 5);
    // Subsequent logins do not wait.
    let before = tokio::time::Instant::now();
    for _ in 0..100 {
        assert_eq!(logins.begin_login(&KEY, "/").await, Err(OidcError::Unavailable));
    }
    assert_eq!(before.elapsed().as_secs(), 0);
    tokio::time::resume();
    provider.set_behavior(ProviderBehavior::Normal);
    advance_time(6).await;
    assert!(logins.begin_login(&KEY, "/").await.is_ok());
}

#[tokio::test]
async fn no_redirect_to_unresponsive_provider() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[]);
    assert!(complete_login(&provider, &logins, &logins).await.is_ok());
    provider.stop().await;
    assert_eq!(logins.begin_login(&KEY, "/").await, Err(OidcError::Unavailable));
}

#[tokio::test]
async fn issuer_mismatch_is_rejected() {
    let provider = MockOidcProvider::start().await;
    let issuer = format!("{}/", provider.issuer());
    let logins = test_authenticator(&provider, &[]);
    let settings = Oidc {
        provider: settings::Provider::Issuer(issuer),
        ..logins.settings.clone()
    };
    let logins = OidcAuthenticator::new(&settings, None).unwrap();
    assert_eq!(logins.begin_login(&KEY, "/").await, Err(OidcError::Unavailable));
    let reason = logins.failure.lock().clone().unwrap();
    assert!(reason.ends_with("set exactly that value"), "{reason}");
}

#[tokio::test]
async fn errors_contain_no_secret() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[]);
    let wrong = Oidc {
        client_secret: settings::StoredSecret::Text(settings::Secret::new("hunter2".to_owned())),
        ..logins.settings.clone()
    };
    assert!(
        !format!("{logins:?} {wrong:?}").contains(CLIENT_SECRET) && !format!("{wrong:?}").contains("hunter2")
    );
    let logins = OidcAuthenticator::new(&wrong, None).unwrap();
    assert_eq!(
        complete_login(&provider, &logins, &logins).await,
        Err(OidcError::Unavailable)
    );
    let reason = logins.failure.lock().clone().unwrap();
    assert!(
        reason.contains("rejected this server's client ID") && !reason.contains("hunter2"),
        "{reason}"
    );
}

#[tokio::test]
async fn plain_oauth_2_requires_stable_id() {
    let provider = MockOidcProvider::start().await;
    let page = format!("{}/authorize", provider.issuer());
    let [token, info] = ["token", "userinfo"].map(|path| format!("{}/{path}", provider.issuer()));
    let logins = authenticator_from_settings(&[
        ("RNACOS_OAUTH2_ENABLE", "true"),
        ("RNACOS_OAUTH2_SERVER_URL", provider.issuer()),
        ("RNACOS_OAUTH2_AUTHORIZATION_URL", &page),
        ("RNACOS_OAUTH2_TOKEN_URL", &token),
        ("RNACOS_OAUTH2_USERINFO_URL", &info),
        ("RNACOS_OAUTH2_CLIENT_ID", CLIENT_ID),
        ("RNACOS_OAUTH2_CLIENT_SECRET", CLIENT_SECRET),
        (
            "RNACOS_OAUTH2_REDIRECT_URI",
            "http://nacos.example.com/rnacos/p/login",
        ),
        ("RNACOS_OAUTH2_USER_DEFAULT_ROLE", "VISITOR"),
    ]);
    provider.set_user_info(json!({"username": "Ann"}));
    assert_eq!(
        complete_login(&provider, &logins, &logins).await,
        Err(OidcError::Invalid)
    );
    provider.set_user_info(json!({"username": "Ann", "id": 42}));
    let arrival = complete_login(&provider, &logins, &logins).await.unwrap();
    assert_eq!(
        (&*arrival.login.user, &*arrival.login.external.account.id),
        ("ann", "42")
    );
    assert_eq!(roles(&arrival), ["visitor"]);
}

#[tokio::test]
async fn denied_user_info_is_ignored_and_user_info_failure_aborts_login() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[]);
    provider.set_claims(json!({"email": "ann@example.com", "groups": ["ops"]}));
    for status in [401, 403] {
        provider.override_response(
            "/userinfo",
            status,
            json!({"sub": "id-1", "preferred_username": "other"}),
        );
        let arrival = complete_login(&provider, &logins, &logins).await.unwrap();
        assert_eq!(
            (&*arrival.login.user, roles(&arrival)),
            ("ann@example.com", vec!["ROLE_ADMIN"])
        );
    }
    for status in [429, 503] {
        provider.override_response("/userinfo", status, json!({}));
        assert_eq!(
            complete_login(&provider, &logins, &logins).await,
            Err(OidcError::Unavailable)
        );
    }
}

#[tokio::test]
async fn wrong_client_secret_is_not_user_error() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[]);
    for (status, error) in [
        (401, "unauthorized_client"),
        (400, "invalid_client"),
        (401, "other"),
        (200, "incorrect_client_credentials"),
    ] {
        let description = format!("not {CLIENT_SECRET}");
        provider.override_response(
            "/token",
            status,
            json!({"error": error, "error_description": description}),
        );
        assert_eq!(
            complete_login(&provider, &logins, &logins).await,
            Err(OidcError::Unavailable)
        );
        let reason = logins.failure.lock().clone().unwrap();
        assert!(
            reason.ends_with(&format!("client secret ({error}: not ***)")),
            "{reason}"
        );
    }
    provider.override_response("/token", 401, json!({"error": "invalid_grant"}));
    assert_eq!(
        complete_login(&provider, &logins, &logins).await,
        Err(OidcError::Refused)
    );
}

#[tokio::test]
async fn proxy_is_used_unless_bypassed() {
    let provider = MockOidcProvider::start().await;
    // A second mock provider acts as the proxy, which receives absolute URLs as paths.
    let proxy = MockOidcProvider::start().await;
    let path = format!("{}/.well-known/openid-configuration", provider.issuer());
    let [page, token] = ["seen-by-proxy", "token"].map(|path| format!("{}/{path}", provider.issuer()));
    let description =
        json!({"issuer": provider.issuer(), "authorization_endpoint": page, "token_endpoint": token});
    let is_proxied = async |list: Option<&str>| {
        let mut settings = vec![("RNACOS_HTTP_PROXY", proxy.issuer())];
        settings.extend(list.map(|list| ("RNACOS_NO_PROXY", list)));
        let departure = test_authenticator(&provider, &settings)
            .begin_login(&KEY, "/")
            .await;
        departure.map(|departure| departure.url.starts_with(&page))
    };
    proxy.override_response(&path, 200, description);
    assert_eq!(is_proxied(None).await, Ok(true));
    assert_eq!(is_proxied(Some("other.example")).await, Ok(true));
    assert_eq!(is_proxied(Some("127.0.0.0/8")).await, Ok(false));
    proxy.override_response(&path, 502, json!({}));
    assert_eq!(is_proxied(None).await, Err(OidcError::Unavailable));
    assert_eq!(is_proxied(Some("127.0.0.0/8")).await, Ok(false));
}

#[tokio::test]
async fn error_of_failing_proxy_names_it_and_the_bypass() {
    let provider = MockOidcProvider::start().await;
    let proxy = MockOidcProvider::start().await;
    let url = format!("{}/.well-known/openid-configuration", provider.issuer());
    proxy.override_response(&url, 502, json!({}));
    let proxy_url = proxy.issuer().replace("://", "://ann:hidden@");
    let settings = Settings::with(&[("RNACOS_HTTP_PROXY", &proxy_url)]).expect("settings");
    let transport = super::transport::Transport::new(None, settings.operation.proxy());

    let request = http::Request::get("/.well-known/openid-configuration");
    let response = transport.send(&url, request, bytes::Bytes::new()).await;

    let error = response.expect_err("the proxy fails");
    let proxy_address = proxy.issuer().split('/').nth(2).expect("an authority");
    assert!(
        error.contains(&format!("proxy {proxy_address} failed: HTTP 502")),
        "{error}"
    );
    assert!(error.contains("RNACOS_NO_PROXY"), "{error}");
    assert!(!error.contains("hidden"), "{error}");
}
