//! Generates certificates for tests.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rcgen::{
    BasicConstraints, Certificate, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    date_time_ymd,
};

const DAY: Duration = Duration::from_secs(24 * 3_600);

/// Settings with which a server that verifies client certificates also serves plaintext.
pub const PLAINTEXT_ALLOWED: [(&str, &str); 2] = [
    ("RNACOS_GRPC_TLS_REQUIRED", "false"),
    ("RNACOS_HTTP_TLS_REQUIRED", "false"),
];

/// A certificate authority.
pub struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    certificate: Certificate,
}

impl CertificateAuthority {
    pub fn new(name: &str) -> CertificateAuthority {
        let key = KeyPair::generate().expect("a key");
        let mut about = certificate_params(name, &[]);
        about.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = about.self_signed(&key).expect("a CA certificate");
        let issuer = Issuer::new(about, key);
        CertificateAuthority { issuer, certificate }
    }

    /// Writes the CA certificate to a file.
    pub fn write(&self, dir: &Path) -> String {
        let file = dir.join("authority.pem");
        std::fs::write(&file, self.certificate.pem()).expect("a file");
        file.display().to_string()
    }
}

/// The purpose, issuer and expiry of a certificate to generate.
#[derive(Clone, Copy, Default)]
pub struct CertificateSpec<'a> {
    /// The issuer; `None` for a self-signed certificate.
    pub issuer: Option<&'a CertificateAuthority>,
    pub for_servers_only: bool,
    /// Days from today until expiry; the validity starts 100 days before that. `None` for a long-lived certificate.
    pub expires_in_days: Option<i64>,
}

/// Files with a certificate and its key.
#[derive(Clone, Debug)]
pub struct CertificateFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl CertificateFiles {
    pub fn in_directory(dir: &Path, name: &str) -> CertificateFiles {
        CertificateFiles {
            certificate: dir.join(format!("{name}.crt")),
            key: dir.join(format!("{name}.key")),
        }
    }

    /// Generates a new certificate and writes both files.
    pub fn renew(&self, name: &str, order: CertificateSpec<'_>) {
        self.renew_for_hosts(name, &["localhost", "127.0.0.1"], order);
    }

    /// Like [`CertificateFiles::renew`], for these hosts.
    pub fn renew_for_hosts(&self, name: &str, hosts: &[&str], order: CertificateSpec<'_>) {
        let key = KeyPair::generate().expect("a key");
        let certificate = generate_certificate((name, hosts), &key, order);
        std::fs::write(&self.certificate, certificate.pem()).expect("a file");
        std::fs::write(&self.key, key.serialize_pem()).expect("a file");
    }

    /// Replaces the certificate with one that does not match the key.
    pub fn write_mismatched_certificate(&self) {
        let other = KeyPair::generate().expect("a key");
        let certificate = generate_certificate(("other", &["localhost"]), &other, CertificateSpec::default());
        std::fs::write(&self.certificate, certificate.pem()).expect("a file");
    }

    /// Settings for the gRPC port, whose certificate the HTTP port uses too.
    pub fn settings(&self) -> [(&'static str, String); 2] {
        [
            (
                "RNACOS_GRPC_TLS_CERT_FILE",
                self.certificate.display().to_string(),
            ),
            ("RNACOS_GRPC_TLS_KEY_FILE", self.key.display().to_string()),
        ]
    }
}

fn generate_certificate(
    (name, hosts): (&str, &[&str]),
    key: &KeyPair,
    order: CertificateSpec<'_>,
) -> Certificate {
    let mut about = certificate_params(name, hosts);
    about.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    if !order.for_servers_only {
        about
            .extended_key_usages
            .push(ExtendedKeyUsagePurpose::ClientAuth);
    }
    if let Some(days) = order.expires_in_days {
        let since_1970 = std::time::UNIX_EPOCH.elapsed().expect("a time after 1970");
        let today = date_time_ymd(1970, 1, 1) + since_1970;
        about.not_before = today - 100 * DAY;
        about.not_after = match u32::try_from(days) {
            Ok(days) => today + days * DAY,
            Err(_) => today - u32::try_from(-days).expect("some days") * DAY,
        };
    }
    let created = match order.issuer {
        Some(authority) => about.signed_by(key, &authority.issuer),
        None => about.self_signed(key),
    };
    created.expect("a certificate")
}

fn certificate_params(name: &str, hosts: &[&str]) -> CertificateParams {
    let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    let mut about = CertificateParams::new(hosts).expect("hosts");
    about.distinguished_name.push(DnType::CommonName, name);
    about
}
