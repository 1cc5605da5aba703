//! Configuration of health checks of persistent instances (nacos-protocol.md, "Services over HTTP", `healthChecker`).

use serde_json::Value;

/// Maximum number of headers in an HTTP health check.
const HEADERS_MAX: usize = 16;
const PATH_AND_HEADERS_BYTES_MAX: usize = 2_048;
/// Headers that cannot be configured, because the health check sets them itself or they affect the request framing.
const RESERVED_HEADERS: [&str; 7] = [
    "host",
    "connection",
    "content-length",
    "transfer-encoding",
    "upgrade",
    "te",
    "expect",
];

/// Header names and values, in order.
type Headers = Vec<(Box<str>, Box<str>)>;

/// How the health of the instances of a cluster is checked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Checker {
    /// Healthy if a TCP connection can be opened.
    #[default]
    Tcp,
    /// Healthy if an HTTP request returns the expected status.
    Http(HttpCheck),
    /// No checks; health is set through the API.
    None,
    /// A database query in Nacos. This server does not run such checks, so health is set through the API.
    Mysql,
}

/// The request of an HTTP health check, and the expected response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpCheck {
    /// Request path. It begins with `/` and consists of printable ASCII without spaces.
    pub path: Box<str>,
    /// Request headers. Names are HTTP tokens, and values are printable ASCII.
    pub headers: Headers,
    /// The status code that a healthy instance returns.
    pub expected: u16,
}

/// Why the JSON of a health checker was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidChecker {
    /// The text is not a JSON object.
    #[error("the healthChecker is not a JSON object")]
    Json,
    /// The health checker type is not supported.
    #[error("the healthChecker type must be TCP, HTTP, MYSQL or NONE, not {0:?}")]
    Type(String),
    /// The path, a header or the status code is not valid HTTP.
    #[error("invalid {0} in healthChecker")]
    Part(&'static str),
}

impl Checker {
    /// Parses the JSON of a health checker.
    ///
    /// # Errors
    /// The text is not a valid health checker.
    pub fn parse(json: &str) -> Result<Checker, InvalidChecker> {
        let value: Value = serde_json::from_str(json).map_err(|_cause| InvalidChecker::Json)?;
        let object = value.as_object().ok_or(InvalidChecker::Json)?;
        let text = |name: &str| object.get(name).and_then(Value::as_str).unwrap_or_default();
        let kind = text("type");
        match kind.to_ascii_uppercase().as_str() {
            "TCP" => Ok(Checker::Tcp),
            "NONE" => Ok(Checker::None),
            "MYSQL" => Ok(Checker::Mysql),
            "HTTP" => {
                let path = text("path").trim();
                let headers = text("headers");
                if path.len() + headers.len() > PATH_AND_HEADERS_BYTES_MAX {
                    return Err(InvalidChecker::Part("length"));
                }
                Ok(Checker::Http(HttpCheck {
                    path: parse_http_path(path)?,
                    headers: parse_http_headers(headers)?,
                    expected: parse_expected_status(object.get("expectedResponseCode"))?,
                }))
            }
            _ => Err(InvalidChecker::Type(kind.chars().take(32).collect())),
        }
    }
}

impl Checker {
    /// Whether the path in the JSON of a health checker is a URL (`http://host/x`, `//host/x`). That is a mistake,
    /// because the check always connects to the instance.
    pub fn path_is_url(json: &str) -> bool {
        let json: Value = serde_json::from_str(json).unwrap_or_default();
        let path = json
            .get("path")
            .and_then(Value::as_str)
            .unwrap_or_default()
            .trim();
        let scheme = path.split_once("://").map(|(scheme, _)| scheme);
        let is_scheme = |text: &str| {
            text.bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte))
        };
        path.starts_with("//") || scheme.is_some_and(is_scheme)
    }
}

fn parse_http_path(path: &str) -> Result<Box<str>, InvalidChecker> {
    if !path.bytes().all(|byte| byte.is_ascii_graphic()) || path.contains('#') {
        return Err(InvalidChecker::Part("path"));
    }
    if path.starts_with('/') {
        Ok(path.into())
    } else {
        Ok(format!("/{path}").into())
    }
}

