//! Compares secrets without revealing them through timing.

use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

/// Compares two secrets in constant time. Their digests are compared, so that different lengths do not end it early.
pub fn constant_time_eq(one: &str, other: &str) -> bool {
    Sha256::digest(one)[..].ct_eq(&Sha256::digest(other)[..]).into()
}
