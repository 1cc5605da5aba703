//! `domain::model` and `domain::config`: validation of client-supplied names and strings, excluding the checks in the
//! private adapters of `http`.
//!
//! * An accepted name has only characters that Nacos allows, is not too long, and can be stored under a unique key. It
//!   is never a path: it has no separator and no control character.
//! * Config keys, MD5 digests and namespace IDs round-trip through their text form. Accepted gray rules select clients
//!   only by the documented comparison.

use domain::config::percent_rule::PercentRule;
use domain::config::{Client, GrayRule, RuleKind};
use domain::model::validate::{self, Attributes};
use domain::model::{ConfigKey, ConfigType, Md5, NamespaceId};

use crate::input::FuzzInput;

/// Checks the validation and round-tripping of config keys, gray rules and MD5 digests.
pub fn check(data: &[u8]) {
    let mut input = FuzzInput::new(data);
    let texts: Vec<String> = (0..4).map(|_| input.read_string()).collect();
    let rest = String::from_utf8_lossy(input.remaining_bytes()).into_owned();
    check_config_key(&texts[0], &texts[1], &texts[2]);
    check_config_fields(&texts, &rest);
    check_gray_rule(&texts[0], &texts[1], &texts[2]);
    check_md5(data, &rest);
}

fn check_config_key(namespace: &str, group: &str, data_id: &str) {
    let passes = validate::namespace_id(namespace).is_ok()
        && validate::group(group).is_ok()
        && validate::data_id(data_id).is_ok()
        && validate::key(data_id, group).is_ok();
    let id = NamespaceId::new(namespace);
    assert_eq!(NamespaceId::new(id.as_str()), id);
    assert_eq!(NamespaceId::new(id.as_public_str()), id);
    let key = ConfigKey::new(&id, group, data_id);
    if key.is_storable() {
        assert_eq!(ConfigKey::from_bytes(key.as_bytes()).as_ref(), Some(&key));
        assert_eq!(
            (key.namespace_id(), key.group(), key.data_id()),
            (id, group, data_id)
        );
    }
    if !passes {
        return;
    }
    assert!(
        key.is_storable(),
        "{key:?} passes the checks and cannot be stored"
    );
    assert!(key.as_bytes().len() <= domain::state::KEY_BYTES_MAX);
    for (name, max) in [(namespace, 64), (group, 128), (data_id, 256)] {
        assert!(name.chars().count() <= max, "{name:?} is too long");
        let allowed = |c: char| c.is_ascii_alphanumeric() || "_-.:".contains(c);
        assert!(name.chars().all(allowed), "{name:?} holds what no name may hold");
    }
}

fn check_config_fields(texts: &[String], rest: &str) {
    if validate::tag(&texts[0]).is_ok() {
        assert!(texts[0].trim().is_empty() || texts[0].chars().count() <= validate::TAG_MAX);
    }
    if validate::content(rest).is_ok() {
        assert!(!rest.trim().is_empty());
    }
    let attributes = Attributes {
        config_tags: &texts[0],
        description: &texts[1],
        purpose: &texts[2],
        effect: &texts[3],
        kind: &texts[0],
        schema: rest,
        app_name: &texts[1],
        encrypted_data_key: &texts[2],
    };
    for limits in [
        validate::PUBLISH_ATTRIBUTE_LIMITS,
        validate::IMPORT_ATTRIBUTE_LIMITS,
    ] {
        if validate::attributes(&attributes, &limits).is_ok() {
            let tags = texts[0].split(',').filter(|_| !texts[0].is_empty());
            assert!(tags.count() <= limits.tags);
            assert!(texts[1].chars().count() <= limits.description);
            assert!(texts[2].chars().count() <= limits.purpose);
        }
    }
    let kind = ConfigType::from_name(&texts[3]);
    assert_eq!(ConfigType::from_name(kind.as_str()), kind);
}

