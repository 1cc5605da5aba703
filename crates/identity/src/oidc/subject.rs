//! Distinguishes a client's own access token from the token of a user who has logged in to that client.
//!
//! Both name the client, and no standard claim distinguishes them. So a token is the client's own only if it has the
//! claims that a provider issues for the `client_credentials` grant. Any other token is a user's.
//!
//! | provider | the client's own token |
//! |---|---|
//! | RFC 9068, Okta | `sub` is the client ID, or is missing |
//! | Auth0 | `sub` is `CLIENT@clients` |
//! | Keycloak | has both `client_id` and `azp`; its user is `service-account-CLIENT` |
//! | Entra ID | `idtyp` is `app`, or there is no `scp` |

use serde_json::Value;

/// Claims that occur only in the tokens of human users.
const USER_ONLY_CLAIMS: [&str; 17] = [
    "amr",
    "auth_time",
    "email",
    "family_name",
    "given_name",
    "middle_name",
    "name",
    "nickname",
    "phone_number",
    "preferred_username",
    "session_state",
    "sid",
    "uid",
    "unique_name",
    "upn",
    "user_name",
    "username",
];

/// Whether `client` obtained this token for itself. `names_user` is whether the token has a claim that the settings use
/// as a user name.
pub(super) fn is_client_credentials_token(claims: &Value, client: &str, names_user: bool) -> bool {
    let has = |name: &str| !claims[name].is_null();
    // Keycloak called the claim `clientId` before version 21.
    let repeats_client =
        claims["azp"] == client && (claims["client_id"] == client || claims["clientId"] == client);
    // A Keycloak service account token also has a `sid` claim if the client is issued refresh tokens.
    let service_account = format!("service-account-{}", client.to_lowercase());
    if repeats_client && claims["preferred_username"] == service_account {
        return true;
    }
    if has("idtyp") {
        return claims["idtyp"] == "app";
    }
    if names_user || USER_ONLY_CLAIMS.into_iter().any(has) {
        return false;
    }
    let is_keycloak = claims["typ"] == "Bearer";
    let is_entra = has("tid") && has("oid");
    if is_entra && (has("scp") || has("scope")) {
        return false;
    }
    let subject = &claims["sub"];
    subject.is_null()
        || subject == client
        || *subject == format!("{client}@clients")
        || claims["gty"] == "client-credentials"
        || is_keycloak && repeats_client
        || is_entra
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn client_credentials_tokens_belong_to_client() {
        for claims in [
            json!({"typ": "Bearer", "azp": "Shop", "client_id": "Shop", "sub": "a1",
                "preferred_username": "service-account-shop"}),
            json!({"typ": "Bearer", "azp": "Shop", "clientId": "Shop", "sub": "a1", "sid": "s",
                "preferred_username": "service-account-shop"}),
            json!({"typ": "Bearer", "azp": "Shop", "client_id": "Shop", "sub": "a1", "clientHost": "10.0.0.1"}),
            json!({"azp": "Shop", "idtyp": "app", "sub": "a1", "oid": "a1", "tid": "t"}),
            json!({"azp": "Shop", "sub": "a1", "oid": "a1", "tid": "t", "roles": ["ops"]}),
            json!({"cid": "Shop", "sub": "Shop", "scp": ["nacos"]}),
            json!({"azp": "Shop", "sub": "Shop@clients", "gty": "client-credentials"}),
            json!({"client_id": "Shop", "sub": "Shop@clients"}),
            json!({"client_id": "Shop", "sub": "Shop", "scope": "nacos"}),
            json!({"client_id": "Shop"}),
        ] {
            assert!(is_client_credentials_token(&claims, "Shop", false), "{claims}");
        }
    }

    #[test]
    fn other_tokens_belong_to_users() {
        for claims in [
            json!({"typ": "Bearer", "azp": "shop", "sub": "b2", "sid": "s", "preferred_username": "bob"}),
            json!({"typ": "Bearer", "azp": "shop", "sid": "s"}),
            json!({"typ": "Bearer", "azp": "shop", "sub": "b2"}),
            json!({"typ": "Bearer", "azp": "shop", "sub": "b2", "preferred_username": "service-account-shop"}),
            json!({"typ": "Bearer", "azp": "shop", "client_id": "shop", "sub": "b2", "sid": "s"}),
            json!({"typ": "Bearer", "azp": "shop", "client_id": "shop", "sub": "b2",
                "preferred_username": "service-account-other"}),
            json!({"azp": "shop", "sub": "b2", "oid": "b3", "tid": "t", "scp": "user_impersonation"}),
            json!({"azp": "shop", "sub": "b2", "oid": "b3", "tid": "t", "idtyp": "user"}),
            json!({"cid": "shop", "sub": "bob@shop.test", "uid": "00u1", "scp": ["openid"]}),
            json!({"cid": "shop", "sub": "shop", "uid": "00u1"}),
            json!({"azp": "shop", "sub": "auth0|7", "gty": "password"}),
            json!({"azp": "shop", "sub": "other@clients"}),
            json!({"client_id": "shop", "sub": "b2"}),
            json!({"client_id": "shop", "user_name": "bob"}),
            json!({"azp": "shop", "sub": "shop", "given_name": "Bob"}),
            json!({"azp": "shop", "sub": "b2", "tid": "t"}),
            json!({"azp": "shop", "sub": "b2", "oid": "b3", "tid": "t", "scope": "openid"}),
            json!({"client_id": "shop", "azp": "shop", "sub": "b2"}),
            json!({"client_id": "shop", "sub": "shop", "auth_time": 1}),
        ] {
            assert!(!is_client_credentials_token(&claims, "shop", false), "{claims}");
        }
        assert!(!is_client_credentials_token(
            &json!({"client_id": "shop", "login": "bob"}),
            "shop",
            true
        ));
    }
}
