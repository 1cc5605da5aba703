//! Authentication with an OIDC identity provider: browser logins for users, and provider tokens for applications.

use std::collections::HashMap;

use serde_json::{Value, json};

use proto::nacos::config::ConfigQueryRequest;
use proto::nacos::naming::SubscribeServiceRequest;
use support::accounts::{
    PASSWORD, access_token_for, admin_token, create_user, get_with_token, login_form, post_with_token,
    put_with_token,
};
use support::http::HttpResponse;
use support::mock_oidc::{CALLBACK_URL, CLIENT_ID, CLIENT_SECRET, MockOidcProvider, unix_time_secs};
use support::test_server::TestServer;

const CONFIG_PATH: &str = "/nacos/v1/cs/configs?dataId=a&group=g";
const USERS_PATH: &str = "/nacos/v3/console/rnacos/access/users";
const OIDC_LOGIN_PATH: &str = "/v3/auth/oidc/login?here=1";

/// Starts a server that requires authentication everywhere and uses this provider.
async fn start_oidc_auth_server(provider: &MockOidcProvider, more: &[(&str, &str)]) -> TestServer {
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        ("RNACOS_OIDC_ISSUER", provider.issuer()),
        ("RNACOS_OIDC_CLIENT_ID", CLIENT_ID),
        ("RNACOS_OIDC_CLIENT_SECRET", CLIENT_SECRET),
        ("RNACOS_OIDC_REDIRECT_URL", CALLBACK_URL),
        (
            "RNACOS_OIDC_ROLES",
            "ROLE_ADMIN=ops;shop=shop;shop=client:shop-ci",
        ),
        ("RNACOS_OIDC_AUDIENCE", "api"),
    ];
    let test_server = TestServer::start_ready(&[&settings[..], more].concat()).await;
    admin_token(&test_server).await;
    test_server
}

/// A simulated browser that stores cookies and does not follow redirects.
#[derive(Default)]
struct Browser(HashMap<String, String>);

impl Browser {
    async fn get(&mut self, server: &TestServer, path: &str) -> HttpResponse {
        let cookies: Vec<_> = self
            .0
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        let cookies = cookies.join("; ");
        let request = server.get(path).header("x-rnacos-console", 1);
        let response = request.header("cookie", cookies).await;
        for cookie in response_cookies(&response) {
            let (name, value) = cookie
                .split(';')
                .next()
                .and_then(|pair| pair.split_once('='))
                .expect("a pair");
            self.0.insert(name.to_owned(), value.to_owned());
        }
        response
    }

    /// Runs the login flow through the provider. Returns the console page that it finally redirects to.
    async fn log_in(&mut self, server: &TestServer, provider: &MockOidcProvider) -> String {
        let away = self.get(server, OIDC_LOGIN_PATH).await;
        let given = provider.log_in(location_header(&away));
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(given)
            .finish();
        let back = self.get(server, &format!("/v3/auth/oidc/callback?{query}")).await;
        location_header(&back)
            .strip_prefix("../../../#")
            .expect("the console")
            .to_owned()
    }

    async fn session(&mut self, server: &TestServer) -> Value {
        self.get(server, "/v3/console/rnacos/session").await.data()
    }
}

fn response_cookies(response: &HttpResponse) -> Vec<&str> {
    let lines = response.head.lines().filter_map(|line| line.split_once(':'));
    lines
        .filter(|(name, _)| name.eq_ignore_ascii_case("set-cookie"))
        .map(|(_, value)| value.trim())
        .collect()
}

fn location_header(response: &HttpResponse) -> &str {
    assert_eq!(response.status, 302, "{response:?}");
    response.header("location").expect("an address")
}

async fn get_as_admin(server: &TestServer, admin: &str, path: &str) -> Value {
    get_with_token(server, path, admin).await.data()
}

