//! Instance list responses for queries and subscribers. Only a cache miss needs the registry lock, to copy the
//! instances. Rendering takes milliseconds for a large service and is done without the lock, so that it delays only its
//! own reader.

use bytes::Bytes;
use tokio::runtime::{Handle, RuntimeFlavor};

use super::node::{Discovery, DiscoveryState};
use super::response_cache::{RenderJob, ResponseFormat, ResponseLookup, empty_response};
use crate::shared_json::SharedJson;
use domain::distro::CLOCK_START_MS;
use domain::model::ServiceKey;
use domain::naming::{Filter, Timestamp};
use domain::seeded::{self, Bug};

/// How long [`Bug::EmptyAtOnce`] returns no instances, in milliseconds. This is longer than it takes to load them from
/// other nodes.
const INJECTED_EMPTY_INSTANCE_LIST_MS: u64 = 3_000;

impl DiscoveryState {
    /// The logical timestamp of the latest change of a service; `None` for an unknown service.
    fn content_timestamp(&self, service: &ServiceKey) -> Option<Timestamp> {
        self.registry
            .service_timestamps(service)
            .map(|(content, _)| content)
    }

    /// Returns the cached response or the job to render it.
    fn find_response(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
    ) -> ResponseLookup {
        if seeded::is_enabled(Bug::EmptyAtOnce) && now_ms < CLOCK_START_MS + INJECTED_EMPTY_INSTANCE_LIST_MS {
            ResponseLookup::Ready(empty_response(&self.registry, service, filter, form))
        } else {
            self.response_cache
                .find(&self.registry, now_ms, service, filter, form)
        }
    }
}

impl Discovery {
    /// Returns the response to a query, in the JSON format of nacos-protocol.md, "Service JSON". Cached bytes
    /// are returned while the service is unchanged.
    pub fn query(&self, service: &ServiceKey, filter: &Filter, form: ResponseFormat) -> Bytes {
        self.query_shared_json(service, filter, form).into_bytes()
    }

    /// Like [`Discovery::query`], without copying a large list for gRPC.
    pub fn query_shared_json(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
    ) -> SharedJson {
        if let Some((_, json)) = self.cached_responses.find_current(service, filter, form) {
            return json;
        }
        let found = self.lock().find_response(self.now_ms(), service, filter, form);
        self.get_or_render(found)
    }

    /// Returns the first response to a new subscriber, and the logical timestamp of the state that it reflects;
    /// `None` for an unknown service. The timestamp in the response is raised above any that the subscriber may have
    /// received from another node.
    pub fn initial_response(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
    ) -> (Option<Timestamp>, SharedJson) {
        let (state, found) = {
            let mut shared = self.lock();
            let now_ms = self.now_ms();
            shared.registry.raise_timestamp(now_ms, service);
            (
                shared.content_timestamp(service),
                shared.find_response(now_ms, service, filter, form),
            )
        };
        (state, self.get_or_render(found))
    }

    /// Returns the instance list for a subscriber whose last list had the logical timestamp `known`; `None` if the
    /// service has not changed since.
    pub fn response_if_changed(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
        known: Timestamp,
    ) -> Option<(Timestamp, SharedJson)> {
        if known != Timestamp::default()
            && !seeded::is_enabled(Bug::PushedEmpty)
            && let Some((state, json)) = self.cached_responses.find_current(service, filter, form)
        {
            return (state != known).then_some((state, json));
        }
        let (state, found) = {
            let mut shared = self.lock();
            let state = shared.content_timestamp(service);
            if state == Some(known) {
                return None;
            }
            if known == Timestamp::default() {
                // This node has sent the subscriber nothing yet, but another node may have sent it a higher timestamp,
                // so raise the local one.
                shared.registry.raise_timestamp(self.now_ms(), service);
            }
            if seeded::is_enabled(Bug::PushedEmpty) {
                let json = empty_response(&shared.registry, service, filter, form);
                return Some((state.unwrap_or_default(), json));
            }
            (state, shared.find_response(self.now_ms(), service, filter, form))
        };
        Some((state.unwrap_or_default(), self.get_or_render(found)))
    }

    /// Services whose instance lists are at least [`super::OVERSIZED_LIST_BYTES`], with their sizes. A size is only
    /// known once a client of this node has read the list.
    pub fn oversized_services(&self) -> Vec<(ServiceKey, usize)> {
        self.lock().response_cache.oversized.list_sizes()
    }

    /// Returns the response, rendering it without the lock if necessary. Two concurrent callers may both render it.
    fn get_or_render(&self, found: ResponseLookup) -> SharedJson {
        let job = match found {
            ResponseLookup::Ready(json) => return json,
            ResponseLookup::Job(job) => job,
        };
        if job.is_slow() && is_on_worker_thread() {
            return tokio::task::block_in_place(|| self.render_response_under_lock(*job));
        }
        let json = job.render_response();
        self.cache_response(*job, &json);
        json
    }

    /// Renders a large response, one at a time. Any number of clients that read large services with different filters
    /// thus occupy a single CPU, and the other worker threads remain free.
    fn render_response_under_lock(&self, job: RenderJob) -> SharedJson {
        let _turn = self.slow_render_lock.lock();
        let meanwhile = self.lock().response_cache.find_concurrently_rendered(&job);
        meanwhile.unwrap_or_else(|| {
            let json = job.render_response();
            self.cache_response(job, &json);
            json
        })
    }

    fn cache_response(&self, job: RenderJob, json: &SharedJson) {
        let mut shared = self.lock();
        let DiscoveryState {
            registry,
            response_cache,
            ..
        } = &mut *shared;
        response_cache.store(registry, job, json);
    }
}

/// True if the runtime can move this thread's other tasks to another thread.
fn is_on_worker_thread() -> bool {
    let runtime = Handle::try_current();
    runtime.is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
}
