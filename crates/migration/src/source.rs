//! Error and callback types for reading an import source.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use tokio::sync::mpsc::Sender;

use crate::item::SourceEvent;
use client::ClientError;

/// Reason why an import source could not be read completely.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The file, directory or database has an unexpected format or is corrupt.
    #[error("{0}")]
    Unreadable(String),
    /// The server rejected a request or did not respond.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The consumer of the items cancelled the read.
    #[error("the operation was canceled")]
    Stopped,
}

impl SourceError {
    /// Returns a function that converts an I/O error on this file.
    pub(crate) fn io_error_mapper(path: &Path) -> impl Fn(io::Error) -> SourceError {
        let path = path.display().to_string();
        move |error| SourceError::Unreadable(format!("{path}: {error}"))
    }
}

/// Result of reading an import source.
pub type Result<T> = std::result::Result<T, SourceError>;

/// Callback that receives the items of a source one by one. It returns [`SourceError::Stopped`] to stop reading.
pub type ItemCallback<'a> = &'a mut dyn FnMut(SourceEvent) -> Result<()>;

/// Runs a file reader on a blocking thread.
///
/// # Errors
/// Returns the reader's error.
pub async fn read_blocking(
    out: Sender<SourceEvent>,
    read: impl FnOnce(ItemCallback<'_>) -> Result<()> + Send + 'static,
) -> Result<()> {
    let read = tokio::task::spawn_blocking(move || {
        read(&mut |found| out.blocking_send(found).map_err(|_| SourceError::Stopped))
    });
    read.await
        .unwrap_or_else(|error| Err(SourceError::Unreadable(error.to_string())))
}

/// The kinds of local paths that initial data can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathKind {
    /// A directory of GROUP/DATA_ID files.
    Directory,
    /// A config export.
    Zip,
    /// An SQL dump.
    Dump,
}

impl PathKind {
    /// Detects the kind of a path whose configs should go to `namespace`.
    ///
    /// # Errors
    /// The path cannot be read, or is a dump although a namespace was selected.
    pub fn detect(path: &Path, namespace: &str) -> Result<PathKind> {
        let metadata = path.metadata().map_err(SourceError::io_error_mapper(path))?;
        if metadata.is_dir() {
            return Ok(PathKind::Directory);
        }
        let mut head = Vec::new();
        // Reading a pipe would consume its first bytes. It must be a dump, because a zip file requires seeking.
        if metadata.is_file() {
            File::open(path)
                .and_then(|file| file.take(2).read_to_end(&mut head))
                .map_err(SourceError::io_error_mapper(path))?;
        }
        match (&head[..], crate::item::namespace_or_empty(namespace).is_empty()) {
            (b"PK", _) => Ok(PathKind::Zip),
            (_, true) => Ok(PathKind::Dump),
            _ => Err(SourceError::Unreadable(format!(
                "an SQL dump has its own namespaces; remove `{namespace}=`"
            ))),
        }
    }
}
