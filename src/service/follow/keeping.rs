//! The loop that syncs one kind of resource: configs or services.
//!
//! With many resources, a full listing takes seconds. The loop therefore compares full listings at the start, and
//! afterwards only what has changed. Both sides send change notifications. These do not cover new names, so the loop
//! also polls the resource count every second. Full listings are repeated in the background to catch anything that was
//! missed. The loop itself never waits for a notification connection or a background listing.

use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

use super::error::Result;
use super::follower::Follower;
use super::notices::{Changes, PendingNames};
use super::pool::Pool;
use super::progress::Part;
use super::relisting::{LISTED_AGAIN, Pauses, Relisting};
use super::watch::{Watch, Watched};
use domain::model::NamespaceId;
use engine::clock;

/// Interval at which the loop polls for new names and for competing clusters.
const POLL_EVERY: Duration = Duration::from_secs(1);
/// Delay after a comparison, so that bursts of changes are copied in one batch.
const REST: Duration = Duration::from_millis(30);

/// What a comparison covers.
pub(super) enum Scope<K> {
    /// Everything, after a full listing. Contains the number of removals that an operator has confirmed.
    Listed(u64),
    /// Everything that is known.
    All,
    /// What has changed.
    Changed(HashSet<K>),
}

/// Result of polling the remote registry.
pub(super) struct Polled<K> {
    /// Names that must be read and compared.
    pub(super) changed: Vec<K>,
    /// Names that must only be compared, because an action is due.
    pub(super) due: Vec<K>,
    /// Whether a full listing is needed to find out what has changed.
    pub(super) wants_list: bool,
    /// Whether removals are waiting for another listing.
    pub(super) is_removing: bool,
}

/// The connections and state that a sync loop uses.
pub(super) struct Tools<K> {
    pub(super) follower: Arc<Follower>,
    pub(super) pool: Pool,
    pub(super) watch: Arc<Watch<K>>,
    /// The synced namespaces.
    pub(super) namespaces: Vec<NamespaceId>,
}

impl<K: Watched> Tools<K> {
    pub(super) fn new(follower: Arc<Follower>) -> Tools<K> {
        Tools {
            follower,
            pool: Pool::default(),
            watch: Arc::default(),
            namespaces: Vec::new(),
        }
    }

    /// Reuses the connections and namespaces for the other kind of resource.
    pub(super) fn switched<L: Watched>(self) -> Tools<L> {
        Tools {
            pool: self.pool,
            namespaces: self.namespaces,
            ..Tools::new(self.follower)
        }
    }
}

/// A kind of resource that is synced. A value of this type is the known remote state of those resources.
pub(super) trait Subject: Sized + Send {
    /// The name of one resource.
    type Key: Watched;
    /// The section of the report for this kind.
    const PART: Part;
    /// Intervals between full listings when there are no notifications.
    const PAUSES: Pauses;
    /// Number of changed names above which a full listing is faster.
    const CHANGED_MAX: usize;

    /// The pending local changes of this kind.
    fn changes_here(changes: &Changes) -> &PendingNames<Self::Key>;
    /// Reads full listings.
    fn list(tools: &mut Tools<Self::Key>) -> impl Future<Output = Result<Self>> + Send;
    /// Subscribes to notifications for all resources.
    fn watch_all(&self, watch: &Watch<Self::Key>);
    /// Resolves notifications to the names that they refer to.
    fn meant(&self, noticed: HashSet<Self::Key>, namespaces: &[NamespaceId]) -> Vec<Self::Key>;
    /// The names on which a newer listing disagrees. They are read again, because the listing may be older than an
    /// individual read.
    fn differences(&mut self, newer: Self) -> Vec<Self::Key>;
    /// Polls for changes that notifications do not cover.
    fn poll(
        &mut self,
        tools: &mut Tools<Self::Key>,
    ) -> impl Future<Output = Result<Polled<Self::Key>>> + Send;
    /// Reads some resources again, and subscribes to their notifications.
    fn read(
        &mut self,
        tools: &mut Tools<Self::Key>,
        names: &[Self::Key],
    ) -> impl Future<Output = Result<()>> + Send;
    /// Compares both sides once, and copies what has changed.
    fn compare(
        &mut self,
        tools: &mut Tools<Self::Key>,
        scope: Scope<Self::Key>,
    ) -> impl Future<Output = Result<()>> + Send;
}

/// Syncs both sides until the future is dropped. `confirmed` is the number of removals that an operator has confirmed.
pub(super) async fn keep_equal<S: Subject>(follower: Arc<Follower>, mut confirmed: u64) {
    let mut tools = Tools::new(follower);
    let mut watching = JoinSet::new();
    watching.spawn(Arc::clone(&tools.watch).run(tools.follower.task.clone()));
    loop {
        if let Err(error) = round::<S>(&mut tools, &mut confirmed).await {
            tools.follower.failed(S::PART, &error);
            tools.pool.after(&error);
            tools.watch.break_contact();
            sleep(error.pause()).await;
        }
    }
}