/// Returns the user's entry in the admin API's user list.
async fn listed_user(server: &TestServer, admin: &str, name: &str) -> Value {
    let page = get_as_admin(
        server,
        admin,
        &format!("{USERS_PATH}?pageNo=1&pageSize=9&username={name}"),
    )
    .await;
    page["pageItems"][0].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn login_flow_uses_registered_address_and_returns_to_own_page() {
    let provider = MockOidcProvider::start().await;
    let test_server = start_oidc_auth_server(&provider, &[]).await;
    // A login that starts at another address is first redirected to the address that is registered with the provider.
    let response = test_server.get("/nacos/v3/auth/oidc/login?page=/configs").await;
    assert_eq!(
        location_header(&response),
        "http://nacos.example.com/v3/auth/oidc/login?here=1&page=%2Fconfigs"
    );
    let away = test_server.get(&format!("{OIDC_LOGIN_PATH}&page=/configs")).await;
    let [cookie] = response_cookies(&away)[..] else {
        panic!("{away:?}")
    };
    assert!(
        cookie.ends_with("; Path=/; Max-Age=600; HttpOnly; SameSite=Lax"),
        "{cookie}"
    );
    assert_eq!(away.header("cache-control"), Some("no-store"));

    for foreign in [
        "https://evil.example",
        "%0d%0aset-cookie:%20x=y",
        "/%22%3E",
        "\\\\evil.example",
    ] {
        let mut browser = Browser::default();
        let away = browser
            .get(&test_server, &format!("{OIDC_LOGIN_PATH}&page={foreign}"))
            .await;
        let given = provider.log_in(location_header(&away));
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(given)
            .finish();
        let back = browser
            .get(&test_server, &format!("/nacos/v3/auth/oidc/callback?{query}"))
            .await;
        assert_eq!(location_header(&back), "../../../#/", "{foreign}");
        let session = response_cookies(&back);
        assert!(
            session[0].ends_with("HttpOnly; SameSite=Strict") && session[1].contains("Max-Age=0"),
            "{session:?}"
        );
    }
    test_server.close().await;

    let secure = [(
        "RNACOS_OIDC_REDIRECT_URL",
        "https://nacos.example.com/nacos/v3/auth/oidc/callback",
    )];
    let test_server = start_oidc_auth_server(&provider, &secure).await;
    let response = test_server.get("/v3/auth/oidc/login").await;
    assert_eq!(
        location_header(&response),
        "https://nacos.example.com/nacos/v3/auth/oidc/login?here=1&page=%2F"
    );
    assert!(response_cookies(&test_server.get(OIDC_LOGIN_PATH).await)[0].ends_with("; Secure"));
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_determine_permissions_at_each_login() {
    let provider = MockOidcProvider::start().await;
    let test_server = start_oidc_auth_server(&provider, &[]).await;
    let admin = access_token_for(&test_server, "nacos").await;
    let mut ann = Browser::default();
    assert_eq!(ann.log_in(&test_server, &provider).await, "/");
    let session = ann.session(&test_server).await;
    assert_eq!(
        (&session["user"], &session["isAdministrator"]),
        (&json!("ann"), &json!(false))
    );
    assert_eq!(
        session["outsider"],
        json!({"administrators": ["nacos"], "lacksGroups": true, "missingClaim": "groups"})
    );
    let shown = listed_user(&test_server, &admin, "ann").await;
    assert_eq!(
        (&shown["source"], &shown["companyName"], &shown["missingClaim"]),
        (&json!(provider.issuer()), &json!("Ann Example"), &json!("groups"))
    );
    assert!(
        shown["lastLoginMs"].as_i64().is_some_and(|at_ms| at_ms > 0),
        "{shown}"
    );

    provider.set_claims(json!({"preferred_username": "renamed", "groups": ["ops"]}));
    ann.log_in(&test_server, &provider).await;
    let session = ann.session(&test_server).await;
    assert_eq!(
        (&session["user"], &session["isAdministrator"]),
        (&json!("ann"), &json!(true))
    );
    provider.set_claims(json!({"preferred_username": "ann", "groups": []}));
    ann.log_in(&test_server, &provider).await;
    assert_eq!(ann.session(&test_server).await["isAdministrator"], false);
    let audit = get_as_admin(&test_server, &admin, "/nacos/v3/console/rnacos/audit?user=ann").await;
    let rows = audit["items"].as_array().expect("rows");
    assert!(
        rows.len() == 3 && rows.iter().all(|row| row["source"] == provider.issuer()),
        "{audit}"
    );

    let locked = put_with_token(
        &test_server,
        &format!("{USERS_PATH}/lock"),
        "username=ann&locked=true",
        &admin,
    )
    .await;
    assert_eq!(locked.status, 200, "{locked:?}");
    assert_eq!(
        ann.session(&test_server).await["user"],
        Value::Null,
        "her login ends at once"
    );
    assert_eq!(ann.log_in(&test_server, &provider).await, "/?login=locked");
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn external_account_cannot_take_existing_user_name() {
    let provider = MockOidcProvider::start().await;
    let test_server = start_oidc_auth_server(&provider, &[]).await;
    let admin = access_token_for(&test_server, "nacos").await;
    post_with_token(&test_server, "/nacos/v1/auth/users", &login_form("Bob"), &admin).await;
    let mut browser = Browser::default();
    for name in ["NACOS", "bob", "client shop-ci", "token ci"] {
        provider.set_claims(json!({"preferred_username": name, "groups": ["ops"]}));
        assert_eq!(
            browser.log_in(&test_server, &provider).await,
            "/?login=taken",
            "{name}"
        );
        assert_eq!(browser.session(&test_server).await["user"], Value::Null);
    }
    let strangers = get_as_admin(&test_server, &admin, &format!("{USERS_PATH}/strangers")).await;
    assert_eq!(strangers[0]["id"], "id-1");
    let account = format!("username=Bob&source={}&id=id-1", provider.issuer());
    let linked = put_with_token(&test_server, &format!("{USERS_PATH}/link"), &account, &admin).await;
    assert_eq!(linked.status, 200, "{linked:?}");
    assert_eq!(browser.log_in(&test_server, &provider).await, "/");
    assert_eq!(browser.session(&test_server).await["user"], "Bob");
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_survive_unresponsive_provider() {
    let provider = MockOidcProvider::start().await;
    let test_server = start_oidc_auth_server(&provider, &[]).await;
    let mut ann = Browser::default();
    ann.log_in(&test_server, &provider).await;
    let away = Browser::default().get(&test_server, OIDC_LOGIN_PATH).await;
    let given = provider.log_in(location_header(&away));
    provider.stop().await;
    let mut late = Browser::default();
    for cookie in response_cookies(&away) {
        let (name, rest) = cookie.split_once('=').expect("a pair");
        late.0.insert(
            name.to_owned(),
            rest.split(';').next().expect("a value").to_owned(),
        );
    }
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(given)
        .finish();
    let back = late
        .get(&test_server, &format!("/v3/auth/oidc/callback?{query}"))
        .await;
    assert_eq!(location_header(&back), "../../../#/?login=silent");
    assert_eq!(ann.session(&test_server).await["user"], "ann");
    access_token_for(&test_server, "nacos").await;
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn first_administrator_cannot_come_from_provider() {
    let provider = MockOidcProvider::start().await;
    provider.set_claims(json!({"preferred_username": "ann", "groups": ["ops"]}));
    let settings = [
        ("RNACOS_OIDC_ISSUER", provider.issuer()),
        ("RNACOS_OIDC_CLIENT_ID", CLIENT_ID),
        ("RNACOS_OIDC_CLIENT_SECRET", CLIENT_SECRET),
        ("RNACOS_OIDC_REDIRECT_URL", CALLBACK_URL),
        ("RNACOS_OIDC_ROLES", "ROLE_ADMIN=ops"),
    ];
    let server = TestServer::start_ready(&settings).await;
    let mut browser = Browser::default();
    assert_eq!(browser.log_in(&server, &provider).await, "/?login=later");
    let session = browser.session(&server).await;
    assert_eq!(
        (&session["user"], &session["needsSetup"]),
        (&Value::Null, &json!(true))
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn applications_authenticate_with_provider_tokens() {
    let provider = MockOidcProvider::start().await;
    let test_server = start_oidc_auth_server(&provider, &[]).await;
    let admin = access_token_for(&test_server, "nacos").await;
    let grant = "role=shop&resource=public:*:*&action=rw";
    assert_eq!(
        post_with_token(&test_server, "/nacos/v1/auth/permissions", grant, &admin)
            .await
            .status,
        200
    );
    let ask = |method: &str, target: &str, token: &str| test_server.request(method, target).bearer(token);
    let ci = provider.issue_access_token(json!({"aud": "api", "client_id": "shop-ci"}));
    let written = ask("POST", &format!("{CONFIG_PATH}&content=1"), &ci).await;
    assert_eq!((written.status, &*written.body), (200, "true"), "{written:?}");
    assert_eq!(ask("GET", CONFIG_PATH, &ci).await.body, "1");
    assert_eq!(
        ask("GET", &format!("{USERS_PATH}?pageNo=1&pageSize=9"), &ci)
            .await
            .status,
        403
    );
    let audit = get_as_admin(
        &test_server,
        &admin,
        "/nacos/v3/console/rnacos/audit?user=client%20shop-ci",
    )
    .await;
    assert_eq!(audit["items"][0]["action"], "config.publish", "{audit}");
    assert_eq!(
        get_as_admin(&test_server, &admin, &format!("{USERS_PATH}?pageNo=1&pageSize=9")).await["totalCount"],
        1
    );

    let query = ConfigQueryRequest {
        data_id: "a".into(),
        group: "g".into(),
        ..ConfigQueryRequest::default()
    };
    let mut client = test_server.client().await;
    let found = client
        .send_request_with_headers(&query, &[("accessToken", &ci)])
        .await;
    assert_eq!(found.body["content"], "1", "{found:?}");

    let of_old_keycloak = json!({"aud": "api", "client_id": "shop-ci", "nonce": "1", "typ": "Bearer"});
    let of_old_keycloak = provider.issue_access_token(of_old_keycloak);
    assert_eq!(ask("GET", CONFIG_PATH, &of_old_keycloak).await.status, 200);

    let [other, nobody, person] = [
        json!({"aud": "other", "client_id": "shop-ci"}),
        json!({"aud": "api", "client_id": "nobody"}),
        json!({"aud": "api", "client_id": "shop-ci", "nonce": "1"}),
    ]
    .map(|claims| provider.issue_access_token(claims));
    for token in [&other, &nobody, &person] {
        assert_eq!(ask("GET", CONFIG_PATH, token).await.status, 403);
        let rejected = client
            .send_request_with_headers(&query, &[("accessToken", token)])
            .await;
        assert_eq!(rejected.body["errorCode"], 403, "{rejected:?}");
    }
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn user_gets_group_roles_not_client_roles() {
    let provider = MockOidcProvider::start().await;
    let test_server = start_oidc_auth_server(&provider, &[]).await;
    let admin = access_token_for(&test_server, "nacos").await;
    let grant = "role=shop&resource=public:*:*&action=rw";
    assert_eq!(
        post_with_token(&test_server, "/nacos/v1/auth/permissions", grant, &admin)
            .await
            .status,
        200
    );
    let publish = async |groups: Value| {
        let claims = json!({"aud": "api", "azp": "shop-ci", "sub": "b2", "sid": "s", "preferred_username": "bob", "groups": groups});
        post_with_token(
            &test_server,
            CONFIG_PATH,
            "content=1",
            &provider.issue_access_token(claims),
        )
        .await
        .status
    };
    assert_eq!(publish(json!([])).await, 403);
    assert_eq!(publish(json!(["shop"])).await, 200);
    let audit = get_as_admin(
        &test_server,
        &admin,
        "/nacos/v3/console/rnacos/audit?action=config.publish",
    )
    .await;
    assert_eq!(audit["items"][0]["user"], "person bob via shop-ci", "{audit}");

    provider.set_claims(json!({"sub": "b2", "preferred_username": "bob", "groups": []}));
    Browser::default().log_in(&test_server, &provider).await;
    let locked = put_with_token(
        &test_server,
        &format!("{USERS_PATH}/lock"),
        "username=bob&locked=true",
        &admin,
    )
    .await;
    assert_eq!(locked.status, 200, "{locked:?}");
    assert_eq!(publish(json!(["shop"])).await, 403);
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sso_only_mode_limits_passwords_to_applications() {
    let provider = MockOidcProvider::start().await;
    let test_server = start_oidc_auth_server(&provider, &[("RNACOS_PASSWORD_LOGIN", "false")]).await;
    let admin = access_token_for(&test_server, "nacos").await;
    let shop = create_user(&test_server, &admin, "shop", "*:*:*", "rw").await;
    assert_eq!(
        test_server
            .get(&format!("{CONFIG_PATH}&accessToken={shop}"))
            .await
            .status,
        404
    );
    let list = format!("/v3/console/core/namespace/list?accessToken={shop}");
    let rejected = test_server.get(&list).await;
    assert!(
        rejected.status == 403 && rejected.body.contains("for applications only"),
        "{rejected:?}"
    );
    let in_console = async |user: &str| {
        let form = login_form(user);
        let request = test_server.post("/v3/auth/user/login", &form);
        request.header("x-rnacos-console", 1).await
    };
    assert_eq!(in_console("shop").await.status, 403);
    assert_eq!(in_console("nacos").await.status, 200);
    let mut ann = Browser::default();
    let offer = ann.session(&test_server).await["loginOffer"].clone();
    assert_eq!(
        offer,
        json!({"withForm": false, "withProvider": true, "button": null})
    );
    ann.log_in(&test_server, &provider).await;
    assert_eq!(ann.session(&test_server).await["user"], "ann");
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn subscriber_with_lapsed_token_is_asked_to_reconnect() {
    let provider = MockOidcProvider::start().await;
    let server = start_oidc_auth_server(&provider, &[]).await;
    let admin = access_token_for(&server, "nacos").await;
    let grant = async |form| {
        post_with_token(&server, "/nacos/v1/auth/permissions", form, &admin)
            .await
            .assert_ok()
    };
    grant("role=shop&resource=public:*:*&action=r").await;
    // Requests still accept this token, within the tolerated clock skew. Tests have no grace period.
    let claims = json!({"aud": "api", "client_id": "shop-ci", "exp": unix_time_secs()});
    let token = provider.issue_access_token(claims);
    let subscription = SubscribeServiceRequest {
        group_name: "g".into(),
        service_name: "s".into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    };
    let mut client = server.client().await;
    let subscribed = client
        .send_request_with_headers(&subscription, &[("accessToken", &token)])
        .await;
    assert_eq!(subscribed.body["resultCode"], 200, "{subscribed:?}");
    grant("role=shop&resource=dev:*:*&action=r").await;
    let mut push = client.expect_push().await;
    while push.type_name() == "NotifySubscriberRequest" {
        push = client.expect_push().await;
    }
    assert_eq!(push.type_name(), "ConnectResetRequest");
    server.close().await;
}
