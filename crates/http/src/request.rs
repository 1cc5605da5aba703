//! A request as handlers receive it: completely read, with all parameters in one list.

use std::net::{IpAddr, SocketAddr};
use std::sync::OnceLock;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{HeaderMap, Method, Uri};

use super::form::{self, FormError, Params};
use super::multipart::MultipartForm;
use super::server::request_origin::ProxyInfo;
use super::uploaded_file::Upload;
use engine::error::{Error, Result};
use engine::waiting_client::WaitingClient;

/// A request whose body has been read.
#[derive(Debug)]
pub(super) struct Request {
    /// Method of the request.
    pub method: Method,
    /// The request target. For a very long request line, only the part before the `?`.
    pub uri: Uri,
    /// The length of the path without `/nacos` or the context path.
    pub local_path_len: usize,
    /// Headers of the request.
    pub headers: HeaderMap,
    /// Body of the request.
    pub body: Bytes,
    /// The uploaded file of a large form, stored on disk. `body` is then empty.
    pub upload: Option<Upload>,
    /// The multipart form. A large one is parsed while it is received, and any other when it is first needed.
    pub multipart: OnceLock<Box<std::result::Result<MultipartForm, FormError>>>,
    /// The query of a very long request line, which does not fit into a [`Uri`].
    pub long_query: Option<Bytes>,
    /// Remote address of the connection.
    pub peer: SocketAddr,
    /// Information about the client from proxies.
    pub proxying: ProxyInfo,
    /// The client on its connection; `None` only in tests.
    pub waiting_client: Option<WaitingClient>,
}

impl Request {
    /// The path by which the route was selected.
    pub(super) fn local_path(&self) -> &str {
        let path = self.uri.path();
        // The local path of a bare prefix is not part of the request.
        if self.local_path_len == 1 {
            "/"
        } else {
            &path[path.len() - self.local_path_len..]
        }
    }

    /// The parameters of query and form body in one list.
    ///
    /// # Errors
    /// The parameters cannot be parsed.
    pub(super) fn params(&self) -> Result<Params<'_>> {
        let query = match &self.long_query {
            Some(query) => query.as_ref(),
            None => self.uri.query().unwrap_or_default().as_bytes(),
        };
        let params = match self.headers.get(CONTENT_TYPE) {
            // A body without a content type is treated as a form.
            None => Params::parse(query, &self.body),
            Some(kind) if is_content_type(kind.as_bytes(), b"application/x-www-form-urlencoded") => {
                Params::parse(query, &self.body)
            }
            Some(kind) if is_multipart(kind) => Params::parse_multipart(query, self.multipart_form(kind)?),
            Some(_) => Params::parse(query, &[]),
        };
        params.map_err(|broken| Error::Invalid(broken.to_string()))
    }

    /// The file in a multipart form.
    ///
    /// # Errors
    /// The form cannot be parsed.
    pub(super) fn file(&self) -> Result<Option<Bytes>> {
        match self.headers.get(CONTENT_TYPE) {
            Some(kind) if is_multipart(kind) => Ok(self.multipart_form(kind)?.file.clone()),
            _ => Ok(None),
        }
    }

    fn multipart_form(&self, content_type: &HeaderValue) -> Result<&MultipartForm> {
        let parse = || Box::new(MultipartForm::parse(content_type, self.body.clone()));
        let form = self.multipart.get_or_init(parse).as_ref();
        form.as_ref().map_err(|broken| Error::Invalid(broken.to_string()))
    }

    /// The last segment of the path, decoded. Some routes have a parameter there.
    ///
    /// # Errors
    /// The segment cannot be decoded.
    pub(super) fn last_segment(&self) -> Result<String> {
        self.segment_from_end(0)
    }

    /// A decoded path segment, counted from the end; the last one has index 0.
    ///
    /// # Errors
    /// The segment cannot be decoded.
    pub(super) fn segment_from_end(&self, from_behind: usize) -> Result<String> {
        let path = self.uri.path();
        let path = path.strip_suffix('/').unwrap_or(path);
        let segment = path.rsplit('/').nth(from_behind).unwrap_or_default();
        // A `+` means a space only in forms, not in paths.
        let decoded = form::decode(segment.replace('+', "%2B").as_bytes()).map(std::borrow::Cow::into_owned);
        decoded.map_err(|broken| Error::Invalid(broken.to_string()))
    }

    /// The value of a header, if it is text.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.raw_header(name).and_then(|value| value.to_str().ok())
    }

    /// The name and version of the SDK. Old ones send it in a header of their own.
    pub(super) fn client_version(&self) -> Option<&str> {
        self.header("user-agent")
            .or_else(|| self.header("client-version"))
    }

    /// Finds a header by linear search. Requests have few headers, so this costs less than parsing and hashing the
    /// name.
    fn raw_header(&self, name: &str) -> Option<&http::HeaderValue> {
        let mut headers = self.headers.iter();
        let (_, value) = headers.find(|(known, _)| known.as_str().eq_ignore_ascii_case(name))?;
        Some(value)
    }

    /// Name of the application, as sent by the client; may be empty. Unlike other headers, it may contain non-ASCII
    /// characters.
    pub(super) fn application_name(&self) -> &str {
        let name = self.raw_header("client-appname");
        name.and_then(|name| std::str::from_utf8(name.as_bytes()).ok())
            .unwrap_or_default()
    }

    /// The client address, which selects the beta version and is shown in the config history. Without trusted proxies,
    /// it is determined as in Nacos: the first address in `X-Forwarded-For`, else `X-Real-IP`, else the connection's
    /// remote address. The client can then forge it, so it must not be used for access control.
    pub(super) fn client_ip(&self) -> String {
        let address = match self.proxying {
            ProxyInfo::Unchecked => match self.client_ip_from_headers() {
                Some(claimed) => return claimed.to_owned(),
                None => self.peer.ip(),
            },
            ProxyInfo::Forwarded(address) => address,
            ProxyInfo::Direct | ProxyInfo::Nat => self.peer.ip(),
        };
        domain::model::address::format_ip(address)
    }

    fn client_ip_from_headers(&self) -> Option<&str> {
        let forwarded = self
            .header("x-forwarded-for")
            .and_then(|list| list.split(',').next());
        let claimed = forwarded.or_else(|| self.header("x-real-ip")).map(str::trim);
        claimed.filter(|ip| !ip.is_empty() && ip.len() <= 128)
    }

    /// The address to which UDP notifications may be sent. `claimed` is the address that the client reports.
    /// It is only used behind a trusted NAT gateway; otherwise any client could direct notifications to other
    /// machines.
    pub(super) fn notification_address(&self, claimed: &str) -> IpAddr {
        match self.proxying {
            ProxyInfo::Forwarded(address) => address,
            ProxyInfo::Nat => domain::model::address::parse_ip(claimed.trim()).unwrap_or(self.peer.ip()),
            ProxyInfo::Unchecked | ProxyInfo::Direct => self.peer.ip(),
        }
    }
}

