//! Writes a whole plan as one change: clients get all of it or nothing.

use super::{Desired, PublishPlan, prepared};
use crate::{Context, Failure};
use client::{Attributes, ClientError, Condition, Config, ConfigChange, NewConfig};

/// Maximum number of configs that servers change together.
const CHANGES_MAX: usize = 1_000;
/// Maximum size of their texts, in bytes. An entry of the log has 12 MiB, and a form that is sent 32 MiB.
const BYTES_MAX: usize = 8 << 20;

impl PublishPlan {
    fn published(&self) -> impl Iterator<Item = &Desired> {
        self.new.iter().chain(self.changed.iter().map(|it| &it.desired))
    }

    /// Makes all changes or none of them. Returns `false` if they are too many or the server cannot do that.
    pub(super) async fn carry_out_together(
        &self,
        context: &mut Context,
        namespace: &str,
        message: &str,
    ) -> Result<bool, Failure> {
        let bytes: usize = self.published().map(|it| it.content.len()).sum();
        if !(2..=CHANGES_MAX).contains(&self.writes()) || bytes > BYTES_MAX {
            return Ok(false);
        }
        match self.send(context, namespace, message).await {
            Ok(is_done) => Ok(is_done),
            Err(error @ ClientError::Unreachable(_)) => Err(Failure::NotDone(format!(
                "{error}. Either all changes were made or none of them; the same command may be given again"
            ))),
            Err(error) => Err(Failure::NotDone(format!("nothing was changed: {error}"))),
        }
    }

    async fn send(&self, context: &mut Context, namespace: &str, message: &str) -> client::Result<bool> {
        let mut ready: Vec<(&Desired, Option<Config>, Attributes)> = Vec::new();
        let new = self.new.iter().map(|it| (it, None));
        let changed = self.changed.iter().map(|it| (&it.desired, Some(&it.there)));
        for (one, there) in new.chain(changed) {
            let found = prepared(context, namespace, one, there).await;
            let (known, attributes) = found.map_err(|error| named(&one.name(), error))?;
            ready.push((one, known, attributes));
        }
        let published = ready.iter().map(|(one, known, attributes)| {
            let condition = match known {
                None => Condition::Absent,
                Some(known) => Condition::Md5(&known.md5),
            };
            ConfigChange {
                group: &one.group,
                data_id: &one.data_id,
                new: Some(NewConfig {
                    content: &one.content,
                    attributes,
                    message,
                    condition,
                }),
                condition,
            }
        });
        let deleted = self.gone.iter().map(|one| ConfigChange {
            group: &one.group,
            data_id: &one.data_id,
            new: None,
            condition: match one.md5() {
                "" => Condition::Any,
                md5 => Condition::Md5(md5),
            },
        });
        let changes: Vec<_> = published.chain(deleted).collect();
        context.client.change_together(namespace, &changes, message).await
    }
}

/// An error that says which config it is about.
fn named(name: &str, error: ClientError) -> ClientError {
    match error {
        ClientError::Conflict(why) => ClientError::Conflict(format!("{name}: {why}")),
        other => other,
    }
}
