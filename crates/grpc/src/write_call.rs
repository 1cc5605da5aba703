//! The unary call of a write, which the service layer asks whether its client still waits.

use std::sync::Arc;
use std::task::{Context, Waker};

use bytes::Bytes;
use h2::server::SendResponse;
use parking_lot::Mutex;

use engine::cluster::BoxFuture;
use engine::listener::ConnectionHandle;
use engine::waiting_client::ResponseChannel;

/// Holds the response handle of a call while its handler runs.
#[derive(Debug)]
pub(super) struct WriteCall {
    connection: Arc<ConnectionHandle>,
    /// `None` once the response is being sent.
    respond: Mutex<Option<SendResponse<Bytes>>>,
}

impl WriteCall {
    pub(super) fn new(connection: &Arc<ConnectionHandle>, respond: SendResponse<Bytes>) -> Arc<WriteCall> {
        Arc::new(WriteCall {
            connection: Arc::clone(connection),
            respond: Mutex::new(Some(respond)),
        })
    }

    pub(super) fn take_response_handle(&self) -> Option<SendResponse<Bytes>> {
        self.respond.lock().take()
    }

    fn is_cancelled(&self) -> bool {
        let cx = &mut Context::from_waker(Waker::noop());
        let mut respond = self.respond.lock();
        respond
            .as_mut()
            .is_none_or(|respond| respond.poll_reset(cx).is_ready())
    }
}

impl ResponseChannel for WriteCall {
    fn is_closed(&self) -> bool {
        self.is_cancelled() || self.connection.is_closed()
    }

    fn wait_for_delayed_close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.connection.wait_for_delayed_frames())
    }
}