/// True if a content type, which may have parameters, is `wanted`.
pub(super) fn is_content_type(content_type: &[u8], wanted: &[u8]) -> bool {
    let kind = content_type.get(..wanted.len());
    kind.is_some_and(|kind| kind.eq_ignore_ascii_case(wanted))
}

/// Whether a body with this `Content-Type` is a multipart form.
pub(super) fn is_multipart(content_type: &HeaderValue) -> bool {
    is_content_type(content_type.as_bytes(), b"multipart/form-data")
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) fn test_request(
        method: Method,
        uri: &str,
        headers: &[(&'static str, &str)],
        body: &str,
    ) -> Request {
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.insert(*name, value.parse().expect("a header value"));
        }
        Request {
            local_path_len: 1,
            method,
            uri: uri.parse().expect("a uri"),
            headers: map,
            body: Bytes::copy_from_slice(body.as_bytes()),
            upload: None,
            multipart: OnceLock::new(),
            long_query: None,
            peer: SocketAddr::from(([10, 0, 0, 9], 1234)),
            proxying: ProxyInfo::Unchecked,
            waiting_client: None,
        }
    }

    #[test]
    fn only_form_bodies_provide_parameters() {
        let form = [("content-type", "Application/X-WWW-form-urlencoded; charset=UTF-8")];
        assert_eq!(
            test_request(Method::POST, "/", &form, "a=1")
                .params()
                .unwrap()
                .get("a"),
            Some("1")
        );
        assert_eq!(
            test_request(Method::POST, "/", &[], "a=1")
                .params()
                .unwrap()
                .get("a"),
            Some("1")
        );
        let json = [("content-type", "application/json")];
        assert_eq!(
            test_request(Method::POST, "/?b=2", &json, "a=1")
                .params()
                .unwrap()
                .get("a"),
            None
        );
        let parts = [("content-type", "multipart/form-data; boundary=b")];
        let body = "--b\r\nContent-Disposition: form-data; name=a\r\n\r\n1&c=%zz\r\n--b--";
        let request = test_request(Method::DELETE, "/?b=2", &parts, body);
        let params = request.params().expect("a form");
        assert_eq!((params.get("a"), params.get("b")), (Some("1&c=%zz"), Some("2")));
    }

    #[test]
    fn last_path_segment_is_decoded() {
        let last = |uri: &str| test_request(Method::GET, uri, &[], "").last_segment();
        assert_eq!(last("/a/g%40%40s?x=1"), Ok("g@@s".to_owned()));
        assert_eq!(last("/a/b+c/"), Ok("b+c".to_owned()));
        assert!(last("/a/%f").is_err());
        assert!(last("/a/%ff").is_err());
    }

    #[test]
    fn client_ip_prefers_forwarding_headers() {
        let ip = |headers: &[(&'static str, &str)]| test_request(Method::GET, "/", headers, "").client_ip();
        assert_eq!(ip(&[]), "10.0.0.9");
        assert_eq!(ip(&[("x-real-ip", "10.1.1.1")]), "10.1.1.1");
        assert_eq!(
            ip(&[
                ("x-forwarded-for", "10.2.2.2, 10.3.3.3"),
                ("x-real-ip", "10.1.1.1")
            ]),
            "10.2.2.2"
        );
        assert_eq!(ip(&[("x-forwarded-for", "")]), "10.0.0.9");
    }

    #[test]
    fn notification_address_comes_from_connection_or_trusted_proxy() {
        let headers = [("x-forwarded-for", "10.2.2.2")];
        let mut request = test_request(Method::GET, "/", &headers, "");
        let mut seen = |proxying: ProxyInfo| {
            request.proxying = proxying;
            (
                request.client_ip(),
                request.notification_address("10.3.3.3").to_string(),
            )
        };
        let pair = |client: &str, reachable: &str| (client.to_owned(), reachable.to_owned());
        assert_eq!(seen(ProxyInfo::Unchecked), pair("10.2.2.2", "10.0.0.9"));
        assert_eq!(seen(ProxyInfo::Direct), pair("10.0.0.9", "10.0.0.9"));
        assert_eq!(seen(ProxyInfo::Nat), pair("10.0.0.9", "10.3.3.3"));
        let forwarded = ProxyInfo::Forwarded(IpAddr::from([10, 4, 4, 4]));
        assert_eq!(seen(forwarded), pair("10.4.4.4", "10.4.4.4"));
    }
}
