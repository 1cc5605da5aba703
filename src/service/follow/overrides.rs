//! Changes of instances by operators, on their way from one side to the other.

use std::sync::Arc;

use super::leader::Follower;
use crate::service::caller::Caller;
use domain::follow::{Registered, changes};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::InstanceOverride;
use domain::state::{Command, NamingCommand};

type Result<T> = std::result::Result<T, String>;

impl Follower {
    /// Makes a change here that an operator has made to a copy there.
    pub(super) async fn change_here(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
        before: &Registered,
        after: &Registered,
    ) -> Result<()> {
        for patch in changes(before, after) {
            let registry = &self.parts.registry;
            let done = registry
                .patch_instance(service.clone(), endpoint.clone(), patch, &Caller::follower())
                .await;
            done.map_err(|error| error.to_string())?;
        }
        self.settle(service, endpoint, after);
        Ok(())
    }

    /// Removes settings of an operator that the other registry has taken over or replaced. Those that end at a given time
    /// stay until then, and are returned.
    pub(super) async fn drop_override(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<Option<InstanceOverride>> {
        let state = Arc::clone(&self.parts.follow.state);
        let place = (service.clone(), endpoint.clone());
        let found = tokio::task::spawn_blocking(move || state.naming_override(&place.0, &place.1)).await;
        let found = found.map_err(|error| error.to_string())?;
        let Some((set, index)) = found.map_err(|error| error.to_string())? else {
            return Ok(None);
        };
        if set.until_ms.is_some() {
            return Ok(Some(set));
        }
        let command = Command::Naming(NamingCommand::Sweep {
            services: Vec::new(),
            overrides: vec![(service.clone(), endpoint.clone(), index)],
        });
        let done = self.parts.follow.log.propose(&Caller::follower(), command).await;
        done.map(|_| None).map_err(|error| error.to_string())
    }
}
