//! The verdict and report of a test scenario.

use std::fmt;
use std::io::{self, Write as _};
use std::time::Duration;

use serde::Serialize;

/// Verdict on a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// All guarantees held, and the requested faults occurred.
    Passed,
    /// A guarantee was violated.
    Violated,
    /// The run is inconclusive: requests succeeded, but too few. A slow machine can cause this.
    Void,
    /// A check did not run: a tool is missing, a requested fault did not occur, or no request succeeded.
    Incomplete,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Passed => "PASSED",
            Self::Violated => "VIOLATED",
            Self::Void => "VOID",
            Self::Incomplete => "INCOMPLETE",
        })
    }
}

/// The verdict and measurements of a scenario, collected during the run.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    scenario: String,
    figures: Vec<(String, String)>,
    violations: Vec<String>,
    voids: Vec<String>,
    gaps: Vec<String>,
}

/// Maximum number of violations that are printed; additional ones are only counted.
const PRINTED_VIOLATIONS_MAX: usize = 20;

impl Report {
    /// Creates a report without findings, which counts as passed.
    #[must_use]
    pub fn new(scenario: &str) -> Self {
        Self {
            scenario: scenario.to_owned(),
            figures: Vec::new(),
            violations: Vec::new(),
            voids: Vec::new(),
            gaps: Vec::new(),
        }
    }

    /// Adds a measurement.
    pub fn add_measurement(&mut self, name: &str, value: impl fmt::Display) {
        self.figures.push((name.to_owned(), value.to_string()));
    }

    /// Returns the value of a measurement; empty if there is none with this name.
    #[must_use]
    pub fn measurement(&self, name: &str) -> &str {
        let mut figures = self.figures.iter();
        figures
            .find(|(found, _)| found == name)
            .map_or("", |(_, value)| value)
    }

    /// Records a violation.
    pub fn add_violation(&mut self, what: impl Into<String>) {
        self.violations.push(what.into());
    }

    /// Marks the run as incomplete, with the reason.
    pub fn mark_incomplete(&mut self, reason: impl Into<String>) {
        self.gaps.push(reason.into());
    }

    /// Marks the run as incomplete if the condition is false.
    pub fn mark_incomplete_unless(&mut self, holds: bool, otherwise: impl FnOnce() -> String) {
        if !holds {
            self.mark_incomplete(otherwise());
        }
    }

    /// Marks the run as inconclusive if fewer operations than `wanted` succeeded, and as incomplete if none did.
    pub fn require_throughput(&mut self, what: &str, count: usize, wanted: usize) {
        let findings = if count == 0 {
            &mut self.gaps
        } else {
            &mut self.voids
        };
        if count < wanted {
            findings.push(format!("{what}: {count}, expected at least {wanted}"));
        }
    }

    /// The violations so far.
    #[must_use]
    pub fn violations(&self) -> &[String] {
        &self.violations
    }

    /// Returns the verdict. A violation takes precedence over an inconclusive run.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        if !self.violations.is_empty() {
            Verdict::Violated
        } else if !self.gaps.is_empty() {
            Verdict::Incomplete
        } else if !self.voids.is_empty() {
            Verdict::Void
        } else {
            Verdict::Passed
        }
    }

    /// Exit code: 0 passed, 1 violated, 2 void (inconclusive), 3 incomplete.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self.verdict() {
            Verdict::Passed => 0,
            Verdict::Violated => 1,
            Verdict::Void => 2,
            Verdict::Incomplete => 3,
        }
    }

    /// Prints the measurements, the findings and finally the verdict.
    pub fn print(&self) -> io::Result<()> {
        let mut out = io::stdout().lock();
        for (name, value) in &self.figures {
            writeln!(out, "  {name}: {value}")?;
        }
        for violation in self.violations.iter().take(PRINTED_VIOLATIONS_MAX) {
            writeln!(out, "  VIOLATION: {violation}")?;
        }
        if self.violations.len() > PRINTED_VIOLATIONS_MAX {
            writeln!(
                out,
                "  VIOLATION: {} more",
                self.violations.len() - PRINTED_VIOLATIONS_MAX
            )?;
        }
        for gap in &self.gaps {
            writeln!(out, "  INCOMPLETE: {gap}")?;
        }
        for void in &self.voids {
            writeln!(out, "  VOID: {void}")?;
        }
        writeln!(out, "{}: {}", self.scenario, self.verdict())
    }
}

/// Prints a progress line to stderr. Errors are ignored, since stderr may be closed.
pub fn log_progress(line: impl fmt::Display) {
    let _ = writeln!(io::stderr(), "{line}");
}

/// A set of measured durations.
#[derive(Debug, Clone, Default)]
pub struct DurationSamples(Vec<Duration>);

impl DurationSamples {
    /// Adds a duration.
    pub fn add(&mut self, duration: Duration) {
        self.0.push(duration);
    }

    /// Number of durations.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns the given percentile (nearest-rank method); zero if there are no samples.
    #[must_use]
    pub fn percentile(&self, percent: usize) -> Duration {
        let mut sorted = self.0.clone();
        sorted.sort_unstable();
        let rank = (sorted.len() * percent).div_ceil(100).max(1);
        sorted.get(rank - 1).copied().unwrap_or_default()
    }

    /// The longest duration; zero if there are none.
    #[must_use]
    pub fn max(&self) -> Duration {
        self.0.iter().max().copied().unwrap_or_default()
    }
}

impl fmt::Display for DurationSamples {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = |duration: Duration| duration.as_millis();
        let (p50, p99, max) = (self.percentile(50), self.percentile(99), self.max());
        write!(
            f,
            "p50 {} ms, p99 {} ms, max {} ms ({} samples)",
            ms(p50),
            ms(p99),
            ms(max),
            self.count()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inconclusive_run_fails_and_violation_takes_precedence() {
        let mut report = Report::new("test");
        assert_eq!((report.verdict(), report.exit_code()), (Verdict::Passed, 0));
        report.mark_incomplete_unless(true, || "not said".into());
        assert_eq!(report.verdict(), Verdict::Passed);
        report.require_throughput("writes", 1, 2);
        assert_eq!((report.verdict(), report.exit_code()), (Verdict::Void, 2));
        let mut without_fault = report.clone();
        without_fault.mark_incomplete_unless(false, || "no leader was killed".into());
        report.require_throughput("reads", 0, 2);
        assert_eq!((without_fault.exit_code(), report.exit_code()), (3, 3));
        report.add_violation("lost");
        assert_eq!((report.verdict(), report.exit_code()), (Verdict::Violated, 1));
    }

    #[test]
    fn percentiles_use_nearest_rank() {
        let mut durations = DurationSamples::default();
        assert_eq!(durations.percentile(99), Duration::ZERO);
        for ms in (1..=50).rev() {
            durations.add(Duration::from_millis(ms));
        }
        assert_eq!(durations.percentile(50), Duration::from_millis(25));
        assert_eq!(durations.percentile(99), Duration::from_millis(50));
        assert_eq!(durations.max(), Duration::from_millis(50));
    }
}
