//! Login tokens: JSON web tokens, signed with a secret known to all nodes.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::{Sha256, Sha384, Sha512};

use super::jwt::{self, Jwt};
use super::renewal::ConsoleSessionClaims;

/// Minimum length of a signing secret in bytes.
const SECRET_BYTES_MIN: usize = 32;

/// Secrets from the documentation and old default settings of Nacos. Anyone could sign tokens with them.
const WELL_KNOWN_SECRETS: &[&[u8]] = &[
    b"SecretKey012345678901234567890123456789012345678901234567890123456789",
    b"ThisIsMyCustomSecretKey012345678",
    b"ThisIsMyCustomSecretKey0123456789012345678901234567890123456789",
];

/// Contents of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claims {
    /// Name of the user.
    #[serde(rename = "sub")]
    pub user: String,
    /// Expiry time, as Unix time in seconds.
    #[serde(rename = "exp")]
    pub expires_s: u64,
    /// Log index at which the user was created, see [`super::User::created`].
    #[serde(rename = "uid")]
    pub created: u64,
    /// Log index applied by the node at the time of the login. The token is invalid if this index is below
    /// [`super::User::tokens_since`].
    #[serde(rename = "at")]
    pub issued: u64,
    /// See [`super::Login::password`]. Versions before 0.8 do not set it.
    #[serde(rename = "pw", default, skip_serializing_if = "Option::is_none")]
    pub password: Option<u64>,
    /// Name of the issuing cluster, as in [`super::TokenSecrets`]. `None` if the token has no such claim.
    #[serde(rename = "cl", default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Box<str>>,
    /// Set in web console tokens. Other tokens are never renewed.
    #[serde(rename = "con", default, skip_serializing_if = "Option::is_none")]
    pub console: Option<ConsoleSessionClaims>,
}

/// Reason why a token is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The string is not a token.
    #[error("token invalid!")]
    Malformed,
    /// The signature is wrong.
    #[error("Invalid signature")]
    Signature,
    /// The token has expired.
    #[error("token expired!")]
    Expired,
}

/// Reason why a signing secret cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// The signing secret is not valid base64.
    #[error("the token signing secret is not valid base64 (generate one with: openssl rand -base64 32)")]
    Encoding,
    /// The signing secret is too short and could be guessed.
    #[error(
        "the token signing secret is shorter than {SECRET_BYTES_MIN} bytes (generate one with: openssl rand -base64 32)"
    )]
    Short,
    /// The signing secret is publicly known.
    #[error(
        "the signing secret is published in the Nacos documentation, so anyone can sign tokens with it (generate one with: \
         openssl rand -base64 32)"
    )]
    WellKnown,
}

/// The token signing secrets of a cluster. The first one signs new tokens; tokens signed with any of them are accepted.
pub struct TokenKeys {
    signing_key: SigningKey,
    accepted: Vec<VerificationKey>,
    /// The base64-encoded secrets, as configured.
    secrets: Vec<Box<str>>,
}

struct VerificationKey {
    key: SigningKey,
    /// Time from which tokens signed with this key are rejected, as Unix time in seconds.
    until_s: u64,
}

impl TokenKeys {
    /// Parses comma-separated signing secrets in base64.
    ///
    /// # Errors
    /// One of the secrets is invalid.
    pub fn parse(secrets: &str) -> Result<TokenKeys, KeyError> {
        let secrets: Vec<Box<str>> = secrets.split(',').map(|secret| secret.trim().into()).collect();
        let accepted = secrets.iter().map(|secret| {
            let key = SigningKey::parse(secret)?;
            let until_s = u64::MAX;
            Ok(VerificationKey { key, until_s })
        });
        let accepted: Vec<VerificationKey> = accepted.collect::<Result<_, KeyError>>()?;
        Ok(TokenKeys {
            signing_key: accepted.first().ok_or(KeyError::Short)?.key.clone(),
            accepted,
            secrets,
        })
    }

    /// The signing secrets in base64. The first one signs new tokens.
    pub fn secrets(&self) -> &[Box<str>] {
        &self.secrets
    }

    /// Accepts tokens signed with an additional secret until `until_s` (Unix time in seconds). An invalid secret is
    /// ignored.
    pub fn add_accepted_secret(&mut self, secret: &str, until_s: u64) {
        if let Ok(key) = SigningKey::parse(secret) {
            self.accepted.push(VerificationKey { key, until_s });
        }
    }

    /// Creates a signed token with these claims.
    pub fn sign(&self, claims: &Claims) -> String {
        jwt::encode(self.signing_key.algorithm(), claims, |text| {
            self.signing_key.sign(text)
        })
    }

