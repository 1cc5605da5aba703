//! The cluster token and the handshake proofs derived from it.
//!
//! A proof is an HMAC-SHA256 keyed with the cluster token. It covers a role label, the nonce of the called node and all
//! bytes exchanged. The caller and the called node use different labels, so that a node's own proof cannot be reflected
//! back to it. Both sides use fresh nonces, so that recorded proofs cannot be replayed.
//!
//! # Two tokens
//! During token rotation, nodes know both the new and the old token: `new,old`. A node authenticates with its first
//! token. If that is rejected, it tries the next one. A called node accepts all of its tokens. Two nodes can therefore communicate if they have any token
//! in common, regardless of the order in which nodes are restarted.

use std::fmt;
use std::sync::Arc;

use hmac::{Hmac, KeyInit, Mac};
use rand::Rng;
use sha2::Sha256;

use super::resolver::PeerResolver;
use crate::tls::peer::{ChannelBinding, PeerTls};

/// Random number that each of the two nodes generates for a single handshake.
pub(super) type Nonce = [u8; 32];
/// An HMAC that proves knowledge of the cluster token.
pub(super) type Proof = [u8; 32];

/// Minimum length of each cluster token in a comma-separated list. A string with a shorter part is treated as a
/// single token.
const LISTED_TOKEN_BYTES_MIN: usize = 8;

/// Maximum number of tokens in a list. A string with more parts is treated as a single token.
const LISTED_TOKENS_MAX: usize = 4;

/// The shared secrets of a cluster (RNACOS_CLUSTER_TOKEN), if there are any, and whether nodes use TLS
/// (RNACOS_PEER_TLS). Never printed.
#[derive(Clone, Default)]
pub struct ClusterToken {
    /// All accepted secrets, in the order in which they are tried. Empty without a token.
    secrets: Arc<[Arc<[u8]>]>,
    tls: Option<PeerTls>,
    pub(super) resolver: PeerResolver,
}

impl ClusterToken {
    /// Creates a token, or several if the string is a list. An empty string means no token.
    pub fn new(token: &str) -> ClusterToken {
        let single = || Vec::from_iter((!token.is_empty()).then_some(token));
        let secrets = split_token_list(token).unwrap_or_else(single);
        ClusterToken {
            secrets: secrets.iter().map(|secret| secret.as_bytes().into()).collect(),
            tls: None,
            resolver: PeerResolver::default(),
        }
    }

    /// Creates a node's token, and warns about a list that is treated as a single token.
    pub fn for_node(text: &str, tls: Option<PeerTls>) -> ClusterToken {
        if looks_like_invalid_token_list(text) {
            tracing::warn!(
                "RNACOS_CLUSTER_TOKEN contains a comma but is used as a single secret: a list such as NEW,OLD may have \
                 at most {LISTED_TOKENS_MAX} secrets, each with at least {LISTED_TOKEN_BYTES_MIN} characters"
            );
        }
        ClusterToken::for_cli_command(text, tls)
    }

    /// Creates the token of a CLI command.
    pub fn for_cli_command(text: &str, tls: Option<PeerTls>) -> ClusterToken {
        ClusterToken {
            tls,
            ..ClusterToken::new(text)
        }
    }

    /// Creates an empty token, with which only nodes on the same machine are accepted.
    pub fn unset() -> ClusterToken {
        ClusterToken::default()
    }

    /// Returns whether a cluster token is configured.
    pub fn is_set(&self) -> bool {
        !self.secrets.is_empty()
    }

    /// Number of tokens. More than one during token rotation.
    pub fn secret_count(&self) -> usize {
        self.secrets.len()
    }

    /// Returns whether the token at this index is being rotated out.
    pub(super) fn is_being_rotated_out(&self, place: usize) -> bool {
        (1..self.secret_count()).contains(&place)
    }

    /// The TLS settings for connections to other nodes; `None` for connections without TLS.
    pub(super) fn peer_tls(&self) -> Option<PeerTls> {
        self.tls
    }

    /// Indices of the secrets, in the order in which to try them.
    pub(super) fn secret_indices(&self) -> std::ops::Range<usize> {
        0..self.secrets.len().max(1)
    }

