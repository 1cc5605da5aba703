//! Responses to readers and subscribers. Only the lookup of a response, or of its source data, needs the lock.
//! Rendering takes milliseconds for a large service and is done without the lock, so that it delays only its own
//! reader.

use std::sync::PoisonError;

use bytes::Bytes;
use tokio::runtime::{Handle, RuntimeFlavor};

use super::answers::{AnswerLookup, Form, Job, empty};
use super::node::{Discovery, DiscoveryState};
use crate::shared_json::SharedJson;
use domain::distro::BEGINNING_MS;
use domain::model::ServiceKey;
use domain::naming::{Filter, Stamp};
use domain::seeded::{self, Bug};

/// How long [`Bug::EmptyAtOnce`] returns no instances, in milliseconds. This is longer than it takes to load them from
/// other nodes.
const EMPTY_MS: u64 = 3_000;

impl DiscoveryState {
    /// Returns the cached response or the job to render it, with the stamp of the state that it reflects.
    fn find(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        filter: &Filter,
        form: Form,
    ) -> (Stamp, AnswerLookup) {
        let state = self.registry.version(service).map(|(content, _)| content);
        let found = if seeded::has(Bug::EmptyAtOnce) && now_ms < BEGINNING_MS + EMPTY_MS {
            AnswerLookup::Ready(empty(&self.registry, service, filter, form))
        } else {
            self.answers.find(&self.registry, now_ms, service, filter, form)
        };
        (state.unwrap_or_default(), found)
    }
}

impl Discovery {
    /// Returns the response to a query, in the JSON format of nacos-protocol.md, "The JSON of a service". Cached bytes
    /// are returned while the service is unchanged.
    pub fn query(&self, service: &ServiceKey, filter: &Filter, form: Form) -> Bytes {
        self.list(service, filter, form).into_bytes()
    }

    /// Like [`Discovery::query`], without copying a large list for gRPC.
    pub fn list(&self, service: &ServiceKey, filter: &Filter, form: Form) -> SharedJson {
        let (_, found) = self.lock().find(self.now_ms(), service, filter, form);
        self.made(found)
    }

    /// Returns the first response to a new subscriber, and the stamp of the state that it reflects. The stamp in the
    /// response is raised above any that the subscriber may have received from another node.
    pub fn first_answer(&self, service: &ServiceKey, filter: &Filter, form: Form) -> (Stamp, SharedJson) {
        let (state, found) = {
            let mut shared = self.lock();
            let now_ms = self.now_ms();
            shared.registry.raise(now_ms, service);
            shared.find(now_ms, service, filter, form)
        };
        (state, self.made(found))
    }

    /// Returns the update for a subscriber that has received the state `known`; `None` if nothing has changed since.
    pub fn news(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        form: Form,
        known: Stamp,
    ) -> Option<(Stamp, SharedJson)> {
        let (state, found) = {
            let mut shared = self.lock();
            let state = shared.registry.version(service).map(|(content, _)| content);
            if state == Some(known) {
                return None;
            }
            if known == Stamp::default() {
                // The subscriber has received nothing from this node, but possibly a higher stamp from another one.
                shared.registry.raise(self.now_ms(), service);
            }
            if seeded::has(Bug::PushedEmpty) {
                let json = empty(&shared.registry, service, filter, form);
                return Some((state.unwrap_or_default(), json));
            }
            shared.find(self.now_ms(), service, filter, form)
        };
        Some((state, self.made(found)))
    }

    /// Services whose instance lists are at least [`super::WIDE_BYTES`], with their sizes. A size is only known once a
    /// client of this node has read the list.
    pub fn wide_services(&self) -> Vec<(ServiceKey, usize)> {
        self.lock().answers.wide.all()
    }

    /// Returns the response, rendering it without the lock if necessary. Two concurrent callers may both render it.
    fn made(&self, found: AnswerLookup) -> SharedJson {
        let job = match found {
            AnswerLookup::Ready(json) => return json,
            AnswerLookup::Job(job) => job,
        };
        if job.is_long() && on_a_worker() {
            return tokio::task::block_in_place(|| self.make_in_turn(*job));
        }
        let json = job.make();
        self.put_back(*job, &json);
        json
    }

    /// Renders a large response, one at a time. Any number of clients that read large services with different filters
    /// thus occupy a single CPU, and the other worker threads remain free.
    fn make_in_turn(&self, job: Job) -> SharedJson {
        let _turn = self.long_jobs.lock().unwrap_or_else(PoisonError::into_inner);
        let meanwhile = self.lock().answers.made_meanwhile(&job);
        meanwhile.unwrap_or_else(|| {
            let json = job.make();
            self.put_back(job, &json);
            json
        })
    }

    fn put_back(&self, job: Job, json: &SharedJson) {
        let mut shared = self.lock();
        let DiscoveryState {
            registry, answers, ..
        } = &mut *shared;
        answers.put_back(registry, job, json);
    }
}

/// True if the runtime can move this thread's other tasks to another thread.
fn on_a_worker() -> bool {
    let runtime = Handle::try_current();
    runtime.is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
}
