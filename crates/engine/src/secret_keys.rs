//! The key file for secrets (`RNACOS_SECRETS_KEY_FILE`), and encryption with its keys.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use encoding_rs::UTF_8;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hmac;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::tls::Reloadable;
use domain::model::text::{InvalidText, reject_nul};
use domain::secret::{AUTH_TAG_BYTES, EncryptedValue, KeyFingerprint, SecretId};

/// Size of an encryption key, in bytes.
const KEY_BYTES: usize = 32;
/// Maximum size of a key file, in bytes. This is enough for more than 1,000 keys.
const FILE_BYTES_MAX: usize = 64 << 10;

/// The encryption keys of a node, in the order of the key file. It is empty without a key file.
#[derive(Debug, Default)]
pub struct KeyRing(Vec<Key>);

#[derive(Debug)]
struct Key {
    fingerprint: KeyFingerprint,
    cipher: LessSafeKey,
    /// Derives the secrets that sign login tokens.
    derivation: hmac::Key,
}

/// Reason why a key file cannot be used. The messages never quote the file.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// The file cannot be read.
    #[error("{0}")]
    Unreadable(#[from] io::Error),
    /// The file is too large to be a key file.
    #[error("the file is larger than {FILE_BYTES_MAX} bytes")]
    TooLarge,
    /// The file is not text.
    #[error("{0}")]
    Encoding(#[from] InvalidText),
    /// This line, starting at 1, is not a key.
    #[error("line {0} is not a key of {KEY_BYTES} bytes in base64; create one with `rnacos secret new-key`")]
    InvalidLine(usize),
    /// The file has only blank lines and comments.
    #[error("the file contains no key; create one with `rnacos secret new-key`")]
    Empty,
    /// The file is inside the data directory.
    #[error(
        "the file must be outside the data directory, because a copy of the directory would reveal all secrets"
    )]
    InDataDir,
}

/// Returns a random encryption key as a line of a key file.
pub fn generate_key() -> String {
    STANDARD.encode(rand::random::<[u8; KEY_BYTES]>())
}

/// Loads the key file that the setting names. With a leading `-`, a missing file is not an error, as in systemd units.
/// Blocks on disk I/O.
///
/// # Errors
/// The file is missing or invalid.
pub fn load(setting: Option<&str>, data_dir: &Path) -> Result<Reloadable<KeyRing>, KeyFileError> {
    let Some(setting) = setting else {
        return Reloadable::load(Vec::new(), || Ok(KeyRing::default()));
    };
    let is_optional = setting.starts_with('-');
    let data_dir = data_dir.to_owned();
    let path = PathBuf::from(setting.strip_prefix('-').unwrap_or(setting));
    Reloadable::load(vec![path.clone()], move || match read_file(&path, &data_dir) {
        Err(KeyFileError::Unreadable(error)) if is_optional && error.kind() == io::ErrorKind::NotFound => {
            Ok(KeyRing::default())
        }
        result => result,
    })
}

fn read_file(path: &Path, data_dir: &Path) -> Result<KeyRing, KeyFileError> {
    let path = path.canonicalize()?;
    if data_dir.canonicalize().is_ok_and(|dir| path.starts_with(dir)) {
        return Err(KeyFileError::InDataDir);
    }
    let mut text = Zeroizing::new(Vec::with_capacity(FILE_BYTES_MAX + 2));
    File::open(path)?
        .take(FILE_BYTES_MAX as u64 + 1)
        .read_to_end(&mut text)?;
    KeyRing::parse(&text)
}

impl KeyRing {
    /// Parses a key file: one key per line. Blank lines and lines that start with `#` are ignored.
    ///
    /// # Errors
    /// The file is invalid.
    pub fn parse(file: &[u8]) -> Result<KeyRing, KeyFileError> {
        if file.len() > FILE_BYTES_MAX {
            return Err(KeyFileError::TooLarge);
        }
        // Invalid bytes are harmless in a comment, and make any other line invalid.
        let text = Zeroizing::new(UTF_8.decode(file).0.into_owned());
        reject_nul(&text)?;

        let lines = (1..).zip(text.lines().map(str::trim_ascii));
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let keys = lines.map(|(number, line)| parse_key(line).ok_or(KeyFileError::InvalidLine(number)));
        let keys = keys.collect::<Result<Vec<_>, _>>()?;
        (!keys.is_empty())
            .then_some(KeyRing(keys))
            .ok_or(KeyFileError::Empty)
    }

    /// The fingerprints of the encryption keys, in the order of the file.
    pub fn fingerprints(&self) -> Vec<KeyFingerprint> {
        self.0.iter().map(|key| key.fingerprint).collect()
    }

    /// Whether the node has no encryption key.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the node has the encryption key with this fingerprint.
    pub fn contains(&self, fingerprint: KeyFingerprint) -> bool {
        self.key(fingerprint).is_some()
    }

    fn key(&self, fingerprint: KeyFingerprint) -> Option<&LessSafeKey> {
        self.0
            .iter()
            .find(|key| key.fingerprint == fingerprint)
            .map(|key| &key.cipher)
    }

    /// The token signing secret that each key derives from a salt, in base64. That of the last key in the file comes
    /// first.
    pub fn derive_token_secrets(&self, salt: &str) -> impl Iterator<Item = String> {
        let message = format!("rnacos token signing secret {salt}");
        let keys = self.0.iter().rev();
        keys.map(move |key| STANDARD.encode(hmac::sign(&key.derivation, message.as_bytes())))
    }