    /// Returns a copy of the token that contains only the secret at this index.
    pub(super) fn with_secret_at_index(&self, place: usize) -> ClusterToken {
        ClusterToken {
            secrets: self.secrets.get(place).cloned().into_iter().collect(),
            ..self.clone()
        }
    }

    /// Returns a token whose proofs are only valid within one TLS session, so that a man in the middle cannot relay
    /// them. Has no effect without a token.
    pub(super) fn bound_to_tls_session(&self, channel: Option<&ChannelBinding>) -> ClusterToken {
        let Some(channel) = channel else {
            return self.clone();
        };
        let bind = |secret: &Arc<[u8]>| {
            let bound = handshake_hmac(secret, TLS_BINDING_HMAC_LABEL, channel, &[], &[])
                .finalize()
                .into_bytes();
            bound.as_slice().into()
        };
        ClusterToken {
            secrets: self.secrets.iter().map(bind).collect(),
            ..self.clone()
        }
    }

    /// Computes the caller's HMAC proof of the cluster token, using the first secret.
    pub(super) fn caller_proof(&self, challenge: &Nonce, hello: &[u8]) -> Proof {
        handshake_hmac(self.first_secret(), CALLER_HMAC_LABEL, challenge, hello, &[])
            .finalize()
            .into_bytes()
            .into()
    }

    /// Verifies a caller's HMAC proof against each secret in constant time. Returns the index of the matching secret.
    pub(super) fn verify_caller_proof(
        &self,
        challenge: &Nonce,
        hello: &[u8],
        proof: &Proof,
    ) -> Option<usize> {
        let is_proved = |secret: &[u8]| {
            handshake_hmac(secret, CALLER_HMAC_LABEL, challenge, hello, &[])
                .verify_slice(proof)
                .is_ok()
        };
        if !self.is_set() {
            return is_proved(&[]).then_some(0);
        }
        self.secrets.iter().position(|secret| is_proved(secret))
    }

    /// Computes the server's HMAC proof of the cluster token, using the first secret. `hello` contains the caller's
    /// nonce.
    pub(super) fn server_proof(&self, challenge: &Nonce, hello: &[u8], response: &[u8]) -> Proof {
        handshake_hmac(self.first_secret(), SERVER_HMAC_LABEL, challenge, hello, response)
            .finalize()
            .into_bytes()
            .into()
    }

    /// Verifies the server's HMAC proof in constant time. The server must have used the same secret as this node, which
    /// is the first one.
    pub(super) fn verify_server_proof(
        &self,
        challenge: &Nonce,
        hello: &[u8],
        response: &[u8],
        proof: &Proof,
    ) -> bool {
        handshake_hmac(self.first_secret(), SERVER_HMAC_LABEL, challenge, hello, response)
            .verify_slice(proof)
            .is_ok()
    }

    /// Returns the HMAC key. Without a token it is empty and the proof provides no security; the node is then protected
    /// only by rejecting peers on other machines. Both cases share this code, so that the restriction is enforced in
    /// one place.
    fn first_secret(&self) -> &[u8] {
        self.secrets.first().map(|secret| &**secret).unwrap_or_default()
    }
}

fn handshake_hmac(
    key: &[u8],
    label: &[u8],
    challenge: &Nonce,
    hello: &[u8],
    response: &[u8],
) -> Hmac<Sha256> {
    let mut mac =
        Hmac::<Sha256>::new_from_slice(key).unwrap_or_else(|_| unreachable!("HMAC accepts any key length"));
    mac.update(label);
    mac.update(challenge);
    // Prefix the inputs with their lengths, so that different inputs never produce the same bytes.
    mac.update(&(hello.len() as u64).to_be_bytes());
    mac.update(hello);
    mac.update(&(response.len() as u64).to_be_bytes());
    mac.update(response);
    mac
}

impl fmt::Debug for ClusterToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_set() {
            "ClusterToken(set)"
        } else {
            "ClusterToken(unset)"
        })
    }
}

