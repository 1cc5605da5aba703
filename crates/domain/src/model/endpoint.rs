//! The address of an instance within its service.

use std::fmt;
use std::sync::{Arc, LazyLock};

/// `ip:port:cluster`. It identifies an instance within its service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    /// IP address or host name, as given by the client.
    pub ip: Arc<str>,
    /// Port number, from 0 to 65,535.
    pub port: u16,
    /// Name of the cluster within the service.
    pub cluster: Arc<str>,
}

/// The default cluster name, shared because nearly all endpoints use it.
static SHARED_DEFAULT_CLUSTER: LazyLock<Arc<str>> = LazyLock::new(|| Endpoint::DEFAULT_CLUSTER.into());

impl Endpoint {
    /// The cluster used when a client specifies none.
    pub const DEFAULT_CLUSTER: &'static str = "DEFAULT";

    /// Creates an endpoint. A blank cluster name becomes the default one.
    pub fn new(ip: &str, port: u16, cluster: &str) -> Endpoint {
        let cluster = match cluster.trim() {
            "" => Endpoint::DEFAULT_CLUSTER,
            cluster => cluster,
        };
        Endpoint::new_without_defaults(ip.trim(), port, cluster)
    }

    /// Creates an endpoint from these strings, without applying defaults.
    pub fn new_without_defaults(ip: &str, port: u16, cluster: &str) -> Endpoint {
        let cluster = match cluster {
            Endpoint::DEFAULT_CLUSTER => Arc::clone(&SHARED_DEFAULT_CLUSTER),
            cluster => cluster.into(),
        };
        Endpoint {
            ip: ip.into(),
            port,
            cluster,
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.ip, self.port, self.cluster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blank_cluster_becomes_default() {
        assert_eq!(
            Endpoint::new("10.0.0.1", 80, " ").to_string(),
            "10.0.0.1:80:DEFAULT"
        );
        assert_eq!(Endpoint::new(" a ", 0, "c").to_string(), "a:0:c");
    }
}
