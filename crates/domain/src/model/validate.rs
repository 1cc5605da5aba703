//! Validation of names and values, as in Nacos (docs/reference/limits.md, "Names and sizes"). Lengths are counted in
//! characters. The Java server counts UTF-16 units, which only differ for characters outside the basic multilingual
//! plane.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::ServiceKey;

/// Maximum length of a namespace ID.
pub const NAMESPACE_ID_MAX: usize = 64;
/// Maximum length of a namespace's display name.
pub const NAMESPACE_NAME_MAX: usize = 256;
/// Maximum length of a Data ID.
pub const DATA_ID_MAX: usize = 256;
/// Maximum length of a group.
pub const GROUP_MAX: usize = 128;
/// Maximum length of the tag of a gray version.
pub const TAG_MAX: usize = 16;
/// Limits for the attributes of a config, in characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttributeLimits {
    /// Maximum number of tags.
    pub tags: usize,
    /// Maximum length of a tag.
    pub tag: usize,
    /// Maximum length of `desc`.
    pub description: usize,
    /// Maximum length of `use`.
    pub purpose: usize,
    /// Maximum length of `effect`.
    pub effect: usize,
    /// Maximum length of a type name.
    pub kind: usize,
    /// Maximum length of `schema`.
    pub schema: usize,
    /// Maximum length of `encryptedDataKey`.
    pub encrypted_data_key: usize,
}

/// The limits that Nacos applies to a publish.
pub const PUBLISH_ATTRIBUTE_LIMITS: AttributeLimits = AttributeLimits {
    tags: 5,
    tag: 64,
    description: 128,
    purpose: 32,
    effect: 32,
    kind: 32,
    schema: 32_768,
    encrypted_data_key: 1_024,
};

/// Attribute limits for copied or imported configs. Nacos does not validate imports, so its configs can have any value
/// that fits into its tables.
pub const IMPORT_ATTRIBUTE_LIMITS: AttributeLimits = AttributeLimits {
    tags: 1_024,
    tag: 128,
    description: 256,
    purpose: 64,
    effect: 64,
    kind: 64,
    schema: 65_535,
    encrypted_data_key: 65_535,
};

/// Maximum length of an application name.
pub const APP_NAME_MAX: usize = 256;
/// Maximum length of a service name, without its group.
pub const SERVICE_NAME_MAX: usize = 512;
/// Maximum length of a cluster name.
pub const CLUSTER_NAME_MAX: usize = 64;
/// Maximum length of an IP address or host name.
pub const HOST_LENGTH_MAX: usize = 128;
/// Maximum length of the metadata of an instance or service: characters of all names and values together. Operators can
/// set a lower limit.
pub const METADATA_MAX: usize = 32_768;
/// Maximum length of a config's content: `maxContent` in Nacos.
pub const CONTENT_MAX: usize = 10 << 20;

/// Set to false by [`allow_any_characters`].
static CHARACTER_CHECK_ENABLED: AtomicBool = AtomicBool::new(true);

/// Allows any visible character in the names of namespaces, groups and services, as in a Nacos with
/// `nacos.core.param.check.enabled=false`. The setting applies to the whole process and cannot be undone, because names
/// are checked in places that have no access to the settings. The rules for configs, clusters and hosts do not change,
/// as in Nacos.
pub fn allow_any_characters() {
    CHARACTER_CHECK_ENABLED.store(false, Relaxed);
}

/// Whether [`allow_any_characters`] was called.
pub fn allows_any_characters() -> bool {
    !CHARACTER_CHECK_ENABLED.load(Relaxed)
}

