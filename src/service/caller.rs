//! Who makes a request.

use std::sync::Arc;

use domain::access::{ADMINISTRATOR, Account, Directory};

/// The client that makes a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Caller {
    /// Name of the user; empty without a login.
    pub user: String,
    /// Address of the client, as reported by itself or by a proxy.
    pub ip: String,
}

/// The verified identity of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Identity {
    /// The client has sent no credentials.
    #[default]
    Nobody,
    /// A user.
    User(Arc<str>),
    /// A script or tool with an API token, by the name of the token.
    Token(Arc<str>),
    /// A program with a token of the company's identity provider.
    Program(Program),
    /// Automation that knows the server identity from the settings. It has the rights of an administrator.
    Server,
    /// Someone with write access to the data folder of this node.
    Machine,
}

impl Identity {
    /// Name for histories and the audit log; empty without a login.
    pub fn name(&self) -> &str {
        match self {
            Identity::Nobody => "",
            Identity::User(name) | Identity::Token(name) => name,
            Identity::Program(program) => &program.name,
            Identity::Server => "server identity",
            Identity::Machine => "command line",
        }
    }

    /// The roles whose permissions apply to this identity.
    pub(super) fn roles<'d>(&'d self, directory: &'d Directory) -> impl Iterator<Item = &'d str> {
        let (user, role) = match self {
            Identity::User(user) => (Some(user), None),
            Identity::Token(name) => {
                let token = directory.token_named(name);
                (None, token.map(|token| &*token.role))
            }
            Identity::Server | Identity::Machine => (None, Some(ADMINISTRATOR)),
            Identity::Nobody | Identity::Program(_) => (None, None),
        };
        let of_program: &[Arc<str>] = match self {
            Identity::Program(program) => &program.roles,
            _ => &[],
        };
        let of_user = user.into_iter().flat_map(|user| directory.roles_of(user));
        of_user.chain(role).chain(of_program.iter().map(AsRef::as_ref))
    }
}

/// A program that has shown a token of the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// `client NAME`, or `person NAME via CLIENT` for the token of a person. No user can have such a name.
    pub(super) name: Arc<str>,
    /// Provider and account id of the person; `None` for the client's own token.
    pub(super) account: Option<Arc<Account>>,
    pub(super) roles: Arc<[Arc<str>]>,
    /// When the token ends, seconds since 1970.
    pub(super) ends_s: u64,
}

impl Program {
    /// Whether it acts for a person whose user an administrator has locked.
    pub(super) fn is_locked(&self, directory: &Directory) -> bool {
        let account = self.account.as_deref();
        let user = account.and_then(|account| directory.user_of_account(&account.source, &account.id));
        user.and_then(|name| directory.user(name))
            .is_some_and(|user| user.locked)
    }
}
