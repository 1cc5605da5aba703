//! The checks before this cluster follows a registry, or follows it in another way.

use super::{Edit, Follow, Report, Task, claim, is_cluster, pool, site};
use crate::service::caller::Caller;
use client::Client;
use domain::follow::{FollowRefusal, address_to_store};
use domain::state::{LEVEL_3, LEVEL_4};
use engine::error::{Error, Result};

impl Follow {
    /// Begins to follow another registry, or changes how it is followed. With `take_over`, a follower of another cluster
    /// gives way.
    ///
    /// # Errors
    /// The other registry does not answer or is followed by another cluster; this cluster follows another one already;
    /// otherwise as for any write.
    pub async fn begin(&self, mut task: Task, take_over: bool, caller: &Caller) -> Result<()> {
        self.log
            .needs_level(LEVEL_3, "following another registry needs")?;
        let url = address_to_store(&task.url).map_err(|error| Error::Invalid(error.to_string()))?;
        task.url = url.into();
        if task.is_of_level_4() {
            let what = "several addresses, and decrypting, need";
            self.log.needs_level(LEVEL_4, what)?;
        }
        // Nothing may be written there if this cluster refuses the task.
        self.log.catch_up().await?;
        let before = self.task()?;
        if let Some((before, _)) = &before {
            // The state compares whole addresses, and version 0.3 may have stored this one with a login.
            if before.public_url() == *task.url {
                task.url.clone_from(&before.url);
            }
            let replaced = before.replaced_by(&task, self.state.feature_level() >= LEVEL_4);
            replaced.map_err(|refusal| Error::Invalid(refusal.to_string()))?;
        }
        let moved = before.filter(|(before, _)| before.url != task.url);
        let mut known = moved.map(|(_, report)| self.identity_in(&task, &report));
        let mut is_moved = known.is_some();
        for url in task.urls() {
            let mut client = pool::client(&task, url)?;
            let found = self.identity_of(&mut client, &task).await?;
            match known.as_deref() {
                Some(known) if known == found || known.is_empty() => {}
                Some(_) if is_moved => return Err(Error::Invalid(FollowRefusal::Busy.to_string())),
                Some(_) => {
                    let why = format!("{url} is not a node of the same registry as the first address");
                    return Err(Error::Invalid(why));
                }
                None if task.is_read_only => known = Some(found),
                None => known = Some(self.claim(&mut client, &found, take_over).await?),
            }
            is_moved = false;
        }
        self.edit(Edit::Begin(task), caller).await
    }

    /// What tells the followed registry from others: the id of another site, or else the mark that this cluster has left.
    fn identity_in(&self, task: &Task, report: &Report) -> String {
        match task.is_read_only {
            true => report.kept.site.clone(),
            false => self.node.cluster_id().to_owned(),
        }
    }

    /// The same, as a node tells it.
    async fn identity_of(&self, client: &mut Client, task: &Task) -> Result<String> {
        let own = self.node.cluster_id();
        if task.is_read_only {
            let checked = site::check(client, task, own).await;
            return checked.map_err(|error| Error::Invalid(error.to_string()));
        }
        if is_cluster(client, own).await {
            return Err(Error::Invalid(format!("{} is this cluster", task.address())));
        }
        Ok(claim::follower(client).await?.unwrap_or_default())
    }

    /// Leaves the mark of this cluster in the place of `other`, and returns it.
    async fn claim(&self, client: &mut Client, other: &str, take_over: bool) -> Result<String> {
        let own = self.node.cluster_id();
        if other != own {
            if !other.is_empty() && !take_over {
                return Err(Error::Invalid(format!(
                    "the rnacos cluster {other} follows that registry already; --take-over lets this one follow instead"
                )));
            }
            claim::claim(client, own).await?;
        }
        Ok(own.to_owned())
    }
}