/// Reason why a value is invalid, with the message of the Java server. `name` is the parameter name that
/// Nacos uses.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValidationError {
    /// A name exceeds the maximum length.
    #[error("Param '{name}' is illegal, the param length should not exceed {max}.")]
    NameTooLong {
        /// Name of the request parameter.
        name: &'static str,
        /// The limit in characters.
        max: usize,
    },
    /// A name contains a character that is not allowed.
    #[error("Param '{name}' is illegal, illegal characters should not appear in the param.")]
    IllegalCharacters {
        /// Name of the request parameter.
        name: &'static str,
    },
    /// A name is blank or contains characters that are not allowed for this parameter.
    #[error("invalid {name} : {value}")]
    InvalidName {
        /// Name of the request parameter.
        name: &'static str,
        /// The rejected value.
        value: String,
    },
    /// The content is empty or contains only whitespace.
    #[error("content is blank : {content}")]
    BlankContent {
        /// The rejected content.
        content: String,
    },
    /// The content exceeds the maximum length.
    #[error("invalid content, over {max}")]
    ContentTooLong {
        /// The limit in characters.
        max: usize,
    },
    /// A value exceeds the maximum length.
    #[error("too long {name}, over {max}")]
    TextTooLong {
        /// Name of the request parameter.
        name: &'static str,
        /// The limit in characters.
        max: usize,
    },
    /// A config has too many tags.
    #[error("too much config_tags, over {max}")]
    TooManyTags {
        /// Maximum number of tags.
        max: usize,
    },
}

/// Checks a namespace ID. A blank one denotes the default namespace.
///
/// # Errors
/// The reason why the namespace ID is invalid.
pub fn namespace_id(text: &str) -> Result<(), ValidationError> {
    let name = "namespaceId/tenant";
    check_name_length(name, text, NAMESPACE_ID_MAX)?;
    // Corresponds to a full match of `^[\w-]+` in Java, where `\w` only matches ASCII.
    check_characters_if_enabled(name, text, |character| {
        character.is_ascii_alphanumeric() || matches!(character, '_' | '-')
    })
}

/// Checks the display name of a namespace.
///
/// # Errors
/// The reason why the name is invalid.
pub fn namespace_name(text: &str) -> Result<(), ValidationError> {
    let name = "namespaceShowName";
    check_name_length(name, text, NAMESPACE_NAME_MAX)?;
    check_characters(name, text, |character| !"@#$%^&*".contains(character))
}

/// Checks the characters and length of a Data ID, which may be blank.
///
/// # Errors
/// The reason why the Data ID is invalid.
pub fn data_id(text: &str) -> Result<(), ValidationError> {
    check_name_length("dataId", text, DATA_ID_MAX)?;
    check_characters_if_enabled("dataId", text, is_name_character)
}

/// Checks the characters and length of a group, which may be blank.
///
/// # Errors
/// The reason why the group is invalid.
pub fn group(text: &str) -> Result<(), ValidationError> {
    check_name_length("group", text, GROUP_MAX)?;
    check_characters_if_enabled("group", text, is_name_character)
}

/// Checks a service name without its group.
///
/// # Errors
/// The reason why the service name is invalid.
pub fn service_name(text: &str) -> Result<(), ValidationError> {
    let name = "serviceName";
    check_name_length(name, text, SERVICE_NAME_MAX)?;
    if text.starts_with('@') || ServiceKey::split_group(text).is_some() {
        return Err(ValidationError::IllegalCharacters { name });
    }
    check_characters_if_enabled(name, text, is_visible_character)
}

/// Checks cluster names: one, or several separated by commas.
///
/// # Errors
/// The error for the first invalid cluster name.
pub fn clusters(text: &str) -> Result<(), ValidationError> {
    text.split(',').try_for_each(|cluster| {
        check_name_length("cluster", cluster, CLUSTER_NAME_MAX)?;
        check_characters("cluster", cluster, |character| {
            character.is_ascii_alphanumeric() || matches!(character, '_' | '-')
        })
    })
}

/// Checks an address or host name in a query.
///
/// # Errors
/// The reason why the address is invalid.
pub fn ip(text: &str) -> Result<(), ValidationError> {
    check_name_length("ip", text, HOST_LENGTH_MAX)?;
    check_characters("ip", text, is_visible_character)
}

