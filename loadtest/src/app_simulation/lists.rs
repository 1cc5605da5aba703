//! A subscriber's view of one service. Applications are numbered, and each gives its instance an increasing version.

/// Number of applications per service. Application numbers of service `s` start at `s * APPLICATIONS_PER_SERVICE`.
pub(super) const APPLICATIONS_PER_SERVICE: usize = 10;

/// The last instance list of a service that a subscriber has accepted.
#[derive(Debug, Default)]
pub(super) struct ServiceView {
    stamp: i64,
    /// Version of each instance; 0 if it is missing from the list.
    versions: [u32; APPLICATIONS_PER_SERVICE],
    /// Highest version of each instance in any list so far.
    highest: [u32; APPLICATIONS_PER_SERVICE],
}

/// The changes that a new instance list contains.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ListDiff {
    /// True if the list is missing an instance that an earlier list had.
    pub(super) is_incomplete: bool,
    /// Applications whose previously listed instance has a new version, each paired with that version.
    pub(super) changed: Vec<(usize, u32)>,
}

impl ServiceView {
    /// Applies a list of (application, version) pairs. Like SDKs, ignores a list that is older than
    /// the last one.
    pub(super) fn apply(
        &mut self,
        service: usize,
        stamp: i64,
        hosts: impl Iterator<Item = (usize, u32)>,
    ) -> ListDiff {
        let mut news = ListDiff::default();
        if stamp < self.stamp {
            return news;
        }
        (self.stamp, self.versions) = (stamp, [0; APPLICATIONS_PER_SERVICE]);
        for (application, version) in
            hosts.filter(|(application, _)| application / APPLICATIONS_PER_SERVICE == service)
        {
            let place = application % APPLICATIONS_PER_SERVICE;
            if (1..version).contains(&self.highest[place]) {
                news.changed.push((application, version));
            }
            self.versions[place] = version;
            self.highest[place] = self.highest[place].max(version);
        }
        let mut both = self.versions.iter().zip(&self.highest);
        news.is_incomplete = both.any(|(now, highest)| *now == 0 && *highest > 0);
        news
    }

    /// Returns true if the list has the current version of each instance. `version_of` returns 0 if there is no such
    /// application.
    pub(super) fn is_up_to_date(&self, service: usize, version_of: impl Fn(usize) -> u32) -> bool {
        let mut versions = (service * APPLICATIONS_PER_SERVICE..).zip(self.versions);
        versions.all(|(application, version)| version == version_of(application))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_and_missing_instances_are_detected() {
        let mut known = ServiceView::default();
        let mut take = |stamp, hosts: &[(usize, u32)]| {
            let news = known.apply(2, stamp, hosts.iter().copied());
            let version_of = |application| {
                [(20, 2), (21, 1)]
                    .iter()
                    .find(|(of, _)| *of == application)
                    .map_or(0, |found| found.1)
            };
            (
                news.is_incomplete,
                news.changed,
                known.is_up_to_date(2, version_of),
            )
        };
        assert_eq!(take(1, &[(20, 1)]), (false, vec![], false));
        assert_eq!(take(2, &[(20, 1), (21, 1)]), (false, vec![], false));
        assert_eq!(take(4, &[(20, 2), (21, 1)]), (false, vec![(20, 2)], true));
        assert_eq!(take(3, &[]), (false, vec![], true), "an older list is ignored");
        assert_eq!(take(5, &[(20, 2), (31, 1)]), (true, vec![], false));
        assert_eq!(take(6, &[(20, 2), (21, 1)]), (false, vec![], true));
    }
}
