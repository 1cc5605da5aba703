//! Resolves Nacos properties with the precedence that they have in the Nacos image.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use encoding_rs::WINDOWS_1252;

use crate::Sources;
use crate::env_file::NUL_CHARACTERS_MESSAGE;

/// The files that Nacos reads, in order of precedence. Images before 2.2 have the first.
const FILES: [&str; 2] = ["init.d/custom.properties", "conf/application.properties"];
/// Variables that the start script of the image passes as system properties.
const SCRIPT_VARIABLES: [(&str, &str); 4] = [
    ("nacos.core.auth.enabled", "NACOS_AUTH_ENABLE"),
    ("nacos.core.auth.admin.enabled", "NACOS_AUTH_ADMIN_ENABLE"),
    ("nacos.member.list", "MEMBER_LIST"),
    ("nacos.deployment.type", "NACOS_DEPLOYMENT_TYPE"),
];
/// Variables that only the image's own `application.properties` reads.
const FILE_VARIABLES: [(&str, &str); 6] = [
    ("server.port", "NACOS_APPLICATION_PORT"),
    ("nacos.core.auth.system.type", "NACOS_AUTH_SYSTEM_TYPE"),
    (
        "nacos.core.auth.plugin.nacos.token.expire.seconds",
        "NACOS_AUTH_TOKEN_EXPIRE_SECONDS",
    ),
    ("db.user.0", "MYSQL_SERVICE_USER"),
    ("db.password.0", "MYSQL_SERVICE_PASSWORD"),
    ("db.url.0", "MYSQL_SERVICE_HOST"),
];
const DATABASE_URL: &str = "jdbc:mysql://${MYSQL_SERVICE_HOST}:${MYSQL_SERVICE_PORT:3306}/${MYSQL_SERVICE_DB_NAME}?${MYSQL_SERVICE_DB_PARAM:}";
/// Maximum number of placeholders that are expanded for one property. They can form a cycle.
const EXPANSIONS_MAX: usize = 64;

pub(crate) type ReadFile<'a> = &'a dyn Fn(&Path) -> io::Result<Vec<u8>>;

/// The value of a property, and where it was set.
#[derive(Clone, Debug)]
pub(super) struct Property {
    pub(super) value: String,
    pub(super) origin: String,
}

#[derive(Debug, Default)]
pub(super) struct Properties {
    /// The installation directory of Nacos.
    pub(super) home: PathBuf,
    /// By normalized name. Earlier layers take precedence.
    layers: Vec<BTreeMap<String, Property>>,
    /// The files and Java options that set properties.
    pub(super) indirect_sources: Vec<String>,
    /// Errors for files that exist but cannot be read.
    pub(super) errors: Vec<String>,
}

impl Properties {
    pub(super) fn load(sources: &Sources, read_file: ReadFile<'_>) -> Properties {
        let home = sources
            .value("BASE_DIR")
            .unwrap_or_else(|| "/home/nacos".to_owned())
            .into();
        let mut all = Properties {
            home,
            ..Properties::default()
        };
        all.add_options(sources, "JAVA_OPT_EXT", "--");
        all.add_options(sources, "_JAVA_OPTIONS", "-D");
        all.add_variables(sources, SCRIPT_VARIABLES);
        all.add_options(sources, "JAVA_OPT", "-D");
        all.add_options(sources, "JDK_JAVA_OPTIONS", "-D");
        all.add_options(sources, "JAVA_TOOL_OPTIONS", "-D");
        all.add_variables(sources, sources.variable_names().map(|name| (name, name)));
        let [_, is_replaced] = FILES.map(|file| all.add_file(&all.home.join(file), read_file));
        if !is_replaced {
            all.add_variables(sources, FILE_VARIABLES);
            if let Some(url) = all.layers.last_mut().and_then(|layer| layer.get_mut("dburl0")) {
                DATABASE_URL.clone_into(&mut url.value);
            }
        }
        // These follow `-jar` on the command line, where Nacos ignores them. So they must not weaken authentication.
        all.add_options(sources, "JAVA_OPT_EXT", "-D");
        if let Some(layer) = all.layers.last_mut() {
            layer.retain(|name, it| {
                !(name.contains("auth") && name.ends_with("enabled")) || it.value == "true"
            });
        }
        all
    }

