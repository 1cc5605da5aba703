//! Converts each kind of command to and from its protobuf message.

use proto::command as wire;

use super::config::{
    authorship_from_wire, authorship_to_wire, key_from_wire, key_to_wire, namespace_from_wire,
    publish_from_wire, publish_to_wire, removal_from_wire, removal_to_wire, source_from_wire,
};
use super::{
    BATCH_STEPS_MAX, Command, CommandError, HistoryRetentionBoundary, NamingCommand, REMOVE_BATCH_MAX,
    access, batch, follow, lock, prompts_and_skills, proposal, secret,
};
use crate::config::ConfigId;
use crate::model::ConfigKey;
use crate::namespace::{Link, NamespaceFields};

impl Command {
    pub(super) fn to_wire(&self) -> wire::envelope::Command {
        use wire::envelope::Command as Wire;
        match self {
            Command::SyncWrite(write) => write.1.to_wire(),
            Command::OpenSession => Wire::OpenSession(wire::OpenSession {}),
            Command::ConfigPut(publish) => Wire::ConfigPut(publish_to_wire(publish)),
            Command::ConfigRemove(removal) => Wire::ConfigRemove(removal_to_wire(removal)),
            Command::ConfigBatch(steps) => Wire::ConfigBatch(batch::to_wire(steps)),
            Command::Resource(put) => Wire::ResourcePut(prompts_and_skills::to_wire(put)),
            Command::Secret(edit) => Wire::SecretEdit(secret::to_wire(&edit.0, &edit.1)),
            Command::Proposal(edit) => Wire::ProposalEdit(proposal::to_wire(edit)),
            Command::ConfigRemoveBatch { configs, authorship } => {
                let numbered = |(key, id): &(ConfigKey, ConfigId)| wire::Numbered {
                    key: Some(key_to_wire(key)),
                    id: id.0,
                };
                Wire::ConfigRemoveBatch(wire::ConfigRemoveBatch {
                    configs: configs.iter().map(numbered).collect(),
                    origin: Some(authorship_to_wire(authorship)),
                })
            }
            Command::ConfigAdopt { revisions, source } => {
                let numbered = |(key, revision): &(ConfigKey, u64)| wire::Numbered {
                    key: Some(key_to_wire(key)),
                    id: *revision,
                };
                Wire::ConfigAdopt(wire::ConfigAdopt {
                    configs: revisions.iter().map(numbered).collect(),
                    source: *source as u32,
                })
            }
            Command::NamespaceCreate(wanted) => Wire::NamespaceCreate(wire::NamespaceCreate {
                id: wanted.id.as_str().into(),
                name: wanted.name.clone(),
                description: wanted.description.clone(),
                now_ms: wanted.now_ms,
            }),
            Command::NamespaceUpdate(wanted) => Wire::NamespaceUpdate(wire::NamespaceUpdate {
                id: wanted.id.as_str().into(),
                name: wanted.name.clone(),
                description: wanted.description.clone(),
                now_ms: wanted.now_ms,
            }),
            Command::NamespaceDelete(id) => Wire::NamespaceDelete(wire::NamespaceDelete {
                id: id.as_str().into(),
            }),
            Command::NamespaceLink { id, link } => Wire::NamespaceLink(wire::NamespaceLink {
                id: id.as_str().into(),
                link: link.as_ref().map(link_to_wire),
            }),
            Command::TrimHistory {
                before_ms,
                rows_max,
                retained,
            } => Wire::TrimHistory(wire::TrimHistory {
                before_ms: *before_ms,
                rows_max: *rows_max,
                retained: retained
                    .map(|HistoryRetentionBoundary { id, day }| wire::RetainedRow { nid: id, day }),
            }),
            Command::TrimAudit { before_ms, rows_max } => Wire::TrimAudit(wire::TrimAudit {
                before_ms: *before_ms,
                rows_max: *rows_max,
            }),
            Command::RaiseFeatureLevel(level) => {
                Wire::RaiseFeatureLevel(wire::RaiseFeatureLevel { level: *level })
            }
            Command::Naming(command) => command.to_wire(),
            Command::Access(edit) => Wire::AccessEdit(access::to_wire(edit)),
            Command::Lock(edit) => Wire::LockEdit(lock::to_wire(edit)),
            Command::Follow(edit) => Wire::FollowEdit(follow::to_wire(edit)),
        }
    }

