//! Login tokens: JSON web tokens, signed with a secret known to all nodes.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use jsonwebtoken::crypto::{CryptoProvider, JwtSigner, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::{Error as JwtError, ErrorKind};
use jsonwebtoken::signature::{self, Signer, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, decode, encode};
use serde::{Deserialize, Serialize};
use sha2::{Sha256, Sha384, Sha512};

use super::renewal::ConsoleLogin;

/// Minimum length of a secret in bytes.
const SECRET_BYTES_MIN: usize = 32;

/// Secrets from the documentation and old default settings of Nacos. Anyone could sign tokens with them.
const WELL_KNOWN: &[&[u8]] = &[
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
    /// Time of expiry, seconds since the epoch.
    #[serde(rename = "exp")]
    pub expires_s: u64,
    /// Log index at which the user was created, see [`super::User::created`].
    #[serde(rename = "uid")]
    pub created: u64,
    /// Log index applied by the node at the time of the login. The token is invalid if it is below
    /// [`super::User::tokens_since`].
    #[serde(rename = "at")]
    pub issued: u64,
    /// Name of the cluster that issued it, as in [`super::TokenSecrets`]. `None`: not known.
    #[serde(rename = "cl", default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Box<str>>,
    /// Set in tokens of the web console. Others are never renewed.
    #[serde(rename = "con", default, skip_serializing_if = "Option::is_none")]
    pub console: Option<ConsoleLogin>,
}

/// Reason why a token is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The text is not a token.
    #[error("token invalid!")]
    Malformed,
    /// The signature is wrong.
    #[error("Invalid signature")]
    Signature,
    /// The token has expired.
    #[error("token expired!")]
    Expired,
}

/// Reason why a secret cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// It is not valid base64.
    #[error("the secret is not base64 text (make one with: openssl rand -base64 32)")]
    Encoding,
    /// It is too short and could be guessed.
    #[error("the secret is shorter than {SECRET_BYTES_MIN} bytes (make one with: openssl rand -base64 32)")]
    Short,
    /// It is publicly known.
    #[error(
        "the secret is one from the documentation of Nacos: anybody can sign tokens with it (make one with: openssl rand -base64 32)"
    )]
    WellKnown,
}

/// The secrets of a cluster. The first one signs new tokens; tokens signed with any of them are accepted.
pub struct TokenKeys {
    signs: EncodingKey,
    header: Header,
    accepted: Vec<Accepted>,
    /// The secrets in base64, as they were given.
    secrets: Vec<Box<str>>,
}

struct Accepted {
    key: DecodingKey,
    validation: Validation,
    /// Time from which on the key is not accepted any more, seconds since the epoch.
    until_s: u64,
}

impl TokenKeys {
    /// Reads secrets in base64, separated by commas.
    ///
    /// # Errors
    /// One of them cannot be used.
    pub fn parse(secrets: &str) -> Result<TokenKeys, KeyError> {
        // The provider is global; only the first call installs it.
        let _already_there = PROVIDER.install_default();
        let secrets: Vec<Box<str>> = secrets.split(',').map(|secret| secret.trim().into()).collect();
        let mut keys = secrets.iter().map(|secret| SigningKey::parse(secret));
        let first = keys.next().unwrap_or(Err(KeyError::Short))?;
        let mut accepted = vec![first.accepts(u64::MAX)?];
        for key in keys {
            accepted.push(key?.accepts(u64::MAX)?);
        }
        Ok(TokenKeys {
            header: Header::new(first.algorithm),
            signs: first.key,
            accepted,
            secrets,
        })
    }

    /// The secrets in base64. The first one signs.
    pub fn secrets(&self) -> &[Box<str>] {
        &self.secrets
    }

    /// Accepts a further secret until a time, in seconds since the epoch. A secret that cannot be used is left out.
    pub fn accept(&mut self, secret: &str, until_s: u64) {
        if let Ok(accepted) = SigningKey::parse(secret).and_then(|key| key.accepts(until_s)) {
            self.accepted.push(accepted);
        }
    }

    /// Makes a token with these claims.
    pub fn sign(&self, claims: &Claims) -> String {
        encode(&self.header, claims, &self.signs).expect("text and numbers can be written as JSON and signed")
    }

