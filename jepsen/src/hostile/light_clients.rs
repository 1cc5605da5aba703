//! Many lightweight clients that behave like SDKs: each attempt times out after 3 s and is retried a second later.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use harness::grpc::{SdkClient, grpc_address, ignore_pushes, parse_success};
use proto::nacos::config::{ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ListenContext};
use proto::nacos::naming::{Instance, InstanceRequest, InstanceResponse};
use proto::nacos::request_frame;
use tokio::net::TcpSocket;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::well_behaved::SDK_TIMEOUT;
use crate::api::GROUP;

/// Pause after a failed attempt.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Name of the service in which the providers register.
pub(super) const SERVICE: &str = "behind-proxy";

/// Returns the loopback address of a client. Every 64 clients share one.
pub(super) fn client_source_address(number: u32) -> IpAddr {
    Ipv4Addr::from_bits(Ipv4Addr::new(127, 67, 0, 1).to_bits() + number / 64).into()
}

/// Returns a TLS connector that trusts this certificate. Each client performs a full handshake, as after a restart.
pub(super) fn tls_connector(certificate: CertificateDer<'static>) -> anyhow::Result<TlsConnector> {
    let mut roots = RootCertStore::empty();
    roots.add(certificate)?;
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions()?;
    let mut config = builder.with_root_certificates(roots).with_no_client_auth();
    (config.alpn_protocols, config.resumption) = (vec![b"h2".to_vec()], Resumption::disabled());
    Ok(Arc::new(config).into())
}

/// Connects with TLS, and listens to a config with credentials. Returns the client and its number of failed attempts.
pub(super) async fn connect_listener(
    number: u32,
    http: SocketAddr,
    tls: TlsConnector,
    token: Arc<str>,
) -> (SdkClient, u32) {
    sleep(Duration::from_millis(u64::from(number % 1_000))).await;
    let attempt = || async {
        let (from, socket) = (client_source_address(number), TcpSocket::new_v4()?);
        socket.bind(SocketAddr::new(from, 0))?;
        let socket = socket.connect(grpc_address(http)).await?;
        socket.set_nodelay(true)?;
        let stream = tls.connect(http.ip().into(), socket).await?;
        anyhow::Ok(SdkClient::open_with_stream(stream, from, grpc_address(http)).await?)
    };
    let listen = ConfigBatchListenRequest {
        config_listen_contexts: vec![ListenContext {
            data_id: format!("listened-{}", number % 100).into(),
            group: GROUP.into(),
            ..ListenContext::default()
        }],
        ..ConfigBatchListenRequest::default()
    };
    let listen = request_frame(&listen, &[("accessToken", &token)], "");
    let mut failures = 0;
    loop {
        if let Ok(Ok(mut sdk)) = timeout(SDK_TIMEOUT, attempt()).await
            && let Ok(Ok(response)) = timeout(SDK_TIMEOUT, sdk.call(listen.clone())).await
            && parse_success::<ConfigChangeBatchListenResponse<'_>>(&response).is_ok()
        {
            return (sdk, failures);
        }
        failures += 1;
        sleep(RETRY_DELAY).await;
    }
}

/// Runs a service provider that keeps an instance registered; never returns. After losing its connection, it waits up
/// to 10 s before it registers again.
pub(super) async fn run_provider(number: u16, http: SocketAddr) {
    let register = InstanceRequest {
        service_name: SERVICE.into(),
        group_name: GROUP.into(),
        kind: "registerInstance".into(),
        instance: Instance {
            ip: "10.8.0.1".into(),
            port: i32::from(number) + 1,
            ..Instance::default()
        },
        ..InstanceRequest::default()
    };
    loop {
        if let Ok(Ok(mut sdk)) =
            timeout(SDK_TIMEOUT, SdkClient::open(grpc_address(http), ignore_pushes())).await
            && let Ok(Ok(response)) = timeout(SDK_TIMEOUT, sdk.send_request(&register)).await
            && parse_success::<InstanceResponse<'_>>(&response).is_ok()
        {
            sdk.wait_until_closed().await;
            sleep(RETRY_DELAY * u32::from(number % 10)).await;
        }
        sleep(RETRY_DELAY).await;
    }
}
