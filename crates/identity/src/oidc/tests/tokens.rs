//! Tests with valid and forged signed tokens.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use ring::rand::SystemRandom;
use ring::signature::{
    self, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _, RSA_PKCS1_SHA256, RSA_PSS_SHA256,
    RsaEncoding, RsaKeyPair, RsaPublicKeyComponents,
};
use serde_json::{Value, json};
use sha2::Sha256;

use super::super::keys::SigningKeys;
use super::super::token::{InvalidProviderToken, UnverifiedToken};
use super::{AccessTokenError, test_authenticator};
use standalone::mock_oidc::{MockOidcProvider, sign, unix_time_secs};

/// An RSA signing key that only these tests use.
const TEST_RSA_KEY_DER: &[u8] = include_bytes!("rsa.der");

const ISSUER: &str = "https://login.example.com";

fn claims() -> Value {
    json!({"iss": ISSUER, "aud": "api", "client_id": "ci", "exp": unix_time_secs() + 60})
}

fn validation_error(token: &str, keys: &SigningKeys) -> Option<InvalidProviderToken> {
    let token = UnverifiedToken::parse(token).expect("a token");
    token.verify(keys, ISSUER, unix_time_secs()).err()
}

fn keys(all: &Value) -> SigningKeys {
    SigningKeys::parse(json!({"keys": all}).to_string().as_bytes()).expect("keys")
}

#[test]
fn key_determines_signature_algorithm() {
    let random = SystemRandom::new();
    let pair = RsaKeyPair::from_der(TEST_RSA_KEY_DER).unwrap();
    let public: RsaPublicKeyComponents<Vec<u8>> = pair.public().into();
    let [n, e] = [public.n, public.e].map(|number| URL_SAFE_NO_PAD.encode(number));
    let rsa = json!({"kty": "RSA", "kid": "a", "use": "sig", "n": n, "e": e});
    let signed = |algorithm: &str, encoding: &'static dyn RsaEncoding| {
        sign(&json!({"alg": algorithm, "kid": "a"}), &claims(), |text| {
            let mut signature = vec![0; pair.public().modulus_len()];
            pair.sign(encoding, &random, text, &mut signature).unwrap();
            signature
        })
    };
    let [pkcs1, pss] = [
        signed("RS256", &RSA_PKCS1_SHA256),
        signed("PS256", &RSA_PSS_SHA256),
    ];
    let open = keys(&json!([rsa]));
    assert_eq!(
        (validation_error(&pkcs1, &open), validation_error(&pss, &open)),
        (None, None)
    );
    for (algorithm, encoding) in [
        ("RS384", &signature::RSA_PKCS1_SHA384 as &dyn RsaEncoding),
        ("RS512", &signature::RSA_PKCS1_SHA512),
        ("PS384", &signature::RSA_PSS_SHA384),
        ("PS512", &signature::RSA_PSS_SHA512),
    ] {
        assert_eq!(
            validation_error(&signed(algorithm, encoding), &open),
            None,
            "{algorithm}"
        );
    }
    let mut only = rsa.clone();
    only["alg"] = "RS256".into();
    let only = keys(&json!([only]));
    assert_eq!(
        (validation_error(&pkcs1, &only), validation_error(&pss, &only)),
        (None, Some(InvalidProviderToken::Signature))
    );
    assert_eq!(
        validation_error(&signed("PS256", &RSA_PKCS1_SHA256), &open),
        Some(InvalidProviderToken::Signature)
    );

    let document = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, document.as_ref(), &random);
    let pair = pair.unwrap();
    let point = pair.public_key().as_ref();
    let [x, y] = [&point[1..33], &point[33..]].map(|number| URL_SAFE_NO_PAD.encode(number));
    let p256 = json!({"kty": "EC", "crv": "P-256", "kid": "b", "x": x, "y": y});
    let with_ecdsa = |header: Value| {
        sign(&header, &claims(), |text| {
            pair.sign(&random, text).unwrap().as_ref().to_vec()
        })
    };
    let both = keys(&json!([rsa, p256, {"kty": "oct", "k": "AAAA"}, {"kty": "new"}]));
    for header in [json!({"alg": "ES256", "kid": "b"}), json!({"alg": "ES256"})] {
        assert_eq!(validation_error(&with_ecdsa(header), &both), None);
    }
    for header in [
        json!({"alg": "ES256", "kid": "a"}),
        json!({"alg": "ES384", "kid": "b"}),
    ] {
        assert_eq!(
            validation_error(&with_ecdsa(header), &both),
            Some(InvalidProviderToken::Signature)
        );
    }
    let extended = with_ecdsa(json!({"alg": "ES256", "kid": "b", "crit": ["b64"]}));
    assert!(UnverifiedToken::parse(&extended).is_none());
}

