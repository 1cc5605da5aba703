//! `domain::secret` and `engine::secret_keys`: secret references in config content, encryption key files, and stored
//! secrets.
//!
//! * The parser finds the same secret references as a naive search. Replacing each reference with itself leaves the
//!   content unchanged.
//! * Arbitrary bytes parse to an error or to a key file. Each encryption key in the file decrypts what it has
//!   encrypted.
//! * Arbitrary bytes decode to an error, or to a stored secret that round-trips.

use bytes::Bytes;
use domain::model::{NamespaceId, SecretPins};
use domain::secret::reference::{self, PREFIX};
use domain::secret::{Escape, SecretId, is_valid_name};
use domain::state::{decode_secret, encode_secret};
use engine::secret_keys::KeyRing;
use syntax::{Format, reference_position};

/// Runs each parser on the input.
pub fn check(data: &[u8]) {
    check_references(data);
    // Random bytes rarely contain the prefix of a secret reference, so replace each `$` with it.
    check_references(
        &data
            .split(|byte| *byte == b'$')
            .collect::<Vec<_>>()
            .join(PREFIX.as_bytes()),
    );
    if let Ok(keys) = KeyRing::parse(data) {
        let id = SecretId::new(&NamespaceId::default(), "a");
        for key in keys.fingerprints() {
            let encrypted = keys.encrypt(key, &id, data).expect("the key is available");
            assert_eq!(*keys.decrypt(&id, &encrypted).expect("the same key"), data);
        }
    }
    if let Ok(secret) = decode_secret(Bytes::copy_from_slice(data)) {
        assert_eq!(decode_secret(encode_secret(&secret)), Ok(secret));
    }
    let pins = SecretPins::parse(&String::from_utf8_lossy(data));
    assert_eq!(SecretPins::parse(&pins.to_string()), pins);
}

fn check_references(content: &[u8]) {
    let after_prefixes = (0..content.len()).filter_map(|at| content[at..].strip_prefix(PREFIX.as_bytes()));
    let expected: Vec<Option<&str>> = after_prefixes
        .map(|rest| {
            let name = &rest[..rest.iter().position(|byte| *byte == b'}')?];
            let name = ["|json", "|properties", "|xml"]
                .iter()
                .find_map(|it| name.strip_suffix(it.as_bytes()))
                .unwrap_or(name);
            std::str::from_utf8(name).ok().filter(|name| is_valid_name(name))
        })
        .collect();
    let found: Vec<_> = reference::find_all(content).collect();
    assert!(
        found
            .iter()
            .map(|one| one.name)
            .eq(expected.iter().flatten().copied())
    );
    assert_eq!(reference::is_in(content), !expected.is_empty());
    assert_eq!(
        reference::names(content).is_ok(),
        expected.iter().all(Option::is_some)
    );
    let text = String::from_utf8_lossy(content);
    for format in Format::ALL {
        for (_, place) in reference_position::find_all(format, &text).into_iter().take(4) {
            let _must_not_panic = place.judge(format, &text);
        }
    }
    assert!(reference::replace(content, |_| Some(b"\0\"")).len() <= reference::resolved_len(content, |_| 2));
    if found.iter().any(|it| it.escape != Escape::None) {
        return;
    }
    let own_text = |name: &str| {
        found
            .iter()
            .find(|one| one.name == name)
            .map(|one| &content[one.range.clone()])
    };
    assert_eq!(reference::replace(content, own_text), content);
    assert_eq!(reference::replace(content, |_| None).len(), content.len());
    assert_eq!(
        reference::replace(content, |_| Some(b"xy")).len(),
        reference::resolved_len(content, |_| 2)
    );
}

/// Seed inputs: valid and invalid secret references, an encryption key file, and pinned secret versions.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let seeds = [
        (
            "seed-references",
            "a: ${rnacos.secret.db}\nb: \"${rnacos.secret.a.b-c_1}${rnacos.secret.db}\"\n",
        ),
        (
            "seed-invalid",
            "${rnacos.secret.a:b} ${rnacos.secret.} ${rnacos.secret.${rnacos.secret.a}}",
        ),
        ("seed-short", "$a}$b$c}}"),
        (
            "seed-key-file",
            "# old\r\nAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\r\n\r\n",
        ),
        ("seed-pins", "a=1,b=20"),
    ];
    seeds.map(|(name, data)| (name.to_owned(), data.into())).into()
}
