//! Metrics of this process and machine, as reported by the Linux kernel. They are omitted on other systems.

use parking_lot::Mutex;
use storage::platform::{FileLimit, exhausted_file_limit};

use super::names;
use super::render::MetricsWriter;
use crate::platform::{self, read_kernel_file};

/// Writes the process metrics: CPU time, memory, threads and file descriptors.
pub fn render(page: &mut MetricsWriter) {
    let (Some(stat), Some((page_bytes, ticks))) =
        (ProcessStat::read(), platform::page_size_and_clock_ticks())
    else {
        return;
    };
    page.add_float(&names::PROCESS_CPU, &[], stat.cpu_ticks as f64 / ticks as f64);
    page.add_integer(&names::PROCESS_RSS, &[], stat.rss_pages * page_bytes);
    page.add_integer(&names::PROCESS_VSIZE, &[], stat.virtual_bytes);
    if let Some(open) = platform::open_file_count() {
        page.add_integer(&names::PROCESS_FDS, &[], open);
    }
    if let Some(limit) = platform::open_files_max() {
        page.add_integer(&names::PROCESS_FDS_MAX, &[], limit);
    }
    page.add_integer(&names::PROCESS_THREADS, &[], stat.threads);
    let times = read_kernel_file("/proc/stat").unwrap_or_default();
    if let Some(times) = CpuTimes::parse(&times) {
        page.add_float(&names::SYSTEM_CPU, &[], times.utilization_since_last_call());
    }
    page.add_float(&names::SYSTEM_LOAD, &[], machine_load().load);
}

/// CPU times of the machine since boot, in ticks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct CpuTimes {
    total: u64,
    idle: u64,
}

impl CpuTimes {
    /// Parses the first line of the stat format of proc(5): `cpu  USER NICE SYSTEM IDLE IOWAIT IRQ SOFTIRQ STEAL …`.
    /// The remaining fields are included in USER and NICE.
    fn parse(text: &str) -> Option<CpuTimes> {
        let line = text.lines().next()?.strip_prefix("cpu ")?;
        let times: Result<Vec<u64>, _> = line.split_whitespace().take(8).map(str::parse).collect();
        let times = times.ok()?;
        Some(CpuTimes {
            total: times.iter().sum(),
            idle: times.get(3)? + times.get(4).unwrap_or(&0),
        })
    }

    /// CPU utilization since the previous call, or since boot on the first call.
    fn utilization_since_last_call(self) -> f64 {
        static LAST_CPU_READING: Mutex<(CpuTimes, f64)> = Mutex::new((CpuTimes { total: 0, idle: 0 }, 0.0));
        let mut last = LAST_CPU_READING.lock();
        if let Some(share) = self.utilization_since_reading(last.0) {
            *last = (self, share);
        }
        last.1
    }

    /// CPU utilization since the reading `last`; `None` if no time has passed. The kernel can report slightly less idle
    /// time than before.
    fn utilization_since_reading(self, last: CpuTimes) -> Option<f64> {
        let total = self.total.checked_sub(last.total).filter(|total| *total > 0)?;
        let idle = self.idle.saturating_sub(last.idle);
        Some((1.0 - idle as f64 / total as f64).clamp(0.0, 1.0))
    }
}

/// Resource usage of this process.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ResourceUsage {
    /// CPU time since the start, in seconds.
    pub cpu_s: f64,
    /// Resident memory.
    pub memory_bytes: u64,
}

/// Resource usage of this process; `None` if the kernel does not report it.
pub fn process_resource_usage() -> Option<ResourceUsage> {
    let stat = ProcessStat::read()?;
    let (page_bytes, ticks) = platform::page_size_and_clock_ticks()?;
    Some(ResourceUsage {
        cpu_s: stat.cpu_ticks as f64 / ticks as f64,
        memory_bytes: stat.rss_pages * page_bytes,
    })
}