    /// Encrypts a value of a secret. `None` if this node does not have the encryption key.
    pub fn encrypt(&self, key: KeyFingerprint, id: &SecretId, value: &[u8]) -> Option<EncryptedValue> {
        let cipher = self.key(key)?;
        let nonce = rand::random();
        let mut buffer = Vec::with_capacity(value.len() + AUTH_TAG_BYTES);
        buffer.extend_from_slice(value);
        cipher
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(id.to_bytes()),
                &mut buffer,
            )
            .ok()?;
        Some(EncryptedValue {
            key,
            nonce,
            ciphertext: buffer.into(),
        })
    }

    /// Decrypts a value of a secret. `None` if this node does not have its encryption key, or if the value was altered
    /// or belongs to another secret.
    pub fn decrypt(&self, id: &SecretId, value: &EncryptedValue) -> Option<Zeroizing<Vec<u8>>> {
        let mut buffer = Zeroizing::new(value.ciphertext.to_vec());
        let nonce = Nonce::assume_unique_for_key(value.nonce);
        self.key(value.key)?
            .open_in_place(nonce, Aad::from(id.to_bytes()), &mut buffer)
            .ok()?;
        buffer.truncate(value.plaintext_len());
        Some(buffer)
    }
}

fn parse_key(line: &str) -> Option<Key> {
    let bytes = Zeroizing::new(STANDARD.decode(line).ok()?);
    Some(Key {
        fingerprint: KeyFingerprint(*Sha256::digest(&*bytes).first_chunk()?),
        cipher: LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &bytes).ok()?),
        derivation: hmac::Key::new(hmac::HMAC_SHA256, &bytes),
    })
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::seq::IndexedRandom;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use domain::model::NamespaceId;

    #[test]
    fn value_decrypts_only_with_its_key_and_name() {
        let ring = |text: &str| KeyRing::parse(text.as_bytes()).unwrap();
        let old = generate_key();
        let new = generate_key();
        let id = SecretId::new(&NamespaceId::new("prod"), "db");
        let value = ring(&old)
            .encrypt(ring(&old).fingerprints()[0], &id, b"hunter2")
            .unwrap();
        let both = ring(&format!("{old}\n{new}\n"));
        assert_eq!(**both.decrypt(&id, &value).unwrap(), *b"hunter2");
        assert!(ring(&new).decrypt(&id, &value).is_none());
        assert!(
            both.decrypt(&SecretId::new(&NamespaceId::new("test"), "db"), &value)
                .is_none()
        );
        assert!(
            both.decrypt(&SecretId::new(&id.namespace, "db2"), &value)
                .is_none()
        );
        assert_ne!(
            both.encrypt(value.key, &id, b"hunter2").unwrap().ciphertext,
            value.ciphertext
        );
    }

    #[test]
    fn utf16_needs_byte_order_mark_and_comments_may_have_any_encoding() {
        let key = generate_key();
        let fingerprints = |file: &[u8]| KeyRing::parse(file).map(|ring| ring.fingerprints());
        let expected = fingerprints(key.as_bytes()).unwrap();
        let utf16 = Vec::from_iter(
            format!("\u{feff}{key}\r\n")
                .encode_utf16()
                .flat_map(u16::to_le_bytes),
        );
        let gbk_comment = [b"# \xd6\xd0\n", key.as_bytes()].concat();

        assert_eq!(fingerprints(&utf16).unwrap(), expected);
        assert_eq!(fingerprints(&gbk_comment).unwrap(), expected);
        assert!(matches!(
            fingerprints(&utf16[2..]),
            Err(KeyFileError::Encoding(_))
        ));
    }

    #[test]
    fn random_files_yield_their_keys_or_first_invalid_line() {
        let invalid = [
            "hunter2",
            &STANDARD.encode([7; 16]),
            &STANDARD.encode([7; 33]),
            "key = value",
        ];
        for seed in 0..500 {
            let mut random = StdRng::seed_from_u64(seed);
            let mut text = ["", "\u{feff}"][seed as usize % 2].to_owned();
            let mut keys = 0;
            let mut first_invalid = None;
            for number in 1..random.random_range(1..8) {
                match random.random_range(0..10) {
                    0 => {
                        text.push_str(invalid.choose(&mut random).unwrap());
                        first_invalid.get_or_insert(number);
                    }
                    1..4 => text.push_str(["", "  ", "# a comment"].choose(&mut random).unwrap()),
                    _ => {
                        text.push_str(&STANDARD.encode(random.random::<[u8; KEY_BYTES]>()));
                        keys += 1;
                    }
                }
                text.push_str(["\n", "\r\n", " \n"].choose(&mut random).unwrap());
            }
            match KeyRing::parse(text.as_bytes()) {
                Ok(ring) => assert_eq!(
                    (ring.fingerprints().len(), first_invalid),
                    (keys, None),
                    "seed {seed}"
                ),
                Err(KeyFileError::InvalidLine(line)) => assert_eq!(Some(line), first_invalid, "seed {seed}"),
                Err(_) => assert_eq!((keys, first_invalid), (0, None), "seed {seed}"),
            }
        }
    }
}
