//! The types and the macro with which [`crate::definitions`] declares the settings.

use std::fmt;

use crate::value_parsers::ParseResult;

/// The documentation of a setting.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Name in the environment and in env files.
    pub name: &'static str,
    /// Name of the flag, without the dashes.
    pub flag: &'static str,
    /// The value placeholder shown in `--help`.
    pub value: &'static str,
    /// Human-readable description of the default.
    pub default: &'static str,
    /// Help text: unit, meaning and effect.
    pub help: &'static str,
    /// The section of `--help` in which the setting appears.
    pub group: &'static str,
    /// Whether the value is a secret, which is never shown.
    pub secret: bool,
    /// The version that introduced the setting, as its heading in CHANGELOG.md.
    pub since: &'static str,
}

/// How a setting is read. It is displayed as its name.
pub(crate) struct Declaration<T, const HAS_DEFAULT: bool> {
    pub(crate) name: &'static str,
    pub(crate) default: &'static str,
    pub(crate) parse: fn(&str) -> ParseResult<T>,
}

/// A setting with a fixed default value.
pub(crate) type WithDefault<T> = Declaration<T, true>;

/// A setting that may have no value, or whose default is computed.
pub(crate) type Optional<T> = Declaration<T, false>;

impl<T> WithDefault<T> {
    pub(crate) fn default_value(&self) -> T {
        let parsed = (self.parse)(self.default);
        parsed.unwrap_or_else(|expected| panic!("the default of {self} is invalid: {expected}"))
    }
}

impl<T, const HAS_DEFAULT: bool> fmt::Display for Declaration<T, HAS_DEFAULT> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Turns each row into a [`Declaration`] with the name of the setting, and into a [`Setting`] in the list `SETTINGS`.
macro_rules! declare_settings {
    ($($group:literal {$(
        $(#[doc = $help:literal])+
        $name:ident: $type:ty = $parse:expr,
        flag $flag:literal $value:literal, default $default:literal, since $since:literal $(, secret $secret:literal)?;
    )+})+) => {
        $($(
            pub(crate) const $name: $type = Declaration {
                name: stringify!($name),
                default: $default,
                parse: $parse,
            };
        )+)+

        /// Every setting, in the order `--help` shows them.
        pub const SETTINGS: &[Setting] = &[$($(
            Setting {
                name: stringify!($name),
                flag: $flag,
                value: $value,
                default: $default,
                // Each line of a doc comment starts with a space, which separates it from the line before.
                help: concat!($($help),+).trim_ascii_start(),
                group: $group,
                secret: $($secret ||)? false,
                since: $since,
            },
        )+)+];
    };
}

pub(crate) use declare_settings;
