//! Distinguished names (RFC 4514), normalised for comparison.
//!
//! Directories write one name in several ways: `CN=Ops, DC=a` is `cn=ops,dc=a`, and `\2C` is `\,`.

/// A distinguished name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Dn(Vec<Vec<AttributeValuePair>>);

/// Attribute and value of a name component, in lower case.
type AttributeValuePair = (String, String);

impl Dn {
    /// Parses a distinguished name. `None` if it is invalid.
    pub(super) fn parse(text: &str) -> Option<Dn> {
        let parts = split_unescaped(text, ',').into_iter().map(|part| {
            let pairs = split_unescaped(part, '+').into_iter().map(parse_attribute_value);
            let mut pairs: Vec<AttributeValuePair> = pairs.collect::<Option<_>>()?;
            pairs.sort_unstable();
            Some(pairs)
        });
        parts.collect::<Option<_>>().map(Dn)
    }

    /// The DN of the direct child entry with this `cn`.
    pub(super) fn child(&self, cn: &str) -> Dn {
        let mut parts = vec![vec![("cn".to_owned(), normalize_case_and_spaces(cn))]];
        parts.extend(self.0.iter().cloned());
        Dn(parts)
    }

    /// True if this is `base` or one of its descendants.
    pub(super) fn is_within(&self, base: &Dn) -> bool {
        self.0.ends_with(&base.0)
    }
}

/// The `dc` parts at the end of a name: the domain of an entry in Active Directory.
pub(super) fn domain_components(text: &str) -> Option<String> {
    let is_domain = |part: &&&str| {
        part.trim_start()
            .get(..3)
            .is_some_and(|start| start.eq_ignore_ascii_case("dc="))
    };
    let parts = split_unescaped(text, ',');
    let count = parts.iter().rev().take_while(|part| is_domain(part)).count();
    let domain = parts.get(parts.len() - count..)?;
    (count > 0).then(|| domain.join(","))
}

/// Splits a string at each unescaped occurrence of a character.
fn split_unescaped(text: &str, at: char) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut begin = 0;
    let mut is_escaped = false;
    for (place, sign) in text.char_indices() {
        if is_escaped {
            is_escaped = false;
        } else if sign == '\\' {
            is_escaped = true;
        } else if sign == at {
            parts.push(text.get(begin..place).unwrap_or_default());
            begin = place + sign.len_utf8();
        }
    }
    parts.push(text.get(begin..).unwrap_or_default());
    parts
}

fn parse_attribute_value(text: &str) -> Option<AttributeValuePair> {
    let (kind, value) = text.split_once('=')?;
    let kind = kind.trim().to_ascii_lowercase();
    (!kind.is_empty()).then(|| {
        (
            kind,
            normalize_case_and_spaces(&unescape_value(value.trim_start())),
        )
    })
}

/// Unescapes a value. Trailing spaces are kept only if they are escaped.
fn unescape_value(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut kept = 0;
    let mut rest = text.as_bytes();
    while let Some((byte, after)) = rest.split_first() {
        rest = after;
        if *byte != b'\\' {
            bytes.push(*byte);
            if *byte != b' ' {
                kept = bytes.len();
            }
            continue;
        }
        let digits = rest.get(..2).and_then(|digits| std::str::from_utf8(digits).ok());
        let code = digits.filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        if let Some(code) = code.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            bytes.push(code);
            rest = rest.get(2..).unwrap_or_default();
        } else if let Some((byte, after)) = rest.split_first() {
            bytes.push(*byte);
            rest = after;
        }
        kept = bytes.len();
    }
    bytes.truncate(kept);
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Converts to lower case and collapses spaces, as directories do when comparing names.
fn normalize_case_and_spaces(text: &str) -> String {
    let words: Vec<_> = text.split(' ').filter(|word| !word.is_empty()).collect();
    words.join(" ").to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_spellings_compare_equal() {
        let name = Dn::parse("cn=ops team,ou=groups,dc=a").unwrap();
        for same in [
            "CN=Ops  Team, OU=groups , DC=A",
            r"cn=\6fps team,ou=groups,dc=a",
            r"cn=o\ps team,ou=groups,dc=a",
        ] {
            assert_eq!(Dn::parse(same).as_ref(), Some(&name), "{same}");
        }
        for other in [
            "cn=ops team,ou=groups",
            "cn=ops team,dc=a,ou=groups",
            "cn=opsteam,ou=groups,dc=a",
        ] {
            assert_ne!(Dn::parse(other).as_ref(), Some(&name), "{other}");
        }
        assert_eq!(Dn::parse("ou=groups,dc=a").unwrap().child("Ops Team"), name);
        assert_eq!(Dn::parse("a=1+b=2,dc=a"), Dn::parse("b=2+a=1,dc=a"));
        assert_eq!(Dn::parse("ops"), None);
        assert_eq!(Dn::parse(""), None);
    }

    #[test]
    fn escaped_characters_are_not_separators() {
        let odd = Dn::parse(r"cn=a\,ou\=b \(*\)\\,dc=a").unwrap();
        assert_eq!(odd, Dn::parse("dc=a").unwrap().child(r"a,ou=b (*)\"));
        assert_eq!(Dn::parse(r"cn=\E6\9D\8E,dc=a"), Dn::parse("cn=李,dc=a"));
        assert_ne!(Dn::parse(r"cn=a\2Cou=b,dc=a"), Dn::parse("cn=a,ou=b,dc=a"));
    }

    #[test]
    fn domain_is_trailing_dc_components() {
        let domain = domain_components(r"CN=a\,DC=x,OU=b,DC=corp,DC=example").unwrap();
        assert_eq!(domain, "DC=corp,DC=example");
        assert_eq!(domain_components("cn=a,o=b"), None);
    }
}
