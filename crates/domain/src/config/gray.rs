//! Gray versions: versions of a config that only some clients see (nacos-protocol.md, "Gray versions").

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;

use super::percent_rule::PercentRule;
use super::{ConfigId, label_expression};
use crate::model::address;
use crate::model::{Attributes, ConfigKey, HttpDate, Md5, Md5Hex};

// The results of Raft commands depend on the following limits, so they are part of the Raft log format and can only
// change with a new feature level (`state/tests/limits.rs`).

/// Maximum number of gray versions of a config.
pub const GRAY_VERSIONS_MAX: usize = 10;
/// Name of the beta version.
pub const BETA_GRAY_NAME: &str = "beta";
/// Name prefix of tag-based gray versions.
pub const TAG_PREFIX: &str = "tag_";
/// Format version of all gray rules, except those of [`RuleKind::LabelTerms`].
pub const RULE_VERSION: &str = "1.0.0";
/// Maximum length of a gray version's name below feature level 10, in bytes. Names of beta and tag versions are always
/// shorter.
pub const GRAY_NAME_BYTES_MAX: usize = 128;
/// Maximum length of that name from feature level 10 on, in UTF-16 code units, as in Nacos 3.3.
pub const GRAY_NAME_LENGTH_MAX: usize = 128;
/// Maximum size of that name from feature level 10 on, in bytes. Nacos uses it as a file name.
pub const LONG_GRAY_NAME_BYTES_MAX: usize = 255;
/// Maximum length of a gray rule's expression in bytes.
pub const GRAY_EXPRESSION_BYTES_MAX: usize = 32 << 10;

const BETA_PRIORITY: i32 = i32::MAX;
const TAG_PRIORITY: i32 = i32::MAX - 1;
/// Default priority of a label-based gray version.
pub const LABEL_PRIORITY: i32 = i32::MAX - 2;
/// The label of a connection that only reads stable versions, such as that of a replica. No gray rule matches it, and
/// it inherits no configs.
pub const STABLE_ONLY_LABEL: &str = "rnacos.stableOnly";
/// Prefix of application-defined labels.
const APP_LABEL_PREFIX: &str = "app_";

/// A gray version of a config.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrayVersion {
    /// The config that this version belongs to.
    pub key: ConfigKey,
    /// Name of the gray version, unique within the config.
    pub name: Box<str>,
    /// The rule that selects the clients of the gray version.
    pub rule: GrayRule,
    /// The [base](super::gray_base) of the version; `None` if it was started below feature level 7.
    pub base: Option<Md5>,
    /// The change that made this content.
    pub provenance: super::provenance::Provenance,
    /// ID of the gray version.
    pub id: ConfigId,
    /// The content in UTF-8, in its own allocation; see [`super::Entry::content`].
    pub content: Bytes,
    /// MD5 of the content.
    pub md5: Md5,
    /// `md5` in the hexadecimal form used in responses.
    pub md5_hex: Md5Hex,
    /// Type, application and encrypted data key. The other attributes come from the stable version.
    pub attributes: Arc<Attributes>,
    /// Time of the first publish, as Unix time in milliseconds.
    pub created_ms: i64,
    /// Time of the latest publish, as Unix time in milliseconds.
    pub modified_ms: i64,
    /// `modified_ms` in the format of the `Last-Modified` header.
    pub last_modified: HttpDate,
    /// Author of the latest publish.
    pub user: Box<str>,
    /// Client address of the latest publish.
    pub ip: Box<str>,
}

impl GrayVersion {
    /// Like [`Entry::content_id`](super::Entry::content_id).
    pub fn content_id(&self) -> Md5 {
        super::stable_version::content_id(self.md5, &self.attributes)
    }

    /// The MD5 of the content and the rule of a version by percent. Unlike `md5`, it changes when the release expands.
    pub fn expansion_id(&self) -> Option<Md5> {
        let both = || format!("{}{}", self.md5, self.rule.expression);
        (self.rule.kind == RuleKind::Percent).then(|| Md5::of(both().as_bytes()))
    }
}

