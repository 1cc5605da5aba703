//! The settings of an embedded server.

/// Validated settings for [`Server::start`](crate::server::Server::start).
#[derive(Clone, Debug)]
pub struct Settings(pub(crate) settings::Settings);

impl Settings {
    /// Returns the default settings with some overrides, each a name and a value from docs/reference/settings.md. The
    /// environment and `.env` are not read.
    ///
    /// # Errors
    /// A value is invalid. The message lists all invalid values.
    pub fn with(overrides: &[(&str, &str)]) -> anyhow::Result<Settings> {
        let settings = settings::Settings::with(overrides)?;
        Ok(Settings(settings))
    }
}