/// Checks the address of an instance to be registered: an IP address or a host name. Clients connect to it and web
/// pages show it, so lists of addresses and fragments of URLs or HTML are rejected. The rules are more lenient than the
/// standards, to allow names in actual use (`_`, letters of any script).
///
/// # Errors
/// The reason why the address is invalid.
pub fn host(text: &str) -> Result<(), ValidationError> {
    let name = "ip";
    if text.contains(':') {
        // An IPv6 address may be in brackets and have a zone.
        let inner = text.strip_prefix('[').and_then(|text| text.strip_suffix(']'));
        let inner = inner.unwrap_or(text);
        let (address, zone) = inner.split_once('%').unwrap_or((inner, ""));
        return match address.parse::<std::net::Ipv6Addr>() {
            Ok(_) => check_characters(name, zone, is_host_character),
            Err(_) => Err(ValidationError::IllegalCharacters { name }),
        };
    }
    check_characters(name, text, is_host_character)
}

fn is_host_character(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '.' | '-' | '_')
}

/// Checks the size of metadata: at most `max` characters in all names and values together.
///
/// # Errors
/// The metadata is too large.
pub fn metadata<'a>(
    pairs: impl Iterator<Item = (&'a str, &'a str)>,
    max: usize,
) -> Result<(), ValidationError> {
    let sizes = pairs.map(|(name, value)| name.chars().count() + value.chars().count());
    if sizes.sum::<usize>() > max {
        return Err(ValidationError::NameTooLong {
            name: "Metadata",
            max,
        });
    }
    Ok(())
}

/// Checks that neither Data ID nor group is blank. Reading and publishing require this in addition to [`data_id`] and
/// [`group`].
///
/// # Errors
/// The Data ID or the group is blank.
pub fn key(data_id: &str, group: &str) -> Result<(), ValidationError> {
    for (name, value) in [("dataId", data_id), ("group", group)] {
        if value.is_empty() || !value.bytes().map(char::from).all(is_name_character) {
            return Err(ValidationError::InvalidName {
                name,
                value: value.into(),
            });
        }
    }
    Ok(())
}

/// Whether a pattern with `*` as its wildcard can match the Data ID or the group of a config. A blank one matches all.
pub fn is_config_name_pattern(text: &str) -> bool {
    let is_allowed = |character| is_name_character(character) || character == '*';
    text.trim().is_empty() || text.chars().all(is_allowed)
}

/// Whether a text that must be one name or pattern looks like a list of them.
pub fn is_list(text: &str) -> bool {
    text.contains([',', ';', '，', '；', '、', '\n'])
}

/// Checks the tag of a gray version; a blank one means no tag.
///
/// # Errors
/// The reason why the tag is invalid.
pub fn tag(text: &str) -> Result<(), ValidationError> {
    if text.trim().is_empty() {
        return Ok(());
    }
    if !text.chars().all(is_name_character) {
        return Err(ValidationError::InvalidName {
            name: "tag",
            value: text.into(),
        });
    }
    check_value_length("tag", text, TAG_MAX)
}

/// Checks the content of a config before it is published.
///
/// # Errors
/// The reason why the content is invalid.
pub fn content(text: &str) -> Result<(), ValidationError> {
    if text.trim().is_empty() {
        return Err(ValidationError::BlankContent { content: text.into() });
    }
    // The byte length is an upper bound on the character count, so characters rarely need to be counted.
    if text.len() > CONTENT_MAX && text.chars().count() > CONTENT_MAX {
        return Err(ValidationError::ContentTooLong { max: CONTENT_MAX });
    }
    Ok(())
}

/// Attributes of a config as given by the client.
#[derive(Clone, Copy, Debug, Default)]
pub struct Attributes<'a> {
    /// Tags separated by commas.
    pub config_tags: &'a str,
    /// The Nacos `desc` attribute.
    pub description: &'a str,
    /// The Nacos `use` attribute.
    pub purpose: &'a str,
    /// The Nacos `effect` attribute.
    pub effect: &'a str,
    /// The Nacos `type` attribute.
    pub kind: &'a str,
    /// The Nacos `schema` attribute.
    pub schema: &'a str,
    /// The Nacos `appName` attribute.
    pub app_name: &'a str,
    /// The Nacos `encryptedDataKey` attribute.
    pub encrypted_data_key: &'a str,
}

