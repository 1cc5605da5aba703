//! Answers that take much time or memory. They wait for room among the expensive reads, and cost their client more.

use std::sync::Arc;
use std::time::Duration;

use hyper::body::Body as _;
use serde::Serialize;

use super::answer::Answer;
use super::content::Content;
use super::guard;
use super::reply::Reply;
use super::routes::Call;
use crate::service::Services;
use crate::service::clients::admission::COST_BYTES;
use crate::service::clients::expensive::LIST_BYTES;
use engine::clock;
use engine::error::{Error, Result};

/// Rough time of a plain read, from the request to the answer, in µs.
const READ_US: u128 = 100;

/// Time that an expensive read has taken until its answer began.
#[derive(Clone, Copy)]
struct Worked(Duration);

impl Call<'_> {
    /// As [`Call::reply_blocking`], for a value whose reading is expensive.
    pub(super) fn reply_searching<Value: Serialize>(
        &self,
        read: impl FnOnce(&Services) -> Result<Value> + Send + 'static,
    ) -> Result<Answer> {
        self.expensive(LIST_BYTES, self.reply_blocking(read)?)
    }

    /// An export, which `begin` starts when there is room for it.
    pub(super) fn reply_exporting(&self, begin: impl FnOnce() -> Reply + Send + 'static) -> Result<Answer> {
        self.expensive(LIST_BYTES, Answer::later(async move { Ok(begin()) }))
    }

    /// Begins an answer only when there is room for it. It needs up to so many bytes while it is made.
    pub(super) fn expensive(&self, bytes: usize, answer: Answer) -> Result<Answer> {
        let Answer::Later(making) = answer else {
            return Ok(answer);
        };
        let (clients, address) = (Arc::clone(&self.services.clients), guard::address(self.request));
        Ok(Answer::later(async move {
            let mut room = clients.expensive.enter(address, bytes).await?;
            // The work cannot be cancelled. So it has its own task, which keeps the room even if the client leaves.
            let made = clients.tasks.spawn(async move {
                let began = clock::now();
                let mut reply = making.await?;
                reply.extensions_mut().insert(Worked(clock::now() - began));
                let length = reply.body().size_hint().exact();
                let length = length.map_or(LIST_BYTES, |length| length as usize);
                if length < COST_BYTES {
                    return Ok(reply);
                }
                room.keep(length);
                Ok(reply.map(|content| Content::Counted(Box::new(content), Arc::new(room))))
            });
            made.await
                .unwrap_or_else(|error| Err(Error::Internal(error.to_string())))
        }))
    }
}

/// What an answer costs beyond its request, in reads: by its size, and by the time of an expensive read.
pub(super) fn cost(reply: &Reply) -> usize {
    let worked = reply.extensions().get::<Worked>();
    let by_time = worked.map_or(0, |Worked(time)| time.as_micros() / READ_US);
    reply.body().size_hint().lower() as usize / COST_BYTES + by_time as usize
}
