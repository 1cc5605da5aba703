//! The results of a growth test, and their limits.

use std::fmt;

use serde::Serialize;

use crate::statistics::median;

/// Maximum allowed ratio of a cost on the large node to the same cost on the reference node.
pub const COST_GROWTH_RATIO_MAX: f64 = 1.3;

/// Maximum allowed cost ratio for a config history query. These queries read from disk and search every sorted run of
/// the LSM tree. Depending on the latest compaction, the ratio is 1.1 to 2.1; linear growth would give 8 or more.
pub const HISTORY_GROWTH_RATIO_MAX: f64 = 3.0;

pub(super) const HISTORY_QUERY_LABEL: &str = "history";

/// The costs measured at one number of configs.
#[derive(Debug, Clone, Serialize)]
pub struct GrowthStep {
    /// Name of the server.
    pub name: String,
    /// Number of configs on the large node.
    pub configs: u32,
    /// The costs that must not grow.
    pub costs: Vec<Cost>,
}

/// CPU time per request in µs, or memory per config in bytes.
#[derive(Debug, Clone, Serialize)]
pub struct Cost {
    /// Name of the measured cost.
    pub name: &'static str,
    /// Median cost on the large node.
    pub value: f64,
    /// Median of the ratios between adjacent samples of the large node and the reference node.
    pub ratio: f64,
}

impl Cost {
    /// Summarizes pairs of samples (large node, reference node). Without a valid pair the ratio is infinite, so that
    /// the test fails.
    pub(super) fn from_pairs(name: &'static str, pairs: &[[f64; 2]]) -> Self {
        Self {
            name,
            value: median(pairs.iter().map(|[large, _]| *large)).unwrap_or(0.0),
            ratio: median(pairs.iter().map(|[large, reference]| large / reference)).unwrap_or(f64::INFINITY),
        }
    }
}

/// Describes each cost whose median ratio over these steps exceeds its limit.
#[must_use]
pub fn excessive_growth(steps: &[GrowthStep]) -> Vec<String> {
    let describe = |&Cost { name, .. }: &Cost| {
        let costs = steps
            .iter()
            .flat_map(|step| &step.costs)
            .filter(|cost| cost.name == name);
        let ratio = median(costs.map(|cost| cost.ratio))?;
        let limit = if name == HISTORY_QUERY_LABEL {
            HISTORY_GROWTH_RATIO_MAX
        } else {
            COST_GROWTH_RATIO_MAX
        };
        (ratio > limit).then(|| format!("{name}: {ratio:.2} times, limit {limit}"))
    };
    steps
        .iter()
        .take(1)
        .flat_map(|step| &step.costs)
        .filter_map(describe)
        .collect()
}

impl fmt::Display for GrowthStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>9} configs", self.configs)?;
        for Cost { name, value, ratio } in &self.costs {
            write!(f, ", {name} {value:.0} ({ratio:.2}x)")?;
        }
        write!(f, "  ({})", self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a machine that slows down to a third of its speed, and disturbs every fifth sample.
    fn simulated_growth_step(name: &'static str, growth: f64) -> GrowthStep {
        let pair = |slice: u32| {
            let cost = 50.0 + 5.0 * f64::from(slice);
            [cost * growth * if slice % 5 == 1 { 4.0 } else { 1.0 }, cost]
        };
        let pairs: Vec<_> = (0..21).map(pair).collect();
        GrowthStep {
            name: String::new(),
            configs: 0,
            costs: vec![Cost::from_pairs(name, &pairs)],
        }
    }

    #[test]
    fn growth_is_reported_and_noise_is_ignored() {
        let verdict = |name, growth: [f64; 3]| {
            excessive_growth(&growth.map(|growth| simulated_growth_step(name, growth)))
        };
        assert_eq!(verdict("update", [1.25, 1.25, 5.0]), [""; 0]);
        assert_eq!(
            verdict("update", [1.35, 1.0, 1.4]),
            ["update: 1.35 times, limit 1.3"]
        );
        assert_eq!(verdict(HISTORY_QUERY_LABEL, [2.9; 3]), [""; 0]);
        assert_eq!(
            verdict(HISTORY_QUERY_LABEL, [3.1; 3]),
            ["history: 3.10 times, limit 3"]
        );
    }
}