    /// Verifies a token and returns its claims.
    ///
    /// # Errors
    /// See [`TokenError`].
    pub fn verify_token(&self, token: &str, now_s: u64) -> Result<Claims, TokenError> {
        let token = Jwt::parse(token).ok_or(TokenError::Malformed)?;
        let fits = |one: &&VerificationKey| now_s < one.until_s && one.key.algorithm() == token.header.alg;
        let mut reason = TokenError::Malformed;
        for accepted in self.accepted.iter().filter(fits) {
            if accepted.key.verify_signature(&token) {
                let claims: Claims = token.claims().ok_or(TokenError::Malformed)?;
                return (claims.expires_s > now_s)
                    .then_some(claims)
                    .ok_or(TokenError::Expired);
            }
            reason = TokenError::Signature;
        }
        Err(reason)
    }
}

impl fmt::Debug for TokenKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

#[derive(Clone)]
enum SigningKey {
    Sha256(Hmac<Sha256>),
    Sha384(Hmac<Sha384>),
    Sha512(Hmac<Sha512>),
}

impl SigningKey {
    fn parse(secret: &str) -> Result<SigningKey, KeyError> {
        if WELL_KNOWN_SECRETS.contains(&secret.as_bytes()) {
            return Err(KeyError::WellKnown);
        }
        let bytes = BASE64_STANDARD
            .decode(secret)
            .map_err(|_cause| KeyError::Encoding)?;
        if WELL_KNOWN_SECRETS.contains(&bytes.as_slice()) {
            return Err(KeyError::WellKnown);
        }
        // Nacos chooses the algorithm by the length of the signing secret in the same way.
        let key = match bytes.len() {
            0 => return Err(KeyError::Encoding),
            1..SECRET_BYTES_MIN => return Err(KeyError::Short),
            SECRET_BYTES_MIN..48 => Hmac::new_from_slice(&bytes).map(SigningKey::Sha256),
            48..64 => Hmac::new_from_slice(&bytes).map(SigningKey::Sha384),
            _ => Hmac::new_from_slice(&bytes).map(SigningKey::Sha512),
        };
        key.map_err(|_cause| KeyError::Encoding)
    }

    fn algorithm(&self) -> &'static str {
        match self {
            SigningKey::Sha256(_) => "HS256",
            SigningKey::Sha384(_) => "HS384",
            SigningKey::Sha512(_) => "HS512",
        }
    }

    fn sign(&self, text: &[u8]) -> Vec<u8> {
        match self {
            SigningKey::Sha256(mac) => mac.clone().chain_update(text).finalize().into_bytes().to_vec(),
            SigningKey::Sha384(mac) => mac.clone().chain_update(text).finalize().into_bytes().to_vec(),
            SigningKey::Sha512(mac) => mac.clone().chain_update(text).finalize().into_bytes().to_vec(),
        }
    }

    /// Verifies the signature in constant time.
    fn verify_signature(&self, token: &Jwt<'_>) -> bool {
        let text = token.signed;
        let signature = &token.signature;
        let verified = match self {
            SigningKey::Sha256(mac) => mac.clone().chain_update(text).verify_slice(signature),
            SigningKey::Sha384(mac) => mac.clone().chain_update(text).verify_slice(signature),
            SigningKey::Sha512(mac) => mac.clone().chain_update(text).verify_slice(signature),
        };
        verified.is_ok()
    }
}

