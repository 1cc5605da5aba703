//! Stable codes for errors that programs handle, so that messages can be reworded.

use serde::{Deserialize, Serialize};

/// The HTTP response header with the code of a [`Reason`].
pub const REASON_HEADER: &str = "x-rnacos-reason";

macro_rules! reasons {
    ($($name:ident $code:literal $meaning:literal;)*) => {
        /// The cause of an error. The server sends some in [`REASON_HEADER`], and the client detects the others.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
        #[schemars(rename = "ErrorReason")]
        pub enum Reason {
            $(#[doc = $meaning] #[serde(rename = $code)] $name,)*
        }

        impl Reason {
            /// The code, which never changes.
            pub fn code(self) -> &'static str {
                match self {
                    $(Reason::$name => $code,)*
                }
            }

            /// Parses a code; `None` for one of a newer version.
            pub fn from_code(code: &str) -> Option<Reason> {
                match code {
                    $($code => Some(Reason::$name),)*
                    _ => None,
                }
            }
        }
    };
}

reasons! {
    LoginRequired "login-required" "The request has no credentials, or their user does not exist.";
    InvalidCredentials "invalid-credentials" "The username or the password is incorrect.";
    InvalidToken "invalid-token" "The token is invalid or has expired.";
    NoAdministrator "no-administrator" "The cluster has no administrator yet.";
    PermissionDenied "permission-denied" "The user does not have the required permission.";
    SecretPermissionDenied "secret-permission-denied" "The user does not have the permission for a secret.";
    ApprovalRequired "approval-required" "An approval rule applies to the change.";
    FeatureLevel "feature-level" "The operation requires a higher feature level.";
    VersionExists "version-exists" "This version of an MCP server or an agent already exists.";
    NameTaken "name-taken" "Another MCP server in the namespace has this name.";
    ListenersDenied "listeners-denied" "Current listeners of the config may not read a secret that the change refers to.";
    EnvironmentKeys "environment-keys" "A cloned or imported config is held back, because it would change environment-specific keys.";
    UnmatchedMark "unmatched-mark" "A new environment-specific key matches no key of a config.";
    ImportInterrupted "import-interrupted" "A temporary error has stopped an import or a clone. The items that it has written remain.";
    NoLeader "no-leader" "A readiness probe has failed, and the node knows no leader.";
    RemoteUnreachable "remote-unreachable" "The address of a remote registry is invalid, or no registry responds there.";
    RemoteLoginFailed "remote-login-failed" "A remote registry has rejected the credentials, or requires some.";
    AlreadySyncing "already-syncing" "Another cluster is already syncing with the remote registry.";
    NothingRemoved "nothing-removed" "A removal has succeeded without a change, because the role assignment or permission does not exist.";
    AccessRemains "access-remains" "A removal has changed nothing, and another permission or a group still grants the access.";
    Unsupported "unsupported" "The server does not have the route.";
    ConnectionFailed "connection-failed" "No connection was established.";
    CertificateRequired "certificate-required" "The server requires a client certificate.";
    CertificateRejected "certificate-rejected" "The server has rejected the client certificate.";
    UnknownIssuer "unknown-issuer" "No trusted CA has issued the server's certificate.";
    KeyWithoutCertificate "key-without-certificate" "A client key was specified without its certificate.";
}