const CALLER_HMAC_LABEL: &[u8] = b"rnacos peer door 1, caller\0";
const TLS_BINDING_HMAC_LABEL: &[u8] = b"rnacos peer door 1, channel";
const SERVER_HMAC_LABEL: &[u8] = b"rnacos peer door 1, door\0\0\0";

/// 32 unpredictable bytes from a cryptographic generator seeded by the operating system.
pub(super) fn fresh_nonce() -> Nonce {
    let mut nonce = Nonce::default();
    rand::rng().fill_bytes(&mut nonce);
    nonce
}

/// Splits a list of tokens; `None` if the string is a single token.
fn split_token_list(text: &str) -> Option<Vec<&str>> {
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let parts: Vec<_> = parts.collect();
    let is_short = |part: &&str| part.len() < LISTED_TOKEN_BYTES_MIN;
    let has_valid_length = (1..=LISTED_TOKENS_MAX).contains(&parts.len());
    let is_list = text.contains(',') && has_valid_length && !parts.iter().any(is_short);
    is_list.then_some(parts)
}

/// Returns true if the string is treated as a single token but looks like a malformed token list.
fn looks_like_invalid_token_list(text: &str) -> bool {
    text.contains(',') && split_token_list(text).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proof_is_bound_to_role_nonce_and_payload() {
        let token = ClusterToken::new("a token");
        let nonce = fresh_nonce();
        let proof = token.caller_proof(&nonce, b"hello");
        let is_proof = |token: &ClusterToken, nonce: &Nonce, hello: &[u8], proof: &Proof| {
            token.verify_caller_proof(nonce, hello, proof).is_some()
        };
        assert!(is_proof(&token, &nonce, b"hello", &proof));
        assert!(!is_proof(&token, &fresh_nonce(), b"hello", &proof));
        assert!(!is_proof(&token, &nonce, b"hellp", &proof));
        assert!(!token.verify_server_proof(&nonce, b"hello", b"", &proof));
        assert!(!is_proof(&ClusterToken::new("another"), &nonce, b"hello", &proof));
        assert!(!is_proof(&ClusterToken::unset(), &nonce, b"hello", &proof));
        let here = token.bound_to_tls_session(Some(&[1; 32]));
        let there = token.bound_to_tls_session(Some(&[2; 32]));
        let bound = here.caller_proof(&nonce, b"hello");
        assert!(is_proof(&here, &nonce, b"hello", &bound));
        assert!(!is_proof(&there, &nonce, b"hello", &bound), "of another channel");
        assert!(!is_proof(&token, &nonce, b"hello", &bound));
        let response = token.server_proof(&nonce, b"hello", b"welcome");
        assert!(token.verify_server_proof(&nonce, b"hello", b"welcome", &response));
        assert!(!token.verify_server_proof(&nonce, b"hellow", b"elcome", &response));
    }

    #[test]
    fn only_a_valid_token_list_is_split() {
        let secrets = |text: &str| -> Vec<String> {
            let token = ClusterToken::new(text);
            let texts = token
                .secrets
                .iter()
                .map(|secret| String::from_utf8_lossy(secret).into_owned());
            texts.collect()
        };
        assert_eq!(secrets("new-secret, old-secret"), ["new-secret", "old-secret"]);
        assert_eq!(secrets("new-secret,"), ["new-secret"]);
        for single in [
            "a-secret",
            "a-secret,short",
            "short,a-secret",
            ",",
            "12345678,12345678,12345678,12345678,12345678",
        ] {
            assert_eq!(secrets(single), [single]);
            assert_eq!(
                looks_like_invalid_token_list(single),
                single.contains(','),
                "{single}"
            );
        }
        assert!(secrets("").is_empty());
        let counts = ["new-secret,old-secret", "new-secret,", "a-secret", ""]
            .map(|text| ClusterToken::new(text).secret_count());
        assert_eq!(counts, [2, 1, 1, 0]);
    }

    #[test]
    fn token_is_never_printed() {
        assert_eq!(format!("{:?}", ClusterToken::new("secret")), "ClusterToken(set)");
        assert!(!ClusterToken::new("").is_set());
    }
}
