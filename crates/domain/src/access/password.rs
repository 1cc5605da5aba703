//! Passwords and their hashes. Hashing uses bcrypt, as in Nacos.

use std::fmt;

use sha2::{Digest, Sha256};

/// The bcrypt cost of a new password hash, as a power of two: about 50 ms on one core. Nacos uses the same
/// value.
const BCRYPT_COST: u32 = 10;

/// Maximum bcrypt cost of an imported password hash: about a second on one core.
const IMPORTED_COST_MAX: u32 = 14;

/// Maximum length of a password in bytes. bcrypt ignores additional bytes, so longer passwords are rejected instead of
/// being truncated silently.
const PASSWORD_BYTES_MAX: usize = 72;

/// Minimum length of a new password in characters.
const PASSWORD_CHARS_MIN: usize = 8;

/// Passwords that are always rejected: the defaults of Nacos and r-nacos, and the most common guesses.
const WELL_KNOWN_PASSWORDS: &[&str] = &[
    "nacos",
    "admin",
    "password",
    "12345678",
    "123456789",
    "1234567890",
    "qwertyuiop",
    "password1",
    "nacosnacos",
    "adminadmin",
];

/// Passwords of the accounts in public SQL files. Older versions of Nacos and r-nacos also use the username.
const PUBLIC_PASSWORDS: [&str; 2] = ["nacos", "123456"];

/// A bcrypt hash. It must never be displayed or logged.
#[derive(Clone, PartialEq, Eq)]
pub struct PasswordHash(Box<str>);

/// Reason why a password cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    /// The password is empty or contains only whitespace.
    #[error("the password is empty")]
    Empty,
    /// The password is longer than bcrypt supports.
    #[error("the password is longer than {PASSWORD_BYTES_MAX} bytes")]
    TooLong,
    /// The password has fewer than 8 characters.
    #[error("the password is shorter than {PASSWORD_CHARS_MIN} characters")]
    TooShort,
    /// The password is well known.
    #[error("the password is too common")]
    WellKnown,
    /// The hash is invalid or unsupported.
    #[error("the password hash must be a bcrypt hash with a cost of at most {IMPORTED_COST_MAX}")]
    Hash,
    /// The operating system returned no random numbers.
    #[error("failed to get random bytes from the system to hash the password")]
    NoRandom,
}

impl PasswordHash {
    /// Hashes a password. Takes about 50 ms of CPU time.
    ///
    /// # Errors
    /// The password is empty or too long.
    pub fn from_password(password: &str) -> Result<PasswordHash, PasswordError> {
        PasswordHash::check_password_length(password)?;
        let cost = crate::test_timers::select(BCRYPT_COST, 4);
        let hash = bcrypt::hash(password, cost).map_err(|_cause| PasswordError::NoRandom)?;
        Ok(PasswordHash(hash.into()))
    }

    /// Checks whether a password can be hashed.
    ///
    /// # Errors
    /// The password is empty or too long.
    pub fn check_password_length(password: &str) -> Result<(), PasswordError> {
        if password.trim().is_empty() {
            return Err(PasswordError::Empty);
        }
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(PasswordError::TooLong);
        }
        Ok(())
    }

    /// Wraps an existing hash created by this server or by Nacos.
    pub fn from_stored_hash(hash: &str) -> PasswordHash {
        PasswordHash(hash.into())
    }

    /// A placeholder that matches no password.
    pub fn placeholder() -> PasswordHash {
        PasswordHash(Box::default())
    }

    /// Validates a password hash that is imported from another registry.
    ///
    /// # Errors
    /// The value is not a bcrypt hash, or its cost would make logins too slow.
    pub fn from_imported_hash(hash: &str) -> Result<PasswordHash, PasswordError> {
        let parts: Result<bcrypt::HashParts, _> = hash.parse();
        match parts {
            Ok(parts) if parts.get_cost() <= IMPORTED_COST_MAX => Ok(PasswordHash(hash.into())),
            _ => Err(PasswordError::Hash),
        }
    }

    /// Returns the hash string, for storage.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// A number that changes with each new password. Neither the hash nor the password can be derived from it.
    pub fn fingerprint(&self) -> u64 {
        let digest = Sha256::digest(self.0.as_bytes());
        let first = digest.iter().take(8);
        first.fold(0, |number, byte| number << 8 | u64::from(*byte))
    }

    /// Returns whether this is the hash of `password`. Takes as long as hashing. An invalid hash matches no password.
    pub fn verify(&self, password: &str) -> bool {
        password.len() <= PASSWORD_BYTES_MAX && bcrypt::verify(password, &self.0).unwrap_or(false)
    }

    /// Returns whether anyone can guess the password of the user with this name, because it is a published default.
    /// Takes three times as long as hashing.
    pub fn is_publicly_known(&self, user: &str) -> bool {
        self.verify(user) || PUBLIC_PASSWORDS.iter().any(|password| self.verify(password))
    }

    /// Checks whether a new password is strong enough, before it is hashed.
    ///
    /// # Errors
    /// The password is too easy to guess.
    pub fn check_password_strength(password: &str) -> Result<(), PasswordError> {
        if password.chars().count() < PASSWORD_CHARS_MIN {
            return Err(PasswordError::TooShort);
        }
        let is_known = WELL_KNOWN_PASSWORDS
            .iter()
            .any(|known| known.eq_ignore_ascii_case(password));
        if is_known {
            Err(PasswordError::WellKnown)
        } else {
            Ok(())
        }
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_verify_and_are_redacted() {
        let hash = PasswordHash::from_password("correct horse").unwrap();
        assert!(hash.verify("correct horse") && !hash.verify("correct horse "));
        assert!(hash.0.starts_with("$2b$10$"), "the default cost");
        assert_eq!(format!("{hash:?}"), "***");
        assert!(!PasswordHash::from_stored_hash("no hash").verify("no hash"));
        assert!(!PasswordHash::placeholder().verify(""));
        // Created by a Nacos server for the password `nacos`.
        let theirs =
            PasswordHash::from_stored_hash("$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu");
        assert!(theirs.verify("nacos") && !theirs.verify("Nacos"));
    }

    #[test]
    fn imported_hashes_are_validated() {
        let theirs = "$2b$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";
        assert!(PasswordHash::from_imported_hash(theirs).is_ok_and(|hash| hash.verify("nacos")));
        for wrong in ["", "nacos", &theirs[1..], &theirs.replace("$10$", "$31$")] {
            assert_eq!(
                PasswordHash::from_imported_hash(wrong),
                Err(PasswordError::Hash),
                "{wrong}"
            );
        }
    }

    #[test]
    fn overlong_and_weak_passwords_are_rejected() {
        assert_eq!(
            PasswordHash::from_password(&"x".repeat(73)),
            Err(PasswordError::TooLong)
        );
        assert_eq!(PasswordHash::from_password(" "), Err(PasswordError::Empty));
        assert_eq!(
            PasswordHash::check_password_strength("short"),
            Err(PasswordError::TooShort)
        );
        assert_eq!(
            PasswordHash::check_password_strength("PassWord1"),
            Err(PasswordError::WellKnown)
        );
        assert_eq!(
            PasswordHash::check_password_strength("a sentence of one's own"),
            Ok(())
        );
    }
}
