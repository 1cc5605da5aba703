//! The loop that keeps one kind of things equal on both sides: configs, or services.
//!
//! With many of them, complete lists take seconds. So they are compared at the beginning, and from then on only what has
//! changed. Both sides tell of changes. Notifications cannot tell of new names, so the loop also asks each second how many
//! there are. Complete lists are read again beside it, and find what all this has missed. The loop itself never waits for a
//! connection or a list of these.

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

/// Interval in which the loop looks for new names and for other followers.
const POLL_EVERY: Duration = Duration::from_secs(1);
/// The pause after a comparison. Changes that come together are copied together.
const REST: Duration = Duration::from_millis(30);

/// What a comparison covers.
pub(super) enum Scope<K> {
    /// Everything, after a complete list was read. The number is that of the removals that an operator has confirmed.
    Listed(u64),
    /// Everything that is known.
    All,
    /// What has changed.
    Changed(HashSet<K>),
}

/// What a look at the other registry has found.
pub(super) struct Polled<K> {
    /// What must be read and compared.
    pub(super) changed: Vec<K>,
    /// What must only be compared, because something is due.
    pub(super) due: Vec<K>,
    /// Whether only a complete list can tell what has changed.
    pub(super) wants_list: bool,
    /// Whether removals wait for another list.
    pub(super) is_removing: bool,
}

/// What a loop works with.
pub(super) struct Tools<K> {
    pub(super) follower: Arc<Follower>,
    pub(super) pool: Pool,
    pub(super) watch: Arc<Watch<K>>,
    /// The namespaces that are followed.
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

    /// The same connections and namespaces, for the other kind of things.
    pub(super) fn switched<L: Watched>(self) -> Tools<L> {
        Tools {
            pool: self.pool,
            namespaces: self.namespaces,
            ..Tools::new(self.follower)
        }
    }
}

/// A kind of things that is kept equal. A value is what is known of them at the other registry.
pub(super) trait Subject: Sized + Send {
    /// The name of one.
    type Key: Watched;
    /// For the report.
    const PART: Part;
    /// Pauses between complete lists without notifications.
    const PAUSES: Pauses;
    /// Number of changed names beyond which a complete list is read faster.
    const CHANGED_MAX: usize;

    /// What has changed of them here.
    fn changes_here(changes: &Changes) -> &PendingNames<Self::Key>;
    /// Reads complete lists.
    fn list(tools: &mut Tools<Self::Key>) -> impl Future<Output = Result<Self>> + Send;
    /// Asks for notifications about all of them.
    fn watch_all(&self, watch: &Watch<Self::Key>);
    /// The names that notifications mean.
    fn meant(&self, noticed: HashSet<Self::Key>, namespaces: &[NamespaceId]) -> Vec<Self::Key>;
    /// The names of which a newer list says something else. They are read again: that list may be older than a single read.
    fn differences(&mut self, newer: Self) -> Vec<Self::Key>;
    /// Looks for what no notification tells.
    fn poll(
        &mut self,
        tools: &mut Tools<Self::Key>,
    ) -> impl Future<Output = Result<Polled<Self::Key>>> + Send;
    /// Reads some of them again, and asks for notifications about them.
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

/// Keeps both sides equal until the future is dropped. An operator has confirmed so many removals.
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

/// Compares complete lists, then whatever changes. Returns when complete lists must be compared again.
async fn round<S: Subject>(tools: &mut Tools<S::Key>, confirmed: &mut u64) -> Result<()> {
    let follower = Arc::clone(&tools.follower);
    let client = tools.pool.connect(&follower.task).await?;
    follower.keep_claim(client).await?;
    tools.namespaces = follower.namespaces(client).await?;
    let (began, began_ms) = (clock::now(), clock::wall_ms());
    let mut subject = S::list(tools).await?;
    let took = began.elapsed();
    subject.watch_all(&tools.watch);
    // An operator who confirms removals does not know of later ones.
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

/// Reads complete lists now and then, and hands them over. The first one took this time.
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

/// Compares whatever changes on either side.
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
    /// Records that everything was compared as it was at this time, ms since 1970.
    fn compared(&self, part: Part, at_ms: i64) {
        self.got_on(part);
        match part {
            Part::Configs => self.report().configs_ms = at_ms,
            _ => self.report().instances_ms = at_ms,
        }
    }
}
