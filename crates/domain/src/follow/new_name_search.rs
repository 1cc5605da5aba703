//! Finds new names in a sorted remote list without reading the entire list.
//!
//! The position of a known name reveals how many new names precede it. So a binary search is sufficient: about 17 rows
//! for one new name among 100,000.

/// Maximum number of rows to read for each new name.
const ROWS_PER_NEW_NAME_MAX: usize = 40;

/// A binary search of a sorted remote list for names that this cluster has not seen yet. The caller fetches the rows
/// that the search requests.
#[derive(Debug)]
pub struct NewNameSearch<'a, K> {
    /// The names that are already known, sorted.
    known: &'a [&'a K],
    /// Ranges of the list that contain new names.
    ranges: Vec<RowRange>,
    /// Number of rows that may still be read.
    rows_left: usize,
    /// Whether the search is reading the end of the list. The end is read first, because servers that do not sort their
    /// lists append new names.
    is_reading_from_end: bool,
    found: Vec<K>,
}

/// A range of rows in the list.
#[derive(Clone, Copy, Debug)]
struct RowRange {
    from: usize,
    /// Position after the last row.
    to: usize,
    /// Number of new names before the first row.
    new_names_before: usize,
    /// Number of new names before the end of the range.
    new_names_before_end: usize,
}

impl<'a, K: Ord> NewNameSearch<'a, K> {
    /// Starts a search in a list of `total` rows that contains all `known` names and some new ones.
    pub fn new(known: &'a [&'a K], total: usize) -> NewNameSearch<'a, K> {
        let new_count = total.saturating_sub(known.len());
        let range = RowRange {
            from: 0,
            to: total,
            new_names_before: 0,
            new_names_before_end: new_count,
        };
        NewNameSearch {
            known,
            ranges: if new_count > 0 { vec![range] } else { Vec::new() },
            rows_left: ROWS_PER_NEW_NAME_MAX * new_count,
            is_reading_from_end: true,
            found: Vec::new(),
        }
    }

    /// Returns the zero-based position of the next row to read; `None` once all new names are found.
    pub fn next_row_position(&self) -> Option<usize> {
        let range = self.ranges.last()?;
        Some(if self.is_reading_from_end {
            range.to - 1
        } else {
            range.from + (range.to - range.from) / 2
        })
    }

    /// Processes the row at [`NewNameSearch::next_row_position`]. Returns false if the search failed because the list
    /// is unsorted or changed concurrently.
    pub fn process_row(&mut self, name: K) -> bool {
        let (Some(position), Some(range)) = (self.next_row_position(), self.ranges.pop()) else {
            return false;
        };
        let known_before = self.known.partition_point(|known| **known < name);
        let is_new = self.known.get(known_before).is_none_or(|known| **known != name);
        if self.rows_left == 0 || (is_new && self.found.contains(&name)) {
            return false;
        }
        self.rows_left -= 1;
        if self.is_reading_from_end && is_new {
            self.found.push(name);
            let new_names_before_end = range.new_names_before_end - 1;
            self.add_range(RowRange {
                to: position,
                new_names_before_end,
                ..range
            });
            return true;
        }
        self.is_reading_from_end = false;
        let Some(new_names_before) = position.checked_sub(known_before) else {
            return false;
        };
        let new_names_including_row = new_names_before + usize::from(is_new);
        if new_names_before < range.new_names_before || new_names_including_row > range.new_names_before_end {
            return false;
        }
        self.add_range(RowRange {
            from: position + 1,
            new_names_before: new_names_including_row,
            ..range
        });
        self.add_range(RowRange {
            to: position,
            new_names_before_end: new_names_before,
            ..range
        });
        if is_new {
            self.found.push(name);
        }
        true
    }

    /// The new names that the search has found.
    pub fn into_new_names(self) -> Vec<K> {
        self.found
    }

    fn add_range(&mut self, range: RowRange) {
        if range.new_names_before_end > range.new_names_before && range.to > range.from {
            self.ranges.push(range);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the new names found and the number of rows read; `None` if the search failed.
    fn search(known: &[u32], list: &[u32]) -> Option<(Vec<u32>, usize)> {
        let known: Vec<&u32> = known.iter().collect();
        let mut search = NewNameSearch::new(&known, list.len());
        let mut rows = 0;
        while let Some(position) = search.next_row_position() {
            rows += 1;
            if !search.process_row(list[position]) {
                return None;
            }
        }
        let mut found = search.into_new_names();
        found.sort_unstable();
        Some((found, rows))
    }

    #[test]
    fn new_names_are_found_by_reading_few_rows() {
        let known: Vec<u32> = (0..100_000).map(|number| number * 2).collect();
        for new in [
            vec![],
            vec![1],
            vec![99_999],
            vec![7, 9, 60_001, 199_999, 200_001],
        ] {
            let mut list = [&known[..], &new].concat();
            list.sort_unstable();
            let (found, rows) = search(&known, &list).expect("a sorted list");
            assert_eq!(found, new);
            assert!(rows <= 18 * new.len(), "{rows} rows for {new:?}");
        }
        assert_eq!(search(&[], &[1, 2]), Some((vec![1, 2], 2)));
    }

    #[test]
    fn appended_names_are_found_in_any_list() {
        assert_eq!(
            search(&[1, 2, 3, 4, 5], &[5, 3, 1, 4, 2, 0, 9]),
            Some((vec![0, 9], 2))
        );
        assert_eq!(search(&[1, 2, 3, 4, 5], &[5, 3, 9, 1, 4, 2]), None);
    }
}