fn check_gray_rule(kind: &str, expression: &str, client: &str) {
    let rule = match kind.len() % 3 {
        0 => GrayRule::beta(expression),
        1 => GrayRule::tag(expression),
        _ => GrayRule {
            kind: RuleKind::from_name(kind),
            ..GrayRule::beta(expression)
        },
    };
    assert_eq!(RuleKind::from_name(rule.kind.as_str()), rule.kind);
    let by_ip = rule.matches(&Client {
        ip: client,
        tag: None,
        labels: None,
    });
    let by_tag = rule.matches(&Client {
        ip: "",
        tag: Some(client),
        labels: None,
    });
    if let Some(percent) = PercentRule::parse(expression) {
        assert!(percent.includes(&percent));
        assert_eq!(PercentRule::parse(&percent.to_string()), Some(percent));
    }
    match rule.kind {
        RuleKind::Beta => {
            let listed = || expression.split(',').map(str::trim);
            if listed().any(|host| host.eq_ignore_ascii_case(client)) {
                assert!(by_ip, "a listed client does not see the beta version");
            } else if by_ip {
                let address = parse_address(client).expect("only an IP address has other spellings");
                assert!(listed().any(|host| parse_address(host) == Some(address)));
            }
        }
        RuleKind::Tag => {
            assert!(!by_ip, "a client without a tag sees a tag variant");
            assert_eq!(by_tag, expression.trim() == client);
        }
        // The client has not reported the label that the gray rule compares.
        RuleKind::Label | RuleKind::LabelTerms => assert!(
            !by_ip && !by_tag,
            "a client without labels sees a variant by label"
        ),
        RuleKind::Percent => {}
        RuleKind::Other(_) => {
            assert!(!by_ip && !by_tag, "an unknown kind of rule matches");
            assert!(rule.check().is_err());
        }
    }
}

fn check_md5(data: &[u8], text: &str) {
    let md5 = Md5::of(data);
    assert_eq!(Md5::from_hex(md5.hex().as_str()), Some(md5));
    assert_eq!(Md5::from_bytes(md5.as_bytes()), Some(md5));
    if let Some(read) = Md5::from_hex(text) {
        assert!(text.eq_ignore_ascii_case(read.hex().as_str()));
    }
}

/// Seed inputs: valid names, names of the maximum length, and malicious names.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let texts = |texts: &[&str], rest: &str| {
        let mut out = Vec::new();
        for text in texts {
            out.push(text.len() as u8);
            out.extend(text.as_bytes());
        }
        out.extend(rest.as_bytes());
        out
    };
    let long = "d".repeat(255);
    let seeds = [
        (
            "seed-plain",
            texts(&["dev", "DEFAULT_GROUP", "app.yaml", "yaml"], "a: 1"),
        ),
        ("seed-public", texts(&["public", "g", "d", "text"], " ")),
        (
            "seed-long",
            texts(&[&long[..64], &long[..128], &long, "x"], &long),
        ),
        (
            "seed-path",
            texts(&["..", "../..", "/etc/passwd", "json"], "%2e%2e"),
        ),
        ("seed-wide", texts(&["名", "组", "\u{1f600}", "\0"], "内容")),
        (
            "seed-beta",
            texts(&["abc", "10.0.0.1, 10.0.0.2", "10.0.0.2", ""], ""),
        ),
        ("seed-tag", texts(&["tag1", " t1 ", "t1", ""], "")),
        ("seed-other", texts(&["regex", ".*", "x", "toml"], "")),
        (
            "seed-md5",
            texts(&["", "", "", ""], "D41D8CD98F00B204E9800998ECF8427E"),
        ),
        ("seed-empty", Vec::new()),
    ];
    seeds.map(|(name, data)| (name.to_owned(), data)).into()
}

/// Parses an IP address without the code under test. Brackets and a zone are ignored.
fn parse_address(text: &str) -> Option<std::net::IpAddr> {
    let address = text.trim_start_matches('[').split(['%', ']']).next()?;
    address.parse().ok().map(|ip: std::net::IpAddr| ip.to_canonical())
}
