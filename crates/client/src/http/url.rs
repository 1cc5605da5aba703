//! The address of a server.

use http::Uri;

use super::{HttpError, Result};

/// Port of Nacos-compatible servers.
const PORT: u16 = 8848;

/// Address of a server, from an `http` or `https` URL.
#[derive(Clone, PartialEq, Eq)]
pub struct Url {
    /// Whether it is reached over TLS.
    pub is_tls: bool,
    /// Name or address; IPv6 addresses without brackets.
    pub host: String,
    /// Port.
    pub port: u16,
    /// Beginning of all paths of the server, without a slash at the end.
    pub prefix: String,
    /// Name and password before an `@`.
    pub login: Option<(String, String)>,
}

impl std::fmt::Debug for Url {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let scheme = if self.is_tls { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.authority(), self.prefix)
    }
}

impl Url {
    /// Parses a URL. A text without a scheme means `http`. The default port is 8848, or 443 with TLS.
    ///
    /// # Errors
    /// The text is not an HTTP URL.
    pub fn parse(text: &str) -> Result<Url> {
        let wrong = || {
            // A password must not get into messages.
            let shown = text.rsplit_once('@').map_or(text, |(_, shown)| shown);
            HttpError::NotUrl(shown.to_owned())
        };
        let whole = if text.contains("://") {
            text.to_owned()
        } else {
            format!("http://{text}")
        };
        let uri: Uri = whole.parse().map_err(|_| wrong())?;
        let is_tls = match uri.scheme_str() {
            Some("http") => false,
            Some("https") => true,
            _ => return Err(wrong()),
        };
        let host = uri.host().filter(|host| !host.is_empty()).ok_or_else(wrong)?;
        let login = uri.authority().and_then(|all| all.as_str().rsplit_once('@'));
        let login = login.map(|(login, _)| {
            let (name, password) = login.split_once(':').unwrap_or((login, ""));
            (name.to_owned(), password.to_owned())
        });
        Ok(Url {
            is_tls,
            host: host.trim_matches(['[', ']']).to_owned(),
            port: uri.port_u16().unwrap_or(if is_tls { 443 } else { PORT }),
            prefix: uri.path().trim_end_matches('/').to_owned(),
            login,
        })
    }

    /// Host and port, as in the header `Host`.
    pub fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}
