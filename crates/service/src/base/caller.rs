//! The identity and context of the client that makes a request.

mod authorization;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

pub use self::authorization::{Authorization, LoginRequirement};
use parking_lot::Mutex;

use super::release_options::ReleaseOptions;
use domain::access::{ADMINISTRATOR_ROLE, Account, Directory};
use domain::follow::SyncGuard;
use domain::state::{Author, AuthorType, Record};
use engine::clock;
use engine::waiting_client::WaitingClient;

/// Maximum length of the reason for an emergency change, in bytes. Longer reasons are truncated.
const EMERGENCY_REASON_BYTES_MAX: usize = 1_024;

/// The client that makes a request. Every write operation takes a `Caller` as an argument, so work that
/// continues in another task keeps its author. The default is the server itself, acting without a request.
#[derive(Clone, Debug, Default)]
pub struct Caller {
    /// The authenticated identity.
    pub identity: Identity,
    /// Address of the connection, or the one that a trusted proxy reports; `None` for the server itself.
    pub address: Option<IpAddr>,
    /// Client address for the config history, as reported by the client or by any proxy.
    pub ip: String,
    /// The API area of the request, which determines whether permissions are checked.
    pub area: ApiArea,
    /// Set if rejections of this request must be recorded for `rnacos clients --refused`.
    pub request_info: Option<Arc<RequestInfo>>,
    /// Set for a write of an application, which is recorded in the same way if an approval rule rejects it.
    pub application_write: Option<Arc<RequestInfo>>,
    /// Whether the caller's changes are committed immediately, proposed for approval, or only validated.
    pub release_options: ReleaseOptions,
    /// Time that the request spent queued. It counts against the timeout of its writes.
    pub queue_time: Duration,
    /// The client that waits for the response. Once it has given up, a cluster executes none of its writes, so work
    /// that continues after the response must clear this.
    pub waiting_client: Option<WaitingClient>,
    /// Whether the writes belong to an import or a clone that has begun. A pause of this node then only delays them.
    pub is_importing: bool,
    /// The access control data that authorized a write request; `None` for reads and for API areas that never
    /// require a login.
    pub authorization: Option<Authorization>,
    /// The condition and the new sync base for the next write of an import or the registry sync, which takes it.
    pub sync_guard: Option<Arc<Mutex<Option<SyncGuard>>>>,
    /// The address of the source, if the write is a user, role or permission of an import.
    pub account_source: Option<Arc<str>>,
}

impl Caller {
    /// Returns the caller that represents the registry sync task. Only this caller may change read-only
    /// synced namespaces.
    pub fn registry_sync() -> Caller {
        Caller {
            identity: Identity::RegistrySync,
            // A read-only replica must stay in sync with its source, even if some of its own listeners may not read a
            // secret.
            release_options: ReleaseOptions {
                is_forced: true,
                ..ReleaseOptions::default()
            },
            ..Caller::default()
        }
    }

    /// A caller whose change needs no permission, such as the first login of an external account.
    pub(crate) fn without_permission_check(identity: Identity, address: IpAddr) -> Caller {
        Caller {
            identity,
            address: Some(address),
            ..Caller::default()
        }
    }

    /// The same caller, whose releases are only validated.
    pub(crate) fn with_dry_run(&self) -> Caller {
        let mut caller = self.clone();
        caller.release_options.is_dry_run = true;
        caller
    }

    /// Whether the caller has given a reason for publishing without approvals.
    pub(crate) fn declares_emergency(&self) -> bool {
        !self.release_options.emergency.trim().is_empty()
    }

    /// The user name for the config history and the audit log; empty for an anonymous caller.
    pub fn user(&self) -> &str {
        self.identity.name()
    }

