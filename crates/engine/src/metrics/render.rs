//! Renders metrics in the Prometheus text format (version 0.0.4).

use std::fmt::Write;

use super::histogram::HistogramSnapshot;
use super::names::{Family, Kind};

/// Name and value of a label.
pub type Label<'a> = (&'a str, &'a str);

/// Builder for a metrics response in the Prometheus text format.
#[derive(Debug, Default)]
pub struct MetricsWriter {
    text: String,
    current: &'static str,
}

impl MetricsWriter {
    /// Creates a writer without any metrics.
    pub fn new() -> MetricsWriter {
        MetricsWriter {
            text: String::with_capacity(16 << 10),
            current: "",
        }
    }

    /// Adds a value of a counter or gauge. All values of a metric must be added consecutively.
    pub fn add_float(&mut self, family: &Family, labels: &[Label<'_>], value: impl Into<f64>) {
        debug_assert!(matches!(family.kind, Kind::Counter | Kind::Gauge));
        self.add_header(family);
        self.write_sample(family.name, "", labels, None, value.into());
    }

    /// Adds an integer, which may be larger than a float can represent exactly.
    pub fn add_integer(&mut self, family: &Family, labels: &[Label<'_>], value: u64) {
        self.add_float(family, labels, value as f64);
    }

    /// Adds a histogram.
    pub fn add_histogram(&mut self, family: &Family, labels: &[Label<'_>], buckets: &HistogramSnapshot) {
        debug_assert!(family.kind == Kind::Histogram);
        self.add_header(family);
        let mut sum = 0;
        let bounds = buckets
            .bounds
            .iter()
            .copied()
            .chain(std::iter::once(f64::INFINITY));
        for (bound, count) in bounds.zip(&buckets.counts) {
            sum += count;
            let bound = if bound.is_infinite() {
                "+Inf".to_owned()
            } else {
                bound.to_string()
            };
            self.write_sample(family.name, "_bucket", labels, Some(("le", &bound)), sum as f64);
        }
        self.write_sample(family.name, "_sum", labels, None, buckets.sum);
        self.write_sample(family.name, "_count", labels, None, sum as f64);
    }

    /// Adds the sum and the count of a histogram.
    pub fn add_summary(&mut self, family: &Family, labels: &[Label<'_>], buckets: &HistogramSnapshot) {
        debug_assert!(family.kind == Kind::Summary);
        self.add_header(family);
        let count: u64 = buckets.counts.iter().sum();
        self.write_sample(family.name, "_sum", labels, None, buckets.sum);
        self.write_sample(family.name, "_count", labels, None, count as f64);
    }

    /// Returns the metrics in the Prometheus text format.
    pub fn finish(self) -> String {
        self.text
    }

    /// Adds the header of a metric that may have no samples, to show that the metric is supported.
    pub fn add_header(&mut self, family: &Family) {
        if self.current != family.name {
            self.current = family.name;
            self.write_line(format_args!("# HELP {} {}", family.name, family.help));
            self.write_line(format_args!("# TYPE {} {}", family.name, family.kind.as_str()));
        }
    }

    fn write_sample(
        &mut self,
        name: &str,
        suffix: &str,
        labels: &[Label<'_>],
        extra: Option<Label<'_>>,
        value: f64,
    ) {
        self.text.push_str(name);
        self.text.push_str(suffix);
        let mut opened = false;
        for (label, text) in labels.iter().copied().chain(extra) {
            self.text.push(if opened { ',' } else { '{' });
            opened = true;
            self.text.push_str(label);
            self.text.push_str("=\"");
            for c in text.chars() {
                match c {
                    '\\' => self.text.push_str("\\\\"),
                    '"' => self.text.push_str("\\\""),
                    '\n' => self.text.push_str("\\n"),
                    c => self.text.push(c),
                }
            }
            self.text.push('"');
        }
        if opened {
            self.text.push('}');
        }
        self.write_line(format_args!(" {value}"));
    }

    fn write_line(&mut self, arguments: std::fmt::Arguments<'_>) {
        // Writing to a String cannot fail.
        let _ok = self.text.write_fmt(arguments);
        self.text.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::super::names;
    use super::*;

    #[test]
    fn renders_text_format() {
        let mut page = MetricsWriter::new();
        page.add_integer(&names::RAFT_TERM, &[], 3);
        page.add_integer(&names::RAFT_ROLE, &[("role", "leader")], 1);
        page.add_integer(&names::RAFT_ROLE, &[("role", "a\"b\\c\n")], 0);
        let buckets = HistogramSnapshot {
            bounds: vec![0.001, 1.0],
            counts: vec![1, 2, 3],
            sum: 7.5,
        };
        page.add_histogram(&names::LOG_SYNC_DURATION, &[("x", "y")], &buckets);
        let expected = "\
# HELP rnacos_raft_term Current term.
# TYPE rnacos_raft_term gauge
rnacos_raft_term 3
# HELP rnacos_raft_role 1 for the current raft role of this node, 0 for the other roles.
# TYPE rnacos_raft_role gauge
rnacos_raft_role{role=\"leader\"} 1
rnacos_raft_role{role=\"a\\\"b\\\\c\\n\"} 0
# HELP rnacos_log_sync_duration_seconds Time to write and fsync a batch of log entries.
# TYPE rnacos_log_sync_duration_seconds histogram
rnacos_log_sync_duration_seconds_bucket{x=\"y\",le=\"0.001\"} 1
rnacos_log_sync_duration_seconds_bucket{x=\"y\",le=\"1\"} 3
rnacos_log_sync_duration_seconds_bucket{x=\"y\",le=\"+Inf\"} 6
rnacos_log_sync_duration_seconds_sum{x=\"y\"} 7.5
rnacos_log_sync_duration_seconds_count{x=\"y\"} 6
";
        assert_eq!(page.finish(), expected);
    }

    #[test]
    fn names_are_unique_and_well_formed() {
        let mut names: Vec<_> = names::FAMILIES.iter().map(|family| family.name).collect();
        for family in names::FAMILIES {
            assert!(
                family
                    .name
                    .bytes()
                    .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_')
            );
            assert_eq!(
                family.kind == Kind::Counter,
                family.name.ends_with("_total"),
                "{}",
                family.name
            );
        }
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), names::FAMILIES.len());
    }
}
