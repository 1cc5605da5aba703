//! API tokens for scripts and tools that cannot log in every few hours: Prometheus, CI, cron jobs.
//!
//! The token itself is shown only once; the server stores its hash. A simple hash is enough, because a token
//! consists of 32 random bytes and cannot be recovered from the hash.

use std::fmt;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

/// Prefix of all tokens, so that users and secret scanners can recognise them.
const API_TOKEN_PREFIX: &str = "rnacos_";

/// SHA-256 of a token.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TokenHash(pub [u8; 32]);

impl fmt::Debug for TokenHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenHash(***)")
    }
}

impl TokenHash {
    /// Hashes a token sent by a client; `None` if the string is not an API token.
    pub fn from_token(token: &str) -> Option<TokenHash> {
        token
            .starts_with(API_TOKEN_PREFIX)
            .then(|| TokenHash(Sha256::digest(token).into()))
    }

    /// Decodes a stored hash.
    pub fn from_stored_bytes(bytes: &[u8]) -> Option<TokenHash> {
        bytes.try_into().ok().map(TokenHash)
    }
}

/// Returns the user name that represents the API token `name`, for example in the audit log.
pub(super) fn token_user_name(name: &str) -> String {
    format!("{TOKEN_USER_PREFIX}{name}")
}

/// Extracts the token name from the user name of a token; empty for a regular user.
pub fn token_name_from_user_name(named: &str) -> &str {
    named.strip_prefix(TOKEN_USER_PREFIX).unwrap_or_default()
}

const TOKEN_USER_PREFIX: &str = "token ";

/// Generates a random API token.
pub fn new_token() -> String {
    format!(
        "{API_TOKEN_PREFIX}{}",
        URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
    )
}

/// The stored data of an API token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiToken {
    /// Hash of the token. The token itself is not stored.
    pub hash: TokenHash,
    /// The role whose permissions the token has.
    pub role: Arc<str>,
    /// Expiry time, as Unix time in milliseconds.
    pub expires_ms: i64,
    /// Creation time, as Unix time in milliseconds.
    pub created_ms: i64,
    /// The user who created the token.
    pub creator: Arc<str>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_unique_and_recognised_by_prefix() {
        let one = new_token();
        let other = new_token();
        assert_eq!(one.len(), API_TOKEN_PREFIX.len() + 43);
        assert_ne!(TokenHash::from_token(&one), TokenHash::from_token(&other));
        assert_eq!(TokenHash::from_token(&one), TokenHash::from_token(&one.clone()));
        assert_eq!(TokenHash::from_token("eyJhbGciOiJIUzI1NiJ9.e30.x"), None);
        assert_eq!(TokenHash::from_stored_bytes(&[0; 31]), None);
    }
}
