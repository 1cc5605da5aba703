//! Responses that take a lot of time or memory. They wait for an expensive-read permit, and are charged to their client
//! at a higher cost.

use std::sync::Arc;
use std::time::Duration;

use hyper::body::Body as _;
use serde::Serialize;

use super::content::Content;
use super::guard;
use super::handler_output::HandlerOutput;
use super::reply::Reply;
use super::routes::Call;
use crate::service::Services;
use crate::service::clients::admission::COST_BYTES;
use crate::service::clients::expensive::LIST_BYTES;
use engine::clock;
use engine::error::{Error, Result};

/// Approximate duration of a simple read, from request to response, in microseconds.
const READ_US: u128 = 100;

/// The time that an expensive read took until its response started.
#[derive(Clone, Copy)]
struct ExpensiveReadDuration(Duration);

impl Call<'_> {
    /// Like [`Call::reply_blocking`], for a value that is expensive to read.
    pub(super) fn reply_searching<Value: Serialize>(
        &self,
        read: impl FnOnce(&Services) -> Result<Value> + Send + 'static,
    ) -> Result<HandlerOutput> {
        self.expensive(LIST_BYTES, self.reply_blocking(read)?)
    }

    /// Responds with an export, which `begin` starts once a permit is available.
    pub(super) fn reply_exporting(
        &self,
        begin: impl FnOnce() -> Reply + Send + 'static,
    ) -> Result<HandlerOutput> {
        self.expensive(LIST_BYTES, HandlerOutput::later(async move { Ok(begin()) }))
    }

    /// Starts a response only once a permit is available. `bytes` is the maximum memory needed to build it.
    pub(super) fn expensive(&self, bytes: usize, answer: HandlerOutput) -> Result<HandlerOutput> {
        let HandlerOutput::Later(making) = answer else {
            return Ok(answer);
        };
        let (clients, address) = (Arc::clone(&self.services.clients), guard::address(self.request));
        Ok(HandlerOutput::later(async move {
            let mut room = clients.expensive.acquire(address, bytes).await?;
            // The work cannot be cancelled, so it runs in its own task, which holds the permit even if the client
            // disconnects.
            let made = clients.tasks.spawn(async move {
                let began = clock::now();
                let mut reply = making.await?;
                reply
                    .extensions_mut()
                    .insert(ExpensiveReadDuration(clock::now() - began));
                let length = reply.body().size_hint().exact();
                let length = length.map_or(LIST_BYTES, |length| length as usize);
                if length < COST_BYTES {
                    return Ok(reply);
                }
                room.shrink_to(length);
                Ok(reply.map(|content| Content::Counted(Box::new(content), Arc::new(room))))
            });
            made.await
                .unwrap_or_else(|error| Err(Error::Internal(error.to_string())))
        }))
    }
}

/// The additional cost of a response, in units of simple reads, based on its size and on the duration of an expensive
/// read.
pub(super) fn cost(reply: &Reply) -> usize {
    let worked = reply.extensions().get::<ExpensiveReadDuration>();
    let by_time = worked.map_or(0, |ExpensiveReadDuration(time)| time.as_micros() / READ_US);
    reply.body().size_hint().lower() as usize / COST_BYTES + by_time as usize
}