    fn add_variables<'a>(&mut self, sources: &Sources, names: impl IntoIterator<Item = (&'a str, &'a str)>) {
        let found = names.into_iter().filter_map(|(property, variable)| {
            Some((
                normalize(property),
                Property {
                    value: sources.value(variable)?,
                    origin: variable.to_owned(),
                },
            ))
        });
        self.layers.push(found.collect());
    }

    fn add_options(&mut self, sources: &Sources, variable: &str, prefix: &str) {
        let options = sources.value(variable).unwrap_or_default();
        self.add_pairs(
            variable,
            options
                .split_whitespace()
                .filter_map(|it| it.strip_prefix(prefix)?.split_once('=')),
        );
    }

    /// Returns whether the file was read.
    fn add_file(&mut self, path: &Path, read_file: ReadFile<'_>) -> bool {
        match read_file(path).and_then(|bytes| parse_file(&bytes)) {
            Ok(pairs) => {
                let pairs = pairs.iter().map(|(name, value)| (name.as_str(), value.as_str()));
                self.add_pairs(&path.display().to_string(), pairs);
                return true;
            }
            // Docker creates a directory if the source of a mount is missing.
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound | io::ErrorKind::IsADirectory
                ) => {}
            Err(error) => self
                .errors
                .push(format!("cannot read {}: {error}", path.display())),
        }
        false
    }

    fn add_pairs<'a>(&mut self, source: &str, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) {
        let layer = BTreeMap::from_iter(pairs.into_iter().map(|(name, value)| {
            (
                normalize(name),
                Property {
                    value: value.to_owned(),
                    origin: format!("{name} in {source}"),
                },
            )
        }));
        if layer.keys().any(|name| {
            ["nacos", "db", "server", "spring"]
                .iter()
                .any(|it| name.starts_with(it))
        }) {
            self.indirect_sources.push(source.to_owned());
        }
        self.layers.push(layer);
    }

    /// The effective value of a property with these alternative names. An empty value counts as unset.
    pub(super) fn get(&self, names: &[&str]) -> Option<Property> {
        let mut candidates = self
            .layers
            .iter()
            .flat_map(|layer| names.iter().filter_map(|name| layer.get(&normalize(name))));
        candidates.find_map(|Property { value, origin }| {
            let value = self.expand(value, &Cell::new(0)).trim().to_owned();
            (!value.is_empty()).then(|| Property {
                value,
                origin: origin.clone(),
            })
        })
    }

    /// Replaces `${NAME}` and `${NAME:default}`. A placeholder without a value stays as it is.
    fn expand(&self, mut text: &str, count: &Cell<usize>) -> String {
        let mut result = String::new();
        while let Some((before, inside, after)) = split_placeholder(text)
            && count.replace(count.get() + 1) < EXPANSIONS_MAX
        {
            let (name, default) = inside
                .split_once(':')
                .map_or((inside, None), |(name, it)| (name, Some(it)));
            let value = self
                .layers
                .iter()
                .filter_map(|layer| Some(layer.get(&normalize(name))?.value.as_str()));
            // In `a.b=${A_B:1}`, the placeholder means the variable.
            let value = value
                .filter(|value| !value.contains(&format!("${{{inside}}}")))
                .chain(default)
                .next();
            result += before;
            result += &value.map_or_else(|| format!("${{{inside}}}"), |value| self.expand(value, count));
            text = after;
        }
        result + text
    }
}

/// Parses a properties file. Without a byte order mark, each byte is one character, as in Java.
fn parse_file(bytes: &[u8]) -> io::Result<BTreeMap<String, String>> {
    let (text, encoding, is_malformed) = WINDOWS_1252.decode(bytes);
    if text.contains('\0') {
        return Err(io::Error::other(NUL_CHARACTERS_MESSAGE));
    }
    let pairs = syntax::properties::read(&text).map_err(|error| io::Error::other(error.to_string()))?;

    // Invalid bytes are harmless in a comment.
    let mut names_and_values = pairs.keys().chain(pairs.values());
    if is_malformed && names_and_values.any(|text| text.contains(char::REPLACEMENT_CHARACTER)) {
        let name = encoding.name();
        let message = format!("the file has the byte order mark of {name}, but is not valid {name}");
        return Err(io::Error::other(message));
    }
    Ok(pairs)
}

fn split_placeholder(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_once("${")?;
    let mut depth = 1;
    let end = rest.find(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        depth == 0
    })?;
    Some((before, &rest[..end], &rest[end + 1..]))
}

/// Spring treats `server.servlet.context-path`, `server.servlet.contextPath` and `SERVER_SERVLET_CONTEXTPATH` as equal.
fn normalize(name: &str) -> String {
    name.to_ascii_lowercase().replace(['.', '_', '-', '[', ']'], "")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn files_of_java_and_of_windows_editors_are_parsed() {
        let expected = BTreeMap::from([("a".to_owned(), "é".to_owned())]);
        for saved in [
            b"# \xb6\xcb\na=\xe9\n".to_vec(),
            b"# C:\\users\ra=\\u00e9\r".to_vec(),
            b"a=\\ud83d\\ude00\na=C:\\\\\n# C:\\users\na=\xe9".to_vec(),
            b"\xef\xbb\xbf# \xb6\xcb\na=\\u00e9".to_vec(),
            "\u{feff}# 端口\r\na=é\r\n".into(),
            utf16("\u{feff}# 端口\r\na=é\r\n"),
        ] {
            assert_eq!(parse_file(&saved).unwrap(), expected, "{saved:?}");
        }
    }

    #[test]
    fn wrong_encoding_is_named() {
        for (saved, cause) in [
            (utf16("# comment\na=1\n"), "UTF-16 without a byte order mark"),
            (b"\xef\xbb\xbfa=\xe9\n".to_vec(), "not valid UTF-8"),
        ] {
            let message = parse_file(&saved).unwrap_err().to_string();
            assert!(message.contains(cause), "{message}");
        }
    }

    #[test]
    fn invalid_escape_is_named_without_quoting_the_value() {
        let error = parse_file(b"a=1\ndb.password=pa55\\user\n").unwrap_err();
        assert_eq!(
            error.to_string(),
            "no valid properties, line 2, column 17: \\u must be followed by four hexadecimal digits"
        );
    }

    #[test]
    fn incomplete_byte_order_mark_is_text() {
        for saved in [&b"\xef"[..], b"\xef\xbb", b"\xff", "\u{feff}\u{fec0}".as_bytes()] {
            assert_eq!(parse_file(saved).unwrap().len(), 1, "{saved:?}");
        }
    }
}
