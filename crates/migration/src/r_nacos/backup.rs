//! The r-nacos route that returns an export file to callers with its `RNACOS_BACKUP_TOKEN`.

use std::io::{self, Write};

use client::http::Route;
use client::{ClientError, Credentials, Message, Transport};
use domain::model::Reason;

/// Path of the r-nacos backup route.
const BACKUP_ROUTE_PATH: &str = "/backup";

/// Number of bytes that are written at a time.
const WRITE_CHUNK_BYTES: usize = 1 << 20;

/// Downloads an r-nacos export file of at most `bytes_max` bytes to `out`, and returns `out`.
///
/// # Errors
/// The server rejects the request or does not respond, or the file cannot be written.
pub async fn fetch_backup<Out: Write + Send + 'static>(
    route: &Route,
    token: &str,
    mut out: Out,
    bytes_max: usize,
) -> Result<Out, ClientError> {
    let mut route = route.clone();
    "/rnacos".clone_into(&mut route.url.prefix);
    let mut transport = Transport::with_route(route, Credentials::None)?;
    let mut streamed = match transport.stream(BACKUP_ROUTE_PATH, &[("token", token)]).await? {
        Ok(streamed) => streamed,
        Err(response) => {
            let reason = format!(
                "failed to download a backup from r-nacos: {}",
                response.body_text()
            );
            // r-nacos has no specific status for a wrong token.
            let cause = match response.status.as_u16() {
                404 => Reason::RemoteUnreachable,
                _ => Reason::RemoteLoginFailed,
            };
            return Err(ClientError::Refused(Message::new(reason, cause)));
        }
    };
    let mut bytes = 0;
    let mut waiting = Vec::new();
    while let Some(part) = streamed.next_chunk().await? {
        bytes += part.len();
        if bytes > bytes_max {
            let reason = format!("the r-nacos backup exceeds {bytes_max} bytes");
            return Err(ClientError::Refused(reason.into()));
        }
        waiting.extend_from_slice(&part);
        if waiting.len() >= WRITE_CHUNK_BYTES {
            out = write_chunk(out, std::mem::take(&mut waiting)).await?;
        }
    }
    write_chunk(out, waiting).await
}

/// Writes a chunk of the backup on a blocking thread.
async fn write_chunk<Out: Write + Send + 'static>(mut out: Out, bytes: Vec<u8>) -> Result<Out, ClientError> {
    let written = tokio::task::spawn_blocking(move || out.write_all(&bytes).map(|()| out)).await;
    let written = written.unwrap_or_else(|error| Err(io::Error::other(error)));
    written
        .map_err(|error| ClientError::Refused(format!("failed to save the r-nacos backup: {error}").into()))
}
