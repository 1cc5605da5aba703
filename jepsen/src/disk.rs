//! A disk that simulates power failures, which lose unsynced data.
//!
//! The disk is an ext4 file system in an image file, mounted through a loop device. A power failure is simulated with
//! ext4's emergency shutdown: `FS_IOC_SHUTDOWN` without flushing the journal. After that nothing reaches the device,
//! not even dirty pages in the page cache, and every write or sync fails with EIO. The next mount replays the journal,
//! as after a real power failure.
//!
//! This cannot simulate a disk that acknowledges syncs too early, or torn sector writes.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use rustix::ioctl::{Setter, ioctl, opcode};

/// Size of a disk image. The file is sparse, so it takes only the space that is written.
const IMAGE_BYTES: u64 = 2 << 30;

/// File that fills the disk.
const FILLER_FILE: &str = "filler";

/// Maximum time for which an unmount is retried. No process uses the disk at that point.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(5);

/// `EXT4_GOING_FLAGS_NOLOGFLUSH`: shut down immediately without flushing data or the journal.
const EXT4_GOING_FLAGS_NOLOGFLUSH: u32 = 2;

/// A mounted disk image. It is unmounted and deleted when this is dropped.
#[derive(Debug)]
pub struct Disk {
    image: PathBuf,
    mount_point: PathBuf,
    mounted: bool,
}

impl Disk {
    /// Creates and mounts a new disk `name` in `directory`. This needs root and loop devices.
    pub fn new(directory: &Path, name: &str) -> anyhow::Result<Self> {
        let image = directory.join(format!("{name}.img"));
        let mount_point = directory.join(name);
        File::create(&image)?.set_len(IMAGE_BYTES)?;
        std::fs::create_dir_all(&mount_point)?;
        // Disables lazy initialisation, in which a kernel thread would write to the disk during the test.
        let mut make = Command::new("mkfs.ext4");
        make.args(["-q", "-F", "-E", "lazy_itable_init=0,lazy_journal_init=0"])
            .arg(&image);
        run_to_completion(&mut make)?;
        let mut disk = Self {
            image,
            mount_point,
            mounted: false,
        };
        disk.mount()?;
        Ok(disk)
    }

