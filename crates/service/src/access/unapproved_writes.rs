//! Records the writes of applications that an approval rule rejects. An application cannot propose a change, and often
//! only logs the rejection, so operators would not notice it otherwise.

use std::sync::Arc;

use super::unauthorized_requests::{UnauthorizedRequest, UnauthorizedRequestLog};
use crate::base::caller::Caller;
use domain::config::batch::BatchStep;
use domain::state::{Command, Reader};

/// The rejected writes on this node. They have a log of their own, so that they neither evict unauthorized requests nor
/// block the authentication switch.
#[derive(Debug)]
pub struct UnapprovedWrites {
    state: Arc<Reader>,
    pub(crate) log: UnauthorizedRequestLog,
}

impl UnapprovedWrites {
    pub(super) fn new(state: Arc<Reader>) -> UnapprovedWrites {
        UnapprovedWrites {
            state,
            log: UnauthorizedRequestLog::default(),
        }
    }

    /// Whether any write can be rejected by an approval rule, so that [`Caller::application_write`] must be set.
    pub fn is_recording(&self) -> bool {
        self.state.has_approval_rules()
    }

    /// Records that an approval rule has rejected a write to `target`, if the caller is an application.
    pub(crate) fn record(&self, caller: &Caller, target: &str) {
        let Some((write, from)) = caller.application_write.as_ref().zip(caller.address) else {
            return;
        };
        let request = UnauthorizedRequest {
            from,
            client: &write.client,
            application: &write.application,
            user: caller.user(),
            operation: (write.method, &write.request),
        };
        let reason = format!("an approval rule covers {target}");
        self.log.record_rejected(&request, &reason);
    }
}

/// Names what a release changes: its first config, or its prompt or skill.
pub(crate) fn describe_target(command: &Command) -> String {
    let (key, count) = match command {
        Command::ConfigPut(publish) => (Some(&publish.key), 1),
        Command::ConfigRemove(removal) => (Some(&removal.key), 1),
        Command::ConfigRemoveBatch { configs, .. } => (configs.first().map(|(key, _)| key), configs.len()),
        Command::ConfigBatch(steps) => (steps.first().map(BatchStep::key), steps.len()),
        Command::Resource(write) => {
            let key = &write.key;
            return format!(
                "{}/{}/{}",
                key.namespace.as_public_str(),
                key.kind.as_str(),
                key.name
            );
        }
        _ => (None, 0),
    };
    let Some(key) = key else {
        return "the change".to_owned();
    };

    let name = format!("{}/{}/{}", key.public_namespace(), key.group(), key.data_id());
    match count {
        1 => name,
        _ => format!("{name}, or another config of the request"),
    }
}