#[test]
fn unverifiable_token_is_not_reported_as_bad_signature() {
    let random = SystemRandom::new();
    let kind = &signature::ECDSA_P384_SHA384_FIXED_SIGNING;
    let document = EcdsaKeyPair::generate_pkcs8(kind, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(kind, document.as_ref(), &random).unwrap();
    let point = pair.public_key().as_ref();
    let [x, y] = [&point[1..49], &point[49..]].map(|number| URL_SAFE_NO_PAD.encode(number));
    let signed = |algorithm: &str| {
        sign(&json!({"alg": algorithm}), &claims(), |text| {
            pair.sign(&random, text).unwrap().as_ref().to_vec()
        })
    };
    let p384 = keys(&json!([{"kty": "EC", "crv": "P-384", "x": x, "y": y}]));
    assert_eq!(validation_error(&signed("ES384"), &p384), None);
    let unusable =
        keys(&json!([{"kty": "OKP", "crv": "Ed448", "x": x}, {"kty": "RSA", "n": x, "e": "AQAB"}]));
    assert_eq!(
        validation_error(&signed("EdDSA"), &unusable),
        Some(InvalidProviderToken::NoKey)
    );
    for algorithm in ["HS256", "ES512"] {
        let reason = UnverifiedToken::parse(&signed(algorithm))
            .unwrap()
            .check_algorithm();
        assert_eq!(reason, Err(InvalidProviderToken::Algorithm(algorithm.to_owned())));
    }
}

#[tokio::test]
async fn token_signed_with_public_data_is_rejected() {
    let provider = MockOidcProvider::start().await;
    let logins = test_authenticator(&provider, &[("RNACOS_OIDC_AUDIENCE", "api")]);
    let claims =
        json!({"iss": provider.issuer(), "aud": "api", "client_id": "shop-ci", "exp": unix_time_secs() + 60});
    assert!(matches!(
        logins
            .authenticate_application(&provider.issue_access_token(claims.clone()))
            .await,
        Some(Ok(_))
    ));

    let public = provider.public_key();
    let hmac = |text: &[u8]| {
        let mac = Hmac::<Sha256>::new_from_slice(&public).unwrap();
        mac.chain_update(text).finalize().into_bytes().to_vec()
    };
    for (algorithm, kid) in [("HS256", Some("one")), ("HS256", None), ("EdDSA", Some("one"))] {
        let header = json!({"alg": algorithm, "kid": kid});
        let forged = sign(&header, &claims, hmac);
        assert_eq!(
            logins.authenticate_application(&forged).await,
            Some(Err(AccessTokenError::Refused)),
            "{header}"
        );
    }
    for algorithm in ["none", "None", "EdDSA", ""] {
        let forged = sign(&json!({"alg": algorithm, "kid": "one"}), &claims, |_| Vec::new());
        assert_eq!(
            logins.authenticate_application(&forged).await,
            Some(Err(AccessTokenError::Refused)),
            "{algorithm}"
        );
    }
}

#[tokio::test]
async fn applications_authenticate_with_access_tokens() {
    let provider = MockOidcProvider::start().await;
    let audience = [("RNACOS_OIDC_AUDIENCE", "api")];
    let logins_here = test_authenticator(&provider, &audience);
    let program = async |claims: Value| {
        logins_here
            .authenticate_application(&provider.issue_access_token(claims))
            .await
    };

    let roles_of = async |claims: Value| {
        let program = program(claims).await.expect("a token of the provider").unwrap();
        let roles: Vec<String> = program.roles.iter().map(ToString::to_string).collect();
        (program.name.to_string(), roles.join(","))
    };
    for (claims, name, roles) in [
        (json!({"aud": "api", "azp": "shop-ci"}), "shop-ci", "shop"),
        (json!({"aud": ["x", "api"], "client_id": "b"}), "b", ""),
        (
            json!({"aud": "api", "cid": "shop-ci", "sub": "shop-ci"}),
            "shop-ci",
            "shop",
        ),
        // A user who has logged in to the client has only the roles mapped from groups.
        (
            json!({"aud": "api", "azp": "shop-ci", "sub": "b2"}),
            "shop-ci",
            "",
        ),
        (
            json!({"aud": "api", "azp": "shop-ci", "sub": "b2", "groups": "ops"}),
            "shop-ci",
            "ROLE_ADMIN",
        ),
        (
            json!({"aud": "api", "azp": "b", "groups": "ops"}),
            "b",
            "ROLE_ADMIN",
        ),
        (
            json!({"aud": "api", "azp": "b", "groups": ["client:shop-ci"]}),
            "b",
            "",
        ),
        (
            json!({"aud": "api", "azp": "b", "exp": unix_time_secs() - 30, "nbf": unix_time_secs() + 30}),
            "b",
            "",
        ),
    ] {
        assert_eq!(roles_of(claims).await, (name.to_owned(), roles.to_owned()));
    }
    for (claims, error) in [
        (
            json!({"aud": "other", "azp": "shop-ci"}),
            AccessTokenError::Refused,
        ),
        (json!({"aud": "api"}), AccessTokenError::Refused),
        (
            json!({"aud": "api", "azp": "shop-ci", "nonce": "1"}),
            AccessTokenError::Refused,
        ),
        (
            json!({"aud": "api", "azp": "shop-ci", "at_hash": "1"}),
            AccessTokenError::Refused,
        ),
        (
            json!({"aud": "api", "azp": "shop-ci", "typ": "ID"}),
            AccessTokenError::Refused,
        ),
        (
            json!({"aud": "api", "azp": "shop-ci", "exp": null}),
            AccessTokenError::Expired,
        ),
        (
            json!({"aud": "api", "azp": "shop-ci", "exp": unix_time_secs() - 90}),
            AccessTokenError::Expired,
        ),
        (
            json!({"aud": "api", "azp": "shop-ci", "nbf": unix_time_secs() + 90}),
            AccessTokenError::Refused,
        ),
    ] {
        assert_eq!(program(claims.clone()).await, Some(Err(error)), "{claims}");
    }
    // Tokens from other issuers are ignored. Without a configured audience, all tokens are ignored.
    assert_eq!(
        program(json!({"iss": ISSUER, "aud": "api", "azp": "shop-ci"})).await,
        None
    );
    assert_eq!(logins_here.authenticate_application("a.b.c").await, None);
    let off = test_authenticator(&provider, &[]);
    assert_eq!(
        off.authenticate_application(&provider.issue_access_token(json!({"aud": "api", "azp": "shop-ci"})))
            .await,
        None
    );
}
