//! The table of results, and the rule that marks a row.

use std::time::Duration;

use super::cost::Cost;
use super::step::{Growth, Step};

/// The highest accepted ratios between the costs at the two sizes.
const LINEAR_RATIO_MAX: f64 = 15.0;
const CONSTANT_RATIO_MAX: f64 = 3.0;
/// Smaller costs are rounded up to these for the ratios, because noise and the allocator determine them.
const CPU_RESOLUTION: Duration = Duration::from_micros(100);
const MEMORY_RESOLUTION_BYTES: u64 = 4 << 20;

pub(super) struct Row<'a> {
    pub(super) step: &'a Step,
    pub(super) usual: Cost,
    pub(super) large: Cost,
}

impl Row<'_> {
    /// True if the cost grows faster than the input and the output.
    pub(super) fn is_marked(&self) -> bool {
        let ratio_max = match self.step.growth() {
            Some(Growth::Constant) => CONSTANT_RATIO_MAX,
            Some(Growth::Linear) | None => LINEAR_RATIO_MAX,
        };
        self.cpu_ratio() > ratio_max || self.memory_ratio() > ratio_max
    }

    fn cpu_ratio(&self) -> f64 {
        let usual = self.usual.cpu.max(CPU_RESOLUTION);
        self.large.cpu.max(CPU_RESOLUTION).div_duration_f64(usual)
    }

    fn memory_ratio(&self) -> f64 {
        self.large.memory_bytes as f64 / self.usual.memory_bytes.max(MEMORY_RESOLUTION_BYTES) as f64
    }

    fn line(&self) -> String {
        let mebibytes = |cost: Cost| cost.memory_bytes as f64 / f64::from(1 << 20);
        format!(
            "| {} | {:.2} | {:.2} | {:.1} | {:.0} | {:.0} | {} | {} | `{}` |\n",
            if self.is_marked() { "MARKED" } else { "" },
            milliseconds(self.usual),
            milliseconds(self.large),
            self.cpu_ratio(),
            mebibytes(self.usual),
            mebibytes(self.large),
            self.usual.output_bytes,
            self.large.output_bytes,
            self.step.action,
        )
    }
}

pub(super) fn milliseconds(cost: Cost) -> f64 {
    cost.cpu.as_secs_f64() * 1e3
}

pub(super) fn table(rows: &[Row<'_>]) -> String {
    let mut table = String::from(
        "| | CPU, ms | at 10x | ratio | memory, MiB | at 10x | output, bytes | at 10x | Operation |\n\
         |---|---|---|---|---|---|---|---|---|\n",
    );
    table.extend(rows.iter().map(Row::line));
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_marked(kind: &str, large_ms: u64, large_mib: u64) -> bool {
        let cost = |ms, mib: u64| Cost {
            cpu: Duration::from_millis(ms),
            memory_bytes: mib << 20,
            output_bytes: 0,
        };
        let steps = Step::parse_all(&format!("{kind} GET /")).expect("valid");
        let row = Row {
            step: &steps[0],
            usual: cost(10, 10),
            large: cost(large_ms, large_mib),
        };
        row.is_marked()
    }

    #[test]
    fn cost_may_grow_only_with_input_or_output() {
        assert!(!is_marked("read", 140, 140));
        assert!(is_marked("read", 160, 10));
        assert!(is_marked("write", 10, 160));
        assert!(!is_marked("read-one", 25, 25));
        assert!(is_marked("write-one", 40, 10));
    }
}