/// Compares full listings, then syncs incremental changes. Returns when full listings must be compared again.
async fn round<S: Subject>(tools: &mut Tools<S::Key>, confirmed: &mut u64) -> Result<()> {
    let follower = Arc::clone(&tools.follower);
    let client = tools.pool.connect(&follower.task).await?;
    follower.keep_claim(client).await?;
    tools.namespaces = follower.namespaces(client).await?;
    let (began, began_ms) = (clock::now(), clock::wall_ms());
    let mut subject = S::list(tools).await?;
    let took = began.elapsed();
    subject.watch_all(&tools.watch);
    // A confirmation does not cover later removals.
    subject
        .compare(tools, Scope::Listed(std::mem::take(confirmed)))
        .await?;
    follower.compared(S::PART, began_ms);
    let for_lists = Tools {
        follower,
        pool: tools.pool.clone(),
        watch: Arc::clone(&tools.watch),
        namespaces: tools.namespaces.clone(),
    };
    let (relisting, (lists, newer)) = (Relisting::default(), mpsc::channel(1));
    tokio::select! {
        ended = Box::pin(keep_up(&mut subject, tools, newer, &relisting)) => ended,
        ended = Box::pin(list_again::<S>(for_lists, lists, took, &relisting)) => ended.map(|never| match never {}),
    }
}

/// Periodically reads full listings and sends them to the loop. Takes the duration of the first listing as input.
async fn list_again<S: Subject>(
    mut tools: Tools<S::Key>,
    lists: Sender<Result<S>>,
    mut took: Duration,
    relisting: &Relisting,
) -> Result<Infallible> {
    loop {
        relisting.rest(took, S::PAUSES, tools.watch.is_connected()).await;
        let began = clock::now();
        let listed = S::list(&mut tools).await;
        took = began.elapsed();
        // The receiver lives as long as this future.
        drop(lists.send(listed).await);
    }
}

/// Syncs incremental changes from either side.
async fn keep_up<S: Subject>(
    subject: &mut S,
    tools: &mut Tools<S::Key>,
    mut lists: Receiver<Result<S>>,
    relisting: &Relisting,
) -> Result<()> {
    let (follower, watch) = (Arc::clone(&tools.follower), Arc::clone(&tools.watch));
    let here = S::changes_here(&follower.parts.follow.changes);
    let (mut listed, mut next_poll) = (clock::now(), clock::now() + POLL_EVERY);
    loop {
        let newer = tokio::select! {
            Some(newer) = lists.recv() => Some(newer?),
            () = here.changed() => None,
            () = watch.pending.changed() => None,
            () = sleep_until(next_poll) => None,
        };
        let mut scope = here.take().map_or(Scope::All, Scope::Changed);
        let mut changed = match watch.pending.take() {
            Some(noticed) => subject.meant(noticed, &tools.namespaces),
            None => {
                subject.watch_all(&watch);
                relisting.want();
                Vec::new()
            }
        };
        if let Some(newer) = newer {
            changed.extend(subject.differences(newer));
            (scope, listed) = (Scope::Listed(0), clock::now());
        }
        let mut due = Vec::new();
        if clock::now() >= next_poll {
            let client = tools.pool.first()?;
            follower.keep_claim(client).await?;
            if follower.namespaces(client).await? != tools.namespaces {
                return Ok(());
            }
            let polled = subject.poll(tools).await?;
            if polled.wants_list || (polled.is_removing && listed.elapsed() > LISTED_AGAIN) {
                relisting.want();
            }
            changed.extend(polled.changed);
            (due, next_poll) = (polled.due, clock::now() + POLL_EVERY);
        }
        changed.sort_unstable();
        changed.dedup();
        if changed.len() > S::CHANGED_MAX {
            return Ok(());
        }
        subject.read(tools, &changed).await?;
        if follower.task.is_read_only && !changed.is_empty() {
            // What was read may come from a site that has just been restored.
            follower.keep_claim(tools.pool.first()?).await?;
        }
        if let Scope::Changed(names) = &mut scope {
            names.extend(changed.into_iter().chain(due));
        }
        let is_up_to_date = matches!(scope, Scope::Listed(_)) || watch.is_connected();
        if !matches!(&scope, Scope::Changed(none) if none.is_empty()) {
            subject.compare(tools, scope).await?;
            sleep(REST).await;
        }
        match is_up_to_date {
            true => follower.compared(S::PART, clock::wall_ms()),
            false => follower.got_on(S::PART),
        }
    }
}

impl Follower {
    /// Records that a full comparison was made as of `at_ms`, as Unix time in milliseconds.
    fn compared(&self, part: Part, at_ms: i64) {
        self.got_on(part);
        match part {
            Part::Configs => self.report().configs_ms = at_ms,
            _ => self.report().instances_ms = at_ms,
        }
    }
}