/// Checks the attributes of a config before it is published.
///
/// # Errors
/// The error for the first invalid attribute.
pub fn attributes(given: &Attributes<'_>, limits: &AttributeLimits) -> Result<(), ValidationError> {
    let Attributes {
        config_tags,
        description,
        purpose,
        effect,
        kind,
        schema,
        app_name,
        encrypted_data_key,
    } = *given;
    if !config_tags.is_empty() {
        for (position, tag) in config_tags.split(',').enumerate() {
            if position >= limits.tags {
                return Err(ValidationError::TooManyTags { max: limits.tags });
            }
            check_value_length("tag", tag, limits.tag)?;
        }
    }
    check_value_length("desc", description, limits.description)?;
    check_value_length("use", purpose, limits.purpose)?;
    check_value_length("effect", effect, limits.effect)?;
    check_value_length("type", kind, limits.kind)?;
    check_value_length("schema", schema, limits.schema)?;
    check_value_length("appName", app_name, APP_NAME_MAX)?;
    check_value_length("encryptedDataKey", encrypted_data_key, limits.encrypted_data_key)
}

fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '-' | '.' | ':')
}

/// Returns whether the character is allowed in names. Whitespace, control characters and the basic Chinese characters
/// (U+4E00 to U+9FA5) are not allowed, as in Nacos.
fn is_visible_character(character: char) -> bool {
    if character.is_ascii() {
        return character.is_ascii_graphic();
    }
    !character.is_whitespace() && !character.is_control() && !('\u{4e00}'..='\u{9fa5}').contains(&character)
}

fn check_name_length(name: &'static str, text: &str, max: usize) -> Result<(), ValidationError> {
    if exceeds_length(text, max) {
        Err(ValidationError::NameTooLong { name, max })
    } else {
        Ok(())
    }
}

fn check_value_length(name: &'static str, text: &str, max: usize) -> Result<(), ValidationError> {
    if exceeds_length(text, max) {
        Err(ValidationError::TextTooLong { name, max })
    } else {
        Ok(())
    }
}

fn exceeds_length(text: &str, max: usize) -> bool {
    text.len() > max && text.chars().count() > max
}

/// Like [`check_characters`]. After [`allow_any_characters`], all characters except control characters are allowed.
fn check_characters_if_enabled(
    name: &'static str,
    text: &str,
    allowed: impl Fn(char) -> bool,
) -> Result<(), ValidationError> {
    if CHARACTER_CHECK_ENABLED.load(Relaxed) {
        check_characters(name, text, allowed)
    } else {
        check_characters(name, text, |character| !character.is_control())
    }
}

