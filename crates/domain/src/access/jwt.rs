//! Encoding and parsing of JSON Web Tokens (RFC 7515, 7519), issued by this cluster or by identity providers.
//!
//! IMPORTANT: this module does not verify signatures. The caller's verification key determines the algorithm; the
//! token's header never does. Otherwise an attacker could forge a token by specifying the algorithm `none`, or `HS256`
//! with a public key as the secret.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

/// Maximum length of a token, in bytes.
const JWT_BYTES_MAX: usize = 64 << 10;

/// A token whose signature has not been verified.
#[derive(Debug)]
pub struct Jwt<'t> {
    /// The header, which describes the signature.
    pub header: JwtHeader,
    /// The signed bytes: the encoded header and claims.
    pub signed: &'t [u8],
    /// The decoded signature.
    pub signature: Vec<u8>,
    claims: &'t str,
}

/// The header of a token.
#[derive(Debug, Deserialize)]
pub struct JwtHeader {
    /// Signature algorithm.
    pub alg: String,
    /// Key ID.
    pub kid: Option<String>,
    /// Token type.
    pub typ: Option<String>,
    /// Critical extensions, which a recipient must understand. None is supported.
    crit: Option<IgnoredAny>,
}

impl<'t> Jwt<'t> {
    /// Splits a token into its parts. `None` if the string is not a token.
    pub fn parse(token: &'t str) -> Option<Jwt<'t>> {
        if token.len() > JWT_BYTES_MAX {
            return None;
        }
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let header: JwtHeader = decode_json_part(header)?;
        (header.crit.is_none() && !claims.contains('.')).then_some(Jwt {
            header,
            signed: signed.as_bytes(),
            signature: URL_SAFE_NO_PAD.decode(signature).ok()?,
            claims,
        })
    }

    /// Deserializes the claims. `None` if they do not match `T`.
    pub fn claims<T: DeserializeOwned>(&self) -> Option<T> {
        decode_json_part(self.claims)
    }
}

/// Encodes a token. `sign` must sign its input with `algorithm`.
pub(super) fn encode(algorithm: &str, claims: &impl Serialize, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let header = format!(r#"{{"typ":"JWT","alg":"{algorithm}"}}"#);
    let claims = serde_json::to_string(claims).expect("strings and numbers always serialize to JSON");
    let signed = [header, claims]
        .map(|part| URL_SAFE_NO_PAD.encode(part))
        .join(".");
    let signature = URL_SAFE_NO_PAD.encode(sign(signed.as_bytes()));
    format!("{signed}.{signature}")
}

fn decode_json_part<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}
