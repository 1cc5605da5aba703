//! Parameters in a query string or form body: `a=b&c=d`.
//!
//! Values are borrowed if nothing has to be decoded. Query and body form one list, the query first. If a name occurs
//! several times, its first value is used, except for lists. Tomcat and Spring, and therefore Nacos, do the same.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::str::FromStr;
use std::sync::OnceLock;

use super::multipart::MultipartForm;
use domain::model::{ConfigKey, NamespaceId, ServiceKey};
use engine::error::Error;
use rnacos_service::api_code::truncate_input;

/// Maximum number of parameters in a request. Requests with more are rejected.
pub(super) const PARAMETERS_MAX: usize = 10_000;

/// Why a form cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum FormError {
    /// A `%` is not followed by two hexadecimal digits.
    #[error("invalid percent-encoding in the parameters: % must be followed by two hexadecimal digits")]
    Escape,
    /// The decoded bytes are not UTF-8.
    #[error("the parameters are not valid UTF-8")]
    Encoding,
    /// There are more than [`PARAMETERS_MAX`] parameters.
    #[error("the request has more than {PARAMETERS_MAX} parameters")]
    TooMany,
    /// The `Content-Type` of a multipart form does not name its boundary.
    #[error("Content-Type multipart/form-data has no boundary: let the HTTP client set this header")]
    NoBoundary,
    /// A multipart form ends before its last boundary, or within the headers of a part.
    #[error("the multipart form has no closing boundary at the start of a line, or a part has no headers")]
    Unfinished,
    /// The headers of a part are invalid.
    #[error("invalid multipart form: {}", truncate_input(.0))]
    Multipart(String),
    /// A part of a multipart form has no name.
    #[error("a part of the multipart form has no name (Content-Disposition: form-data; name=...)")]
    NoName,
    /// A part is not valid in its charset, which is UTF-8 by default.
    #[error(
        "form part {} is not valid UTF-8, or does not match its declared charset: save the file as UTF-8, or specify \
         its charset (curl: -F 'content=@file;type=text/plain;charset=gbk')",
        truncate_input(.0)
    )]
    Charset(String),
    /// A part uses an encoding such as base64, which RFC 7578 no longer allows in forms.
    #[error("form part {} uses Content-Transfer-Encoding, which is not supported: send it unencoded", truncate_input(.0))]
    TransferEncoding(String),
}

/// The version of the API that a request uses. Each one has its own parameters for namespace and group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ApiVersion {
    /// API v1, with the parameters `tenant` and `group`.
    #[default]
    V1,
    /// API v2, with the parameters `namespaceId` and `group`.
    V2,
    /// API v3, with the parameters `namespaceId` and `groupName`.
    V3,
}

/// Parameters that any request may repeat: the list `ids`, and `accessToken`, which some clients send twice.
const REPEATABLE_PARAMS: [&str; 2] = ["ids", "accessToken"];

/// The parameters that select what a write changes.
#[rustfmt::skip]
const TARGET_PARAMS: [&str; 30] = [
    "dataId", "group", "groupName", "tenant", "namespaceId", "namespace", "customNamespaceId", "tag", "grayName", "beta",
    "serviceName", "clusterName", "ip", "port", "username", "role", "resource", "action", "id", "name",
    "mcpId", "mcpName", "agentName", "promptKey", "skillName", "version", "entry", "key", "item", "nid",
];

/// The parameters of a request.
#[derive(Debug, Default)]
pub(super) struct Params<'a> {
    pairs: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    version: ApiVersion,
    /// Names of the parameters that were sent as files.
    files: Vec<&'a str>,
    /// The requested config or service, if the permission check has parsed its name.
    pub(super) checked_config: OnceLock<ConfigKey>,
    pub(super) checked_service: OnceLock<ServiceKey>,
}