/// Selects the clients that see a gray version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrayRule {
    /// The rule type, which determines how `expression` is interpreted.
    pub kind: RuleKind,
    /// Version of the expression language.
    pub version: Box<str>,
    /// For `beta`: addresses, separated by commas. For `tag`: the tag. For `label`: pairs `name=value`, separated by
    /// commas, all of which must match. For `tagv2`: see [`label_expression`].
    pub expression: Box<str>,
    /// If several gray versions match, the one with the highest priority is used. Ties are broken by name.
    pub priority: i32,
}

/// Kind of a gray rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RuleKind {
    /// Matches clients whose address is in the list.
    Beta,
    /// Matches clients with the tag.
    Tag,
    /// Matches clients whose connection has the labels.
    Label,
    /// Matches clients by a label expression in the Nacos 3.2 format (`tagv2`).
    LabelTerms,
    /// Matches a share of the clients; see [`PercentRule`].
    Percent,
    /// A gray rule type unknown to this server version. It matches no client.
    Other(Box<str>),
}

impl RuleKind {
    /// Parses the name of a gray rule kind.
    pub fn from_name(name: &str) -> RuleKind {
        match name {
            "beta" => RuleKind::Beta,
            "tag" => RuleKind::Tag,
            "label" => RuleKind::Label,
            "tagv2" => RuleKind::LabelTerms,
            "percent" => RuleKind::Percent,
            other => RuleKind::Other(other.into()),
        }
    }

    /// Returns the name of the gray rule kind in the Nacos API.
    pub fn as_str(&self) -> &str {
        match self {
            RuleKind::Beta => "beta",
            RuleKind::Tag => "tag",
            RuleKind::Label => "label",
            RuleKind::LabelTerms => "tagv2",
            RuleKind::Percent => "percent",
            RuleKind::Other(name) => name,
        }
    }
}

/// Reason why a gray version cannot be published.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum GrayError {
    /// The config has too many gray versions (Nacos error code 20010).
    #[error("a config can have at most {GRAY_VERSIONS_MAX} gray versions")]
    TooMany,
    /// The gray rule is malformed (Nacos error code 20011).
    #[error("the gray rule has an invalid format")]
    RuleFormat,
    /// The gray rule version is not supported (Nacos error code 20012).
    #[error("the gray rule has an unknown version")]
    RuleVersion,
    /// The gray rule kind is not supported (Nacos error code 20013).
    #[error("the gray rule has an unknown type")]
    RuleKind,
}

impl GrayRule {
    /// A gray rule for clients with one of these addresses, separated by commas.
    pub fn beta(ips: &str) -> GrayRule {
        let version = RULE_VERSION.into();
        GrayRule {
            kind: RuleKind::Beta,
            version,
            expression: ips.into(),
            priority: BETA_PRIORITY,
        }
    }

    /// A gray rule for clients with this tag.
    pub fn tag(tag: &str) -> GrayRule {
        let version = RULE_VERSION.into();
        GrayRule {
            kind: RuleKind::Tag,
            version,
            expression: tag.into(),
            priority: TAG_PRIORITY,
        }
    }

    /// Checks a gray rule before it is published.
    ///
    /// # Errors
    /// The reason why the rule is invalid. A stored rule can fail the check too, if it was written by a newer version.
    pub fn check(&self) -> Result<(), GrayError> {
        if let RuleKind::Other(_) = self.kind {
            return Err(GrayError::RuleKind);
        }
        let is_long = self.expression.len() > GRAY_EXPRESSION_BYTES_MAX;
        if self.kind == RuleKind::LabelTerms {
            label_expression::check(&self.version, &self.expression)?;
            return if is_long {
                Err(GrayError::RuleFormat)
            } else {
                Ok(())
            };
        }
        if &*self.version != RULE_VERSION {
            return Err(GrayError::RuleVersion);
        }
        let is_pair = |part: &str| {
            part.split_once('=')
                .is_some_and(|(name, _)| !name.trim().is_empty())
        };
        if self.kind == RuleKind::Label && !self.expression.split(',').all(is_pair) {
            return Err(GrayError::RuleFormat);
        }
        let blank = self.expression.split(',').all(|part| part.trim().is_empty());
        if blank
            || is_long
            || (self.kind == RuleKind::Percent && PercentRule::parse(&self.expression).is_none())
        {
            Err(GrayError::RuleFormat)
        } else {
            Ok(())
        }
    }