    /// Mount point.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.mount_point
    }

    /// Cuts the power. Processes may still have open files, but every write fails with EIO.
    ///
    /// No sync may be in progress: ext4 can report it as successful although the data is lost, which cannot happen in a
    /// real power failure.
    pub fn cut_power(&self) -> anyhow::Result<()> {
        let root = File::open(&self.mount_point)?;
        shut_down_file_system(&root)
            .with_context(|| format!("FS_IOC_SHUTDOWN on {}", self.mount_point.display()))
    }

    /// Freezes or thaws the file system. Freezing syncs it, and blocks all further writes. A process cannot be killed
    /// while it is blocked.
    pub fn set_frozen(&self, is_frozen: bool) -> anyhow::Result<()> {
        let option = if is_frozen { "--freeze" } else { "--unfreeze" };
        run_to_completion(Command::new("fsfreeze").arg(option).arg(&self.mount_point))
    }

    /// Simulates restoring power: remounts the disk with the data that survived the power failure. No process may be
    /// using the disk.
    pub fn power_on(&mut self) -> anyhow::Result<()> {
        self.unmount()?;
        self.mount()
    }

    /// Fills the disk until at most `left_bytes` can be written.
    pub fn fill(&self, left_bytes: u64) -> anyhow::Result<()> {
        let stat = statvfs(&self.mount_point).map_err(io::Error::from)?;
        let free_bytes = stat.f_bavail.saturating_mul(stat.f_frsize);
        let filler = File::create(self.mount_point.join(FILLER_FILE))?;
        let taken_bytes = free_bytes.saturating_sub(left_bytes).max(1);
        // Allocates space without writing, which is fast and keeps the image file small.
        fallocate(&filler, FallocateFlags::empty(), 0, taken_bytes).map_err(io::Error::from)?;
        Ok(())
    }

    /// Deletes the filler file. Succeeds if the disk was not filled.
    pub fn remove_filler(&self) -> io::Result<()> {
        let path = self.mount_point.join(FILLER_FILE);
        if !path.try_exists()? {
            return Ok(());
        }
        // A process that another thread is starting can still have the file open, so deleting it alone frees nothing yet.
        File::options().write(true).open(&path)?.set_len(0)?;
        std::fs::remove_file(path)
    }

    fn mount(&mut self) -> anyhow::Result<()> {
        run_to_completion(
            Command::new("mount")
                .args(["-o", "loop,noatime"])
                .arg(&self.image)
                .arg(&self.mount_point),
        )?;
        self.mounted = true;
        Ok(())
    }

    fn unmount(&mut self) -> anyhow::Result<()> {
        let started = Instant::now();
        while self.mounted {
            match run_to_completion(Command::new("umount").arg(&self.mount_point)) {
                Ok(()) => self.mounted = false,
                // Programs that read the status of all file systems, such as `df`, can keep the disk busy for a
                // moment.
                Err(_) if started.elapsed() < UNMOUNT_TIMEOUT => {
                    std::thread::sleep(Duration::from_millis(20))
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if self.mounted && self.unmount().is_err() {
            // A process still has a file open. A lazy unmount completes as soon as the file is closed.
            let _ = run_to_completion(Command::new("umount").arg("-l").arg(&self.mount_point));
        }
        let _ = std::fs::remove_file(&self.image);
    }
}

/// A size-limited in-memory file system. It is unmounted on drop.
#[derive(Debug)]
pub struct SmallVolume {
    path: PathBuf,
}

impl SmallVolume {
    /// Mounts a tmpfs of this size at `path`. This needs root.
    pub fn mount(path: PathBuf, bytes: u64) -> anyhow::Result<Self> {
        std::fs::create_dir_all(&path)?;
        run_to_completion(
            Command::new("mount")
                .args(["-t", "tmpfs", "-o"])
                .arg(format!("size={bytes}"))
                .arg("tmpfs")
                .arg(&path),
        )?;
        Ok(Self { path })
    }

    /// Grows the volume by this many bytes, as an operator would.
    pub fn grow(&self, bytes: u64) -> anyhow::Result<()> {
        let stat = statvfs(&self.path)?;
        let options = format!("remount,size={}", stat.f_blocks * stat.f_frsize + bytes);
        run_to_completion(Command::new("mount").args(["-o", &options]).arg(&self.path))
    }

    /// Mount point.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Free bytes.
    pub fn free_bytes(&self) -> io::Result<u64> {
        let stat = statvfs(&self.path)?;
        Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
    }
}

impl Drop for SmallVolume {
    fn drop(&mut self) {
        let _ = run_to_completion(Command::new("umount").arg("-l").arg(&self.path));
    }
}

/// Runs a command to completion. If it fails, the error contains its output.
pub fn run_to_completion(command: &mut Command) -> anyhow::Result<()> {
    let output = command.output().with_context(|| format!("{command:?}"))?;
    let printed = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    anyhow::ensure!(output.status.success(), "{command:?}: {printed}");
    Ok(())
}

/// Calls the `FS_IOC_SHUTDOWN` ioctl (type `X`, number 125). The flags are passed by reference.
fn shut_down_file_system(root: &File) -> io::Result<()> {
    const EXT4_IOC_SHUTDOWN: rustix::ioctl::Opcode = opcode::read::<u32>(b'X', 125);
    #[expect(
        unsafe_code,
        reason = "ioctl has no safe wrapper; the opcode and argument match ext4's definition"
    )]
    // SAFETY: the ioctl reads one u32 through the pointer, which is valid during the call.
    let done = unsafe {
        ioctl(
            root,
            Setter::<EXT4_IOC_SHUTDOWN, u32>::new(EXT4_GOING_FLAGS_NOLOGFLUSH),
        )
    };
    done.map_err(io::Error::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::child_process::ScratchDir;
    use std::io::Write as _;

    /// Filling the disk and freeing the space both take effect immediately.
    #[cfg_attr(feature = "mount-tests", test)]
    #[cfg_attr(
        not(feature = "mount-tests"),
        expect(dead_code, reason = "a test only with the feature")
    )]
    fn disk_can_be_filled_and_freed() {
        let scratch = ScratchDir::new(None, "jepsen-full").expect("scratch");
        let disk = Disk::new(scratch.path(), "disk").expect("mounting needs root and loop devices");
        let free_mib = || {
            let stat = statvfs(disk.path()).expect("statvfs");
            (stat.f_bavail * stat.f_frsize) >> 20
        };
        let before = free_mib();
        disk.remove_filler().expect("nothing to remove");
        disk.fill(20 << 20).expect("fill");
        assert!(free_mib() <= 20, "{} MiB are free", free_mib());
        let _inherited = File::open(disk.path().join(FILLER_FILE)).expect("open");
        disk.remove_filler().expect("remove");
        assert!(free_mib() + 1 >= before);
    }

    /// Tests the simulated power cut itself: synced data survives, unsynced data is lost, and a sync after the cut
    /// fails.
    #[cfg_attr(feature = "mount-tests", test)]
    #[cfg_attr(
        not(feature = "mount-tests"),
        expect(dead_code, reason = "a test only with the feature")
    )]
    fn power_cut_loses_only_unsynced_data() {
        let scratch = ScratchDir::new(None, "jepsen-disk").expect("scratch");
        let mut disk = Disk::new(scratch.path(), "disk").expect("mounting needs root and loop devices");
        let mut kept = File::create(disk.path().join("kept")).expect("create");
        kept.write_all(b"synced").expect("write");
        kept.sync_all().expect("sync");
        File::open(disk.path())
            .expect("folder")
            .sync_all()
            .expect("sync of the folder");
        kept.write_all(b" and not synced").expect("write");
        let mut lost = File::create(disk.path().join("lost")).expect("create");
        lost.write_all(b"not synced").expect("write");
        disk.cut_power().expect("cut");
        assert!(kept.sync_all().is_err(), "a sync after the cut must fail");
        drop((kept, lost));
        disk.power_on().expect("power on");
        assert_eq!(std::fs::read(disk.path().join("kept")).expect("kept"), b"synced");
        assert!(!disk.path().join("lost").exists());
    }
}