impl<'a> Params<'a> {
    /// Parses a query and a form body.
    ///
    /// # Errors
    /// See [`FormError`]. A single invalid parameter makes the whole request invalid, because guessing could publish
    /// content that the user never wrote.
    pub(super) fn parse(query: &'a [u8], body: &'a [u8]) -> Result<Params<'a>, FormError> {
        let mut params = Params {
            pairs: Vec::with_capacity(8),
            ..Params::default()
        };
        for source in [query, body] {
            // Pairs before the first escape need no decoding, and are validated together.
            let unescaped = memchr::memchr2(b'%', b'+', source).map_or(source, |at| source.split_at(at).0);
            let plain = simdutf8::basic::from_utf8(unescaped).unwrap_or_default();
            let mut begin = 0;
            for end in memchr::memchr_iter(b'&', source).chain([source.len()]) {
                if let Some(pair) = source.get(begin..end).filter(|pair| !pair.is_empty()) {
                    params.add(
                        plain
                            .get(begin..end)
                            .map_or_else(|| decode_pair(pair), |pair| Ok(split_pair(pair))),
                    )?;
                }
                begin = end + 1;
            }
        }
        Ok(params)
    }

    /// Parses a query and a multipart body.
    ///
    /// # Errors
    /// As [`Params::parse`].
    pub(super) fn parse_multipart(query: &'a [u8], form: &'a MultipartForm) -> Result<Params<'a>, FormError> {
        let mut params = Params::parse(query, b"")?;
        for field in &form.fields {
            params.add(Ok((Cow::from(&field.name), Cow::from(&field.value))))?;
            if field.is_file {
                params.files.push(&field.name);
            }
        }
        Ok(params)
    }

    /// Sets the API version, which determines the parameter names for namespace and group.
    pub(super) fn with_api_version(self, version: ApiVersion) -> Params<'a> {
        Params { version, ..self }
    }

    fn add(&mut self, pair: Result<(Cow<'a, str>, Cow<'a, str>), FormError>) -> Result<(), FormError> {
        if self.pairs.len() == PARAMETERS_MAX {
            return Err(FormError::TooMany);
        }
        self.pairs.push(pair?);
        Ok(())
    }

    /// All names and values, in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.pairs.iter().map(|(name, value)| (&**name, &**value))
    }

    /// The first value of `name`, which may be empty.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.pairs
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_ref())
    }

    /// The first value of `name`, which must be present but may be empty.
    pub(super) fn required(&self, name: &'static str) -> engine::error::Result<&str> {
        self.get(name).ok_or(Error::missing_parameter(name))
    }

    /// Parses a numeric parameter; `None` if it is missing or blank. `kind` is the Java type name that Nacos shows in
    /// the error message.
    pub(super) fn number<Number: FromStr>(
        &self,
        name: &str,
        kind: &'static str,
    ) -> engine::error::Result<Option<Number>> {
        parse_optional_number(self.get(name).unwrap_or_default(), kind)
    }

    /// Joins all values of the first of these parameters that is present: `ids=1,2&ids=3` yields `1,2,3`.
    pub(super) fn joined_values(&self, names: &[&str]) -> Option<Cow<'_, str>> {
        names.iter().find_map(|name| {
            let mut values = self.pairs.iter().filter(|(key, _)| key == name);
            let mut list = Cow::Borrowed(&*values.next()?.1);
            for (_, value) in values {
                let list = list.to_mut();
                list.push(',');
                list.push_str(value);
            }
            Some(list)
        })
    }

    /// The elements of a comma-separated list parameter, without blank ones.
    pub(super) fn list_elements(&self, name: &str) -> Vec<String> {
        let list = self.joined_values(&[name]).unwrap_or_default();
        let texts = list.split(',').map(str::trim).filter(|text| !text.is_empty());
        texts.map(str::to_owned).collect()
    }

    /// A boolean parameter. Clients spell `true` and `false` as their programming language does, and Nacos accepts all
    /// these spellings.
    pub(super) fn flag(&self, name: &'static str) -> engine::error::Result<Option<bool>> {
        let Some(text) = self.get(name).map(str::trim).filter(|text| !text.is_empty()) else {
            return Ok(None);
        };
        let is_one_of = |words: [&str; 4]| words.iter().any(|word| text.eq_ignore_ascii_case(word));
        match (
            is_one_of(["true", "on", "yes", "1"]),
            is_one_of(["false", "off", "no", "0"]),
        ) {
            (true, _) => Ok(Some(true)),
            (_, true) => Ok(Some(false)),
            _ => Err(Error::Unreadable {
                kind: "boolean",
                text: text.to_owned(),
            }),
        }
    }

    /// The value of the first of these names that is present.
    pub(super) fn first_present(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.get(name))
    }

    /// The namespace of a config. The parameter of the request's API version takes precedence over those of other
    /// versions.
    pub(super) fn namespace(&self) -> Option<&str> {
        self.first_present(match self.version {
            ApiVersion::V1 => &["tenant", "namespaceId"],
            ApiVersion::V2 | ApiVersion::V3 => &["namespaceId", "tenant"],
        })
    }

    /// How this request spells the default namespace: as `public` or as an empty string.
    pub(super) fn default_namespace_id(&self) -> DefaultNamespaceId {
        DefaultNamespaceId(match self.namespace() {
            Some(NamespaceId::PUBLIC) => NamespaceId::PUBLIC,
            _ => "",
        })
    }

    /// The group of a config, by the same rule as [`Params::namespace`].
    pub(super) fn group(&self) -> Option<&str> {
        self.first_present(match self.version {
            ApiVersion::V1 | ApiVersion::V2 => &["group", "groupName"],
            ApiVersion::V3 => &["groupName", "group"],
        })
    }

    /// The first ambiguous parameter: one that occurs twice, is written as a list (`name[]`), or was sent as a file.
    /// Parameters that have no effect are ignored.
    pub(super) fn first_ambiguous_param(&self) -> Option<&str> {
        let mut seen = BTreeSet::new();
        let is_superseded = |name: &str| match name {
            "tenant" => self.get("namespaceId").is_some(),
            "group" => self.get("groupName").is_some(),
            _ => REPEATABLE_PARAMS.contains(&name),
        };
        let names = self.pairs.iter().map(|(name, _)| &**name);
        names.filter(|name| !is_superseded(name)).find_map(|name| {
            let plain = name.strip_suffix("[]").unwrap_or(name);
            let is_list = plain != name && !REPEATABLE_PARAMS.contains(&plain) && self.get(plain).is_none();
            let is_file = self.files.contains(&name);
            (is_list || is_file || !seen.insert(name)).then_some(plain)
        })
    }

    /// The first parameter that selects the target of a request, and has two different values.
    pub(super) fn first_conflicting_target(&self) -> Option<&str> {
        let is_used = |name: &str| match name {
            "tenant" => self.get("namespaceId").is_none(),
            "group" => self.get("groupName").is_none(),
            _ => true,
        };
        // Nearly all requests have few parameters, and repeat none.
        let is_repeated = |at: usize| self.pairs[..at].iter().any(|(name, _)| *name == self.pairs[at].0);
        if self.pairs.len() <= TARGET_PARAMS.len() && !(1..self.pairs.len()).any(is_repeated) {
            return None;
        }
        let mut first = [None; TARGET_PARAMS.len()];
        self.pairs.iter().find_map(|(name, value)| {
            let at = TARGET_PARAMS.iter().position(|it| it == name)?;
            (*first[at].get_or_insert(value) != value && is_used(name)).then_some(&**name)
        })
    }

    /// Removes and returns the first value of `name`. An already decoded value is moved, not copied.
    pub(super) fn take(&mut self, name: &str) -> Option<Cow<'a, str>> {
        let (_, value) = self.pairs.iter_mut().find(|(key, _)| key == name)?;
        Some(std::mem::take(value))
    }
}

