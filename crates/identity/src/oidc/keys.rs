//! The keys with which a provider signs tokens (RFC 7517), and the signatures (RFC 7518).
//!
//! IMPORTANT: the key decides which algorithms count, never the token. Otherwise a token could name `none`, or `HS256` with
//! the public key as the secret, and anybody could sign it.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ED25519, RSA_PKCS1_2048_8192_SHA256, RSA_PSS_2048_8192_SHA256,
    RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde::Deserialize;

use domain::access::Jwt;

/// Maximum number of keys of a provider.
const KEYS_MAX: usize = 100;

/// The keys of a provider.
#[derive(Debug, Default)]
pub(super) struct Keys(Vec<SigningKey>);

struct SigningKey {
    id: Option<String>,
    public: PublicKey,
}

enum PublicKey {
    /// The provider may have set one of the two algorithms.
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
        only: Option<RsaKind>,
    },
    P256(Vec<u8>),
    Ed25519(Vec<u8>),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum RsaKind {
    Pkcs1,
    Pss,
}

/// A key as the provider publishes it.
#[derive(Deserialize)]
struct Jwk {
    kty: String,
    kid: Option<String>,
    #[serde(rename = "use")]
    purpose: Option<String>,
    alg: Option<String>,
    crv: Option<String>,
    n: Option<String>,
    e: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<serde_json::Value>,
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SigningKey")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl Keys {
    /// Reads the keys that sign, and leaves out those of other kinds. `None` if the text is not a set of keys.
    pub(super) fn parse(text: &[u8]) -> Option<Keys> {
        let set: KeySet = serde_json::from_slice(text).ok()?;
        let keys = set
            .keys
            .into_iter()
            .take(KEYS_MAX)
            .filter_map(|key| SigningKey::of(serde_json::from_value(key).ok()?));
        Some(Keys(keys.collect()))
    }

    /// True if there is a key with this id. A token may name none.
    pub(super) fn has(&self, id: Option<&str>) -> bool {
        self.with(id).next().is_some()
    }

    /// True if one of the keys with the id that the token names has signed it.
    pub(super) fn have_signed(&self, token: &Jwt<'_>) -> bool {
        self.with(token.header.kid.as_deref()).any(|key| {
            key.public
                .has_signed(&token.header.alg, token.signed, &token.signature)
        })
    }

    fn with(&self, id: Option<&str>) -> impl Iterator<Item = &SigningKey> {
        self.0
            .iter()
            .filter(move |key| id.is_none() || key.id.as_deref() == id)
    }
}

impl SigningKey {
    fn of(published: Jwk) -> Option<SigningKey> {
        if published.purpose.is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let number = |text: Option<String>| URL_SAFE_NO_PAD.decode(text?.trim_end_matches('=')).ok();
        let public = match (&*published.kty, published.crv.as_deref()) {
            ("RSA", _) => PublicKey::Rsa {
                modulus: without_zeros(number(published.n)?),
                exponent: without_zeros(number(published.e)?),
                only: match published.alg.as_deref() {
                    None => None,
                    Some("RS256") => Some(RsaKind::Pkcs1),
                    Some("PS256") => Some(RsaKind::Pss),
                    Some(_) => return None,
                },
            },
            ("EC", Some("P-256")) => {
                let point = [&[4][..], &number(published.x)?, &number(published.y)?].concat();
                PublicKey::P256(point)
            }
            ("OKP", Some("Ed25519")) => PublicKey::Ed25519(number(published.x)?),
            _ => return None,
        };
        Some(SigningKey {
            id: published.kid,
            public,
        })
    }
}

impl PublicKey {
    fn has_signed(&self, algorithm: &str, text: &[u8], signature: &[u8]) -> bool {
        let result = match (self, algorithm) {
            (
                PublicKey::Rsa {
                    modulus,
                    exponent,
                    only,
                },
                "RS256" | "PS256",
            ) => {
                let kind = if algorithm == "RS256" {
                    RsaKind::Pkcs1
                } else {
                    RsaKind::Pss
                };
                if only.is_some_and(|only| only != kind) {
                    return false;
                }
                let parameters = match kind {
                    RsaKind::Pkcs1 => &RSA_PKCS1_2048_8192_SHA256,
                    RsaKind::Pss => &RSA_PSS_2048_8192_SHA256,
                };
                let key = RsaPublicKeyComponents {
                    n: modulus,
                    e: exponent,
                };
                key.verify(parameters, text, signature)
            }
            (PublicKey::P256(point), "ES256") => {
                UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point).verify(text, signature)
            }
            (PublicKey::Ed25519(point), "EdDSA" | "Ed25519") => {
                UnparsedPublicKey::new(&ED25519, point).verify(text, signature)
            }
            _ => return false,
        };
        result.is_ok()
    }
}

/// A number without the zeros at its beginning, which `ring` refuses.
fn without_zeros(number: Vec<u8>) -> Vec<u8> {
    let begin = number.iter().position(|byte| *byte != 0).unwrap_or(number.len());
    number.get(begin..).unwrap_or_default().to_vec()
}
