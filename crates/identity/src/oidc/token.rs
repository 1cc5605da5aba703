//! Parsing and validation of a provider's signed tokens (RFC 7519).

use serde_json::Value;

use super::flow::CLOCK_SKEW_S;
use super::keys::{self, SigningKeys};
use super::provider::sanitize_for_log;
use domain::access::Jwt;

/// A token whose signature has not been verified yet.
#[derive(Debug)]
pub(super) struct UnverifiedToken<'t> {
    token: Jwt<'t>,
    claims: Value,
}

/// The claims of a token that the provider has signed.
#[derive(Clone, Debug)]
pub(super) struct Claims(pub(super) Value);

/// Reason why a token is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum InvalidProviderToken {
    #[error("unsupported signing algorithm {0}; select RS256 at the identity provider")]
    Algorithm(String),
    #[error(
        "the identity provider publishes no supported key for this token (RSA with at least 2048 bits, P-256, P-384 \
         or Ed25519)"
    )]
    NoKey,
    #[error("invalid token signature")]
    Signature,
    #[error("the token issuer does not match the configured issuer")]
    Issuer,
    #[error("the token audience does not match the expected audience")]
    Audience,
    #[error("the token has expired")]
    Expired,
    #[error("the token is not valid yet; check for clock skew between this host and the identity provider")]
    NotYetValid,
    #[error("nonce mismatch: the token belongs to a different login")]
    Nonce,
    #[error("an ID token cannot be used as an access token")]
    IdToken,
    #[error("the access token contains no client ID claim")]
    NoClient,
}

impl<'t> UnverifiedToken<'t> {
    pub(super) fn parse(token: &'t str) -> Option<UnverifiedToken<'t>> {
        let token = Jwt::parse(token)?;
        let claims = token.claims().filter(Value::is_object)?;
        Some(UnverifiedToken { token, claims })
    }

    /// True if the token claims to be issued by this provider.
    pub(super) fn has_issuer(&self, issuer: &str) -> bool {
        self.claims["iss"] == issuer
    }

    /// The signing key ID in the token's header.
    pub(super) fn key_id(&self) -> Option<&str> {
        self.token.header.kid.as_deref()
    }

    /// Checks that the algorithm is supported, which needs no keys. A provider that signs with a shared secret
    /// publishes no keys.
    pub(super) fn check_algorithm(&self) -> Result<(), InvalidProviderToken> {
        match &self.token.header.alg {
            algorithm if keys::is_supported_algorithm(algorithm) => Ok(()),
            algorithm => Err(InvalidProviderToken::Algorithm(sanitize_for_log(algorithm))),
        }
    }

    /// Verifies the signature, the issuer and the validity period.
    pub(super) fn verify(
        &self,
        keys: &SigningKeys,
        issuer: &str,
        now_s: u64,
    ) -> Result<Claims, InvalidProviderToken> {
        if !keys.contains_key_id(self.key_id()) {
            return Err(InvalidProviderToken::NoKey);
        }
        if !keys.verify_signature(&self.token) {
            return Err(InvalidProviderToken::Signature);
        }
        if !self.has_issuer(issuer) {
            return Err(InvalidProviderToken::Issuer);
        }
        let time = |name: &str| self.claims[name].as_f64().map(|seconds| seconds as u64);
        if time("exp").is_none_or(|ends_s| ends_s.saturating_add(CLOCK_SKEW_S) <= now_s) {
            return Err(InvalidProviderToken::Expired);
        }
        let is_early = |name| time(name).is_some_and(|begins_s| begins_s > now_s + CLOCK_SKEW_S);
        if is_early("nbf") || is_early("iat") {
            return Err(InvalidProviderToken::NotYetValid);
        }
        let is_id_token = self
            .token
            .header
            .typ
            .as_deref()
            .is_some_and(|kind| kind.eq_ignore_ascii_case("ID"));
        let mut claims = self.claims.clone();
        if is_id_token {
            claims["typ"] = "ID".into();
        }
        Ok(Claims(claims))
    }
}

impl Claims {
    /// Checks that this is the ID token of a login (OpenID Connect Core 1.0, section 3.1.3.7).
    pub(super) fn validate_id_token(self, client: &str, nonce: &str) -> Result<Claims, InvalidProviderToken> {
        let is_alone = self.0["aud"].as_array().is_none_or(|all| all.len() == 1);
        let party = &self.0["azp"];
        let is_other_party = if party.is_null() {
            !is_alone
        } else {
            party != client
        };
        if !self.has_audience(client) || is_other_party {
            return Err(InvalidProviderToken::Audience);
        }
        if self.0["nonce"] != nonce {
            return Err(InvalidProviderToken::Nonce);
        }
        Ok(self)
    }

    /// Checks that this is an access token for this server. Returns the name of the client that it was issued to.
    pub(super) fn validate_access_token(&self, audience: &str) -> Result<&str, InvalidProviderToken> {
        if self.is_id_token() {
            return Err(InvalidProviderToken::IdToken);
        }
        if !self.has_audience(audience) {
            return Err(InvalidProviderToken::Audience);
        }
        // Okta uses `cid`, and Entra ID v1 tokens use `appid`.
        let name = ["azp", "client_id", "cid", "appid"]
            .iter()
            .find_map(|claim| self.0[*claim].as_str());
        name.filter(|name| !name.is_empty())
            .ok_or(InvalidProviderToken::NoClient)
    }

    /// Expiry of the token, as Unix time in seconds.
    pub(super) fn expires_s(&self) -> u64 {
        self.0["exp"].as_f64().unwrap_or_default() as u64
    }

    /// Keycloak states the type of a token, and before version 25 copies the nonce of a login into the access token.
    /// For other providers, the claims that only an ID token has decide.
    fn is_id_token(&self) -> bool {
        match self.0["typ"].as_str() {
            Some("Bearer") => false,
            Some("ID") => true,
            _ => !self.0["nonce"].is_null() || !self.0["at_hash"].is_null(),
        }
    }

    fn has_audience(&self, audience: &str) -> bool {
        match &self.0["aud"] {
            Value::Array(all) => all.iter().any(|one| one == audience),
            one => one == audience,
        }
    }
}

/// The claim with this name or, if there is none, at this path: `realm_access.roles`.
pub(super) fn find_claim<'c>(claims: &'c Value, name: &str) -> Option<&'c Value> {
    let whole = claims.get(name);
    let found = whole.or_else(|| name.split('.').try_fold(claims, |inner, part| inner.get(part)));
    found.filter(|value| !value.is_null())
}

/// The string values of a claim, which may be a string or an array.
pub(super) fn string_values(value: &Value) -> Vec<String> {
    match value {
        Value::Array(all) => all.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
        Value::String(one) => vec![one.clone()],
        _ => Vec::new(),
    }
}