fn check_characters(
    name: &'static str,
    text: &str,
    allowed: impl Fn(char) -> bool,
) -> Result<(), ValidationError> {
    if text.chars().all(allowed) {
        Ok(())
    } else {
        Err(ValidationError::IllegalCharacters { name })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected error messages were recorded from Nacos 2.5.1.
    #[test]
    fn messages_match_java_server() {
        let cases = [
            (
                data_id("a b"),
                "Param 'dataId' is illegal, illegal characters should not appear in the param.",
            ),
            (
                data_id(&"d".repeat(257)),
                "Param 'dataId' is illegal, the param length should not exceed 256.",
            ),
            (
                group("g$g"),
                "Param 'group' is illegal, illegal characters should not appear in the param.",
            ),
            (
                namespace_id("t@t"),
                "Param 'namespaceId/tenant' is illegal, illegal characters should not appear in the param.",
            ),
            (
                namespace_id(&"t".repeat(65)),
                "Param 'namespaceId/tenant' is illegal, the param length should not exceed 64.",
            ),
            (tag(&"t".repeat(17)), "too long tag, over 16"),
            (key("", "g"), "invalid dataId : "),
            (content("  "), "content is blank :   "),
            (
                attributes(
                    &Attributes {
                        description: &"d".repeat(129),
                        ..Attributes::default()
                    },
                    &PUBLISH_ATTRIBUTE_LIMITS,
                ),
                "too long desc, over 128",
            ),
            (
                attributes(
                    &Attributes {
                        config_tags: "a,b,c,d,e,f",
                        ..Attributes::default()
                    },
                    &PUBLISH_ATTRIBUTE_LIMITS,
                ),
                "too much config_tags, over 5",
            ),
            (
                attributes(
                    &Attributes {
                        config_tags: &"t".repeat(65),
                        ..Attributes::default()
                    },
                    &PUBLISH_ATTRIBUTE_LIMITS,
                ),
                "too long tag, over 64",
            ),
        ];
        for (result, text) in cases {
            assert_eq!(
                result.map_err(|invalid| invalid.to_string()),
                Err(text.to_owned())
            );
        }
    }

    #[test]
    fn service_and_cluster_names_are_validated() {
        let illegal = |name| Err(ValidationError::IllegalCharacters { name });
        assert_eq!(
            service_name("com.acme.Api:1.0:$x/名".trim_end_matches('名')),
            Ok(())
        );
        for wrong in ["@x", "a@@b", "a b", "a\tb", "服务", "a\0"] {
            assert_eq!(service_name(wrong), illegal("serviceName"), "{wrong:?}");
        }
        assert_eq!(service_name(&"s".repeat(512)), Ok(()));
        assert!(service_name(&"s".repeat(513)).is_err());
        assert_eq!(clusters("a,b_1,c-2"), Ok(()));
        assert_eq!(clusters(""), Ok(()));
        assert_eq!(clusters("a, b"), illegal("cluster"));
        assert_eq!(ip("fe80::1%eth0"), Ok(()));
        assert_eq!(ip("10.0.0.1 "), illegal("ip"));
        assert_eq!(metadata([("a", &*"é".repeat(1_023))].into_iter(), 1_024), Ok(()));
        let reported =
            metadata([("a", &*"b".repeat(1_024))].into_iter(), 1_024).map_err(|wrong| wrong.to_string());
        let text = "Param 'Metadata' is illegal, the param length should not exceed 1024.";
        assert_eq!(reported, Err(text.to_owned()));
    }

    /// A host must be a single IP address or host name.
    #[test]
    fn hosts_are_addresses_or_names() {
        for good in [
            "10.0.0.1",
            "::1",
            "[::1]",
            "fe80::1%eth0",
            "a",
            "my_service.ns.svc",
            "b\u{fc}ro",
            "host-1.",
        ] {
            assert_eq!(host(good), Ok(()), "{good}");
        }
        for bad in [
            "1.1.1.1,2.2.2.2",
            "http://x/",
            "<b>x</b>",
            "1.1.1.1#a",
            "@@",
            "1.1.1.1:80",
            "a:b",
            "x/y",
            "a b",
            "fe80::1%<b>",
        ] {
            assert!(host(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn limits_are_inclusive_and_count_characters() {
        assert_eq!(data_id(&"d".repeat(256)), Ok(()));
        assert_eq!(group("G.b-c_d:e"), Ok(()));
        assert_eq!(namespace_id(""), Ok(()));
        assert_eq!(tag(""), Ok(()));
        assert_eq!(
            data_id("中文"),
            Err(ValidationError::IllegalCharacters { name: "dataId" })
        );
        let description = "é".repeat(PUBLISH_ATTRIBUTE_LIMITS.description);
        assert_eq!(
            attributes(
                &Attributes {
                    description: &description,
                    ..Attributes::default()
                },
                &PUBLISH_ATTRIBUTE_LIMITS
            ),
            Ok(())
        );
        assert_eq!(content(&"x".repeat(CONTENT_MAX)), Ok(()));
        assert!(content(&"x".repeat(CONTENT_MAX + 1)).is_err());
    }
}