/// Parses a number. `kind` is the Java type name that Nacos shows in the error message.
pub(super) fn parse_numeric_param<Number: FromStr>(
    text: &str,
    kind: &'static str,
) -> engine::error::Result<Number> {
    text.trim().parse().map_err(|_| Error::Unreadable {
        kind,
        text: text.to_owned(),
    })
}

/// Like [`parse_numeric_param`]; `None` if the text is blank.
pub(super) fn parse_optional_number<Number: FromStr>(
    text: &str,
    kind: &'static str,
) -> engine::error::Result<Option<Number>> {
    non_blank(text)
        .map(|text| parse_numeric_param(text, kind))
        .transpose()
}

/// Trims the value of a parameter; `None` if it is blank.
pub(super) fn non_blank(text: &str) -> Option<&str> {
    Some(text.trim()).filter(|text| !text.is_empty())
}

/// Trims the value of a parameter, and reports a blank one as missing.
pub(super) fn required_text<'a>(name: &'static str, text: &'a str) -> engine::error::Result<&'a str> {
    non_blank(text).ok_or(Error::missing_parameter(name))
}

fn split_pair(pair: &str) -> (Cow<'_, str>, Cow<'_, str>) {
    // Names are short, so this is faster than `split_once`.
    let name_len = pair.bytes().position(|byte| byte == b'=').unwrap_or(pair.len());
    let name = pair.get(..name_len).unwrap_or_default();
    let value = pair.get(name_len + 1..).unwrap_or_default();
    (name.into(), value.into())
}

