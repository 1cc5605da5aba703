//! The form of JSON web tokens (RFC 7515, 7519): those of this cluster, and those of identity providers.
//!
//! IMPORTANT: nothing here checks a signature. The caller's key decides how that is done, never the token. Otherwise a token
//! could name the algorithm `none`, or `HS256` with a public key as the secret, and anybody could sign it.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

/// Maximum length of a token, bytes.
const BYTES_MAX: usize = 64 << 10;

/// A token whose signature was not checked.
#[derive(Debug)]
pub struct Jwt<'t> {
    /// What it says of its signature.
    pub header: JwtHeader,
    /// The text that is signed.
    pub signed: &'t [u8],
    /// The signature.
    pub signature: Vec<u8>,
    claims: &'t str,
}

/// The header of a token.
#[derive(Debug, Deserialize)]
pub struct JwtHeader {
    /// Algorithm of the signature.
    pub alg: String,
    /// Id of the key.
    pub kid: Option<String>,
    /// Kind of the token.
    pub typ: Option<String>,
    /// Extensions that a reader must understand. This one understands none.
    crit: Option<IgnoredAny>,
}

impl<'t> Jwt<'t> {
    /// Splits a token into its parts. `None` if the text is not a token.
    pub fn parse(token: &'t str) -> Option<Jwt<'t>> {
        if token.len() > BYTES_MAX {
            return None;
        }
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let header: JwtHeader = decoded(header)?;
        (header.crit.is_none() && !claims.contains('.')).then_some(Jwt {
            header,
            signed: signed.as_bytes(),
            signature: URL_SAFE_NO_PAD.decode(signature).ok()?,
            claims,
        })
    }

    /// The claims. `None` if they do not have this form.
    pub fn claims<T: DeserializeOwned>(&self) -> Option<T> {
        decoded(self.claims)
    }
}

/// Makes a token. `sign` returns the signature of a text by this algorithm.
pub(super) fn encode(algorithm: &str, claims: &impl Serialize, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let header = format!(r#"{{"typ":"JWT","alg":"{algorithm}"}}"#);
    let claims = serde_json::to_string(claims).expect("strings and numbers always serialize to JSON");
    let signed = [header, claims]
        .map(|part| URL_SAFE_NO_PAD.encode(part))
        .join(".");
    let signature = URL_SAFE_NO_PAD.encode(sign(signed.as_bytes()));
    format!("{signed}.{signature}")
}

fn decoded<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}
