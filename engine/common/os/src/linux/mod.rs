//! Everything that only Linux has.
//!
//! - `epoll`: the driver that works on every Linux; `epoll_set`: the waits of the load generator
//! - `uring`: the driver that uses io_uring, and needs fewer system calls
//! - `ring`: the memory that `uring` shares with the kernel
//! - `cgroup`: the memory limit

mod cgroup;
mod epoll;
mod epoll_set;
mod ring;
mod uring;

use std::fs::{self, File};
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use rtime_clock::adjtime::{Timex, adjtimex};
use rustix::fs::{OFlags, fcntl_setfl, syncfs};
use rustix::net::SendFlags;
use rustix::net::sockopt::set_tcp_user_timeout;
use rustix::process::{Signal, nice, set_parent_process_death_signal};
use rustix::time::ClockId;

use self::epoll::EpollDriver;
use self::epoll_set::EpollSet;
use self::uring::UringDriver;
use crate::interface::{OperatingSystem, ResidentBytes};
use crate::portable::{PollDriver, read_clock};
use crate::sockets::{DriverKind, OutgoingBytes, SocketDriver, SocketSet};

/// A send must not wait, and must not raise SIGPIPE if the client has gone.
const SEND_FLAGS: SendFlags = SendFlags::DONTWAIT.union(SendFlags::NOSIGNAL);

pub(crate) struct LinuxSystem;

impl OperatingSystem for LinuxSystem {
    fn drivers(&self) -> &'static [DriverKind] {
        &[DriverKind::IoUring, DriverKind::Epoll, DriverKind::Poll]
    }

    fn create_driver(&self, kind: DriverKind) -> io::Result<Box<dyn SocketDriver>> {
        Ok(match kind {
            DriverKind::IoUring => Box::new(UringDriver::new()?),
            DriverKind::Epoll => Box::new(EpollDriver::new()?),
            DriverKind::Poll => Box::new(PollDriver::new()?),
        })
    }

    fn send_now(&self, send: OutgoingBytes<'_>) -> io::Result<usize> {
        send_now(send)
    }

    fn create_socket_set(&self, sockets: &[BorrowedFd<'_>]) -> io::Result<Box<dyn SocketSet>> {
        Ok(Box::new(EpollSet::new(sockets)?))
    }

    fn limit_unacknowledged_time(&self, socket: BorrowedFd<'_>, limit: Duration) -> io::Result<()> {
        Ok(set_tcp_user_timeout(socket, limit.as_millis().try_into().unwrap_or(u32::MAX))?)
    }

    fn open_files_max(&self) -> Option<u64> {
        None
    }

    fn begin_direct_writes(&self, file: &File) -> bool {
        fcntl_setfl(file, OFlags::DIRECT).is_ok()
    }

    fn sync_all(&self, file: &File) -> io::Result<()> {
        file.sync_all()
    }

    fn sync_file_system(&self, file: &File) -> io::Result<()> {
        Ok(syncfs(file)?)
    }

    fn boot_clock(&self) -> Duration {
        read_clock(ClockId::Boottime)
    }

    fn is_clock_synchronised(&self) -> bool {
        // An empty request only reads the state, and needs no privileges.
        adjtimex(&mut Timex::new()).is_ok_and(|state| state != libc::TIME_ERROR)
    }

    fn boot_id(&self) -> Option<String> {
        first_word("/proc/sys/kernel/random/boot_id")
    }

    fn host_name(&self) -> Option<String> {
        first_word("/proc/sys/kernel/hostname")
    }

    fn memory_limit(&self) -> Option<u64> {
        cgroup::memory_limit()
    }

    fn resident_bytes_reader(&self) -> Option<ResidentBytes> {
        let statm = File::open("/proc/self/statm").ok()?;
        Some(Box::new(move || resident_bytes(&statm)))
    }

    fn release_freed_memory(&self) {
        #[cfg(target_env = "gnu")]
        #[expect(unsafe_code, reason = "the standard library cannot trim the heap")]
        // SAFETY: The function touches only free memory.
        unsafe {
            libc::malloc_trim(0);
        }
    }

    fn lower_thread_priority(&self, niceness: i32) -> io::Result<()> {
        nice(niceness)?;
        Ok(())
    }

    fn mark_as_expendable(&self, process_id: u32) {
        // The child may have ended already.
        let _ = fs::write(format!("/proc/{process_id}/oom_score_adj"), "1000");
    }

    fn kill_with_parent(&self, command: &mut Command) {
        #[expect(unsafe_code, reason = "`pre_exec` runs between fork and exec")]
        // SAFETY: The closure makes one system call. It allocates nothing and takes no lock.
        unsafe {
            command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::KILL))?));
        }
    }
}

fn send_now(send: OutgoingBytes<'_>) -> io::Result<usize> {
    Ok(rustix::net::send(send.socket, send.bytes, SEND_FLAGS)?)
}

fn first_word(path: &str) -> Option<String> {
    fs::read_to_string(path).ok()?.split_whitespace().next().map(str::to_owned)
}

fn resident_bytes(statm: &File) -> Option<u64> {
    let mut text = [0; 160];
    let len = statm.read_at(&mut text, 0).ok()?;
    let mut pages = str::from_utf8(&text[..len]).ok()?.split(' ').map(str::parse::<u64>);
    let resident = pages.nth(1)?.ok()?;
    let of_files = pages.next()?.ok()?;
    Some(resident.saturating_sub(of_files) * rustix::param::page_size() as u64)
}
