//! A node's file system on a loop device, which can lose power, fail, fill up or stall.
//!
//! The image file is stored on a tmpfs in the run's mount namespace, so the mounts, the loop device and the file are removed when the
//! run's last process exits.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use clap::ValueEnum;

use super::system;
use crate::run::exit::RunError;

/// Shuts a file system down without writing its journal (`FS_IOC_SHUTDOWN`, flag 2): what was not synced is gone.
const CUTTER: &str = "\
import fcntl, os, struct, sys
fd = os.open(sys.argv[1], os.O_RDONLY)
fcntl.ioctl(fd, 0x8004587D, struct.pack('I', 2))
";
/// Evicts the files below a mount point from the page cache, and limits its loop device to one sector. The kernel keeps pages that
/// a process has mapped, so these are paged out first (`process_madvise`, from Linux 5.10 on).
const FAILER: &str = "\
import ctypes, fcntl, os, struct, subprocess, sys
mount, pid = sys.argv[1], int(sys.argv[2])
subprocess.run(['sync', '--file-system', mount], check=True)
call, long = ctypes.CDLL(None).syscall, ctypes.c_long
process = call(long(434), long(pid), long(0))
for line in open(f'/proc/{pid}/maps'):
    if f' {mount}/' in line:
        start, end = (int(address, 16) for address in line.split()[0].split('-'))
        call(long(440), long(process), struct.pack('PN', start, end - start), long(1), long(21), long(0))
for directory, _, names in os.walk(mount):
    for name in names:
        with open(f'{directory}/{name}', 'rb') as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
source = subprocess.run(['findmnt', '-n', '-o', 'SOURCE', '--mountpoint', mount], check=True, capture_output=True, text=True)
device, status = os.open(source.stdout.strip(), os.O_RDWR), bytearray(232)
fcntl.ioctl(device, 0x4C05, status)  # LOOP_GET_STATUS64
struct.pack_into('Q', status, 32, 512)  # lo_sizelimit
fcntl.ioctl(device, 0x4C04, status)  # LOOP_SET_STATUS64
";
/// How long a mount may stay busy after its last process was killed.
const BUSY: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum FileSystem {
    Ext4,
    Xfs,
}

impl FileSystem {
    /// The program that creates it, and its options.
    fn mkfs(self) -> (&'static str, &'static [&'static str]) {
        match self {
            FileSystem::Ext4 => ("mkfs.ext4", &["-q", "-F", "-m", "0"]),
            FileSystem::Xfs => ("mkfs.xfs", &["-q", "-f"]),
        }
    }

    /// The size of the smallest disk.
    pub(crate) fn min_mib(self) -> u64 {
        match self {
            FileSystem::Ext4 => 128,
            FileSystem::Xfs => 300,
        }
    }
}

/// A mounted file system.
pub(crate) struct Volume {
    kind: FileSystem,
    image: PathBuf,
    mount: PathBuf,
}

/// Whether file systems can be made and mounted here; the reason if not.
pub(crate) fn are_allowed(kind: FileSystem) -> Result<(), String> {
    for program in [kind.mkfs().0, "python3", "fsfreeze"] {
        if Command::new(program).arg("-V").output().is_err() {
            return Err(format!("{program} is not installed"));
        }
    }
    if Path::new("/dev/loop-control").exists() { Ok(()) } else { Err("/dev/loop-control does not exist".to_owned()) }
}

/// Mounts the tmpfs in which images lie.
pub(crate) fn mount_images(dir: &Path, mib: u64) -> Result<(), RunError> {
    std::fs::create_dir_all(dir).map_err(|error| RunError::system(&dir.display().to_string(), error))?;
    system::run(Command::new("mount").args(["-t", "tmpfs", "-o", &format!("size={mib}m"), "tmpfs"]).arg(dir))
}

impl Volume {
    /// Makes and mounts one of so many MiB.
    pub(crate) fn new(dir: &Path, name: &str, kind: FileSystem, mib: u64) -> Result<Volume, RunError> {
        let volume = Volume { kind, image: dir.join(format!("{name}.image")), mount: dir.join(name) };
        let failed = |error| RunError::system(&volume.image.display().to_string(), error);
        File::create(&volume.image).and_then(|file| file.set_len(mib << 20)).map_err(failed)?;
        std::fs::create_dir_all(&volume.mount).map_err(failed)?;
        volume.make()?;
        volume.mount()?;
        Ok(volume)
    }

    fn make(&self) -> Result<(), RunError> {
        let (program, options) = self.kind.mkfs();
        system::run(Command::new(program).args(options).arg(&self.image))
    }

    /// Another disk in its place, with nothing on it. Nobody may have a file open.
    pub(crate) fn replace(&self) -> Result<(), RunError> {
        self.unmount()?;
        self.make()?;
        self.mount()
    }

    /// Where it is mounted.
    pub(crate) fn path(&self) -> &Path {
        &self.mount
    }

    fn mount(&self) -> Result<(), RunError> {
        system::run(Command::new("mount").args(["-o", "loop"]).arg(&self.image).arg(&self.mount))
    }

    /// From here on every write fails, and what was not synced is lost.
    pub(crate) fn cut_power(&self) -> Result<(), RunError> {
        system::run(Command::new("python3").args(["-c", CUTTER]).arg(&self.mount))
    }

    /// From here on every read and write fails, until [`Volume::mount_again`]. The process `pid`, which uses it, must be frozen.
    pub(crate) fn fail(&self, pid: u32) -> Result<(), RunError> {
        system::run(Command::new("python3").args(["-c", FAILER]).arg(&self.mount).arg(pid.to_string()))
    }

    /// After a cut, once nobody has a file open: mounts it as a machine does that starts again.
    pub(crate) fn mount_again(&self) -> Result<(), RunError> {
        self.unmount()?;
        self.mount()
    }

    fn unmount(&self) -> Result<(), RunError> {
        let deadline = Instant::now() + BUSY;
        while let Err(error) = system::run(Command::new("umount").arg(&self.mount)) {
            if Instant::now() > deadline {
                return Err(error);
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    /// Nothing more fits.
    pub(crate) fn fill(&self) -> Result<(), RunError> {
        let filler = self.filler();
        // What fallocate cannot reserve at once, dd takes to the last block; both end with "no space", as they should.
        let _ = system::run(Command::new("dd").args(["if=/dev/zero", "bs=1M", &format!("of={}", filler.display())]));
        let _ =
            system::run(Command::new("dd").args(["if=/dev/zero", "bs=4096", &format!("of={}.rest", filler.display())]));
        Ok(())
    }

    /// There is room again.
    pub(crate) fn empty(&self) -> Result<(), RunError> {
        let filler = self.filler();
        for path in [filler.clone(), PathBuf::from(format!("{}.rest", filler.display()))] {
            if let Err(error) = std::fs::remove_file(&path)
                && error.kind() != std::io::ErrorKind::NotFound
            {
                return Err(RunError::system(&path.display().to_string(), error));
            }
        }
        Ok(())
    }

    fn filler(&self) -> PathBuf {
        self.mount.join("filler")
    }

    /// Writes and syncs wait until [`Volume::thaw`].
    pub(crate) fn freeze(&self) -> Result<(), RunError> {
        system::run(Command::new("fsfreeze").arg("--freeze").arg(&self.mount))
    }

    /// They go on. One that was not frozen stays as it is.
    pub(crate) fn thaw(&self) {
        let _ = system::run(Command::new("fsfreeze").arg("--unfreeze").arg(&self.mount));
    }
}