    /// The first invalid address of a `beta` rule: one that is neither an IP address nor a host name.
    pub fn first_invalid_address(&self) -> Option<&str> {
        let parts = self.expression.split(',').map(str::trim);
        let mut given = parts.filter(|part| !part.is_empty());
        given.find(|part| self.kind == RuleKind::Beta && !is_ip_or_host_name(part))
    }

    /// Returns whether the gray rule matches this client.
    pub fn matches(&self, client: &Client<'_>) -> bool {
        if client.reads_only_stable() {
            return false;
        }
        let is_known = &*self.version == RULE_VERSION;
        match self.kind {
            RuleKind::LabelTerms => {
                label_expression::evaluate(&self.version, &self.expression, |name| client.label(name))
            }
            _ if !is_known => false,
            RuleKind::Beta => self
                .expression
                .split(',')
                .any(|ip| address::same_host(ip.trim(), client.ip)),
            RuleKind::Tag => client.tag.is_some_and(|tag| self.expression.trim() == tag),
            RuleKind::Label => self.expression.split(',').all(|pair| {
                let pair = pair.split_once('=');
                pair.is_some_and(|(name, value)| client.label(name.trim()) == Some(value.trim()))
            }),
            RuleKind::Percent => {
                PercentRule::parse(&self.expression).is_some_and(|rule| rule.matches(client.ip))
            }
            RuleKind::Other(_) => false,
        }
    }
}

/// Returns whether the string is an IP address or a host name. SDKs can be configured to send a host name instead of an
/// IP address.
fn is_ip_or_host_name(text: &str) -> bool {
    let (address, _zone) = address::strip_brackets(text)
        .split_once('%')
        .unwrap_or((address::strip_brackets(text), ""));
    let is_in_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let is_name = || text.bytes().all(is_in_name) && text.bytes().any(|byte| byte.is_ascii_alphabetic());
    address.parse::<IpAddr>().is_ok() || is_name()
}

/// Properties of a client that gray rules match on.
#[derive(Clone, Copy, Debug, Default)]
pub struct Client<'a> {
    /// IP address of the client; empty if it is not available.
    pub ip: &'a str,
    /// Tag (`Vipserver-Tag` header), if there is one.
    pub tag: Option<&'a str>,
    /// Labels of the client's gRPC connection; `None` for requests over HTTP.
    pub labels: Option<&'a ClientLabels>,
}

/// Labels that a client sends when it connects.
pub type ClientLabels = BTreeMap<Box<str>, Box<str>>;

impl Client<'_> {
    /// Whether the client has the [`STABLE_ONLY_LABEL`].
    pub fn reads_only_stable(&self) -> bool {
        self.labels
            .is_some_and(|labels| labels.contains_key(STABLE_ONLY_LABEL))
    }

    /// The value of a label. Labels defined by the application are also found without the prefix `app_`.
    fn label(&self, name: &str) -> Option<&str> {
        let labels = self.labels?;
        let value = labels.get(name).or_else(|| {
            let own = labels
                .iter()
                .find(|(own, _)| own.strip_prefix(APP_LABEL_PREFIX) == Some(name));
            own.map(|(_, value)| value)
        });
        value.map(|value| &**value)
    }
}

/// The gray versions of a config, in the order in which their rules are evaluated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GrayVersions(Arc<[Arc<GrayVersion>]>);

impl GrayVersions {
    /// Sorts the gray versions into evaluation order.
    pub fn new(mut gray_versions: Vec<Arc<GrayVersion>>) -> GrayVersions {
        gray_versions.sort_by(|a, b| {
            b.rule
                .priority
                .cmp(&a.rule.priority)
                .then_with(|| a.name.cmp(&b.name))
        });
        GrayVersions(gray_versions.into())
    }

    /// The gray versions in evaluation order.
    pub fn as_slice(&self) -> &[Arc<GrayVersion>] {
        &self.0
    }

    /// Returns whether there are no gray versions.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The gray version with this name.
    pub fn by_name(&self, name: &str) -> Option<&Arc<GrayVersion>> {
        self.0.iter().find(|gray| &*gray.name == name)
    }

    /// The gray version that this client sees, if any.
    pub fn select_for_client(&self, client: &Client<'_>) -> Option<&Arc<GrayVersion>> {
        self.0.iter().find(|gray| gray.rule.matches(client))
    }

