//! Reading a source from its beginning to its end.

use std::io;
use std::path::Path;

use tokio::sync::mpsc::Sender;

use crate::item::Found;
use client::ClientError;

/// Reason why a source could not be read to its end.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The file, folder or database is not what was expected, or is damaged.
    #[error("{0}")]
    Unreadable(String),
    /// The server refused a request or did not answer.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The receiver wants no more.
    #[error("the operation was canceled")]
    Stopped,
}

impl SourceError {
    /// An error of a file.
    pub(crate) fn file(path: &Path) -> impl Fn(io::Error) -> SourceError {
        let path = path.display().to_string();
        move |error| SourceError::Unreadable(format!("{path}: {error}"))
    }
}

/// Result of reading.
pub type Result<T> = std::result::Result<T, SourceError>;

/// Takes what a source holds, one after the other. It returns [`SourceError::Stopped`] to end the reading.
pub type Each<'a> = &'a mut dyn FnMut(Found) -> Result<()>;

/// Runs a reader of files on a thread that may block.
///
/// # Errors
/// Those of the reader.
pub async fn read_blocking(
    out: Sender<Found>,
    read: impl FnOnce(Each<'_>) -> Result<()> + Send + 'static,
) -> Result<()> {
    let read = tokio::task::spawn_blocking(move || {
        read(&mut |found| out.blocking_send(found).map_err(|_| SourceError::Stopped))
    });
    read.await
        .unwrap_or_else(|error| Err(SourceError::Unreadable(error.to_string())))
}