fn decode_pair(pair: &[u8]) -> Result<(Cow<'_, str>, Cow<'_, str>), FormError> {
    let mut parts = pair.splitn(2, |byte| *byte == b'=');
    let name = parts.next().unwrap_or_default();
    let value = parts.next().unwrap_or_default();
    Ok((decode(name)?, decode(value)?))
}

/// Decodes `+` to a space and `%xx` to a byte. The result must be UTF-8.
pub(super) fn decode(text: &[u8]) -> Result<Cow<'_, str>, FormError> {
    let Some(first) = memchr::memchr2(b'%', b'+', text) else {
        return simdutf8::basic::from_utf8(text)
            .map(Cow::Borrowed)
            .map_err(|_| FormError::Encoding);
    };
    let mut decoded = Vec::with_capacity(text.len());
    let (plain, mut rest) = text.split_at(first);
    decoded.extend_from_slice(plain);
    while let Some((byte, tail)) = rest.split_first() {
        rest = match byte {
            b'+' => {
                decoded.push(b' ');
                tail
            }
            b'%' => {
                let (digits, tail) = tail.split_at_checked(2).ok_or(FormError::Escape)?;
                decoded.push(parse_hex_byte(digits).ok_or(FormError::Escape)?);
                tail
            }
            _ => {
                let end = rest.iter().position(|byte| matches!(byte, b'%' | b'+'));
                let (plain, rest) = rest.split_at(end.unwrap_or(rest.len()));
                decoded.extend_from_slice(plain);
                rest
            }
        };
    }
    String::from_utf8(decoded)
        .map(Cow::Owned)
        .map_err(|_| FormError::Encoding)
}

fn parse_hex_byte(digits: &[u8]) -> Option<u8> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    match digits {
        [high, low] => u8::try_from(digit(high)? << 4 | digit(low)?).ok(),
        _ => None,
    }
}

/// The ID of the default namespace as spelled in the request. API v1 and v2 responses echo it, because clients compare
/// it with the ID that they sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct DefaultNamespaceId(&'static str);

