//! Statistics for measurements on a machine whose speed changes.

/// Number of samples in each of the two windows that [`is_steady`] compares.
const STEADY_WINDOW: usize = 3;

/// The rate counts as steady if the median rates of two consecutive windows differ by at most this fraction.
const STEADY_TOLERANCE: f64 = 0.1;

/// The median and range of a series of measurements.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Summary {
    pub(crate) min: f64,
    pub(crate) median: f64,
    pub(crate) max: f64,
    pub(crate) count: usize,
}

impl Summary {
    /// Summarizes the values, ignoring NaN. Returns `None` if there are none.
    pub(crate) fn from_values(values: impl IntoIterator<Item = f64>) -> Option<Self> {
        let mut values: Vec<f64> = values.into_iter().filter(|value| !value.is_nan()).collect();
        values.sort_by(f64::total_cmp);
        let (min, max, count) = (*values.first()?, *values.last()?, values.len());
        let median = (values[(count - 1) / 2] + values[count / 2]) / 2.0;
        Some(Self {
            min,
            median,
            max,
            count,
        })
    }
}

/// Returns the median, or `None` if there are no values.
pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> Option<f64> {
    Summary::from_values(values).map(|summary| summary.median)
}

/// Returns the middle value, or the higher of the two middle values; 0 if there are no values.
pub fn upper_median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or_default()
}

/// Returns true if the latest rates are close to the ones before them.
pub(crate) fn is_steady(rates: &[f64]) -> bool {
    let mut medians = rates
        .rchunks_exact(STEADY_WINDOW)
        .filter_map(|window| median(window.iter().copied()));
    let windows = medians.next().zip(medians.next());
    windows.is_some_and(|(latest, previous)| (latest / previous - 1.0).abs() <= STEADY_TOLERANCE)
}

/// Returns the order in which to measure `count` servers. Every second round is reversed, so that a gradual change of
/// the machine's speed favors no server.
pub(crate) fn alternating_order(count: usize, round: usize) -> impl Iterator<Item = usize> {
    (0..count).map(move |index| if round % 2 == 1 { count - 1 - index } else { index })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_has_median_and_range() {
        let expected = Summary {
            min: 1.0,
            median: 2.0,
            max: 90.0,
            count: 3,
        };
        assert_eq!(Summary::from_values([90.0, 1.0, f64::NAN, 2.0]), Some(expected));
        assert_eq!(median([4.0, 1.0, 2.0, 9.0]), Some(3.0));
        assert_eq!(median([]), None);
    }

    #[test]
    fn rate_is_steady_after_two_similar_windows() {
        assert!(!is_steady(&[100.0; 5]));
        assert!(!is_steady(&[0.0; 6]));
        assert!(!is_steady(&[100.0, 105.0, 110.0, 115.0, 120.0, 125.0]));
        assert!(is_steady(&[10.0, 100.0, 98.0, 103.0, 40.0, 104.0, 101.0]));
    }

    #[test]
    fn every_second_round_is_reversed() {
        assert!(
            (0..3)
                .flat_map(|round| alternating_order(2, round))
                .eq([0, 1, 1, 0, 0, 1])
        );
    }
}
