//! Gives each server a CPU quota, so that the servers behave like machines of equal size. Uses Linux cgroups v1 or v2.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context as _, bail};

use crate::child_process::Program;

/// Period over which the kernel enforces the quota, in µs. With the default of 100 ms, a node with a quota of 0.4 would
/// be throttled for 60 ms at a time, unlike a real small machine.
const CPU_QUOTA_PERIOD_US: u64 = 10_000;

/// A cgroup with a CPU quota. It is removed on drop, which must happen after its processes have exited.
#[derive(Debug)]
pub struct CpuQuota {
    dir: PathBuf,
}

/// The directory in which cgroups can be created, and its cgroup version.
#[derive(Debug, PartialEq, Eq)]
enum CgroupParent {
    V1(PathBuf),
    V2(PathBuf),
}

impl CpuQuota {
    /// Creates a cgroup whose processes together get `cores` CPUs, for example 0.4.
    ///
    /// # Errors
    /// Fails if CPU cgroups are not available to this machine or user. The message says what is missing.
    pub fn new(cores: f64) -> anyhow::Result<CpuQuota> {
        static NEXT_CGROUP_NUMBER: AtomicU64 = AtomicU64::new(0);
        anyhow::ensure!(
            (0.1..=1_024.0).contains(&cores),
            "the CPU share must be from 0.1 to 1024 cores, got {cores}"
        );
        let own = fs::read_to_string("/proc/self/cgroup").context("cgroups are only available on Linux")?;
        let mounts = fs::read_to_string("/proc/self/mounts")?;
        let parent = find_cgroup_parent(&own, &mounts, |dir| {
            fs::read_to_string(dir.join("cgroup.subtree_control")).unwrap_or_default()
        });
        let Some(parent) = parent else {
            bail!("--share requires the cgroup `cpu` controller, which is not available on this host");
        };
        let number = NEXT_CGROUP_NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("rnacos-loadtest-{}-{number}", std::process::id());
        let (CgroupParent::V1(dir) | CgroupParent::V2(dir)) = &parent;
        let share = CpuQuota { dir: dir.join(name) };
        fs::create_dir(&share.dir).with_context(|| {
            format!(
                "failed to create a cgroup in {}, which --share requires: run as root, or in a delegated cgroup \
                 (systemd-run --user --scope -p Delegate=yes)",
                dir.display()
            )
        })?;
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "checked above"
        )]
        let quota_us = (cores * CPU_QUOTA_PERIOD_US as f64) as u64;
        match parent {
            CgroupParent::V1(_) => {
                share.write("cpu.cfs_period_us", &CPU_QUOTA_PERIOD_US.to_string())?;
                share.write("cpu.cfs_quota_us", &quota_us.to_string())?;
            }
            CgroupParent::V2(_) => share.write("cpu.max", &format!("{quota_us} {CPU_QUOTA_PERIOD_US}"))?,
        }
        Ok(share)
    }

    /// Wraps the program so that it starts inside the cgroup. As in a container, it sees its CPU count from the start,
    /// and sizes its thread pools accordingly.
    #[must_use]
    pub fn wrap_program(&self, program: Program) -> Program {
        let group = self.dir.join("cgroup.procs");
        let arguments = [
            OsString::from("-c"),
            r#"echo $$ > "$0" && exec "$@""#.into(),
            group.into(),
            program.path.into(),
        ];
        Program {
            path: "/bin/sh".into(),
            arguments: arguments.into_iter().chain(program.arguments).collect(),
            ..program
        }
    }

    fn write(&self, name: &str, text: &str) -> anyhow::Result<()> {
        let path = self.dir.join(name);
        fs::write(&path, text).with_context(|| format!("{}: cannot write {text}", path.display()))
    }
}

impl Drop for CpuQuota {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.dir);
    }
}

/// Finds the directory for new cgroups. `own` and `mounts` are the contents of `/proc/self/cgroup` and
/// `/proc/self/mounts`; `controllers` returns the controllers that a v2 directory enables for its children.
fn find_cgroup_parent(
    own: &str,
    mounts: &str,
    controllers: impl Fn(&Path) -> String,
) -> Option<CgroupParent> {
    let mount = |kind: &str, option: &str| {
        mounts.lines().find_map(|line| {
            let fields: Vec<&str> = line.split(' ').collect();
            let is_it = fields.get(2) == Some(&kind)
                && (option.is_empty() || fields.get(3)?.split(',').any(|has| has == option));
            is_it.then(|| PathBuf::from(fields[1]))
        })
    };
    let path = |is_it: &dyn Fn(&str) -> bool| {
        own.lines().find_map(|line| {
            let mut fields = line.splitn(3, ':').skip(1);
            let (kind, path) = (fields.next()?, fields.next()?);
            is_it(kind).then(|| path.trim_start_matches('/').to_owned())
        })
    };
    if let Some(root) = mount("cgroup", "cpu")
        && let Some(own) = path(&|kind| kind.split(',').any(|name| name == "cpu"))
    {
        return Some(CgroupParent::V1(root.join(own)));
    }
    let (root, own) = (mount("cgroup2", "")?, path(&|kind| kind.is_empty())?);
    // A cgroup that contains processes cannot enable controllers for its children, so the new cgroup is usually a
    // sibling of the current one.
    let own = root.join(own);
    own.ancestors()
        .take_while(|dir| dir.starts_with(&root))
        .find(|dir| controllers(dir).split_whitespace().any(|name| name == "cpu"))
        .map(|dir| CgroupParent::V2(dir.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parent_directory_is_found_for_v1_and_v2() {
        let old = "tmpfs /sys/fs/cgroup tmpfs rw 0 0\n\
                   cgroup /sys/fs/cgroup/cpu,cpuacct cgroup rw,relatime,cpu,cpuacct 0 0\n\
                   cgroup2 /sys/fs/cgroup/unified cgroup2 rw 0 0\n";
        let found = find_cgroup_parent("4:memory:/a\n1:cpu,cpuacct:/b\n0::/\n", old, |_| String::new());
        assert_eq!(
            found,
            Some(CgroupParent::V1("/sys/fs/cgroup/cpu,cpuacct/b".into()))
        );

        let new = "cgroup2 /sys/fs/cgroup cgroup2 rw 0 0\n";
        let controllers = |dir: &Path| match dir.ends_with("user.slice") {
            true => "cpu memory pids".to_owned(),
            false => "memory".to_owned(),
        };
        let found = find_cgroup_parent("0::/user.slice/session-1.scope\n", new, controllers);
        assert_eq!(found, Some(CgroupParent::V2("/sys/fs/cgroup/user.slice".into())));
        let found = find_cgroup_parent("0::/system.slice/x.service\n", new, controllers);
        assert_eq!(found, None, "no group above passes on the controller");
        assert_eq!(find_cgroup_parent("", "", controllers), None);
    }
}
