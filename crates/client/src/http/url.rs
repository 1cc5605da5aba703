//! The address of a server.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use http::HeaderValue;
use percent_encoding::percent_decode_str;

use super::{HttpError, Result};

/// Address of a server, from an `http` or `https` URL.
#[derive(Clone, PartialEq, Eq)]
pub struct Url {
    /// Whether the server is reached over TLS.
    pub is_tls: bool,
    /// Host name or IP address; IPv6 addresses without brackets.
    pub host: String,
    /// TCP port of the server.
    pub port: u16,
    /// Path prefix of the server, without a trailing slash.
    pub prefix: String,
    /// Credentials before the `@`. The client sends them automatically only if the URL is a proxy URL.
    pub credentials: Option<UrlCredentials>,
}

/// Credentials in a URL, percent-decoded, as `name:password`.
#[derive(Clone, PartialEq, Eq)]
pub struct UrlCredentials(Vec<u8>);

impl UrlCredentials {
    /// Username and password. The username contains no colon.
    pub(crate) fn name_and_password(&self) -> (String, String) {
        let both = String::from_utf8_lossy(&self.0);
        let (name, password) = both.split_once(':').unwrap_or((&both, ""));
        (name.to_owned(), password.to_owned())
    }

    /// The header value for Basic authentication (RFC 7617).
    pub fn basic_auth_header(&self) -> HeaderValue {
        let value = HeaderValue::try_from(format!("Basic {}", BASE64_STANDARD.encode(&self.0)));
        let mut value = value.expect("base64 is a valid header value");
        value.set_sensitive(true);
        value
    }
}

impl std::fmt::Debug for Url {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let scheme = if self.is_tls { "https" } else { "http" };
        match self.prefix.rsplit_once('@') {
            // A password that contains a slash is parsed as part of the host and path. Omit everything before the `@`,
            // so that the password is not printed.
            Some((_, public)) => write!(f, "{scheme}://{public}"),
            None => write!(f, "{scheme}://{}{}", self.authority(), self.prefix),
        }
    }
}

impl Url {
    /// Parses a URL. The default scheme is `http`. The default port is 80, or 443 with TLS.
    ///
    /// # Errors
    /// The string is not an HTTP URL.
    pub fn parse(text: &str) -> Result<Url> {
        Url::parse_with_port(text, 80)
    }

    /// Like [`Url::parse`], with a custom default port for `http`.
    pub(crate) fn parse_with_port(text: &str, http_port: u16) -> Result<Url> {
        // Error messages must not contain the password.
        let wrong = || HttpError::InvalidUrl(domain::model::without_credentials(text));
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let is_tls = scheme.eq_ignore_ascii_case("https");
        // The URL parser would silently drop some whitespace characters.
        let has_blanks = rest.contains(|sign: char| sign.is_ascii_whitespace() || sign.is_control());
        if has_blanks || !(is_tls || scheme.eq_ignore_ascii_case("http")) {
            return Err(wrong());
        }
        // For `http` the parser drops port 80, which must not turn into `http_port`. An unknown scheme has no default.
        let url = url::Url::parse(&format!("server://{rest}")).map_err(|_| wrong())?;
        let host = url
            .host_str()
            .filter(|host| !host.is_empty() && !host.contains('%'));
        let has_login = !url.username().is_empty() || url.password().is_some();
        Ok(Url {
            is_tls,
            host: host.ok_or_else(wrong)?.trim_matches(['[', ']']).to_owned(),
            port: url.port().unwrap_or(if is_tls { 443 } else { http_port }),
            prefix: url.path().trim_end_matches('/').to_owned(),
            credentials: has_login.then(|| {
                let parts = [url.username(), url.password().unwrap_or_default()];
                let written = parts.join(":");
                UrlCredentials(percent_decode_str(&written).collect())
            }),
        })
    }

    /// The value of the `Host` header. As in browsers, the default port is omitted, because some servers derive their
    /// own name from the header.
    pub(crate) fn host_header(&self) -> String {
        match (self.is_tls, self.port) {
            (true, 443) | (false, 80) if self.host.contains(':') => format!("[{}]", self.host),
            (true, 443) | (false, 80) => self.host.clone(),
            _ => self.authority(),
        }
    }

    /// Host and port.
    pub fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}
