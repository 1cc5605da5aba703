//! Sends requests to an identity provider, directly or through the proxy.
//!
//! A proxy that was configured for webhooks may not reach an internal provider. So unless the settings list the hosts
//! that bypass the proxy, both routes are tried: the proxy first, and afterwards the route that worked last.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{ACCEPT, HOST, USER_AGENT};
use http::{Request, Uri};
use tokio::time::timeout;

use super::provider::{ProviderResult, sanitize_for_log};
use client::http::{HttpClient, Limits, Route, Tls, Url};
use engine::settings::Proxy;

/// Timeout for a request, including the entire response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeouts and response size limit of a request to the provider.
const PROVIDER_REQUEST_LIMITS: Limits = Limits {
    connect: Duration::from_secs(3),
    response: REQUEST_TIMEOUT,
    body_bytes: 1 << 20,
};

/// HTTP transport to the provider, direct or through the proxy.
#[derive(Debug)]
pub(super) struct Transport {
    tls: Option<Tls>,
    proxy: Option<Proxy>,
    /// Whether the provider last responded directly, rather than through the proxy.
    prefers_direct: AtomicBool,
}

impl Transport {
    pub(super) fn new(tls: Option<Tls>, proxy: Option<Proxy>) -> Transport {
        Transport {
            tls,
            proxy,
            prefers_direct: AtomicBool::new(false),
        }
    }

    /// Returns the status and body of the response.
    pub(super) fn send<'a>(
        &'a self,
        url: &'a str,
        request: http::request::Builder,
        body: Bytes,
    ) -> BoxFuture<'a, ProviderResult<(u16, Bytes)>> {
        Box::pin(async move {
            let request = request
                .header(HOST, host_header_value(url)?)
                .header(ACCEPT, "application/json")
                .header(USER_AGENT, "rnacos")
                .body(body);
            let request = request.map_err(|error| format!("{url}: {error}"))?;
            let mut failures = Vec::new();
            let mut doubtful = None;
            for route in self.routes(url)? {
                let is_direct = route.proxy.is_none();
                let is_tls = route.url.is_tls;
                match send_on_route(route, request.clone()).await {
                    // Without a CONNECT tunnel, these status codes may come from the proxy itself.
                    Ok(response @ (403 | 407 | 500.., _)) if !is_direct && !is_tls => {
                        doubtful = Some(response)
                    }
                    Ok(response) => {
                        self.record_working_route(is_direct);
                        return Ok(response);
                    }
                    Err(reason) => failures.push(reason),
                }
            }
            doubtful.ok_or_else(|| format!("{url}: {}", failures.join("; ")))
        })
    }

    /// The routes to a URL (direct or through the proxy), in the order in which they are tried.
    fn routes(&self, url: &str) -> ProviderResult<Vec<Route>> {
        let direct = Route {
            tls: self.tls.clone(),
            limits: PROVIDER_REQUEST_LIMITS,
            ..Route::direct(url_origin(url)?)
        };
        let proxy = self.proxy.as_ref();
        let Some(proxy) = proxy.and_then(|proxy| proxy.url_for_host(&direct.url.host, direct.url.port))
        else {
            return Ok(vec![direct]);
        };
        let proxied = Route {
            proxy: Some(Url::parse(proxy).map_err(|error| format!("RNACOS_HTTP_PROXY: {error}"))?),
            ..direct.clone()
        };
        Ok(
            match (
                self.tries_direct_and_proxy(),
                self.prefers_direct.load(Ordering::Relaxed),
            ) {
                (false, _) => vec![proxied],
                (true, false) => vec![proxied, direct],
                (true, true) => vec![direct, proxied],
            },
        )
    }

    fn tries_direct_and_proxy(&self) -> bool {
        self.proxy.as_ref().is_some_and(|proxy| proxy.direct.is_none())
    }

    fn record_working_route(&self, is_direct: bool) {
        let was_direct = self.prefers_direct.swap(is_direct, Ordering::Relaxed);
        if self.tries_direct_and_proxy() && is_direct && !was_direct {
            tracing::warn!(
                "identity provider is reachable directly but not through RNACOS_HTTP_PROXY; add its host to \
                 RNACOS_NO_PROXY"
            );
        }
    }
}

async fn send_on_route(route: Route, request: Request<Bytes>) -> ProviderResult<(u16, Bytes)> {
    let mut client = HttpClient::new(route).map_err(|error| error.to_string())?;
    let response = timeout(REQUEST_TIMEOUT, client.send_and_read(request)).await;
    let response =
        response.map_err(|_| format!("request timed out after {} s", REQUEST_TIMEOUT.as_secs()))?;
    let response = response.map_err(|error| error.to_string())?;
    Ok((response.status().as_u16(), response.into_body()))
}

/// The origin of a URL, without the path.
fn url_origin(url: &str) -> ProviderResult<Url> {
    let server = Url::parse(url).map_err(|_| format!("{} is not a valid URL", sanitize_for_log(url)))?;
    Ok(Url {
        prefix: String::new(),
        ..server
    })
}

/// Host and port exactly as written in the URL. Some providers derive their issuer from the `Host` header, and accounts
/// belong to the issuer as written in the settings, with or without a default port.
fn host_header_value(url: &str) -> ProviderResult<String> {
    let uri: Uri = url
        .parse()
        .map_err(|_| format!("{} is not a valid URL", sanitize_for_log(url)))?;
    let authority = uri.authority().map_or("", |authority| authority.as_str());
    Ok(authority.rsplit('@').next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    #[test]
    fn host_header_matches_url_as_written() {
        for host in ["a.test", "a.test:443", "[::1]:8443"] {
            assert_eq!(
                super::host_header_value(&format!("https://{host}/realms/a@b")).as_deref(),
                Ok(host)
            );
        }
    }
}
