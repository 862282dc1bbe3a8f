//! The parts for macOS. They use only calls that Linux has too, so that Linux can test them.
//!
//! - `poll`: waits for sockets

mod poll;

use std::fs::{self, File};
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::MetadataExt;
use std::process::Command;
use std::time::Duration;

use rustix::fs::{StatVfsMountFlags, statvfs, sync};
use rustix::time::{ClockId, clock_gettime};

pub(crate) use self::poll::PollDriver;
use self::poll::PollSet;
use crate::interface::{OperatingSystem, ResidentBytes};
use crate::sockets::{DriverKind, OutgoingBytes, SocketDriver, SocketSet};

/// On macOS, `poll` fails with more descriptors, and `setrlimit` may fail with a higher limit.
const OPEN_MAX: u64 = 10_240;

pub(crate) struct PortableSystem;

impl OperatingSystem for PortableSystem {
    fn drivers(&self) -> &'static [DriverKind] {
        &[DriverKind::Poll]
    }

    fn create_driver(&self, kind: DriverKind) -> io::Result<Box<dyn SocketDriver>> {
        match kind {
            DriverKind::Poll => Ok(Box::new(PollDriver::new()?)),
            DriverKind::IoUring | DriverKind::Epoll => {
                Err(io::Error::new(io::ErrorKind::Unsupported, "this system has only poll"))
            }
        }
    }

    fn send_now(&self, send: OutgoingBytes<'_>) -> io::Result<usize> {
        poll::send_now(send)
    }

    fn create_socket_set(&self, _sockets: &[BorrowedFd<'_>]) -> io::Result<Box<dyn SocketSet>> {
        Ok(Box::new(PollSet))
    }

    fn limit_unacknowledged_time(
        &self,
        _socket: BorrowedFd<'_>,
        _limit: Duration,
    ) -> io::Result<()> {
        Ok(())
    }

    fn open_files_max(&self) -> Option<u64> {
        Some(OPEN_MAX)
    }

    fn begin_direct_writes(&self, _file: &File) -> bool {
        false
    }

    fn sync_all(&self, file: &File) -> io::Result<()> {
        // On macOS, `fsync` leaves the data in the cache of the drive. The standard library calls
        // `fcntl(F_FULLFSYNC)` instead, here and in `sync_data`, and never falls back.
        match file.sync_all() {
            Err(_) if is_read_only_root(file)? => Ok(()),
            result => result,
        }
    }

    fn sync_file_system(&self, file: &File) -> io::Result<()> {
        // The first call passes all changes to the drives, and the second empties the cache.
        sync();
        file.sync_all()
    }

    fn boot_clock(&self) -> Duration {
        // On macOS, unlike on Linux, this clock counts the time of a sleep.
        read_clock(ClockId::Monotonic)
    }

    fn is_clock_synchronised(&self) -> bool {
        #[expect(unsafe_code, reason = "no safe crate asks macOS for the state of its clock")]
        // SAFETY: The request consists of integers. With all of them 0, it only reads the state.
        let state = unsafe { libc::ntp_adjtime(&mut std::mem::zeroed()) };
        (libc::TIME_OK..libc::TIME_ERROR).contains(&state)
    }

    fn boot_id(&self) -> Option<String> {
        sysctl("kern.bootsessionuuid").or_else(|| sysctl("kernel.random.boot_id"))
    }

    fn host_name(&self) -> Option<String> {
        sysctl("kern.hostname").or_else(|| sysctl("kernel.hostname"))
    }

    fn memory_limit(&self) -> Option<u64> {
        None
    }

    fn resident_bytes_reader(&self) -> Option<ResidentBytes> {
        None
    }

    fn release_freed_memory(&self) {}

    fn lower_thread_priority(&self, _niceness: i32) -> io::Result<()> {
        // On macOS, `nice` would slow down the whole process.
        Ok(())
    }

    fn mark_as_expendable(&self, _process_id: u32) {}

    fn kill_with_parent(&self, _command: &mut Command) {}
}

pub(crate) fn read_clock(clock: ClockId) -> Duration {
    let time = clock_gettime(clock);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// A node syncs all parents of its directory. On macOS, `/` is sealed, and has nothing to sync.
fn is_read_only_root(file: &File) -> io::Result<bool> {
    let own = file.metadata()?;
    let root = fs::metadata("/")?;
    let is_root = own.dev() == root.dev() && own.ino() == root.ino();
    Ok(is_root && statvfs("/")?.f_flag.contains(StatVfsMountFlags::RDONLY))
}

/// Reads a value of the kernel. Names begin with `kern` on macOS, and with `kernel` on Linux.
fn sysctl(name: &str) -> Option<String> {
    let output = Command::new("/usr/sbin/sysctl").args(["-n", name]).output().ok()?;
    str::from_utf8(&output.stdout).ok()?.split_whitespace().next().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_and_the_root_can_be_synced() {
        let folder = tempfile::tempdir().unwrap();
        let directory = File::open(folder.path()).unwrap();
        assert!(!is_read_only_root(&directory).unwrap());
        PortableSystem.sync_all(&directory).unwrap();
        PortableSystem.sync_all(&File::open("/").unwrap()).unwrap();
    }

    #[test]
    fn a_failed_sync_is_reported() {
        let (_reader, writer) = io::pipe().unwrap();
        let pipe = File::from(std::os::fd::OwnedFd::from(writer));
        assert!(PortableSystem.sync_all(&pipe).is_err());
    }
}
