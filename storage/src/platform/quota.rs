//! Disk quotas of the user and group that this process runs as. `statvfs` does not report them: a volume can have
//! plenty of free space and still reject every write.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::sys::quota::{QuotaType, quotactl_get};
use nix::unistd::{Gid, Uid};
use rustix::fs::{major, minor};

use crate::space::Volume;

/// Size of the blocks in which quota limits are expressed.
const BLOCK_BYTES: u64 = 1_024;

/// The quotas of this process on a volume.
pub(crate) struct Quotas {
    /// Block device of the volume. `None` if this process cannot see the device (for example in a sandbox), or if the
    /// file system has none and therefore no user or group quotas.
    device: Option<PathBuf>,
}

impl Quotas {
    pub(crate) fn for_directory(dir: &Path) -> Quotas {
        Quotas {
            device: block_device(dir).ok(),
        }
    }

    /// Limits the total and free size of the volume to the quotas of this process.
    pub(crate) fn restrict_volume(&self, volume: Volume) -> Volume {
        let Some(device) = &self.device else { return volume };
        let owners = [
            (QuotaType::USRQUOTA, Uid::effective().as_raw()),
            (QuotaType::GRPQUOTA, Gid::effective().as_raw()),
        ];
        let set = owners.into_iter().filter_map(|(kind, id)| {
            // On most volumes quotas are disabled, and this call returns an error.
            let quota = quotactl_get(kind, device, id.cast_signed()).ok()?;
            let limits = [quota.blocks_soft_limit(), quota.blocks_hard_limit()];
            Some((quota.occupied_space()?, effective_limit_bytes(limits)?))
        });
        set.fold(volume, |volume, (used_bytes, limit_bytes)| {
            apply_quota_limit(volume, used_bytes, limit_bytes)
        })
    }
}

/// The lower of the soft and hard limits, in bytes; `None` if there is no limit. Above the soft limit, writes
/// fail after a grace period of some days.
fn effective_limit_bytes(limits_blocks: [Option<u64>; 2]) -> Option<u64> {
    let set = limits_blocks.into_iter().flatten().filter(|blocks| *blocks > 0);
    set.min().map(|blocks| blocks.saturating_mul(BLOCK_BYTES))
}

fn apply_quota_limit(volume: Volume, used_bytes: u64, limit_bytes: u64) -> Volume {
    Volume {
        free_bytes: volume.free_bytes.min(limit_bytes.saturating_sub(used_bytes)),
        total_bytes: volume.total_bytes.min(limit_bytes),
    }
}

/// The block device that contains a directory, looked up by its major and minor numbers.
fn block_device(dir: &Path) -> io::Result<PathBuf> {
    let number = fs::metadata(dir)?.dev();
    let about = format!("/sys/dev/block/{}:{}/uevent", major(number), minor(number));
    let about = fs::read_to_string(about)?;
    let name = about.lines().find_map(|line| line.strip_prefix("DEVNAME="));
    let name = name.ok_or(io::ErrorKind::NotFound)?;
    let device = Path::new("/dev").join(name);
    // Check that the device is visible: the systemd unit hides devices and forbids `quotactl`. With the unit file of
    // version 0.3, calling `quotactl` kills the process.
    fs::metadata(&device).map(|_| device)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn quota_reduces_volume_size() {
        let volume = Volume {
            free_bytes: 50 * GIB,
            total_bytes: 100 * GIB,
        };
        let small = Volume {
            free_bytes: GIB,
            total_bytes: 10 * GIB,
        };
        assert_eq!(apply_quota_limit(volume, 9 * GIB, 10 * GIB), small);
        let full = Volume {
            free_bytes: 0,
            ..small
        };
        assert_eq!(apply_quota_limit(volume, 11 * GIB, 10 * GIB), full);
        assert_eq!(apply_quota_limit(volume, GIB, 1_000 * GIB), volume);
    }

    #[test]
    fn lower_limit_applies() {
        assert_eq!(effective_limit_bytes([None, None]), None);
        assert_eq!(
            effective_limit_bytes([Some(0), Some(0)]),
            None,
            "0 stands for none"
        );
        assert_eq!(
            effective_limit_bytes([Some(0), Some(2_000)]),
            Some(2_000 * BLOCK_BYTES)
        );
        assert_eq!(
            effective_limit_bytes([Some(1_000), Some(2_000)]),
            Some(1_000 * BLOCK_BYTES)
        );
    }
}
