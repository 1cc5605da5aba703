//! Resources used by a process, read from `/proc/<pid>`.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::time::Duration;

use serde::Serialize;

/// A process's cumulative CPU time and disk writes, and its current memory usage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Usage {
    /// User and system CPU time of all threads, including exited ones, with a resolution of one clock tick (10 ms).
    pub cpu: Duration,
    /// Current resident memory.
    pub rss_bytes: u64,
    /// Highest resident memory so far.
    pub rss_peak_bytes: u64,
    /// Bytes that the process has written to disk (`write_bytes` in `/proc/<pid>/io`).
    pub written_bytes: u64,
}

impl Usage {
    /// Returns the usage since an earlier measurement. Memory values are returned unchanged.
    #[must_use]
    pub fn since(self, before: Self) -> Self {
        Self {
            cpu: self.cpu.saturating_sub(before.cpu),
            written_bytes: self.written_bytes.saturating_sub(before.written_bytes),
            ..self
        }
    }
}

/// Sums the usage of several processes. Fails if one has exited or cannot be read.
pub fn usage(pids: &[u32]) -> io::Result<Usage> {
    let mut sum = Usage::default();
    for pid in pids {
        let one = process_usage(*pid)?;
        sum.cpu += one.cpu;
        sum.rss_bytes += one.rss_bytes;
        sum.rss_peak_bytes += one.rss_peak_bytes;
        sum.written_bytes += one.written_bytes;
    }
    Ok(sum)
}

fn process_usage(pid: u32) -> io::Result<Usage> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let io_text = fs::read_to_string(format!("/proc/{pid}/io"))?;
    Ok(Usage {
        cpu: parse_cpu_time(&stat).ok_or_else(|| unreadable_file_error("stat"))?,
        rss_bytes: parse_named_number(&status, "VmRSS:").unwrap_or(0) * 1024,
        rss_peak_bytes: parse_named_number(&status, "VmHWM:").unwrap_or(0) * 1024,
        written_bytes: parse_named_number(&io_text, "write_bytes:")
            .ok_or_else(|| unreadable_file_error("io"))?,
    })
}

/// Anonymous resident memory of several processes. It excludes file-backed pages, which the kernel maps and evicts at
/// any time.
pub fn anonymous_rss_bytes(pids: &[u32]) -> io::Result<u64> {
    let of = |pid: &u32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        Ok(parse_named_number(&status, "RssAnon:").ok_or_else(|| unreadable_file_error("status"))? * 1024)
    };
    pids.iter().map(of).sum()
}

/// Number of threads of several processes.
pub fn thread_count(pids: &[u32]) -> io::Result<u64> {
    let of = |pid: &u32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        parse_named_number(&status, "Threads:").ok_or_else(|| unreadable_file_error("status"))
    };
    pids.iter().map(of).sum()
}

/// A live thread.
#[derive(Debug, Clone)]
pub struct ThreadUsage {
    /// The kernel's thread ID.
    pub id: u32,
    /// The name, of at most 15 bytes.
    pub name: String,
    /// User and system CPU time, with a resolution of nanoseconds.
    pub cpu: Duration,
}

/// The live threads of a process.
pub fn thread_usages(pid: u32) -> io::Result<Vec<ThreadUsage>> {
    let mut threads = Vec::new();
    for task in fs::read_dir(format!("/proc/{pid}/task"))? {
        let task = task?;
        // A thread may exit while its `/proc` files are being read.
        let (Ok(name), Ok(spent)) = (
            fs::read_to_string(task.path().join("comm")),
            fs::read_to_string(task.path().join("schedstat")),
        ) else {
            continue;
        };
        let id = task.file_name().to_string_lossy().parse();
        let nanos = spent
            .split_ascii_whitespace()
            .next()
            .and_then(|first| first.parse().ok());
        threads.push(ThreadUsage {
            id: id.map_err(io::Error::other)?,
            name: name.trim().to_owned(),
            cpu: Duration::from_nanos(nanos.unwrap_or(0)),
        });
    }
    Ok(threads)
}

/// CPU time of a process's live threads, by thread name. Threads whose names differ only by a numeric suffix are
/// summed.
pub fn cpu_by_thread_name(pid: u32) -> io::Result<BTreeMap<String, Duration>> {
    let mut found = BTreeMap::<String, Duration>::new();
    for thread in thread_usages(pid)? {
        let is_suffix = |c: char| c.is_ascii_digit() || c == '-' || c == '#';
        let name = thread.name.trim_end_matches(is_suffix);
        *found.entry(name.to_owned()).or_default() += thread.cpu;
    }
    Ok(found)
}

/// Waits until the processes use almost no CPU time, or until `limit` has passed.
pub async fn wait_until_idle(pids: &[u32], limit: Duration) -> io::Result<()> {
    const CPU_SAMPLE_INTERVAL: Duration = Duration::from_millis(300);
    const IDLE_CPU_MAX: Duration = Duration::from_millis(10);
    let started = tokio::time::Instant::now();
    while started.elapsed() < limit {
        let before = usage(pids)?;
        tokio::time::sleep(CPU_SAMPLE_INTERVAL).await;
        if usage(pids)?.since(before).cpu <= IDLE_CPU_MAX {
            break;
        }
    }
    Ok(())
}

fn unreadable_file_error(file: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("a required field is missing from /proc/<pid>/{file}"),
    )
}

/// Parses the CPU time from fields 14 and 15 of `/proc/<pid>/stat`. Parsing starts after the command name, which may
/// contain spaces and parentheses.
fn parse_cpu_time(stat: &str) -> Option<Duration> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_ascii_whitespace().skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    let ticks_per_second = rustix::param::clock_ticks_per_second().max(1);
    Some(Duration::from_micros(
        (user + system) * 1_000_000 / ticks_per_second,
    ))
}

fn parse_named_number(text: &str, name: &str) -> Option<u64> {
    text.lines()
        .find_map(|line| line.strip_prefix(name))?
        .split_ascii_whitespace()
        .next()?
        .parse()
        .ok()
}

/// Average number of runnable tasks during the last minute.
pub fn load_average() -> io::Result<f64> {
    let text = fs::read_to_string("/proc/loadavg")?;
    text.split_ascii_whitespace()
        .next()
        .and_then(|first| first.parse().ok())
        .ok_or_else(|| unreadable_file_error("loadavg"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_usage_is_readable_and_increases() {
        let before = usage(&[std::process::id()]).expect("own process");
        assert!(before.rss_bytes > 0 && before.rss_peak_bytes >= before.rss_bytes);
        let mut sum = 0_u64;
        while usage(&[std::process::id()])
            .expect("own process")
            .since(before)
            .cpu
            .is_zero()
        {
            for value in 0..1_000_000_u64 {
                sum = std::hint::black_box(sum.wrapping_add(value));
            }
        }
    }

    #[test]
    fn spaces_in_command_name_do_not_shift_fields() {
        let line = "7 (a) b) S 1 2 3 4 5 6 7 8 9 10 150 50 0 0";
        assert_eq!(
            parse_cpu_time(line),
            Some(
                Duration::from_secs(200)
                    / u32::try_from(rustix::param::clock_ticks_per_second()).expect("small")
            )
        );
    }
}
