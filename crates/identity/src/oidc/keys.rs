//! The keys with which a provider signs tokens (RFC 7517), and the signatures (RFC 7518).
//!
//! IMPORTANT: the key determines the allowed algorithms, never the token. Otherwise an attacker could forge a token by
//! specifying `none`, or `HS256` with the public key as the secret.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{
    self, EcdsaVerificationAlgorithm, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde::Deserialize;

use domain::access::Jwt;

/// Maximum number of signing keys of a provider.
const KEYS_MAX: usize = 100;

/// Length of the shortest RSA key that `ring` accepts, in bytes.
const MODULUS_BYTES_MIN: usize = 256;

/// A signature verification algorithm, and the type of key that it needs.
#[derive(Clone, Copy)]
enum SignatureScheme {
    Rsa(&'static RsaParameters),
    /// ECDSA, with the name of the curve.
    Ecdsa(&'static str, &'static EcdsaVerificationAlgorithm),
    Ed25519,
}

impl SignatureScheme {
    fn from_algorithm(algorithm: &str) -> Option<SignatureScheme> {
        Some(match algorithm {
            "RS256" => SignatureScheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => SignatureScheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => SignatureScheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => SignatureScheme::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => SignatureScheme::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => SignatureScheme::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => SignatureScheme::Ecdsa("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => SignatureScheme::Ecdsa("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "EdDSA" | "Ed25519" => SignatureScheme::Ed25519,
            _ => return None,
        })
    }
}

/// True if signatures with this algorithm can be verified.
pub(super) fn is_supported_algorithm(algorithm: &str) -> bool {
    SignatureScheme::from_algorithm(algorithm).is_some()
}

/// The signing keys of a provider.
#[derive(Debug, Default)]
pub(super) struct SigningKeys(Vec<SigningKey>);

struct SigningKey {
    id: Option<String>,
    public: PublicKey,
}

enum PublicKey {
    /// An RSA key, which the provider may have restricted to one algorithm.
    Rsa {
        components: RsaPublicKeyComponents<Vec<u8>>,
        algorithm: Option<String>,
    },
    Ecdsa {
        curve: String,
        point: Vec<u8>,
    },
    Ed25519(Vec<u8>),
}

/// A signing key as the provider publishes it (JWK).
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

impl SigningKeys {
    /// Parses the signing keys of a key set, and skips other keys. `None` if the input is not a key set.
    pub(super) fn parse(text: &[u8]) -> Option<SigningKeys> {
        let set: KeySet = serde_json::from_slice(text).ok()?;
        let keys = set
            .keys
            .into_iter()
            .take(KEYS_MAX)
            .filter_map(|key| SigningKey::from_jwk(serde_json::from_value(key).ok()?));
        Some(SigningKeys(keys.collect()))
    }

    /// True if there is a key with this ID. A token may omit the key ID.
    pub(super) fn contains_key_id(&self, id: Option<&str>) -> bool {
        self.keys_matching_id(id).next().is_some()
    }

    /// True if the token was signed by a key with the ID that the token specifies.
    pub(super) fn verify_signature(&self, token: &Jwt<'_>) -> bool {
        self.keys_matching_id(token.header.kid.as_deref())
            .any(|key| key.public.verify_signature(token))
    }

    fn keys_matching_id(&self, id: Option<&str>) -> impl Iterator<Item = &SigningKey> {
        self.0
            .iter()
            .filter(move |key| id.is_none() || key.id.as_deref() == id)
    }
}

impl SigningKey {
    fn from_jwk(published: Jwk) -> Option<SigningKey> {
        if published.purpose.is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let number = |text: Option<String>| URL_SAFE_NO_PAD.decode(text?.trim_end_matches('=')).ok();
        let public = match (&*published.kty, published.crv.as_deref()) {
            ("RSA", _) if published.alg.as_deref().is_none_or(is_supported_algorithm) => PublicKey::Rsa {
                components: RsaPublicKeyComponents {
                    n: Some(strip_leading_zeros(number(published.n)?))
                        .filter(|n| n.len() >= MODULUS_BYTES_MIN)?,
                    e: strip_leading_zeros(number(published.e)?),
                },
                algorithm: published.alg,
            },
            ("EC", Some(curve @ ("P-256" | "P-384"))) => PublicKey::Ecdsa {
                curve: curve.to_owned(),
                point: [&[4][..], &number(published.x)?, &number(published.y)?].concat(),
            },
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
    fn verify_signature(&self, token: &Jwt<'_>) -> bool {
        let algorithm = &token.header.alg;
        let text = token.signed;
        let result = match (self, SignatureScheme::from_algorithm(algorithm)) {
            (
                PublicKey::Rsa {
                    components,
                    algorithm: only,
                },
                Some(SignatureScheme::Rsa(parameters)),
            ) if only.as_ref().is_none_or(|only| only == algorithm) => {
                components.verify(parameters, text, &token.signature)
            }
            (PublicKey::Ecdsa { curve, point }, Some(SignatureScheme::Ecdsa(wanted, parameters)))
                if curve == wanted =>
            {
                UnparsedPublicKey::new(parameters, point).verify(text, &token.signature)
            }
            (PublicKey::Ed25519(point), Some(SignatureScheme::Ed25519)) => {
                UnparsedPublicKey::new(&signature::ED25519, point).verify(text, &token.signature)
            }
            _ => return false,
        };
        result.is_ok()
    }
}

/// Strips the leading zeros of a number, which `ring` rejects.
fn strip_leading_zeros(number: Vec<u8>) -> Vec<u8> {
    let begin = number.iter().position(|byte| *byte != 0).unwrap_or(number.len());
    number.get(begin..).unwrap_or_default().to_vec()
}
