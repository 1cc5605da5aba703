//! Responses that take a lot of time or memory. Their concurrency is limited, and each counts as several requests
//! against the client's rate limit.

use std::sync::Arc;
use std::time::Duration;

use hyper::body::Body as _;
use serde::Serialize;

use super::guard;
use super::handler_output::HandlerOutput;
use super::reply::Reply;
use super::response_body::ResponseBody;
use super::routes::Call;
use engine::clock;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::clients::admission::RESPONSE_BYTES_PER_COST_UNIT;
use rnacos_service::clients::expensive_reads::LIST_RESERVATION_BYTES;

/// Approximate duration of a simple read, from request to response, in microseconds.
const SIMPLE_READ_US: u128 = 100;

/// The time that an expensive read took until its response started.
#[derive(Clone, Copy)]
struct ExpensiveReadDuration(Duration);

impl Call<'_> {
    /// Like [`Call::reply_blocking`], for a value that is expensive to read.
    pub(super) fn reply_expensive_read<Value: Serialize>(
        &self,
        read: impl FnOnce(&Services) -> Result<Value> + Send + 'static,
    ) -> Result<HandlerOutput> {
        self.run_with_read_permit(LIST_RESERVATION_BYTES, self.reply_blocking(read)?)
    }

    /// Responds with an export, which `begin` starts once a permit for expensive reads is available.
    pub(super) fn reply_export(
        &self,
        begin: impl FnOnce() -> Reply + Send + 'static,
    ) -> Result<HandlerOutput> {
        self.run_with_read_permit(
            LIST_RESERVATION_BYTES,
            HandlerOutput::deferred(async move { Ok(begin()) }),
        )
    }

    /// Starts a response only once a permit for expensive reads is available. `bytes` is the maximum memory
    /// needed to build it.
    pub(super) fn run_with_read_permit(
        &self,
        bytes: usize,
        response: HandlerOutput,
    ) -> Result<HandlerOutput> {
        let HandlerOutput::Pending(making) = response else {
            return Ok(response);
        };
        let clients = Arc::clone(&self.services.clients);
        let address = guard::trusted_client_ip(self.request);
        Ok(HandlerOutput::deferred(async move {
            let mut room = clients.expensive_reads.acquire(address, bytes).await?;
            // The work cannot be cancelled, so it runs in its own task, which holds the permit even if the client
            // disconnects.
            let created = clients.tasks.spawn(async move {
                let started = clock::now();
                let mut reply = making.await?;
                reply
                    .extensions_mut()
                    .insert(ExpensiveReadDuration(clock::now() - started));
                let length = reply.body().size_hint().exact();
                let length = length.map_or(LIST_RESERVATION_BYTES, |length| length as usize);
                if length < RESPONSE_BYTES_PER_COST_UNIT {
                    return Ok(reply);
                }
                room.shrink_to(length);
                Ok(reply.map(|content| ResponseBody::Counted(Box::new(content), Arc::new(room))))
            });
            created
                .await
                .unwrap_or_else(|error| Err(Error::Internal(error.to_string())))
        }))
    }
}

/// The additional cost of a response, in units of simple reads, based on its size and on the duration of an expensive
/// read.
pub(super) fn response_cost(reply: &Reply) -> usize {
    let worked = reply.extensions().get::<ExpensiveReadDuration>();
    let by_time = worked.map_or(0, |ExpensiveReadDuration(time)| time.as_micros() / SIMPLE_READ_US);
    reply.body().size_hint().lower() as usize / RESPONSE_BYTES_PER_COST_UNIT + by_time as usize
}