impl DefaultNamespaceId {
    pub(super) fn id_for_response(self, key: &ConfigKey) -> &str {
        Some(key.namespace())
            .filter(|id| !id.is_empty())
            .unwrap_or(self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_precedes_body_and_first_value_wins() {
        let params = Params::parse(b"a=1&b=&a=2", b"a=3&c=x%20y+z&d").unwrap();
        assert_eq!(params.get("a"), Some("1"));
        assert_eq!(params.get("b"), Some(""));
        assert_eq!(params.get("c"), Some("x y z"));
        assert_eq!(params.get("d"), Some(""));
        assert_eq!(params.get("e"), None);
        assert_eq!(params.first_present(&["x", "c"]), Some("x y z"));
    }

    #[test]
    fn parameter_of_api_version_takes_precedence() {
        let read = |query: &'static str, version| {
            let params = Params::parse(query.as_bytes(), b"")
                .unwrap()
                .with_api_version(version);
            (
                params.namespace().map(str::to_owned),
                params.group().map(str::to_owned),
            )
        };
        let pair = |namespace: &str, group: &str| (Some(namespace.to_owned()), Some(group.to_owned()));
        let both = "tenant=1&namespaceId=3&group=1&groupName=3";
        assert_eq!(read(both, ApiVersion::V1), pair("1", "1"));
        assert_eq!(read(both, ApiVersion::V2), pair("3", "1"));
        assert_eq!(read(both, ApiVersion::V3), pair("3", "3"));
        // An empty value is the default namespace, and not a missing parameter.
        assert_eq!(
            read("tenant=1&namespaceId=&groupName=g", ApiVersion::V3),
            pair("", "g")
        );
        for version in [ApiVersion::V1, ApiVersion::V2, ApiVersion::V3] {
            assert_eq!(read("tenant=1&group=1", version), pair("1", "1"));
            assert_eq!(read("namespaceId=3&groupName=3", version), pair("3", "3"));
        }
    }

    #[test]
    fn repeated_parameter_is_ambiguous() {
        let ambiguous = |query: &'static str| {
            let params = Params::parse(query.as_bytes(), b"")
                .unwrap()
                .with_api_version(ApiVersion::V3);
            params.first_ambiguous_param().map(str::to_owned)
        };
        for clear in [
            "",
            "ids=1&ids=2&accessToken=a&accessToken=a",
            "namespaceId=a&tenant=b&tenant=c&groupName=a&group=b&group=c",
            "namespaceId=a&namespaceId[]=b&!namespaceId=c",
            "ids[]=1",
        ] {
            assert_eq!(ambiguous(clear), None, "{clear}");
        }
        for (unclear, name) in [
            ("a=1&namespaceId=a&namespaceId=a", "namespaceId"),
            ("namespaceId=&namespaceId=b", "namespaceId"),
            ("namespaceId[]=a", "namespaceId"),
            ("tenant=b&tenant=c", "tenant"),
            ("policy=SKIP&policy=OVERWRITE", "policy"),
        ] {
            assert_eq!(ambiguous(unclear).as_deref(), Some(name), "{unclear}");
        }
    }

    #[test]
    fn decoding_borrows_when_possible() {
        assert!(matches!(decode(b"plain=text"), Ok(Cow::Borrowed("plain=text"))));
        assert_eq!(decode("%e5%90%8D=名+%2B".as_bytes()).unwrap(), "名=名 +");
        assert_eq!(decode(b"").unwrap(), "");
    }

    #[test]
    fn malformed_input_fails_without_panic() {
        for broken in ["%", "%4", "%zz", "a%2", "%+1", "%-1"] {
            assert_eq!(decode(broken.as_bytes()), Err(FormError::Escape), "{broken}");
        }
        assert_eq!(decode(b"%ff"), Err(FormError::Encoding));
        assert_eq!(decode(b"\xff"), Err(FormError::Encoding));
        let many = "a&".repeat(PARAMETERS_MAX + 1);
        assert_eq!(
            Params::parse(many.as_bytes(), b"").unwrap_err(),
            FormError::TooMany
        );
    }

    #[test]
    fn pairs_before_and_after_first_escape_are_parsed_alike() {
        let pairs = |source: &[u8]| Params::parse(source, b"").map(|params| format!("{:?}", params.pairs));
        let alphabet = ["a", "=", "&", "名", "+", "%41", "%e5"].map(str::as_bytes);
        let alphabet = [&alphabet[..], &[b"\x90\x8d", b"%"]].concat();
        for number in 0..alphabet.len().pow(4) {
            let digits = (0..4).map(|place| number / alphabet.len().pow(place) % alphabet.len());
            let source: Vec<u8> = digits.flat_map(|digit| alphabet[digit].to_vec()).collect();
            let decoded = source.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty());
            let expected: Result<Vec<_>, _> = decoded.map(decode_pair).collect();
            assert_eq!(
                pairs(&source),
                expected.map(|pairs| format!("{pairs:?}")),
                "{source:?}"
            );
        }
    }

    /// Any form-encoded string decodes to the original.
    #[test]
    fn decode_reverses_encode() {
        let mut state = 0x9e37_79b9_7f4a_7c15_u64;
        for round in 0..500 {
            let mut text = String::new();
            for _ in 0..round % 40 {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                text.push(char::from_u32((state >> 40) as u32 % 0x3000).unwrap_or('+'));
            }
            let encoded: String = text.bytes().map(|byte| format!("%{byte:02X}")).collect();
            assert_eq!(decode(encoded.as_bytes()).unwrap(), text);
        }
    }
}
