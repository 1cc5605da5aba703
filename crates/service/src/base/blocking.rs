//! Runs long work and storage reads on the blocking thread pool, so that they do not delay other requests.

use std::sync::Arc;

use super::error_mapping::table_read_error;
use domain::state::{ReadError, Reader};
use engine::error::{Error, Result};

/// Runs `work` on a blocking thread. A panic becomes an internal error.
pub async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    let result = engine::blocking::spawn_blocking(work).await;
    result.map_err(|error| Error::Internal(error.to_string()))
}

/// Reads from storage on a blocking thread.
pub async fn read_storage<T: Send + 'static>(
    state: &Arc<Reader>,
    read: impl FnOnce(&Reader) -> std::result::Result<T, ReadError> + Send + 'static,
) -> Result<T> {
    let state = Arc::clone(state);
    run_blocking(move || read(&state))
        .await?
        .map_err(table_read_error)
}
