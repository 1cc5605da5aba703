//! The origin of a release, and the table of the checks that depend on it. All other checks apply to every release.

/// Where the config changes of a release come from. No check of a prompt or a skill depends on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Origin {
    /// A request of a user or an application. This includes a clone, a promotion and the zip import of Nacos.
    #[default]
    Client,
    /// The copy of the inherited configs into a namespace whose link ends.
    EndOfLink,
    /// An import from a registry.
    RegistryImport,
    /// An import from a file, which may have been written by hand.
    FileImport,
    /// The registry sync.
    Sync,
    /// The restoration of config versions from the history.
    Undo,
    /// The release of a version of a secret to the configs that use it.
    Rotation,
}

/// The checks that apply to the releases of one origin.
#[derive(Clone, Copy, Debug)]
pub(super) struct Checks {
    /// Whether a direct release needs the permission for each of its configs. A proposal always needs it.
    pub(super) requires_config_permissions: bool,
    /// Whether the syntax rules of a namespace may reject a content. Otherwise an error is only a warning.
    pub(super) rejects_syntax_errors: bool,
    pub(super) gray: GrayCheck,
    /// Whether the author is warned about overrides and shared configs.
    pub(super) warns_about_inheritance: bool,
    /// Whether references to secrets may stay literal text because the source has served them like that.
    pub(super) trusts_literal_references: bool,
    /// Whether the references in the first override of a config with secrets must resolve.
    pub(super) resolves_first_override: bool,
    /// Whether a removed reference causes a warning, and a new one is checked against the value of its secret.
    pub(super) checks_changed_references: bool,
    /// Whether a member must have the encryption key of each secret version that a config newly pins.
    pub(super) requires_encryption_key: bool,
}

/// What happens if a step for a gray version could revert a change of the stable version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GrayCheck {
    Reject,
    Warn,
    /// The step is accepted silently, but gets a base and a precondition like any other.
    Accept,
    /// The step is not examined, because it changes neither content nor rule.
    Skip,
}

impl Origin {
    pub(super) fn checks(self) -> Checks {
        let client = Checks {
            requires_config_permissions: true,
            rejects_syntax_errors: true,
            gray: GrayCheck::Reject,
            warns_about_inheritance: true,
            trusts_literal_references: false,
            resolves_first_override: true,
            checks_changed_references: true,
            requires_encryption_key: true,
        };
        // Applications already use these contents, and would lose a config that is rejected.
        let in_use = Checks {
            rejects_syntax_errors: false,
            gray: GrayCheck::Accept,
            warns_about_inheritance: false,
            trusts_literal_references: true,
            ..client
        };
        match self {
            Origin::Client => client,
            Origin::EndOfLink | Origin::RegistryImport => in_use,
            Origin::FileImport => Checks {
                trusts_literal_references: false,
                resolves_first_override: false,
                ..in_use
            },
            // A replica must equal its source, even before it has the key file.
            Origin::Sync => Checks {
                checks_changed_references: false,
                requires_encryption_key: false,
                ..in_use
            },
            // The user has chosen exactly these versions.
            Origin::Undo => Checks {
                gray: GrayCheck::Warn,
                ..client
            },
            // The permission for the secret and its value were checked before the release was built.
            Origin::Rotation => Checks {
                requires_config_permissions: false,
                gray: GrayCheck::Skip,
                warns_about_inheritance: false,
                checks_changed_references: false,
                ..client
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Origin::{Client, EndOfLink, FileImport, RegistryImport, Rotation, Sync, Undo};
    use super::*;

    #[test]
    fn each_check_applies_to_the_listed_origins() {
        let imported = [EndOfLink, RegistryImport, FileImport, Sync];
        let all = [[Client, Undo, Rotation].as_slice(), &imported].concat();
        let with =
            |has: fn(Checks) -> bool| Vec::from_iter(all.iter().copied().filter(|it| has(it.checks())));

        assert_eq!(with(|it| !it.requires_config_permissions), [Rotation]);
        assert_eq!(with(|it| !it.rejects_syntax_errors), imported);
        assert_eq!(with(|it| it.gray == GrayCheck::Reject), [Client]);
        assert_eq!(with(|it| it.gray == GrayCheck::Warn), [Undo]);
        assert_eq!(with(|it| it.gray == GrayCheck::Accept), imported);
        assert_eq!(with(|it| it.warns_about_inheritance), [Client, Undo]);
        assert_eq!(
            with(|it| it.trusts_literal_references),
            [EndOfLink, RegistryImport, Sync]
        );
        assert_eq!(with(|it| !it.resolves_first_override), [FileImport]);
        assert_eq!(with(|it| !it.checks_changed_references), [Rotation, Sync]);
        assert_eq!(with(|it| !it.requires_encryption_key), [Sync]);
    }
}