    /// Returns a copy in which the named gray version is replaced by `gray`, or removed if that is `None`.
    pub(super) fn with_version_replaced(&self, name: &str, gray: Option<Arc<GrayVersion>>) -> GrayVersions {
        let others = self.0.iter().filter(|other| &*other.name != name).cloned();
        GrayVersions::new(others.chain(gray).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client<'a>(ip: &'a str, tag: Option<&'a str>) -> Client<'a> {
        Client {
            ip,
            tag,
            labels: None,
        }
    }

    #[test]
    fn beta_matches_addresses_and_tag_matches_tag() {
        let beta = GrayRule::beta("10.0.0.1, 10.0.0.2");
        assert!(beta.matches(&client("10.0.0.2", None)));
        assert!(!beta.matches(&client("10.0.0.3", Some("10.0.0.1"))));
        let tag = GrayRule::tag("t1");
        assert!(tag.matches(&client("", Some("t1"))));
        assert!(!tag.matches(&client("t1", None)));
    }

    #[test]
    fn invalid_beta_address_is_detected() {
        let fine = "10.0.0.1, ::1,fe80::1%eth0, pod-7.shop , host_1,";
        assert_eq!(GrayRule::beta(fine).first_invalid_address(), None);
        for wrong in [
            "10.0.0.256",
            "10.0.0",
            "10.0.0.0/24",
            "10.0.0.*",
            "10.0.0.1 10.0.0.2",
            "1::2::3",
        ] {
            let rule = GrayRule::beta(&format!("10.0.0.1, {wrong}"));
            assert_eq!(rule.first_invalid_address(), Some(wrong));
        }
        assert_eq!(GrayRule::tag("10.0.0.256").first_invalid_address(), None);
    }

    #[test]
    fn label_rule_requires_all_labels() {
        let labels: ClientLabels = [("app_env", "blue"), ("zone", "a")]
            .map(|(name, value)| (name.into(), value.into()))
            .into();
        let client = Client {
            labels: Some(&labels),
            ..Client::default()
        };
        let rule = |expression: &str| GrayRule {
            kind: RuleKind::Label,
            expression: expression.into(),
            ..GrayRule::tag("")
        };
        for matching in ["env=blue", "app_env=blue", "env = blue , zone=a"] {
            assert!(rule(matching).matches(&client), "{matching}");
            assert!(!rule(matching).matches(&Client::default()), "{matching}");
        }
        assert!(!rule("env=blue,zone=b").matches(&client) && !rule("region=x").matches(&client));
        let terms = |expression: &str| GrayRule {
            kind: RuleKind::from_name("tagv2"),
            version: label_expression::required_format_version(expression).into(),
            ..rule(expression)
        };
        assert!(terms("zone=b||env=green,blue&&zone=a").matches(&client));
        assert!(
            !terms("env=blue&&zone=b").matches(&client) && !terms("env=blue").matches(&Client::default())
        );
        assert_eq!(terms("env=blue,zone=a").check(), Err(GrayError::RuleFormat));
        let long = format!("env={}", "b".repeat(GRAY_EXPRESSION_BYTES_MAX));
        assert_eq!(terms(&long).check(), Err(GrayError::RuleFormat));
        assert_eq!(rule("env").check(), Err(GrayError::RuleFormat));
        assert_eq!(rule("=x").check(), Err(GrayError::RuleFormat));
        assert_eq!(rule("env=blue").check(), Ok(()));
    }

    #[test]
    fn unknown_rule_kinds_and_versions_never_match_and_are_rejected() {
        let mut rule = GrayRule::beta("10.0.0.1");
        rule.kind = RuleKind::from_name("region");
        assert!(!rule.matches(&client("10.0.0.1", None)));
        assert_eq!(rule.check(), Err(GrayError::RuleKind));
        let mut rule = GrayRule::tag("t");
        rule.version = "2.0.0".into();
        assert!(!rule.matches(&client("", Some("t"))));
        assert_eq!(rule.check(), Err(GrayError::RuleVersion));
        assert_eq!(GrayRule::beta(" , ").check(), Err(GrayError::RuleFormat));
        assert_eq!(GrayRule::beta("10.0.0.1").check(), Ok(()));
    }
}