/// Parses headers in the format of Nacos: `name:value|name:value`.
fn parse_http_headers(headers: &str) -> Result<Headers, InvalidChecker> {
    let wrong = InvalidChecker::Part("headers");
    let mut read = Vec::new();
    for header in headers.split('|').filter(|header| !header.trim().is_empty()) {
        let (name, value) = header.split_once(':').ok_or_else(|| wrong.clone())?;
        let name = name.trim();
        let value = value.trim();
        let token = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`~".contains(&byte);
        let possible = !name.is_empty()
            && name.bytes().all(token)
            && value.bytes().all(|byte| byte.is_ascii_graphic() || byte == b' ')
            && !RESERVED_HEADERS.contains(&name.to_ascii_lowercase().as_str());
        if !possible || read.len() >= HEADERS_MAX {
            return Err(wrong);
        }
        read.push((name.into(), value.into()));
    }
    Ok(read)
}

fn parse_expected_status(code: Option<&Value>) -> Result<u16, InvalidChecker> {
    let code = match code {
        None | Some(Value::Null) => return Ok(200),
        Some(Value::String(text)) => text.trim().parse().ok(),
        Some(number) => number.as_u64().and_then(|number| u16::try_from(number).ok()),
    };
    code.filter(|code| (100..600).contains(code))
        .ok_or(InvalidChecker::Part("expected code"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_checker_types_parse() {
        assert_eq!(Checker::parse("{\"type\":\"TCP\"}"), Ok(Checker::Tcp));
        assert_eq!(Checker::parse("{\"type\":\"none\",\"x\":1}"), Ok(Checker::None));
        let mysql = "{\"type\":\"MYSQL\",\"user\":\"u\",\"pwd\":\"p\",\"cmd\":\"select 1\"}";
        assert_eq!(Checker::parse(mysql), Ok(Checker::Mysql));
        let http = "{\"type\":\"HTTP\",\"path\":\"x?y=1\",\"headers\":\"a:1|B-c: 2 3 |\",\"expectedResponseCode\":204}";
        let expected = HttpCheck {
            path: "/x?y=1".into(),
            headers: vec![("a".into(), "1".into()), ("B-c".into(), "2 3".into())],
            expected: 204,
        };
        assert_eq!(Checker::parse(http), Ok(Checker::Http(expected)));
        let plain = HttpCheck {
            path: "/".into(),
            headers: vec![],
            expected: 200,
        };
        assert_eq!(Checker::parse("{\"type\":\"HTTP\"}"), Ok(Checker::Http(plain)));
    }

    /// The path and headers are written to a socket verbatim. A line break in them would let any user who configures a
    /// check inject headers or a second request.
    #[test]
    fn request_injection_is_rejected() {
        let with = |path: &str, headers: &str| {
            let json = serde_json::json!({"type": "HTTP", "path": path, "headers": headers});
            Checker::parse(&json.to_string())
        };
        for path in ["/a b", "/a\r\nx: y", "/a\nb", "/\u{e9}", "/a#b", "/a\0"] {
            assert_eq!(with(path, ""), Err(InvalidChecker::Part("path")), "{path:?}");
        }
        for headers in [
            "a",
            ":1",
            "a b:1",
            "a:1\r\nb:2",
            "a:\u{e9}",
            "Host:x",
            "content-length: 3",
            "Transfer-Encoding:chunked",
        ] {
            assert_eq!(
                with("/", headers),
                Err(InvalidChecker::Part("headers")),
                "{headers:?}"
            );
        }
        assert!(with("/", &"a:1|".repeat(HEADERS_MAX)).is_ok());
        assert!(with("/", &"a:1|".repeat(HEADERS_MAX + 1)).is_err());
        assert!(with(&"p".repeat(PATH_AND_HEADERS_BYTES_MAX + 1), "").is_err());
    }

    #[test]
    fn url_as_path_is_detected() {
        let names_a_host = |path: &str| {
            let json = serde_json::json!({"type": "HTTP", "path": path});
            Checker::path_is_url(&json.to_string())
        };
        for path in ["http://h/x", "HTTPS://h", "//h/x", " //h"] {
            assert!(names_a_host(path), "{path}");
        }
        for path in [
            "",
            "x",
            "/x",
            "/x//y",
            "/to?url=http://h",
            "to?url=http://h",
            "/a://b",
        ] {
            assert!(!names_a_host(path), "{path}");
        }
        assert!(!Checker::path_is_url("nope") && !Checker::path_is_url("{\"type\":\"TCP\"}"));
    }

    #[test]
    fn invalid_checker_returns_error() {
        for json in ["", "nope", "[]", "1"] {
            assert_eq!(Checker::parse(json), Err(InvalidChecker::Json), "{json:?}");
        }
        assert_eq!(Checker::parse("{}"), Err(InvalidChecker::Type(String::new())));
        let code = "{\"type\":\"HTTP\",\"expectedResponseCode\":99999}";
        assert_eq!(Checker::parse(code), Err(InvalidChecker::Part("expected code")));
    }
}
