//! Instance list responses for queries and subscribers. Only a cache miss needs the registry lock, to copy the
//! instances. Rendering takes milliseconds for a large service and is done without the lock, so that it delays only its
//! own readers.
//!
//! A reader in a child namespace always takes the lock briefly, to find the source of its list. It then shares the cached
//! response of that source with all other namespaces.

use super::node::{Discovery, DiscoveryState};
use super::rendering::{ResponseFormat, empty_response};
use super::response_cache::{Freshness, RenderJob, ResponseLookup};
use crate::shared_json::SharedJson;
use domain::distro::CLOCK_START_MS;
use domain::injected_bugs::{self, ServerBug};
use domain::model::ServiceKey;
use domain::naming::{Filter, Timestamp};

/// How long [`ServerBug::EmptyListsAfterRestart`] returns no instances, in milliseconds. This is longer than it takes to load them from
/// other nodes.
const INJECTED_EMPTY_INSTANCE_LIST_MS: u64 = 3_000;

impl DiscoveryState {
    /// The logical timestamp of the latest change of a service; `None` for an unknown service.
    fn content_timestamp(&self, service: &ServiceKey) -> Option<Timestamp> {
        self.registry
            .service_timestamps(service)
            .map(|(content, _)| content)
    }

    /// Returns the timestamp of a version, and its response or the job to render it.
    fn find_response(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
        freshness: Freshness,
    ) -> (Option<Timestamp>, ResponseLookup) {
        if injected_bugs::is_enabled(ServerBug::EmptyListsAfterRestart)
            && now_ms < CLOCK_START_MS + INJECTED_EMPTY_INSTANCE_LIST_MS
        {
            let json = empty_response(&self.registry, service, filter, form);
            return (self.content_timestamp(service), ResponseLookup::Ready(json));
        }
        self.response_cache
            .find(&self.registry, now_ms, service, filter, form, freshness)
    }
}

impl Discovery {
    /// Returns the response to a query, in the JSON format of nacos-protocol.md, "Service JSON". Cached bytes
    /// are returned while the service is unchanged, with a recent timestamp.
    pub fn query(&self, service: &ServiceKey, filter: &Filter, form: ResponseFormat) -> ResponseLookup {
        let find_cached = |service: &ServiceKey| {
            let cached = self
                .cached_responses
                .find_rendered(service, filter, form, Freshness::Current);
            cached.map(|(_, json)| ResponseLookup::Ready(json))
        };
        let may_inherit = self.service_links.load().may_inherit(service, filter);
        if !may_inherit && let Some(cached) = find_cached(service) {
            return cached;
        }

        let mut shared = self.lock();
        let source = shared.registry.list_source(service, filter).service;
        if may_inherit && let Some(cached) = find_cached(&source) {
            return cached;
        }
        let now_ms = self.now_ms();
        shared.registry.refresh_timestamp(now_ms, &source);
        let (_, found) = shared.find_response(now_ms, &source, filter, form, Freshness::Current);
        drop(shared);
        self.render_if_quick(found)
    }

    /// Returns the first response to a new subscriber, and the version of its list;
    /// `None` for an unknown service. The timestamp in the response is raised to the current time, because the subscriber may have
    /// received a higher one from another node.
    pub fn initial_response(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
    ) -> (Option<Timestamp>, ResponseLookup) {
        let (state, found) = {
            let mut shared = self.lock();
            let now_ms = self.now_ms();
            let source = shared.registry.list_source(service, filter);
            shared.registry.raise_timestamp(now_ms, &source.service);
            let (content, found) =
                shared.find_response(now_ms, &source.service, filter, form, Freshness::Current);
            (content.is_some().then(|| source.version(content)), found)
        };
        (state, self.render_if_quick(found))
    }

    /// Whether a subscriber may have come from another member.
    pub fn has_other_members(&self) -> bool {
        !self.lock().is_single_node()
    }

    /// Whether a subscriber may have a list timestamp that this node has never learned.
    pub fn has_recently_missed_clock(&self) -> bool {
        self.lock().distro.has_recently_missed_clock(self.now_ms())
    }