    /// Verifies a token and returns its claims.
    ///
    /// # Errors
    /// See [`TokenError`].
    pub fn read(&self, token: &str, now_s: u64) -> Result<Claims, TokenError> {
        let mut why = TokenError::Malformed;
        for accepted in self.accepted.iter().filter(|accepted| now_s < accepted.until_s) {
            match decode::<Claims>(token, &accepted.key, &accepted.validation) {
                Ok(token) if token.claims.expires_s > now_s => return Ok(token.claims),
                Ok(_) => return Err(TokenError::Expired),
                Err(error) if matches!(error.kind(), ErrorKind::InvalidSignature) => {
                    why = TokenError::Signature
                }
                Err(_) => {}
            }
        }
        Err(why)
    }
}

impl fmt::Debug for TokenKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

struct SigningKey {
    key: EncodingKey,
    algorithm: Algorithm,
}

impl SigningKey {
    fn parse(secret: &str) -> Result<SigningKey, KeyError> {
        if WELL_KNOWN.contains(&secret.as_bytes()) {
            return Err(KeyError::WellKnown);
        }
        let key = EncodingKey::from_base64_secret(secret).map_err(|_cause| KeyError::Encoding)?;
        let bytes = key.as_bytes();
        if WELL_KNOWN.contains(&bytes) {
            return Err(KeyError::WellKnown);
        }
        // Nacos chooses the algorithm by the length of the secret in the same way.
        let algorithm = match bytes.len() {
            0..SECRET_BYTES_MIN => return Err(KeyError::Short),
            SECRET_BYTES_MIN..48 => Algorithm::HS256,
            48..64 => Algorithm::HS384,
            _ => Algorithm::HS512,
        };
        Ok(SigningKey { key, algorithm })
    }

    fn accepts(&self, until_s: u64) -> Result<Accepted, KeyError> {
        let key = DecodingKey::from_secret(self.key.as_bytes()).map_err(|_cause| KeyError::Encoding)?;
        let mut validation = Validation::new(self.algorithm);
        // The expiry is checked below with the time given by the caller.
        validation.validate_exp = false;
        Ok(Accepted {
            key,
            validation,
            until_s,
        })
    }
}

/// Encodes bytes in base64, as secrets are written in the settings and the replicated state.
pub fn encoded(bytes: &[u8]) -> String {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    BASE64_STANDARD.encode(bytes)
}

/// HMAC functions for `jsonwebtoken`. Its built-in providers would add RSA and elliptic curves as dependencies.
static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: |algorithm, key| Ok(Box::new(Signature::new(*algorithm, key.as_bytes())?)),
    verifier_factory: |algorithm, key| Ok(Box::new(Signature::new(*algorithm, key.try_get_as_bytes()?)?)),
    key_utils: KeyUtils::new_unimplemented(),
};

enum Signature {
    Sha256(Hmac<Sha256>),
    Sha384(Hmac<Sha384>),
    Sha512(Hmac<Sha512>),
}

impl Signature {
    fn new(algorithm: Algorithm, key: &[u8]) -> Result<Signature, JwtError> {
        let unusable = |_cause| JwtError::from(ErrorKind::InvalidKeyFormat);
        Ok(match algorithm {
            Algorithm::HS256 => Signature::Sha256(Hmac::new_from_slice(key).map_err(unusable)?),
            Algorithm::HS384 => Signature::Sha384(Hmac::new_from_slice(key).map_err(unusable)?),
            Algorithm::HS512 => Signature::Sha512(Hmac::new_from_slice(key).map_err(unusable)?),
            _ => return Err(ErrorKind::InvalidAlgorithm.into()),
        })
    }

    fn algorithm(&self) -> Algorithm {
        match self {
            Signature::Sha256(_) => Algorithm::HS256,
            Signature::Sha384(_) => Algorithm::HS384,
            Signature::Sha512(_) => Algorithm::HS512,
        }
    }
}

