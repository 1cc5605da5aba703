//! Detects how much memory this process may use, as reported by the Linux kernel.

use std::path::Path;

use crate::platform;

/// The lowest cgroup memory limit of this process, capped at the physical memory. 0 if neither is known.
pub fn memory_bytes() -> usize {
    let bytes = lowest_memory_limit(|path| platform::read_kernel_file(path));
    bytes.map_or(0, |bytes| usize::try_from(bytes).unwrap_or(usize::MAX))
}

fn lowest_memory_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| parse_total_memory(&text));
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let mut limits = Vec::from_iter(machine);
    for (root, group, files) in groups.lines().filter_map(parse_memory_cgroup) {
        // A limit also applies to all descendant cgroups. In a container, the process's cgroup may be mounted as the
        // root.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let found = files
                .iter()
                .filter_map(|file| read(&Path::new(root).join(group).join(file)));
            // A cgroup without a limit reports `max` or a huge number.
            limits.extend(found.filter_map(|text| text.trim().parse::<u64>().ok()));
        }
    }
    limits.into_iter().min()
}

/// Parses lines in the meminfo format of proc(5): `MemTotal:       16384 kB`.
fn parse_total_memory(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.split_whitespace().next()?.parse().ok()?;
    kib.checked_mul(1_024)
}

/// Parses a line in the format of cgroups(7): `ID:CONTROLLERS:PATH`. Returns the mount point, the path and the names of
/// the limit files.
fn parse_memory_cgroup(line: &str) -> Option<(&'static str, &str, &'static [&'static str])> {
    let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
    if controllers.is_empty() {
        return Some(("/sys/fs/cgroup", path, &["memory.max", "memory.high"]));
    }
    let is_memory = controllers.split(',').any(|name| name == "memory");
    is_memory.then_some(("/sys/fs/cgroup/memory", path, &["memory.limit_in_bytes"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMINFO_FIXTURE: (&str, &str) = ("/proc/meminfo", "MemTotal:       8000 kB\nMemFree: 1 kB\n");

    fn limit_from_files(files: &[(&str, &str)]) -> Option<u64> {
        lowest_memory_limit(|path| {
            let found = files.iter().find(|(name, _)| Path::new(name) == path);
            found.map(|(_, text)| (*text).to_owned())
        })
    }

    #[test]
    fn lowest_ancestor_cgroup_limit_applies() {
        let limit = limit_from_files(&[
            MEMINFO_FIXTURE,
            ("/proc/self/cgroup", "0::/system.slice/rnacos.service\n"),
            ("/sys/fs/cgroup/system.slice/rnacos.service/memory.max", "max\n"),
            ("/sys/fs/cgroup/system.slice/memory.max", "4096\n"),
            ("/sys/fs/cgroup/user.slice/memory.max", "1\n"),
        ]);
        assert_eq!(limit, Some(4_096));
    }

    #[test]
    fn throttling_limit_applies() {
        let limit = limit_from_files(&[
            ("/proc/self/cgroup", "0::/\n"),
            ("/sys/fs/cgroup/memory.max", "4096\n"),
            ("/sys/fs/cgroup/memory.high", "2048\n"),
        ]);
        assert_eq!(limit, Some(2_048));
    }

    #[test]
    fn container_cgroup_is_mounted_at_root() {
        let limit = limit_from_files(&[
            MEMINFO_FIXTURE,
            (
                "/proc/self/cgroup",
                "5:cpu,cpuacct:/\n4:memory:/docker/a1\n0::/\n",
            ),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "2048\n"),
        ]);
        assert_eq!(limit, Some(2_048));
    }

    #[test]
    fn physical_memory_applies_without_cgroup_limit() {
        let limit = limit_from_files(&[
            MEMINFO_FIXTURE,
            ("/proc/self/cgroup", "4:memory:/\n"),
            (
                "/sys/fs/cgroup/memory/memory.limit_in_bytes",
                "9223372036854771712\n",
            ),
        ]);
        assert_eq!(limit, Some(8_192_000));
        assert_eq!(limit_from_files(&[]), None);
    }
}
