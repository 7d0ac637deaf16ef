//! A file system of a test's own, in a file behind a loop device: it can lose its power, be filled, and fail.
//!
//! Needs root, `mkfs.ext4`, `mkfs.xfs` and `python3` (for the ioctls that cut the power and fail the device).

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::Medium;

/// The file systems that Kafka's users run on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileSystem {
    Ext4,
    Xfs,
}

/// `XFS_IOC_GOINGDOWN`, which ext4 knows too (`EXT4_IOC_SHUTDOWN`), with the flag that leaves the journal's buffers unwritten:
/// unsynced data is gone, as when the power fails.
const CUTTER: &str = "
import fcntl, os, struct, sys
for line in sys.stdin:
    descriptor = os.open(line.rstrip('\\n'), os.O_RDONLY)
    fcntl.ioctl(descriptor, 0x8004587D, struct.pack('I', 2))
    os.close(descriptor)
    print('cut', flush=True)
";

/// Sets `lo_sizelimit` with `LOOP_GET_STATUS64` and `LOOP_SET_STATUS64`. The device then rejects all IO after that many bytes.
const LIMITER: &str = "
import fcntl, os, struct, sys
device, status = os.open(sys.argv[1], os.O_RDONLY), bytearray(232)
fcntl.ioctl(device, 0x4C05, status)
struct.pack_into('Q', status, 32, int(sys.argv[2]))
fcntl.ioctl(device, 0x4C04, status)
";

/// A mounted file system. Unmounted and removed when dropped.
pub struct Volume {
    image: PathBuf,
    mount: PathBuf,
    cutter: Child,
    orders: ChildStdin,
    done: BufReader<ChildStdout>,
    _scratch: TempDir,
}

impl Volume {
    /// Makes and mounts one of so many MiB; xfs takes at least 300.
    pub fn new(kind: FileSystem, mib: u64) -> Volume {
        let scratch = Medium::Memory.temp_dir();
        let (image, mount) = (scratch.path().join("image"), scratch.path().join("mount"));
        std::fs::File::create(&image).unwrap().set_len(mib << 20).unwrap();
        std::fs::create_dir(&mount).unwrap();
        match kind {
            FileSystem::Ext4 => run("mkfs.ext4", &["-q", "-F", "-m", "0"], &[&image]),
            FileSystem::Xfs => run("mkfs.xfs", &["-q", "-f"], &[&image]),
        }
        let mut cutter = Command::new("python3")
            .args(["-u", "-c", CUTTER])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("python3 can be run");
        let (orders, done) = (cutter.stdin.take().unwrap(), BufReader::new(cutter.stdout.take().unwrap()));
        let volume = Volume { image, mount, cutter, orders, done, _scratch: scratch };
        volume.mount();
        volume
    }

    /// Where it is mounted.
    pub fn path(&self) -> &Path {
        &self.mount
    }

    fn mount(&self) {
        run("mount", &["-o", "loop"], &[&self.image, &self.mount]);
    }

    /// From here on every write and sync fails, and what was not synced is lost.
    pub fn cut_power(&mut self) {
        writeln!(self.orders, "{}", self.mount.display()).unwrap();
        let mut answer = String::new();
        self.done.read_line(&mut answer).unwrap();
        assert_eq!(answer.trim(), "cut", "the file system could not be shut down");
    }

    /// After a cut, and once nobody has a file open: mounts it again, as after a restart of the machine.
    pub fn mount_again(&self) {
        let deadline = Instant::now() + Duration::from_secs(30);
        loop {
            let output = Command::new("umount").arg(&self.mount).output().unwrap();
            if output.status.success() {
                break;
            }
            assert!(Instant::now() < deadline, "{}", String::from_utf8_lossy(&output.stderr));
            std::thread::sleep(Duration::from_millis(2));
        }
        // A process that has copied all mounts meanwhile, as one in a network of its own does, keeps the one without power.
        while self.is_attached() {
            assert!(Instant::now() < deadline, "another mount namespace keeps {}", self.image.display());
            std::thread::sleep(Duration::from_millis(2));
        }
        self.mount();
    }

    /// Whether a loop device has the image.
    fn is_attached(&self) -> bool {
        let devices = std::fs::read_dir("/sys/block").unwrap().flatten();
        let mut images =
            devices.filter_map(|device| std::fs::read_to_string(device.path().join("loop/backing_file")).ok());
        images.any(|image| Path::new(image.trim_end()) == self.image)
    }

    /// Shrinks the device to nothing, and evicts `file` from the page cache, so that every read and write fails with EIO.
    pub fn fail_device(&self, file: &Path) {
        run("sync", &["--file-system"], &[&self.mount]);
        let image = std::fs::File::options().write(true).open(&self.image).unwrap();
        // A write between the two steps extends the image again, and the device then returns zeros.
        while image.metadata().unwrap().len() > 0 {
            image.set_len(0).unwrap();
            run("losetup", &["--set-capacity", &self.device()], &[]);
        }
        run("dd", &["iflag=nocache", "count=0", &format!("if={}", file.display())], &[]);
    }

    /// Fails all IO with EIO until the next call with `false`. The device keeps its content, and the file system its dirty pages.
    pub fn set_failing(&self, is_failing: bool) {
        run("python3", &["-c", LIMITER, &self.device(), if is_failing { "512" } else { "0" }], &[]);
    }

    /// Keeps ext4 from committing its journal by itself, so that [`Volume::set_failing`] affects only the IO of the test.
    pub fn delay_commits(&self) {
        run("mount", &["-o", "remount,commit=600,noinit_itable"], &[&self.mount]);
    }

    fn device(&self) -> String {
        let output = Command::new("findmnt").args(["-n", "-o", "SOURCE"]).arg(&self.mount).output().unwrap();
        assert!(output.status.success(), "{} is not mounted", self.mount.display());
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Lets an ext4 find an error in itself, which makes it read-only from then on, whoever has files open.
    pub fn turn_read_only(&self) {
        run("mount", &["-o", "remount,errors=remount-ro"], &[&self.mount]);
        let device = self.device().replace("/dev/", "");
        std::fs::write(format!("/sys/fs/ext4/{device}/trigger_fs_error"), "1").unwrap();
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        // Lazily: a test that failed may have left files open.
        let _ = Command::new("umount").arg("-l").arg(&self.mount).output();
        let _ = self.cutter.kill();
        let _ = self.cutter.wait();
    }
}

fn run(program: &str, options: &[&str], paths: &[&Path]) {
    let output = Command::new(program).args(options).args(paths).output();
    let output = output.unwrap_or_else(|error| panic!("{program} cannot be run: {error}"));
    assert!(output.status.success(), "{program} failed: {}", String::from_utf8_lossy(&output.stderr));
}
