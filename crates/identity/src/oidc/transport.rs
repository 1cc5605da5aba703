//! Sends requests to an identity provider, directly or through the proxy.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{ACCEPT, AUTHORIZATION, HOST, USER_AGENT};
use http::{Method, Request, Uri};
use tokio::time::timeout;

use super::provider::{ProviderResult, sanitize_for_log};
use client::http::{HttpClient, Limits, Route, Tls, Url};
use settings::Proxy;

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
}

impl Transport {
    pub(super) fn new(tls: Option<Tls>, proxy: Option<Proxy>) -> Transport {
        Transport { tls, proxy }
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

            let route = self.route(url)?;
            let has_tunnel = route.url.is_tls;
            let Some(proxy) = route.proxy.as_ref().map(Url::authority) else {
                let response = send_on_route(route, request).await;
                return response.map_err(|reason| format!("{url}: {reason}"));
            };

            // A provider can deny a token or a client secret, but its discovery document and keys are public.
            let is_public = request.method() == Method::GET && !request.headers().contains_key(AUTHORIZATION);
            let reason = match send_on_route(route, request).await {
                // Without a CONNECT tunnel, these status codes may come from the proxy itself.
                Ok((status @ (407 | 500..), _)) if !has_tunnel => format!("HTTP {status}"),
                Ok((403, _)) if !has_tunnel && is_public => "HTTP 403".to_owned(),
                Ok(response) => return Ok(response),
                Err(reason) => reason,
            };
            Err(format!(
                "{url}: the request through the proxy {proxy} failed: {reason}; to bypass the proxy, add the host of \
                 the identity provider to RNACOS_NO_PROXY"
            ))
        })
    }

    /// The route to a URL: through the proxy, unless there is none or the host bypasses it.
    fn route(&self, url: &str) -> ProviderResult<Route> {
        let origin = url_origin(url)?;
        let proxy = self.proxy.as_ref();
        let proxy_url = proxy.and_then(|proxy| proxy.url_for_host(&origin.host, origin.port));
        let proxy = proxy_url.map(Url::parse).transpose();
        Ok(Route {
            proxy: proxy.map_err(|error| format!("RNACOS_HTTP_PROXY: {error}"))?,
            tls: self.tls.clone(),
            limits: PROVIDER_REQUEST_LIMITS,
            ..Route::direct(origin)
        })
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
