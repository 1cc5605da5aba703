//! `rnacos user …`, `rnacos role …` and `rnacos permission …`

use clap::Subcommand;

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum UserCommand {
    /// Create a user without roles.
    Add {
        /// Name of the user.
        user: String,
        /// Read the password from standard input, instead of generating and printing one.
        #[arg(long)]
        password_stdin: bool,
    },
    /// Delete a user.
    Delete {
        /// Name of the user.
        user: String,
    },
    /// List all users.
    #[command(visible_alias = "ls")]
    List,
    /// Set a new password for a user, for example for an administrator who has lost it.
    ///
    /// This ends all logins of the user, also those of running applications.
    ResetPassword {
        /// Name of the user.
        #[arg(default_value = "nacos")]
        user: String,
        /// Read the password from standard input, instead of generating and printing one.
        #[arg(long)]
        password_stdin: bool,
        /// Keep the logins of the user until they expire. Give applications the new password before that. SDKs that send
        /// the password with each request need it at once.
        #[arg(long)]
        keep_logins: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum RoleCommand {
    /// Give a role to a user. The first user creates the role. ROLE_ADMIN makes the user an administrator.
    Add {
        /// Name of the role.
        role: String,
        /// Name of the user.
        user: String,
    },
    /// Take a role from a user. Without a user, delete the role and its permissions.
    Remove {
        /// Name of the role.
        role: String,
        /// Name of the user.
        user: Option<String>,
        #[command(flatten)]
        existence: super::Existence,
    },
    /// List all roles and their users.
    #[command(visible_alias = "ls")]
    List,
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum PermissionCommand {
    /// Grant a permission to a role.
    Grant {
        /// Name of the role.
        role: String,
        /// NAMESPACE:GROUP:TYPE/NAME, for example `dev:shop:config/*`. `*` matches any text.
        /// TYPE is config, naming, lock or ai.
        resource: String,
        /// `r` to read, `w` to write, or `rw`.
        actions: String,
    },
    /// Revoke a permission of a role.
    Revoke {
        /// Name of the role.
        role: String,
        /// The resource, exactly as `rnacos permission list` shows it.
        resource: String,
        /// The actions, exactly as `rnacos permission list` shows them.
        actions: String,
        #[command(flatten)]
        existence: super::Existence,
    },
    /// List all permissions and their roles.
    #[command(visible_alias = "ls")]
    List,
}
