//! Uploads of files with many configs. They are too large for memory and are therefore written to an unnamed file in
//! the data directory.

use std::fs::File;
use std::io::{self, Write};
use std::pin::pin;
use std::sync::OnceLock;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use hyper::body::Incoming;
use tokio::sync::Semaphore;

use super::body::{BodyRejection, body_rejection, declared_length, next_frame};
use super::limits::{BODY_BYTES_MAX, DISK_UPLOAD_THRESHOLD_BYTES, UPLOAD_BYTES_MAX, UPLOADS_MAX};
use crate::form::FormError;
use crate::multipart::{FormReader, MultipartForm};
use crate::request::is_multipart;
use crate::routes::{Policy, Route};
use crate::uploaded_file::Upload;
use rnacos_service::Services;

/// Limits the number of files that are received at the same time in this process.
static UPLOAD_PERMITS: Semaphore = Semaphore::const_new(UPLOADS_MAX);

/// Number of bytes that are written at a time.
const WRITE_CHUNK_BYTES: usize = 1 << 20;

/// A multipart body whose file was written to disk.
pub(super) struct ReceivedUpload {
    /// The rest of the form. If it is invalid, the body was not read to its end.
    pub(super) form: Box<Result<MultipartForm, FormError>>,
    pub(super) file: Upload,
}

/// True if the body must be received as a file.
pub(super) fn is_file_upload(route: Option<&Route>, headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(is_multipart)
        && route.is_some_and(|route| route.has(Policy::Upload))
        && declared_length(headers).is_none_or(|bytes| bytes > DISK_UPLOAD_THRESHOLD_BYTES)
}

/// Receives a multipart body and writes its file to disk.
pub(super) async fn receive_upload(
    services: &Services,
    body: Incoming,
    headers: &HeaderMap,
) -> Result<ReceivedUpload, BodyRejection> {
    let expected = declared_length(headers).unwrap_or(UPLOAD_BYTES_MAX);
    if expected > UPLOAD_BYTES_MAX {
        return Err(too_large());
    }
    let Ok(_turn) = UPLOAD_PERMITS.try_acquire() else {
        let text = "too many concurrent uploads: the upload was not processed, try again";
        return Err(body_rejection(StatusCode::SERVICE_UNAVAILABLE, text));
    };
    let Some(dir) = services
        .node
        .temp_dir_with_free_space(declared_length(headers).unwrap_or_default() as u64)
    else {
        let text = "not enough free disk space to store and process the file";
        return Err(body_rejection(StatusCode::INSUFFICIENT_STORAGE, text));
    };
    let dir = dir.to_owned();
    let file = run_blocking(move || tempfile::tempfile_in(dir)).await?;

    let progress = Progress::default();
    let mut chunks = pin!(progress.chunks_of(body));
    let form = read_form(&headers[CONTENT_TYPE], &mut chunks, &file, &progress).await;
    if form.is_ok() {
        // The next request on this connection begins after the epilogue.
        while chunks.next().await.is_some() {}
    }
    if let Some(rejection) = progress.rejection.get() {
        return Err(*rejection);
    }
    Ok(ReceivedUpload {
        form: Box::new(form),
        file: Upload::new(file, progress.file_bytes.load(Relaxed) as u64),
    })
}

/// Parses the form, and writes its file to disk. The result is meaningless if `progress` has a rejection.
async fn read_form(
    content_type: &HeaderValue,
    chunks: impl Stream<Item = Bytes> + Send,
    file: &File,
    progress: &Progress,
) -> Result<MultipartForm, FormError> {
    let mut reader = FormReader::new(content_type, chunks)?;
    let Some(mut part) = reader.read_until_file().await? else {
        return reader.finish(None).await;
    };

    let mut unwritten = Vec::new();
    let mut is_complete = false;
    while !is_complete {
        match part.chunk().await? {
            Some(chunk) => {
                progress.file_bytes.fetch_add(chunk.len(), Relaxed);
                unwritten.extend_from_slice(&chunk);
            }
            None => is_complete = true,
        }
        if (is_complete || unwritten.len() >= WRITE_CHUNK_BYTES)
            && let Err(rejection) = append(file, std::mem::take(&mut unwritten)).await
        {
            progress.reject(rejection);
            return Err(FormError::Unfinished);
        }
    }
    // The reader cannot continue while a part is in use.
    drop(part);
    reader.finish(Some(Bytes::new())).await
}

/// Enforces the size limits. It is shared by the input of the parser and the consumer of its output.
#[derive(Default)]
struct Progress {
    received_bytes: AtomicUsize,
    /// The received bytes that belong to the file. All others may be in memory.
    file_bytes: AtomicUsize,
    /// Why the upload was aborted. To the parser, this looks like the end of the body.
    rejection: OnceLock<BodyRejection>,
}

impl Progress {
    /// The chunks of the body, up to its end or its rejection.
    fn chunks_of(&self, body: Incoming) -> impl Stream<Item = Bytes> + Send {
        let chunks = stream::unfold(body, move |mut body| async move {
            let chunk = self.next_chunk(&mut body).await;
            let chunk = chunk.map_err(|rejection| self.reject(rejection)).ok()??;
            Some((chunk, body))
        });
        chunks.fuse()
    }

    async fn next_chunk(&self, body: &mut Incoming) -> Result<Option<Bytes>, BodyRejection> {
        let Some(frame) = next_frame(body).await? else {
            return Ok(None);
        };
        // Trailers are ignored.
        let chunk = frame.into_data().unwrap_or_default();
        let received_bytes = self.received_bytes.fetch_add(chunk.len(), Relaxed) + chunk.len();
        let memory_bytes = received_bytes - self.file_bytes.load(Relaxed);
        if received_bytes > UPLOAD_BYTES_MAX || memory_bytes > BODY_BYTES_MAX {
            return Err(too_large());
        }
        Ok(Some(chunk))
    }

    fn reject(&self, rejection: BodyRejection) {
        self.rejection.get_or_init(|| rejection);
    }
}

async fn append(file: &File, bytes: Vec<u8>) -> Result<(), BodyRejection> {
    let file = file.try_clone();
    run_blocking(move || file?.write_all(&bytes)).await
}

/// Runs a file operation on a blocking thread.
async fn run_blocking<T: Send + 'static>(
    operation: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, BodyRejection> {
    let result = engine::blocking::spawn_blocking(operation).await;
    result.map_err(io::Error::other).flatten().map_err(|error| {
        tracing::warn!(%error, "failed to receive uploaded file");
        let text = "failed to store the uploaded file; see the server log for details";
        body_rejection(StatusCode::INTERNAL_SERVER_ERROR, text)
    })
}

fn too_large() -> BodyRejection {
    body_rejection(StatusCode::PAYLOAD_TOO_LARGE, "the file is larger than 1 GiB")
}