/// Explains why connections cannot be accepted. If file descriptors are exhausted, the message also says what to do.
pub fn accept_error_message(error: &std::io::Error) -> String {
    let limit = match exhausted_file_limit(error) {
        Some(FileLimit::Process) => {
            platform::open_files_max().map_or("none".to_owned(), |limit| limit.to_string())
        }
        Some(FileLimit::System) => "system-wide, fs.file-max".to_owned(),
        None => return error.to_string(),
    };
    format!(
        "out of file descriptors (limit: {limit}); new connections wait until others close. Raise the open file \
         limit: LimitNOFILE= for systemd, `ulimit -n` in a shell"
    )
}

/// Load of the machine.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct MachineLoad {
    /// Load average of the last minute.
    pub load: f64,
    /// Load average divided by the number of processors, at most 1.
    pub load_ratio: f64,
    /// Fraction of the memory that is not available, from 0 to 1.
    pub memory_ratio: f64,
}

/// Load of the machine. Values that the kernel does not report are 0.
pub fn machine_load() -> MachineLoad {
    let load = read_kernel_file("/proc/loadavg").unwrap_or_default();
    let load = load.split(' ').next().and_then(|load| load.parse().ok());
    let load: f64 = load.unwrap_or_default();
    let processors = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let memory = read_kernel_file("/proc/meminfo").unwrap_or_default();
    MachineLoad {
        load,
        load_ratio: (load / processors as f64).min(1.0),
        memory_ratio: memory_utilization(&memory).unwrap_or_default(),
    }
}

/// Parses lines in the meminfo format of proc(5): `MemTotal:       16384 kB`.
fn memory_utilization(meminfo: &str) -> Option<f64> {
    let field = |name: &str| {
        let line = meminfo.lines().find_map(|line| line.strip_prefix(name))?;
        line.split_whitespace().next()?.parse::<f64>().ok()
    };
    let total = field("MemTotal:")?;
    let available = field("MemAvailable:")?;
    (total > 0.0).then(|| (1.0 - available / total).clamp(0.0, 1.0))
}

#[derive(Debug, PartialEq, Eq)]
struct ProcessStat {
    cpu_ticks: u64,
    threads: u64,
    virtual_bytes: u64,
    rss_pages: u64,
}

impl ProcessStat {
    fn read() -> Option<ProcessStat> {
        ProcessStat::parse(&read_kernel_file("/proc/self/stat")?)
    }

    /// Parses the stat line of a process. proc(5) numbers the fields from 1; field 2 is the name in
    /// parentheses, which may contain spaces.
    fn parse(text: &str) -> Option<ProcessStat> {
        let (_, rest) = text.rsplit_once(") ")?;
        let fields: Vec<&str> = rest.split(' ').collect();
        let field = |number: usize| fields.get(number - 3)?.trim().parse::<u64>().ok();
        Some(ProcessStat {
            cpu_ticks: field(14)? + field(15)?,
            threads: field(20)?,
            virtual_bytes: field(23)?,
            rss_pages: field(24)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_parses_unusual_process_name() {
        let line = "7 (a) b) S 1 7 7 0 -1 4194560 100 0 0 0 11 22 0 0 20 0 5 0 100 4096000 300 18446744073709551615 1";
        let stat = ProcessStat {
            cpu_ticks: 33,
            threads: 5,
            virtual_bytes: 4_096_000,
            rss_pages: 300,
        };
        assert_eq!(ProcessStat::parse(line), Some(stat));
        assert_eq!(ProcessStat::parse("7 (a"), None);
        assert_eq!(ProcessStat::parse("7 (a) S 1"), None);
    }

    #[test]
    fn cpu_usage_covers_interval_between_readings() {
        let before = CpuTimes::parse("cpu  10 0 10 70 10 0 0 0 5 0\ncpu0 1 1 1 1\n").expect("times");
        assert_eq!(before, CpuTimes { total: 100, idle: 80 });
        let after = CpuTimes {
            total: 200,
            idle: 105,
        };
        assert_eq!(after.utilization_since_reading(before), Some(0.75));
        assert_eq!(before.utilization_since_reading(before), None);
        assert_eq!(CpuTimes::parse("intr 1"), None);
    }

    #[test]
    fn current_process_reports_memory_and_threads() {
        let mut page = MetricsWriter::new();
        render(&mut page);
        let text = page.finish();
        assert!(text.contains("process_resident_memory_bytes "), "{text}");
        assert!(text.contains("process_threads "), "{text}");
    }
}
