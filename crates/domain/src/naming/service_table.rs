//! All services, stored in the buckets that digests are computed for.
//!
//! There is one hash map for each bucket instead of a single one. Reading a bucket visits only its own services, and a
//! walk over all services can pause between two buckets. The maps also stay small, about a thousand services each for a
//! quarter of a million, so that resizing one causes no noticeable pause.

use std::collections::{BTreeSet, HashMap, hash_map::Entry};

use storage::RandomSeedHashBuilder;

use crate::model::ServiceKey;

use super::changelog::{BUCKET_COUNT, bucket_index};
use super::service::Service;

#[derive(Debug)]
pub(super) struct ServiceTable {
    /// Exactly [`BUCKET_COUNT`] maps. A third of their slots is unused on average, so the services are boxed.
    buckets: Vec<HashMap<ServiceKey, Box<Service>, RandomSeedHashBuilder>>,
    /// All service keys in order, for pagination.
    names: BTreeSet<ServiceKey>,
}

impl Default for ServiceTable {
    fn default() -> ServiceTable {
        ServiceTable {
            buckets: std::iter::repeat_with(HashMap::default)
                .take(BUCKET_COUNT)
                .collect(),
            names: BTreeSet::new(),
        }
    }
}

impl ServiceTable {
    pub(super) fn get(&self, key: &ServiceKey) -> Option<&Service> {
        self.buckets.get(bucket_index(key))?.get(key).map(Box::as_ref)
    }

    pub(super) fn get_mut(&mut self, key: &ServiceKey) -> Option<&mut Service> {
        self.buckets
            .get_mut(bucket_index(key))?
            .get_mut(key)
            .map(Box::as_mut)
    }

    pub(super) fn contains_key(&self, key: &ServiceKey) -> bool {
        self.get(key).is_some()
    }

    /// Returns the service, creating it with `make` if it does not exist.
    pub(super) fn get_or_insert(&mut self, key: &ServiceKey, make: impl FnOnce() -> Service) -> &mut Service {
        // Cannot panic: the index is a hash modulo the number of service buckets.
        let bucket = &mut self.buckets[bucket_index(key)];
        match bucket.entry(key.clone()) {
            Entry::Occupied(found) => found.into_mut(),
            Entry::Vacant(free) => {
                self.names.insert(key.clone());
                free.insert(Box::new(make()))
            }
        }
    }

    pub(super) fn len(&self) -> usize {
        self.names.len()
    }

    /// All service keys in order.
    pub(super) fn names(&self) -> &BTreeSet<ServiceKey> {
        &self.names
    }

    /// Services of a bucket, in no particular order.
    pub(super) fn services_in_bucket(&self, bucket: usize) -> impl Iterator<Item = &Service> {
        self.buckets
            .get(bucket)
            .into_iter()
            .flat_map(HashMap::values)
            .map(Box::as_ref)
    }

    /// Removes the services of a bucket for which `keep` returns false.
    pub(super) fn retain_in_bucket(&mut self, bucket: usize, mut keep: impl FnMut(&mut Service) -> bool) {
        let ServiceTable { buckets, names } = self;
        let Some(bucket) = buckets.get_mut(bucket).filter(|bucket| !bucket.is_empty()) else {
            return;
        };
        bucket.retain(|key, service| {
            let keep = keep(service);
            if !keep {
                names.remove(key);
            }
            keep
        });
        // `shrink_to` does nothing unless it halves the table. `capacity` cannot decide that: deletions lower it.
        bucket.shrink_to(bucket.len() * 2);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::NamespaceId;
    use crate::naming::Timestamp;

    fn key(number: usize) -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", &format!("s{number:05}"))
    }

    #[test]
    fn buckets_store_all_services_and_release_memory() {
        let mut services = ServiceTable::default();
        for number in 0..10_000 {
            let key = key(number);
            services.get_or_insert(&key, || Service::new(key.clone(), 0, Timestamp::default()));
        }
        let names: Vec<_> = services.names().iter().cloned().collect();
        assert_eq!(names, (0..10_000).map(key).collect::<Vec<_>>());
        for bucket in 0..BUCKET_COUNT {
            for service in services.services_in_bucket(bucket) {
                assert_eq!(bucket_index(&service.key), bucket);
                assert!(services.contains_key(&service.key));
            }
        }
        let room = |services: &ServiceTable| services.buckets.iter().map(HashMap::capacity).sum::<usize>();
        assert!(room(&services) >= 10_000);
        for bucket in 0..BUCKET_COUNT {
            services.retain_in_bucket(bucket, |service| service.key < key(10));
        }
        assert_eq!(services.len(), 10);
        assert_eq!(
            (0..BUCKET_COUNT)
                .map(|bucket| services.services_in_bucket(bucket).count())
                .sum::<usize>(),
            10
        );
        assert!(room(&services) <= 40, "{}", room(&services));
    }
}
