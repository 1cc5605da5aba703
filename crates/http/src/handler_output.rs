//! The result of a handler, either ready or pending.

use std::pin::Pin;
use std::sync::Arc;

use serde::Serialize;

use super::dialect::Dialect;
use super::reply::{self, Reply};
use super::response_body::AdaptiveBodyWriter;
use engine::error::{Error, Result};
use rnacos_service::Services;

/// The result of a handler. Most are ready immediately, in which case no future is allocated.
pub(super) enum HandlerOutput {
    /// The complete response.
    Ready(Reply),
    /// A response that must wait for the cluster or for a blocking thread.
    Pending(Pin<Box<dyn Future<Output = Result<Reply>> + Send>>),
}

impl HandlerOutput {
    pub(super) fn deferred(reply: impl Future<Output = Result<Reply>> + Send + 'static) -> HandlerOutput {
        HandlerOutput::Pending(Box::pin(reply))
    }

    /// Runs work that reads tables or many configs on a blocking thread.
    pub(super) fn blocking(
        services: &Arc<Services>,
        work: impl FnOnce(&Services) -> Result<Reply> + Send + 'static,
    ) -> HandlerOutput {
        let services = Arc::clone(services);
        HandlerOutput::deferred(async move {
            let work = engine::blocking::spawn_blocking(move || work(&services));
            work.await
                .unwrap_or_else(|error| Err(Error::Internal(error.to_string())))
        })
    }

    /// Like [`HandlerOutput::blocking`], for a list of any length. `write` writes the list, and a long one is streamed.
    pub(super) fn streamed_list(
        services: &Arc<Services>,
        dialect: Dialect,
        write: impl FnOnce(&Services, &mut ListResponseWriter) -> Result<()> + Send + 'static,
    ) -> HandlerOutput {
        let services = Arc::clone(services);
        HandlerOutput::deferred(async move {
            let (writer, content) = AdaptiveBodyWriter::new();
            drop(engine::blocking::spawn_blocking(move || {
                let mut list = ListResponseWriter { writer, dialect };
                let written = write(&services, &mut list);
                list.writer.end(written);
            }));
            let ended = |_| {
                Err(Error::Internal(
                    "failed to stream the complete list response".to_owned(),
                ))
            };
            let content = content.await.unwrap_or_else(ended)?;
            Ok(reply::with_content(dialect.content_type(), content))
        })
    }
}

/// The response to a list query, which is streamed as it is written.
pub(super) struct ListResponseWriter {
    writer: AdaptiveBodyWriter,
    dialect: Dialect,
}

impl ListResponseWriter {
    /// Writes the response value in the format of the route.
    ///
    /// # Errors
    /// The value cannot be written, or the client has closed the connection.
    pub(super) fn reply(&mut self, value: impl Serialize) -> Result<()> {
        self.writer.write_json(&self.dialect.envelope(value))
    }
}
