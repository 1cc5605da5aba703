//! Certificates of the gRPC port and the HTTP port: loading, reloading on change, and keeping fallback copies for the
//! next start.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;

use crate::server::run_blocking;
use engine::shutdown::Shutdown;
use engine::tls::{Files, Protocol, Tls};
use settings::Settings;

/// The TLS configurations of the gRPC and HTTP ports. A port without a certificate has no TLS.
#[derive(Clone, Debug)]
pub(crate) struct Certificates {
    pub(crate) grpc: Option<Arc<Tls>>,
    pub(crate) http: Option<Arc<Tls>>,
    /// The data directory, which contains the fallback copies of the certificates.
    data_dir: PathBuf,
}

impl Certificates {
    /// Loads the certificate and key files that the settings name.
    pub(crate) async fn load(settings: &Settings) -> anyhow::Result<Certificates> {
        let network = &settings.network;
        let data_dir = settings.storage.dir.clone();
        let load = async |files: &Option<(PathBuf, PathBuf)>, protocol, names: &'static str| {
            let Some((certificates, key)) = files.clone() else {
                return anyhow::Ok(None);
            };
            let files = Files {
                certificates,
                key,
                client_authorities: network.tls_client_authorities.clone(),
            };
            let data_dir = data_dir.clone();
            let loaded =
                run_blocking(move || Tls::load_with_fallback(files, protocol, Some(&data_dir))).await?;
            Ok(Some(loaded.with_context(|| {
                format!("invalid TLS configuration: fix or unset {names}")
            })?))
        };
        let grpc = "RNACOS_GRPC_TLS_CERT_FILE and RNACOS_GRPC_TLS_KEY_FILE";
        let grpc = load(&network.grpc_tls, Protocol::Http2, grpc).await?;
        let http = match &grpc {
            Some(grpc) if network.http_tls == network.grpc_tls => {
                Some(grpc.clone_for_protocol(Protocol::Http1)?)
            }
            _ => {
                let names = "RNACOS_HTTP_TLS_CERT_FILE and RNACOS_HTTP_TLS_KEY_FILE";
                load(&network.http_tls, Protocol::Http1, names).await?
            }
        };
        let grpc = grpc.map(|tls| tls.with_tls_required(network.grpc_tls_required));
        let http = http.map(|tls| tls.with_tls_required(network.http_tls_required));
        let grpc = grpc.map(Arc::new);
        let http = http.map(Arc::new);
        Ok(Certificates { grpc, http, data_dir })
    }

    /// The TLS configurations of the ports that have a certificate.
    pub(crate) fn tls_configs(&self) -> Vec<Arc<Tls>> {
        self.grpc.iter().chain(&self.http).cloned().collect()
    }

    /// Reloads the certificate files when they change, and stores copies of valid ones in the data directory,
    /// which must exist.
    pub(crate) fn watch_for_changes(&self, shutdown: &Shutdown) {
        let ports = self.clone();
        shutdown.spawn_until_shutdown(async move {
            // The result is ignored, because `store_fallback_cert_files` logs its own failures.
            let _done = run_blocking(move || ports.store_fallback_cert_files()).await;
        });
        for tls in self.distinct_tls_configs() {
            let kept = tls.clone();
            let dir = self.data_dir.clone();
            let keep = move || kept.save_fallback_cert_files(&dir);
            shutdown.spawn_until_shutdown(
                tls.key_pair()
                    .clone()
                    .watch_files("the TLS certificate", keep.clone()),
            );
            if let Some(clients) = tls.client_cas() {
                let name = "the client CA bundle (RNACOS_TLS_CLIENT_CA_FILE)";
                shutdown.spawn_until_shutdown(clients.clone().watch_files(name, keep));
            }
        }
    }

    fn store_fallback_cert_files(&self) {
        for protocol in [Protocol::Http2, Protocol::Http1] {
            match self
                .distinct_tls_configs()
                .find(|tls| tls.protocol_name() == protocol.name())
            {
                Some(tls) => tls.save_fallback_cert_files(&self.data_dir),
                None => Tls::delete_fallback_cert_files(&self.data_dir, protocol),
            }
        }
    }

    /// The distinct TLS configurations. Omits the HTTP port if it uses the files of the gRPC port.
    fn distinct_tls_configs(&self) -> impl Iterator<Item = &Arc<Tls>> {
        let http = self.http.iter().filter(|http| {
            let grpc = self.grpc.as_ref();
            grpc.is_none_or(|grpc| !Arc::ptr_eq(grpc.key_pair(), http.key_pair()))
        });
        self.grpc.iter().chain(http)
    }
}