    /// Makes the following pushes of a service contain all its changes so far. Returns the size of its previous list, or
    /// 0 if that is unknown.
    pub fn begin_push(&self, service: &ServiceKey) -> usize {
        self.lock().response_cache.begin_push(service)
    }

    /// Returns the instance list for a subscriber whose last list had the version `known`; `None` if there is
    /// no newer one to push. The list may lack changes since [`Discovery::begin_push`], which cause another push.
    pub fn response_if_changed(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
        known: Timestamp,
    ) -> Option<(Timestamp, ResponseLookup)> {
        let is_first = known == Timestamp::default();
        if !is_first && let Some((version, json)) = self.cached_own_push(service, filter, form, known) {
            return (version != known).then_some((version, ResponseLookup::Ready(json)));
        }

        let mut shared = self.lock();
        let now_ms = self.now_ms();
        let source = shared.registry.list_source(service, filter);
        // An unknown service has no version that shows whether it has had instances meanwhile, so it is always pushed.
        let is_known = |content: Option<Timestamp>| content.is_some() && source.version(content) == known;
        let current = shared.content_timestamp(&source.service);
        if is_known(current) {
            return None;
        }
        let freshness = if is_first {
            // This node has sent the subscriber nothing yet, but another node may have sent it a higher timestamp,
            // so raise the local one.
            shared.registry.raise_timestamp(now_ms, &source.service);
            Freshness::Current
        } else if known < source.since {
            shared.registry.raise_above_earlier_sources(now_ms, &source);
            Freshness::Current
        } else {
            Freshness::SincePush
        };
        if injected_bugs::is_enabled(ServerBug::PushWithoutInstances) {
            let json = empty_response(&shared.registry, &source.service, filter, form);
            return Some((source.version(current), ResponseLookup::Ready(json)));
        }
        let (content, found) = shared.find_response(now_ms, &source.service, filter, form, freshness);
        drop(shared);

        (!is_known(content)).then(|| (source.version(content), self.render_if_quick(found)))
    }

    /// The cached list to push and its version, if the subscriber's source can only be the service itself. Does not
    /// need the registry lock.
    fn cached_own_push(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
        known: Timestamp,
    ) -> Option<(Timestamp, SharedJson)> {
        let links = self.service_links.load();
        let may_have_other_source = links.may_inherit(service, filter) || known < links.changed_at();
        if may_have_other_source || injected_bugs::is_enabled(ServerBug::PushWithoutInstances) {
            return None;
        }
        let (content, json) =
            self.cached_responses
                .find_rendered(service, filter, form, Freshness::SincePush)?;
        Some((content.max(links.changed_at()), json))
    }

    /// Services whose instance lists are at least [`super::OVERSIZED_LIST_BYTES`], with their sizes. A size is only
    /// known once a client of this node has read the list.
    pub fn oversized_services(&self) -> Vec<(ServiceKey, usize)> {
        self.lock().response_cache.oversized.list_sizes()
    }

    /// Returns the JSON of a response. Only a large list that is not rendered yet makes the caller wait.
    ///
    /// # Cancel safety
    /// If the future is dropped, the next reader completes the work.
    pub async fn render(&self, response: ResponseLookup) -> SharedJson {
        let job = match response {
            ResponseLookup::Ready(json) => return json,
            ResponseLookup::Job(job) => job,
        };
        if let Some(render) = job.slow_render() {
            // Boxed to keep the future small, because few lists are large.
            Box::pin(render.render_in_background()).await;
        }
        self.complete(*job)
    }

    fn render_if_quick(&self, response: ResponseLookup) -> ResponseLookup {
        match response {
            ResponseLookup::Job(job) if job.slow_render().is_none() => {
                ResponseLookup::Ready(self.complete(*job))
            }
            other => other,
        }
    }

    fn complete(&self, job: RenderJob) -> SharedJson {
        let json = job.render_response();
        self.lock().response_cache.store(job, &json);
        json
    }
}
