//! Uploads of files with many configs. They are too large for memory and are therefore written to an unnamed file in
//! the data directory.

use std::fs::File;
use std::io::{self, Write};

use bytes::Bytes;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use hyper::body::{Body as _, Incoming};
use tokio::sync::Semaphore;

use super::body::{BodyRejection, body_rejection, declared_length, next_frame};
use super::limits::{BODY_BYTES_MAX, DISK_UPLOAD_THRESHOLD_BYTES, UPLOAD_BYTES_MAX, UPLOADS_MAX};
use crate::multipart::FileExtractor;
use crate::request::is_content_type;
use crate::routes::{Policy, Route};
use crate::uploaded_file::Upload;
use rnacos_service::Services;

/// Limits the number of files that are received at the same time in this process.
static UPLOAD_PERMITS: Semaphore = Semaphore::const_new(UPLOADS_MAX);

/// Number of bytes that are written at a time.
const WRITE_CHUNK_BYTES: usize = 1 << 20;

/// True if the body must be received as a file.
pub(super) fn is_file_upload(route: Option<&Route>, headers: &HeaderMap) -> bool {
    let is_form = |kind: &HeaderValue| is_content_type(kind.as_bytes(), b"multipart/form-data");
    headers.get(CONTENT_TYPE).is_some_and(is_form)
        && route.is_some_and(|route| route.has(Policy::Upload))
        && declared_length(headers).is_none_or(|bytes| bytes > DISK_UPLOAD_THRESHOLD_BYTES)
}

/// Receives a multipart body and writes its file to disk. Returns the form without the file, and the file.
pub(super) async fn receive_upload(
    services: &Services,
    mut body: Incoming,
    headers: &HeaderMap,
) -> Result<(Bytes, Upload), BodyRejection> {
    let too_large = || body_rejection(StatusCode::PAYLOAD_TOO_LARGE, "the file is larger than 1 GiB");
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
    let failed = |error: &dyn std::fmt::Display| {
        tracing::warn!(%error, "failed to receive uploaded file");
        let text = "failed to store the uploaded file; see the server log for details";
        body_rejection(StatusCode::INTERNAL_SERVER_ERROR, text)
    };
    let opened = tokio::task::spawn_blocking(move || tempfile::tempfile_in(dir)).await;
    let mut file = opened
        .map_err(|error| failed(&error))?
        .map_err(|error| failed(&error))?;
    let unreadable = || body_rejection(StatusCode::BAD_REQUEST, "failed to parse the form data");
    let kind = headers
        .get(CONTENT_TYPE)
        .map(|kind| kind.as_bytes())
        .unwrap_or_default();
    let mut cutter = FileExtractor::new(kind).map_err(|_| unreadable())?;
    let mut bytes = 0;
    let mut waiting = Vec::new();
    loop {
        let Some(frame) = next_frame(&mut body).await? else {
            break;
        };
        let Ok(data) = frame.into_data() else { continue };
        cutter.push(&data, &mut waiting).map_err(|_| unreadable())?;
        if cutter.buffered_bytes() > BODY_BYTES_MAX || bytes + waiting.len() > UPLOAD_BYTES_MAX {
            return Err(too_large());
        }
        if waiting.len() >= WRITE_CHUNK_BYTES {
            bytes += waiting.len();
            (file, waiting) = write_chunk(file, waiting).await.map_err(|error| failed(&error))?;
        }
        if body.is_end_stream() {
            break;
        }
    }
    let rest = cutter.finish(&mut waiting);
    bytes += waiting.len();
    (file, _) = write_chunk(file, waiting).await.map_err(|error| failed(&error))?;
    Ok((rest.into(), Upload::new(file, bytes as u64)))
}

/// Writes a chunk of the upload on a blocking thread. Returns the file and the emptied buffer.
async fn write_chunk(mut file: File, mut bytes: Vec<u8>) -> io::Result<(File, Vec<u8>)> {
    let written = tokio::task::spawn_blocking(move || {
        file.write_all(&bytes)?;
        bytes.clear();
        Ok((file, bytes))
    });
    written.await.map_err(io::Error::other)?
}
