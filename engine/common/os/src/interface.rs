//! The services that differ between operating systems.

use std::fs::File;
use std::io;
use std::os::fd::BorrowedFd;
use std::process::Command;
use std::time::Duration;

use crate::sockets::{DriverKind, OutgoingBytes, SocketDriver, SocketSet};

/// Returns the resident memory of this process, without pages of files, which the kernel can drop.
pub type ResidentBytes = Box<dyn Fn() -> Option<u64> + Send + Sync>;

/// Linux, or the portable parts. Any thread may call any method. Errors are those of the kernel.
pub trait OperatingSystem: Sync {
    /// The drivers that the system may have, with the fastest first.
    fn drivers(&self) -> &'static [DriverKind];

    /// Creates the driver of one net thread. Fails if the system lacks or forbids this kind.
    fn create_driver(&self, kind: DriverKind) -> io::Result<Box<dyn SocketDriver>>;

    /// Sends as many bytes as the socket accepts now, even if it is a blocking one.
    fn send_now(&self, send: OutgoingBytes<'_>) -> io::Result<usize>;

    /// Prepares the waits of a load generator for these sockets.
    fn create_socket_set(&self, sockets: &[BorrowedFd<'_>]) -> io::Result<Box<dyn SocketSet>>;

    /// Closes a TCP connection whose sent data is not acknowledged in time, if the system can.
    fn limit_unacknowledged_time(&self, socket: BorrowedFd<'_>, limit: Duration) -> io::Result<()>;

    /// A limit of the open files of a process that no operator can raise.
    fn open_files_max(&self) -> Option<u64>;

    /// Lets the writes to this file bypass the page cache. Returns whether that is possible.
    fn begin_direct_writes(&self, file: &File) -> bool;

    /// Makes a file or a directory durable, with its metadata.
    fn sync_all(&self, file: &File) -> io::Result<()>;

    /// Makes everything on the file system of this file durable.
    fn sync_file_system(&self, file: &File) -> io::Result<()>;

    /// Reads a clock that never jumps, and that continues while the machine sleeps.
    fn boot_clock(&self) -> Duration;

    /// Whether the kernel reports that a service such as NTP has synchronised the system clock.
    fn is_clock_synchronised(&self) -> bool;

    /// A random id that the machine has until its next boot.
    fn boot_id(&self) -> Option<String>;

    /// The name of the machine.
    fn host_name(&self) -> Option<String>;

    /// The memory that the system allows this process, in bytes.
    fn memory_limit(&self) -> Option<u64>;

    /// Prepares measurements of this process, so that they need no free descriptor later.
    fn resident_bytes_reader(&self) -> Option<ResidentBytes>;

    /// Gives freed memory back to the kernel, if the allocator keeps it.
    fn release_freed_memory(&self);

    /// Lowers the priority of the calling thread, if that is possible for a single thread.
    fn lower_thread_priority(&self, niceness: i32) -> io::Result<()>;

    /// Lets the kernel kill the child when the thread that starts it ends, if the system can.
    fn kill_with_parent(&self, command: &mut Command);

    /// Lets the kernel kill this child first when memory runs out, if the system can.
    fn mark_as_expendable(&self, process_id: u32);
}
