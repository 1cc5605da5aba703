//! The data that a new cluster imports: `RNACOS_INIT_DATA`, and `rnacos dev --load`.

use std::path::PathBuf;

use super::{Secret, Sources};
use crate::definitions::{RNACOS_INIT_DATA, RNACOS_INIT_DATA_TIMEZONE};
use domain::model::validate;

/// The data that a new cluster imports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialData {
    /// Where the data is.
    pub location: DataLocation,
    /// The namespace for a zip file or a directory.
    pub namespace: String,
    /// The time zone of a dump or a database.
    pub time_zone: Option<String>,
}

/// The location of initial data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DataLocation {
    /// Nothing is imported, and an unfinished import is accepted as it is.
    Nowhere,
    /// A dump, a zip file or a directory.
    Path(PathBuf),
    /// The URL of a database.
    Mysql(Secret),
}

impl InitialData {
    /// Parses `[NAMESPACE=]SOURCE`. A path that contains `=` needs a `./` prefix.
    ///
    /// # Errors
    /// The source is missing, or is an unsupported URL.
    pub fn parse(text: &str) -> Result<InitialData, String> {
        let (namespace, source) = match text.split_once('=') {
            Some((id, source))
                if !id.is_empty() && !id.contains('/') && validate::namespace_id(id).is_ok() =>
            {
                (id, source)
            }
            _ => ("public", text),
        };
        // Paths are logged, so a URL without its scheme must not pass for one.
        let has_password = source
            .split_once(':')
            .is_some_and(|(user, rest)| user.len() > 1 && !user.contains(['/', '\\']) && rest.contains('@'));
        let location = match source.split_once("://") {
            Some(("mysql", _)) if source == text => DataLocation::Mysql(Secret::new(source.to_owned())),
            None if !source.is_empty() && !has_password => DataLocation::Path(source.into()),
            _ => return Err(
                "expected an SQL dump, a mysql:// URL, or [NAMESPACE=] and a zip file or config directory"
                    .to_owned(),
            ),
        };
        Ok(InitialData {
            location,
            namespace: namespace.to_owned(),
            time_zone: None,
        })
    }

    pub(super) fn read(sources: &mut Sources) -> Option<InitialData> {
        let data = sources.read_optional(&RNACOS_INIT_DATA);
        let time_zone = sources.read_optional(&RNACOS_INIT_DATA_TIMEZONE);
        let mut data = InitialData { time_zone, ..data? };
        if data.location == DataLocation::Path("none".into()) {
            data.location = DataLocation::Nowhere;
        }
        Some(data)
    }
}
