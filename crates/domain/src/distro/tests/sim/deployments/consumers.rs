//! Consumers that follow the rule of the Go and Python SDKs: they discard a list unless its timestamp is higher.

use super::*;
use crate::naming::View;

/// The lead that bursts and restarts may add to list timestamps.
const LEAD_MAX_MS: u64 = 5_000;
const POLL_INTERVAL_MS: u64 = 10_000;
/// The number of other clients that subscribe to a service just before the fault.
const BURST_SUBSCRIPTIONS: usize = 3_000;

pub(super) struct Consumer {
    service: ServiceKey,
    /// The run of the node that the consumer has subscribed on.
    node: Option<Origin>,
    list: View,
    accepted_ms: u64,
}

impl Consumer {
    pub(super) fn new(service: ServiceKey) -> Consumer {
        Consumer {
            service,
            node: None,
            list: View::default(),
            accepted_ms: 0,
        }
    }
}

impl Deployment {
    pub(super) fn step_consumers(&mut self) {
        let serving = self.serving_nodes();
        let mut consumers = std::mem::take(&mut self.consumers);
        for consumer in &mut consumers {
            match consumer.node {
                Some(run) if serving.contains(&run.node) => self.receive_list(consumer, run.node),
                Some(_) => consumer.node = None,
                None => self.subscribe(consumer, &serving),
            }
        }
        self.consumers = consumers;
    }

    fn subscribe(&mut self, consumer: &mut Consumer, serving: &[u64]) {
        // An SDK needs a moment to notice that its node is gone.
        if self.cluster.now_ms < self.disturbed_ms + 1_000 {
            return;
        }
        if let Some(id) = self.pick_node().filter(|id| serving.contains(id)) {
            let (registry, now_ms) = self.registry(id);
            registry.raise_timestamp(now_ms, &consumer.service);
            consumer.node = Some(registry.local_origin());
        }
    }

    fn receive_list(&mut self, consumer: &mut Consumer, id: u64) {
        let seed = self.cluster.seed;
        let time_ms = self.cluster.now_ms;
        let is_poll = time_ms >= consumer.accepted_ms + POLL_INTERVAL_MS;
        let (registry, now_ms) = self.registry(id);
        if time_ms == FAULT_START_MS {
            for _ in 0..BURST_SUBSCRIPTIONS {
                registry.raise_timestamp(now_ms, &consumer.service);
            }
        }
        if is_poll {
            registry.refresh_timestamp(now_ms, &consumer.service);
        }
        let Some(list) = registry.view(&consumer.service, &Filter::default()) else {
            return;
        };

        let lead_ms = list.stamp.0.saturating_sub(wall_clock_ms(time_ms, 0));
        let inherited_ms = self.inherited_lead_ms.saturating_sub(time_ms / 2);
        assert!(
            lead_ms <= inherited_ms + LEAD_MAX_MS,
            "seed {seed} at {time_ms} ms: node {id} is {lead_ms} ms ahead"
        );
        if list.stamp > consumer.list.stamp {
            consumer.list = list;
            consumer.accepted_ms = time_ms;
            return;
        }
        assert!(
            !is_poll && list.hosts == consumer.list.hosts,
            "seed {seed} at {time_ms} ms: a consumer of node {id} discards {list:?}, and keeps {:?}",
            consumer.list
        );
    }
}