impl Signer<Vec<u8>> for Signature {
    fn try_sign(&self, message: &[u8]) -> Result<Vec<u8>, signature::Error> {
        Ok(match self {
            Signature::Sha256(mac) => mac.clone().chain_update(message).finalize().into_bytes().to_vec(),
            Signature::Sha384(mac) => mac.clone().chain_update(message).finalize().into_bytes().to_vec(),
            Signature::Sha512(mac) => mac.clone().chain_update(message).finalize().into_bytes().to_vec(),
        })
    }
}

impl Verifier<Vec<u8>> for Signature {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> Result<(), signature::Error> {
        // Constant time, whatever the signature is.
        let verified = match self {
            Signature::Sha256(mac) => mac.clone().chain_update(message).verify_slice(signature),
            Signature::Sha384(mac) => mac.clone().chain_update(message).verify_slice(signature),
            Signature::Sha512(mac) => mac.clone().chain_update(message).verify_slice(signature),
        };
        verified.map_err(|_cause| signature::Error::new())
    }
}

impl JwtSigner for Signature {
    fn algorithm(&self) -> Algorithm {
        self.algorithm()
    }
}

impl JwtVerifier for Signature {
    fn algorithm(&self) -> Algorithm {
        self.algorithm()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 32 bytes.
    const ONE: &str = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=";
    /// 64 bytes.
    const OTHER: &str =
        "YWJjZGVmZ2hpamFiY2RlZmdoaWphYmNkZWZnaGlqYWJjZGVmZ2hpamFiY2RlZmdoaWphYmNkZWZnaGlqYWJjZA==";

    fn claims() -> Claims {
        Claims {
            user: "ann".into(),
            expires_s: 1_000,
            created: 7,
            issued: 9,
            cluster: None,
            console: None,
        }
    }

    #[test]
    fn a_token_comes_back_until_it_ends() {
        let keys = TokenKeys::parse(ONE).unwrap();
        let token = keys.sign(&claims());
        assert_eq!(keys.read(&token, 999), Ok(claims()));
        assert_eq!(keys.read(&token, 1_000), Err(TokenError::Expired));
        for at in 0..token.len() {
            let mut changed = token.clone().into_bytes();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).unwrap();
            // The last character of a part contains bits that are ignored, so changing it may leave the token valid.
            let is_the_same = keys.read(&changed, 0) == Ok(claims());
            assert!(!is_the_same || at + 1 == token.len(), "letter {at}");
        }
    }

    #[test]
    fn the_first_secret_signs_and_all_are_accepted() {
        let (old, new) = (TokenKeys::parse(ONE).unwrap(), TokenKeys::parse(OTHER).unwrap());
        let both = TokenKeys::parse(&format!("{OTHER}, {ONE}")).unwrap();
        assert_eq!(both.read(&old.sign(&claims()), 0), Ok(claims()));
        assert_eq!(new.read(&both.sign(&claims()), 0), Ok(claims()));
        assert_eq!(old.read(&both.sign(&claims()), 0), Err(TokenError::Malformed));
    }

    #[test]
    fn a_former_secret_is_accepted_until_its_time_is_over() {
        let mut keys = TokenKeys::parse(OTHER).unwrap();
        keys.accept(ONE, 500);
        let token = TokenKeys::parse(ONE).unwrap().sign(&claims());
        assert_eq!(keys.read(&token, 499), Ok(claims()));
        assert!(keys.read(&token, 500).is_err());
    }

    /// Attacks known from other servers.
    #[test]
    fn forged_tokens_are_refused() {
        let keys = TokenKeys::parse(ONE).unwrap();
        for forged in [
            "",
            "..",
            "garbage",
            // {"alg":"none"}
            "eyJhbGciOiJub25lIn0.eyJzdWIiOiJuYWNvcyIsImV4cCI6NDEwMjQ0NDgwMCwidWlkIjoxLCJhdCI6MX0.",
            "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJuYWNvcyIsImV4cCI6NDEwMjQ0NDgwMH0.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
        ] {
            assert!(keys.read(forged, 0).is_err(), "{forged}");
        }
    }

    #[test]
    fn secrets_that_can_be_guessed_are_refused() {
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
        assert_eq!(why(&format!("{ONE},")), KeyError::Encoding);
    }
}