    /// Returns the author information that is stored in the Raft log for this caller.
    pub(crate) fn author(&self) -> Author {
        let emergency = self.release_options.emergency.trim();
        let emergency = emergency.get(..emergency.floor_char_boundary(EMERGENCY_REASON_BYTES_MAX));
        Author {
            now_ms: clock::wall_ms(),
            user: self.user().to_owned(),
            address: self
                .address
                .map(|address| address.to_string())
                .unwrap_or_default(),
            author_type: match self.identity {
                Identity::User(_) => AuthorType::Person,
                Identity::RegistrySync => AuthorType::SyncWorker,
                _ => AuthorType::Program,
            },
            emergency: emergency.unwrap_or_default().to_owned(),
            release: None,
            reason: match &self.account_source {
                Some(address) => format!("{}{address}", Record::IMPORTED_DETAIL_PREFIX),
                None => String::new(),
            },
        }
    }
}

/// Areas of the API that can be protected separately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ApiArea {
    /// Application API: configs, services and locks.
    #[default]
    Applications,
    /// Administration API: namespaces, cluster, switches and connections.
    Administration,
    /// Access control API: users, roles and permissions.
    Access,
}

/// The details that are recorded for a rejected request.
#[derive(Debug)]
pub struct RequestInfo {
    /// Name and version of the SDK, as sent by the client.
    pub client: String,
    /// Name of the application; may be empty.
    pub application: String,
    /// The HTTP method, or `gRPC`.
    pub method: &'static str,
    /// The path, or the type of the request.
    pub request: String,
}

/// The verified identity of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Identity {
    /// The client has sent no credentials.
    #[default]
    Anonymous,
    /// A user.
    User(Arc<str>),
    /// A script or tool that uses an API token, identified by the token's name.
    Token(Arc<str>),
    /// A program with a token of the identity provider.
    OidcClient(OidcClient),
    /// Automation that presents the server identity from the settings. It has administrator permissions.
    Server,
    /// A local user with write access to the data directory of this node.
    LocalCli,
    /// The server itself while it syncs from a remote registry.
    RegistrySync,
}

impl Identity {
    /// The user name for the config history and the audit log; empty for an anonymous client.
    pub fn name(&self) -> &str {
        match self {
            Identity::Anonymous => "",
            Identity::User(name) | Identity::Token(name) => name,
            Identity::OidcClient(program) => &program.name,
            Identity::Server => "server identity",
            Identity::LocalCli => "command line",
            Identity::RegistrySync => "rnacos",
        }
    }

    /// The roles whose permissions apply to this identity.
    pub(crate) fn roles<'d>(&'d self, directory: &'d Directory) -> impl Iterator<Item = &'d str> {
        let (user, role) = match self {
            Identity::User(user) => (Some(user), None),
            Identity::Token(name) => {
                let token = directory.token_by_user_name(name);
                (None, token.map(|token| &*token.role))
            }
            Identity::Server | Identity::LocalCli | Identity::RegistrySync => {
                (None, Some(ADMINISTRATOR_ROLE))
            }
            Identity::Anonymous | Identity::OidcClient(_) => (None, None),
        };
        let of_program: &[Arc<str>] = match self {
            Identity::OidcClient(program) => &program.roles,
            _ => &[],
        };
        let of_user = user.into_iter().flat_map(|user| directory.user_roles(user));
        of_user.chain(role).chain(of_program.iter().map(AsRef::as_ref))
    }
}

/// A program that has presented a token of the identity provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OidcClient {
    /// `client NAME`, or `person NAME via CLIENT` for the token of a person. No user can have such a name.
    pub(crate) name: Arc<str>,
    /// Identity provider and account ID of the person for whom the program acts; `None` if the token belongs to the
    /// program itself.
    pub(crate) account: Option<Arc<Account>>,
    pub(crate) roles: Arc<[Arc<str>]>,
    /// Expiry of the token, as Unix time in seconds.
    pub(crate) expires_s: u64,
}

impl OidcClient {
    /// Whether the program acts on behalf of a locked user.
    pub(crate) fn is_locked(&self, directory: &Directory) -> bool {
        let account = self.account.as_deref();
        let user =
            account.and_then(|account| directory.user_for_external_account(&account.source, &account.id));
        user.and_then(|name| directory.user(name))
            .is_some_and(|user| user.locked)
    }
}