    pub(super) fn from_wire(command: wire::envelope::Command) -> Result<Command, CommandError> {
        use wire::envelope::Command as Wire;
        Ok(match command {
            Wire::OpenSession(_) => Command::OpenSession,
            Wire::ConfigPut(put) => Command::ConfigPut(Box::new(publish_from_wire(put)?)),
            Wire::ConfigRemove(remove) => Command::ConfigRemove(removal_from_wire(remove)?),
            Wire::ConfigBatch(batch) => Command::ConfigBatch(batch::from_wire(batch)?),
            Wire::ResourcePut(put) => Command::Resource(Box::new(prompts_and_skills::from_wire(put)?)),
            Wire::SecretEdit(edit) => Command::Secret(Box::new(secret::from_wire(edit)?)),
            Wire::ProposalEdit(edit) => Command::Proposal(Box::new(proposal::from_wire(edit)?)),
            Wire::ConfigRemoveBatch(batch) => {
                if batch.configs.len() > REMOVE_BATCH_MAX {
                    return Err(CommandError::Malformed("too many configs in a batch"));
                }
                let configs = batch.configs.into_iter();
                let configs = configs.map(|one| Ok((key_from_wire(one.key)?, ConfigId(one.id))));
                Command::ConfigRemoveBatch {
                    configs: configs.collect::<Result<_, CommandError>>()?,
                    authorship: authorship_from_wire(batch.origin)?,
                }
            }
            Wire::ConfigAdopt(adoption) => {
                if adoption.configs.len() > BATCH_STEPS_MAX {
                    return Err(CommandError::Malformed("too many configs in a batch"));
                }
                let revisions = adoption.configs.into_iter();
                let revisions = revisions.map(|one| Ok((key_from_wire(one.key)?, one.id)));
                Command::ConfigAdopt {
                    revisions: revisions.collect::<Result<_, CommandError>>()?,
                    source: source_from_wire(adoption.source)?,
                }
            }
            Wire::NamespaceCreate(wanted) => Command::NamespaceCreate(NamespaceFields {
                id: namespace_from_wire(&wanted.id)?,
                name: wanted.name,
                description: wanted.description,
                now_ms: wanted.now_ms,
            }),
            Wire::NamespaceUpdate(wanted) => Command::NamespaceUpdate(NamespaceFields {
                id: namespace_from_wire(&wanted.id)?,
                name: wanted.name,
                description: wanted.description,
                now_ms: wanted.now_ms,
            }),
            Wire::NamespaceDelete(delete) => Command::NamespaceDelete(namespace_from_wire(&delete.id)?),
            Wire::NamespaceLink(change) => Command::NamespaceLink {
                id: namespace_from_wire(&change.id)?,
                link: change.link.as_ref().map(link_from_wire).transpose()?,
            },
            Wire::TrimHistory(trim) => Command::TrimHistory {
                before_ms: trim.before_ms,
                rows_max: trim.rows_max,
                retained: trim
                    .retained
                    .map(|wire::RetainedRow { nid, day }| HistoryRetentionBoundary { id: nid, day }),
            },
            Wire::TrimAudit(trim) => Command::TrimAudit {
                before_ms: trim.before_ms,
                rows_max: trim.rows_max,
            },
            Wire::RaiseFeatureLevel(raise) => Command::RaiseFeatureLevel(raise.level),
            Wire::LockEdit(edit) => Command::Lock(Box::new(lock::from_wire(edit)?)),
            Wire::FollowEdit(edit) => Command::Follow(Box::new(follow::from_wire(edit)?)),
            Wire::AccessEdit(edit) => Command::Access(Box::new(access::from_wire(edit)?)),
            naming => Command::Naming(NamingCommand::from_wire(naming)?),
        })
    }
}

pub(in crate::state) fn link_to_wire(link: &Link) -> wire::ParentLink {
    wire::ParentLink {
        parent: link.parent.as_str().into(),
        services: link.services,
    }
}

pub(in crate::state) fn link_from_wire(link: &wire::ParentLink) -> Result<Link, CommandError> {
    Ok(Link {
        parent: namespace_from_wire(&link.parent)?,
        services: link.services,
    })
}