/// Encodes bytes in base64, as signing secrets are written in the settings and the replicated state.
pub fn encode_base64(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A 32-byte secret.
    const SECRET_32_BYTES: &str = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=";
    /// A 64-byte secret.
    const SECRET_64_BYTES: &str =
        "YWJjZGVmZ2hpamFiY2RlZmdoaWphYmNkZWZnaGlqYWJjZGVmZ2hpamFiY2RlZmdoaWphYmNkZWZnaGlqYWJjZA==";

    fn claims() -> Claims {
        Claims {
            user: "ann".into(),
            expires_s: 1_000,
            created: 7,
            issued: 9,
            password: None,
            cluster: None,
            console: None,
        }
    }

    #[test]
    fn token_round_trips_until_expiry() {
        let keys = TokenKeys::parse(SECRET_32_BYTES).unwrap();
        let token = keys.sign(&claims());
        assert_eq!(keys.verify_token(&token, 999), Ok(claims()));
        assert_eq!(keys.verify_token(&token, 1_000), Err(TokenError::Expired));
        for at in 0..token.len() {
            let mut changed = token.clone().into_bytes();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).unwrap();
            // The last base64 character of a JWT segment contains unused bits, so changing it may leave the token
            // valid.
            let is_the_same = keys.verify_token(&changed, 0) == Ok(claims());
            assert!(!is_the_same || at + 1 == token.len(), "letter {at}");
        }
    }

    /// Tokens must stay compatible with nodes of other versions. The signatures were computed with Python's `hmac`.
    #[test]
    fn token_format_is_stable() {
        for (length, header, signature) in [
            (
                32,
                "eyJ0eXAiOiJKV1QiLCJhbGciOiJIUzI1NiJ9",
                "4Zxb5cclWZ7HZg1UD_qkzmZVv0VAJ-bpQjEUWHvHRKc",
            ),
            (
                48,
                "eyJ0eXAiOiJKV1QiLCJhbGciOiJIUzM4NCJ9",
                "Cvnwg7qFdudwCv6wrSptqssrW3OV9XMie60pEmPdNCZqHqwlsu_PQsRxyPXa6i_D",
            ),
            (
                64,
                "eyJ0eXAiOiJKV1QiLCJhbGciOiJIUzUxMiJ9",
                "wMabvhUipPfZSLX0pxv81gf7yut4TW7GVZBfIHOnmgyupFNlHzx_jUwVNsccb4UMHhTo2OMETzPwV_fllSjY0A",
            ),
        ] {
            let token = format!("{header}.eyJzdWIiOiJhbm4iLCJleHAiOjEwMDAsInVpZCI6NywiYXQiOjl9.{signature}");
            let keys = TokenKeys::parse(&encode_base64(&vec![7; length])).unwrap();
            assert_eq!(keys.sign(&claims()), token);
            assert_eq!(keys.verify_token(&token, 0), Ok(claims()));
            let cut = &token[..token.len() - signature.len() + 8];
            assert_eq!(keys.verify_token(cut, 0), Err(TokenError::Signature));
        }
    }

    #[test]
    fn first_secret_signs_and_all_verify() {
        let old = TokenKeys::parse(SECRET_32_BYTES).unwrap();
        let new = TokenKeys::parse(SECRET_64_BYTES).unwrap();
        let both = TokenKeys::parse(&format!("{SECRET_64_BYTES}, {SECRET_32_BYTES}")).unwrap();
        assert_eq!(both.verify_token(&old.sign(&claims()), 0), Ok(claims()));
        assert_eq!(new.verify_token(&both.sign(&claims()), 0), Ok(claims()));
        assert_eq!(
            old.verify_token(&both.sign(&claims()), 0),
            Err(TokenError::Malformed)
        );
    }

    #[test]
    fn former_secret_is_accepted_until_expiry() {
        let mut keys = TokenKeys::parse(SECRET_64_BYTES).unwrap();
        keys.add_accepted_secret(SECRET_32_BYTES, 500);
        let token = TokenKeys::parse(SECRET_32_BYTES).unwrap().sign(&claims());
        assert_eq!(keys.verify_token(&token, 499), Ok(claims()));
        assert!(keys.verify_token(&token, 500).is_err());
    }

    /// Covers token forgery attacks known from other servers.
    #[test]
    fn forged_tokens_are_rejected() {
        let keys = TokenKeys::parse(SECRET_32_BYTES).unwrap();
        for forged in [
            "",
            "..",
            "garbage",
            // {"alg":"none"}
            "eyJhbGciOiJub25lIn0.eyJzdWIiOiJuYWNvcyIsImV4cCI6NDEwMjQ0NDgwMCwidWlkIjoxLCJhdCI6MX0.",
            "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJuYWNvcyIsImV4cCI6NDEwMjQ0NDgwMH0.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
        ] {
            assert!(keys.verify_token(forged, 0).is_err(), "{forged}");
        }
    }

    #[test]
    fn weak_secrets_are_rejected() {
        let why = |secret: &str| TokenKeys::parse(secret).map(|_keys| ()).unwrap_err();
        assert_eq!(why(""), KeyError::Encoding);
        assert_eq!(why("c2hvcnQ="), KeyError::Short);
        assert_eq!(why("no base64!"), KeyError::Encoding);
        assert_eq!(
            why("VGhpc0lzTXlDdXN0b21TZWNyZXRLZXkwMTIzNDU2Nzg="),
            KeyError::WellKnown
        );
        assert_eq!(
            why("SecretKey012345678901234567890123456789012345678901234567890123456789"),
            KeyError::WellKnown
        );
        assert_eq!(why(&format!("{SECRET_32_BYTES},")), KeyError::Encoding);
    }
}
