//! Log encoding of config batches: several config changes in one command.

use bytes::Bytes;
use proto::command as wire;
use proto::command::config_step::Change as Wire;

use super::config::{md5_from_wire, publish_from_wire, publish_to_wire, removal_from_wire, removal_to_wire};
use super::{BATCH_STEPS_MAX, CommandError};
use crate::config::PublishPrecondition;
use crate::config::batch::{BatchStep, BatchStepOperation, BatchStepPrecondition};

pub(in crate::state) fn to_wire(steps: &[BatchStep]) -> wire::ConfigBatch {
    let step = |step: &BatchStep| wire::ConfigStep {
        change: Some(match &step.change {
            BatchStepOperation::Publish(publish) => Wire::Put(Box::new(publish_to_wire(publish))),
            BatchStepOperation::Remove(removal) => Wire::Remove(Box::new(removal_to_wire(removal))),
        }),
        expected_stable: step.expected_stable.map(|md5| md5.to_bytes()),
        expected_attributes: step.expected_attributes.map(|md5| md5.to_bytes()),
        expected: match step.expected {
            BatchStepPrecondition::Any => None,
            BatchStepPrecondition::Absent => Some(Bytes::new()),
            BatchStepPrecondition::Content(md5) => Some(md5.to_bytes()),
        },
    };
    wire::ConfigBatch {
        steps: steps.iter().map(step).collect(),
    }
}

pub(in crate::state) fn from_wire(batch: wire::ConfigBatch) -> Result<Vec<BatchStep>, CommandError> {
    if batch.steps.len() > BATCH_STEPS_MAX {
        return Err(CommandError::Malformed("too many changes in a batch"));
    }
    batch.steps.into_iter().map(step_from_wire).collect()
}

fn step_from_wire(step: wire::ConfigStep) -> Result<BatchStep, CommandError> {
    let change = match step.change.ok_or(CommandError::Kind)? {
        Wire::Put(put) => {
            let publish = publish_from_wire(*put)?;
            if publish.precondition != PublishPrecondition::None || !publish.imported_history.is_empty() {
                return Err(CommandError::Malformed(
                    "unexpected field in a publish step of a batch",
                ));
            }
            BatchStepOperation::Publish(Box::new(publish))
        }
        Wire::Remove(removal) => BatchStepOperation::Remove(removal_from_wire(*removal)?),
    };
    let expected = match step.expected.as_deref() {
        None => BatchStepPrecondition::Any,
        Some([]) => BatchStepPrecondition::Absent,
        Some(md5) => BatchStepPrecondition::Content(md5_from_wire(md5)?),
    };
    let expected_stable = step.expected_stable.as_deref().map(md5_from_wire).transpose()?;
    let expected_attributes = step
        .expected_attributes
        .as_deref()
        .map(md5_from_wire)
        .transpose()?;
    Ok(BatchStep {
        change,
        expected,
        expected_stable,
        expected_attributes,
    })
}
